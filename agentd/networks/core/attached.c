#include "agentd/networks/core/attached.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/gate.h"
#include "agentd/tasks/core/networks.h"
#include "common/json_member.h"
#include "common/text_match.h"

enum { PORT_OPEN_FIRST = 32768, PORT_OPEN_COUNT = 28232 }; /* Docker's ephemeral port range */

/* ---- what a body asks for ---- */

static bool is_engines_own(const char *mode)
{
    static const char *const own[] = { "", "default", "bridge", "host", "none", "nat" };

    return TEXT_IS_IN(mode, own) || strncmp(mode, "container:", strlen("container:")) == 0;
}

static json_t *endpoints_of(const json_t *body)
{
    return json_object_get(json_object_get(body, "NetworkingConfig"), "EndpointsConfig");
}

size_t attached_networks(const json_t *body, const char *ret[ATTACHED_NETWORKS_MAX])
{
    const char *mode = json_member_text(json_object_get(body, "HostConfig"), "NetworkMode"), *name;
    json_t *endpoint;
    size_t count = 0;

    if (!is_engines_own(mode))
        ret[count++] = mode;
    json_object_foreach(endpoints_of(body), name, endpoint)
    {
        (void)endpoint;
        if (count < ATTACHED_NETWORKS_MAX && !is_engines_own(name) && strcmp(name, mode) != 0)
            ret[count++] = name;
    }
    if (count > 0 && count < ATTACHED_NETWORKS_MAX &&
        json_object_get(endpoints_of(body), "bridge") != NULL)
        ret[count++] = "bridge";
    return count;
}

/* ---- a container that waits at the gate ---- */

static json_t *object_in(json_t *o, const char *key)
{
    json_t *member = json_object_get(o, key);

    if (json_is_object(member))
        return member;
    (void)json_object_set_new(o, key, json_object());
    return json_object_get(o, key);
}

static json_t *array_in(json_t *o, const char *key)
{
    json_t *member = json_object_get(o, key);

    if (json_is_array(member))
        return member;
    (void)json_object_set_new(o, key, json_array());
    return json_object_get(o, key);
}

static void append_texts(json_t *list, char *const *texts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, json_string(texts[i]));
}

/* Returns a member as a new array: the Docker API accepts a single string in place of a list. */
static json_t *list_of(const json_t *body, const char *key)
{
    json_t *o = json_object_get(body, key);

    if (json_is_string(o))
        return json_pack("[O]", o);
    return json_is_array(o) ? json_copy(o) : json_array();
}

/* Combines Entrypoint and Cmd with the image's as the engine does, and puts the gate in front. An
 * entrypoint of one empty string means none, and discards the image's command like any other. */
static int plan_argv(json_t *body, const struct container_overlay *o, struct err *e)
{
    const json_t *given = json_object_get(body, "Entrypoint");
    json_t *argv = list_of(body, "Entrypoint"), *cmd = list_of(body, "Cmd");
    bool own = json_array_size(argv) > 0;

    if (!own && json_array_size(cmd) == 0)
        append_texts(cmd, o->cmd, o->cmd_count);
    if (given == NULL || json_is_null(given))
        append_texts(argv, o->entrypoint, o->entrypoint_count);
    const char *first = json_string_value(json_array_get(argv, 0));

    if (json_array_size(argv) == 1 && first != NULL && first[0] == '\0')
        (void)json_array_clear(argv);
    (void)json_array_extend(argv, cmd);
    json_decref(cmd);
    size_t count = json_array_size(argv);
    (void)json_object_set_new(body, "Cmd", argv);
    (void)json_object_set_new(body, "Entrypoint", json_pack("[ss]", GATE_PROGRAM, GATE_TASK_DIR));
    return count > 0 ? 0 : err_set(e, ERR_INVALID, "no command specified");
}

static void add_mount(json_t *host, const char *source, const char *target)
{
    (void)json_array_append_new(
        array_in(host, "Mounts"),
        json_pack("{sssssssb}", "Type", "bind", "Source", source, "Target", target, "ReadOnly", 1));
}

/* Finds a network's endpoint settings under the key that the user gave: name, id or id prefix. */
static const json_t *endpoint_for(const json_t *endpoints, const Skep__NetworkHead *h)
{
    const char *name;
    json_t *endpoint = json_object_get(endpoints, h->name);

    if (endpoint != NULL)
        return endpoint;
    json_object_foreach((json_t *)endpoints, name, endpoint)
    {
        if (strncmp(name, h->id, strlen(name)) == 0)
            return endpoint;
    }
    return NULL;
}

static void add_address(json_t *list, const json_t *endpoint, const char *key)
{
    const char *address = json_member_text(json_object_get(endpoint, "IPAMConfig"), key);

    if (address[0] != '\0')
        (void)json_array_append_new(list, json_string(address));
}

/* Describes the container's attachment to one network. The host name becomes an alias there. */
static json_t *describe_network(const json_t *endpoint, const char *hostname,
                                const Skep__NetworkHead *h)
{
    const json_t *alias;
    json_t *aliases = json_array(), *addresses = json_array();
    size_t i;

    json_array_foreach(json_object_get(endpoint, "Aliases"), i, alias)
    {
        if (json_is_string(alias))
            (void)json_array_append(aliases, (json_t *)alias);
    }
    if (hostname[0] != '\0')
        (void)json_array_append_new(aliases, json_string(hostname));
    add_address(addresses, endpoint, "IPv4Address");
    add_address(addresses, endpoint, "IPv6Address");
    return json_pack("{sssssoso}", "id", h->id, "name", h->name, "aliases", aliases, "addresses",
                     addresses);
}

/* Sets the resolver's options. The name servers follow the networks, so they are set at each start.
 */
static void plan_dns(json_t *host, const struct container_overlay *o)
{
    json_t *options = array_in(host, "DnsOptions"), *option;
    bool own = json_array_size(options) > 0, ndots = false;
    size_t k;

    for (size_t i = 0; !own && i < o->dns_option_count; i++)
        (void)json_array_append_new(options, json_string(o->dns_options[i]));
    json_array_foreach(options, k, option)
    {
        const char *text = json_string_value(option);

        ndots = ndots || (text != NULL && strncmp(text, "ndots:", 6) == 0);
    }
    if (!ndots)
        (void)json_array_append_new(options, json_string("ndots:0"));
}

/* Appends one published port. key: "80/tcp"; binding: {"HostIp": "", "HostPort": "8080"}, or NULL.
 * Without a host port, takes an ephemeral one from *chance and increments that. */
static void add_port(json_t *all, const char *key, const json_t *binding, uint16_t *chance)
{
    const char *slash = strchr(key, '/');
    long published = strtol(json_member_text(binding, "HostPort"), NULL, 10);

    if (published == 0)
        published = PORT_OPEN_FIRST + (*chance)++ % PORT_OPEN_COUNT;
    (void)json_array_append_new(
        all, json_pack("{sIsIssss}", "target", (json_int_t)strtol(key, NULL, 10), "published",
                       (json_int_t)published, "protocol", slash != NULL ? slash + 1 : "tcp",
                       "host_ip", json_member_text(binding, "HostIp")));
}

/* Lists the ports to publish: "PortBindings": {"80/tcp": [{…}]} and, with `docker run -P`, all
 * others that the image or the user exposes. */
static json_t *describe_ports(const json_t *body, const struct attached_node *n)
{
    const json_t *host = json_object_get(body, "HostConfig");
    json_t *bindings = json_object_get(host, "PortBindings"), *all = json_array(), *list, *binding;
    json_t *exposed = json_object();
    uint16_t chance = n->chance;
    const char *key;
    size_t i;

    json_object_foreach(bindings, key, list)
    {
        json_array_foreach(list, i, binding)
        {
            add_port(all, key, binding, &chance);
        }
    }
    if (json_is_true(json_object_get(host, "PublishAllPorts"))) {
        (void)json_object_update(exposed, json_object_get(body, "ExposedPorts"));
        for (i = 0; i < n->exposed_count; i++)
            (void)json_object_set_new(exposed, n->exposed[i], json_null());
    }
    json_object_foreach(exposed, key, list)
    {
        if (json_array_size(json_object_get(bindings, key)) == 0)
            add_port(all, key, NULL, &chance);
    }
    json_decref(exposed);
    return all;
}

/* Moves the sysctls of single interfaces to the label: the engine would set them too early. */
static void move_sysctls(json_t *body, json_t *to)
{
    json_t *sysctls = json_object_get(json_object_get(body, "HostConfig"), "Sysctls"), *value;
    const char *key;
    void *next;

    json_object_foreach_safe(sysctls, next, key, value)
    {
        if (!json_is_string(value) || !networks_is_interface_sysctl(key))
            continue;
        (void)json_object_set(object_in(to, "sysctls"), key, value);
        (void)json_object_del(sysctls, key);
    }
}

static json_t *label_without_networks(const json_t *body, const struct attached_node *n)
{
    return json_pack("{s[]soso}", "networks", "nameservers",
                     list_of(json_object_get(body, "HostConfig"), "Dns"), "ports",
                     describe_ports(body, n));
}

static int plan_labels(json_t *body, const Skep__AttachableResponse *networks,
                       const struct attached_node *n, struct err *e)
{
    json_t *labels = object_in(body, "Labels"), *to = label_without_networks(body, n);
    json_t *list = json_object_get(to, "networks");

    for (size_t i = 0; i < networks->n_networks; i++)
        (void)json_array_append_new(
            list, describe_network(endpoint_for(endpoints_of(body), networks->networks[i]),
                                   json_member_text(body, "Hostname"), networks->networks[i]));
    move_sysctls(body, to);
    CLEANUP_FREE char *text = json_dumps(to, JSON_COMPACT);
    json_decref(to);
    if (text == NULL)
        return err_set(e, ERR_INVALID, "networks: not valid text");
    (void)json_object_set_new(labels, LABEL_CLUSTER, json_string(n->cluster_id));
    (void)json_object_set_new(labels, LABEL_NODE_ID, json_string(n->node_id));
    (void)json_object_set_new(labels, LABEL_ATTACHED, json_string(n->task_id));
    (void)json_object_set_new(labels, LABEL_ATTACHED_TO, json_string(text));
    return 0;
}

/* Leaves only the local networks in the body. The first of them becomes the network mode. */
static void plan_locals(json_t *body, const struct attached_node *n)
{
    json_t *mode = json_string(n->local_count > 0 ? n->locals[0] : "none");
    json_t *kept = json_object();

    for (size_t i = 0; i < n->local_count; i++) {
        json_t *endpoint = json_object_get(endpoints_of(body), n->locals[i]);

        (void)json_object_set_new(kept, n->locals[i],
                                  json_is_object(endpoint) ? json_incref(endpoint) : json_object());
    }
    (void)json_object_set_new(object_in(body, "HostConfig"), "NetworkMode", mode);
    (void)json_object_del(body, "NetworkingConfig");
    if (n->local_count > 0)
        (void)json_object_set(object_in(body, "NetworkingConfig"), "EndpointsConfig", kept);
    json_decref(kept);
}

int attached_plan(json_t *body, const Skep__AttachableResponse *networks,
                  const struct attached_node *n, struct err *e)
{
    json_t *host = object_in(body, "HostConfig");
    int rc = plan_argv(body, n->overlay, e);

    if (rc == 0)
        rc = plan_labels(body, networks, n, e);
    if (rc < 0)
        return rc;
    if (n->local_count == 0)
        plan_dns(host, n->overlay);
    add_mount(host, n->overlay->gate_program, GATE_PROGRAM);
    add_mount(host, n->gate_dir, GATE_TASK_DIR);
    plan_locals(body, n);
    return 0;
}

/* ---- joining and leaving networks ---- */

char *attached_describe(const json_t *container, uint16_t chance)
{
    json_t *body = json_pack("{sO*sO*}", "HostConfig", json_object_get(container, "HostConfig"),
                             "ExposedPorts",
                             json_object_get(json_object_get(container, "Config"), "ExposedPorts"));
    json_t *to = label_without_networks(body, &(struct attached_node){ .chance = chance });
    char *text = json_dumps(to, JSON_COMPACT);

    json_decref(to);
    json_decref(body);
    return text;
}

size_t attached_count_locals(const json_t *container)
{
    const json_t *all = json_object_get(json_object_get(container, "NetworkSettings"), "Networks");

    return json_object_size(all) - (json_object_get(all, "none") != NULL);
}

bool attached_has_local_exit(const json_t *container, const json_t *networks)
{
    const json_t *own = json_object_get(json_object_get(container, "NetworkSettings"), "Networks");

    for (size_t i = 0; i < json_array_size(networks); i++) {
        const json_t *network = json_array_get(networks, i);

        if (json_object_get(own, json_member_text(network, "Name")) != NULL &&
            !json_is_true(json_object_get(network, "Internal")))
            return true;
    }
    return false;
}

static size_t find_network(const json_t *networks, const char *ref)
{
    size_t i = 0;

    for (; i < json_array_size(networks); i++) {
        const json_t *o = json_array_get(networks, i);

        if (strcmp(json_member_text(o, "name"), ref) == 0 ||
            strcmp(json_member_text(o, "id"), ref) == 0)
            break;
    }
    return i;
}

char *attached_join(const char *label, const Skep__NetworkHead *h, const json_t *endpoint)
{
    json_t *o = json_loads(label, 0, NULL), *networks = json_object_get(o, "networks");
    size_t at = find_network(networks, h->id);
    json_t *network = describe_network(endpoint, "", h);

    if (at == json_array_size(networks))
        (void)json_array_append_new(networks, network);
    else
        (void)json_array_set_new(networks, at, network);
    char *text = json_dumps(o, JSON_COMPACT);
    json_decref(o);
    return text;
}

char *attached_leave(const char *label, const char *network)
{
    json_t *o = json_loads(label, 0, NULL), *networks = json_object_get(o, "networks");
    size_t at = find_network(networks, network);
    char *text = at < json_array_size(networks) && json_array_remove(networks, at) == 0
                     ? json_dumps(o, JSON_COMPACT)
                     : NULL;

    json_decref(o);
    return text;
}

/* ---- what its labels say ---- */

static size_t take_texts(struct arena *a, const json_t *list, char **ret, size_t max)
{
    const json_t *item;
    size_t i, count = 0;

    json_array_foreach((json_t *)list, i, item)
    {
        if (json_is_string(item) && count < max)
            ret[count++] = arena_strdup(a, json_string_value(item));
    }
    return count;
}

static char **texts_in(struct arena *a, const json_t *o, const char *key, size_t *ret_count)
{
    const json_t *list = json_object_get(o, key);
    size_t count = json_array_size(list);
    char **texts = arena_array(a, count + 1, sizeof(*texts));

    *ret_count = take_texts(a, list, texts, count);
    return texts;
}

static Skep__PortConfig *parse_port(struct arena *a, const json_t *o)
{
    static const char *const protocols[] = { "tcp", "udp", "sctp" };
    Skep__PortConfig *p = MESSAGE_NEW(a, port_config);

    p->publish_mode = SKEP__PUBLISH_MODE__PUBLISH_HOST;
    p->target_port = (uint32_t)json_integer_value(json_object_get(o, "target"));
    p->published_port = (uint32_t)json_integer_value(json_object_get(o, "published"));
    p->host_ip = arena_strdup(a, json_member_text(o, "host_ip"));
    for (int i = 0; i < (int)ARRAY_LEN(protocols); i++)
        if (strcmp(json_member_text(o, "protocol"), protocols[i]) == 0)
            p->protocol = (Skep__Protocol)i;
    return p;
}

static void parse_sysctls(struct arena *a, json_t *sysctls, struct attached_to *ret)
{
    const char *key;
    json_t *value;

    ret->sysctls = arena_array(a, json_object_size(sysctls) + 1, sizeof(Skep__KeyValue *));
    json_object_foreach(sysctls, key, value)
    {
        Skep__KeyValue *pair = MESSAGE_NEW(a, key_value);

        pair->key = arena_strdup(a, key);
        pair->value = arena_strdup(a, json_member_text(sysctls, key));
        ret->sysctls[ret->sysctl_count++] = pair;
    }
}

int attached_parse(const char *label, struct arena *a, struct attached_to *ret, struct err *e)
{
    json_t *o = json_loads(label, 0, NULL), *networks = json_object_get(o, "networks"), *item;
    size_t count = MIN(json_array_size(networks), (size_t)ATTACHED_NETWORKS_MAX), i;
    bool valid = json_is_array(networks);

    *ret = (struct attached_to){ .networks = arena_array(a, count + 1, sizeof(*ret->networks)) };
    json_array_foreach(networks, i, item)
    {
        Skep__NetworkAttachment *at = ARENA_NEW(a, Skep__NetworkAttachment);

        if (i >= count)
            break;
        skep__network_attachment__init(at);
        at->network_id = arena_strdup(a, json_member_text(item, "id"));
        at->aliases = texts_in(a, item, "aliases", &at->n_aliases);
        at->addresses = texts_in(a, item, "addresses", &at->n_addresses);
        ret->networks[ret->network_count++] = at;
    }
    networks = json_object_get(o, "ports");
    ret->ports = arena_array(a, json_array_size(networks) + 1, sizeof(*ret->ports));
    json_array_foreach(networks, i, item)
    {
        ret->ports[ret->port_count++] = parse_port(a, item);
    }
    ret->nameserver_count = take_texts(a, json_object_get(o, "nameservers"), ret->nameservers,
                                       ATTACHED_NAMESERVERS_MAX);
    parse_sysctls(a, json_object_get(o, "sysctls"), ret);
    json_decref(o);
    return valid ? 0 : err_set(e, ERR_INVALID, "%s names no network", LABEL_ATTACHED_TO);
}
