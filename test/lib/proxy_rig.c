#include "test/lib/proxy_rig.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "agentd/https/core/config.h"
#include "agentd/https/proxy/haproxy.h"
#include "common/assert.h"
#include "common/buf.h"
#include "common/hash.h"
#include "test/lib/machine.h"
#include "test/lib/netns_lab.h"
#include "test/lib/openssl_pki.h"
#include "test/lib/tmpdir.h"

#define HAPROXY "/usr/sbin/haproxy"

enum { RESPONSE_BYTES_MAX = 128 << 10 };

static void end_with_parent(const void *ctx)
{
    (void)ctx;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
}

static void start(const char *const *argv, struct child *ret_child)
{
    const struct spawn s = { .argv = argv,
                             .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_SAME },
                             .own_group = true,
                             .prepare = end_with_parent };

    ASSERT(spawn_start(&s, ret_child, NULL) == 0);
}

static void on_changed(void *ctx)
{
    (void)ctx;
}

bool proxy_rig_init(struct proxy_rig *r)
{
    char ready;

    if (geteuid() != 0 || access(HAPROXY, X_OK) < 0 || machine_lacks("node") != NULL)
        return false;
    r->former_namespace = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    (void)close(netns_lab_new());
    start((const char *[]){ "/usr/bin/env", "node", "test/lib/proxy_tasks.js", NULL }, &r->tasks);
    ASSERT(read(r->tasks.pipes[STDOUT_FILENO], &ready, 1) == 1);
    r->dir = tmpdir_new_in_memory();
    r->options =
        (struct proxy_options){ .loop = loop_new(NULL), .run_dir = r->dir, .changed = on_changed };
    r->options.inbox = inbox_new(r->options.loop, 1, NULL);
    r->options.requests = request_log_new(REQUEST_LOG_BYTES_MAX);
    r->proxy = proxy_new(&r->options, NULL);
    return true;
}

void proxy_rig_deinit(struct proxy_rig *r)
{
    if (r->proxy == NULL)
        return;
    proxy_free(r->proxy);
    spawn_kill(&r->haproxy, SIGKILL);
    spawn_kill(&r->tasks, SIGKILL);
    (void)spawn_wait(&r->haproxy);
    (void)spawn_wait(&r->tasks);
    request_log_free(r->options.requests);
    inbox_free(r->options.inbox);
    loop_free(r->options.loop);
    tmpdir_remove(xasprintf("%s/proxy", r->dir));
    tmpdir_remove(r->dir);
    arena_deinit(&r->arena);
    netns_lab_enter(r->former_namespace);
    (void)close(r->former_namespace);
}

/* ---- routes ---- */

void proxy_rig_clear(struct proxy_rig *r)
{
    const Skep__ProxyHealth *health = proxy_health(r->proxy, &r->arena);

    /* An error stays until routes are served, so the next proxy_rig_apply() would return it. */
    if (health != NULL && health->error[0] != '\0') {
        proxy_free(r->proxy);
        r->proxy = proxy_new(&r->options, NULL);
    }
    arena_reset(&r->arena);
    skep__routes_response__init(&r->routes);
    r->routes.services = arena_array(&r->arena, PROXY_RIG_ITEMS_MAX, sizeof(void *));
    r->routes.certificates = arena_array(&r->arena, PROXY_RIG_ITEMS_MAX, sizeof(void *));
    r->routes.settings = MESSAGE_NEW(&r->arena, https_settings);
    r->backend_count = 0;
}

size_t proxy_rig_list(struct proxy_rig *r, const char *text, char ***ret_list)
{
    size_t count = 0;

    *ret_list = arena_array(&r->arena, strlen(text) + 1, sizeof(char *));
    for (char *rest = arena_strdup(&r->arena, text); rest != NULL; count++)
        (*ret_list)[count] = strsep(&rest, ",");
    return count;
}

struct proxy_backend *proxy_rig_task(struct proxy_rig *r, const Skep__ProxyService *s, uint8_t task)
{
    struct proxy_backend *b = &r->backends[r->backend_count++];

    *b = (struct proxy_backend){ .service_id = s->id,
                                 .address = { IP_V4, { 127, 0, 1, task } },
                                 .https = arena_dup(&r->arena, s->https, sizeof(*s->https)) };
    return b;
}

Skep__ProxyService *proxy_rig_service(struct proxy_rig *r, const char *routes, uint8_t task)
{
    Skep__ProxyService *s = MESSAGE_NEW(&r->arena, proxy_service);

    s->id = arena_printf(&r->arena, "%025zu", r->routes.n_services);
    s->https = MESSAGE_NEW(&r->arena, https_spec);
    s->https->n_routes = proxy_rig_list(r, routes, &s->https->routes);
    r->routes.services[r->routes.n_services++] = s;
    (void)proxy_rig_task(r, s, task);
    return s;
}

Skep__ProxyCertificate *proxy_rig_certificate(struct proxy_rig *r, const char *names)
{
    EVP_PKEY *key = openssl_key_new(NULL);
    CLEANUP_FREE char *pem = openssl_site_pem(key, "DNS:site.test", NULL);
    Skep__ProxyCertificate *c = NULL;
    char **list;
    size_t count = proxy_rig_list(r, names, &list);

    EVP_PKEY_free(key);
    for (size_t i = 0; i < count; i++) {
        c = MESSAGE_NEW(&r->arena, proxy_certificate);
        c->name = list[i];
        c->digest = hash_str(pem, 0);
        c->pem = (ProtobufCBinaryData){ strlen(pem), (uint8_t *)arena_strdup(&r->arena, pem) };
        r->routes.certificates[r->routes.n_certificates++] = c;
    }
    return c;
}

/* ---- running ---- */

void proxy_rig_turn(struct proxy_rig *r)
{
    CLEANUP_FREE char *config = xasprintf("%s/proxy/haproxy.cfg", r->dir);
    CLEANUP_FREE char *master = xasprintf("%s/proxy/master.sock,mode,600", r->dir);

    ASSERT(loop_run_once(r->options.loop, 20, NULL) == 0);
    if (!spawn_has_ended(&r->haproxy, false))
        return;
    (void)spawn_wait(&r->haproxy);
    if (access(config, F_OK) == 0)
        start((const char *[]){ HAPROXY, "-q", "-W", "-f", config, "-S", master, NULL },
              &r->haproxy);
}

const Skep__ProxyHealth *proxy_rig_apply(struct proxy_rig *r)
{
    static const struct proxy_sources sources = { { IP_V4, { 127, 0, 2, 1 } },
                                                  { IP_V4, { 127, 0, 2, 2 } } };
    static uint64_t last_digest;

    r->routes.digest = ++last_digest;
    proxy_set_backends(r->proxy, &sources, r->backends, r->backend_count);
    ASSERT(proxy_set_routes(r->proxy, &r->routes));
    for (;;) {
        proxy_rig_turn(r);
        const Skep__ProxyHealth *health = proxy_health(r->proxy, &r->arena);

        if (health->digest == r->routes.digest || health->error[0] != '\0')
            return health;
    }
}

struct proxy_processes proxy_rig_processes(struct proxy_rig *r)
{
    struct haproxy h = { .folder = arena_printf(&r->arena, "%s/proxy", r->dir) };

    return proxy_read_processes(
        &r->arena, haproxy_ask(&h, &r->arena, HAPROXY_MASTER_SOCKET, PROXY_MASTER_QUERY));
}

/* The master's list is not enough. It has a killed worker until the master has noticed, and from
 * HAProxy 3.1 on, one that has yet to open its sockets. A worker answers only once it has them all.
 */
void proxy_rig_await_worker(struct proxy_rig *r, int former)
{
    struct haproxy h = { .folder = arena_printf(&r->arena, "%s/proxy", r->dir) };

    for (;; proxy_rig_turn(r)) {
        const char *answer = haproxy_ask(&h, &r->arena, PROXY_ADMIN_SOCKET, PROXY_WORKER_QUERY);
        const int pid = proxy_read_worker(&r->arena, answer).pid;

        if (pid != 0 && pid != former && pid == proxy_rig_processes(r).worker)
            return;
    }
}

/* ---- clients ---- */

static size_t collect(const char *data, size_t size, size_t count, void *response)
{
    return buf_append(response, data, size * count) == 0 ? size * count : 0;
}

static CURLcode perform(CURL *client, const char *url, bool ipv6)
{
    struct curl_slist *target = curl_slist_append(NULL, ipv6 ? "::[::1]:" : "::127.0.0.1:");

    curl_easy_setopt(client, CURLOPT_URL, url);
    /* Newer versions of libcurl rewrite %2f as %2F, even with CURLOPT_PATH_AS_IS. */
    curl_easy_setopt(client, CURLOPT_REQUEST_TARGET, strchr(strstr(url, "://") + 3, '/'));
    curl_easy_setopt(client, CURLOPT_PROXY, "");
    curl_easy_setopt(client, CURLOPT_CONNECT_TO, target);
    curl_easy_setopt(client, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(client, CURLOPT_SSL_VERIFYHOST, 0L);
    CURLcode code = curl_easy_perform(client);

    curl_slist_free_all(target);
    return code;
}

const char *proxy_rig_request(struct arena *a, const struct proxy_request *request)
{
    CLEANUP_BUF struct buf response = BUF_INIT(RESPONSE_BYTES_MAX);
    CURL *client = request->client != NULL ? request->client : curl_easy_init();
    bool ipv6 = request->from != NULL && strchr(request->from, ':') != NULL;
    struct curl_slist *headers = NULL;

    for (size_t i = 0; request->headers[i] != NULL; i++)
        headers = curl_slist_append(headers, request->headers[i]);
    curl_easy_setopt(client, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(client, CURLOPT_INTERFACE, ipv6 ? NULL : request->from);
    curl_easy_setopt(client, CURLOPT_USERPWD, request->user);
    curl_easy_setopt(client, CURLOPT_HAPROXYPROTOCOL, (long)request->proxy_protocol);
    curl_easy_setopt(client, CURLOPT_WRITEFUNCTION, collect);
    curl_easy_setopt(client, CURLOPT_WRITEDATA, &response);
    curl_easy_setopt(client, CURLOPT_HEADERDATA, &response);
    if (request->http1)
        curl_easy_setopt(client, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    if (request->body != NULL)
        curl_easy_setopt(client, CURLOPT_POSTFIELDS, request->body);
    else
        curl_easy_setopt(client, CURLOPT_HTTPGET, 1L);
    CURLcode code = perform(client, request->url, ipv6);

    curl_slist_free_all(headers);
    if (request->client == NULL)
        curl_easy_cleanup(client);
    if (code != CURLE_OK)
        return arena_printf(a, "failed: %s", curl_easy_strerror(code));
    return arena_strdup(a, buf_str(&response));
}

CURL *proxy_rig_connect(const char *url)
{
    CURL *client = curl_easy_init();

    curl_easy_setopt(client, CURLOPT_CONNECT_ONLY, 1L);
    curl_easy_setopt(client, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    ASSERT(perform(client, url, false) == CURLE_OK);
    return client;
}

bool proxy_rig_exchange(CURL *client, const char *sent, const char *awaited)
{
    CLEANUP_BUF struct buf response = BUF_INIT(RESPONSE_BYTES_MAX);
    size_t size = 0;

    if (sent[0] != '\0' && curl_easy_send(client, sent, strlen(sent), &size) != CURLE_OK)
        return false;
    while (strstr(buf_str(&response), awaited) == NULL) {
        char bytes[4096];
        CURLcode code = curl_easy_recv(client, bytes, sizeof(bytes), &size);

        if (code == CURLE_AGAIN)
            (void)poll(NULL, 0, 5);
        else if (code != CURLE_OK || size == 0 || buf_append(&response, bytes, size) < 0)
            return false;
    }
    return true;
}
