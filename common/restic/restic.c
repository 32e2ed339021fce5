#include "common/restic/restic.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/fd.h"
#include "common/message.h"
#include "common/restic/failure.h"
#include "common/restic/launch.h"
#include "common/thread.h"

enum {
    PIECE_BYTES = 16 << 10,
    PIECES_PER_POLL = 64, /* more than a pipe holds */
    TAIL_BYTES = 64 << 10,
    PROGRESS_BYTES = 64 << 10, /* more than a waiting restic reads and writes */
    INSPECT_MS = 1000,
    GRACE_MS = 2000,
    RETRIES_MAX = 3,
};

struct restic {
    struct child child;
    Skep__BackupAccess *access;
    struct buf output, messages;
    bool needs_whole_output, ended;
    uint32_t stall_ms;
    uint64_t moved_bytes, moved_ms, inspected_ms;
    uint64_t stopped_ms; /* 0 = it was not asked to end */
    struct err error;
};

struct restic *restic_start(const struct restic_command *c)
{
    struct restic *r = xcalloc(1, sizeof(*r));

    r->needs_whole_output = c->output_max != 0;
    buf_init(&r->output, r->needs_whole_output ? c->output_max : TAIL_BYTES);
    buf_init(&r->messages, TAIL_BYTES);
    r->stall_ms = c->stall_ms != 0 ? c->stall_ms : RESTIC_STALL_MS;
    r->moved_ms = clock_now_ms();
    r->ended = restic_launch(c, &r->child, &r->error) < 0;
    if (!r->ended)
        r->access = (Skep__BackupAccess *)message_clone(&c->access->base);
    return r;
}

/* The signal spares ssh, which restic needs to remove its lock. */
static void stop(struct restic *r, const struct err *why)
{
    if (r->ended || r->stopped_ms != 0)
        return;
    r->error = *why;
    r->stopped_ms = clock_now_ms();
    (void)kill(r->child.pid, SIGINT);
}

void restic_cancel(struct restic *r)
{
    stop(r, &(struct err){ .code = ERR_CANCELED, .message = "restic was cancelled" });
}

static void read_piece(struct restic *r, int stream)
{
    struct buf *to = stream == STDOUT_FILENO ? &r->output : &r->messages;
    char piece[PIECE_BYTES];
    ssize_t size = fd_read(r->child.pipes[stream], piece, sizeof(piece));
    struct err e = { 0 };

    if (size <= 0) {
        (void)close(TAKE_FD(r->child.pipes[stream]));
        return;
    }
    while (buf_append(to, piece, (size_t)size) < 0) {
        if (stream == STDOUT_FILENO && r->needs_whole_output) {
            (void)err_set(&e, ERR_TOO_BIG, "restic has printed more than %zu bytes", to->size_max);
            stop(r, &e);
            return;
        }
        /* Whole lines go, because a part of a secret would not be recognised. */
        const uint8_t *end = memchr(to->data + PIECE_BYTES, '\n', to->size - PIECE_BYTES);

        buf_consume(to, end != NULL ? (size_t)(end - to->data) : to->size);
    }
}

static void read_streams(struct restic *r, uint32_t wait_ms)
{
    for (int i = 0; i < PIECES_PER_POLL; i++) {
        struct pollfd fds[] = { { .fd = r->child.pipes[STDOUT_FILENO], .events = POLLIN },
                                { .fd = r->child.pipes[STDERR_FILENO], .events = POLLIN } };

        if (poll(fds, ARRAY_LEN(fds), i == 0 ? (int)MIN(wait_ms, RESTIC_POLL_MS) : 0) <= 0)
            return;
        if (fds[0].revents != 0)
            read_piece(r, STDOUT_FILENO);
        if (fds[1].revents != 0)
            read_piece(r, STDERR_FILENO);
    }
}

/* Most commands report no progress, so this asks the kernel. If that keeps no count, only restic's
 * own limits apply. */
static bool has_moved_data(struct restic *r)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%d/io", (int)r->child.pid);
    CLEANUP_BUF struct buf counts = BUF_INIT(PIECE_BYTES);
    uint64_t bytes = 0;

    if (buf_read_file(&counts, path, NULL) < 0)
        return true;
    for (const char *at = buf_str(&counts); (at = strstr(at, "char: ")) != NULL; at++)
        bytes += strtoull(at + strlen("char: "), NULL, 10);
    if (bytes < r->moved_bytes + PROGRESS_BYTES)
        return false;
    r->moved_bytes = bytes;
    return true;
}

/* restic 0.18 repeats a request for 15 minutes, even if only an operator can help. */
static void inspect(struct restic *r, uint64_t now_ms)
{
    const char *messages = buf_str(&r->messages);
    unsigned retries = 0;
    struct err e = { 0 };

    r->inspected_ms = now_ms;
    if (has_moved_data(r))
        r->moved_ms = now_ms;
    bool stalled = now_ms - r->moved_ms > r->stall_ms;

    for (const char *at = messages; (at = strstr(at, RESTIC_RETRY_TEXT)) != NULL; at++)
        retries++;
    if (!stalled && retries < RETRIES_MAX)
        return;
    int rc = restic_explain(messages, r->access, &e);

    if (rc == -ERR_IO && retries == 0)
        (void)err_set(&e, ERR_TIMEOUT,
                      "restic has moved no data for %u s; check that the repository can be reached",
                      r->stall_ms / 1000);
    if (stalled || rc == -ERR_NO_SPACE || rc == -ERR_PERMISSION || rc == -ERR_NOT_FOUND)
        stop(r, &e);
}

static void finish(struct restic *r)
{
    spawn_kill(&r->child, SIGKILL); /* for ssh */
    read_streams(r, 0);
    int status = spawn_wait(&r->child);
    const char *messages = buf_str(&r->messages);

    r->ended = true;
    if (r->stopped_ms != 0)
        return;
    /* restic exits with 0 if it cannot list the snapshots, as if there were none. */
    if (status == 0 && strstr(messages, "could not load snapshots") == NULL)
        return;
    if (status > 128)
        (void)err_set(&r->error, ERR_CANCELED,
                      "restic was ended by signal %d; the host may lack memory", status - 128);
    else
        (void)restic_explain(messages, r->access, &r->error);
}

bool restic_poll(struct restic *r, uint32_t wait_ms)
{
    if (r->ended)
        return true;
    read_streams(r, wait_ms);
    uint64_t now_ms = clock_now_ms();

    if (spawn_has_ended(&r->child, false)) {
        finish(r);
    } else if (r->stopped_ms == 0) {
        if (now_ms >= r->inspected_ms + INSPECT_MS)
            inspect(r, now_ms);
    } else if (now_ms >= r->stopped_ms + GRACE_MS) {
        spawn_kill(&r->child, SIGKILL);
        /* An unresponsive file system can hold even a killed process. */
        r->ended = now_ms >= r->stopped_ms + GRACE_MS + GRACE_MS;
    }
    return r->ended;
}

void restic_wait(struct restic *r, int cancel_fd)
{
    CLEANUP_CLOSE int end_fd = r->ended ? -1 : spawn_end_fd(&r->child);

    while (!restic_poll(r, 0)) {
        bool stops = r->stopped_ms != 0;
        uint64_t now_ms = clock_now_ms();
        uint64_t due_ms = stops ? r->stopped_ms + GRACE_MS : r->inspected_ms + INSPECT_MS;
        uint64_t wait_ms = end_fd >= 0 && due_ms > now_ms ? due_ms - now_ms : RESTIC_POLL_MS;
        struct pollfd fds[] = { { stops ? -1 : cancel_fd, POLLIN, 0 },
                                { r->child.pipes[STDOUT_FILENO], POLLIN, 0 },
                                { r->child.pipes[STDERR_FILENO], POLLIN, 0 },
                                { end_fd, POLLIN, 0 } };

        if (poll(fds, ARRAY_LEN(fds), (int)wait_ms) > 0 && fds[0].revents != 0)
            restic_cancel(r);
    }
}

static void *reap(void *ctx)
{
    struct restic *r = ctx;

    restic_wait(r, -1);
    (void)spawn_wait(&r->child);
    message_free((ProtobufCMessage *)r->access);
    buf_deinit(&r->output);
    buf_deinit(&r->messages);
    free(r);
    return NULL;
}

void restic_free(struct restic *r)
{
    if (r == NULL)
        return;
    restic_cancel(r);
    if (r->child.pid == 0 || thread_start(reap, r, NULL, NULL) < 0)
        (void)reap(r);
}

int restic_result(const struct restic *r, struct err *e)
{
    if (r->error.code != 0 && e != NULL)
        *e = r->error;
    return -r->error.code;
}

const struct buf *restic_output(const struct restic *r)
{
    return &r->output;
}

bool restic_may_pass(int rc)
{
    return rc == -ERR_BUSY || rc == -ERR_UNAVAILABLE || rc == -ERR_TIMEOUT || rc == -ERR_CANCELED ||
           rc == -ERR_IO;
}
