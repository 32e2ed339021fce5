/* Readiness in the random simulation: tasks become unready and ready again during the faults, and
 * rule R1 is checked at rest. An unready task is in no load balancer, and is never stopped or
 * replaced for being unready. */
#include "test/sim/cluster_internal.h"

enum { FLAP_PPM = 20000, FLAP_TICKS = 30, SETTLE_MS = 40 * 1000 };

void cluster_ready_flap(struct world *w, struct prng *dice)
{
    for (size_t i = 0; i < w->agent_count; i++) {
        for (size_t k = 0; k < w->agents[i].container_count; k++) {
            struct world_container *c = &w->agents[i].containers[k];

            if (c->state == SKEP__TASK_STATE__TASK_RUNNING && prng_chance_ppm(dice, FLAP_PPM))
                c->unready = !c->unready;
        }
    }
}

void cluster_ready_recover(struct world *w)
{
    for (size_t i = 0; i < w->agent_count; i++) {
        for (size_t k = 0; k < w->agents[i].container_count; k++)
            w->agents[i].containers[k].unready = false;
    }
}

/* Counts the wanted, running tasks that had started by this time. */
static size_t count_running(const struct world *w, int64_t by_ns)
{
    size_t count = 0;

    for (const ProtobufCMessage *m = store_first(w->store, SKEP__KIND__KIND_TASK); m != NULL;
         m = store_next(w->store, m)) {
        const Skep__Task *t = (const Skep__Task *)m;

        count += t->status->state == SKEP__TASK_STATE__TASK_RUNNING &&
                 t->desired_state == SKEP__TASK_STATE__TASK_RUNNING && t->running_at <= by_ns;
    }
    return count;
}

static int check_balancers(const struct world *w, const struct world_container *c, struct err *e)
{
    for (size_t i = 0; w->dispatcher != NULL && i < w->agent_count; i++) {
        const struct world_agent *a = &w->agents[i];
        const Skep__NetworkRecord *r =
            net_mirror_find(&a->mirror, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, c->task_id);

        if (r != NULL && dispatcher_session_valid(w->dispatcher, a->node_id, a->session) &&
            (r->endpoint->state == SKEP__NETWORK_ENDPOINT__STATE__UP) == c->unready)
            return err_set(e, ERR_INTERNAL, "R1: task %s is %s the load balancer of node %s",
                           c->task_id, c->unready ? "unready and in" : "ready and not in",
                           a->node_id);
    }
    return 0;
}

int cluster_ready_check(struct world *w, struct prng *dice, struct err *e)
{
    int64_t began_ns = w->wall_ns;
    size_t tasks = store_count(w->store, SKEP__KIND__KIND_TASK),
           running = count_running(w, began_ns);
    int rc = 0;

    for (int i = 0; i < FLAP_TICKS; i++) {
        cluster_ready_flap(w, dice);
        world_tick(w);
    }
    if (prng_below(dice, 2) == 0)
        world_change_leader(w);
    world_run_ms(w, SETTLE_MS);
    if (store_count(w->store, SKEP__KIND__KIND_TASK) != tasks ||
        count_running(w, began_ns) != running)
        return err_set(e, ERR_INTERNAL, "R1: a task was stopped or created because of readiness");
    for (size_t i = 0; i < w->agent_count; i++) {
        for (size_t k = 0; rc == 0 && k < w->agents[i].container_count; k++) {
            if (w->agents[i].containers[k].state == SKEP__TASK_STATE__TASK_RUNNING)
                rc = check_balancers(w, &w->agents[i].containers[k], e);
        }
    }
    return rc;
}
