/* Keeps tasks for the containers that users run on a node in attachable networks, as with `docker
 * run --network`. The node's agent lists them; each becomes a task without a service, which gives
 * it addresses and names like any other task. swarmkit manager/resourceapi. */
#include <string.h>

#include "common/ip.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/dispatcher/internal.h"

enum { NAME_CHARS_MAX = 253, NETWORKS_MAX = 64, ALIASES_MAX = 64 }; /* per container */

/* ---- may they? ---- */

static const Skep__Network *find_network(const struct store *s, const char *ref)
{
    const ProtobufCMessage *o = NULL;

    if (store_resolve(s, SKEP__KIND__KIND_NETWORK, ref, &o, NULL) < 0)
        return NULL;
    const Skep__Network *n = (const Skep__Network *)o;

    return network_is_overlay(n->spec) ? n : NULL; /* other networks are local to an engine */
}

static int check_network(const struct store *s, const char *ref, const Skep__Network **ret,
                         struct err *e)
{
    const Skep__Network *n = *ret = find_network(s, ref);

    if (n == NULL)
        return err_set(e, ERR_NOT_FOUND, "network %.120s not found", ref);
    if (!n->spec->attachable || n->spec->ingress)
        return err_set(e, ERR_PERMISSION,
                       "Could not attach to network %.120s: network %.120s not manually attachable",
                       ref, object_name(&n->base));
    if (level_of_cluster(s) < LEVEL_3)
        return err_set(e, ERR_PRECONDITION,
                       "Could not attach to network %.120s: that needs feature level %d, and the "
                       "cluster has %u (see ctl info)",
                       ref, LEVEL_3, level_of_cluster(s));
    if (n->n_ipam == 0)
        return err_set(e, ERR_UNAVAILABLE, "network %.120s has no subnet yet%s%.100s", ref,
                       n->error[0] != '\0' ? ": " : "", n->error);
    return 0;
}

int dispatcher_attachable(const struct dispatcher_call *c, const Skep__AttachableRequest *req,
                          Skep__AttachableResponse *ret, struct err *e)
{
    skep__attachable_response__init(ret);
    if (req->n_networks > NETWORKS_MAX)
        return err_set(e, ERR_TOO_BIG, "more than %d networks", NETWORKS_MAX);
    ret->networks = arena_array(c->arena, req->n_networks, sizeof(*ret->networks));
    for (size_t i = 0; i < req->n_networks; i++) {
        Skep__NetworkHead *h = ARENA_NEW(c->arena, Skep__NetworkHead);
        const Skep__Network *n;
        int rc = check_network(c->env->store, req->networks[i], &n, e);

        if (rc < 0)
            return rc;
        skep__network_head__init(h);
        h->id = n->id;
        h->name = n->spec->annotations->name;
        h->attachable = true;
        h->internal = n->spec->internal;
        h->n_ipam = n->n_ipam;
        h->ipam = n->ipam;
        ret->networks[ret->n_networks++] = h;
    }
    return 0;
}

/* ---- which there are ---- */

static bool is_name(const char *text)
{
    size_t size = 0;

    for (; text[size] != '\0'; size++)
        if (size == NAME_CHARS_MAX || text[size] <= ' ' || text[size] > '~')
            return false;
    return size > 0;
}

static int check_attachment(const Skep__NetworkAttachment *a, struct err *e)
{
    struct ip ip;
    int rc = 0;

    if (!id_valid(a->network_id))
        return err_set(e, ERR_INVALID, "networks: \"%.40s\" is no id", a->network_id);
    if (a->n_aliases > ALIASES_MAX)
        return err_set(e, ERR_TOO_BIG, "aliases: more than %d", ALIASES_MAX);
    for (size_t i = 0; i < a->n_aliases; i++) {
        if (!is_name(a->aliases[i]))
            return err_set(e, ERR_INVALID, "aliases: \"%.40s\" is no name", a->aliases[i]);
    }
    for (size_t i = 0; rc == 0 && i < a->n_addresses; i++)
        rc = ip_parse(a->addresses[i], &ip, e);
    return rc;
}

static int check_port(const Skep__PortConfig *p, struct err *e)
{
    struct ip ip;

    if (p->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_HOST || p->target_port == 0 ||
        p->target_port > UINT16_MAX || p->published_port == 0 || p->published_port > UINT16_MAX ||
        (unsigned)p->protocol > SKEP__PROTOCOL__PROTOCOL_SCTP)
        return err_set(e, ERR_INVALID, "ports: %u to %u is none of a host", p->published_port,
                       p->target_port);
    return p->host_ip[0] == '\0' ? 0 : ip_parse(p->host_ip, &ip, e);
}

static int check_container(const Skep__AttachedContainer *a, struct err *e)
{
    int rc = 0;

    if (!id_valid(a->task_id) || !is_name(a->name))
        return err_set(e, ERR_INVALID, "containers: \"%.40s\" \"%.40s\" is no id and name",
                       a->task_id, a->name);
    if (a->n_networks == 0 || a->n_networks > NETWORKS_MAX)
        return err_set(e, ERR_INVALID, "container %.80s: %zu networks, from 1 to %d", a->name,
                       a->n_networks, NETWORKS_MAX);
    for (size_t i = 0; rc == 0 && i < a->n_networks; i++)
        rc = check_attachment(a->networks[i], e);
    if (rc == 0 && a->n_ports > DISPATCHER_STATUS_PORTS_MAX)
        rc = err_set(e, ERR_TOO_BIG, "ports: more than %d", DISPATCHER_STATUS_PORTS_MAX);
    for (size_t i = 0; rc == 0 && i < a->n_ports; i++)
        rc = check_port(a->ports[i], e);
    return rc;
}

/* Returns why the container may not be in its networks, allocated in the arena; NULL if it may. */
static const char *attachable_error(const struct store *s, const Skep__AttachedContainer *a,
                                    struct arena *arena)
{
    for (size_t i = 0; i < a->n_networks; i++) {
        const Skep__Network *n;
        struct err e = { 0 };

        if (check_network(s, a->networks[i]->network_id, &n, &e) < 0)
            return arena_strdup(arena, e.message);
    }
    return NULL;
}

static bool in_same_networks(const Skep__Task *t, const Skep__AttachedContainer *a)
{
    bool same = t->n_networks == a->n_networks;

    for (size_t i = 0; same && i < a->n_networks; i++)
        same = strcmp(t->networks[i]->network_id, a->networks[i]->network_id) == 0;
    return same;
}

/* Keeps the addresses of a container that joins or leaves networks while it runs. */
static Skep__NetworkAttachment *moved_attachment(const struct dispatcher_call *c,
                                                 const Skep__Task *t,
                                                 const Skep__NetworkAttachment *wanted)
{
    Skep__NetworkAttachment *to = arena_dup(c->arena, wanted, sizeof(*wanted));

    for (size_t i = 0; i < t->n_networks; i++) {
        const Skep__NetworkAttachment *from = t->networks[i];

        if (strcmp(from->network_id, to->network_id) != 0 || from->n_addresses == 0)
            continue;
        to->n_addresses = from->n_addresses;
        to->addresses = arena_array(c->arena, from->n_addresses, sizeof(char *));
        for (size_t k = 0; k < from->n_addresses; k++)
            to->addresses[k] = arena_printf(c->arena, "%.*s", (int)strcspn(from->addresses[k], "/"),
                                            from->addresses[k]);
    }
    return to;
}

static void create(const struct dispatcher_call *c, const Skep__AttachedContainer *a,
                   struct store_tx *tx)
{
    Skep__ContainerStatus container = SKEP__CONTAINER_STATUS__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    Skep__Task t = SKEP__TASK__INIT;

    container.container_id = a->container_id;
    status.timestamp = status.applied_at = c->env->wall_ns;
    status.message = (char *)"created";
    status.container = &container;
    status.host_ports = a->ports;
    status.n_host_ports = a->n_ports;
    t.id = a->task_id;
    t.container_name = a->name;
    t.node_id = (char *)c->node_id;
    t.desired_state = SKEP__TASK_STATE__TASK_RUNNING;
    t.status = &status;
    t.networks = a->networks;
    t.n_networks = a->n_networks;
    store_tx_create(tx, &t.base);
}

static bool is_listed(const Skep__AttachRequest *req, const char *task_id)
{
    for (size_t i = 0; i < req->n_containers; i++) {
        if (strcmp(req->containers[i]->task_id, task_id) == 0)
            return true;
    }
    return false;
}

int dispatcher_attach(struct dispatcher *d, const struct dispatcher_call *c,
                      const Skep__AttachRequest *req, struct store_tx *tx, struct err *e)
{
    const struct store *s = c->env->store;
    struct store_iter it;

    if (session_check(d, c, req->session_id, e) == NULL)
        return -ERR_STALE;
    if (req->n_containers > DISPATCHER_ATTACHED_MAX)
        return err_set(e, ERR_TOO_BIG, "more than %d containers of a node in attachable networks",
                       DISPATCHER_ATTACHED_MAX);
    for (const Skep__Task *t = store_node_tasks(s, c->node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        /* A task may have ended because its node was down for a day. A container that still runs
         * then starts over. */
        if (task_is_attached(t) && (task_has_ended(t) || !is_listed(req, t->id)))
            store_tx_remove(tx, SKEP__KIND__KIND_TASK, t->id, 0);
    }
    for (size_t i = 0; i < req->n_containers; i++) {
        const Skep__AttachedContainer *a = req->containers[i];
        const Skep__Task *t = store_task(s, a->task_id);
        int rc = check_container(a, e);

        if (rc < 0)
            return rc;
        if (t != NULL && (!task_is_attached(t) || strcmp(t->node_id, c->node_id) != 0))
            continue; /* not an attached container of the calling node */
        /* The ports go and come when the engine publishes them through a local network. */
        bool changed = t != NULL && !task_has_ended(t) &&
                       (!in_same_networks(t, a) || t->status->n_host_ports != a->n_ports);
        if ((t != NULL && !task_has_ended(t) && !changed) ||
            attachable_error(s, a, c->arena) != NULL)
            continue;
        if (changed) {
            Skep__AttachedContainer moved = *a;

            moved.networks = arena_array(c->arena, a->n_networks, sizeof(*moved.networks));
            for (size_t k = 0; k < a->n_networks; k++)
                moved.networks[k] = moved_attachment(c, t, a->networks[k]);
            store_tx_remove(tx, SKEP__KIND__KIND_TASK, t->id, 0);
            create(c, &moved, tx);
        } else {
            create(c, a, tx);
        }
    }
    return 0;
}

void dispatcher_attached(const struct dispatcher_call *c, const Skep__AttachRequest *req,
                         Skep__AttachResponse *ret)
{
    const struct store *s = c->env->store;

    skep__attach_response__init(ret);
    ret->containers = arena_array(c->arena, req->n_containers, sizeof(*ret->containers));
    for (size_t i = 0; i < req->n_containers; i++) {
        const Skep__AttachedContainer *a = req->containers[i];
        const Skep__Task *t = store_task(s, a->task_id);
        Skep__AttachedStatus *status = MESSAGE_NEW(c->arena, attached_status);
        const char *error = t != NULL ? t->status->error : attachable_error(s, a, c->arena);

        status->task_id = a->task_id;
        if (t != NULL && t->status->state == SKEP__TASK_STATE__TASK_RUNNING) {
            status->networks = t->networks;
            status->n_networks = t->n_networks;
        } else if (error != NULL) {
            status->error = (char *)error;
        }
        ret->containers[ret->n_containers++] = status;
    }
}
