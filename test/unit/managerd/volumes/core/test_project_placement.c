/* A Compose project is placed as a whole, by the scheduler, drains and the mover together. */
#include "common/model/compose_rules.h"
#include "common/model/task.h"
#include "managerd/health/core/problems/problems.h"
#include "test/lib/disks_rig.h"

#define ON " task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value="
#define ANONYMOUS " task.container.mounts[0].type=VOLUME task.container.mounts[0].target=/data"

static const char *const members[] = { "etcd1", "etcd2", "etcd3" };

/* Creates a service of the project without waiting, as `compose up` does. */
static void add(const char *name, const char *image, const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *text = arena_printf(
        &a,
        "annotations.labels[0].key=" PROJECT_LABEL " annotations.labels[0].value=app "
        "annotations.labels[1].key=" PROJECT_LABEL_SERVICE " annotations.labels[1].value=%s "
        "task.container.image=%s:1 %s",
        name, image, assignments);

    ck_assert_msg(world_service_create(w, spec_service(&a, name, text)) == 0, "%s", w->e.message);
}

static void add_members(bool with_volumes)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 0; i < ARRAY_LEN(members); i++)
        add(members[i], "etcd", with_volumes ? arena_printf(&a, DATA "%s", members[i]) : "");
}

/* Returns the node on which the service runs, or "". */
static const char *host(const char *name)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, name)->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (task_is_live(t) && task_serves(t))
            return nodes[t->node_id[1] - '0'];
    }
    return "";
}

static size_t count_hosts(const char *const *names, size_t count)
{
    size_t hosts = 0;

    for (size_t n = 0; n < DISKS_HOSTS; n++) {
        bool used = false;

        for (size_t i = 0; i < count; i++)
            used |= strcmp(host(names[i]), nodes[n]) == 0;
        hosts += used;
    }
    return hosts;
}

static void run_with_majority(uint64_t ms)
{
    for (uint64_t at = 0; at < ms; at += WORLD_TICK_MS) {
        size_t running = 0;

        run_ms(WORLD_TICK_MS);
        for (size_t i = 0; i < ARRAY_LEN(members); i++)
            running += host(members[i])[0] != '\0';
        ck_assert_uint_ge(running, 2);
    }
}

/* Leaves three hosts, of which n0 is busy with other work. */
static void setup_three(void)
{
    setup();
    create("filler", "replicated.replicas=4" ON "n0");
    world_node_availability(w, "n3", PAUSE);
    run_ms(30 * 1000);
}

/* Drains the host of etcd1, and returns it. */
static const char *crowd(void)
{
    add_members(true);
    run_ms(10 * 1000);
    const char *first = host("etcd1");

    world_node_availability(w, first, DRAIN);
    run_with_majority(20 * 1000);
    ck_assert_uint_eq(count_hosts(members, 3), 2);
    return first;
}

static bool has_problem(const char *code)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = w->store,
                                         .now_ns = w->wall_ns,
                                         .health = &health };
    struct problems p = { 0 };
    bool found = false;

    problems_check(&p, &facts);
    for (size_t i = 0; i < p.list->n_open; i++)
        found |= strcmp(p.list->open[i]->code, code) == 0;
    problems_deinit(&p);
    return found;
}

FIXTURE(setup_three, teardown);

TEST_LOOP(siblings_go_to_different_hosts_beside_other_load, 0, 2)
{
    add_members(_i == 1);
    run_ms(5000);
    ck_assert_uint_eq(count_hosts(members, 3), 3);
}

static const struct {
    const char *names[2], *settings;
    size_t hosts;
} alike[] = {
    { { "cache", "queue" }, "", 1 },
    { { "app", "s3" }, "", 1 },
    { { "app", "worker" }, "task.container.env[0]=APP_ROLE=worker", 1 },
    { { "db", "db-test" }, "task.container.env[0]=HOST=db-test", 1 },
    { { "db", "db-read" }, "task.container.env[0]=UPSTREAM_HOST=db", 2 },
    { { "pg-main", "pg-copy" }, "task.container.env[0]=FROM=pg://me@pg-main:5432/shop", 2 },
    { { "db", "stats" }, "task.container.env[0]=PGDATA=/var/db/data", 1 },
    { { "redis", "queue" }, "task.container.env[0]=URL=redis://elsewhere:6379", 1 },
    { { "web", "worker" }, "task.container.env[0]=API_URL=http://web:8000", 1 },
    { { "web", "worker" }, "task.container.env[0]=API_URL=https://me@web/api", 1 },
    { { "web", "beat" }, "task.container.env[0]=API=web:8000 task.container.args[0]=beat", 1 },
    { { "web", "beat" }, "task.container.env[0]=API=web:8000 task.container.command[0]=beat", 1 },
    { { "db", "db2" }, "", 2 },
    { { "db", "db-replica" }, "", 2 },
    { { "a", "b" }, "", 2 },
    { { "east", "west" }, "task.container.env[0]=ZOO_SERVERS=east:2888,west:2888", 2 },
    { { "mongo-a", "mongo-b" }, "", 2 },
    { { "east", "west" }, "task.container.args[0]=--replicaof task.container.args[1]=east", 2 },
};

TEST_LOOP(one_image_is_spread_only_for_members, 0, ARRAY_LEN(alike))
{
    CLEANUP_ARENA struct arena a = { 0 };

    add(alike[_i].names[0], "redis", DATA "first");
    add(alike[_i].names[1], "redis", arena_printf(&a, DATA "second %s", alike[_i].settings));
    run_ms(5000);
    ck_assert_uint_eq(count_hosts(alike[_i].names, 2), alike[_i].hosts);
}

/* The first only has a user of the service's name, and the second writes dumps. */
TEST_LOOP(a_name_in_a_variable_alone_makes_no_copy, 0, 2)
{
    static const char *const names[] = { "postgres", "other" };
    static const char *const other[] = {
        DATA "second task.container.env[0]=USER=postgres",
        DATA "second task.container.mounts[0].target=/dumps task.container.env[0]=HOST=postgres",
    };

    add(names[0], "postgres", DATA "first task.container.env[0]=USER=me");
    add(names[1], "postgres", other[_i]);
    run_ms(5000);
    ck_assert_uint_eq(count_hosts(names, 2), 1);
}

TEST(each_role_of_one_image_is_spread)
{
    static const char *const servers[] = { "pg1", "pg2", "pg3" };

    for (size_t i = 0; i < 3; i++) {
        add(members[i], "patroni", "");
        add(servers[i], "patroni", "");
        run_ms(3000);
    }
    ck_assert_uint_eq(count_hosts(members, 3), 3);
    ck_assert_uint_eq(count_hosts(servers, 3), 3);
}

TEST(other_data_stays_together_also_in_a_drain)
{
    static const char *const data[] = { "db", "web", "worker", "queue" };

    add_members(true);
    add("db", "db", DATA "rows");
    add("web", "app", DATA "uploads");
    add("worker", "app", DATA "uploads");
    add("queue", "queue", DATA "messages");
    run_ms(10 * 1000);
    ck_assert_uint_eq(count_hosts(data, 4), 1);
    const char *first = host("db");

    world_node_availability(w, first, DRAIN);
    run_with_majority(40 * 1000);
    ck_assert_uint_eq(count_hosts(data, 4), 1);
    for (size_t i = 0; i < ARRAY_LEN(data); i++)
        ck_assert(host(data[i])[0] != '\0' && strcmp(host(data[i]), first) != 0);
}

TEST(data_follows_a_tie_that_is_created_a_moment_later)
{
    add("db", "db", "");
    add("cache", "cache", "volume_policy=VOLUME_POLICY_FRESH" ANONYMOUS);
    run_ms(200);
    add("web", "web",
        "annotations.labels[2].key=" BINDS_LABEL_NODE " annotations.labels[2].value=n0" ON "n0");
    run_ms(5000);
    ck_assert_str_eq(host("db"), "n0");
    ck_assert_str_ne(host("cache"), "n0");
}

TEST(known_data_draws_more_than_services_that_may_have_none)
{
    add("web", "web",
        "annotations.labels[2].key=" BINDS_LABEL_NODE " annotations.labels[2].value=n0" ON "n0");
    add("proxy", "proxy", ON "n1");
    add("mailer", "mailer", ON "n1");
    add("db", "db", DATA "rows");
    run_ms(5000);
    ck_assert_str_eq(host("db"), "n0");
}

TEST(constraints_come_first)
{
    add("etcd1", "etcd", ON "n1");
    add("etcd2", "etcd", ON "n1");
    run_ms(5000);
    ck_assert_str_eq(host("etcd2"), "n1");
}

/* Without a pause, each host is drained before the members were separated again. */
TEST_LOOP(members_keep_their_majority_while_each_host_is_drained, 0, 2)
{
    add_members(true);
    run_ms(10 * 1000);
    for (size_t i = 0; i < 3; i++) {
        world_node_availability(w, nodes[i], DRAIN);
        run_with_majority(40 * 1000);
        for (size_t k = 0; k < 3; k++)
            ck_assert_str_ne(host(members[k]), nodes[i]);
        world_node_availability(w, nodes[i], ACTIVE);
        if (_i == 1)
            disks_change_leader(d);
        run_with_majority(_i == 1 ? 40 * 1000 : 0);
    }
    run_with_majority(40 * 1000);
    ck_assert_uint_eq(count_hosts(members, 3), 3);
    for (size_t k = 0; k < 3; k++)
        ck_assert(!volume(members[k])->displaced);
}

TEST_LOOP(two_members_of_one_host_move_one_after_the_other, 0, 2)
{
    world_node_availability(w, "n1", PAUSE);
    world_node_availability(w, "n2", PAUSE);
    add_members(_i == 1);
    run_ms(10 * 1000);
    world_node_availability(w, "n1", ACTIVE);
    world_node_availability(w, "n2", ACTIVE);
    run_ms(60 * 1000);
    ck_assert_uint_eq(count_hosts(members, 3), 1); /* no drain has crowded them, so they stay */
    world_node_availability(w, "n0", DRAIN);
    run_with_majority(60 * 1000);
    ck_assert_uint_eq(count_hosts(members, 3), 2);
    world_node_availability(w, "n0", ACTIVE);
    run_with_majority(60 * 1000);
    ck_assert_uint_eq(count_hosts(members, 3), _i == 1 ? 3 : 2); /* a move would lose files */
}

TEST(no_member_is_separated_while_another_is_down)
{
    const char *first = crowd();
    const char *alone = strcmp(host("etcd1"), host("etcd2")) == 0 ? host("etcd3") : host("etcd2");
    int64_t moved_at = volume("etcd1")->last_move->ended_at;

    lose(alone);
    run_ms(1000);
    world_node_availability(w, first, ACTIVE);
    run_with_majority(60 * 1000);
    ck_assert_int_eq(volume("etcd1")->last_move->ended_at, moved_at);
    world_node_connect(w, alone, true);
    run_with_majority(60 * 1000);
    ck_assert_str_eq(host("etcd1"), first);
}

TEST_LOOP(what_an_operator_has_decided_stays, 0, 2)
{
    const char *first = crowd();
    const char *alone = strcmp(host("etcd1"), host("etcd2")) == 0 ? host("etcd3") : host("etcd2");

    if (_i == 0) {
        ck_assert_int_eq(disks_move(d, "etcd1", alone), 0);
        run_ms(10 * 1000);
    }
    world_node_availability(w, first, ACTIVE);
    for (int i = 0; _i == 1 && volume_moving(volume("etcd1")) == NULL; i++) {
        ck_assert_int_lt(i, 1000);
        run_ms(WORLD_TICK_MS);
    }
    if (_i == 1)
        ck_assert_int_eq(disks_move(d, "etcd1", NULL), 0);
    run_with_majority(60 * 1000);
    ck_assert_uint_eq(count_hosts(members, 3), 2);
}

TEST(a_problem_is_open_until_the_members_have_parted)
{
    const char *first = crowd();

    ck_assert(!has_problem("volume-crowded")); /* no node is better */
    world_node_availability(w, first, ACTIVE);
    for (int i = 0; has_problem("volume-crowded"); i++) {
        ck_assert_int_lt(i, 1000);
        run_with_majority(WORLD_TICK_MS);
    }
    ck_assert_str_eq(host("etcd1"), first);
}

TEST(a_stopped_member_opens_no_problem)
{
    const char *first = crowd();

    ck_assert_int_eq(world_service_run(w, "etcd2", true), 0);
    world_node_availability(w, first, ACTIVE);
    run_ms(60 * 1000);
    ck_assert(!has_problem("volume-crowded"));
}

TEST(a_separation_that_keeps_failing_is_given_up)
{
    const char *first = crowd();

    disks_set_full(d, first, true);
    world_node_availability(w, first, ACTIVE);
    run_ms(15 * 60 * 1000);
    ck_assert(!volume("etcd1")->displaced);
    ck_assert(has_problem("volume-not-moved") && !has_problem("volume-crowded"));
}

TEST(a_member_that_has_failed_over_returns)
{
    add("etcd1", "etcd", DATA "etcd1 volume_standby=5s" FAILOVER);
    add("etcd2", "etcd", DATA "etcd2");
    add("etcd3", "etcd", DATA "etcd3");
    run_ms(30 * 1000);
    const char *first = host("etcd1");

    lose(first);
    run_with_majority(150 * 1000);
    ck_assert_str_ne(host("etcd1"), "");
    ck_assert_uint_eq(count_hosts(members, 3), 2);
    world_node_connect(w, first, true);
    run_with_majority(60 * 1000);
    ck_assert_str_eq(host("etcd1"), first);
}

TEST(nothing_is_separated_below_feature_level_6)
{
    teardown();
    begin(1, LEVEL_5);
    world_node_availability(w, "n3", PAUSE);
    world_node_availability(w, crowd(), ACTIVE);
    run_with_majority(60 * 1000);
    ck_assert_uint_eq(count_hosts(members, 3), 2);
}
