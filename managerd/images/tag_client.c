/* Asks a registry what a tag stands for. An engine cannot do that for us: its lookup always fetches
 * the manifest, which counts as a pull, and it does not tell the digest of each platform. */
#include <curl/curl.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/clock.h"
#include "common/curl_body.h"
#include "common/json_member.h"
#include "common/model/image_name.h"
#include "common/text.h"
#include "common/text_match.h"
#include "managerd/images/part.h"

#define ACCEPT                                                                                     \
    "Accept: application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json," \
    " application/vnd.docker.distribution.manifest.list.v2+json,"                                  \
    " application/vnd.docker.distribution.manifest.v2+json"
#define SET(option, value) (curl_easy_setopt(c->curl, CURLOPT_##option, value) == CURLE_OK)
enum { BODY_BYTES = 1 << 20, REQUEST_S_MAX = 10, ARCHITECTURE_BYTES_MAX = 12 };
enum { SILENT_PAUSE_S = 60, LIMIT_PAUSE_S = 3600, PAUSE_S_MAX = 24 * 3600 };

struct client {
    struct arena *arena;
    const struct tag_question *q;
    int cancel_fd;
    CURL *curl;
    const char *origin, *path, *authorization; /* the origin ends with a slash */
    CURLcode code;
    long status; /* 0 unless the code is CURLE_OK */
    struct buf body;
};

static int on_progress(void *ctx, curl_off_t, curl_off_t, curl_off_t, curl_off_t)
{
    return job_is_canceled(((struct client *)ctx)->cancel_fd, 0);
}

static const char *header(const struct client *c, const char *name)
{
    struct curl_header *h = NULL;

    (void)curl_easy_header(c->curl, name, 0, CURLH_HEADER, -1, &h);
    return arena_strdup(c->arena, h != NULL ? h->value : "");
}

/* Only the registry itself may be insecure, so it cannot send us to an internal HTTP service. When
 * curl follows a redirect to another host or port, it drops the authorization. */
static void request(struct client *c, const char *url, bool head, const char *authorization)
{
    const char *ca = arena_printf(c->arena, "/etc/docker/certs.d/%s/ca.crt", c->q->registry);
    const long verify = !c->q->insecure || !text_begins(url, c->origin);
    struct curl_slist *headers = curl_slist_append(NULL, ACCEPT);

    headers = authorization != NULL ? curl_slist_append(headers, authorization) : headers;
    buf_clear(&c->body);
    curl_easy_reset(c->curl);
    c->code = CURLE_FAILED_INIT;
    if (SET(URL, url) && SET(NOBODY, (long)head) && SET(HTTPHEADER, headers) && SET(PROXY, "") &&
        SET(PROTOCOLS_STR, verify ? "https" : "http,https") && SET(FOLLOWLOCATION, verify) &&
        SET(MAXREDIRS, 3L) && SET(SSL_VERIFYPEER, verify) && SET(SSL_VERIFYHOST, 2 * verify) &&
        (access(ca, R_OK) != 0 || SET(CAINFO, ca)) && SET(NOSIGNAL, 1L) && SET(QUICK_EXIT, 1L) &&
        SET(TIMEOUT, (long)REQUEST_S_MAX) && SET(USERAGENT, "skep") &&
        SET(WRITEFUNCTION, curl_body_append) && SET(WRITEDATA, &c->body) && SET(NOPROGRESS, 0L) &&
        SET(XFERINFOFUNCTION, on_progress) && SET(XFERINFODATA, c))
        c->code = curl_easy_perform(c->curl);
    if (c->code != CURLE_OK || curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &c->status) != 0)
        c->status = 0;
    curl_slist_free_all(headers);
}

static const char *parameter(const struct client *c, const char *challenge, const char *start)
{
    const char *at = strstr(challenge, start), *value = at != NULL ? at + strlen(start) : "";

    return arena_printf(c->arena, "%.*s", (int)strcspn(value, "\""), value);
}

/* Returns the header that the last answer demands, or NULL. */
static const char *authorize(struct client *c)
{
    struct arena *a = c->arena;
    const char *challenge = header(c, "WWW-Authenticate"), *basic = NULL;
    const char *realm = parameter(c, challenge, "realm=\"");
    const char *text = base64_decode(a, c->q->auth, NULL);
    json_auto_t *login = json_loads(text != NULL ? text : "", 0, NULL);
    const char *password = json_member_text(login, "password");

    text = arena_printf(a, "%s:%s", json_member_text(login, "username"), password);
    text = base64_encode(a, text, strlen(text), BASE64_STANDARD);
    if (password[0] != '\0')
        basic = arena_printf(a, "Authorization: Basic %s", text);
    if (strncasecmp(challenge, "Bearer", strlen("Bearer")) != 0)
        return basic;
    char *service = curl_easy_escape(c->curl, parameter(c, challenge, "service=\""), 0);

    text = arena_printf(a, "%s?service=%s&scope=repository:%s:pull", realm, service, c->path);
    curl_free(service);
    request(c, text, false,
            text_begins(realm, c->origin) || text_begins(realm, c->q->login_origin) ? basic : NULL);
    json_auto_t *got = c->status == 200 ? json_loads(buf_str(&c->body), 0, NULL) : NULL;

    text = json_member_text(got, json_object_get(got, "token") != NULL ? "token" : "access_token");
    if (c->status == 200 || c->status == 404) /* neither says anything about the tag */
        c->status = 401;
    return text[0] != '\0' && text_printable(text)
               ? arena_printf(a, "Authorization: Bearer %s", text)
               : NULL;
}

static bool fetch(struct client *c, const char *kind, const char *name, bool head)
{
    const char *url = arena_printf(c->arena, "%sv2/%s/%s/%s", c->origin, c->path, kind, name);

    request(c, url, head, c->authorization);
    if (c->status == 401 && c->authorization == NULL && (c->authorization = authorize(c)) != NULL)
        request(c, url, head, c->authorization);
    return c->status == 200;
}

static bool is_digest(const char *text)
{
    const char *hex = text_after(text, "sha256:");

    return hex != NULL && strlen(hex) == IMAGE_HEX_CHARS &&
           text_consists_of(hex, "0123456789abcdef");
}

static json_t *fetch_json(struct client *c, const char *kind, const char *digest)
{
    if (!is_digest(digest) || !fetch(c, kind, digest, false))
        return NULL;
    return json_loads(buf_str(&c->body), 0, NULL);
}

/* Returns the entries of an index. A single manifest has its platform in its configuration. */
static json_t *fetch_entries(struct client *c, const char *digest)
{
    json_auto_t *manifest = fetch_json(c, "manifests", digest);
    const char *config = json_member_text(json_object_get(manifest, "config"), "digest");

    if (json_object_get(manifest, "manifests") != NULL)
        return json_incref(json_object_get(manifest, "manifests"));
    return json_pack("[{ssso}]", "digest", digest, "platform", fetch_json(c, "blobs", config));
}

/* Returns NULL after a failure. Attestations do not count, and a deleted image differs from all. */
static Skep__TagChange *compare(struct client *c, const json_t *entries, char *digest)
{
    json_auto_t *old = entries != NULL ? fetch_json(c, "manifests", digest) : NULL;
    const json_t *entry, *known, *before = json_object_get(old, "manifests");
    Skep__TagChange *change = MESSAGE_NEW(c->arena, tag_change);
    Skep__TagCheck *check = c->q->check;

    change->digest = digest;
    check->n_architectures = 0;
    for (size_t i = 0; (entry = json_array_get(entries, i)) != NULL; i++) {
        const json_t *platform = json_object_get(entry, "platform");
        char *arch = arena_strdup(c->arena, json_member_text(platform, "architecture"));
        bool same = strcmp(json_member_text(entry, "digest"), digest) == 0;

        if (strcmp(json_member_text(platform, "os"), "linux") != 0 ||
            strlen(arch) > ARCHITECTURE_BYTES_MAX ||
            check->n_architectures == TAG_ARCHITECTURES_MAX)
            continue;
        LIST_ADD(c->arena, check->n_architectures, check->architectures, arch);
        for (size_t k = 0; !same && (known = json_array_get(before, k)) != NULL; k++)
            same = json_equal(json_object_get(entry, "digest"), json_object_get(known, "digest"));
        if (!same)
            LIST_ADD(c->arena, change->n_architectures, change->architectures, arch);
    }
    return old != NULL || (entries != NULL && c->status == 404) ? change : NULL;
}

/* Compares each digest in use with the tag's, unless the last answer has done so. */
static bool compare_all(struct client *c, const struct tag_question *q)
{
    const bool moved = strcmp(q->check->digest, q->last->digest) != 0;
    json_auto_t *entries = NULL;
    bool ok = is_digest(q->check->digest);

    q->check->architectures = q->last->architectures;
    q->check->n_architectures = q->last->n_architectures;
    for (size_t i = 0; ok && i < q->digest_count && q->check->n_changes < TAG_CHANGES_MAX; i++) {
        Skep__TagChange *change = moved ? NULL : outdated_change(q->last, q->digests[i]);

        if (strcmp(q->digests[i], q->check->digest) == 0)
            continue;
        if (change == NULL && entries == NULL)
            entries = fetch_entries(c, q->check->digest);
        ok = change != NULL || (change = compare(c, entries, q->digests[i])) != NULL;
        LIST_ADD(c->arena, q->check->n_changes, q->check->changes, change);
    }
    return ok;
}

/* The server's own words are left out, because they may repeat a login. */
static const char *failure(const struct client *c, int64_t *ret_pause_s)
{
    curl_off_t asked_s = 0;

    (void)curl_easy_getinfo(c->curl, CURLINFO_RETRY_AFTER, &asked_s);
    *ret_pause_s = c->code == CURLE_OPERATION_TIMEDOUT ? SILENT_PAUSE_S : 0;
    if (c->code != CURLE_OK)
        return arena_printf(c->arena, "cannot be asked: %s", curl_easy_strerror(c->code));
    if (c->status == 401 || c->status == 403)
        return "refuses access; see 'ctl registry ls'";
    if (c->status == 404)
        return "does not have the tag";
    if (c->status != 429 && asked_s <= 0)
        return arena_printf(c->arena, "gives no valid answer (status %ld)", c->status);
    *ret_pause_s = asked_s > 0 ? MIN(asked_s, (curl_off_t)PAUSE_S_MAX) : LIMIT_PAUSE_S;
    return "limits requests, so Skep pauses them";
}

void tag_client_ask(struct arena *a, const struct tag_question *q, int cancel_fd)
{
    Skep__TagCheck *check = q->check;
    char *tag = check->tag, *path = text_find(tag, '/') + 1, *version = strrchr(tag, ':') + 1;
    struct client c = { a, q, cancel_fd, curl_easy_init(), .body.size_max = BODY_BYTES };
    int64_t pause_s = 0;

    c.origin =
        arena_printf(a, "https://%s/",
                     strcmp(q->registry, "docker.io") == 0 ? "registry-1.docker.io" : q->registry);
    c.path = arena_printf(a, "%.*s", (int)strcspn(path, ":"), path);
    if (!fetch(&c, "manifests", version, true) && q->insecure &&
        c.code == CURLE_SSL_CONNECT_ERROR) {
        c.origin = arena_printf(a, "http://%s/", q->registry);
        (void)fetch(&c, "manifests", version, true);
    }
    check->digest = (char *)(c.status == 200 ? header(&c, "Docker-Content-Digest") : "");
    if (!compare_all(&c, q)) {
        /* A tag that is gone must not stay outdated, because nothing could be deployed. */
        *check = c.status == 404 ? (Skep__TagCheck)SKEP__TAG_CHECK__INIT : *q->last;
        check->tag = tag;
        check->error = arena_printf(a, "The registry %s %s.", q->registry, failure(&c, &pause_s));
    }
    check->checked_at = clock_wall_ns();
    check->paused_until = pause_s > 0 ? check->checked_at + pause_s * TEXT_NS_PER_S : 0;
    curl_easy_cleanup(c.curl);
    buf_deinit(&c.body);
}
