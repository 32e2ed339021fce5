/* Follows the advice for a mirror that has no whole copy left. */
#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/mirrors/core/requests.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_advice.h"
#include "test/lib/status_text.h"
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

FIXTURE(setup, teardown);

static void lose_both_copies(void)
{
    drbd_lose_disks(d, 0);
    drbd_lose_disks(d, 1);
    run_ms(5000);
}

static void remove_last_copy(void)
{
    power(0, false);
    power(1, false);
    world_node_remove(w, "n1");
    drbd_lose_disks(d, 0);
    power(0, true);
    run_ms(5000);
}

static void promote(const char *id)
{
    Skep__Node *node = copy_of(&store_node(w->store, id)->base);

    node->spec->desired_role = SKEP__NODE_ROLE__ROLE_MANAGER;
    put(&node->base);
}

TEST(a_mirror_whose_last_disk_is_gone_can_be_given_up)
{
    drbd_wipe(d, 0);
    drbd_wipe(d, 1);
    world_node_remove(w, "n1");
    run_ms(5000);
    ck_assert(!mirrors_is_lost(w->store, mirror())); /* the disk may only be unmounted */
    refused(fail_over(""), "run 'ctl node rm --force n0'");
    power(0, false);
    world_node_remove(w, "n0");
    join_again(0);
    ck_assert(mirrors_is_lost(w->store, mirror()));
}

TEST(the_second_node_is_named_after_the_first_was_removed)
{
    lose_both_copies();
    refused(fail_over(""), "good, run 'ctl node rm --force n0'");
    power(0, false);
    world_node_remove(w, "n0");
    join_again(0);
    refused(fail_over(""), "run 'ctl node rm --force n1'");
    world_node_remove(w, "n1");
    ck_assert(mirrors_is_lost(w->store, mirror()));
}

TEST_LOOP(the_status_promises_no_writes_of_a_lost_copy, 0, 2)
{
    lose_both_copies();
    power(0, false);
    if (_i == 1)
        world_node_remove(w, "n0");
    run_ms(30000);
    const char *status = status_text(&arena, w->store, w->wall_ns);

    contains(status, _i == 0 ? "mount the disk on n0" : "mount the disk on n1");
    ck_assert_ptr_null(strstr(status, "changing its host"));
    ck_assert_ptr_null(strstr(status, "has all"));
    refused(fail_over(""), "no host that is ready has a whole copy");
}

TEST(a_task_is_blocked_if_no_host_can_succeed_the_removed_one)
{
    size_t blocked = 0;

    lose_both_copies();
    power(0, false);
    world_node_remove(w, "n0");
    run_ms(30000);
    EACH_OBJECT (Skep__Task, t, w->store, SKEP__KIND__KIND_TASK)
        blocked += t->status->reason == REASON(VOLUME_UNAVAILABLE);
    ck_assert_uint_eq(blocked, 1);
}

TEST(the_status_asks_for_the_absent_host_if_the_other_has_lost_its_copy)
{
    power(0, false);
    power(1, false);
    run_ms(5000);
    drbd_lose_disks(d, 1);
    power(1, true);
    run_ms(30000);
    contains(status_text(&arena, w->store, w->wall_ns), "Only n0 has all its writes");
    refused(fail_over(""), "recover host n0");
}

static const struct {
    const char *mirror, *advice;
    bool removed;
} remains[] = {
    { "sides[0].whole=false sides[1].went_back.count=1", "mount the disk on n0", false },
    { "sides[0].whole=false sides[1].went_back.count=1", "newer disk back", true },
    { "sides[0].whole=false sides[1].went_back.count=0", "Run 'ctl volume failover data'", true },
    { "sides[0].went_back.count=1 sides[1].hangs=true", "when that host is up", true },
    { "sides[0].whole=false sides[1].state=STALE", "gives up the later writes for good", true },
    { "sides[0].whole=false sides[0].went_back.count=1 sides[1].whole=false", "disk on n1", true },
    { "sides[1].hangs=true", "when that host is up", true },
    { "in_doubt=true", "Start the hosts", true },
};

TEST_LOOP(the_advice_fits_what_remains, 0, (int)ARRAY_LEN(remains))
{
    if (remains[_i].removed) {
        store_tx_remove(w->tx, SKEP__KIND__KIND_NODE, "n0", 0);
        ck_assert_int_eq(world_apply(w, w->tx), 0);
    }
    Skep__Mirror *m = copy_of(&mirror()->base);

    spec_set_all(&m->base, &arena, remains[_i].mirror);
    put(&m->base);
    contains(status_text(&arena, w->store, w->wall_ns), remains[_i].advice);
    ck_assert_int_eq(mirrors_is_stranded(w->store, mirror()), remains[_i].removed);
}

TEST_LOOP(a_failover_asks_for_the_host_that_has_a_copy, 0, 2)
{
    power(1, false);
    run_ms(30000);
    if (_i == 1) {
        store_tx_remove(w->tx, SKEP__KIND__KIND_NODE, "n0", 0);
        ck_assert_int_eq(world_apply(w, w->tx), 0);
    }
    Skep__Mirror *m = copy_of(&mirror()->base);

    spec_set_all(&m->base, &arena,
                 "sides[0].whole=false sides[1].state=CURRENT sides[1].went_back.count=1");
    put(&m->base);
    refused(fail_over(""), _i == 0 ? "; recover host n0, or n1 for a copy that lacks"
                                   : "; recover host n1 for a copy that lacks");
}

static const struct {
    const char *mirror, *advice;
    bool removed;
} absent[] = {
    { "sides[0].went_back.count=1", "; recover host n1, or n0 for a copy that", false },
    { "sides[1].state=STALE", "; recover host n0, or n1 for a copy that", false },
    { "sides[1].went_back.count=1", "; recover host n0, or n1 for a copy that", true },
    { "sides[0].went_back.count=1 sides[1].state=STALE", "n0 or n1 for a copy", false },
};

TEST_LOOP(a_failover_asks_first_for_the_host_with_all_writes, 0, (int)ARRAY_LEN(absent))
{
    power(0, false);
    power(1, false);
    run_ms(30000);
    if (absent[_i].removed) {
        store_tx_remove(w->tx, SKEP__KIND__KIND_NODE, "n0", 0);
        ck_assert_int_eq(world_apply(w, w->tx), 0);
    }
    Skep__Mirror *m = copy_of(&mirror()->base);

    spec_set_all(&m->base, &arena, absent[_i].mirror);
    put(&m->base);
    refused(fail_over(""), absent[_i].advice);
}

/* Leaves n0, which is down, with all writes, and n1 with a stale copy. */
static void leave_stale_copy(void)
{
    world_node_availability(w, "n2", DRAIN);
    power(1, false);
    run_ms(2000);
    power(0, false);
    power(1, true);
    run_ms(3000);
}

TEST(a_host_that_has_joined_again_is_asked_for_its_disk)
{
    leave_stale_copy();
    world_node_remove(w, "n0");
    drbd_lose_disks(d, 0);
    join_again(0);
    refused(fail_over(""), "; recover host n0, or switch it off");
    contains(status_text(&arena, w->store, w->wall_ns), "No host with all its writes is left");
}

TEST_LOOP(no_name_cuts_the_advice_of_a_failover, 0, 2)
{
    const char *id = "0123456789012345678901234";

    leave_stale_copy();
    world_node_add(w, id);
    if (_i == 1)
        power(1, false);
    Skep__Mirror *m = copy_of(&mirror()->base);
    Skep__Volume *v = copy_of(&data()->base);

    if (_i == 0)
        m->sides[1]->node_id = (char *)id;
    for (int host = 1; host <= 64; host++) {
        m->sides[0]->hostname = arena_printf(&arena, "%0*d", host, 0);
        m->sides[1]->hostname = arena_printf(&arena, "%0*d", host, 1);
        put(&m->base);
        for (int name = 1; name <= 255; name += name < 80 ? 1 : 175) {
            v->spec->annotations->name = arena_printf(&arena, "%0*d", name, 2);
            put(&v->base);
            refused(fail_over_as(v->id, ""), "; recover ");
            ck_assert_msg(strstr(w->e.message, "for good, in all its volumes") != NULL ||
                              strstr(w->e.message, "for good, in all volumes of the mirror") !=
                                  NULL ||
                              strstr(w->e.message, "lacks writes, or restore a backup") != NULL,
                          "%s", w->e.message);
        }
    }
}

static void lose_volume(void)
{
    Skep__Volume *v = copy_of(&data()->base);

    v->missing = true;
    v->seen_on = v->holder->node_id;
    put(&v->base);
}

/* While that host is up, a failover refuses, or takes a missing volume's older copy. */
TEST_LOOP(the_host_of_the_last_copy_is_to_be_switched_off_if_it_hangs, 0, 2)
{
    world_node_availability(w, "n2", DRAIN);
    power(1, false);
    run_ms(30000);
    drbd_set_pace(d, 0, DRBD_HANGS);
    run_ms(30000);
    power(1, true);
    run_ms(30000);
    if (_i == 1)
        lose_volume();
    contains(status_text(&arena, w->store, w->wall_ns), "or else switch the host off");
    power(0, false);
    run_ms(30000);
    refused(fail_over(""), "the copy on n1 lacks the writes since");
}

static bool names(const char *text, const char *before, const char *node, const char *after)
{
    return strstr(text, arena_printf(&arena, "%s%s%s", before, node, after)) != NULL;
}

static void check_advice(void)
{
    const char *status = status_text(&arena, w->store, w->wall_ns), *answer = "";

    if (strstr(status, "says what") != NULL) {
        ck_assert_msg(mirror_is_meant(w->store, data(), "") && fail_over("") < 0, "%s", status);
        answer = w->e.message;
        ck_assert_msg(strstr(answer, "'ctl status' says why") == NULL, "%s: %s", status, answer);
    }
    ck_assert_msg(strstr(status, "VOLUME") == NULL && strstr(status, "NODE") == NULL, "%s", status);
    ck_assert_msg(strstr(status, "disk back") == NULL || strstr(status, "gives up") == NULL, "%s",
                  status);
    for (size_t i = 0; i < 2; i++) {
        const Skep__MirrorSide *side = mirror_side_on(mirror(), nodes[i]);
        const Skep__Node *node = store_node(w->store, nodes[i]);

        if (names(status, "", nodes[i], " has all"))
            ck_assert_msg(side->whole && side->went_back == NULL && mirror_side_is_current(side),
                          "%s", status);
        if (strstr(status, "gives up the later writes") != NULL)
            ck_assert_msg(node == NULL || side->went_back != NULL || !mirror_side_is_current(side),
                          "%s", status);
        if (names(answer, "recover host ", nodes[i], ""))
            ck_assert_msg(!node_is_ready(node) || !side->whole, "%s: %s", status, answer);
    }
}

/* Each host is ready, down or removed, and its copy has any set of faults. */
TEST_LOOP(no_state_gets_advice_that_is_false_or_acts_unasked, 0, 18)
{
    static const char *const faults[] = {
        "sides[0].whole=false", "sides[0].went_back.count=1", "sides[0].hangs=true",
        "sides[1].whole=false", "sides[1].went_back.count=1", "sides[1].hangs=true",
        "sides[1].state=STALE",
    };
    const Skep__Mirror *sound = copy_of(&mirror()->base);

    for (int host = 0, fates = _i; host < 2; host++, fates /= 3) {
        Skep__Node *node = copy_of(&store_node(w->store, nodes[host])->base);

        node->status->state = SKEP__NODE_STATE__NODE_DOWN;
        if (fates % 3 == 1)
            put(&node->base);
        if (fates % 3 == 2) {
            store_tx_remove(w->tx, SKEP__KIND__KIND_NODE, nodes[host], 0);
            ck_assert_int_eq(world_apply(w, w->tx), 0);
        }
    }
    if (_i >= 9)
        lose_volume();
    for (size_t set = 0; set < (size_t)1 << ARRAY_LEN(faults); set++) {
        Skep__Mirror *m = copy_of(&sound->base);

        for (size_t i = 0; i < ARRAY_LEN(faults); i++) {
            if ((set >> i & 1) != 0)
                spec_set_all(&m->base, &arena, faults[i]);
        }
        put(&m->base);
        check_advice();
    }
}

TEST(a_stale_copy_is_offered_only_when_no_host_is_left_to_wait_for)
{
    leave_stale_copy();
    const Skep__Problem *p = status_problem(&arena, w->store, w->wall_ns, "mirror-unavailable");

    ck_assert_str_eq(p->command, "ctl volume failover data");
    ck_assert_ptr_null(p->remedy);
    contains(p->explanation, "changes nothing");
    world_node_remove(w, "n0");
    p = status_problem(&arena, w->store, w->wall_ns, "mirror-unavailable");
    ck_assert_str_eq(p->command, "ctl volume failover data --from n1");
    ck_assert_ptr_nonnull(p->remedy);
    contains(p->explanation, "gives up the later writes for good, in all volumes of the mirror");
    ck_assert_int_eq(fail_over("n1"), 0);
}

static void expect_awaited(bool awaited)
{
    const Skep__Problem *p = status_problem(&arena, w->store, w->wall_ns, "mirror-unavailable");

    contains(p->explanation, awaited ? "Host n0 has come back" : "No host with all its writes");
    ck_assert_int_eq(p->remedy == NULL, awaited);
    contains(volume_advice(&arena, &(struct core_env){ .store = w->store }, data(), 0),
             awaited ? "wait until n0 has reported" : "ctl volume failover");
}

enum { HAS_DISK, HAS_NO_DISK, NEVER_REPORTS, LACKS_DRBD, REJOIN_COUNT };

TEST_LOOP(no_loss_is_advised_before_a_host_that_has_joined_again_reports, 0, REJOIN_COUNT)
{
    leave_stale_copy();
    world_node_remove(w, "n0");
    if (_i == HAS_NO_DISK)
        drbd_wipe(d, 0);
    drbd_set_agent(d, 0, false);
    join_again(0);
    expect_awaited(true);
    Skep__Node *node = copy_of(&store_node(w->store, "again")->base);

    if (_i == NEVER_REPORTS) {
        world_node_remove(w, "again");
    } else if (_i == LACKS_DRBD) {
        spec_set_all(&node->base, &arena, "description.mirrors.lack=none");
        put(&node->base);
    } else {
        drbd_set_agent(d, 0, true);
    }
    run_ms(20000);
    if (_i == HAS_DISK)
        expect_serving("again");
    else
        expect_awaited(false);
    if (_i != HAS_NO_DISK)
        return;
    drbd_set_agent(d, 0, false); /* its disk may be mounted before it reports to the next leader */
    change_leader();
    run_ms(1000);
    expect_awaited(true);
}

TEST(a_command_quotes_a_host_name_for_the_shell)
{
    leave_stale_copy();
    world_node_remove(w, "n0");
    Skep__Mirror *m = copy_of(&mirror()->base);

    m->sides[1]->hostname = (char *)"a; b";
    put(&m->base);
    ck_assert_str_eq(status_problem(&arena, w->store, w->wall_ns, "mirror-unavailable")->command,
                     "ctl volume failover data --from 'a; b'");
}

TEST(a_current_copy_on_a_drained_host_still_counts)
{
    world_node_availability(w, "n1", DRAIN);
    run_ms(5000);
    const Skep__Problem *p = status_problem(&arena, w->store, w->wall_ns, "mirror-one-copy");

    contains(p->summary, "has two copies");
    ck_assert_str_eq(p->command, ""); /* the drain is deliberate */
    power(0, false);
    run_ms(120000);
    ck_assert(writes());
}

TEST(a_manager_is_to_become_a_worker_before_its_removal)
{
    lose_both_copies();
    promote("n0");
    refused(fail_over(""),
            "good, demote it once another manager exists, run 'ctl node rm --force n0'");
}

TEST(a_removed_host_with_all_writes_is_asked_for)
{
    remove_last_copy();
    refused(fail_over(""), "rejoin the removed host");
    join_again(1);
    run_ms(20000);
    expect_serving("again");
}

TEST_LOOP(a_long_host_name_does_not_cut_the_advice, 0, 2)
{
    remove_last_copy();
    promote("n0");
    Skep__Node *node = copy_of(&store_node(w->store, "n0")->base);

    node->description->hostname = arena_printf(&arena, "%0*d", _i == 0 ? ID_CHARS : 63, 0);
    put(&node->base);
    refused(fail_over(""), "0', rejoin it and see 'ctl status'");
}

TEST_LOOP(restored_managers_ask_for_the_host_that_may_have_the_mirror, 0, 2)
{
    const Skep__Mirror *backup = copy_of(&mirror()->base);

    power(2, false);
    drbd_wipe(d, 0);
    drbd_wipe(d, 1);
    restore(backup);
    run_ms(3000);
    contains(mirror_safety_cause(&arena, mirror(), NULL, NULL),
             "node n0 has reported no whole copy");
    refused(fail_over(""), "start node n2, or remove it");
    if (_i == 0)
        power(2, true);
    else
        world_node_remove(w, "n2");
    run_ms(3000);
    ck_assert(!mirror()->in_doubt);
}

/* The first report of n1 still answers an assignment of the lost managers. */
TEST(restored_managers_offer_a_copy_that_could_not_be_attached_at_first)
{
    const Skep__Mirror *backup = copy_of(&mirror()->base);
    Skep__MirrorStatus *status = MESSAGE_NEW(&arena, mirror_status);
    Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;

    status->id = backup->id;
    status->disk_id = mirror_standby_side(backup)->disk_id;
    status->epoch = backup->epoch;
    status->error = (char *)"its disk hangs";
    LIST_ADD(&arena, report.n_statuses, report.statuses, status);
    drbd_set_power(d, 1, false);
    drbd_wipe(d, 0);
    restore(backup);
    run_ms(3000);
    keeper_check_sessions(drbd_keeper(d), NULL, NULL);
    (void)keeper_report(drbd_keeper(d), "n1", &report);
    world_wake_cores(w);
    world_tick(w);
    drbd_set_power(d, 1, true);
    run_ms(10000);
    ck_assert_msg(fail_over("n1") == 0, "%s", w->e.message);
    run_ms(30000);
    expect_serving("n1");
}

enum { INCOMPLETE, HAS_VOLUME, IS_WHOLE, NOT_ATTACHED, MAY_REJOIN, LEFTOVER_COUNT };

/* n0 has deleted its disk since the backup, and n1 has not. Only in the first case is it certain
 * that nothing on the mirror can be used again. */
TEST_LOOP(restored_managers_give_up_a_deleted_mirror_with_its_node, 0, LEFTOVER_COUNT)
{
    Skep__MirrorStatus *status = MESSAGE_NEW(&arena, mirror_status);
    Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;
    Skep__Mirror *backup = copy_of(&mirror()->base);

    ck_assert_int_eq(world_service_remove(w, "db"), 0);
    run_ms(3000);
    if (_i != HAS_VOLUME)
        store_tx_remove(w->tx, SKEP__KIND__KIND_VOLUME, data()->id, 0);
    backup->sides[1]->state = MIRROR_STATE(STALE);
    backup->sides[1]->whole = false;
    status->id = backup->id;
    status->disk_id = backup->sides[1]->disk_id;
    status->disk = _i == IS_WHOLE       ? SKEP__MIRROR_STATUS__DISK__WHOLE
                   : _i == NOT_ATTACHED ? SKEP__MIRROR_STATUS__DISK__UNKNOWN
                                        : SKEP__MIRROR_STATUS__DISK__PARTIAL;
    LIST_ADD(&arena, report.n_statuses, report.statuses, status);
    drbd_wipe(d, 0);
    drbd_set_agent(d, 0, _i != MAY_REJOIN);
    drbd_set_agent(d, 1, false);
    restore(backup);
    run_ms(3000);
    keeper_check_sessions(drbd_keeper(d), NULL, NULL);
    (void)keeper_report(drbd_keeper(d), "n1", &report);
    world_wake_cores(w);
    world_run_ms(w, 1000);
    ck_assert(mirror()->in_doubt);
    world_node_remove(w, "n0");
    world_run_ms(w, 1000);
    const Skep__Mirror *m = mirrors_get(w->store, "m1");

    ck_assert_int_eq(m != NULL && m->in_doubt && m->formatted, _i != INCOMPLETE);
}
