/* Tests how the keeper records what a mirror has free. */
#include "test/unit/managerd/mirrors/core/mirrored_cluster.h"

FIXTURE(setup, teardown);

TEST(the_free_inodes_are_recorded_although_the_bytes_stay)
{
    Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;
    Skep__MirrorStatus *status = MESSAGE_NEW(&arena, mirror_status);

    drbd_set_agent(d, 0, false);
    status->id = arena_strdup(&arena, mirror()->id);
    status->epoch = mirror()->epoch;
    status->primary = status->mounted = true;
    status->disk_id = arena_strdup(&arena, mirror_active_side(mirror())->disk_id);
    status->disk = SKEP__MIRROR_STATUS__DISK__WHOLE;
    LIST_ADD(&arena, report.n_statuses, report.statuses, status);
    keeper_check_sessions(drbd_keeper(d), NULL, NULL);
    for (uint64_t left = 5000; left >= 500; left /= 10) {
        status->used_inodes = 10000 - left;
        status->free_inodes = left;
        ck_assert(keeper_report(drbd_keeper(d), "n0", &report));
        world_wake_cores(w);
        run_ms(10000);
        ck_assert_uint_eq(mirror()->free_inodes, left);
    }
}
