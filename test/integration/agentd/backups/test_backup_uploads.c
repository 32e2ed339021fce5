/* Tests the agent's uploads with real restic and real folders. */
#include "test/lib/copies_rig.h"

#include <jansson.h>
#include <sys/mman.h>

#include "agentd/backups/backups.h"

FILE_NEEDS("root rsync restic");

#define ITEM(type) SKEP__BACKUP_ITEM__TYPE__##type
#define RESTIC                                                                                     \
    "RESTIC_PASSWORD=" REPOSITORY_PASSWORD " /usr/bin/restic -q --no-cache -r repository "
#define EXEC "eeeeeeeeeeeeeeee" HEX16 HEX16 HEX16
#define MOUNTING(id, state, mount)                                                                 \
    "{\"Id\":\"" id "\",\"State\":\"" state "\",\"Mounts\":[" mount "]}"
#define USERS(state)                                                                               \
    "[" MOUNTING(RUNNER, state, "{\"Name\":\"db\",\"RW\":true}") "," MOUNTING(                     \
        SLEEPER, "running", "{\"Source\":\"/\",\"RW\":false}") "]"
/* Changes a file, and keeps its size and its modification time. */
#define TAMPER(file)                                                                               \
    "touch -r " file " time; printf X | dd status=none conv=notrunc of=" file                      \
    "; touch -r time " file

static struct arena arena;
static struct engine_state engine;
static struct backups_options options;
static struct backups *backups;
static Skep__BackupJob *jobs[8];
static size_t job_count;

static void ignore(void *ctx)
{
    (void)ctx;
}

/* The script `after` runs once, when the next restic has ended. */
static void setup(void)
{
    engine.files_known = true;
    setup_on_disk();
    sh("mkdir bin; cat >bin/restic <<'END'\n#!/bin/sh\n/usr/bin/restic \"$@\" || exit\n"
       "cd %s; if [ -e after ]; then mv after ran; exec sh ran; fi\nEND\nchmod +x bin/restic",
       dir);
    ck_assert_int_eq(setenv("PATH", arena_printf(&arena, "%s/bin:/usr/bin:/bin", dir), 1), 0);
    options = (struct backups_options){ .loop = loop,
                                        .pauses = a.options.pauses,
                                        .engine_state = &engine,
                                        .state_dir = a.state_dir,
                                        .run_dir = a.state_dir,
                                        .engine_socket = a.socket,
                                        .engine_calls = ENGINE_CALLS_EXEC,
                                        .on_status = ignore };
    a.options.quiet_ms = UINT32_MAX;
    job_count = 0;
    answer(&a, "GET /volumes?", 200, "{}");
    answer(&a, LIST, 200, USERS("paused"));
    answer_once(&a, LIST, USERS("running"));
}

static void clean_up(void)
{
    backups_free(TAKE_PTR(backups));
    (void)umount2("a/skep-copies", MNT_DETACH);
    teardown();
    arena_deinit(&arena);
}

FIXTURE(setup, clean_up);

static Skep__BackupJob *add(Skep__BackupItem__Type type, const char *name)
{
    Skep__BackupJob *job = MESSAGE_NEW(&arena, backup_job);
    Skep__BackupItem *item = MESSAGE_NEW(&arena, backup_item);

    item->type = type;
    item->name = type == ITEM(FOLDER) ? arena_printf(&arena, "%s/%s", dir, name) : (char *)name;
    item->path = arena_printf(&arena, "/skep/items/%zu", job_count);
    job->id = item->path;
    job->access = MESSAGE_NEW(&arena, backup_access);
    job->access->repository = arena_printf(&arena, "%s/repository", dir);
    job->access->password = (char *)REPOSITORY_PASSWORD;
    job->step = MESSAGE_NEW(&arena, backup_step);
    job->step->action = SKEP__BACKUP_STEP__ACTION__UPLOAD;
    job->step->group = (char *)"group";
    job->step->snapshot = MESSAGE_NEW(&arena, backup_snapshot);
    job->step->snapshot->item = item;
    jobs[job_count++] = job;
    return job;
}

static void add_command(Skep__BackupJob *job, const char *state)
{
    job->commands = ARENA_NEW(&arena, Skep__KeyValue *);
    job->commands[job->n_commands++] = MESSAGE_NEW(&arena, key_value);
    job->commands[0]->key = (char *)RUNNER;
    job->commands[0]->value = (char *)"command";
    answer(&a, "POST /containers/" RUNNER "/exec", 201, "{\"Id\":\"" EXEC "\"}");
    answer(&a, "POST /exec/", 200, "");
    answer(&a, "GET /exec/", 200, state);
}

static void start(void)
{
    restart(&a);
    options.volumes = a.volumes;
    backups = backups_new(&options);
    backups_set_jobs(backups, jobs, job_count);
}

static const Skep__BackupJobStatus *result(size_t n)
{
    for (;; turn()) {
        CLEANUP_ARENA struct arena scratch = { 0 };
        const Skep__BackupJobStatus *s = backups_report(backups, &scratch)->statuses[n];

        status.retry = s->retry;
        if (s->state != SKEP__BACKUP_STEP__STATE__RUNNING)
            return s;
    }
}

/* Returns the path of the restored item. */
static const char *restore(size_t n)
{
    succeeds(result(n)->error);
    sh(RESTIC "restore --no-lock --target out %s >/dev/null", result(n)->snapshots[0]->id);
    return arena_printf(&arena, "out/skep/items/%zu", n);
}

TEST(a_group_is_stored_as_it_was_during_one_pause)
{
    sh("mkdir folder; echo one >folder/file; echo one >single; cd " DATA "\n"
       "mkdir -p gone/deep x y kind; echo x >x/f; echo y >y/f; touch -r x/f y/f; mkfifo fifo\n"
       "echo h >h1; ln h1 h2; echo s >s1; ln s1 s2; ln -s nowhere link; echo m >mapped\n"
       "seq 99999 >shrinks; seq 99999 >holes; truncate -s 9M holes; echo end >>holes\n"
       "echo o >owned; chown 70:71 owned .; chmod 4750 owned; setfattr -n user.a -v 1 owned x");
    CLEANUP_CLOSE int fd = open(DATA "/mapped", O_RDWR | O_CLOEXEC);
    char *mapped = mmap(NULL, 1, PROT_WRITE, MAP_SHARED, fd, 0);

    *mapped = '1';
    make_repository();
    let_files_age();
    add_command(add(ITEM(VOLUME), "db"), "{\"ExitCode\":0}");
    add_command(add(ITEM(FOLDER), "folder"), "{\"ExitCode\":0}");
    (void)add(ITEM(FOLDER), "missing");
    (void)add(ITEM(FOLDER), "single");
    start();
    wait_for_requests(&a, LIST, 1); /* between the live pass and the pause */
    *mapped = '2';
    sh(TAMPER(DATA
              "/file") "; echo two >single; echo two >folder/file; cd " DATA "\n"
                       "rm -r gone kind s2; echo k >kind; echo t >s2; echo more >>h1; setfattr -x "
                       "user.a x\n"
                       "mv x z; mv y x; mv z y; truncate -s 5 shrinks; fallocate -p -l 1M holes");
    sh("cp -a " DATA " then; cp -a folder folder.then");
    wait_for_requests(&a, LIST, 2); /* between the pause and the upload */
    sh("echo later | tee single folder/file >" DATA "/file");
    expect_equal("then", restore(0));
    expect_equal("folder.then", restore(1));
    fails(result(2)->error, "missing: No such file", false);
    sh("grep -qx two %s; [ $(ls a/skep-copies) = tmp-placeholders ]", restore(3));
    ck_assert_ptr_nonnull(strstr(result(0)->snapshots[0]->description, "\"of\":\"a\""));
    ck_assert_uint_eq(fake_engine_count(a.engine, PAUSE), 1);
    ck_assert_uint_eq(fake_engine_count(a.engine, "POST /exec/"), 1);
    ck_assert_uint_eq(fake_engine_count(a.engine, "POST /containers/" SLEEPER), 0);
}

TEST(quiet_data_needs_a_pause_only_if_it_changes_during_the_upload)
{
    a.options.quiet_ms = 1;
    make_repository();
    let_files_age();
    add(ITEM(VOLUME), "db")->parent_id = (char *)HEX16; /* forgotten */
    start();
    expect_equal(DATA, restore(0));
    ck_assert_uint_eq(fake_engine_count(a.engine, PAUSE), 0);

    sh("echo '" TAMPER(DATA "/file") "' >after");
    add(ITEM(VOLUME), "db")->parent_id = result(0)->snapshots[0]->id;
    backups_set_jobs(backups, jobs, job_count);
    sh("grep -qx Xirst %s/file", restore(1));
    ck_assert_uint_eq(fake_engine_count(a.engine, PAUSE), 1);
}

static void limit_room(void)
{
    make_repository();
    sh("mkdir a/skep-copies; mount -t tmpfs -o size=4M none a/skep-copies");
}

TEST(a_volume_without_room_for_a_copy_is_read_in_place)
{
    limit_room();
    sh("seq 999999 >" DATA "/large; echo '" TAMPER(DATA "/large") "' >after");
    (void)add(ITEM(VOLUME), "db");
    start();
    expect_equal(DATA, restore(0));
    ck_assert_uint_eq(fake_engine_count(a.engine, RESUME), 1);
}

TEST(the_copy_is_given_up_when_others_need_its_room)
{
    limit_room();
    sh("head -c 2M /dev/urandom >" DATA "/large\n"
       "echo 'fallocate -l 1950K a/skep-copies/grown; echo new >" DATA
       "/file; exec sleep 60' >after");
    answer(&a, LIST, 200, "[]");
    (void)add(ITEM(VOLUME), "db");
    start();
    expect_equal(DATA, restore(0));
}

TEST(an_image_is_stored_unless_its_export_breaks_off_or_fills_the_disk)
{
    limit_room();
    answer(&a, "GET /images/skep.internal/whole:" EXEC "/get", 200, "archive");
    fake_engine_rule(a.engine, &(struct fake_rule){ "GET /images/skep.internal/cut", FAKE_CUT, 200,
                                                    "archive", 0 });
    fake_engine_rule(
        a.engine, &(struct fake_rule){ "GET /images/skep.internal/huge", FAKE_FLOOD, 200, "", 0 });
    (void)add(ITEM(IMAGE), "skep.internal/cut:1@sha256:" EXEC);
    (void)add(ITEM(IMAGE), "skep.internal/huge:1@sha256:" EXEC);
    (void)add(ITEM(IMAGE), "skep.internal/whole:1@sha256:" EXEC);
    sh("mount -o remount,size=16M a/skep-copies");
    start();
    fails(result(0)->error, "does not answer", true);
    fails(result(1)->error, "nearly full", false);
    sh("grep -qx archive %s; [ $(ls repository/snapshots | wc -l) = 1 ]", restore(2));
}

TEST(other_data_than_expected_and_the_files_of_the_agent_are_refused)
{
    Skep__VolumeMark mark = SKEP__VOLUME_MARK__INIT;

    mark.identity = (char *)"aaaaaaaaaaaaaaaaaaaaaaaaa";
    add(ITEM(VOLUME), "db")->expected = &mark;
    sh("ln -s a.state link");
    (void)add(ITEM(FOLDER), "link");
    start();
    fails(result(0)->error, "volume db", false);
    fails(result(1)->error, "allow-engine-access", false);
}

TEST(a_host_that_allows_no_exec_runs_no_command)
{
    options.engine_calls = ENGINE_CALLS_READ;
    add_command(add(ITEM(DUMP), "db"), "{}");
    start();
    fails(result(0)->error, "engine-calls exec", false);
    ck_assert_uint_eq(fake_engine_count(a.engine, "POST /"), 0);
}

TEST(a_job_waits_for_an_engine_that_is_starting)
{
    engine.files_known = false;
    (void)add(ITEM(VOLUME), "other");
    start();
    turn();
    engine.files_known = true;
    backups_wake(backups);
    fails(result(0)->error, "has no volume other", false);
}

TEST(a_failed_command_and_a_lost_or_empty_dump_are_errors)
{
    add_command(add(ITEM(VOLUME), "db"), "{}");
    add_command(add(ITEM(DUMP), "lost"), "{}");
    add_command(add(ITEM(DUMP), "empty"), "{\"ExitCode\":3}");
    start();
    fails(result(0)->error, "backup-before command failed: it exited with status 3", false);
    answer(&a, "GET /exec/", 404, "{}");
    fails(result(1)->error, "has lost the command", true);
    answer(&a, "GET /exec/", 200, "{\"ExitCode\":0}");
    fails(result(2)->error, "printed nothing", false);
}

TEST(a_command_that_hangs_is_given_up)
{
    options.command_silence_s = 1;
    add_command(add(ITEM(DUMP), "db"), "{\"Running\":true}");
    fake_engine_rule(a.engine, &(struct fake_rule){ "POST /exec/", FAKE_OPEN, 200, "", 0 });
    start();
    fails(result(0)->error, "had not ended", false);
}

TEST(a_cancel_resumes_the_containers_and_removes_the_copy_and_that_of_a_crash)
{
    sh("mkdir -p a/skep-copies/tmp-backup/whole/_data/left");
    (void)add(ITEM(VOLUME), "db");
    start();
    wait_for_requests(&a, LIST, 2);
    sh("cd a/skep-copies/tmp-backup/whole/_data; [ $(ls) = 0 ]");
    backups_set_jobs(backups, NULL, 0);
    ck_assert_uint_eq(backups_report(backups, &arena)->n_statuses, 0);
    wait_for_requests(&a, RESUME, 1);
    while (access("a/skep-copies/tmp-backup", F_OK) == 0)
        turn();
}

TEST(a_container_that_writes_a_folder_through_a_volume_is_paused)
{
    sh("mkdir folder");
    answer(&a, "GET /volumes?", 200,
           arena_printf(&arena,
                        "{\"Volumes\":[{\"Name\":\"db\",\"Options\":{\"o\":\"bind\",\"device\":\"%"
                        "s/./folder/\"}}]}",
                        dir));
    (void)add(ITEM(FOLDER), "folder");
    start();
    wait_for_requests(&a, LIST, 2);
    ck_assert_uint_eq(fake_engine_count(a.engine, PAUSE), 1);
}

TEST(a_volume_that_is_removed_meanwhile_is_not_stored_as_empty)
{
    make_repository();
    (void)add(ITEM(VOLUME), "db");
    start();
    wait_for_requests(&a, LIST, 1);
    sh("rm -r " DATA "; mkdir " DATA);
    fails(result(0)->error, "was removed or replaced", true);
}

TEST(a_folder_that_contains_the_repository_is_neither_stored_nor_replaced)
{
    sh("mkdir -p folder/repository; ln -s folder/repository .");
    (void)add(ITEM(FOLDER), "folder");
    Skep__BackupStep *fetch = add(ITEM(FOLDER), "folder")->step;

    fetch->action = SKEP__BACKUP_STEP__ACTION__FETCH;
    fetch->copy_id = (char *)"aaaaaaaaaaaaaaaaaaaaaaaaa";
    options.engine_calls = ENGINE_CALLS_ALL;
    start();
    fails(result(0)->error, "contains the repository", false);
    fails(result(1)->error, "contains the repository", false);
}

TEST(a_dump_fails_if_the_first_command_of_its_pipeline_does)
{
    add_command(add(ITEM(DUMP), "db"), "{}");
    jobs[0]->commands[0]->value = (char *)"(exit 3) | echo compressed";
    start();
    (void)result(0);
    json_auto_t *exec = json_loads(fake_engine_body(a.engine, "POST /containers/"), 0, NULL);
    const json_t *words = json_object_get(exec, "Cmd");
    const char *line = "";

    for (size_t i = 0; i < json_array_size(words); i++)
        line = arena_printf(&arena, "%s '%s'", line, json_string_value(json_array_get(words, i)));
    sh("%s >out || echo $? >status; grep -qx 3 status && grep -qx compressed out", line);
    sh("ln -s /bin/sh bin; env PATH=$PWD/bin %s | grep -qx compressed", line); /* without bash */
}

TEST(the_next_upload_looks_for_the_command_of_a_killed_agent)
{
    add_command(add(ITEM(DUMP), "db"), "{\"Running\":true}");
    start();
    wait_for_requests(&a, "POST /exec/", 1);
    sh("cp -a a.state at-kill");
    answer(&a, "GET /exec/", 200, "{}");
    (void)result(0);
    backups_free(TAKE_PTR(backups));
    sh("cp -a at-kill/. a.state");
    unsigned before = fake_engine_count(a.engine, "GET /exec/" EXEC);

    job_count = 0;
    (void)add(ITEM(VOLUME), "other");
    start();
    (void)result(0);
    ck_assert_uint_eq(fake_engine_count(a.engine, "GET /exec/" EXEC), before + 1);
}

TEST(a_folder_with_a_mount_point_in_it_is_not_replaced)
{
    Skep__BackupStep *fetch = add(ITEM(FOLDER), "a")->step;

    sh("mkdir a/skep-copies; mount -t tmpfs none a/skep-copies");
    fetch->action = SKEP__BACKUP_STEP__ACTION__FETCH;
    fetch->copy_id = (char *)"aaaaaaaaaaaaaaaaaaaaaaaaa";
    options.engine_calls = ENGINE_CALLS_ALL;
    options.allow_engine_access = true;
    start();
    fails(result(0)->error, "a/skep-copies is a mount point", false);
}

TEST(links_keep_targets_that_are_not_utf8)
{
    make_repository();
    sh("mkdir -p folder/a,b; cd folder; ln -s caf\xe9 a,b/one; ln -s /caf\xe8 \xe9\n"
       "ln -s caf\xef\xbf\xbd meant; ln -s . loop; chown -h 70:71 a,b/one");
    (void)add(ITEM(FOLDER), "folder");
    options.engine_calls = ENGINE_CALLS_ALL;
    start();
    succeeds(result(0)->error);
    Skep__BackupStep *fetch = add(ITEM(FOLDER), "folder")->step;

    fetch->action = SKEP__BACKUP_STEP__ACTION__FETCH;
    fetch->copy_id = (char *)"aaaaaaaaaaaaaaaaaaaaaaaaa";
    fetch->snapshot = result(0)->snapshots[0];
    backups_set_jobs(backups, jobs, job_count);
    succeeds(result(1)->error);
    sh("list() { find $1 -printf '%%P %%l %%U:%%G %%T@\\n' | sort; }\n"
       "list folder >wanted; list .skep-restore-%s/data | diff wanted -",
       fetch->copy_id);
}

TEST(an_activated_folder_has_the_source_that_its_next_backup_finds)
{
    Skep__BackupStep *step = add(ITEM(FOLDER), "folder")->step;

    step->action = SKEP__BACKUP_STEP__ACTION__ACTIVATE;
    step->copy_id = (char *)"aaaaaaaaaaaaaaaaaaaaaaaaa";
    make_repository();
    sh("mkdir -p folder .skep-restore-%s/data", step->copy_id);
    options.engine_calls = ENGINE_CALLS_ALL;
    start();
    succeeds(result(0)->error);
    ck_assert_uint_eq(result(0)->n_snapshots, 1);
    (void)add(ITEM(FOLDER), "folder");
    backups_set_jobs(backups, jobs, job_count);
    succeeds(result(1)->error);
    ck_assert_str_eq(result(0)->snapshots[0]->source, result(1)->snapshots[0]->source);
}

TEST(a_bound_link_out_of_a_folder_is_not_taken_for_its_data)
{
    make_repository();
    sh("mkdir -p project/logs disk; ln -s ../disk project/data");
    (void)add(ITEM(FOLDER), "project");
    answer(
        &a, LIST, 200,
        arena_printf(&arena,
                     "[" MOUNTING(RUNNER, "paused",
                                  "{\"Source\":\"%s/project/logs\",\"RW\":true},{\"Source\":\"%s/"
                                  "project/data\",\"RW\":true}") "]",
                     dir, dir));
    start();
    fails(result(0)->error, "project/data leads out", false);
}
