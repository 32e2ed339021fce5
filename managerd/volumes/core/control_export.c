/* Checks and records the backups and restores of volumes. The client moves the data itself, in an
 * exchange with the node's agent, between a call that only checks and one that records. */
#include <string.h>

#include "common/model/deleted_data.h"
#include "common/model/folder_volume.h"
#include "common/model/title.h"
#include "common/model/volume_mark.h"
#include "managerd/model/control.h"
#include "managerd/model/discard.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "managerd/model/mirrors.h"

static bool is_down(const Skep__Node *node)
{
    return node == NULL || node->status == NULL ||
           node->status->state == SKEP__NODE_STATE__NODE_DOWN;
}

static int check_node(const Skep__Node *node, const char *hostname, struct err *e)
{
    if (node == NULL)
        return err_set(e, ERR_PRECONDITION, "node %s was removed from the cluster", hostname);
    if (is_down(node) || node->description == NULL || node->description->resources == NULL)
        return err_set(e, ERR_PRECONDITION, "node %s is down or runs no agent", hostname);
    if (node->description->feature_level < LEVEL_4)
        return err_set(e, ERR_PRECONDITION,
                       "the agent of node %s is too old for backups; upgrade it to 0.3.0",
                       hostname);
    return 0;
}

static int check_at_rest(const Skep__Volume *v, struct err *e)
{
    if (!volume_holds_tasks(v))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "volume %.100s is being moved; try again when that has ended", volume_name(v));
}

/* ---- backup ---- */

static int check_copy(const struct store *s, const Skep__Volume *v, const char *ref, struct err *e)
{
    const Skep__VolumeCopy *copy = NULL;
    int rc = volume_find_copy(v, ref, &copy, e);

    if (rc < 0)
        return rc;
    const Skep__Node *node = store_node(s, copy->host->node_id);
    rc = check_node(node, copy->host->hostname, e);
    if (rc == 0 && level_of_node(node) < LEVEL_5)
        return err_set(e, ERR_PRECONDITION,
                       "the agent of node %s is too old to back up a copy; upgrade it",
                       copy->host->hostname);
    if (rc == 0 && copy->in_engine)
        return err_set(e, ERR_PRECONDITION, "node %s has not set that data aside yet; try again",
                       copy->host->hostname);
    return rc;
}

static int check_source(const struct store *s, const Skep__Volume *v, struct err *e)
{
    const Skep__VolumeCopy *copy = volume_best_spare_copy(s, v);
    struct err why = { 0 };
    int rc = check_node(store_node(s, v->holder->node_id), v->holder->hostname, &why);

    if (rc == 0 && volume_is_missing(v))
        rc = err_set(&why, ERR_PRECONDITION, "it %s %s", volume_loss_text(v->loss),
                     v->holder->hostname);
    if (rc == 0)
        return check_at_rest(v, e);
    return err_set(e, ERR_PRECONDITION, "cannot back up volume %.100s: %s%s%.12s", volume_name(v),
                   why.message, copy != NULL ? "; to back up a copy instead, add --from " : "",
                   copy != NULL ? copy->id : "");
}

int control_volume_backup(const struct control_env *env, const ProtobufCMessage *request,
                          struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__VolumeBackupRequest *req = (const Skep__VolumeBackupRequest *)request;
    const struct store *s = env->core->store;
    const Skep__Volume *old;
    int rc = volume_resolve(s, req->ref, &old, e);

    if (rc < 0)
        return rc;
    (void)snprintf(subject->id.s, sizeof(subject->id.s), "%s", old->id);
    if (req->from[0] != '\0')
        return check_copy(s, old, req->from, e);
    if (req->check_only)
        return check_source(s, old, e);
    Skep__Volume v = *old;

    v.backed_up_at = v.archived_at = env->core->wall_ns;
    store_tx_update(tx, &v.base, old->meta->version, 0);
    return 0;
}

/* Returns a running task that uses the volume, preferably one that writes to it; "" for none. */
static char *running_task(const struct control_env *env, const Skep__Volume *v)
{
    const struct store *s = env->core->store;
    struct volume_tasks tasks = volume_tasks_on(env->arena, s, volume_name(v), v->holder->node_id);
    char *found = (char *)"";

    for (size_t i = 0; i < tasks.count; i++) {
        if (tasks.items[i]->status->state != SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        struct volume_uses uses = volume_uses_of_task(env->arena, s, tasks.items[i]);

        found = tasks.items[i]->id;
        if (volume_uses_find(&uses, volume_name(v))->writes)
            break;
    }
    return found;
}

int control_volume_backed_up(const struct control_env *env, const ProtobufCMessage *request,
                             const struct control_subject *subject, ProtobufCMessage **ret_answer,
                             struct err *e)
{
    const Skep__Volume *v = store_volume(env->core->store, subject->id.s);
    Skep__VolumeBackupResponse *answer = MESSAGE_NEW(env->arena, volume_backup_response);

    const char *from = ((const Skep__VolumeBackupRequest *)request)->from;
    const Skep__VolumeCopy *copy = NULL;

    if (v == NULL)
        return err_set(e, ERR_NOT_FOUND, "the volume was removed meanwhile");
    int rc = from[0] != '\0' ? volume_find_copy(v, from, &copy, e) : 0;
    if (rc < 0)
        return rc;
    answer->copy = (Skep__VolumeCopy *)copy;
    answer->volume = (Skep__Volume *)v;
    answer->task_id = running_task(env, v);
    *ret_answer = &answer->base;
    return 0;
}

/* ---- restore ---- */

/* Applies the engine's rule for the names of local volumes. */
static int check_name(const char *name, struct err *e)
{
    if (strlen(name) >= 2 && volume_name_valid(name))
        return 0;
    return err_set(e, ERR_INVALID,
                   "a volume's name has 2 to %d letters, digits, '_', '.' and '-', and begins with "
                   "a letter or digit",
                   VOLUME_NAME_CHARS);
}

static int check_unused(const struct control_env *env, const char *name, const Skep__Node *node,
                        struct err *e)
{
    const struct store *s = env->core->store;

    if (is_down(node))
        return 0;
    struct volume_tasks tasks = volume_tasks_on(env->arena, s, name, node->id);

    if (tasks.count == 0)
        return 0;
    const Skep__Service *service = store_service(s, tasks.items[0]->service_id);

    return err_set(e, ERR_PRECONDITION,
                   "volume %.60s is in use by %s on node %.40s; scale it to 0 and use "
                   "--replace, or choose another name",
                   name, service != NULL ? title_of_service(service->spec).s : "service (removed)",
                   volume_host_of(node).hostname);
}

/* Finds the volume on another node whose claims the restored one takes over; *ret stays NULL if
 * there is none. Several claimed volumes of one name belong to a service with a volume per node,
 * and the restored one joins them. */
static int find_replaced(const struct control_env *env, const Skep__VolumeRestoreRequest *req,
                         const Skep__Volume **ret, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Volume *other = NULL;
    const Skep__Volume *mirrored = mirrors_volume_named(s, req->name);
    size_t claimed_count = 0;

    if (mirrored != NULL && strcmp(mirrored->holder->node_id, req->node_id) != 0 &&
        store_node(s, mirrored->holder->node_id) != NULL)
        return err_set(e, ERR_EXISTS,
                       "volume %.60s lies on a mirror, which node %.40s has at present; restore it "
                       "on that node, or under another name",
                       req->name, mirrored->holder->hostname);
    for (const Skep__Volume *v = volume_first_named(s, req->name); v != NULL;
         v = volume_next_named(s, v)) {
        bool elsewhere = strcmp(v->holder->node_id, req->node_id) != 0;

        if (elsewhere && (volume_is_dormant(s, v) || volume_is_deleted(v)))
            continue;
        if (!elsewhere && v->n_claims > 0 && !volume_is_dormant(s, v))
            return 0;
        claimed_count += elsewhere && v->n_claims > 0;
        if (elsewhere && (other == NULL || v->n_claims > 0))
            other = v;
    }
    if (other == NULL || claimed_count > 1)
        return 0;
    if (claimed_count == 0 || !req->replace)
        return err_set(
            e, ERR_EXISTS,
            "volume %.60s%s%.40s exists on node %.40s; %s, or restore under another name",
            req->name, other->stack[0] != '\0' ? " of project " : "", other->stack,
            other->holder->hostname,
            claimed_count == 0 ? "remove it with 'ctl volume rm'"
                               : "add --replace to give its tasks the restored data");
    if (volume_holds_tasks(other))
        return check_at_rest(other, e);
    *ret = other;
    return check_unused(env, req->name, store_node(s, other->holder->node_id), e);
}

static int check_mirror(const struct store *s, const Skep__Volume *v, struct err *e)
{
    const Skep__Mirror *m = mirrors_get(s, v->mirror_id);

    if (m != NULL && !MIRROR_IS(m, IN_DOUBT) && m->used_bytes > 0 && m->free_bytes == 0)
        return err_set(e, ERR_PRECONDITION,
                       "mirror %.64s is full, and the archive needs room beside the present data; "
                       "raise the mirror's size, or delete data",
                       object_name(&m->base));
    /* During a doubt the host has no assignment, so it would put the archive onto its own disk. */
    if (m == NULL || !MIRROR_IS(m, IN_DOUBT))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "volume %.60s lies on a mirror; try again when its hosts have reported to the "
                   "restored managers, which 'ctl status' shows",
                   volume_name(v));
}

/* Tells the backups that the data was replaced on purpose. */
static void record_sending(const struct control_env *env, bool edited, const Skep__Volume *old,
                           Skep__Volume *v)
{
    enum { EDIT_COPIES_MAX = 5 }; /* with that of this edit, which the holder reports later */

    v->sent_at = MAX(env->core->wall_ns, old->sent_at + 1);
    if (!edited)
        return;
    v->edit_of = volume_backup_source(old);
    /* A copy for each edit would soon prevent moves. The holder has set aside what a standby has.
     */
    for (size_t i = old->n_copies, edits = 0; i-- > 0;) {
        const Skep__VolumeCopy *c = old->copies[i];

        if (c->role == SKEP__VOLUME_COPY__ROLE__STANDBY ||
            (strstr(c->id, EDIT_COPY_SUFFIX) != NULL && ++edits >= EDIT_COPIES_MAX &&
             c->spared_until == 0))
            discard_copy(v->copies[i]);
    }
}

static void record(const struct control_env *env, const Skep__VolumeRestoreRequest *req,
                   const Skep__Volume *replaced, struct store_tx *tx)
{
    const Skep__Volume *old = volume_on_node(env->core->store, req->name, req->node_id);
    const Skep__Node *node = store_node(env->core->store, req->node_id);
    Skep__Volume v = volume_draft(env->arena, env->core->prng, req->name, node);

    if (old != NULL)
        v = *old;
    v.size_bytes = req->size_bytes;
    v.released = false;
    volume_start_anew(env->core, env->arena, &v);
    if (req->sent && old != NULL && level_of_cluster(env->core->store) >= LEVEL_7)
        record_sending(env, req->edited, old, &v);
    v.seen_on = req->node_id;
    if (level_of_cluster(env->core->store) >= LEVEL_5)
        volume_edit_mark(env->arena, &v)->filled = true;
    if (v.stack[0] == '\0' && level_of_cluster(env->core->store) >= LEVEL_5)
        v.stack = folder_volume_project(env->arena, req->name);
    if (replaced != NULL) {
        Skep__Volume released = *replaced;

        v.claims = replaced->claims;
        v.n_claims = replaced->n_claims;
        v.stack = replaced->stack;
        released.n_claims = 0;
        released.released = true;
        store_tx_update(tx, &released.base, replaced->meta->version, 0);
    }
    volume_commit(tx, &v);
}

int control_volume_restore(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__VolumeRestoreRequest *req = (const Skep__VolumeRestoreRequest *)request;
    const struct store *s = env->core->store;
    const Skep__Node *node = store_node(s, req->node_id);
    const Skep__Volume *here = volume_on_node(s, req->name, req->node_id), *replaced = NULL;

    (void)subject;
    if (level_of_cluster(s) < LEVEL_4)
        return err_set(e, ERR_PRECONDITION,
                       "restoring a volume needs feature level %d; 'ctl info' says why the cluster "
                       "has a lower one",
                       LEVEL_4);
    if (node == NULL)
        return err_set(e, ERR_NOT_FOUND, "node %.40s not found", req->node_id);
    int rc = check_name(req->name, e);

    if (rc == 0 && req->check_only)
        rc = restore_check_volume(s, req->name, e);
    if (rc == 0 && req->check_only)
        rc = check_node(node, volume_host_of(node).hostname, e);
    if (rc == 0 && req->check_only && here != NULL)
        rc = check_mirror(s, here, e);
    if (rc == 0 && req->check_only)
        rc = check_unused(env, req->name, node, e);
    if (rc == 0 && here != NULL)
        rc = check_at_rest(here, e);
    if (rc == 0)
        rc = find_replaced(env, req, &replaced, e);
    if (rc == 0 && !req->check_only)
        record(env, req, replaced, tx);
    return rc;
}
