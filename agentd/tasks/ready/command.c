/* Runs a check's command in the container through the engine: creates an exec, starts it, reads its
 * output and asks for its exit code. The engine cannot end an exec, so a command that exceeds the
 * timeout gets SIGTERM from the agent, and SIGKILL at the next check. No other starts until it has
 * ended. */
#include "agentd/tasks/ready/internal.h"

#include <ctype.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/json.h"
#include "agentd/session/core/plain.h"

enum {
    ENGINE_DEADLINE_MS = 30 * 1000,
    OUTPUT_BYTES_MAX = 1 << 20,
    EXIT_WAIT_MS = 100,
    FRAME_HEADER_BYTES = 8,
};

/* Makes the shell outlive its command after SIGTERM, and reap it. An orphan would stay as a zombie
 * in every container whose first process reaps none. */
#define PRELUDE "trap 'exit 143' TERM; "

static void create(struct checker *c);
static void inspect(struct checker *c);

void command_cancel(struct checker *c)
{
    engine_call_cancel(c->call);
    c->call = NULL;
    c->ready->command_count -= c->counted;
    c->counted = false;
}

static void call(struct checker *c, struct engine_request *q)
{
    q->ctx = c;
    q->deadline_ms = q->deadline_ms != 0 ? q->deadline_ms : ENGINE_DEADLINE_MS;
    c->call = engine_call_start(c->ready->o.engine, q, NULL);
    if (c->call == NULL)
        checker_skip(c);
}

/* Returns the last line of the output that is not empty. */
static const char *last_line(struct checker *c)
{
    size_t end = c->text_size, start;

    while (end > 0 && isspace((unsigned char)c->text[end - 1]))
        end--;
    c->text[end] = '\0';
    for (start = end; start > 0 && c->text[start - 1] != '\n';)
        start--;
    return c->text + start;
}

static void inspect_again(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    inspect(ctx);
}

/* Handles a command that the engine says is still running. */
static void still_running(struct checker *c, int64_t pid)
{
    struct loop *l = c->ready->o.loop;

    if (!c->overdue && loop_now_ms(l) < c->due_ms) { /* it has only closed its output */
        loop_timer_set(l, &c->timer, loop_now_ms(l) + EXIT_WAIT_MS, inspect_again, c);
        return;
    }
    int signal_number = c->stale ? SIGKILL : SIGTERM;

    c->overdue = true;
    /* The runtime makes the command the leader of a process group. */
    if (pid > 1 && pid <= INT32_MAX && pid != c->pid && processes_include(c->proc_fd, (int)pid) &&
        kill((pid_t)-pid, signal_number) != 0)
        (void)kill((pid_t)pid, signal_number);
    checker_fail(c, c->received > OUTPUT_BYTES_MAX ? "the command printed more than 1 MiB"
                                                   : "the command did not end in time");
}

static void inspected(void *ctx, const struct engine_response *r)
{
    struct checker *c = ctx;
    json_t *o = r->status == 200 ? docker_json_parse(r->body, r->size, NULL) : NULL;
    bool known = json_is_integer(docker_json_get(o, "ExitCode"));
    bool running = docker_json_bool(o, "Running"), stale = c->stale;
    int64_t code = docker_json_int(o, "ExitCode"), pid = docker_json_int(o, "Pid");

    json_decref(o);
    c->call = NULL;
    if (r->rc < 0) {
        checker_skip(c);
        return;
    }
    if (running) {
        still_running(c, pid);
        return;
    }
    c->exec_id[0] = '\0';
    const char *line = last_line(c);

    if (stale && c->early == NULL)
        create(c);
    else if (stale || !known)
        checker_skip(c);
    else if (code == 0)
        checker_pass(c);
    else
        checker_fail(c, "exit code %d%s%s", (int)code, line[0] != '\0' ? ": " : "", line);
}

static void inspect(struct checker *c)
{
    char path[128];

    plain_format(path, sizeof(path), "/exec/%s/json", c->exec_id);
    call(c, &(struct engine_request){ .method = "GET", .path = path, .done = inspected });
}

/* Keeps the end of the output, without the headers of its frames. */
static int output(void *ctx, const char *data, size_t size)
{
    struct checker *c = ctx;
    const size_t half = sizeof(c->text) / 2;

    for (size_t i = 0; i < size; i++) {
        if (c->frame_size < FRAME_HEADER_BYTES) { /* it ends with the length, in four bytes */
            c->frame_left = (c->frame_left & 0xffffff) << 8 | (unsigned char)data[i];
            c->frame_size++;
        } else {
            if (c->text_size == sizeof(c->text) - 1) {
                c->text_size -= half;
                memmove(c->text, c->text + half, c->text_size);
            }
            c->text[c->text_size++] = data[i];
            c->frame_left--;
        }
        if (c->frame_size == FRAME_HEADER_BYTES && c->frame_left == 0)
            c->frame_size = 0;
    }
    c->received += size;
    return c->received > OUTPUT_BYTES_MAX ? -ERR_TOO_BIG : 0;
}

static void ended(void *ctx, const struct engine_response *r)
{
    struct checker *c = ctx;

    c->call = NULL;
    c->overdue = r->rc == -ERR_TIMEOUT || r->rc == -ERR_TOO_BIG;
    if (r->status >= 400)
        checker_fail(c, "the command cannot run: %s", r->err.message);
    else
        inspect(c);
}

static void created(void *ctx, const struct engine_response *r)
{
    struct checker *c = ctx;
    json_t *o = r->status == 201 ? docker_json_parse(r->body, r->size, NULL) : NULL;
    const char *id = docker_json_str(o, "Id");
    char path[128];

    plain_format(c->exec_id, sizeof(c->exec_id), "%s", container_id_valid(id) ? id : "");
    json_decref(o);
    c->call = NULL;
    if (r->status >= 400) {
        checker_fail(c, "the command cannot run: %s", r->err.message);
        return;
    }
    if (c->exec_id[0] == '\0') {
        checker_skip(c);
        return;
    }
    c->stale = false;
    c->frame_size = 0;
    c->due_ms = loop_now_ms(c->ready->o.loop) + c->check.timeout_ms;
    plain_format(path, sizeof(path), "/exec/%s/start", c->exec_id);
    call(c, &(struct engine_request){ .method = "POST",
                                      .path = path,
                                      .body = "{}",
                                      .deadline_ms = c->check.timeout_ms,
                                      .once = true,
                                      .on_data = output,
                                      .done = ended });
}

static void create(struct checker *c)
{
    json_t *arguments = c->early != NULL
                            ? json_incref(c->early->arguments)
                            : json_pack("[sss+]", "/bin/sh", "-c", PRELUDE, c->check.command);
    json_t *o = json_pack("{sbsbso}", "AttachStdout", 1, "AttachStderr", 1, "Cmd", arguments);
    char *body = o != NULL ? json_dumps(o, JSON_COMPACT) : NULL;
    char path[128];

    json_decref(o);
    plain_format(path, sizeof(path), "/containers/%s/exec", c->entry->task.container.id);
    if (body == NULL)
        checker_fail(c, "the command is not valid UTF-8");
    else
        call(c, &(struct engine_request){
                    .method = "POST", .path = path, .body = body, .done = created });
    free(body);
}

bool command_reserve(struct checker *c, uint32_t limit)
{
    if (!c->counted && c->ready->command_count < limit) {
        c->ready->command_count++;
        c->counted = true;
    }
    return c->counted;
}

void command_start(struct checker *c)
{
    if (!command_reserve(c, READY_COMMANDS_MAX)) {
        checker_skip(c);
        return;
    }
    c->stale = true;
    if (c->excused) { /* A command that timed out while it was frozen needs time to end. */
        c->overdue = false;
        c->due_ms = c->began_ms + c->check.timeout_ms;
    }
    if (c->exec_id[0] != '\0')
        inspect(c);
    else
        create(c);
}
