/* agentd/networks/core/attached.h: what `docker run --network back` becomes, and the host's policy.
 */
#include "agentd/networks/core/attached.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/exchange/core/engine_calls.h"
#include "common/mem.h"
#include "test/lib/unit.h"

#define BACK "net00000000000000000000ba"

static char *entrypoint[] = { (char *)"/entry" }, *cmd[] = { (char *)"serve" };
static const char *const options[] = { "timeout:1", "rotate" };
static const struct container_overlay overlay = { .gate_program = "/usr/libexec/skep/skep-gate",
                                                  .entrypoint = entrypoint,
                                                  .entrypoint_count = 1,
                                                  .cmd = cmd,
                                                  .cmd_count = 1,
                                                  .dns_options = options,
                                                  .dns_option_count = 2 };
static char *exposed[] = { (char *)"80/tcp", (char *)"443/tcp" };
static struct attached_node node = { .cluster_id = "cluster1",
                                     .node_id = "node1",
                                     .task_id = "t1",
                                     .gate_dir = "/var/lib/skep/attached/t1/gate",
                                     .exposed = exposed,
                                     .exposed_count = 2,
                                     .overlay = &overlay };
static json_t *body;
static struct err e;

static json_t *parse(const char *text)
{
    json_t *o = json_loads(text, JSON_DECODE_ANY, NULL);

    ck_assert_msg(o != NULL, "%s", text);
    return o;
}

static int plan(const char *text)
{
    static Skep__IpamConfig ipam, *ipams[] = { &ipam };
    static Skep__NetworkHead back, *heads[] = { &back };
    Skep__AttachableResponse networks = SKEP__ATTACHABLE_RESPONSE__INIT;

    skep__ipam_config__init(&ipam);
    skep__network_head__init(&back);
    ipam.subnet = (char *)"10.1.0.0/24";
    back.id = (char *)BACK;
    back.name = (char *)"back";
    back.ipam = ipams;
    back.n_ipam = 1;
    networks.networks = heads;
    networks.n_networks = 1;
    json_decref(body);
    body = parse(text);
    return attached_plan(body, &networks, &node, &e);
}

/* As JSON: "HostConfig.Dns" … */
static const char *at(const char *path)
{
    static char *text;
    const json_t *o = body;
    char part[64];

    while (*path != '\0') {
        size_t size = strcspn(path, ".");

        snprintf(part, sizeof(part), "%.*s", (int)size, path);
        o = json_object_get(o, part);
        path += size + (path[size] == '.');
    }
    free(text);
    text = o != NULL ? json_dumps(o, JSON_ENCODE_ANY | JSON_COMPACT) : xstrdup("-");
    return text;
}

static void teardown(void)
{
    json_decref(body);
    body = NULL;
}

FIXTURE(NULL, teardown);

TEST(it_waits_at_the_gate)
{
    ck_assert_int_eq(plan("{\"Image\":\"a\",\"HostConfig\":{\"NetworkMode\":\"back\"}}"), 0);
    ck_assert_str_eq(at("Entrypoint"), "[\"/.skep/gate\",\"/.skep/task\"]");
    ck_assert_str_eq(at("Cmd"), "[\"/entry\",\"serve\"]");
    ck_assert_str_eq(at("HostConfig.NetworkMode"), "\"none\"");
    ck_assert_str_eq(at("HostConfig.Dns"), "-");
    ck_assert_str_eq(at("HostConfig.DnsOptions"), "[\"timeout:1\",\"rotate\",\"ndots:0\"]");
    ck_assert_ptr_nonnull(strstr(at("HostConfig.Mounts"), node.gate_dir));
}

TEST(local_networks_stay_with_the_engine)
{
    static const char *const locals[] = { "n" }; /* also the start of the cluster network's id */

    node.locals = locals;
    node.local_count = 1;
    ck_assert_int_eq(plan("{\"HostConfig\":{\"NetworkMode\":\"back\"},\"NetworkingConfig\":{"
                          "\"EndpointsConfig\":{\"n\":{\"Aliases\":[\"near\"]},"
                          "\"back\":{\"Aliases\":[\"far\"]}}}}"),
                     0);
    node.local_count = 0;
    ck_assert_str_eq(at("HostConfig.NetworkMode"), "\"n\"");
    ck_assert_str_eq(at("NetworkingConfig.EndpointsConfig"), "{\"n\":{\"Aliases\":[\"near\"]}}");
    ck_assert_ptr_nonnull(strstr(at("Labels"), "far"));
}

/* As the engine puts entrypoint and command together. */
TEST(commands)
{
    static const char *const cases[][2] = {
        { "\"Cmd\":[\"sh\"]", "[\"/entry\",\"sh\"]" },
        { "\"Cmd\":[\"sh\"],\"Entrypoint\":null", "[\"/entry\",\"sh\"]" },
        { "\"Cmd\":null,\"Entrypoint\":[\"ls\",\"-l\"]", "[\"ls\",\"-l\"]" },
        { "\"Cmd\":\"sh\",\"Entrypoint\":\"ls\"", "[\"ls\",\"sh\"]" },
        { "\"Cmd\":[\"sh\"],\"Entrypoint\":[\"\"]", "[\"sh\"]" },
        { "\"Entrypoint\":[]", "[\"serve\"]" },
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        CLEANUP_FREE char *text = xasprintf("{%s}", cases[i][0]);

        ck_assert_int_eq(plan(text), 0);
        ck_assert_str_eq(at("Cmd"), cases[i][1]);
    }
    ck_assert_int_eq(plan("{\"Entrypoint\":[\"\"]}"), -ERR_INVALID);
    ck_assert_str_eq(e.message, "no command specified");
}

TEST(labels_say_what_was_asked_for)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct attached_to to;

    ck_assert_int_eq(plan("{\"Hostname\":\"h1\",\"Labels\":{\"a\":\"b\"},\"HostConfig\":{"
                          "\"NetworkMode\":\"back\",\"Dns\":[\"9.9.9.9\"],\"PortBindings\":{"
                          "\"53/udp\":[{\"HostIp\":\"127.0.0.1\",\"HostPort\":\"5353\"}],"
                          "\"80/tcp\":[{\"HostPort\":\"\"}]}},"
                          "\"NetworkingConfig\":{\"EndpointsConfig\":{\"back\":{"
                          "\"Aliases\":[\"eyes\"],"
                          "\"IPAMConfig\":{\"IPv4Address\":\"10.1.0.9\"}}}}}"),
                     0);
    ck_assert_str_eq(at("NetworkingConfig"), "-");
    json_t *labels = json_object_get(body, "Labels");
    ck_assert_str_eq(json_string_value(json_object_get(labels, "a")), "b");
    ck_assert_str_eq(json_string_value(json_object_get(labels, LABEL_ATTACHED)), "t1");
    const char *text = json_string_value(json_object_get(labels, LABEL_ATTACHED_TO));
    ck_assert_int_eq(attached_parse(text, &a, &to, &e), 0);
    ck_assert_uint_eq(to.network_count, 1);
    ck_assert_str_eq(to.networks[0]->network_id, BACK);
    ck_assert_uint_eq(to.networks[0]->n_aliases, 2);
    ck_assert_str_eq(to.networks[0]->aliases[0], "eyes");
    ck_assert_str_eq(to.networks[0]->aliases[1], "h1");
    ck_assert_str_eq(to.networks[0]->addresses[0], "10.1.0.9");
    ck_assert_str_eq(to.nameservers[0], "9.9.9.9");
    ck_assert_uint_eq(to.port_count, 2);
    ck_assert_uint_eq(to.ports[0]->published_port, 5353);
    ck_assert_int_eq(to.ports[0]->protocol, SKEP__PROTOCOL__PROTOCOL_UDP);
    ck_assert_str_eq(to.ports[0]->host_ip, "127.0.0.1");
    ck_assert_uint_eq(to.ports[1]->target_port, 80);
    ck_assert_uint_ge(to.ports[1]->published_port, 32768);
    ck_assert_int_eq(attached_parse("{", &a, &to, &e), -ERR_INVALID);
}

/* docker run -P: what the image exposes, and --expose; each once. */
TEST(all_exposed_ports_are_published)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct attached_to to;

    ck_assert_int_eq(plan("{\"ExposedPorts\":{\"53/udp\":{},\"80/tcp\":{}},\"HostConfig\":{"
                          "\"NetworkMode\":\"back\",\"PublishAllPorts\":true,\"PortBindings\":{"
                          "\"80/tcp\":[{\"HostPort\":\"8080\"}]}}}"),
                     0);
    json_t *labels = json_object_get(body, "Labels");
    const char *text = json_string_value(json_object_get(labels, LABEL_ATTACHED_TO));
    ck_assert_int_eq(attached_parse(text, &a, &to, &e), 0);
    ck_assert_uint_eq(to.port_count, 3);
    ck_assert_uint_eq(to.ports[0]->published_port, 8080);
    ck_assert_uint_eq(to.ports[1]->target_port, 53);
    ck_assert_int_eq(to.ports[1]->protocol, SKEP__PROTOCOL__PROTOCOL_UDP);
    ck_assert_uint_eq(to.ports[2]->target_port, 443);
    ck_assert_uint_ne(to.ports[1]->published_port, to.ports[2]->published_port);
}

/* Written by 0.2.0: engines keep labels for as long as the container. */
TEST(labels_stay_readable)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct attached_to to;

    ck_assert_int_eq(attached_parse("{\"networks\":[{\"id\":\"" BACK "\",\"name\":\"back\","
                                    "\"aliases\":[\"eyes\"],\"addresses\":[\"10.1.0.9\"]}],"
                                    "\"nameservers\":[\"9.9.9.9\"]}",
                                    &a, &to, &e),
                     0);
    ck_assert_str_eq(to.networks[0]->network_id, BACK);
    ck_assert_str_eq(to.networks[0]->aliases[0], "eyes");
    ck_assert_str_eq(to.networks[0]->addresses[0], "10.1.0.9");
    ck_assert_uint_eq(to.nameserver_count, 1);
}

/* docker network connect and disconnect */
TEST(networks_come_and_go)
{
    CLEANUP_ARENA struct arena a = { 0 };
    static const char one[] = "{\"networks\":[{\"id\":\"" BACK "\",\"name\":\"back\"}]}";
    Skep__NetworkHead front = SKEP__NETWORK_HEAD__INIT;
    json_t *endpoint = parse("{\"Aliases\":[\"lens\"]}");
    struct attached_to to;

    front.id = (char *)"net00000000000000000000fr";
    front.name = (char *)"front";
    CLEANUP_FREE char *two = attached_join(one, &front, endpoint);
    ck_assert_int_eq(attached_parse(two, &a, &to, &e), 0);
    ck_assert_uint_eq(to.network_count, 2);
    ck_assert_str_eq(to.networks[1]->network_id, front.id);
    ck_assert_str_eq(to.networks[1]->aliases[0], "lens");
    CLEANUP_FREE char *again = attached_join(two, &front, NULL);
    ck_assert_int_eq(attached_parse(again, &a, &to, &e), 0);
    ck_assert_uint_eq(to.network_count, 2);
    ck_assert_uint_eq(to.networks[1]->n_aliases, 0);
    CLEANUP_FREE char *left = attached_leave(two, "back");
    ck_assert_int_eq(attached_parse(left, &a, &to, &e), 0);
    ck_assert_uint_eq(to.network_count, 1);
    ck_assert_str_eq(to.networks[0]->network_id, front.id);
    ck_assert_ptr_null(attached_leave(left, "back"));
    json_decref(endpoint);
}

TEST(networks_of_a_body)
{
    static const char *const cases[][2] = {
        { "{}", "" },
        { "{\"HostConfig\":{\"NetworkMode\":\"default\"}}", "" },
        { "{\"HostConfig\":{\"NetworkMode\":\"container:x\"}}", "" },
        { "{\"HostConfig\":{\"NetworkMode\":\"back\"},\"NetworkingConfig\":{\"EndpointsConfig\":"
          "{\"back\":null,\"front\":{}}}}",
          "back front " },
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *names[ATTACHED_NETWORKS_MAX];
        json_t *o = parse(cases[i][0]);
        size_t count = attached_networks(o, names);
        char text[128] = "";

        for (size_t k = 0, at = 0; k < count; k++)
            at += (size_t)snprintf(text + at, sizeof(text) - at, "%s ", names[k]);
        ck_assert_str_eq(text, cases[i][1]);
        json_decref(o);
    }
}

/* ---- the host's policy ---- */

TEST(calls_that_concern_them)
{
    size_t size = 0;
    const char *removed = engine_calls_removed("DELETE", "/v1.41/containers/look?force=1", &size);

    ck_assert(removed != NULL && size == 4 && memcmp(removed, "look", 4) == 0);
    ck_assert_ptr_null(engine_calls_removed("GET", "/containers/look", &size));
    ck_assert_ptr_null(engine_calls_removed("DELETE", "/images/look", &size));
    bool leave = true;
    const char *network = engine_calls_connected("POST", "/networks/back/connect", &size, &leave);
    ck_assert(network != NULL && size == 4 && !leave && memcmp(network, "back", 4) == 0);
    ck_assert_ptr_nonnull(
        engine_calls_connected("POST", "/v1.41/networks/b/disconnect", &size, &leave));
    ck_assert(leave);
    ck_assert_ptr_null(engine_calls_connected("POST", "/networks/create", &size, &leave));
    ck_assert(engine_calls_creates("POST", "/v1.41/containers/create?name=a"));
    ck_assert(!engine_calls_creates("POST", "/containers/create/start"));
}
