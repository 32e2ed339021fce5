/* Secrets and configs on their way to agents: managerd/tasks/core/dispatcher/files.c. The agent's
 * side is the real table. What a node has is used by a task of it that is not over. */
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/task_table.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "test/lib/fixture.h"
#include "test/lib/unit.h"
#include "test/lib/spec_text.h"
#include "managerd/store/volume_index.h"
#include "common/model/level.h"
#include "common/message.h"

#define NODE "node000000000000000000000"
#define OTHER "other00000000000000000000"

enum { LARGE = 900 << 10 };

static struct fixture f;
static struct dispatcher *d;
static struct core_env core;
static struct task_table table;
static struct arena arena;
static char session[ID_CHARS + 1];
static uint64_t token;
static bool old_agent; /* it wants every service described with every task */

static void on_event(void *ctx, const struct store_event *ev)
{
    (void)ctx;
    dispatcher_ops.on_event(d, ev);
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
                                     .arena = &arena,
                                     .call = call,
                                     .until_ms = core.now_ms + 10000 };
}

static void open_session(void)
{
    struct dispatcher_call c = call_of(NULL);
    Skep__SessionRequest req = SKEP__SESSION_REQUEST__INIT;
    Skep__SessionResponse answer;
    struct err e = { 0 };

    req.description = fixture_node(&f, NODE, "w1")->description;
    req.boot_id = (char *)"boot";
    ck_assert_msg(dispatcher_open(d, &c, &req, &answer, &e) == 0, "%s", e.message);
    memcpy(session, answer.session_id, sizeof(session));
    token = 0;
}

static void setup(void)
{
    fixture_init(&f, 7);
    core = (struct core_env){ .store = f.s, .now_ms = 1000, .prng = &f.prng };
    d = dispatcher_new();
    core_load(&dispatcher_ops, d, &core);
    add(fixture_node(&f, NODE, "w1"));
    add(fixture_node(&f, OTHER, "w2"));
    open_session();
}

static void teardown(void)
{
    while (dispatcher_take_call(d) != NULL)
        ;
    dispatcher_free(d);
    while (table.count > 0)
        task_table_remove(&table, table.entries[0]);
    task_table_deinit(&table);
    fixture_deinit(&f);
    arena_deinit(&arena);
}

/* Asks until nothing new is there, and waits then; returns how many answers came, and the last one.
 */
static int ask(Skep__AssignmentsResponse *ret)
{
    struct dispatcher_call c = call_of(&token);
    Skep__AssignmentsRequest req = SKEP__ASSIGNMENTS_REQUEST__INIT;
    struct task_table_change *changes;
    struct err e = { 0 };
    size_t change_count;
    int answers = 0;

    while (dispatcher_take_call(d) != NULL)
        ;
    for (;;) {
        Skep__AssignmentsResponse answer;

        req.session_id = session;
        req.since = token;
        req.knows_as_before = !old_agent;
        if (dispatcher_assignments(d, &c, &req, &answer, &e) != 0)
            break;
        ck_assert_uint_lt(skep__assignments_response__get_packed_size(&answer), 4 << 20);
        token = answer.token;
        task_table_apply(&table, &answer, &arena, &changes, &change_count);
        *ret = answer;
        answers++;
    }
    return answers;
}

static void add_secret(const char *id, const char *data, size_t size)
{
    Skep__Secret *s = fixture_secret(&f, id, id);

    s->spec->data = (ProtobufCBinaryData){ size, (uint8_t *)(uintptr_t)data };
    add(s);
}

/* A service whose tasks use the secrets, given by id. */
static void add_service(const char *id, const char *const secrets[], size_t count)
{
    Skep__Service *s = fixture_service(&f, id, id, 1);
    Skep__ContainerSpec *c = s->spec->task->container;

    c->secrets = arena_array(&f.arena, count, sizeof(*c->secrets));
    for (c->n_secrets = 0; c->n_secrets < count; c->n_secrets++) {
        Skep__SecretReference *r = ARENA_NEW(&f.arena, Skep__SecretReference);

        skep__secret_reference__init(r);
        r->secret_id = r->secret_name = fixture_str(&f, secrets[c->n_secrets]);
        c->secrets[c->n_secrets] = r;
    }
    add(s);
}

static void add_task(const char *id, const char *service, const char *node)
{
    Skep__Task *t = fixture_task(&f, id, service, 1);

    t->node_id = fixture_str(&f, node);
    t->status->state = SKEP__TASK_STATE__TASK_ASSIGNED;
    add(t);
}

static void end_task(const char *id)
{
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.state = SKEP__TASK_STATE__TASK_COMPLETE;
    delta.task_id = (char *)(uintptr_t)id;
    delta.status = &status;
    store_tx_task(f.tx, &delta);
    apply();
}

#define TASK(n) "task" n "00000000000000000000"

FIXTURE(setup, teardown);

TEST(comes_with_the_first_task_and_goes_with_the_last)
{
    Skep__AssignmentsResponse answer;
    struct dispatcher_due due;

    add_secret("key", "abc", 3);
    add_service("web", (const char *const[]){ "key" }, 1);
    add_task(TASK("0"), "web", OTHER);
    (void)ask(&answer);
    ck_assert_ptr_null(task_table_secret(&table, "key")); /* not this node's business */

    add_task(TASK("1"), "web", NODE);
    ck_assert_int_eq(ask(&answer), 1);
    ck_assert_uint_eq(answer.n_secrets, 1);
    ck_assert_uint_eq(answer.n_tasks, 1);
    ck_assert_int_eq(memcmp(task_table_secret(&table, "key")->spec->data.data, "abc", 3), 0);

    add_task(TASK("2"), "web", NODE);
    ck_assert_int_eq(ask(&answer), 1);
    ck_assert_uint_eq(answer.n_secrets, 0); /* the agent has it */

    end_task(TASK("1"));
    (void)ask(&answer);
    ck_assert_ptr_nonnull(task_table_secret(&table, "key"));
    end_task(TASK("2")); /* the agent waits: it is told at once */
    ck_assert(dispatcher_next_call(d, &core, &arena, &due));
    ck_assert_uint_eq(due.assignments.n_removed_secrets, 1);
    ck_assert_str_eq(due.assignments.removed_secrets[0], "key");
}

/* Tasks of a service have the same in common, which is said once; not to agents of before. */
TEST_LOOP(a_service_is_described_once, 0, 2)
{
    Skep__AssignmentsResponse answer;
    size_t described = 0;

    old_agent = _i == 1;
    add_service("web", NULL, 0);
    add_service("job", NULL, 0);
    add_task(TASK("1"), "web", NODE);
    add_task(TASK("2"), "web", NODE);
    add_task(TASK("3"), "job", NODE);
    ck_assert_int_eq(ask(&answer), 1);
    for (size_t i = 0; i < answer.n_tasks; i++)
        described += answer.tasks[i]->spec != NULL;
    ck_assert_uint_eq(described, old_agent ? 3 : 2);
    for (size_t i = 0; i < table.count; i++) {
        const Skep__TaskAssignment *a = table.entries[i]->assignment;

        ck_assert_str_eq(a->service_name, i < 2 ? "web" : "job");
        ck_assert_str_eq(a->spec->annotations->name, a->service_name);
    }
    old_agent = false;
}

/* An agent that was restarted knows nothing and gets all of it; what is over needs none. */
TEST(new_session_begins_anew)
{
    Skep__AssignmentsResponse answer;

    add_secret("key", "abc", 3);
    add_secret("old", "abc", 3);
    add_service("web", (const char *const[]){ "key" }, 1);
    add_service("job", (const char *const[]){ "old" }, 1);
    add_task(TASK("1"), "web", NODE);
    add_task(TASK("2"), "job", NODE);
    (void)ask(&answer);
    ck_assert_ptr_nonnull(task_table_secret(&table, "old"));
    end_task(TASK("2"));
    open_session();
    (void)ask(&answer);
    ck_assert_ptr_nonnull(task_table_secret(&table, "key"));
    ck_assert_ptr_null(task_table_secret(&table, "old"));
}

/* One task may use more than a message holds: it is told of when all is there. */
TEST(large_ones_come_in_several_answers)
{
    static const char *const ids[] = { "a", "b", "c", "d", "e", "f", "g" };
    Skep__AssignmentsResponse answer;
    char *data = arena_alloc(&f.arena, LARGE);

    for (size_t i = 0; i < ARRAY_LEN(ids); i++)
        add_secret(ids[i], data, LARGE);
    add_service("web", ids, ARRAY_LEN(ids));
    add_task(TASK("1"), "web", NODE);
    for (int session_count = 0; session_count < 2; session_count++) {
        ck_assert_int_eq(ask(&answer), 3);
        ck_assert_uint_eq(answer.n_tasks, 1);
        ck_assert(!answer.more);
        ck_assert_uint_eq(table.secret_count, ARRAY_LEN(ids));
        ck_assert_uint_eq(table.count, 1);
        open_session();
    }
}

/* The second case is a task that a failover has left on the mirror's former host. */
TEST_LOOP(a_task_is_told_the_mirror_of_its_volume, 0, 2)
{
    Skep__Service *service = fixture_service(&f, "db", "db", 1);
    Skep__Mirror *m = MESSAGE_NEW(&f.arena, mirror);
    Skep__Volume *v = MESSAGE_NEW(&f.arena, volume);
    Skep__AssignmentsResponse answer;

    store_tx_raise(f.tx, LEVEL_6);
    add(fixture_cluster(&f, "cluster"));
    spec_set_all(&service->spec->task->container->base, &f.arena,
                 "mounts[0].type=VOLUME mounts[0].source=data");
    spec_set_all(&m->base, &f.arena, "id=m spec.annotations.name=db");
    spec_set_all(&v->base, &f.arena,
                 arena_printf(&f.arena,
                              "id=%s spec.annotations.name=data mirror_id=m holder.node_id=%s",
                              volume_new_id("data", &f.prng).s, _i == 0 ? NODE : OTHER));
    add(service);
    add(m);
    add(v);
    add_task(TASK("1"), "db", NODE);
    ck_assert_int_eq(ask(&answer), 1);
    ck_assert_uint_eq(answer.tasks[0]->n_volumes, 1);
    ck_assert_str_eq(answer.tasks[0]->volumes[0]->mirror_id, "m");
    ck_assert_ptr_null(answer.tasks[0]->volumes[0]->mark);
}

TEST_LOOP(a_task_is_told_that_another_service_wants_synchronous_writes, 0, 2)
{
    Skep__Service *services[] = { fixture_service(&f, "db", "db", 1),
                                  fixture_service(&f, "web", "web", 1) };
    Skep__Volume *v = MESSAGE_NEW(&f.arena, volume);
    Skep__Mirror *m = MESSAGE_NEW(&f.arena, mirror);
    Skep__AssignmentsResponse answer;

    store_tx_raise(f.tx, LEVEL_7);
    add(fixture_cluster(&f, "cluster"));
    for (size_t i = 0; i < ARRAY_LEN(services); i++) {
        Skep__ContainerSpec *c = services[i]->spec->task->container;

        spec_set_all(&c->base, &f.arena, "mounts[0].type=VOLUME mounts[0].source=data");
        c->mounts[0]->volume_sync = i == 1 && _i == 1;
        add(services[i]);
    }
    spec_set_all(&m->base, &f.arena, "id=m spec.annotations.name=db");
    spec_set_all(&v->base, &f.arena,
                 arena_printf(&f.arena,
                              "id=%s spec.annotations.name=data mirror_id=m holder.node_id=%s "
                              "claims[0].service=web claims[0].slot=1",
                              volume_new_id("data", &f.prng).s, NODE));
    add(m);
    add(v);
    add_task(TASK("1"), "db", NODE);
    ck_assert_int_eq(ask(&answer), 1);
    ck_assert_int_eq(answer.tasks[0]->volumes[0]->sync, _i);
}

TEST_LOOP(a_guess_about_the_image_keeps_no_mount_off_the_mirror, 0, 3)
{
    const char *const mounts[] = { "mounts[0].type=TMPFS", "mounts[0].type=VOLUME",
                                   "mounts[0].type=VOLUME mounts[0].source=data" };
    Skep__Service *service = fixture_service(&f, "db", "db", 1);
    Skep__Mirror *m = MESSAGE_NEW(&f.arena, mirror);
    Skep__AssignmentsResponse answer;

    store_tx_raise(f.tx, LEVEL_6);
    add(fixture_cluster(&f, "cluster"));
    spec_set_all(&service->spec->base, &f.arena, SPEC_OF_PROJECT "mirror.size_bytes=1");
    spec_set_all(&service->spec->task->container->base, &f.arena, mounts[_i]);
    spec_set_all(&m->base, &f.arena,
                 "id=m spec.annotations.name=db formatted=true active_node_id=" NODE);
    service->likely_stateless = true;
    add(service);
    add(m);
    add_task(TASK("1"), "db", NODE);
    Skep__Task *t = fixture_edit(&f, SKEP__KIND__KIND_TASK, TASK("1"));

    t->keeps_volumes = true;
    store_tx_update(f.tx, &t->base, 0, 0);
    apply();
    ck_assert_int_eq(ask(&answer), 1);
    ck_assert_uint_eq(answer.tasks[0]->n_volumes, _i > 0);
    ck_assert(_i == 0 || strcmp(answer.tasks[0]->volumes[0]->mirror_id, "m") == 0);
}
