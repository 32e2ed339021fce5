/* Tests which data a restore finds in backups with manifests, and what it says about the rest. */
#include "test/unit/managerd/backups/core/planned_restore.h"

#include "common/text_list.h"
#include "managerd/backups/core/backups.h"
#include "managerd/backups/core/former.h"
#include "managerd/backups/core/import/recovery.h"
#include "managerd/backups/core/listing.h"
#include "managerd/backups/core/retention.h"
#include "managerd/backups/core/revisions.h"
#include "managerd/model/protected.h"

FIXTURE(setup, teardown);

TEST(data_is_found_by_its_owner_unless_another_service_has_it)
{
    begin_with_database(LEVEL_6);
    add_snapshot(VOLUME("former") "item.target=/d");
    ck_assert_str_eq(plan("stack=shop"), "/skep/volumes/former>data@n0 ");
    ck_assert(!run->misfit);
    add(fixture_service(&f, "other", "other", 1), NAMED("former"));
    add_volume("former", "claims[0].service=other");
    contains(plan("volume=data"), "has no backup");
}

/* In the second case the service had its other volume at another path. */
TEST_LOOP(a_volume_that_lay_unused_in_the_backup_comes_with_a_warning, 0, 2)
{
    begin_with_database(LEVEL_6);
    add_snapshot(VOLUME("data"));
    add_snapshot(_i == 0 ? VOLUME("former") "item.target=/d" : VOLUME("former") "item.target=/e");
    ck_assert_str_eq(plan("stack=shop"), ">data@n0 ");
    ck_assert_int_eq(strstr(notes(), "--volume former@n0 --as data@n0") != NULL, _i == 0);
    ck_assert_int_eq(run->misfit, _i == 0);
}

/* The job has not run since the rename, so it has no claim. */
TEST(the_former_volume_of_a_sharing_service_is_offered_before_one_that_was_left_behind)
{
    begin_with_database(LEVEL_6);
    add_service("job", NAMED("data") MOUNT "target=/m");
    add_snapshot(VOLUME("uploads"));
    add_snapshot(VOLUME("former") "item.service=job item.slot=0 item.hostname=n1 item.target=/m");
    contains(plan("stack=shop"), "--volume former --as data");
}

TEST(a_volume_that_was_left_behind_is_offered_only_on_a_condition)
{
    begin_with_database(LEVEL_6);
    add_snapshot(VOLUME("uploads"));
    add_snapshot(VOLUME("files") "item.target=/files");
    contains(plan("stack=shop"), "if uploads was its name then");
}

TEST(a_volume_of_a_renamed_project_is_offered_unless_it_is_in_use)
{
    begin_with_database(LEVEL_6);
    add_snapshot(VOLUME("blog_files") "item.target=/d item.stack=blog item.service=blog_db");
    add_snapshot(VOLUME("old_data") "item.target=/d item.stack=old item.service=old_db");
    contains(plan("stack=shop"), "--volume old_data --as data");
    contains(plan("volume=data"), "--volume old_data --as data");
    add(fixture_service(&f, "other", "other", 1), NAMED("old_data"));
    add_volume("old_data", "claims[0].service=other");
    contains(plan("volume=data"), "'ctl backup ls'");
}

TEST(a_former_volume_at_another_path_is_named_but_not_offered_as_the_same)
{
    begin_with_database(LEVEL_6);
    add_volume("former", "");
    add_snapshot(VOLUME("former") "item.target=/d/17");
    contains(plan("stack=shop"), "its service had former then");
    add_service("web", NAMED("files"));
    add_volume("files", "claims[0].service=web");
    add_snapshot(VOLUME("files") "item.service=web");
    ck_assert_str_eq(plan("stack=shop"), ">files@n0 ");
    contains(notes(), "stays as it is; its service had former then");
}

TEST(a_stack_without_data_is_not_said_to_lack_a_backup)
{
    begin_at(LEVEL_6);
    add_service("web", "");
    add_snapshot(VOLUME("other"));
    contains(plan("stack=shop"), "no volume or folder");
}

TEST(a_folder_is_restored_by_its_path_only_for_a_service)
{
    begin_at(LEVEL_6);
    add_snapshot("item.type=FOLDER item.name=/srv/pg item.path=/skep/folders/old/srv/pg");
    contains(plan("volume=/srv/pg"), "no service has the folder");
    add_service("db", BIND("/srv/pg") "spec.task.placement.constraints[0].key=node.hostname "
                                      "spec.task.placement.constraints[0].value=n0");
    ck_assert_str_eq(plan("volume=/srv/pg"), "/skep/folders/old/srv/pg>/srv/pg@n0 ");
}

TEST(a_copy_leaves_the_original_and_its_identity_alone)
{
    begin_with_database(LEVEL_6);
    add_snapshot(VOLUME("data") "description=labels");
    ck_assert_str_eq(plan("volume=data as_volume=copy@n1"), "/skep/volumes/data>copy@n1 ");
    ck_assert_uint_eq(run->steps[0]->n_service_ids, 0);
    ck_assert_str_ne(run->steps[0]->snapshot->identity, "/skep/volumes/data");
    ck_assert_str_eq(run->steps[0]->snapshot->description, "");
    contains(plan("volume=data as_volume=data"), "ctl service stop db");
    contains(plan("volume=data as_volume=data@n1"), "another node has");
    contains(plan("volume=data as_volume=../etc"), "no valid name");
    contains(plan("stack=shop as_volume=copy"), "copy is not deployed");
    contains(plan("stack=shop access.repository=/r"), "not to a stack");
}

TEST(the_key_of_another_repository_ends_with_the_run)
{
    begin_with_database(LEVEL_6);
    add_snapshot(VOLUME("data"));
    ck_assert_str_eq(plan("volume=data access.repository=/r"), "/skep/volumes/data>data@n0 ");
    spec_set_all(&run->base, &f.arena, "access.password=hush");
    ck_assert_str_eq(finish(), "");
    ck_assert_ptr_null(run->access);
}

TEST_LOOP(a_stack_is_not_restored_in_silence_without_some_of_its_data, 0, 3)
{
    static const char *const errors[] = { "ctl backup fetch pg pg.dump --at ", "not backed up",
                                          "the backup lacks it (full)" };

    begin_with_database(LEVEL_6);
    add_snapshot(VOLUME("data"));
    if (_i == 0) {
        add_service("pg", NAMED("rows") "spec.backup.dump=x spec.backup.schedule=off");
        add_snapshot(DUMP);
    } else if (_i == 1) {
        add_service("web", BIND("/srv/up"));
    } else {
        add_service("web", NAMED("up"));
        add_volume("up", "claims[0].service=web");
        manifest = "gaps[0].item.name=up gaps[0].reason=full";
    }
    ck_assert_str_eq(plan("stack=shop"), ">data@n0 ");
    contains(finish(), errors[_i]);
}

TEST(level_5_stores_what_is_not_restored_as_a_note)
{
    begin_with_database(LEVEL_5);
    add_snapshot(VOLUME("data"));
    add_service("web", BIND("/srv/up"));
    ck_assert_str_eq(plan("stack=shop"), ">data@n0 ");
    contains(notes(), "/srv/up is not restored");
}

TEST(the_command_for_two_anonymous_volumes_is_not_cut)
{
    begin_at(LEVEL_6);
    add_service("db", NAMED(HEX "1"));
    add_volume(HEX "1", "");
    add_snapshot(VOLUME(HEX "2"));
    contains(plan("stack=shop"), "--dry-run");
    ck_assert_str_eq(plan("stack=shop dry_run=true"), "");
    contains(run->gaps[0]->reason, "--at new --volume " HEX "2 --as " HEX "1'");
}

TEST(a_stopped_service_gets_the_lost_volumes_of_all_its_replicas)
{
    begin_at(LEVEL_6);
    add_service("db", NAMED("data") "spec.replicated.replicas=2 run_state=RUN_STOPPED");
    add_volume("data", "missing=true");
    add_volume("data", "missing=true claims[0].slot=2 holder.node_id=n1 holder.hostname=n1");
    add_snapshot(VOLUME("data"));
    add_snapshot(VOLUME("data") "item.slot=2 item.hostname=n1 item.path=/skep/volumes/data@db.2");
    ck_assert_str_eq(plan("stack=shop"), ">data@n0 >data@n1 ");
}

TEST_LOOP(another_image_or_secret_is_warned_of, 0, 3)
{
    static const char *const revisions[] = {
        "revisions[0].service=db revisions[0].image=pg:2",
        "revisions[0].service=db revisions[0].image=pg:1",
        "revisions[0].service=db revisions[0].image=pg:2 revisions[0].secrets[0].key=login "
        "revisions[0].secrets[0].value=former",
    };
    static const char *const warnings[] = { "", "has the image pg:2 in place of pg:1",
                                            "another secret than the backup's login" };

    begin_at(LEVEL_6);
    add_service("db", NAMED("data") "spec.task.container.image=pg:2");
    add_volume("data", "");
    add_snapshot(VOLUME("data"));
    manifest = revisions[_i];
    ck_assert_str_eq(plan("volume=data"), ">data@n0 ");
    ck_assert_int_eq(run->misfit, _i > 0);
    contains(notes(), warnings[_i]);
    contains(notes(), _i > 0 ? "'ctl backup restore --stack shop --at new'" : "");
}

TEST_LOOP(a_user_outside_the_stack_is_warned_of, 0, 2)
{
    begin_at(LEVEL_6);
    add_service("db", NAMED("data"));
    add_service("guest", NAMED("data") "spec.annotations.labels[0].value=trial");
    add_volume("data", "stack=shop claims[1].service=guest claims[1].slot=1");
    add_snapshot(VOLUME("data"));
    ck_assert_str_eq(plan(_i == 0 ? "stack=shop" : "volume=data"), ">data@n0 ");
    ck_assert(run->misfit);
    contains(notes(), "service guest of stack trial");
}

TEST(data_of_an_earlier_backup_is_warned_of)
{
    begin_with_database(LEVEL_6);
    add_snapshot("item.path=/skep/state");
    add_snapshot(VOLUME("data") "run_id=old taken_at=1");
    manifest = "gaps[0].item.name=data gaps[0].reason=full";
    ck_assert_str_eq(plan("volume=data"), ">data@n0 ");
    ck_assert(run->misfit);
    contains(notes(), "backup new lacks it: full");
}

TEST(data_that_has_replaced_other_data_is_warned_of)
{
    begin_with_database(LEVEL_6);
    add(MESSAGE_NEW(&f.arena, backup_repository),
        "id=r records[0].item.path=/skep/volumes/data records[0].former.identity=real "
        "records[0].former.run_id=old records[0].item.name=data records[0].item.hostname=n0");
    add_snapshot(VOLUME("data"));
    ck_assert_str_eq(plan("volume=data"), ">data@n0 ");
    ck_assert(run->misfit);
    contains(notes(), "--volume data@n0 --at old");
}

TEST_LOOP(a_secret_has_changed_only_if_its_data_has, 0, 2)
{
    struct catalog_backup b = { .m = SKEP__BACKUP_MANIFEST__INIT, .manifest_id = "m" };

    store_tx_raise(f.tx, LEVEL_6);
    add(fixture_cluster(&f, "cluster"), "root_ca.key_pem=key");
    for (int i = 0; i < 2; i++) {
        const char *id = i == 0 ? "before" : "after";

        add(fixture_secret(&f, id, id), i + _i < 2 ? "spec.data=one" : "spec.data=two");
        add_service("db", arena_printf(&f.arena,
                                       "spec.task.container.secrets[0].secret_name=login "
                                       "spec.task.container.secrets[0].secret_id=%s",
                                       id));
        if (i == 1)
            break;
        Skep__BackupRevision *r = backup_revision_of(&f.arena, f.s, store_service(f.s, "db"));

        LIST_ADD(&f.arena, b.m.n_revisions, b.m.revisions,
                 (Skep__BackupRevision *)message_clone_arena(&f.arena, &r->base));
        ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_SERVICE, "db"), 0);
    }
    ck_assert_int_eq(backup_revision_change(&f.arena, f.s, store_service(f.s, "db"), &b) != NULL,
                     _i == 1);
}

TEST_LOOP(the_advice_names_the_dump_before_a_suspect_one, 0, 2)
{
    begin_at(LEVEL_6);
    add(MESSAGE_NEW(&f.arena, backup_repository),
        "id=r records[0].item.path=/skep/dumps/pg records[0].former.identity=real "
        "records[0].former.id=good");
    add_service("pg", NAMED("rows") "spec.backup.dump=x spec.backup.schedule=off");
    add_snapshot(DUMP " id=empty identity=none taken_at=3");
    add_snapshot(DUMP " id=good identity=real run_id=old");
    add_snapshot(DUMP " id=early identity=first run_id=oldest taken_at=1");
    contains(plan(_i == 0 ? "stack=shop" : "stack=shop run_id=oldest"),
             _i == 0 ? "pg.dump --at old -o" : "pg.dump --at oldest -o");
}

TEST_LOOP(repeating_the_command_that_has_brought_a_stack_back_is_warned_of, 0, 2)
{
    begin_with_database(LEVEL_6);
    add(MESSAGE_NEW(&f.arena, backup_run),
        arena_printf(&f.arena,
                     "id=x type=RECOVERY ended_at=1 steps[0].snapshot.item.stack=shop error=%s",
                     _i == 1 ? "dump" : ""));
    add_snapshot(VOLUME("data"));
    ck_assert_str_eq(plan("stack=shop"), ">data@n0 ");
    ck_assert_int_eq(run->misfit, _i == 1);
    contains(notes(), _i == 1 ? "once more" : "");
}

/* ---- between a restore and the next backup ---- */

#define RESTORED "steps[0].snapshot."

/* The volume has the data "real" of the backup "old", and its last backup began at saved_at. */
static void begin_after_restore(const char *stored_path, int saved_at)
{
    begin_at(LEVEL_6);
    add_service("db", NAMED("data"));
    add_volume("data", "mark.identity=copy");
    add(MESSAGE_NEW(&f.arena, backup_repository),
        arena_printf(&f.arena,
                     "id=r records[0].item.path=/skep/volumes/data records[0].succeeded_at=%d",
                     saved_at));
    add(MESSAGE_NEW(&f.arena, backup_run),
        arena_printf(&f.arena,
                     "id=x type=RESTORE started_at=5 ended_at=6 steps[0].action=ACTIVATE "
                     "steps[0].state=DONE steps[0].copy_id=copy steps[0].node_id=n0 " RESTORED
                     "run_id=old " RESTORED "identity=real " RESTORED "item.type=VOLUME " RESTORED
                     "item.name=data " RESTORED "stored_path=%s",
                     stored_path));
}

static int check_removal(const char *name)
{
    Skep__BackupRemoveRequest request = SKEP__BACKUP_REMOVE_REQUEST__INIT;

    request.name = (char *)name;
    return backup_former_check(f.s, &request, &f.e);
}

/* Returns the ids of the snapshots that `backup ls` calls former. */
static const char *listed_as_former(void)
{
    const Skep__BackupListRequest request = SKEP__BACKUP_LIST_REQUEST__INIT;
    const Skep__BackupListResponse *answer = backup_listing(
        &f.arena, f.s, catalog_of(&f.arena, snapshots, snapshot_count), &request, SIZE_MAX);
    const char *text = "";

    for (size_t i = 0; i < answer->n_former_ids; i++)
        text = arena_printf(&f.arena, "%s%s ", text, answer->former_ids[i]);
    return text;
}

TEST_LOOP(a_second_restore_warns_of_other_data_but_not_of_a_renamed_copy, 0, 2)
{
    begin_after_restore("", 2);
    add_snapshot(_i == 0 ? VOLUME("data") "identity=empty" : VOLUME("data") "identity=twin#real");
    add_snapshot(VOLUME("data") "identity=real run_id=old taken_at=1");
    ck_assert_str_eq(plan("volume=data"), ">data@n0 ");
    ck_assert_int_eq(run->misfit, _i == 0);
    ck_assert_int_eq(strstr(notes(), "was restored from backup old") != NULL, _i == 0);
    ck_assert_str_eq(plan("volume=data run_id=new"), ">data@n0 ");
    ck_assert(!run->misfit);
}

/* Until its next backup, the data that has come back looks like former data. */
TEST_LOOP(restored_data_cannot_be_removed_before_its_next_backup, 0, 2)
{
    int expected = _i == 0 ? -ERR_PRECONDITION : 0;

    begin_after_restore("", _i == 0 ? 2 : 7);
    if (_i == 1)
        add(MESSAGE_NEW(&f.arena, backup_run), "id=saved started_at=7 ended_at=8");
    ck_assert_int_eq(check_removal("data"), expected);
    ck_assert_int_eq(check_removal("shop"), expected);
    ck_assert_int_eq(check_removal("old"), expected);
    ck_assert_int_eq(check_removal("other"), 0);
}

/* The last backup is dated after the restore. A recovery has brought its record, or else it ran
 * before the restore. A later backup may have failed. */
TEST_LOOP(a_wrong_clock_does_not_make_restored_data_removable, 0, 3)
{
    begin_after_restore("", 7);
    if (_i == 1) {
        add(MESSAGE_NEW(&f.arena, backup_run), "id=saved started_at=7 ended_at=8");
        Skep__BackupRun *restore = fixture_edit(&f, SKEP__KIND__KIND_BACKUP_RUN, "x");

        restore->ended_at++;
        ck_assert_int_eq(fixture_update(&f, restore), 0);
    }
    if (_i > 0)
        add(MESSAGE_NEW(&f.arena, backup_run), "id=later started_at=9 ended_at=10 error=failed");
    ck_assert_int_eq(check_removal("data"), -ERR_PRECONDITION);
    ck_assert_int_eq(check_removal("old"), -ERR_PRECONDITION);
}

TEST(restored_data_stays_saved_when_its_backup_run_is_forgotten)
{
    begin_after_restore("", 7);
    for (int i = 0; i < BACKUP_RUNS_KEPT; i++)
        add(MESSAGE_NEW(&f.arena, backup_run),
            arena_printf(&f.arena, "id=later%d started_at=9 ended_at=10 error=failed", i));
    ck_assert_int_eq(check_removal("data"), 0);
}

static void begin_after_junk(const char *volume)
{
    begin_at(LEVEL_7);
    add_service("db", NAMED("data"));
    add_volume("data", volume);
    add(MESSAGE_NEW(&f.arena, backup_repository),
        "id=r records[0].item.path=/skep/volumes/data records[0].succeeded_at=5");
    add_snapshot(VOLUME("data") "identity=junk source=m2 size_bytes=9");
    add_snapshot(
        VOLUME("data") "id=good identity=real source=m1 size_bytes=9 run_id=old taken_at=1");
}

TEST_LOOP(the_mark_of_a_volume_tells_which_data_is_present, 0, 2)
{
    Skep__BackupRemoveRequest request = SKEP__BACKUP_REMOVE_REQUEST__INIT;
    struct removal r;

    begin_after_junk(_i == 0 ? "mark.identity=m1" : "mark.identity=m2");
    request.name = (char *)"data";
    const struct removal_query q = { &request, backup_former_job(&f.arena, f.s, &request) };

    ck_assert_int_eq(
        retention_remove(&f.arena, catalog_of(&f.arena, snapshots, snapshot_count), &q, &r, &f.e),
        _i == 0 ? -ERR_NOT_FOUND : 0);
    ck_assert_str_eq(listed_as_former(), _i == 0 ? "" : "good ");
}

TEST(a_volume_is_found_under_the_earlier_name_that_it_had_beside_the_other)
{
    begin_at(LEVEL_7);
    add_service("db", NAMED("data") "spec.task.container.mounts[1].type=VOLUME "
                                    "spec.task.container.mounts[1].target=/w "
                                    "spec.task.container.mounts[1].source=wal3");
    add_volume("data", "");
    add_volume("wal3", "");
    add_snapshot(VOLUME("wal2") "item.target=/w");
    add_snapshot(VOLUME("data") "run_id=old taken_at=1");
    add_snapshot(VOLUME("wal1") "item.target=/w run_id=old taken_at=1");
    contains(plan("stack=shop"), "/skep/volumes/wal1>wal3@n0 ");
}

/* Its service is gone. In the second case the volume's record is gone too. */
TEST_LOOP(an_id_does_not_remove_the_last_backup_of_a_lost_volume, 0, 2)
{
    Skep__BackupRemoveRequest request = SKEP__BACKUP_REMOVE_REQUEST__INIT;
    struct removal r;

    begin_at(LEVEL_7);
    if (_i == 0)
        add_volume("data", "missing=true mark.identity=m1");
    add_snapshot(VOLUME("other") "identity=other size_bytes=9");
    add_snapshot(VOLUME("data") "identity=real source=m1 size_bytes=9 run_id=earlier1 taken_at=1");
    request.name = (char *)"earlier1";
    const struct removal_query q = { &request, backup_former_job(&f.arena, f.s, &request) };

    ck_assert_int_eq(
        retention_remove(&f.arena, catalog_of(&f.arena, snapshots, snapshot_count), &q, &r, &f.e),
        _i == 0 ? -ERR_PRECONDITION : 0);
    if (_i == 0)
        contains(f.e.message, "'ctl volume rm data@n0'");
}

/* The record's backup is dated 5. Only the last copy came back before it; a wrong clock makes it
 * seem so for the one before. */
TEST_LOOP(a_removal_waits_for_the_backup_of_a_copy_that_came_back, 0, 4)
{
    static const char *const cases[] = {
        "operation.forced=true",
        "last_move.forced=true last_move.started_at=6 last_move.ended_at=7 backed_up_at=8",
        "last_move.forced=true last_move.started_at=3 last_move.ended_at=4 backed_up_at=3",
        "last_move.forced=true last_move.started_at=3 last_move.ended_at=4 backed_up_at=5"
    };

    begin_after_junk(cases[_i]);
    ck_assert_int_eq(check_removal("data"), _i < 3 ? -ERR_PRECONDITION : 0);
    ck_assert_int_eq(check_removal("db"), _i < 3 ? -ERR_PRECONDITION : 0);
    ck_assert_int_eq(check_removal("other"), 0);
}

/* The volume was made again since the restore, and the last backup is dated after that. */
TEST(a_wrong_clock_does_not_hide_a_restore_whose_volume_is_gone)
{
    begin_after_junk("mark.identity=m2");
    add(MESSAGE_NEW(&f.arena, backup_run), "id=earlier started_at=5 ended_at=6");
    add(MESSAGE_NEW(&f.arena, backup_run),
        "id=x type=RESTORE started_at=3 ended_at=4 steps[0].action=ACTIVATE steps[0].state=DONE "
        "steps[0].copy_id=copy " RESTORED "item.type=VOLUME " RESTORED
        "item.path=/skep/volumes/data");
    ck_assert_int_eq(check_removal("data"), -ERR_PRECONDITION);
}

TEST(a_deleted_volume_is_advised_unless_it_had_lost_the_data)
{
    begin_after_junk("copies[0].id=c copies[0].host.node_id=n0 copies[0].role=SUPERSEDED "
                     "copies[0].identity=m1 copies[0].deletion.stack=shop");
    const struct core_env env = { .store = f.s };
    struct backup_pass p = { .env = &env,
                             .arena = &f.arena,
                             .run = MESSAGE_NEW(&f.arena, backup_run) };

    backup_records_load(&p);
    backup_record_former(&p, snapshots[0], snapshots[1]);
    contains(p.run->notes[0], "'ctl volume undelete shop'");
    snapshots[0]->source = snapshots[1]->source;
    backup_record_former(&p, snapshots[0], snapshots[1]);
    contains(p.run->notes[1], "'ctl backup restore");
}

TEST(after_a_change_of_host_names_a_volume_has_the_data_that_it_has_got)
{
    begin_after_restore("/skep/volumes/data@n1", 2);
    add_snapshot(VOLUME("data") "id=theirs identity=other");
    add_snapshot(
        VOLUME("data") "id=own identity=real item.hostname=n1 item.path=/skep/volumes/data@n1");
    ck_assert_str_eq(plan("volume=data"), "/skep/volumes/data@n1>data@n0 ");
    ck_assert_str_eq(listed_as_former(), "theirs ");
}

TEST(the_former_name_of_restored_data_does_not_remove_it)
{
    const Skep__BackupRemoveRequest request = SKEP__BACKUP_REMOVE_REQUEST__INIT;

    begin_after_restore("/skep/volumes/former", 2);
    const Skep__BackupJob *job = backup_former_job(&f.arena, f.s, &request);

    ck_assert(text_list_has(job->paths, job->n_paths, "/skep/volumes/former"));
}

TEST(a_dump_is_not_taken_for_the_restored_volume_of_its_name)
{
    begin_after_restore("/skep/volumes/former", 2);
    add_service("data", "spec.backup.dump=x");
    add(fixture_task(&f, "t", "data", 1),
        "node_id=n0 desired_state=TASK_RUNNING status.state=TASK_RUNNING");
    add_snapshot("item.type=DUMP item.name=data item.path=/skep/dumps/data");
    ck_assert_str_eq(listed_as_former(), "");
}
