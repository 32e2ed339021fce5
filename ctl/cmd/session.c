#include "ctl/cmd/session.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/mem.h"
#include "ctl/client/client.h"
#include "ctl/client/engine.h"
#include "ctl/client/silence.h"

enum { PIECE_BYTES = 32 << 10, FRAME_HEADER_BYTES = 8 };

/* Set on SIGWINCH, in whichever thread receives the signal. */
static struct wakeup size_changed = { -1, -1 };

/* It stays open, because its signal handler may run at any time. */
static bool open_once(struct wakeup *w)
{
    wakeup_clear(w);
    return w->fd >= 0 || wakeup_open(w);
}

static void await(const struct wakeup *w)
{
    while (poll(&(struct pollfd){ .fd = w->fd, .events = POLLIN }, 1, -1) < 0)
        continue;
    wakeup_clear(w);
}

/* ---- the terminal ---- */

static void on_size_changed(int number)
{
    (void)number;
    wakeup_set(&size_changed); /* NOLINT(bugprone-signal-handler): it only writes */
}

void session_ask(struct session *s, const char *what)
{
    static pthread_mutex_t client = PTHREAD_MUTEX_INITIALIZER;
    CLEANUP_FREE char *path = xasprintf("%s/%s", s->path, what);
    struct engine_request r = { .node = s->node_id, .method = "POST", .path = path };

    (void)pthread_mutex_lock(&client);
    int rc = engine_json(s->c->client, &r, NULL, NULL);
    (void)pthread_mutex_unlock(&client);
    (void)rc; /* the process may have ended, or not started yet */
}

static void resize(struct session *s)
{
    struct winsize w = { 0 };
    char what[64];

    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) < 0 || w.ws_row == 0 || w.ws_col == 0)
        return;
    (void)snprintf(what, sizeof(what), "resize?h=%u&w=%u", w.ws_row, w.ws_col);
    session_ask(s, what);
}

static void *follow_size(void *ctx)
{
    struct session *s = ctx;

    while (!s->over) {
        resize(s);
        await(&size_changed);
    }
    return NULL;
}

static bool make_raw(struct termios *ret_before)
{
    struct termios raw;

    if (tcgetattr(STDIN_FILENO, ret_before) < 0)
        return false;
    raw = *ret_before;
    cfmakeraw(&raw);
    return tcsetattr(STDIN_FILENO, TCSANOW, &raw) == 0;
}

/* ---- streams ---- */

static void *send_input(void *ctx)
{
    struct session *s = ctx;
    struct pollfd fds[] = { { .fd = STDIN_FILENO, .events = POLLIN },
                            { .fd = s->stop_fd, .events = POLLIN } };
    char data[PIECE_BYTES];
    int rc = 0;

    while (rc == 0) {
        if (fd_poll_devices(fds, ARRAY_LEN(fds), -1) < 0 && errno != EINTR)
            break;
        if (fds[1].revents != 0)
            return NULL;
        if (fds[0].revents == 0)
            continue;
        ssize_t n = read(STDIN_FILENO, data, sizeof(data));
        if (n <= 0)
            break;
        rc = exchange_write(s->x, data, (size_t)n, NULL);
    }
    if (rc < 0 || exchange_end(s->x, NULL) < 0)
        return NULL; /* the output side reports the error */
    return NULL;
}

static int put(int fd, const char *data, size_t size, struct err *e)
{
    return fd_write_all(fd, data, size) ? 0 : err_errno(e, errno, "write the output");
}

/* Demultiplexes stdout and stderr, which share the stream when there is no terminal. A frame's
 * header has the stream type, three zero bytes and the size. */
struct frames {
    unsigned char header[FRAME_HEADER_BYTES];
    size_t header_size, left;
};

static int put_frames(struct frames *f, const char *data, size_t size, struct err *e)
{
    int rc = 0;

    while (rc == 0 && size > 0) {
        size_t n;

        if (f->left == 0) {
            n = MIN(size, FRAME_HEADER_BYTES - f->header_size);
            memcpy(f->header + f->header_size, data, n);
            f->header_size += n;
            if (f->header_size == FRAME_HEADER_BYTES) {
                const unsigned char *h = f->header;

                f->left = (size_t)h[4] << 24 | (size_t)h[5] << 16 | (size_t)h[6] << 8 | h[7];
                f->header_size = 0;
            }
        } else {
            n = MIN(size, f->left);
            rc = put(f->header[0] == 2 ? STDERR_FILENO : STDOUT_FILENO, data, n, e);
            f->left -= n;
        }
        data += n;
        size -= n;
    }
    return rc;
}

static int show_output(struct session *s, struct err *e)
{
    struct frames frames = { .left = 0 };
    char data[PIECE_BYTES];
    ssize_t n;

    while ((n = exchange_read(s->x, data, sizeof(data), e)) > 0) {
        int rc = s->tty ? put(STDOUT_FILENO, data, (size_t)n, e)
                        : put_frames(&frames, data, (size_t)n, e);

        if (rc < 0)
            return rc;
    }
    return (int)n;
}

int session_converse(struct session *s, struct err *e)
{
    pthread_t input, size;
    struct termios before;
    struct wakeup stop;

    if (!open_once(&size_changed) || !wakeup_open(&stop)) {
        s->over = 1;
        return err_errno(e, errno, "start the session");
    }
    FILE *terminal = atomic_exchange(&silence.terminal, NULL);
    bool raw = s->tty && s->interactive && make_raw(&before);

    (void)signal(SIGWINCH, on_size_changed);
    s->stop_fd = stop.fd;
    bool sends = s->interactive && pthread_create(&input, NULL, send_input, s) == 0;
    bool sizes = s->tty && pthread_create(&size, NULL, follow_size, s) == 0;
    int rc = show_output(s, e);

    s->over = 1;
    exchange_cancel(s->x);
    wakeup_set(&stop);
    wakeup_set(&size_changed);
    if (sends)
        (void)pthread_join(input, NULL);
    if (sizes)
        (void)pthread_join(size, NULL);
    wakeup_close(&stop);
    if (raw)
        (void)tcsetattr(STDIN_FILENO, TCSANOW, &before);
    silence.terminal = terminal;
    return rc;
}

/* ---- signals ---- */

/* Pass signals on to the container, from whichever thread receives them. */
static struct wakeup signalled = { -1, -1 };
static volatile sig_atomic_t signal_number;

static void on_signal(int number)
{
    signal_number = number;
    wakeup_set(&signalled); /* NOLINT(bugprone-signal-handler): it only writes */
}

static void *pass_signals(void *ctx)
{
    struct session *s = ctx;
    char what[32];

    for (await(&signalled); !s->over; await(&signalled)) {
        (void)snprintf(what, sizeof(what), "kill?signal=%d", (int)signal_number);
        session_ask(s, what);
    }
    return NULL;
}

int session_converse_with_signals(struct session *s, struct err *e)
{
    /* These have the same numbers on every system. */
    static const int numbers[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT };
    pthread_t thread;

    bool passes = open_once(&signalled) && pthread_create(&thread, NULL, pass_signals, s) == 0;
    for (size_t i = 0; passes && i < ARRAY_LEN(numbers); i++)
        (void)signal(numbers[i], on_signal);
    int rc = session_converse(s, e);

    wakeup_set(&signalled);
    if (passes)
        (void)pthread_join(thread, NULL);
    return rc;
}
