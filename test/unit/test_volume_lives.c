/* Runs volumes through random requests, faults and accidents, under the rules of
 * test/sim/cluster_data.h and cluster_accidents.h. SEED=N begins at another seed, and SEEDS=N runs
 * so many. */
#include "test/lib/disks_rig.h"

enum { CHAOS_TICKS = 1500, ACCIDENTS = 3, REPAIR_ROUNDS = 12 };
#define FIRST_SEED unit_number_from("SEED", 1)
#define SEEDS unit_number_from("SEEDS", FEW_OR_ALL(2, 10))

enum accident {
    LOST_DISK,
    UNMOUNTED,
    NEW_HOST,
    REJOIN,
    SNAPSHOT,
    CLONE,
    RESTORE,
    SCALING,
    FULL_DISK,
    KINDS
};

static const char *const names[] = { "data", "wal", "shard1", "shard2", "solo" };

static void disturb_node(struct prng *dice, const char *node)
{
    bool ready = store_node(w->store, node)->status->state == SKEP__NODE_STATE__NODE_READY;
    uint64_t what = prng_below(dice, 10);

    if (what == 0)
        lose(node);
    else if (what == 1)
        world_node_connect(w, node, false);
    else if (what == 2)
        disks_power_off(d, node);
    else if (what == 3 && ready)
        world_node_silence(w, node);
    else if (what == 4)
        world_node_availability(w, node, DRAIN);
    else if (what == 5)
        disks_restart_agent(d, node);
    else
        world_node_connect(w, node, true);
    if (what == 3 && ready)
        world_node_disconnect(w, node);
    if (what > 6)
        world_node_availability(w, node, ACTIVE);
    disks_set_full(d, node, prng_below(dice, 8) == 0);
}

static void update_db(void)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&a, &world_service(w, "db")->spec->base);

    spec->task->force_update++;
    ck_assert_int_eq(world_service_update(w, "db", spec), 0);
}

/* Requests may be refused. */
static void disturb(struct prng *dice)
{
    const char *node = disks_node(d, nodes[prng_below(dice, DISKS_HOSTS)]);
    const char *name = names[prng_below(dice, ARRAY_LEN(names))];
    uint64_t what = prng_below(dice, 300);

    if (what < 10)
        (void)disks_move(d, name, node);
    else if (what < 11)
        (void)disks_move(d, name, NULL);
    else if (what < 14)
        (void)disks_failover(d, name);
    else if (what < 22)
        disturb_node(dice, node);
    else if (what < 24)
        disks_change_leader(d);
    else if (what < 27)
        world_drop_flight(w);
    else if (what < 28)
        disks_prune(d);
    else if (what < 29)
        update_db();
}

static void chaos(struct prng *dice, uint64_t ticks)
{
    disks_set_steps(d, 1 + (uint32_t)prng_below(dice, 12), (uint32_t)prng_below(dice, 100000));
    for (uint64_t i = 0; i < ticks; i++) {
        disturb(dice);
        run_ms(WORLD_TICK_MS);
    }
}

static void heal(void)
{
    disks_set_steps(d, 1, 0);
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        world_node_connect(w, disks_node(d, nodes[i]), true);
        world_node_availability(w, disks_node(d, nodes[i]), ACTIVE);
        disks_set_full(d, nodes[i], false);
        disks_describe(d, nodes[i], "disk_full=");
    }
}

static void start(uint64_t number, struct prng *dice)
{
    begin(number, LEVEL_NEWEST);
    prng_init(dice, number);
    create("db", "volume_standby=8s task.container.image=stubborn-1:1" DATA "data" SECOND "wal");
    create("archiver", DATA "wal");
    create("shard",
           "replicated.replicas=2 volume_standby=5s volume_failover_after=15s" FAILOVER DATA
           "shard{{.Task.Slot}}");
    create("solo", number % 2 == 0 ? "volume_standby=1s" DATA "solo"
                                   : "volume_policy=VOLUME_POLICY_WAIT" DATA "solo");
    w->flight_ticks_max = (uint32_t)prng_below(dice, 4);
}

/* Returns a volume with which no task runs, or NULL. */
static const char *idle_volume(void)
{
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const Skep__Volume *v = disks_claimed(d, names[i]);

        if (v == NULL || v->missing || strcmp(disks_writer(d, names[i]), v->holder->hostname) != 0)
            return names[i];
    }
    return NULL;
}

TEST_LOOP(the_rules_hold_under_faults, FIRST_SEED, FIRST_SEED + (SEEDS + 1) / 2)
{
    struct prng dice;

    start((uint64_t)_i, &dice);
    chaos(&dice, CHAOS_TICKS);
    heal();
    settle(90000);
    ck_assert_msg(idle_volume() == NULL, "no task runs with %s", idle_volume());
    ck_assert_msg(disks_stats(d).moves + disks_stats(d).failures > 0, "too little happened");
    teardown();
}

static void cause(enum accident what, const char *host, const char *other)
{
    if (what == LOST_DISK || what == NEW_HOST)
        accident_lose_disk(d, host);
    else if (what == UNMOUNTED)
        accident_unmount(d, host);
    else if (what == SNAPSHOT)
        accident_set_back(d, host);
    else if (what == CLONE)
        accident_clone(d, host, other);
    else if (what == SCALING)
        scale("solo", 2);
    if (what == NEW_HOST || what == REJOIN || what == CLONE)
        accident_join_again(d, host, what == NEW_HOST);
    if (what == FULL_DISK) {
        disks_set_full(d, host, true);
        disks_describe(d, host, "disk_full=data");
    }
    if (what == RESTORE) {
        /* Restored managers cannot know of later data on a host that they do not reach. */
        heal();
        run_ms(15000);
        accident_restore_managers(d);
        run_ms(15000);
    }
    world_node_connect(w, disks_node(d, host), true);
}

static void repair(enum accident what)
{
    static const char *const services[] = { "db", "shard", "solo" };

    heal();
    run_ms(20000);
    for (int round = 0; idle_volume() != NULL; round++) {
        ck_assert_msg(round < REPAIR_ROUNDS,
                      "V5: no task runs with %s after accident %d: %s%s%s (%s)", idle_volume(),
                      what, waiting_for("db"), waiting_for("shard"), waiting_for("solo"),
                      w->e.message);
        for (size_t i = 0; i < ARRAY_LEN(services); i++)
            accident_follow_advice(d, waiting_for(services[i]));
        run_ms(15000);
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        disks_truth(d, names[i])->takes_any = false;
}

TEST_LOOP(the_rules_hold_under_accidents, FIRST_SEED, FIRST_SEED + SEEDS)
{
    struct prng dice;

    start((uint64_t)_i, &dice);
    for (int i = 0; i < ACCIDENTS; i++) {
        enum accident what = (enum accident)prng_below(&dice, KINDS);
        const char *host = nodes[prng_below(&dice, DISKS_HOSTS)];

        chaos(&dice, prng_below(&dice, 150));
        accident_take_snapshot(d, host);
        accident_back_up_managers(d);
        chaos(&dice, prng_below(&dice, 400));
        cause(what, host, nodes[prng_below(&dice, DISKS_HOSTS)]);
        chaos(&dice, prng_below(&dice, 300));
        if (what == UNMOUNTED)
            accident_mount(d, host);
        if (what == SCALING)
            scale("solo", 1);
        repair(what);
    }
    teardown();
}
