#include "agentd/volumes/pause/freezer.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/folder.h"
#include "common/mem.h"

enum { FILE_BYTES_MAX = 64 << 10 };

static const struct version {
    const char *mount;
    const char *key; /* precedes the path in /proc/PID/cgroup */
    const char *control_file, *freeze, *thaw;
    const char *request_file;
    const char *state_file, *complete;
} v1 = { .mount = "/sys/fs/cgroup/freezer",
         .key = ":freezer:",
         .control_file = "freezer.state",
         .freeze = "FROZEN",
         .thaw = "THAWED",
         .request_file = "freezer.self_freezing",
         .state_file = "freezer.state",
         .complete = "FROZEN" },
  v2 = { .mount = "/sys/fs/cgroup",
         .key = "0::",
         .control_file = "cgroup.freeze",
         .freeze = "1",
         .thaw = "0",
         .request_file = "cgroup.freeze",
         .state_file = "cgroup.events",
         .complete = "frozen 1" };

static const struct version *host_version(void)
{
    return access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0 ? &v2 : &v1;
}

static char *control_path(const char *cgroup)
{
    return xasprintf("%s/%s", cgroup, host_version()->control_file);
}

char *freezer_find(const char *container_id, int pid)
{
    const struct version *v = host_version();
    CLEANUP_FREE char *list_path = xasprintf("/proc/%d/cgroup", pid);
    CLEANUP_BUF struct buf list = BUF_INIT(FILE_BYTES_MAX);

    if (buf_read_file(&list, list_path, NULL) < 0)
        return NULL;
    const char *line = strstr(buf_str(&list), v->key);
    if (line == NULL)
        return NULL;
    const char *path = line + strlen(v->key);
    const char *id = memmem(path, strcspn(path, "\n"), container_id, strlen(container_id));
    if (id == NULL)
        return NULL;
    /* The process may be in a group that the container has made below its own. */
    const char *end = id + strcspn(id, "/\n");
    CLEANUP_FREE char *cgroup = xasprintf("%s%.*s", v->mount, (int)(end - path), path);
    CLEANUP_FREE char *control = control_path(cgroup);

    return access(control, W_OK) == 0 ? TAKE_PTR(cgroup) : NULL;
}

char *freezer_search(const char *container_id)
{
    CLEANUP_DIR DIR *dir = opendir("/proc");
    char *cgroup = NULL;

    for (const struct dirent *d; cgroup == NULL && (d = folder_next(dir)) != NULL;)
        cgroup = freezer_find(container_id, (int)strtol(d->d_name, NULL, 10));
    return cgroup;
}

int freezer_set(const char *cgroup, bool frozen, struct err *e)
{
    const char *word = frozen ? host_version()->freeze : host_version()->thaw;
    CLEANUP_FREE char *path = control_path(cgroup);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);

    if (fd >= 0 && write(fd, word, strlen(word)) > 0)
        return 0;
    if (errno == ENOENT || errno == ENODEV)
        return frozen ? err_set(e, ERR_BUSY, "it has just ended; try again") : 0;
    return err_errno(e, errno, "cannot write %s to %s", word, path);
}

static bool file_has(const char *cgroup, const char *name, const char *text)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", cgroup, name);
    CLEANUP_BUF struct buf content = BUF_INIT(FILE_BYTES_MAX);

    return buf_read_file(&content, path, NULL) == 0 && strstr(buf_str(&content), text) != NULL;
}

/* Reads the number that follows the key's first occurrence. */
static bool read_number(const char *folder, const char *name, const char *key, uint64_t *ret)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", folder, name);
    CLEANUP_BUF struct buf text = BUF_INIT(FILE_BYTES_MAX);
    const char *line = buf_read_file(&text, path, NULL) == 0 ? strstr(buf_str(&text), key) : NULL;

    if (line != NULL)
        *ret = strtoull(line + strlen(key), NULL, 10);
    return line != NULL;
}

bool freezer_read_use(const char *cgroup, struct cgroup_use *use)
{
    const bool old = host_version() == &v1;
    const char *path = cgroup + strlen(old ? v1.mount : v2.mount);
    CLEANUP_FREE char *cpu = xasprintf("%s%s%s", v2.mount, old ? "/cpuacct" : "", path);
    CLEANUP_FREE char *memory = xasprintf("%s%s%s", v2.mount, old ? "/memory" : "", path);
    uint64_t time, all, cache;

    if (!read_number(cpu, old ? "cpuacct.usage" : "cpu.stat", old ? "" : "usage_usec ", &time))
        return false;
    use->cpu_us = old ? time / 1000 : time;
    (void)read_number(memory, old ? "memory.oom_control" : "memory.events", "\noom_kill ",
                      &use->kills);
    if (read_number(memory, old ? "memory.usage_in_bytes" : "memory.current", "", &all) &&
        read_number(memory, "memory.stat", old ? "total_inactive_file " : "inactive_file ", &cache))
        use->memory_bytes = cache < all ? all - cache : all; /* as `docker stats` counts */
    return true;
}

uint64_t freezer_host_kills(void)
{
    uint64_t kills;

    return read_number("/proc", "vmstat", "\noom_kill ", &kills) ? kills : 0;
}

bool freezer_is_set(const char *cgroup)
{
    return file_has(cgroup, host_version()->request_file, "1");
}

bool freezer_is_complete(const char *cgroup)
{
    const struct version *v = host_version();

    return file_has(cgroup, v->state_file, v->complete);
}

struct watchdog {
    const char *path, *thaw;
    uint32_t limit_ms;
};

/* Runs in the child of a process with threads, so only async-signal-safe calls are allowed. It
 * keeps the agent's blocked signals, and its standard input ends with the agent. */
static void watchdog_main(const void *ctx)
{
    const struct watchdog *w = ctx;
    struct pollfd agent = { STDIN_FILENO, POLLIN, 0 };

    /* Signals for the agent, by its name or its process group, must not reach the watchdog. */
    (void)prctl(PR_SET_NAME, "skep-thaw");
    int fd = open(w->path, O_WRONLY | O_CLOEXEC);

    (void)poll(&agent, 1, (int)w->limit_ms);
    _exit(fd < 0 || write(fd, w->thaw, strlen(w->thaw)) < 0);
}

int freezer_watchdog_start(struct child *w, const char *cgroup, uint32_t limit_ms, struct err *e)
{
    CLEANUP_FREE char *path = control_path(cgroup);
    const struct watchdog watchdog = { path, host_version()->thaw, limit_ms };
    const char *const argv[] = { "skep-thaw", NULL };
    const struct spawn s = { .argv = argv,
                             .streams = { SPAWN_PIPE, SPAWN_NULL, SPAWN_NULL },
                             .own_group = true,
                             .prepare = watchdog_main,
                             .ctx = &watchdog };

    return spawn_start(&s, w, e);
}

void freezer_watchdog_stop(struct child *w)
{
    spawn_kill(w, SIGKILL);
    (void)spawn_wait(w);
}
