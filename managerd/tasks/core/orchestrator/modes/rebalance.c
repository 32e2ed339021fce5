/* Rebalances a replicated service: asks the scheduler for moves that improve its placement, makes
 * them (move.c), and records them in Service.rebalance, from which a new leader continues.
 *
 * It ends because no slot moves twice, the number of moves is limited, and the first move that
 * fails is the last. */
#include "managerd/model/rebalance.h"

#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_use.h"
#include "managerd/tasks/core/orchestrator/modes/arrivals.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"
#include "managerd/tasks/core/orchestrator/modes/rebalancings.h"

#define STATE(name) SKEP__REBALANCE_STATUS__STATE__##name
#define NS_PER_S INT64_C(1000000000)

enum {
    LISTED_MAX = 50, /* finished moves in a status */
    POLL_MS = 1000,
    NEW_LEADER_MS = 15 * 1000, /* for the agents to connect to a new leader */
    STARTING_S = 30,           /* how long tasks that do not serve yet are waited for */
    GATHER_S = 1,              /* for the other requests of one command to arrive */
};

struct work {
    struct pass *p;
    struct arena *arena;
    struct slot **slots;
    size_t count;
    Skep__RebalanceStatus status;
    struct move_query query;
    /* The tasks that may not move: */
    size_t with_volumes, not_serving, finished;
    size_t unsettled;    /* slots that may yet get a task that can move */
    size_t moving_count; /* other services with moves under way */
};

static void end(struct work *w, Skep__RebalanceStatus__State state, const char *message)
{
    w->status.state = state;
    w->status.message = (char *)message;
    w->status.n_moving = 0;
}

/* Has the service looked at again, because no event may announce what it waits for. */
static void wait_for(struct work *w, uint64_t ms, const char *message)
{
    w->p->wake_ms = MIN(w->p->wake_ms, w->p->env->now_ms + ms);
    w->status.message = (char *)message;
}

/* ---- moves under way ---- */

static const Skep__Task *successor_of(const struct store *s, const char *service_id,
                                      const Skep__RebalanceMove *m)
{
    struct store_iter it;

    for (const Skep__Task *t = store_slot_tasks(s, service_id, m->slot, &it);
         t != NULL && t->slot == m->slot; t = store_iter_next(&it)) {
        if (t->move != NULL && !t->move->drain && strcmp(t->move->from_task_id, m->task_id) == 0 &&
            task_is_wanted(t))
            return t;
    }
    return NULL;
}

static void record_moved(struct work *w, Skep__RebalanceMove *m)
{
    Skep__RebalanceStatus *status = &w->status;
    size_t kept = MIN(status->n_moved, (size_t)LISTED_MAX - 1);
    Skep__RebalanceMove **list = arena_array(w->arena, kept + 1, sizeof(Skep__RebalanceMove *));

    for (size_t i = 0; i < kept; i++)
        list[i] = status->moved[status->n_moved - kept + i];
    list[kept] = m;
    status->moved = list;
    status->n_moved = kept + 1;
    status->moved_count++;
}

static const char *failure_of(const struct work *w, const Skep__RebalanceMove *m)
{
    const char *error = "";
    struct store_iter it;

    for (const Skep__Task *t = store_slot_tasks(w->p->env->store, w->p->service_id, m->slot, &it);
         t != NULL && t->slot == m->slot; t = store_iter_next(&it)) {
        if (t->move != NULL && t->move->rebalancing == w->status.number)
            error = t->status->error;
    }
    return arena_printf(
        w->arena,
        "the replacement of %s.%" PRIu64 " did not become ready on %s%s%.300s%s, so "
        "the task stays on %s",
        object_name(&w->p->service->base), m->slot, m->to_hostname, error[0] != '\0' ? " (" : "",
        error, error[0] != '\0' ? ")" : "", m->from_hostname);
}

/* Takes the moves that have ended out of status.moving, and leaves room there for new ones. */
static void review_moves(struct work *w)
{
    const struct store *s = w->p->env->store;
    Skep__RebalanceMove **moves = w->status.moving;
    size_t count = w->status.n_moving;

    w->status.moving =
        arena_array(w->arena, count + REBALANCE_MOVES_MAX, sizeof(Skep__RebalanceMove *));
    w->status.n_moving = 0;
    for (size_t i = 0; i < count; i++) {
        const Skep__Task *old = store_task(s, moves[i]->task_id);
        const Skep__Task *t = successor_of(s, w->p->service_id, moves[i]);
        bool stays = old != NULL && task_is_wanted(old);

        if (t != NULL && stays)
            w->status.moving[w->status.n_moving++] = moves[i];
        else if (t != NULL)
            record_moved(w, moves[i]);
        else if (stays && w->status.spec_version == w->p->service->meta->spec_version &&
                 !drain_keeps(w->p, old) && w->status.failure[0] == '\0')
            w->status.failure = (char *)failure_of(w, moves[i]);
    }
}

/* ---- what may move ---- */

static bool is_drained(const struct work *w)
{
    for (size_t i = 0; w->p->o->drained_count > 0 && i < w->count; i++) {
        for (size_t k = 0; k < w->slots[i]->task_count; k++) {
            const Skep__Task *t = w->slots[i]->tasks[k];

            if (task_is_wanted(t) && drain_keeps(w->p, t))
                return true;
        }
    }
    return false;
}

static bool has_moved(const struct work *w, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__TaskMove *move = s->tasks[i]->move;

        if (move != NULL && move->rebalancing == w->status.number && task_is_wanted(s->tasks[i]))
            return true;
    }
    return false;
}

static bool is_settled(struct pass *p, const struct slot *s)
{
    const Skep__Task *t = s->wanted_count == 1 ? handover_serving(p, s) : NULL;

    return !s->touched && (s->finished || (t != NULL && task_serves(t)));
}

static void list_candidates(struct work *w)
{
    struct pass *p = w->p;
    bool volumes = volume_service_may_bind(p->service);

    w->query.tasks = arena_array(w->arena, w->count + 1, sizeof(const Skep__Task *));
    for (size_t i = 0; i < w->count; i++) {
        const Skep__Task *t = move_candidate(p, w->slots[i]);

        if (has_moved(w, w->slots[i]))
            continue;
        w->finished += w->slots[i]->finished;
        w->unsettled += t == NULL && !is_settled(p, w->slots[i]);
        if (t == NULL || service_task_stale(p, t))
            w->not_serving++;
        else if (volumes && volume_uses_of_task(w->arena, p->env->store, t).count > 0)
            w->with_volumes++;
        else
            w->query.tasks[w->query.task_count++] = t;
    }
}

static void note_under_way(struct work *w, const char *service_id,
                           const Skep__RebalanceStatus *status)
{
    for (size_t i = 0; i < status->n_moving; i++) {
        const Skep__Task *t = successor_of(w->p->env->store, service_id, status->moving[i]);

        if (t != NULL && w->query.under_way_count < ARRAY_LEN(w->query.under_way))
            w->query.under_way[w->query.under_way_count++] = t;
    }
}

static void poll_others(struct work *w)
{
    const struct rebalancings *all = w->p->o->rebalancings;

    note_under_way(w, w->p->service_id, &w->status);
    for (const Skep__Service *other = rebalancings_next_moving(all, NULL); other != NULL;
         other = rebalancings_next_moving(all, other)) {
        if (strcmp(other->id, w->p->service_id) == 0)
            continue;
        w->moving_count++;
        note_under_way(w, other->id, other->rebalance);
    }
}

/* Returns why no task of the service may move, or NULL. */
static const char *fixed_because(const struct work *w)
{
    const char *sidecar =
        rebalancings_sidecar_of(w->p->o->rebalancings, object_name(&w->p->service->base));

    if (w->count == w->finished)
        return "the service has no tasks that run";
    if (w->with_volumes > 0 && w->query.task_count == 0)
        return "its tasks stay with their volumes, which 'ctl volume move' moves";
    if (w->p->service->spec->task->network_of[0] != '\0')
        return "its tasks follow those of the service whose network they share";
    if (sidecar != NULL)
        return arena_printf(w->arena, "a move would interrupt service %s, which shares its network",
                            sidecar);
    if (service_spec_address(w->p->service->spec, NULL) != NULL)
        return "its fixed address allows no second task";
    if (!settings_allow_overlap(w->p) && w->p->service->spec->task->container->n_mounts > 0)
        return "it may not be safe to run a task twice with its mounts";
    if (!settings_allow_overlap(w->p))
        return "it may not be safe to run a task twice; --update-order start-first allows it";
    return NULL;
}

static const char *conclusion(const struct work *w)
{
    const char *text = w->query.lacks_room ? "the nodes that would be better have no room"
                                           : "no other node would be better";

    if (w->query.held_by_affinity)
        text = arena_printf(w->arena, "%s, as far as other services' affinities allow", text);
    if (w->with_volumes > 0)
        text = arena_printf(w->arena, "%s; tasks with volumes stay (%zu)", text, w->with_volumes);
    if (w->not_serving > 0)
        text =
            arena_printf(w->arena, "%s; tasks that are not ready or cannot be replaced stay (%zu)",
                         text, w->not_serving);
    return text;
}

/* ---- new moves ---- */

static bool admits(void *ctx, const char *node_id)
{
    const struct work *w = ctx;

    return !w->status.automatic || arrivals_is_stable(w->p->o->arrivals, node_id);
}

static void begin_move(struct work *w, const struct suggested_move *found)
{
    struct pass *p = w->p;
    Skep__RebalanceMove *m = ARENA_NEW(w->arena, Skep__RebalanceMove);
    size_t at = 0;

    while (w->slots[at]->number != found->task->slot)
        at++;
    move_start(p, w->slots[at], found->task, found->node->id);
    skep__rebalance_move__init(m);
    m->slot = found->task->slot;
    m->task_id = found->task->id;
    m->from_hostname = (char *)object_name(&store_node(p->env->store, found->task->node_id)->base);
    m->to_hostname = (char *)object_name(&found->node->base);
    m->reason = found->reason;
    w->status.moving[w->status.n_moving++] = m;
    w->status.spec_version = p->service->meta->spec_version;
    p->o->asks_left = 0; /* the scheduler does not know this move before it is applied */
}

/* Decides what follows when the scheduler has no move to suggest. */
static void conclude(struct work *w)
{
    struct pass *p = w->p;

    if (w->status.since_version < p->o->start_version &&
        p->env->now_ms < p->o->start_ms + NEW_LEADER_MS) {
        wait_for(w, POLL_MS, "waiting for the nodes to connect to a new leader");
    } else if (w->unsettled > 0 && !pass_overdue(p, w->status.started_at, STARTING_S * NS_PER_S)) {
        wait_for(w, POLL_MS, "waiting for its tasks to become ready");
    } else if (w->status.by_load && !w->status.replicas_done) {
        w->status.replicas_done = true;
    } else {
        end(w, STATE(COMPLETED), conclusion(w));
    }
}

static void ask_scheduler(struct work *w)
{
    struct pass *p = w->p;
    struct move_query *q = &w->query;
    size_t begun = w->status.moved_count + w->status.n_moving;
    uint64_t places = move_places(p, w->slots, w->count);

    q->service = p->service;
    q->wall_ns = p->env->wall_ns;
    q->by_load = w->status.replicas_done;
    q->admits = admits;
    q->ctx = w;
    q->max = MIN(w->status.move_limit - MIN(begun, (size_t)w->status.move_limit),
                 REBALANCE_MOVES_MAX - MIN(w->status.n_moving, (size_t)REBALANCE_MOVES_MAX));
    q->max = MIN(q->max, MAX(places, (uint64_t)1)); /* the end need not wait for the update delay */
    p->o->asks_left--;
    if (!p->env->suggest(p->env->scheduler_ctx, p->env->now_ms, q)) {
        rebalancings_pause(p->o->rebalancings, p->env->now_ms + REBALANCINGS_RETRY_MS);
        wait_for(w, REBALANCINGS_RETRY_MS, "");
    } else if (q->found_count > 0) {
        for (size_t i = 0; places > 0 && i < q->found_count; i++)
            begin_move(w, &q->found[i]);
    } else if (w->status.n_moving == 0) {
        conclude(w);
    }
}

static void take_turn(struct work *w)
{
    struct pass *p = w->p;
    struct rebalancings *all = p->o->rebalancings;
    bool idle = w->status.n_moving == 0;

    if (idle && (w->moving_count >= REBALANCINGS_MOVING_MAX ||
                 (w->status.replicas_done && rebalancings_any_spreading(all)))) {
        w->status.message = (char *)"waiting for the moves of other services";
        rebalancings_wait(all, p->service_id);
    } else if (w->status.replicas_done &&
               !pass_elapsed(p, w->status.started_at, GATHER_S * NS_PER_S)) {
        return;
    } else if (p->o->asks_left > 0) {
        ask_scheduler(w);
    } else if (idle) {
        w->status.message = p->service->rebalance->message; /* not worth a write */
        rebalancings_wait(all, p->service_id);
    } else {
        wait_for(w, REBALANCINGS_RETRY_MS, "");
    }
}

static void advance(struct work *w)
{
    struct pass *p = w->p;

    if (w->status.failure[0] != '\0') {
        if (w->status.n_moving == 0)
            end(w, STATE(FAILED), w->status.failure);
        return;
    }
    if (service_is_updating(p->service) || is_drained(w)) {
        /* The end of either causes a pass. */
        w->status.message =
            (char *)(is_drained(w) ? "waiting for a drain" : "waiting for its update");
        return;
    }
    if (service_is_paused(p->service)) {
        end(w, STATE(COMPLETED), "its tasks stay while its update is paused");
        return;
    }
    list_candidates(w);
    poll_others(w);
    const char *fixed = fixed_because(w);

    if (fixed != NULL)
        end(w, STATE(COMPLETED), fixed);
    else
        take_turn(w);
}

/* ---- entry points ---- */

static bool is_due(const struct pass *p)
{
    const Skep__RebalanceStatus *last = p->service->rebalance;

    return p->service->spec->rebalance == SKEP__REBALANCE_MODE__REBALANCE_AUTO &&
           p->service->meta->spec_version <= p->o->arrival_version &&
           (last == NULL || last->since_version < p->o->arrival_version);
}

void rebalance_slots(struct pass *p, struct slot **slots, size_t count)
{
    bool running = rebalance_is_running(p->service);

    /* A pass that has changed something is repeated, and may have written the service. */
    if ((!running && !is_due(p)) || p->changed || p->frozen || p->env->suggest == NULL ||
        !pass_room(p))
        return;
    struct work w = { .p = p, .arena = &p->o->scratch, .slots = slots, .count = count };
    const Skep__Service *stored = store_service(p->env->store, p->service_id);

    if (running) {
        w.status = *stored->rebalance;
        w.status.message = (char *)"";
        review_moves(&w);
        advance(&w);
    } else {
        w.status = rebalance_next_status(p->env->store, stored, p->env->wall_ns);
        w.status.automatic = w.status.by_load = true;
    }
    if (message_equal((const ProtobufCMessage *)stored->rebalance, &w.status.base))
        return;
    rebalance_write_status(p->tx, stored, &w.status);
    p->changed = true;
}

void rebalance_end_idle(struct pass *p)
{
    if (!rebalance_is_running(p->service) || p->changed || !pass_room(p))
        return;
    struct work w = { .p = p, .status = *p->service->rebalance };

    end(&w, STATE(COMPLETED), "the service is stopped, or waits for another service");
    rebalance_write_status(p->tx, store_service(p->env->store, p->service_id), &w.status);
    p->changed = true;
}
