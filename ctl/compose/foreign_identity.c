#include "ctl/compose/foreign_identity.h"

#include <string.h>

#include "common/ip.h"
#include "common/json_member.h"
#include "common/model/task.h"
#include "ctl/compose/deployed.h"
#include "ctl/ops/network.h"

static bool is_ipv4_subnet(const char *text)
{
    struct ip_net net;

    return ip_net_parse(text, &net, NULL) == 0 && net.address.family == IP_V4;
}

static bool leaves_subnet_open(const Skep__NetworkSpec *spec)
{
    for (size_t i = 0; i < spec->n_ipam; i++) {
        if (is_ipv4_subnet(spec->ipam[i]->subnet))
            return false;
    }
    return spec->driver != NULL && strcmp(spec->driver->name, "overlay") == 0;
}

static void keep_subnet(struct deployment *d, const char *network, const json_t *configs)
{
    struct arena *a = &d->plan.stack.ctl->arena;

    for (size_t i = 0; i < json_array_size(configs); i++) {
        const json_t *config = json_array_get(configs, i);

        if (!is_ipv4_subnet(json_member_text(config, "Subnet")))
            continue;
        struct adopted_subnet *s = ARENA_NEW(a, struct adopted_subnet);

        s->network = network;
        skep__ipam_config__init(&s->config);
        s->config.subnet = arena_strdup(a, json_member_text(config, "Subnet"));
        s->config.gateway = arena_strdup(a, json_member_text(config, "Gateway"));
        LIST_ADD(a, d->subnet_count, d->subnets, s);
        return;
    }
}

void foreign_keep_subnets(const struct foreign_record *r, struct deployment *d)
{
    for (size_t i = 0; i < d->plan.networks.count; i++) {
        const Skep__NetworkSpec *spec = d->plan.networks.items[i];
        const json_t *bridge = json_object_get(r->networks, spec->annotations->name);

        if (leaves_subnet_open(spec) && strcmp(json_member_text(bridge, "Driver"), "bridge") == 0)
            keep_subnet(d, spec->annotations->name,
                        json_object_get(json_object_get(bridge, "IPAM"), "Config"));
    }
}

/* ---- neighbours ---- */

static void tell_of_network(const struct foreign *f, const struct foreign_record *r, const char *id)
{
    json_t *network = NULL, *member;
    const char *container;

    if (foreign_inspect_network(f, id, &network, NULL) < 0)
        return;
    const char *name = json_member_text(network, "Name");
    bool is_cut = strcmp(json_member_text(network, "Driver"), "bridge") == 0;

    json_object_foreach(json_object_get(network, "Containers"), container, member)
    {
        if (is_cut && strcmp(name, "bridge") != 0 &&
            json_object_get(r->containers, container) == NULL)
            (void)fprintf(f->project->ctl->err,
                          "Warning: container %s stays in the network %s of %s, where it will no "
                          "longer reach this project; take its project over too\n",
                          json_member_text(member, "Name"), name, node_name(f->node));
    }
    json_decref(network);
}

void foreign_tell_neighbours(const struct foreign *f, const struct foreign_record *r)
{
    struct strings told = { 0 };
    const char *name;
    json_t *endpoint;

    for (size_t i = 0; i < f->count; i++) {
        json_object_foreach(foreign_record_state(r, f->containers[i]).networks, name, endpoint)
        {
            if (strings_has(&told, name))
                continue;
            strings_add(&f->project->ctl->arena, &told, name);
            tell_of_network(f, r, json_member_text(endpoint, "NetworkID"));
        }
    }
}

/* ---- replicas ---- */

/* A container in another's network namespace, or in the host's, has that one's hostname. */
static bool has_own_hostname(const Skep__ServiceSpec *spec, const struct foreign_state *was)
{
    return was->hostname[0] != '\0' && spec->task->container->hostname[0] == '\0' &&
           spec->task->network_of[0] == '\0' && json_object_get(was->networks, "host") == NULL;
}

static int keep_address(struct ctl *c, const Skep__NetworkAttachmentConfig *to,
                        const json_t *endpoint, struct adopted_replica *replica, struct err *e)
{
    const char *ip = json_member_text(endpoint, "IPAddress");
    Skep__Network *network = NULL;

    if (ip[0] == '\0' || to->ipv4_address[0] != '\0')
        return 0;
    int rc = network_get(ctl_context(c), to->target, &network, e);

    if (rc < 0 || strcmp(network_driver_name(network), "overlay") != 0)
        return rc;
    Skep__ReplicaAddress *address = MESSAGE_NEW(&c->arena, replica_address);

    address->slot = replica->identity.slot;
    address->network_id = network->id;
    address->address = arena_printf(
        &c->arena, "%s/%d", ip, (int)json_integer_value(json_object_get(endpoint, "IPPrefixLen")));
    LIST_ADD(&c->arena, replica->address_count, replica->addresses, address);
    return 0;
}

int foreign_keep_identities(const struct foreign *f, const struct foreign_record *r,
                            struct deployment *d, struct err *e)
{
    struct ctl *c = f->project->ctl;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < f->count; i++) {
        const struct foreign_container *k = f->containers[i];
        const Skep__ServiceSpec *spec = compose_planned(&d->plan, k->service);
        const struct foreign_state was = foreign_record_state(r, k);

        if (k->one_off || !compose_keeps_replicas(spec) ||
            spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
            continue;
        struct adopted_replica *replica = ARENA_NEW(&c->arena, struct adopted_replica);

        replica->service = spec->annotations->name;
        replica->container = k->name;
        skep__replica_hostname__init(&replica->identity);
        replica->identity.slot = foreign_slot(f, k, spec);
        if (has_own_hostname(spec, &was))
            replica->identity.hostname = arena_strdup(&c->arena, was.hostname);
        for (size_t n = 0; rc == 0 && n < spec->task->n_networks; n++) {
            const Skep__NetworkAttachmentConfig *to = spec->task->networks[n];

            rc = keep_address(c, to, json_object_get(was.networks, to->target), replica, e);
        }
        LIST_ADD(&c->arena, d->replica_count, d->replicas, replica);
    }
    return rc;
}

/* ---- afterwards ---- */

static void tell_of_task(struct ctl *c, const struct adopted_replica *replica, const Skep__Task *t)
{
    for (size_t i = 0; i < replica->address_count; i++) {
        const Skep__ReplicaAddress *wish = replica->addresses[i];
        int size = (int)strcspn(wish->address, "/");

        for (size_t n = 0; n < t->n_networks; n++) {
            const Skep__NetworkAttachment *at = t->networks[n];
            const char *has = at->replica_address[0] != '\0' || at->n_addresses == 0
                                  ? at->replica_address
                                  : at->addresses[0];

            if (strcmp(at->network_id, wish->network_id) == 0 &&
                strncmp(has, wish->address, (size_t)size + 1) != 0)
                (void)fprintf(c->err, "The successor of %s has the address %.*s instead of %.*s\n",
                              replica->container, (int)strcspn(has, "/"), has, size, wish->address);
        }
    }
}

static bool is_task_of(const struct deployment *d, const struct adopted_replica *replica,
                       const Skep__Task *t)
{
    if (t->slot != replica->identity.slot)
        return false;
    for (size_t i = 0; i < d->made_count; i++) {
        if (strcmp(d->made[i]->id, t->service_id) == 0)
            return strcmp(service_name(d->made[i]), replica->service) == 0;
    }
    return false;
}

void foreign_tell_new_addresses(const struct deployment *d)
{
    struct ctl *c = d->plan.stack.ctl;
    struct objects services = { 0 }, tasks = { 0 };

    if (d->replica_count == 0 ||
        stack_list(c, SKEP__KIND__KIND_SERVICE, d->plan.stack.name, &services, NULL) < 0 ||
        compose_tasks(ctl_context(c), &services, &tasks, NULL) < 0)
        return;
    for (size_t i = 0; i < d->replica_count; i++) {
        for (size_t k = 0; k < tasks.count; k++) {
            const Skep__Task *t = tasks.items[k]->task;

            if (task_is_live(t) && is_task_of(d, d->replicas[i], t))
                tell_of_task(c, d->replicas[i], t);
        }
    }
}
