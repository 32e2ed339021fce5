/* Tests which volumes lie on which mirror. */
#include "managerd/model/volume_moves.h"
#include "managerd/requests/core/mirror_checks.h"
#include "test/lib/status_text.h"
#include "test/unit/managerd/volumes/core/mirror_world.h"

FIXTURE(setup, teardown);

/* ---- new volumes ---- */

TEST(a_new_volume_waits_for_its_mirror_and_begins_there)
{
    deploy("db", MIRROR DATA);
    world_run_ms(&w, 3000);
    contains(newest_task("db")->status->error, "mirror db is being created");
    ck_assert_ptr_null(volume_first_named(w.store, "data"));
    run_s(3);
    expect_at_rest(true);
    ck_assert_ptr_null(volume("data")->last_move);
}

TEST(jobs_and_readers_follow_the_data)
{
    deploy("db", SHOP_MIRROR DATA);
    deploy("job", SHOP_MIRROR " replicated_job.total_completions=1" VOLUME(0, "work"));
    run_s(3);
    deploy("reader", "replicated.replicas=2" VOLUME(0, "work") MOUNT(0) "read_only=true");
    run_s(3);
    ck_assert_str_eq(volume("work")->mirror_id, the_mirror()->id);
    ck_assert_uint_eq(volume("work")->n_claims, 3);
    ck_assert_int_eq(world_service_remove(&w, "job"), 0);
    run_s(5);
    ck_assert_str_eq(volume("work")->mirror_id, the_mirror()->id);
}

TEST(a_drain_with_a_deadline_lets_a_job_finish_before_its_mirror_changes_sides)
{
    Skep__ProjectProtectRequest req = SKEP__PROJECT_PROTECT_REQUEST__INIT;

    req.name = keep("shop");
    req.protect = true;
    ck_assert_int_eq(world_change(&w, control_project_protect, &req.base), 0);
    deploy("db", SHOP_MIRROR DATA);
    run_s(6);
    deploy("job",
           IN_SHOP " replicated_job.total_completions=1 task.container.image=exit-25:1" DATA MOUNT(
               0) "read_only=true");
    run_s(3);
    const char *host = active();

    world_node_drain_within(&w, host, INT64_C(120) * 1000000000);
    run_s(15);
    ck_assert_str_eq(active(), host);
    run_s(15);
    ck_assert_str_ne(active(), host);
}

TEST(a_project_starts_where_its_anonymous_volumes_can_be_mirrored)
{
    deploy("other", SHOP_MIRROR DATA " replicated.replicas=1");
    run_s(3);
    deploy("db", IN_PROJECT MIRROR " mirror.name=shop");
    run_s(3);
    ck_assert_str_eq(newest_task("db")->node_id, active());
}

/* Lets a task report an anonymous volume that it has made on the mirror. No host lists it yet. */
static void make_anonymous(void)
{
    deploy("db", IN_PROJECT MIRROR " mirror.name=shop");
    run_s(3);
    Skep__Task *t = (Skep__Task *)message_clone_arena(&arena, &newest_task("db")->base);

    make(the_mirror()->id, ANONYMOUS, "");
    spec_set_all(&t->status->base, &arena, "volumes[0].key=/data volumes[0].value=" ANONYMOUS);
    store_tx_update(w.tx, &t->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    world_run_ms(&w, 1000);
    ck_assert_uint_eq(volume(ANONYMOUS)->n_claims, 1);
}

TEST_LOOP(an_anonymous_volume_keeps_its_mirror_before_it_is_listed, 0, 2)
{
    make_anonymous();
    const char *id = keep(the_mirror()->id);

    if (_i == 1)
        ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    world_run_ms(&w, 20000);
    ck_assert_ptr_nonnull(mirrors_named(w.store, "shop"));
    send_list(active(), id);
    run_s(10);
    ck_assert_str_eq(volume(ANONYMOUS)->mirror_id, mirrors_named(w.store, "shop")->id);
    ck_assert_ptr_null(volume(ANONYMOUS)->last_move);
}

/* ---- the mirror's life ---- */

TEST(a_mirror_only_grows_and_a_rollback_works)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    deploy("db", DATA " mirror.size_bytes=2000000000");
    run_s(1);
    ck_assert_int_eq(world_service_update(&w, "db", NULL), 0);
    run_s(1);
    ck_assert_uint_eq(the_mirror()->spec->size_bytes, 2000000000);
    refused("db", DATA " mirror.size_bytes=90000000000", "cannot grow");
}

TEST_LOOP(the_data_outlasts_its_services, 0, 2)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    run_s(20);
    ck_assert(!the_mirror()->removing);
    deploy("db", _i == 0 ? MIRROR DATA : DATA);
    run_s(20);
    expect_at_rest(_i == 0);
    ck_assert(_i == 0 || the_mirror() == NULL || the_mirror()->removing);
}

TEST(a_mirror_goes_with_its_last_volume_and_frees_its_name)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    const char *first = keep(the_mirror()->id);

    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    run_s(2);
    find(first, "data", "")->name = NULL;
    Skep__VolumeRemoveRequest remove = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    remove.ref = (char *)"data";
    ck_assert_int_eq(world_change(&w, control_volume_remove, &remove.base), 0);
    run_s(1);
    deploy("db", MIRROR);
    run_s(10);
    ck_assert_str_ne(mirrors_named(w.store, "db")->id, first);
    ck_assert(mirrors_get(w.store, first) == NULL || mirrors_get(w.store, first)->removing);
}

TEST_LOOP(a_mirror_goes_only_when_its_host_could_list_it, 0, 2)
{
    const bool has_data = _i == 1;

    deploy("db", MIRROR);
    run_s(3);
    const char *id = keep(the_mirror()->id), *host = active();

    if (has_data)
        make(id, "unrecorded", "");
    for (size_t i = 0; i < HOSTS; i++)
        world_node_connect(&w, nodes[i], false);
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    run_s(60);
    world_node_connect(&w, host, true);
    world_run_ms(&w, 60000); /* the host is ready, but sends no list */
    ck_assert(!the_mirror()->removing);
    run_s(10);
    ck_assert_int_eq(the_mirror()->removing, !has_data);
}

TEST(only_a_list_from_after_its_last_use_lets_a_mirror_go)
{
    deploy("db", MIRROR);
    run_s(3);
    char *id = keep(the_mirror()->id);
    Skep__VolumeInventoryRequest list = SKEP__VOLUME_INVENTORY_REQUEST__INIT;
    struct inventory in = { .node_id = active(), .request = &list };

    list.since = store_version(w.store);
    list.mounted_mirrors = &id;
    list.n_mounted_mirrors = 1;
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    world_run_ms(&w, 1000);
    const struct core_env env = world_env(&w);

    ck_assert_int_eq(inventory_record(&env, &in, w.tx, &w.e), 0);
    ck_assert_uint_eq(store_tx_action_count(w.tx), 0);
    ck_assert(in.missing); /* which makes the host list again */
    send_list(active(), NULL);
    world_run_ms(&w, 60000);
    ck_assert(!the_mirror()->removing);
    send_list(active(), id);
    world_run_ms(&w, 1000);
    ck_assert(the_mirror()->removing);
}

TEST(a_volume_that_overtakes_the_removal_keeps_its_mirror)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    Skep__Mirror m = *the_mirror();

    m.removing = true;
    store_tx_update(w.tx, &m.base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    world_run_ms(&w, 1000);
    ck_assert(!the_mirror()->removing && the_mirror()->formatted);
    run_s(20);
    expect_at_rest(true);
}

TEST_LOOP(a_compose_run_moves_no_data_onto_a_mirror_or_off_it, 0, 2)
{
    const bool mirrored = _i == 1;

    deploy("db", mirrored ? SHOP_MIRROR DATA : IN_SHOP DATA);
    run_s(5);
    if (mirrored)
        ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    deploy("run", mirrored ? IN_SHOP DATA LABEL(1, COMPOSE_LABEL_ONE_OFF, "True")
                           : SHOP_MIRROR DATA LABEL(1, COMPOSE_LABEL_ONE_OFF, "True"));
    run_s(20);
    ck_assert_int_eq(newest_task("run")->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    ck_assert_int_eq(volume("data")->mirror_id[0] != '\0', mirrored);
    ck_assert_ptr_null(volume("data")->last_move);
}

TEST(a_lost_mirror_is_replaced_once_its_data_is_given_up)
{
    Skep__VolumeReleaseRequest release = SKEP__VOLUME_RELEASE_REQUEST__INIT;

    deploy("db", MIRROR DATA);
    run_s(3);
    const char *first = keep(the_mirror()->id), *a = active();
    const char *b = keep(mirror_standby_side(the_mirror())->node_id);

    world_node_connect(&w, b, false);
    world_node_connect(&w, a, false);
    world_node_remove(&w, b);
    world_node_remove(&w, a);
    run_s(60);
    ck_assert_str_eq(mirrors_named(w.store, "db")->id, first);
    contains(newest_task("db")->status->error, "ctl volume release");
    release.ref = (char *)"data";
    ck_assert_int_eq(world_change(&w, control_volume_release, &release.base), 0);
    acknowledged = 0;
    run_s(2);
    ck_assert_str_ne(mirrors_named(w.store, "db")->id, first);
}

TEST(a_task_names_the_volume_that_keeps_a_lost_mirror)
{
    Skep__VolumeReleaseRequest release = SKEP__VOLUME_RELEASE_REQUEST__INIT;

    deploy("db", SHOP_MIRROR VOLUME(0, "tables"));
    deploy("web", SHOP_MIRROR VOLUME(0, "uploads"));
    run_s(3);
    const char *first = keep(the_mirror()->id), *a = active();
    const char *b = keep(mirror_standby_side(the_mirror())->node_id);

    world_node_connect(&w, b, false);
    world_node_connect(&w, a, false);
    world_node_remove(&w, b);
    world_node_remove(&w, a);
    release.ref = (char *)"tables";
    ck_assert_int_eq(world_change(&w, control_volume_release, &release.base), 0);
    run_s(60);
    contains(newest_task("db")->status->error, "ctl volume release uploads@");
    release.ref = (char *)"uploads";
    ck_assert_int_eq(world_change(&w, control_volume_release, &release.base), 0);
    run_s(2);
    ck_assert_str_ne(mirrors_named(w.store, "shop")->id, first);
}

static const char *status(void)
{
    return status_text(&arena, w.store, w.wall_ns);
}

/* Once the mirror's nodes have been removed, a failover needs a volume's name, and it acts. */
TEST(the_status_of_a_lost_mirror_in_doubt_advises_on_a_volume)
{
    deploy("db", MIRROR DATA);
    run_s(5);
    Skep__Mirror *m = (Skep__Mirror *)message_clone_arena(&arena, &the_mirror()->base);

    m->in_doubt = true;
    mirrors_set_label(&arena, m, MIRRORS_UNLISTED, true);
    store_tx_update(w.tx, &m->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    contains(status(), "'ctl volume failover db'");
    for (size_t i = 0; i < m->n_sides; i++)
        store_tx_remove(w.tx, SKEP__KIND__KIND_NODE, m->sides[i]->node_id, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    contains(status(), "If it does not come back, ");
}

static void join_again(const char *old, const char *id)
{
    world_node_add(&w, id);
    describe(id, arena_printf(&arena, "hostname=%s engine.version=28", old));
    for (struct folder *f = folders; f < folders + FOLDERS_MAX; f++)
        f->disk = same(f->disk, old) ? id : f->disk;
    send_list(id, NULL);
    (void)keeper_report(keeper, id, &(Skep__MirrorReport)SKEP__MIRROR_REPORT__INIT);
}

TEST(the_status_offers_a_copy_on_a_rejoined_host_of_a_lost_mirror)
{
    deploy("db", DATA VOLUME(1, "wal"));
    run_s(5);
    deploy("db", MIRROR DATA VOLUME(1, "wal"));
    run_s(10);
    const char *a = active(), *b = keep(mirror_standby_side(the_mirror())->node_id);
    Skep__Volume v = *volume("data");

    v.archived_at = w.wall_ns;
    store_tx_update(w.tx, &v.base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    world_node_connect(&w, b, false);
    world_node_connect(&w, a, false);
    world_node_remove(&w, b);
    world_node_remove(&w, a);
    run_s(60);
    join_again(a, "a");
    join_again(b, "b");
    run_s(60);
    contains(status(), "ctl backup import");
    contains(status(), "ctl volume failover data@");
    Skep__VolumeFailoverRequest failover = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    uint64_t copied = find("a", "data", volume("data")->copies[0]->id)->writes;

    acknowledged = copied;
    failover.ref = arena_printf(&arena, "data@%s", a);
    ck_assert_msg(world_change(&w, control_volume_failover, &failover.base) == 0, "%s",
                  w.e.message);
    for (int i = 0; i < 10; i++) {
        run_steps("a");
        run_s(1);
    }
    ck_assert_uint_gt(acknowledged, copied);
}

/* ---- moving on and off ---- */

TEST(the_line_can_be_added_and_removed)
{
    deploy("db", DATA VOLUME(1, "wal") " volume_standby=1h");
    run_s(5);
    deploy("db", MIRROR DATA VOLUME(1, "wal") " volume_standby=1h");
    run_s(10);
    expect_at_rest(true);
    ck_assert_str_eq(volume("wal")->last_move->id, volume("data")->last_move->id);
    ck_assert_ptr_null(volume_standby(volume("data")));
    deploy("db", MIRROR DATA VOLUME(1, "wal") MOUNT(1) "volume_unmirrored=true");
    run_s(10);
    expect_at_rest(true);
    ck_assert_str_eq(volume("wal")->mirror_id, "");
    world_node_availability(&w, active(), AVAILABILITY(DRAIN));
    run_s(20);
    expect_at_rest(true);
    ck_assert_str_eq(volume("wal")->holder->node_id, active());
    deploy("db", DATA VOLUME(1, "wal"));
    run_s(20);
    expect_at_rest(false);
    ck_assert(the_mirror() == NULL || the_mirror()->removing);
}

TEST(a_new_volume_takes_the_task_s_other_data_to_the_mirror)
{
    deploy("other", SHOP_MIRROR);
    deploy("db", IN_SHOP VOLUME(0, "wal") " task.placement.constraints[0].key=node.hostname "
                                          "task.placement.constraints[0].value=n2");
    run_s(20);
    ck_assert_str_ne(active(), volume("wal")->holder->node_id);
    deploy("db", SHOP_MIRROR DATA VOLUME(1, "wal") MOUNT(1) "volume_unmirrored=true");
    run_s(30);
    expect_at_rest(true);
    ck_assert_str_eq(volume("wal")->holder->node_id, active());
}

TEST(a_first_task_waits_for_the_move)
{
    make("n1", "data", "");
    run_s(1);
    deploy("db", MIRROR DATA);
    run_s(10);
    expect_at_rest(true);
    ck_assert_uint_eq(newest_task("db")->attempt, 1);
}

TEST(data_whose_mirror_is_out_of_reach_is_used_where_it_is)
{
    deploy("other", SHOP_MIRROR);
    run_s(3);
    const char *a = active(), *b = keep(mirror_standby_side(the_mirror())->node_id);

    for (size_t i = 0; i < HOSTS; i++) {
        if (same(nodes[i], a) || same(nodes[i], b))
            world_node_connect(&w, nodes[i], false);
        else
            make(nodes[i], "data", "");
    }
    run_s(1);
    deploy("db", SHOP_MIRROR DATA);
    run_s(5);
    contains(volume("data")->mirror_error, "which is down");
    ck_assert_uint_gt(acknowledged, 0);
}

TEST(data_that_has_outgrown_the_mirror_stays_in_use)
{
    deploy("db", DATA);
    run_s(3);
    deploy("db", MIRROR DATA);
    size_bytes = 2000000000;
    run_s(5);
    contains(volume("data")->mirror_error, "larger size");
    ck_assert_uint_eq(newest_task("db")->attempt, 1);
    deploy("db", DATA " mirror.size_bytes=4000000000");
    run_s(15);
    expect_at_rest(true);
}

TEST(a_volume_leaves_the_mirror_only_when_the_task_s_other_data_has_followed)
{
    deploy("db", MIRROR DATA VOLUME(1, "wal") MOUNT(1) "volume_unmirrored=true");
    run_s(10);
    const char *former = active();

    world_node_connect(&w, former, false);
    world_node_availability(&w, former, AVAILABILITY(DRAIN));
    deploy("db", DATA VOLUME(1, "wal"));
    run_s(120);
    ck_assert_str_ne(volume("data")->holder->node_id, former);
    world_node_availability(&w, former, AVAILABILITY(ACTIVE));
    world_node_connect(&w, former, true);
    returned_ms = w.now_ms;
    run_s(60);
    expect_at_rest(false);
}

/* The cases are: onto the mirror on one node, onto it from another node, and off it; in each phase;
 * and before or after the step whose result gets lost. */
TEST_LOOP(a_failover_during_a_move_loses_nothing, 0, 3 * 4 * 2)
{
    const int way = _i % 3, phase = _i / 3 % 4;
    int ticks = 0;

    deploy("other", SHOP_MIRROR VOLUME(0, "other"));
    run_s(3);
    const char *former = active();

    for (size_t i = 0; i < HOSTS; i++) {
        if (way != 2 && same(nodes[i], former) == (way == 1))
            world_node_availability(&w, nodes[i], AVAILABILITY(PAUSE));
    }
    deploy("db", way == 2 ? SHOP_MIRROR DATA : IN_SHOP DATA);
    run_s(3);
    for (size_t i = 0; i < HOSTS; i++)
        world_node_availability(&w, nodes[i], AVAILABILITY(ACTIVE));
    deploy("db", way == 2 ? IN_SHOP DATA : SHOP_MIRROR DATA);
    while (volume("data")->operation == NULL || (int)volume("data")->operation->phase < phase) {
        ck_assert_int_lt(ticks++, 100);
        tick();
    }
    mute = true;
    if (_i >= 12)
        run_steps(former);
    mute = false;
    world_node_connect(&w, former, false);
    run_s(120);
    ck_assert_str_ne(active(), former);
    if (way != 0 || phase == VOLUME_PHASE(ACTIVATING))
        ck_assert_int_eq(newest_task("db")->status->state, SKEP__TASK_STATE__TASK_RUNNING);
    world_node_connect(&w, former, true);
    returned_ms = w.now_ms;
    run_s(60);
    expect_at_rest(way != 2);
}

/* ---- the inventory ---- */

TEST(only_the_host_that_has_mounted_the_mirror_is_believed)
{
    deploy("db", MIRROR DATA);
    run_s(20);
    const char *former = active(), *id = keep(the_mirror()->id);

    send_list(former, NULL);
    ck_assert(!volume("data")->missing);
    world_node_connect(&w, former, false);
    run_s(10);
    uint64_t version = store_version(w.store);

    send_list(former, id);
    ck_assert_uint_eq(store_version(w.store), version);
    expect_at_rest(true);
    find(id, "data", "")->name = NULL;
    send_list(active(), id);
    ck_assert(volume_is_missing(volume("data")));
}

TEST_LOOP(a_namesake_on_a_host_of_the_mirror_is_set_aside, 0, 2)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    make(_i == 0 ? active() : mirror_standby_side(the_mirror())->node_id, "data", "");
    run_s(3);
    expect_at_rest(true);
    ck_assert_uint_eq(volume("data")->n_copies, 1);
    ck_assert_int_eq(volume("data")->copies[0]->role, VOLUME_ROLE(SUPERSEDED));
}

/* Restored managers have missed its move off the mirror, where the former data still lies. */
TEST(a_namesake_that_continues_the_volume_is_not_set_aside)
{
    deploy("db", MIRROR DATA);
    run_s(20);
    struct folder *later = make(active(), "data", "");

    later->identity = keep(volume("data")->mark->identity);
    later->generation = volume_generation_max(volume("data")) + 1;
    later->writes = ++acknowledged;
    Skep__Cluster cluster = *store_cluster(w.store);

    cluster.generation = (uint64_t)(w.wall_ns / 1000000000);
    store_tx_update(w.tx, &cluster.base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    send_list(active(), keep(the_mirror()->id));
    ck_assert_str_eq(volume("data")->mirror_id, "");
    ck_assert_str_eq(volume("data")->copies[0]->mirror_id, the_mirror()->id);
}

/* Restored managers have missed its move onto the mirror. */
TEST(a_task_does_not_claim_a_twin_before_the_records_are_joined)
{
    deploy("db", MIRROR DATA);
    run_s(20);
    world_node_availability(&w, active(), AVAILABILITY(PAUSE));
    deploy("reader", DATA MOUNT(0) "read_only=true");
    run_s(1);
    world_node_availability(&w, active(), AVAILABILITY(ACTIVE));
    Skep__Volume found = *volume("data"), former = found;
    Skep__VolumeHost host =
        volume_host_of(store_node(w.store, mirror_standby_side(the_mirror())->node_id));

    found.n_claims = 0;
    former.id = arena_printf(&arena, "%.*s0000", ID_CHARS - 4, found.id); /* of the same name */
    former.mirror_id = (char *)"";
    former.holder = &host;
    former.seen_on = host.node_id;
    former.missing = true;
    store_tx_update(w.tx, &found.base, 0, 0);
    store_tx_create(w.tx, &former.base);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    w.core_count -= 2; /* the scheduler is faster than the mover and the keeper */
    world_run_ms(&w, 1000);
    w.core_count += 2;
    ck_assert_str_eq(newest_task("reader")->node_id, "");
    world_run_ms(&w, 1000);
    ck_assert(!volume("data")->missing);
    ck_assert_str_eq(newest_task("reader")->node_id, active());
}

/* The managers are from before the move onto the mirror, and the data was replaced since. */
/* Restored managers have missed its move. */
TEST(a_record_follows_its_data_to_another_mirror_of_the_host)
{
    world_node_availability(&w, "n2", AVAILABILITY(DRAIN));
    deploy("db", MIRROR DATA);
    deploy("other", MIRROR);
    run_s(3);
    Skep__Mirror other = *mirrors_named(w.store, "other");
    char *mounted[] = { keep(volume("data")->mirror_id), keep(other.id) };
    Skep__InventoryVolume *found = MESSAGE_NEW(&arena, inventory_volume);
    Skep__VolumeInventoryRequest list = SKEP__VOLUME_INVENTORY_REQUEST__INIT;
    struct inventory in = { .node_id = keep(volume("data")->holder->node_id), .request = &list };
    const struct core_env env = world_env(&w);

    other.active_node_id = (char *)in.node_id;
    store_tx_update(w.tx, &other.base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    found->name = (char *)"data";
    found->mirror_id = mounted[1];
    found->mark = MESSAGE_NEW(&arena, found_mark);
    found->mark->identity = keep(volume_mark_of(volume("data")).identity);
    found->mark->generation = volume_mark_of(volume("data")).generation;
    LIST_ADD(&arena, list.n_volumes, list.volumes, found);
    list.mounted_mirrors = mounted;
    list.n_mounted_mirrors = ARRAY_LEN(mounted);
    list.since = store_version(w.store);
    ck_assert_int_eq(inventory_record(&env, &in, w.tx, &w.e), 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    ck_assert_str_eq(volume("data")->mirror_id, mounted[1]);
    ck_assert(!volume("data")->missing);
}

/* Restored managers have found the data on another host, and the mirror has changed sides too. */
TEST(a_task_leaves_a_host_that_has_neither_its_data_nor_its_mirror)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    Skep__Volume *v = (Skep__Volume *)message_clone_arena(&arena, &volume("data")->base);
    Skep__VolumeHost host =
        volume_host_of(store_node(w.store, mirror_standby_side(the_mirror())->node_id));
    const struct core_env env = world_env(&w);

    v->holder = &host;
    (void)volume_supersede(&env, &arena, v, v);
    v->mirror_id = (char *)"";
    store_tx_update(w.tx, &v->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    ck_assert(volume_evicts_task(w.store, newest_task("db")));
}

TEST(other_data_on_a_mirror_is_recorded_and_keeps_it)
{
    deploy("db", MIRROR DATA);
    run_s(20);
    Skep__Volume *v = (Skep__Volume *)message_clone_arena(&arena, &volume("data")->base);

    v->mirror_id = (char *)"";
    v->mark->identity = keep(id_from_prng(&w.prng).s);
    store_tx_update(w.tx, &v->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    send_list(active(), keep(the_mirror()->id));
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    world_run_ms(&w, 20000);
    ck_assert_ptr_nonnull(mirrors_named(w.store, "db"));
    ck_assert_int_eq(volume("data")->loss, SKEP__VOLUME_LOSS__LOSS_OTHER);
}

/* The agent puts an archive onto the host's own disk unless the volume exists. */
TEST(an_archive_can_replace_a_volume_that_the_mirror_has_lost)
{
    Skep__VolumeRestoreRequest restore = SKEP__VOLUME_RESTORE_REQUEST__INIT;

    deploy("db", MIRROR DATA);
    run_s(20);
    find(the_mirror()->id, "data", "")->name = NULL;
    send_list(active(), keep(the_mirror()->id));
    ck_assert(volume_is_missing(volume("data")));
    make(active(), "data", "")->writes = acknowledged;
    run_s(1);
    restore.name = (char *)"data";
    restore.node_id = (char *)active();
    ck_assert_msg(world_change(&w, control_volume_restore, &restore.base) == 0, "%s", w.e.message);
    run_s(15);
    expect_at_rest(true);
}

/* ---- refusals ---- */

/* Its host has no assignment, so it would put the archive onto its own disk. */
TEST(an_archive_waits_for_a_mirror_that_is_in_doubt)
{
    Skep__VolumeRestoreRequest restore = SKEP__VOLUME_RESTORE_REQUEST__INIT;

    deploy("db", MIRROR DATA);
    run_s(20);
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    describe(active(), "resources.nano_cpus=1");
    run_s(20);
    Skep__Mirror m = *the_mirror();

    restore.name = (char *)"data";
    restore.node_id = (char *)active();
    restore.check_only = m.in_doubt = true;
    store_tx_update(w.tx, &m.base, m.meta->version, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    ck_assert_int_lt(world_change(&w, control_volume_restore, &restore.base), 0);
    contains(w.e.message, "have reported");
}

TEST(an_archive_is_refused_while_its_mirror_is_full)
{
    Skep__VolumeRestoreRequest request = SKEP__VOLUME_RESTORE_REQUEST__INIT;

    deploy("db", MIRROR DATA);
    run_s(3);
    describe(active(), "resources.nano_cpus=1");
    Skep__Mirror *m = (Skep__Mirror *)message_clone_arena(&arena, &the_mirror()->base);

    spec_set_all(&m->base, &arena, "used_bytes=1000 free_bytes=0");
    store_tx_update(w.tx, &m->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    request.name = keep("data");
    request.node_id = keep(active());
    request.check_only = request.replace = true;
    ck_assert_int_lt(world_change(&w, control_volume_restore, &request.base), 0);
    contains(w.e.message, "mirror db is full");
}

/* The store's result of either request names the mirror, because that changes first. */
TEST_LOOP(the_answer_to_a_change_of_sides_has_the_volume_and_its_operation, 0, 2)
{
    Skep__VolumeMoveRequest move = SKEP__VOLUME_MOVE_REQUEST__INIT;
    Skep__VolumeFailoverRequest failover = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;

    deploy("db", MIRROR DATA);
    run_s(10);
    move.ref = failover.ref = keep("data");
    move.node = keep(mirror_standby_side(the_mirror())->node_id);
    if (_i == 1)
        world_node_connect(&w, active(), false);
    const ProtobufCMessage *request = _i == 0 ? &move.base : &failover.base;

    ck_assert_msg(
        world_change(&w, _i == 0 ? control_volume_move : control_volume_failover, request) == 0,
        "%s", w.e.message);
    const struct core_env core = world_env(&w);
    const struct control_env env = { .core = &core, .arena = &arena };
    struct control_subject subject = { .warning_count = 0 };

    (void)snprintf(subject.id.s, sizeof(subject.id.s), "%s", the_mirror()->id);
    ck_assert_int_eq(control_volume_moving(&env, request, &subject, &answer, &w.e), 0);
    const Skep__Volume *v = ((Skep__VolumeMoveResponse *)answer)->volume;

    ck_assert_str_eq(volume_name(v), "data");
    ck_assert_ptr_nonnull(v->operation);
    ck_assert_str_eq(v->operation->target->node_id, move.node);
}

static size_t warnings_of_update(const char *assignments)
{
    const struct core_env core = world_env(&w);
    const struct control_env env = { .core = &core, .arena = &arena };
    const Skep__Service *old = world_service(&w, "db");
    Skep__Service *service = (Skep__Service *)message_clone_arena(&arena, &old->base);
    struct control_subject subject = { .warning_count = 0 };

    spec_set_all(&service->spec->base, &arena, assignments);
    mirror_warn(&env, old, service, &subject);
    return subject.warning_count;
}

TEST(only_a_new_size_is_told_that_a_mirror_cannot_shrink)
{
    deploy("db", MIRROR DATA);
    run_s(3);
    ck_assert_uint_eq(warnings_of_update("mirror.size_bytes=100000000"), 1);
    deploy("db", DATA " mirror.size_bytes=100000000");
    ck_assert_uint_eq(warnings_of_update("task.force_update=1"), 0);
}

TEST(a_mirror_needs_level_6)
{
    teardown();
    setup_at(LEVEL_5);
    describe("n1", "mirrors.lack=nomodule");
    describe("n2", "mirrors.lack=nomodule");
    /* The replica refuses the request's result, and no other advice comes before that. */
    deploy("db", MIRROR DATA);
    store_tx_update(w.tx, &world_service(&w, "db")->base, 0, 0);
    ck_assert_int_eq(store_tx_fit(w.tx, LEVEL_5, &w.e), -ERR_PRECONDITION);
    contains(w.e.message, "a mirror");
}

TEST(what_cannot_work_is_refused)
{
    refused("db", DATA " mirror.size_bytes=20", "with a unit");
    refused("db", DATA MIRROR " mirror.name=../x", "mirror.name");
    refused("db", DATA MIRROR " global=", "global service");
    refused("db", DATA MIRROR " replicated.replicas=2", "all replicas would write");
    refused("db", MIRROR VOLUME(0, "d{{.Node.ID}}"), "depends on the node");
    refused(
        "db",
        MIRROR VOLUME(0, "d{{.Task.Slot}}") " replicated.replicas=2 task.placement.max_replicas=1",
        "limit of replicas");
    refused("db",
            MIRROR DATA " task.placement.constraints[0].key=node.hostname "
                        "task.placement.constraints[0].value=n0",
            "constraints of service db");
    describe("n1", "mirrors.lack=nomodule");
    describe("n2", "mirrors.lack=nomodule");
    refused("db", MIRROR DATA, "nomodule");
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_SERVICE), 0);
}

TEST(data_and_names_of_others_are_respected)
{
    size_bytes = 2000000000;
    deploy("db", DATA);
    run_s(3);
    refused("db", MIRROR DATA, "does not fit");
    refused("new", DATA " mirror.size_bytes=4000000000", "also used by service db");
    deploy("shop", MIRROR VOLUME(0, "own"));
    run_s(1);
    refused("web", SHOP_MIRROR, "belongs to another stack");
    deploy("one", IN_SHOP MIRROR VOLUME(0, "both"));
    deploy("two", IN_SHOP VOLUME(0, "both"));
    refused("two", IN_SHOP MIRROR VOLUME(0, "both"), "give both the same mirror");
    refused("web", VOLUME(0, "own"), "also used by service shop");
}
