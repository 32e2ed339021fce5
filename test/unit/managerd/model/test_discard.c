/* Tells what becomes of copies that Skep no longer needs. The rules of test/sim/cluster_data.h hold
 * throughout. */
#include "common/model/deleted_data.h"
#include "managerd/model/discard.h"
#include "managerd/model/volume_identity.h"
#include "test/lib/disks_rig.h"

/* The service db runs on n0, and has a standby copy on n1. */
static void setup_db(void)
{
    setup();
    create("db", "volume_standby=3600s" DATA "data");
    run_ms(20000);
    ck_assert_str_eq(volume_standby(volume("data"))->host->node_id, "n1");
}

FIXTURE(setup_db, teardown);

static const Skep__VolumeCopy *copy_on(const char *node)
{
    const Skep__Volume *v = volume("data");

    for (size_t i = 0; i < v->n_copies; i++) {
        if (strcmp(v->copies[i]->host->node_id, node) == 0) {
            ck_assert_ptr_nonnull(disks_folder(d, node, "data", v->copies[i]->id));
            return v->copies[i];
        }
    }
    return NULL;
}

/* Does what a caller of the gate does, whether it is right or wrong. */
static void discard_on(const char *node)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Volume v = *volume("data");

    volume_edit_copies(&a, &v);
    discard_copy(volume_copy_get(&v, copy_on(node)->id));
    store_tx_update(w->tx, &v.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

static void end_standby(void)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&a, &world_service(w, "db")->spec->base);

    spec->volume_standby = 0;
    ck_assert_int_eq(world_service_update(w, "db", spec), 0);
}

static void switch_on(const char *host)
{
    world_node_connect(w, host, true);
    run_ms(20000);
}

static void pass_hours(int64_t hours)
{
    w->wall_ns += hours * 3600 * TEXT_NS_PER_S;
    world_wake_cores(w);
    disks_change_leader(d);
    run_ms(30000);
}

/* Leaves n0's writes since the last refresh in a superseded copy, and the volume on n1. */
static void supersede_n0(void)
{
    lose("n0");
    ck_assert_msg(disks_failover(d, "data") == 0, "%s", w->e.message);
    run_ms(20000);
    end_standby();
    switch_on("n0");
    ck_assert_int_eq(copy_on("n0")->role, VOLUME_ROLE(SUPERSEDED));
}

TEST_LOOP(a_proof_lets_a_copy_go_at_once_even_on_a_full_disk, 0, 2)
{
    disks_set_full(d, "n0", _i == 1);
    end_standby();
    run_ms(5000);
    ck_assert_ptr_null(copy_on("n1"));
}

/* The leader has not heard of the loss: the volume is deleted, or its host is silent. */
TEST_LOOP(a_copy_stays_if_the_holder_cannot_prove_its_data, 0, 2)
{
    disks_power_off(d, "n0");
    if (_i == 0) {
        disks_delete(d, "n0", "data");
        world_node_connect(w, "n0", true);
    }
    discard_on("n1");
    run_ms(5000);
    world_node_connect(w, "n0", _i == 0);
    run_ms(60000);
    ck_assert_int_ne(copy_on("n1")->spared_until, 0);
    pass_hours(48);
    ck_assert_ptr_eq(volume_best_copy(w->store, volume("data")), copy_on("n1"));
    ck_assert_ptr_nonnull(copy_on("n1"));
}

TEST(the_question_is_asked_again_when_the_copy_s_host_returns)
{
    lose("n1");
    end_standby();
    run_ms(20000);
    accident_lose_disk(d, "n0");
    world_node_connect(w, "n0", true);
    switch_on("n1");
    ck_assert(volume_copy_exists(copy_on("n1")));
}

TEST(other_writes_stay_for_a_day)
{
    supersede_n0();
    discard_on("n0");
    run_ms(10000);
    pass_hours(23);
    ck_assert(volume_copy_exists(copy_on("n0")));
    disks_truth(d, "data")->given_up = SIZE_MAX;
    pass_hours(1);
    ck_assert_ptr_null(copy_on("n0"));
}

TEST(prune_does_not_wait_for_the_day)
{
    supersede_n0();
    discard_on("n0");
    run_ms(10000);
    disks_prune(d);
    run_ms(5000);
    ck_assert_ptr_null(copy_on("n0"));
}

TEST(a_copy_that_a_failover_passes_over_no_longer_expires)
{
    Skep__VolumeCopy c = *copy_on("n1");
    const struct core_env env = world_env(w);

    discard_copy(&c);
    discard_spare_copy(&env, &c);
    ck_assert_int_eq(c.spared_until, w->wall_ns + DELETED_KEPT_NS);
    discard_copy(&c);
    discard_supersede_copy(&c);
    ck_assert(!c.removing && c.spared_until == 0);
}

TEST(the_agent_keeps_a_copy_that_is_not_what_the_record_says)
{
    disks_folder(d, "n1", "data", copy_on("n1")->id)->content.identity = id_from_prng(&w->prng);
    end_standby();
    run_ms(60000);
    ck_assert(volume_copy_exists(copy_on("n1")));
    run_ms(300000); /* until the next inventory */
    ck_assert_int_eq(copy_on("n1")->role, VOLUME_ROLE(SUPERSEDED));
    pass_hours(48);
    ck_assert(volume_copy_exists(copy_on("n1")));
}

TEST(spared_copies_give_way_oldest_first)
{
    ck_assert_int_eq(disks_move(d, "data", "n2"), 0);
    run_ms(20000);
    lose("n2");
    for (size_t i = 2; i-- > 0;) {
        discard_on(nodes[i]);
        run_ms(5000);
    }
    end_standby();
    switch_on("n2");
    ck_assert_int_lt(copy_on("n1")->spared_until, copy_on("n0")->spared_until);
    disks_describe(d, "n0", "disk_full=data");
    disks_describe(d, "n1", "disk_full=data");
    run_ms(8000);
    ck_assert_ptr_null(copy_on("n1"));
    ck_assert_ptr_nonnull(copy_on("n0"));
    run_ms(20000);
    ck_assert_ptr_null(copy_on("n0"));
}

/* ---- copies that the leader does not know well ---- */

/* The host gets a complete copy with later writes than the standby copy, and falls silent before it
 * can report that. Returns the copy's id. */
static struct id pass_unreported(const char *host)
{
    ck_assert_int_eq(disks_move(d, "data", host), 0);
    run_until(VOLUME_PHASE(SYNCING));
    const struct id id = id_from_str(volume("data")->operation->copy_id);

    run_ms(WORLD_TICK_MS);
    world_node_silence(w, host);
    run_ms(2000);
    ck_assert(!disks_folder(d, host, "data", id.s)->incomplete);
    return id;
}

static const Skep__Volume *record_on(const char *node)
{
    return volume_on_node(w->store, "data", node);
}

static void release(void)
{
    Skep__Volume v = *volume("data");

    v.n_claims = 0;
    v.released = true;
    store_tx_update(w->tx, &v.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

static void fail_over_to_n1(void)
{
    accident_lose_disk(d, "n0");
    lose("n0");
    run_ms(2000);
    ck_assert_msg(disks_failover(d, "data") == 0, "%s", w->e.message);
    run_ms(20000);
    ck_assert_str_eq(disks_writer(d, "data"), "n1");
}

/* The pass fills a new copy, or one that an earlier move has left. */
TEST_LOOP(a_failover_keeps_a_pass_that_was_never_reported, 0, 2)
{
    static const char *const tour[] = { "n2", "n1", "n0" };

    for (size_t i = 0; _i == 1 && i < ARRAY_LEN(tour); i++) {
        ck_assert_int_eq(disks_move(d, "data", tour[i]), 0);
        run_ms(20000);
    }
    const struct id id = pass_unreported("n2");

    fail_over_to_n1();
    pass_hours(48);
    switch_on("n2");
    pass_hours(48);
    const Skep__VolumeCopy *c = volume_copy_get(volume("data"), id.s);

    ck_assert(c != NULL && volume_copy_is_complete(c) && c->taken_at != 0);
    ck_assert_int_eq(c->role, VOLUME_ROLE(SUPERSEDED));
}

TEST(the_standby_copy_is_found_by_its_node_beside_an_older_one_that_a_failover_has_kept)
{
    static const char *const tour[] = { "n2", "n1", "n0" };
    const Skep__VolumeCopy *c = NULL;

    world_node_availability(w, "n3", PAUSE);
    for (size_t i = 0; i < ARRAY_LEN(tour); i++) {
        ck_assert_int_eq(disks_move(d, "data", tour[i]), 0);
        run_ms(20000);
    }
    fail_over_to_n1();
    ck_assert_int_eq(copy_on("n2")->role, VOLUME_ROLE(SUPERSEDED));
    ck_assert_msg(volume_find_copy(volume("data"), "n2", &c, &w->e) == 0, "%s", w->e.message);
    ck_assert_int_eq(c->role, VOLUME_ROLE(STANDBY));
}

TEST(an_unfinished_copy_that_a_failover_has_kept_goes_after_a_day)
{
    ck_assert_int_eq(disks_move(d, "data", "n2"), 0);
    run_until(VOLUME_PHASE(STOPPING));
    lose("n2");
    fail_over_to_n1();
    switch_on("n2");
    ck_assert(!volume_copy_is_complete(copy_on("n2")));
    const struct id id = id_from_str(copy_on("n2")->id);

    pass_hours(24);
    ck_assert_ptr_null(disks_folder(d, "n2", "data", id.s));
}

/* The holder comes back without its data, or stays away. */
TEST_LOOP(a_volume_without_a_claim_keeps_its_copies_when_its_disk_is_lost, 0, 2)
{
    const struct id standby = id_from_str(copy_on("n1")->id), later = pass_unreported("n2");

    accident_lose_disk(d, "n0");
    lose("n0");
    scale("db", 0);
    run_ms(2000);
    release();
    if (_i == 0)
        switch_on("n0");
    switch_on("n2");
    pass_hours(48);
    ck_assert_ptr_nonnull(disks_folder(d, "n1", "data", standby.s));
    ck_assert(volume_copy_is_complete(volume_copy_get(record_on("n0"), standby.s)));
    ck_assert_str_eq(volume_best_copy(w->store, record_on("n0"))->id, later.s);
}

TEST(the_next_user_of_such_a_volume_does_not_overwrite_its_standby_copy)
{
    const struct id standby = id_from_str(copy_on("n1")->id);

    scale("db", 0);
    run_ms(5000);
    release();
    accident_lose_disk(d, "n0");
    switch_on("n0");
    disks_truth(d, "data")->takes_any = true;
    create("next", "volume_standby=5s" DATA "data");
    pass_hours(48);
    ck_assert_ptr_nonnull(volume_standby(volume("data")));
    ck_assert(volume_copy_is_complete(volume_copy_get(volume("data"), standby.s)));
    ck_assert_int_eq(volume_copy_get(volume("data"), standby.s)->role, VOLUME_ROLE(SUPERSEDED));
}

TEST(a_copy_on_a_disk_that_was_not_mounted_needs_a_proof_too)
{
    const struct id id = id_from_str(copy_on("n1")->id);

    for (size_t i = 1; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], PAUSE);
    accident_unmount(d, "n1");
    switch_on("n1");
    ck_assert(volume("data")->copies[0]->absent);
    lose("n1");
    accident_mount(d, "n1");
    discard_on("n1");
    accident_lose_disk(d, "n0");
    lose("n0");
    switch_on("n1");
    ck_assert_str_eq(volume_best_copy(w->store, volume("data"))->id, id.s);
}
