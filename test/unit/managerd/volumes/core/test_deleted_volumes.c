/* Tests how a protected project keeps removed volumes, and gets them back. */
#include "common/model/deleted_data.h"
#include "managerd/requests/core/harm.h"
#include "managerd/streams/core/proxied/deletions.h"
#include "managerd/volumes/core/deleted.h"
#include "test/unit/managerd/volumes/core/mirror_world.h"

#define PLAIN IN_PROJECT DATA
#define MIRRORED PLAIN MIRROR " mirror.name=shop"

FIXTURE(setup, teardown);

static void up(const char *spec)
{
    Skep__ProjectProtectRequest req = SKEP__PROJECT_PROTECT_REQUEST__INIT;

    req.name = keep("shop");
    req.protect = true;
    ck_assert_int_eq(world_change(&w, control_project_protect, &req.base), 0);
    deploy("db", spec);
    run_s(6);
}

static int try_remove(const char *name)
{
    Skep__VolumeRemoveRequest req = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    req.ref = keep(name);
    return world_change(&w, control_volume_remove, &req.base);
}

/* Returns the number of writes that the volume had. */
static uint64_t down_with(const char *name)
{
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    world_run_ms(&w, 2000); /* the tasks stop */
    ck_assert_msg(try_remove(name) == 0, "%s", w.e.message);
    run_s(3);
    uint64_t writes = acknowledged;

    acknowledged = 0;
    return writes;
}

static int try_undelete(int64_t since)
{
    Skep__VolumeUndeleteRequest req = SKEP__VOLUME_UNDELETE_REQUEST__INIT;

    req.name = keep("shop");
    req.since = since;
    return world_change(&w, control_volume_undelete, &req.base);
}

static void undelete(int64_t since, uint64_t writes)
{
    ck_assert_msg(try_undelete(since) == 0, "%s", w.e.message);
    world_run_ms(&w, 2000); /* the tasks stop */
    world_change_leader(&w);
    acknowledged = writes;
    run_s(10);
}

static int prune(bool deleted)
{
    Skep__VolumePruneRequest req = SKEP__VOLUME_PRUNE_REQUEST__INIT;

    req.ref = keep("data");
    req.deleted = deleted;
    int rc = world_change(&w, control_volume_prune, &req.base);

    run_s(2);
    return rc;
}

static size_t count_copies(void)
{
    size_t count = 0;

    for (const struct folder *f = folders; f < folders + FOLDERS_MAX; f++)
        count += same(f->name, "data") && f->copy[0] != '\0';
    return count;
}

static void let_pass(int64_t ns)
{
    w.wall_ns += ns;
    world_change_leader(&w);
    run_s(15);
}

/* Lets the next `up` start on another node than the data has. */
static void up_elsewhere(const char *spec)
{
    const char *node = keep(volume("data")->holder->node_id);

    world_node_availability(&w, node, AVAILABILITY(PAUSE));
    up(spec);
    world_node_availability(&w, node, AVAILABILITY(ACTIVE));
}

TEST_LOOP(the_data_comes_back_before_or_after_up, 0, 5)
{
    const char *spec = _i % 2 == 1 ? MIRRORED : PLAIN;

    up(spec);
    uint64_t writes = down_with("data");

    let_pass(DELETED_KEPT_NS / 24 * 23);
    ck_assert(writes > 0 && volume_is_deleted(volume("data")));
    if (_i >= 2)
        (_i == 4 ? up_elsewhere : up)(spec);
    undelete(0, writes);
    up(spec);
    expect_at_rest(_i % 2 == 1);
    let_pass(DELETED_KEPT_NS);
    ck_assert_uint_eq(count_copies(), _i >= 2);
}

TEST(a_task_with_an_added_volume_elsewhere_names_the_move)
{
    up(PLAIN);
    uint64_t writes = down_with("data");

    up_elsewhere(PLAIN VOLUME(1, "more"));
    undelete(0, writes);
    contains(newest_task("db")->status->error, "ctl volume move");
}

TEST_LOOP(a_second_removal_does_not_displace_the_first, 0, 3)
{
    const char *spec = _i == 1 ? MIRRORED : PLAIN;

    up(spec);
    run_s(5);
    uint64_t real = down_with("data");
    int64_t between = world_env(&w).wall_ns;

    ck_assert_int_eq(try_remove("data"), 0);
    (_i == 2 ? up_elsewhere : up)(spec);
    uint64_t later = down_with("data");

    undelete(0, real);
    up(spec);
    ck_assert_uint_gt(acknowledged, real);
    ck_assert_int_eq(try_undelete(0), -ERR_NOT_FOUND);
    contains(w.e.message, "ctl volume undelete shop --since ");
    undelete(between, later);
    expect_at_rest(_i == 1);
}

TEST_LOOP(it_goes_after_a_day_or_on_purpose, 0, 2)
{
    up(MIRRORED);
    (void)down_with("data");
    if (_i == 0)
        ck_assert_int_eq(prune(true), 0);
    let_pass(_i * DELETED_KEPT_NS);
    ck_assert_uint_eq(count_copies() + store_count(w.store, SKEP__KIND__KIND_VOLUME), 0);
    ck_assert_ptr_null(mirrors_named(w.store, "shop"));
}

TEST(an_ordinary_prune_leaves_it)
{
    up(MIRRORED);
    (void)down_with("data");
    up(MIRRORED);
    ck_assert_int_eq(prune(false), 0);
    ck_assert_uint_eq(count_copies(), 1);
}

TEST(pruning_what_was_set_aside_needs_a_yes)
{
    Skep__VolumePruneRequest req = SKEP__VOLUME_PRUNE_REQUEST__INIT;

    req.ref = keep("data");
    up(PLAIN);
    uint64_t writes = down_with("data");

    up(PLAIN);
    ck_assert_int_eq(harm_check(w.store, &req.base, w.tx, &w.e), 0);
    undelete(0, writes);
    ck_assert_int_eq(harm_check(w.store, &req.base, w.tx, &w.e), -ERR_PRECONDITION);
    contains(w.e.message, "set aside of volume data");
}

TEST_LOOP(earlier_copies_lose_their_deadline_when_the_data_is_back, 0, 3)
{
    up(PLAIN);
    (void)make(volume("data")->holder->node_id, "data", id_from_prng(&w.prng).s);
    let_pass(0);
    uint64_t writes = down_with("data");

    if (_i > 0)
        (_i == 2 ? up_elsewhere : up)(PLAIN);
    undelete(0, writes);
    let_pass(2 * DELETED_KEPT_NS);
    ck_assert_uint_eq(count_copies(), 1 + (_i > 0));
    ck_assert_int_eq(prune(false), 0);
    ck_assert_uint_eq(count_copies(), 0);
}

static void note_backup(void)
{
    Skep__Volume v = *volume("data");

    v.backed_up_at = v.archived_at = w.wall_ns;
    store_tx_update(w.tx, &v.base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

TEST(no_data_gets_the_backup_time_of_other_data)
{
    up(PLAIN);
    note_backup();
    uint64_t writes = down_with("data");

    up(PLAIN);
    ck_assert_int_eq(volume("data")->backed_up_at | volume("data")->archived_at, 0);
    note_backup();
    undelete(0, writes);
    ck_assert_int_eq(volume("data")->backed_up_at | volume("data")->archived_at, 0);
}

TEST(it_follows_its_mirror)
{
    up(MIRRORED);
    uint64_t writes = down_with("data");
    const char *former = active();

    world_node_availability(&w, former, AVAILABILITY(DRAIN));
    run_s(20);
    ck_assert(!same(active(), former) && volume_is_deleted(volume("data")));
    undelete(0, writes);
    up(MIRRORED);
    expect_at_rest(true);
}

TEST(the_day_begins_when_the_host_is_back)
{
    up(PLAIN);
    const char *node = keep(volume("data")->holder->node_id);

    world_node_connect(&w, node, false);
    uint64_t writes = down_with("data");

    let_pass(2 * DELETED_KEPT_NS);
    ck_assert_int_eq(try_undelete(0), -ERR_PRECONDITION);
    world_node_connect(&w, node, true);
    returned_ms = w.now_ms;
    run_s(10);
    undelete(0, writes);
    up(PLAIN);
    expect_at_rest(false);
}

TEST_LOOP(data_that_a_full_disk_has_not_set_aside_comes_back, 0, 6)
{
    const char *spec = _i % 2 == 1 ? MIRRORED : PLAIN;

    up(spec);
    full = _i < 4;
    mute = !full; /* the step has happened, but the leader does not know */
    uint64_t writes = down_with("data");

    mute = false;
    if (_i == 2 || _i == 3)
        up(spec);
    full &= _i != 2; /* the service has started on another node, which has room */
    ck_assert(_i == 2 || volume("data")->copies[0]->in_engine);
    undelete(0, writes);
    ck_assert(volume("data")->operation == NULL && volume("data")->last_move->error[0] == '\0');
    up(spec);
    expect_at_rest(_i % 2 == 1);
}

TEST(a_task_says_why_it_waits_for_a_full_mirror_until_a_prune)
{
    up(MIRRORED);
    full = true;
    (void)down_with("data");
    up(MIRRORED);
    contains(newest_task("db")->status->error, "aside: no space left; 'ctl volume undelete'");
    run_s(60); /* the pauses between attempts grow */
    ck_assert_int_eq(prune(true), 0);
    ck_assert_ptr_null(volume("data") != NULL ? volume_copy_in_engine(volume("data"), active())
                                              : NULL);
    run_s(10);
    ck_assert_uint_eq(count_copies(), 0);
    expect_at_rest(true);
}

TEST(data_that_was_never_set_aside_outlasts_a_failed_undelete)
{
    up(PLAIN);
    const char *host = keep(volume("data")->holder->node_id);

    full = true;
    uint64_t writes = down_with("data");

    up(PLAIN);
    ck_assert_int_eq(try_undelete(0), 0);
    world_node_connect(&w, host, false);
    world_run_ms(&w, 2000);
    ck_assert(volume("data")->operation == NULL && volume("data")->last_move->error[0] != '\0');
    world_node_connect(&w, host, true);
    returned_ms = w.now_ms;
    full = false;
    run_s(10);
    undelete(0, writes);
    expect_at_rest(false);
}

TEST_LOOP(only_an_agent_that_knows_it_is_told_that_the_data_may_be_in_place, 0, 2)
{
    Skep__VolumeStep **steps = NULL;

    up(PLAIN);
    const char *host = keep(volume("data")->holder->node_id);

    (void)down_with("data");
    up_elsewhere(PLAIN);
    describe(host, _i == 0 ? "feature_level=7" : "feature_level=8");
    ck_assert_int_eq(try_undelete(0), 0);
    world_run_ms(&w, 2000); /* the tasks stop */
    ck_assert_uint_eq(mover_steps(w.mover, host, &arena, &steps), 1);
    ck_assert_int_eq(steps[0]->action, ACTION(ACTIVATE));
    ck_assert_str_eq(steps[0]->aside_id, _i == 0 ? "" : steps[0]->copy_id);
}

TEST(a_move_takes_the_record_of_deleted_data_over)
{
    Skep__VolumeMoveRequest req = SKEP__VOLUME_MOVE_REQUEST__INIT;

    up(PLAIN);
    uint64_t writes = down_with("data");

    req.ref = keep("data");
    req.node = keep(volume("data")->holder->node_id);
    up_elsewhere(PLAIN);
    ck_assert_msg(world_change(&w, control_volume_move, &req.base) == 0, "%s", w.e.message);
    run_s(10);
    undelete(0, writes);
    expect_at_rest(false);
}

TEST(a_choice_by_time_leaves_other_volumes_for_later)
{
    up(PLAIN VOLUME(1, "more"));
    uint64_t writes = down_with("data");
    int64_t between = world_env(&w).wall_ns;

    ck_assert_int_eq(try_remove("more"), 0);
    run_s(3);
    undelete(between, 0);
    ck_assert(volume_is_deleted(volume("data")) && !volume_is_deleted(volume("more")));
    undelete(0, writes);
    up(PLAIN);
    expect_at_rest(false);
}

/* No agent could set it aside, and until then no task could use the name on that host. */
TEST(nothing_is_kept_of_a_lost_mirror)
{
    up(MIRRORED);
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    ProtobufCMessage *lost = message_clone_arena(&arena, &the_mirror()->base);

    spec_set_all(lost, &arena, "sides[0].state=STALE sides[1].state=STALE");
    store_tx_update(w.tx, lost, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    ck_assert_int_eq(try_remove("data"), 0);
    ck_assert_ptr_null(volume_first_named(w.store, "data"));
}

TEST(it_is_not_said_to_be_on_its_way_out)
{
    up(PLAIN);
    (void)down_with("data");
    const struct data_facts d = { .volume = volume("data"),
                                  .holder = store_node(w.store, volume("data")->holder->node_id) };

    ck_assert_int_eq(data_state_of(&d), DATA_RELEASED);
}

/* Otherwise it would stay, and `status` would call the volume missing. */
TEST(a_copy_that_is_found_later_goes_too)
{
    up(PLAIN);
    (void)down_with("data");
    (void)make(volume("data")->holder->node_id, "data", id_from_prng(&w.prng).s);
    let_pass(DELETED_KEPT_NS / 2);
    ck_assert_uint_eq(count_copies(), 2);
    let_pass(DELETED_KEPT_NS);
    ck_assert_uint_eq(count_copies() + store_count(w.store, SKEP__KIND__KIND_VOLUME), 0);
}

static int ask_engine(const char *method, const char *path)
{
    Skep__ExchangeRequest req = SKEP__EXCHANGE_REQUEST__INIT;
    const struct exchange_target to = { .node = store_node(w.store, newest_task("db")->node_id),
                                        .container_id = "" };

    req.method = keep(method);
    req.path = keep(path);
    return exchange_check_deletion(w.store, &req, &to, &w.e);
}

TEST(what_cannot_set_it_aside_is_refused)
{
    deploy("db", PLAIN);
    run_s(6);
    ck_assert_int_eq(ask_engine("DELETE", "/volumes/data"), 0);
    up(PLAIN);
    ck_assert_int_eq(ask_engine("DELETE", "/volumes/data?force=1"), -ERR_PRECONDITION);
    ck_assert_int_eq(ask_engine("POST", "/v1.43/volumes/prune"), -ERR_PRECONDITION);
    ck_assert_int_eq(ask_engine("DELETE", "/volumes/other"), 0);
    ck_assert_int_eq(ask_engine("GET", "/volumes/data"), 0);
    describe(volume("data")->holder->node_id, "feature_level=4");
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    ck_assert_int_eq(try_remove("data"), -ERR_PRECONDITION);
    contains(w.e.message, "too old");
}

TEST(the_next_service_gets_an_anonymous_volume)
{
    up(IN_PROJECT);
    Skep__Task *t = (Skep__Task *)message_clone_arena(&arena, &newest_task("db")->base);

    spec_set_all(&t->status->base, &arena, "volumes[0].key=/data volumes[0].value=" ANONYMOUS);
    store_tx_update(w.tx, &t->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    run_s(3);
    ck_assert_int_eq(ask_engine("DELETE", "/containers/db.1?force=1&v=1"), -ERR_PRECONDITION);
    ck_assert_int_eq(ask_engine("DELETE", "/containers/db.1?v=false"), 0);
    undelete(0, down_with(ANONYMOUS));
    up(IN_PROJECT);
    ck_assert_uint_eq(newest_task("db")->n_volumes, 1);
    ck_assert_str_eq(newest_task("db")->volumes[0]->value, ANONYMOUS);
    ck_assert(volume(ANONYMOUS)->anonymous);
}
