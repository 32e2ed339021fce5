/* Reports the faults that the judge of hosts has found, and what Skep does about them. */
#include "common/model/host_check.h"
#include "common/model/node.h"
#include "common/model/task.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/fitness.h"

/* Names a service whose data keeps it on the node, or returns "". */
static const char *advise_on_data(struct scan *s, const Skep__Node *node)
{
    const char *volume = "", *folder = "";
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s->store, node->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->slot == 0 || !task_is_wanted(t) ||
            fitness_data_of(s->store, t) != TASK_DATA_ONE_COPY)
            continue;
        const Skep__Service *service = store_service(s->store, t->service_id);

        if (fitness_writes_folder(s->store, service->id, service->spec))
            folder = arena_printf(
                s->arena,
                ". Service %s can write to a folder of this host, which a drain would leave behind",
                object_name(&service->base));
        else
            volume =
                arena_printf(s->arena,
                             ". Service %s has its only copy of data there; 'ctl node update "
                             "--availability drain %s' moves volumes, if the host's engine and "
                             "disk can still read them, and stops what can run nowhere else",
                             object_name(&service->base), s->name);
    }
    return arena_printf(s->arena, "%s%s", volume, folder);
}

void find_in_fitness(struct scan *s, const void *object)
{
    const Skep__Node *node = object;
    const Skep__Fitness *f = node->fitness;

    /* A host that only waits for its return needs nobody, and is used if the others fail. */
    if (f == NULL || f->fault == HOST_CHECK(NONE) || node_is_down(node) || f->recovering)
        return;
    const char *summary = node_unfit_for_tasks(node)      ? "is unfit for tasks"
                          : node_unfit_for_visitors(node) ? "is unfit for visitors"
                                                          : "has a fault, and is still in use";
    const char *limit = "";

    if (node_is_drained(node) && fitness_has_tasks(s->store, node))
        limit = ". This may hold up its drain";
    else if (f->restraint[0] != '\0')
        limit = arena_printf(s->arena, ". Its %s stay, because %s",
                             node_unfit_for_visitors(node) ? "tasks" : "visitors and tasks",
                             f->restraint);
    if (check_stops_tasks(f->fault) && !node_is_drained(node))
        limit = arena_printf(s->arena, "%s%s", limit, advise_on_data(s, node));
    Skep__Problem *p = scan_report(s, PROBLEM_NODE_UNFIT, summary, "%s%s%s%s", f->reason,
                                   f->advice[0] != '\0' ? ". " : "", f->advice, limit);

    p->cause = arena_printf(s->arena, "check-%d-%d", (int)f->fault, (int)fitness_symptom(f).cause);
    if (limit[0] != '\0')
        p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
}
