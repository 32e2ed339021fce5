/* Drains in the random simulation: rules DR1 to DR3. */
#include <string.h>

#include "common/model/node.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"
#include "test/sim/cluster_internal.h"

#define DRAIN SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN
#define NS_PER_S INT64_C(1000000000)

enum {
    PATIENCE_S = 20, /* less than any wait after which a successor counts as stuck */
    STEP_MS = 5000,
    END_MS = 2 * 3600 * 1000, /* several progress deadlines, one after the other */
};

static bool is_wanted(const Skep__Task *t)
{
    return t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN;
}

/* A host that shuts down is being drained itself. */
static bool any_node_may_return(const struct world *w)
{
    for (const ProtobufCMessage *m = store_first(w->store, SKEP__KIND__KIND_NODE); m != NULL;
         m = store_next(w->store, m)) {
        const Skep__Node *node = (const Skep__Node *)m;

        if (node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE &&
            node->status->state == SKEP__NODE_STATE__NODE_DISCONNECTED &&
            !node_is_shutting_down(node))
            return true;
    }
    return false;
}

/* Tells whether t is a successor that a drain has every reason to wait for. */
static bool is_on_its_way(const struct world *w, const Skep__Service *s, const Skep__Task *t)
{
    const Skep__Node *node = store_node(w->store, t->node_id);

    return t->move != NULL && is_wanted(t) && t->status->state < SKEP__TASK_STATE__TASK_RUNNING &&
           (t->status->error[0] == '\0' || (t->node_id[0] == '\0' && any_node_may_return(w))) &&
           t->spec_version == s->meta->spec_version && s->spec->update != NULL &&
           s->spec->update->progress_deadline == 0 &&
           w->wall_ns - t->meta->created_at < PATIENCE_S * NS_PER_S &&
           (t->node_id[0] == '\0' || (node != NULL && node->spec->availability != DRAIN &&
                                      node->status->state == SKEP__NODE_STATE__NODE_READY));
}

/* The replicas of such a service are interchangeable, and nothing but the drain replaces them. */
static bool is_stateless(const Skep__Service *s)
{
    return s->spec->replicated->replicas > 1 && s->spec->task->container->n_mounts == 0 &&
           s->spec->task->network_of[0] == '\0' && s->update_status == NULL &&
           s->spec->task->restart->condition != SKEP__RESTART_CONDITION__RESTART_NONE &&
           s->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
           service_spec_address(s->spec, NULL) == NULL;
}

static int check_stop(const struct world *w, const Skep__Service *s, const Skep__Task *t,
                      struct err *e)
{
    const Skep__Node *node = store_node(w->store, t->node_id);
    bool has_successor = false, early = false;
    struct store_iter it;

    if (node == NULL || node->spec->availability != DRAIN || !task_serves(t) || !is_stateless(s) ||
        node->status->state == SKEP__NODE_STATE__NODE_DOWN || node_is_shutting_down(node) ||
        (node->drain_deadline != 0 && w->wall_ns >= node->drain_deadline))
        return 0;
    for (const Skep__Task *o = store_slot_tasks(w->store, s->id, t->slot, &it);
         o != NULL && o->slot == t->slot; o = store_iter_next(&it)) {
        has_successor |= o->attempt > t->attempt;
        early |= o->attempt > t->attempt && is_on_its_way(w, s, o);
    }
    if (has_successor && !early)
        return 0;
    return err_set(e, ERR_INTERNAL, "DR1: a drain stops task %s before it is replaced", t->id);
}

/* Tells whether the drain has stopped t's old task, because t found no node. */
static bool was_given_up(const struct world *w, const Skep__Task *t)
{
    const Skep__Task *old = store_task(w->store, t->move->from_task_id);

    return t->status->error[0] != '\0' && (old == NULL || !is_wanted(old));
}

/* A host that shuts down hands over all tasks at once. */
static bool leaves_shutdown(const struct world *w, const Skep__Task *t)
{
    const Skep__Task *old = store_task(w->store, t->move->from_task_id);

    return old != NULL && node_is_shutting_down(store_node(w->store, old->node_id));
}

static int check_pace(const struct world *w, const Skep__Service *s, const Skep__Task *t,
                      struct err *e)
{
    uint64_t count = 0;
    struct store_iter it;

    /* A retry keeps the place of the successor that it replaces. */
    const Skep__Task *old = store_task(w->store, t->move->from_task_id);

    if (t->move->heals) /* an unfit node hands over all tasks at once */
        return 0;
    if (s->spec->update == NULL || s->spec->update->parallelism == 0 || s->update_status != NULL ||
        old == NULL || t->attempt != old->attempt + 1 || leaves_shutdown(w, t))
        return 0;
    for (const Skep__Task *o = store_service_tasks(w->store, s->id, &it); o != NULL;
         o = store_iter_next(&it))
        count += is_on_its_way(w, s, o) && !was_given_up(w, o) && !leaves_shutdown(w, o);
    if (count <= s->spec->update->parallelism)
        return 0;
    return err_set(e, ERR_INTERNAL, "DR2: task %s is one move more than the parallelism", t->id);
}

int cluster_rules_drain(const struct world *w, const struct store_event *ev, struct err *e)
{
    const Skep__Task *from = (const Skep__Task *)ev->before, *to = (const Skep__Task *)ev->after;

    /* A decision that is applied late was made for another state than the one seen here. */
    if (ev->kind != SKEP__KIND__KIND_TASK || to == NULL || w->flight_ticks_max > 0 || w->ages_lie ||
        level_of_cluster(w->store) < LEVEL_4)
        return 0;
    const Skep__Service *s = store_service(w->store, to->service_id);

    if (s == NULL || s->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return 0;
    if (from == NULL)
        return to->move != NULL ? check_pace(w, s, to, e) : 0;
    return is_wanted(from) && to->desired_state == SKEP__TASK_STATE__TASK_SHUTDOWN
               ? check_stop(w, s, to, e)
               : 0;
}

static const Skep__Task *left_on_drained_node(const struct world *w)
{
    for (const ProtobufCMessage *m = store_first(w->store, SKEP__KIND__KIND_TASK); m != NULL;
         m = store_next(w->store, m)) {
        const Skep__Task *t = (const Skep__Task *)m;
        const Skep__Node *node = store_node(w->store, t->node_id);

        if (node != NULL && node->spec->availability == DRAIN && is_wanted(t) &&
            t->status->state == SKEP__TASK_STATE__TASK_RUNNING)
            return t;
    }
    return NULL;
}

int cluster_rules_drains_end(struct world *w, struct err *e)
{
    if (store_count(w->store, SKEP__KIND__KIND_VOLUME) > 0)
        return 0; /* these agents move no volumes */
    for (uint64_t end_ms = w->now_ms + END_MS; left_on_drained_node(w) != NULL;) {
        if (w->now_ms >= end_ms)
            return err_set(e, ERR_INTERNAL, "DR3: task %s never leaves its drained node",
                           left_on_drained_node(w)->id);
        world_run_ms(w, STEP_MS);
    }
    return 0;
}
