/* Implements volume release, prune and rm. */
#include "managerd/volumes/core/control_volume.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/title.h"
#include "common/text_list.h"
#include "managerd/access/core/access.h"
#include "managerd/model/control.h"
#include "managerd/model/discard.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "managerd/volumes/core/deleted.h"

enum { INFO_SERVICES_MAX = 10 };

static int find_idle(const struct store *s, const char *ref, const Skep__Volume **ret,
                     struct err *e)
{
    int rc = volume_resolve(s, ref, ret, e);

    if (rc == 0 && volume_moving(*ret) != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "volume %.100s is being moved; wait until that has ended",
                       volume_name(*ret));
    return rc < 0 ? rc : restore_check_volume(s, volume_name(*ret), e);
}

int control_volume_release(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__Volume *old = NULL;
    int rc =
        find_idle(env->core->store, ((const Skep__VolumeReleaseRequest *)request)->ref, &old, e);

    if (rc < 0)
        return rc;
    Skep__Volume v = *old;

    if (volume_is_missing(old) && old->loss >= SKEP__VOLUME_LOSS__LOSS_OTHER) {
        /* The node has a volume of this name, so the tasks stay there and take that. */
        volume_start_anew(env->core, env->arena, &v);
    } else {
        v.n_claims = 0;
        v.released = true;
    }
    subject->id = id_from_str(v.id);
    if (old->n_claims > 0 || !old->released)
        store_tx_update(tx, &v.base, old->meta->version, 0);
    return 0;
}

enum removal { LEFT_COPIES, UNKEPT_COPIES, KEPT_COPIES };

/* Has the hosts delete copies. Returns whether that changes v. */
static bool remove_copies(struct arena *a, Skep__Volume *v, enum removal which)
{
    bool changed = false;

    volume_edit_copies(a, v);
    for (size_t i = 0; i < v->n_copies; i++) {
        Skep__VolumeCopy *c = v->copies[i];
        bool left = c->role == SKEP__VOLUME_COPY__ROLE__MOVED_AWAY ||
                    c->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED;
        bool goes =
            (c->kept_until != 0) == (which == KEPT_COPIES) && (left || which != LEFT_COPIES);

        changed |= goes && !c->named;
        if (goes)
            discard_named_copy(c);
    }
    return changed;
}

int control_volume_prune(const struct control_env *env, const ProtobufCMessage *request,
                         struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Volume *old = NULL;
    const Skep__VolumePruneRequest *req = (const Skep__VolumePruneRequest *)request;
    int rc = find_idle(s, req->ref, &old, e);

    if (rc < 0)
        return rc;
    const Skep__Node *holder = store_node(s, old->holder->node_id);
    const Skep__Mirror *m = mirrors_get(s, old->mirror_id);
    Skep__Volume v = *old;
    /* A node that is only down may return, and so may a project whose claims remain. */
    const bool is_useless = volume_is_gone(s, old) && old->n_claims == 0;

    if (!req->deleted &&
        (holder == NULL || holder->status == NULL ||
         holder->status->state == SKEP__NODE_STATE__NODE_DOWN || volume_is_missing(old) ||
         (m != NULL && mirror_safety_of(m, holder, NULL) == MIRROR_UNAVAILABLE)))
        return err_set(e, ERR_PRECONDITION,
                       "volume %.100s is not available on node %s, so its copies are kept%s",
                       volume_name(old), old->holder->hostname,
                       is_useless ? "; if nobody needs it, 'ctl volume rm --force' deletes them"
                                  : "");
    subject->id = id_from_str(v.id);
    if (remove_copies(env->arena, &v, req->deleted ? KEPT_COPIES : LEFT_COPIES))
        store_tx_update(tx, &v.base, old->meta->version, 0);
    return 0;
}

/* The record stays until the hosts have deleted the copies. */
static void remove_later(struct arena *a, const Skep__Volume *old, struct store_tx *tx)
{
    Skep__Volume v = *old;

    volume_cancel_refresh(a, &v);
    (void)remove_copies(a, &v, UNKEPT_COPIES);
    v.n_claims = 0;
    v.size_bytes = 0;
    v.released = v.missing = true;
    v.seen_on = v.holder->node_id;
    store_tx_update(tx, &v.base, old->meta->version, 0);
}

/* Without this, the last of several projects would keep the volume for those that are gone. */
static int leave(const struct control_env *env, const Skep__VolumeRemoveRequest *req,
                 const Skep__Volume *old, struct store_tx *tx)
{
    Skep__Volume v = *old;

    v.claims = arena_array(env->arena, old->n_claims + 1, sizeof(Skep__VolumeClaim *));
    v.n_claims = 0;
    for (size_t i = 0; i < old->n_claims; i++) {
        if (volume_claimant(env->core->store, old, old->claims[i]) != NULL ||
            !text_list_has(req->leaving_services, req->n_leaving_services, old->claims[i]->service))
            v.claims[v.n_claims++] = old->claims[i];
    }
    /* The owner decides which deployers may use the volume, so only an admin changes it. */
    if (strcmp(v.stack, req->leaving_stack) == 0 && !access_is_deployer(env->who))
        v.stack = (char *)"";
    store_tx_update(tx, &v.base, old->meta->version, 0);
    return 0;
}

int control_volume_remove(const struct control_env *env, const ProtobufCMessage *request,
                          struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__VolumeRemoveRequest *req = (const Skep__VolumeRemoveRequest *)request;
    const struct store *s = env->core->store;
    const Skep__Volume *v = NULL;
    const Skep__Service *scaled_down = NULL;
    int rc = find_idle(s, req->ref, &v, e);

    if (rc < 0)
        return rc;
    subject->id = id_from_str(v->id);
    if (req->leaving_stack[0] != '\0')
        return leave(env, req, v, tx);
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);

        if (service == NULL)
            continue;
        if (v->anonymous || !volume_claim_is_idle(s, service, v->claims[i]->slot))
            return err_set(e, ERR_PRECONDITION,
                           "volume %.100s is in use by %s; remove the service or its mount first%s",
                           volume_name(v), title_of_service(service->spec).s,
                           compose_rules_apply(service->spec)
                               ? ". A replica also keeps what it had at a VOLUME of its image"
                               : "");
        scaled_down = service;
    }
    if (scaled_down != NULL && !req->force)
        return err_set(e, ERR_PRECONDITION,
                       "volume %.64s is in use by %s, which was scaled down; 'ctl volume "
                       "rm --force' deletes its data anyway",
                       volume_name(v), title_of_service(scaled_down->spec).s);
    Skep__Volume kept = *v;

    rc = deleted_keep(env, &kept, e);
    if (rc < 0 || req->check_only)
        return rc;
    if (kept.n_copies > 0)
        remove_later(env->arena, &kept, tx);
    else
        store_tx_remove(tx, SKEP__KIND__KIND_VOLUME, v->id, v->meta->version);
    return 0;
}

void control_volume_info(const struct store *s, struct arena *a, Skep__InfoResponse *info)
{
    info->fresh_services = arena_array(a, INFO_SERVICES_MAX, sizeof(char *));
    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (volume_fresh_by_age(s, service) && info->fresh_service_count++ < INFO_SERVICES_MAX)
            info->fresh_services[info->n_fresh_services++] = service->spec->annotations->name;
    }
}
