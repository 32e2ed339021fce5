/* Sends the drivers' requests. Only the driver's own URL gets the token, because neither a redirect
 * nor a page's link is followed. */
#include <ctype.h>
#include <string.h>

#include "common/clock.h"
#include "common/curl_body.h"
#include "managerd/https/dns/rest.h"

enum {
    ANSWER_BYTES_MAX = 512 << 10,
    REQUESTS_MAX = 40, /* of one call */
    REQUEST_MS_MAX = 20 * 1000,
    BUSY_PAUSE_MS = 2000,
    LIMIT_PAUSE_S = 30, /* if the provider names no time */
    LIMIT_PAUSE_S_MAX = 900,
};

void rest_fail(struct rest *r, const char *error)
{
    if (r->answer.error == NULL)
        r->answer.error = error;
}

static struct curl_slist *make_headers(struct rest *r)
{
    const char *token = rest_variable(r, REST_TOKEN), *user = rest_variable(r, REST_USER);
    struct curl_slist *list = curl_slist_append(NULL, "Content-Type: application/json");

    if (token[0] == '\0' || strpbrk(token, "\r\n") != NULL || strpbrk(user, "\r\n") != NULL)
        rest_fail(r, arena_printf(r->arena, "the env file must set %s, and each value on one line",
                                  r->driver->variables[REST_TOKEN]));
    if (user[0] == '\0')
        return curl_slist_append(list, arena_printf(r->arena, "Authorization: Bearer %s", token));
    list = curl_slist_append(list, arena_printf(r->arena, "X-Auth-Email: %s", user));
    return curl_slist_append(list, arena_printf(r->arena, "X-Auth-Key: %s", token));
}

static CURLcode exchange(struct rest *r, const char *method, const char *url, const char *body,
                         struct buf *answer)
{
    struct curl_slist *headers = make_headers(r);
    CURLcode code = CURLE_FAILED_INIT;
    CURL *c = r->curl;

    if (r->answer.error == NULL && curl_easy_setopt(c, CURLOPT_URL, url) == CURLE_OK &&
        (body != NULL ? curl_easy_setopt(c, CURLOPT_POSTFIELDS, body)
                      : curl_easy_setopt(c, CURLOPT_HTTPGET, 1L)) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_CUSTOMREQUEST, method) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_HTTPHEADER, headers) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_PROXY, "") == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_TIMEOUT_MS, (long)REQUEST_MS_MAX) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_USERAGENT, "skep") == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_WRITEFUNCTION, curl_body_append) == CURLE_OK &&
        curl_easy_setopt(c, CURLOPT_WRITEDATA, answer) == CURLE_OK)
        code = curl_easy_perform(c);
    curl_slist_free_all(headers);
    (void)curl_easy_getinfo(c, CURLINFO_RESPONSE_CODE, &r->status);
    return code == CURLE_WRITE_ERROR ? CURLE_FILESIZE_EXCEEDED : code;
}

static void note_refusal(struct rest *r, const json_t *answer)
{
    const char *cause = provider_quote(r->provider, r->driver->explain(r->arena, answer));
    const char *advice = "";
    curl_off_t pause_s = 0;

    (void)curl_easy_getinfo(r->curl, CURLINFO_RETRY_AFTER, &pause_s);
    if (r->status == 429) {
        pause_s = pause_s > 0 ? MIN(pause_s, (curl_off_t)LIMIT_PAUSE_S_MAX) : LIMIT_PAUSE_S;
        r->answer.pause_ms = (uint32_t)pause_s * 1000;
        advice = arena_printf(r->arena, "; its rate limit needs a pause of %d s", (int)pause_s);
    } else if (r->status == 409 || r->status == 423) {
        const char *code = json_member_text(json_object_get(answer, "error"), "code");

        /* Hetzner gives the same status to a set that its owner has protected. */
        r->answer.locked = strcmp(code, "protected") != 0;
        r->answer.pause_ms = r->answer.locked ? BUSY_PAUSE_MS : 0;
    } else if (r->status == 401 || r->status == 403 || r->status == 404) {
        advice = arena_printf(r->arena, "; %s", r->driver->token_rule);
    }
    rest_fail(r, arena_printf(r->arena, "%s answers %ld (%s)%s", r->driver->name, r->status,
                              cause[0] != '\0' ? cause : "no reason", advice));
}

json_t *rest_request(struct rest *r, const char *method, const char *path, json_t *body)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ANSWER_BYTES_MAX);
    CLEANUP_FREE char *sent = json_dumps(body, JSON_COMPACT);
    const struct rest_driver *d = r->driver;

    json_decref(body);
    if (!provider_pause(r->provider, 0) || clock_now_ms() > r->deadline_ms ||
        r->answer.cost_ms >= REQUESTS_MAX * d->request_ms)
        rest_fail(r, arena_printf(r->arena, "%s has not finished in time", d->name));
    if (r->answer.error != NULL)
        return NULL;
    CURLcode code = exchange(r, method, arena_printf(r->arena, "%s%s", d->url, path), sent, &text);
    json_t *answer = json_loads(buf_str(&text), 0, NULL);

    r->answer.cost_ms += d->request_ms;
    if (json_array_append_new(r->kept, answer) < 0)
        answer = NULL;
    if (code != CURLE_OK)
        rest_fail(r, arena_printf(r->arena, "the leader cannot ask %s: %s", d->url,
                                  curl_easy_strerror(code)));
    else if (r->status / 100 != 2 || json_is_false(json_object_get(answer, "success")))
        note_refusal(r, answer);
    return r->answer.error == NULL ? answer : NULL;
}

bool rest_may_spell(const char *listed, const char *name)
{
    while (*listed != '\0' && isascii((unsigned char)*listed))
        listed++;
    return *listed != '\0' && strstr(name, "xn--") != NULL;
}

json_t *rest_list(struct rest *r, const char *path, const char *key, const char *name)
{
    json_t *all = json_array(), *answer = NULL, *item;

    for (int page = 1; page == 1 || r->driver->has_next_page(answer, page - 1); page++) {
        answer = rest_request(r, "GET",
                              arena_printf(r->arena, "%s&per_page=50&page=%d", path, page), NULL);
        if (!json_is_array(json_object_get(answer, key)))
            rest_fail(r, arena_printf(r->arena, "%s has sent no list", r->driver->name));
        for (size_t i = 0; (item = json_array_get(json_object_get(answer, key), i)) != NULL; i++) {
            const char *listed = json_member_text(item, "name");

            if (strcasecmp(listed, name) == 0 || rest_may_spell(listed, name))
                (void)json_array_append(all, item);
        }
    }
    return json_array_append_new(r->kept, all) == 0 ? all : NULL;
}
