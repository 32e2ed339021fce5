/* Tests the command that `ctl status` gives for a volume that is lost, or on an unfit host. */
#include "common/message.h"
#include "managerd/model/volume_advice.h"
#include "managerd/volumes/core/control_volume.h"
#include "test/lib/disks_rig.h"
#include "test/lib/status_text.h"
#include "test/sim/cluster_accidents.h"

#define ON_N0                                                                                      \
    " task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value=n0"

static struct arena texts;

static void end(void)
{
    teardown();
    arena_deinit(&texts);
    texts = (struct arena){ 0 };
}

FIXTURE(setup, end);

static const Skep__Problem *problem(const char *code)
{
    return status_problem(&texts, w->store, w->wall_ns, code);
}

static void change_node(const char *id, const char *assignments)
{
    ProtobufCMessage *node = message_clone_arena(&texts, &store_node(w->store, id)->base);

    spec_set_all(node, &texts, assignments);
    store_tx_update(w->tx, node, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

static const struct {
    const char *db, *web, *fault;
    bool helps;
} unfit[] = {
    { DATA "data", "", "PATH", true },
    { DATA "data", "", "DISK fitness.symptom.cause=DISK_FULL", true },
    { DATA "data", "", "DISK fitness.symptom.cause=DISK_HANGS", false },
    { DATA "data", "", "ENGINE", false },
    { DATA "data" ON_N0, "", "PATH", false },
    { DATA "data", ON_N0, "PATH", false },
    { DATA "data task.container.mounts[1].source=/srv task.container.mounts[1].target=/srv", "",
      "PATH", false },
};

TEST_LOOP(a_drain_of_an_unfit_host_is_advised_only_if_all_can_leave, 0, ARRAY_LEN(unfit))
{
    create("db", unfit[_i].db);
    create("web", unfit[_i].web);
    change_node("n0", arena_printf(&texts,
                                   "fitness.verdict=NO_TASKS fitness.reason=oops "
                                   "fitness.fault=%s",
                                   unfit[_i].fault));
    const struct core_env env = world_env(w);
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    struct problems all = { 0 };

    problems_check(&all,
                   &(struct problem_facts){
                       .store = w->store, .now_ns = w->wall_ns, .health = &health, .env = &env });
    const Skep__Problem *p = all.list->open[0];

    contains(p->explanation, "Service db has its only copy of data there");
    contains(p->command, unfit[_i].helps ? "availability drain n0" : "drain --dry-run n0");
    ck_assert_int_eq(p->remedy != NULL, unfit[_i].helps);
    problems_deinit(&all);
}

TEST(the_drain_of_an_unfit_host_moves_its_data_and_leaves_a_warning)
{
    create("db", DATA "data");
    change_node("n0", "fitness.verdict=NO_TASKS fitness.reason=oops fitness.fault=PATH");
    ck_assert_int_eq(problem("node-unfit")->severity, SKEP__PROBLEM__SEVERITY__CRITICAL);
    world_node_availability(w, "n0", DRAIN);
    ck_assert_int_eq(problem("node-unfit")->severity, SKEP__PROBLEM__SEVERITY__CRITICAL);
    run_ms(60000);
    ck_assert_str_ne(volume("data")->holder->node_id, "n0");
    ck_assert_int_eq(problem("node-unfit")->severity, SKEP__PROBLEM__SEVERITY__WARNING);
    ck_assert_str_eq(problem("node-unfit")->explanation, "oops.");
    ck_assert_str_eq(problem("node-unfit")->command, "");
}

/* In the second case the move has not failed yet. */
TEST_LOOP(the_end_of_a_drain_ends_the_warning_about_its_move, 0, 2)
{
    create("db", DATA "data");
    for (size_t i = 1; _i == 0 && i < DISKS_HOSTS; i++)
        disks_set_full(d, nodes[i], true);
    world_node_availability(w, "n0", DRAIN);
    run_until(VOLUME_PHASE(COPYING));
    while (_i == 0 && volume("data")->operation != NULL)
        run_ms(WORLD_TICK_MS);
    ck_assert_int_eq(problem("volume-not-moved")->code[0] != '\0', _i == 0);
    ck_assert_str_eq(problem("volume-not-moved")->command, "");
    world_node_availability(w, "n0", ACTIVE);
    run_ms(5000);
    ck_assert_str_ne(volume("data")->last_move->error, "");
    ck_assert_str_eq(problem("volume-not-moved")->code, "");
}

TEST_LOOP(a_drain_that_cannot_end_is_called_off_unless_the_host_is_unfit, 0, 2)
{
    create("db", DATA "data");
    for (size_t i = DISKS_HOSTS; i-- > 0;)
        world_node_availability(w, nodes[i], DRAIN);
    run_ms(5000);
    if (_i == 1)
        change_node("n0", "fitness.verdict=NO_TASKS fitness.reason=oops fitness.fault=PATH");
    const Skep__Problem *p = problem("volume-not-moved");

    contains(p->explanation, "other node can take the volume");
    ck_assert_str_eq(p->command, _i == 0 ? "ctl node update --availability active n0" : "");
    ck_assert_int_eq(p->remedy != NULL, _i == 0);
}

TEST(the_failure_of_a_requested_move_stays_listed)
{
    create("db", DATA "data");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    disks_set_full(d, "n1", true);
    run_ms(20 * 1000);
    ck_assert_str_eq(problem("volume-not-moved")->summary, "was not moved");
}

/* In the second case a failover is refused, because the other volume has no copy. */
TEST_LOOP(a_failover_is_advised_only_if_it_would_be_accepted, 0, 2)
{
    create("db", _i == 0 ? "volume_standby=1h" DATA "data"
                         : "task.container.mounts[0].volume_standby=1h" DATA "data" SECOND "other");
    run_ms(20 * 1000);
    lose("n0");
    ck_assert_str_eq(problem("volume-unavailable")->command, "ctl why db"); /* it may reboot */
    world_node_remove(w, "n0");
    const Skep__Problem *p = problem("volume-unavailable");

    ck_assert_str_eq(p->command, _i == 0 ? "ctl volume failover data@n0" : "ctl why db");
    contains(p->detail, p->command);
    if (_i == 0)
        contains(p->explanation, "without the later writes");
    ck_assert_int_eq(disks_failover(d, "data@n0") == 0, _i == 0);
}

static const struct {
    const char *obstacle, *step, *cure;
} obstacles[] = {
    { "spec.availability=AVAILABILITY_DRAIN", "run 'ctl node update --availability active n1'",
      "spec.availability=AVAILABILITY_ACTIVE" },
    { "spec.availability=AVAILABILITY_PAUSE", "run 'ctl node update --availability active n1'",
      "spec.availability=AVAILABILITY_ACTIVE" },
    { "description.disk_full=yes", "free disk space on node n1", "description.disk_full=" },
};

/* The task already waits when the obstacle appears, so its reason has to follow. */
TEST_LOOP(the_advice_and_the_refusal_name_what_a_failover_needs_first, 0, ARRAY_LEN(obstacles))
{
    const char *advice = arena_printf(
        &texts, ", or %s and then run 'ctl volume failover data@n0' to use the standby",
        obstacles[_i].step);

    create("db", "volume_standby=1h" DATA "data");
    run_ms(20 * 1000);
    ck_assert_str_eq(standby_node(), "n1");
    lose("n0");
    run_ms(60 * 1000);
    change_node("n1", obstacles[_i].obstacle);
    run_ms(5000);
    contains(waiting_for("db"), advice);
    contains(problem("volume-unavailable")->detail, advice + strlen(", or "));
    refused(disks_failover(d, "data@n0"), obstacles[_i].step);
    change_node("n1", obstacles[_i].cure);
    run_ms(5000);
    contains(waiting_for("db"), ", or run 'ctl volume failover data@n0' to use the standby");
    ck_assert_int_eq(disks_failover(d, "data@n0"), 0);
}

TEST(the_advice_names_a_volume_that_holds_a_failover_up)
{
    create("db", "task.container.mounts[0].volume_standby=1h" DATA "data" SECOND "other");
    run_ms(20 * 1000);
    lose("n0");
    run_ms(60 * 1000);
    const Skep__Volume *v = volume("data");
    const struct core_env env = world_env(w);
    const char *advice = volume_advice(&texts, &env, v, 0);

    ck_assert_ptr_null(strstr(advice, "ctl volume failover"));
    contains(advice, "ctl volume release other@n0");
}

/* Adds a node for the host of n0. It never lists its volumes. */
static void join_silently(bool has_engine)
{
    const char *host_id = has_engine ? arena_strdup(&texts, volume("data")->holder->host_id) : "";

    world_node_add(w, "again");
    change_node("again",
                arena_printf(&texts, "description.hostname=n0 description.host_id=%s", host_id));
}

TEST_LOOP(no_failover_is_advised_before_a_host_that_has_joined_again_lists_its_volumes, 0, 2)
{
    create("db", "volume_standby=1h" DATA "data");
    run_ms(20 * 1000);
    lose("n0");
    world_node_remove(w, "n0");
    join_silently(_i == 0);
    ck_assert_ptr_null(problem("volume-unavailable")->remedy);
    contains(problem("volume-unavailable")->explanation, "Host n0 has come back");
    world_node_remove(w, "again");
    ck_assert_str_eq(problem("volume-unavailable")->command, "ctl volume failover data@n0");
}

TEST(the_policy_failover_waits_for_a_host_that_has_joined_again)
{
    create("db", "volume_policy=VOLUME_POLICY_FAILOVER volume_standby=1h" DATA "data");
    run_ms(20 * 1000);
    lose("n0");
    join_silently(true);
    run_ms(300 * 1000);
    ck_assert_str_eq(volume("data")->holder->node_id, "n0");
    contains(volume("data")->standby_error, "wait until n0 has reported");
    world_node_connect(w, "again", false);
    run_ms(60 * 1000);
    ck_assert_str_ne(volume("data")->holder->node_id, "n0");
}

TEST(no_release_is_advised_before_the_host_of_a_copy_lists_its_volumes)
{
    create("db", "volume_standby=1h" DATA "data");
    run_ms(20 * 1000);
    const Skep__VolumeHost *host = volume_standby(volume("data"))->host;
    const char *id = arena_strdup(&texts, host->node_id);
    const char *same = arena_printf(&texts, "description.hostname=%s description.host_id=%s",
                                    host->hostname, host->host_id);

    lose("n0");
    world_node_remove(w, id);
    contains(problem("volume-unavailable")->detail, "ctl volume release");
    world_node_add(w, "again");
    change_node("again", same);
    ck_assert_ptr_null(strstr(problem("volume-unavailable")->detail, "ctl volume release"));
    contains(problem("volume-unavailable")->detail, "remove node");
}

TEST(no_failover_is_advised_before_another_engine_lists_its_volumes)
{
    create("db", "volume_standby=1h" DATA "data");
    run_ms(20 * 1000);
    accident_unmount(d, "n0");
    world_node_connect(w, "n0", true);
    run_ms(60 * 1000);
    ck_assert_ptr_nonnull(problem("volume-missing")->remedy);
    change_node("n0", "description.host_id=remounted");
    ck_assert_ptr_null(problem("volume-missing")->remedy);
    contains(problem("volume-missing")->explanation, "has not reported its disk");
}

TEST(the_command_for_a_missing_volume_without_a_service_ends_its_problem)
{
    Skep__VolumeReleaseRequest request = SKEP__VOLUME_RELEASE_REQUEST__INIT;

    create("db", DATA "data");
    accident_lose_disk(d, "n0");
    world_node_connect(w, "n0", true);
    run_ms(60 * 1000);
    ck_assert_str_eq(problem("volume-missing")->command, "ctl why db");
    ck_assert_int_eq(world_service_remove(w, "db"), 0);
    run_ms(60 * 1000);
    ck_assert_str_eq(problem("volume-missing")->command, "ctl volume release data@n0");
    ck_assert_ptr_nonnull(problem("volume-missing")->remedy);
    request.ref = (char *)"data@n0";
    ck_assert_int_eq(world_change(w, control_volume_release, &request.base), 0);
    ck_assert_str_eq(problem("volume-missing")->code, "");
}

/* A restore leaves such copies: the former data on the holder, and the former standby copy. */
TEST(a_copy_elsewhere_is_named_although_the_lost_host_has_a_better_one)
{
    create("db", "volume_standby=1h" DATA "data");
    run_ms(20 * 1000);
    lose("n0");
    Skep__Volume *v = (Skep__Volume *)message_clone_arena(&texts, &volume("data")->base);
    Skep__VolumeCopy *there = v->copies[0], aside = *there;

    there->role = aside.role = SKEP__VOLUME_COPY__ROLE__SUPERSEDED;
    aside.id = (char *)"aside";
    aside.host = v->holder;
    aside.generation++;
    v->copies = (Skep__VolumeCopy *[]){ there, &aside };
    v->n_copies = 2;
    store_tx_update(w->tx, &v->base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    const struct core_env env = world_env(w);
    const char *advice = volume_advice(&texts, &env, volume("data"), w->wall_ns);

    contains(advice,
             arena_printf(&texts, "run 'ctl volume failover data@n0 --from %.12s'", there->id));
    ck_assert_ptr_null(strstr(advice, "volume release"));
}
