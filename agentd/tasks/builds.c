#include "agentd/tasks/builds.h"

#include <errno.h>
#include <fcntl.h>
#include <stdalign.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/json.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/linux/job.h"
#include "common/log.h"

enum { STEPS_MAX = 256, STEP_ID_CHARS_MIN = 25 };
enum { PAUSE_MS = 50, IDLE_MS = 10 * 1000, START_MS = 60 * 1000, SETTLE_MS = 2000 };

/* Before a step starts, its builder makes a folder here. The step's cgroup has the same name. */
enum builder { BUILDKIT, LEGACY, BUILDERS };
static const char *const folders[BUILDERS] = { "buildkit/executor", "containers" };

struct builds {
    struct job *job; /* whose thread owns the members after `root` */
    char *root;
    int fd, watches[BUILDERS];
    bool warned;
    struct step {
        char id[CONTAINER_ID_CHARS + 1];
        enum builder builder;
        uint64_t until_ms;
    } steps[STEPS_MAX];
};

static void warn_once(struct builds *b, const char *path)
{
    if (!b->warned)
        log_warn("build.score", "path=%s error=\"%s\"", path, strerror(errno));
    b->warned = true;
}

/* Repeats the watches, because they end when somebody deletes the engine's data. */
static void note_steps(struct builds *b)
{
    alignas(struct inotify_event) char data[4096];
    ssize_t size = read(b->fd, data, sizeof(data));

    for (const char *at = data; at < data + MAX(size, 0);) {
        const struct inotify_event *ev = (const void *)at;
        struct step *s = b->steps;

        at += sizeof(*ev) + ev->len;
        if ((ev->mask & IN_ISDIR) == 0 || ev->len == 0 || strlen(ev->name) < STEP_ID_CHARS_MIN)
            continue;
        for (size_t i = 1; i < STEPS_MAX; i++) /* takes a free place, or else the oldest */
            s = b->steps[i].until_ms < s->until_ms ? &b->steps[i] : s;
        *s = (struct step){ .builder = ev->wd == b->watches[LEGACY] ? LEGACY : BUILDKIT,
                            .until_ms = clock_now_ms() + START_MS };
        (void)snprintf(s->id, sizeof(s->id), "%s", ev->name);
    }
    for (int i = BUILDERS; i-- > 0;) {
        CLEANUP_FREE char *path = xasprintf("%s/%s", b->root, folders[i]);

        b->watches[i] = inotify_add_watch(b->fd, path, IN_CREATE);
        if (b->watches[i] < 0 && (errno != ENOENT || b->watches[LEGACY] >= 0))
            warn_once(b, path);
    }
}

static json_t *read_json(const char *folder, const char *name)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", folder, name);
    CLEANUP_BUF struct buf text = BUF_INIT(CONTAINER_INSPECT_BYTES_MAX);

    return buf_read_file(&text, path, NULL) == 0
               ? docker_json_parse(buf_str(&text), text.size, NULL)
               : NULL;
}

bool builds_is_legacy_step(const json_t *config, const json_t *host)
{
    return strncmp(docker_json_str(config, "Image"), "sha256:", 7) == 0 &&
           strcmp(docker_json_str(docker_json_get(host, "LogConfig"), "Type"), "none") == 0 &&
           docker_json_int(host, "OomScoreAdj") == 0 &&
           json_array_size(docker_json_get(host, "Mounts")) == 0 &&
           json_array_size(docker_json_get(host, "Binds")) == 0 &&
           json_array_size(docker_json_get(host, "VolumesFrom")) == 0;
}

/* Drops a step that has ended, or that turns out to be another container. hostconfig.json can be
 * incomplete until config.v2.json exists. */
static bool is_step(const struct builds *b, struct step *s)
{
    CLEANUP_FREE char *folder = xasprintf("%s/%s/%s", b->root, folders[s->builder], s->id);
    json_auto_t *all = s->builder == LEGACY ? read_json(folder, "config.v2.json") : NULL;
    json_auto_t *host = all != NULL ? read_json(folder, "hostconfig.json") : NULL;
    bool legacy = builds_is_legacy_step(docker_json_get(all, "Config"), host);

    if (!folder_exists(folder) || (host != NULL && !legacy))
        s->until_ms = 0;
    return s->builder == BUILDKIT || legacy;
}

/* Children inherit the score. A step is watched a little longer all the same, because the runtime
 * may reset it, and a fork may be under way. The open folder guards against a reuse of the pid. */
static void raise_process(struct builds *b, int proc, const char *pid, struct step *const *steps)
{
    CLEANUP_CLOSE int folder = openat(proc, pid, O_PATH | O_CLOEXEC);
    CLEANUP_CLOSE int list = folder >= 0 ? openat(folder, "cgroup", O_RDONLY | O_CLOEXEC) : -1;
    char text[4096] = "";
    ssize_t size = list >= 0 ? fd_read(list, text, sizeof(text) - 1) : 0;

    while (*steps != NULL && strstr(text, (*steps)->id) == NULL)
        steps++;
    if (size <= 0 || *steps == NULL)
        return;
    CLEANUP_CLOSE int score = openat(folder, "oom_score_adj", O_WRONLY | O_CLOEXEC);
    uint64_t settled_ms = clock_now_ms() + SETTLE_MS;

    if ((score < 0 || !fd_write_all(score, "1000", 4)) && errno != ENOENT && errno != ESRCH)
        warn_once(b, "/proc/PID/oom_score_adj");
    (*steps)->until_ms = MIN((*steps)->until_ms, settled_ms);
}

/* Returns whether another round is needed. */
static bool raise_steps(struct builds *b)
{
    struct step *steps[STEPS_MAX + 1] = {};
    size_t count = 0, waiting = 0;

    for (struct step *s = b->steps; s < b->steps + STEPS_MAX; s++) {
        if (clock_now_ms() < s->until_ms && is_step(b, s))
            steps[count++] = s;
        waiting += clock_now_ms() < s->until_ms;
    }
    CLEANUP_DIR DIR *proc = count > 0 ? opendir("/proc") : NULL;

    for (const struct dirent *d; proc != NULL && (d = folder_next(proc)) != NULL;) {
        if (d->d_name[0] >= '1' && d->d_name[0] <= '9')
            raise_process(b, dirfd(proc), d->d_name, steps);
    }
    return waiting > 0;
}

static void run(void *ctx, struct job *job)
{
    struct builds *b = ctx;
    struct pollfd p[] = { { job_cancel_fd(job), POLLIN, 0 }, { b->fd, POLLIN, 0 } };

    do {
        note_steps(b);
        if (!raise_steps(b))
            (void)poll(p, ARRAY_LEN(p), IDLE_MS);
    } while (!job_is_canceled(p[0].fd, PAUSE_MS));
}

static void drop(void *ctx)
{
    struct builds *b = ctx;

    mem_cleanup_close(&b->fd);
    free(b->root);
    free(b);
}

void builds_watch(struct builds **b, struct loop *loop, const char *engine_root)
{
    if (*b != NULL && strcmp((*b)->root, engine_root) == 0)
        return;
    struct builds *next = xcalloc(1, sizeof(*next));

    builds_free(TAKE_PTR(*b));
    next->root = xstrdup(engine_root);
    next->fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    /* Only job_abandon() ends the work, so its done function is never called. */
    next->job = next->fd >= 0 ? job_launch(loop, run, drop, next, NULL) : NULL;
    if (next->job == NULL) {
        warn_once(next, engine_root);
        drop(TAKE_PTR(next));
    }
    *b = next;
}

void builds_free(struct builds *b)
{
    if (b != NULL)
        job_abandon(b->job, SETTLE_MS, drop); /* the engine's disk may hang */
}
