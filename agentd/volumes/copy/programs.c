/* Runs rsync and rm for a job.
 *
 * rsync runs as root on files that a container or a peer controls, and either could replace a
 * folder by a symbolic link at the wrong moment. So rsync gets a root folder of its own, in a
 * private mount namespace. It holds the host's programs and /from, which are read-only, and /to. No
 * path leads anywhere else. */
#include "agentd/volumes/copy/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/spawn.h"

enum {
    LINE_BYTES_MAX = 1024,
    OUTPUT_BYTES_MAX = 4096,
    SKIP_BYTES_MAX = 256,
    GATHER_MS = 2,
    RSYNC_EXIT_PARTIAL = 23,
    RSYNC_EXIT_VANISHED = 24,
};

/* rsync wants to start a remote shell. This one connects it to the peer's socket instead. */
#define REMOTE_SHELL "/bin/sh -c 'exec 4<&0; cat <&4 >&3 & exec cat <&3 4<&-'"

struct program {
    const char *const *argv;
    const char *root;          /* an empty folder to mount its root on; NULL: the host's root */
    const struct rsync_run *r; /* with root */
    struct volumes_job *job;
    pid_t parent;
    int status; /* its exit status, or 128 and the signal */
    uint64_t progress_bytes;
    size_t line_size, output_size;
    char line[LINE_BYTES_MAX];
    char output[OUTPUT_BYTES_MAX]; /* its first messages */
};

/* ---- in the child, where only async-signal-safe calls are allowed ---- */

static void child_bind(const char *path, const char *name, unsigned long flags)
{
    spawn_require(
        mkdir(name, 0755) == 0 && mount(path, name, NULL, MS_BIND, NULL) == 0 &&
            mount(NULL, name, NULL, MS_REMOUNT | MS_BIND | MS_NOSUID | MS_NODEV | flags, NULL) == 0,
        "mount a folder for rsync");
}

static void child_confine(const struct program *p)
{
    static const char *const system_dirs[] = { "/usr", "/bin", "/lib", "/lib64" };

    spawn_require(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0,
                  "create a mount namespace for rsync");
    spawn_require(mount("skep", p->root, "tmpfs", MS_NOSUID, "size=64k") == 0 &&
                      chdir(p->root) == 0,
                  "mount a root folder for rsync");
    for (size_t i = 0; i < ARRAY_LEN(system_dirs); i++) {
        if (access(system_dirs[i], F_OK) == 0)
            child_bind(system_dirs[i], system_dirs[i] + 1, MS_RDONLY);
    }
    if (p->r->from != NULL)
        child_bind(p->r->from, "from", MS_RDONLY | MS_NOEXEC);
    if (p->r->to != NULL)
        child_bind(p->r->to, "to", MS_NOEXEC);
    spawn_require(mkdir("dev", 0755) == 0 && mknod("dev/null", S_IFREG | 0600, 0) == 0 &&
                      mount("/dev/null", "dev/null", NULL, MS_BIND, NULL) == 0 &&
                      mount(NULL, ".", NULL, MS_REMOUNT | MS_BIND | MS_RDONLY, NULL) == 0 &&
                      chroot(".") == 0 && chdir("/") == 0,
                  "change the root folder for rsync");
}

/* Nothing of a job may outlive the agent. */
static void child_prepare(const void *ctx)
{
    const struct program *p = ctx;

    spawn_require(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == p->parent,
                  "follow the agent");
    if (p->root != NULL)
        child_confine(p);
    (void)umask(0); /* rsync cannot correct the mode of a socket or a device (manifest.c) */
}

/* ---- in the job's thread ---- */

/* Keeps the first lines of the output, apart from rsync's progress, which is a line such as
 * "  1234567  12%  1.00MB/s  0:00:01". */
static void end_line(struct program *p)
{
    char *rest = NULL;
    uint64_t bytes = strtoull(p->line, &rest, 10);

    if (rest != p->line && *rest == ' ') {
        p->progress_bytes = bytes;
    } else if (p->line_size > 0 && p->output_size + p->line_size + 1 < sizeof(p->output)) {
        memcpy(p->output + p->output_size, p->line, p->line_size);
        p->output_size += p->line_size;
        p->output[p->output_size++] = '\n';
    }
    p->line_size = 0;
    p->line[0] = '\0';
}

static void take_character(struct program *p, char c)
{
    if (c == '\n' || c == '\r') {
        end_line(p);
    } else if (p->line_size + 1 < sizeof(p->line)) {
        p->line[p->line_size++] = c;
        p->line[p->line_size] = '\0';
    }
}

static int take_output(void *ctx, int stream, const char *data, size_t size, struct err *e)
{
    struct program *p = ctx;
    struct volumes_job *job = p->job;

    (void)stream, (void)e;
    for (size_t i = 0; i < size; i++)
        take_character(p, data[i]);
    job->bytes_done = MAX(job->bytes_done, MIN(p->progress_bytes, job->bytes_total));
    /* rsync prints a line for every file, and would otherwise wake this thread as often. */
    if (p->progress_bytes > 0 && size < OUTPUT_BYTES_MAX)
        (void)poll(NULL, 0, GATHER_MS);
    return 0;
}

/* Returns 0 when the program has run to its end, whatever its status. */
static int run(struct volumes_job *job, struct program *p, struct err *e)
{
    static const char *const environment[] = { "PATH=/usr/bin:/bin", "LC_ALL=C", NULL };
    struct child child;
    const struct spawn_watch w = { .deadline_ms = job->pause_end_ms,
                                   .cancel_fd = &job->cancel_fd,
                                   .on_data = take_output,
                                   .ctx = p,
                                   .awaits_group = true };
    struct spawn s = { .argv = p->argv,
                       .env = environment,
                       .streams = { SPAWN_NULL, SPAWN_WITH_ERRORS, SPAWN_PIPE },
                       .own_group = true,
                       .prepare = child_prepare,
                       .ctx = p };

    if (p->r != NULL && p->r->to == NULL)
        s.streams[STDIN_FILENO] = s.streams[STDOUT_FILENO] = p->r->peer_fd;
    if (p->r != NULL && p->r->from == NULL)
        s.extra_fd = &p->r->peer_fd; /* for REMOTE_SHELL */
    p->parent = getpid();
    p->job = job;
    int rc = spawn_run(&s, &w, &child, e);

    p->status = child.status;
    /* A copy that has ended after its pause is as worthless as one that was stopped. */
    return rc == 0 || rc == -ERR_TIMEOUT ? job_check(job, e) : rc;
}

static int report(const struct program *p, const char *name, enum err_code code, struct err *e)
{
    const char *line = p->output;

    return err_set(e, code, "%s failed with status %d%s%.*s", name, p->status,
                   line[0] != '\0' ? ": " : "", (int)strcspn(line, "\n"), line);
}

static bool said(const struct program *p, const char *text)
{
    return strstr(p->output, text) != NULL;
}

static int rsync_result(const struct program *p, struct err *e)
{
    bool cannot_store = said(p, "[receiver]") || said(p, "[generator]");
    bool partial = p->status == RSYNC_EXIT_PARTIAL;

    if (p->status == 0)
        return 0;
    if (said(p, "No space left on device (") || said(p, "Disk quota exceeded ("))
        return err_set(e, ERR_NO_SPACE,
                       "the disk became full during the copy; free some space in the engine's "
                       "data folder on the receiving host");
    /* The pass that follows a live one copies what changed under it. */
    if (p->r->live && (p->status == RSYNC_EXIT_VANISHED || (partial && !cannot_store)))
        return 0;
    bool lasting = p->status == SPAWN_EXIT_NOT_STARTED || (partial && cannot_store);
    return report(p, "rsync", lasting ? ERR_PRECONDITION : ERR_UNAVAILABLE, e);
}

int rsync_check(const struct volumes *v, struct err *e)
{
    if (access(v->o.rsync, X_OK) == 0)
        return 0;
    return err_set(e, ERR_PRECONDITION, "%s is missing; install the package rsync", v->o.rsync);
}

/* With --sparse and --inplace, rsync before 3.3.0 leaves a file's old bytes where the new content
 * ends in zeros, and its checksum does not notice. */
static bool may_write_in_place(struct volumes_job *job, const struct rsync_run *r)
{
    const char *const argv[] = { job->v->o.rsync, "--version", NULL };
    struct program p = { .argv = argv };

    if (!r->sparse || r->from != NULL)
        return true;
    return run(job, &p, NULL) == 0 && p.status == 0 &&
           strverscmp(p.output + strcspn(p.output, "0123456789"), "3.3") >= 0;
}

void rsync_skip(struct rsync_run *r, const char *path)
{
    /* With "p", the rule does not keep rsync from deleting a folder further up. */
    if (r->skip_count < RSYNC_SKIPS_MAX && strlen(path) <= SKIP_BYTES_MAX &&
        strpbrk(path, "*?[\\") == NULL)
        r->skips[r->skip_count++] = xasprintf("--filter=-p %s/", path);
}

void rsync_run_deinit(struct rsync_run *r)
{
    while (r->skip_count > 0)
        free(r->skips[--r->skip_count]);
}

/* Databases change single pages, and rsync searches byte by byte through every block that has
 * changed. By default its blocks are larger than such a page from 64 MiB on. For a huge file they
 * have to be, because it keeps the checksums of all blocks in memory. */
static const char *block_size(const struct rsync_run *r)
{
    bool by_page =
        r->largest_bytes > (UINT64_C(64) << 20) && r->largest_bytes <= (UINT64_C(2) << 30);

    return by_page ? "--block-size=8192" : "--block-size=0";
}

int rsync_run(struct volumes_job *job, struct rsync_run *r, struct err *e)
{
    const char *rsync = job->v->o.rsync, *keep = r->sparse ? "-aHAXS" : "-aHAX";
    const char *in_place = may_write_in_place(job, r) ? "--inplace" : "--no-inplace";
    /* Fast compression costs less than the encryption and the bandwidth that it saves. */
    const char *compress = r->remote ? "--compress" : "--no-compress";
    const char *level = r->remote ? "--compress-level=1" : "--compress-level=0";
    /* These are the arguments that the receiving command below would ask a remote shell to run. The
     * letters after "e." name the protocol features of every rsync since 3.2.3. */
    const char *const send[] = {
        rsync,
        "--server",
        "--sender",
        "-lHogDtpAXre.iLsfxCIv",
        "--numeric-ids",
        "--inplace",
        compress,
        level,
        ".",
        "/from/",
        NULL,
    };
    const char *const receive[] = {
        rsync,
        keep,
        "--numeric-ids",
        in_place,
        compress,
        level,
        block_size(r),
        "--delete",
        "--modify-window=-1",
        "--info=progress2,flist0,name0",
        "--no-human-readable",
        "--blocking-io",
        "-e",
        REMOTE_SHELL,
        "source:/from/",
        "/to/",
    };
    const char *with_skips[ARRAY_LEN(receive) + RSYNC_SKIPS_MAX + 1] = { NULL };
    const char *const local[] = { rsync,  keep, "--numeric-ids", "--modify-window=-1", "/from/",
                                  "/to/", NULL };
    CLEANUP_FREE char *root = xasprintf("%s/root", job->v->own_dir);
    struct program p = { .argv = local, .root = root, .r = r };
    int rc = folder_make(root, 0700, e);

    memcpy(with_skips, receive, sizeof(receive));
    memcpy(with_skips + ARRAY_LEN(receive), r->skips, r->skip_count * sizeof(r->skips[0]));
    if (r->to == NULL)
        p.argv = send;
    else if (r->from == NULL)
        p.argv = with_skips;
    if (rc == 0)
        rc = run(job, &p, e);
    r->missed_files = p.status != 0;
    return rc < 0 ? rc : rsync_result(&p, e);
}

int remove_tree(struct volumes_job *job, const char *path, struct err *e)
{
    const char *const argv[] = { "/bin/rm", "-rf", "--one-file-system", "--", path, NULL };
    struct program p = { .argv = argv };

    if (access(path, F_OK) < 0 && errno == ENOENT)
        return 0;
    int rc = run(job, &p, e);
    return rc == 0 && p.status != 0 ? report(&p, "rm", ERR_IO, e) : rc;
}
