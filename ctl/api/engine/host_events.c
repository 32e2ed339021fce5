#include "ctl/api/engine/host_events.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <utlist.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/text.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/http/limits.h"
#include "ctl/client/engine.h"

enum { LINE_BYTES_MAX = 1 << 20 };

struct host {
    struct host *next;
    char *id, *name;
    bool own;
    struct exchange *x; /* NULL: the host's event stream has ended */
    bool refused;       /* by the host's policy or engine; no retry */
    int64_t seen_ns;    /* time of the last event, or when the host was first missing */
    struct buf line;
};

struct host_events {
    struct context *c;
    uint32_t version; /* the client's API version */
    void (*heard)(void *ctx);
    void *ctx;
    char *since, *until, *filters, *container_filters; /* NULL: no container events wanted */
    int64_t until_ns;                                  /* INT64_MAX: no end */
    int64_t looked_ns;
    pthread_mutex_t lock; /* protects hosts */
    struct host *hosts;
};

static atomic_uint others; /* open streams from other hosts */

/* ---- what is asked ---- */

/* Restricts the filters to container events. Returns NULL when the filters exclude containers. */
static char *only_containers(const char *filters)
{
    json_t *all = filters[0] != '\0' ? json_loads(filters, 0, NULL) : json_object();
    const json_t *type = json_object_get(all, "type"), *item;
    bool wanted = type == NULL || json_object_get(type, "container") != NULL;
    char *text = NULL;
    size_t i;

    json_array_foreach((json_t *)type, i, item) wanted |=
        json_is_string(item) && strcmp(json_string_value(item), "container") == 0;
    if (wanted && json_is_object(all)) {
        (void)json_object_set_new(all, "type", json_pack("{sb}", "container", 1));
        text = json_dumps(all, JSON_COMPACT);
    }
    json_decref(all);
    return text;
}

static int open_stream(struct host_events *h, struct host *host, struct context *c,
                       struct exchange **ret, struct err *e)
{
    struct arena *a = c->arena;
    const char *since = h->since;
    struct exchange_request q = { .node = host->id, .method = "GET" };

    if (host->seen_ns > 0) /* resumes after the last event seen */
        since = arena_printf(a, "%" PRId64 ".%09d", (host->seen_ns + 1) / TEXT_NS_PER_S,
                             (int)((host->seen_ns + 1) % TEXT_NS_PER_S));
    q.path = arena_printf(a, "/events?since=%s&until=%s&filters=%s", engine_quote(a, since),
                          engine_quote(a, h->until),
                          engine_quote(a, host->own ? h->filters : h->container_filters));
    return engine_start(&(struct api_request){ .c = c, .version = h->version }, &q, ret, e);
}

/* ---- hosts that come and go ---- */

static struct host *find(struct host_events *h, const char *id)
{
    struct host *host = h->hosts; /* no lock: only this thread adds hosts */

    while (host != NULL && strcmp(host->id, id) != 0)
        host = host->next;
    return host;
}

static struct host *add(struct host_events *h, const char *id, const char *name, bool own)
{
    struct host *host = xcalloc(1, sizeof(*host));

    *host = (struct host){ .id = xstrdup(id), .name = xstrdup(name), .own = own };
    host->seen_ns = h->looked_ns;
    buf_init(&host->line, LINE_BYTES_MAX);
    (void)pthread_mutex_lock(&h->lock);
    LL_APPEND(h->hosts, host);
    (void)pthread_mutex_unlock(&h->lock);
    return host;
}

static void close_stream(struct host *host)
{
    if (host->x != NULL && !host->own)
        (void)atomic_fetch_sub(&others, 1);
    exchange_free(host->x);
    host->x = NULL;
}

/* Opens a host's event stream. host_events_follow() retries a host that is unreachable. */
static int start(struct host_events *h, struct host *host, struct context *c, struct err *e)
{
    const struct exchange_answer *head = NULL;
    struct exchange *x = NULL;

    if (!host->own && atomic_fetch_add(&others, 1) >= HOST_EVENTS_MAX) {
        (void)atomic_fetch_sub(&others, 1);
        limit_reached(LIMIT_HOST_EVENTS);
        return err_set(e, ERR_BUSY, "more than %d streams of events", HOST_EVENTS_MAX);
    }
    int rc = open_stream(h, host, c, &x, e);
    if (rc == 0 && host->own) { /* waits, so as not to miss the client's next action */
        exchange_limit(x, ENGINE_LIMIT_MS);
        rc = exchange_answer(x, &head, e);
        exchange_limit(x, 0);
        rc = rc == 0 ? engine_check(x, e) : rc;
    }
    if (rc < 0) {
        exchange_free(x);
        if (!host->own)
            (void)atomic_fetch_sub(&others, 1);
        return rc;
    }
    (void)pthread_mutex_lock(&h->lock);
    host->x = x;
    (void)pthread_mutex_unlock(&h->lock);
    exchange_listen(x, h->heard, h->ctx);
    h->heard(h->ctx); /* reports data that arrived before exchange_listen() */
    return 0;
}

static void start_again(struct host_events *h, struct host *host, struct context *c)
{
    struct err e = { 0 };

    /* Does not reopen the stream of an engine that has reached `until`: it has sent everything. */
    (void)pthread_mutex_lock(&h->lock);
    bool wanted =
        host->x == NULL && !host->refused && (clock_wall_ns() < h->until_ns || host->seen_ns == 0);
    (void)pthread_mutex_unlock(&h->lock);
    int rc = wanted ? start(h, host, c, &e) : 0;
    if (rc < 0)
        log_debug("api.events", "node=%s error=\"%s\"", host->name, err_message(&e, rc));
}

void host_events_follow(struct host_events *h)
{
    int64_t now_ns = clock_wall_ns();
    struct arena arena = { 0 };
    struct context c = *h->c; /* uses a temporary arena: a client may stay for days */
    struct objects nodes = { 0 };

    if (now_ns - h->looked_ns < HOST_EVENTS_LOOK_S * TEXT_NS_PER_S)
        return;
    c.arena = &arena;
    if (object_list(&c, SKEP__KIND__KIND_NODE, NULL, &nodes, NULL) < 0)
        nodes.count = 0;
    for (size_t i = 0; i < nodes.count; i++) {
        const Skep__Node *n = nodes.items[i]->node;
        struct host *host = find(h, n->id);

        if (!engine_is_up(n) || (host == NULL && h->container_filters == NULL))
            continue;
        start_again(h, host != NULL ? host : add(h, n->id, node_name(n), false), &c);
    }
    arena_deinit(c.arena);
    h->looked_ns = now_ns;
}

/* ---- what they say ---- */

/* Appends an engine's event, unless it is about a Docker Swarm that the engine belongs to. */
static int add_line(struct host *host, const char *text, size_t size, struct buf *to)
{
    json_t *event = json_loadb(text, size, JSON_ALLOW_NUL, NULL);
    const char *scope = json_string_value(json_object_get(event, "scope"));
    const char *type = json_string_value(json_object_get(event, "Type"));
    json_t *about = json_object_get(json_object_get(event, "Actor"), "Attributes");
    json_int_t time_ns = json_integer_value(json_object_get(event, "timeNano"));
    int rc = 0;

    if (time_ns > host->seen_ns)
        host->seen_ns = time_ns;
    if (type != NULL && strcmp(type, "container") == 0 && json_is_object(about))
        (void)json_object_set_new(about, NODE_LABEL, json_string(host->name));
    if (event != NULL && (scope == NULL || strcmp(scope, "swarm") != 0)) {
        char *line = json_dumps(event, JSON_COMPACT);

        rc = line != NULL ? buf_printf(to, "%s\n", line) : 0;
        free(line);
    }
    json_decref(event);
    return rc;
}

static int add_lines(struct host *host, struct buf *to)
{
    size_t at = 0;
    int rc = 0;

    while (rc == 0 && at < host->line.size) {
        const char *line = (const char *)host->line.data + at;
        const char *end = memchr(line, '\n', host->line.size - at);

        if (end == NULL)
            break;
        rc = add_line(host, line, (size_t)(end - line), to);
        at += (size_t)(end - line) + 1;
    }
    buf_consume(&host->line, at);
    return rc;
}

static int collect(struct host *host, struct buf *to)
{
    const struct exchange_answer *head = NULL;
    char data[16 << 10];
    int rc = 0;

    while (rc == 0 && host->x != NULL && exchange_ready(host->x)) {
        bool answered = exchange_answer(host->x, &head, NULL) == 0;
        ssize_t n =
            answered && head->status == 200 ? exchange_read(host->x, data, sizeof(data), NULL) : -1;

        host->refused |= answered && head->status != 200;
        if (n <= 0 || buf_append(&host->line, data, (size_t)n) < 0) {
            close_stream(host);
            buf_clear(&host->line);
            if (host->seen_ns == 0)
                host->seen_ns = clock_wall_ns();
            break;
        }
        rc = add_lines(host, to);
    }
    return rc;
}

int host_events_collect(struct host_events *h, struct buf *to)
{
    struct host *host;
    int rc = 0;

    (void)pthread_mutex_lock(&h->lock);
    for (host = h->hosts; host != NULL && rc == 0; host = host->next)
        rc = collect(host, to);
    (void)pthread_mutex_unlock(&h->lock);
    return rc;
}

bool host_events_ended(struct host_events *h)
{
    struct host *host;
    bool ended = true;

    (void)pthread_mutex_lock(&h->lock);
    for (host = h->hosts; host != NULL; host = host->next)
        ended &= host->x == NULL;
    (void)pthread_mutex_unlock(&h->lock);
    return ended;
}

/* ---- */

static int start_own(struct host_events *h, struct api_request *r, struct err *e)
{
    Skep__InfoResponse *info = NULL;
    int rc = manager_info(r->c, &info, e);

    if (rc < 0)
        return rc;
    rc = start(h, add(h, info->node_id, info->hostname, true), r->c, e);
    return rc == -ERR_INVALID ? rc : 0;
}

int host_events_new(struct api_request *r, void (*heard)(void *ctx), void *ctx,
                    struct host_events **ret, struct err *e)
{
    struct host_events *h = xcalloc(1, sizeof(*h));

    *h =
        (struct host_events){ .c = r->c,
                              .version = r->version,
                              .heard = heard,
                              .ctx = ctx,
                              .since = xstrdup(api_param(r, "since")),
                              .until = xstrdup(api_param(r, "until")),
                              .filters = xstrdup(api_param(r, "filters")),
                              .container_filters = r->host_only || r->deployer
                                                       ? NULL
                                                       : only_containers(api_param(r, "filters")) };
    if (text_parse_time(h->until, &h->until_ns, NULL) < 0)
        h->until_ns = INT64_MAX;
    (void)pthread_mutex_init(&h->lock, NULL); /* cannot fail */
    int rc = r->deployer ? 0 : start_own(h, r, e);
    if (rc < 0) {
        host_events_free(h);
        return rc;
    }
    host_events_follow(h);
    *ret = h;
    return 0;
}

void host_events_free(struct host_events *h)
{
    struct host *host, *next;

    if (h == NULL)
        return;
    LL_FOREACH_SAFE(h->hosts, host, next)
    {
        close_stream(host);
        buf_deinit(&host->line);
        free(host->id);
        free(host->name);
        free(host);
    }
    (void)pthread_mutex_destroy(&h->lock);
    free(h->since);
    free(h->until);
    free(h->filters);
    free(h->container_filters);
    free(h);
}
