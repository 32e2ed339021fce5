/* Pauses the containers of a volume for the last pass of a copy, and checks that none of them has
 * run meanwhile. The engine is asked only before and after, so it cannot prolong the pause.
 * Containers that somebody else has paused are left alone. */
#include "agentd/volumes/copy/internal.h"

#include <inttypes.h>
#include <string.h>

#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/json.h"
#include "agentd/volumes/pause/freezer.h"
#include "common/clock.h"
#include "common/failpoint.h"
#include "common/log.h"

enum {
    TURN_POLL_MS = 20,
    POSTPONE_POLL_MS = 250,
    POSTPONE_MS_MAX = 5 * 60 * 1000, /* a transfer fails after ten idle minutes */
    FREEZE_POLL_MS = 2,
    FREEZE_POLLS_PER_ATTEMPT = 250,
    RESUME_RETRY_MS = 1000,
};

struct member { /* a running container of the volume */
    const char *id;
    char *cgroup; /* NULL: only the engine can pause it */
    struct child watchdog;
};

struct pause {
    json_t *users; /* what engine_users() returned before the pause */
    struct member *members;
    size_t count;
    bool should_wait;
    uint64_t began_ms, thawed_ms;
};

/* Two volumes may share a container, and one job must not resume it under the other. */
static int wait_for_turn(struct volumes_job *job, struct err *e)
{
    int rc = 0;

    while (rc == 0 && atomic_exchange(&job->v->pausing, true))
        rc = job_wait(job, -1, 0, TURN_POLL_MS, e);
    return rc;
}

static void end_turn(struct volumes_job *job)
{
    struct pause *p = TAKE_PTR(job->pause);

    if (p != NULL) {
        for (size_t i = 0; i < p->count; i++) {
            freezer_watchdog_stop(&p->members[i].watchdog);
            free(p->members[i].cgroup);
        }
        json_decref(p->users);
        free(p->members);
        free(p);
        FAILPOINT_LEAVE("volume.pause");
    }
    job->v->pausing = false;
}

/* ---- the beginning ---- */

/* Another runtime may run the container in a virtual machine outside its cgroup. */
static bool runs_in_its_cgroup(const json_t *container)
{
    const char *runtime = docker_json_str(docker_json_get(container, "HostConfig"), "Runtime");

    return strstr(runtime, "runc") != NULL || strstr(runtime, "crun") != NULL ||
           strstr(runtime, "nvidia") != NULL;
}

static int add_member(struct volumes_job *job, const char *id, struct err *e)
{
    struct pause *p = job->pause;
    json_t *container = engine_inspect(job, id, e);

    if (container == NULL)
        return -e->code;
    const struct health_log log = container_health_log(container);
    int pid = (int)docker_json_int(docker_json_get(container, "State"), "Pid");
    char *cgroup = runs_in_its_cgroup(container) ? freezer_find(id, pid) : NULL;

    json_decref(container);
    p->members[p->count++] = (struct member){ .id = id, .cgroup = cgroup };
    if (cgroup != NULL && !pauses_prepare(job->v->o.pauses, id, cgroup, &log, job->pause_ms))
        p->should_wait = true;
    return 0;
}

static int find_members(struct volumes_job *job, struct err *e)
{
    struct pause *p = job->pause = xcalloc(1, sizeof(*p));

    p->users = engine_users(job, e);
    p->members = xcalloc(json_array_size(p->users) + 1, sizeof(*p->members));
    int rc = p->users != NULL ? 0 : -e->code;

    for (size_t i = 0; rc == 0 && i < json_array_size(p->users); i++) {
        const json_t *user = json_array_get(p->users, i);

        if (strcmp(docker_json_str(user, "State"), "running") == 0)
            rc = add_member(job, docker_json_str(user, "Id"), e);
    }
    return rc;
}

/* Takes the turn at a moment that suits all containers. Other jobs may pause meanwhile. */
static int prepare(struct volumes_job *job, struct err *e)
{
    uint64_t latest_ms = clock_now_ms() + POSTPONE_MS_MAX;
    int rc = 0;

    while (rc == 0) {
        rc = wait_for_turn(job, e);
        if (rc < 0)
            return rc;
        if (FAILPOINT_ENTER("volume.pause")) {
            rc = find_members(job, e);
            if (rc == 0 && (!job->pause->should_wait || clock_now_ms() >= latest_ms))
                return 0;
        }
        end_turn(job);
        if (rc == 0)
            rc = job_wait(job, -1, 0, POSTPONE_POLL_MS, e);
    }
    return rc;
}

static int freeze(struct volumes_job *job, struct member *m, struct err *e)
{
    int rc = freezer_watchdog_start(&m->watchdog, m->cgroup, job->pause_ms, e);

    for (unsigned polls = 1; rc == 0; polls++) {
        rc = pauses_freeze(job->v->o.pauses, m->id, e);
        if (rc < 0 || freezer_is_complete(m->cgroup))
            return rc;
        /* A process may wait in the kernel for one that is frozen already. */
        if (polls % FREEZE_POLLS_PER_ATTEMPT == 0)
            rc = freezer_set(m->cgroup, false, e);
        if (rc == 0)
            rc = job_wait(job, -1, 0, FREEZE_POLL_MS, e);
    }
    return rc;
}

int pause_begin(struct volumes_job *job, struct err *e)
{
    int rc = prepare(job, e);

    if (rc < 0)
        return rc;
    struct pause *p = job->pause;

    p->began_ms = clock_now_ms();
    job->pause_end_ms = p->began_ms + job->pause_ms;
    for (size_t i = 0; rc == 0 && i < p->count; i++) {
        struct member *m = &p->members[i];

        rc = m->cgroup != NULL ? freeze(job, m, e) : engine_pause(job, m->id, e);
    }
    return rc < 0 ? pause_end(job, rc, e) : 0;
}

/* ---- the end ---- */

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

static int has_run(const struct volumes_job *job, const char *id, struct err *e)
{
    return err_set(e, ERR_BUSY,
                   "container %.12s was started, stopped or resumed while volume %s was copied; "
                   "try again",
                   id, job->volume);
}

static bool was_frozen(const struct pause *p, const char *id)
{
    for (size_t i = 0; i < p->count; i++) {
        if (strcmp(p->members[i].id, id) == 0)
            return p->members[i].cgroup != NULL;
    }
    return false;
}

/* Checks the containers that the job has not frozen itself. It is not enough that nothing runs now:
 * the engine resumes a container in order to stop it, and a database writes most while it shuts
 * down. */
static int check_others(struct volumes_job *job, struct err *e)
{
    const struct pause *p = job->pause;
    json_t *users = engine_users(job, e);
    const json_t *const lists[] = { p->users, users };
    int rc = users != NULL ? 0 : -e->code;

    for (size_t list = 0; list < ARRAY_LEN(lists); list++) {
        for (size_t i = 0; rc == 0 && i < json_array_size(lists[list]); i++) {
            const char *id = docker_json_str(json_array_get(lists[list], i), "Id");

            if (!was_frozen(p, id) && !stayed_still(phase_in(p->users, id), phase_in(users, id)))
                rc = has_run(job, id, e);
        }
    }
    json_decref(users);
    return rc;
}

int pause_check(struct volumes_job *job, struct err *e)
{
    struct pause *p = job->pause;
    bool all_thawed = true;
    int rc = job_check(job, e);

    for (size_t i = 0; rc == 0 && i < p->count; i++) {
        if (p->members[i].cgroup == NULL)
            all_thawed = false;
        else if (!freezer_is_set(p->members[i].cgroup))
            rc = has_run(job, p->members[i].id, e);
    }
    if (rc < 0)
        return rc;
    (void)pauses_thaw_all(job->v->o.pauses); /* pause_end() reports a failure */
    if (all_thawed) {
        p->thawed_ms = clock_now_ms();
        job->pause_end_ms = 0;
    }
    return check_others(job, e);
}

/* Resumes all containers, also those of earlier jobs. Returns whether none is left. */
static bool resume_all(struct volumes_job *job)
{
    bool thawed = pauses_thaw_all(job->v->o.pauses);

    if (engine_resume_all(job) && thawed)
        return true;
    job->v->left_paused = true;
    return false;
}

int pause_end(struct volumes_job *job, int rc, struct err *e)
{
    const struct pause *p = job->pause;

    job->pause_end_ms = 0;
    (void)resume_all(job);
    for (size_t i = 0; i < p->count; i++) {
        if (pauses_is_stuck(job->v->o.pauses, p->members[i].id))
            rc = err_set(e, ERR_IO,
                         "container %.12s could not be resumed after the copy of volume %s; see "
                         "volume.resume in the log of its node's agentd",
                         p->members[i].id, job->volume);
    }
    uint64_t took_ms = (p->thawed_ms != 0 ? p->thawed_ms : clock_now_ms()) - p->began_ms;

    if (p->count > 0)
        log_info("volume.pause", "volume=%s took_ms=%" PRIu64 " limit_ms=%" PRIu32 " copied=%d",
                 job->volume, took_ms, job->pause_ms, rc == 0);
    end_turn(job);
    return rc;
}

int pause_recover(struct volumes_job *job, struct err *e)
{
    int rc = wait_for_turn(job, e);

    if (rc < 0)
        return rc;
    bool resumed = resume_all(job);

    end_turn(job);
    return resumed ? 0 : job_wait(job, -1, 0, RESUME_RETRY_MS, e);
}
