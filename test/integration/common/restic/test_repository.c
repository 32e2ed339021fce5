/* Tests common/restic and managerd/backups/restic with the restic in PATH, on a folder and through
 * a real sshd. test/data/restic is an empty repository whose key opens at once (scrypt, N = 2). */
#include <arpa/inet.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/message.h"
#include "common/restic/failure.h"
#include "common/restic/restic.h"
#include "common/restic/snapshots.h"
#include "common/spawn.h"
#include "common/text.h"
#include "common/thread.h"
#include "managerd/backups/core/items.h"
#include "managerd/backups/restic/repository.h"
#include "test/lib/fixture.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

FILE_NEEDS("root /usr/bin/restic /usr/sbin/sshd");

#define PASSWORD "open-sesame"
#define JOB(action) job_new(SKEP__BACKUP_STEP__ACTION__##action)
#define TYPE(name) SKEP__BACKUP_ITEM__TYPE__##name
#define EXPECT_TEXT(text, part)                                                                    \
    do {                                                                                           \
        const char *text_ = (text);                                                                \
        ck_assert_msg(strstr(text_, part) != NULL, "got \"%s\"", text_);                           \
    } while (0)

enum { FOLDER, SFTP, BACKENDS, DAY = 24 };

static struct fixture f;
static char *dir;
static struct loop *loop;
static struct repository *repository;
static Skep__BackupAccess *own;
static struct child sshd;
static Skep__BackupJobStatus *status;
static struct repository_result result;
static const struct catalog *listed;
static bool answered;
static uint64_t state_hash;

static char *str(const char *text)
{
    return fixture_str(&f, text);
}

/* Runs a script in the test's folder, with plain restic set up, and returns its output. */
static char *sh(const char *script)
{
    CLEANUP_BUF struct buf out = BUF_INIT(1 << 20);
    const char *whole = arena_printf(
        &f.arena,
        "cd %s; export RESTIC_REPOSITORY=disk/r RESTIC_CACHE_DIR=cache RESTIC_PASSWORD=" PASSWORD
        "; %s",
        dir, script);
    const struct spawn s = { .argv = RESTIC_ARGS("sh", "-ec", whole),
                             .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_SAME } };
    struct child c;

    ck_assert_int_eq(spawn_start(&s, &c, NULL), 0);
    ck_assert_int_eq(buf_read_all(&out, c.pipes[1], NULL), 0);
    ck_assert_msg(spawn_wait(&c) == 0, "%s", script);
    return str(buf_str(&out));
}

static void set_variable(const char *name, const char *value)
{
    Skep__KeyValue *v = MESSAGE_NEW(&f.arena, key_value);

    v->key = str(name);
    v->value = str(value);
    own->env[own->n_env++] = v;
}

static int bind_port(int *ret_port)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert(fd >= 0 && bind(fd, (void *)&at, size) == 0 &&
              getsockname(fd, (void *)&at, &size) == 0);
    *ret_port = ntohs(at.sin_port);
    return fd;
}

static void end_with_parent(const void *ctx)
{
    (void)ctx;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
}

static void use_backend(int backend)
{
    int port;

    if (backend == FOLDER)
        return;
    close(bind_port(&port));
    sh(arena_printf(
        &f.arena,
        "mkdir -p /run/sshd; for k in host user; do ssh-keygen -qt ed25519 -N '' -f $k; done\n"
        "cat >conf <<E\nListenAddress 127.0.0.1:%d\nHostKey $PWD/host\nPidFile "
        "$PWD/pid\nAuthorizedKeysFile $PWD/user.pub\nStrictModes no\nPasswordAuthentication "
        "no\nKexAlgorithms curve25519-sha256\nSubsystem sftp internal-sftp\nE",
        port));
    const struct spawn s = { .argv = RESTIC_ARGS("/usr/sbin/sshd", "-Df",
                                                 arena_printf(&f.arena, "%s/conf", dir)),
                             .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_SAME },
                             .prepare = end_with_parent };

    ck_assert_int_eq(spawn_start(&s, &sshd, NULL), 0);
    sh("until [ -s pid ]; do sleep 0.02; done");
    own->repository = arena_printf(&f.arena, "sftp://root@127.0.0.1:%d/%s/disk/r", port, dir);
    set_variable("SSH_PRIVATE_KEY", sh("head -c -1 user"));
    set_variable("SSH_KNOWN_HOSTS",
                 arena_printf(&f.arena, "[127.0.0.1]:%d %s", port, sh("cat host.pub")));
}

static void on_status(void *ctx, const Skep__BackupJobStatus *s)
{
    (void)ctx;
    status = (Skep__BackupJobStatus *)message_clone_arena(&f.arena, &s->base);
    answered = true;
}

static void on_done(void *ctx, const struct repository_result *r)
{
    (void)ctx;
    result = *r;
    const struct catalog *c = catalog_read(&f.arena, r->stored, INT64_MAX / 2);

    result.snapshots = c->snapshots;
    result.snapshot_count = c->snapshot_count;
    if (r->claim != NULL)
        result.claim = (Skep__BackupClaim *)message_clone_arena(&f.arena, &r->claim->base);
    listed = c;
    result.node_password = r->node_password != NULL ? str(r->node_password) : NULL;
    state_hash = r->state != NULL ? store_hash(r->state) : 0;
    answered = true;
}

static void await(void)
{
    for (answered = false; !answered;)
        ck_assert_int_eq(loop_run_once(loop, 100, NULL), 0);
}

static void setup(void)
{
    SKIP_UNLESS(unshare(CLONE_NEWNS) == 0 && mount("", "/", "", MS_REC | MS_PRIVATE, NULL) == 0,
                "needs a mount namespace");
    fixture_init(&f, 1);
    dir = tmpdir_new_in_memory();
    sh("mkdir disk; mount -t tmpfs -o size=8m tmpfs disk; cp -r \"$OLDPWD/test/data/restic\" "
       "disk/r; cd disk/r; mkdir data index locks snapshots");
    ck_assert_int_eq(fixture_add(&f, fixture_cluster(&f, "ours")), 0);
    loop = loop_new(NULL);
    repository = repository_new(loop, dir, on_status, NULL);
    own = MESSAGE_NEW(&f.arena, backup_access);
    own->repository = arena_printf(&f.arena, "%s/disk/r", dir);
    own->repository_id = str("6868c94a3b79e03f9796791b35247e0b80564561302dce798929ea3a84e9716f");
    own->password = str(PASSWORD);
    own->env = arena_array(&f.arena, 8, sizeof(*own->env));
}

static void teardown(void)
{
    repository_free(repository);
    loop_free(loop);
    spawn_kill(&sshd, SIGKILL);
    spawn_wait(&sshd);
    sh("umount -l disk; rm -rf cache prune-cache");
    tmpdir_remove(dir);
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

static Skep__BackupSnapshot *snapshot_new(Skep__BackupItem__Type type, const char *path, int hour)
{
    Skep__BackupSnapshot *s = MESSAGE_NEW(&f.arena, backup_snapshot);

    s->item = MESSAGE_NEW(&f.arena, backup_item);
    s->item->type = type;
    s->item->path = s->item->name = str(path);
    s->run_id = arena_printf(&f.arena, "run%d", hour);
    s->taken_at = (INT64_C(19000) * DAY + hour) * 3600 * TEXT_NS_PER_S;
    return s;
}

static Skep__BackupJob *job_new(Skep__BackupStep__Action action)
{
    Skep__BackupJob *job = MESSAGE_NEW(&f.arena, backup_job);

    job->id = str("job");
    job->access = own;
    job->keep = str("daily=1");
    job->manifest = MESSAGE_NEW(&f.arena, backup_manifest);
    job->manifest->claim = MESSAGE_NEW(&f.arena, backup_claim);
    job->manifest->claim->cluster_id = str("ours");
    job->step = MESSAGE_NEW(&f.arena, backup_step);
    job->step->action = action;
    if (action != SKEP__BACKUP_STEP__ACTION__PREPARE) /* only that of a drill has one */
        job->step->snapshot = snapshot_new(TYPE(STATE), RESTIC_STATE_PATH, 0);
    return job;
}

/* Returns the job's error. */
static const char *run(Skep__BackupJob *job)
{
    repository_set_jobs(repository, f.s, &job, 1);
    await();
    repository_set_jobs(repository, f.s, NULL, 0);
    ck_assert((status->state == SKEP__BACKUP_STEP__STATE__DONE) == (status->error[0] == '\0'));
    return status->error;
}

static int finish(struct restic *r, struct restic_summary *ret)
{
    restic_wait(r, -1);
    int rc = restic_result(r, &f.e);

    if (rc == 0 && ret != NULL)
        rc = restic_read_summary(buf_str(restic_output(r)), ret, &f.e);
    restic_free(r);
    return rc;
}

static int upload_file(Skep__BackupSnapshot *s, const char *path)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    const struct restic_command c = {
        .access = own,
        .args = restic_backup_args(&f.arena, s, (struct restic_upload){ .from_input = true }),
        .input_fd = &fd
    };
    struct restic_summary summary = { 0 };
    int rc = finish(restic_start(&c), &summary);

    s->id = str(summary.snapshot_id);
    return rc;
}

static Skep__BackupSnapshot *upload(Skep__BackupItem__Type type, const char *path, int hour)
{
    Skep__BackupSnapshot *s = snapshot_new(type, path, hour);

    ck_assert_msg(upload_file(s, "Makefile") == 0, "%s", f.e.message);
    return s;
}

static const char *complete(Skep__BackupSnapshot *s)
{
    Skep__BackupJob *job = JOB(COMPLETE);

    job->manifest->snapshots = arena_dup(&f.arena, &s, sizeof(void *));
    job->manifest->n_snapshots = 1;
    return run(job);
}

static const char *back_up_state(int hour)
{
    Skep__BackupJob *job = JOB(UPLOAD);

    job->step->snapshot = snapshot_new(TYPE(STATE), RESTIC_STATE_PATH, hour);
    ck_assert_str_eq(run(job), "");
    ck_assert_str_eq(complete(status->snapshots[0]), "");
    return status->snapshots[0]->id;
}

static size_t list(void)
{
    repository_list(repository, own, on_done, NULL);
    await();
    return result.snapshot_count;
}

static const char *open_as(const char *cluster_id)
{
    Skep__BackupClaim claim = SKEP__BACKUP_CLAIM__INIT;
    const struct repository_opening o = { .purpose = REPOSITORY_CONFIGURE, .claim = &claim };

    claim.cluster_id = str(cluster_id);
    repository_open(repository, own, &o, on_done, NULL);
    await();
    return result.error.message;
}

TEST_LOOP(the_state_comes_back_from_a_read_only_repository, 0, BACKENDS)
{
    use_backend(_i);
    ck_assert_str_eq(run(JOB(CHECK)), "");
    const char *id = back_up_state(0);

    ck_assert_str_eq(run(JOB(CHECK)), "");
    sh("mount -o remount,ro disk");
    EXPECT_TEXT(run(JOB(PREPARE)), "read-only");
    ck_assert(!status->retry);
    ck_assert_uint_eq(list(), 1);
    repository_read_state(repository, own, id, on_done, NULL);
    await();
    ck_assert_uint_eq(state_hash, store_hash(f.s));
}

TEST(only_a_completed_snapshot_is_listed_with_all_its_fields)
{
    Skep__BackupSnapshot *s = snapshot_new(TYPE(DUMP), "/skep/dumps/db", 0);

    s->item->name = str(" a,complete %41\n\xff");
    s->item->stack = str("shop");
    s->item->service = str("db");
    s->item->hostname = str("w1");
    s->item->slot = 2;
    s->run_id = str("run");
    s->size_bytes = 7;
    s->description = str("{\"a\": 1, \"b\": 2}");
    s->id_range = str("0:1");
    ck_assert_int_eq(upload_file(s, "Makefile"), 0);
    ck_assert_str_eq(run(JOB(COMPLETE)), "");
    ck_assert_uint_eq(list(), 0);
    sh("cp -r disk/r/snapshots .");
    ck_assert_str_eq(complete(s), "");
    sh("cp snapshots/* disk/r/snapshots"); /* as if restic had died before it removed the old one */
    ck_assert_str_eq(complete(s), "");
    ck_assert_str_eq(complete(s), "");
    ck_assert_uint_eq(list(), 1);
    s->id = result.snapshots[0]->id;
    s->identity = s->item->path;
    ck_assert(message_equal(&s->base, &result.snapshots[0]->base));
    s->id = str("00000000");
    EXPECT_TEXT(complete(s), "is missing");
}

TEST(retention_keeps_the_last_good_snapshot_and_the_last_day)
{
    static const int hours[] = { 0, 5 * DAY + 1, 5 * DAY + 2 };

    for (size_t i = 0; i < ARRAY_LEN(hours); i++)
        ck_assert_str_eq(complete(upload(TYPE(DUMP), "/skep/dumps/db", hours[i])), "");
    ck_assert_str_eq(complete(upload(TYPE(DUMP), "/skep/dumps/gone", 1)), "");
    upload(TYPE(DUMP), "/skep/dumps/db", 9 * DAY);
    sh("echo mine | restic backup -q --stdin --host skep");
    Skep__BackupJob *prune = JOB(PRUNE);

    LIST_ADD(&f.arena, prune->n_paths, prune->paths, str("/skep/dumps/db"));
    ck_assert_str_eq(run(prune), "");
    ck_assert_uint_eq(list(), 3);
    ck_assert_str_eq(result.snapshots[2]->item->path, "/skep/dumps/gone");
    ck_assert_str_eq(sh("ls disk/r/snapshots | wc -l; restic dump --path /stdin latest stdin"),
                     "4\nmine\n");
}

TEST(an_image_stays_while_a_state_or_the_cluster_has_it)
{
    Skep__Image *image = MESSAGE_NEW(&f.arena, image);
    Skep__BackupJob *prune = JOB(PRUNE);
    char *current = str("/skep/images/22222222");

    image->id = image->name = str("web");
    image->reference = str("skep.internal/web:1@sha256:11111111");
    ck_assert_int_eq(fixture_add(&f, image), 0);
    back_up_state(0);
    complete(upload(TYPE(IMAGE), "/skep/images/11111111", 0));
    complete(upload(TYPE(IMAGE), current, 0));
    LIST_ADD(&f.arena, prune->n_paths, prune->paths, current);
    LIST_ADD(&f.arena, prune->n_paths, prune->paths, str(RESTIC_STATE_PATH));
    ck_assert_str_eq(run(prune), "");
    ck_assert_uint_eq(list(), 3);
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_IMAGE, "web"), 0);
    back_up_state(3 * DAY);
    ck_assert_str_eq(run(prune), "");
    ck_assert_uint_eq(list(), 2);
    ck_assert_str_eq(result.snapshots[1]->item->path, current);
}

TEST(opening_is_repeatable_and_the_nodes_key_opens_no_state)
{
    const char *id = back_up_state(0);

    ck_assert_str_eq(open_as("recovered"), "");
    const char *node_password = result.node_password;

    own->repository_id = str("");
    EXPECT_TEXT(run(JOB(PRUNE)), "another repository");
    EXPECT_TEXT(open_as("theirs"), "another cluster");
    ck_assert_str_eq(open_as("ours"), "");
    ck_assert_str_eq(result.node_password, node_password);
    ck_assert_str_eq(sh("ls disk/r/keys | wc -l"), "2\n");
    own->password = str(node_password);
    repository_read_state(repository, own, id, on_done, NULL);
    await();
    EXPECT_TEXT(result.error.message, "opens only with the password");
}

TEST_LOOP(a_wrong_password_or_place_is_named, 0, BACKENDS)
{
    use_backend(_i);
    own->password = str("open-barley");
    EXPECT_TEXT(open_as("ours"), "the password does not open");
    sh("rm -r disk/r");
    EXPECT_TEXT(run(JOB(PREPARE)), "finds no repository");
}

TEST(ssh_needs_both_keys_to_be_right)
{
    use_backend(SFTP);
    set_variable("SSH_PRIVATE_KEY", sh("cat host"));
    EXPECT_TEXT(run(JOB(PREPARE)), "refuses access");
    set_variable("SSH_KNOWN_HOSTS", sh("echo \"* $(cat user.pub)\""));
    EXPECT_TEXT(run(JOB(PREPARE)), "not trusted");
}

TEST_LOOP(a_full_repository_loses_nothing, 0, BACKENDS)
{
    use_backend(_i);
    back_up_state(0);
    const char *big = sh("head -c 9M /dev/urandom >big; printf %s $PWD/big");

    ck_assert_msg(upload_file(snapshot_new(TYPE(DUMP), "/skep/dumps/db", 0), big) == -ERR_NO_SPACE,
                  "%s", f.e.message);
    sh("! cp big disk 2>/dev/null");
    EXPECT_TEXT(run(JOB(PREPARE)), "full");
    sh("rm disk/big");
    ck_assert_str_eq(run(JOB(CHECK)), "");
    ck_assert_uint_eq(list(), 1);
}

TEST_LOOP(damage_is_found, 0, 2 * BACKENDS)
{
    use_backend(_i % BACKENDS);
    back_up_state(0);
    sh(arena_printf(&f.arena, "find disk/r/%s -type f >victims",
                    _i < BACKENDS ? "data" : "snapshots"));
    complete(upload(TYPE(DUMP), "/skep/dumps/db", 0));
    sh("for v in $(cat victims); do echo damage | dd of=$v bs=1 seek=30 conv=notrunc status=none; "
       "done");
    EXPECT_TEXT(run(JOB(CHECK)), "is damaged");
    ck_assert_uint_eq(list(), _i < BACKENDS ? 2 : 1);
}

/* ---- locks ---- */

static int input[2];

static void rename_host(const void *name)
{
    spawn_require(name == NULL ||
                      (unshare(CLONE_NEWUTS) == 0 && sethostname(name, strlen(name)) == 0),
                  "rename the host");
}

/* Returns a restic that has a lock and waits for input. */
static void *hold_lock(void *host)
{
    const struct restic_command c = { .access = own,
                                      .args = RESTIC_ARGS("backup", "--stdin"),
                                      .input_fd = &input[0],
                                      .prepare = rename_host,
                                      .ctx = host };
    static const char more_than_a_pipe[128 << 10];

    ck_assert_int_eq(pipe2(input, O_CLOEXEC), 0);
    struct restic *r = restic_start(&c);

    close(input[0]);
    ck_assert_int_gt(write(input[1], more_than_a_pipe, sizeof(more_than_a_pipe)), 0);
    return r;
}

/* restic dies with the thread that has started it. */
static void leave_lock(char *host)
{
    pthread_t thread;
    void *r;

    ck_assert_int_eq(thread_start(hold_lock, host, &thread, NULL), 0);
    pthread_join(thread, &r);
    ck_assert_int_eq(finish(r, NULL), -ERR_CANCELED);
    close(input[1]);
    ck_assert_str_ne(sh("ls disk/r/locks"), "");
}

TEST_LOOP(only_stale_and_interrupted_locks_are_removed, 0, BACKENDS)
{
    Skep__BackupJob *job = JOB(CHECK);
    char *hosts[] = { str("w1"), str("w2") };

    use_backend(_i);
    leave_lock(NULL);
    ck_assert_str_eq(run(job), "");
    leave_lock(hosts[1]);
    job->interrupted_hosts = hosts;
    job->n_interrupted_hosts = 1;
    EXPECT_TEXT(run(job), "restic unlock");
    EXPECT_TEXT(status->error, "on w2");
    job->n_interrupted_hosts = 2;
    ck_assert_str_eq(run(job), "");
}

/* ---- manifests ---- */

static Skep__BackupJob *job_of(Skep__BackupStep__Action action, const Skep__BackupClaim *claim)
{
    Skep__BackupJob *job = job_new(action);

    if (claim != NULL)
        job->manifest->claim = (Skep__BackupClaim *)claim;
    job->manifest->repository_id = own->repository_id;
    return job;
}

/* Runs PREPARE and uploads the state. Returns the run's COMPLETE. */
static Skep__BackupJob *begin_run(int hour, const Skep__BackupClaim *claim)
{
    Skep__BackupJob *state = JOB(UPLOAD), *job = job_of(SKEP__BACKUP_STEP__ACTION__COMPLETE, claim);
    Skep__BackupSnapshot *s = snapshot_new(TYPE(STATE), RESTIC_STATE_PATH, hour);
    Skep__BackupManifest *m = job->manifest;

    ck_assert_str_eq(run(job_of(SKEP__BACKUP_STEP__ACTION__PREPARE, claim)), "");
    m->sequence = s->sequence = status->sequence;
    m->run_id = s->run_id;
    m->taken_at = s->taken_at;
    state->step->snapshot = s;
    ck_assert_str_eq(run(state), "");
    LIST_ADD(&f.arena, m->n_snapshots, m->snapshots, status->snapshots[0]);
    return job;
}

static Skep__BackupSnapshot *add_dump(Skep__BackupJob *job, int hour, bool by_older_agent)
{
    Skep__BackupSnapshot *s = snapshot_new(TYPE(DUMP), "/skep/dumps/db", hour);

    s->sequence = by_older_agent ? 0 : job->manifest->sequence;
    ck_assert_int_eq(upload_file(s, "Makefile"), 0);
    LIST_ADD(&f.arena, job->manifest->n_snapshots, job->manifest->snapshots, s);
    return s;
}

static const char *open_with(struct repository_opening o)
{
    repository_open(repository, own, &o, on_done, NULL);
    await();
    return result.error.message;
}

TEST(completing_removes_nothing_and_needs_no_exclusive_lock)
{
    Skep__BackupJob *job = begin_run(0, NULL);
    Skep__BackupSnapshot *s = add_dump(job, 0, false);

    s->item->target = str("/var/\xff, \"db\"");
    s->source = str("mark");
    s->size_bytes = 7;
    ck_assert_uint_eq(list(), 0);
    sh("ls disk/r/snapshots >before");
    struct restic *other = hold_lock(NULL);

    ck_assert_str_eq(run(job), "");
    ck_assert_str_eq(run(job), "");
    close(input[1]);
    ck_assert_str_eq(sh("cd disk/r/snapshots; ls $(cat ../../../before) | wc -l"), "3\n");
    ck_assert_int_eq(finish(other, NULL), 0);
    s = status->snapshots[1];
    s->cluster_id = str("ours");
    ck_assert_uint_eq(list(), 2);
    ck_assert_uint_eq(listed->stored.count, 4);
    ck_assert(message_equal(&s->base, &result.snapshots[0]->base));
    EXPECT_TEXT(sh("restic dump --path /skep-manifest --tag run=run0 latest skep-manifest"), s->id);
}

/* Each part is as large as its limit allows. */
TEST(the_largest_manifest_fits_on_a_command_line)
{
    Skep__BackupJob *job = begin_run(0, NULL);
    Skep__BackupManifest *m = job->manifest;

    for (int i = 0; i < 2 * BACKUP_ITEMS_MAX; i++)
        LIST_ADD(&f.arena, m->n_stacks, m->stacks, arena_printf(&f.arena, "%063d", i));
    /* A gap takes more room than a snapshot, and needs no upload. */
    for (int i = 0; i < BACKUP_ITEMS_MAX + 200; i++) {
        Skep__BackupGap *gap = MESSAGE_NEW(&f.arena, backup_gap);
        Skep__BackupRevision *revision = MESSAGE_NEW(&f.arena, backup_revision);

        gap->item = snapshot_new(TYPE(FOLDER), arena_printf(&f.arena, "/%0250d", i), 0)->item;
        gap->reason = arena_printf(&f.arena, "%0200d", i);
        revision->image = arena_printf(&f.arena, "%0290d", i);
        LIST_ADD(&f.arena, m->n_gaps, m->gaps, gap);
        LIST_ADD(&f.arena, m->n_revisions, m->revisions, revision);
    }
    ck_assert_str_eq(run(job), "");
    ck_assert_uint_eq(list(), 1);
    m->snapshots = listed->backups[0].m.snapshots;
    ck_assert(message_equal(&m->base, &listed->backups[0].m.base));
}

/* The upload of an older agent gets another id with its tag, and a third one in the copy. */
TEST_LOOP(a_copy_of_the_repository_has_its_backups, 0, 2)
{
    Skep__BackupJob *job = begin_run(0, NULL);

    add_dump(job, 0, _i == 1);
    ck_assert_str_eq(run(job), "");
    EXPECT_TEXT(sh("restic dump --path /skep-manifest --tag run=run0 latest skep-manifest"),
                status->snapshots[1]->id);
    sh("mv disk/r disk/old; cp -r \"$OLDPWD/test/data/restic\" disk/r; (cd disk/r; mkdir data "
       "index locks snapshots); RESTIC_FROM_PASSWORD=" PASSWORD
       " restic copy -q --from-repo disk/old --tag complete");
    ck_assert_uint_eq(list(), 2);
    repository_read_state(repository, own, result.snapshots[1]->id, on_done, NULL);
    await();
    ck_assert_uint_eq(state_hash, store_hash(f.s));
}

TEST(a_former_owner_changes_nothing)
{
    struct repository_opening o = { .purpose = REPOSITORY_CONFIGURE, .take_over = true };
    Skep__BackupClaim theirs = SKEP__BACKUP_CLAIM__INIT;

    ck_assert_str_eq(run(begin_run(0, NULL)), "");
    Skep__BackupJob *under_way = begin_run(3 * DAY, NULL);

    theirs.cluster_id = str("theirs");
    o.claim = &theirs;
    EXPECT_TEXT(open_with(o), "feature level 6");
    o.has_manifests = true;
    ck_assert_str_eq(open_with(o), "");
    /* The latest manifest stays that of a backup. */
    EXPECT_TEXT(sh("restic dump --path /skep-manifest latest skep-manifest"), "run0");
    EXPECT_TEXT(sh("restic dump --path /skep-owner latest skep-owner"), "theirs");
    const char *before = sh("ls disk/r/snapshots");

    EXPECT_TEXT(run(under_way), "--take-over");
    EXPECT_TEXT(run(job_of(SKEP__BACKUP_STEP__ACTION__PREPARE, NULL)), "--take-over");
    EXPECT_TEXT(run(JOB(PRUNE)), "--take-over");
    ck_assert_str_eq(sh("ls disk/r/snapshots"), before);
}

TEST_LOOP(a_recovery_from_a_read_only_repository_needs_the_nodes_key, 0, 4)
{
    bool has_key = _i < 2, claims = _i % 2 == 0;
    Skep__BackupClaim claim = SKEP__BACKUP_CLAIM__INIT;
    const struct repository_opening o = { .purpose = claims ? REPOSITORY_RECOVER : REPOSITORY_READ,
                                          .claim = &claim,
                                          .has_manifests = true };

    claim.cluster_id = str("recovered");
    claim.epoch = 1;
    if (has_key)
        ck_assert_str_eq(open_as("ours"), "");
    sh("mount -o remount,ro disk");
    if (!has_key) {
        EXPECT_TEXT(open_with(o), "make it writable");
        return;
    }
    ck_assert_str_eq(open_with(o), "");
    ck_assert_int_eq(result.claim_error != NULL, claims);
}

TEST(preparing_names_the_paths_without_a_snapshot)
{
    Skep__BackupJob *job = JOB(PREPARE);

    ck_assert_str_eq(run(begin_run(0, NULL)), "");
    LIST_ADD(&f.arena, job->n_paths, job->paths, str(RESTIC_STATE_PATH));
    LIST_ADD(&f.arena, job->n_paths, job->paths, str("/skep/images/11111111"));
    ck_assert_str_eq(run(job), "");
    ck_assert_uint_eq(status->n_missing_paths, 1);
    ck_assert_str_eq(status->missing_paths[0], job->paths[1]);
}

TEST(the_present_password_opens_the_states_of_former_ones)
{
    Skep__BackupJob *job = begin_run(0, NULL);
    const struct repository_opening o = { .purpose = REPOSITORY_CONFIGURE,
                                          .claim = job->manifest->claim,
                                          .former_password = PASSWORD,
                                          .has_manifests = true };

    ck_assert_str_eq(run(job), "");
    sh("echo next >new; restic key passwd -q --new-password-file new");
    own->password = str("next");
    ck_assert_str_eq(open_with(o), "");
    repository_read_state(repository, own, job->manifest->snapshots[0]->id, on_done, NULL);
    await();
    ck_assert_uint_eq(state_hash, store_hash(f.s));
}

/* The dates lie around the turn of a year. The last day, which Skep keeps whole, has only one. */
TEST(the_counts_select_what_restic_selects)
{
    static const int days[] = { -800, -400, -380, -45, -20, -9, -8, -7, -6, -5, -5, -4, -4, 0 };
    static const char *const keeps[] = { "last=3",   "hourly=4",  "daily=4",
                                         "weekly=4", "monthly=4", "yearly=3,daily=2,weekly=3" };
    Skep__BackupJob *job = JOB(PRUNE);

    for (size_t i = 0; i < ARRAY_LEN(days); i++)
        upload(TYPE(DUMP), "/skep/dumps/db", days[i] * DAY + (int)i + 10);
    sh("restic tag -q --add complete");
    LIST_ADD(&f.arena, job->n_paths, job->paths, str("/skep/dumps/db"));
    ck_assert_uint_eq(list(), ARRAY_LEN(days));
    for (size_t i = 0; i < ARRAY_LEN(keeps); i++) {
        job->keep = str(keeps[i]);
        const struct removal r = retention_apply(&f.arena, listed, job);
        const char
            *ids = "",
            *theirs = sh(arena_printf(
                &f.arena,
                "TZ=UTC restic forget --dry-run --json --keep-$(echo %s | sed 's/,/ --keep-/g') | "
                "sed "
                "'s/.*\"remove\"://; s/\"reasons\".*//' | grep -o '\"id\":\"[^\"]*' | cut -c7-",
                keeps[i]));

        for (size_t k = 0; k < r.id_count; k++)
            ids = arena_printf(&f.arena, "%s%s\n", ids, r.ids[k]);
        ck_assert_str_eq(ids, theirs);
    }
}

/* ---- servers that do not answer ---- */

TEST_LOOP(an_unreachable_server_ends_restic, 0, 4)
{
    const struct restic_command c = { .access = own,
                                      .args = RESTIC_ARGS("cat", "config"),
                                      .stall_ms = 900 };
    int port;
    CLEANUP_CLOSE int fd = bind_port(&port);

    ck_assert(_i < 2 || listen(fd, 1) == 0);
    own->repository =
        arena_printf(&f.arena, "%s://127.0.0.1:%d/r", _i % 2 ? "sftp" : "rest:http", port);
    set_variable("SSH_PRIVATE_KEY", "hush");
    set_variable("SSH_KNOWN_HOSTS", "none");
    set_variable("RESTIC_REST_USERNAME", "me");
    set_variable("RESTIC_REST_PASSWORD", "hush/@");
    ck_assert(restic_may_pass(finish(restic_start(&c), NULL)));
    EXPECT_TEXT(f.e.message, "be reached");
    ck_assert_ptr_null(strstr(f.e.message, "hush"));
}

/* The job's stall limit is longer than a test may run. */
TEST_LOOP(a_dropped_job_ends_its_restic, 0, 2)
{
    CLEANUP_BUF struct buf request = BUF_INIT(1 << 16);
    Skep__BackupJob *job = JOB(UPLOAD);
    int port;
    CLEANUP_CLOSE int fd = bind_port(&port);

    ck_assert_int_eq(listen(fd, 1), 0);
    own->repository = arena_printf(&f.arena, "rest:http://127.0.0.1:%d/r", port);
    repository_set_jobs(repository, f.s, &job, 1);
    CLEANUP_CLOSE int connection = accept(fd, NULL, NULL);

    if (_i == 0) {
        repository_set_jobs(repository, f.s, NULL, 0);
    } else {
        repository_list(repository, own, on_done, NULL);
        repository_drop(repository);
        ck_assert_int_eq(result.rc, -ERR_UNAVAILABLE);
    }
    ck_assert_int_eq(buf_read_all(&request, connection, NULL), 0);
}

TEST(a_failing_server_is_not_called_damaged_or_empty)
{
    static const char *const messages[] = {
        "Save(<data/0a>) returned error, retrying after 1s: We encountered an internal error",
        "Load(<data/0a>, 0, 0) returned error, retrying after 1s: Get \"http://h/r\": EOF",
        "Fatal: unable to open config file: Stat: 500 Internal Server Error",
    };

    for (size_t i = 0; i < ARRAY_LEN(messages); i++)
        ck_assert_msg(restic_may_pass(restic_explain(messages[i], own, NULL)), "%s", messages[i]);
}

/* restic 0.18 repeats the request, and never says that there is no repository. */
TEST(a_missing_bucket_is_a_missing_repository)
{
    const char *message = "retrying after 1.3s: Stat: The specified bucket does not exist";

    ck_assert_int_eq(restic_explain(message, own, NULL), -ERR_NOT_FOUND);
}

TEST(output_is_bounded)
{
    const struct restic_command c = { .access = own,
                                      .args = RESTIC_ARGS("cat", "config"),
                                      .output_max = 10 };

    ck_assert_int_eq(finish(restic_start(&c), NULL), -ERR_TOO_BIG);
}
