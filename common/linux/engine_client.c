#include "common/linux/engine_client.h"

#include <curl/curl.h>

enum { BLOCK_BYTES = 256 << 10 };

struct progress {
    const struct engine_client_request *c;
    CURL *curl;
    struct err *e;
    int rc; /* of a callback */
};

static int status_of(CURL *curl)
{
    long status = 0;

    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    return (int)status;
}

static size_t on_answer(char *data, size_t one, size_t size, void *ctx)
{
    struct progress *p = ctx;
    const struct engine_client_request *c = p->c;
    bool refused = status_of(p->curl) >= 300;

    (void)one;
    if (!refused && c->consume != NULL)
        p->rc = c->consume(c->ctx, data, size, p->e);
    else if (buf_append(refused && c->refusal != NULL ? c->refusal : c->answer, data, size) < 0)
        p->rc = err_set(p->e, ERR_TOO_BIG, "the engine's answer is too long");
    return p->rc < 0 ? 0 : size;
}

static size_t on_header(char *data, size_t one, size_t size, void *headers)
{
    return headers == NULL || buf_append(headers, data, one * size) == 0 ? size : 0;
}

static size_t on_body(char *data, size_t one, size_t size, void *ctx)
{
    struct progress *p = ctx;
    ssize_t n = p->c->produce(p->c->ctx, data, one * size, p->e);

    if (n < 0)
        p->rc = (int)n;
    return n < 0 ? CURL_READFUNC_ABORT : (size_t)n;
}

static int on_progress(void *ctx, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    struct progress *p = ctx;

    (void)down_total, (void)down, (void)up_total, (void)up;
    if (p->rc == 0 && p->c->is_canceled != NULL && p->c->is_canceled(p->c->owner))
        p->rc = err_set(p->e, ERR_CANCELED, "the call to the engine was canceled");
    return p->rc < 0;
}

/* An option that could not be set makes the call fail. */
#define SET(option, value) (void)curl_easy_setopt(p->curl, CURLOPT_##option, value)

static CURLcode perform(struct progress *p)
{
    const struct engine_client_request *c = p->c;
    CLEANUP_FREE char *url = xasprintf("http://docker%s", c->path);
    struct curl_slist *headers = curl_slist_append(NULL, "Expect:");

    if (c->header != NULL)
        headers = curl_slist_append(headers, c->header);
    if (c->json != NULL) {
        headers = curl_slist_append(headers, "Content-Type: application/json");
        SET(POSTFIELDS, c->json);
    } else if (c->grpc != NULL) {
        headers = curl_slist_append(headers, "Content-Type: application/grpc");
        SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE);
        SET(POSTFIELDS, buf_str(c->grpc));
        SET(POSTFIELDSIZE, (long)c->grpc->size);
    } else if (c->produce != NULL) {
        SET(UPLOAD, 1L);
        SET(UPLOAD_BUFFERSIZE, (long)BLOCK_BYTES);
        SET(READFUNCTION, on_body);
        SET(READDATA, p);
    }
    SET(UNIX_SOCKET_PATH, c->socket);
    SET(URL, url);
    SET(PROXY, "");
    SET(NOSIGNAL, 1L);
    SET(CUSTOMREQUEST, c->method);
    SET(HTTPHEADER, headers);
    SET(BUFFERSIZE, (long)BLOCK_BYTES);
    SET(TIMEOUT_MS, c->limit_ms);
    SET(LOW_SPEED_LIMIT, c->silence_s > 0 ? 1L : 0L);
    SET(LOW_SPEED_TIME, c->silence_s);
    SET(WRITEFUNCTION, on_answer);
    SET(WRITEDATA, p);
    SET(HEADERFUNCTION, on_header);
    SET(HEADERDATA, c->headers);
    SET(NOPROGRESS, 0L);
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, p);
    CURLcode code = curl_easy_perform(p->curl);

    curl_slist_free_all(headers);
    return code;
}

int engine_client_call(const struct engine_client_request *c, struct err *e)
{
    struct progress p = { .c = c, .curl = curl_easy_init(), .e = e };

    if (p.curl == NULL)
        return err_set(e, ERR_IO, "libcurl has no memory");
    CURLcode code = perform(&p);
    int status = status_of(p.curl);

    curl_easy_cleanup(p.curl);
    if (p.rc < 0)
        return p.rc;
    /* An engine that refuses an upload may close the connection in the middle of it. */
    if (code == CURLE_OK || status >= 300)
        return status;
    return err_set(e, code == CURLE_COULDNT_CONNECT ? ERR_UNAVAILABLE : ERR_IO,
                   "the Docker Engine does not answer: %s", curl_easy_strerror(code));
}
