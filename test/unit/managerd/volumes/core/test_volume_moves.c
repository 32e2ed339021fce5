/* Moves, drains, standby copies and failovers, with the leader's cores on simulated hosts whose
 * rules (test/sim/cluster_data.h) hold throughout.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "managerd/model/control.h"
#include "managerd/model/volume_identity.h"
#include "managerd/requests/core/requests.h"
#include "managerd/volumes/core/mover.h"
#include "test/lib/disks_rig.h"
#include "test/lib/unit.h"
#include "common/model/host_check.h"
#include "common/model/node.h"

/* Returns the last event with this action as "key=value …", in a. */
static const char *last_event(struct arena *a, const char *action)
{
    struct core_env core = world_env(w);
    const struct control_env env = { .core = &core, .arena = a };
    Skep__EventsRequest request = SKEP__EVENTS_REQUEST__INIT;
    Skep__EventsResponse answer;
    const char *text = "";
    bool ready;

    request.since_ns = 1;
    control_events(&env, &request, &ready, &answer);
    for (size_t i = 0; i < answer.n_events; i++) {
        const Skep__Event *ev = answer.events[i];

        for (size_t k = 0; k < ev->n_attributes && strcmp(ev->action, action) == 0; k++)
            text = arena_printf(a, "%s%s=%s ", k == 0 ? "" : text, ev->attributes[k]->key,
                                ev->attributes[k]->value);
    }
    return text;
}

/* ---- moves ---- */

FIXTURE(setup, teardown);

TEST(a_move_takes_the_task_along_and_keeps_the_source)
{
    CLEANUP_ARENA struct arena a = { 0 };

    create("db", "task.restart.delay=1h task.restart.condition=RESTART_NONE" DATA "data");
    ck_assert_int_eq(disks_move(d, "data", "n2"), 0);
    run_ms(200);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    settle(5000);
    ck_assert_str_eq(disks_writer(d, "data"), "n2");
    ck_assert_uint_eq(count_copies("data", VOLUME_ROLE(MOVED_AWAY)), 1);
    ck_assert_str_eq(last_event(&a, "move"), "name=data node.new=n2 node.old=n0 state=completed ");
    ck_assert_int_eq(disks_move(d, "data", "n0"), 0);
    settle(5000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert_uint_eq(volume("data")->n_copies, 1);
    disks_prune(d);
    settle(2000);
    ck_assert_uint_eq(volume("data")->n_copies, 0);
}

TEST(volumes_and_services_that_belong_together_move_together)
{
    create("db", DATA "data" SECOND "wal");
    create("archiver", DATA "wal" SECOND "archive");
    create("other", DATA "unrelated");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    refused(disks_move(d, "archive", "n2"), "is already moving to node n1");
    settle(6000);
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
    ck_assert_str_eq(disks_writer(d, "archive"), "n1");
    ck_assert_str_eq(disks_writer(d, "unrelated"), "n0");
}

TEST(impossible_moves_are_refused)
{
    create("db", DATA "data" NOT_ON "n1");
    refused(disks_move(d, "nothing", "n2"), "volume nothing not found");
    refused(disks_move(d, "data", "n9"), "not found");
    refused(disks_move(d, "data", "n1"), "the constraints of service db exclude node n1");
    refused(disks_move(d, "data", NULL), "is not moving");
    refused(disks_failover(d, "data"), "which is not down");
    disks_set_level(d, "n2", LEVEL_3);
    refused(disks_move(d, "data", "n2"), "the agent of node n2 is too old");
    world_node_availability(w, "n3", DRAIN);
    refused(disks_move(d, "data", "n3"), "node n3 is drained");
    lose("n0");
    refused(disks_move(d, "data", "n3"), "which is down");
    refused(disks_failover(d, "data"), "has no standby copy");
}

static void make_unfit(const char *id, const char *fault)
{
    CLEANUP_ARENA struct arena a = { 0 };
    ProtobufCMessage *node = message_clone_arena(&a, &store_node(w->store, id)->base);

    spec_set_all(node, &a, arena_printf(&a, "fitness.verdict=NO_TASKS fitness.fault=%s", fault));
    store_tx_update(w->tx, node, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

TEST(an_unfit_host_keeps_its_data_and_gets_more_only_on_request)
{
    create("db",
           "volume_standby=10s volume_failover_after=15s volume_policy=VOLUME_POLICY_FAILOVER" DATA
           "data");
    run_ms(5000);
    ck_assert_str_eq(volume_standby(volume("data"))->host->node_id, "n1");
    make_unfit("n0", "PATH");
    make_unfit("n1", "PATH");
    run_ms(60000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert_str_eq(volume_standby(volume("data"))->host->node_id, "n2");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_ms(20000);
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
}

static Skep__Symptom__Cause disk_symptom;

static const Skep__NodeHealth *bad_disk(void *ctx, const char *node_id, uint64_t *ret_heard_ms)
{
    static struct arena a;
    Skep__NodeHealth *health = MESSAGE_NEW(&a, node_health);
    Skep__HostCheck *c = MESSAGE_NEW(&a, host_check);

    (void)ctx;
    c->kind = HOST_CHECK(DISK);
    c->result = strcmp(node_id, "n0") == 0 ? CHECK_RESULT(FAILS) : CHECK_RESULT(PASSES);
    check_describe(&a, c, disk_symptom, "", "");
    LIST_ADD(&a, health->n_checks, health->checks, c);
    *ret_heard_ms = w->now_ms;
    return health;
}

/* _i >= 2: the host has no verdict, and only its heartbeat tells of the fault. */
TEST_LOOP(a_move_off_a_disk_keeps_the_standby_copy_unless_it_is_only_full, 0, 4)
{
    const bool is_full = _i % 2 == 1;

    create("db", "volume_standby=1m" DATA "data");
    run_ms(5000);
    const struct id standby = id_from_str(volume_standby(volume("data"))->id);

    disk_symptom = is_full ? SYMPTOM(DISK_FULL) : SYMPTOM(DISK_ERRORS);
    if (_i >= 2)
        w->heartbeat = bad_disk;
    else
        make_unfit("n0", is_full ? "DISK fitness.symptom.cause=DISK_FULL" : "DISK");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    w->heartbeat = NULL;
    make_unfit("n0", "PATH"); /* the doubt outlasts the fault */
    run_ms(180000);
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
    const Skep__VolumeCopy *kept = volume_copy_get(volume("data"), standby.s);

    ck_assert_int_eq(kept != NULL && kept->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED, !is_full);
}

TEST(a_target_must_have_room_for_the_task)
{
    world_node_memory(w, "n0", 1 << 30);
    disks_set_level(d, "n0", LEVEL_NEWEST);
    create("db", "task.resources.reservations.memory_bytes=512MiB" DATA "data");
    refused(disks_move(d, "data", "n1"), "insufficient resources");
}

TEST(a_full_target_fails_the_move_without_a_restart)
{
    create("db", DATA "data");
    disks_set_full(d, "n1", true);
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    settle(5000);
    ck_assert_str_eq(volume("data")->last_move->error, "node n1: no space left");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
    ck_assert_uint_eq(volume("data")->n_copies, 0);
}

TEST(other_data_of_the_same_name_is_left_alone)
{
    create("db", DATA "data");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(STOPPING));
    disks_add_foreign(d, "n1", "data");
    settle(15 * 1000);
    contains(volume("data")->last_move->error, "other data");
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert(disks_has_volume(d, "n1", "data"));
}

TEST(a_cancelled_move_restarts_the_task_on_the_source)
{
    create("db", DATA "data");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(SYNCING));
    ck_assert_int_eq(disks_move(d, "data", NULL), 0);
    settle(3000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    settle(3000); /* the copy stays until the source could have reported a loss */
    ck_assert_uint_eq(volume("data")->n_copies, 0);
}

/* In every phase the source, the target or the leader dies. */
TEST_LOOP(a_move_ends_with_one_owner_whoever_dies, 0, 12)
{
    Skep__VolumeOperation__Phase phase = (Skep__VolumeOperation__Phase)(_i / 3);
    int victim = _i % 3;

    create("db", "task.container.image=stubborn-1:1" DATA "data");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(phase);
    run_ms(WORLD_TICK_MS);
    if (victim == 2)
        disks_change_leader(d);
    else
        lose(nodes[victim]);
    run_ms(60 * 1000);
    bool moved = victim == 2 || (victim == 0 && phase == VOLUME_PHASE(ACTIVATING));

    ck_assert_str_eq(disks_writer(d, "data"), moved ? "n1" : victim == 1 ? "n0" : "");
    world_node_connect(w, nodes[victim], true);
    settle(15 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), moved ? "n1" : "n0");
}

/* ---- drains ---- */

TEST(a_drain_keeps_the_task_until_its_data_is_copied)
{
    create("db", DATA "data" NOT_ON "n1");
    disks_set_full(d, "n2", true);
    disks_set_full(d, "n3", true);
    world_node_availability(w, "n0", DRAIN);
    run_ms(20 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
    ck_assert_uint_le(disks_stats(d).failures, 3);
    disks_set_full(d, "n3", false);
    settle(120 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n3");
}

TEST_LOOP(a_drain_tries_every_node, 1, DISKS_HOSTS)
{
    create("db", DATA "data");
    for (int i = 1; i < DISKS_HOSTS; i++)
        disks_set_full(d, nodes[i], i != _i);
    world_node_availability(w, "n0", DRAIN);
    run_ms(60 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), nodes[_i]);
}

TEST_LOOP(a_drain_waits_for_targets_that_are_only_disconnected, 0, 2)
{
    create("db", DATA "data");
    for (size_t i = 1; i < DISKS_HOSTS; i++) {
        world_node_silence(w, nodes[i]);
        world_node_disconnect(w, nodes[i]);
    }
    world_node_availability(w, "n0", DRAIN);
    run_ms(10 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        world_node_connect(w, nodes[i], _i == 0 && i == 2);
    run_ms(5000);
    ck_assert_str_eq(disks_writer(d, "data"), _i == 0 ? "n2" : "");
}

TEST(a_drain_stops_a_task_whose_data_cannot_leave)
{
    create("db", DATA "data");
    for (size_t i = DISKS_HOSTS; i-- > 0;)
        world_node_availability(w, nodes[i], DRAIN);
    run_ms(3000);
    ck_assert_str_eq(disks_writer(d, "data"), "");
    contains(volume("data")->drain_error, "no other node can take the volume; node n1 is drained");
    world_node_availability(w, "n2", ACTIVE);
    settle(5000);
    ck_assert_str_eq(disks_writer(d, "data"), "n2");
    ck_assert_str_eq(volume("data")->drain_error, "");
}

/* A message that changed with every refresh would keep a plan from coming to rest. */
TEST(a_refresh_keeps_the_reason_why_data_cannot_leave)
{
    create("db", "volume_standby=2s" DATA "data");
    run_ms(15000);
    for (size_t i = DISKS_HOSTS; i-- > 0;)
        world_node_availability(w, nodes[i], DRAIN);
    run_ms(3000);
    uint64_t refreshes = disks_stats(d).refreshes;

    w->flight_ticks_max = 3;
    for (int i = 0; i < 100; i++) {
        run_ms(WORLD_TICK_MS);
        contains(volume("data")->drain_error, "no other node can take the volume");
    }
    ck_assert_uint_gt(disks_stats(d).refreshes, refreshes);
}

TEST(a_deadline_stops_the_task_and_its_data_still_moves)
{
    create("db", DATA "data" NOT_ON "n1");
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        disks_set_full(d, nodes[i], true);
    world_node_drain_within(w, "n0", INT64_C(10) * 1000000000);
    run_ms(9000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    run_ms(5000);
    ck_assert_str_eq(disks_writer(d, "data"), "");
    ck_assert_str_eq(volume("data")->holder->node_id, "n0");
    disks_set_full(d, "n3", false);
    run_ms(90 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n3");
}

TEST(ending_a_drain_cancels_its_move)
{
    create("db", DATA "data");
    world_node_availability(w, "n0", DRAIN);
    run_until(VOLUME_PHASE(COPYING));
    world_node_availability(w, "n0", ACTIVE);
    settle(5000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
}

/* ---- standby copies ---- */

TEST(a_standby_copy_is_refreshed_and_replaced)
{
    create("db", "volume_standby=10s" DATA "data");
    settle(40 * 1000);
    ck_assert_uint_ge(disks_stats(d).refreshes, 3);
    ck_assert_uint_le(disks_stats(d).refreshes, 5);
    const char *first = standby_node();

    lose(first);
    run_ms(15 * 1000);
    ck_assert_str_ne(standby_node(), first);
    world_node_connect(w, first, true);
    settle(2000);
    ck_assert_uint_eq(volume("data")->n_copies, 1);
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
}

TEST(the_standby_copy_of_a_removed_node_is_replaced_at_once)
{
    create("db", "volume_standby=1h" DATA "data");
    settle(20 * 1000);
    const char *first = standby_node();

    lose(first);
    world_node_remove(w, first);
    run_ms(15 * 1000);
    ck_assert_str_ne(standby_node(), first);
    ck_assert_uint_eq(volume("data")->n_copies, 1);
}

/* Only one node has room. In the second half of the cases, a copy exists before that. */
TEST_LOOP(a_standby_copy_tries_every_node, 0, 2 * (DISKS_HOSTS - 1))
{
    int with_room = 1 + _i % (DISKS_HOSTS - 1);

    create("db", "volume_standby=10s" DATA "data");
    if (_i >= DISKS_HOSTS - 1)
        settle(15 * 1000);
    for (int i = 1; i < DISKS_HOSTS; i++)
        disks_set_full(d, nodes[i], i != with_room);
    run_ms(400 * 1000);
    ck_assert_str_eq(standby_node(), nodes[with_room]);
    ck_assert_str_eq(volume("data")->standby_error, "");
}

TEST(an_operator_fails_over_and_the_former_holder_steps_aside)
{
    CLEANUP_ARENA struct arena a = { 0 };

    create("db", "volume_standby=1h" DATA "data" SECOND "wal");
    run_ms(20 * 1000);
    const char *second = standby_node();

    world_node_connect(w, "n0", false); /* its task goes on writing */
    run_ms(60 * 1000);
    ck_assert_uint_eq(disks_stats(d).failovers, 0);
    ck_assert_int_eq(disks_failover(d, "data"), 0);
    run_ms(3000);
    ck_assert_str_eq(disks_writer(d, "wal"), second);
    contains(last_event(&a, "failover"), "copy.age=1m");
    world_node_connect(w, "n0", true);
    settle(10 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), second);
    ck_assert_uint_eq(count_copies("data", VOLUME_ROLE(SUPERSEDED)), 1);
    ck_assert_int_eq(disks_move(d, "data", "n0"), 0);
    settle(10 * 1000);
    ck_assert_uint_eq(count_copies("data", VOLUME_ROLE(SUPERSEDED)), 1);
}

TEST(the_policy_fails_over_but_not_after_a_short_outage)
{
    create("db", "volume_standby=5s" FAILOVER DATA "data");
    run_ms(20 * 1000);
    lose("n0");
    run_ms(100 * 1000);
    world_node_connect(w, "n0", true);
    settle(20 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    const char *second = standby_node();

    lose("n0");
    run_ms(130 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), second);
}

TEST(the_task_starts_right_after_a_failover)
{
    create("db", "volume_standby=1h" DATA "data");
    run_ms(60 * 1000);
    const char *second = standby_node();

    lose("n0");
    ck_assert_int_eq(disks_failover(d, "data"), 0);
    run_ms(3000);
    ck_assert_str_eq(disks_writer(d, "data"), second);
}

TEST_LOOP(a_failover_waits_until_a_cut_off_task_has_stopped, 0, 2)
{
    create("db", "volume_standby=5s task.stop_after_disconnect=60s" DATA "data");
    run_ms(20 * 1000);
    lose("n0");
    ck_assert_int_eq(disks_failover(d, "data"), 0);
    run_ms(65 * 1000);
    ck_assert_str_eq(volume("data")->holder->node_id, "n0");
    if (_i == 1)
        world_node_connect(w, "n0", true);
    run_ms(30 * 1000);
    ck_assert_uint_eq(disks_stats(d).failovers, _i == 0);
    ck_assert_str_ne(disks_writer(d, "data"), "");
}

/* ---- images ---- */

#define IMAGE " task.container.image="

static void update(const char *name, char *image, uint64_t replicas)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&a, &world_service(w, name)->spec->base);

    spec->task->container->image = image;
    spec->replicated->replicas = replicas;
    ck_assert_int_eq(world_service_update(w, name, spec), 0);
}

static bool awaits_images(void)
{
    Skep__VolumeProgressResponse progress = SKEP__VOLUME_PROGRESS_RESPONSE__INIT;

    mover_progress(w->mover, w->store, volume("data"), &progress);
    return progress.awaits_images;
}

TEST(the_target_pulls_with_the_login_of_the_cluster)
{
    Skep__RegistryLoginRequest login = SKEP__REGISTRY_LOGIN_REQUEST__INIT;

    login.registry = (char *)"docker.io";
    login.auth = (char *)"aHVi";
    ck_assert_int_eq(world_change(w, control_registry_login, &login.base), 0);
    create("db", IMAGE "db:1" DATA "data");
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_until(VOLUME_PHASE(STOPPING));
    ck_assert(disks_has_image(d, "n1", "db:1", "aHVi"));
}

TEST(tasks_run_until_the_target_has_their_images)
{
    create("db", IMAGE "db:1 task.container.registry_auth=c2VjcmV0" DATA "data" SECOND "wal");
    create("archiver", IMAGE "archiver:1" DATA "wal");
    create("other", IMAGE "other:1" DATA "unrelated");
    disks_set_pulls(d, "n1", DISKS_PULLS_HANG);
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    run_ms(10 * 1000);
    disks_change_leader(d);
    run_ms(10 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 3);
    ck_assert(awaits_images());
    ck_assert(mover_wants_image(w->mover, "n1", "db:1"));
    ck_assert(!mover_wants_image(w->mover, "n1", "other:1"));
    ck_assert(!mover_wants_image(w->mover, "n2", "db:1"));
    update("archiver", (char *)"archiver:2", 1);
    run_ms(5000);
    disks_set_pulls(d, "n1", DISKS_PULLS_WORK);
    run_until(VOLUME_PHASE(STOPPING));
    ck_assert(disks_has_image(d, "n1", "db:1", "c2VjcmV0"));
    ck_assert(disks_has_image(d, "n1", "archiver:2", ""));
    settle(6000);
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
    ck_assert(!mover_wants_image(w->mover, "n1", "db:1"));
}

TEST(a_missing_image_fails_the_move_without_a_restart)
{
    create("db", DATA "data");
    disks_set_pulls(d, "n1", DISKS_PULLS_FAIL);
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    settle(5000);
    ck_assert_str_eq(volume("data")->last_move->error,
                     "node n1 cannot get the image of service db: access denied");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
    ck_assert_uint_eq(volume("data")->n_copies, 0);
}

TEST(a_service_without_tasks_needs_no_image)
{
    create("db", IMAGE "db:1" DATA "data");
    update("db", (char *)"db:1", 0);
    run_ms(3000);
    disks_set_pulls(d, "n1", DISKS_PULLS_FAIL);
    ck_assert_int_eq(disks_move(d, "data", "n1"), 0);
    settle(5000);
    ck_assert_str_eq(volume("data")->holder->node_id, "n1");
}

TEST(a_drain_finds_a_node_that_can_get_the_image)
{
    create("db", DATA "data" NOT_ON "n1");
    disks_set_pulls(d, "n2", DISKS_PULLS_FAIL);
    disks_set_pulls(d, "n3", DISKS_PULLS_FAIL);
    world_node_availability(w, "n0", DRAIN);
    run_ms(20 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n0");
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_TASK), 1);
    disks_set_pulls(d, "n3", DISKS_PULLS_WORK);
    settle(120 * 1000);
    ck_assert_str_eq(disks_writer(d, "data"), "n3");
}

TEST(a_standby_node_keeps_the_current_image)
{
    create("db", "volume_standby=24h" IMAGE "db:1" DATA "data");
    run_ms(20 * 1000);
    ck_assert(disks_has_image(d, standby_node(), "db:1", ""));
    update("db", (char *)"db:2", 1);
    run_ms(5000);
    ck_assert(disks_has_image(d, standby_node(), "db:2", ""));
    disks_remove_images(d, standby_node());
    w->now_ms += 3600 * 1000;
    run_ms(5000);
    ck_assert(disks_has_image(d, standby_node(), "db:2", ""));
}

TEST_LOOP(a_standby_copy_does_not_depend_on_the_image, 0, 2)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        disks_set_pulls(d, nodes[i], _i == 0 ? DISKS_PULLS_FAIL : DISKS_PULLS_HANG);
    create("db", "volume_standby=10s" IMAGE "db:1" DATA "data");
    run_ms(40 * 1000);
    ck_assert_uint_ge(disks_stats(d).refreshes, 3);
    ck_assert_str_eq(volume("data")->standby_error, "");
    disks_set_pulls(d, standby_node(), DISKS_PULLS_WORK);
    run_ms(60 * 1000);
    ck_assert(disks_has_image(d, standby_node(), "db:1", ""));
}
