/* Decides when a mirror leaves a host that the leader has judged unfit for tasks. */
#include "common/model/host_check.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "common/text.h"
#include "managerd/mirrors/core/internal.h"
#include "managerd/model/fitness.h"

const char *unfit_obstacle(const struct look *l, const Skep__Node *node)
{
    const Skep__Fitness *x = node_is_ready(node) ? node->fitness : NULL;

    if (x == NULL)
        return NULL;
    if (!node_unfit_for_tasks(node) && (!check_stops_tasks(x->fault) || x->recovering))
        return NULL;
    return arena_printf(l->arena, "node %s %s a fault (%s)", object_name(&node->base),
                        x->recovering ? "is recovering from" : "has", x->reason);
}

static bool lacks_a_task(const struct look *l)
{
    const struct mirrors_services all = look_services(l);
    struct store_iter it;

    for (size_t i = 0; i < all.count; i++) {
        for (const Skep__Task *t = store_service_tasks(l->env->store, all.items[i]->id, &it);
             t != NULL; t = store_iter_next(&it)) {
            if (task_is_live(t) && !task_serves(t) && !service_is_job(all.items[i]->spec))
                return true;
        }
    }
    return false;
}

/* A task may save its data only when it stops, so a failover must not cut its grace period short.
 */
static uint64_t change_limit_ms(const struct look *l)
{
    enum { UNMOUNT_MS = 5000 };
    const struct mirrors_services all = look_services(l);
    uint64_t stop_ms = 0;

    for (size_t i = 0; i < all.count; i++)
        stop_ms =
            MAX(stop_ms, (uint64_t)(service_stop_limit_ns(all.items[i]->spec) / TEXT_NS_PER_MS));
    return MAX(stop_ms + fitness_scale_ms(l->env->store, UNMOUNT_MS),
               fitness_scale_ms(l->env->store, KEEPER_CUT_MS));
}

void unfit_judge(const struct look *l, struct mirror_facts *f, bool has_refuge)
{
    const Skep__Node *node = store_node(l->env->store, l->m->active_node_id);
    const Skep__MirrorStatus *a = mirror_status_now(l->m, &f->active);
    const bool unfit = node_unfit_for_tasks(node);
    const bool broken = unfit && !node->fitness->recovering;
    const bool cut = broken && node->fitness->fault == HOST_CHECK(PATH);
    const bool leaves = unfit && has_refuge && mirror_side_is_current(mirror_standby_side(l->m)) &&
                        !fitness_ties_mirror(l->env->store, l->m);
    /* The planned change gets its whole time, also if it could not begin with the verdict. */
    const bool late = look_has_lasted(l, cut ? leaves : broken, &l->memo->unfit_ms,
                                      cut ? change_limit_ms(l)
                                          : fitness_scale_ms(l->env->store, KEEPER_ENGINE_MS));

    if (!leaves)
        return;
    /* Tasks that are stopping anyway start on the fit host, even if the fault has ended. */
    f->wants_change |= cut || (mirror_holds_tasks(l->m) && l->failure[0] == '\0');
    /* A frozen side would go on alone, and then have the only current copy. */
    f->wants_failover = broken && (late || node->fitness->fault == HOST_CHECK(DISK) ||
                                   (a != NULL && a->frozen) || (!cut && lacks_a_task(l)));
}
