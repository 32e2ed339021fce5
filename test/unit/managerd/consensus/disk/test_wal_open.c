#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"
#include "test/lib/walmodel.h"

/* Failing and crashing at every step: what was acknowledged is there, and damage is
 * never taken for data. */

enum { SEGMENT = 4096, OPERATIONS = 40 };

static void expect_recovery(struct wal_model *m, const char *when, unsigned n)
{
    struct err e = { 0 };

    int rc = wal_model_open(m, &e);
    ck_assert_msg(rc == 0, "%s %u: %s", when, n, e.message);
    const char *wrong = wal_model_check(m);
    ck_assert_msg(wrong == NULL, "%s %u: %s", when, n, wrong);
}

/* ENOSPC at the n-th operation, for every n, once. Whatever was refused is tried again and goes
 * through; nothing synced is lost. */
TEST(no_space_at_every_call)
{
    static struct wal_model m;
    bool reached = true;

    for (unsigned n = 1; reached; n++) {
        struct prng p;

        prng_init(&p, 7);
        wal_model_init(&m, SEGMENT, true);
        expect_recovery(&m, "first start", n);
        crash_disk_fail(m.crash, n, ENOSPC, false, 256 * (n % 4) / 4);
        bool fatal = false;
        for (int i = 0; i < OPERATIONS && !fatal; i++) {
            int rc = wal_model_random(&m, &p);

            fatal = rc == -ERR_IO; /* the failing call was a sync */
            ck_assert_msg(rc == 0 || rc == -ERR_NO_SPACE || fatal, "call %u: %d", n, rc);
        }
        reached = crash_disk_failed(m.crash);
        crash_disk_fail(m.crash, 0, 0, false, 0);
        if (!fatal) {
            ck_assert_int_eq(wal_maintain(m.wal, NULL), 0);
            ck_assert_int_eq(
                wal_model_append(&m, m.now.sum.last_index + 1, 3, m.now.sum.hard_state.term + 1),
                0);
            ck_assert_int_eq(wal_model_sync(&m), 0);
        }
        wal_model_close(&m);
        crash_disk_fail(m.crash, 0, 0, false, 0);
        expect_recovery(&m, "after call", n);
        wal_model_deinit(&m);
    }
}

/* A failed sync is an error for good, and what it was for counts as lost until verified. */
TEST(failed_sync_is_final)
{
    static struct wal_model m;
    bool reached = true;

    for (unsigned n = 1; reached; n++) {
        struct prng p, cut;
        int rc = 0;

        prng_init(&p, 11);
        prng_init(&cut, n);
        wal_model_init(&m, SEGMENT, true);
        expect_recovery(&m, "first start", n);
        crash_disk_fail_op(m.crash, DISK_SYNC, n, EIO, false);
        for (int i = 0; i < OPERATIONS && rc == 0; i++)
            rc = wal_model_random(&m, &p);
        reached = crash_disk_failed(m.crash);
        if (reached) {
            ck_assert_int_eq(rc, -ERR_IO);
            ck_assert_int_eq(wal_model_vote(&m, m.now.sum.hard_state.term + 1, 1), -ERR_IO);
            ck_assert_int_eq(wal_model_sync(&m), -ERR_IO);
        }
        wal_model_close(&m);
        crash_disk_power_cut(m.crash, m.dir, &cut, true);
        expect_recovery(&m, "after sync", n);
        wal_model_deinit(&m);
    }
}

/* The power goes at the n-th operation, for every n, then again during recovery; what
 * was promised is there each time. */
TEST_LOOP(power_cut_at_every_call, 0, unit_number_from("SKEP_CRASH_SEEDS", FEW_OR_ALL(2, 4)))
{
    static struct wal_model m;
    bool reached = true;
    struct prng cut;

    prng_init(&cut, 1000 + (uint64_t)_i);
    for (unsigned n = 1; reached; n++) {
        struct prng p;
        int rc = 0;

        prng_init(&p, (uint64_t)_i);
        wal_model_init(&m, SEGMENT, true);
        expect_recovery(&m, "first start", n);
        crash_disk_fail(m.crash, n, EIO, true, (unsigned)prng_below(&cut, 257));
        for (int i = 0; i < OPERATIONS && rc == 0; i++)
            rc = wal_model_random(&m, &p);
        reached = crash_disk_failed(m.crash);
        wal_model_close(&m);
        crash_disk_power_cut(m.crash, m.dir, &cut, _i % 2 == 0);

        crash_disk_fail(m.crash, (unsigned)prng_range(&cut, 1, 8), EIO, true, 128);
        rc = wal_model_open(&m, NULL); /* dies while it starts */
        if (rc == 0)
            ck_assert_pstr_eq(wal_model_check(&m), NULL); /* it came through: go on from there */
        wal_model_close(&m);
        crash_disk_power_cut(m.crash, m.dir, &cut, _i % 2 == 0);
        expect_recovery(&m, "after call", n);
        wal_model_deinit(&m);
    }
}

/* The process alone dies: its writes are there, synced or not. */
TEST(kill_at_every_call)
{
    static struct wal_model m;
    bool reached = true;

    for (unsigned n = 1; reached; n++) {
        struct prng p;
        int rc = 0;

        prng_init(&p, 3);
        wal_model_init(&m, SEGMENT, true);
        expect_recovery(&m, "first start", n);
        crash_disk_fail(m.crash, n, EIO, true, n * 37 % 257);
        for (int i = 0; i < OPERATIONS && rc == 0; i++)
            rc = wal_model_random(&m, &p);
        reached = crash_disk_failed(m.crash);
        wal_model_close(&m);
        crash_disk_fail(m.crash, 0, 0, false, 0);
        expect_recovery(&m, "after call", n);
        wal_model_deinit(&m);
    }
}

/* Starts that die of a failed sync of the directory, one after another, before the power goes: the
 * names of their segments may be lost and kept in any combination, but never so that a gap hides
 * what was promised before it. */
TEST(failed_starts_leave_no_gap)
{
    static struct wal_model m;

    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct prng p, cut;

        prng_init(&p, seed);
        prng_init(&cut, 1000 + seed);
        wal_model_init(&m, SEGMENT, true);
        expect_recovery(&m, "first start", (unsigned)seed);
        for (int i = 0; i < 8; i++)
            ck_assert_int_eq(wal_model_random(&m, &p), 0);
        wal_model_close(&m);
        for (int i = 0; i < 3; i++) {
            crash_disk_fail_op(m.crash, DISK_SYNC_DIR, 1 + (unsigned)prng_below(&cut, 2), EIO,
                               false);
            if (wal_model_open(&m, NULL) == 0)
                ck_assert_ptr_null(wal_model_check(&m));
            wal_model_close(&m);
        }
        crash_disk_power_cut(m.crash, m.dir, &cut, true);
        expect_recovery(&m, "after failed starts", (unsigned)seed);
        wal_model_deinit(&m);
    }
}

/* Restarts on a disk where another process takes every byte that is freed. */
static void restart_on_full_disk(struct wal_model *m, unsigned n)
{
    wal_model_close(m);
    crash_disk_fail(m->crash, 0, 0, false, 0);
    crash_disk_limit_allocation(m->crash, 1);
    expect_recovery(m, "full disk, call", n);
    ck_assert_int_eq(wal_space(m->wal), WAL_SPACE_LOW);
}

static int append_and_sync(struct wal_model *m, size_t count)
{
    int rc = wal_model_append(m, m->now.sum.last_index + 1, count, 1);

    return rc == 0 ? wal_model_sync(m) : rc;
}

/* The power goes at each call of a start and its writes, three times in a row. */
TEST_LOOP(the_reserve_survives_power_cuts, 0, FEW_OR_ALL(4, 16))
{
    static struct wal_model m;
    bool reached = true;
    struct prng cut;

    prng_init(&cut, (uint64_t)_i);
    for (unsigned n = 1; reached; n++) {
        wal_model_init(&m, 16 * SEGMENT, true);
        expect_recovery(&m, "first start", n);
        ck_assert_int_eq(append_and_sync(&m, 3), 0);
        restart_on_full_disk(&m, n);
        for (unsigned round = 0; round < 3; round++) {
            wal_model_close(&m);
            crash_disk_limit_allocation(m.crash, 1);
            crash_disk_fail(m.crash, round == 1 ? (unsigned)prng_range(&cut, 1, n) : n, EIO, true,
                            128);
            if (wal_model_open(&m, NULL) == 0) {
                ck_assert_pstr_eq(wal_model_check(&m), NULL);
                (void)append_and_sync(&m, 20);
            }
            reached = crash_disk_failed(m.crash);
            wal_model_close(&m);
            crash_disk_power_cut(m.crash, m.dir, &cut, _i % 2 == 0);
        }
        restart_on_full_disk(&m, n);
        ck_assert_int_eq(append_and_sync(&m, 1), 0);
        restart_on_full_disk(&m, n);
        struct wal_stats stats;

        wal_stats(m.wal, &stats);
        ck_assert_uint_eq(stats.torn_bytes, 0);
        crash_disk_limit_allocation(m.crash, 0);
        ck_assert_int_eq(wal_roll(m.wal, NULL), 0);
        wal_model_close(&m);
        expect_recovery(&m, "with space, call", n);
        wal_model_deinit(&m);
    }
}

TEST(a_continued_segment_repeats_no_nonce)
{
    static struct wal_model m;
    uint64_t nonces[64];
    size_t count = 0;
    struct disk_bytes file;
    struct wal_record r;

    wal_model_init(&m, 4 * SEGMENT, true);
    expect_recovery(&m, "first start", 0);
    for (unsigned i = 0; i < 4; i++) {
        ck_assert_int_eq(append_and_sync(&m, 2), 0);
        restart_on_full_disk(&m, i);
    }
    ck_assert_int_eq(disk_read_whole(m.disk, "wal-0000000000000002", m.segment_bytes, &file, NULL),
                     0);
    for (size_t at = WAL_HEADER_BYTES; wal_record_intact(file.mem + at, file.size - at, &r);
         at += wal_record_bytes(r.size)) {
        for (size_t i = 0; i < count; i++)
            ck_assert_uint_ne(nonces[i], r.nonce);
        ck_assert_uint_lt(count, ARRAY_LEN(nonces));
        nonces[count++] = r.nonce;
    }
    ck_assert_uint_gt(count, 10);
    free(file.mem);
    wal_model_deinit(&m);
}
