/* Tests what a recovery does with backups that may not have the data that its operator wants. */
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/internal.h"
#include "test/lib/recovery_rig.h"

#define RECORD "records[0].item.type=DUMP records[0].item.path=/skep/dumps/db "

FIXTURE(setup, teardown);

/* ---- other data ---- */

static const struct {
    const char *record;
    bool is_new; /* the newest dump is the first of its data */
    bool is_suspect;
} dumps[] = {
    { RECORD "records[0].succeeded_at=2h records[0].former.identity=real", false, true },
    { RECORD "records[0].succeeded_at=1h", true, true }, /* the state's own backup has found it */
    { RECORD "records[0].succeeded_at=2h", false,
      false }, /* accepted after a backup that has expired */
    { RECORD "records[0].succeeded_at=2h", true, false },   /* an empty dump has expired */
    { RECORD "records[0].succeeded_at=30m", false, false }, /* the clock was behind */
    { RECORD "records[0].succeeded_at=30m", true, false },  /* both of these */
    { RECORD "records[0].succeeded_at=0", false, false },   /* `down` and `up` renew the record */
};

TEST_LOOP(a_recovery_knows_that_the_newest_dump_is_other_data, 0, ARRAY_LEN(dumps))
{
    add_service(&old, "db", DUMP_ONLY);
    edit(&old, KIND(BACKUP_REPOSITORY), "r", dumps[_i].record);
    back_up(NULL);
    ck_assert_uint_eq(snapshot_count, 2);
    snapshots[snapshot_count++] = arena_dup(&old.arena, snapshots[1], sizeof(*snapshots[1]));
    spec_set_all(&snapshots[0]->base, &old.arena, "taken_at=3h");
    spec_set_all(&snapshots[1]->base, &old.arena,
                 "taken_at=3h id=small identity=other size_bytes=1");
    if (dumps[_i].is_new)
        snapshots[1]->identity =
            backup_new_identity(&old.arena, snapshots[1]->run_id, snapshots[1]->item->path);
    spec_set_all(&snapshots[2]->base, &old.arena,
                 "taken_at=1h id=good identity=real size_bytes=99999 run_id=earlier");
    recover_fully(NULL);
    const Skep__BackupSnapshot *former = backup_repository(now->s)->records[0]->former;

    ck_assert_msg(
        strstr(run->error, arena_printf(&old.arena, ".dump --at %.12s -o",
                                        dumps[_i].is_suspect ? "earlier" : snapshots[1]->run_id)) !=
            NULL,
        "%s", run->error);
    ck_assert_str_eq(former != NULL ? former->id : "", dumps[_i].is_suspect ? "good" : "");
}

/* Later restores may have displaced one of the same volume. Only the second case has a backup. */
TEST_LOOP(an_old_recovery_does_not_become_the_last_restore_again, 0, 2)
{
    Skep__BackupStep *upload = MESSAGE_NEW(&old.arena, backup_step);

    spec_set_all(&upload->base, &old.arena,
                 "snapshot.item.type=VOLUME snapshot.item.name=data snapshot.item.path=/data");
    add(&old, MESSAGE_NEW(&old.arena, backup_run),
        "id=recovery type=RECOVERY started_at=1 steps[0].action=ACTIVATE steps[0].state=DONE "
        "steps[0].snapshot.item.type=VOLUME steps[0].snapshot.item.name=data");
    for (int i = 0; i < BACKUP_RUNS_KEPT; i++)
        add(&old, MESSAGE_NEW(&old.arena, backup_run),
            arena_printf(&old.arena, "id=other%d type=RESTORE", i));
    if (_i == 1) {
        add(&old, MESSAGE_NEW(&old.arena, backup_run), "id=saved started_at=7");
        edit(&old, KIND(BACKUP_REPOSITORY), "r",
             "records[0].item.path=/data records[0].succeeded_at=7");
    }
    ck_assert_int_eq(backup_last_restored(&old.arena, old.s, upload, NULL) == NULL, _i);
}

/* ---- the backups of a recovery that has failed ---- */

static bool is_passed_over(void)
{
    const Skep__BackupSnapshot state = { .run_id = (char *)"attempt" };

    return !recovery_state_fits(now->s,
                                &(struct recovery_source){ .request = request, .state = &state });
}

static bool keeps_its_source(void)
{
    Skep__BackupJob *prune = MESSAGE_NEW(&now->arena, backup_job);

    prune->step = MESSAGE_NEW(&now->arena, backup_step);
    prune->step->action = SKEP__BACKUP_STEP__ACTION__PRUNE;
    recovery_prepare_job(&now->arena, now->s, prune);
    return prune->n_paths == 1 && strcmp(prune->paths[0], "first") == 0;
}

TEST_LOOP(the_backup_of_a_recovery_stays_while_a_service_waits_for_it, 0, 2)
{
    add_two_databases();
    add_service(&old, "cart", IN_STACK("shop") MOUNT("carts"));
    add_volume("carts", "a", "cart", 1);
    back_up(NULL);
    if (_i == 1) {
        add_repository(now);
        request->access = NULL;
        request->stack = (char *)"shop";
    }
    recover_fully("orders");
    ck_assert(is_started("cart") && keeps_its_source());
    recover_fully(NULL);
    ck_assert(!keeps_its_source());
}

TEST_LOOP(a_failed_attempt_is_passed_over_until_it_is_used, 0, 4)
{
    add_service(&old, "db", MOUNT("orders"));
    add_volume("orders", "a", "db", 1);
    add_service(&old, "pg", DUMP_ONLY);
    back_up(NULL);
    recover_fully("orders");
    ck_assert(is_passed_over());
    ck_assert(keeps_its_source());
    if (_i == 0)
        request->run_id = (char *)"first";
    else if (_i == 1)
        add_service(now, "new", "");
    else if (_i == 2)
        edit(now, KIND(SERVICE), "pg", "run_state=RUN_ACTIVE start_count=1");
    else
        recover_fully(NULL);
    ck_assert(!is_passed_over());
}

TEST(a_removed_stack_does_not_come_from_a_failed_attempt_unless_that_is_named)
{
    add_service(&old, "db",
                MOUNT("orders") " annotations.labels[0].key=com.docker.stack.namespace "
                                "annotations.labels[0].value=shop");
    add_volume("orders", "a", "db", 1);
    back_up(NULL);
    recover_fully("orders");
    request->stack = (char *)"shop";
    ck_assert(is_passed_over());
    request->run_id = (char *)"later";
    ck_assert(is_passed_over());
    request->run_id = (char *)"att";
    ck_assert(!is_passed_over());
}

TEST(an_interrupted_import_is_passed_over_until_a_service_is_started)
{
    enum { SECRETS = 6, SECRET_BYTES = 400000 }; /* which take several transactions */

    for (int i = 0; i < SECRETS; i++) {
        const char *name = arena_printf(&old.arena, "s%d", i);
        Skep__Secret *secret = fixture_secret(&old, name, name);

        secret->spec->data =
            (ProtobufCBinaryData){ SECRET_BYTES, arena_alloc(&old.arena, SECRET_BYTES) };
        add(&old, secret, "");
    }
    add_two_databases();
    back_up(NULL);
    ck_assert_int_gt(recover(ALL_BUT_LAST), 1);
    ck_assert(is_passed_over());
    edit(now, KIND(SERVICE), "db", "run_state=RUN_ACTIVE start_count=1");
    ck_assert(!is_passed_over());
}

TEST(a_backup_that_is_passed_over_is_not_used_at_all)
{
    add_two_databases();
    back_up(NULL);
    Skep__BackupSnapshot later = *snapshots[0];

    spec_set_all(&later.base, &old.arena, "run_id=later taken_at=200");
    snapshots[snapshot_count] = arena_dup(&old.arena, &later, sizeof(later));
    struct recovery_source source = { .request = request,
                                      .catalog =
                                          catalog_of(&old.arena, snapshots, snapshot_count + 1) };

    ck_assert_int_eq(recovery_next_state(now->s, &source, &error), 0);
    ck_assert_int_eq(recovery_next_state(now->s, &source, &error), 0);
    ck_assert_str_eq(source.state->run_id, "first");
    ck_assert_str_eq(source.catalog->snapshots[source.first]->run_id, "first");
    ck_assert_int_eq(recovery_next_state(now->s, &source, &error), -ERR_NOT_FOUND);
    ck_assert_ptr_nonnull(strstr(error.message, "a recovery that had failed"));
}

TEST(a_cancelled_recovery_says_so_although_a_dump_is_lacking)
{
    add_two_databases();
    add_service(&old, "pg", DUMP_ONLY);
    back_up(NULL);
    ck_assert_int_gt(recover(ALL), 0);
    run->cancelled = true;
    finish_failing_at(SKEP__BACKUP_STEP__ACTION__FETCH, NULL);
    ck_assert_str_eq(run->error, "the restore was cancelled");
}

/* ---- data that another stack uses ---- */

/* The stack shop is down, and the stack trial has its volume. */
static void share_volume(const char *owner, const char *db)
{
    add_service(&old, "db", db);
    add_volume("rows", "a", "db", 1);
    const struct id id = id_from_str(volume_first_named(old.s, "rows")->id);

    edit(&old, KIND(VOLUME), id.s, owner);
    back_up(NULL);
    add_repository(now);
    add_node(now, "a");
    add_service(now, "copy", IN_STACK("trial") MOUNT("rows"));
    Skep__Volume *v = fixture_edit(&old, KIND(VOLUME), id.s);

    v->meta = NULL;
    add(now, v, "claims[1].service=copy claims[1].slot=1");
    request->access = NULL;
    request->stack = (char *)"shop";
}

TEST(a_stack_gets_its_volume_back_only_when_other_users_are_stopped)
{
    share_volume("stack=shop", IN_STACK("shop") MOUNT("rows"));
    ck_assert_int_eq(recover(ALL), -ERR_PRECONDITION);
    ck_assert_ptr_nonnull(strstr(error.message, "rows: service copy of stack trial"));
    edit(now, KIND(SERVICE), "copy", "run_state=RUN_STOPPED");
    recover_fully(NULL);
    ck_assert_str_eq(run->error, "");
    ck_assert_str_eq(fetched(), "rows@id-a ");
    ck_assert(run->misfit && has_note("service copy of stack trial"));
    ck_assert(is_started("db") && !is_started("copy"));
}

TEST_LOOP(a_borrowed_volume_stays_and_fails_the_restore_of_a_writer, 0, 2)
{
    share_volume("stack=trial", _i == 0
                                    ? IN_STACK("shop") MOUNT("rows")
                                    : IN_STACK("shop")
                                          MOUNT("rows") "task.container.mounts[0].read_only=true");
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "");
    ck_assert(is_started("db"));
    if (_i == 0)
        ck_assert_ptr_nonnull(strstr(run->error, "rows: service copy of stack trial"));
    else
        ck_assert(run->error[0] == '\0' && has_note("service copy of stack trial"));
}

TEST_LOOP(a_folder_is_not_replaced_in_silence_under_another_stack, 0, 2)
{
    const char *fields = arena_printf(
        &old.arena,
        "task.container.image=postgres task.container.mounts[0].source=/srv/pg "
        "task.container.mounts[0].target=%s task.placement.constraints[0].key=node.hostname "
        "task.placement.constraints[0].value=a",
        _i == 0 ? "/files" : "/var/lib/postgresql/data");

    add_service(&old, "db", arena_printf(&old.arena, IN_STACK("shop") "%s", fields));
    back_up(NULL);
    add_repository(now);
    add_node(now, "a");
    add_service(now, "copy", arena_printf(&old.arena, IN_STACK("trial") "%s", fields));
    request->access = NULL;
    request->stack = (char *)"shop";
    ck_assert_int_eq(recover(ALL) < 0, _i == 1);
    ck_assert(_i == 0 ? has_note("service copy of stack trial")
                      : strstr(error.message, "service copy of stack trial") != NULL);
}

/* ---- a repeated command that reads another state ---- */

/* Makes the former state one from before `down` and `up`. */
static void give_wiki_another_id(const char *fields)
{
    Skep__Service *s = fixture_service(&old, "earlier", "wiki", 1);

    ck_assert_int_eq(control_validate_service(spec_service(&old.arena, "wiki", fields), &old.arena,
                                              &s->spec, &error),
                     0);
    store_tx_remove(old.tx, KIND(SERVICE), "wiki", 0);
    ck_assert_int_eq(fixture_apply(&old, NULL, NULL), 0);
    add(&old, s, "waits_by_default=true");
    back_up(NULL);
}

/* In the second case, the volume fails once more. */
TEST_LOOP(a_service_of_another_id_starts_when_its_volume_is_back, 0, 2)
{
    add_two_databases();
    back_up(NULL);
    recover_fully("pages");
    give_wiki_another_id(IN_STACK("docs") MOUNT("pages"));
    if (_i == 1) {
        recover_fully("pages");
        ck_assert(!is_started("wiki"));
    }
    recover_fully(NULL);
    ck_assert_str_eq(fetched(), "pages@id-x ");
    ck_assert(is_started("wiki"));
    ck_assert_str_eq(run->error, "");
}

TEST(a_service_stays_stopped_for_data_that_the_other_state_lacks)
{
    add_two_databases();
    back_up(NULL);
    recover_fully("pages");
    store_tx_remove(old.tx, KIND(VOLUME), volume_first_named(old.s, "pages")->id, 0);
    give_wiki_another_id(IN_STACK("docs"));
    for (int i = 0; i < 2; i++) {
        recover_fully(NULL);
        ck_assert(!is_started("wiki"));
        ck_assert_msg(strstr(run->error, "pages") != NULL, "the error is '%s'", run->error);
    }
    request->dry_run = true;
    ck_assert_int_eq(recover(0), 0);
    ck_assert_int_eq(run->steps[1]->action, SKEP__BACKUP_STEP__ACTION__START);
    ck_assert_str_eq(run->steps[1]->snapshot->item->service, "wiki");
}

#define ON_A                                                                                       \
    "task.placement.constraints[0].key=node.hostname task.placement.constraints[0].value=a "

/* The service has got its folder after the older state. */
TEST(a_service_of_the_same_id_stays_stopped_for_a_folder_that_the_other_state_lacks)
{
    add_service(&old, "wiki",
                ON_A
                "task.container.mounts[0].source=/srv/wiki task.container.mounts[0].target=/w");
    back_up(NULL);
    recover_fully("/srv/wiki");
    ck_assert(!is_started("wiki"));
    Skep__Service *s = fixture_edit(&old, KIND(SERVICE), "wiki");

    s->spec->task->container->n_mounts = 0;
    store_tx_update(old.tx, &s->base, 0, 0);
    ck_assert_int_eq(fixture_apply(&old, NULL, NULL), 0);
    back_up(NULL);
    for (int i = 0; i < 2; i++) {
        recover_fully(NULL);
        ck_assert(!is_started("wiki"));
        ck_assert_msg(strstr(run->error, "/srv/wiki") != NULL, "the error is '%s'", run->error);
    }
}
