/* Reports the faults that the judge of hosts has found, and what Skep does about them. */
#include "common/model/host_check.h"
#include "common/model/node.h"
#include "common/model/task.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/fitness.h"

/* A drain stops tasks, so it is a decision, and the command only shows its plan. */
static void advise_on_data(struct scan *s, Skep__Problem *p, const Skep__Node *node)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s->store, node->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->slot == 0 || !task_is_wanted(t) ||
            fitness_data_of(s->store, t) != TASK_DATA_ONE_COPY)
            continue;
        p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
        scan_explain(s, p,
                     "Service %s has its only copy of data there. A drain moves the volumes that "
                     "the host can still read, but no folders, and stops what can run nowhere else",
                     store_service(s->store, t->service_id)->spec->annotations->name);
        scan_refer(s, p, "ctl node update --availability drain --dry-run %s",
                   scan_node_word(s, &node->base));
        return;
    }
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
    Skep__Problem *p = scan_report(s, PROBLEM_NODE_UNFIT, summary, "%s%s%s", f->reason,
                                   f->advice[0] != '\0' ? ". " : "", f->advice);
    bool holds_drain = node_is_drained(node) && fitness_has_tasks(s->store, node);

    p->cause = arena_printf(s->arena, "check-%d-%d", (int)f->fault, (int)fitness_symptom(f).cause);
    if (holds_drain)
        scan_detail(s, p, "This may hold up its drain");
    else if (f->restraint[0] != '\0')
        scan_detail(s, p, "Its %s stay, because %s",
                    node_unfit_for_visitors(node) ? "tasks" : "visitors and tasks", f->restraint);
    if (holds_drain || f->restraint[0] != '\0')
        p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
    if (check_stops_tasks(f->fault) && !node_is_drained(node))
        advise_on_data(s, p, node);
}
