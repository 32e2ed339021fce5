#include "managerd/health/delivery.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <utlist.h>

#include "common/clock.h"
#include "common/message.h"
#include "common/random.h"
#include "common/text.h"
#include "managerd/model/receivers.h"

/* healthchecks.io says this, with status 200, for a check that it does not have. */
#define UNKNOWN_CHECK "OK (not found)"
#define RECIPIENT_STEP "recipient"

enum { DELIVERY_MS_MAX = 15 * 1000, CHECK_MS_MAX = 10 * 1000, ANSWER_BYTES_MAX = 64 << 10 };

struct delivery {
    Skep__Receiver *to;
    char *body;
    size_t sent_bytes, answer_bytes;
    char answer[sizeof(UNKNOWN_CHECK)]; /* the beginning of its body */
    struct curl_slist *list;            /* headers or recipients */
    const char *step;                   /* what a mail server was sent last, or NULL */
    size_t recipient_count;             /* that it was sent */
    struct err error;
    struct job *job; /* NULL when it has ended */
    int cancel_fd;
    job_event_fn *on_end; /* NULL when it was released */
    void *ctx;
    struct delivery *next;
};

static struct delivery *released; /* by their owners, while their threads may still run */

static void destroy(void *ctx)
{
    struct delivery *d = ctx;

    message_free(&d->to->base);
    free(d->body);
    free(d);
}

static void on_ended(void *ctx)
{
    struct delivery *d = ctx;

    d->job = NULL;
    if (d->on_end != NULL) {
        d->on_end(d->ctx);
        return;
    }
    LL_DELETE(released, d);
    destroy(d);
}

void delivery_free(struct delivery *d)
{
    if (d == NULL)
        return;
    if (d->job == NULL) {
        destroy(d);
        return;
    }
    d->on_end = NULL;
    job_cancel(d->job);
    LL_PREPEND(released, d);
}

void delivery_await_cancelled(unsigned seconds)
{
    uint64_t deadline_ms = clock_now_ms() + (uint64_t)seconds * 1000;

    while (released != NULL) {
        struct delivery *d = released;

        released = d->next;
        job_abandon(d->job, (uint32_t)(deadline_ms - MIN(clock_now_ms(), deadline_ms)), destroy);
    }
}

static int on_progress(void *ctx, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent)
{
    struct delivery *d = ctx;

    (void)to_get;
    (void)got;
    (void)to_send;
    (void)sent;
    return job_is_canceled(d->cancel_fd, 0);
}

static size_t on_header(char *mem, size_t size, size_t count, void *ctx)
{
    struct delivery *d = ctx;

    (void)mem;
    d->answer_bytes += size * count;
    return d->answer_bytes <= ANSWER_BYTES_MAX ? size * count : 0;
}

static size_t on_body(char *mem, size_t size, size_t count, void *ctx)
{
    struct delivery *d = ctx;
    size_t kept = strlen(d->answer);

    memcpy(d->answer + kept, mem, MIN(size * count, sizeof(d->answer) - 1 - kept));
    return on_header(mem, size, count, ctx);
}

static size_t on_upload(char *mem, size_t size, size_t count, void *ctx)
{
    struct delivery *d = ctx;
    size_t bytes = strnlen(d->body + d->sent_bytes, size * count);

    memcpy(mem, d->body + d->sent_bytes, bytes);
    d->sent_bytes += bytes;
    return bytes;
}

/* Follows the commands to a mail server, of which libcurl tells in no other way. */
static int on_trace(CURL *c, curl_infotype type, char *mem, size_t size, void *ctx)
{
    static const char *const steps[][2] = { { "AUTH", "the login; check user and password" },
                                            { "MAIL", "the sender; check --from" },
                                            { "RCPT", RECIPIENT_STEP },
                                            { "DATA", "the message; its log says why" } };
    struct delivery *d = ctx;

    (void)c;
    for (size_t i = 0; type == CURLINFO_HEADER_OUT && i < ARRAY_LEN(steps); i++) {
        if (size < strlen(steps[i][0]) || memcmp(mem, steps[i][0], strlen(steps[i][0])) != 0)
            continue;
        d->step = steps[i][1];
        d->recipient_count += strcmp(d->step, RECIPIENT_STEP) == 0;
    }
    return 0;
}

/* libcurl follows no redirects unless it is told to. */
static bool set_transport(CURL *c, struct delivery *d)
{
    return curl_easy_setopt(c, CURLOPT_URL, d->to->url) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_PROTOCOLS_STR, "http,https,smtp,smtps") == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_PROXY, "") == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)DELIVERY_MS_MAX) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_SERVER_RESPONSE_TIMEOUT, DELIVERY_MS_MAX / 1000L) ==
               CURLE_OK && /* of QUIT */
           curl_easy_setopt(c, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_USERAGENT, "skep") == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_NOPROGRESS, 0L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_XFERINFOFUNCTION, on_progress) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_XFERINFODATA, d) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, on_body) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_HEADERFUNCTION, on_header) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_WRITEDATA, d) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_HEADERDATA, d) == CURLE_OK;
}

/* Where plain text would do, so does the self-signed certificate of a default relay. */
bool delivery_verifies_server(const Skep__Receiver *to)
{
    if (strncmp(to->url, "smtp://", strlen("smtp://")) == 0)
        return strchr(to->url, '@') != NULL;
    return strncmp(to->url, "http://", strlen("http://")) != 0;
}

static bool set_mail(CURL *c, struct delivery *d)
{
    long tls = strchr(d->to->url, '@') != NULL ? CURLUSESSL_ALL : CURLUSESSL_TRY;
    bool verify = delivery_verifies_server(d->to);

    for (size_t i = 0; i < d->to->n_mail_to; i++)
        d->list = curl_slist_append(d->list, d->to->mail_to[i]);
    return curl_easy_setopt(c, CURLOPT_USE_SSL, tls) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_SSL_VERIFYPEER, verify ? 1L : 0L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_SSL_VERIFYHOST, verify ? 2L : 0L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_MAIL_FROM, d->to->mail_from) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_MAIL_RCPT, d->list) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_DEBUGFUNCTION, on_trace) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_DEBUGDATA, d) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_VERBOSE, 1L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_UPLOAD, 1L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_READFUNCTION, on_upload) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_READDATA, d) == CURLE_OK;
}

static bool set_http(CURL *c, struct delivery *d)
{
    enum receiver_type type = receiver_type(d->to);

    if (type == RECEIVER_HEARTBEAT)
        return true;
    d->list =
        curl_slist_append(NULL, type == RECEIVER_TEXT ? "Content-Type: text/plain; charset=utf-8"
                                                      : "Content-Type: application/json");
    return curl_easy_setopt(c, CURLOPT_HTTPHEADER, d->list) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_POSTFIELDS, d->body) == CURLE_OK;
}

static const char *http_advice(long status)
{
    if (status / 100 == 3)
        return ", a redirect; add the receiver with the address that it leads to";
    if (status == 401 || status == 403)
        return "; check the token or password in the URL";
    if (status == 404 || status == 410)
        return ", so it does not know this address; add the receiver with the present one";
    return "";
}

/* The server's own words are left out, because they may repeat the URL or a password. */
static void explain_refusal(struct delivery *d, bool is_mail, long status)
{
#define ANSWERED "the server answered with status %ld"
    if (d->step == NULL)
        (void)err_set(&d->error, ERR_PRECONDITION, ANSWERED "%s", status,
                      is_mail ? "" : http_advice(status));
    else if (strcmp(d->step, RECIPIENT_STEP) == 0)
        (void)err_set(&d->error, ERR_PRECONDITION,
                      ANSWERED " to recipient number %zu; check that --to, and whether the server "
                               "relays mail from the managers without a login",
                      status, d->recipient_count);
    else
        (void)err_set(&d->error, ERR_PRECONDITION, ANSWERED " to %s", status, d->step);
}

static void deliver(void *ctx, struct job *job)
{
    struct delivery *d = ctx;
    bool is_mail = receiver_type(d->to) == RECEIVER_MAIL;
    CURL *c = curl_easy_init();
    CURLcode code = CURLE_FAILED_INIT;
    long status = 0;

    d->cancel_fd = job_cancel_fd(job);
    if (c != NULL && set_transport(c, d) && (is_mail ? set_mail(c, d) : set_http(c, d))) {
        code = curl_easy_perform(c);
        (void)curl_easy_getinfo(c, CURLINFO_RESPONSE_CODE, &status);
    }
    /* A webhook has the message once it says so, however the rest of its answer goes. */
    bool accepted = is_mail ? code == CURLE_OK : status / 100 == 2;

    if (code == CURLE_USE_SSL_FAILED)
        (void)err_set(&d->error, ERR_PRECONDITION,
                      "the server offers no TLS, so the password was not sent");
    else if (!accepted && status >= (is_mail ? 400 : 300))
        explain_refusal(d, is_mail, status);
    else if (!accepted)
        (void)err_set(&d->error, ERR_PRECONDITION, "%s", curl_easy_strerror(code));
    else if (receiver_type(d->to) == RECEIVER_HEARTBEAT && strcmp(d->answer, UNKNOWN_CHECK) == 0)
        (void)err_set(&d->error, ERR_PRECONDITION,
                      "the monitor does not know this address; remove the receiver, and add it "
                      "with the address that the monitor shows");
    curl_easy_cleanup(c);
    curl_slist_free_all(d->list);
}

const char *delivery_origin(struct arena *a, const char *url)
{
    CURLU *parts = curl_url();
    char *scheme = NULL, *host = NULL, *port = NULL, *origin = NULL;

    if (parts != NULL && curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
        curl_url_get(parts, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
        curl_url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
        curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK)
        origin = arena_printf(a, "%s://%s:%s", scheme, host, port);
    curl_free(scheme);
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(parts);
    return origin;
}

static void check_server(void *ctx, struct job *job)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    struct delivery *d = ctx;
    const char *origin = delivery_origin(&arena, d->to->url);

    (void)job;
    if (origin == NULL || delivery_check_server(origin, &d->error) == 0)
        d->error.message[0] = '\0';
}

static char *stamped_mail(const Skep__Receiver *to, const char *mail)
{
    time_t now = clock_wall_ns() / TEXT_NS_PER_S;
    char date[64];
    struct tm tm = { 0 };

    (void)gmtime_r(&now, &tm);
    (void)strftime(date, sizeof(date), "%a, %d %b %Y %T +0000", &tm);
    return xasprintf("Date: %s\r\nMessage-ID: <%" PRIx64 ".%s>\r\n%s", date, random_u64(),
                     to->mail_from, mail);
}

struct delivery *delivery_start(struct loop *loop, const Skep__Receiver *to, const char *body,
                                job_event_fn *on_end, void *ctx)
{
    struct delivery *d = xcalloc(1, sizeof(*d));

    d->to = (Skep__Receiver *)message_clone(&to->base);
    if (body != NULL)
        d->body = receiver_type(to) == RECEIVER_MAIL ? stamped_mail(to, body) : xstrdup(body);
    d->on_end = on_end;
    d->ctx = ctx;
    d->job = job_launch(loop, body != NULL ? deliver : check_server, on_ended, d, &d->error);
    return d;
}

const char *delivery_result(struct delivery *d)
{
    return d->job == NULL ? d->error.message : NULL;
}

/* A mail server gets a whole session, because fail2ban bans hosts that connect and hang up. */
static bool set_check(CURL *c, const char *origin)
{
    CLEANUP_FREE char *plain = xasprintf("http%s", strchr(origin, ':'));

    if (strncmp(origin, "smtp", strlen("smtp")) != 0)
        return curl_easy_setopt(c, CURLOPT_URL, plain) == CURLE_OK &&
               curl_easy_setopt(c, CURLOPT_CONNECT_ONLY, 1L) == CURLE_OK;
    return curl_easy_setopt(c, CURLOPT_URL, origin) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, "NOOP") == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_NOBODY, 1L) == CURLE_OK &&
           curl_easy_setopt(c, CURLOPT_SERVER_RESPONSE_TIMEOUT, CHECK_MS_MAX / 1000L) == CURLE_OK;
}

int delivery_check_server(const char *origin, struct err *e)
{
    CURL *c = curl_easy_init();
    CURLcode code = CURLE_FAILED_INIT;
    curl_off_t connected_us = 0;

    if (c != NULL && set_check(c, origin) && curl_easy_setopt(c, CURLOPT_PROXY, "") == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_QUICK_EXIT, 1L) == CURLE_OK && /* of a slow name lookup */
        curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)CHECK_MS_MAX) == CURLE_OK) {
        code = curl_easy_perform(c);
        (void)curl_easy_getinfo(c, CURLINFO_CONNECT_TIME_T, &connected_us);
    }
    curl_easy_cleanup(c);
    /* A check that fails is soon repeated, which a server that has answered must be spared. */
    if (code == CURLE_OK || connected_us > 0 || code == CURLE_PEER_FAILED_VERIFICATION ||
        code == CURLE_SSL_CONNECT_ERROR)
        return 0;
    return err_set(e, ERR_UNAVAILABLE, "%s; let every manager reach that server",
                   code == CURLE_COULDNT_RESOLVE_HOST ? "the server's name is unknown here"
                                                      : "the server accepts no connection");
}
