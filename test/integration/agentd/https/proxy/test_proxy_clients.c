/* Tests compression, names without HTTP/2, and answers that end by closing, with the real HAProxy.
 */
#include "test/lib/unit.h"

#include <string.h>

#include "common/buf.h"
#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node");

#define GZIP "Accept-Encoding: gzip"
#define REQUEST(...) proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = __VA_ARGS__ })
#define CHECK_PART(text, part, wanted)                                                             \
    do {                                                                                           \
        const char *text_ = (text);                                                                \
        ck_assert_msg((strstr(text_, part) != NULL) == (wanted), "%s \"%s\": %.400s",              \
                      (wanted) ? "missing" : "unwanted", part, text_);                             \
    } while (0)
#define HAS(text, part) CHECK_PART(text, part, true)
#define LACKS(text, part) CHECK_PART(text, part, false)

static struct proxy_rig rig;

static void start_rig(void)
{
    EXPECT(proxy_rig_init(&rig), "the proxy cannot run here");
}

static void end_rig(void)
{
    proxy_rig_deinit(&rig);
}

static void setup(void)
{
    proxy_rig_clear(&rig);
    (void)proxy_rig_certificate(&rig, "a.test,b.test,c.test,*.w.test,own.w.test");
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, NULL);

static void apply(void)
{
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
}

TEST(an_answer_that_ends_by_closing_arrives)
{
    (void)proxy_rig_service(&rig, "a.test:8000", 1);
    proxy_rig_service(&rig, "b.test:8000", 1)->https->compress = true;
    apply();
    for (int i = 0; i < 48; i++)
        HAS(REQUEST(i % 4 < 2 ? "https://a.test/closing" : "https://b.test/closing", .http1 = i % 2,
                    .headers = { GZIP }),
            "\r\n\r\nthe whole answer");
}

TEST(the_health_names_the_version)
{
    (void)proxy_rig_service(&rig, "a.test:8000", 1);
    const char *version = proxy_rig_apply(&rig)->version;

    ck_assert_msg(strspn(version, "0123456789.") >= strlen("2.6.0"), "version \"%s\"", version);
}

/* ---- HTTP/2 ---- */

TEST(one_service_switches_http2_off_for_its_names_alone)
{
    proxy_rig_service(&rig, "a.test/git:8000,*.w.test:8000", 1)->https->http2 =
        SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER;
    (void)proxy_rig_service(&rig, "a.test:8000,a.test/rpc:9000,b.test:8000,own.w.test:8000", 2);
    apply();
    HAS(REQUEST("https://a.test/git"), "HTTP/1.1 200");
    HAS(REQUEST("https://a.test/"), "HTTP/1.1 200");
    HAS(REQUEST("https://x.w.test/"), "HTTP/1.1 200");
    HAS(REQUEST("https://b.test/"), "HTTP/2 200");
    HAS(REQUEST("https://own.w.test/"), "HTTP/2 200");
    rig.routes.services[0]->https->http2 = SKEP__HTTPS_SPEC__HTTP2__HTTP2_ALWAYS;
    apply();
    HAS(REQUEST("https://a.test/git"), "HTTP/2 200");
}

TEST(the_connection_of_another_name_does_not_bring_http2_back)
{
    (void)proxy_rig_service(&rig, "a.test:8000,b.test:8000", 1);
    proxy_rig_service(&rig, "c.test:8000", 2)->https->http2 = SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER;
    apply();
    HAS(REQUEST("https://a.test/", .headers = { "Host: c.test" }), "HTTP/2 421");
    HAS(REQUEST("https://a.test/", .headers = { "Host: c.test" }, .http1 = true), "HTTP/1.1 200");
    HAS(REQUEST("https://a.test/", .headers = { "Host: b.test" }), "HTTP/2 200");
}

TEST(grpc_keeps_http2)
{
    static const char script[] =
        "const c = require('http2').connect('https://127.0.0.1',"
        "  { servername: 'a.test', rejectUnauthorized: false });"
        "c.request({ ':method': 'POST', ':authority': 'a.test', 'content-type': 'application/grpc',"
        "  'accept-encoding': 'gzip' }).on('trailers', () => process.exit(0))"
        "  .on('close', () => process.exit(1)).resume().end('x');";
    const struct spawn s = { .argv = (const char *[]){ "node", "-e", script, NULL } };
    Skep__HttpsSpec *https = proxy_rig_service(&rig, "a.test:9000", 1)->https;
    struct child child;

    https->compress = true;
    https->http2 = SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER;
    apply();
    ck_assert_int_eq(spawn_run(&s, &(struct spawn_watch){ 0 }, &child, NULL), 0);
    ck_assert_int_eq(child.status, 0);
}

/* ---- compression ---- */

static void serve_compressed(void)
{
    proxy_rig_service(&rig, "a.test:8000", 1)->https->compress = true;
    (void)proxy_rig_service(&rig, "b.test:8000", 2);
    apply();
}

TEST_LOOP(text_is_compressed_for_a_client_that_asks, 0, 2)
{
    static const char url[] = "https://a.test/text?etag=%22v1%22&accept-ranges=bytes&vary=Cookie";
    CURL *decoder = curl_easy_init();

    serve_compressed();
    curl_easy_setopt(decoder, CURLOPT_ACCEPT_ENCODING, "gzip");
    const char *answer = REQUEST(url, .http1 = _i, .client = decoder);

    curl_easy_cleanup(decoder);
    HAS(answer, "content-encoding: gzip\r");
    HAS(answer, "honey the end");
    HAS(answer, "Accept-Encoding\r");
    HAS(answer, "vary: Cookie");
    HAS(answer, "etag: W/\"v1\"\r");
    LACKS(answer, "accept-ranges");
    answer = REQUEST(url, .http1 = _i);
    LACKS(answer, "content-encoding");
    HAS(answer, "etag: \"v1\"\r");
    HAS(answer, "accept-ranges: bytes\r");
}

static const char *const untouched[] = {
    "https://b.test/text?",
    "https://a.test/text?content-type=text/event-stream",
    "https://a.test/text?content-type=image/png",
    "https://a.test/text?content-type=application/zip",
    "https://a.test/text?content-type=application/grpc-web",
    "https://a.test/text?status=206&content-range=bytes%200-12006/20000",
    "https://a.test/text?cache-control=no-transform",
    "https://a.test/text?content-encoding=br",
};

TEST(other_answers_stay_as_they_are)
{
    serve_compressed();
    for (size_t i = 0; i < ARRAY_LEN(untouched); i++) {
        const char *answer = REQUEST(untouched[i], .headers = { GZIP });

        HAS(answer, "content-length: 12007\r");
        HAS(answer, "honey the end");
    }
    CURL *client = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(
        client,
        "GET / HTTP/1.1\r\nHost: a.test\r\nConnection: upgrade\r\n" GZIP
        "\r\nUpgrade: websocket\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
        " 101 "));
    ck_assert(proxy_rig_exchange(client, "honey", "honey"));
    curl_easy_cleanup(client);
}

static size_t stop_at_the_end(const char *data, size_t size, size_t count, void *text)
{
    EXPECT(buf_append(text, data, size * count) == 0, "the answer is too long");
    return strstr(buf_str(text), "the end") == NULL ? size * count : 0;
}

/* The task never ends its answer, so bytes that the proxy keeps never arrive. */
TEST(a_stream_arrives_up_to_its_last_byte)
{
    CLEANUP_BUF struct buf text = BUF_INIT(1 << 20);
    struct curl_slist *target = curl_slist_append(NULL, "::127.0.0.1:");
    CURL *client = curl_easy_init();

    serve_compressed();
    curl_easy_setopt(client, CURLOPT_URL, "https://a.test/text?open=1");
    curl_easy_setopt(client, CURLOPT_CONNECT_TO, target);
    curl_easy_setopt(client, CURLOPT_PROXY, "");
    curl_easy_setopt(client, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(client, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(client, CURLOPT_ACCEPT_ENCODING, "gzip");
    curl_easy_setopt(client, CURLOPT_WRITEFUNCTION, stop_at_the_end);
    curl_easy_setopt(client, CURLOPT_WRITEDATA, &text);
    curl_easy_setopt(client, CURLOPT_HEADERDATA, &text);
    curl_easy_setopt(client, CURLOPT_TIMEOUT, 30L);
    (void)curl_easy_perform(client);
    curl_easy_cleanup(client);
    curl_slist_free_all(target);
    HAS(buf_str(&text), "honey the end");
    LACKS(buf_str(&text), "skep-plain");
}
