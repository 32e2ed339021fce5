/* Tests that a restore fails for data that it leaves out, unless that is newer than the backup. */
#include "managerd/backups/core/restore.h"
#include "managerd/model/protected.h"
#include "managerd/store/revisions.h"
#include "test/lib/recovery_rig.h"

#define DB "db00000000000000000000000" /* a rollback needs a valid id */
#define WAL                                                                                        \
    "task.container.mounts[1].type=VOLUME task.container.mounts[1].target=/w "                     \
    "task.container.mounts[1].source=wal "

FIXTURE(setup, teardown);

enum wal_snapshot { NEVER_MADE, REMOVED, KEPT };

static struct catalog *back_up_shop(enum wal_snapshot wal)
{
    Skep__BackupManifest *m = MESSAGE_NEW(&old.arena, backup_manifest);
    Skep__BackupSnapshot *own = MESSAGE_NEW(&old.arena, backup_snapshot);
    struct stored_snapshot stored[4] = { { own, "", "", .manifest = m } };
    size_t count = 1;

    add_service(&old, DB, IN_STACK("shop") MOUNT("data") WAL);
    add_volume("data", "a", DB, 1);
    add_volume("wal", "a", DB, 1);
    back_up(wal == NEVER_MADE ? "wal" : NULL);
    spec_set_all(&own->base, &old.arena, "id=m run_id=first item.path=/skep-manifest");
    spec_set_all(&m->base, &old.arena,
                 "run_id=first sequence=1 taken_at=100 claim.cluster_id=former stacks[0]=shop");
    m->snapshots = snapshots;
    m->n_snapshots = snapshot_count;
    for (size_t i = 0; i < snapshot_count; i++) {
        snapshots[i]->id = snapshots[i]->item->name;
        if (wal == KEPT || strcmp(snapshots[i]->item->name, "wal") != 0)
            stored[count++] = (struct stored_snapshot){ snapshots[i], "", "", .complete = true };
    }
    return catalog_read(&old.arena, (struct stored_list){ stored, count }, INT64_MAX / 2);
}

static int plan(const struct catalog *c)
{
    const struct core_env env = { .store = old.s, .wall_ns = old.wall_ns, .prng = &old.prng };
    const struct restore_query q = { request, c, false };

    request->access = NULL;
    request->stack = (char *)"shop";
    return restore_plan_request(&env, &old.arena, &q, &run, &error);
}

static void restore_in_place(const struct catalog *c)
{
    ck_assert_msg(plan(c) == 0, "%s", error.message);
    ck_assert_str_eq(fetched(), "data@id-a ");
}

/* A release that follows the backup mounts the volume `log` in place of `wal`. */
static void release_with_log(const char *target)
{
    store_tx_raise(old.tx, LEVEL_8);
    ck_assert_int_eq(fixture_apply(&old, NULL, NULL), 0);
    store_tx_backup(old.tx, "first");
    edit(&old, KIND(SERVICE), DB,
         arena_printf(&old.arena,
                      "spec.task.container.mounts[1].source=log "
                      "spec.task.container.mounts[1].target=%s",
                      target));
    ck_assert_int_eq(fixture_remove(&old, KIND(VOLUME), volume_first_named(old.s, "wal")->id), 0);
    add_volume("log", "a", DB, 1);
}

static void protect_shop(struct fixture *f)
{
    add(f, MESSAGE_NEW(&f->arena, project),
        arena_printf(&f->arena, "id=%s name=shop", protected_id("shop").s));
}

/* Scripts of 0.6.0 rely on this. */
TEST(a_removed_snapshot_gets_only_a_note_without_protection)
{
    restore_in_place(back_up_shop(REMOVED));
    ck_assert_uint_eq(run->n_gaps, 0);
    ck_assert(has_note("wal is not in the backup, and stays"));
}

TEST_LOOP(a_volume_whose_snapshot_was_removed_is_not_taken_for_newer, 0, 2)
{
    protect_shop(&old);
    restore_in_place(back_up_shop(_i == 1 ? REMOVED : NEVER_MADE));
    ck_assert_uint_eq(run->n_gaps, _i);
    ck_assert_int_eq(has_note("wal is not in the backup, and stays"), _i == 0);
}

TEST_LOOP(a_renamed_volume_whose_snapshot_was_removed_is_not_taken_for_newer, 0, 2)
{
    protect_shop(&old);
    const struct catalog *c = back_up_shop(REMOVED);

    release_with_log(_i == 1 ? "/w" : "/other");
    restore_in_place(c);
    ck_assert_uint_eq(run->n_gaps, _i);
}

TEST_LOOP(a_rollback_is_refused_if_its_revision_would_not_get_a_volume_back, 0, 4)
{
    const struct catalog *c = back_up_shop(_i < 2 ? KEPT : REMOVED);

    release_with_log(_i % 2 == 1 ? "/w" : "/other");
    request->revision = 1;
    ck_assert_int_lt(plan(c), 0);
    ck_assert_msg(strstr(error.message, _i < 2 ? "would not restore wal" : "was removed") != NULL,
                  "%s", error.message);
}

TEST(a_lost_volume_is_not_said_to_stay)
{
    const struct catalog *c = back_up_shop(NEVER_MADE);

    edit(&old, KIND(VOLUME), volume_first_named(old.s, "wal")->id, "missing=true");
    restore_in_place(c);
    ck_assert_uint_eq(run->n_gaps, 1);
    ck_assert_str_eq(run->gaps[0]->item->name, "wal");
}

TEST_LOOP(a_removed_stack_starts_on_a_volume_whose_snapshot_was_removed_but_fails, 0, 3)
{
    struct recovery_source source = { .request = request,
                                      .catalog = back_up_shop(_i > 0 ? REMOVED : NEVER_MADE) };
    Skep__Volume wal = *volume_first_named(old.s, "wal");
    const struct core_env env = present_env();
    struct recovery *r = NULL;

    add_node(now, "a");
    add_repository(now);
    if (_i < 2)
        protect_shop(now);
    wal.meta = NULL;
    add(now, &wal, "");
    request->access = NULL;
    request->stack = (char *)"shop";
    ck_assert_msg(recovery_next_state(now->s, &source, &error) == 0, "%s", error.message);
    ck_assert_msg(recovery_new(&env, &source, old.s, &r, &error) == 0, "%s", error.message);
    for (bool last = false; !last;) {
        last = recovery_fill(r, now->s, now->tx);
        ck_assert_msg(fixture_apply(now, NULL, NULL) == 0, "%s", now->e.message);
    }
    run = (Skep__BackupRun *)message_clone_arena(&now->arena, &recovery_run(r)->base);
    recovery_free(r);
    finish_failing_at(SKEP__BACKUP_STEP__ACTION__FETCH, NULL);
    ck_assert(is_started(DB));
    ck_assert_int_eq(run->error[0] != '\0', _i == 1);
}
