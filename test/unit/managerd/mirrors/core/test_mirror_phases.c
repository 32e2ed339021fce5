/* Checks a mirror's phases, and that no record, report or request fails an assertion of its steps.
 */
#include "managerd/mirrors/core/rule.h"
#include "managerd/model/mirrors.h"
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

FIXTURE(setup, teardown);

static struct prng dice;

static bool one_in(uint64_t n)
{
    return prng_below(&dice, n) == 0;
}

static char *any_node(void)
{
    return (char *)(one_in(6) ? (one_in(2) ? "" : "gone")
                              : nodes[prng_below(&dice, ARRAY_LEN(nodes))]);
}

static uint64_t any_epoch(const Skep__Mirror *m)
{
    return one_in(20)  ? prng_next(&dice)
           : one_in(8) ? m->epoch - 1 + prng_below(&dice, 3)
                       : m->epoch;
}

static Skep__MirrorSide *any_side(void)
{
    Skep__MirrorSide *side = MESSAGE_NEW(&arena, mirror_side);

    side->node_id = side->hostname = side->disk_id = any_node();
    side->state = one_in(2) ? MIRROR_STATE(CURRENT) : (Skep__MirrorSide__State)prng_below(&dice, 2);
    side->created = !one_in(4);
    side->whole = !one_in(4);
    return side;
}

/* Most fields stay, because a record that is odd in every way reaches few steps. */
static Skep__Mirror *any_record(const Skep__Mirror *sound)
{
    Skep__Mirror *m = copy_of(&sound->base);

    if (one_in(4))
        m->n_sides = prng_below(&dice, 2);
    while (one_in(m->n_sides < 2 ? 2 : 8))
        LIST_ADD(&arena, m->n_sides, m->sides, any_side());
    while (one_in(5))
        LIST_ADD(&arena, m->n_former_sides, m->former_sides, any_side());
    m->active_node_id = one_in(4) ? any_node() : m->active_node_id;
    m->next_node_id = one_in(3) ? any_node() : m->next_node_id;
    m->wished_node_id = one_in(3) ? any_node() : m->wished_node_id;
    m->formatted = !one_in(5);
    m->releasing = one_in(5);
    m->removing = one_in(10);
    m->in_doubt = one_in(8);
    m->generation += one_in(8);
    m->epoch = one_in(20) ? UINT64_MAX : any_epoch(m);
    mirrors_set_label(&arena, m, MIRRORS_UNLISTED, one_in(4));
    return m;
}

static Skep__MirrorStatus *any_status(const Skep__Mirror *m, const Skep__MirrorSide *side)
{
    Skep__MirrorStatus *status = MESSAGE_NEW(&arena, mirror_status);

    status->id = m->id;
    status->disk_id = side != NULL ? side->disk_id : any_node();
    status->epoch = any_epoch(m);
    status->disk = one_in(4) ? (Skep__MirrorStatus__Disk)prng_below(&dice, 6) : MIRROR_DISK(WHOLE);
    status->connected = one_in(2);
    status->in_sync = !one_in(4);
    status->primary = one_in(2);
    status->mounted = one_in(2);
    status->frozen = one_in(5);
    status->used_bytes = prng_next(&dice);
    status->error = (char *)(one_in(10) ? "\033broken" : "");
    if (!one_in(3))
        return status;
    status->stored = MESSAGE_NEW(&arena, mirror_assignment);
    status->stored->epoch = any_epoch(m) + 1;
    status->stored->own = one_in(8) ? NULL : any_side();
    status->stored->peer = one_in(4) ? NULL : any_side();
    status->stored->active = one_in(2);
    status->stored->formatted = one_in(2);
    return status;
}

static void report_anything(const char *node)
{
    Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;

    while (one_in(8) == (report.n_statuses > 0))
        LIST_ADD(&arena, report.n_statuses, report.statuses,
                 any_status(mirror(), mirror_side_on(mirror(), node)));
    (void)keeper_report(drbd_keeper(d), node, &report);
}

static void set_any_state(const char *id)
{
    Skep__Node *node = copy_of(&store_node(w->store, id)->base);

    node->status->state = one_in(4) ? SKEP__NODE_STATE__NODE_DOWN : SKEP__NODE_STATE__NODE_READY;
    put(&node->base);
}

/* Only the keeper runs, because the simulated hosts and their rules expect true reports. */
static void run_keeper(void)
{
    w->now_ms += one_in(10) ? KEEPER_REPLACE_MS : 1000;
    const struct core_env env = world_env(w);
    Skep__MirrorAssignment **list = NULL;

    keeper_ops.on_result(drbd_keeper(d), 0);
    (void)keeper_ops.run(drbd_keeper(d), &env, w->tx);
    if (store_tx_action_count(w->tx) > 0)
        ck_assert_int_eq(world_apply(w, w->tx), 0);
    (void)keeper_assignments(w->store, any_node(), &arena, &list);
}

TEST(the_keeper_takes_any_records_reports_and_requests)
{
    const Skep__Mirror *sound = copy_of(&mirror()->base);
    unsigned phases = 0, accepted = 0;

    prng_init(&dice, 1);
    keeper_check_sessions(drbd_keeper(d), NULL, NULL);
    for (int i = 0; i < 20000; i++) {
        if (store_count(w->store, SKEP__KIND__KIND_MIRROR) == 0)
            create_mirror("m1", "db");
        if (one_in(6))
            put(&any_record(sound)->base);
        if (one_in(4))
            set_any_state(nodes[prng_below(&dice, ARRAY_LEN(nodes))]);
        if (one_in(8))
            (void)move_to(one_in(4) ? NULL : any_node());
        const char *ref = one_in(2) ? "db" : "data";

        if (one_in(3))
            accepted += fail_over_as(ref, any_node()) == 0;
        for (size_t k = 0; k < ARRAY_LEN(nodes); k++)
            report_anything(nodes[k]);
        phases |= 1u << mirror_phase_of(mirror());
        run_keeper();
    }
    ck_assert_uint_eq(phases, (2u << MIRROR_PHASE_SERVING) - 1);
    ck_assert_uint_gt(accepted, 0);
}

static struct mirror_host any_host(const Skep__Mirror *m)
{
    struct mirror_host host = { .status = one_in(8) ? NULL : any_status(m, NULL) };

    host.presence = one_in(3) ? (enum mirror_presence)prng_below(&dice, 4) : HOST_READY;
    host.just_back = one_in(8);
    return host;
}

TEST(the_rule_chooses_an_allowed_step_for_any_facts)
{
    const struct core_env env = world_env(w);
    Skep__Mirror *m = copy_of(&mirror()->base);
    unsigned steps = 0;

    prng_init(&dice, 2);
    for (int i = 0; i < 50000; i++) {
        while (mirror_phase_of(m) <= MIRROR_PHASE_UNPLACED || one_in(6))
            m = any_record(mirror());
        struct mirror_facts f = { .active = any_host(m) };

        f.standby = any_host(m);
        f.stalled = one_in(4);
        f.wants_change = !one_in(4);
        f.tasks_run = one_in(2);
        f.release_late = one_in(4);
        f.wants_replace = one_in(6);
        enum mirror_step step = mirror_rule(m, &f);

        steps |= 1u << step;
        mirror_take_step(&env, &arena, m, step);
    }
    ck_assert_uint_eq(steps, (2u << STEP_GIVE_UP) - 1);
}
