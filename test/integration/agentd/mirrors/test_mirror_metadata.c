/* Reads the state of a detached disk from metadata that the real drbdmeta has written. */
#include <unistd.h>

#include "agentd/mirrors/internal.h"
#include "test/lib/unit.h"

static const char script[] =
    "md() { PATH=/usr/sbin:/sbin drbdmeta --force - v08 meta flex-external \"$@\"; }; "
    "cd $0; : >data; truncate -s 2M meta; md create-md; eval \"$1\"";

static const struct {
    const char *change; /* the fields after the four UUIDs begin with consistent and up to date */
    enum drbd_disk disk;
} cases[] = {
    { "md set-gi ::::1:1", DRBD_CONSISTENT },
    { "md set-gi ::::1:0", DRBD_PARTIAL },
    { "md set-gi ::::0:1", DRBD_PARTIAL },
    { ": >meta", DRBD_UNKNOWN },
    { "head -c 4096 /dev/zero | tr '\\0' '\\377' >meta", DRBD_UNKNOWN },
};

TEST_LOOP(the_metadata_says_whether_a_disk_is_whole, 0, ARRAY_LEN(cases))
{
    char folder[] = "/tmp/skep-metadata-XXXXXX";
    struct work w = { .cancel_fd = -1 };

    SKIP_UNLESS(access("/usr/sbin/drbdmeta", X_OK) == 0 || access("/sbin/drbdmeta", X_OK) == 0,
                "it needs drbd-utils");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    int rc = RUN(&w, &w.err, "sh", "-ec", script, folder, cases[_i].change);
    const struct found found = files_find(folder, "");

    ck_assert_int_eq(RUN(&w, NULL, "rm", "-r", folder), 0);
    ck_assert_msg(rc == 0, "%s", w.err.message);
    ck_assert_int_eq(found.detached_disk, cases[_i].disk);
}
