/* Tests which snapshots hold the same data, and when a change of data is reported. */
#include <string.h>

#include "common/message.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/internal.h"
#include "test/lib/shelf.h"
#include "test/lib/unit.h"

enum { BIG = 1 << 20 };

FIXTURE(shelf_init, shelf_deinit);

/* Returns the identity. */
static const char *back_up(Skep__BackupSnapshot *s)
{
    shelf_back_up(shelf.hour + 1, SHELF_ITEMS(s));
    return shelf.manifest->snapshots[0]->identity;
}

static const char *former(void)
{
    return shelf.formers[0]->id;
}

static Skep__BackupSnapshot *mounted(const char *name, const char *source)
{
    Skep__BackupSnapshot *s = shelf_item(name, source, BIG);

    s->item->service = shelf_str("db");
    s->item->target = shelf_str("/data");
    return s;
}

static Skep__BackupSnapshot *disposable(const char *name, const char *source, uint64_t size_bytes)
{
    Skep__BackupSnapshot *s = shelf_item(name, source, size_bytes);

    s->item->disposable = true;
    return s;
}

TEST(another_volume_of_the_same_name_is_other_data)
{
    const char *first = back_up(shelf_item("db", "m1", BIG));

    ck_assert_str_eq(back_up(shelf_item("db", "m1", BIG / 2)), first);
    ck_assert_str_eq(back_up(shelf_item("db", "", BIG)), first);
    ck_assert_str_eq(former(), "");
    const char *second = back_up(shelf_item("db", "m2", BIG));

    ck_assert_str_ne(second, first);
    ck_assert_str_eq(former(), "run-0003:db.");
    shelf_complete(); /* as a new leader does */
    ck_assert_str_eq(shelf.manifest->snapshots[0]->identity, second);
    ck_assert_str_eq(former(), "run-0003:db.");
}

TEST_LOOP(data_that_shrinks_to_almost_nothing_is_other_data, 0, 5)
{
    static const struct {
        uint64_t before, after;
        bool is_other;
    } cases[] = { { BIG, BIG / 10, true },
                  { BIG, BIG / 10 + 1, false },
                  { 1000, 1, false },
                  { 1, 0, true },
                  { 0, 0, false } };
    const char *first = back_up(shelf_item("db", "m", cases[_i].before));

    ck_assert_int_eq(strcmp(back_up(shelf_item("db", "m", cases[_i].after)), first) != 0,
                     cases[_i].is_other);
    ck_assert_int_eq(former()[0] != '\0', cases[_i].is_other);
}

TEST(a_disk_that_is_mounted_again_has_its_data_again)
{
    const char *first = back_up(shelf_item("/srv", "disk", BIG));

    ck_assert_str_ne(back_up(shelf_item("/srv", "below", 0)), first);
    ck_assert_str_eq(back_up(shelf_item("/srv", "disk", BIG)), first);
    ck_assert_str_eq(former(), "");
}

TEST(a_restore_continues_the_identity)
{
    const char *first = back_up(shelf_item("db", "m1", BIG));
    Skep__BackupSnapshot *restored = shelf_catalog()->snapshots[0];
    Skep__BackupSnapshot *s = shelf_item("db", "copy", BIG);

    (void)back_up(shelf_item("db", "m2", BIG));
    s->restore_id = restored->restore_id = restored->source = s->source;
    shelf_upload(SHELF_ITEMS(s));
    LIST_ADD(&shelf.arena, shelf.job->n_snapshots, shelf.job->snapshots, restored);
    shelf_complete();
    ck_assert_str_eq(shelf.manifest->snapshots[0]->identity, first);
    ck_assert_str_eq(former(), "");
    ck_assert_str_eq(back_up(shelf_item("db", "copy", BIG)), first);
}

/* Returns the identity that a restored snapshot has in the next backup, when it has grown. */
static const char *restore_and_fill(Skep__BackupSnapshot restored, const char *copy)
{
    Skep__BackupSnapshot *s = shelf_item("db", copy, BIG);

    s->restore_id = restored.restore_id = restored.source = s->source;
    shelf_upload(SHELF_ITEMS(s));
    LIST_ADD(&shelf.arena, shelf.job->n_snapshots, shelf.job->snapshots,
             arena_dup(&shelf.arena, &restored, sizeof(restored)));
    shelf_complete();
    ck_assert_str_eq(former(), "");
    return shelf.manifest->snapshots[0]->identity;
}

TEST(the_restore_of_almost_nothing_parts_it_from_the_later_data_once)
{
    const char *first = back_up(shelf_item("db", "m1", 1));
    const Skep__BackupSnapshot small = *shelf_catalog()->snapshots[0];

    ck_assert_str_eq(back_up(shelf_item("db", "m1", BIG)), first);
    const char *twin = restore_and_fill(small, "copy");

    ck_assert_str_ne(twin, first);
    ck_assert(backup_same_origin(twin, first));
    ck_assert_str_eq(back_up(shelf_item("db", "copy", BIG)), twin);
    ck_assert_str_eq(restore_and_fill(small, "next"), twin);
}

TEST(a_stacks_copy_keeps_its_identity_although_it_has_outgrown_the_original)
{
    (void)back_up(shelf_item("original", "m1", 1));
    Skep__BackupSnapshot small = *shelf_catalog()->snapshots[0];

    small.identity = (char *)"staging";
    ck_assert_str_eq(restore_and_fill(small, "copy"), "staging");
    ck_assert_str_eq(restore_and_fill(small, "next"), "staging");
}

/* Another host has kept the original. The task may have had an empty volume in between. */
TEST_LOOP(an_original_that_returns_after_its_restored_copy_is_other_data, 0, 2)
{
    const char *first = back_up(mounted("db", "m1"));
    Skep__BackupSnapshot *restored = backup_former_of(&shelf.arena, shelf_catalog()->snapshots[0]);
    Skep__BackupSnapshot *s = mounted("db", "copy");

    restored->item = s->item;
    s->restore_id = restored->restore_id = restored->source = s->source;
    shelf_upload(SHELF_ITEMS(s));
    LIST_ADD(&shelf.arena, shelf.job->n_snapshots, shelf.job->snapshots, restored);
    shelf_complete();
    ck_assert_str_eq(back_up(mounted("db", "copy")), first);
    if (_i == 1)
        (void)back_up(shelf_item("db", "empty", 0));
    const char *second = back_up(mounted("db", "m1"));

    ck_assert_str_ne(second, first);
    ck_assert_str_eq(former(), _i == 0 ? "run-0003:db." : "");
    ck_assert_str_eq(back_up(mounted("db", "m1")), second);
    shelf_prune("last=1", SHELF_NAMES("db"));
    ck_assert_ptr_nonnull(shelf_find("run-0003:db."));
}

TEST_LOOP(restored_data_under_another_name_continues_only_if_it_is_used, 0, 2)
{
    const char *first = back_up(mounted("old", "m1"));
    Skep__BackupSnapshot *restored = shelf_catalog()->snapshots[0];
    Skep__BackupSnapshot *s = mounted("new", "copy");

    (void)back_up(mounted("old", "m1"));
    s->item->target = shelf_str(_i == 0 ? "" : "/data");
    s->restore_id = restored->restore_id = restored->source = s->source;
    shelf_upload(SHELF_ITEMS(s));
    LIST_ADD(&shelf.arena, shelf.job->n_snapshots, shelf.job->snapshots, restored);
    shelf_complete();
    ck_assert_int_eq(strcmp(shelf.manifest->snapshots[0]->identity, first) == 0, _i);
    ck_assert_int_eq(backup_find_last(&shelf.arena, shelf_catalog())[1], !_i);
    ck_assert_str_eq(former(), "");
}

/* The service has a new volume, whether or not its operator has loaded the dump. */
TEST_LOOP(after_a_recovery_a_much_smaller_dump_is_other_data, 0, 2)
{
    bool is_loaded = _i == 1;
    const char *first = back_up(shelf_item("<db", "m1", BIG));
    Skep__BackupSnapshot *advised = shelf_item("<db", "m1", BIG);
    Skep__BackupSnapshot *s = shelf_item("<db", "m2", is_loaded ? BIG - 100 : BIG / 2);

    s->restore_id = advised->restore_id = shelf_str("recovery");
    shelf_upload(SHELF_ITEMS(s));
    LIST_ADD(&shelf.arena, shelf.job->n_snapshots, shelf.job->snapshots, advised);
    shelf_complete();
    ck_assert_int_eq(strcmp(shelf.manifest->snapshots[0]->identity, first) == 0, is_loaded);
    ck_assert_str_eq(former(), is_loaded ? "" : "run-0001:<db.");
    ck_assert_int_eq(backup_find_last(&shelf.arena, shelf_catalog())[1], !is_loaded);
}

TEST(the_data_of_backups_by_tags_continues)
{
    shelf_back_up_by_tags(0, SHELF_ITEMS(shelf_item("db", "", BIG)));
    const char *first = shelf_catalog()->snapshots[0]->identity;

    ck_assert_str_eq(back_up(shelf_item("db", "m", BIG)), first);
}

TEST_LOOP(another_name_at_a_services_mount_is_other_data, 0, 3)
{
    static const char *const cases[][4] = { { "old", "m1", "new", "m2" },
                                            { "/old.db", "", "/new.db", "" },
                                            { "/old", "inode", "/new", "" } };
    const char *first = back_up(mounted(cases[_i][0], cases[_i][1]));

    ck_assert_str_ne(back_up(mounted(cases[_i][2], cases[_i][3])), first);
    ck_assert_str_ne(former(), "");
}

TEST_LOOP(a_volume_that_a_rename_leaves_behind_is_reported_unless_it_is_used, 0, 2)
{
    Skep__BackupSnapshot *old = mounted("old", "m1");

    (void)back_up(mounted("old", "m1"));
    old->item->target = shelf_str(_i == 0 ? "" : "/archive");
    shelf_back_up(2, SHELF_ITEMS(mounted("new", "m2"), old));
    ck_assert_str_eq(former(), _i == 0 ? "run-0001:old." : "");
}

/* The data is restored under a new name beside its original, and is lost later. In the second case,
 * the backup of the empty volume is restored. */
TEST_LOOP(a_backup_from_before_a_rename_brings_the_former_data_back, 0, 2)
{
    (void)back_up(mounted("old", "m1"));
    Skep__BackupSnapshot *restored = shelf_catalog()->snapshots[0];
    Skep__BackupSnapshot *s = mounted("new", "copy");

    s->restore_id = restored->restore_id = restored->source = s->source;
    shelf_upload(SHELF_ITEMS(s, shelf_item("old", "m1", BIG)));
    LIST_ADD(&shelf.arena, shelf.job->n_snapshots, shelf.job->snapshots, restored);
    shelf_complete();
    ck_assert_str_ne(shelf.manifest->snapshots[0]->identity, restored->identity);
    (void)back_up(mounted("new", "empty"));
    Skep__BackupRecord record = { .item = s->item, .former = shelf.formers[0] };
    Skep__BackupStep step = { .action = ACTION(ACTIVATE),
                              .state = STATE(DONE),
                              .snapshot = _i == 0 ? restored : shelf.manifest->snapshots[0] };
    Skep__BackupRepository repository = { .n_records = 1,
                                          .records = (Skep__BackupRecord *[]){ &record } };
    Skep__BackupRun run = { .n_steps = 1, .steps = (Skep__BackupStep *[]){ &step } };

    ck_assert_str_eq(former(), "run-0002:new.");
    step.snapshot->item = s->item;
    backup_records_restored(&(struct backup_pass){ .repository = &repository, .run = &run });
    ck_assert_int_eq(record.former == NULL, _i == 0);
}

TEST(a_renamed_folder_is_the_same_data)
{
    const char *first = back_up(mounted("/old", "inode"));

    ck_assert_str_eq(back_up(mounted("/new", "inode")), first);
}

TEST(hosts_from_one_disk_image_have_different_data)
{
    Skep__BackupSnapshot *clone = shelf_item("/srv", "inode", BIG);
    const char *first = back_up(shelf_item("/srv", "inode", BIG));

    clone->item->path = shelf_str("/skep/other/srv");
    clone->item->hostname = shelf_str("w2");
    ck_assert_str_ne(back_up(clone), first);
}

TEST_LOOP(disposable_data_may_be_replaced, 0, 2)
{
    const char *name = _i == 0 ? "cache" : "/config";

    shelf_back_up_by_tags(0, SHELF_ITEMS(shelf_item(name, "", BIG)));
    const char *first = shelf_catalog()->snapshots[0]->identity;

    ck_assert_str_eq(back_up(disposable(name, "m1", BIG)), first);
    ck_assert_str_eq(back_up(disposable(name, "m2", 1)), first);
    ck_assert_str_eq(former(), "");
    ck_assert(!backup_find_last(&shelf.arena, shelf_catalog())[0]);
    (void)back_up(shelf_item(name, "m3", 1));
    ck_assert_str_eq(former(), "");
}

TEST(a_folder_that_has_lost_its_writer_keeps_its_last_backup)
{
    (void)back_up(shelf_item("/uploads", "inode", BIG));
    (void)back_up(disposable("/uploads", "inode", BIG));
    ck_assert_str_eq(former(), "");
    (void)back_up(disposable("/uploads", "inode", 0));
    ck_assert(backup_find_last(&shelf.arena, shelf_catalog())[2]);
}

/* A count of -1 stands for an agent that counts no files. */
static Skep__BackupSnapshot *counted(const int measures[3])
{
    Skep__BackupSnapshot *s = shelf_item("keys", "m", (uint64_t)measures[0]);

    if (measures[1] >= 0) {
        s->files = MESSAGE_NEW(&shelf.arena, backup_files);
        s->files->count = (uint64_t)measures[1];
        s->files->bytes = (uint64_t)measures[2];
    }
    return s;
}

static const struct {
    int before[3], after[3]; /* the room, the files and their bytes */
    bool is_other;
} counts[] = {
    { { 8192, 1, 30 }, { 4096, 0, 0 }, true },        { { 8192, 1, 30 }, { 4096, 1, 0 }, true },
    { { BIG, 200, 900 }, { 4096, 200, 900 }, false }, /* on another file system */
    { { BIG, -1, 0 }, { BIG, 200, 900 }, false },     { { 4096, -1, 0 }, { 4096, 0, 0 }, false },
    { { 28672, -1, 0 }, { 4096, 0, 0 }, true },       { { 8192, 1, 30 }, { 8192, -1, 0 }, false },
};

TEST_LOOP(files_count_and_folders_do_not, 0, ARRAY_LEN(counts))
{
    (void)back_up(counted(counts[_i].before));
    (void)back_up(counted(counts[_i].after));
    ck_assert_int_eq(former()[0] != '\0', counts[_i].is_other);
}

static bool alarms_after_sending(const char *name, const char *source, uint64_t size_bytes)
{
    Skep__BackupSnapshot *s = shelf_item(name, source, size_bytes);

    s->sent_at = 1;
    (void)back_up(s);
    return former()[0] != '\0';
}

TEST(sending_explains_one_change_but_no_empty_dump)
{
    (void)back_up(shelf_item("conf", "m1", BIG));
    ck_assert(!alarms_after_sending("conf", "", BIG));
    ck_assert(!alarms_after_sending("conf", "m2", 10));
    ck_assert(backup_find_last(&shelf.arena, shelf_catalog())[1]);
    ck_assert(alarms_after_sending("conf", "m2", 0));
    (void)back_up(shelf_item("<db", "m1", BIG));
    ck_assert(alarms_after_sending("<db", "m1", 10));
}
