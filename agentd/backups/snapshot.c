/* Lets restic make a snapshot of a folder or a file. restic records the path that it reads, so it
 * gets a root folder of its own, which has all of the host's and the data at its item's path. */
#include "agentd/backups/internal.h"

#include <errno.h>
#include <linux/ioprio.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/folder.h"
#include "common/log.h"
#include "common/restic/snapshots.h"
#include "common/spawn.h"

#define TOP "/skep"

enum { HOST_FOLDERS_MAX = 256, NICENESS = 10, IO_LEVEL_LOWEST = 7 };

struct root {
    const char *folder, *source;
    char *target;   /* relative to the root */
    struct stat st; /* of the source */
    const char *host_folders[HOST_FOLDERS_MAX];
    size_t count;
    bool urgent;
};

/* ---- in the child, where only async-signal-safe calls are allowed ---- */

/* The host's tasks come first. The backup also works without this. */
static void child_give_way(void)
{
    (void)setpriority(PRIO_PROCESS, 0, NICENESS);
    (void)syscall(SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0,
                  IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, IO_LEVEL_LOWEST));
}

/* A container may replace a folder by a link while restic reads it, hence MS_NOSYMFOLLOW. */
static bool child_mount_data(const struct root *r)
{
    const unsigned long limits = MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOSYMFOLLOW;
    struct stat st;

    for (char *at = strchr(r->target, '/'); at != NULL; at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(r->target, 0700); /* or the next call fails */
        *at = '/';
    }
    return (S_ISDIR(r->st.st_mode) ? mkdir(r->target, 0700) : mknod(r->target, S_IFREG, 0)) == 0 &&
           mount(r->source, r->target, NULL, MS_BIND | MS_REC, NULL) == 0 &&
           mount(NULL, r->target, NULL, MS_REMOUNT | MS_BIND | limits, NULL) == 0 &&
           stat(r->target, &st) == 0 && st.st_dev == r->st.st_dev && st.st_ino == r->st.st_ino;
}

static void child_prepare(const void *ctx)
{
    const struct root *r = ctx;

    if (!r->urgent)
        child_give_way();
    spawn_require(
        unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0 &&
            mount("skep", r->folder, "tmpfs", MS_NOSUID, "size=64k,mode=755") == 0 &&
            mount(NULL, r->folder, NULL, MS_UNBINDABLE, NULL) == 0 && chdir(r->folder) == 0,
        "create a root folder for restic");
    for (size_t i = 0; i < r->count; i++) {
        const char *path = r->host_folders[i];

        /* restic names a folder that it needs and lacks. */
        if (mkdir(path + 1, 0755) == 0)
            (void)mount(path, path + 1, NULL, MS_BIND | MS_REC, NULL);
    }
    spawn_require(child_mount_data(r), "mount the data for restic");
    spawn_require(chroot(".") == 0 && chdir("/") == 0, "change the root folder for restic");
}

/* ---- in the job's thread ---- */

static int plan_root(struct backup_job *job, int fd, struct root *r, struct err *e)
{
    struct arena *a = &job->arena;
    const char *path = job->item->path;
    CLEANUP_DIR DIR *host = opendir("/");
    CLEANUP_FREE char *link = fd_path(fd);
    CLEANUP_FREE char *source = realpath(link, NULL);

    if (source == NULL || fstat(fd, &r->st) < 0)
        return err_errno(e, errno, "%s", job->item->name);
    if (strncmp(path, TOP "/", strlen(TOP "/")) != 0 ||
        strstr(arena_printf(a, "%s/", path), "/../") != NULL)
        return err_set(e, ERR_INVALID, "%.100s is not a valid path in the repository", path);
    for (const struct dirent *d; r->count < HOST_FOLDERS_MAX && (d = folder_next(host)) != NULL;) {
        const char *folder = arena_printf(a, "/%s", d->d_name);

        if (d->d_type != DT_REG && strcmp(folder, TOP) != 0)
            r->host_folders[r->count++] = folder;
    }
    r->source = arena_strdup(a, source);
    r->target = arena_strdup(a, path + 1);
    r->folder = arena_printf(a, "%s/restic-root", job->o->run_dir);
    return folder_make(r->folder, 0700, e);
}

/* restic skips the files that its parent has with the same inode and change time. Left to itself it
 * might choose a parent that was read while its files changed. */
static const char *const *arguments(struct backup_job *job, const struct volumes_view *view,
                                    const char *parent)
{
    enum { SNAPSHOTS_PER_ATTEMPT = 12 };
    struct arena *a = &job->arena;
    const struct restic_upload upload = {
        .draft = view->draft,
        .number = job->spec->step->attempts * SNAPSHOTS_PER_ATTEMPT + job->snapshot_count++,
    };
    const char *option = parent[0] != '\0' ? arena_printf(a, "--parent=%s", parent) : "--force";
    const char *ignored = view->draft ? "--ignore-inode" : "--ignore-ctime";
    const char *const *own = RESTIC_ARGS(option, view->disk != NULL ? ignored : NULL);

    return restic_join_args(a, restic_backup_args(a, job->status.snapshots[0], upload),
                            restic_join_args(a, own, backup_link_tags(job, view)));
}

static int run(struct backup_job *job, const struct volumes_view *view, const char *parent,
               struct err *e)
{
    Skep__BackupSnapshot *s = job->status.snapshots[0];
    struct root root = { .urgent = view->until_ms != 0 };
    const struct restic_command c = { .args = arguments(job, view, parent),
                                      .prepare = child_prepare,
                                      .ctx = &root };
    struct restic_summary summary = {};
    int rc = plan_root(job, view->fd, &root, e);

    if (rc < 0)
        return rc;
    struct restic *r = backup_start_restic(job, c);

    job->until_ms = view->until_ms;
    rc = backup_wait_restic(job, r, view->disk, e);
    if (rc == 0)
        rc = restic_read_summary(buf_str(restic_output(r)), &summary, e);
    else if (restic_read_summary(buf_str(restic_output(r)), &summary, NULL) == 0 && view->draft &&
             view->disk == NULL)
        rc = 0; /* files have vanished */
    restic_free(r);
    if (summary.snapshot_id[0] != '\0') { /* restic may make a snapshot although it fails */
        s->id = arena_strdup(&job->arena, summary.snapshot_id);
        job->status.added_bytes += summary.added_bytes;
        job->reused_count = summary.unmodified_count;
    }
    return rc;
}

int backup_snapshot(struct backup_job *job, const struct volumes_view *view, struct err *e)
{
    if (view->until_ms != 0)
        return run(job, view, job->status.snapshots[0]->id, e);
    const char *own = view->disk == NULL ? job->spec->parent_id : "";
    const char *parent = view->parent_id != NULL ? view->parent_id : own;
    int rc = run(job, view, parent, e);

    if (rc == 0 || parent[0] == '\0' || rc == -ERR_CANCELED || rc == -ERR_TIMEOUT ||
        rc == -ERR_UNAVAILABLE)
        return rc;
    /* The parent may be forgotten or damaged. Without it, a copy lacks the unchanged files. */
    if (view->disk == NULL)
        return run(job, view, "", e);
    return rc == -ERR_NO_SPACE || rc == -ERR_BUSY ? rc : -ERR_CORRUPT;
}

void backup_withdraw(struct volumes_source *source)
{
    struct backup_job *job = source->ctx;
    const char *id = job->status.snapshots[0]->id;
    const struct restic_command c = { .args = RESTIC_ARGS("tag", "--no-lock", "--remove",
                                                          RESTIC_TAG_COMPLETE, id) };
    struct restic *r = id[0] != '\0' ? backup_start_restic(job, c) : NULL;
    struct err e = {};

    if (r != NULL && backup_wait_restic(job, r, NULL, &e) < 0)
        log_warn("backup.withdraw", "snapshot=%s error=\"%s\"", id, e.message);
    restic_free(r);
}
