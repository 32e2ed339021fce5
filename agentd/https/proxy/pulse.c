#include "agentd/https/proxy/pulse.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/https/core/config.h"
#include "common/backoff.h"
#include "common/buf.h"
#include "common/fd.h"
#include "common/log.h"

enum { FROZEN_TICKS = 4, PAUSE_TICKS_FIRST = 15, PAUSE_TICKS_MAX = 300 };
enum { BUSY_MS = 200, FIELDS_TO_TIMES = 12, ANSWER_BYTES = 4096 };

static void ask(int *fd, const struct haproxy *h, const char *socket_name, const char *question)
{
    if (*fd < 0 && (*fd = haproxy_connect(h, socket_name)) >= 0)
        (void)fd_send_all(*fd, question, strlen(question));
}

/* A worker without clients is not at its limit, so its answer on the admin socket does not count.
 */
static bool has_answer(int *fd)
{
    char text[ANSWER_BYTES] = "";
    ssize_t size = *fd >= 0 ? recv(*fd, text, sizeof(text) - 1, 0) : 0;

    if (*fd >= 0 && (size >= 0 || errno != EAGAIN))
        (void)close(TAKE_FD(*fd));
    return size > 0 && strstr(text, "\nCurrConns: 0\n") == NULL;
}

/* HAProxy's own watchdog ends a worker that is busy with an endless loop. */
static bool is_busy(struct pulse *p)
{
    const uint64_t before_ms = p->worker_ms;
    CLEANUP_FREE char *path = xasprintf("/proc/%d/stat", p->worker);
    CLEANUP_BUF struct buf text = BUF_INIT(ANSWER_BYTES);
    char *at = buf_read_file(&text, path, NULL) == 0 ? strrchr(buf_str(&text), ')') : NULL;

    for (int i = 0; at != NULL && i < FIELDS_TO_TIMES; i++)
        at = strchr(at + 1, ' ');
    if (at == NULL)
        return false;
    const uint64_t user = strtoull(at, &at, 10), kernel = strtoull(at, NULL, 10);

    p->worker_ms = (user + kernel) * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
    return p->worker_ms >= before_ms + BUSY_MS;
}

static bool is_haproxy(int pid)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%d/comm", pid);
    CLEANUP_BUF struct buf name = BUF_INIT(ANSWER_BYTES);

    return pid > 1 && buf_read_file(&name, path, NULL) == 0 &&
           strcmp(buf_str(&name), "haproxy\n") == 0;
}

static int parent_of(int pid)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%d/stat", pid);
    CLEANUP_BUF struct buf text = BUF_INIT(ANSWER_BYTES);
    const char *at = buf_read_file(&text, path, NULL) == 0 ? strrchr(buf_str(&text), ')') : NULL;

    return at != NULL ? (int)strtol(at + strcspn(at, "0123456789"), NULL, 10) : 0;
}

/* The socket names the process that began to listen: the master, which leads the workers' group, or
 * from HAProxy 3.1 on the worker, whose master may be frozen too. The socket outlasts that
 * worker at a reload, and another program may then get its pid. */
static void restart(struct pulse *p)
{
    struct ucred peer;
    socklen_t size = sizeof(peer);

    if (p->restarts > 0 &&
        p->ticks_since_restart < backoff_ms(p->restarts - 1, PAUSE_TICKS_FIRST, PAUSE_TICKS_MAX))
        return;
    if (getsockopt(p->request_fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) < 0 ||
        !is_haproxy(peer.pid))
        peer.pid = p->worker;
    if (!is_haproxy(peer.pid))
        return;
    const int master = parent_of(peer.pid);

    log_warn("proxy.restart", "pid=%d", peer.pid);
    if (kill(-peer.pid, SIGKILL) < 0)
        (void)kill(peer.pid, SIGKILL);
    if (is_haproxy(master))
        (void)kill(master, SIGKILL);
    p->restarts = p->ticks_since_restart > 2 * PAUSE_TICKS_MAX ? 1 : p->restarts + 1;
    p->ticks_since_restart = 0;
}

void pulse_tick(struct pulse *p, const struct haproxy *h, bool may_restart)
{
    const bool asked = p->request_fd >= 0, serves = has_answer(&p->request_fd);
    const bool at_limit = has_answer(&p->admin_fd), busy = is_busy(p);

    p->ticks_since_restart++;
    p->ignored_ticks = asked ? p->ignored_ticks + 1 : 0;
    p->full_ticks = serves ? 0 : p->full_ticks + at_limit;
    if (serves || at_limit || busy) {
        p->silent_ticks = p->ignored_ticks = 0;
        p->fault = p->full_ticks >= FROZEN_TICKS ? SYMPTOM(PROXY_FULL) : SYMPTOM(NONE);
    } else if ((asked || p->fault != SYMPTOM(UNKNOWN)) && ++p->silent_ticks >= FROZEN_TICKS) {
        p->fault = SYMPTOM(PROXY_SILENT);
    }
    /* This socket shares the ports' rules and limits. A firewall, which no restart would cure, does
     * not apply to it. */
    ask(&p->request_fd, h, PROXY_JAIL "/successor.sock",
        "PROXY UNKNOWN\r\nHEAD " PROXY_HEALTH_PATH " HTTP/1.0\r\n\r\n");
    if (asked && !serves)
        ask(&p->admin_fd, h, PROXY_ADMIN_SOCKET, "show info\n");
    if (may_restart && p->ignored_ticks >= FROZEN_TICKS)
        restart(p);
}

void pulse_reset(struct pulse *p)
{
    mem_cleanup_close(&p->request_fd);
    mem_cleanup_close(&p->admin_fd);
    *p = PULSE_INIT;
}
