/* Begins the operations that no operator asks for: moves off nodes that are drained or that
 * constraints exclude, moves that separate siblings again, moves onto and off mirrors, failovers by
 * policy, and refreshes of standby copies. */
#include <stdlib.h>
#include <string.h>

#include "common/model/host_shutdown.h"
#include "managerd/model/patch_turn.h"
#include "common/model/node.h"
#include "common/text.h"
#include "managerd/model/discard.h"
#include "managerd/model/matcher.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_advice.h"
#include "managerd/model/volume_moves.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/internal.h"

enum {
    LOOK_AGAIN_MS = 10 * 1000,    /* for a node, when none fitted: tasks may have made room */
    FAILURES_UNTIL_ELSEWHERE = 3, /* refreshes of an existing copy, before another node is tried */
    FAILURES_UNTIL_FRESH = 3,   /* moves, before a task with that policy starts without its data */
    FAILURES_UNTIL_CROWDED = 8, /* moves, before siblings stay together; each may restart one */
    RECENT_INTERVALS = 3,       /* the policy failover takes no copy that is older, */
    RECENT_S = 60,              /* unless it is this young */
};

/* An operation that this run has begun. */
struct begun {
    const char *source;
    Skep__VolumeOperation__Type type;
    const char *project; /* of a move; may be NULL */
};

struct wanted_refresh {
    const Skep__Volume *volume;
    int64_t taken_at;
};

struct round {
    struct run *r;
    struct begun *begun;
    size_t begun_count;
    struct wanted_refresh *refreshes;
    size_t refresh_count;
};

static bool source_has_room(const struct round *o, const Skep__Volume *v,
                            Skep__VolumeOperation__Type type)
{
    size_t count = 0;

    for (size_t i = 0; i < o->r->busy_count; i++) {
        const Skep__VolumeOperation *op = o->r->busy[i]->operation;

        count += op->type == type && strcmp(op->source->node_id, v->holder->node_id) == 0 &&
                 !run_memo(o->r, o->r->busy[i])->awaits_job;
    }
    for (size_t i = 0; i < o->begun_count; i++)
        count += o->begun[i].type == type && strcmp(o->begun[i].source, v->holder->node_id) == 0;
    return count < MOVER_PER_NODE;
}

static const char *project_of_plan(const struct plan *p)
{
    for (size_t i = 0; i < p->service_count; i++) {
        if (project_of(p->services[i]) != NULL)
            return project_of(p->services[i]);
    }
    return NULL;
}

/* A project's next move depends on the last one, which only the next run sees in the store. */
static bool project_has_begun(const struct round *o, const char *project)
{
    for (size_t i = 0; project != NULL && i < o->begun_count; i++) {
        if (o->begun[i].project != NULL && strcmp(o->begun[i].project, project) == 0)
            return true;
    }
    return false;
}

static void begin(struct round *o, const struct plan *p, Skep__VolumeOperation__Type type)
{
    const Skep__VolumeOperation *last = p->volumes[0]->last_move;
    const char *project = type == VOLUME_TYPE(MOVE) ? project_of_plan(p) : NULL;
    Skep__VolumeOperation like = SKEP__VOLUME_OPERATION__INIT;

    like.type = type;
    like.automatic = true;
    if (last != NULL && last->type == type && last->automatic && last->error[0] != '\0')
        like.failures = last->failures + 1;
    if (!project_has_begun(o, project) && run_begin(o->r, p, &like))
        o->begun[o->begun_count++] =
            (struct begun){ p->volumes[0]->holder->node_id, type, project };
}

static void set_errors(struct run *r, const Skep__Volume *v, const char *standby, const char *drain)
{
    if ((strcmp(v->standby_error, standby) == 0 && strcmp(v->drain_error, drain) == 0) ||
        !run_may_change(r, &v, 1))
        return;
    Skep__Volume *draft = draft_of(&r->arena, v);

    draft->standby_error = (char *)standby;
    draft->drain_error = (char *)drain;
    run_commit(r, draft);
}

/* Tells whether wait_ns have passed since a stored time. A time in the future is from another
 * clock, and is not waited for. */
static bool has_passed(struct run *r, int64_t since_ns, int64_t wait_ns)
{
    int64_t age_ns = r->env->wall_ns - since_ns;

    return age_ns < 0 || age_ns >= wait_ns ||
           run_reached(r, r->env->now_ms + (uint64_t)((wait_ns - age_ns) / NS_PER_MS) + 1);
}

static bool retry_is_due(struct run *r, const Skep__Volume *v, Skep__VolumeOperation__Type type)
{
    const Skep__VolumeOperation *last = v->last_move;

    return last == NULL || last->type != type || !last->automatic || last->error[0] == '\0' ||
           has_passed(r, last->ended_at, (int64_t)run_retry_ms(last->failures + 1) * NS_PER_MS);
}

/* Tells whether the matcher has what it takes to try all nodes; if not, the core runs again. */
static bool is_matched(struct run *r, const struct plan *p)
{
    for (size_t i = 0; i < p->service_count; i++) {
        struct matches x = matcher_of_service(r->env->matcher, p->services[i]);

        if (!matches_complete(&x))
            return run_reached(r, r->env->now_ms + MATCHER_RETRY_MS);
    }
    return true;
}

/* ---- drains and failovers ---- */

/* Tells whether a service with the policy fresh is down only because its volume fails to move. */
static bool waits_in_vain(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *last = v->last_move;

    return last != NULL && last->type == VOLUME_TYPE(MOVE) && last->error[0] != '\0' &&
           last->failures + 1 >= FAILURES_UNTIL_FRESH && volume_may_stay_behind(r->env->store, v) &&
           !run_in_use(r, v, v->holder->node_id);
}

/* Returns the first suitable node whose ID follows after_id, or NULL. */
static const Skep__Node *next_target(const struct plan *p, const char *after_id)
{
    const struct store *s = p->env->store;

    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        struct err why = { 0 };

        if (strcmp(node->id, after_id) > 0 && !node_unfit_for_tasks(node) &&
            strcmp(node->id, p->volumes[0]->holder->node_id) != 0 &&
            plan_check_target(p, node, &why) == 0)
            return node;
    }
    return NULL;
}

/* Chooses a node after `failures` in a row, the last of them on the node failed_on. Only that one
 * is known, so the two best nodes would alternate for ever. After the second failure, all suitable
 * nodes that are fit therefore take turns in the order of their IDs. */
static int choose_target(const struct plan *p, uint32_t failures, const char *failed_on,
                         const Skep__Node **ret, struct err *e)
{
    if (failures > 1) {
        *ret = next_target(p, failed_on);
        if (*ret == NULL)
            *ret = next_target(p, "");
        if (*ret != NULL)
            return 0;
    }
    return plan_choose(p, failures > 0 ? failed_on : "", ret, e);
}

/* Tells whether a suitable node is only DISCONNECTED, as all may be after a change of leader. It
 * will soon be ready or down, except in a plan. */
static bool target_may_return(const struct plan *p)
{
    const struct store *s = p->env->store;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE);
         o != NULL && !p->env->no_scheduled_runs; o = store_next(s, o)) {
        Skep__Node node = *(const Skep__Node *)o;
        struct err why = { 0 };

        if (!node_is_disconnected(&node))
            continue;
        Skep__NodeStatus ready = *node.status;

        ready.state = SKEP__NODE_STATE__NODE_READY;
        node.status = &ready;
        if (plan_check_target(p, &node, &why) == 0)
            return true;
    }
    return false;
}

static void leave_node(struct round *o, const Skep__Volume *v)
{
    struct run *r = o->r;
    const Skep__VolumeOperation *last = v->last_move;
    struct plan p = plan_gather(r->env, &r->arena, v);
    const Skep__Node *target = NULL;
    uint32_t failures = last != NULL && last->error[0] != '\0' ? last->failures + 1 : 0;
    struct err e = { 0 };

    if (!is_matched(r, &p))
        return;
    if (choose_target(&p, failures, failures > 0 ? last->target->node_id : "", &target, &e) < 0 ||
        plan_move(&p, target, &e) < 0) {
        if (target != NULL || !target_may_return(&p)) /* the error stops the volume's tasks */
            set_errors(r, v, v->standby_error, e.message);
        (void)run_reached(r, r->env->now_ms + LOOK_AGAIN_MS);
    } else if (retry_is_due(r, v, VOLUME_TYPE(MOVE)) &&
               (source_has_room(o, v, VOLUME_TYPE(MOVE)) || convoy_is_forming(r, v))) {
        if (!siblings_go_first(r, &p))
            begin(o, &p, VOLUME_TYPE(MOVE));
    } else if (!retry_is_due(r, v, VOLUME_TYPE(MOVE)) && waits_in_vain(r, v)) {
        set_errors(r, v, v->standby_error, v->last_move->error);
    }
}

static void separate(struct round *o, const Skep__Volume *v)
{
    struct run *r = o->r;
    struct plan p = plan_gather(r->env, &r->arena, v);
    const Skep__VolumeOperation *last = v->last_move;
    bool in_vain = last != NULL && last->automatic && last->error[0] != '\0' &&
                   last->failures + 1 >= FAILURES_UNTIL_CROWDED;

    if ((in_vain || siblings_are_apart(&p)) && run_may_change(r, &v, 1)) {
        Skep__Volume *draft = draft_of(&r->arena, v);

        draft->displaced = false;
        run_commit(r, draft);
    } else if (!is_matched(r, &p) || !siblings_plan_parting(&p)) {
        (void)run_reached(r, r->env->now_ms + LOOK_AGAIN_MS);
    } else if (!siblings_allow_move(&p, p.target)) {
        (void)run_reached(r, r->env->now_ms + PROJECT_POLL_MS);
    } else if (retry_is_due(r, v, VOLUME_TYPE(MOVE)) && source_has_room(o, v, VOLUME_TYPE(MOVE))) {
        begin(o, &p, VOLUME_TYPE(MOVE));
    }
}

static uint64_t failover_delay_ms(const struct plan *p)
{
    int64_t longest_ns = 0;

    for (size_t i = 0; i < p->service_count; i++)
        longest_ns = MAX(longest_ns, p->services[i]->spec->volume_failover_after);
    if (p->env->no_scheduled_runs)
        return MOVER_PLANNED_FAILOVER_MS;
    return patch_turn_wait_ms(p->env->store,
                              store_node(p->env->store, p->volumes[0]->holder->node_id),
                              longest_ns > 0 ? (uint64_t)(longest_ns / NS_PER_MS) : HOST_REBOOT_MS);
}

/* Returns the copy on which the policy rests, or NULL. A standby copy that has left the cluster
 * says nothing about the age of the one that a failover would take instead. */
static const Skep__VolumeCopy *policy_copy(const struct store *s, const Skep__Volume *v)
{
    const Skep__VolumeCopy *copy = volume_standby(v);

    return copy != NULL && store_node(s, copy->host->node_id) == NULL ? volume_best_copy(s, v)
                                                                      : copy;
}

/* Only an operator may give up more writes than the standby interval led them to expect. */
static int check_recent(struct run *r, const struct plan *p, struct err *e)
{
    const Skep__Node *holder = store_node(r->env->store, p->volumes[0]->holder->node_id);
    int64_t lost_ms = (int64_t)(r->env->now_ms - run_memo(r, p->volumes[0])->lost_ms);
    int64_t lost_at = holder != NULL && holder->status != NULL
                          ? holder->status->since
                          : r->env->wall_ns - lost_ms * NS_PER_MS;

    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__Volume *v = p->volumes[i];
        const Skep__VolumeCopy *copy = policy_copy(r->env->store, v);
        int64_t age_ns = copy != NULL ? lost_at - copy->taken_at : INT64_MAX;

        if (!node_is_down(volume_awaited_node(r->env->store, v)))
            return volume_advise(r->env, v,
                                 err_set(e, ERR_PRECONDITION, "a host has joined again; "), e);
        if (age_ns > RECENT_S * TEXT_NS_PER_S &&
            age_ns / RECENT_INTERVALS > volume_settings_of(r->env->store, v).standby_ns &&
            !volume_may_stay_behind(r->env->store, v))
            return volume_advise(
                r->env, v,
                err_set(e, ERR_PRECONDITION,
                        "the copy of volume %.64s is older than %d standby intervals; start "
                        "node %s, or ",
                        volume_name(v), RECENT_INTERVALS, v->holder->hostname),
                e);
    }
    return 0;
}

/* A failover takes the best copies that the cluster has. These may be found only after the loss, so
 * a plan could not foresee a failover that depends on them. */
static int check_standby_nodes(const struct plan *p, struct err *e)
{
    const struct store *s = p->env->store;

    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__Volume *v = p->volumes[i];
        const Skep__VolumeCopy *copy = policy_copy(s, v);

        if (copy != NULL && !volume_may_stay_behind(s, v) &&
            plan_check_target(p, store_node(s, copy->host->node_id), &(struct err){ 0 }) < 0)
            return volume_advise(p->env, v,
                                 err_set(e, ERR_PRECONDITION,
                                         "the standby copy of volume %.64s is on node %s, which "
                                         "cannot take over; start node %s, or ",
                                         volume_name(v), copy->host->hostname, v->holder->hostname),
                                 e);
    }
    return 0;
}

static void fail_over(struct round *o, const Skep__Volume *v)
{
    struct run *r = o->r;
    struct plan p = plan_gather(r->env, &r->arena, v);
    struct err e = { 0 };

    if (!run_fenced(r, &p, failover_delay_ms(&p)) || !retry_is_due(r, v, VOLUME_TYPE(FAILOVER)))
        return;
    if (plan_failover(&p, &e) == 0 && check_recent(r, &p, &e) == 0 &&
        check_standby_nodes(&p, &e) == 0) {
        begin(o, &p, VOLUME_TYPE(FAILOVER));
        return;
    }
    set_errors(r, v, arena_printf(&r->arena, "no failover: %s", e.message), v->drain_error);
    (void)run_reached(r, r->env->now_ms + LOOK_AGAIN_MS);
}

/* ---- mirrors ---- */

/* Returns whether such a move is possible, so that no other one is needed. */
static bool follow_mirror(struct round *o, const Skep__Volume *v)
{
    struct run *r = o->r;
    struct plan p;
    struct err e = { 0 };
    int rc = mirror_moves_plan(r->env, &r->arena, v, &p, &e);
    const char *error = rc < 0 ? e.message : "";

    if (strcmp(v->mirror_error, error) != 0 && run_may_change(r, &v, 1)) {
        Skep__Volume *draft = draft_of(&r->arena, v);

        draft->mirror_error = (char *)error;
        run_commit(r, draft);
    }
    if (rc < 0)
        (void)run_reached(r, r->env->now_ms + LOOK_AGAIN_MS);
    if (rc < 0 || p.target == NULL)
        return false;
    if (retry_is_due(r, v, VOLUME_TYPE(MOVE)) && source_has_room(o, v, VOLUME_TYPE(MOVE)))
        begin(o, &p, VOLUME_TYPE(MOVE));
    return true;
}

/* ---- standby copies ---- */

static void drop_standby(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeCopy *copy = volume_standby(v);

    if (copy == NULL) {
        set_errors(r, v, "", v->drain_error);
    } else if (run_may_change(r, &v, 1)) {
        Skep__Volume *draft = draft_of(&r->arena, v);

        discard_copy(volume_copy_get(draft, copy->id));
        run_commit(r, draft);
    }
}

/* Tells whether the volume has data yet. The engine creates it with the first container. */
static bool has_data(struct run *r, const Skep__Volume *v)
{
    if (v->mark != NULL && level_of_node(store_node(r->env->store, v->holder->node_id)) >= LEVEL_5)
        return v->mark->identity[0] != '\0' || v->size_bytes > 1;
    if (v->size_bytes > 0 || v->n_copies > 0)
        return true;
    struct volume_tasks tasks =
        volume_tasks_on(&r->arena, r->env->store, volume_name(v), v->holder->node_id);

    for (size_t i = 0; i < tasks.count; i++) {
        if (tasks.items[i]->status->state == SKEP__TASK_STATE__TASK_RUNNING)
            return true;
    }
    r->m->watches_tasks = true;
    return false;
}

static void note_refresh(struct round *o, const Skep__Volume *v, int64_t interval_ns)
{
    const Skep__VolumeCopy *copy = volume_standby(v);

    if (copy != NULL && store_node(o->r->env->store, copy->host->node_id) == NULL)
        copy = NULL; /* it has left the cluster with its node */
    if (!has_data(o->r, v) || !run_reached(o->r, run_memo(o->r, v)->retry_ms) ||
        (copy != NULL && !has_passed(o->r, copy->taken_at, interval_ns)))
        return;
    o->refreshes[o->refresh_count++] =
        (struct wanted_refresh){ v, copy != NULL ? copy->taken_at : 0 };
}

static int choose_standby(struct run *r, struct plan *p, struct err *e)
{
    const Skep__Volume *v = p->volumes[0];
    const Skep__VolumeCopy *copy = volume_standby(v);
    const Skep__Node *present =
        copy != NULL ? store_node(r->env->store, copy->host->node_id) : NULL;
    const struct memo *memo = run_memo(r, v);
    uint32_t excused = copy != NULL ? FAILURES_UNTIL_ELSEWHERE - 1 : 0;

    if (level_of_node(store_node(r->env->store, v->holder->node_id)) < LEVEL_4)
        return err_set(e, ERR_PRECONDITION, "the agent of node %s is too old; upgrade it",
                       v->holder->hostname);
    int rc = choose_target(p, memo->failures - MIN(memo->failures, excused), memo->failed_on.s,
                           &p->target, e);

    /* A fresh copy on a node that cannot run the service for now is better than an old one. */
    if ((rc < 0 || node_unfit_for_tasks(p->target)) && node_is_ready(present)) {
        p->target = present;
        return 0;
    }
    if (rc == 0 && v->n_copies >= PLAN_COPIES_MAX && p->target != present)
        return err_set(e, ERR_TOO_BIG, "the volume has too many copies; run 'ctl volume prune'");
    return rc;
}

static void refresh(struct round *o, const Skep__Volume *v)
{
    struct run *r = o->r;
    struct err e = { 0 };

    if (!source_has_room(o, v, VOLUME_TYPE(REFRESH)))
        return;
    struct plan p = plan_gather(r->env, &r->arena, v);

    p.for_standby = true;
    if (!is_matched(r, &p))
        return;
    if (choose_standby(r, &p, &e) < 0) {
        set_errors(r, v, e.message, v->drain_error);
        (void)run_reached(r, r->env->now_ms + LOOK_AGAIN_MS);
        return;
    }
    p.volume_count = 1; /* the others have their own intervals */
    begin(o, &p, VOLUME_TYPE(REFRESH));
}

static int oldest_first(const void *a, const void *b)
{
    const struct wanted_refresh *x = a, *y = b;

    if (x->taken_at != y->taken_at)
        return x->taken_at < y->taken_at ? -1 : 1;
    return strcmp(x->volume->id, y->volume->id);
}

/* ---- all volumes ---- */

static void choose_node(struct round *o, const Skep__Volume *v, const Skep__Node *holder)
{
    struct run *r = o->r;

    if ((!node_is_drained(holder) && !plan_is_misplaced(r->env, v)) ||
        !volume_follows_drain(r->env->store, v))
        set_errors(r, v, v->standby_error, "");
    else if (node_is_ready(holder))
        leave_node(o, v);
    if (siblings_want_parting(r->env, v))
        separate(o, v);
}

/* What standby_error says while the holder is down, such as why no failover was made, must not
 * outlast the outage until the next refresh has ended. A former leader may have stored it. */
static void end_outage_error(struct run *r, const Skep__Volume *v, const Skep__Node *holder)
{
    struct memo *memo = run_memo(r, v);

    memo->outage_error =
        v->standby_error[0] != '\0' && (memo->outage_error || node_is_down(holder));
    if (memo->outage_error && !node_is_down(holder))
        set_errors(r, v, "", v->drain_error);
}

static void look_at(struct round *o, const Skep__Volume *v)
{
    struct run *r = o->r;
    const struct store *s = r->env->store;
    const Skep__Node *holder = store_node(s, v->holder->node_id);
    const struct volume_settings settings = volume_settings_of(s, v);

    if (v->returned && !node_is_drained(holder) && run_may_change(r, &v, 1)) {
        Skep__Volume *draft = draft_of(&r->arena, v);

        draft->returned = false;
        run_commit(r, draft);
    }
    end_outage_error(r, v, holder);
    if (!follow_mirror(o, v) && !mirror_moves_govern(s, v))
        choose_node(o, v, holder);
    mirror_moves_clear_way(r, v);
    if (v->operation != NULL || !settings.in_use)
        return;
    if (node_is_down(holder)) {
        if (settings.policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FAILOVER)
            fail_over(o, v);
    } else if (settings.standby_ns == 0 && !volume_is_missing(v)) {
        drop_standby(r, v);
    } else if (node_is_ready(holder) && !volume_is_missing(v) && !volume_is_in_doubt(v, holder)) {
        note_refresh(o, v, settings.standby_ns);
    }
}

/* A drain waits for a restore, and meanwhile lets the tasks run. */
static bool awaits_restore(struct run *r, const Skep__Volume *v)
{
    if (restore_under_way(r->env->store) == NULL)
        return false;
    const struct plan p = plan_gather(r->env, &r->arena, v);

    for (size_t i = 0; i < p.volume_count; i++) {
        if (restore_holds_volume(r->env->store, volume_name(p.volumes[i])))
            return true;
    }
    return false;
}

void automatic_run(struct run *r)
{
    struct round o = {
        .r = r,
        .begun = arena_array(&r->arena, r->volume_count + 1, sizeof(struct begun)),
        .refreshes = arena_array(&r->arena, r->volume_count + 1, sizeof(struct wanted_refresh)),
    };

    matcher_run(r->env->matcher);
    for (size_t i = 0; i < r->volume_count; i++) {
        if (volume_moving(r->volumes[i]) == NULL && !awaits_restore(r, r->volumes[i]))
            look_at(&o, r->volumes[i]);
    }
    qsort(o.refreshes, o.refresh_count, sizeof(*o.refreshes), oldest_first);
    for (size_t i = 0; i < o.refresh_count; i++)
        refresh(&o, o.refreshes[i].volume);
}
