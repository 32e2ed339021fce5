/* Which hosts a project cannot lose, from the leader's plans as a deployer gets them. */
#include "common/model/compose_rules.h"
#include "ctl/compose/needed_hosts.h"
#include "ctl/compose/survival.h"
#include "managerd/plans/core/dry_run.h"
#include "test/lib/disks_rig.h"
#include "test/lib/store_objects.h"

/* The task may move, because the constraint is soft. */
#define ON                                                                                         \
    " task.placement.soft_constraints[0].key=node.hostname "                                       \
    "task.placement.soft_constraints[0].weight=1 task.placement.soft_constraints[0].value="

static struct arena arena;
static struct objects mirrors;
static const char *shown, *piped;
static const char *entrances; /* assignments to each plan's loss */
static bool old_leader, engines_down;
static unsigned managers; /* one bit for each node */

static void teardown_all(void)
{
    teardown();
    managers = 0;
    entrances = NULL;
    old_leader = engines_down = false;
    mirrors = (struct objects){ 0 };
    arena_deinit(&arena);
}

static void add(const char *name, const char *image, const char *assignments)
{
    const char *text = arena_printf(
        &arena,
        "annotations.labels[0].key=" PROJECT_LABEL " annotations.labels[0].value=app "
        "annotations.labels[1].key=" PROJECT_LABEL_SERVICE " annotations.labels[1].value=%s "
        "annotations.labels[2].key=" STACK_LABEL " annotations.labels[2].value=app "
        "task.container.image=%s:1 %s",
        name, image, assignments);

    ck_assert_msg(world_service_create(w, spec_service(&arena, name, text)) == 0, "%s",
                  w->e.message);
}

static int plan_as_deployer(void *ctx, const char *node_id, const Skep__PlanResponse **ret)
{
    char *stack = (char *)"app", *lost = (char *)node_id;
    Skep__Grants grants = SKEP__GRANTS__INIT;
    Skep__PlanResponse *answer = ARENA_NEW(&arena, Skep__PlanResponse);
    struct store_snapshot *snapshot = store_snapshot_take(w->store);
    const struct dry_run run = { .sandbox = { .snapshot = snapshot, .wall_ns = w->wall_ns },
                                 .lost_nodes = &lost,
                                 .lost_count = 1,
                                 .omits_loss = *(bool *)ctx,
                                 .grants = &grants };

    grants.stacks = &stack;
    grants.n_stacks = 1;
    int rc = dry_run(&run, &arena, answer, &w->e);

    store_snapshot_free(snapshot);
    for (size_t i = 0; rc == 0 && i < answer->loss->n_volumes; i++)
        ck_assert_str_ne(answer->loss->volumes[i]->name, "other");
    if (entrances != NULL)
        spec_set_all(&answer->loss->base, &arena, entrances);
    if (old_leader)
        answer->loss = NULL;
    for (size_t i = 0; rc == 0 && i < answer->n_services; i++)
        ck_assert_str_ne(answer->services[i]->name, "foreign");
    *ret = answer;
    return rc;
}

#define list(kind) store_objects(&arena, w->store, kind)

/* Returns the last line of piped output, and keeps what a terminal gets in `shown`. */
static const char *describe(bool omits_loss)
{
    run_ms(20 * 1000);
    const struct objects hosts = list(SKEP__KIND__KIND_NODE), tasks = list(SKEP__KIND__KIND_TASK);
    const struct objects all = list(SKEP__KIND__KIND_SERVICE);
    struct objects services = { 0 };

    for (size_t i = 0; i < all.count; i++) {
        if (compose_rules_apply(all.items[i]->service->spec))
            LIST_ADD(&arena, services.count, services.items, all.items[i]);
    }
    for (size_t i = 0; i < hosts.count; i++) {
        Skep__Object *o = hosts.items[i];

        spec_set_all(&o->node->base, &arena,
                     engines_down && i > 0 ? "description.degraded=engine"
                                           : "description.engine.version=28");
        if ((managers >> i & 1) != 0)
            spec_set_all(&o->node->base, &arena, "manager.reachability=REACHABILITY_REACHABLE");
    }
    for (size_t i = 0; mirrors.count > 0 && i < services.count; i++) {
        Skep__Object *o = services.items[i];

        spec_set_all(&o->service->base, &arena, "spec.mirror.name=app");
    }
    struct needed_hosts q = { &arena,
                              "app",
                              { hosts, services, mirrors },
                              tasks,
                              list(SKEP__KIND__KIND_VOLUME),
                              plan_as_deployer,
                              &omits_loss,
                              true,
                              "host",
                              false,
                              true };
    struct strings lines = needed_hosts_describe(&q);

    ck_assert_uint_le(lines.count, 1);
    shown = strings_join(&arena, &lines, "\n");
    q.at_terminal = false;
    lines = needed_hosts_describe(&q);
    piped = strings_join(&arena, &lines, "\n");
    const char *last = lines.count > 0 ? lines.items[lines.count - 1] : NULL;

    if (strstr(shown, "survives") != NULL)
        ck_assert(last != NULL && strstr(last, "can lose any one host") != NULL);
    return last;
}

FIXTURE(setup, teardown_all);

TEST(only_hosts_whose_services_would_wait_are_named)
{
    create("foreign", DATA "other");
    ck_assert_ptr_null(describe(true));
    add("web", "web", ON "n2");
    add("copied", "copied", DATA "copied volume_standby=5s" FAILOVER ON "n3");
    ck_assert_str_eq(describe(true), "Project app cannot lose n3 without harm.");
    contains(shown, "If n3 fails, volume copied will lose the writes");
    add("db", "db", DATA "rows" ON "n0");
    add("dump", "db", ON "n1");
    add("shell", "db", ON "n2");
    add("queue", "queue", DATA "messages" ON "n1");
    ck_assert_str_eq(describe(true), "Project app cannot lose n0 (db) or n1 (queue).");
    ck_assert_str_eq(shown, "If n0 fails, db will be down; volume rows will be out of reach. If "
                            "n3 fails, volume copied will lose the writes since the last standby "
                            "copy. See 'ctl node what-if n0', and the same for n1, n3.");
    contains(piped, "If n1 fails, queue will be down; volume messages will be out of reach.\n");
    contains(describe(false), "It is not known which hosts project app cannot lose");
}

TEST(no_write_is_lost_where_no_leader_fails_over)
{
    add("copied", "copied", DATA "copied volume_standby=5s" FAILOVER ON "n3");
    managers = 8;
    (void)describe(true);
    contains(piped, "volume copied will be out of reach");
    ck_assert_ptr_null(strstr(piped, "lose the writes"));
}

TEST_LOOP(a_loss_of_data_is_not_crowded_out, 0, 2)
{
    struct survival s = { .arena = &arena, .project = "app", .at_terminal = _i == 0 };

    for (int i = 0; i < 10; i++) {
        struct effects e = { 0 };

        strings_add(&arena, &e.of[EFFECT_DOWN], arena_printf(&arena, "s%d", i));
        strings_add(&arena, &e.of[EFFECT_UNREACHABLE], "rows");
        if (i == 9)
            strings_add(&arena, &e.of[EFFECT_STARTS_EMPTY], "uploads");
        survival_add(&s, arena_printf(&arena, "n%d", i), &e);
    }
    const struct strings lines = survival_lines(&s);

    contains(strings_join(&arena, &lines, " "), "uploads will stay behind");
}

TEST(a_majority_of_siblings_has_to_remain)
{
    add("etcd1", "etcd", DATA "e1" ON "n0");
    add("etcd2", "etcd", DATA "e2" ON "n1");
    ck_assert_str_eq(describe(true), "Project app cannot lose n0 (etcd1) or n1 (etcd2).");
    add("etcd3", "etcd", DATA "e3" ON "n2");
    ck_assert_str_eq(describe(true), "Project app can lose any one host, if services of the same "
                                     "image can stand in for etcd1, etcd2, etcd3.");
    ck_assert_ptr_null(strstr(shown, "survives"));
    add("etcd4", "etcd", DATA "e4" ON "n2");
    ck_assert_str_eq(describe(true),
                     "Project app cannot lose n2 (etcd3, etcd4); it can lose another host if "
                     "services of the same image can stand in for etcd1, etcd2.");
}

TEST(members_without_volumes_need_a_majority_too)
{
    add("etcd1", "etcd", ON "n0");
    add("etcd2", "etcd", ON "n0");
    add("etcd3", "etcd", ON "n1");
    ck_assert_str_eq(describe(true), "Project app cannot lose n0 (etcd1, etcd2).");
}

TEST(nothing_is_replaced_without_a_majority_of_managers)
{
    add("web", "web", ON "n0");
    managers = 1;
    ck_assert_str_eq(describe(true), "Project app cannot lose n0 (web).");
    managers = 7;
    ck_assert_str_eq(describe(true), "Project app can lose any one host, if a registry still "
                                     "supplies the image of web.");
}

TEST(a_mirror_cannot_lose_the_only_manager)
{
    Skep__Object o = SKEP__OBJECT__INIT;

    spec_set_all(&o.base, &arena,
                 arena_printf(&arena, "mirror.spec.annotations.name=app mirror.sides[0].node_id=%s",
                              nodes[0]));
    LIST_ADD(&arena, mirrors.count, mirrors.items, &o);
    add("db", "db", ON "n1");
    managers = 1;
    ck_assert_str_eq(describe(true), "Project app cannot lose n0 (db).");
}

TEST(an_image_that_another_host_runs_needs_no_registry)
{
    const char *image = " task.container.image=app:1@sha256:"
                        "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    add("web", "app", arena_printf(&arena, ON "n0%s", image));
    contains(describe(true), "if a registry still supplies");
    add("worker", "app", arena_printf(&arena, ON "n1%s", image));
    ck_assert_str_eq(describe(true), "Project app can lose any one host.");
}

TEST(a_service_that_never_pulls_counts_on_no_registry)
{
    add("web", "app", ON "n0 never_pulls=true");
    contains(describe(true), "one host, if the other hosts already have the image of web.");
}

TEST(a_worker_does_not_stand_in_for_the_server_of_its_image)
{
    add("web", "app",
        "task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value=n0");
    add("worker", "app", ON "n1");
    add("beat", "app", ON "n2");
    ck_assert_str_eq(describe(true), "Project app cannot lose n0 (web).");
    contains(shown, "web will be down; no other host can run web: no suitable node");
}

TEST(members_that_do_not_run_count_for_the_majority)
{
    for (int i = 0; i < 4; i++)
        add(arena_printf(&arena, "etcd%d", i), "etcd",
            arena_printf(&arena, DATA "e%d" ON "n%d", i, i));
    ck_assert_int_eq(world_service_run(w, "etcd3", true), 0);
    ck_assert_str_eq(describe(true),
                     "Project app cannot lose n0 (etcd0) or n1 (etcd1) or n2 (etcd2).");
}

#define TWO "replicated.replicas=2"
#define PORT TWO " endpoint.ports[0].target_port=80 endpoint.ports[0].published_port=80"
#define FLOATS "entrances[0].hostname=n0 entrances[0].address=192.0.2.9 entrances[0].fate="
#define SURVIVES "Project app survives the loss of any host."

static const struct {
    const char *spec, *entrances;
    unsigned managers;
    const char *shown, *last;
} stateless[] = {
    { TWO, NULL, 7, SURVIVES, "can lose any one host." },
    { TWO, NULL, 8, "If n3 fails, the managers will lose their majority",
      "cannot lose n3 without" },
    { TWO, NULL, 3, "If n0 or n1 fails, the managers will lose", "cannot lose n0 or n1 without" },
    { TWO " task.stop_after_disconnect=60s", NULL, 8, "web will be down", "cannot lose n3 (web)." },
    { PORT, NULL, 7, "or n3 fails, visitors who use its address will fail", "without harm" },
    { PORT, FLOATS "MOVES", 7, SURVIVES, "can lose" },
    { PORT, FLOATS "MOVES entrances[0].address=fd00::9", 7, "use its address", "without harm" },
    { PORT, FLOATS "STRANDED", 7, "If n0 fails, the floating address will reach no",
      "lose n0 without" },
    { PORT, FLOATS "STRANDED entrances[0].by_hook=true", 7, "will reach no other",
      "lose n0 without" },
    { PORT, "dns_follows=true", 7, "use its address", "without harm" },
    { PORT " endpoint.ports[0].host_ip=127.0.0.1", NULL, 7, SURVIVES, "can lose" },
    { PORT " endpoint.ports[0].host_ip=10.0.0.1", FLOATS "MOVES", 7, "tied to one host",
      "without harm" },
    { PORT " endpoint.ports[0].publish_mode=PUBLISH_HOST", FLOATS "MOVES", 7, "tied to one host",
      "without harm" },
    { "replicated.replicas=4 task.placement.max_replicas=1", NULL, 7, "web will lack a replica",
      "can lose" },
};

TEST_LOOP(survival_needs_a_majority_an_entrance_and_room, 0, ARRAY_LEN(stateless))
{
    world_use_allocator(w);
    add("web", "web", stateless[_i].spec);
    managers = stateless[_i].managers;
    entrances = stateless[_i].entrances;
    contains(describe(true), stateless[_i].last);
    contains(shown, stateless[_i].shown);
    ck_assert((strstr(shown, "survives") != NULL) == (strcmp(stateless[_i].shown, SURVIVES) == 0));
}

TEST_LOOP(nothing_is_promised_that_could_not_be_judged, 0, 3)
{
    add("web", "web", TWO);
    old_leader = _i == 0;
    engines_down = _i == 1;
    if (_i == 2)
        add("db", "db",
            "task.placement.constraints[0].key=node.hostname "
            "task.placement.constraints[0].value=none");
    contains(describe(true), "It is not known");
}

TEST(the_data_of_a_stopped_service_counts)
{
    add("web", "web", TWO);
    add("db", "db", DATA "rows" ON "n3");
    run_ms(20 * 1000);
    ck_assert_int_eq(world_service_run(w, "db", true), 0);
    contains(describe(true), "cannot lose n3 without harm");
    contains(shown, "If n3 fails, volume rows will be out of reach.");
}

TEST(members_with_a_lease_all_stop_without_managers)
{
    for (int i = 0; i < 3; i++)
        add(arena_printf(&arena, "etcd%d", i), "etcd",
            arena_printf(&arena, DATA "e%d task.stop_after_disconnect=60s" ON "n%d", i, i));
    managers = 1;
    contains(describe(true), "cannot lose n0 (etcd0, etcd1, etcd2)");
}

TEST(an_address_that_is_stranded_already_serves_nobody)
{
    world_use_allocator(w);
    lose("n0");
    add("web", "web", PORT);
    entrances = FLOATS "STRANDED";
    contains(describe(true), "without harm");
}

TEST_LOOP(dns_records_serve_routes, 0, 2)
{
    world_use_allocator(w);
    add("web", "web", TWO " https.routes[0]=a.test:80");
    contains(describe(true), "without harm");
    entrances = _i == 0 ? "dns_follows=true" : "entrances[0].fate=DNS_FOLLOWS";
    contains(describe(true), "can lose any one host");
    contains(shown, "are sent to another host. " SURVIVES);
}

TEST(a_volume_is_named_once_for_all_its_users)
{
    add("web", "web", DATA "uploads" ON "n0");
    add("cron", "cron", DATA "uploads" ON "n0");
    run_ms(20 * 1000);
    ck_assert_int_eq(world_service_run(w, "cron", true), 0);
    ck_assert_str_eq(describe(true), "Project app cannot lose n0 (web).");
    ck_assert_str_eq(shown, "If n0 fails, web will be down; volume uploads will be out of reach. "
                            "See 'ctl node what-if n0'.");
}

TEST(a_scheduled_job_needs_a_host_too)
{
    add("web", "web", TWO);
    add("free", "free", "schedule.expression=@yearly replicated_job.max_concurrent=1");
    contains(describe(true), "can lose any one host");
    add("job", "job",
        "schedule.expression=@yearly replicated_job.max_concurrent=1 "
        "task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value=n3");
    contains(describe(true), "cannot lose n3 without harm");
    contains(shown, "job may find no host");
}

#define RESERVES " task.resources.reservations.memory_bytes=1GiB"

/* Either service may get the room, unless the other one would wait for its volume anyway. */
TEST_LOOP(room_for_one_of_two_is_promised_to_neither, 0, 2)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        world_node_memory(w, nodes[i], i == 0 ? INT64_C(1) << 31 : i == 1 ? 1 << 30 : 1 << 20);
    add("web", "web", ON "n0" RESERVES);
    add("api", "api", _i == 0 ? ON "n0" RESERVES : DATA "rows" ON "n0" RESERVES);
    contains(describe(true), "cannot lose n0");
    ck_assert_msg((strstr(piped, "may find no host") != NULL) == (_i == 0), "%s", piped);
}

TEST_LOOP(a_scheduled_job_counts_on_no_drained_host_and_no_room_that_others_take, 0, 2)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        world_node_memory(w, nodes[i], i < 2 ? 1 << 30 : 1 << 20);
    add("web", "web", _i == 0 ? ON "n0" RESERVES : ON "n0");
    add("job", "job", "schedule.expression=@yearly replicated_job.max_concurrent=1" RESERVES);
    world_node_availability(w, "n1", _i == 0 ? ACTIVE : DRAIN);
    contains(describe(true), "cannot lose n0");
    contains(shown, "job may find no host");
}
