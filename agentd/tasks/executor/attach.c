/* Connects a container to its networks while it waits at its entrypoint gate (tasks/core/gate.h),
 * then opens the gate: the real process runs, or the gate says why it cannot.
 *
 * Every step may be repeated, also by an agent that was restarted in between. A mark on disk, made
 * before the gate is told to go on, records the opening. Once the pipe has no reader any more, the
 * gate has received the word. */
#include "agentd/tasks/executor/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "agentd/tasks/files/files.h"
#include "agentd/tasks/core/gate.h"
#include "agentd/session/core/plain.h"
#include "common/backoff.h"
#include "common/log.h"

enum {
    WAIT_MS_FIRST = 1, /* between checks whether the program has reached the gate; doubles */
    WAIT_MS_MAX = 50,
    GATE_MS_MAX = 10 * 1000, /* to reach the gate, and then to become the real process */
};

struct attach {
    int gate_fd, result_fd;
    struct loop_timer timer;
    uint64_t give_up_ms;
    uint32_t retries;
    struct container_place place;
    char text[GATE_TEXT_BYTES_MAX + 1]; /* from the gate */
    size_t text_size;
};

static void try_gate(struct job *j);

void attach_free(struct job *j)
{
    struct attach *at = j->attach;

    if (at == NULL)
        return;
    j->attach = NULL;
    loop_timer_cancel(j->ex->o.loop, &at->timer);
    if (at->result_fd >= 0) {
        loop_unwatch_fd(j->ex->o.loop, at->result_fd);
        (void)close(at->result_fd);
    }
    if (at->gate_fd >= 0)
        (void)close(at->gate_fd);
    free(at->place.hosts_path);
    free(at);
}

/* ---- behind the gate ---- */

static void finish(struct job *j)
{
    char text[TASK_ERROR_BYTES_MAX];

    if (j->attach->text_size == 0) {
        job_end(j, TASK_RESULT_OK, "");
        return;
    }
    plain_format(text, sizeof(text), "starting container failed: %s", j->attach->text);
    attach_free(j);
    job_end_inspecting(j, TASK_RESULT_FATAL, text);
}

/* Reads the gate's result pipe until EOF, which comes when the gate's program has exec'ed the real
 * one or exited. */
static void result_ready(void *ctx, int fd, uint32_t events)
{
    struct job *j = ctx;
    struct attach *at = j->attach;
    ssize_t n;

    (void)events;
    do {
        char rest[64];
        size_t room = sizeof(at->text) - 1 - at->text_size;

        n = room > 0 ? read(fd, at->text + at->text_size, room) : read(fd, rest, sizeof(rest));
        if (n > 0 && room > 0)
            at->text_size += (size_t)n;
    } while (n > 0 || (n < 0 && errno == EINTR));
    if (n == 0)
        finish(j);
}

/* Ends the job when the gate was told to go on but is still there; its container may be frozen. The
 * task counts as running, and the engine will tell how it ends. */
static void told_long_ago(void *ctx, uint64_t now_ms)
{
    struct job *j = ctx;

    (void)now_ms;
    log_warn("task.gate", "task=%s error=\"no word from the gate\" next=go_on", j->entry->id);
    job_end(j, TASK_RESULT_OK, "");
}

static void give_word(struct job *j)
{
    static const char go = GATE_GO;
    struct attach *at = j->attach;
    struct err e = { 0 };

    if (files_gate_mark(j->ex->o.files_dir, j->entry->id, j->facts.pid, &e) < 0) {
        job_end(j, TASK_RESULT_RETRY, e.message);
        return;
    }
    if (loop_watch_fd(j->ex->o.loop, at->result_fd, EPOLLIN, result_ready, j) < 0 ||
        write(at->gate_fd, &go, 1) != 1) {
        job_end(j, TASK_RESULT_RETRY, "gate cannot be opened");
        return;
    }
    (void)close(at->gate_fd);
    at->gate_fd = -1;
    loop_timer_set(j->ex->o.loop, &at->timer, loop_now_ms(j->ex->o.loop) + GATE_MS_MAX,
                   told_long_ago, j);
    job_notify(j, TASK_EV_OPENED);
}

/* ---- its own name ---- */

static void add_hosts(struct job *j)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__NetworkAttachment **list;

    if (networks_overlays(j->entry->assignment, &a, &list) > 0)
        files_add_hosts(&j->attach->place, list[0], j->entry->id);
}

/* ---- up to the gate ---- */

static void try_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    try_gate(ctx);
}

static void nobody_there(struct job *j)
{
    struct attach *at = j->attach;
    uint64_t now_ms = loop_now_ms(j->ex->o.loop);

    if (files_gate_marked(j->ex->o.files_dir, j->entry->id, j->facts.pid)) {
        job_end(j, TASK_RESULT_OK, ""); /* opened by an earlier attempt */
        return;
    }
    if (now_ms >= at->give_up_ms) {
        job_end(j, TASK_RESULT_RETRY, "container does not reach its gate");
        return;
    }
    loop_timer_set(j->ex->o.loop, &at->timer,
                   now_ms + backoff_ms(at->retries++, WAIT_MS_FIRST, WAIT_MS_MAX), try_fired, j);
}

/* Connects the container and opens its gate, if the program waits there. A waiting program also
 * proves that the pid is still the container's. */
static void try_gate(struct job *j)
{
    struct attach *at = j->attach;
    char why[TASK_ERROR_BYTES_MAX];
    struct err e = { 0 };
    int rc = files_gate_open(j->ex->o.files_dir, j->entry->id, &at->gate_fd, &e);

    if (rc == -ERR_UNAVAILABLE) {
        nobody_there(j);
        return;
    }
    if (rc == 0 && job_mounts_refused(j, why)) {
        j->entry->mounts_refused = true;
        job_end(j, TASK_RESULT_FATAL, why);
        return;
    }
    if (rc == 0)
        rc = networks_attach(j->ex->o.networks, j->entry, j->facts.pid, &e);
    if (rc == -ERR_UNAVAILABLE) {
        j->for_networks = true;
        job_end(j, TASK_RESULT_RETRY, err_message(&e, rc));
    } else if (rc < 0) {
        job_end(j, TASK_RESULT_FATAL, err_message(&e, rc));
    } else {
        add_hosts(j);
        give_word(j);
    }
}

static void inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct attach *at = j->attach;
    struct err e = { 0 };
    bool foreign;
    int rc;

    if (!job_answered(j, r))
        return;
    rc = job_take_facts(j, r, job_ref(j), &foreign, &e);
    if (rc == 0 && j->facts.phase != CONTAINER_RUNNING) {
        job_end(j, TASK_RESULT_OK, ""); /* the machine sees what became of it */
        return;
    }
    if (rc == 0)
        rc = container_parse_place(r, &at->place, &e);
    if (rc < 0) {
        job_end(j, TASK_RESULT_RETRY, e.message);
        return;
    }
    if (files_gate_result(j->ex->o.files_dir, j->entry->id, &at->result_fd, &e) < 0) {
        job_end(j, TASK_RESULT_FATAL, e.message);
        return;
    }
    at->give_up_ms = loop_now_ms(j->ex->o.loop) + GATE_MS_MAX;
    at->retries = 0;
    try_gate(j);
}

void job_attach(struct job *j)
{
    struct err e = { 0 };

    j->attach = xcalloc(1, sizeof(*j->attach));
    j->attach->gate_fd = j->attach->result_fd = -1;
    job_sent(j, container_inspect(j->ex->o.engine, job_ref(j), job_reply(j, inspected), &e), &e);
}
