/* Runs a service's backup command in its container. */
#include "agentd/backups/internal.h"

#include <ctype.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "agentd/engine/docker/json.h"
#include "agentd/volumes/pause/freezer.h"
#include "common/clock.h"
#include "common/message.h"
#include "common/text.h"
#include "common/utf8.h"

/* A file in the run folder with the container and the exec of the one command that may run. */
#define RECORD "backup-command"

/* Without pipefail, `pg_dump | gzip` succeeds when pg_dump fails. Debian 12's sh lacks it. */
static const char dump_launcher[] =
    "for shell in sh bash; do "
    "$shell -o pipefail -c : 2>/dev/null && exec $shell -o pipefail -c \"$0\"; "
    "done; exec sh -c \"$0\"";

enum {
    SILENCE_S_DEFAULT = 60 * 60,
    SILENCES_PER_DUMP = 12, /* limits the whole time of a dump */
    INSPECT_MS = 10 * 1000,
    POLL_MS = 50,
    HEADER_BYTES = 8,
    STREAM_OUTPUT = 1,
    TAIL_BYTES = 150,
    RECORD_BYTES_MAX = 256,
};

struct command {
    struct backup_job *job;
    const char *container, *exec_id;
    struct backup_spool *output;
    uint64_t heard_ms, silence_ms, end_ms;
    /* The engine sends frames, each with a header that has its stream and its size. */
    size_t header_size;
    uint8_t stream;
    uint32_t frame_left;
    char tail[TAIL_BYTES + 1]; /* the end of its messages */
};

static void keep_tail(struct command *c, const char *data, size_t size)
{
    size_t added = MIN(size, (size_t)TAIL_BYTES);
    size_t kept = MIN(strlen(c->tail), TAIL_BYTES - added);

    memmove(c->tail, c->tail + strlen(c->tail) - kept, kept);
    for (size_t i = size - added; i < size; i++)
        c->tail[kept++] = iscntrl((unsigned char)data[i]) ? (char)' ' : data[i];
    c->tail[kept] = '\0';
}

static int on_output(void *ctx, const char *data, size_t size, struct err *e)
{
    struct command *c = ctx;
    int rc = 0;

    c->heard_ms = clock_now_ms();
    for (size_t at = 0; rc == 0 && at < size;) {
        if (c->header_size < HEADER_BYTES) {
            if (c->header_size++ == 0)
                c->stream = (uint8_t)data[at];
            c->frame_left = c->frame_left << 8 | (uint8_t)data[at++]; /* the last four stay */
        } else {
            size_t n = MIN(size - at, c->frame_left);

            if (c->stream == STREAM_OUTPUT && c->output != NULL)
                rc = backup_spool_write(c->output, data + at, n, e);
            else
                keep_tail(c, data + at, n);
            at += n;
            c->frame_left -= (uint32_t)n;
        }
        if (c->header_size == HEADER_BYTES && c->frame_left == 0)
            c->header_size = 0;
    }
    return rc;
}

static int check_time(const struct command *c, struct err *e)
{
    char text[TEXT_SHORT_MAX];
    uint64_t now_ms = clock_now_ms();

    if (now_ms < c->end_ms && now_ms < c->heard_ms + c->silence_ms)
        return backup_check(c->job, e);
    return err_set(e, ERR_PRECONDITION,
                   "it was stopped because it had not ended after more than %s",
                   text_format_duration(text, (int64_t)c->silence_ms * TEXT_NS_PER_MS));
}

static bool is_over(void *command)
{
    return check_time(command, NULL) < 0;
}

static int create(struct command *c, const char *script, struct err *e)
{
    struct arena *a = &c->job->arena;
    json_t *request =
        json_pack("{s:b,s:b,s:[s,s,s*,s]}", "AttachStdout", 1, "AttachStderr", 1, "Cmd", "sh", "-c",
                  c->output != NULL ? dump_launcher : NULL, script);
    CLEANUP_FREE char *body = json_dumps(request, JSON_COMPACT);
    CLEANUP_BUF struct buf answer = BUF_INIT(ENGINE_BODY_BYTES_MAX);
    const struct engine_client_request call = { .method = "POST",
                                                .path = arena_printf(a, "/containers/%s/exec",
                                                                     c->container),
                                                .json = body,
                                                .answer = &answer };

    json_decref(request);
    if (body == NULL || !container_id_valid(c->container))
        return err_set(e, ERR_INVALID, "its text or its container is not valid");
    int rc = backup_call_engine(c->job, call, e);

    if (rc < 0) /* the next attempt names the task's new container */
        return rc == -ERR_NOT_FOUND ? -ERR_UNAVAILABLE : rc;
    json_t *created = docker_json_parse(buf_str(&answer), answer.size, e);

    c->exec_id = arena_strdup(a, docker_json_str(created, "Id"));
    json_decref(created);
    return container_id_valid(c->exec_id)
               ? 0
               : err_set(e, ERR_PROTO, "the Docker Engine sent an invalid id");
}

/* Also works after a cancel. Returns NULL if the engine does not answer. */
static json_t *inspect(const struct command *c)
{
    CLEANUP_FREE char *path = xasprintf("/exec/%s/json", c->exec_id);
    CLEANUP_BUF struct buf answer = BUF_INIT(ENGINE_BODY_BYTES_MAX);
    const struct engine_client_request call = { .socket = c->job->o->engine_socket,
                                                .method = "GET",
                                                .path = path,
                                                .answer = &answer,
                                                .limit_ms = INSPECT_MS };
    struct err e = { 0 };

    return engine_client_call(&call, &e) == 200
               ? docker_json_parse(buf_str(&answer), answer.size, &e)
               : NULL;
}

/* The engine cannot end an exec, and a dump that hangs would keep its locks in the database. */
static void stop(const struct command *c)
{
    json_t *state = inspect(c);
    int pid = docker_json_bool(state, "Running") ? (int)docker_json_int(state, "Pid") : 0;
    CLEANUP_FREE char *cgroup = pid > 1 ? freezer_find(c->container, pid) : NULL;

    if (cgroup != NULL && kill(-pid, SIGKILL) < 0)
        (void)kill(pid, SIGKILL);
    json_decref(state);
}

static const char *record_path(struct backup_job *job)
{
    return arena_printf(&job->arena, "%s/" RECORD, job->o->run_dir);
}

void backup_stop_former_command(struct backup_job *job)
{
    CLEANUP_BUF struct buf record = BUF_INIT(RECORD_BYTES_MAX);

    if (buf_read_file(&record, record_path(job), NULL) < 0)
        return;
    char *exec_id = arena_strdup(&job->arena, buf_str(&record));
    const char *container = strsep(&exec_id, " ");

    if (exec_id != NULL && container_id_valid(container) && container_id_valid(exec_id))
        stop(&(struct command){ .job = job, .container = container, .exec_id = exec_id });
    (void)unlink(record_path(job));
}

/* Returns 1 while the command runs. */
static int read_result(const struct command *c, struct err *e)
{
    json_t *state = inspect(c);
    bool running = docker_json_bool(state, "Running");
    bool known = json_is_integer(docker_json_get(state, "ExitCode"));
    int status = (int)docker_json_int(state, "ExitCode");

    json_decref(state);
    if (running)
        return 1;
    if (!known || c->header_size != 0)
        return err_set(e, ERR_UNAVAILABLE, "the Docker Engine has lost the command");
    if (status == 0)
        return 0;
    return err_set(e, status == 128 + SIGKILL ? ERR_UNAVAILABLE : ERR_PRECONDITION,
                   "it exited with status %d%s%s", status, c->tail[0] != '\0' ? ": " : "", c->tail);
}

static int run(struct command *c, struct err *e)
{
    const struct engine_client_request call = { .method = "POST",
                                                .path = arena_printf(&c->job->arena,
                                                                     "/exec/%s/start", c->exec_id),
                                                .json = "{}",
                                                .consume = on_output,
                                                .ctx = c,
                                                .is_canceled = is_over,
                                                .owner = c };
    int rc = backup_call_engine(c->job, call, e);

    if (rc < 0 && rc != -ERR_CANCELED)
        return rc;
    if (rc < 0)
        return check_time(c, e) < 0 ? -e->code : rc;
    while ((rc = check_time(c, e)) == 0 && (rc = read_result(c, e)) > 0)
        (void)poll(NULL, 0, POLL_MS);
    return rc;
}

int backup_run_command(struct backup_job *job, const Skep__KeyValue *command,
                       struct backup_spool *output, struct err *e)
{
    uint64_t silence_s =
        job->o->command_silence_s != 0 ? job->o->command_silence_s : SILENCE_S_DEFAULT;
    struct command c = { .job = job,
                         .container = command->key,
                         .output = output,
                         .heard_ms = clock_now_ms(),
                         .silence_ms = silence_s * 1000 };
    bool is_check = job->spec->step->action == SKEP__BACKUP_STEP__ACTION__TEST;
    int rc;

    c.end_ms = c.heard_ms + c.silence_ms * (output != NULL ? SILENCES_PER_DUMP : 1);
    while ((rc = check_time(&c, e)) == 0 && !pauses_admit_exec(job->o->pauses, c.container))
        (void)poll(NULL, 0, POLL_MS);
    if (rc == 0)
        rc = create(&c, command->value, e);
    if (rc == 0 && is_check) /* it needs no record, because it ends with the drill's copy */
        return (rc = run(&c, e)) < 0 ? err_wrap(e, rc, "its check failed") : 0;
    if (rc == 0)
        rc = buf_replace_file(job->o->run_dir, RECORD,
                              arena_printf(&job->arena, "%s %s", c.container, c.exec_id), e);
    if (rc == 0) {
        rc = run(&c, e);
        if (rc < 0)
            stop(&c);
        (void)unlink(record_path(job));
    }
    if (rc == 0 && output != NULL && output->size_bytes == 0)
        rc = err_set(e, ERR_PRECONDITION, "it printed nothing; a dump must go to standard output");
    return rc < 0
               ? err_wrap(e, rc, "the backup-%s command failed", output != NULL ? "dump" : "before")
               : 0;
}

/* Without a terminal each line has a header, whose first byte is the number of its stream. */
static int read_log(struct backup_job *job, const char *container, struct err *e)
{
    enum { STREAM_MAX = 2, LINES_MAX = 10, LINE_BYTES_MAX = 200 };
    CLEANUP_BUF struct buf answer = BUF_INIT(ENGINE_BODY_BYTES_MAX);
    Skep__BackupJobStatus *status = &job->status;
    const struct engine_client_request call = {
        .method = "GET",
        .path = arena_printf(&job->arena, "/containers/%s/logs?stdout=1&stderr=1&tail=%d",
                             container, LINES_MAX),
        .answer = &answer
    };
    int rc = backup_call_engine(job, call, e);

    for (size_t at = 0; rc == 0 && at < answer.size && status->n_log_lines < LINES_MAX;) {
        if ((uint8_t)buf_str(&answer)[at] <= STREAM_MAX)
            at = MIN(at + HEADER_BYTES, answer.size);
        const char *line = buf_str(&answer) + at;
        const size_t size = strcspn(line, "\n");
        char *text =
            arena_printf(&job->arena, "%.*s", (int)MIN(size, (size_t)LINE_BYTES_MAX), line);

        utf8_clean(text);
        LIST_ADD(&job->arena, status->n_log_lines, status->log_lines, text);
        at += size + (line[size] == '\n' || size == 0);
    }
    return rc;
}

int backup_examine_copy(struct backup_job *job, struct err *e)
{
    if (job->spec->n_commands != 1 || !container_id_valid(job->spec->commands[0]->key))
        return err_set(e, ERR_UNAVAILABLE, "its check needs a running container");
    return job->spec->step->action == SKEP__BACKUP_STEP__ACTION__LOGS
               ? read_log(job, job->spec->commands[0]->key, e)
               : backup_run_command(job, job->spec->commands[0], NULL, e);
}
