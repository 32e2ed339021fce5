/* Reports the faults that the judge of hosts has found, and what Skep does about them. */
#include "common/model/host_check.h"
#include "common/model/node.h"
#include "common/model/task.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/fitness.h"
#include "managerd/model/volume_use.h"
#include "managerd/volumes/core/plan.h"

/* A drain stops a task whose data it cannot move. */
static bool drain_would_move(const struct scan *s, const Skep__Task *t)
{
    const struct core_env env = scan_env(s);
    const struct volume_uses uses = volume_uses_of_task(s->arena, s->store, t);
    const Skep__Volume *v =
        uses.count > 0 ? volume_on_node(s->store, uses.items[0].name, t->node_id) : NULL;
    const Skep__Node *target = NULL;

    if (v == NULL || fitness_writes_folder(s->store, t->service_id,
                                           store_service(s->store, t->service_id)->spec))
        return false;
    const struct plan plan = plan_gather(&env, s->arena, v);

    return plan_choose(&plan, "", &target, NULL) == 0 && !node_unfit_for_tasks(target);
}

static void advise_on_data(struct scan *s, Skep__Problem *p, const Skep__Node *node)
{
    /* A move needs the host's engine and its disk. */
    bool movable = node->fitness->fault != HOST_CHECK(ENGINE) &&
                   fitness_symptom(node->fitness).cause != SYMPTOM(DISK_HANGS);
    const char *name = NULL;
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s->store, node->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->slot == 0 || !task_is_wanted(t) ||
            fitness_data_of(s->store, t) != TASK_DATA_ONE_COPY)
            continue;
        name = store_service(s->store, t->service_id)->spec->annotations->name;
        movable = movable && drain_would_move(s, t);
    }
    if (name == NULL)
        return;
    p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
    scan_detail(s, p, "Service %s has its only copy of data there%s", name,
                movable ? "" : ", and a drain could not move all data");
    if (movable)
        offer_drain_or_end(s, p, node);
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
