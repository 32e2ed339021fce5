/* Gives the jobs what all of them need: the host's policy, the engine, restic, and their result. */
#include "agentd/backups/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "agentd/engine/docker/json.h"
#include "agentd/tasks/executor/executor.h"
#include "agentd/volumes/disk_room.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/model/bind_rules.h"
#include "common/utf8.h"

enum { CACHE_ROOM_BYTES = 1 << 30, ENGINE_SILENCE_S = 10 * 60 };

void backup_end(struct backup_job *job, int rc, const struct err *why)
{
    job->status.state = rc < 0 ? SKEP__BACKUP_STEP__STATE__FAILED : SKEP__BACKUP_STEP__STATE__DONE;
    if (rc >= 0)
        return;
    job->status.n_snapshots = 0;
    job->status.retry = restic_may_pass(rc);
    job->status.error = arena_strdup(&job->arena, err_message(why, rc));
    utf8_clean(job->status.error);
}

int backup_check(const struct backup_job *job, struct err *e)
{
    if (job->mirror_lost)
        return err_set(e, ERR_UNAVAILABLE, "the volume's mirror has left this host");
    return job->canceled ? err_set(e, ERR_CANCELED, "the work was canceled") : 0;
}

int backup_check_calls(const struct backup_job *job, enum engine_calls needed, const char *what,
                       struct err *e)
{
    if (job->o->engine_calls >= needed)
        return 0;
    return err_set(e, ERR_PERMISSION,
                   "%s is not allowed on this host: its agentd.conf would need \"engine-calls "
                   "%s\", and has \"%s\"",
                   what, engine_calls_names[needed], engine_calls_names[job->o->engine_calls]);
}

/* Each backup of such a folder would store all earlier ones, and a restore would set them aside. */
static bool contains_repository(const char *path, const char *address)
{
    if (strncmp(address, "local:", strlen("local:")) == 0)
        address += strlen("local:");
    CLEANUP_FREE char *repository = address[0] == '/' ? realpath(address, NULL) : NULL;
    CLEANUP_FREE char *folder = realpath(path, NULL);

    return repository != NULL && folder != NULL && bind_path_below(repository, folder) != NULL;
}

int backup_check_path(const struct backup_job *job, const char *path, struct err *e)
{
    const struct executor_options host = { .engine_socket = job->o->engine_socket,
                                           .state_dir = job->o->state_dir,
                                           .run_dir = job->o->run_dir,
                                           .allow_engine_access = job->o->allow_engine_access };

    if (path[0] != '/' || job->item->name[0] != '/')
        return err_set(e, ERR_INVALID, "%.100s is not an absolute path", job->item->name);
    if (contains_repository(path, job->spec->access->repository))
        return err_set(e, ERR_PRECONDITION,
                       "%.100s contains the repository; move the repository, or leave the folder "
                       "out with --backup-volume PATH=off",
                       job->item->name);
    if (!executor_guards(&host, job->engine_paths, path))
        return 0;
    return err_set(e, ERR_PERMISSION,
                   "%.100s gives access to the engine or the agent, which needs "
                   "allow-engine-access in agentd.conf of this node",
                   job->item->name);
}

/* The device's number is left out, because it may change with a reboot. An editor replaces a single
 * file whenever it saves it, and some file systems invent the numbers of inodes anew. */
char *backup_folder_source(struct arena *a, int fd)
{
    struct statx st;

    if (statx(fd, "", AT_EMPTY_PATH, STATX_TYPE | STATX_INO | STATX_BTIME, &st) < 0 ||
        !S_ISDIR(st.stx_mode) || (st.stx_mask & STATX_BTIME) == 0)
        return (char *)"";
    return arena_printf(a, "%llu.%llu.%u", st.stx_ino, (unsigned long long)st.stx_btime.tv_sec,
                        st.stx_btime.tv_nsec);
}

static bool is_canceled(void *job)
{
    return backup_check(job, NULL) < 0;
}

int backup_call_engine(struct backup_job *job, struct engine_client_request c, struct err *e)
{
    CLEANUP_BUF struct buf body = BUF_INIT(ENGINE_BODY_BYTES_MAX);

    c.socket = job->o->engine_socket;
    c.refusal = &body;
    if (c.answer == NULL)
        c.answer = &body;
    if (c.is_canceled == NULL) {
        c.is_canceled = is_canceled;
        c.owner = job;
        c.silence_s = ENGINE_SILENCE_S;
    }
    int status = engine_client_call(&c, e);

    if (status < 300)
        return MIN(status, 0);
    return docker_json_error(buf_str(&body), body.size, (unsigned)status,
                             status == 404 ? ERR_NOT_FOUND : ERR_UNAVAILABLE, e);
}

int backup_spool_write(void *spool, const char *data, size_t size, struct err *e)
{
    struct backup_spool *s = spool;

    if (!fd_write_all(s->fd, data, size))
        return err_errno(e, errno, "write to %s", s->folder);
    s->size_bytes += size;
    return disk_room_check(s->folder, e);
}

struct restic *backup_start_restic(struct backup_job *job, struct restic_command c)
{
    struct disk_room room;

    c.access = job->spec->access;
    if (disk_room_of(job->o->state_dir, &room, NULL) == 0 && room.usable_bytes >= CACHE_ROOM_BYTES)
        c.cache = arena_printf(&job->arena, "%s/restic-cache", job->o->state_dir);
    return restic_start(&c);
}

int backup_wait_restic(struct backup_job *job, struct restic *r, const char *disk, struct err *e)
{
    int rc = 0;

    while (rc == 0 && !restic_poll(r, RESTIC_POLL_MS)) {
        rc = backup_check(job, e);
        if (rc == 0 && disk != NULL)
            rc = disk_room_check(disk, e);
        if (rc == 0 && job->until_ms != 0 && clock_now_ms() >= job->until_ms)
            rc = err_set(e, ERR_TIMEOUT, "restic has taken too long");
    }
    if (rc == 0)
        return restic_result(r, e);
    restic_cancel(r);
    restic_wait(r, -1);
    return rc;
}
