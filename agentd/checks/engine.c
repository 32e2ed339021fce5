/* Asks dockerd and containerd for a sign of life, each over one lasting connection. A daemon that
 * starts accepts connections long before it answers, but has never answered on them. */
#include "agentd/checks/internal.h"

#include <errno.h>
#include <libgen.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/fd.h"

enum { HANG_TICKS = 4, START_TICKS = 5 * 60 * 1000 / CHECKS_TICK_MS, ANSWER_BYTES = 1024 };

static const char ping[] = "HEAD /_ping HTTP/1.1\r\nHost: docker\r\n\r\n";
/* The engine's calls that reach containerd also start programs, so it is asked directly. HTTP/2
 * acknowledges an empty SETTINGS frame, whereas gRPC hangs up on frequent PING frames. */
static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
static const char settings[9] = { [3] = 4 };

/* Returns whether the last question was answered. */
static bool hear(struct daemon_line *l)
{
    char answer[ANSWER_BYTES];
    ssize_t size = l->fd >= 0 ? recv(l->fd, answer, sizeof(answer), 0) : 0;

    l->silent_ticks = size < 0 && errno == EAGAIN ? l->silent_ticks + 1 : 0;
    if (l->silent_ticks > 0)
        return false;
    l->answered = size > 0;
    if (!l->answered && l->fd >= 0)
        (void)close(TAKE_FD(l->fd));
    return l->answered;
}

static bool dial(struct daemon_line *l, const char *path)
{
    return l->fd < 0 && (l->fd = fd_connect_unix(path, true)) >= 0;
}

static bool dial_containerd(struct daemon_line *l, const char *engine_socket)
{
    CLEANUP_FREE char *copy = xstrdup(engine_socket);
    const char *run = dirname(copy);
    CLEANUP_FREE char *own = xasprintf("%s/docker/containerd/containerd.sock", run);
    CLEANUP_FREE char *shared = xasprintf("%s/containerd/containerd.sock", run);

    return (dial(l, own) || dial(l, shared)) && fd_send_all(l->fd, preface, sizeof(preface) - 1);
}

static bool hangs(const struct daemon_line *l)
{
    return l->silent_ticks >= (l->answered ? HANG_TICKS : START_TICKS);
}

Skep__Symptom__Cause engine_check_tick(struct engine_check *c, const char *engine_socket)
{
    /* After a failure to send, the next tick finds the connection closed. */
    if (hear(&c->docker) || dial(&c->docker, engine_socket))
        (void)fd_send_all(c->docker.fd, ping, sizeof(ping) - 1);
    if (hear(&c->containerd) || dial_containerd(&c->containerd, engine_socket))
        (void)fd_send_all(c->containerd.fd, settings, sizeof(settings));
    if (hangs(&c->docker))
        return SYMPTOM(DOCKER_SILENT);
    if (!c->docker.answered)
        return SYMPTOM(UNKNOWN);
    return hangs(&c->containerd) ? SYMPTOM(CONTAINERD_SILENT) : SYMPTOM(NONE);
}
