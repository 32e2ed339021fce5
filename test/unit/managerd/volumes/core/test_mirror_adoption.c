/* Tests managers that are restored from a backup which is older than a mirror. */
#include "test/lib/status_text.h"
#include "test/unit/managerd/volumes/core/mirror_world.h"

FIXTURE(setup, teardown);

static Skep__MirrorReport reports[HOSTS]; /* of the disks that the hosts had at that moment */

static void restore(struct store_snapshot *backup)
{
    struct store *lost = w.store;

    for (size_t i = 0; i < HOSTS; i++) {
        Skep__MirrorAssignment **list;
        size_t count = keeper_assignments(lost, nodes[i], &arena, &list);

        skep__mirror_report__init(&reports[i]);
        for (size_t k = 0; k < count; k++) {
            Skep__MirrorStatus *s = MESSAGE_NEW(&arena, mirror_status);

            s->stored = (Skep__MirrorAssignment *)message_clone_arena(&arena, &list[k]->base);
            s->id = s->stored->id;
            s->disk_id = s->stored->own->disk_id;
            s->epoch = s->stored->epoch;
            s->disk = SKEP__MIRROR_STATUS__DISK__WHOLE;
            LIST_ADD(&arena, reports[i].n_statuses, reports[i].statuses, s);
        }
    }
    w.store = store_from_snapshot(backup);
    world_change_leader(&w);
    store_free(lost);
    store_snapshot_free(backup);
    Skep__Cluster cluster = *store_cluster(w.store);
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    cluster.generation = 2;
    store_tx_update(w.tx, &cluster.base, 0, 0);
    status.state = SKEP__TASK_STATE__TASK_FAILED;
    delta.status = &status;
    for (const ProtobufCMessage *o = store_first(w.store, SKEP__KIND__KIND_TASK); o != NULL;
         o = store_next(w.store, o)) {
        delta.task_id = (char *)object_id(o);
        store_tx_task(w.tx, &delta);
    }
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

/* Lets time pass without a list of volumes. The host `silent` does not report. */
static void report_disks(const char *silent)
{
    for (size_t i = 0; i < HOSTS; i++) {
        if (!same(silent, nodes[i]))
            (void)keeper_report(keeper, nodes[i], &reports[i]);
    }
    world_wake_cores(&w);
    world_run_ms(&w, 20000);
}

/* The backup has no service, the same without a mirror, or the same with an earlier mirror. In the
 * first case, it is deployed again before or after the hosts report. */
TEST_LOOP(restored_managers_adopt_a_newer_mirror, 0, 4)
{
    if (_i >= 2) {
        deploy("db", _i == 2 ? IN_SHOP DATA : SHOP_MIRROR VOLUME(0, "old"));
        run_s(5);
    }
    struct store_snapshot *backup = store_snapshot_take(w.store);

    if (_i == 3) {
        ck_assert_int_eq(world_service_remove(&w, "db"), 0);
        run_s(3);
        memset(folders, 0, sizeof(folders));
        Skep__VolumeRemoveRequest remove = SKEP__VOLUME_REMOVE_REQUEST__INIT;

        remove.ref = (char *)"old";
        ck_assert_int_eq(world_change(&w, control_volume_remove, &remove.base), 0);
        run_s(15);
        ck_assert_ptr_null(the_mirror());
    }
    deploy("db", SHOP_MIRROR DATA);
    run_s(10);
    world_node_availability(&w, active(), AVAILABILITY(DRAIN));
    run_s(10);
    const char *id = keep(the_mirror()->id);

    restore(backup);
    if (_i == 1) {
        deploy("db", SHOP_MIRROR DATA);
        world_run_ms(&w, 1000);
    }
    report_disks(NULL);
    ck_assert_ptr_nonnull(mirrors_named(w.store, "shop"));
    ck_assert_str_eq(mirrors_named(w.store, "shop")->id, id);
    deploy("db", SHOP_MIRROR DATA);
    run_s(30);
    expect_at_rest(true);
    ck_assert_str_eq(volume("data")->mirror_id, id);
    ck_assert_str_eq(the_mirror()->stack, "shop");
    ck_assert_uint_eq(the_mirror()->spec->annotations->n_labels, 0);
}

/* The reports would be the same if the current copy were only unmounted, so an operator decides. */
TEST_LOOP(the_status_says_how_to_get_past_the_leftover_disk_of_a_deleted_mirror, 0, 2)
{
    Skep__VolumeRemoveRequest remove = SKEP__VOLUME_REMOVE_REQUEST__INIT;
    Skep__MirrorStatus *left = MESSAGE_NEW(&arena, mirror_status);
    size_t host = 0;

    deploy("db", SHOP_MIRROR VOLUME(0, "old"));
    run_s(5);
    struct store_snapshot *backup = store_snapshot_take(w.store);

    left->id = keep(the_mirror()->id);
    left->disk_id = keep(mirror_standby_side(the_mirror())->disk_id);
    left->disk = _i == 0 ? SKEP__MIRROR_STATUS__DISK__PARTIAL : SKEP__MIRROR_STATUS__DISK__WHOLE;
    while (host + 1 < HOSTS && !same(nodes[host], mirror_standby_side(the_mirror())->node_id))
        host++;
    ck_assert_int_eq(world_service_remove(&w, "db"), 0);
    run_s(3);
    memset(folders, 0, sizeof(folders));
    remove.ref = (char *)"old";
    ck_assert_int_eq(world_change(&w, control_volume_remove, &remove.base), 0);
    run_s(15);
    deploy("db", SHOP_MIRROR DATA);
    run_s(10);
    const char *newer = keep(the_mirror()->id);

    restore(backup);
    ck_assert_ptr_null(strstr(status_text(&arena, w.store, w.wall_ns), "deleted"));
    LIST_ADD(&arena, reports[host].n_statuses, reports[host].statuses, left);
    report_disks(NULL);
    ck_assert_ptr_null(mirrors_get(w.store, newer));
    const Skep__Problem *p = status_problem(&arena, w.store, w.wall_ns, "mirror-unavailable");

    contains(p->explanation, "If the mirror was deleted after the managers' backup");
    contains(p->detail, left->id);
    ck_assert_ptr_null(p->remedy);
    reports[host].n_statuses--;
    report_disks(NULL);
    ck_assert_str_eq(mirrors_named(w.store, "shop")->id, newer);
    deploy("db", SHOP_MIRROR DATA);
    run_s(30);
    expect_at_rest(true);
    ck_assert_str_eq(volume("data")->mirror_id, newer);
}

TEST(tasks_wait_for_an_adopted_mirror_until_an_operator_gives_a_host_up)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;
    struct store_snapshot *backup = store_snapshot_take(w.store);

    deploy("db", SHOP_MIRROR DATA);
    run_s(5);
    const char *gone = active();

    request.ref = (char *)"shop";
    request.from = keep(mirror_standby_side(the_mirror())->hostname);
    restore(backup);
    world_node_connect(&w, gone, false);
    report_disks(gone);
    deploy("db", IN_SHOP DATA);
    world_run_ms(&w, 5000);
    contains(newest_task("db")->status->error, "mirror shop may have the data of volume data");
    ck_assert_msg(world_change(&w, control_volume_failover, &request.base) == 0, "%s", w.e.message);
    run_s(30);
    expect_at_rest(false);
}

TEST(a_new_mirror_that_is_in_use_keeps_its_name_and_says_what_it_hides)
{
    struct store_snapshot *backup = store_snapshot_take(w.store);

    deploy("db", SHOP_MIRROR DATA);
    run_s(5);
    restore(backup);
    deploy("db", SHOP_MIRROR VOLUME(0, "other"));
    run_s(5);
    report_disks(NULL);
    ck_assert_uint_eq(store_count(w.store, SKEP__KIND__KIND_MIRROR), 1);
    ck_assert(mirrors_has_label(the_mirror(), MIRRORS_SHADOWS));
}

/* The backup has the mirror without sides, or with one that it has since left. */
TEST_LOOP(a_mirror_that_the_backup_has_unformatted_waits_for_all_hosts, 0, 2)
{
    deploy("db", SHOP_MIRROR DATA);
    while (the_mirror() == NULL)
        world_tick(&w);
    Skep__Mirror *early = (Skep__Mirror *)message_clone_arena(&arena, &the_mirror()->base);

    run_s(5);
    const char *first = active(), *disk = keep(mirror_active_side(the_mirror())->disk_id);

    restore(store_snapshot_take(w.store));
    ck_assert(!early->formatted && early->n_sides == 2);
    for (size_t i = 0; i < early->n_sides; i++)
        early->sides[i]->disk_id = keep(id_from_prng(&w.prng).s);
    early->n_sides = _i == 0 ? 0 : 1;
    early->epoch = _i == 0 ? 0 : 1;
    early->sides[0]->node_id = keep(mirror_standby_side(the_mirror())->node_id);
    early->active_node_id = _i == 0 ? (char *)"" : early->sides[0]->node_id;
    store_tx_update(w.tx, &early->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    for (size_t i = 0; i < HOSTS; i++)
        reports[i].n_statuses *= same(nodes[i], first);
    report_disks(first);
    ck_assert(the_mirror()->in_doubt);
    report_disks(NULL);
    ck_assert_str_eq(mirror_active_side(the_mirror())->disk_id, disk);
}

static void lose_active_copy(void)
{
    Skep__Mirror *m = (Skep__Mirror *)message_clone_arena(&arena, &the_mirror()->base);

    for (size_t i = 0; i < m->n_sides; i++)
        m->sides[i]->whole = !same(m->sides[i]->node_id, m->active_node_id);
    store_tx_update(w.tx, &m->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

/* In the second case, the host has other data of that name. */
TEST_LOOP(restored_managers_find_a_volume_that_left_a_deleted_mirror, 0, 2)
{
    deploy("db", MIRROR DATA);
    run_s(5);
    struct store_snapshot *backup = store_snapshot_take(w.store);

    deploy("db", DATA);
    run_s(20);
    restore(backup);
    Skep__Cluster cluster = *store_cluster(w.store);

    cluster.generation = (uint64_t)(w.wall_ns / 1000000000);
    store_tx_update(w.tx, &cluster.base, 0, 0);
    lose_active_copy();
    if (_i == 1)
        find(active(), "data", "")->identity = keep(id_from_prng(&w.prng).s);
    ck_assert_int_eq(send_list(active(), NULL), _i == 1);
    ck_assert_str_eq(volume("data")->mirror_id, _i == 0 ? "" : the_mirror()->id);
}

TEST(copies_are_not_pruned_while_the_mirror_is_unavailable)
{
    Skep__VolumePruneRequest prune = SKEP__VOLUME_PRUNE_REQUEST__INIT;

    deploy("db", MIRROR DATA);
    run_s(5);
    prune.ref = (char *)"data";
    ck_assert_int_eq(world_change(&w, control_volume_prune, &prune.base), 0);
    lose_active_copy();
    ck_assert_int_eq(world_change(&w, control_volume_prune, &prune.base), -ERR_PRECONDITION);
}
