/* managerd/tasks/core/scheduler/early.c: tasks get their nodes with the transaction that creates
 * them. */
#include <stdio.h>
#include <string.h>

#include "test/lib/scheduler_rig.h"
#include "test/lib/unit.h"

#define S(x) SKEP__TASK_STATE__TASK_##x
enum { TASKS_MAX = 64 };

/* Adds the creation of tasks to the rig's transaction. */
static void create_tasks(const char *service_id, int first, int count)
{
    char id[40];

    for (int i = first; i < first + count; i++) {
        (void)snprintf(id, sizeof(id), "%s-%d", service_id, i);
        store_tx_create(rig.f.tx, &fixture_task(&rig.f, id, service_id, (uint64_t)i)->base);
    }
}

static bool place(void)
{
    struct core_env env = {
        .store = rig.f.s, .now_ms = rig.now_ms, .wall_ns = rig.f.wall_ns, .prng = &rig.f.prng
    };

    return scheduler_place(scheduler, &env, rig.f.tx);
}

static void reserve(Skep__Service *s, int64_t gigabytes)
{
    s->spec->task->resources->reservations->memory_bytes = gigabytes << 30;
}

/* Two services on nodes that are loaded unevenly. */
static void add_world(int seed)
{
    Skep__Service *web = service("web");

    prng_init(&rig.f.prng, (uint64_t)seed);
    add_nodes(1 + (int)prng_below(&rig.f.prng, 40));
    reserve(web, (int64_t)prng_below(&rig.f.prng, 5));
    core_rig_add(&rig, web);
    core_rig_add(&rig, service("db"));
    add_tasks("db", 1, (int)prng_below(&rig.f.prng, 20));
    add_tasks("web", 1, (int)prng_below(&rig.f.prng, 10));
    core_rig_run(&rig);
}

FIXTURE(scheduler_rig_setup, scheduler_rig_teardown);

/* That it comes to the same as afterwards also shows that placing leaves no trace: it is done
 * twice. */
TEST_LOOP(they_go_where_they_would_go_afterwards, 0, 60)
{
    char nodes[TASKS_MAX][ID_CHARS + 1] = { 0 };
    int web = 1 + _i % 30, db = _i % 4;

    add_world(_i);
    for (int round = 0; round < 2; round++) {
        store_tx_clear(rig.f.tx);
        create_tasks("web", 100, web);
        create_tasks("db", 100, db);
        bool placed = place();
        ck_assert(placed || db == 0); /* for these there is room everywhere */
    }
    for (int i = 0; i < web + db; i++)
        (void)snprintf(nodes[i], sizeof(nodes[i]), "%s",
                       store_tx_created_task(rig.f.tx, (size_t)i)->node_id);
    store_tx_clear(rig.f.tx);
    create_tasks("web", 100, web);
    create_tasks("db", 100, db);
    core_rig_apply(&rig);
    core_rig_run(&rig);
    for (int i = 0; i < web + db; i++) {
        char id[40];

        (void)snprintf(id, sizeof(id), "%s-%d", i < web ? "web" : "db",
                       i < web ? 100 + i : 100 + i - web);
        if (nodes[i][0] != '\0')
            ck_assert_str_eq(node_of(id), nodes[i]);
    }
}

TEST(who_finds_no_room_waits_and_says_why)
{
    Skep__Service *web = service("web");

    add_nodes(2);
    reserve(web, 10);
    core_rig_add(&rig, web);
    core_rig_run(&rig);
    create_tasks("web", 1, 3);
    ck_assert(place());
    core_rig_apply(&rig);
    ck_assert_str_eq(node_of("web-1"), "n1");
    ck_assert_str_eq(node_of("web-2"), "n2");
    ck_assert_int_eq(store_task(rig.f.s, "web-1")->status->state, S(ASSIGNED));
    ck_assert_str_eq(store_task(rig.f.s, "web-1")->status->message,
                     "scheduler assigned task to node");
    ck_assert_int_eq(store_task(rig.f.s, "web-3")->status->state, S(PENDING));
    core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-3"), "");
    ck_assert_str_ne(error_of("web-3"), "");
    /* What was placed early is booked, and freed, like everything else. */
    core_rig_delta(&rig, "web-1", S(SHUTDOWN), S(SHUTDOWN));
    rig.now_ms += SCHEDULER_RETRY_MS;
    core_rig_run(&rig);
    ck_assert_str_eq(node_of("web-3"), "n1");
}

TEST(a_transaction_that_does_more_is_left_alone)
{
    add_nodes(1);
    core_rig_add(&rig, service("web"));
    add_tasks("web", 1, 1);
    core_rig_run(&rig);
    create_tasks("web", 2, 1);
    store_tx_remove(rig.f.tx, SKEP__KIND__KIND_TASK, "web-1", 0);
    ck_assert(!place());
    ck_assert_str_eq(store_tx_created_task(rig.f.tx, 0)->node_id, "");
    store_tx_clear(rig.f.tx);
    ck_assert(!place()); /* nothing to do */
}

/* Tasks on a node that are to stay. */
static int active_on(const char *node)
{
    struct store_iter it;
    int count = 0;

    for (const Skep__Task *t = store_node_tasks(rig.f.s, node, &it); t != NULL;
         t = store_iter_next(&it))
        count += t->status->state == S(ASSIGNED);
    return count;
}

/* A node came back, and `service update --force` is to give it its share. The new tasks get their
 * nodes early for an odd _i, else afterwards. */
TEST_LOOP(an_update_that_starts_first_leaves_a_balance, 0, 20)
{
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;
    int count = 3 + _i / 2;

    add_nodes(2);
    core_rig_add(&rig, service("web"));
    add_tasks("web", 1, count);
    core_rig_run(&rig);
    core_rig_add(&rig, fixture_node(&rig.f, "n3", "n3"));
    Skep__Service *web = fixture_edit(&rig.f, SKEP__KIND__KIND_SERVICE, "web");
    web->spec->task->force_update = 1;
    status.state = SKEP__UPDATE_STATUS__STATE__UPDATING;
    web->update_status = &status;
    core_rig_update(&rig, web);
    core_rig_run(&rig);
    for (int slot = 1; slot <= count; slot++) {
        char new[40], old[40];

        (void)snprintf(new, sizeof(new), "new-%d", slot);
        store_tx_clear(rig.f.tx);
        store_tx_create(rig.f.tx, &fixture_task(&rig.f, new, "web", (uint64_t)slot)->base);
        ck_assert(_i % 2 == 0 || place());
        core_rig_apply(&rig);
        core_rig_run(&rig);
        (void)snprintf(old, sizeof(old), "web-%d", slot);
        core_rig_delta(&rig, old, S(SHUTDOWN), S(SHUTDOWN));
    }
    for (int i = 0; i < 3; i++) {
        static const char *const nodes[] = { "n1", "n2", "n3" };

        ck_assert_int_ge(active_on(nodes[i]), count / 3);
        ck_assert_int_le(active_on(nodes[i]), (count + 2) / 3);
    }
}

TEST(who_waits_already_is_first)
{
    add_nodes(1);
    core_rig_add(&rig, service("web"));
    add_tasks("web", 1, 1); /* the scheduler has not run since */
    create_tasks("web", 2, 1);
    ck_assert(!place());
    store_tx_clear(rig.f.tx);
    core_rig_run(&rig);
    create_tasks("web", 2, 1);
    ck_assert(place());
}
