/* Checks which disks count as hanging. */
#include "agentd/mirrors/core/hang.h"

#include "common/model/mirror.h"
#include "test/lib/unit.h"

static const struct {
    unsigned seconds, pending, own_every, host_every;
    Skep__MirrorStatus__Progress verdict;
} cases[] = {
    { 999, 0, 1000, 1000, MIRROR_PROGRESS(WORKS) }, /* idle */
    { 14, 1, 1000, 1000, MIRROR_PROGRESS(WAITS) },
    { 15, 1, 1000, 1000, MIRROR_PROGRESS(HANGS) },
    { 999, 9, 10, 1000, MIRROR_PROGRESS(WAITS) }, /* slow */
    { 119, 1, 1000, 1, MIRROR_PROGRESS(WORKS) },  /* busy with other programs */
    { 120, 1, 1000, 1, MIRROR_PROGRESS(HANGS) },
    { 30, 1, 30, 30, MIRROR_PROGRESS(WORKS) }, /* it has recovered */
};

TEST_LOOP(only_a_disk_without_progress_hangs, 0, ARRAY_LEN(cases))
{
    struct hang_watch w = { 0 };

    for (unsigned s = 1; s <= cases[_i].seconds; s++) {
        struct hang_counters own = { 0 }, host = { .writes = s / cases[_i].host_every };
        char text[100];

        /* Empty flushes raise the fifth field. */
        (void)snprintf(text, sizeof(text), "  0 0 0 0  %u 0 %u 0  %u 7 7\n", s,
                       s / cases[_i].own_every, cases[_i].pending);
        hang_count(&own, text);
        hang_observe(&w, own, host, s * UINT64_C(1000));
    }
    ck_assert_int_eq(w.verdict, cases[_i].verdict);
}

TEST(a_paused_machine_has_not_waited)
{
    const struct hang_counters busy = { .pending = 1 };
    struct hang_watch w = { 0 };

    hang_observe(&w, busy, busy, 1000);
    hang_observe(&w, busy, busy, 600000);
    ck_assert_int_eq(w.verdict, MIRROR_PROGRESS(WORKS));
}
