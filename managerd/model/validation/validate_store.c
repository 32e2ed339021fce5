/* What a service spec says about other objects: networks, secrets, configs, published ports. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/ports.h"
#include "common/model/service_ports.h"
#include "managerd/model/route_claims.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/checks.h"
#include "managerd/model/validation/defaults.h"
#include "managerd/model/validation/order.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"

static int check_network(const Skep__Network *n, struct err *e)
{
    const char *name = object_name(&n->base);

    if (n->spec->ingress)
        return err_set(e, ERR_INVALID,
                       "task.networks: service cannot be explicitly attached to the ingress "
                       "network \"%s\"",
                       name);
    if (n->spec->config_only)
        return err_set(e, ERR_INVALID,
                       "task.networks: %s is a configuration for other networks (config_from)",
                       name);
    return 0;
}

/* The namespaces of the host, and none at all: nothing else goes with them. */
static bool is_exclusive(const Skep__Network *n)
{
    return n->spec->driver != NULL && (strcmp(n->spec->driver->name, "host") == 0 ||
                                       strcmp(n->spec->driver->name, "null") == 0);
}

static int check_exclusive(const Skep__ServiceSpec *spec, const Skep__Network *n, struct err *e)
{
    const Skep__EndpointSpec *endpoint = spec->endpoint;

    if (!is_exclusive(n))
        return 0;
    if (spec->task->n_networks > 1)
        return err_set(e, ERR_INVALID, "task.networks: network %s goes with no other network",
                       object_name(&n->base));
    if (service_has_routed_ports(spec))
        return err_set(e, ERR_INVALID,
                       "https: a route cannot lead to tasks with network %s; remove that network",
                       object_name(&n->base));
    for (size_t i = 0; i < endpoint->n_ports; i++) {
        if (endpoint->ports[i]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
            return err_set(e, ERR_INVALID,
                           "endpoint.ports: port %u cannot be published in ingress mode by tasks "
                           "with network %s",
                           endpoint->ports[i]->target_port, object_name(&n->base));
    }
    return 0;
}

/* Has an interface in an overlay, the ingress network for one: then not the engine but the agent
 * publishes the ports of the host. */
static bool is_on_overlays(const Skep__ServiceSpec *spec, const struct store *s)
{
    if (service_joins_ingress(spec))
        return true;
    for (size_t i = 0; i < spec->task->n_networks; i++) {
        const Skep__Network *n = (const Skep__Network *)store_get(s, SKEP__KIND__KIND_NETWORK,
                                                                  spec->task->networks[i]->target);

        if (n != NULL && network_is_overlay(n->spec))
            return true;
    }
    return false;
}

/* DEVIATION from swarm, which chooses a port of each host: only engines do that here. */
static int check_chosen_ports(const Skep__ServiceSpec *spec, const struct store *s, struct err *e)
{
    bool on_overlays = is_on_overlays(spec, s);

    for (size_t i = 0; on_overlays && i < spec->endpoint->n_ports; i++) {
        const Skep__PortConfig *p = spec->endpoint->ports[i];

        if (p->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST && p->published_port == 0)
            return err_set(e, ERR_INVALID,
                           "endpoint.ports: port %u in host mode needs a published port, because "
                           "the service has an overlay network",
                           p->target_port);
    }
    return 0;
}

static int resolve_networks(const Skep__ServiceSpec *spec, const struct store *s, struct err *e)
{
    Skep__TaskSpec *t = spec->task;

    for (size_t i = 0; i < t->n_networks; i++) {
        const ProtobufCMessage *found = NULL;
        const char *target = t->networks[i]->target;

        if (store_resolve(s, SKEP__KIND__KIND_NETWORK, target, &found, e) < 0)
            return err_set(e, ERR_INVALID, "task.networks: network %s not found", target);
        const Skep__Network *n = (const Skep__Network *)found;
        int rc = check_network(n, e);

        if (rc == 0)
            rc = check_exclusive(spec, n, e);
        if (rc < 0)
            return rc;
        t->networks[i]->target = n->id;
    }
    defaults_sort_networks(t->networks, t->n_networks);
    for (size_t i = 1; i < t->n_networks; i++) {
        if (strcmp(t->networks[i - 1]->target, t->networks[i]->target) == 0)
            return err_set(e, ERR_INVALID, "task.networks: network %s is given twice",
                           t->networks[i]->target);
    }
    return 0;
}

static int resolve_pinned(const struct store *s, const ProtobufCMessage *current, char **id,
                          const char *name, struct err *e)
{
    const ProtobufCMessage *found = file_find(s, object_kind(current), name);

    if (level_of_cluster(s) < LEVEL_4)
        return err_set(e, ERR_PRECONDITION,
                       "%.90s: a pinned version needs feature level %d; the cluster has %u", name,
                       LEVEL_4, level_of_cluster(s));
    if (found == NULL)
        return control_file_version_missing(current, name, ERR_INVALID, e);
    if ((*id)[0] != '\0' && strcmp(*id, object_id(found)) != 0)
        return err_set(e, ERR_INVALID, "%s %.90s has another id than %.30s; give only the name",
                       object_kind_str(object_kind(found)), name, *id);
    *id = (char *)object_id(found);
    return 0;
}

/* By id when there is one, else by name; both are filled in. An id may be that of an older version:
 * a service stays there after a rollback. */
static int resolve_file(const struct store *s, Skep__Kind kind, char **id, char **name,
                        struct err *e)
{
    const char *what = object_kind_str(kind);
    const ProtobufCMessage *current = file_current(s, kind, *name);
    const ProtobufCMessage *found = (*id)[0] != '\0' ? store_get(s, kind, *id) : current;

    if (current != NULL && strchr(*name, '@') != NULL)
        return resolve_pinned(s, current, id, *name, e);
    if (found == NULL && current != NULL && file_version(current)->last_number > 1)
        return err_set(e, ERR_INVALID,
                       "%s %s: the version with id %.30s was destroyed; update the service with "
                       "--%s-add to use the current version",
                       what, *name, *id, what);
    if (found == NULL && current != NULL)
        return err_set(e, ERR_INVALID,
                       "%s %s was removed, and another made with its name; update the service to "
                       "use that",
                       what, *name);
    if (found == NULL || current == NULL || !file_names_match(object_name(found), *name))
        return err_set(e, ERR_INVALID, "%s not found: %s; make it with ctl %s create", what, *name,
                       what);
    *id = (char *)object_id(found);
    *name = (char *)object_name(current);
    return 0;
}

static int resolve_files(Skep__ContainerSpec *c, const struct store *s, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->n_secrets; i++)
        rc = resolve_file(s, SKEP__KIND__KIND_SECRET, &c->secrets[i]->secret_id,
                          &c->secrets[i]->secret_name, e);
    for (size_t i = 0; rc == 0 && i < c->n_configs; i++)
        rc = resolve_file(s, SKEP__KIND__KIND_CONFIG, &c->configs[i]->config_id,
                          &c->configs[i]->config_name, e);
    return rc;
}

bool control_may_go_back(const Skep__Service *s)
{
    Skep__UpdateStatus__State state =
        s->update_status != NULL ? s->update_status->state : SKEP__UPDATE_STATUS__STATE__NONE;

    return s->previous_spec != NULL && state != SKEP__UPDATE_STATUS__STATE__NONE &&
           state != SKEP__UPDATE_STATUS__STATE__COMPLETED &&
           state != SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED;
}

/* An ingress port belongs to one service of the cluster; host ports of different services meet only
 * when the scheduler puts them on one node, which it does not. */
static int check_pair(const Skep__PortConfig *mine, const Skep__PortConfig *theirs,
                      const Skep__Service *other, bool of_project, struct err *e)
{
    bool mine_host = mine->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST;
    bool theirs_host = theirs->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST;

    if (mine->published_port == 0 || mine->published_port != theirs->published_port ||
        mine->protocol != theirs->protocol || (mine_host && theirs_host))
        return 0;
    return err_set(e, ERR_INVALID,
                   "endpoint.ports: port '%u' is already in use by service '%s' (%s) as %s%s",
                   mine->published_port, other->spec->annotations->name, other->id,
                   theirs_host ? "a host-published port" : "an ingress port",
                   of_project ? "; publish another (a second file needs 'ports: !override')" : "");
}

struct own_ports {
    const Skep__EndpointSpec *spec;
    struct port_set all, ingress;
    bool of_project;
};

static int check_ports_of(const struct own_ports *mine, Skep__PortConfig *const *theirs,
                          size_t count, const Skep__Service *other, struct err *e)
{
    int rc = 0;

    for (size_t k = 0; rc == 0 && k < count; k++) {
        bool host = theirs[k]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST;

        if (!port_set_has(host ? &mine->ingress : &mine->all, theirs[k]->protocol,
                          theirs[k]->published_port))
            continue;
        for (size_t i = 0; rc == 0 && i < mine->spec->n_ports; i++)
            rc = check_pair(mine->spec->ports[i], theirs[k], other, mine->of_project, e);
    }
    return rc;
}

/* Only an update that rolls back by itself takes its ports again: else they may go to another
 * service at once, as when a stack moves a port. */
static bool takes_ports_back(const Skep__Service *s)
{
    return control_may_go_back(s) && s->previous_spec->endpoint != NULL &&
           s->spec->update != NULL &&
           s->spec->update->failure_action == SKEP__UPDATE_FAILURE_ACTION__FAILURE_ROLLBACK;
}

/* An older agent would ignore the whole service, its name and virtual address too. */
static int check_port_count(size_t count, const struct store *s, struct err *e)
{
    if (count <= PORTS_LEVEL_3_MAX)
        return 0;
    EACH_OBJECT (Skep__Node, n, s, SKEP__KIND__KIND_NODE) {
        if (n->description != NULL && n->description->network != NULL && level_of_node(n) < LEVEL_4)
            return err_set(e, ERR_PRECONDITION,
                           "endpoint.ports: more than %d ports need feature level %d on every "
                           "node; upgrade or remove node %.64s",
                           PORTS_LEVEL_3_MAX, LEVEL_4, n->description->hostname);
    }
    if (level_of_cluster(s) >= LEVEL_4)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "endpoint.ports: more than %d ports need feature level %d; the cluster has %u",
                   PORTS_LEVEL_3_MAX, LEVEL_4, level_of_cluster(s));
}

/* Tells whether only the ports that `other` asks for now stand in the way. One `compose up` can
 * hand a port from service to service, sooner than the allocator frees it or the update ends. A
 * service that asks for any port may keep the one that it has. */
static bool hands_ports_over(const Skep__ServiceSpec *other, const Skep__ServiceSpec *to)
{
    for (size_t i = 0; other->endpoint != NULL && i < other->endpoint->n_ports; i++) {
        if (other->endpoint->ports[i]->published_port == 0)
            return false;
    }
    return compose_rules_apply(other) && compose_rules_apply(to) &&
           strcmp(compose_label(other, PROJECT_LABEL), compose_label(to, PROJECT_LABEL)) == 0;
}

/* O(ports of all services). */
static int check_ports(const Skep__ServiceSpec *service, const struct store *s,
                       const char *service_id, const char *stack, struct err *e)
{
    const Skep__EndpointSpec *spec = service->endpoint;

    if (spec->n_ports == 0)
        return 0;
    CLEANUP_FREE struct own_ports *mine = xcalloc(1, sizeof(*mine));
    const ProtobufCMessage *o;
    int rc = check_port_count(spec->n_ports, s, e);

    mine->spec = spec;
    mine->of_project = compose_rules_apply(service);
    for (size_t i = 0; i < spec->n_ports; i++) {
        const Skep__PortConfig *p = spec->ports[i];

        port_set_add(&mine->all, p->protocol, p->published_port);
        if (p->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_HOST)
            port_set_add(&mine->ingress, p->protocol, p->published_port);
    }
    for (o = store_first(s, SKEP__KIND__KIND_SERVICE); rc == 0 && o != NULL; o = store_next(s, o)) {
        const Skep__Service *other = (const Skep__Service *)o;
        const char *its_stack = stack != NULL ? revisions_stack_name(other->spec) : NULL;

        if (strcmp(other->id, service_id) == 0 ||
            (its_stack != NULL && strcmp(its_stack, stack) == 0))
            continue;
        if (other->spec->endpoint != NULL)
            rc = check_ports_of(mine, other->spec->endpoint->ports, other->spec->endpoint->n_ports,
                                other, e);
        if (hands_ports_over(other->spec, service))
            continue;
        if (rc == 0 && takes_ports_back(other))
            rc = check_ports_of(mine, other->previous_spec->endpoint->ports,
                                other->previous_spec->endpoint->n_ports, other, e);
        if (rc == 0 && other->endpoint != NULL) /* also those that were chosen for it */
            rc = check_ports_of(mine, other->endpoint->ports, other->endpoint->n_ports, other, e);
    }
    return rc;
}

int control_validate_service_in(Skep__ServiceSpec *spec, const struct store *s,
                                const char *service_id, struct err *e)
{
    return control_validate_with_stack(spec, s, service_id, NULL, e);
}

int control_validate_with_stack(Skep__ServiceSpec *spec, const struct store *s,
                                const char *service_id, const char *stack, struct err *e)
{
    int rc = resolve_networks(spec, s, e);

    if (rc == 0)
        rc = order_validate(spec, s, e);
    if (rc == 0)
        rc = check_chosen_ports(spec, s, e);
    if (rc == 0)
        rc = validate_addresses(spec, s, service_id, e);
    if (rc == 0)
        rc = resolve_files(spec->task->container, s, e);
    if (rc == 0)
        rc = route_claims_check(s, spec, service_id, stack, e);
    return rc == 0 ? check_ports(spec, s, service_id, stack, e) : rc;
}

int control_file_version_missing(const ProtobufCMessage *current, const char *ref,
                                 enum err_code code, struct err *e)
{
    const char *word = object_kind_str(object_kind(current)), *name = object_name(current);
    const char *text = strchr(ref, '@') + 1;
    uint64_t number =
        text[strspn(text, "0123456789")] == '\0' && text[0] != '0' ? strtoull(text, NULL, 10) : 0;
    bool existed = number >= 1 && number <= file_version(current)->last_number;

    return err_set(e, code,
                   "%s %.90s %s; use %s for the current version, or choose one from ctl %s "
                   "versions %s",
                   word, ref, existed ? "was destroyed or is no longer kept" : "does not exist",
                   name, word, name);
}
