/* managerd/mirrors/core: the keeper and its rule, with the orchestrator, the scheduler and the
 * hosts of test/sim/cluster_mirrors.h. */
#include "managerd/mirrors/core/requests.h"
#include "managerd/model/mirror_hosts.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_advice.h"
#include "managerd/plans/core/sandbox.h"
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

/* ---- any accidents ---- */

static void have_accident(struct prng *p, const Skep__Mirror **backup)
{
    size_t host = prng_below(p, ARRAY_LEN(nodes));
    bool good = prng_below(p, 3) > 0;

    switch (prng_below(p, 12)) {
    case 0:
        drbd_set_power(d, host, good);
        break;
    case 1:
        power(host, good);
        break;
    case 2:
        drbd_set_agent(d, host, good);
        break;
    case 3:
    case 4:
        drbd_set_link(d, host, good);
        break;
    case 5: /* the verdict need not be true */
    case 6:
        world_node_connect(w, nodes[host], good);
        break;
    case 7:
        world_node_availability(w, nodes[host], good ? ACTIVE : DRAIN);
        break;
    case 8:
        drbd_replay(d, host);
        break;
    case 9:
        change_leader();
        break;
    case 10: /* the link flaps between two looks of the agent */
        drbd_set_link(d, host, false);
        drbd_set_link(d, host, true);
        break;
    default:
        if (good)
            *backup = copy_of(&mirror()->base);
        else if (*backup != NULL && (*backup)->formatted && seed % 4 == 0)
            restore(*backup);
    }
}

static void end_faults(void)
{
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++) {
        power(i, true);
        drbd_set_agent(d, i, true);
        drbd_set_link(d, i, true);
        drbd_set_pace(d, i, DRBD_FAST);
        world_node_availability(w, nodes[i], ACTIVE);
    }
}

/* These runs have no task, and so no volume that a request could name. */
static int force_mirror_over(const struct control_env *env, const ProtobufCMessage *request,
                             struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__Volume *v = mirror_as_volume(env->arena, mirror());
    Skep__VolumeFailoverRequest forced = *(const Skep__VolumeFailoverRequest *)request;

    (void)subject;
    forced.force = true;
    return v != NULL ? mirror_request_failover(env, v, &forced, tx, e) : -ERR_PRECONDITION;
}

static void choose_copy(size_t host)
{
    const Skep__MirrorSide *side = mirror_side_on(mirror(), nodes[host]);

    if (side == NULL || mirror()->in_doubt || mirror_active_side(mirror())->went_back == NULL)
        return;
    const bool loses = side->went_back != NULL || !mirror_side_is_current(side);

    if (fail_over_as("db", nodes[host]) == 0 && loses)
        (void)drbd_accept_loss(d, host, mirror()->id);
}

static void set_back(struct prng *p, size_t host)
{
    const bool resumed = prng_below(p, 2) == 0;

    (void)drbd_set_back(d, host, resumed ? DRBD_RESUMED : DRBD_BOOTED);
    if (!resumed && seed % 5 == 0)
        drbd_start_agent(d, host, prng_below(p, 3) == 0);
    drbd_set_power(d, host, true);
}

static void have_setback(struct prng *p)
{
    const size_t host = prng_below(p, ARRAY_LEN(nodes)), next = (host + 1) % ARRAY_LEN(nodes);
    const bool rare = prng_below(p, 4) == 0;

    switch (prng_below(p, 10)) {
    case 0:
    case 1:
        drbd_take_snapshot(d, host);
        drbd_take_snapshot(d, next);
        break;
    case 2:
        set_back(p, host);
        if (rare)
            set_back(p, next);
        break;
    case 3:
        drbd_set_pace(d, host, (enum drbd_pace)prng_below(p, DRBD_NEVER_IN_SYNC + 1));
        run_ms(rare ? 20000 : 0);
        break;
    case 4:
        choose_copy(host);
        break;
    case 5:
        if (rare)
            (void)world_change(w, force_mirror_over,
                               &MESSAGE_NEW(&arena, volume_failover_request)->base);
        else
            drbd_start_agent(d, host, false);
        break;
    case 6:
        drbd_set_idle(d, rare);
        if (rare && prng_below(p, 4) == 0)
            drbd_clone(d, host, next);
        break;
    default:
        end_faults();
        run_ms(prng_below(p, 6000));
    }
}

static void live(uint64_t number, bool with_setbacks)
{
    const Skep__Mirror *backup = NULL;
    struct prng p;

    begin(number);
    prng_init(&p, ~seed);
    w->flight_ticks_max = (uint32_t)prng_below(&p, 4);
    drbd_set_delay(d, (uint32_t)prng_below(&p, 700000));
    if (seed % 5 == 0)
        drbd_start_agent(d, seed % ARRAY_LEN(nodes), true);
    for (int i = 0; i < 200; i++) {
        if (with_setbacks && prng_below(&p, 2) == 0)
            have_setback(&p);
        else
            have_accident(&p, &backup);
        run_ms(WORLD_TICK_MS * prng_below(&p, 12));
    }
    drbd_set_delay(d, 0);
    drbd_set_idle(d, false);
    end_faults();
    run_ms(30000);
    for (size_t i = 0; with_setbacks && i < ARRAY_LEN(nodes) && safety() != MIRROR_SAFE; i++) {
        choose_copy((seed + i) % ARRAY_LEN(nodes));
        run_ms(30000);
    }
    ck_assert_msg(safety() == MIRROR_SAFE && writes(), "seed %" PRIu64 " ends %s", seed,
                  mirror_safety_str(safety()));
    teardown();
}

TEST_LOOP(no_acknowledged_write_is_lost, 0, 10)
{
    for (uint64_t n = 0; n < 30; n++)
        live(1 + 30 * (uint64_t)_i + n, false);
}

TEST_LOOP(no_older_copy_is_used_unnoticed, 0, 10)
{
    for (uint64_t n = 0; n < 15; n++)
        live(1 + 15 * (uint64_t)_i + n, true);
}

FIXTURE(setup, teardown);

TEST(an_encrypted_side_is_told_the_mtu_of_its_peer)
{
    Skep__Cluster *cluster = copy_of(&store_cluster(w->store)->base);
    Skep__Node *peer = copy_of(&store_node(w->store, "n1")->base);
    Skep__MirrorAssignment **list;

    cluster->spec->encrypt_networks = true;
    put(&cluster->base);
    peer->description->network = MESSAGE_NEW(&arena, node_network);
    peer->description->network->mtu = 1400;
    put(&peer->base);
    ck_assert_uint_eq(keeper_assignments(w->store, "n0", &arena, &list), 1);
    ck_assert_uint_eq(list[0]->peer_mtu, 1400);
}

/* ---- failures ---- */

TEST(the_task_follows_a_failover_without_a_wait)
{
    expect_safe("n0", "n1");
    power(0, false);
    run_ms(2000);
    expect_serving("n1");
    ck_assert_int_eq(data()->last_move->type, SKEP__VOLUME_OPERATION__TYPE__FAILOVER);
    ck_assert_int_eq(safety(), MIRROR_ONE_COPY);
    power(0, true);
    run_ms(3000);
    expect_safe("n1", "n0");
}

TEST(a_task_that_also_writes_elsewhere_keeps_the_wait)
{
    ck_assert_int_eq(world_service_update(w, "db",
                                          spec_service(&arena, "db",
                                                       DB " task.container.mounts[1].type=BIND "
                                                          "task.container.mounts[1].source=/nfs "
                                                          "task.container.mounts[1].target=/nfs")),
                     0);
    run_ms(20000);
    power(0, false);
    run_ms(2000);
    ck_assert_str_eq(task_node(), "n0");
    run_ms(40000);
    expect_serving("n1");
}

TEST(a_host_whose_agent_alone_is_dead_is_fenced)
{
    drbd_set_agent(d, 0, false);
    world_node_connect(w, "n0", false);
    run_ms(2000);
    expect_serving("n1");
    ck_assert_uint_gt(drbd_frozen_ticks(d), 0);
}

/* The other host says nothing of the link, as just after its boot; or is down; or lacks it too. */
TEST_LOOP(a_missing_link_is_not_reported_on_the_word_of_one_host, 0, 6)
{
    Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;
    Skep__MirrorStatus *status = MESSAGE_NEW(&arena, mirror_status);

    if (_i / 2 == 1)
        power(1, false);
    run_ms(2000);
    drbd_set_agent(d, 0, false);
    status->id = mirror()->id;
    status->epoch = mirror()->epoch;
    status->primary = status->mounted = true;
    status->disk_id = mirror_active_side(mirror())->disk_id;
    status->disk = SKEP__MIRROR_STATUS__DISK__WHOLE;
    status->error = (char *)"a fault";
    status->lacks_only_link = _i % 2;
    LIST_ADD(&arena, report.n_statuses, report.statuses, status);
    keeper_check_sessions(drbd_keeper(d), NULL, NULL);
    ck_assert(keeper_report(drbd_keeper(d), "n0", &report));
    if (_i / 2 == 2) {
        drbd_set_agent(d, 1, false);
        status->primary = status->mounted = false;
        status->disk_id = mirror_standby_side(mirror())->disk_id;
        ck_assert(keeper_report(drbd_keeper(d), "n1", &report));
    }
    world_wake_cores(w);
    run_ms(30000);
    ck_assert_str_eq(mirror_active_side(mirror())->error, _i == 1 || _i == 3 ? "" : "a fault");
}

TEST(a_broken_link_keeps_the_active_side)
{
    drbd_set_link(d, 0, false);
    run_ms(1000);
    expect_serving("n0");
    ck_assert_int_ne(safety(), MIRROR_SAFE);
    drbd_set_link(d, 0, true);
    run_ms(2000);
    expect_safe("n0", "n1");
}

TEST_LOOP(hosts_that_boot_together_keep_their_roles, 0, 2)
{
    uint64_t epoch = mirror()->epoch;

    power(0, false);
    power(1, false);
    run_ms(KEEPER_REPLACE_MS + 5000);
    power((size_t)_i, true);
    run_ms(4000);
    power(1 - (size_t)_i, true);
    run_ms(30000);
    expect_safe("n0", "n1");
    ck_assert_uint_eq(mirror()->epoch, epoch);
}

TEST_LOOP(of_two_hosts_without_power_either_goes_on, 0, 2)
{
    power(0, false);
    power(1, false);
    run_ms(60000);
    power((size_t)_i, true);
    run_ms(30000);
    expect_serving(nodes[_i]);
}

TEST(a_host_that_stays_away_is_replaced)
{
    power(1, false);
    run_ms(KEEPER_REPLACE_MS - 5000);
    ck_assert_str_eq(mirror_standby_side(mirror())->node_id, "n1");
    run_ms(10000);
    expect_safe("n0", "n2");
    power(1, true);
    run_ms(2000);
    ck_assert_uint_eq(drbd_disk_count(d, 1), 0);
    ck_assert_uint_eq(mirror()->n_former_sides, 0);
}

TEST_LOOP(a_lost_disk_is_replaced_at_once, 0, 2)
{
    world_node_availability(w, "n2", DRAIN);
    drbd_lose_disks(d, (size_t)_i);
    run_ms(5000);
    expect_safe(nodes[1 - _i], nodes[_i]);
}

TEST(a_host_that_joins_again_keeps_its_copy)
{
    const char *disk_id = arena_strdup(&arena, mirror_standby_side(mirror())->disk_id);

    world_node_availability(w, "n2", DRAIN);
    power(1, false);
    world_node_remove(w, "n1");
    run_ms(2000);
    join_again(1);
    expect_safe("n0", "again");
    ck_assert_str_eq(mirror_standby_side(mirror())->disk_id, disk_id);
}

TEST(the_only_current_copy_serves_when_its_host_joins_again)
{
    world_node_availability(w, "n2", DRAIN);
    power(1, false);
    run_ms(2000);
    power(0, false);
    power(1, true);
    world_node_remove(w, "n0");
    run_ms(3000);
    join_again(0);
    run_ms(20000);
    expect_safe("again", "n1");
}

TEST_LOOP(only_an_operator_takes_a_stale_copy, 0, 2)
{
    refused(fail_over(""), "node n0 is not down");
    power(1, false);
    run_ms(2000);
    power(0, false);
    refused(fail_over(""), "no host that is ready has a whole copy");
    power(1, true);
    run_ms(KEEPER_REPLACE_MS + 5000);
    ck_assert_int_eq(safety(), MIRROR_UNAVAILABLE);
    refused(fail_over(""), "the copy on n1 lacks the writes since");
    contains(w->e.message, "'ctl volume failover data --from n1'");
    if (_i == 1) {
        world_node_remove(w, "n0");
        run_ms(3000);
        contains(volume_advice(&arena, &(struct core_env){ .store = w->store }, data(), 0),
                 "run 'ctl volume failover data@n0' for");
        refused(fail_over_as("data@n0", ""), "recover host n0, or switch it off");
        contains(w->e.message, "--from n1' to lose them for good, in all volumes");
        power(1, false);
        contains(volume_advice(&arena, &(struct core_env){ .store = w->store }, data(), 0),
                 "start node n1 for the mirror's copy");
        power(1, true);
        run_ms(3000);
    }
    ck_assert_int_eq(fail_over("n1"), 0);
    (void)drbd_accept_loss(d, 1, mirror()->id);
    run_ms(3000);
    expect_serving("n1");
}

TEST(long_hostnames_cut_neither_the_warning_nor_the_command)
{
    power(1, false);
    run_ms(2000);
    power(0, false);
    power(1, true);
    Skep__Node *node = copy_of(&store_node(w->store, "n1")->base);

    node->description->hostname = (char *)"ip-172-31-10-100.eu-central-1.compute.internal";
    put(&node->base);
    run_ms(3000);
    refused(fail_over(""), "recover the other host, or switch it off");
    contains(w->e.message, "'ctl volume failover data --from n1'");
    ck_assert_int_eq(fail_over("n1"), 0);
}

/* ---- restored managers ---- */

TEST(restored_managers_wait_for_the_host_that_knows_better)
{
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    power(0, false);
    run_ms(3000);
    power(1, false);
    restore(backup);
    power(0, true);
    run_ms(60000);
    ck_assert(mirror()->in_doubt && !writes());
    refused(fail_over(""), "the copy on n0 may lack writes");
    power(1, true);
    run_ms(30000);
    expect_safe("n1", "n0");
}

TEST(a_mirror_keeps_the_sectors_of_its_first_host)
{
    Skep__MirrorAssignment **told;

    ck_assert(!mirror()->large_sectors);
    teardown();
    begin(1);
    Skep__Node *node = copy_of(&store_node(w->store, "n0")->base);

    node->description->mirrors->large_sectors = true;
    put(&node->base);
    run_ms(3000);
    ck_assert_int_eq(world_service_create(w, spec_service(&arena, "db", DB)), 0);
    run_ms(20000);
    Skep__Mirror *backup = copy_of(&mirror()->base);

    ck_assert_int_eq(move_to("n1"), 0);
    run_ms(20000);
    backup->large_sectors = false;
    restore(backup);
    run_ms(20000);
    ck_assert_uint_eq(keeper_assignments(w->store, "n1", &arena, &told), 1);
    ck_assert(told[0]->large_sectors);
}

TEST(an_operator_ends_a_doubt)
{
    power(0, false);
    restore(copy_of(&mirror()->base));
    run_ms(60000);
    ck_assert(!writes());
    ck_assert_int_eq(fail_over("n1"), 0);
    run_ms(3000);
    power(0, true);
    run_ms(3000);
    expect_safe("n1", "n0");
}

/* The standby host has joined after the backup, and so has to join again. */
TEST(a_host_that_joins_restored_managers_ends_the_doubt)
{
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    power(0, false);
    run_ms(3000);
    power(1, false);
    world_node_remove(w, "n1");
    restore(backup);
    power(0, true);
    world_node_add(w, "again");
    Skep__Node *node = copy_of(&store_node(w->store, "again")->base);

    node->description->hostname = (char *)"n1";
    put(&node->base);
    drbd_rejoin(d, 1, "again");
    drbd_set_power(d, 1, true);
    run_ms(30000);
    expect_safe("again", "n0");
}

/* ---- planned changes ---- */

TEST(a_short_drain_changes_sides_and_copies_nothing)
{
    int64_t since = mirror_active_side(mirror())->since;

    world_node_availability(w, "n0", DRAIN);
    run_ms(60000);
    expect_serving("n1");
    ck_assert(data()->last_move->automatic);
    ck_assert_str_eq(data()->last_move->error, "");
    world_node_availability(w, "n0", ACTIVE);
    expect_safe("n1", "n0");
    ck_assert_int_eq(mirror_standby_side(mirror())->since, since);
    ck_assert_uint_eq(drbd_frozen_ticks(d), 0);
}

TEST(a_drain_of_both_hosts_takes_a_third)
{
    world_node_availability(w, "n1", DRAIN);
    world_node_availability(w, "n0", DRAIN);
    run_ms(10000);
    expect_serving("n2");
    world_node_availability(w, "n2", DRAIN);
    run_ms(1000);
    contains(data()->drain_error, "node n0 is drained");
}

TEST(the_disk_is_released_only_after_the_task_has_stopped)
{
    ck_assert_int_eq(
        world_service_update(w, "db",
                             spec_service(&arena, "db", DB " task.container.image=db:stubborn-20")),
        0);
    run_ms(20000);
    ck_assert_int_eq(move_to("n1"), 0);
    run_ms(10000);
    ck_assert(mirror_holds_tasks(mirror()) && writes());
    ck_assert_int_eq(move_to(NULL), 0);
    run_ms(30000);
    expect_safe("n0", "n1");
    ck_assert_str_eq(data()->last_move->error, "an operator cancelled it");
}

TEST_LOOP(a_move_ends_on_the_named_host, 1, 3)
{
    ck_assert_int_eq(move_to(nodes[_i]), 0);
    const char *id = arena_strdup(&arena, data()->operation->id);

    refused(move_to("n2"), "already moving");
    run_ms(1000);
    change_leader();
    run_ms(10000);
    expect_safe(nodes[_i], "n0");
    ck_assert_str_eq(data()->last_move->id, id);
    ck_assert_str_eq(data()->last_move->error, "");
}

TEST(a_host_that_does_not_let_go_keeps_the_task)
{
    drbd_set_busy(d, 0, true);
    ck_assert_int_eq(move_to("n1"), 0);
    run_ms(KEEPER_RELEASE_MS + 10000);
    expect_safe("n0", "n1");
    contains(data()->last_move->error, "node n0 has not let go");
}

TEST_LOOP(a_shutdown_freezes_no_write, 0, 2)
{
    shut_down((size_t)_i);
    run_ms(5000);
    power((size_t)_i, false);
    run_ms(1000);
    expect_serving(nodes[1 - _i]);
    ck_assert_uint_eq(drbd_frozen_ticks(d), 0);
}

TEST(changed_constraints_move_the_mirror)
{
    ck_assert_int_eq(
        world_service_update(w, "db",
                             spec_service(&arena, "db",
                                          DB " task.placement.constraints[0].key=node.hostname "
                                             "task.placement.constraints[0].not_equal=true "
                                             "task.placement.constraints[0].value=n0")),
        0);
    run_ms(30000);
    expect_serving("n1");
    run_ms(KEEPER_REPLACE_MS);
    expect_safe("n1", "n2");
}

/* ---- with the other cores ---- */

TEST(the_mover_pulls_the_image_and_leaves_the_change_alone)
{
    world_use_mover(w);
    run_ms(1000);
    const char *image = world_service(w, "db")->spec->task->container->image;

    ck_assert(mover_wants_image(w->mover, "n1", image));
    ck_assert(!mover_wants_image(w->mover, "n2", image));
    ck_assert_int_eq(move_to("n1"), 0);
    run_ms(5000);
    expect_safe("n1", "n0");
    ck_assert_str_eq(data()->last_move->error, "");
    ck_assert_uint_eq(data()->n_copies, 0);
}

static void end_pull(const char *node)
{
    Skep__VolumeStepReport report = SKEP__VOLUME_STEP_REPORT__INIT;
    Skep__VolumeStepStatus *status = MESSAGE_NEW(&arena, volume_step_status);
    Skep__VolumeStep **steps;

    ck_assert_uint_eq(mover_steps(w->mover, node, &arena, &steps), 1);
    status->id = steps[0]->id;
    status->state = SKEP__VOLUME_STEP_STATUS__STATE__DONE;
    LIST_ADD(&arena, report.n_statuses, report.statuses, status);
    ck_assert(mover_report(w->mover, node, &report));
}

/* The pull ends, it hangs, or the active host shuts down. */
TEST_LOOP(a_planned_change_waits_for_the_image_but_not_for_ever, 0, 3)
{
    world_use_mover(w);
    keeper_check_images(drbd_keeper(d), mover_image_lack, w->mover);
    run_ms(1000);
    world_node_availability(w, "n0", DRAIN);
    run_ms(60000);
    expect_serving("n0");
    if (_i == 0)
        end_pull("n1");
    if (_i == 2)
        shut_down(0);
    run_ms(_i == 1 ? KEEPER_PULL_MS : 5000);
    expect_serving("n1");
}

/* The active host is drained, is lost, or is lost with the only current copy. */
TEST_LOOP(a_plan_foresees_the_sides, 0, 3)
{
    drbd_set_link(d, 1, _i < 2);
    run_ms(1000);
    if (_i == 0)
        world_node_availability(w, "n0", DRAIN);
    else
        power(0, false);
    struct store_snapshot *snapshot = store_snapshot_take(w->store);
    const struct sandbox_setup plan = { .snapshot = snapshot, .wall_ns = w->wall_ns };
    struct sandbox *b = sandbox_new(&plan);

    ck_assert_int_eq(sandbox_play(b), SANDBOX_AT_REST);
    const struct store *s = sandbox_store(b);
    struct store_iter it;

    ck_assert_str_eq(volume_first_named(s, "data")->holder->node_id, _i < 2 ? "n1" : "n0");
    const Skep__Task *t = store_node_tasks(s, "n1", &it);

    ck_assert_int_eq(t != NULL && t->status->state == SKEP__TASK_STATE__TASK_RUNNING, _i < 2);
    sandbox_free(b);
    store_snapshot_free(snapshot);
}

/* ---- size, port and removal ---- */

static void ask_for(uint64_t bytes)
{
    Skep__Mirror *m = copy_of(&mirror()->base);

    m->spec->size_bytes = bytes;
    put(&m->base);
    run_ms(1000);
}

TEST(it_grows_only_with_room_on_both_hosts)
{
    ask_for(2 * GIB);
    ck_assert_uint_eq(mirror()->size_bytes, 2 * GIB);
    ask_for(2 * DRBD_ROOM_BYTES);
    ck_assert_uint_eq(mirror()->size_bytes, 2 * GIB);
    contains(mirror()->error, "node n0 has no room");
    expect_safe("n0", "n1");
}

TEST(a_wish_that_no_two_hosts_can_hold_is_refused)
{
    const struct core_env env = world_env(w);
    struct mirror_need need = { .name = "big", .size_bytes = 2 * DRBD_ROOM_BYTES };
    Skep__Node *node = copy_of(&store_node(w->store, "n1")->base);

    refused(mirror_hosts_check(&env, &need, &w->e), "needs two hosts; node n0 has no room");
    need.size_bytes = GIB;
    ck_assert_int_eq(mirror_hosts_check(&env, &need, &w->e), 0);
    world_node_remove(w, "n2");
    node->description->mirrors->lack = (char *)"no module";
    put(&node->base);
    refused(mirror_hosts_check(&env, &need, &w->e), "node n1: no module");
    world_node_remove(w, "n1");
    refused(mirror_hosts_check(&env, &need, &w->e), "the cluster has one");
}

TEST(its_port_meets_no_other)
{
    Skep__Cluster *cluster = copy_of(&store_cluster(w->store)->base);

    refused(world_service_create(w, spec_service(&arena, "web",
                                                 "endpoint.ports[0].target_port=80 "
                                                 "endpoint.ports[0].published_port=7800")),
            "carries the traffic of a mirror");
    ck_assert_int_eq(world_service_create(w, spec_service(&arena, "web",
                                                          "endpoint.ports[0].target_port=80 "
                                                          "endpoint.ports[0].published_port=7801")),
                     0);
    create_mirror("m2", "other");
    run_ms(1000);
    ck_assert_uint_eq(mirrors_get(w->store, "m2")->port, 7802);
    cluster->spec->data_path_port = 7800;
    put(&cluster->base);
    run_ms(3000);
    ck_assert_uint_eq(mirror()->port, 7803);
    expect_safe("n0", "n1");
}

TEST(a_removal_waits_for_every_disk)
{
    Skep__Mirror *m = copy_of(&mirror()->base);

    ck_assert_int_eq(world_service_remove(w, "db"), 0);
    store_tx_remove(w->tx, SKEP__KIND__KIND_VOLUME, data()->id, 0);
    power(1, false);
    m->spec->annotations->name = mirrors_retired_name(&arena, m);
    m->removing = true;
    put(&m->base);
    run_ms(3000);
    ck_assert_uint_eq(mirror()->n_former_sides, 1);
    power(1, true);
    run_ms(3000);
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_MIRROR), 0);
    ck_assert_uint_eq(drbd_disk_count(d, 0) + drbd_disk_count(d, 1), 0);
}

TEST(a_disk_that_its_host_has_yet_to_report_is_not_forgotten)
{
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        drbd_set_agent(d, i, false);
    create_mirror("m2", "new");
    run_ms(1000);
    Skep__Mirror *m = copy_of(&mirrors_get(w->store, "m2")->base);

    m->removing = true;
    put(&m->base);
    run_ms(3000);
    ck_assert_ptr_nonnull(mirrors_get(w->store, "m2"));
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        drbd_set_agent(d, i, true);
    run_ms(3000);
    ck_assert_ptr_null(mirrors_get(w->store, "m2"));
}

TEST(a_mirror_that_begins_anew_after_a_restore_forgets_its_move)
{
    Skep__Mirror *backup = copy_of(&mirror()->base);

    backup->wished_node_id = (char *)"n2";
    drbd_wipe(d, 0);
    drbd_wipe(d, 1);
    restore(backup);
    run_ms(20000);
    ck_assert_int_eq(safety(), MIRROR_SAFE);
    ck_assert_ptr_null(data()->operation);
}

TEST(a_record_of_a_deleted_disk_does_not_keep_restored_managers_in_doubt)
{
    Skep__MirrorAssignment *former = MESSAGE_NEW(&arena, mirror_assignment);
    Skep__MirrorStatus *status = MESSAGE_NEW(&arena, mirror_status);
    Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    status->id = backup->id;
    status->disk_id = (char *)"deleted";
    status->disk = SKEP__MIRROR_STATUS__DISK__ABSENT;
    status->stored = former;
    LIST_ADD(&arena, report.n_statuses, report.statuses, status);
    drbd_wipe(d, 0);
    drbd_wipe(d, 1);
    drbd_set_agent(d, 2, false);
    restore(backup);
    run_ms(3000);
    ck_assert(mirror()->in_doubt);
    keeper_check_sessions(drbd_keeper(d), NULL, NULL);
    (void)keeper_report(drbd_keeper(d), "n2", &report);
    world_wake_cores(w);
    world_tick(w);
    ck_assert(!mirror()->in_doubt);
}

TEST(at_rest_it_writes_nothing_and_reads_show_no_key)
{
    drbd_set_idle(d, true);
    run_ms(10000);
    uint64_t version = store_version(w->store);
    const Skep__Mirror *shown = kind_info(SKEP__KIND__KIND_MIRROR)->redact(&arena, mirror());

    ck_assert(mirror()->link_key.len > 0 && shown->link_key.len == 0);
    change_leader();
    run_ms(60000);
    ck_assert_uint_eq(store_version(w->store), version);
}
