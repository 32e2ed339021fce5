/* Tests the leader's backups on simulated hosts: items, schedules, runs and checks. */
#include "common/model/compose_rules.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/backups/core/items.h"
#include "managerd/backups/core/words.h"
#include "managerd/model/anonymous.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/restores.h"
#include "test/lib/disks_rig.h"
#include "test/lib/status_text.h"
#include "test/sim/cluster_backups.h"

#define HOUR_NS (3600 * TEXT_NS_PER_S)
#define OF(action) (1U << BACKUP_ACTION(action))
#define STARTED(action) b.started[BACKUP_ACTION(action)]
#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define TIED                                                                                       \
    " annotations.labels[0].key=" BINDS_LABEL_NODE                                                 \
    " annotations.labels[0].value=n0 annotations.labels[1].key=" BINDS_LABEL_DIR                   \
    " annotations.labels[1].value=/etc/shop annotations.labels[2].key=" STACK_LABEL                \
    " annotations.labels[2].value=shop"
#define BIND(i)                                                                                    \
    " task.container.mounts[" #i "].target=/m" #i " task.container.mounts[" #i "].source="

static struct sim_backups b;

static uint64_t tick(void *disks)
{
    uint64_t due_ms = sim_backups_tick(&b);

    (void)disks_tick(disks); /* run_ms() reports a broken rule */
    return MIN(due_ms, disks_due_ms(disks));
}

static void on_event(void *disks, const struct store_event *ev)
{
    disks_on_event(disks, ev);
    sim_backups_on_event(&b, ev);
}

/* Every test begins at midnight, with a database on n0. */
static void start(void)
{
    setup();
    w->wall_ns += 24 * HOUR_NS - w->wall_ns % (24 * HOUR_NS);
    w->after_tick = tick;
    w->watch = on_event;
    sim_backups_init(&b, d);
    sim_backups_configure(&b, NULL, "");
    create("db", DATA "data" SECOND "wal");
    run_ms(2000);
}

static void stop(void)
{
    teardown();
    sim_backups_deinit(&b);
}

FIXTURE(start, stop);

static void pass_hours(int hours)
{
    w->wall_ns += hours * HOUR_NS;
    run_ms(70000);
}

static void request(const char *assignments)
{
    ck_assert_msg(sim_backups_request(&b, assignments) == 0, "%s", w->e.message);
}

/* Returns the error of the last backup. */
static const char *finish(void)
{
    b.hanging = 0;
    for (int i = 0; sim_backups_open(&b) != NULL; i++) {
        ck_assert_int_lt(i, 120);
        run_ms(1000);
    }
    return sim_backups_last(&b, BACKUP_TYPE(BACKUP))->error;
}

static const char *run(const char *assignments)
{
    request(assignments);
    return finish();
}

static void hang_at(unsigned actions)
{
    b.hanging = actions;
    request("");
    run_ms(5000);
}

static const struct backup_item *item(const char *path)
{
    const struct backup_items all = backup_items_find(&b.arena, w->store);

    return backup_items_get(&all, arena_printf(&b.arena, "/skep/%s", path));
}

static unsigned snapshots(const char *name)
{
    unsigned count = 0;

    for (const struct sim_snapshot *s = b.own.newest; s != NULL; s = s->older)
        count += s->counts && strcmp(s->stored.snapshot->item->name, name) == 0;
    return count;
}

static bool is_overdue(const char *path)
{
    static const struct zone utc;

    return backup_item_is_overdue(item(path), &utc, w->wall_ns);
}

static const Skep__BackupJob *job_of(const char *node)
{
    Skep__BackupJob **jobs;

    ck_assert_uint_gt(backups_core_jobs(b.core, w->store, node, &b.arena, &jobs), 0);
    return jobs[0];
}

/* ---- schedules ---- */

TEST(a_backup_runs_every_night_and_a_missed_one_once)
{
    pass_hours(2);
    ck_assert_uint_eq(snapshots("data"), 0);
    pass_hours(1);
    ck_assert_uint_eq(snapshots("data"), 1);
    ck_assert_int_gt(volume("data")->backed_up_at, w->wall_ns - HOUR_NS);
    pass_hours(72);
    ck_assert_uint_eq(snapshots("data"), 2);
    ck_assert_uint_eq(snapshots("state"), 2);
    pass_hours(-24 * 365);
    ck_assert_uint_eq(snapshots("data"), 3);
}

TEST(a_volume_opts_out_or_has_its_own_schedule)
{
    create("web", DATA "cache" SECOND "often backup.schedule=off backup.volumes[0]=often=@hourly");
    create("mail", DATA "box" SECOND "index backup.volumes[0]=/data=@hourly");
    run_ms(2000);
    pass_hours(1);
    ck_assert_uint_eq(snapshots("often"), 1);
    ck_assert_uint_eq(snapshots("index"), 1);
    ck_assert_uint_eq(snapshots("data"), 0);
    refused(sim_backups_request(&b, "names[0]=cache"), "no volume or stack named cache");
    ck_assert_int_eq(world_service_remove(w, "web"), 0);
    ck_assert_ptr_null(item("volumes/cache"));
    ck_assert_ptr_nonnull(item("volumes/often"));
}

TEST(a_failed_night_is_repeated_three_times_and_becomes_overdue)
{
    b.failing = OF(COMPLETE);
    for (int hour = 1; hour <= 10; hour++) {
        pass_hours(1);
        ck_assert_int_eq(is_overdue("volumes/data"), hour >= 9);
    }
    ck_assert_uint_eq(STARTED(COMPLETE), 4);
    ck_assert_uint_eq(STARTED(PRUNE), 0);
    ck_assert_int_eq(volume("data")->backed_up_at, 0);
    ck_assert_str_eq(backup_repository(w->store)->error, "it broke");
    b.failing = 0;
    ck_assert_str_eq(run(""), "");
    ck_assert_str_eq(backup_repository(w->store)->error, "");
    ck_assert(!is_overdue("volumes/data"));
}

TEST(weekly_checks_rotate_and_old_runs_are_forgotten)
{
    pass_hours(3);
    for (int day = 1; day <= 14; day++) {
        pass_hours(24);
        ck_assert_uint_eq(STARTED(VERIFY), day / 7);
    }
    ck_assert_int_ne(item("volumes/data")->record->checked_at, 0);
    ck_assert_int_ne(item("volumes/wal")->record->checked_at, 0);
    ck_assert_uint_eq(store_count(w->store, SKEP__KIND__KIND_BACKUP_RUN), BACKUP_RUNS_KEPT + 2);
}

TEST(a_manual_run_leaves_pruning_to_the_schedule)
{
    ck_assert_str_eq(run(""), "");
    ck_assert_uint_eq(STARTED(PRUNE), 0);
    pass_hours(3);
    ck_assert_uint_eq(STARTED(PRUNE), 1);
}

TEST(nothing_is_pruned_after_a_failed_check_or_with_keep_all)
{
    sim_backups_configure(&b, "off", "");
    (void)run("");
    b.failing = OF(VERIFY);
    (void)run("type=CHECK");
    contains(backup_repository(w->store)->check_error, "cannot verify");
    ck_assert_str_eq(run(""), "");
    ck_assert_uint_eq(STARTED(PRUNE), 1);
    b.failing = 0;
    (void)run("type=CHECK");
    pass_hours(1); /* the failed step counts as interrupted */
    (void)run("");
    sim_backups_configure(&b, NULL, "keep=all");
    (void)run("");
    ck_assert_uint_eq(STARTED(PRUNE), 2);
}

TEST(a_rehearsal_starts_nothing_and_without_a_repository_the_core_sleeps)
{
    sim_backups_configure(&b, NULL, "rehearsal=true");
    pass_hours(30);
    ck_assert_uint_eq(STARTED(PREPARE), 0);
    refused(sim_backups_request(&b, ""), "rehearsal");
    store_tx_remove(w->tx, SKEP__KIND__KIND_BACKUP_REPOSITORY, "repository", 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    create("web", DATA "files");
    const struct core_env env = world_env(w);

    ck_assert_uint_eq(backups_core_ops.run(b.core, &env, w->tx), CORE_NEVER);
    refused(sim_backups_request(&b, ""), "ctl backup configure");
}

/* ---- items ---- */

TEST(volumes_of_one_name_keep_their_paths)
{
    create("kv", DATA "part volume_policy=VOLUME_POLICY_WAIT");
    (void)run("");
    scale("kv", 2);
    run_ms(5000);
    ck_assert_str_eq(run("names[0]=part"), "");
    ck_assert_uint_eq(snapshots("part"), 3);
    const char *target = strcmp(item("volumes/part@kv.2")->node_id, "n3") == 0 ? "n2" : "n3";

    ck_assert_int_eq(disks_move(d, "part@n0", target), 0);
    run_ms(20000);
    ck_assert_str_eq(item("volumes/part")->node_id, target);
    ck_assert_uint_eq(item("volumes/part@kv.2")->item->slot, 2);
}

TEST(an_anonymous_volume_is_backed_up_while_its_service_exists)
{
    Skep__ReplicaVolume record = SKEP__REPLICA_VOLUME__INIT;

    create("web", SPEC_OF_PROJECT "backup.volumes[0]=/var/lib/x=@hourly");
    const struct core_env env = world_env(w);
    Skep__Service service = *world_service(w, "web");

    spec_set_all(&record.base, &b.arena, "slot=1 node_id=n0 target=/var/lib/x name=" HEX);
    ck_assert(anonymous_add(w->store, &b.arena, &service, &record));
    store_tx_update(w->tx, &service.base, 0, 0);
    anonymous_claim(&env, &service, &record, w->tx);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    ck_assert_ptr_nonnull(item("volumes/" HEX));
    ck_assert_str_eq(item("volumes/" HEX)->schedules[0], "@hourly");
    ck_assert_int_eq(world_service_remove(w, "web"), 0);
    ck_assert_ptr_null(item("volumes/" HEX));
}

TEST(only_the_outermost_data_folders_of_tied_services_are_items)
{
    create("web", TIED DATA "files" BIND(1) "/etc/shop/./a/" BIND(2) "/var/run/docker.sock" BIND(
                      3) "/srv/php.sock" BIND(4) "/dev/ttyUSB0" BIND(5) "/srv/../etc" BIND(6) "/");
    create("api", TIED BIND(0) "/etc/shop/a/b" BIND(1) "/srv/c" BIND(
                      2) "/srv/d backup.volumes[0]=/srv/d=off");
    create("free", BIND(0) "/srv/e");
    ck_assert_uint_eq(backup_items_find(&b.arena, w->store).count, 6);
    ck_assert_uint_eq(item("folders/shop/etc/shop/a")->service_count, 2);
    ck_assert_str_eq(item("folders/shop/srv/c")->group, item("volumes/files")->group);
    ck_assert_str_ne(item("volumes/data")->group, item("volumes/files")->group);
    ck_assert_str_eq(run("names[0]=shop"), "");
    ck_assert_uint_eq(snapshots("/srv/c"), 1);
    ck_assert_uint_eq(snapshots("data"), 0);
}

TEST(equal_folders_of_several_hosts_keep_their_paths)
{
    create("web", TIED BIND(0) "/srv/c");
    (void)run("");
    create("api", TIED BIND(0) "/srv/c annotations.labels[0].value=n1");
    create("mail", TIED BIND(0) "/srv/c annotations.labels[0].value=n2");
    (void)run("");
    ck_assert_str_eq(item("folders/shop/srv/c")->node_id, "n0");
    ck_assert_int_eq(world_service_remove(w, "web"), 0);
    ck_assert_uint_eq(item("folders/shop/srv/c")->service_count, 0);
    ck_assert_str_eq(item("folders/shop/srv/c@api")->node_id, "n1");
}

TEST(a_stopped_service_has_its_volumes_backed_up_but_no_dump)
{
    create("pg", DATA "tables backup.dump=pg_dump");
    ck_assert_str_eq(run(""), "");
    ck_assert_int_eq(world_service_run(w, "pg", true), 0);
    run_ms(5000);
    ck_assert_str_eq(run(""), "");
    pass_hours(12);
    ck_assert_uint_eq(snapshots("tables"), 3);
    ck_assert_uint_eq(snapshots("pg"), 1);
    ck_assert(!is_overdue("dumps/pg"));
}

/* Returns its reference. */
static const char *add_image(void)
{
    Skep__Image image = SKEP__IMAGE__INIT;

    spec_set_all(&image.base, &b.arena,
                 "id=image name=a:1 keepers[0]=n2 reference=skep.internal/a:1@sha256:" HEX);
    store_tx_create(w->tx, &image.base);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    return image.reference;
}

TEST(an_image_is_uploaded_once)
{
    const char *reference = add_image();

    (void)run("");
    pass_hours(12);
    ck_assert_uint_eq(snapshots(reference), 1);
    ck_assert_str_eq(item("images/" HEX)->node_id, "n2");
    ck_assert(!is_overdue("images/" HEX));
}

TEST(an_image_is_uploaded_again_when_the_repository_has_lost_it)
{
    Skep__BackupJobStatus status = SKEP__BACKUP_JOB_STATUS__INIT;
    const char *reference = add_image();

    (void)run("");
    hang_at(OF(PREPARE));
    spec_set_all(&status.base, &b.arena,
                 "state=DONE sequence=2 missing_paths[0]=/skep/images/" HEX);
    status.id = job_of("")->id;
    ck_assert(backups_core_report(b.core, "", &status));
    ck_assert_str_eq(finish(), "");
    ck_assert_str_eq(run(""), "");
    ck_assert_uint_eq(snapshots(reference), 2);
}

TEST_LOOP(a_lost_image_fails_a_backup_only_if_a_service_names_it, 0, 2)
{
    Skep__BackupJobStatus status = SKEP__BACKUP_JOB_STATUS__INIT;
    const char *reference = add_image();
    const struct zone utc = { 0 };

    if (_i == 1)
        create("web", arena_printf(&b.arena, "task.container.image=%s", reference));
    hang_at(OF(UPLOAD));
    spec_set_all(&status.base, &b.arena, "state=FAILED absent=true");
    status.id = job_of("n2")->id;
    ck_assert(backups_core_report(b.core, "n2", &status));
    const char *error = finish();

    ck_assert_msg(_i == 1 ? strstr(error, "up -d --build") != NULL : error[0] == '\0', "%s", error);
    ck_assert_int_eq(backup_item_is_overdue(item("images/" HEX), &utc, w->wall_ns + 99 * HOUR_NS),
                     _i);
    ck_assert_str_eq(run(""), ""); /* a node that has it is back */
    ck_assert_uint_eq(snapshots(reference), 1);
}

TEST(too_many_items_are_an_error)
{
    for (int i = 0; i < 11; i++) {
        const char *spec = TIED " replicated.replicas=0";

        for (int k = 0; k < BACKUP_ITEMS_MAX / 10; k++)
            spec = arena_printf(&b.arena,
                                "%s task.container.mounts[%d].target=/%d "
                                "task.container.mounts[%d].source=/srv/%d/%d",
                                spec, k, k, k, i, k);
        create(arena_printf(&b.arena, "s%d", i), spec);
    }
    contains(run("names[0]=data"), "only 500 of");
    ck_assert_uint_eq(snapshots("data"), 1);
}

/* ---- faults during a run ---- */

TEST(an_upload_outlasts_an_election)
{
    hang_at(OF(UPLOAD));
    const char *id = job_of("n0")->id;

    disks_change_leader(d);
    ck_assert_str_eq(job_of("n0")->id, id);
    ck_assert_str_eq(finish(), "");
    ck_assert_uint_eq(STARTED(UPLOAD), 4); /* the state twice */
}

TEST(a_check_may_remove_a_lock_that_the_backup_before_it_has_left)
{
    (void)run("");
    b.failing_for_now = OF(CHECK);
    (void)run("type=CHECK");
    const Skep__BackupRun *check = sim_backups_last(&b, BACKUP_TYPE(CHECK));

    ck_assert(text_list_has(check->interrupted_hosts, check->n_interrupted_hosts, "n0"));
}

TEST(a_volume_that_moves_is_uploaded_from_its_new_node)
{
    hang_at(OF(UPLOAD));
    ck_assert_int_eq(disks_move(d, "data", "n2"), 0);
    run_ms(20000);
    b.hanging = OF(COMPLETE);
    run_ms(2000);
    ck_assert_uint_eq(job_of("")->n_interrupted_hosts, 1);
    ck_assert_str_eq(finish(), "");
    ck_assert_str_eq(b.own.newest->stored.snapshot->item->hostname, "n2");
    ck_assert_uint_eq(snapshots("data"), 1);
}

TEST_LOOP(an_unusable_node_fails_only_its_own_items, 0, 4)
{
    static const char *const errors[] = { "n0 is down", "n0 is down", "too old", "was removed" };

    hang_at(_i == 0 ? OF(UPLOAD) : OF(PREPARE));
    if (_i == 2)
        disks_set_level(d, "n0", LEVEL_4);
    else if (_i == 3)
        world_node_remove(w, "n0");
    else
        lose("n0");
    contains(finish(), errors[_i]);
    ck_assert_str_ne(item("volumes/data")->record->error, "");
    ck_assert_uint_eq(snapshots("state"), 1);
    ck_assert_uint_eq(snapshots("data"), 0);
}

TEST_LOOP(a_late_leader_waits_longer_for_a_node, 0, 2)
{
    hang_at(_i == 0 ? OF(UPLOAD) : OF(PREPARE));
    lose("n0");
    b.hanging = 0;
    run_behind(150, 10000);
    ck_assert_ptr_nonnull(sim_backups_open(&b));
    run_behind(120, 0);
    contains(finish(), "n0 is down");
}

TEST(a_group_is_repeated_and_fails_as_a_whole)
{
    create("web", DATA "files");
    (void)run("");
    b.failing_for_now = OF(UPLOAD);
    b.failing_name = "wal";
    STARTED(UPLOAD) = 0;
    contains(run(""), "wal: it broke");
    ck_assert_uint_eq(STARTED(UPLOAD), 2 + 4 * 2);
    ck_assert_uint_eq(snapshots("files"), 2);
    ck_assert_uint_eq(snapshots("data"), 1);
}

TEST(a_group_that_has_parted_waits_for_each_of_its_nodes)
{
    create("web", DATA "files" SECOND "more");
    run_ms(2000);
    hang_at(OF(UPLOAD));
    const bool db_runs = strstr("data wal", job_of("n0")->step->snapshot->item->name) != NULL;
    Skep__Volume moved = *volume(db_runs ? "files" : "data");
    Skep__VolumeHost host = volume_host_of(store_node(w->store, "n1"));
    const unsigned before = STARTED(UPLOAD);

    moved.holder = &host;
    store_tx_update(w->tx, &moved.base, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    run_ms(2000);
    ck_assert_uint_eq(STARTED(UPLOAD), before);
}

TEST(an_agent_that_restarts_within_a_group_repeats_all_of_it)
{
    hang_at(OF(UPLOAD));
    b.runners[0].jobs->status.state = BACKUP_STATE(DONE);
    run_ms(1000);
    b.runners[0].restarts++;
    run_ms(1000);
    ck_assert_str_eq(finish(), ""); /* K2 compares the moments */
    ck_assert_uint_eq(snapshots("data"), 1);
}

TEST(a_restore_goes_before_a_backup)
{
    (void)run("");
    hang_at(OF(UPLOAD) | OF(FETCH));
    ck_assert_int_eq(sim_backups_restore(&b, "data"), 0);
    b.hanging = OF(FETCH);
    run_ms(10000);
    ck_assert_uint_eq(STARTED(COMPLETE), 1);
    ck_assert_str_eq(finish(), "");
    ck_assert_str_eq(sim_backups_last(&b, BACKUP_TYPE(RESTORE))->error, "");
    ck_assert_str_eq(b.own.newest->content.identity.s,
                     volume(b.own.newest->stored.snapshot->item->name)->mark->identity);
    settle(5000);
}

TEST(half_restored_data_does_not_become_the_newest_backup)
{
    (void)run("");
    b.failing = OF(ACTIVATE);
    b.failing_name = "wal";
    ck_assert_int_eq(sim_backups_restore(&b, "data"), 0);
    (void)finish();
    b.failing = 0;
    contains(run(""), "not completely restored");
    ck_assert_uint_eq(snapshots("data"), 1);
    ck_assert_int_eq(sim_backups_restore(&b, "data"), 0);
    (void)finish();
    ck_assert_str_eq(run(""), "");
}

/* In the second case, the service comes back on a new volume. */
TEST_LOOP(the_dump_of_a_restored_volume_continues_after_down_and_up, 0, 2)
{
    create("pg", DATA "tables backup.dump=pg_dump");
    ck_assert_str_eq(run(""), "");
    ck_assert_int_eq(sim_backups_restore(&b, "tables"), 0);
    (void)finish();
    ck_assert_int_eq(world_service_remove(w, "pg"), 0);
    run_ms(5000);
    create("pg", _i == 0 ? DATA "tables backup.dump=pg_dump" : DATA "new backup.dump=pg_dump");
    run_ms(5000);
    ck_assert_str_eq(run(""), "");
    ck_assert_int_eq(item("dumps/pg")->record->former != NULL, _i == 1);
}

static void restore_and_undo(void)
{
    Skep__VolumeFailoverRequest undo = SKEP__VOLUME_FAILOVER_REQUEST__INIT;

    create("pg", DATA "tables backup.dump=pg_dump");
    ck_assert_str_eq(run(""), "");
    ck_assert_int_eq(sim_backups_restore(&b, "tables"), 0);
    (void)finish();
    run_ms(10000);
    ck_assert_str_eq(run(""), "");
    undo.ref = (char *)"tables";
    undo.from = volume("tables")->copies[0]->id;
    ck_assert_msg(world_change(w, control_volume_failover, &undo.base) == 0, "%s", w->e.message);
    run_ms(30000);
}

TEST(the_undo_of_a_restore_is_no_problem)
{
    restore_and_undo();
    ck_assert_str_eq(run(""), "");
    ck_assert_str_eq(status_text(&b.arena, w->store, w->wall_ns), "");
    ck_assert_uint_eq(sim_backups_last(&b, BACKUP_TYPE(BACKUP))->n_notes, 0);
    for (int day = 0; day < 3; day++)
        pass_hours(24);
    ck_assert_str_eq(status_text(&b.arena, w->store, w->wall_ns), "");
}

TEST(an_undo_does_not_hide_a_later_loss)
{
    restore_and_undo();
    ck_assert_int_eq(world_service_remove(w, "pg"), 0);
    run_ms(5000);
    disks_truth(d, "tables")->takes_any = true;
    disks_truth(d, "tables")->given_up = SIZE_MAX;
    disks_delete(d, "n0", "tables");
    run_ms(30000);
    create("pg", DATA "tables backup.dump=pg_dump");
    run_ms(30000);
    ck_assert_str_eq(run(""), "");
    ck_assert_ptr_nonnull(item("volumes/tables")->record->former);
}

/* In the second case the service has left that volume behind too. */
TEST_LOOP(the_warning_of_a_renamed_volume_names_a_restore_that_finds_its_data, 0, 2)
{
    static const char *const specs[] = { DATA "first", DATA "second", DATA "third" };

    for (int i = 0; i < 2 + _i; i++) {
        ck_assert_int_eq(i > 0 ? world_service_remove(w, "pg") : 0, 0);
        run_ms(5000);
        create("pg", specs[i]);
        run_ms(5000);
        ck_assert_str_eq(run(""), "");
    }
    contains(backup_change_advice(&b.arena, w->store, item("volumes/second")->record),
             _i == 0 ? "--volume second@n0 --at" : "--volume first@n0 --as second@n0 --at");
}

static void restore_says(const char *text, Skep__Problem__Severity severity)
{
    const Skep__Problem *p = status_problem(&b.arena, w->store, w->wall_ns, "restore-running");

    contains(p->explanation, text);
    ck_assert_int_eq(p->severity, severity);
}

TEST(a_cancel_ends_the_wait_for_a_node_that_was_replacing_data)
{
    (void)run("");
    b.hanging = OF(ACTIVATE);
    ck_assert_int_eq(sim_backups_restore(&b, "data"), 0);
    restore_says("would end that", SKEP__PROBLEM__SEVERITY__NOTICE);
    run_ms(20000);
    restore_says("completes that even if it is cancelled", SKEP__PROBLEM__SEVERITY__NOTICE);
    lose("n0");
    run_ms(120000);
    restore_says("for node n0, which is down", SKEP__PROBLEM__SEVERITY__WARNING);
    request(arena_printf(&b.arena, "cancel_id=%s", sim_backups_open(&b)->id));
    run_ms(2000);
    ck_assert_ptr_null(sim_backups_open(&b));
    contains(sim_backups_last(&b, BACKUP_TYPE(RESTORE))->error, "n0 is down");
    ck_assert_int_eq(sim_backups_restore(&b, "data"), 0);
    (void)finish();
    ck_assert_str_eq(sim_backups_last(&b, BACKUP_TYPE(RESTORE))->error, "");
    ck_assert_int_eq(world_service(w, "db")->run_state, SKEP__RUN_STATE__RUN_ACTIVE);
}

TEST_LOOP(a_folder_that_is_replaced_after_its_restore_is_other_data, 0, 2)
{
    static struct disk binds[DISKS_HOSTS];

    memset(binds, 0, sizeof(binds));
    b.binds = binds;
    disk_find_or_add(&binds[0], "/srv/c", "")->content.payload.bytes = 100;
    create("web", TIED BIND(0) "/srv/c");
    ck_assert_str_eq(run(""), "");
    ck_assert_msg(sim_backups_restore(&b, "/srv/c") == 0, "%s", w->e.message);
    (void)finish();
    disk_find(&binds[0], "/srv/c", "")->content.generation += (uint64_t)_i; /* its inode */
    ck_assert_str_eq(run(""), "");
    ck_assert_int_eq(item("folders/shop/srv/c")->record->former != NULL, _i == 1);
}

TEST(a_cancelled_run_completes_nothing)
{
    hang_at(OF(UPLOAD));
    refused(sim_backups_request(&b, "type=CHECK"), "under way");
    contains(run(arena_printf(&b.arena, "cancel_id=%s", sim_backups_open(&b)->id)), "cancelled");
    ck_assert_uint_eq(STARTED(COMPLETE), 0);
    ck_assert_ptr_null(b.runners[0].jobs);
}

TEST(a_report_needs_the_right_node_and_a_valid_snapshot)
{
    Skep__BackupJobStatus status = SKEP__BACKUP_JOB_STATUS__INIT;

    hang_at(OF(UPLOAD));
    spec_set_all(&status.base, &b.arena, "state=DONE snapshots[0].id=--verbose");
    status.id = job_of("n0")->id;
    ck_assert(!backups_core_report(b.core, "n1", &status));
    ck_assert(backups_core_report(b.core, "n0", &status));
    contains(finish(), "no valid snapshot");
}

TEST(wrong_settings_are_refused)
{
    static const char *const settings[] = { "keep=daily=0",         "keep=daily=7,",
                                            "keep=daily=1,daily=2", "keep=tag=1",
                                            "schedule=never",       "time_zone=Moon/Base" };
    static const char *const specs[] = { "backup.schedule=never", "backup.volumes[0]=data",
                                         "backup.volumes[0]=data=never" };
    const struct core_env env = world_env(w);

    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        Skep__BackupRepository r = SKEP__BACKUP_REPOSITORY__INIT;

        spec_set_all(&r.base, &b.arena, "schedule=off keep=" BACKUP_KEEP_DEFAULT);
        ck_assert_int_eq(backup_check_settings(&env, &r, &w->e), 0);
        spec_set(&r.base, &b.arena, settings[i]);
        ck_assert_msg(backup_check_settings(&env, &r, &w->e) < 0, "%s", settings[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(specs); i++)
        refused(world_service_create(w, spec_service(&b.arena, "web", specs[i])), "backup");
}

TEST(a_volume_whose_service_was_removed_before_the_configuration_is_backed_up)
{
    store_tx_remove(w->tx, SKEP__KIND__KIND_BACKUP_REPOSITORY, "repository", 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
    run_ms(70000);
    ck_assert_int_eq(world_service_remove(w, "db"), 0);
    run_ms(5000);
    sim_backups_configure(&b, NULL, "");
    run_ms(5000);
    ck_assert_str_eq(run(""), "");
    ck_assert_uint_eq(snapshots("data"), 1);
}

TEST(newer_restores_do_not_release_half_restored_data)
{
    create("web", DATA "files");
    (void)run("");
    b.failing = OF(ACTIVATE);
    b.failing_name = "wal";
    ck_assert_int_eq(sim_backups_restore(&b, "data"), 0);
    (void)finish();
    b.failing = OF(FETCH);
    b.failing_name = "files";
    for (int i = 0; i <= BACKUP_RUNS_KEPT; i++) {
        ck_assert_int_eq(sim_backups_restore(&b, "files"), 0);
        (void)finish();
    }
    refused(restore_check_start(w->store, world_service(w, "db"), &w->e), "not completely");
}

/* The second time, the interrupted run had a clock that was days ahead. */
TEST_LOOP(nothing_is_pruned_while_a_lost_host_may_still_upload, 0, 2)
{
    sim_backups_configure(&b, "off", "");
    hang_at(OF(UPLOAD));
    lose("n0");
    contains(finish(), "n0 is down");
    (void)run("");
    ck_assert_uint_eq(STARTED(COMPLETE), 2);
    ck_assert_uint_eq(STARTED(PRUNE), 0);
    pass_hours(_i == 0 ? 1 : -72);
    (void)run("");
    ck_assert_uint_eq(STARTED(PRUNE), 1);
}

TEST(an_item_that_fails_for_good_does_not_prevent_pruning)
{
    sim_backups_configure(&b, "off", "");
    b.failing = OF(UPLOAD);
    b.failing_name = "wal";
    contains(run(""), "it broke");
    ck_assert_uint_eq(STARTED(PRUNE), 1);
}

static void change_object(const void *stored, const char *assignments)
{
    ProtobufCMessage *object = message_clone_arena(&b.arena, stored);

    spec_set_all(object, &b.arena, assignments);
    store_tx_update(w->tx, object, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

TEST(an_upload_names_its_mirror_and_waits_for_a_change_of_sides)
{
    Skep__Mirror *m = MESSAGE_NEW(&b.arena, mirror);
    Skep__BackupJob **jobs;

    hang_at(OF(UPLOAD));
    spec_set_all(&m->base, &b.arena,
                 "id=m spec.annotations.name=db formatted=true active_node_id=n0 stack=other");
    store_tx_create(w->tx, &m->base);
    change_object(volume("data"), "mirror_id=m");
    change_object(volume("wal"), "mirror_id=m");
    ck_assert_str_eq(job_of("n0")->mirror_id, "m");
    change_object(store_first(w->store, SKEP__KIND__KIND_MIRROR), "next_node_id=n1");
    run_ms(1000);
    ck_assert_uint_eq(backups_core_jobs(b.core, w->store, "n0", &b.arena, &jobs), 0);
}

/* A run follows the volume only in its next pass. */
TEST(a_job_of_the_former_host_still_names_the_mirror)
{
    Skep__Mirror *m = MESSAGE_NEW(&b.arena, mirror);

    hang_at(OF(UPLOAD));
    spec_set_all(&m->base, &b.arena,
                 "id=m spec.annotations.name=db formatted=true active_node_id=n1 "
                 "sides[0].node_id=n1 sides[0].state=CURRENT");
    store_tx_create(w->tx, &m->base);
    change_object(volume("data"), "mirror_id=m holder.node_id=n1");
    change_object(volume("wal"), "mirror_id=m holder.node_id=n1");
    ck_assert_str_eq(job_of("n0")->mirror_id, "m");
}
