/* Tests that former data which lies on a mirror does not take its volume's place. */
#include "managerd/backups/core/restore_data.h"
#include "test/unit/managerd/volumes/core/mirror_world.h"

FIXTURE(setup, teardown);

static void commit(Skep__Volume *v)
{
    store_tx_update(w.tx, &v->base, 0, 0);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
}

static Skep__Volume *draft(void)
{
    return (Skep__Volume *)message_clone_arena(&arena, &volume("data")->base);
}

/* Runs db on the disk of the mirror's active or standby host. Another service keeps the mirror. */
static void run_beside_mirror(bool on_active)
{
    deploy("other", SHOP_MIRROR VOLUME(0, "other"));
    run_s(3);
    const char *host = on_active ? active() : keep(mirror_standby_side(the_mirror())->node_id);

    for (size_t i = 0; i < HOSTS; i++) {
        if (!same(nodes[i], host))
            world_node_availability(&w, nodes[i], AVAILABILITY(PAUSE));
    }
    deploy("db", DATA);
    run_s(5);
    ck_assert_str_eq(volume("data")->holder->node_id, host);
}

TEST(a_restore_sets_nothing_aside_on_a_mirror_that_the_volume_has_left)
{
    run_beside_mirror(true);
    const struct core_env env = world_env(&w);
    Skep__BackupStep *step = MESSAGE_NEW(&arena, backup_step);
    Skep__Volume *v = draft();

    volume_supersede(&env, &arena, v, v)->mirror_id = keep(the_mirror()->id);
    commit(v);
    step->snapshot = MESSAGE_NEW(&arena, backup_snapshot);
    step->snapshot->item = MESSAGE_NEW(&arena, backup_item);
    step->snapshot->item->type = SKEP__BACKUP_ITEM__TYPE__VOLUME;
    step->snapshot->item->name = (char *)"data";
    step->volume_id = v->id;
    step->node_id = v->holder->node_id;
    step->copy_id = keep(id_from_prng(&w.prng).s);
    (void)restore_record_volume(&env, &arena, step, w.tx);
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    ck_assert_ptr_nonnull(volume_copy_in_engine(volume("data"), active()));
}

/* It is an earlier state, or data that a restore has replaced. The mirror is active on the volume's
 * host, or on another one. */
TEST_LOOP(former_data_on_a_mirror_is_set_aside, 0, 2 * 2)
{
    run_beside_mirror(_i % 2 == 0);
    const struct core_env env = world_env(&w);
    struct folder *left = make(the_mirror()->id, "data", "");
    Skep__Volume *v = draft();

    left->identity = v->mark->identity;
    left->generation = v->mark->generation - 1;
    if (_i / 2 == 1) {
        Skep__VolumeCopy *c = volume_supersede(&env, &arena, v, v);

        left->identity = c->identity = keep(id_from_prng(&w.prng).s);
        c->generation = left->generation;
        c->in_engine = false;
        commit(v);
    }
    send_list(active(), keep(the_mirror()->id));
    ck_assert_ptr_nonnull(volume_copy_in_engine(volume("data"), active()));
    run_s(5);
    expect_at_rest(false);
    ck_assert_ptr_nonnull(volume_copy_get(volume("data"), left->copy));
}

TEST(a_volume_that_was_set_aside_returns_when_its_mirror_is_mounted_late)
{
    deploy("db", SHOP_MIRROR DATA);
    run_s(3);
    const char *former = active();

    deploy("db", IN_SHOP DATA);
    for (int ticks = 0; volume("data")->operation == NULL ||
                        volume("data")->operation->phase != VOLUME_PHASE(ACTIVATING);
         ticks++) {
        ck_assert_int_lt(ticks, 100);
        tick();
    }
    mute = true;
    run_steps(former);
    mute = false;
    unmounted = true;
    world_node_connect(&w, former, false);
    run_s(120);
    unmounted = false;
    world_node_connect(&w, former, true);
    returned_ms = w.now_ms;
    run_s(120);
    expect_at_rest(false);
}

enum { UNCREATED, WRITTEN, HAS_RUN, AFTER_RESTORE, CLAIM_CASE_COUNT };

/* The mirror leaves its host before that has listed the task's other volume. */
TEST_LOOP(a_claim_stays_behind_only_if_its_volume_may_exist, 0, CLAIM_CASE_COUNT)
{
    deploy("db", MIRROR DATA);
    run_s(10);
    const char *former = active();

    world_node_connect(&w, former, false);
    run_s(120);
    ck_assert_str_ne(active(), former);
    const Skep__Node *node = store_node(w.store, former);
    Skep__Volume v = volume_draft(&arena, &w.prng, "wal", node);
    Skep__Cluster cluster = *store_cluster(w.store);

    spec_set_all(&v.base, &arena, "claims[0].service=db claims[0].slot=1");
    store_tx_create(w.tx, &v.base);
    if (_i == WRITTEN)
        make(former, "wal", "")->writes = 7;
    if (_i == AFTER_RESTORE) {
        cluster.generation = (uint64_t)(w.wall_ns / 1000000000) + 1;
        store_tx_update(w.tx, &cluster.base, 0, 0);
    }
    if (_i == HAS_RUN) {
        Skep__Task *t = (Skep__Task *)message_clone_arena(&arena, &newest_task("db")->base);

        t->id = keep(id_from_prng(&w.prng).s);
        t->meta = NULL;
        t->node_id = node->id;
        t->desired_state = t->status->state = SKEP__TASK_STATE__TASK_SHUTDOWN;
        ck_assert_int_ne(t->running_at, 0);
        ck_assert_int_eq(world_apply(&w, w.tx), 0);
        deploy("db", MIRROR DATA VOLUME(1, "wal") MOUNT(1) "volume_unmirrored=true");
        t->spec_version = world_service(&w, "db")->meta->spec_version;
        store_tx_create(w.tx, &t->base);
    }
    ck_assert_int_eq(world_apply(&w, w.tx), 0);
    deploy("db", MIRROR DATA VOLUME(1, "wal") MOUNT(1) "volume_unmirrored=true");
    run_s(10);
    ck_assert_str_eq(volume("wal")->holder->node_id, former);
    world_node_connect(&w, former, true);
    returned_ms = w.now_ms;
    run_s(60);
    ck_assert_str_eq(volume("wal")->holder->node_id, _i <= WRITTEN ? active() : former);
    if (_i > WRITTEN)
        return;
    expect_at_rest(true);
    ck_assert_uint_eq(find(active(), "wal", "")->writes, _i == WRITTEN ? 7 : 0);
}
