/* What the lab's registry cannot show: tokens, redirects and limits. A thread answers from
 * a script on all loopback addresses, so 127.0.0.2 is another host. */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/model/credentials.h"
#include "common/text.h"
#include "managerd/images/part.h"
#include "test/lib/unit.h"

#define HEX(c) c c c c c c c c c c c c c c c c
#define OLD "sha256:" HEX("0a0a")
#define NEW "sha256:" HEX("0b0b")
#define CONFIG "sha256:" HEX("0c0c")
#define FOUND "200 OK\r\nDocker-Content-Digest: "
#define LOGIN "Basic Y2k6c2VjcmV0"
enum { STEPS_MAX = 6 };

static struct arena arena;
static int listener, port;
static pthread_t thread;
static struct {
    const char *head, *body;
    char request[2048];
} steps[STEPS_MAX];
static _Atomic size_t step_count, asked;
static struct tag_question q;

static void *serve(void *)
{
    for (int fd; (fd = accept(listener, NULL, NULL)) >= 0; close(fd)) {
        char text[sizeof(steps[0].request)] = "";

        if (read(fd, text, sizeof(text) - 1) <= 0 || text[0] == 0x16 || asked == step_count) {
            (void)dprintf(fd, "HTTP/1.1 400 Bad Request\r\n\r\n"); /* also to TLS */
            continue;
        }
        const size_t i = asked;

        memcpy(steps[i].request, text, sizeof(text));
        asked++;
        (void)dprintf(fd, "HTTP/1.1 %s\r\nConnection: close\r\n\r\n%s", steps[i].head,
                      steps[i].body);
    }
    return NULL;
}

static void answer(const char *head, const char *body)
{
    steps[step_count].head = head;
    steps[step_count].body = body;
    step_count++;
}

static void setup(void)
{
    struct sockaddr_in address = { .sin_family = AF_INET };

    listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(setsockopt(listener, SOL_SOCKET, SO_BINDTODEVICE, "lo", 3), 0);
    ck_assert_int_eq(listen(listener, 8), 0);
    ck_assert_int_eq(getsockname(listener, (void *)&address, &(socklen_t){ sizeof(address) }), 0);
    port = ntohs(address.sin_port);
    step_count = asked = 0;
    ck_assert_int_eq(pthread_create(&thread, NULL, serve, NULL), 0);
    q = (struct tag_question){
        .check = MESSAGE_NEW(&arena, tag_check),
        .last = MESSAGE_NEW(&arena, tag_check),
        .registry = arena_printf(&arena, "127.0.0.1:%d", port),
        .insecure = true,
        .login_origin = "https://127.0.0.1/",
        .auth = credentials_encode(&arena,
                                   json_pack("{ssss}", "username", "ci", "password", "secret"), "r")
    };
    q.check->tag = arena_printf(&arena, "127.0.0.1:%d/team/app:1", port);
    LIST_ADD(&arena, q.digest_count, q.digests, (char *)OLD);
}

static void teardown(void)
{
    (void)shutdown(listener, SHUT_RDWR);
    (void)pthread_join(thread, NULL);
    close(listener);
    arena_deinit(&arena);
}

FIXTURE(setup, teardown);

static void ask(size_t requests)
{
    tag_client_ask(&arena, &q, -1);
    ck_assert_msg(asked == requests, "%zu requests: %s", (size_t)asked, q.check->error);
}

static bool sent(size_t step, const char *text)
{
    return strstr(steps[step].request, text) != NULL;
}

static void challenge(const char *host)
{
    answer(arena_printf(
               &arena,
               "401 No\r\nWWW-Authenticate: Bearer realm=\"http://%s:%d/token\",service=\"a b\"",
               host, port),
           "");
}

TEST(login_buys_a_token_on_the_registrys_host)
{
    challenge("127.0.0.1");
    answer("200 OK", "{\"token\":\"t\"}");
    answer(FOUND OLD, "");
    ask(3);
    ck_assert(sent(1, "GET /token?service=a%20b&scope=repository:team/app:pull ") &&
              sent(1, LOGIN));
    ck_assert(sent(2, "HEAD /v2/team/app/manifests/1 ") && sent(2, "Bearer t\r\n"));
    ck_assert_str_eq(q.check->digest, OLD);
}

TEST_LOOP(insecure_registry_cannot_name_another_plain_server, 0, 3)
{
    challenge((const char *[]){ "127.0.0.2", "127.0.0.10", "127.0.0.1:1@127.0.0.2" }[_i]);
    answer("200 OK", "{\"token\":\"internal\"}");
    ask(1);
    ck_assert_ptr_nonnull(strstr(q.check->error, "cannot be asked"));
}

TEST(insecure_registry_cannot_redirect)
{
    answer("401 No\r\nWWW-Authenticate: Basic realm=\"r\"", "");
    answer(arena_printf(&arena, "307 Go\r\nLocation: http://127.0.0.2:%d/x", port), "");
    answer(FOUND OLD, "");
    ask(2);
    ck_assert(sent(1, LOGIN));
    ck_assert_ptr_nonnull(strstr(q.check->error, "status 307"));
}

TEST(missing_tag_loses_its_last_answer)
{
    q.last->digest = (char *)NEW;
    answer("404 Not Found", "");
    ask(1);
    ck_assert_str_eq(q.check->digest, "");
    ck_assert_ptr_nonnull(strstr(q.check->error, "does not have the tag"));
}

TEST(plain_http_needs_the_engines_consent)
{
    q.insecure = false;
    answer(FOUND OLD, "");
    ask(0);
    ck_assert_ptr_nonnull(strstr(q.check->error, "cannot be asked"));
}

TEST_LOOP(limit_pauses_and_keeps_the_last_answer, 0, 3)
{
    static const struct {
        const char *head;
        int64_t pause_s;
    } cases[] = { { "429 Slow\r\nRetry-After: 7200", 7200 },
                  { "429 Slow", 3600 },
                  { "429 Slow\r\nRetry-After: 999999999", 86400 } };

    q.last->digest = (char *)OLD;
    answer(FOUND NEW, "");
    answer(cases[_i].head, "");
    ask(2);
    ck_assert_int_eq(q.check->paused_until - q.check->checked_at,
                     cases[_i].pause_s * TEXT_NS_PER_S);
    ck_assert_str_eq(q.check->digest, OLD);
    ck_assert_ptr_nonnull(strstr(q.check->error, "limits requests"));
}

TEST_LOOP(bad_answer_is_an_error, 0, 4)
{
    static const char *const heads[] = { "404 Not Found", "200 OK", FOUND "sha256:../../x",
                                         FOUND NEW };

    answer(heads[_i], "");
    answer("200 OK", "<html>");
    ask(_i == 3 ? 2 : 1);
    ck_assert(q.check->error[0] != '\0' && q.check->digest[0] == '\0');
}

TEST(deleted_image_is_outdated)
{
    answer(FOUND NEW, "");
    answer("200 OK", "{\"config\":{\"digest\":\"" CONFIG "\"}}");
    answer("200 OK", "{\"os\":\"linux\",\"architecture\":\"arm64\"}");
    answer("404 Not Found", "");
    ask(4);
    ck_assert(q.check->n_changes == 1);
    ck_assert_str_eq(q.check->changes[0]->architectures[0], "arm64");
}

/* A name that is cut inside a character would be invalid text in the store. */
TEST(long_architecture_is_left_out)
{
    answer(FOUND NEW, "");
    answer("200 OK", "{\"config\":{\"digest\":\"" CONFIG "\"}}");
    answer("200 OK", "{\"os\":\"linux\",\"architecture\":\"12345678901\\u00e9\"}");
    answer("200 OK", "{}");
    ask(4);
    ck_assert(q.check->n_changes == 1 && q.check->n_architectures == 0);
}

TEST(new_index_around_the_same_image_is_no_change)
{
    answer(FOUND NEW, "");
    answer("200 OK", "{\"manifests\":[{\"digest\":\"" OLD
                     "\",\"platform\":{\"os\":\"linux\",\"architecture\":\"amd64\"}},"
                     "{\"digest\":\"" CONFIG
                     "\",\"platform\":{\"os\":\"unknown\",\"architecture\":\"unknown\"}}]}");
    answer("200 OK", "{}");
    ask(3);
    ck_assert(q.check->n_architectures == 1 && q.check->changes[0]->n_architectures == 0);
}
