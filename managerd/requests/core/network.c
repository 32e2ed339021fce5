/* Implements network create and rm, checking the network against the rest of the cluster. The
 * allocator assigns subnets, VNIs and addresses; a spec that it could only refuse later is refused
 * here, with an explanation. */
#include "managerd/requests/core/network.h"

#include <string.h>
#include <strings.h>

#include "common/ip.h"
#include "common/model/labels.h"
#include "common/text.h"
#include "managerd/access/core/access.h"
#include "managerd/model/encryption.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/checks.h"
#include "managerd/requests/core/requests.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

enum { CONFIG_NAME_CHARS_MAX = 128 };

static bool is_predefined(const Skep__NetworkSpec *spec)
{
    return labels_get(spec->annotations, NETWORK_PREDEFINED, NULL) != NULL;
}

/* ---- create ---- */

static int check_name(const struct store *s, const Skep__NetworkSpec *spec, struct err *e)
{
    const char *name = spec->annotations->name;
    const ProtobufCMessage *found = store_find_name(s, SKEP__KIND__KIND_NETWORK, name);

    if (is_predefined(spec))
        return err_set(e, ERR_INVALID, "annotations.labels: %s is for the cluster's own networks",
                       NETWORK_PREDEFINED);
    if (found != NULL && is_predefined(((const Skep__Network *)found)->spec))
        return err_set(e, ERR_EXISTS, "operation is not permitted on predefined %s network", name);
    if (found != NULL)
        return err_set(e, ERR_EXISTS,
                       "name conflicts with an existing object: network %s already exists", name);
    return 0;
}

static int check_ingress(const struct store *s, const Skep__NetworkSpec *spec, struct err *e)
{
    EACH_OBJECT (Skep__Network, n, s, SKEP__KIND__KIND_NETWORK) {
        if (spec->ingress && n->spec->ingress)
            return err_set(e, ERR_EXISTS, "ingress network (%s) is already present",
                           object_name(&n->base));
    }
    return 0;
}

/* An older agent would create the network without the host's settings. */
static int check_host_config(const struct store *s, const Skep__NetworkSpec *spec, struct err *e)
{
    const char *name = spec->config_from;

    if (strlen(name) > CONFIG_NAME_CHARS_MAX || !validate_chars(name, VALIDATE_ALNUM "-_.") ||
        strchr(VALIDATE_ALNUM, name[0]) == NULL)
        return err_set(e, ERR_INVALID, "config_from: \"%.64s\" is not the name of a network", name);
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (node->description != NULL && node->description->engine != NULL &&
            level_of_node(node) < LEVEL_4)
            return err_set(e, ERR_PRECONDITION,
                           "config_from: network %.64s not found in the cluster, and the agent of "
                           "node %s is too old to take it from its host; upgrade that agent",
                           name, object_name(&node->base));
    }
    return 0;
}

/* A name that the cluster does not have means a --config-only network of each host's engine. */
static int check_config_from(const struct store *s, Skep__NetworkSpec *spec, struct err *e)
{
    const ProtobufCMessage *found = NULL;

    EACH_OBJECT (Skep__Network, n, s, SKEP__KIND__KIND_NETWORK) {
        if (spec->config_only && strcasecmp(n->spec->config_from, spec->annotations->name) == 0)
            return err_set(e, ERR_EXISTS,
                           "network %s takes a configuration of this name from each host; choose "
                           "another name",
                           object_name(&n->base));
    }
    if (spec->config_from[0] == '\0')
        return 0;
    if (store_resolve(s, SKEP__KIND__KIND_NETWORK, spec->config_from, &found, NULL) < 0)
        return check_host_config(s, spec, e);
    if (!((const Skep__Network *)found)->spec->config_only)
        return err_set(e, ERR_INVALID, "config_from: %.64s is not a configuration network",
                       spec->config_from);
    spec->config_from = (char *)object_name(found);
    return 0;
}

/* Returns what the operator must know about a new network whose addresses the engines choose. */
static char *warning_for(const struct control_env *env, const Skep__NetworkSpec *spec)
{
    const char *driver = spec->driver->name, *from = spec->config_from;

    if (from[0] != '\0' &&
        store_find_name(env->core->store, SKEP__KIND__KIND_NETWORK, from) == NULL)
        return arena_printf(env->arena,
                            "each host that runs its tasks needs `docker network create "
                            "--config-only ... %s`, with an --ip-range of its own",
                            from);
    if (strcmp(driver, "macvlan") != 0 && strcmp(driver, "ipvlan") != 0)
        return (char *)protobuf_c_empty_string;
    return (char *)"every host gives out addresses from the same range, so tasks on two hosts get "
                   "the same address; give each service an ipv4_address, or create a --config-only "
                   "network with its own --ip-range on each host with docker and name it in "
                   "--config-from";
}

static int meets(const Skep__IpamConfig *const *mine, size_t count, const struct ip_net *other,
                 struct ip_net *ret)
{
    for (size_t i = 0; i < count; i++) {
        if (ip_net_parse(mine[i]->subnet, ret, NULL) == 0 && ip_net_overlap(ret, other))
            return (int)i;
    }
    return -1;
}

static bool names_ipv4(const Skep__NetworkSpec *spec)
{
    struct ip_net subnet;

    for (size_t i = 0; i < spec->n_ipam; i++)
        if (ip_net_parse(spec->ipam[i]->subnet, &subnet, NULL) == 0 &&
            subnet.address.family == IP_V4)
            return true;
    return false;
}

/* Tells whether the allocator would move n to another subnet
 * (managerd/tasks/core/allocator/room.c): no user chose its subnet, and nothing uses it. */
static bool makes_room(const struct store *s, const Skep__Network *n)
{
    if (names_ipv4(n->spec))
        return false;
    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        const Skep__Endpoint *at = service->endpoint;

        for (size_t i = 0; at != NULL && i < at->n_replica_addresses; i++)
            if (strcmp(at->replica_addresses[i]->network_id, n->id) == 0)
                return false;
        for (size_t i = 0; at != NULL && i < at->n_virtual_ips; i++)
            if (strcmp(at->virtual_ips[i]->network_id, n->id) == 0)
                return false;
    }
    EACH_OBJECT (Skep__Task, t, s, SKEP__KIND__KIND_TASK) {
        for (size_t i = 0; t->status->state <= SKEP__TASK_STATE__TASK_RUNNING && i < t->n_networks;
             i++)
            if (strcmp(t->networks[i]->network_id, n->id) == 0)
                return false;
    }
    return true;
}

/* Checks spec against the allocated subnets of network n, or its requested ones if it has none. */
static int check_against_network(const struct store *s, const Skep__NetworkSpec *spec,
                                 const Skep__Network *n, struct err *e)
{
    Skep__IpamConfig *const *theirs = n->n_ipam > 0 ? n->ipam : n->spec->ipam;
    size_t count = n->n_ipam > 0 ? n->n_ipam : n->spec->n_ipam;
    struct ip_net subnet, other;

    for (size_t i = 0; network_is_overlay(n->spec) && i < count; i++) {
        if (ip_net_parse(theirs[i]->subnet, &other, NULL) < 0)
            continue;
        int at = meets((const Skep__IpamConfig *const *)spec->ipam, spec->n_ipam, &other, &subnet);
        if (at >= 0 && (other.address.family != IP_V4 || !makes_room(s, n)))
            return err_set(e, ERR_INVALID, "ipam.subnet: %s overlaps with %s of network %s",
                           spec->ipam[at]->subnet, theirs[i]->subnet, object_name(&n->base));
    }
    return 0;
}

static int check_against_text(const Skep__NetworkSpec *spec, const char *text,
                              const Skep__Node *node, struct err *e)
{
    char host[IP_NET_CHARS + 1];
    const char *colon = strchr(text, '.') != NULL ? strrchr(text, ':') : NULL;
    struct ip_net subnet, other;

    (void)snprintf(host, sizeof(host), "%.*s",
                   (int)(colon != NULL ? (size_t)(colon - text) : strlen(text)), text);
    if (ip_net_parse_host(host, &other, NULL) < 0)
        return 0;
    int at = meets((const Skep__IpamConfig *const *)spec->ipam, spec->n_ipam, &other, &subnet);
    if (at < 0)
        return 0;
    return err_set(e, ERR_INVALID, "ipam.subnet: %s overlaps with %s, which node %s needs itself",
                   spec->ipam[at]->subnet, host, object_name(&node->base));
}

/* Hosts' own addresses and, since hosts themselves have a route to it, those of the ingress network
 * their routes. Elsewhere a named subnet may be one that a host has a route to: agents warn of what
 * its tasks do not reach. */
static int check_against_node(const Skep__NetworkSpec *spec, const Skep__Node *node, struct err *e)
{
    const Skep__NodeNetwork *n = node->description != NULL ? node->description->network : NULL;
    int rc = 0;

    if (node->status != NULL)
        rc = check_against_text(spec, node->status->address, node, e);
    if (rc == 0 && node->manager != NULL)
        rc = check_against_text(spec, node->manager->address, node, e);
    if (rc == 0 && n != NULL)
        rc = check_against_text(spec, n->data_path_address, node, e);
    for (size_t i = 0; rc == 0 && n != NULL && spec->ingress && i < n->n_routes; i++)
        rc = check_against_text(spec, n->routes[i], node, e);
    return rc;
}

static int check_subnets(const struct store *s, const Skep__NetworkSpec *spec, struct err *e)
{
    int rc = 0;

    if (!network_is_overlay(spec) || spec->n_ipam == 0)
        return 0;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NETWORK); rc == 0 && o != NULL;
         o = store_next(s, o))
        rc = check_against_network(s, spec, (const Skep__Network *)o, e);
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); rc == 0 && o != NULL;
         o = store_next(s, o))
        rc = check_against_node(spec, (const Skep__Node *)o, e);
    return rc;
}

static int check_vni(const struct store *s, const Skep__NetworkSpec *spec, struct err *e)
{
    const char *option = network_is_overlay(spec) ? network_option(spec, NETWORK_VNI) : NULL;
    uint64_t vni = 0;

    if (option == NULL || text_parse_u64(option, &vni, NULL) < 0) /* validated */
        return 0;
    EACH_OBJECT (Skep__Network, n, s, SKEP__KIND__KIND_NETWORK) {
        if (n->vni == vni)
            return err_set(e, ERR_INVALID, "driver.options: VNI %u is used by network %s",
                           (unsigned)vni, object_name(&n->base));
    }
    return 0;
}

int control_network_create(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__NetworkCreateRequest *req = (const Skep__NetworkCreateRequest *)request;
    const struct store *store = env->core->store;
    Skep__Network network = SKEP__NETWORK__INIT;
    struct id id = id_from_prng(env->core->prng);

    if (req->spec == NULL)
        return err_set(e, ERR_INVALID, "spec: missing");
    int rc = control_validate_network(req->spec, env->arena, &network.spec, e);
    if (rc == 0)
        rc = check_name(store, network.spec, e);
    if (rc == 0)
        rc = check_ingress(store, network.spec, e);
    if (rc == 0)
        rc = check_config_from(store, network.spec, e);
    if (rc == 0)
        rc = check_subnets(store, network.spec, e);
    if (rc == 0)
        rc = check_vni(store, network.spec, e);
    if (rc < 0)
        return rc;
    network.id = id.s;
    network.spec = encryption_apply(env->arena, store_cluster(store), network.spec);
    network.warning = warning_for(env, network.spec);
    store_tx_create(tx, &network.base);
    subject->id = id;
    return 0;
}

int control_network_created(const struct control_env *env, const ProtobufCMessage *request,
                            const struct control_subject *subject, ProtobufCMessage **ret_answer,
                            struct err *e)
{
    Skep__NetworkCreateResponse *answer = ARENA_NEW(env->arena, Skep__NetworkCreateResponse);
    const ProtobufCMessage *network =
        store_get(env->core->store, SKEP__KIND__KIND_NETWORK, subject->id.s);

    (void)request; /* everything is in the subject */
    if (network == NULL)
        return err_set(e, ERR_NOT_FOUND, "network %s was removed meanwhile", subject->id.s);
    skep__network_create_response__init(answer);
    answer->network = control_redacted(env, network)->network;
    *ret_answer = &answer->base;
    return 0;
}

/* ---- remove ---- */

static bool task_spec_uses(const Skep__TaskSpec *t, const char *network_id)
{
    for (size_t i = 0; t != NULL && i < t->n_networks; i++) {
        if (strcmp(t->networks[i]->target, network_id) == 0)
            return true;
    }
    return false;
}

static bool spec_uses(const Skep__ServiceSpec *spec, const Skep__Network *n)
{
    return task_spec_uses(spec->task, n->id) || (n->spec->ingress && service_joins_ingress(spec));
}

/* Names all of them, as far as they go into a message. */
static int check_services(const struct control_env *env, const Skep__Network *n, struct err *e)
{
    const struct store *s = env->core->store;
    char *names = (char *)"";
    size_t count = 0;

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        bool uses = spec_uses(service->spec, n) ||
                    (control_may_go_back(service) && spec_uses(service->previous_spec, n));
        if (!uses || ++count > 8)
            continue;
        names = arena_printf(env->arena, "%s%s%s", names, count > 1 ? ", " : "",
                             object_name(&service->base));
    }
    if (count == 0)
        return 0;
    if (n->spec->ingress)
        return err_set(e, ERR_PRECONDITION,
                       "ingress network cannot be removed because %s %s depend%s on it",
                       count == 1 ? "service" : "services", names, count == 1 ? "s" : "");
    return err_set(e, ERR_PRECONDITION, "network %s is in use by %s %s%s", object_name(&n->base),
                   count == 1 ? "service" : "services", names, count > 8 ? " …" : "");
}

/* Tells whether a task that should run uses the network. A task that is being stopped, or has lost
 * its service, goes away by itself. */
static bool task_uses(const struct store *s, const Skep__Task *t, const Skep__Network *n)
{
    const Skep__Revision *r = store_task_revision(s, t);

    if (t->desired_state > SKEP__TASK_STATE__TASK_RUNNING ||
        t->status->state > SKEP__TASK_STATE__TASK_RUNNING ||
        (store_service(s, t->service_id) == NULL && !task_is_attached(t)))
        return false;
    for (size_t i = 0; i < t->n_networks; i++) {
        if (strcmp(t->networks[i]->network_id, n->id) == 0)
            return true;
    }
    return r != NULL && spec_uses(r->spec, n);
}

static int check_tasks(const struct store *s, const Skep__Network *n, struct err *e)
{
    EACH_OBJECT (Skep__Task, t, s, SKEP__KIND__KIND_TASK) {
        if (task_uses(s, t, n))
            return err_because(
                e, task_is_attached(t) ? REASON(NETWORK_HAS_CONTAINERS) : REASON(NONE),
                err_set(e, ERR_PRECONDITION, "network %s is in use by %s %s", object_name(&n->base),
                        task_is_attached(t) ? "container" : "task",
                        task_is_attached(t) ? t->container_name : t->id));
    }
    return 0;
}

static int check_dependents(const struct store *s, const Skep__Network *n, struct err *e)
{
    EACH_OBJECT (Skep__Network, o, s, SKEP__KIND__KIND_NETWORK) {
        if (n->spec->config_only && strcmp(o->spec->config_from, object_name(&n->base)) == 0)
            return err_set(e, ERR_PRECONDITION, "configuration network %s is in use by network %s",
                           object_name(&n->base), object_name(&o->base));
    }
    return 0;
}

int control_network_remove(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__NetworkRemoveRequest *req = (const Skep__NetworkRemoveRequest *)request;
    const struct store *store = env->core->store;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(store, SKEP__KIND__KIND_NETWORK, req->ref, &found, e);

    if (rc < 0)
        return rc;
    const Skep__Network *n = (const Skep__Network *)found;

    if (is_predefined(n->spec))
        return err_set(e, ERR_PRECONDITION, "%s is a pre-defined network and cannot be removed",
                       object_name(found));
    rc = check_services(env, n, e);
    if (rc == 0)
        rc = check_tasks(store, n, e);
    if (rc == 0)
        rc = check_dependents(store, n, e);
    if (rc < 0)
        return rc;
    store_tx_remove(tx, SKEP__KIND__KIND_NETWORK, n->id, 0);
    subject->id = id_from_str(n->id);
    return 0;
}

/* ---- encrypting all ---- */

/* Encryption lowers the MTU, which running containers cannot follow. Other networks than ingress
 * are not replaced even when unused, because revisions and stopped containers know their IDs. */
int control_networks_encrypt(const struct control_env *env, const Skep__Cluster *cluster,
                             struct store_tx *tx, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__Network *ingress = NULL;
    const char *names = "";

    EACH_OBJECT (Skep__Network, n, s, SKEP__KIND__KIND_NETWORK) {
        if (encryption_apply(env->arena, cluster, n->spec) == n->spec)
            continue;
        const char *stack = access_stack_label(n->spec->annotations);

        if (n->spec->ingress)
            ingress = n;
        else if (strlen(names) < ERR_MESSAGE_BYTES_MAX)
            names = arena_printf(env->arena, "%s %s%s", names, object_name(&n->base),
                                 stack[0] != '\0' ? arena_printf(env->arena, " (project %s)", stack)
                                                  : "");
    }
    if (names[0] != '\0')
        return err_set(e, ERR_PRECONDITION,
                       "existing networks cannot be encrypted; remove these with 'ctl compose "
                       "down' or 'ctl network rm', repeat this command, and deploy again:%s",
                       names);
    if (ingress == NULL)
        return 0;
    if (check_services(env, ingress, NULL) < 0 || check_tasks(s, ingress, NULL) < 0)
        return err_set(e, ERR_PRECONDITION,
                       "the ingress network cannot be encrypted while it is in use; remove the "
                       "published ports and HTTPS routes ('ctl service ls', 'ctl route ls'), "
                       "repeat this command, and deploy again");
    Skep__Network network = SKEP__NETWORK__INIT;
    struct id id = id_from_prng(env->core->prng);

    network.id = id.s;
    network.spec = encryption_apply(env->arena, cluster, ingress->spec);
    store_tx_remove(tx, SKEP__KIND__KIND_NETWORK, ingress->id, 0);
    store_tx_create(tx, &network.base);
    return 0;
}

/* An older agent would send in clear text between the change of its tunnel and of its VXLAN. */
int control_networks_may_move(const struct store *s, struct err *e)
{
    EACH_OBJECT (Skep__Node, n, s, SKEP__KIND__KIND_NODE) {
        if (n->description != NULL && n->description->network != NULL && level_of_node(n) < LEVEL_6)
            return err_set(e, ERR_PRECONDITION,
                           "--move-networks needs feature level %d on every node; upgrade or "
                           "remove node %.64s",
                           LEVEL_6, n->description->hostname);
    }
    return 0;
}

void control_networks_move(const struct control_env *env, struct store_tx *tx)
{
    const struct store *s = env->core->store;

    EACH_OBJECT (Skep__Network, n, s, SKEP__KIND__KIND_NETWORK) {
        Skep__Network next = *n;

        next.move_requested = true;
        if (n->encryption_port != 0)
            store_tx_update(tx, &next.base, n->meta->version, 0);
    }
}
