/* Takes an operation through its phases (mover.h). */
#include <stdio.h>
#include <string.h>

#include "common/text.h"
#include "managerd/model/discard.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/internal.h"

#define MIRROR_CHANGED "the mirror has changed its host"

/* ---- steps ---- */

struct key {
    char s[2 * ID_CHARS + 24];
};

static struct key key_of(const Skep__VolumeOperation *op, const char *side)
{
    struct key key;

    (void)snprintf(key.s, sizeof(key.s), "%.25s-%.25s-%d%.4s", op->id, op->copy_id, (int)op->phase,
                   side);
    return key;
}

static const struct step_result *result_of(const struct mover *m, const Skep__Volume *v,
                                           const char *side)
{
    const struct key key = key_of(v->operation, side);

    return steps_result(m->steps, key.s);
}

const struct step_result *operation_result(const struct mover *m, const Skep__Volume *v)
{
    return result_of(m, v, "to");
}

/* Returns older data of the volume that the target has yet to set aside, or NULL. */
static const Skep__VolumeCopy *in_the_way(const Skep__Volume *v)
{
    return volume_copy_in_engine(v, v->operation->target->node_id);
}

static void want_transfer(struct run *r, const Skep__Volume *v, Skep__VolumeStep step)
{
    const Skep__VolumeOperation *op = v->operation;
    const Skep__Node *source = store_node(r->env->store, op->source->node_id);
    struct key from = key_of(op, "from"), to = key_of(op, "to");
    Skep__TransferGrant grant = SKEP__TRANSFER_GRANT__INIT;

    if (source == NULL || source->status == NULL)
        return;
    grant.id = from.s;
    grant.source_node_id = source->id;
    grant.source_address = source->status->address;
    grant.target_node_id = op->target->node_id;
    step.grant = &grant;
    step.consistency = op->type == VOLUME_TYPE(REFRESH) ? SKEP__VOLUME_STEP__CONSISTENCY__PAUSED
                       : op->phase == VOLUME_PHASE(SYNCING)
                           ? SKEP__VOLUME_STEP__CONSISTENCY__STOPPED
                           : SKEP__VOLUME_STEP__CONSISTENCY__LIVE;
    step.id = from.s;
    step.action = STEP_ACTION(SERVE);
    step.may_rescue = op->doubts_disk || (op->type == VOLUME_TYPE(MOVE) && v->n_copies == 1 &&
                                          v->copies[0]->role == VOLUME_ROLE(INCOMING));
    step.copy_mirror_id = v->mirror_id; /* where the volume must lie */
    step.expected = volume_expected(&r->arena, v);
    if (op->aside_id[0] != '\0')
        step.grant = NULL; /* the node reads its own volume */
    else
        steps_want(r->m->steps, source->id, &step);
    step.copy_mirror_id = op->target_mirror_id;
    step.id = to.s;
    step.action = STEP_ACTION(FETCH);
    steps_want(r->m->steps, op->target->node_id, &step);
}

/* An operation in a restored backup has ended long ago, and its copy may be outdated. The cluster's
 * generation is the second of the restore. */
static bool is_from_backup(const struct run *r, const Skep__VolumeOperation *op)
{
    int64_t restored_s = (int64_t)store_cluster(r->env->store)->generation;

    return restored_s > 1 && op->started_at / TEXT_NS_PER_S < restored_s &&
           restored_s <= r->env->wall_ns / TEXT_NS_PER_S;
}

void operation_want_steps(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;
    Skep__VolumeStep step = SKEP__VOLUME_STEP__INIT;
    Skep__VolumeMark of_copy = SKEP__VOLUME_MARK__INIT;
    struct key key = key_of(op, "to");

    step.volume = (char *)volume_name(v);
    step.copy_id = op->copy_id;
    if (op->phase == VOLUME_PHASE(STOPPING) || in_the_way(v) != NULL || is_from_backup(r, op) ||
        mirror_moves_lack_host(r->env->store, v))
        return;
    if (op->phase == VOLUME_PHASE(ACTIVATING)) {
        step.id = key.s;
        step.action = STEP_ACTION(ACTIVATE);
        step.copy_mirror_id = op->target_mirror_id;
        if (strcmp(v->holder->node_id, op->target->node_id) == 0 && !mirror_moves_turned_back(op))
            step.aside_id = op->aside_id;
        step.expected = &of_copy;
        if (volume_copy_get(v, op->copy_id) != NULL) {
            of_copy.identity = volume_copy_get(v, op->copy_id)->identity;
            of_copy.generation = volume_copy_get(v, op->copy_id)->generation;
            /* `volume undelete` may have come before the host could set the data aside. */
            if (volume_copy_get(v, op->copy_id)->deletion != NULL && op->aside_id[0] == '\0' &&
                level_of_node(store_node(r->env->store, op->target->node_id)) >= LEVEL_8)
                step.aside_id = op->copy_id;
        }
        steps_want(r->m->steps, op->target->node_id, &step);
        return;
    }
    /* A task that was being placed when the hold began may be visible only now. */
    if (op->phase == VOLUME_PHASE(COPYING) || !run_in_use(r, v, op->source->node_id))
        want_transfer(r, v, step);
}

/* ---- reasons to give up ---- */

static bool is_any_misplaced(struct run *r, const Skep__Volume *v)
{
    const struct plan p = plan_gather(r->env, &r->arena, v);

    for (size_t i = 0; i < p.volume_count; i++) {
        if (plan_is_misplaced(r->env, p.volumes[i]))
            return true;
    }
    return false;
}

/* Judges an automatic move that no drain or constraint demands, before it stops the tasks. */
static const char *needless_trouble(struct run *r, const Skep__Volume *v, const Skep__Node *target)
{
    const struct plan p = plan_gather(r->env, &r->arena, v);

    if (mirror_moves_demand(&p, target->id))
        return NULL;
    if (v->operation->target_mirror_id[0] != '\0' || mirror_moves_govern(r->env->store, v))
        return "its services no longer ask for this move";
    if (!v->displaced || !siblings_gain_by(&p, target))
        return arena_printf(&r->arena, "node %s is no longer drained",
                            v->operation->source->hostname);
    return siblings_allow_move(&p, target)
               ? NULL
               : "the services of the same image cannot spare this one now; it moves when all run";
}

static const char *node_trouble(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;
    const Skep__Node *source = store_node(r->env->store, op->source->node_id);
    const Skep__Node *target = store_node(r->env->store, op->target->node_id);
    bool move = op->type == VOLUME_TYPE(MOVE);

    /* While the tasks are down, a silent target is not waited for: they can run on the source. */
    if (node_is_down(target) || (move && op->holds_tasks && !node_is_ready(target)))
        return arena_printf(&r->arena, "node %s was lost", op->target->hostname);
    /* From the end of the last pass on, the target has all the data. */
    if (op->phase == VOLUME_PHASE(ACTIVATING) ||
        (op->phase == VOLUME_PHASE(SYNCING) && operation_result(r->m, v)->done))
        return NULL;
    if (op->type == VOLUME_TYPE(FAILOVER))
        return node_is_down(source) || volume_is_missing(v) || op->forced
                   ? NULL
                   : arena_printf(&r->arena, "node %s is back, with newer data",
                                  op->source->hostname);
    if (node_is_down(source))
        return arena_printf(&r->arena, "node %s was lost", op->source->hostname);
    if (move && op->automatic && !op->holds_tasks && !node_is_drained(source) &&
        !is_any_misplaced(r, v))
        return needless_trouble(r, v, target);
    return NULL;
}

static const char *volume_trouble(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;
    const Skep__VolumeCopy *copy = volume_copy_get(v, op->copy_id);
    const struct step_result *from = result_of(r->m, v, "from"), *to = result_of(r->m, v, "to");

    if (op->error[0] != '\0')
        return op->error;
    if (is_from_backup(r, op))
        return "the managers were restored";
    if (copy == NULL || copy->removing)
        return "the copy was removed";
    bool goes_on = mirror_moves_must_go_on(r->env->store, v);

    if (!goes_on && mirror_moves_lack_host(r->env->store, v))
        return MIRROR_CHANGED;
    if (!goes_on && strcmp(v->holder->node_id, op->source->node_id) != 0)
        return arena_printf(&r->arena, "node %s has joined again", op->source->hostname);
    if (in_the_way(v) != NULL)
        to = copies_result(r, in_the_way(v));
    if (from->failed)
        return arena_printf(&r->arena, "node %s: %s", op->source->hostname, from->error);
    /* The volume may have been set aside, and only this step brings it back. */
    if (goes_on && mirror_moves_turned_back(op) ? to->refused : to->failed)
        return arena_printf(&r->arena, "node %s: %s", op->target->hostname, to->error);
    return NULL;
}

/* Checks, before the tasks are stopped, that they can still start on the target. */
static const char *plan_trouble(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;
    const struct store *s = r->env->store;
    struct plan p = plan_gather(r->env, &r->arena, v);
    struct err e = { 0 };

    if (op->aside_id[0] != '\0')
        return NULL; /* they stay on their node */
    if (plan_check_target(&p, store_node(s, op->target->node_id), &e) < 0)
        return arena_strdup(&r->arena, e.message);
    for (size_t i = 0; i < p.volume_count; i++) {
        const Skep__VolumeOperation *other = volume_moving(p.volumes[i]);

        if ((other == NULL || strcmp(other->id, op->id) != 0) &&
            !volume_may_stay_behind(s, p.volumes[i]))
            return arena_printf(&r->arena, "a service has begun to use volume %s too",
                                volume_name(p.volumes[i]));
    }
    return NULL;
}

/* ---- changes ---- */

static void end(struct run *r, Skep__Volume *draft, const char *error)
{
    Skep__VolumeOperation *op = TAKE_PTR(draft->operation);
    struct memo *memo = run_memo(r, draft);

    memo->failures = error[0] != '\0' && op->type == VOLUME_TYPE(REFRESH) ? memo->failures + 1 : 0;
    memo->retry_ms = memo->failures > 0 ? r->env->now_ms + run_retry_ms(memo->failures) : 0;
    (void)snprintf(memo->failed_on.s, sizeof(memo->failed_on.s), "%s", op->target->node_id);
    if (op->type == VOLUME_TYPE(REFRESH)) {
        draft->standby_error = (char *)error;
        return;
    }
    op->phase = VOLUME_PHASE(ENDED);
    op->holds_tasks = false;
    op->ended_at = r->env->wall_ns;
    op->error = (char *)error;
    draft->last_move = op;
    if (op->forced) /* no earlier backup may seem to have the data that has come back */
        draft->backed_up_at = MIN(draft->backed_up_at, op->ended_at - 1);
}

static void give_up(struct run *r, Skep__Volume *draft, const char *error)
{
    Skep__VolumeCopy *copy = volume_copy_get(draft, draft->operation->copy_id);

    const Skep__VolumeOperation *op = draft->operation;
    const struct store *s = r->env->store;

    if (copy != NULL) {
        /* `volume undelete` may have canceled the step that was to set deleted data aside. */
        copy->in_engine |= (op->phase == VOLUME_PHASE(ACTIVATING) || copy->deletion != NULL) &&
                           op->aside_id[0] == '\0';
        if (copy->role == VOLUME_ROLE(INCOMING))
            discard_copy(copy);
    }
    if (op->type == VOLUME_TYPE(MOVE) && level_of_cluster(s) >= LEVEL_5)
        draft->returned = node_is_drained(store_node(s, op->source->node_id)) &&
                          !volume_may_stay_behind(s, draft);
    end(r, draft, error);
}

/* Records that the operation's copy now has the volume's data. */
static Skep__VolumeCopy *complete_copy(struct run *r, Skep__Volume *draft)
{
    const struct step_result *result = operation_result(r->m, draft);
    Skep__VolumeCopy *copy = volume_copy_get(draft, draft->operation->copy_id);

    if (copy->role == VOLUME_ROLE(INCOMING))
        copy->role = VOLUME_ROLE(MOVED_AWAY);
    copy->absent = false;
    copy->spared_until = 0;
    copy->size_bytes = result->bytes_total;
    /* The source's clock may be wrong. */
    copy->taken_at = MIN(MAX(result->taken_at, draft->operation->started_at), r->env->wall_ns);
    if (draft->mark == NULL)
        return copy;
    copy->identity = arena_strdup(&r->arena, result->identity.s);
    copy->generation = MIN(result->generation, volume_generation_max(draft));
    /* The holder may be set back before it has reported this generation itself. */
    draft->mark->generation = MAX(draft->mark->generation, copy->generation);
    return copy;
}

static void finish_refresh(struct run *r, Skep__Volume *draft)
{
    Skep__VolumeCopy *copy = complete_copy(r, draft);

    for (size_t i = 0; i < draft->n_copies; i++) {
        Skep__VolumeCopy *other = draft->copies[i];

        if (other->role == VOLUME_ROLE(STANDBY) && other != copy)
            discard_copy(other);
    }
    copy->role = VOLUME_ROLE(STANDBY);
    end(r, draft, "");
}

/* The source has everything up to the move, so it is the best standby copy that there can be. */
static void leave_after_move(struct run *r, Skep__Volume *draft)
{
    const Skep__VolumeOperation *op = draft->operation;
    bool standby = volume_settings_of(r->env->store, draft).standby_ns > 0 &&
                   op->target_mirror_id[0] == '\0' && !op->doubts_disk;

    for (size_t i = 0; i < draft->n_copies; i++) {
        Skep__VolumeCopy *older = draft->copies[i];

        if (older->role == VOLUME_ROLE(MOVED_AWAY) &&
            strcmp(older->host->node_id, draft->holder->node_id) == 0)
            discard_copy(older);
        if (older->role == VOLUME_ROLE(STANDBY))
            older->role = VOLUME_ROLE(MOVED_AWAY);
    }
    Skep__VolumeCopy *left = volume_supersede(r->env, &r->arena, draft, draft);

    left->role = standby ? VOLUME_ROLE(STANDBY) : VOLUME_ROLE(MOVED_AWAY);
    if (left->mirror_id[0] != '\0') /* it would keep the mirror from being removed */
        discard_copy(left);
    if (op->aside_id[0] != '\0')
        left->id = op->aside_id;
    /* A host that has just booted sets nothing aside on a mirror that it has yet to mount. */
    left->in_engine =
        left->mirror_id[0] != '\0' || strcmp(draft->holder->node_id, op->target->node_id) != 0;
}

static void leave_after_failover(struct run *r, Skep__Volume *draft)
{
    const Skep__VolumeOperation *op = draft->operation;
    const Skep__Node *source = store_node(r->env->store, op->source->node_id);

    /* On a single node, the inventory reports what was set aside. */
    if (volume_is_missing(draft) || op->aside_id[0] != '\0')
        return;
    Skep__VolumeCopy *left = volume_supersede(r->env, &r->arena, draft, draft);
    if (source != NULL && node_is_down(source))
        left->taken_at = source->status->since;
}

static void switch_holder(struct run *r, Skep__Volume *draft)
{
    const Skep__VolumeOperation *op = draft->operation;
    const Skep__VolumeCopy chosen = *volume_copy_get(draft, op->copy_id);

    if (mirror_moves_turned_back(op)) {
        draft_drop_copy(draft, op->copy_id);
        end(r, draft, MIRROR_CHANGED);
        return;
    }
    draft->displaced = op->target_mirror_id[0] == '\0' &&
                       siblings_displace(r, store_volume(r->env->store, draft->id));
    if (op->type == VOLUME_TYPE(FAILOVER) || op->doubts_disk)
        volume_go_on_with(r->env->store, &r->arena, draft,
                          op->doubts_disk || chosen.role == VOLUME_ROLE(SUPERSEDED) ? NULL
                                                                                    : &chosen);
    volume_outrank(r->env, &r->arena, draft);
    draft_drop_copy(draft, op->copy_id);
    if (op->type == VOLUME_TYPE(MOVE))
        leave_after_move(r, draft);
    else
        leave_after_failover(r, draft);
    if (chosen.role == VOLUME_ROLE(SUPERSEDED)) { /* it is not what `up` has sent */
        draft->edit_of = (char *)"";
        draft->sent_at = 0;
    }
    if (draft->mark != NULL) {
        draft->mark->identity = chosen.identity;
        draft->mark->generation = chosen.generation;
    }
    if (draft->mark != NULL && chosen.identity[0] != '\0')
        draft->mark->filled = false; /* not known until the target lists it */
    if (chosen.kept_until != 0) {    /* the volume's removal is undone */
        draft->released = false;
        draft->backed_up_at = draft->archived_at = 0; /* its backups may be gone by now */
        for (size_t i = 0; i < draft->n_copies; i++) {
            if (draft->copies[i]->deletion == NULL)
                draft->copies[i]->kept_until = 0;
        }
    }
    if (op->forced)
        draft->operation->chosen = chosen.identity;
    draft->holder = op->target;
    draft->mirror_id = op->target_mirror_id;
    draft->seen_on = (char *)""; /* an inventory from before the switch says nothing about it */
    draft->missing = draft->returned = false;
    draft->loss = SKEP__VOLUME_LOSS__LOSS_NONE;
    draft->standby_error = (char *)"";
    end(r, draft, "");
}

static void enter_next_phase(struct run *r, Skep__Volume *draft)
{
    Skep__VolumeOperation *op = draft->operation;

    if (op->type == VOLUME_TYPE(REFRESH)) {
        finish_refresh(r, draft);
        return;
    }
    if (op->phase == VOLUME_PHASE(ACTIVATING)) {
        switch_holder(r, draft);
        return;
    }
    if (op->phase == VOLUME_PHASE(SYNCING))
        draft->size_bytes = complete_copy(r, draft)->size_bytes;
    op->holds_tasks = true;
    op->phase = op->phase == VOLUME_PHASE(COPYING) ? VOLUME_PHASE(STOPPING)
                : op->phase == VOLUME_PHASE(STOPPING) && op->type == VOLUME_TYPE(MOVE)
                    ? VOLUME_PHASE(SYNCING)
                    : VOLUME_PHASE(ACTIVATING);
}

/* ---- deciding ---- */

static bool phase_is_done(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;

    if (op->phase != VOLUME_PHASE(STOPPING))
        return operation_result(r->m, v)->done;
    if (op->type == VOLUME_TYPE(MOVE))
        return !run_in_use(r, v, op->source->node_id);
    if (!node_is_down(store_node(r->env->store, op->source->node_id)))
        return in_the_way(v) == NULL && !run_in_use(r, v, op->source->node_id);
    const struct plan p = plan_gather(r->env, &r->arena, v);

    return in_the_way(v) == NULL && (volume_is_missing(v) || run_fenced(r, &p, 0));
}

void operation_advance(struct run *r, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;
    const Skep__Volume *members[PLAN_VOLUMES_MAX];
    size_t count = 0;
    const char *error = NULL;
    bool done = true, cancelled = false, redirected = false, goes_on = true;

    for (size_t i = 0; i < r->busy_count && count < PLAN_VOLUMES_MAX; i++) {
        if (strcmp(r->busy[i]->operation->id, op->id) == 0)
            members[count++] = r->busy[i];
    }
    if (count == 0 || members[0] != v || !run_may_change(r, members, count))
        return;
    for (size_t i = 0; i < count; i++) {
        cancelled |= members[i]->operation->cancelled;
        goes_on &= mirror_moves_must_go_on(r->env->store, members[i]);
        redirected |= mirror_moves_redirect(r, members[i]);
    }
    if (redirected)
        return;
    for (size_t i = 0; i < count && error == NULL; i++) {
        error = volume_trouble(r, members[i]);
        done = phase_is_done(r, members[i]) && done;
    }
    if (error == NULL && !goes_on)
        error = node_trouble(r, v);
    bool has_images = error != NULL || images_ready(r, v, &error);

    run_memo(r, v)->awaits_images = done && !has_images && error == NULL;
    bool has_paths = error != NULL || paths_ready(r, v, &error);
    done = done && has_images && has_paths;
    bool awaits_job = done && error == NULL && convoy_awaits_job(r, v);

    for (size_t i = 0; i < count; i++) {
        run_memo(r, members[i])->is_copied = done && !op->holds_tasks;
        run_memo(r, members[i])->awaits_job = awaits_job;
    }
    done = done && !awaits_job && (op->holds_tasks || !convoy_waits(r, v));
    if (error == NULL && done && op->type == VOLUME_TYPE(MOVE) && !op->holds_tasks)
        error = plan_trouble(r, v);
    for (size_t i = 0; i < count && (done || error != NULL); i++) {
        Skep__Volume *draft = draft_of(&r->arena, members[i]);

        draft->displaced &= !cancelled; /* the operator wants it to stay */
        if (error != NULL)
            give_up(r, draft, error);
        else
            enter_next_phase(r, draft);
        run_commit(r, draft);
    }
}
