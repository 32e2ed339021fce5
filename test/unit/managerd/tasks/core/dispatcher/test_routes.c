/* Follows HTTPS routes through a leader: validation, tasks, and what agents are told. */
#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "common/model/route.h"
#include "common/model/service.h"
#include "common/rpc/rpc.h"
#include "managerd/model/routes.h"
#include "managerd/model/validation/validate.h"
#include "managerd/model/write_queue.h"
#include "managerd/requests/core/requests.h"
#include "managerd/requests/core/rollback.h"
#include "managerd/tasks/core/dispatcher/routes.h"
#include "test/lib/openssl_pki.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_plan.h"

#define HASH "$5$salt$Oo0nc86Ktkc05wTAggFOZIQJhfxhAZY1mlIogZJN.i."
#define BCRYPT "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ."
#define ROUTE "https.routes[0]="
#define A ROUTE "a.test:80 "
#define B ROUTE "b.test:80 "
#define STACK                                                                                      \
    "annotations.labels[0].key=com.docker.stack.namespace annotations.labels[0].value=shop "
#define PUBLISH "endpoint.ports[0].target_port=80 endpoint.ports[0].published_port="
#define FAILS "task.container.image=fail "
#define ROLLS_BACK "update.failure_action=FAILURE_ROLLBACK "

#define OK(call) ck_assert_msg((call) == 0, "%s", world.e.message)
#define REFUSED(call, text)                                                                        \
    ck_assert_msg((call) < 0 && strstr(world.e.message, text), "%s", world.e.message)

static struct world world;
static struct arena arena;

/* Changes a stored object without validation. */
static void edit(const void *object, const char *assignments)
{
    ProtobufCMessage *copy = message_clone_arena(&arena, object);

    spec_set_all(copy, &arena, assignments);
    store_tx_update(world.tx, copy, 0, 0);
    OK(world_apply(&world, world.tx));
}

static void settle(void)
{
    world_run_ms(&world, 30000);
}

static void setup(void)
{
    world_init(&world, 1);
    world_raise_level(&world, LEVEL_NEWEST);
    world_use_allocator(&world);
    world_use_scheduler(&world);
    world_use_dispatcher(&world);
    world_node_add(&world, "a");
    settle();
}

static void teardown(void)
{
    world_deinit(&world);
    arena_deinit(&arena);
}

static int create(const char *name, const char *assignments)
{
    return world_service_create(&world, spec_service(&arena, name, assignments));
}

static int update(const char *name, const char *assignments)
{
    return world_service_update(&world, name, spec_service(&arena, name, assignments));
}

static const ProtobufCMessage *settings_request(const char *assignments)
{
    Skep__ClusterUpdateRequest *request = MESSAGE_NEW(&arena, cluster_update_request);

    request->spec = control_cluster_defaults(&arena);
    spec_set_all(&request->spec->base, &arena, assignments);
    return &request->base;
}

static int set_cluster(const char *assignments)
{
    return world_change(&world, control_cluster_update, settings_request(assignments));
}

static ProtobufCBinaryData bytes(const char *text)
{
    return (ProtobufCBinaryData){ strlen(text), (uint8_t *)arena_strdup(&arena, text) };
}

static int put_secret(const char *name, const char *text)
{
    Skep__SecretCreateRequest first = SKEP__SECRET_CREATE_REQUEST__INIT;
    Skep__FileVersionPutRequest next = SKEP__FILE_VERSION_PUT_REQUEST__INIT;

    spec_set(&first.base, &arena, arena_printf(&arena, "spec.annotations.name=%s", name));
    first.spec->data = next.data = bytes(text);
    next.kind = SKEP__KIND__KIND_SECRET;
    next.ref = (char *)name;
    if (routes_secret(world.store, name) == NULL)
        return world_change(&world, control_secret_create, &first.base);
    return world_change(&world, control_file_version_put, &next.base);
}

static int remove_secret(const char *name)
{
    Skep__SecretRemoveRequest request = SKEP__SECRET_REMOVE_REQUEST__INIT;

    request.ref = (char *)name;
    return world_change(&world, control_secret_remove, &request.base);
}

static const char *site(const char *names, const char *until)
{
    EVP_PKEY *key = openssl_key_new(NULL);
    CLEANUP_FREE char *pem = openssl_site_pem(key, names, until);

    EVP_PKEY_free(key);
    return arena_strdup(&arena, pem);
}

static const void *store_certificate(const char *name, const char *chain)
{
    Skep__Certificate c = SKEP__CERTIFICATE__INIT;
    struct id id = id_from_prng(&world.prng);

    c.id = id.s;
    c.name = (char *)name;
    c.key_pem = bytes("hidden");
    c.chain_pem = bytes(chain);
    store_tx_create(world.tx, &c.base);
    OK(world_apply(&world, world.tx));
    return store_get(world.store, SKEP__KIND__KIND_CERTIFICATE, id.s);
}

/* The names are PREFIX0.test, PREFIX1.test and so on. */
static int create_many(const char *prefix, size_t count)
{
    Skep__ServiceSpec *spec = spec_service(&arena, prefix, A "replicated.replicas=0");

    spec->https->routes = arena_array(&arena, count, sizeof(char *));
    spec->https->n_routes = count;
    for (size_t i = 0; i < count; i++)
        spec->https->routes[i] = arena_printf(&arena, "%s%zu.test:80", prefix, i);
    return world_service_create(&world, spec);
}

static Skep__RoutesResponse fetch(uint64_t *known, size_t count)
{
    struct core_env env = world_env(&world);
    const struct dispatcher_call call = { .env = &env, .node_id = "a", .arena = &arena };
    Skep__RoutesRequest request = SKEP__ROUTES_REQUEST__INIT;
    Skep__RoutesResponse response;

    ck_assert_int_eq(dispatcher_routes(world.dispatcher, &call, &request, &response, &world.e),
                     -ERR_STALE);
    request.session_id = world.agents[0].session;
    request.certificates = known;
    request.n_certificates = count;
    OK(dispatcher_routes(world.dispatcher, &call, &request, &response, &world.e));
    return response;
}

static bool contains(const ProtobufCMessage *m, const char *text)
{
    uint8_t *packed = arena_alloc(&arena, protobuf_c_message_get_packed_size(m) + 1);

    return memmem(packed, protobuf_c_message_pack(m, packed), text, strlen(text)) != NULL;
}

static bool proxies_have(const char *text)
{
    Skep__RoutesResponse response = fetch(NULL, 0);

    return contains(&response.base, text);
}

/* Counts the tasks to which an agent sends the first route of the service web, at this port. */
static size_t serving(uint16_t port)
{
    const Skep__Service *web = world_service(&world, "web");
    struct route *routes, *own;
    struct store_iter it;
    size_t count = 0;

    ck_assert_uint_gt(routes_of(&arena, web->spec->https, &routes), 0);
    for (const Skep__Task *t = store_service_tasks(world.store, web->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__NetworkRecord *r = net_mirror_find(
            &world.agents[0].mirror, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, t->id);

        if (r == NULL || r->endpoint->state != SKEP__NETWORK_ENDPOINT__STATE__UP)
            continue;
        size_t own_count = routes_of(&arena, r->endpoint->https, &own);

        if (route_port_of_task(routes, own, own_count) == port)
            count++;
    }
    return count;
}

FIXTURE(setup, teardown);

/* ---- validation ---- */

static const struct {
    const char *spec, *error;
} bad_services[] = {
    { ROUTE "a.test", "https: \"a.test\": " },
    { "https.redirects[0]=a.test", "https.redirects: " },
    { A "https.routes[1]=A.test:81", "a.test is given twice" },
    { ROUTE "a.test/x:80 https.redirects[0]=a.test=b.test", "a.test is given twice" },
    { "https.redirects[0]=a.test=b.test https.redirects[1]=b.test=a.test", "redirects again" },
    { A "https.allow[0]=office", "not an address" },
    { "https.allow[0]=192.0.2.1", "only to routes" },
    { "https.sticky=true", "only to routes" },
    { A "https.headers[0]=Server", "https.headers: header 1: give a header as" },
    { A "https.headers[0]=a'b:c", "a header's name" },
    { A "https.headers[0]=:status:200", "a header's name" },
    { A "https.headers[0]=a:b\rc", "printable ASCII" },
    { A "https.headers[0]=Content-Length:1", "only the proxy" },
    { A "https.headers[0]=Transfer-Encoding:", "only the proxy" },
    { A "https.headers[0]=a:1 https.headers[1]=A:2", "a is given twice" },
    { A "https.headers[0]=Set-Cookie: https.sticky=true", "--https-sticky" },
    { A "https.certificate=tls@1", "current version" },
    { A "https.certificate=tls", "secret tls: not found" },
    { A "https.basic_auth=users", "secret users: not found" },
    { ROUTE "*.a.test:80", "--acme-dns-hook" },
    { A PUBLISH "443", "service web publishes port 443" },
    { A "replicated_job.total_completions=1", "a job" },
    { A "task.network_of=other", "HTTPS routes" },
    { A "task.networks[0].target=host", "with network host" },
};

TEST_LOOP(a_bad_service_is_refused, 0, ARRAY_LEN(bad_services))
{
    Skep__Network host = SKEP__NETWORK__INIT;

    spec_set_all(&host.base, &arena, "id=host spec.annotations.name=host spec.driver.name=host");
    if (store_find_name(world.store, SKEP__KIND__KIND_NETWORK, "host") == NULL) {
        store_tx_create(world.tx, &host.base);
        OK(world_apply(&world, world.tx));
    }
    REFUSED(create("web", bad_services[_i].spec), bad_services[_i].error);
    OK(create("web", B));
    REFUSED(update("web", bad_services[_i].spec), bad_services[_i].error);
}

TEST(settings_are_checked)
{
    REFUSED(set_cluster("https.acme_directory=http://ca.test/dir"), "acme_directory");
    REFUSED(set_cluster("https.acme_dns_hook=../sh"), "without a path");
    REFUSED(set_cluster("https.trusted_proxies[0]=all"), "not an address");
    REFUSED(set_cluster("https.proxy_protocol=true"), "--https-trusted-proxy");
    OK(set_cluster("https.acme_directory=https://[::1]:14000/dir https.acme_dns_hook=my-dns"));
    OK(create("web", ROUTE "*.a.test:80"));
    REFUSED(set_cluster(""), "service web needs the hook");
}

TEST(only_one_stack_shares_a_name)
{
    OK(put_secret("tls", site("DNS:a.test", NULL)));
    OK(create("web", STACK A));
    REFUSED(create("api", STACK ROUTE "A.test:81"), "in use by service web");
    REFUSED(create("api", ROUTE "a.test:81"), "; choose another name, or remove it there first");
    REFUSED(create("api", ROUTE "a.test/api:80"), "one stack");
    REFUSED(create("api", STACK ROUTE "a.test/api:80 https.certificate=tls"),
            "another certificate");
    OK(create("api", STACK ROUTE "a.test/api:80"));
    OK(update("api", STACK ROUTE "a.test/api:80 https.certificate=tls"));
    OK(update("web", STACK A "https.certificate=tls"));
}

TEST(routes_and_published_ports_exclude_each_other)
{
    OK(create("edge", PUBLISH "80"));
    REFUSED(create("web", A), "service edge publishes port 80");
    OK(update("edge", B));
    REFUSED(create("web", PUBLISH "443 endpoint.ports[0].publish_mode=PUBLISH_HOST"),
            "HTTPS proxy");
    OK(create("web", A PUBLISH "443 endpoint.ports[0].protocol=PROTOCOL_UDP"));
    REFUSED(world_service_update(&world, "edge", NULL), "HTTPS proxy");
}

TEST(a_rollback_is_checked_again)
{
    OK(put_secret("users", "ann:" HASH));
    OK(create("web", A "https.basic_auth=users"));
    OK(update("web", B));
    OK(create("other", A));
    REFUSED(world_service_update(&world, "web", NULL), "in use by service other");
    OK(world_service_remove(&world, "other"));
    OK(remove_secret("users"));
    REFUSED(world_service_update(&world, "web", NULL), "secret users: not found");
}

TEST(an_automatic_rollback_finds_its_name_and_secret)
{
    OK(put_secret("users", "ann:" HASH));
    OK(create("web", A "https.basic_auth=users"));
    settle();
    OK(update("web", B FAILS ROLLS_BACK));
    REFUSED(create("other", A), "may be rolled back");
    REFUSED(remove_secret("users"), "in use");
    REFUSED(put_secret("users", "ann"), "line 1");
    settle();
    ck_assert(proxies_have("a.test") && !proxies_have("b.test"));
}

TEST(no_automatic_rollback_takes_the_name_of_another_service)
{
    OK(create("web", A));
    settle();
    OK(update("web", B FAILS));
    settle();
    OK(create("other", A));
    OK(update("web", B FAILS ROLLS_BACK "task.force_update=1"));
    settle();
    ck_assert(service_update_has_failed(world_service(&world, "web")));
    ck_assert(proxies_have("b.test"));
}

static const char *const access_rules[] = { "https.basic_auth=users", "https.allow[0]=10.0.0.1" };

TEST_LOOP(no_automatic_rollback_opens_a_route, 0, ARRAY_LEN(access_rules))
{
    OK(put_secret("users", "ann:" HASH));
    OK(create("web", A));
    settle();
    OK(update("web", A FAILS ROLLS_BACK));
    OK(update("web", arena_printf(&arena, A FAILS ROLLS_BACK "%s", access_rules[_i])));
    settle();
    const Skep__Service *web = world_service(&world, "web");

    ck_assert(service_is_paused(web));
    ck_assert(contains(&web->update_status->base, "would open"));
}

TEST_LOOP(a_manual_rollback_that_opens_a_route_warns, 0, ARRAY_LEN(access_rules))
{
    const struct control_env env = { .arena = &arena };
    struct control_subject subject = { .warning_count = 0 };
    const Skep__ServiceSpec *closed =
        spec_service(&arena, "web", arena_printf(&arena, A "%s", access_rules[_i]));

    rollback_warn(&env, closed, closed, &subject);
    rollback_warn(&env, closed, spec_service(&arena, "web", ""), &subject);
    ck_assert_uint_eq(subject.warning_count, 0);
    rollback_warn(&env, closed, spec_service(&arena, "web", A), &subject);
    ck_assert_uint_eq(subject.warning_count, 1);
}

TEST_LOOP(a_rollback_from_a_volume_to_other_data_warns, 0, 2)
{
#define AT_DATA "task.container.mounts[0].target=/data task.container.mounts[0].source="
    const Skep__ServiceSpec *stored =
        spec_service(&arena, "web", AT_DATA "stored task.container.mounts[0].type=VOLUME");
    struct control_subject subject = { .warning_count = 0 };
    struct core_env core = world_env(&world);

    rollback_warn(&(struct control_env){ .core = &core, .arena = &arena }, stored,
                  _i == 0 ? stored : spec_service(&arena, "web", AT_DATA "/srv/data"), &subject);
    ck_assert_uint_eq(subject.warning_count, (unsigned)_i);
}

TEST_LOOP(a_deployment_that_opens_a_route_warns, 0, ARRAY_LEN(access_rules))
{
    Skep__ServiceUpdateRequest request = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    struct control_subject subject = { .warning_count = 0 };

    OK(put_secret("users", "ann:" HASH));
    OK(create("web", arena_printf(&arena, A "%s", access_rules[_i])));
    struct core_env core = world_env(&world);
    const struct control_env env = { .core = &core, .arena = &arena };

    request.id = (char *)"web";
    request.spec = spec_service(&arena, "web", A);
    request.only_changes = true;
    OK(control_service_update(&env, &request.base, world.tx, &subject, &world.e));
    store_tx_clear(world.tx);
    ck_assert_uint_eq(subject.warning_count, 1);
    ck_assert_ptr_nonnull(strstr(subject.warnings[0], "lose their password"));
}

TEST(a_plan_is_checked_and_shows_no_key)
{
    struct world_plan plan = { .count = 0 };

    world.plan = &plan;
    OK(put_secret("tls", site("DNS:a.test", NULL)));
    OK(create("web", A "https.certificate=tls"));
    OK(create("other", A));
    OK(world_plan_run(&world, &plan, 1, &world.e));
    ck_assert_str_eq(plan.answer.results[1]->error, "");
    ck_assert(contains(&plan.answer.results[2]->base, "in use by service web"));
    ck_assert(!contains(&plan.answer.base, "PRIVATE KEY"));
    world.plan = NULL;
    world_plan_deinit(&plan);
}

TEST(a_request_with_routes_has_its_turn_alone)
{
    const Skep__Method method = SKEP__METHOD__METHOD_SERVICE_CREATE;
    Skep__ServiceCreateRequest routed = SKEP__SERVICE_CREATE_REQUEST__INIT, plain = routed;
    struct write_queue turns = { 0 };
    struct queued_write turn[5];

    routed.spec = spec_service(&arena, "web", A);
    ck_assert(write_queue_enter_request(&turns, &turn[0], method, &plain.base));
    ck_assert(!write_queue_enter_request(&turns, &turn[1], method, &routed.base));
    ck_assert(!write_queue_enter_request(&turns, &turn[2], method, &routed.base));
    ck_assert(!write_queue_enter_request(&turns, &turn[3], method, &plain.base));
    for (size_t i = 0; i < 3; i++) {
        write_queue_leave(&turns, &turn[i]);
        ck_assert_ptr_eq(write_queue_next(&turns), &turn[i + 1]);
        ck_assert_ptr_null(write_queue_next(&turns));
    }
    ck_assert(write_queue_enter_request(&turns, &turn[4], method, &plain.base));
}

TEST_LOOP(a_bad_host_blocks_only_a_first_route, 0, 2)
{
    OK(create("web", A));
    edit(store_node(world.store, "a"),
         _i == 0 ? "description.no_proxy=busy" : "description.feature_level=4");
    REFUSED(create("other", B), _i == 0 ? "cannot serve HTTPS: busy" : "upgrade or remove");
    OK(update("web", ROUTE "c.test:81"));
    world_node_connect(&world, "a", false);
    OK(create("other", B));
}

TEST(a_name_has_a_temporary_certificate_until_its_first_one)
{
    OK(set_cluster("https.acme_dns_hook=hook"));
    OK(create("web", A "https.routes[1]=*.w.test:80 https.routes[2]=x.w.test:80"));
    uint64_t digest = fetch(NULL, 0).digest;

    dispatcher_set_temporary_site(world.dispatcher, xstrdup("temporary"));
    ck_assert_uint_eq(fetch(NULL, 0).digest, digest);
    ck_assert_uint_eq(fetch(NULL, 0).n_certificates, 2);
    (void)store_certificate("a.test", "ordered");
    ck_assert(proxies_have("temporary") && proxies_have("ordered"));
    (void)store_certificate("*.w.test", "wildcard");
    ck_assert(!proxies_have("temporary"));
}

TEST(an_own_certificate_is_checked_kept_and_replaced)
{
    const char *first = site("DNS:*.a.test", NULL), *second = site("DNS:*.a.test", NULL);
    const char *expired = site("DNS:*.a.test", "20210101000000Z");

    (void)store_certificate("*.a.test", "ordered");
    OK(put_secret("tls", expired));
    REFUSED(create("web", ROUTE "*.a.test:80 https.certificate=tls"), "expired");
    OK(put_secret("tls", first));
    REFUSED(create("web", B "https.certificate=tls"), "not for b.test");
    OK(create("web", ROUTE "*.a.test:80 https.certificate=TLS"));
    REFUSED(remove_secret("tls"), "service: web");
    REFUSED(put_secret("tls", expired), "expired");
    REFUSED(put_secret("tls", site("DNS:b.test", NULL)), "not for *.a.test");
    ck_assert(proxies_have(first) && !proxies_have("ordered"));
    OK(put_secret("tls", second));
    ck_assert(proxies_have(second));
    world.wall_ns = INT64_C(2300000000) * 1000000000;
    OK(update("web", ROUTE "*.a.test:81 https.certificate=tls"));
}

TEST(users_are_checked_without_being_quoted)
{
    const char *bad[] = { "ann:hunter2",
                          "ann:$apr1$salt$hunter2",
                          "ann:" HASH " hunter2",
                          "a n:" HASH,
                          "ann:$2y$14$" BCRYPT,
                          "ann:$2",
                          "ann:$5$",
                          "# nobody\n" };

    OK(put_secret("users", "ann:" HASH));
    OK(create("web", A "https.basic_auth=users"));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        REFUSED(put_secret("users", bad[i]), "openssl passwd -5)\"");
        ck_assert_ptr_null(strstr(world.e.message, "hunter2"));
    }
    REFUSED(put_secret("users", "ann:" HASH "\nann:" HASH), "line 2 repeats");
    ck_assert_uint_eq(fetch(NULL, 0).services[0]->n_users, 1);
    OK(put_secret("users", "\xef\xbb\xbf# staff\rann:" HASH " \r\n \nbob:$2y$05$" BCRYPT "\n"));
    ck_assert_uint_eq(fetch(NULL, 0).services[0]->n_users, 2);
    ck_assert_str_eq(fetch(NULL, 0).services[0]->users[0]->hash, HASH);
}

TEST(the_versions_of_a_secret_name_the_routed_service)
{
    struct core_env core = world_env(&world);
    const struct control_env env = { .core = &core, .arena = &arena };
    Skep__FileVersionListRequest request = SKEP__FILE_VERSION_LIST_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;

    OK(put_secret("users", "ann:" HASH));
    OK(create("the-site", A "https.basic_auth=users"));
    spec_set_all(&request.base, &arena, "kind=KIND_SECRET ref=users");
    OK(control_file_version_list(&env, &request.base, NULL, &answer, &world.e));
    ck_assert(contains(answer, "the-site"));
}

TEST_LOOP(only_a_client_that_knows_https_removes_it, 0, 2)
{
    struct core_env core = world_env(&world);
    const struct control_env env = { .core = &core,
                                     .arena = &arena,
                                     .client_lacks_https = _i == 1 };
    Skep__ServiceUpdateRequest request = SKEP__SERVICE_UPDATE_REQUEST__INIT;
    struct control_subject subject = { 0 };

    OK(create("web", A));
    OK(set_cluster("https.acme_dns_hook=dns"));
    request.id = (char *)"web";
    request.spec = spec_service(&arena, "web", "");
    OK(control_service_update(&env, &request.base, world.tx, &subject, &world.e));
    OK(control_cluster_update(&env, settings_request(""), world.tx, &subject, &world.e));
    OK(world_apply(&world, world.tx));
    ck_assert(proxies_have("a.test") == env.client_lacks_https);
    ck_assert((store_cluster(world.store)->spec->https != NULL) == env.client_lacks_https);
}

/* ---- tasks ---- */

TEST_LOOP(only_other_ports_replace_tasks, 0, 2)
{
    const char *mode = _i == 0 ? "" : "endpoint.mode=ENDPOINT_DNSRR";
    const struct {
        const char *spec;
        size_t tasks_so_far;
    } steps[] = {
        { "https.redirects[0]=a.test=b.test", 1 },
        { A, 2 },
        { B "https.routes[1]=c.test:80 https.allow[0]=192.0.2.0/24", 2 },
        { B "https.sticky=true https.strip_prefix=true https.headers[0]=a:b", 2 },
        { B "https.task_tls=true", 3 },
        { B "https.routes[1]=c.test:81", 4 },
    };

    OK(create("web", mode));
    settle();
    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        OK(update("web", arena_printf(&arena, "%s %s", steps[i].spec, mode)));
        settle();
        ck_assert_uint_eq(store_count(world.store, SKEP__KIND__KIND_TASK), steps[i].tasks_so_far);
    }
    ck_assert_uint_eq(serving(80), 1);
    REFUSED(world_network_remove(&world, "ingress"), "service web depends");
}

TEST_LOOP(old_tasks_serve_a_renamed_route_while_a_new_port_is_on_trial, 0, 2)
{
    OK(create("web", A "replicated.replicas=3"));
    settle();
    OK(update("web", B "replicated.replicas=3"));
    OK(update("web", arena_printf(&arena, ROUTE "b.test:81 replicated.replicas=3 %s",
                                  _i == 0 ? FAILS : "update.canary=1")));
    for (int leader = 0; leader < 2; leader++) {
        settle();
        ck_assert(service_is_paused(world_service(&world, "web")));
        ck_assert_uint_ge(serving(80), 2);
        ck_assert_uint_eq(serving(81), (size_t)_i);
        world_change_leader(&world);
    }
    OK(world_service_update(&world, "web", NULL));
    settle();
    ck_assert_uint_eq(serving(80), 3);
}

TEST(the_proxies_learn_of_a_closed_port)
{
    OK(create("web", A "https.routes[1]=b.test:81"));
    settle();
    edit(store_first(world.store, SKEP__KIND__KIND_TASK), "status.closed_ports[0]=81");
    settle();
    const Skep__Task *t = (const Skep__Task *)store_first(world.store, SKEP__KIND__KIND_TASK);
    const Skep__NetworkRecord *r =
        net_mirror_find(&world.agents[0].mirror, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, t->id);

    ck_assert_uint_eq(r->endpoint->n_closed_ports, 1);
}

TEST(each_task_keeps_its_own_choice_of_tls_during_an_update)
{
    size_t counts[2] = { 0 };
    struct store_iter it;

    OK(create("web", A "replicated.replicas=3"));
    settle();
    OK(update("web", A "replicated.replicas=3 https.task_tls=true update.canary=1"));
    settle();
    for (const Skep__Task *t =
             store_service_tasks(world.store, world_service(&world, "web")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        const Skep__NetworkRecord *r = net_mirror_find(
            &world.agents[0].mirror, SKEP__NETWORK_RECORD_KIND__RECORD_ENDPOINT, t->id);

        if (r != NULL && r->endpoint->state == SKEP__NETWORK_ENDPOINT__STATE__UP)
            counts[r->endpoint->https->task_tls]++;
    }
    ck_assert_uint_eq(counts[false], 2);
    ck_assert_uint_eq(counts[true], 1);
}

TEST(a_known_server_of_git_gets_no_http2_unless_it_asks)
{
    static const char *const images[] = { "gitea/act_runner", "gitea/gitea:1.22", "gitea-mirror:1",
                                          "gitlab/gitlab-ce", "web:gogs",         "gogs" };

    OK(create("web", A));
    for (size_t i = 0; i < ARRAY_LEN(images); i++) {
        OK(update("web", arena_printf(&arena, A "task.container.image=%s", images[i])));
        ck_assert_int_eq(fetch(NULL, 0).services[0]->https->http2 ==
                             SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER,
                         i % 2);
        ck_assert_int_eq(world_service(&world, "web")->spec->https->http2,
                         SKEP__HTTPS_SPEC__HTTP2__HTTP2_UNLESS_GIT);
    }
    OK(update("web", A "task.container.image=gogs https.http2=HTTP2_ALWAYS"));
    ck_assert_int_eq(fetch(NULL, 0).services[0]->https->http2,
                     SKEP__HTTPS_SPEC__HTTP2__HTTP2_ALWAYS);
}

static const char *const newer_options[] = { "https.sticky=true", "https.strip_prefix=true",
                                             "https.headers[0]=a:b", "https.task_tls=true",
                                             "https.hide_password=true" };

TEST_LOOP(an_older_agent_never_ignores_an_option, 0, ARRAY_LEN(newer_options))
{
    const char *spec = arena_printf(&arena, A "%s", newer_options[_i]);

    OK(create("web", spec));
    OK(create("other", B));
    for (uint32_t level = LEVEL_5; level <= LEVEL_6; level++) {
        Skep__RoutesResponse response = fetch(NULL, 0);

        dispatcher_routes_fit(&arena, level, &response);
        for (size_t i = 0; i < 2; i++) {
            bool is_web = strcmp(response.services[i]->id, world_service(&world, "web")->id) == 0;

            ck_assert(contains(&response.services[i]->base, "nobody") ==
                      (is_web && level == LEVEL_5));
        }
    }
    edit(store_node(world.store, "a"), "description.feature_level=5 description.network.mtu=1500");
    REFUSED(update("other", arena_printf(&arena, B "%s", newer_options[_i])),
            "needs feature level 6 on every node; upgrade or remove node");
    OK(update("web", arena_printf(&arena, "%s https.routes[1]=c.test:80", spec)));
}

TEST(routed_tasks_stay_off_older_agents)
{
    OK(create("web", A));
    edit(store_node(world.store, "a"), "description.feature_level=4");
    settle();
    ck_assert(contains(store_first(world.store, SKEP__KIND__KIND_TASK), "--https"));
}

/* ---- agents ---- */

static bool digest_changes(void)
{
    uint64_t before = world.agents[0].mirror.routes_digest;

    world_run_ms(&world, 300);
    uint64_t told = world.agents[0].mirror.routes_digest;

    ck_assert_uint_eq(told, fetch(NULL, 0).digest);
    return told != before;
}

TEST(the_digest_follows_what_proxies_need)
{
    OK(create("web", A));
    ck_assert(digest_changes());
    settle();
    const void *certificate = store_certificate("a.test", "chain");

    ck_assert(digest_changes());
    edit(certificate, "failures=1");
    (void)store_certificate("unused.test", "chain");
    OK(put_secret("other", "x"));
    world_change_leader(&world);
    ck_assert(!digest_changes());
    edit(store_cluster(world.store), "acme_account.thumbprint=print");
    ck_assert(digest_changes());
    OK(set_cluster("https.trusted_proxies[0]=192.0.2.1"));
    ck_assert(digest_changes());
    OK(world_service_remove(&world, "web"));
    ck_assert(digest_changes());
    ck_assert_uint_eq(world.agents[0].mirror.routes_digest, 0);
}

TEST(the_largest_table_comes_in_messages_that_fit)
{
    enum { COUNT = 1000 };
    uint64_t known[COUNT];
    size_t count = 0;
    Skep__RoutesResponse response;

    REFUSED(create_many("web", 1025), "1024");
    OK(create_many("web", COUNT));
    for (size_t i = 0; i < COUNT; i++)
        (void)store_certificate(arena_printf(&arena, "web%zu.test", i),
                                arena_printf(&arena, "%5000zu", i));
    for (int i = 0; create_many(arena_printf(&arena, "s%057d", i), COUNT) == 0; i++)
        ck_assert_int_lt(i, 20);
    ck_assert_int_eq(world.e.code, ERR_TOO_BIG);
    do {
        response = fetch(known, count);
        ck_assert_uint_lt(skep__routes_response__get_packed_size(&response), RPC_MESSAGE_BYTES_MAX);
        for (size_t i = 0; i < response.n_certificates; i++) {
            if (response.certificates[i]->pem.len == 0)
                continue;
            ck_assert_uint_lt(count, COUNT);
            known[count++] = response.certificates[i]->digest;
        }
    } while (response.more);
    ck_assert_uint_eq(count, COUNT);
}

TEST(a_report_of_a_proxy_is_bounded_and_cleaned)
{
    struct core_env env = world_env(&world);
    const struct dispatcher_call call = {
        .env = &env, .node_id = "a", .address = "", .arena = &arena
    };
    Skep__HeartbeatRequest request = SKEP__HEARTBEAT_REQUEST__INIT;
    Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    uint32_t beat_ms;

    for (int i = 0; i < 100; i++)
        spec_set(&request.base, &arena,
                 arena_printf(&arena, "health.proxy.refused[%d].service_id=%025d", i, i));
    request.session_id = world.agents[0].session;
    request.health->proxy->digest = 7;
    request.health->proxy->error = arena_printf(&arena, "bad\033%9000d", 1);
    request.health->proxy->refused[0]->error = request.health->proxy->error;
    OK(dispatcher_beat(world.dispatcher, &call, &request, &beat_ms, &world.e));
    dispatcher_health(world.dispatcher, &arena, &health);
    const Skep__ProxyHealth *kept = health.nodes[0]->proxy;

    ck_assert_uint_eq(kept->digest, 7);
    ck_assert_uint_eq(kept->n_refused, DISPATCHER_NODE_FINDINGS_MAX);
    ck_assert_uint_lt(skep__proxy_health__get_packed_size(kept), 2000);
    ck_assert_int_eq(strncmp(kept->error, "bad ", 4), 0);
}

TEST(keys_are_in_snapshots_and_not_in_reads)
{
    enum { SNAPSHOT_BYTES = 1 << 20 };
    struct core_env core = world_env(&world);
    const struct control_env env = { .core = &core, .arena = &arena };
    Skep__Cluster cluster = *store_cluster(world.store);

    cluster.acme_account = MESSAGE_NEW(&arena, acme_account);
    cluster.acme_account->key_pem = bytes("hidden");
    edit(&cluster, "");
    OK(create("web", A));
    ck_assert(!proxies_have("hidden"));
    ck_assert(
        !contains(&control_redacted(&env, &store_cluster(world.store)->base)->base, "hidden"));
    ck_assert(
        !contains(&control_redacted(&env, store_certificate("a.test", "chain"))->base, "hidden"));

    struct store_snapshot *snapshot = store_snapshot_take(world.store);
    struct store_loader *loader = store_loader_new();
    struct store *restored = store_new();
    uint8_t *data = arena_alloc(&arena, SNAPSHOT_BYTES);
    struct routed_name *names;

    OK(store_loader_feed(loader, data, store_snapshot_next(snapshot, data, SNAPSHOT_BYTES),
                         &world.e));
    OK(store_loader_finish(loader, store_version(world.store), restored, &world.e));
    ck_assert(contains(&store_cluster(restored)->base, "hidden"));
    ck_assert_uint_eq(routes_names(&arena, restored, &names), 1);
    ck_assert_mem_eq(routes_pem(&arena, names).data, "hidden\nchain", 12);
    store_free(restored);
    store_loader_free(loader);
    store_snapshot_free(snapshot);
}
