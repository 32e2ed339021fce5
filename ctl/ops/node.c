#include "ctl/ops/node.h"

#include <string.h>
#include <strings.h>

#include "ctl/json/json.h"
#include "ctl/parse/parse.h"
#include "ctl/ops/filter.h"

int nodes_filter(struct context *c, Skep__ObjectFilter *f, bool *ret_none, struct err *e)
{
    static const char *const keys[] = { "id",   "label", "node.label", "membership",
                                        "name", "role",  NULL };

    for (size_t i = 0; i < c->filters.count; i++) {
        const char *key;
        const char *value;
        Skep__NodeRole role;
        Skep__NodeRole *roles;
        int rc = filter_parse(c->arena, c->filters.items[i], keys, &key, &value, e);

        if (rc < 0)
            return rc;
        if (strcmp(key, "membership") == 0) {
            *ret_none |= strcasecmp(value, "accepted") != 0; /* every listed node is accepted */
            if (strcasecmp(value, "accepted") != 0 && strcasecmp(value, "pending") != 0)
                rc = err_set(e, ERR_INVALID,
                             "invalid membership filter: '%.40s'; use accepted or pending", value);
        } else if (strcmp(key, "role") != 0) {
            rc = filter_add(c->arena, f, key, value, e);
        } else if (!role_parse(value, &role)) {
            rc = err_set(e, ERR_INVALID, "invalid role filter: '%.40s'; use worker or manager",
                         value);
        } else {
            roles = arena_array(c->arena, f->n_roles + 1, sizeof(*roles));
            for (size_t k = 0; k < f->n_roles; k++)
                roles[k] = f->roles[k];
            roles[f->n_roles++] = role;
            f->roles = roles;
        }
        if (rc < 0)
            return rc;
    }
    return 0;
}

/* Returns the root CA that signed a node's certificate; during a rotation this may be the next
 * root. */
static const Skep__RootCa *root_of(const Skep__Node *n, const Skep__Cluster *cluster)
{
    const char *signer = n->certificate_roots != NULL ? n->certificate_roots->signer : "";

    return cluster->next_root_ca != NULL && strcmp(cluster->next_root_ca->digest, signer) == 0
               ? cluster->next_root_ca
               : cluster->root_ca;
}

json_t *node_json_in(const Skep__Node *n, const Skep__Cluster *cluster)
{
    json_t *o = json_node(n);

    if (cluster != NULL)
        (void)json_object_set_new(json_object_get(o, "Description"), "TLSInfo",
                                  json_tls_info(root_of(n, cluster)));
    return o;
}

json_t *node_json(struct context *c, const Skep__Node *n)
{
    Skep__Cluster *cluster = NULL;

    return node_json_in(n, cluster_get(c, &cluster, NULL) == 0 ? cluster : NULL);
}

static int send_update(struct context *c, const Skep__Node *n, int64_t drain_within_ns,
                       const char *machine, struct err *e)
{
    Skep__NodeUpdateRequest body = SKEP__NODE_UPDATE_REQUEST__INIT;

    body.id = n->id;
    body.spec_version = n->meta != NULL ? n->meta->spec_version : 0;
    body.spec = n->spec;
    body.drain_within = drain_within_ns;
    body.keep_machine = arena_strdup(c->arena, machine);
    return context_send(c, METHOD(NODE_UPDATE), &body.base, NULL, e);
}

int node_send_spec(struct context *c, const Skep__Node *n, int64_t drain_within_ns, struct err *e)
{
    return send_update(c, n, drain_within_ns, "", e);
}

int node_keep_machine(struct context *c, const char *ref, const char *machine, struct err *e)
{
    Skep__Node *n = NULL;
    int rc = node_get(c, ref, &n, e);

    if (rc < 0)
        return rc;
    if (machine[0] == '\0')
        return err_set(e, ERR_INVALID, "--keep-machine needs the address of a machine");
    if (n->n_machines == 0) /* an older manager would ignore the request */
        return err_set(e, ERR_PRECONDITION, "no clone of node %s is known", n->id);
    return send_update(c, n, 0, machine, e);
}

int node_send_remove(struct context *c, const char *ref, bool force, struct err *e)
{
    Skep__NodeRemoveRequest body = SKEP__NODE_REMOVE_REQUEST__INIT;

    body.ref = arena_strdup(c->arena, ref);
    body.force = force;
    return context_send(c, METHOD(NODE_REMOVE), &body.base, NULL, e);
}
