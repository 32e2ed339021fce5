/* Implements node update (availability, labels, promote, demote) and rm, with guards against losing
 * the last manager or the quorum. */
#include <stdio.h>

#include "managerd/model/control.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/machines.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/validate.h"

/* Certificates are taken for that much longer than they say (TLS_CLOCK_SKEW_NS). */
#define CERTIFICATE_SKEW_NS (INT64_C(3600) * 1000000000)
#define DRAIN_WITHIN_MAX_NS (INT64_C(8760) * 3600 * 1000000000)

static size_t managers_wanted(const struct store *s)
{
    const ProtobufCMessage *o;
    size_t count = 0;

    for (o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL; o = store_next(s, o))
        count += ((const Skep__Node *)o)->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER;
    return count;
}

static bool is_demotion(const Skep__Node *old, const Skep__NodeSpec *spec)
{
    return old->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER &&
           spec->desired_role != SKEP__NODE_ROLE__ROLE_MANAGER;
}

static int check_demotion(const struct store *s, const Skep__Node *old, const Skep__NodeSpec *spec,
                          struct err *e)
{
    if (!is_demotion(old, spec))
        return 0;
    if (managers_wanted(s) <= 1)
        return err_set(e, ERR_PRECONDITION, "attempting to demote the last manager of the swarm");
    return 0;
}

/* Serialises demotions through the cluster's version: two at once would each count the other's node
 * as a manager. The second is refused and retried. */
static void demote_alone(const struct control_env *env, const Skep__Node *old,
                         const Skep__NodeSpec *spec, struct store_tx *tx)
{
    const Skep__Cluster *cluster = store_cluster(env->core->store);

    if (is_demotion(old, spec) && cluster != NULL)
        store_tx_update(tx, &cluster->base, cluster->meta->version, 0);
}

/* A deadline belongs to one drain: other updates keep it, and it ends with the drain. */
static int set_drain_deadline(const struct control_env *env, int64_t within_ns, Skep__Node *node,
                              struct err *e)
{
    bool drained = node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;

    if (within_ns < 0 || within_ns > DRAIN_WITHIN_MAX_NS)
        return err_set(e, ERR_INVALID, "the deadline of a drain must be between 0s and 8760h");
    if (within_ns > 0 && !drained)
        return err_set(e, ERR_INVALID, "a deadline needs the availability \"drain\"");
    if (!drained)
        node->drain_deadline = 0;
    else if (within_ns > 0)
        node->drain_deadline = env->core->wall_ns + within_ns;
    return 0;
}

int control_node_update(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__NodeUpdateRequest *req = (const Skep__NodeUpdateRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_NODE, req->id, &found, e);

    if (rc < 0)
        return rc;
    const Skep__Node *old = (const Skep__Node *)found;
    Skep__Node node = *old;

    if (req->spec == NULL)
        return err_set(e, ERR_INVALID, "spec: missing");
    if (req->spec_version != 0 && req->spec_version != old->meta->spec_version)
        return err_set(e, ERR_CONFLICT, "update out of sequence: node %s was changed meanwhile",
                       old->id);
    rc = control_validate_node(req->spec, env->arena, &node.spec, e);
    if (rc == 0)
        rc = check_demotion(env->core->store, old, node.spec, e);
    if (rc == 0)
        rc = dns_node_check(env->core->store, &node, e);
    if (rc == 0)
        rc = set_drain_deadline(env, req->drain_within, &node, e);
    if (rc == 0 && req->keep_machine[0] != '\0')
        rc = machines_keep(&node, req->keep_machine, env->arena, e);
    if (rc < 0)
        return rc;
    store_tx_update(tx, &node.base, old->meta->version, 0);
    demote_alone(env, old, node.spec, tx);
    (void)snprintf(subject->id.s, sizeof(subject->id.s), "%s", old->id);
    return 0;
}

int control_node_updated(const struct control_env *env, const ProtobufCMessage *request,
                         const struct control_subject *subject, ProtobufCMessage **ret_answer,
                         struct err *e)
{
    const Skep__Node *node = store_node(env->core->store, subject->id.s);
    Skep__NodeUpdateResponse *answer = ARENA_NEW(env->arena, Skep__NodeUpdateResponse);

    (void)request; /* everything is in the subject */
    if (node == NULL)
        return err_set(e, ERR_NOT_FOUND, "node %s was removed meanwhile", subject->id.s);
    skep__node_update_response__init(answer);
    answer->node = (Skep__Node *)node;
    *ret_answer = &answer->base;
    return 0;
}

static int check_removal(const Skep__Node *node, bool force, struct err *e)
{
    bool ready = node_is_ready(node) || node_is_shutting_down(node);

    if (node->spec->desired_role != SKEP__NODE_ROLE__ROLE_MANAGER && node->manager != NULL)
        return err_because(
            e, REASON(NODE_DEMOTING),
            err_set(e, ERR_PRECONDITION,
                    "node %s is being demoted and has not left the raft cluster yet; try again "
                    "in a moment",
                    node->id));
    if (node->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER)
        return err_set(e, ERR_PRECONDITION,
                       "node %s is a cluster manager and is a member of the raft cluster. "
                       "It must be demoted to worker before removal",
                       node->id);
    if (ready && !force)
        return err_set(e, ERR_PRECONDITION,
                       "node %s is not down and can't be removed; run 'ctl swarm leave' there, or "
                       "use --force",
                       node->id);
    return 0;
}

/* Drops the removed node whose certificate expires first. Calls with that certificate are still
 * refused, one by one, because the store has no such node. */
static size_t forget_first(Skep__RemovedNode **list, size_t count)
{
    size_t first = 0;

    for (size_t i = 1; i < count; i++)
        first = list[i]->expires_at < list[first]->expires_at ? i : first;
    list[first] = list[count - 1];
    return count - 1;
}

/* Blocks a removed node's id until its certificate, which stays valid, has expired. */
static void refuse_certificate(const struct control_env *env, const Skep__Node *node,
                               struct store_tx *tx)
{
    const Skep__Cluster *old = store_cluster(env->core->store);
    Skep__Cluster cluster = *old;
    Skep__RemovedNode *removed = MESSAGE_NEW(env->arena, removed_node);
    size_t kept = 0;

    removed->node_id = node->id;
    removed->expires_at = node->certificate_expires_at;
    cluster.removed_nodes =
        arena_array(env->arena, old->n_removed_nodes + 1, sizeof(*cluster.removed_nodes));
    for (size_t i = 0; i < old->n_removed_nodes; i++) {
        if (old->removed_nodes[i]->expires_at + CERTIFICATE_SKEW_NS > env->core->wall_ns)
            cluster.removed_nodes[kept++] = old->removed_nodes[i];
    }
    if (kept >= CONTROL_REMOVED_NODES_MAX)
        kept = forget_first(cluster.removed_nodes, kept);
    cluster.removed_nodes[kept++] = removed;
    cluster.n_removed_nodes = kept;
    store_tx_update(tx, &cluster.base, old->meta->version, 0);
}

int control_node_remove(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__NodeRemoveRequest *req = (const Skep__NodeRemoveRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_NODE, req->ref, &found, e);

    if (rc < 0)
        return rc;
    const Skep__Node *node = (const Skep__Node *)found;

    rc = check_removal(node, req->force, e);
    if (rc < 0)
        return rc;
    store_tx_remove(tx, SKEP__KIND__KIND_NODE, node->id, node->meta->version);
    refuse_certificate(env, node, tx);
    subject->id = id_from_str(node->id);
    return 0;
}
