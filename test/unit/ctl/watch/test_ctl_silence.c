/* Tests what waits say at a terminal: the loop, calls to a manager, and calls to an engine. */
#include "ctl/client/silence.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fd.h"
#include "common/rpc/exchange_local.h"
#include "ctl/client/exchange.h"
#include "ctl/show/screen.h"
#include "ctl/show/terminal.h"
#include "ctl/watch/watch.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define RUN(...) (result = fake_run(&k, (const char *const[]){ __VA_ARGS__, NULL }))
#define WEB "Waiting for service web\n"
#define MANAGERS "Waiting for the managers, which do not answer\n"

static struct fake k;
static struct result result;
static struct screen screen;
static char *shown;
static size_t shown_size;

static void setup(void)
{
    k = (struct fake){ .now_ms = 1 };
    result = (struct result){ 0 };
    fake_fill(&k);
    screen = (struct screen){ .terminal = open_memstream(&shown, &shown_size) };
    silence.terminal = screen.out = terminal_stream(screen.terminal);
    silence.writes++; /* the last test's line is not on this terminal */
    ck_assert_int_eq(fflush(screen.terminal), 0);
}

static void teardown(void)
{
    silence.terminal = NULL;
    ck_assert_int_eq(fclose(screen.out) | fclose(screen.terminal), 0);
    free(shown);
    result_free(&result);
    fake_deinit(&k);
}

FIXTURE(setup, teardown);

/* ---- the loop ---- */

/* A letter of a script is what the looks do for ten seconds: '-' nothing, 'r' refine the text, 'p'
 * print a line once, 's' follow a stream, 'd' and 'D' draw two states of a display, 'x' fail. */
static const struct {
    const char *script, *shown;
} plays[] = {
    { "-", "" },
    { "------", WEB },
    { "--rrr", WEB "Waiting for its image\n" },
    { "ppp", "line\nline\nline\n" },
    { "--p--", WEB "line\n" WEB },
    { "ssss", "" },
    { "sssxsss", "" },
    { "sxxxxs", MANAGERS },
    { "xxxx", MANAGERS },
    { "dddd", "web: d\nend: .\n" },
    { "dD", "web: d\nend: .\n\x1b[2A\r\x1b[2Kweb: D\n\x1b[1B" },
    { "dxxD", "web: d\nend: .\n" MANAGERS "web: d\nend: .\n\x1b[2A\r\x1b[2Kweb: D\n\x1b[1B" },
};

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    const char step = ((const char *)w->ctx)[k.now_ms / 10000];

    if (step == 'r')
        w->awaited = arena_strdup(scratch->arena, "its image");
    if (step == 's')
        w->awaited = NULL;
    if (step == 'p' && k.now_ms % 10000 < w->pause_ms)
        (void)fputs("line\n", screen.out);
    if (step == 'd' || step == 'D') {
        screen_say(&screen, "web", "%c", step);
        screen_say(&screen, "end", ".");
    }
    w->done = step == '\0';
    return step == 'x' ? err_set(e, ERR_UNAVAILABLE, "no answer") : 0;
}

static void play(const char *script)
{
    const struct context c = { .client = fake_client(&k) };
    struct watch w = { .look = look, .ctx = arena_strdup(&k.arena, script), .pause_ms = 500 };
    struct err e;

    ck_assert_int_eq(watch_run(&c, &w, &e, "service %s", "web"), 0);
    client_close(c.client);
    ck_assert_int_eq(fflush(screen.terminal), 0);
}

TEST_LOOP(the_loop_speaks_only_into_a_silence, 0, ARRAY_LEN(plays))
{
    play(plays[_i].script);
    ck_assert_str_eq(shown, plays[_i].shown);
}

TEST(the_display_of_an_earlier_wait_explains_nothing)
{
    screen_say(&screen, "verify", "done");
    play("--");
    ck_assert_str_eq(shown, "verify: done\n" WEB);
}

/* ---- commands ---- */

TEST_LOOP(a_command_speaks_only_at_a_terminal, 0, 2)
{
    k.terminal = _i == 1;
    RUN("service", "update", "-q", "--wait-timeout=40s", "api9");
    ck_assert_int_eq(strstr(result.err, "Waiting for service api9 to converge\n") != NULL, _i);
    ck_assert_ptr_null(strstr(result.out, "Waiting"));
}

TEST_LOOP(a_slow_manager_is_named_unless_the_query_is_meant_to_block, 0, 2)
{
    struct client *c = fake_client(&k);
    const struct client_request r = { .method = METHOD(METRICS), .wait_ms = _i == 0 ? 0 : 30000 };

    k.silent = true;
    ck_assert_int_eq(client_call(c, &r, &k.arena, NULL, NULL), -ERR_TIMEOUT);
    ck_assert_str_eq(shown, _i == 0 ? "Waiting for an answer from managerd at fake\n" : "");
    client_close(c);
}

TEST(a_long_election_is_named)
{
    k.terminal = true;
    k.leaderless = 1000;
    RUN("service", "ls");
    ck_assert_msg(strncmp(result.err, MANAGERS, strlen(MANAGERS)) == 0, "%s", result.err);
}

/* ---- engines ---- */

static void send_headers(int fd)
{
    CLEANUP_BUF struct buf b = BUF_INIT(1024);
    Skep__ExchangeFrame frame = SKEP__EXCHANGE_FRAME__INIT;

    spec_set_all(&frame.base, &k.arena, "read.answer.status=200");
    ck_assert_int_eq(exchange_frame_put(&b, &frame, NULL), 0);
    ck_assert(fd_send_all(fd, b.data, b.size));
}

enum call { AWAITS_ANSWER, UPLOADS, READS_STREAM, CALL_COUNT };

TEST_LOOP(an_engine_is_named_until_it_has_answered, 0, CALL_COUNT)
{
    enum { UPLOAD_BYTES = 16 << 20 };
    char dir[] = "/tmp/test_ctl_silence.XXXXXX";
    const struct exchange_request r = { .method = "PUT", .path = "/", .has_body = true };
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    CLEANUP_CLOSE int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    CLEANUP_FREE char *data = xcalloc(1, UPLOAD_BYTES);
    const struct exchange_answer *answer = NULL;
    struct exchange *x = NULL;
    struct err e = { 0 };

    ck_assert_ptr_nonnull(mkdtemp(dir));
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s/agent", dir);
    ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    ck_assert_int_eq(exchange_open_here(address.sun_path, &r, &x, &e), 0);
    CLEANUP_CLOSE int agent = accept(listener, NULL, NULL);

    if (_i == READS_STREAM)
        send_headers(agent);
    exchange_limit(x, SILENCE_MS + 5000);
    ck_assert_int_eq(_i == AWAITS_ANSWER ? exchange_answer(x, &answer, &e)
                     : _i == UPLOADS     ? exchange_write(x, data, UPLOAD_BYTES, &e)
                                         : exchange_read(x, data, 1, &e),
                     -ERR_TIMEOUT);
    ck_assert_str_eq(shown,
                     _i == READS_STREAM ? "" : "Waiting for an answer from the engine on self\n");
    exchange_free(x);
    ck_assert_int_eq(unlink(address.sun_path) | rmdir(dir), 0);
}
