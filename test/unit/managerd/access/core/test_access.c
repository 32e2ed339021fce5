/* Tests the table of roles, the rights of credentials, and what each role's reads show. */
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "ctl/api/http/revocations.h"
#include "managerd/access/core/control_user.h"
#include "managerd/access/core/reads.h"
#include "managerd/access/rights.h"
#include "managerd/model/validation/validate.h"
#include "managerd/requests/core/requests.h"
#include "managerd/store/levels.h"
#include "proto/problems.pb-c.h"
#include "proto/traffic.pb-c.h"
#include "proto/why.pb-c.h"
#include "test/lib/control_methods.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

#define S INT64_C(1000000000)
#define KIND(name) SKEP__KIND__KIND_##name
#define METHOD(name) SKEP__METHOD__METHOD_##name
#define NEW(type) MESSAGE_NEW(&f.arena, type)
#define TEXT(text) fixture_str(&f, text)
#define APPEND(message, field, value)                                                              \
    do {                                                                                           \
        if ((message)->n_##field == 0)                                                             \
            (message)->field = arena_array(&f.arena, 8, sizeof(void *));                           \
        (message)->field[(message)->n_##field++] = (value);                                        \
    } while (0)

static struct fixture f;
static struct core_env core;
static struct control_env env;
static struct err e;
static const struct access admin = { ACCESS_ADMIN, "ann", NULL },
                           viewer = { ACCESS_VIEWER, "bob", NULL };
static struct access deployer;
static const char *const stacks[] = { "shop", "wiki" };

static Skep__Grants *grants_of(const char *stack)
{
    Skep__Grants *grants = NEW(grants);

    APPEND(grants, stacks, TEXT(stack));
    return grants;
}

/* Every object has its stack's name as its id, and a name that suggests the stack shop. */
static void add_stack(const char *stack)
{
    const char *name = arena_printf(&f.arena, "shop_%s", stack);
    Skep__Service *service = fixture_service(&f, stack, name, 1);
    Skep__Secret *secret = fixture_secret(&f, stack, name);
    Skep__KeyValue *label = NEW(key_value);

    label->key = TEXT(STACK_LABEL);
    label->value = TEXT(stack);
    APPEND(service->spec->annotations, labels, label);
    APPEND(secret->spec->annotations, labels, label);
    ck_assert_int_eq(fixture_add(&f, service), 0);
    ck_assert_int_eq(fixture_add(&f, secret), 0);
    ck_assert_int_eq(fixture_add(&f, fixture_task(&f, stack, stack, 1)), 0);
}

static void setup(void)
{
    fixture_init(&f, 7);
    Skep__Cluster *cluster = fixture_cluster(&f, "clusterclusterclusterclus");

    cluster->join_token_manager = cluster->join_token_worker = TEXT("SWMTKN");
    ck_assert_int_eq(fixture_add(&f, cluster), 0);
    store_tx_raise(f.tx, LEVEL_5);
    ck_assert_int_eq(fixture_apply(&f, NULL, NULL), 0);
    add_stack("shop");
    add_stack("wiki");
    core = (struct core_env){ .store = f.s, .prng = &f.prng, .wall_ns = 1000 * S };
    env = (struct control_env){ .core = &core, .arena = &f.arena };
    deployer = (struct access){ ACCESS_DEPLOYER, "ci", grants_of("shop") };
}

static void teardown(void)
{
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

/* ---- the table ---- */

#define OF_EVERYBODY                                                                               \
    " OBJECT_GET OBJECT_LIST WATCH EVENTS INFO FILE_VERSION_LIST LOGS_OPEN LOGS_READ"              \
    " PLACEMENT_EXPLAIN CLUSTER_HEALTH PROBLEM_LIST TIMELINE_LIST ROUTE_LIST VOLUME_PROGRESS "     \
    "ACCESS_CHECK IMAGE_OUTDATED "                                                                 \
    "EXCHANGE_OPEN"                                                                                \
    " EXCHANGE_ATTEND EXCHANGE_READ EXCHANGE_WRITE EXCHANGE_CLOSE ROUTE_TRAFFIC PROJECT_GET "

static const char of_viewers[] = OF_EVERYBODY "METRICS ";
static const char of_deployers[] = OF_EVERYBODY
    "SERVICE_CREATE SERVICE_UPDATE SERVICE_REMOVE SERVICE_RUN SERVICE_TRIGGER SERVICE_PROMOTE "
    "SERVICE_REBALANCE STACK_ROLLBACK NETWORK_CREATE NETWORK_REMOVE SECRET_CREATE SECRET_UPDATE "
    "SECRET_REMOVE CONFIG_CREATE CONFIG_UPDATE CONFIG_REMOVE FILE_VERSION_PUT VOLUME_REMOVE PLAN "
    "VOLUME_RELEASE VOLUME_RESTORE IMAGE_PUT ROUTE_RENEW ROUTE_PAUSE PROJECT_PROTECT LOGS_ERASE "
    "BACKUP_RUN ";
static const char of_no_user[] =
    " TRAFFIC_REPORT MIRROR_REPORT"
    " NONE SESSION HEARTBEAT ASSIGNMENTS TASK_STATUS LOG_SUBSCRIPTIONS LOG_PUBLISH NETWORKS "
    "CERTIFICATE_RENEW NETWORK_CHECK_REPORT CERTIFICATE_ROOTS ATTACHABLE ATTACH TASK_LEASES "
    "IMAGES_NEEDED RAFT RAFT_SNAPSHOT RAFT_JOIN RAFT_LEAVE TICKET_SECRETS EXCHANGE_INVITE "
    "VOLUME_INVENTORY VOLUME_STEP_REPORT IMAGE_SOURCE ROUTES BACKUP_REPORT AUDIT_REPORT ROOT_CA "
    "ENROL CERTIFICATE_RECOVER ";

static void expect_role(const struct access *who, const ProtobufCEnumValue *method, bool allowed)
{
    int rc = access_check_role(who, (Skep__Method)method->value, &e);

    ck_assert_msg(rc == (allowed ? 0 : -ERR_PERMISSION), "%s, %s: %d", access_role_name(who->role),
                  method->name, rc);
}

TEST(every_method_with_every_role)
{
    const struct access root = { ACCESS_ADMIN, "", NULL }, read_only = { ACCESS_VIEWER, "", NULL };

    for (unsigned i = 0; i < skep__method__descriptor.n_values; i++) {
        const ProtobufCEnumValue *m = &skep__method__descriptor.values[i];
        const char *word = arena_printf(&f.arena, " %s ", m->name + strlen("METHOD_"));
        const struct control_method *control = control_method_find((Skep__Method)m->value);

        expect_role(&root, m, m->value != METHOD(NONE));
        expect_role(&admin, m, strstr(of_no_user, word) == NULL);
        expect_role(&viewer, m, strstr(of_viewers, word) != NULL);
        expect_role(&read_only, m, strstr(of_viewers, word) != NULL);
        expect_role(&deployer, m, strstr(of_deployers, word) != NULL);
        if (control != NULL && control->change != NULL)
            ck_assert_msg(access_row_find(control->method)->audited, "%s is not audited", m->name);
    }
}

/* ---- credentials ---- */

static int certify(Skep__Grants *grants, bool read_only)
{
    Skep__User *user = NEW(user);

    user->name = TEXT("ci");
    user->deployer = grants;
    user->read_only = read_only;
    user->created_at = core.wall_ns + S / 2;
    user->expires_at = user->created_at + 100 * S;
    int rc = control_user_issue(&env, &(struct user_issue){ .user = user }, f.tx, &e);

    return rc < 0 ? rc : fixture_apply(&f, NULL, NULL);
}

static int change(control_change_fn *fn, const void *request)
{
    struct control_subject subject = { 0 };
    int rc = fn(&env, request, f.tx, &subject, &e);

    return rc < 0 ? rc : fixture_apply(&f, NULL, NULL);
}

/* Returns the role of ci's certificate, or the error. */
static int role_of(int64_t issued_s, enum access_role certified)
{
    const struct access_claim claim = { "ci", issued_s * S, certified == ACCESS_VIEWER,
                                        certified == ACCESS_DEPLOYER };
    struct access who = { 0 };
    int rc = access_resolve(f.s, &claim, core.wall_ns, &who, &e);

    return rc < 0 ? rc : (int)who.role;
}

TEST(a_certificate_never_gets_more_than_its_role)
{
    ck_assert_int_eq(role_of(1000, ACCESS_ADMIN), -ERR_NOT_FOUND);
    ck_assert_int_eq(certify(NULL, true), 0);
    ck_assert_int_eq(role_of(1000, ACCESS_ADMIN), ACCESS_VIEWER);
    core.wall_ns += S;
    ck_assert_int_eq(certify(NULL, false), -ERR_EXISTS);
    ck_assert_int_eq(certify(NULL, true), 0);
    ck_assert_int_eq(role_of(1000, ACCESS_VIEWER), ACCESS_VIEWER);
    ck_assert_int_eq(role_of(1001, ACCESS_ADMIN), ACCESS_VIEWER);
    ck_assert_int_eq(role_of(1001, ACCESS_DEPLOYER), -ERR_UNAUTHENTICATED);
    /* After a restore, and on a follower that lags, certificates exist that the store lacks. */
    ck_assert_int_eq(role_of(999, ACCESS_ADMIN), -ERR_UNAUTHENTICATED);
    ck_assert_int_eq(role_of(1002, ACCESS_ADMIN), -ERR_NOT_FOUND);
}

/* The certificate of second 1001 was issued after the backup that this state comes from. */
TEST(the_api_server_refuses_a_deployer_under_the_name_of_an_admin)
{
    ck_assert_int_eq(certify(NULL, false), 0);
    core.wall_ns += 2 * S;
    ck_assert_int_eq(certify(NULL, false), 0);
    ck_assert_int_ge(users_deployers_refused_until(access_user_find(f.s, "ci")), 1001 * S);
    core.wall_ns = 2000 * S;
    ck_assert_int_eq(certify(grants_of("shop"), false), 0);
    ck_assert_int_lt(users_deployers_refused_until(access_user_find(f.s, "ci")), 2000 * S);
}

TEST(a_recreated_name_does_not_revive_its_certificates)
{
    Skep__UserRemoveRequest *remove = NEW(user_remove_request);

    remove->name = TEXT("ci");
    ck_assert_int_eq(certify(grants_of("shop"), false), 0);
    ck_assert_int_eq(role_of(1000, ACCESS_ADMIN), ACCESS_DEPLOYER);
    ck_assert_int_eq(certify(NULL, false), -ERR_EXISTS);
    ck_assert_int_eq(change(control_user_remove, remove), 0);
    core.wall_ns += S;
    ck_assert_int_eq(certify(NULL, false), 0);
    ck_assert_int_eq(role_of(1000, ACCESS_ADMIN), -ERR_UNAUTHENTICATED);
    ck_assert_int_eq(role_of(1001, ACCESS_ADMIN), ACCESS_ADMIN);
}

TEST(an_expired_user_has_no_rights_until_it_is_renewed)
{
    ck_assert_int_eq(certify(grants_of("shop"), false), 0);
    core.wall_ns += 101 * S;
    ck_assert_int_eq(role_of(1000, ACCESS_DEPLOYER), -ERR_UNAUTHENTICATED);
    ck_assert_int_eq(certify(grants_of("shop"), false), 0);
    ck_assert_int_eq(role_of(1000, ACCESS_DEPLOYER), -ERR_UNAUTHENTICATED);
    ck_assert_int_eq(role_of(1101, ACCESS_DEPLOYER), ACCESS_DEPLOYER);
}

TEST(a_rotation_ends_all_rights)
{
    Skep__ClusterUpdateRequest *update = NEW(cluster_update_request);

    ck_assert_int_eq(certify(grants_of("shop"), false), 0);
    update->rotate_root_ca = true;
    env.next_root_ca = NEW(root_ca);
    ck_assert_int_eq(change(control_cluster_update, update), 0);
    ck_assert_int_eq(role_of(1000, ACCESS_DEPLOYER), -ERR_UNAUTHENTICATED);
}

TEST(grants_are_checked_and_replaced)
{
    static const char *const bad_ports[] = {
        "", "0", "65536", "9-8", "80/icmp", "80:80", "-1", "8-"
    };
    Skep__UserUpdateRequest *update = NEW(user_update_request);

    update->name = TEXT("ci");
    ck_assert_int_eq(certify(grants_of("a,b"), false), -ERR_INVALID);
    ck_assert_int_eq(certify(grants_of("shop"), false), 0);
    ck_assert_int_eq(change(control_user_update, update), -ERR_INVALID);
    update->grants = grants_of("wiki");
    APPEND(update->grants, ports, TEXT("8000-8010/udp"));
    APPEND(update->grants, domains, TEXT("*.example.com"));
    ck_assert_int_eq(change(control_user_update, update), 0);
    ck_assert_str_eq(access_user_find(f.s, "ci")->deployer->stacks[0], "wiki");
    ck_assert_int_eq(role_of(1000, ACCESS_DEPLOYER), ACCESS_DEPLOYER);
    for (size_t i = 0; i < ARRAY_LEN(bad_ports); i++) {
        update->grants->ports[0] = TEXT(bad_ports[i]);
        ck_assert_int_eq(control_validate_grants(update->grants, &e), -ERR_INVALID);
    }
}

TEST(a_forwarded_user_is_nobody_to_a_leader_without_roles)
{
    struct caller c = { .local = true, .manager = true, .node_id = "node" };
    Skep__Caller *named = NEW(caller);

    named->user = TEXT("ci");
    ck_assert_int_eq(rights_take_user(&c, named, &e), 0);
    const Skep__Caller sent = rights_forwarded(&c, LEVEL_5);

    ck_assert(!sent.local && !sent.manager && sent.node_id[0] == '\0');
    ck_assert_str_eq(sent.user, "ci");
}

static const void *scoped_id(const char *user, int64_t issued_ns, Skep__Method method, uint8_t body)
{
    const ProtobufCBinaryData raw = { 1, &body };
    struct incoming in = { .has_request_id = true, .method = method, .raw = &raw };

    (void)snprintf(in.caller.user.name, sizeof(in.caller.user.name), "%s", user);
    in.caller.user.issued_ns = issued_ns;
    rights_scope_request_id(&in);
    arena_deinit(&in.arena);
    return arena_dup(&f.arena, in.request_id, sizeof(in.request_id));
}

TEST(a_request_id_repeats_only_the_same_request_of_the_same_credential)
{
    const void *id = scoped_id("ci", 1, METHOD(SERVICE_CREATE), 1);

    ck_assert_mem_eq(id, scoped_id("ci", 1, METHOD(SERVICE_CREATE), 1), 16);
    ck_assert_mem_ne(id, scoped_id("", 0, METHOD(SERVICE_CREATE), 1), 16);
    ck_assert_mem_ne(id, scoped_id("ann", 1, METHOD(SERVICE_CREATE), 1), 16);
    ck_assert_mem_ne(id, scoped_id("ci", 2, METHOD(SERVICE_CREATE), 1), 16);
    ck_assert_mem_ne(id, scoped_id("ci", 1, METHOD(SERVICE_UPDATE), 1), 16);
    ck_assert_mem_ne(id, scoped_id("ci", 1, METHOD(SERVICE_CREATE), 2), 16);
}

/* ---- reads ---- */

static bool mentions(const void *message, const char *text)
{
    uint8_t *data = arena_array(&f.arena, protobuf_c_message_get_packed_size(message) + 1, 1);

    return memmem(data, protobuf_c_message_pack(message, data), text, strlen(text)) != NULL;
}

static void expect_stacks(const void *answer)
{
    ck_assert(mentions(answer, "shop"));
    ck_assert_int_eq(mentions(answer, "wiki"), env.who != &deployer);
}

static const void *list(Skep__Kind kind)
{
    Skep__ObjectListRequest *req = NEW(object_list_request);
    ProtobufCMessage *answer = NULL;

    req->kind = kind;
    req->service_status = true;
    ck_assert_int_eq(control_object_list(&env, &req->base, NULL, &answer, &e), 0);
    return answer;
}

static int get(Skep__Kind kind, const char *prefix, const char *stack)
{
    Skep__ObjectGetRequest *req = NEW(object_get_request);
    ProtobufCMessage *answer = NULL;

    req->kind = kind;
    req->ref = arena_printf(&f.arena, "%s%s", prefix, stack);
    return control_object_get(&env, &req->base, NULL, &answer, &e);
}

static Skep__WatchResponse *watch(uint64_t since)
{
    Skep__WatchRequest *req = NEW(watch_request);
    Skep__WatchResponse *answer = NEW(watch_response);
    bool ready;

    req->since = since;
    ck_assert_int_eq(control_watch(&env, req, &ready, answer, &e), 0);
    return answer;
}

TEST(lists_watches_and_events_show_what_the_role_may_see)
{
    const struct access *const roles[] = { &admin, &viewer, &deployer };
    Skep__EventsRequest *req = NEW(events_request);
    Skep__EventsResponse events;
    bool ready;

    req->since = 1;
    ck_assert_int_eq(certify(grants_of("shop"), false), 0);
    for (size_t i = 0; i < ARRAY_LEN(roles); i++) {
        env.who = roles[i];
        expect_stacks(list(KIND(SERVICE)));
        expect_stacks(list(KIND(TASK)));
        expect_stacks(list(KIND(SECRET)));
        expect_stacks(list(KIND(REVISION)));
        expect_stacks(list(KIND(HISTORY)));
        expect_stacks(watch(1));
        control_events(&env, req, &ready, &events);
        expect_stacks(&events);
        ck_assert_int_eq(mentions(list(KIND(CLUSTER)), "SWMTKN"), env.who == &admin);
        ck_assert_int_eq(mentions(watch(1), "SWMTKN"), env.who == &admin);
        ck_assert_int_eq(access_shows(env.who, f.s, &NEW(audit_page)->base), env.who == &admin);
        ck_assert_int_eq(access_shows(env.who, f.s, &NEW(backup_repository)->base),
                         env.who == &admin);
    }
}

TEST(a_deployer_sees_the_timeline_of_its_stacks)
{
    static const char *const rows[][3] = {
        { "service", "shop", "shop" }, { "service", "gone", "shop" }, { "service", "gone", "wiki" },
        { "service", "wiki", "shop" }, { "node", "wiki", "" },        { "cluster", "", "" },
    };
    Skep__TimelineListResponse *all = NEW(timeline_list_response);
    struct access_call call = { .store = f.s, .who = &deployer, .arena = &f.arena };
    Skep__TimelineEntry *entry = NULL;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        entry = NEW(timeline_entry);
        entry->what = NEW(problem);
        entry->what->kind = TEXT(rows[i][0]);
        entry->what->id = TEXT(rows[i][1]);
        entry->stack = TEXT(rows[i][2]);
        APPEND(entry, services, TEXT("shop_wiki"));
        APPEND(all, entries, entry);
        ck_assert(!access_shows(&deployer, f.s, &entry->base));
    }
    entry->type = SKEP__TIMELINE_ENTRY__TYPE__TRAFFIC;
    for (size_t i = 0; i < ARRAY_LEN(stacks); i++) {
        APPEND(entry, counts, NEW(request_count));
        entry->counts[i]->stack = TEXT(stacks[i]);
    }
    const Skep__TimelineListResponse *seen = (const void *)access_answer_view(&call, &all->base);

    ck_assert_uint_eq(seen->n_entries, 3);
    ck_assert(!mentions(seen, "wiki"));
    call.who = &viewer;
    ck_assert_ptr_eq(access_answer_view(&call, &all->base), all);
}

TEST(only_an_admin_sees_more_of_a_login_than_its_registry)
{
    Skep__Cluster *cluster = NEW(cluster);
    Skep__RegistryLogin *login = NEW(registry_login);

    login->registry = TEXT("example.com");
    login->username = login->error = TEXT("private");
    APPEND(cluster, registry_logins, login);
    ck_assert(mentions(access_cluster_view(&deployer, &f.arena, cluster), "example.com"));
    ck_assert(!mentions(access_cluster_view(&deployer, &f.arena, cluster), "private"));
    ck_assert(!mentions(access_cluster_view(&viewer, &f.arena, cluster), "private"));
    ck_assert(mentions(access_cluster_view(&admin, &f.arena, cluster), "private"));
}

static int check(Skep__Method method, const void *request)
{
    return access_check(&(struct access_call){ f.s, env.who, method, request, &f.arena }, &e);
}

TEST(a_viewer_learns_that_what_if_is_refused)
{
    ck_assert_int_eq(access_check_role(&viewer, METHOD(PLAN), &e), -ERR_PERMISSION);
    ck_assert_ptr_nonnull(strstr(e.message, "'dry run' or 'node what-if'; ask an admin"));
}

TEST(objects_of_other_stacks_are_not_found)
{
    env.who = &deployer;
    for (size_t i = 0; i < ARRAY_LEN(stacks); i++) {
        int rc = i == 0 ? 0 : -ERR_NOT_FOUND;
        Skep__LogsOpenRequest *of_service = NEW(logs_open_request),
                              *of_task = NEW(logs_open_request);
        Skep__PlacementExplainRequest *why = NEW(placement_explain_request);
        Skep__FileVersionListRequest *versions = NEW(file_version_list_request);
        ProtobufCMessage *answer = NULL;

        ck_assert_int_eq(get(KIND(SERVICE), "shop_", stacks[i]), rc);
        ck_assert_int_eq(get(KIND(TASK), "", stacks[i]), rc);
        ck_assert_int_eq(get(KIND(HISTORY), "stack/", stacks[i]), rc);
        ck_assert_int_eq(get(KIND(HISTORY), "service/", stacks[i]), rc);
        APPEND(of_service, service_ids, TEXT(stacks[i]));
        APPEND(of_task, task_ids, TEXT(stacks[i]));
        ck_assert_int_eq(check(METHOD(LOGS_OPEN), of_service), rc);
        ck_assert_int_eq(check(METHOD(LOGS_OPEN), of_task), rc);
        APPEND(of_task, node_ids, TEXT("node"));
        ck_assert_int_eq(check(METHOD(LOGS_OPEN), of_task), -ERR_PERMISSION);
        why->service_id = versions->ref = TEXT(stacks[i]);
        versions->kind = KIND(SECRET);
        ck_assert_int_eq(check(METHOD(PLACEMENT_EXPLAIN), why), rc);
        ck_assert_int_eq(check(METHOD(ROUTE_TRAFFIC),
                               &(Skep__RouteTrafficRequest){ .service_id = why->service_id }),
                         rc);
        ck_assert_int_eq(control_file_version_list(&env, &versions->base, NULL, &answer, &e), rc);
    }
}

TEST(a_deployer_can_wait_for_the_tasks_of_a_removed_service)
{
    env.who = &deployer;
    ck_assert_int_eq(fixture_remove(&f, KIND(SERVICE), "shop"), 0);
    ck_assert_int_eq(get(KIND(TASK), "", "shop"), 0);
    ck_assert_int_eq(fixture_remove(&f, KIND(TASK), "shop"), 0);
    const Skep__WatchResponse *answer = watch(f.index - 1);

    ck_assert(answer->resync || answer->n_events > 0);
}

TEST(a_port_conflict_names_no_network_to_a_deployer)
{
    Skep__ProblemListResponse *problems = NEW(problem_list_response);
    Skep__Problem *conflict = NEW(problem);
    const struct access_call call = { .store = f.s, .who = &deployer, .arena = &f.arena };

    conflict->kind = TEXT("service");
    conflict->code = TEXT("port-conflict");
    conflict->id = TEXT("shop");
    conflict->detail = TEXT("network wiki");
    APPEND(problems, open, conflict);
    APPEND(problems, recent, conflict);
    const Skep__ProblemListResponse *view =
        (const void *)access_answer_view(&call, &problems->base);

    ck_assert_ptr_null(strstr(view->open[0]->detail, "wiki"));
    ck_assert_ptr_null(strstr(view->recent[0]->detail, "wiki"));
}

TEST(a_deployer_does_not_learn_what_grows_on_a_host)
{
    Skep__ProblemListResponse *problems = NEW(problem_list_response);
    const struct access_call call = { .store = f.s, .who = &deployer, .arena = &f.arena };

    APPEND(problems, upcoming, NEW(problem));
    problems->upcoming[0]->kind = TEXT("node");
    const Skep__ProblemListResponse *view =
        (const void *)access_answer_view(&call, &problems->base);

    ck_assert_uint_eq(view->n_upcoming, 0);
}

TEST_LOOP(a_deployer_gets_only_commands_that_it_may_run, 0, 4)
{
    static const char *const commands[] = { "ctl why web", "ctl service rollback web",
                                            "ctl network check", "ctl volume failover data" };
    Skep__ProblemListResponse *problems = NEW(problem_list_response);
    Skep__Problem *p = NEW(problem);
    const struct access_call call = { .store = f.s, .who = &deployer, .arena = &f.arena };

    p->kind = TEXT("service");
    p->id = TEXT("shop");
    p->command = p->detail = TEXT(commands[_i]);
    if (_i % 2 == 1) {
        p->remedy = NEW(remedy);
        p->remedy->method =
            _i == 1 ? SKEP__METHOD__METHOD_SERVICE_UPDATE : SKEP__METHOD__METHOD_VOLUME_FAILOVER;
    }
    APPEND(problems, open, p);
    const Skep__ProblemListResponse *view =
        (const void *)access_answer_view(&call, &problems->base);

    ck_assert_str_eq(view->open[0]->command, _i < 2 ? commands[_i] : "");
    ck_assert_ptr_nonnull(strstr(view->open[0]->detail, _i < 2 ? commands[_i] : "Ask an admin"));
}

TEST(problems_health_routes_and_lines_of_other_stacks_are_left_out)
{
    Skep__ProblemListResponse *problems = NEW(problem_list_response);
    Skep__ClusterHealthResponse *health = NEW(cluster_health_response);
    Skep__RouteListResponse *routes = NEW(route_list_response);
    Skep__LogsReadResponse *logs = NEW(logs_read_response);
    const ProtobufCMessage *const answers[] = { &problems->base, &health->base, &routes->base,
                                                &logs->base };

    APPEND(health, nodes, NEW(node_health));
    health->nodes[0]->unbounded_logs = 1;
    for (size_t i = 0; i < ARRAY_LEN(stacks); i++) {
        APPEND(problems, open, NEW(problem));
        APPEND(problems, recent, NEW(problem));
        APPEND(health->nodes[0], task_faults, NEW(task_fault));
        APPEND(routes, routes, NEW(route_status));
        APPEND(logs, messages, NEW(log_message));
        problems->open[i]->kind = TEXT("service");
        problems->recent[i]->kind = TEXT(i == 0 ? "registry" : "cluster");
        problems->open[i]->id = problems->recent[i]->detail = TEXT(stacks[i]);
        health->nodes[0]->task_faults[i]->task_id = TEXT(stacks[i]);
        routes->routes[i]->service_id = logs->messages[i]->service_id = TEXT(stacks[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(answers); i++) {
        struct access_call call = { .store = f.s, .arena = &f.arena };

        call.who = env.who = &deployer;
        expect_stacks(access_answer_view(&call, answers[i]));
        call.who = env.who = &viewer;
        expect_stacks(access_answer_view(&call, answers[i]));
    }
    struct access_call call = { .store = f.s, .arena = &f.arena, .who = &deployer };
    const Skep__ClusterHealthResponse *seen =
        (const void *)access_answer_view(&call, &health->base);

    ck_assert_uint_eq(seen->nodes[0]->unbounded_logs, 0);
}
