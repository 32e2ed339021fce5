/* For the next agent, each container that was frozen has a symbolic link to its cgroup in the run
 * folder. The link is named ID.frozen during a pause, and ID.thawed after it. */
#include "agentd/volumes/pause/pauses.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "agentd/volumes/pause/freezer.h"
#include "agentd/volumes/core/check_tally.h"
#include "common/assert.h"
#include "common/clock.h"
#include "common/folder.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/text.h"

#define FROZEN ".frozen"
#define THAWED ".thawed"

enum {
    EXEC_START_MS = 2000, /* for a caller to start the exec that it has created */
    ANNOUNCED_MS = 1000,  /* a job that waits to pause asks again within this time */
};

struct record {
    struct record *next;
    char id[CONTAINER_ID_CHARS + 1];
    char *cgroup; /* NULL if the container was never prepared */
    bool frozen, stopping, stuck;
    bool held; /* a readiness check is being repeated */
    uint64_t thawed_ms;
    uint64_t announced_until_ms; /* a pause is about to begin, so new execs wait */
    uint64_t execs_started_ms;   /* when the earlier ones will have started */
    struct check_tally tally;
};

struct pauses {
    pthread_mutex_t lock;
    char *dir;
    struct record *records;
    uint64_t execs_started_ms; /* for all containers, because most have no record */
};

/* ---- with the lock held ---- */

static struct record *find(const struct pauses *p, const char *id)
{
    struct record *r = p->records;

    while (r != NULL && strncmp(r->id, id, CONTAINER_ID_CHARS) != 0)
        r = r->next;
    return r;
}

static struct record *find_or_add(struct pauses *p, const char *id)
{
    struct record *r = find(p, id);

    if (r == NULL) {
        r = xcalloc(1, sizeof(*r));
        memcpy(r->id, id, strnlen(id, CONTAINER_ID_CHARS));
        LL_PREPEND(p->records, r);
    }
    return r;
}

static char *link_path(const struct pauses *p, const struct record *r, const char *suffix)
{
    return xasprintf("%s/%s%s", p->dir, r->id, suffix);
}

static void record_free(struct pauses *p, struct record *r)
{
    LL_DELETE(p->records, r);
    free(r->cgroup);
    free(r);
}

static void forget_ended(struct pauses *p)
{
    for (struct record *r = p->records, *next; r != NULL; r = next) {
        next = r->next;
        if (r->frozen || r->stopping || r->stuck ||
            (r->cgroup != NULL && access(r->cgroup, F_OK) == 0))
            continue;
        CLEANUP_FREE char *path = link_path(p, r, THAWED);

        (void)unlink(path);
        record_free(p, r);
    }
}

/* Holds new execs back. Returns whether the earlier ones have had their time to start. */
static bool announce(const struct pauses *p, struct record *r)
{
    uint64_t now_ms = clock_now_ms();

    if (now_ms >= r->announced_until_ms)
        r->execs_started_ms = p->execs_started_ms;
    r->announced_until_ms = MAX(now_ms, r->execs_started_ms) + ANNOUNCED_MS;
    return now_ms >= r->execs_started_ms;
}

static bool is_pausing(const struct record *r, uint64_t now_ms)
{
    return r->frozen || now_ms < r->announced_until_ms;
}

static int freeze(const struct pauses *p, struct record *r, struct err *e)
{
    if (r == NULL || r->cgroup == NULL || r->stopping)
        return err_set(e, ERR_BUSY, "it is being stopped; try again");
    if (!r->frozen) {
        CLEANUP_FREE char *path = link_path(p, r, FROZEN);

        (void)mkdir(p->dir, 0700); /* a failure shows in the next call */
        if (symlink(r->cgroup, path) < 0 && errno != EEXIST)
            return err_errno(e, errno, "cannot create %s", path);
        r->frozen = true;
        r->tally.resumed_ns = INT64_MAX;
    }
    return freezer_set(r->cgroup, true, e);
}

static void thaw(const struct pauses *p, struct record *r)
{
    struct err why = { 0 };

    if (!r->frozen)
        return;
    if (freezer_set(r->cgroup, false, &why) < 0) {
        if (!r->stuck)
            log_warn("volume.resume", "container=%.12s error=\"%s\"", r->id, why.message);
        r->stuck = true;
        return;
    }
    CLEANUP_FREE char *from = link_path(p, r, FROZEN);
    CLEANUP_FREE char *to = link_path(p, r, THAWED);

    (void)rename(from, to); /* thawing twice does no harm */
    r->frozen = r->stuck = false;
    r->announced_until_ms = 0;
    r->thawed_ms = clock_now_ms();
    r->tally.resumed_ns = clock_wall_ns();
}

/* ---- life ---- */

static void load_link(struct pauses *p, int dir_fd, const char *name)
{
    char cgroup[PATH_MAX] = "";

    if (strlen(name) <= CONTAINER_ID_CHARS ||
        readlinkat(dir_fd, name, cgroup, sizeof(cgroup) - 1) < 0)
        return;
    struct record *r = find_or_add(p, name);

    free(r->cgroup);
    r->cgroup = xstrdup(cgroup);
    r->frozen |= strcmp(name + CONTAINER_ID_CHARS, FROZEN) == 0;
    /* Any earlier check may have met a pause. */
    r->tally.resumed_ns = r->frozen ? INT64_MAX : clock_wall_ns();
}

struct pauses *pauses_new(const char *run_dir)
{
    struct pauses *p = xcalloc(1, sizeof(*p));

    ASSERT(pthread_mutex_init(&p->lock, NULL) == 0);
    p->dir = xasprintf("%s/pauses", run_dir);
    CLEANUP_DIR DIR *dir = opendir(p->dir);

    if (dir == NULL)
        return p;
    for (const struct dirent *d; (d = folder_next(dir)) != NULL;)
        load_link(p, dirfd(dir), d->d_name);
    (void)pauses_thaw_all(p);
    return p;
}

void pauses_free(struct pauses *p)
{
    if (p == NULL)
        return;
    while (p->records != NULL)
        record_free(p, p->records);
    (void)pthread_mutex_destroy(&p->lock);
    free(p->dir);
    free(p);
}

/* ---- for the job that copies a volume ---- */

bool pauses_prepare(struct pauses *p, const char *id, const char *cgroup,
                    const struct health_log *log, uint32_t limit_ms)
{
    (void)pthread_mutex_lock(&p->lock);
    struct record *r = find_or_add(p, id);
    int64_t now_ns = clock_wall_ns();

    free(r->cgroup);
    r->cgroup = xstrdup(cgroup);
    check_tally_update(&r->tally, log, now_ns);
    bool waits = r->stopping || r->held ||
                 check_tally_awaits_check(&r->tally, log, now_ns + limit_ms * TEXT_NS_PER_MS) ||
                 !announce(p, r);

    (void)pthread_mutex_unlock(&p->lock);
    return !waits;
}

int pauses_freeze(struct pauses *p, const char *id, struct err *e)
{
    (void)pthread_mutex_lock(&p->lock);
    int rc = freeze(p, find(p, id), e);

    (void)pthread_mutex_unlock(&p->lock);
    return rc < 0 ? err_wrap(e, rc, "cannot pause container %.12s", id) : 0;
}

bool pauses_thaw_all(struct pauses *p)
{
    bool all = true;

    (void)pthread_mutex_lock(&p->lock);
    for (struct record *r = p->records; r != NULL; r = r->next) {
        thaw(p, r);
        all = all && !r->frozen;
    }
    forget_ended(p);
    (void)pthread_mutex_unlock(&p->lock);
    return all;
}

void pauses_set_stuck(struct pauses *p, const char *id, bool stuck)
{
    (void)pthread_mutex_lock(&p->lock);
    find_or_add(p, id)->stuck = stuck;
    forget_ended(p);
    (void)pthread_mutex_unlock(&p->lock);
}

/* ---- for the tasks ---- */

void pauses_set_stopping(struct pauses *p, const char *id, bool stopping)
{
    (void)pthread_mutex_lock(&p->lock);
    struct record *r = find_or_add(p, id);

    r->stopping = stopping;
    if (stopping)
        thaw(p, r);
    else
        forget_ended(p);
    (void)pthread_mutex_unlock(&p->lock);
}

bool pauses_hold(struct pauses *p, const char *id, bool held)
{
    (void)pthread_mutex_lock(&p->lock);
    struct record *r = find(p, id);
    bool undisturbed = r == NULL || !is_pausing(r, clock_now_ms());

    if (r != NULL)
        r->held = held;
    (void)pthread_mutex_unlock(&p->lock);
    return undisturbed;
}

bool pauses_admit_exec(struct pauses *p, const char *id)
{
    (void)pthread_mutex_lock(&p->lock);
    const struct record *r = find(p, id);
    uint64_t now_ms = clock_now_ms();
    bool admitted = r == NULL || r->stuck || !is_pausing(r, now_ms);

    if (admitted)
        p->execs_started_ms = now_ms + EXEC_START_MS;
    (void)pthread_mutex_unlock(&p->lock);
    return admitted;
}

bool pauses_is_stuck(struct pauses *p, const char *id)
{
    (void)pthread_mutex_lock(&p->lock);
    const struct record *r = find(p, id);
    bool stuck = r != NULL && r->stuck;

    (void)pthread_mutex_unlock(&p->lock);
    return stuck;
}

bool pauses_since(struct pauses *p, const char *id, uint64_t since_ms)
{
    (void)pthread_mutex_lock(&p->lock);
    const struct record *r = find(p, id);
    bool paused = r != NULL && (r->frozen || r->thawed_ms >= since_ms);

    (void)pthread_mutex_unlock(&p->lock);
    return paused;
}

void pauses_excuse(struct pauses *p, struct container_facts *facts)
{
    (void)pthread_mutex_lock(&p->lock);
    struct record *r = find(p, facts->id);

    if (r != NULL) {
        check_tally_update(&r->tally, &facts->checks, clock_wall_ns());
        facts->excused =
            facts->health == HEALTH_UNHEALTHY && r->tally.failures < facts->checks.retries;
    }
    (void)pthread_mutex_unlock(&p->lock);
    if (!facts->excused)
        return;
    facts->health = HEALTH_STARTING;
    if (!facts->start_failed)
        facts->error[0] = '\0';
}
