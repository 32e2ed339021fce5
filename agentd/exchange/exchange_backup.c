/* Serves `ctl backup export` and `import`: streams an archive between an exchange and skep-tar.
 *
 * A backup archives a consistent copy of the volume, so a slow client does not prolong the pause.
 * A restore fills an empty copy, which becomes the volume only when the archive has proved whole.
 * The answer's head is sent when the copy is ready. A restore's answer has the volume's size as
 * its body, in JSON. Any failure closes the exchange with its reason.
 *
 * With a path of the host, a restore reads that path in place of an archive, and a backup only says
 * whether it exists. A digest is read from the volume itself, without a copy or a pause.
 * With a snapshot, restic takes the place of skep-tar, for `ctl backup files` and `fetch`. */
#include "agentd/exchange/internal.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#include "agentd/session/core/plain.h"
#include "common/log.h"
#include "common/random.h"
#include "common/model/folder_volume.h"
#include "common/restic/restic.h"
#include "common/restic/snapshots.h"
#include "common/spawn.h"

enum { BACKUPS_MAX = 8, REPORT_BYTES_MAX = 128 << 10 };

struct exchange_backup {
    struct exchange_backup *prev, *next;
    struct exchange_call_options o; /* o.offer is NULL */
    struct exchange_end *end;       /* NULL: the call is over, and only skep-tar has yet to exit */
    bool restore, digest;
    char *volume;
    char *host_path;                                    /* "": there is none */
    char copy_id[sizeof(VOLUMES_TEMPORARY) + ID_CHARS]; /* "": there is no copy */
    struct id
        aside; /* restore: the copy that keeps the volume's present data; "": there must be none */
    struct id mirror; /* on which the copy lies */
    struct volumes_job *job;
    struct child tar;
    struct restic *restic; /* NULL: there is none, or it has succeeded */
    int data_fd;           /* its standard input or output; -1: closed */
    int report_fd;         /* its standard error, whose end means that it exits; -1: closed */
    struct buf report;     /* what it wrote there */
    struct buf input;      /* restore: bytes that it has yet to take */
    size_t sent;           /* of `input` */
    bool input_ended;
    bool complete;                 /* the whole answer is written to the exchange */
    struct loop_timer first_timer; /* for a call that needs no copy */
    struct err refusal;
};

/* ---- the end of a call ---- */

static void close_fd(struct exchange_backup *b, int *fd)
{
    if (*fd >= 0)
        loop_unwatch_fd(b->o.x->ag->loop, *fd);
    mem_cleanup_close(fd);
    *fd = -1;
}

/* Returns whether skep-tar succeeded. */
static bool reap(struct exchange_backup *b)
{
    int status = spawn_wait(&b->tar);

    close_fd(b, &b->report_fd);
    return status == 0;
}

static void destroy(struct exchange_backup *b)
{
    const struct volumes_request removal = { .action = VOLUMES_REMOVE_COPY,
                                             .copy_id = b->copy_id,
                                             .mirror_id = b->mirror.s };

    if (b->copy_id[0] != '\0')
        (void)volumes_start(b->o.x->ag->volumes, &removal);
    DL_DELETE(b->o.x->backups, b);
    buf_deinit(&b->report);
    buf_deinit(&b->input);
    free(b->volume);
    free(b->host_path);
    free(b);
}

/* Ends the call. A killed skep-tar may hang on a slow disk, so b waits for it in the background. */
static void end_call(struct exchange_backup *b, int rc, const char *why)
{
    if (rc < 0)
        log_warn("volume.archive", "volume=%.100s direction=%s error=\"%s\"", b->volume,
                 b->restore ? "restore" : "backup",
                 plain_quotable((char[PLAIN_QUOTABLE_MAX]){ 0 }, why));
    loop_timer_cancel(b->o.x->ag->loop, &b->first_timer);
    exchange_end_close(TAKE_PTR(b->end), rc, why);
    if (b->job != NULL)
        volumes_cancel(TAKE_PTR(b->job));
    restic_free(TAKE_PTR(b->restic));
    close_fd(b, &b->data_fd);
    if (b->tar.pid != 0)
        spawn_kill(&b->tar, SIGKILL);
    else
        destroy(b);
}

static void finish(struct exchange_backup *b, int rc, const struct err *why)
{
    struct exchange_call_options o = b->o;

    end_call(b, rc, rc < 0 ? err_message(why, rc) : "");
    o.done(o.ctx);
}

void exchange_backup_free(struct exchange_backup *b)
{
    if (b != NULL)
        end_call(b, -ERR_CANCELED, "the agent has ended the call");
}

void exchange_backups_reap(struct exchange *x)
{
    struct exchange_backup *b, *next;

    DL_FOREACH_SAFE(x->backups, b, next)
    {
        (void)reap(b);
        destroy(b);
    }
}

void exchange_let_go(struct agent *ag, const char *mirror_id)
{
    struct exchange_backup *b, *next;
    struct err e = { 0 };

    DL_FOREACH_SAFE(ag->exchange->backups, b, next)
    {
        if (b->end != NULL && strcmp(b->mirror.s, mirror_id) == 0)
            finish(b,
                   err_set(&e, ERR_UNAVAILABLE, "the volume's mirror has left its host; try again"),
                   &e);
    }
}

static void complete(struct exchange_backup *b)
{
    b->complete = true;
    exchange_end_finish(b->end); /* on_sent() ends the call */
}

/* ---- the archive's bytes ---- */

static void on_data(void *ctx, int fd, uint32_t events);

/* Unwatches a socket that is not wanted, because its hang-up would be reported again and again. */
static void watch_data(struct exchange_backup *b)
{
    if (b->data_fd < 0)
        return;
    bool wanted =
        b->restore ? b->sent < b->input.size : exchange_end_unsent(b->end) < EXCHANGE_END_BYTES;
    struct err e = { 0 };

    if (!wanted)
        loop_unwatch_fd(b->o.x->ag->loop, b->data_fd);
    else if (loop_watch_fd(b->o.x->ag->loop, b->data_fd, b->restore ? EPOLLOUT : EPOLLIN, on_data,
                           b) < 0)
        finish(b, err_set(&e, ERR_IO, "cannot wait for skep-tar"), &e);
}

static void send_input(struct exchange_backup *b)
{
    while (b->sent < b->input.size) {
        ssize_t n = send(b->data_fd, b->input.data + b->sent, b->input.size - b->sent,
                         MSG_NOSIGNAL | MSG_DONTWAIT);

        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        if (n < 0) {
            close_fd(b, &b->data_fd); /* skep-tar has failed, and its report says why */
            return;
        }
        b->sent += (size_t)n;
    }
    buf_clear(&b->input);
    b->sent = 0;
    if (b->input_ended)
        close_fd(b, &b->data_fd);
    else
        exchange_end_pause(b->end, false);
}

static void receive_output(struct exchange_backup *b)
{
    char data[EXCHANGE_ENGINE_READ];
    ssize_t n = recv(b->data_fd, data, sizeof(data), MSG_DONTWAIT);

    if (n > 0) {
        exchange_end_write(b->end, data, (size_t)n);
    } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
        close_fd(b, &b->data_fd);
        if (b->tar.pid == 0 && b->restic == NULL)
            complete(b);
    }
}

static void on_data(void *ctx, int fd, uint32_t events)
{
    struct exchange_backup *b = ctx;

    (void)fd, (void)events;
    if (b->restore)
        send_input(b);
    else
        receive_output(b);
    watch_data(b);
}

static void on_read(void *ctx, const Skep__ExchangeReadResponse *r)
{
    struct exchange_backup *b = ctx;
    struct err e = { 0 };

    if (!b->restore || (r->data.len == 0 && !r->end))
        return;
    if (buf_append(&b->input, r->data.data, r->data.len) < 0) {
        finish(b, err_set(&e, ERR_PROTO, "the manager sent too much at once"), &e);
        return;
    }
    b->input_ended = r->end;
    exchange_end_pause(b->end, true);
    if (b->data_fd >= 0)
        on_data(b, b->data_fd, 0);
}

static void on_sent(void *ctx)
{
    struct exchange_backup *b = ctx;

    if (b->complete && exchange_end_settled(b->end))
        finish(b, 0, NULL);
    else
        watch_data(b);
}

static void on_failed(void *ctx, int rc, const struct err *why)
{
    finish(ctx, rc, why);
}

static const struct exchange_end_ops end_ops = { .on_read = on_read,
                                                 .on_sent = on_sent,
                                                 .on_failed = on_failed };

/* ---- skep-tar and restic ---- */

static void on_activated(void *ctx, const struct volumes_result *r)
{
    struct exchange_backup *b = ctx;

    b->job = NULL;
    if (r->rc < 0) {
        finish(b, r->rc, &r->err);
        return;
    }
    exchange_end_write(b->end, b->report.data, b->report.size);
    complete(b);
}

static void on_exit_of_tar(struct exchange_backup *b)
{
    bool ok = reap(b);
    const char *report = buf_str(&b->report);
    struct err e = { 0 };

    if (b->end == NULL) {
        destroy(b);
    } else if (!ok) {
        report = report[0] != '\0' ? report : "skep-tar was killed";
        finish(b, err_set(&e, ERR_IO, "%.*s", (int)strcspn(report, "\n"), report), &e);
    } else if (b->restore) {
        const struct volumes_request q = { .action = VOLUMES_ACTIVATE,
                                           .volume = b->volume,
                                           .copy_id = b->copy_id,
                                           .mirror_id = b->mirror.s,
                                           .description = report,
                                           .other_id = b->aside.s[0] != '\0' ? b->aside.s : NULL,
                                           .done = on_activated,
                                           .ctx = b };

        b->job = volumes_start(b->o.x->ag->volumes, &q);
    } else if (b->data_fd < 0) {
        complete(b);
    }
}

static void on_report(void *ctx, int fd, uint32_t events)
{
    struct exchange_backup *b = ctx;
    char data[4096];
    ssize_t n = recv(fd, data, sizeof(data), MSG_DONTWAIT);

    (void)events;
    if (n > 0 && buf_append(&b->report, data, (size_t)n) < 0)
        spawn_kill(&b->tar, SIGKILL);
    else if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
        on_exit_of_tar(b);
}

static int open_channel(int *ret_ours, int *ret_theirs, struct err *e)
{
    int pair[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return err_errno(e, errno, "socketpair");
    *ret_ours = pair[0];
    *ret_theirs = pair[1];
    return 0;
}

static int spawn_tar(struct exchange_backup *b, const struct volumes_result *copy, struct err *e)
{
    CLEANUP_FREE char *program = spawn_find("skep-tar", e);
    CLEANUP_CLOSE int data = -1;
    CLEANUP_CLOSE int report = -1;
    const char *const pack[] = { program, "pack", copy->path, copy->description, NULL };
    const char *const unpack[] = { program, "unpack", copy->path, NULL };
    const char *const look[] = { program, "look", b->host_path, NULL };
    const char *const fill[] = { program, "copy", copy->path, b->host_path, NULL };
    const char *const digest[] = { program, "digest", copy->path, NULL };
    const char *const *const commands[2][2] = { { pack, unpack }, { look, fill } };
    const char *const *args = b->digest ? digest : commands[b->host_path[0] != '\0'][b->restore];

    if (program == NULL)
        return -e->code;
    if (open_channel(&b->data_fd, &data, e) < 0 || open_channel(&b->report_fd, &report, e) < 0 ||
        loop_watch_fd(b->o.x->ag->loop, b->report_fd, EPOLLIN, on_report, b) < 0)
        return -ERR_IO;
    struct spawn s = { .argv = args, .streams = { SPAWN_NULL, SPAWN_NULL, report } };

    s.streams[b->restore ? STDIN_FILENO : STDOUT_FILENO] = data;
    return spawn_start(&s, &b->tar, e);
}

static void on_copy(void *ctx, const struct volumes_result *r)
{
    struct exchange_backup *b = ctx;
    Skep__ExchangeAnswer head = SKEP__EXCHANGE_ANSWER__INIT;
    struct err e = r->err;
    int rc = r->rc < 0 ? r->rc : spawn_tar(b, r, &e);

    b->job = NULL;
    b->mirror = r->mirror;
    if (rc < 0) {
        close_fd(b, &b->report_fd);
        finish(b, rc, &e);
        return;
    }
    head.status = 200;
    exchange_end_answer(b->end, &head);
    watch_data(b);
}

static void on_restic(void *ctx, uint64_t now_ms)
{
    struct exchange_backup *b = ctx;
    struct err e = { 0 };

    if (!restic_poll(b->restic, 0)) {
        loop_timer_set(b->o.x->ag->loop, &b->first_timer, now_ms + RESTIC_POLL_MS, on_restic, b);
    } else if (restic_result(b->restic, &e) < 0) {
        finish(b, -(int)e.code, &e);
        return;
    } else {
        restic_free(TAKE_PTR(b->restic));
        if (b->data_fd < 0)
            complete(b);
    }
    watch_data(b);
}

/* Takes no lock, which would make a prune fail. */
static int start_restic(struct exchange_backup *b, const Skep__ExchangeSnapshot *part,
                        struct err *e)
{
    const Skep__BackupSnapshot *s = part->snapshot;
    Skep__ExchangeAnswer head = SKEP__EXCHANGE_ANSWER__INIT;
    CLEANUP_CLOSE int output = -1;

    if (part->access == NULL || s == NULL || s->item == NULL || !restic_is_id(s->id))
        return err_set(e, ERR_INVALID, "the request lacks a snapshot or the repository");
    if (open_channel(&b->data_fd, &output, e) < 0)
        return -ERR_IO;
    CLEANUP_FREE char *path =
        xasprintf("%s%s%s", s->item->path, part->path[0] != '\0' ? "/" : "", part->path);
    const char *depth = part->recursive ? "--recursive" : "--recursive=false";

    b->restic = restic_start(&(struct restic_command){
        .access = part->access,
        .output_fd = &output,
        .args = part->list ? RESTIC_ARGS("ls", "--no-lock", "--json", depth, "--", s->id, path)
                           : RESTIC_ARGS("dump", "--no-lock", "--", s->id, path) });
    loop_timer_set(b->o.x->ag->loop, &b->first_timer, 0, on_restic, b);
    head.status = 200;
    exchange_end_answer(b->end, &head);
    return 0;
}

/* ---- the start of a call ---- */

/* A backup reads files, as `docker cp` does. A restore creates a volume. Any path of the host can
 * be read only by those who may create any container. After a digest, ctl would stop
 * services for a restore. */
static int check_allowed(const struct exchange_backup *b, struct err *e)
{
    enum engine_calls needed =
        b->restore || b->digest || b->host_path[0] != '\0' ? ENGINE_CALLS_ALL : ENGINE_CALLS_EXEC;
    enum engine_calls allowed = b->o.x->ag->o.engine_calls;
    const struct exchange_backup *other;
    int count;

    if (allowed < needed)
        return err_set(e, ERR_PERMISSION,
                       "a volume's %s is not allowed on this host: its agentd.conf would need "
                       "\"engine-calls %s\", and has \"%s\"",
                       b->restore ? "restore" : "backup", engine_calls_names[needed],
                       engine_calls_names[allowed]);
    DL_COUNT(b->o.x->backups, other, count);
    if (count > BACKUPS_MAX || b->o.full)
        return err_set(e, ERR_BUSY,
                       "too many backups and restores are running on it (at most %d); try again "
                       "later",
                       BACKUPS_MAX);
    return 0;
}

static void on_refusal(void *ctx, uint64_t now_ms)
{
    struct exchange_backup *b = ctx;
    struct err why = b->refusal;

    (void)now_ms;
    finish(b, -why.code, &why);
}

static void on_look(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    on_copy(ctx, &(struct volumes_result){ 0 });
}

struct exchange_backup *exchange_backup_start(const struct exchange_call_options *o)
{
    const Skep__ExchangeArchive *archive = o->offer->request->archive;
    struct exchange_backup *b = xcalloc(1, sizeof(*b));
    const struct exchange_end_options eo = { .loop = o->x->ag->loop,
                                             .client = o->client,
                                             .id = o->offer->exchange_id,
                                             .agent = true,
                                             .ops = &end_ops,
                                             .ctx = b };
    struct prng prng;

    b->o = *o;
    b->o.offer = NULL;
    b->restore = archive->restore;
    b->digest = archive->digest && !archive->restore && archive->host_path[0] == '\0';
    b->volume = xstrdup(archive->volume);
    b->host_path = xstrdup(archive->host_path);
    b->data_fd = b->report_fd = -1;
    buf_init(&b->report, REPORT_BYTES_MAX);
    buf_init(&b->input, EXCHANGE_ENGINE_BYTES);
    DL_APPEND(o->x->backups, b);
    b->end = exchange_end_new(&eo);
    if (check_allowed(b, &b->refusal) < 0 ||
        (archive->snapshot != NULL && start_restic(b, archive->snapshot, &b->refusal) < 0)) {
        loop_timer_set(o->x->ag->loop, &b->first_timer, 0, on_refusal, b);
        return b;
    }
    if (archive->snapshot != NULL)
        return b;
    if (!b->restore && b->host_path[0] != '\0') {
        loop_timer_set(o->x->ag->loop, &b->first_timer, 0, on_look, b);
        return b;
    }
    prng_init(&prng, random_u64());
    if (!b->digest)
        plain_format(b->copy_id, sizeof(b->copy_id), VOLUMES_TEMPORARY "%s", id_from_prng(&prng).s);
    if (archive->replace)
        b->aside = id_from_prng(&prng);
    if (archive->replace && archive->digest)
        memcpy(b->aside.s + ID_CHARS - strlen(EDIT_COPY_SUFFIX), EDIT_COPY_SUFFIX,
               sizeof(EDIT_COPY_SUFFIX));
    const char *other_id = b->restore ? b->aside.s : archive->copy_id;
    const struct volumes_request q = { .action = b->restore  ? VOLUMES_NEW_COPY
                                                 : b->digest ? VOLUMES_LOCATE
                                                             : VOLUMES_SNAPSHOT,
                                       .volume = b->volume,
                                       .copy_id = b->copy_id,
                                       .other_id = other_id[0] != '\0' ? other_id : NULL,
                                       .expected = archive->expected,
                                       .done = on_copy,
                                       .ctx = b };

    b->job = volumes_start(o->x->ag->volumes, &q);
    return b;
}
