/* Checks that a disk's assignment outlasts a write that a power cut has torn. */
#include <fcntl.h>
#include <unistd.h>

#include "agentd/mirrors/internal.h"
#include "test/lib/unit.h"

enum { SLOT_BYTES = 4096 };

static uint64_t stored_epoch(const char *folder)
{
    struct record r = record_read(folder);
    uint64_t epoch = r.assignment != NULL ? r.assignment->epoch : 0;

    ck_assert(r.serial == epoch && r.failed == (epoch == 3));
    free(r.assignment);
    return epoch;
}

TEST(a_torn_write_leaves_the_former_assignment)
{
    char folder[] = "/tmp/skep-record-XXXXXX";
    Skep__MirrorSide own = SKEP__MIRROR_SIDE__INIT;
    Skep__MirrorAssignment a = SKEP__MIRROR_ASSIGNMENT__INIT;

    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_uint_eq(stored_epoch(folder), 0);
    a.id = (char *)"mirror0000000000000000000";
    a.own = &own;
    for (a.epoch = 1; a.epoch <= 3; a.epoch++) {
        ck_assert_int_eq(record_write(folder, &(struct record){ &a, a.epoch, a.epoch == 3 }, NULL),
                         0);
        ck_assert_uint_eq(stored_epoch(folder), a.epoch);
    }
    CLEANUP_FREE char *path = xasprintf("%s/assignment", folder);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);

    ck_assert_int_eq(pwrite(fd, "x", 1, 2 * SLOT_BYTES - 1), 1);
    ck_assert_uint_eq(stored_epoch(folder), 2);
    a.epoch = 1; /* as an agent writes it that could not read the file */
    ck_assert_int_eq(record_write(folder, &(struct record){ &a, 1, false }, NULL), 0);
    ck_assert_uint_eq(stored_epoch(folder), 1);
    ck_assert(unlink(path) == 0 && rmdir(folder) == 0);
}
