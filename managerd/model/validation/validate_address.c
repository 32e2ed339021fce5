/* Validates the fixed addresses (ipv4_address) of a service against its mode, its networks and the
 * rest of the cluster. */
#include <string.h>

#include "common/ip.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/checks.h"

struct wish {
    const struct store *store;
    const char *service_id; /* "" for a new service */
    const Skep__Network *network;
    struct ip ip;
};

static bool starts_first(const Skep__UpdateConfig *c)
{
    return c != NULL && c->order == SKEP__UPDATE_ORDER__ORDER_START_FIRST;
}

static int check_one_task(const Skep__ServiceSpec *spec, struct err *e)
{
    if (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED || spec->replicated->replicas > 1)
        return err_set(e, ERR_INVALID,
                       "only one task can have it; use mode replicated with at most one replica, "
                       "or remove the address");
    if (starts_first(spec->update) || starts_first(spec->rollback))
        return err_set(e, ERR_INVALID,
                       "the old and the new task cannot both have it; use the %s order stop-first",
                       starts_first(spec->update) ? "update" : "rollback");
    return 0;
}

static bool is_address(const char *text, const struct ip *ip)
{
    struct ip_net other;

    return text != NULL && ip_net_parse_host(text, &other, NULL) == 0 &&
           ip_equal(&other.address, ip);
}

static int check_not_reserved(const Skep__IpamConfig *c, const struct ip_net *subnet,
                              const struct ip *ip, struct err *e)
{
    struct ip first = ip_add(&subnet->address, 1), last = ip_net_last(subnet);

    if (ip_equal(ip, &subnet->address) || ip_equal(ip, &last))
        return err_set(e, ERR_INVALID, "it stands for the whole subnet %s", c->subnet);
    if (c->gateway[0] != '\0' ? is_address(c->gateway, ip) : ip_equal(ip, &first))
        return err_set(e, ERR_INVALID, "it is the gateway; choose another address");
    for (size_t i = 0; i < c->n_reserved; i++)
        if (is_address(c->reserved[i]->value, ip))
            return err_set(e, ERR_INVALID, "it is reserved for %.64s (aux-address)",
                           c->reserved[i]->key);
    return 0;
}

/* As in Docker, the network needs a subnet of the user's choice: an automatic one may change. */
static int check_subnet(const struct wish *w, struct err *e)
{
    const Skep__Network *n = w->network;
    const char *other = NULL;

    if (n->spec->config_from[0] != '\0')
        n = (const Skep__Network *)store_find_name(w->store, SKEP__KIND__KIND_NETWORK,
                                                   n->spec->config_from);
    if (n == NULL)
        return 0; /* only the hosts' engines know the subnet */
    for (size_t i = 0; i < n->spec->n_ipam; i++) {
        struct ip_net subnet;

        if (ip_net_parse(n->spec->ipam[i]->subnet, &subnet, NULL) < 0 ||
            subnet.address.family != IP_V4)
            continue;
        if (ip_net_has(&subnet, &w->ip))
            return check_not_reserved(n->spec->ipam[i], &subnet, &w->ip, e);
        other = n->spec->ipam[i]->subnet;
    }
    if (other != NULL)
        return err_set(e, ERR_INVALID, "it is outside the subnet %s", other);
    return err_set(e, ERR_INVALID,
                   "a fixed address needs a network that was created with a subnet (--subnet, or "
                   "ipam.config in a stack file)");
}

static int check_service(const struct wish *w, const Skep__Service *s, struct err *e)
{
    if (strcmp(s->id, w->service_id) != 0 &&
        is_address(service_spec_address(s->spec, w->network->id), &w->ip))
        return err_set(e, ERR_INVALID, "it is already in use by service %s", object_name(&s->base));
    for (size_t i = 0; s->endpoint != NULL && i < s->endpoint->n_virtual_ips; i++) {
        const Skep__VirtualIp *vip = s->endpoint->virtual_ips[i];

        if (strcmp(vip->network_id, w->network->id) == 0 && is_address(vip->address, &w->ip))
            return err_set(e, ERR_INVALID,
                           "it is already in use as the virtual address of service %s",
                           object_name(&s->base));
    }
    for (size_t i = 0; s->endpoint != NULL && i < s->endpoint->n_replica_addresses; i++) {
        const Skep__ReplicaAddress *r = s->endpoint->replica_addresses[i];

        if (strcmp(s->id, w->service_id) != 0 && strcmp(r->network_id, w->network->id) == 0 &&
            is_address(r->address, &w->ip))
            return err_set(e, ERR_INVALID, "it is already in use by a replica of service %s",
                           object_name(&s->base));
    }
    return 0;
}

/* A task that is being stopped, or whose service was removed, gives its address back soon. */
static int check_task(const struct wish *w, const Skep__Task *t, struct err *e)
{
    if (t->desired_state > SKEP__TASK_STATE__TASK_RUNNING ||
        !task_has_address(t, w->network->id, &w->ip))
        return 0;
    if (task_is_attached(t))
        return err_set(e, ERR_INVALID, "it is already in use by container %s", t->container_name);
    const Skep__Service *s = store_service(w->store, t->service_id);

    if (s == NULL || strcmp(s->id, w->service_id) == 0)
        return 0;
    return err_set(e, ERR_INVALID, "it is already in use by a task of service %s",
                   object_name(&s->base));
}

static int check_free(const struct wish *w, struct err *e)
{
    const ProtobufCMessage *o;
    int rc = 0;

    for (o = store_first(w->store, SKEP__KIND__KIND_SERVICE); rc == 0 && o != NULL;
         o = store_next(w->store, o))
        rc = check_service(w, (const Skep__Service *)o, e);
    for (o = store_first(w->store, SKEP__KIND__KIND_TASK); rc == 0 && o != NULL;
         o = store_next(w->store, o))
        rc = check_task(w, (const Skep__Task *)o, e);
    return rc;
}

int validate_addresses(const Skep__ServiceSpec *spec, const struct store *s, const char *service_id,
                       struct err *e)
{
    for (size_t i = 0; i < spec->task->n_networks; i++) {
        const Skep__NetworkAttachmentConfig *c = spec->task->networks[i];
        struct wish w = { .store = s, .service_id = service_id };

        if (c->ipv4_address[0] == '\0')
            continue;
        if (ip_parse(c->ipv4_address, &w.ip, NULL) < 0 || w.ip.family != IP_V4)
            return err_set(e, ERR_INVALID,
                           "task.networks: ipv4_address \"%.64s\" is not an IPv4 address",
                           c->ipv4_address);
        w.network = (const Skep__Network *)store_get(s, SKEP__KIND__KIND_NETWORK, c->target);
        int rc = check_one_task(spec, e);

        if (rc == 0)
            rc = check_subnet(&w, e);
        if (rc == 0)
            rc = check_free(&w, e);
        if (rc < 0)
            return err_wrap(e, rc, "task.networks: address %s in network %s", c->ipv4_address,
                            object_name(&w.network->base));
    }
    return 0;
}
