/* Pauses a container through the engine, where the agent cannot freeze its cgroup. Version 0.3.0
 * paused all containers in this way. A container is recorded in a file before it is paused, so the
 * next agent resumes it after a crash. */
#include "agentd/volumes/copy/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agentd/engine/docker/container.h"
#include "agentd/volumes/pause/freezer.h"
#include "common/folder.h"
#include "common/log.h"

enum { EXEC_START_MS = 1000, REFREEZE_MS_MAX = 2000 };

int engine_pause(struct volumes_job *job, const char *id, struct err *e)
{
    CLEANUP_FREE char *record = xasprintf("%s/%s", job->v->paused_dir, id);
    int rc = folder_make(job->v->paused_dir, 0700, e);

    if (rc < 0)
        return rc;
    /* The record needs no fsync: no container outlives the kernel. */
    CLEANUP_CLOSE int fd = open(record, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0)
        return err_errno(e, errno, "cannot create %s", record);
    return engine_set_paused(job, id, true, e);
}

/* The engine cannot resume a container in which an exec was frozen while it started. Thawing the
 * cgroup lets that exec go on. But the engine then still lists the container as paused, and its
 * runtime resumes only a cgroup that is frozen. */
static bool break_deadlock(struct volumes_job *job, const char *id)
{
    CLEANUP_FREE char *cgroup = freezer_search(id);
    struct child watchdog = { 0 };
    struct err e = { 0 };

    if (cgroup == NULL || freezer_set(cgroup, false, &e) < 0 ||
        job_wait(job, -1, 0, EXEC_START_MS, &e) < 0)
        return false;
    json_t *answer = engine_inspect(job, id, &e);

    if (answer == NULL) /* the engine is away, or still hangs */
        return false;
    json_decref(answer);
    bool resumed = freezer_watchdog_start(&watchdog, cgroup, REFREEZE_MS_MAX, &e) == 0 &&
                   freezer_set(cgroup, true, &e) == 0 && engine_set_paused(job, id, false, &e) == 0;
    bool thawed = freezer_set(cgroup, false, &e) == 0;

    freezer_watchdog_stop(&watchdog);
    return resumed && thawed;
}

static bool resume(struct volumes_job *job, const char *id)
{
    struct err e = { 0 };
    bool resumed = engine_set_paused(job, id, false, &e) == 0 || break_deadlock(job, id);

    pauses_set_stuck(job->v->o.pauses, id, !resumed);
    if (!resumed)
        log_warn("volume.resume", "container=%.12s error=\"%s\"", id, e.message);
    return resumed;
}

bool engine_resume_all(struct volumes_job *job)
{
    CLEANUP_DIR DIR *dir = opendir(job->v->paused_dir);
    bool all = true;

    if (dir == NULL)
        return errno == ENOENT;
    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        if (container_id_valid(d->d_name) && !resume(job, d->d_name))
            all = false;
        else
            (void)unlinkat(dirfd(dir), d->d_name, 0); /* resuming twice does no harm */
    }
    return all;
}
