/* Begins and cancels moves and failovers of volumes. managerd/volumes/core carries them out. */
#include <stdio.h>
#include <string.h>

#include "common/model/node.h"
#include "managerd/mirrors/core/requests.h"
#include "managerd/model/control.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/volumes/core/plan.h"

static int find_volume(const struct control_env *env, const char *ref,
                       struct control_subject *subject, const Skep__Volume **ret, struct err *e)
{
    int rc = volume_resolve(env->core->store, ref, ret, e);

    if (rc == 0)
        (void)snprintf(subject->id.s, sizeof(subject->id.s), "%s", (*ret)->id);
    return rc;
}

static int cancel(const struct core_env *env, const Skep__Volume *v, struct store_tx *tx,
                  struct err *e)
{
    const Skep__VolumeOperation *op = volume_moving(v);

    if (op == NULL)
        return err_set(e, ERR_PRECONDITION, "volume %s is not moving", volume_name(v));
    if (op->phase == VOLUME_PHASE(ACTIVATING))
        return err_set(e, ERR_PRECONDITION,
                       "volume %s is being switched to node %s; it is too late to cancel",
                       volume_name(v), op->target->hostname);
    if (op->automatic && op->copy_id[0] != '\0' &&
        (op->target_mirror_id[0] != '\0' || v->mirror_id[0] != '\0'))
        return err_set(
            e, ERR_PRECONDITION,
            "volume %s is moving because its services' mirror was changed; changing that "
            "back cancels the move",
            volume_name(v));
    if (op->automatic && op->type == VOLUME_TYPE(MOVE) && plan_is_misplaced(env, v))
        return err_set(e, ERR_PRECONDITION,
                       "volume %s is moving because a service's constraints exclude node %s; "
                       "changing them back cancels the move",
                       volume_name(v), op->source->hostname);
    if (op->automatic && volume_is_change_of_sides(op) &&
        node_unfit_for_tasks(store_node(env->store, op->source->node_id)))
        return err_set(e, ERR_PRECONDITION,
                       "volume %s is moving because node %s is unfit; that cannot be cancelled",
                       volume_name(v), op->source->hostname);
    if (op->automatic && op->type == VOLUME_TYPE(MOVE) &&
        (!v->displaced || node_is_drained(store_node(env->store, op->source->node_id))))
        return err_set(e, ERR_PRECONDITION,
                       "volume %s is moving because node %s is drained; 'ctl node update "
                       "--availability active %s' cancels the move",
                       volume_name(v), op->source->hostname, op->source->hostname);
    Skep__Volume changed = *v;
    Skep__VolumeOperation cancelled = *op;

    cancelled.error = (char *)"an operator cancelled it";
    cancelled.cancelled = true;
    changed.operation = &cancelled;
    store_tx_update(tx, &changed.base, v->meta->version, 0);
    return 0;
}

int control_volume_move(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__VolumeMoveRequest *req = (const Skep__VolumeMoveRequest *)request;
    const Skep__VolumeOperation move = SKEP__VOLUME_OPERATION__INIT;
    const Skep__Volume *v = NULL;
    const ProtobufCMessage *node = NULL;
    int rc = find_volume(env, req->ref, subject, &v, e);

    if (rc < 0)
        return rc;
    if (req->cancel)
        return cancel(env->core, v, tx, e);
    rc = store_resolve(env->core->store, SKEP__KIND__KIND_NODE, req->node, &node, e);
    if (rc < 0)
        return rc;
    if (strcmp(object_id(node), v->holder->node_id) == 0 && volume_moving(v) == NULL)
        return 0;
    if (v->mirror_id[0] != '\0')
        return mirror_request_move(env, v, (const Skep__Node *)node, tx, e);
    struct plan p = plan_gather(env->core, env->arena, v);

    rc = plan_move(&p, (const Skep__Node *)node, e);
    if (rc == 0)
        plan_begin(&p, &move, tx);
    return rc;
}

int control_volume_failover(const struct control_env *env, const ProtobufCMessage *request,
                            struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__VolumeFailoverRequest *req = (const Skep__VolumeFailoverRequest *)request;
    Skep__VolumeOperation failover = SKEP__VOLUME_OPERATION__INIT;
    const Skep__Mirror *m = mirrors_named(env->core->store, req->ref);
    const Skep__Volume *v = mirror_goes_by_name(env->arena, env->core->store, m)
                                ? mirror_as_volume(env->arena, m)
                                : NULL;

    if (v != NULL) {
        (void)snprintf(subject->id.s, sizeof(subject->id.s), "%s", v->id);
        return mirror_request_failover(env, v, req, tx, e);
    }
    int rc = find_volume(env, req->ref, subject, &v, e);

    if (rc < 0)
        return rc;
    if (mirror_is_meant(env->core->store, v, req->from))
        return mirror_request_failover(env, v, req, tx, e);
    struct plan p = plan_gather(env->core, env->arena, v);

    failover.type = VOLUME_TYPE(FAILOVER);
    if (req->from[0] != '\0')
        rc = volume_find_copy(v, req->from, &p.from, e);
    /* A source that is up may still have tasks on the volume. */
    const Skep__Node *source = store_node(env->core->store, v->holder->node_id);
    failover.holds_tasks = source != NULL && source->status != NULL &&
                           source->status->state != SKEP__NODE_STATE__NODE_DOWN;
    failover.forced = p.from != NULL && failover.holds_tasks && !volume_is_missing(v);
    if (rc == 0)
        rc = plan_failover(&p, e);
    if (rc == 0)
        plan_begin(&p, &failover, tx);
    return rc;
}

/* Tells whether a request needs nothing more, given that no operation is under way. */
static bool is_fulfilled(const struct store *s, const ProtobufCMessage *request,
                         const Skep__Volume *v)
{
    const Skep__VolumeMoveRequest *req = (const Skep__VolumeMoveRequest *)request;
    const ProtobufCMessage *node = NULL;
    struct err e = { 0 };

    if (request->descriptor != &skep__volume_move_request__descriptor)
        return false;
    return req->cancel || (store_resolve(s, SKEP__KIND__KIND_NODE, req->node, &node, &e) == 0 &&
                           strcmp(object_id(node), v->holder->node_id) == 0);
}

/* The store remembers the first object that a request has changed, which may be the mirror. */
static const Skep__Volume *subject_of(const struct control_env *env,
                                      const ProtobufCMessage *request, const char *id)
{
    const struct store *s = env->core->store;
    const Skep__Mirror *m = mirrors_get(s, id);
    const char *ref = request->descriptor == &skep__volume_move_request__descriptor
                          ? ((const Skep__VolumeMoveRequest *)request)->ref
                          : ((const Skep__VolumeFailoverRequest *)request)->ref;
    const Skep__Volume *v = NULL;
    struct err e = { 0 };

    if (m == NULL)
        return store_volume(s, id);
    if (volume_resolve(s, ref, &v, &e) == 0 && strcmp(v->mirror_id, id) == 0)
        return v;
    return mirror_as_volume(env->arena, m);
}

int control_volume_moving(const struct control_env *env, const ProtobufCMessage *request,
                          const struct control_subject *subject, ProtobufCMessage **ret_answer,
                          struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Volume *v = subject_of(env, request, subject->id.s);
    Skep__VolumeMoveResponse *answer = MESSAGE_NEW(env->arena, volume_move_response);

    if (v == NULL)
        return err_set(e, ERR_NOT_FOUND, "volume %s was removed meanwhile", subject->id.s);
    answer->volume = (Skep__Volume *)v;
    /* A mirror fails over at once, but the client still has to follow the tasks. */
    if (request->descriptor == &skep__volume_failover_request__descriptor && v->operation == NULL &&
        volume_is_change_of_sides(v->last_move)) {
        answer->volume = arena_dup(env->arena, v, sizeof(*v));
        answer->volume->operation = v->last_move;
    }
    const Skep__VolumeOperation *moving = volume_moving(v);

    if (moving == NULL && v->last_move != NULL && !is_fulfilled(s, request, v))
        answer->error = v->last_move->error;
    answer->together = arena_array(env->arena, PLAN_VOLUMES_MAX, sizeof(char *));
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME);
         o != NULL && moving != NULL && answer->n_together < PLAN_VOLUMES_MAX;
         o = store_next(s, o)) {
        const Skep__VolumeOperation *op = ((const Skep__Volume *)o)->operation;

        if (o != &v->base && op != NULL && strcmp(op->id, moving->id) == 0)
            answer->together[answer->n_together++] = (char *)object_name(o);
    }
    *ret_answer = &answer->base;
    return 0;
}
