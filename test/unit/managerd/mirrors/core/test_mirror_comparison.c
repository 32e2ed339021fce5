/* managerd/mirrors/core/compare.c, with the hosts of test/sim/cluster_mirrors.h. */
#include "common/model/comparison.h"
#include "common/text.h"
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

#define CAUSE(NAME) SKEP__MIRROR_COMPARISON__CAUSE__##NAME
#define UNTIL(condition)                                                                           \
    for (int ticks = 0; !(condition); run_ms(1))                                                   \
    ck_assert_int_lt(ticks++, 10000)

enum { WRONG = 7, DAY_S = 24 * 3600 };

FIXTURE(setup, teardown);

static struct sim_block *block(size_t host)
{
    return drbd_block(d, host, "m1");
}

static int verify(bool keep_active)
{
    Skep__VolumeVerifyRequest request = SKEP__VOLUME_VERIFY_REQUEST__INIT;

    request.ref = (char *)"data";
    request.keep_active = keep_active;
    return world_change(w, control_volume_verify, &request.base);
}

static void compare(void)
{
    ck_assert_int_eq(verify(false), 0);
    UNTIL(mirror()->comparing == NULL);
}

static void interrupt(size_t host)
{
    Skep__Mirror *m = copy_of(&mirror()->base);

    m->sides[host]->interrupted_at = w->wall_ns;
    put(&m->base);
}

static void skip_s(int64_t seconds)
{
    w->wall_ns += seconds * TEXT_NS_PER_S;
    change_leader();
    run_ms(10000);
}

TEST(a_new_mirror_is_first_compared_after_a_week)
{
    uint64_t epoch = mirror()->epoch;

    skip_s(INT64_C(6) * DAY_S);
    ck_assert_ptr_null(mirror()->compared);
    skip_s(DAY_S);
    ck_assert_int_eq(mirror()->compared->cause, CAUSE(WEEKLY));
    ck_assert_ptr_null(mirror()->comparing);
    ck_assert_uint_eq(mirror()->epoch, epoch);
}

TEST(an_older_mirror_is_compared_when_both_hosts_can)
{
    await_upgrade(1);
    Skep__Mirror *m = copy_of(&mirror()->base);

    m->equal_at = 0;
    put(&m->base);
    skip_s(100);
    ck_assert(mirror()->comparing == NULL && mirror()->compared == NULL);
    refused(verify(false), "on both hosts");
    drbd_start_agent(d, 1, false);
    UNTIL(mirror()->compared != NULL);
    ck_assert_int_eq(mirror()->compared->cause, CAUSE(FIRST));
}

TEST(a_difference_is_repaired_and_reported_until_a_request_finds_none)
{
    block(1)->content = WRONG;
    ck_assert_int_eq(verify(false), 0);
    UNTIL(mirror()->difference != NULL);
    ck_assert_int_ne(safety(), MIRROR_SAFE);
    change_leader();
    UNTIL(mirror()->comparing == NULL);
    ck_assert_uint_eq(block(1)->content, 0);
    expect_safe("n0", "n1");
    contains(comparison_report(&arena, mirror()), "was overwritten; a comparison cannot tell");
    interrupt(1);
    skip_s(100);
    ck_assert_int_eq(mirror()->compared->cause, CAUSE(INTERRUPTION));
    ck_assert_ptr_nonnull(mirror()->difference);
    compare();
    ck_assert_ptr_null(mirror()->difference);
}

TEST(the_side_that_was_not_interrupted_wins)
{
    block(0)->content = WRONG;
    interrupt(0);
    run_ms(30000);
    ck_assert_ptr_null(mirror()->difference);
    run_ms(60000);
    expect_safe("n1", "n0");
    ck_assert_uint_eq(block(0)->content, 0);
    ck_assert_uint_eq(block(0)->saved, WRONG);
    contains(comparison_report(&arena, mirror()), "only that host had been interrupted");
    skip_s(INT64_C(7) * DAY_S);
    ck_assert_ptr_null(mirror()->difference);
}

TEST(a_better_side_that_cannot_take_over_waits_for_an_operator)
{
    world_node_availability(w, "n1", DRAIN);
    block(0)->content = WRONG;
    interrupt(0);
    run_ms(UINT64_C(2) * KEEPER_REPLACE_MS);
    ck_assert_str_eq(mirror_standby_side(mirror())->node_id, "n1");
    ck_assert_uint_eq(block(1)->content, 0);
    contains(comparison_report(&arena, mirror()), "--keep-active");
    ck_assert_int_eq(verify(true), 0);
    UNTIL(mirror()->comparing == NULL);
    ck_assert_uint_eq(block(1)->content, WRONG);
}

TEST(a_repair_without_effect_does_not_count)
{
    block(1)->content = WRONG;
    ck_assert_int_eq(verify(false), 0);
    UNTIL(mirror()->comparing->repaired_at != 0);
    UNTIL(block(1)->marked_by == 0);
    block(1)->marked_by = 1;
    run_ms(10000);
    contains(mirror()->comparing->findings->error, "has not copied");
    skip_s(600);
    ck_assert_ptr_null(mirror()->comparing);
}

/* The repair waits for a change of sides. */
static void find_difference_without_repair(void)
{
    block(0)->content = WRONG;
    interrupt(0);
    ck_assert_int_eq(verify(false), 0);
    UNTIL(mirror()->difference != NULL);
}

TEST(a_comparison_needs_both_hosts_and_outlasts_a_failover)
{
    find_difference_without_repair();
    power(0, false);
    run_ms(30000);
    refused(verify(false), "is down");
    power(0, true);
    UNTIL(mirror()->compared != NULL);
    ck_assert_uint_eq(block(0)->content, 0);
    ck_assert_uint_gt(mirror()->compared->findings->used_bytes, 0);
    ck_assert_str_eq(mirror()->difference->disk_id, mirror_side_on(mirror(), "n0")->disk_id);
    ck_assert_uint_eq(mirror()->difference->findings->saved_bytes, 0);
}

TEST(names_of_files_are_few_and_printable)
{
    static const char *const names[] = { "a\033[2J\xff", "b", "b", "c", "d" };
    Skep__MirrorFindings findings = SKEP__MIRROR_FINDINGS__INIT;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        comparison_add_file(&arena, &findings, names[i]);
    ck_assert_uint_eq(findings.n_files, 3);
    ck_assert_str_eq(findings.files[0], "a?[2J?");
    ck_assert_str_eq(findings.files[2], "c");
}

TEST(a_name_that_is_cut_says_so)
{
    contains(comparison_text(&arena, arena_printf(&arena, "%0200d", 0)), "0...");
}

TEST(a_known_difference_is_repaired_before_a_planned_change)
{
    block(1)->content = WRONG;
    ck_assert_int_eq(verify(false), 0);
    UNTIL(mirror()->difference != NULL);
    world_node_availability(w, "n0", DRAIN);
    run_ms(30000);
    expect_serving("n1");
    ck_assert_uint_eq(block(1)->content, 0);
}

TEST(a_failover_does_not_explain_an_earlier_difference)
{
    find_difference_without_repair();
    power(0, false);
    run_ms(30000);
    ck_assert_str_eq(mirror()->difference->disk_id, mirror_side_on(mirror(), "n0")->disk_id);
    ck_assert(!mirror()->difference->explained);
}

TEST(nobody_is_blamed_if_both_hosts_were_interrupted)
{
    block(1)->content = WRONG;
    interrupt(1);
    ck_assert_int_eq(move_to("n1"), 0);
    run_ms(20000);
    interrupt(0);
    compare();
    contains(comparison_report(&arena, mirror()),
             "cannot tell which one was right. That host keeps");
}

TEST(a_request_covers_what_was_compared_before_it)
{
    ck_assert_int_eq(verify(false), 0);
    UNTIL(mirror()->comparing->findings->done_bytes >= GIB / 2);
    block(1)->content = WRONG;
    compare();
    ck_assert_uint_gt(mirror()->compared->findings->used_bytes, 0);
}

TEST(the_choice_of_the_active_host_does_not_pass_to_the_other)
{
    ck_assert_int_eq(verify(true), 0);
    power(0, false);
    run_ms(30000);
    ck_assert(!mirror()->comparing->keeps_active);
}

TEST(a_request_keeps_what_was_found_and_saved)
{
    block(1)->content = WRONG;
    ck_assert_int_eq(verify(false), 0);
    UNTIL(block(1)->content == 0 && !mirror()->comparing->differs);
    block(1)->content = WRONG;
    compare();
    ck_assert_uint_eq(mirror()->difference->findings->saved_bytes, 8192);
}

TEST(slices_and_requests_wait_for_a_repair)
{
    world_node_availability(w, "n1", DRAIN);
    find_difference_without_repair();
    run_ms(10000);
    ck_assert(!block(1)->findings.complete);
    ck_assert_int_eq(verify(true), 0);
    ck_assert_uint_gt(mirror()->comparing->findings->done_bytes, 0);
    UNTIL(!mirror()->comparing->differs);
    ck_assert_uint_eq(mirror()->comparing->findings->done_bytes, 0);
}

TEST(a_difference_counts_if_a_failover_overtakes_its_report)
{
    ck_assert_int_eq(verify(false), 0);
    UNTIL(block(1)->findings.id != 0);
    power(0, false);
    run_ms(30000);
    block(1)->findings.used_bytes = 4096;
    power(0, true);
    UNTIL(mirror()->compared != NULL);
    ck_assert_uint_eq(mirror()->compared->findings->used_bytes, 4096);
}

TEST(only_a_requested_comparison_may_hurry)
{
    Skep__MirrorAssignment **told;

    interrupt(1);
    UNTIL(mirror()->comparing != NULL);
    ck_assert(keeper_assignments(w->store, "n1", &arena, &told) == 1 && told[0]->compare_gently);
    ck_assert_int_eq(verify(false), 0);
    ck_assert(keeper_assignments(w->store, "n1", &arena, &told) == 1 && !told[0]->compare_gently);
}
