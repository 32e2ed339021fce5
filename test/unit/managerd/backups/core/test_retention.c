/* Tests what the retention and operators remove. test_repository.c compares the counts with
 * restic's. */
#include <string.h>

#include "test/lib/shelf.h"
#include "test/lib/unit.h"

#define STATE SHELF_ITEMS(shelf_state())
#define WITH_DB(source) SHELF_ITEMS(shelf_state(), shelf_item("db", source, 100))
#define ALL SHELF_NAMES("state", "db")

enum { DAY = 24, WEEK = 7 * DAY };

FIXTURE(shelf_init, shelf_deinit);

static Skep__BackupSnapshot *of_shop(const char *name, const char *source)
{
    Skep__BackupSnapshot *s = shelf_item(name, source, 100);

    s->item->stack = shelf_str("shop");
    return s;
}

/* ---- the counts ---- */

TEST(the_last_day_stays_whole_and_the_rest_goes_with_its_manifests)
{
    static const int hours[] = { 0, WEEK, WEEK + 1, WEEK + DAY + 1 };

    for (size_t i = 0; i < ARRAY_LEN(hours); i++)
        shelf_back_up(hours[i], STATE);
    shelf_prune("last=1", ALL);
    ck_assert_str_eq(shelf_list(), "4:state 3:state");
    ck_assert_uint_eq(shelf.stored.count, 4);
}

TEST(the_backup_of_a_revision_stays)
{
    for (int week = 0; week < 3; week++)
        shelf_back_up(week * WEEK, WITH_DB("m"));
    shelf_prune("last=1", SHELF_NAMES("state", "db", "run-0001"));
    ck_assert_str_eq(shelf_list(), "3:db 3:state 1:db 1:state");
}

TEST(frequent_backups_of_one_item_do_not_use_up_the_counts_of_another)
{
    shelf_back_up(0, WITH_DB("m"));
    shelf_back_up(WEEK, WITH_DB("m"));
    for (int week = 2; week < 5; week++)
        shelf_back_up(week * WEEK, STATE);
    shelf_prune("last=2", ALL);
    ck_assert_str_eq(shelf_list(), "5:state 4:state 2:db 2:state 1:db 1:state");
}

TEST(a_clock_in_the_past_removes_nothing_of_the_present)
{
    shelf_back_up(0, STATE);
    shelf_back_up(WEEK, STATE);
    shelf_back_up(-900 * DAY, STATE);
    shelf_prune("daily=1", ALL);
    ck_assert_str_eq(shelf_list(), "3:state 2:state 1:state");
}

/* ---- the last of some data ---- */

TEST(replaced_data_stays_with_its_stack_and_a_state)
{
    for (int week = 0; week < 4; week++)
        shelf_back_up(week * WEEK,
                      SHELF_ITEMS(shelf_state(), of_shop("db", week < 2 ? "m1" : "m2"),
                                  of_shop("files", "f"), shelf_item("other", "o", 100)));
    shelf_prune("last=1", SHELF_NAMES("state", "db", "files", "other"));
    ck_assert_str_eq(shelf_list(), "4:db 4:files 4:other 4:state 2:db 2:files 2:state");
}

TEST(the_folder_of_a_removed_stack_keeps_a_state_that_has_the_stack)
{
    for (int week = 0; week < 4; week++) {
        shelf.hour = week * WEEK;
        shelf_upload(SHELF_ITEMS(shelf_state(), of_shop("/srv", "inode")));
        shelf.job->manifest->n_stacks = week < 2;
        shelf_complete();
    }
    shelf_prune("last=1", SHELF_NAMES("state", "/srv"));
    ck_assert_str_eq(shelf_list(), "4:/srv 4:state 2:state");
}

TEST(a_snapshot_without_its_manifest_does_not_displace_the_data_of_backups_by_tags)
{
    shelf_back_up_by_tags(0, WITH_DB(""));
    for (int week = 1; week < 4; week++)
        shelf_back_up(week * WEEK, SHELF_ITEMS(shelf_state(), shelf_item("db", "new", 0)));
    shelf_forget("run-0003:manifest.");
    shelf_prune("last=1", ALL);
    ck_assert_ptr_nonnull(shelf_find("run-0001:db."));
}

/* ---- manifests and strays ---- */

TEST(an_image_of_an_older_agent_keeps_the_manifest_that_makes_it_count)
{
    shelf_back_up(0, SHELF_ITEMS(shelf_state(), shelf_item("@image", "", 100)));
    shelf_find("run-0001:@image.")->complete = false;
    shelf_find("run-0001:@image.")->snapshot->sequence = 0;
    shelf_back_up(WEEK, STATE);
    shelf_prune("last=1", SHELF_NAMES("state", "@image"));
    ck_assert_str_eq(shelf_list(), "2:state 1:@image");
}

TEST(the_snapshots_of_failed_runs_go)
{
    shelf_back_up_by_tags(0, STATE);
    shelf_find("run-0001:state.")->complete = false;
    shelf_back_up(1, STATE);
    shelf_upload(WITH_DB("m"));
    shelf_back_up(2, STATE);
    shelf_prune("last=9", ALL);
    ck_assert_str_eq(shelf_list(), "4:state 2:state");
    ck_assert_uint_eq(shelf.stored.count, 4);
}

/* restic leaves a snapshot that it fails to read out of its list, and succeeds. */
TEST(a_listing_that_lacks_the_newest_manifest_does_not_cost_that_backup)
{
    shelf_back_up(0, WITH_DB("m"));
    shelf_back_up(1, WITH_DB("m"));
    shelf_forget("run-0002:manifest.");
    ck_assert_uint_eq(shelf_retention("last=9", ALL).id_count, 0);
}

TEST(a_removal_that_is_interrupted_makes_nothing_count)
{
    shelf_back_up(0, STATE);
    shelf_upload(WITH_DB("spoiled"));
    for (int week = 1; week < 4; week++)
        shelf_back_up(week * WEEK, WITH_DB("m"));
    const struct removal r = shelf_retention("last=1", ALL);

    for (size_t i = 0; i < r.id_count; i++) {
        shelf_forget(r.ids[i]);
        const struct catalog *c = shelf_catalog();

        for (size_t k = 0; k < c->backup_count; k++)
            ck_assert_ptr_nonnull(c->backups[k].manifest_id);
    }
    ck_assert_uint_eq(r.manifest_count, 3);
    ck_assert_uint_eq(shelf.stored.count, 3);
}

TEST(another_clusters_backups_go_only_by_their_id)
{
    shelf_back_up(0, WITH_DB("m"));
    shelf_back_up(WEEK, WITH_DB("m"));
    shelf.claim = shelf_claim("z");
    shelf.claim->epoch = 1;
    shelf_back_up(2 * WEEK, WITH_DB("other"));
    ck_assert_uint_eq(shelf_retention("last=1", ALL).id_count, 0);
    ck_assert_int_eq(shelf_remove("db", ALL), -ERR_NOT_FOUND);
    ck_assert_int_eq(shelf_remove("run-0001", ALL), 0);
    ck_assert_uint_eq(shelf.stored.count, 6);
}

/* ---- operators ---- */

TEST(a_name_removes_only_former_data)
{
    shelf_back_up(0, WITH_DB("m1"));
    shelf_back_up(1, WITH_DB("m1"));
    ck_assert_int_eq(shelf_remove("db", ALL), -ERR_NOT_FOUND);
    shelf_back_up(2, WITH_DB("m2"));
    ck_assert_int_eq(shelf_remove("db", ALL), 0);
    ck_assert_str_eq(shelf_list(), "3:db 3:state 2:state 1:state");
    ck_assert_int_eq(shelf_remove("db", SHELF_NAMES("state")), 0);
    ck_assert_str_eq(shelf_list(), "3:state 2:state 1:state");
}

TEST(an_id_removes_no_newest_backup)
{
    shelf_back_up(0, WITH_DB("m"));
    shelf_back_up(1, WITH_DB("m"));
    shelf_back_up(2, STATE);
    ck_assert_int_eq(shelf_remove("run-0003", ALL), -ERR_PRECONDITION);
    ck_assert_int_eq(shelf_remove("run-0002", ALL), -ERR_PRECONDITION);
    ck_assert_int_eq(shelf_remove("run-0001", ALL), 0);
    ck_assert_str_eq(shelf_list(), "3:state 2:db 2:state");
    ck_assert_ptr_null(shelf_find("run-0001:manifest."));
}
