/* The cluster's registry logins: how they are stored and renewed, and which node has one when. The
 * agent's side is the real task table. */
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/task_table.h"
#include "common/model/registry_name.h"
#include "managerd/images/core/registry.h"
#include "managerd/model/registry_logins.h"
#include "managerd/requests/core/requests.h"
#include "managerd/store/levels.h"
#include "managerd/streams/core/proxied/image_lookup.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"

#define NODE "node000000000000000000000"
#define OTHER "other00000000000000000000"
#define TASK(n) "task" n "00000000000000000000"
#define STATE(name) SKEP__TASK_STATE__TASK_##name
#define S INT64_C(1000000000)
#define REGISTRY "r.example:5000"

static struct fixture f;
static struct core_env core;
static struct control_env env;
static struct dispatcher *d;
static struct task_table table;
static char session[ID_CHARS + 1];
static struct registry_refusals refusals;
static uint64_t token;
static struct err e;

static void on_event(void *ctx, const struct store_event *ev)
{
    (void)ctx;
    dispatcher_ops.on_event(d, ev);
    registry_note_refusal(&refusals, f.s, ev);
}

static void apply(void)
{
    ck_assert_msg(fixture_apply(&f, on_event, NULL) == 0, "%s", f.e.message);
}

static void add(const void *object)
{
    store_tx_create(f.tx, object);
    apply();
}

static struct dispatcher_call call_of(void *call)
{
    return (struct dispatcher_call){ .env = &core,
                                     .node_id = NODE,
                                     .address = "10.0.0.1",
                                     .arena = &f.arena,
                                     .call = call,
                                     .until_ms = core.now_ms + 10000 };
}

static void setup(void)
{
    fixture_init(&f, 7);
    core = (struct core_env){ .store = f.s, .now_ms = 1000, .wall_ns = 1000 * S, .prng = &f.prng };
    env = (struct control_env){ .core = &core, .arena = &f.arena };
    refusals.count = 0;
    d = dispatcher_new();
    core_load(&dispatcher_ops, d, &core);
    add(fixture_cluster(&f, "clusterclusterclusterclus"));
    store_tx_raise(f.tx, LEVEL_4);
    apply();
    add(fixture_node(&f, NODE, "w1"));
    add(fixture_node(&f, OTHER, "w2"));
    session[0] = '\0';
}

static void teardown(void)
{
    while (dispatcher_take_call(d) != NULL)
        ;
    dispatcher_free(d);
    task_table_deinit(&table);
    fixture_deinit(&f);
}

static int log_in(const char *registry, const char *auth, const char *helper)
{
    Skep__RegistryLoginRequest r = SKEP__REGISTRY_LOGIN_REQUEST__INIT;
    struct control_subject subject = { 0 };

    r.registry = fixture_str(&f, registry);
    r.auth = fixture_str(&f, auth);
    r.helper = fixture_str(&f, helper);
    r.renew_every = 3600 * S;
    int rc = control_registry_login(&env, &r.base, f.tx, &subject, &e);

    if (rc == 0)
        apply();
    return rc;
}

static int log_out(const char *registry)
{
    Skep__RegistryLogoutRequest r = SKEP__REGISTRY_LOGOUT_REQUEST__INIT;
    struct control_subject subject = { 0 };

    r.registry = fixture_str(&f, registry);
    int rc = control_registry_logout(&env, &r.base, f.tx, &subject, &e);

    if (rc == 0)
        apply();
    return rc;
}

static const Skep__RegistryLogin *stored(void)
{
    return registry_login_find(store_cluster(f.s), REGISTRY);
}

/* ---- names ---- */

static const struct {
    const char *image, *registry;
} images[] = {
    { "nginx:1.2", "docker.io" },
    { "team/app.x:1", "docker.io" },
    { "index.docker.io/team/app", "docker.io" },
    { "localhost/app", "localhost" },
    { "R.Example:5000/a/b@sha256:00", REGISTRY },
    { "Host/app", "host" },
    { "[::1]:5000/app", "[::1]:5000" },
    { "docker.io.example/app", "docker.io.example" },
    { "", "" },
};

FIXTURE(setup, teardown);

TEST_LOOP(an_image_belongs_to_the_registry_that_the_engine_contacts, 0, ARRAY_LEN(images))
{
    char registry[REGISTRY_NAME_BYTES_MAX];

    registry_name_of_image(images[_i].image, registry);
    ck_assert_str_eq(registry, images[_i].registry);
}

/* ---- storing ---- */

TEST(bad_logins_are_refused)
{
    static const char *const names[] = {
        "", "https://", "me:pw@host", "host:", "host:x", "a b", "["
    };
    static const char *const helpers[] = { "../../bin/sh", "/bin/sh", "a b", "a;b" };

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        ck_assert_int_eq(log_in(names[i], "YQ==", ""), -ERR_INVALID);
    for (size_t i = 0; i < ARRAY_LEN(helpers); i++)
        ck_assert_int_eq(log_in(REGISTRY, "", helpers[i]), -ERR_INVALID);
    ck_assert_int_eq(log_in(REGISTRY, "YQ==\r\nX: y", ""), -ERR_INVALID);
    ck_assert_int_eq(log_in(REGISTRY, "", ""), -ERR_INVALID);
    ck_assert_int_eq(log_in(REGISTRY, "YQ==", "ecr"), -ERR_INVALID);
    ck_assert_int_eq(log_out(REGISTRY), -ERR_NOT_FOUND);
    ck_assert_uint_eq(store_cluster(f.s)->n_registry_logins, 0);
}

TEST(logins_are_limited_in_number_and_size)
{
    const char *large = arena_printf(&f.arena, "%0*d", REGISTRY_AUTH_BYTES_MAX, 0);
    int count = 0;

    ck_assert_int_eq(log_in(REGISTRY, arena_printf(&f.arena, "%s0", large), ""), -ERR_TOO_BIG);
    while (log_in(arena_printf(&f.arena, "r%d", count), large, "") == 0)
        count++;
    ck_assert_int_eq(count, REGISTRY_AUTHS_BYTES_MAX / REGISTRY_AUTH_BYTES_MAX);
    for (count = 0; log_in(arena_printf(&f.arena, "r%d", count), "YQ==", "") == 0;)
        count++;
    ck_assert_int_eq(count, REGISTRY_LOGINS_MAX);
    ck_assert_int_eq(log_in("r0", "Yg==", ""), 0);
}

TEST(reads_have_no_credentials)
{
    ck_assert_int_eq(log_in("https://R.example:5000/v2/", "c2VjcmV0", ""), 0);
    const Skep__Cluster *shown = control_redacted(&env, &store_cluster(f.s)->base)->cluster;

    ck_assert_str_eq(shown->registry_logins[0]->registry, REGISTRY);
    ck_assert_str_eq(shown->registry_logins[0]->auth, "");
    ck_assert_str_eq(stored()->auth, "c2VjcmV0");
    ck_assert_uint_eq(level_needed(&store_cluster(f.s)->base), LEVEL_4);
}

TEST(a_lookup_sends_a_login_only_to_its_registry_and_from_a_manager)
{
    Skep__Node *node = fixture_node(&f, NODE, "m1");
    Skep__ExchangeRequest *r = NULL;

    ck_assert_int_eq(log_in(REGISTRY, "YQ==", ""), 0);
    node->role = SKEP__NODE_ROLE__ROLE_WORKER;
    ck_assert_int_eq(registry_lookup_request(&env, node, REGISTRY "/a", &r, &e), -ERR_PERMISSION);
    node->role = SKEP__NODE_ROLE__ROLE_MANAGER;
    ck_assert_int_eq(registry_lookup_request(&env, node, REGISTRY "/../x.example/a", &r, &e),
                     -ERR_INVALID);
    ck_assert_int_eq(registry_lookup_request(&env, node, "x.example/a", &r, &e), 0);
    ck_assert_uint_eq(r->n_headers, 0);
    ck_assert_int_eq(registry_lookup_request(&env, node, REGISTRY "/a:1", &r, &e), 0);
    ck_assert_str_eq(r->path, "/distribution/" REGISTRY "/a:1/json");
    ck_assert_str_eq(r->headers[0]->value, "YQ==");
}

/* ---- renewing ---- */

static void renew(int64_t created_at, const char *auth, const char *error)
{
    const struct registry_renewal r = { REGISTRY, created_at, "me", auth, error };

    registry_store_renewal(&env, &r, f.tx);
    if (store_tx_action_count(f.tx) > 0)
        apply();
}

static int64_t seconds_to_renewal(void)
{
    int64_t wait_ns = 0;

    ck_assert_ptr_nonnull(registry_next_renewal(&core, &refusals, &wait_ns));
    return MAX(wait_ns, (int64_t)0) / S;
}

TEST(a_failed_renewal_keeps_the_old_login)
{
    int64_t wait_ns = 0;

    ck_assert_int_eq(log_in(REGISTRY, "YQ==", ""), 0);
    ck_assert_ptr_null(registry_next_renewal(&core, &refusals, &wait_ns));
    ck_assert_int_eq(log_in(REGISTRY, "", "ecr"), 0);
    ck_assert_int_eq(seconds_to_renewal(), 0);
    renew(stored()->created_at, NULL, "no network");
    ck_assert_str_eq(stored()->auth, "YQ==");
    ck_assert_str_eq(stored()->error, "no network");
    ck_assert_int_eq(seconds_to_renewal(), REGISTRY_RETRY_SECONDS);
    renew(stored()->created_at, "Yg==", NULL);
    ck_assert_str_eq(stored()->auth, "Yg==");
    ck_assert_str_eq(stored()->error, "");
    core.wall_ns += 600 * S;
    ck_assert_int_eq(seconds_to_renewal(), 3000);
    core.wall_ns -= 900 * S; /* the next leader's clock is behind */
    ck_assert_int_eq(seconds_to_renewal(), 0);
    renew(stored()->created_at, arena_printf(&f.arena, "%0*d", REGISTRY_AUTH_BYTES_MAX + 1, 0),
          NULL);
    ck_assert_str_eq(stored()->auth, "Yg==");
    ck_assert_ptr_nonnull(strstr(stored()->error, "the limit is"));
}

TEST(a_late_renewal_does_not_undo_a_login_or_logout)
{
    ck_assert_int_eq(log_in(REGISTRY, "", "ecr"), 0);
    int64_t created_at = stored()->created_at;

    ck_assert_int_eq(log_in(REGISTRY, "YQ==", ""), 0);
    renew(created_at, "Yg==", NULL);
    ck_assert_str_eq(stored()->auth, "YQ==");
    ck_assert_int_eq(log_out(REGISTRY), 0);
    renew(created_at, "Yg==", NULL);
    ck_assert_ptr_null(stored());
}

/* ---- nodes ---- */

static void open_session(void)
{
    struct dispatcher_call c = call_of(NULL);
    Skep__SessionRequest req = SKEP__SESSION_REQUEST__INIT;
    Skep__SessionResponse answer;

    req.description = fixture_node(&f, NODE, "w1")->description;
    req.boot_id = (char *)"boot";
    ck_assert_msg(dispatcher_open(d, &c, &req, &answer, &e) == 0, "%s", e.message);
    memcpy(session, answer.session_id, sizeof(session));
    token = 0;
}

/* Lets the agent fetch what is new, and returns its assignment of the task. */
static const Skep__TaskAssignment *assignment(const char *task_id)
{
    struct dispatcher_call c = call_of(&token);
    Skep__AssignmentsRequest req = SKEP__ASSIGNMENTS_REQUEST__INIT;
    Skep__AssignmentsResponse answer;
    struct task_table_change *changes;
    size_t count;

    if (session[0] == '\0')
        open_session();
    while (dispatcher_take_call(d) != NULL)
        ;
    req.session_id = session;
    req.since = token;
    req.knows_as_before = true;
    if (dispatcher_assignments(d, &c, &req, &answer, &e) == 0) {
        token = answer.token;
        task_table_apply(&table, &answer, &f.arena, &changes, &count);
    }
    return task_table_find(&table, task_id)->assignment;
}

static void add_service(const char *id, const char *image, const char *own_auth)
{
    Skep__Service *s = fixture_service(&f, id, id, 1);

    s->spec->task->container->image = fixture_str(&f, image);
    s->spec->task->container->registry_auth = fixture_str(&f, own_auth);
    add(s);
}

static void add_task(const char *id, const char *service, Skep__TaskState state)
{
    Skep__Task *t = fixture_task(&f, id, service, 1);

    t->node_id = fixture_str(&f, NODE);
    t->status->state = state;
    add(t);
}

static void set_state(const char *id, Skep__TaskState state)
{
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.state = state;
    delta.task_id = fixture_str(&f, id);
    delta.status = &status;
    store_tx_task(f.tx, &delta);
    apply();
}

TEST(a_node_has_a_login_only_while_a_task_may_pull)
{
    ck_assert_int_eq(log_in(REGISTRY, "YQ==", ""), 0);
    add_service("web", REGISTRY "/web:1", "");
    add_service("db", "r.example/db:1", "");
    add_task(TASK("0"), "web", STATE(RUNNING));
    add_task(TASK("1"), "web", STATE(ASSIGNED));
    add_task(TASK("2"), "web", STATE(RUNNING));
    add_task(TASK("3"), "web", STATE(ASSIGNED));
    add_task(TASK("4"), "db", STATE(ASSIGNED));
    ck_assert_str_eq(assignment(TASK("0"))->registry_auth, "");
    ck_assert_str_eq(assignment(TASK("1"))->registry_auth, "YQ==");
    ck_assert_str_eq(assignment(TASK("2"))->registry_auth, "");
    ck_assert_str_eq(assignment(TASK("3"))->registry_auth, "YQ==");
    ck_assert_str_eq(assignment(TASK("4"))->registry_auth, "");
    set_state(TASK("1"), STATE(RUNNING));
    ck_assert_str_eq(assignment(TASK("1"))->registry_auth, "");
    set_state(TASK("3"), STATE(REJECTED));
    ck_assert_str_eq(assignment(TASK("3"))->registry_auth, "");
}

TEST(a_waiting_task_follows_login_and_logout)
{
    add_service("web", REGISTRY "/web:1", "");
    add_task(TASK("0"), "web", STATE(READY));
    ck_assert_str_eq(assignment(TASK("0"))->registry_auth, "");
    ck_assert_int_eq(log_in(REGISTRY, "YQ==", ""), 0);
    ck_assert_str_eq(assignment(TASK("0"))->registry_auth, "YQ==");
    ck_assert_int_eq(log_in(REGISTRY, "Yg==", ""), 0);
    ck_assert_str_eq(assignment(TASK("0"))->registry_auth, "Yg==");
    ck_assert_int_eq(log_out(REGISTRY), 0);
    ck_assert_str_eq(assignment(TASK("0"))->registry_auth, "");
}

TEST(the_credentials_of_a_service_come_first)
{
    ck_assert_int_eq(log_in(REGISTRY, "YQ==", ""), 0);
    add_service("web", REGISTRY "/web:1", "b3du");
    add_task(TASK("0"), "web", STATE(ASSIGNED));
    ck_assert_str_eq(assignment(TASK("0"))->registry_auth, "b3du");
    ck_assert_str_eq(assignment(TASK("0"))->fallback_registry_auth, "YQ==");
    set_state(TASK("0"), STATE(RUNNING));
    ck_assert_str_eq(assignment(TASK("0"))->fallback_registry_auth, "");
}

static void add_refused_task(const char *id, const char *service)
{
    Skep__Task *t = fixture_task(&f, id, service, 1);

    t->status->login_refused = true;
    add(t);
}

TEST(a_refused_login_is_renewed_once_a_minute_at_most)
{
    store_tx_raise(f.tx, LEVEL_5);
    apply();
    ck_assert_int_eq(log_in(REGISTRY, "", "gcr"), 0);
    renew(stored()->created_at, "YQ==", NULL);
    add_service("web", REGISTRY "/web:1", "");
    add_service("db", "r.example/db:1", "");
    add_refused_task(TASK("0"), "db");
    ck_assert_int_eq(seconds_to_renewal(), 3600);
    add_refused_task(TASK("1"), "web");
    ck_assert_int_eq(seconds_to_renewal(), REGISTRY_RETRY_SECONDS);
    core.wall_ns += REGISTRY_RETRY_SECONDS * S;
    ck_assert_int_eq(seconds_to_renewal(), 0);
    renew(stored()->created_at, "Yg==", NULL);
    ck_assert_int_eq(seconds_to_renewal(), 3600);
}
