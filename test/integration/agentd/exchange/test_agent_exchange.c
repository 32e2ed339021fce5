/* Calls to the engine that come through the agent's own socket, as `ctl api` makes them on a
 * worker: the socket, both ends of such an exchange, and the agent's side of every other one. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agentd/networks/core/attached.h"
#include "agentd/tasks/core/gate.h"
#include "common/rpc/exchange_local.h"
#include "test/lib/agent_rig.h"
#include "test/unit/virtual_clock.h"

enum { MB = 1 << 20 };

/* ---- the caller ---- */

static struct {
    struct exchange_end *end;
    int status;
    char body[512];
    uint64_t bytes;
    bool upgrade; /* asks for a raw stream */
    bool ended, failed;
    struct err why;
} caller;

static void on_read(void *ctx, const Skep__ExchangeReadResponse *r)
{
    (void)ctx;
    if (r->answer != NULL)
        caller.status = (int)r->answer->status;
    if (r->data.len > 0 && caller.bytes + r->data.len < sizeof(caller.body))
        memcpy(caller.body + caller.bytes, r->data.data, r->data.len);
    caller.bytes += r->data.len;
    caller.ended = r->end;
}

static void on_sent(void *ctx)
{
    (void)ctx;
}

static void on_failed(void *ctx, int rc, const struct err *why)
{
    (void)ctx;
    ck_assert_int_lt(rc, 0);
    ck_assert(!caller.failed);
    caller.failed = true;
    caller.why = *why;
}

static const struct exchange_end_ops ops = { on_read, on_sent, on_failed };

static int knock(void)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    snprintf(address.sun_path, sizeof(address.sun_path), "%s/agentd.sock", options.run_dir);
    ck_assert_int_eq(connect(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

/* length: of the body, which follows by exchange_end_write(); NULL: none. */
static void call(const char *method, const char *path, const char *length)
{
    Skep__ExchangeRequest request = SKEP__EXCHANGE_REQUEST__INIT;
    Skep__ExchangeHeader plain = SKEP__EXCHANGE_HEADER__INIT, evil = plain, own = plain,
                         type = plain, size = plain;
    Skep__ExchangeHeader *headers[] = { &plain, &evil, &own, &type, &size };
    Skep__ExchangeFrame f = SKEP__EXCHANGE_FRAME__INIT;
    CLEANUP_BUF struct buf b = BUF_INIT(MB);
    int fd = knock();

    plain.name = (char *)"X-Registry-Auth";
    plain.value = (char *)"e30=";
    evil.name = (char *)"X-Evil";
    evil.value = (char *)"a\r\nX-Other: b";
    own.name = (char *)"Connection";
    own.value = (char *)"keep-alive";
    type.name = (char *)"content-type";
    type.value = (char *)"application/x-www-form-urlencoded";
    request.upgrade = caller.upgrade;
    request.method = (char *)method;
    request.path = (char *)path;
    request.headers = headers;
    size.name = (char *)"Content-Length";
    size.value = (char *)length;
    request.n_headers = ARRAY_LEN(headers) - (length == NULL);
    request.has_body = length != NULL;
    f.request = &request;
    ck_assert_int_eq(exchange_frame_put(&b, &f, NULL), 0);
    ck_assert_int_eq(send(fd, b.data, b.size, MSG_NOSIGNAL), b.size);
    caller.end =
        exchange_end_new(&(struct exchange_end_options){ .loop = loop, .socket = fd, .ops = &ops });
}

static void hang_up(void)
{
    exchange_end_close(TAKE_PTR(caller.end), 0, NULL);
}

static void rule(const char *match, enum fake_how how, unsigned status, const char *body)
{
    struct fake_rule r = { .match = match, .how = how, .status = status, .body = body };

    fake_engine_rule(fake, &r);
}

static void setup(void)
{
    memset(&caller, 0, sizeof(caller));
    rig_setup();
    options.engine_calls = ENGINE_CALLS_ALL;
    agent_start();
    UNTIL(fake_engine_count(fake, "GET /containers/json") > 0);
}

static void teardown(void)
{
    hang_up();
    rig_teardown();
}

/* ---- what passes ---- */

FILE_FIXTURE(virtual_clock_start, NULL);
FIXTURE(setup, teardown);

TEST(a_request_and_its_answer_pass)
{
    rule("GET /containers/x/top", FAKE_ANSWER, 0, "{\"Titles\":[]}");
    call("GET", "/v1.41/containers/x/top", NULL);
    UNTIL(caller.ended);
    ck_assert_int_eq(caller.status, 200);
    ck_assert_str_eq(caller.body, "{\"Titles\":[]}");
    const char *head = fake_engine_head(fake, "GET /containers/x/top");
    ck_assert_ptr_nonnull(strstr(head, "X-Registry-Auth: e30="));
    ck_assert_ptr_nonnull(strstr(head, "content-type: "));
    ck_assert_ptr_null(strstr(head, "X-Other"));
    ck_assert_ptr_null(strstr(head, "keep-alive"));
    ck_assert(!caller.failed);
}

TEST(a_body_passes)
{
    rule("POST /containers/x/exec", FAKE_ANSWER, 201, "{}");
    call("POST", "/containers/x/exec", "10");
    exchange_end_write(caller.end, "{\"Cmd\":", 7);
    turns(3);
    exchange_end_write(caller.end, "[]}", 3);
    exchange_end_finish(caller.end);
    UNTIL(caller.ended);
    ck_assert_int_eq(caller.status, 201);
    ck_assert_str_eq(fake_engine_body(fake, "POST /containers/x/exec"), "{\"Cmd\":[]}");
}

/* The engine prefers a form's fields to the query, which alone the policy has seen. */
TEST(a_pull_carries_no_form)
{
    rule("POST /images/create", FAKE_ANSWER, 0, "{}");
    call("POST", "/images/create?fromImage=a", "10");
    exchange_end_write(caller.end, "fromImage=", 10);
    exchange_end_finish(caller.end);
    UNTIL(caller.ended);
    ck_assert_ptr_null(strstr(fake_engine_head(fake, "POST /images/create"), "content-type"));
}

/* The engine could take the raw stream for the body, which the image policy has not seen. */
TEST(an_image_policy_refuses_a_create_without_a_body)
{
    agent_crash();
    options.policy.require_digest = true;
    agent_start();
    rule("POST /containers/create", FAKE_ANSWER, 201, "{}");
    caller.upgrade = true;
    call("POST", "/v1.41/containers/create", NULL);
    UNTIL(caller.ended || caller.failed);
    ck_assert_uint_eq(fake_engine_count(fake, "POST /containers/create"), 0);
    ck_assert_msg(strstr(caller.why.message, "one Image") != NULL, "%s", caller.why.message);
}

/* An engine that declines an upgrade would take the raw stream for more requests. */
TEST_LOOP(a_connection_serves_one_request, 0, 2)
{
    caller.upgrade = _i;
    rule("GET /containers/x/top", FAKE_ANSWER, 0, "{}");
    call("GET", "/containers/x/top", NULL);
    UNTIL(caller.ended);
    ck_assert_ptr_nonnull(strstr(fake_engine_head(fake, "GET /containers/x/top"),
                                 _i ? "Connection: Upgrade, close\r" : "Connection: close"));
}

/* A process with a network namespace of its own, and eth0 in that. */
static pid_t start_task(void)
{
    int ready[2];
    char byte;

    NEEDS("root");
    ck_assert_int_eq(pipe(ready), 0);
    pid_t pid = fork();
    if (pid == 0) {
        (void)dup2(ready[1], 1);
        (void)execlp("unshare", "unshare", "-n", "sh", "-c",
                     "ip link add eth0 type bridge && echo && exec sleep 600 >/dev/null", NULL);
        _exit(1);
    }
    (void)close(ready[1]);
    ck_assert_msg(read(ready[0], &byte, 1) == 1, "this test needs unshare and ip");
    (void)close(ready[0]);
    return pid;
}

/* The engine does not know the interfaces that the agent made. */
TEST(stats_include_the_networks)
{
    pid_t pid = start_task();

    fake_engine_pid(fake, pid);
    assign_task(1);
    UNTIL(state(1) == SKEP__TASK_STATE__TASK_RUNNING);
    CLEANUP_FREE char *line = xasprintf("{\"id\":\"%s\"}\n", container(1)->id);

    rule("GET /containers/x/stats", FAKE_ANSWER, 0, line);
    call("GET", "/v1.41/containers/x/stats?stream=false", NULL);
    UNTIL(caller.ended);
    ck_assert_int_eq(kill(pid, SIGKILL), 0);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
    ck_assert_msg(strstr(caller.body, "\"networks\":{\"eth0\":{\"rx_bytes\":0,") != NULL, "%s",
                  caller.body);
}

/* A reader that stops holds up the engine, which has no more than a few buffers to fill. */
TEST(a_slow_caller_stops_the_engine)
{
    rule("GET /containers/x/logs", FAKE_FLOOD, 0, "");
    call("GET", "/containers/x/logs", NULL);
    UNTIL(caller.bytes > 4 * MB);
    exchange_end_pause(caller.end, true);
    turns(50);
    uint64_t sent = fake_engine_sent(fake), read = caller.bytes;

    turns(50);
    ck_assert_uint_lt(fake_engine_sent(fake) - sent, 64 << 10); /* the agent's own calls */
    ck_assert_uint_lt(sent - read, 8 * MB);
    exchange_end_pause(caller.end, NULL);
    UNTIL(caller.bytes > read + 16 * MB);
}

/* ---- how it ends ---- */

TEST(who_goes_leaves_nothing)
{
    unsigned before;

    turns(50); /* the agent's own calls */
    before = fake_engine_connections(fake);
    rule("GET /containers/x/stats", FAKE_HANG, 0, NULL);
    call("GET", "/containers/x/stats", NULL);
    UNTIL(fake_engine_count(fake, "GET /containers/x/stats") == 1);
    hang_up();
    UNTIL(fake_engine_connections(fake) <= before);
}

static const struct {
    const char *why;
    enum fake_how how;
    const char *body, *message;
} faults[] = {
    { "cut in the middle of a body", FAKE_CUT, "{}", "engine" },
    { "closed without a word", FAKE_REFUSE, NULL, "engine" },
    { "what is no HTTP", FAKE_RAW, "rubbish\r\n\r\n", "engine" },
};
TEST_LOOP(an_engines_faults_are_told, 0, ARRAY_LEN(faults))
{
    rule("GET /containers/x/json", faults[_i].how, 0, faults[_i].body);
    call("GET", "/containers/x/json", NULL);
    UNTIL(caller.failed);
    ck_assert_msg(strstr(caller.why.message, faults[_i].message) != NULL, "%s: %s", faults[_i].why,
                  caller.why.message);
    ck_assert(!caller.ended);
}

TEST(no_engine_is_told)
{
    agent_crash();
    options.engine_socket = "/nowhere/engine.sock";
    agent_start();
    call("GET", "/containers/x/json", NULL);
    UNTIL(caller.failed);
    ck_assert_ptr_nonnull(strstr(caller.why.message, options.engine_socket));
}

TEST(the_hosts_policy_counts)
{
    agent_crash();
    options.engine_calls = ENGINE_CALLS_READ;
    agent_start();
    call("POST", "/containers/x/exec", NULL);
    UNTIL(caller.failed);
    ck_assert_int_eq(caller.why.code, ERR_PERMISSION);
    ck_assert_ptr_nonnull(strstr(caller.why.message, "would need \"engine-calls exec\""));
    ck_assert_uint_eq(fake_engine_count(fake, "POST /containers/x/exec"), 0);
}

static void post_under(enum engine_calls policy, const char *path, const char *body)
{
    char length[24];

    agent_crash();
    options.engine_calls = policy;
    agent_start();
    (void)snprintf(length, sizeof(length), "%zu", strlen(body));
    call("POST", path, length);
    exchange_end_write(caller.end, body, strlen(body));
    exchange_end_finish(caller.end);
    UNTIL(caller.ended || caller.failed);
}

TEST(a_privileged_exec_needs_all)
{
    rule("POST /containers/x/exec", FAKE_ANSWER, 201, "{}");
    post_under(ENGINE_CALLS_CONTAINERS, "/containers/x/exec", "{\"privileged\":true}");
    ck_assert_int_eq(caller.why.code, ERR_PERMISSION);
    ck_assert_uint_eq(fake_engine_count(fake, "POST /containers/x/exec"), 0);
}

TEST(the_engine_gets_the_rebuilt_exec)
{
    rule("POST /containers/x/exec", FAKE_ANSWER, 201, "{}");
    post_under(ENGINE_CALLS_EXEC, "/containers/x/exec", "{\"Privileged\":false,\"cmd\":[\"id\"]}");
    ck_assert_int_eq(caller.status, 201);
    ck_assert_ptr_nonnull(
        strstr(fake_engine_body(fake, "POST /containers/x/exec"), "{\"Cmd\":[\"id\"]}"));
}

TEST(a_refused_create_names_the_member)
{
    post_under(ENGINE_CALLS_CONTAINERS, "/containers/create",
               "{\"HostConfig\":{\"NetworkMode\":\"back\",\"pidMode\":\"host\"}}");
    ck_assert_int_eq(caller.why.code, ERR_PERMISSION);
    ck_assert_ptr_nonnull(strstr(caller.why.message, "HostConfig.pidMode"));
}

TEST(top_shows_no_command_lines_below_exec)
{
    agent_crash();
    options.engine_calls = ENGINE_CALLS_READ;
    agent_start();
    rule("GET /containers/x/top", FAKE_ANSWER, 0, "{}");
    call("GET", "/containers/x/top", NULL);
    UNTIL(caller.ended);
    ck_assert_uint_eq(fake_engine_count(fake, "GET /containers/x/top?ps_args=-eo+user"), 1);
}

TEST(an_agent_that_ends_says_so)
{
    rule("GET /containers/x/stats", FAKE_HANG, 0, NULL);
    call("GET", "/containers/x/stats", NULL);
    UNTIL(fake_engine_count(fake, "GET /containers/x/stats") == 1);
    agent_crash();
    UNTIL(caller.failed);
    ck_assert_ptr_nonnull(strstr(caller.why.message, "the agent has ended the call"));
}

/* What is no request costs nobody else anything. */
TEST(rubbish_is_shown_the_door)
{
    static const char *const texts[] = { "GET / HTTP/1.1\r\n\r\n", "\0\0\0\2xx", "\0\0\0" };
    static const size_t sizes[] = { 18, 6, 3 };
    char byte;

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        int fd = knock();

        ck_assert_int_eq(send(fd, texts[i], sizes[i], MSG_NOSIGNAL), sizes[i]);
        if (i == 2)
            (void)shutdown(fd, SHUT_WR);
        UNTIL(recv(fd, &byte, 1, 0) == 0 || errno == ECONNRESET);
        (void)close(fd);
    }
    rule("GET /containers/x/top", FAKE_ANSWER, 0, "{}");
    call("GET", "/containers/x/top", NULL);
    UNTIL(caller.ended);
}

/* ---- a container in attachable networks ---- */

#define TASK "attached00000000000000000"

/* Returns the path in the gate's directory, which it makes. */
static char *gate_path(const char *name)
{
    static const char *const parts[] = { "/attached", "/" TASK, "/gate" };
    char *path = xstrdup(options.state_dir);

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        CLEANUP_FREE char *above = path;

        path = xasprintf("%s%s", above, parts[i]);
        ck_assert(mkdir(path, 0700) == 0 || errno == EEXIST);
    }
    CLEANUP_FREE char *above = path;

    return xasprintf("%s/%s", above, name);
}

/* As the program at the gate does. */
static int open_pipe(const char *name)
{
    CLEANUP_FREE char *path = gate_path(name);

    ck_assert_int_eq(mkfifo(path, 0600), 0);
    return open(path, O_RDWR | O_CLOEXEC | O_NONBLOCK);
}

static const struct {
    const char *said;
    int status;
} starts[] = { { "exec: \"nosuch\": executable file not found in $PATH", 0 }, { "", 204 } };
TEST_LOOP(a_start_tells_of_the_program, 0, ARRAY_LEN(starts))
{
    agent_crash(); /* the next agent keeps the gate's files, because it finds their container */
    rule("GET /containers/json", FAKE_ANSWER, 0,
         "[{\"Id\":\"0123456789012345678901234567890123456789012345678901234567890123\","
         "\"Names\":[\"/look\"],\"State\":\"created\",\"Labels\":{\"" LABEL_ATTACHED "\":\"" TASK
         "\",\"" LABEL_ATTACHED_TO "\":\"{}\"}}]");
    size_t lists = fake_engine_count(fake, "GET /containers/json");

    agent_start();
    UNTIL(fake_engine_count(fake, "GET /containers/json") > lists);
    int fd = open_pipe(GATE_RESULT_FIFO);

    rule("GET /containers/look/json", FAKE_ANSWER, 0,
         "{\"Id\":\"0123456789012345678901234567890123456789012345678901234567890123\","
         "\"Name\":\"/look\",\"Config\":{\"Labels\":{\"" LABEL_ATTACHED "\":\"" TASK "\","
         "\"" LABEL_ATTACHED_TO "\":\"{}\"}}}");
    rule("POST /containers/look/start", FAKE_ANSWER, 204, "");
    call("POST", "/containers/look/start", NULL);
    UNTIL(fake_engine_count(fake, "POST /containers/look/start") == 1);
    turns(20);
    ck_assert_int_eq(caller.status, 0); /* it waits at its gate */
    ck_assert_int_eq(write(fd, starts[_i].said, strlen(starts[_i].said)), strlen(starts[_i].said));
    (void)close(fd);
    UNTIL(caller.failed || caller.ended);
    ck_assert_int_eq(caller.status, starts[_i].status);
    ck_assert_str_eq(caller.why.message, starts[_i].said);
}

/* Its networks will never come. */
TEST(who_waits_on_a_host_without_a_swarm_is_turned_away)
{
    CLEANUP_FREE char *identity = xasprintf("%s/identity", options.state_dir);
    CLEANUP_FREE char *gone = xasprintf("%s/left", options.state_dir);
    char text[200] = "";

    agent_crash();
    ck_assert_int_eq(rename(identity, gone), 0);
    int fd = open_pipe(GATE_FIFO);
    agent_start();
    UNTIL(text[0] != '\0' || read(fd, text, sizeof(text) - 1) > 0);
    ck_assert_int_eq(text[0], GATE_STOP);
    ck_assert_ptr_nonnull(strstr(text, "this host is in no swarm"));
    (void)close(fd);
}
