/* Tests which snapshots count as backups, in which order, and for which cluster. */
#include <string.h>

#include "common/message.h"
#include "test/lib/shelf.h"
#include "test/lib/unit.h"

#define STATE SHELF_ITEMS(shelf_state())
#define BOTH SHELF_ITEMS(shelf_state(), shelf_item("db", "m", 100))

enum { DAY = 24 };

FIXTURE(shelf_init, shelf_deinit);

static bool may_write(const Skep__BackupClaim *claim)
{
    return catalog_check_owner(shelf_catalog(), claim, &shelf.e) == 0;
}

static void recover_as(const char *cluster_id)
{
    struct catalog *c = shelf_catalog();

    catalog_view_for(&shelf.arena, c, "");
    shelf.claim = catalog_inherit(&shelf.arena, c, shelf_claim(cluster_id));
}

static int configure(const Skep__BackupClaim *own, unsigned cases)
{
    struct catalog *c = shelf_catalog();
    int rc = catalog_claim(&shelf.arena, c, own, cases, &shelf.e);

    shelf.claim = (Skep__BackupClaim *)c->claim;
    return rc;
}

static const char *chosen(const char *prefix, int64_t at_ns)
{
    const struct catalog *c = shelf_catalog();
    size_t index = 0;

    return catalog_choose(c, prefix, at_ns, &index, &shelf.e) < 0 ? shelf.e.message
                                                                  : c->snapshots[index]->run_id;
}

/* ---- what counts ---- */

TEST(a_run_counts_only_with_its_manifest)
{
    shelf_back_up(0, STATE);
    shelf_upload(BOTH);
    ck_assert_str_eq(shelf_list(), "1:state");
    shelf_back_up(1, STATE);
    shelf_back_up(2, STATE);
    ck_assert_str_eq(shelf_list(), "4:state 3:state 1:state");
    ck_assert_uint_eq(shelf_catalog()->stray_count, 2);
}

TEST(a_manifest_names_one_attempt_of_an_upload)
{
    shelf_back_up(0, STATE);
    struct stored_snapshot later = *shelf_find("run-0001:state.");

    later.snapshot = arena_dup(&shelf.arena, later.snapshot, sizeof(*later.snapshot));
    later.snapshot->id = shelf_str("spoiled.");
    later.time = "later";
    shelf.stored.items[shelf.stored.count++] = later;
    ck_assert_str_eq(shelf_list(), "1:state");
    shelf_forget("run-0001:state.");
    ck_assert_str_eq(shelf_list(), "");
}

TEST(a_manifest_that_is_added_twice_is_one_backup)
{
    shelf_back_up(0, BOTH);
    shelf_complete();
    ck_assert_str_eq(shelf_list(), "1:db 1:state");
    ck_assert_uint_eq(shelf_catalog()->backup_count, 1);
}

TEST(runs_count_if_their_numbers_show_that_the_newest_manifests_are_gone)
{
    for (int hour = 0; hour < 3; hour++)
        shelf_back_up(hour, STATE);
    shelf_forget("run-0002:manifest.");
    shelf_forget("run-0003:manifest.");
    ck_assert_str_eq(shelf_list(), "3:state 2:state 1:state");
}

TEST(snapshots_outlive_a_manifest_that_somebody_has_forgotten)
{
    shelf_back_up(0, BOTH);
    shelf_back_up(1, STATE);
    shelf_forget("run-0001:manifest.");
    ck_assert_str_eq(shelf_list(), "2:state 1:db 1:state");
    shelf_forget("run-0002:manifest.");
    ck_assert_str_eq(shelf_list(), "2:state 1:db 1:state");
    ck_assert_uint_eq(shelf_catalog()->last_sequence, 2);
}

TEST(backups_by_tags_need_the_tag_and_are_the_oldest)
{
    shelf_back_up_by_tags(5, BOTH);
    shelf_find("run-0001:db.")->complete = false;
    shelf_back_up(0, STATE);
    shelf.hour = 9;
    ck_assert_str_eq(shelf_list(), "2:state 1:state");
}

/* ---- clocks ---- */

TEST(the_order_needs_no_clock_but_a_time_goes_by_the_dates)
{
    shelf_back_up(0, STATE);
    shelf_back_up(DAY, STATE);
    ck_assert_ptr_null(catalog_clock_note(&shelf.arena, shelf_catalog()));
    shelf_back_up(900 * DAY, STATE);
    shelf_back_up(3 * DAY, STATE);
    ck_assert_str_eq(shelf_list(), "4:state 3:state 2:state 1:state");
    ck_assert_str_eq(chosen("", 0), "run-0004");
    ck_assert_str_eq(chosen("", shelf_ns(2 * DAY)), "run-0002");
    ck_assert_str_eq(chosen("run-0003", 0), "run-0003");
    ck_assert_ptr_nonnull(strstr(chosen("run", 0), "several"));
    ck_assert_ptr_nonnull(strstr(chosen("", shelf_ns(-1)), "no such backup"));
    ck_assert_ptr_nonnull(strstr(catalog_clock_note(&shelf.arena, shelf_catalog()), "run-0003"));
}

TEST(a_backup_by_tags_from_the_future_counts_as_the_oldest)
{
    shelf_back_up_by_tags(900 * DAY, STATE);
    shelf_back_up_by_tags(0, STATE);
    ck_assert_str_eq(shelf_list(), "2:state 1:state");
}

/* ---- owners ---- */

TEST(a_recovery_takes_over_and_the_former_owner_can_take_it_back)
{
    Skep__BackupClaim *a = shelf.claim;

    shelf_back_up(0, STATE);
    recover_as("b");
    Skep__BackupClaim *b = shelf.claim;

    shelf_back_up(1, STATE);
    ck_assert_str_eq(shelf_list(), "2:state 1:state");
    ck_assert(may_write(b) && !may_write(a));
    ck_assert_ptr_nonnull(strstr(shelf.e.message, "or configure another one"));
    ck_assert_int_eq(configure(a, CLAIM_KNOWN), 0);
    ck_assert(!may_write(shelf.claim));
    ck_assert_int_eq(configure(a, CLAIM_KNOWN | CLAIM_TAKE_OVER), 0);
    shelf_back_up(2, STATE);
    ck_assert_str_eq(shelf_list(), "3:state 1:state");
    ck_assert(may_write(shelf.claim) && !may_write(b));
    ck_assert_ptr_nonnull(strstr(chosen("run-0002", 0), "another cluster"));
    shelf.claim = b;
    ck_assert_str_eq(shelf_list(), "2:state 1:state");
}

/* In the second case the cluster had a later backup, which the other owner has let expire. */
TEST_LOOP(data_keeps_its_identity_after_a_take_over_if_its_last_backup_is_left, 0, 2)
{
    Skep__BackupClaim *a = shelf.claim;

    shelf_back_up(0, BOTH);
    const Skep__BackupSnapshot *first = shelf.manifest->snapshots[1];

    recover_as("b");
    shelf_back_up(1, SHELF_ITEMS(shelf_state(), shelf_item("db", "other", 100)));
    ck_assert_int_eq(configure(a, CLAIM_KNOWN | CLAIM_TAKE_OVER), 0);
    shelf_upload(BOTH);
    LIST_ADD(&shelf.arena, shelf.job->n_paths, shelf.job->paths,
             _i == 0 ? first->id : shelf_str("expired"));
    shelf_complete();
    ck_assert_int_eq(strcmp(shelf.manifest->snapshots[1]->identity, first->identity) == 0, _i == 0);
}

TEST(a_second_recovery_sees_all_its_ancestors)
{
    shelf_back_up_by_tags(0, BOTH);
    shelf_back_up(1, STATE);
    recover_as("b");
    shelf_back_up(2, STATE);
    recover_as("c");
    ck_assert_str_eq(shelf_list(), "3:state 2:state 1:db 1:state");
}

TEST(two_claims_of_one_epoch_both_lose)
{
    shelf_back_up(0, STATE);
    recover_as("b");
    Skep__BackupClaim *b = shelf.claim;

    recover_as("c");
    Skep__BackupClaim *c = shelf.claim;

    shelf_back_up(1, STATE);
    shelf.claim = b;
    shelf_back_up(2, STATE);
    ck_assert(!may_write(b) && !may_write(c));
}

TEST(a_cluster_from_a_file_displaces_its_original)
{
    const Skep__BackupClaim *original = shelf.claim;

    shelf_back_up(0, STATE);
    shelf.claim = shelf_claim("a");
    shelf.claim->generation = 1;
    ck_assert(may_write(shelf.claim));
    shelf_back_up(1, STATE);
    ck_assert(!may_write(original));
}

TEST_LOOP(a_stranger_needs_take_over_and_then_sees_nothing, 0, 2)
{
    (_i == 0 ? shelf_back_up : shelf_back_up_by_tags)(0, BOTH);
    ck_assert_int_eq(configure(shelf_claim("a"), 0), 0);
    ck_assert_str_eq(shelf_list(), "1:db 1:state");
    ck_assert_int_eq(configure(shelf_claim("z"), 0), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(shelf.e.message, "--take-over"));
    ck_assert_int_eq(configure(shelf_claim("z"), CLAIM_TAKE_OVER), 0);
    ck_assert_str_eq(shelf_list(), "");
}
