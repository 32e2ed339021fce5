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
    job->users_at_pause = users;
    if (rc < 0)
        pause_end(job);
    return rc;
}

enum phase { NOT_STARTED, RUNNING, PAUSED, ENDED };

/* A container that is not in the list counts as not started. */
static enum phase phase_in(const json_t *users, const char *id)
{
    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        const char *state = docker_json_str(user, "State");

        if (strcmp(docker_json_str(user, "Id"), id) != 0 || strcmp(state, "created") == 0)
            continue;
        if (strcmp(state, "running") == 0 || strcmp(state, "restarting") == 0)
            return RUNNING;
        return strcmp(state, "paused") == 0 ? PAUSED : ENDED;
    }
    return NOT_STARTED;
}

static bool stayed_still(enum phase before, enum phase after)
{
    if (before == RUNNING || before == PAUSED)
        return after == PAUSED;
    return after == NOT_STARTED || after == before;
}

/* It is not enough that nothing runs now: the engine resumes a container in order to stop it, and a
 * database writes most while it shuts down. */
int pause_check(struct volumes_job *job, struct err *e)
{
    json_t *users = engine_users(job, e);
    const json_t *const lists[] = { job->users_at_pause, users };
    int rc = users != NULL ? 0 : -e->code;

    for (size_t list = 0; list < ARRAY_LEN(lists); list++) {
        for (size_t i = 0; rc == 0 && i < json_array_size(lists[list]); i++) {
            const char *id = docker_json_str(json_array_get(lists[list], i), "Id");

            if (!stayed_still(phase_in(job->users_at_pause, id), phase_in(users, id)))
                rc = err_set(e, ERR_BUSY,
                             "container %.12s was started, stopped or resumed while volume %s was "
                             "copied; try again",
                             id, job->volume);
        }
    }
    json_decref(users);
    return rc;
}

void pause_end(struct volumes_job *job)
{
    json_decref(TAKE_PTR(job->users_at_pause));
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
