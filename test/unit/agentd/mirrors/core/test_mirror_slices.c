/* Checks when a slice of a comparison starts, when it counts, and the pace. */
#include "agentd/mirrors/core/slices.h"

#include "common/model/mirror.h"
#include "test/lib/unit.h"

#define STANDBY " ro:Secondary/Primary ds:UpToDate/UpToDate"
#define MIB (UINT64_C(1) << 20)

static struct drbd_state state(const char *line, unsigned read_kib)
{
    char text[256];

    (void)snprintf(text, sizeof(text), "\n7: cs:%s C r-----\n    ns:0 dw:1 dr:%u oos:0\n", line,
                   read_kib);
    return drbd_state_parse(text, 7);
}

static enum slice_state judge(unsigned before_kib, const char *line, unsigned now_kib)
{
    const struct drbd_state before = state("Connected" STANDBY, before_kib);
    const struct drbd_state now = state(line, now_kib);

    return slice_judge(&before, &now, MIB);
}

TEST(a_slice_counts_only_if_all_of_it_was_read)
{
    ck_assert_int_eq(judge(8, "Connected" STANDBY, 1032), SLICE_DONE);
    ck_assert_int_eq(judge(8, "Connected" STANDBY, 1028), SLICE_RUNS);
    ck_assert_int_eq(judge(8, "VerifyS" STANDBY, 1032), SLICE_RUNS);
    ck_assert_int_eq(judge(INT32_MAX, "Connected" STANDBY, 3), SLICE_RUNS);
    ck_assert_int_eq(judge(INT32_MAX, "Connected" STANDBY, 1023), SLICE_DONE);
    ck_assert_int_eq(judge(8, "WFBitMapT" STANDBY, 1032), SLICE_ABORTED);
    ck_assert_int_eq(judge(8, "Connected ro:Secondary/Primary ds:UpToDate/Diskless", 1032),
                     SLICE_ABORTED);
}

TEST(only_a_current_secondary_starts_a_slice)
{
    Skep__MirrorFindings findings = SKEP__MIRROR_FINDINGS__INIT;
    Skep__MirrorAssignment a = SKEP__MIRROR_ASSIGNMENT__INIT;
    Skep__MirrorSide own = SKEP__MIRROR_SIDE__INIT;
    struct side_facts f = { .stored = &a, .given = &a, .drbd = state("Connected" STANDBY, 0) };

    a.own = &own;
    a.compare = &findings;
    ck_assert(!slice_is_due(&f, &findings));
    own.state = MIRROR_STATE(CURRENT);
    ck_assert(slice_is_due(&f, &findings));
    Skep__MirrorFindings found = findings;

    found.used_bytes = MIB;
    ck_assert(!slice_is_due(&f, &found));
    findings.used_bytes = MIB;
    findings.complete = true;
    ck_assert(!slice_is_due(&f, &found));
    findings.complete = false;
    ck_assert(slice_is_due(&f, &found));
    f.drbd = state("VerifyS" STANDBY, 0);
    ck_assert(!slice_is_due(&f, &findings));
    f.drbd = state("Connected ro:Primary/Secondary ds:UpToDate/UpToDate", 0);
    ck_assert(!slice_is_due(&f, &findings));
}

TEST(the_leaders_older_progress_sets_nothing_back)
{
    Skep__MirrorFindings own = SKEP__MIRROR_FINDINGS__INIT, told = own;

    own.done_bytes = MIB;
    ck_assert(slice_adopts(NULL, &told));
    ck_assert(!slice_adopts(&own, &told));
    told.id++;
    ck_assert(slice_adopts(&own, &told));
}

TEST(slices_follow_the_hardware_and_take_a_tenth_of_the_time)
{
    ck_assert_uint_eq(slice_next_bytes(64 * MIB, 4000), 32 * MIB);
    ck_assert_uint_eq(slice_next_bytes(4 * MIB, 0), 16 * MIB);
    ck_assert_uint_eq(slice_next_bytes(4 * MIB, 60000), SLICE_BYTES_MIN);
    ck_assert_uint_eq(slice_next_bytes(200 * MIB, 1), SLICE_BYTES_MAX);
    ck_assert_uint_eq(slice_rest_ms(100, true), 900);
    ck_assert_uint_eq(slice_rest_ms(120000, true), 90000);
    ck_assert_uint_eq(slice_rest_ms(100, false), 0);
}

TEST(a_resync_neither_hides_a_slices_marks_nor_adds_to_them)
{
    const struct drbd_state before = { .unsynced_bytes = MIB };
    struct drbd_state now = { .link = DRBD_WAITING, .unsynced_bytes = 3 * MIB };

    ck_assert_uint_eq(slice_marks(&before, &now, MIB), 2 * MIB);
    now.link = DRBD_SYNCING;
    ck_assert_uint_eq(slice_marks(&before, &now, MIB), MIB);
    now = (struct drbd_state){ .link = DRBD_CONNECTED };
    ck_assert_uint_eq(slice_marks(&before, &now, MIB), MIB);
}

TEST(a_verification_that_stalls_is_ended_with_its_link)
{
    Skep__MirrorFindings findings = SKEP__MIRROR_FINDINGS__INIT;
    Skep__MirrorAssignment a = SKEP__MIRROR_ASSIGNMENT__INIT;
    Skep__MirrorSide side = SKEP__MIRROR_SIDE__INIT;
    struct side_facts f = { .stored = &a, .given = &a, .drbd = state("VerifyS" STANDBY, 0) };

    side.state = MIRROR_STATE(CURRENT);
    a.own = a.peer = &side;
    a.compare = &findings;
    f.has_files = f.proof.tuned = true;
    f.link_digest = side_link_digest(&a);
    f.verifying_ms = SLICE_MS;
    ck_assert_int_eq(side_next_for_device(&f), SIDE_NONE);
    f.verifying_ms *= 100;
    ck_assert_int_eq(side_next_for_device(&f), SIDE_DISCONNECT);
}
