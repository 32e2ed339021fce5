/* Keeps the volumes in step with their mirror, in the mirror's own transaction. A change of sides
 * appears on them as a move without a copy, so the other cores and ctl treat it like any move. */
#include "common/model/deleted_data.h"
#include "managerd/mirrors/core/internal.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_moves.h"

#define PHASE(name) SKEP__VOLUME_OPERATION__PHASE__##name

bool volumes_are_in_use(const struct look *l)
{
    for (size_t i = 0; i < l->volumes.count; i++) {
        if (volume_tasks_on(l->arena, l->env->store, volume_name(l->volumes.items[i]),
                            l->m->active_node_id)
                .count > 0)
            return true;
    }
    return false;
}

bool volumes_await_job(const struct look *l)
{
    for (size_t i = 0; i < l->volumes.count; i++) {
        uint64_t wait_ms = volume_job_wait_ms(l->env->store, l->volumes.items[i], l->env->wall_ns);

        if (!look_reached(l, l->env->now_ms + wait_ms)) {
            l->k->watches_tasks = true;
            return true;
        }
    }
    return false;
}

static Skep__VolumeHost *host_of(const struct look *l, const char *node_id)
{
    const Skep__Node *node = store_node(l->env->store, node_id);
    const Skep__MirrorSide *side = mirror_side_on(l->m, node_id);
    Skep__VolumeHost *host =
        side != NULL ? host_of_side(l->arena, side) : MESSAGE_NEW(l->arena, volume_host);

    if (node != NULL)
        *host = volume_host_of(node);
    return host;
}

/* All volumes of one change share its id. */
static Skep__VolumeOperation *new_operation(const struct look *l, const Skep__Volume *v,
                                            const char *target_id)
{
    Skep__VolumeOperation *op = MESSAGE_NEW(l->arena, volume_operation);

    op->id = arena_printf(l->arena, "%.12s-%llu", l->m->id,
                          (unsigned long long)l->stored->meta->version);
    op->source = v->holder;
    op->target = host_of(l, target_id);
    op->target_mirror_id = l->m->id;
    op->automatic = l->m->wished_node_id[0] == '\0';
    op->started_at = l->env->wall_ns;
    return op;
}

static void end(const struct look *l, Skep__Volume *draft, Skep__VolumeOperation *op,
                const char *error)
{
    op->phase = PHASE(ENDED);
    op->holds_tasks = false;
    op->ended_at = l->env->wall_ns;
    op->error = (char *)error;
    draft->last_move = op;
    if (draft->operation == op)
        draft->operation = NULL;
}

static void change_holder(const struct look *l, Skep__Volume *draft)
{
    const char *node_id = l->m->active_node_id;
    const Skep__MirrorSide *before = mirror_active_side(l->stored);
    Skep__VolumeOperation *op =
        volume_is_change_of_sides(draft->operation) ? draft->operation : NULL;

    if (op != NULL && same(op->target->node_id, node_id) && !l->forced) {
        end(l, draft, op, "");
    } else if (l->forced || (l->m->formatted && before != NULL &&
                             !same(before->disk_id, mirror_active_side(l->m)->disk_id))) {
        if (op != NULL)
            draft->operation = NULL;
        op = new_operation(l, draft, node_id);
        op->type = SKEP__VOLUME_OPERATION__TYPE__FAILOVER;
        op->automatic = !l->forced;
        op->taken_at = l->data_at;
        end(l, draft, op, "");
    }
    draft->missing = volume_is_deleted(draft);
    draft->holder = host_of(l, node_id);
    /* An inventory from before says nothing about the new host. */
    draft->seen_on = draft->missing ? draft->holder->node_id : (char *)"";
    draft->returned = false;
    draft->loss = SKEP__VOLUME_LOSS__LOSS_NONE;
}

static void show_change(const struct look *l, Skep__Volume *draft)
{
    const Skep__Mirror *m = l->m;
    const char *target_id = mirror_holds_tasks(m) ? m->next_node_id : m->wished_node_id;

    if (volume_is_change_of_sides(draft->operation) &&
        !same(draft->operation->target->node_id, target_id))
        end(l, draft, draft->operation,
            l->failure[0] != '\0' ? l->failure : "its mirror has changed meanwhile");
    if (target_id[0] == '\0')
        return;
    volume_cancel_refresh(l->arena, draft);
    if (draft->operation == NULL)
        draft->operation = new_operation(l, draft, target_id);
    if (!volume_is_change_of_sides(draft->operation))
        return;
    draft->operation->holds_tasks = mirror_holds_tasks(m);
    draft->operation->phase = m->releasing            ? PHASE(ACTIVATING)
                              : mirror_holds_tasks(m) ? PHASE(STOPPING)
                                                      : PHASE(COPYING);
}

static bool has_part_on(const Skep__Volume *v, const Skep__Mirror *m)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        if (same(v->copies[i]->mirror_id, m->id))
            return true;
    }
    return same(v->mirror_id, m->id);
}

static void follow(const struct look *l, const Skep__Volume *v, struct store_tx *tx)
{
    const Skep__Mirror *m = l->m;
    Skep__Volume *draft = (Skep__Volume *)message_clone_arena(l->arena, &v->base);
    bool has_host = mirror_active_side(m) != NULL;

    for (size_t i = 0; has_host && i < draft->n_copies; i++) {
        Skep__VolumeCopy *copy = draft->copies[i];

        if (same(copy->mirror_id, m->id) && !same(copy->host->node_id, m->active_node_id))
            copy->host = host_of(l, m->active_node_id);
    }
    if (same(v->mirror_id, m->id)) {
        if (l->forced || (has_host && !same(v->holder->node_id, m->active_node_id)))
            change_holder(l, draft);
        show_change(l, draft);
        draft->drain_error = (char *)l->drain_error;
    }
    if (!message_equal(&draft->base, &v->base))
        store_tx_update(tx, &draft->base, v->meta->version, 0);
}

void volumes_commit(const struct look *l, struct store_tx *tx)
{
    if (!message_equal(&l->m->base, &l->stored->base))
        store_tx_update(tx, &l->m->base, l->stored->meta->version, 0);
    /* What does not fit follows in the next run; its tasks only start later. */
    EACH_OBJECT (Skep__Volume, v, l->env->store, SKEP__KIND__KIND_VOLUME) {
        if (!store_tx_full(tx) && has_part_on(v, l->m))
            follow(l, v, tx);
    }
}
