/* Pauses the containers of a volume, and makes sure that they are resumed. A container is recorded
 * in a file before it is paused, so the next agent resumes it after a crash. Containers that
 * somebody else has paused are left alone. */
#include "agentd/volumes/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agentd/docker/container.h"
#include "agentd/docker/json.h"
#include "common/clock.h"
#include "common/log.h"

enum { TURN_POLL_MS = 20, RESUME_RETRY_MS = 1000 };

/* Two volumes may share a container, and one job must not resume it under the other. */
static int wait_for_turn(struct volumes_job *job, struct err *e)
{
    int rc = 0;

    while (rc == 0 && atomic_exchange(&job->v->pausing, true))
        rc = job_wait(job, -1, 0, TURN_POLL_MS, e);
    return rc;
}

/* Resumes all recorded containers, and ends the job's turn. Returns whether none is left. */
static bool resume_all(struct volumes_job *job)
{
    DIR *dir = opendir(job->v->paused_dir);
    bool all = dir != NULL || errno == ENOENT;

    for (const struct dirent *d; dir != NULL && (d = readdir(dir)) != NULL;) {
        struct err e = { 0 };

        if (container_id_valid(d->d_name) && engine_set_paused(job, d->d_name, false, &e) < 0) {
            log_warn("volume.resume", "container=%.12s error=\"%s\"", d->d_name, e.message);
            all = false;
        } else {
            (void)unlinkat(dirfd(dir), d->d_name, 0); /* resuming twice does no harm */
        }
    }
    if (dir != NULL)
        (void)closedir(dir);
    job->v->pausing = false;
    return all;
}

static int pause_one(struct volumes_job *job, const char *id, struct err *e)
{
    CLEANUP_FREE char *record = xasprintf("%s/%s", job->v->paused_dir, id);
    /* The record needs no fsync: no container outlives the kernel. */
    CLEANUP_CLOSE int fd = open(record, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0)
        return err_errno(e, errno, "cannot create %s", record);
    return engine_set_paused(job, id, true, e);
}

int pause_begin(struct volumes_job *job, struct err *e)
{
    int rc = make_folder(job->v->paused_dir, 0700, e);

    if (rc == 0)
        rc = wait_for_turn(job, e);
    if (rc < 0)
        return rc;
    job->pause_end_ms = clock_now_ms() + job->v->o.pause_ms;
    json_t *users = engine_users(job, e);
    rc = users != NULL ? 0 : -e->code;
    for (size_t i = 0; rc == 0 && i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);

        if (strcmp(docker_json_str(user, "State"), "running") == 0)
            rc = pause_one(job, docker_json_str(user, "Id"), e);
    }
    json_decref(users);
    if (rc < 0)
        pause_end(job);
    return rc;
}

void pause_end(struct volumes_job *job)
{
    job->pause_end_ms = 0;
    if (!resume_all(job))
        job->v->left_paused = true;
}

int pause_recover(struct volumes_job *job, struct err *e)
{
    for (;;) {
        int rc = wait_for_turn(job, e);

        if (rc < 0 || resume_all(job))
            return rc;
        rc = job_wait(job, -1, 0, RESUME_RETRY_MS, e);
        if (rc < 0)
            return rc;
    }
}
