/* Follows the start of a container in attachable networks, and reports whether its program runs. */
#include "agentd/networks/attached/internal.h"

#include <errno.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/json.h"
#include "agentd/tasks/files/files.h"
#include "agentd/tasks/core/gate.h"
#include "agentd/session/core/plain.h"

enum { START_MS_MAX = 20 * 1000 }; /* Docker's wait for a network; a later start is possible */

struct attached_start {
    struct attached *a;
    const struct attached_start_ops *ops;
    void *ctx;
    struct engine_call *call;
    char container_id[CONTAINER_ID_CHARS + 1];
    uint64_t until_ms;
    int result_fd; /* the gate's result pipe; -1: none */
    char text[GATE_TEXT_BYTES_MAX + 1];
    size_t size;
    struct loop_timer timer;
};

void attached_start_free(struct attached_start *s)
{
    if (s == NULL)
        return;
    engine_call_cancel(s->call);
    loop_timer_cancel(s->a->ag->loop, &s->timer);
    if (s->result_fd >= 0) {
        loop_unwatch_fd(s->a->ag->loop, s->result_fd);
        (void)close(s->result_fd);
    }
    free(s);
}

static void ready_fired(void *ctx, uint64_t now_ms)
{
    struct attached_start *s = ctx;

    (void)now_ms;
    s->ops->on_ready(s->ctx);
}

static void waited(void *ctx, uint64_t now_ms)
{
    struct attached_start *s = ctx;

    (void)now_ms;
    s->ops->on_end(s->ctx, NULL);
}

/* Waits until an adopted container has its networks. */
static void poll_adopted(void *ctx, uint64_t now_ms)
{
    struct attached_start *s = ctx;
    struct err why = { 0 };

    if (!attached_settled(s->a, s->container_id, &why) && now_ms < s->until_ms) {
        loop_timer_set(s->a->ag->loop, &s->timer, now_ms + ATTACHED_POLL_MS, poll_adopted, s);
        return;
    }
    if (why.code != 0)
        (void)err_wrap(&why, -why.code, "the container runs without its cluster networks");
    s->ops->on_end(s->ctx, why.code != 0 ? &why : NULL);
}

/* Reads the gate's result pipe. Text is an error message; EOF without text means that the
 * container's own program runs. */
static void result_ready(void *ctx, int fd, uint32_t events)
{
    struct attached_start *s = ctx;
    struct err why = { 0 };
    ssize_t n = read(fd, s->text + s->size, sizeof(s->text) - 1 - s->size);

    (void)events;
    if (n > 0)
        s->size += (size_t)n;
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (n > 0 && s->size < sizeof(s->text) - 1)
        return;
    if (s->size > 0)
        (void)err_set(&why, ERR_INVALID, "%s", s->text);
    s->ops->on_end(s->ctx, s->size > 0 ? &why : NULL);
}

/* Opens the gate's result pipe before the engine starts the container, so that no result is
 * missed. */
static void inspected(void *ctx, const struct engine_response *r)
{
    struct attached_start *s = ctx;
    struct container_entry *found = NULL;
    json_t *container = docker_json_parse(r->body, r->size, NULL);

    s->call = NULL;
    plain_format(s->container_id, sizeof(s->container_id), "%s", docker_json_str(container, "Id"));
    json_decref(container);
    if (r->rc == 0 && r->status == 200 && container_parse_attached(r, &found)) {
        int rc = files_gate_result(s->a->dir, found->attached, &s->result_fd, NULL);

        (void)rc; /* without the pipe, the start does not wait for the program */
        container_entries_free(found, 1);
    }
    s->ops->on_ready(s->ctx); /* also after an error: the engine gives a better message */
}

void attached_start_wait(struct attached_start *s)
{
    struct attached_container *c = attached_find(s->a, s->container_id);

    if (c != NULL && c->adopted) {
        attached_inspect(c);
        s->until_ms = loop_now_ms(s->a->ag->loop) + START_MS_MAX;
        loop_timer_set(s->a->ag->loop, &s->timer, 0, poll_adopted, s);
        return;
    }
    bool watched = s->result_fd >= 0 &&
                   loop_watch_fd(s->a->ag->loop, s->result_fd, EPOLLIN, result_ready, s) == 0;

    loop_timer_set(s->a->ag->loop, &s->timer,
                   watched ? loop_now_ms(s->a->ag->loop) + START_MS_MAX : 0, waited, s);
}

struct attached_start *attached_start_new(struct attached *a, const char *ref,
                                          const struct attached_start_ops *ops, void *ctx)
{
    struct attached_start *s = xcalloc(1, sizeof(*s));

    s->a = a;
    s->ops = ops;
    s->ctx = ctx;
    s->result_fd = -1;
    s->call = container_inspect(a->ag->engine, ref, (struct docker_reply){ inspected, s }, NULL);
    if (s->call == NULL)
        loop_timer_set(a->ag->loop, &s->timer, 0, ready_fired, s);
    return s;
}
