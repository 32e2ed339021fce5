/* Makes blocking calls to the engine, with bodies of any size in both directions. */
#include "agentd/images/sharing/internal.h"

#include <curl/curl.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/images/core/image.h"

enum {
    JSON_BYTES_MAX = 32 << 20,
    SILENCE_S_MAX = 15 * 60, /* an engine says nothing while it packs or unpacks an image */
};

struct progress {
    const struct host *host;
    const struct host_call *call;
    CURL *curl;
    struct buf refusal;
    struct err why;
    int rc; /* of produce() or consume() */
};

void host_init(struct host *h, const struct sharing *s)
{
    h->engine_socket = s->o.engine_socket;
    h->state_dir = s->o.state_dir;
    h->api_version = MAX(engine_version(s->o.engine), (unsigned)ENGINE_VERSION_MIN);
    h->stop = false;
}

static long status_of(CURL *curl)
{
    long status = 0;

    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

static size_t on_answer(char *data, size_t one, size_t size, void *ctx)
{
    struct progress *p = ctx;
    bool refused = status_of(p->curl) >= 300;

    (void)one;
    if (!refused && p->call->consume != NULL)
        p->rc = p->call->consume(p->call->ctx, data, size, &p->why);
    else if (buf_append(refused ? &p->refusal : p->call->answer, data, size) < 0)
        p->rc = err_set(&p->why, ERR_TOO_BIG, "the engine's answer is too long");
    return p->rc < 0 ? 0 : size;
}

static size_t on_body(char *data, size_t one, size_t size, void *ctx)
{
    struct progress *p = ctx;
    ssize_t n = p->call->produce(p->call->ctx, data, one * size, &p->why);

    if (n < 0)
        p->rc = (int)n;
    return n < 0 ? CURL_READFUNC_ABORT : (size_t)n;
}

static int on_progress(void *ctx, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    const struct progress *p = ctx;

    (void)down_total;
    (void)down;
    (void)up_total;
    (void)up;
    return p->host->stop;
}

static CURLcode perform(struct progress *p)
{
    CLEANUP_FREE char *url = xasprintf("http://docker/v%u.%u%s", p->host->api_version / 100,
                                       p->host->api_version % 100, p->call->path);
    struct curl_slist *headers = curl_slist_append(NULL, "Expect:");
    CURL *curl = p->curl;

    (void)curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, p->host->engine_socket);
    (void)curl_easy_setopt(curl, CURLOPT_URL, url);
    (void)curl_easy_setopt(curl, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, p->call->method);
    (void)curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    (void)curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)SHARING_BLOCK_BYTES);
    (void)curl_easy_setopt(curl, CURLOPT_UPLOAD_BUFFERSIZE, (long)SHARING_BLOCK_BYTES);
    (void)curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)SILENCE_S_MAX);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_answer);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, p);
    (void)curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    (void)curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    (void)curl_easy_setopt(curl, CURLOPT_XFERINFODATA, p);
    if (p->call->produce != NULL) {
        (void)curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
        (void)curl_easy_setopt(curl, CURLOPT_READFUNCTION, on_body);
        (void)curl_easy_setopt(curl, CURLOPT_READDATA, p);
    }
    CURLcode code = curl_easy_perform(curl);

    curl_slist_free_all(headers);
    return code;
}

int host_call(const struct host *h, const struct host_call *c, struct err *e)
{
    struct progress p = {
        .host = h, .call = c, .curl = curl_easy_init(), .refusal = BUF_INIT(ENGINE_ERROR_BYTES_MAX)
    };
    int rc = 0;

    if (p.curl == NULL)
        return err_set(e, ERR_INTERNAL, "libcurl has no memory");
    CURLcode code = perform(&p);
    long status = status_of(p.curl);

    if (p.rc < 0)
        rc = err_set(e, -p.rc, "%s", p.why.message);
    else if (status >= 300)
        rc = docker_json_error(buf_str(&p.refusal), p.refusal.size, (unsigned)status,
                               status == 404 ? ERR_NOT_FOUND : ERR_IO, e);
    else if (code != CURLE_OK)
        rc = err_set(e, ERR_IO, "the call to the engine failed: %s", curl_easy_strerror(code));
    curl_easy_cleanup(p.curl);
    buf_deinit(&p.refusal);
    return rc;
}

int host_json(const struct host *h, const char *method, const char *path, json_t **ret,
              struct err *e)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(JSON_BYTES_MAX);
    int rc =
        host_call(h, &(struct host_call){ .method = method, .path = path, .answer = &answer }, e);

    if (rc < 0 || ret == NULL)
        return rc;
    *ret = docker_json_parse(buf_str(&answer), answer.size, e);
    return *ret != NULL ? 0 : -ERR_PROTO;
}

int host_inspect(const struct host *h, const char *image, json_t **ret, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("/images/%s/json", image);
    struct image_ref checked; /* lets only characters pass that a path may contain */
    int rc = image_ref_parse(image, &checked, e);

    return rc < 0 ? rc : host_json(h, "GET", path, ret, e);
}
