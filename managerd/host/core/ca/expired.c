#include "managerd/host/core/ca/expired.h"

#include <string.h>

int ca_check_expired(const struct store *s, const struct ca_expired *x, enum tls_role *ret_role,
                     struct err *e)
{
    const struct tls_identity *c = &x->certificate;
    const Skep__Cluster *cluster = store_cluster(s);
    const Skep__Node *node = store_node(s, c->node.s);

    if (cluster == NULL || strcmp(cluster->id, c->cluster.s) != 0)
        return err_set(e, ERR_PERMISSION, "node %s belongs to another cluster", c->node.s);
    if (c->not_after_ns > x->now_ns)
        return err_set(e, ERR_UNAVAILABLE,
                       "the certificate of node %s has not expired; are the clocks right?",
                       c->node.s);
    bool manager =
        node != NULL && node->role == SKEP__NODE_ROLE__ROLE_MANAGER && c->role == TLS_ROLE_MANAGER;

    /* Only managers are needed to elect a leader; all others are judged by its newer data. */
    if (!manager && !x->leader)
        return err_set(e, ERR_UNAVAILABLE, "node %s has to wait until the managers have a leader",
                       c->node.s);
    if (node == NULL)
        return err_set(e, ERR_PERMISSION,
                       "node %s is not part of this cluster; leave and join again", c->node.s);
    /* The node has had another certificate since this one ended: this is an old copy of its key. */
    if (c->not_after_ns + TLS_CLOCK_SKEW_NS < node->certificate_issued_at)
        return err_set(e, ERR_PERMISSION,
                       "node %s has a newer certificate than this one; leave and join again",
                       c->node.s);
    /* A worker's certificate makes a manager drop its data, so the demotion must be the later. */
    if (!manager && c->role == TLS_ROLE_MANAGER && c->issued_ns > node->certificate_issued_at)
        return err_set(e, ERR_UNAVAILABLE,
                       "this manager has not heard of the promotion of node %s yet", c->node.s);
    *ret_role = manager ? TLS_ROLE_MANAGER : TLS_ROLE_WORKER;
    return 0;
}
