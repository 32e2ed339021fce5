#include "managerd/https/acme/client.h"

#include <curl/curl.h>
#include <string.h>

#include "common/clock.h"
#include "common/curl_body.h"
#include "common/linux/job.h"
#include "common/tls/acme_keys.h"

#define ERROR_PREFIX "urn:ietf:params:acme:error:"

enum {
    REQUEST_MS_MAX = 30 * 1000,
    ANSWER_BYTES_MAX = 64 << 10,
    NONCE_TRIES = 8,
    AWAIT_S_MAX = 15,
};

void acme_client_deinit(struct acme_client *c)
{
    json_decref(TAKE_PTR(c->json));
    json_decref(TAKE_PTR(c->urls));
}

const char *acme_client_text(const struct acme_client *c, const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text != NULL ? arena_strdup(c->arena, text) : "";
}

/* Waits at most wait_ms for the cancellation or the deadline. */
static bool is_over(const struct acme_client *c, uint32_t wait_ms)
{
    uint64_t left_ms = c->deadline_ms - MIN(clock_now_ms(), c->deadline_ms);

    return job_is_canceled(c->cancel_fd != NULL ? *c->cancel_fd : -1,
                           (uint32_t)MIN(left_ms, (uint64_t)wait_ms)) ||
           left_ms <= wait_ms;
}

static int on_progress(void *ctx, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent)
{
    (void)to_get;
    (void)got;
    (void)to_send;
    (void)sent;
    return is_over(ctx, 0);
}

static bool set_transport(CURL *curl, struct acme_client *c, const char *url, struct buf *body)
{
    return curl_easy_setopt(curl, CURLOPT_URL, url) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https") == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_PROXY, "") == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)REQUEST_MS_MAX) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_USERAGENT, "skep") == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_XFERINFODATA, c) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, curl_body_append) == CURLE_OK &&
           curl_easy_setopt(curl, CURLOPT_WRITEDATA, body) == CURLE_OK;
}

static const char *header_of(const struct acme_client *c, CURL *curl, const char *name)
{
    struct curl_header *header;

    if (curl_easy_header(curl, name, 0, CURLH_HEADER, -1, &header) != CURLHE_OK)
        return "";
    return arena_strdup(c->arena, header->value);
}

static void take_answer(struct acme_client *c, CURL *curl, const struct buf *body)
{
    curl_off_t retry_after_s = 0;

    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &c->status);
    (void)curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry_after_s);
    c->retry_after_s = retry_after_s;
    c->nonce = header_of(c, curl, "Replay-Nonce");
    c->body = arena_strdup(c->arena, buf_str(body));
    c->json = json_loads(c->body, 0, NULL);
}

/* Sends a GET if `post` is NULL. */
static int exchange(struct acme_client *c, const char *url, const char *post, struct err *e)
{
    CLEANUP_BUF struct buf body = BUF_INIT(ANSWER_BYTES_MAX);
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/jose+json");
    CURL *curl = curl_easy_init();
    CURLcode code = CURLE_FAILED_INIT;

    json_decref(TAKE_PTR(c->json));
    c->status = 0;
    c->nonce = "";
    if (curl != NULL && set_transport(curl, c, url, &body) &&
        (post == NULL || (curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers) == CURLE_OK &&
                          curl_easy_setopt(curl, CURLOPT_POSTFIELDS, post) == CURLE_OK)))
        code = curl_easy_perform(curl);
    if (code == CURLE_OK)
        take_answer(c, curl, &body);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    if (code == CURLE_WRITE_ERROR)
        return err_set(e, ERR_TOO_BIG, "the certificate authority's answer has more than %d bytes",
                       ANSWER_BYTES_MAX);
    if (code != CURLE_OK)
        return err_set(e, ERR_UNAVAILABLE, "the leader cannot reach the certificate authority: %s",
                       curl_easy_strerror(code));
    if (c->status / 100 != 2)
        return err_set(e, ERR_PRECONDITION, "the certificate authority answered with status %ld",
                       c->status);
    return 0;
}

int acme_client_get(struct acme_client *c, const char *url, struct err *e)
{
    return exchange(c, url, NULL, e);
}

int acme_client_open(struct acme_client *c, struct err *e)
{
    int rc = acme_client_get(c, c->directory, e);

    if (rc < 0)
        return rc;
    if (!json_is_object(c->json))
        return err_set(e, ERR_INVALID,
                       "the URL of --acme-directory does not lead to an ACME directory");
    json_decref(c->urls);
    c->urls = TAKE_PTR(c->json);
    return 0;
}

bool acme_client_was_told(const struct acme_client *c, const char *type)
{
    return strcmp(acme_client_text(c, c->json, "type"),
                  arena_printf(c->arena, ERROR_PREFIX "%s", type)) == 0;
}

/* Returns the protected header of a post, or NULL. */
static const char *header_for(struct acme_client *c, const char *url, struct err *e)
{
    if (c->nonce[0] == '\0' && acme_client_get(c, acme_client_text(c, c->urls, "newNonce"), e) < 0)
        return NULL;
    const char *jwk = acme_key_jwk(c->arena, c->key_pem, e);

    if (jwk == NULL)
        return NULL;
    bool known = c->account_url != NULL;
    json_t *header = json_pack("{ss ss ss so}", "alg", "ES256", "nonce", c->nonce, "url", url,
                               known ? "kid" : "jwk",
                               known ? json_string(c->account_url) : json_loads(jwk, 0, NULL));
    CLEANUP_FREE char *text = json_dumps(header, JSON_COMPACT);

    json_decref(header);
    if (text != NULL)
        return arena_strdup(c->arena, text);
    (void)err_set(e, ERR_INVALID, "the certificate authority has sent a header that is not UTF-8");
    return NULL;
}

int acme_client_post(struct acme_client *c, const char *url, const char *payload, struct err *e)
{
    for (int tries = 1;; tries++) {
        const char *header = header_for(c, url, e);
        const char *post =
            header != NULL ? acme_key_sign(c->arena, c->key_pem, header, payload, e) : NULL;

        if (post == NULL)
            return -ERR_UNAVAILABLE;
        int rc = exchange(c, url, post, e);

        if (rc == 0 || tries == NONCE_TRIES || !acme_client_was_told(c, "badNonce"))
            return rc;
    }
}

int acme_client_await(struct acme_client *c, const char *url, const char *passing, struct err *e)
{
    for (int64_t pause_s = 1;; pause_s++) {
        int rc = acme_client_post(c, url, "", e);

        if (rc < 0 || strcmp(acme_client_text(c, c->json, "status"), passing) != 0)
            return rc;
        int64_t wait_s = MIN(MAX(pause_s, c->retry_after_s), (int64_t)AWAIT_S_MAX);

        if (is_over(c, (uint32_t)wait_s * 1000))
            return err_set(e, ERR_TIMEOUT, "the certificate authority did not decide in time");
    }
}
