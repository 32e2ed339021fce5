#include "ctl/spec/local_engine.h"

#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>

#include "common/buf.h"

#define ENGINE_SOCKET "/var/run/docker.sock"
#define UNIX_PREFIX "unix://"

enum { ANSWER_BYTES_MAX = 1 << 20 };

/* Loads libcurl on first use: with its thirty libraries it would take most of every command's time.
 */
static struct {
    __typeof__(curl_easy_init) *easy_init;
    __typeof__(curl_easy_setopt) *easy_setopt;
    __typeof__(curl_easy_perform) *easy_perform;
    __typeof__(curl_easy_getinfo) *easy_getinfo;
    __typeof__(curl_easy_strerror) *easy_strerror;
    __typeof__(curl_easy_cleanup) *easy_cleanup;
    __typeof__(curl_slist_append) *slist_append;
    __typeof__(curl_slist_free_all) *slist_free_all;
} libcurl;

#define LOAD(name) ((libcurl.name = dlsym(library, "curl_" #name)) != NULL)

static bool load_libcurl(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW);

    return library != NULL && LOAD(easy_init) && LOAD(easy_setopt) && LOAD(easy_perform) &&
           LOAD(easy_getinfo) && LOAD(easy_strerror) && LOAD(easy_cleanup) && LOAD(slist_append) &&
           LOAD(slist_free_all);
}

static size_t take_answer(char *bytes, size_t size, size_t count, void *to)
{
    return buf_append(to, bytes, size * count) == 0 ? count : 0;
}

static const char *engine_socket(void)
{
    const char *host = getenv("DOCKER_HOST");

    return host != NULL && strncmp(host, UNIX_PREFIX, strlen(UNIX_PREFIX)) == 0
               ? host + strlen(UNIX_PREFIX)
               : ENGINE_SOCKET;
}

static CURLcode perform(CURL *curl, const struct local_engine_request *r, struct buf *answer)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct curl_slist *headers = NULL;

    if (r->registry_auth != NULL && r->registry_auth[0] != '\0')
        headers =
            libcurl.slist_append(NULL, arena_printf(&a, "X-Registry-Auth: %s", r->registry_auth));
    if (r->body != NULL) {
        headers = libcurl.slist_append(headers, "Content-Type: application/json");
        (void)libcurl.easy_setopt(curl, CURLOPT_POSTFIELDS, r->body);
    }
    (void)libcurl.easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, engine_socket());
    (void)libcurl.easy_setopt(curl, CURLOPT_URL, arena_printf(&a, "http://engine%s", r->path));
    (void)libcurl.easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    (void)libcurl.easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    (void)libcurl.easy_setopt(curl, CURLOPT_TIMEOUT, (long)LOCAL_ENGINE_SECONDS_MAX);
    (void)libcurl.easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_answer);
    (void)libcurl.easy_setopt(curl, CURLOPT_WRITEDATA, answer);
    CURLcode code = libcurl.easy_perform(curl);

    libcurl.slist_free_all(headers);
    return code;
}

static const char *refusal(struct arena *a, const json_t *answer, long status)
{
    const char *message = json_string_value(json_object_get(answer, "message"));
    char *text = message != NULL ? arena_printf(a, "The engine said: %.400s", message)
                                 : arena_printf(a, "The engine answered with status %ld", status);

    for (char *p = text; *p != '\0'; p++) {
        if ((unsigned char)*p < ' ')
            *p = ' ';
    }
    return text;
}

struct local_engine_answer local_engine_call(struct arena *a, const struct local_engine_request *r)
{
    CLEANUP_BUF struct buf body = BUF_INIT(ANSWER_BYTES_MAX);
    struct local_engine_answer answer = { 0 };

    if (!load_libcurl()) {
        answer.error = arena_printf(a, "The request to the engine needs libcurl: %s", dlerror());
        return answer;
    }
    CURL *curl = libcurl.easy_init();
    CURLcode code = curl != NULL ? perform(curl, r, &body) : CURLE_FAILED_INIT;
    long status = 0;

    if (code == CURLE_OK) {
        (void)libcurl.easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
        answer.json = json_loads(buf_str(&body), 0, NULL);
    } else if (code == CURLE_COULDNT_CONNECT) {
        answer.no_engine = true;
    } else {
        answer.error =
            arena_printf(a, "The request to the engine failed: %s", libcurl.easy_strerror(code));
    }
    libcurl.easy_cleanup(curl);
    if (status >= 400) {
        answer.error = refusal(a, answer.json, status);
        json_decref(answer.json);
        answer.json = NULL;
    }
    return answer;
}
