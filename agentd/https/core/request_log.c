#include "agentd/https/core/request_log.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/https/core/request_origin.h"
#include "common/assert.h"
#include "common/hash.h"
#include "common/map.h"
#include "common/message.h"
#include "common/text_list.h"

enum { ALLOCATION_BYTES = 16, TRIM_SHARE = 64 };
enum text { NAME, PATH, CLIENT, METHOD, TASK_ID, TASK_ADDRESS, TEXTS };

struct record {
    struct record *older, *newer, *next_of_group;
    struct group *group;
    int64_t stamp; /* is close to the time, and rises with each record */
    int64_t time_ns;
    uint32_t duration_ms;
    uint32_t lost; /* not 0: the record stands for so many missing requests */
    uint32_t bytes;
    uint16_t status;
    char texts[]; /* in the order of enum text, each with its NUL */
};

struct group {
    struct record *first, *last;
    size_t bytes;
    int64_t kept_since;
    uint64_t hash;
    Skep__ProxyReason reason;
    bool failed;
    char *service_id, *route_name, *route_path;
};

struct request_reader {
    struct request_reader *next;
    struct request_log *log;
    Skep__LogSubscription *m;
    struct record *at; /* the next record to look at; NULL: the next one that is added */
    int64_t until;     /* the stamp of its last record */
    uint64_t lost;
    bool ended;
};

struct request_log {
    struct record *oldest, *newest;
    struct map groups;
    size_t bytes, bytes_max;
    int64_t stamp;
    int64_t begins_at;  /* 0: no agent had earlier requests */
    int64_t kept_since; /* of the groups that are gone */
    struct request_reader *readers;
};

static const char *text_of(const struct record *r, enum text which)
{
    const char *text = r->texts;

    for (enum text i = 0; i < which; i++)
        text += strlen(text) + 1;
    return text;
}

/* ---- selecting ---- */

static bool selects_service(const Skep__RequestSelector *s, const struct group *g)
{
    return !s->only_services || text_list_has(s->service_ids, s->n_service_ids, g->service_id);
}

static bool selects(const Skep__LogSubscription *m, const struct record *r)
{
    const Skep__RequestSelector *s = m->requests;

    if (r->stamp < m->since || r->lost > 0)
        return r->stamp >= m->since;
    if (s->name[0] != '\0' && strcmp(s->name, r->group->route_name) != 0 &&
        strcmp(s->name, text_of(r, NAME)) != 0)
        return false;
    return request_path_within(text_of(r, PATH), s->path) && selects_service(s, r->group);
}

static bool may_select(const Skep__RequestSelector *s, const struct group *g)
{
    const char *dot = strchr(s->name, '.');

    return selects_service(s, g) &&
           (dot == NULL || strcmp(s->name, g->route_name) == 0 ||
            (g->route_name[0] == '*' && strcmp(dot, g->route_name + 1) == 0));
}

/* ---- groups ---- */

static bool is_group_of(const void *group, const void *request)
{
    const struct group *g = group;
    const struct proxy_request *r = request;

    return g->reason == r->reason && g->failed == (r->status >= 500) &&
           strcmp(g->route_name, r->route_name) == 0 && strcmp(g->route_path, r->route_path) == 0 &&
           strcmp(g->service_id, r->service_id) == 0;
}

static size_t group_overhead(const struct group *g)
{
    return sizeof(*g) + strlen(g->service_id) + strlen(g->route_name) + strlen(g->route_path) +
           (size_t)6 * ALLOCATION_BYTES;
}

static struct group *group_of(struct request_log *log, const struct proxy_request *r)
{
    uint64_t hash = hash_str(r->route_name, hash_str(r->route_path, r->reason));
    struct group *g = map_find(&log->groups, hash, is_group_of, r);

    if (g != NULL)
        return g;
    g = xmalloc(sizeof(*g));
    *g = (struct group){ .hash = hash,
                         .reason = r->reason,
                         .failed = r->status >= 500,
                         .service_id = xstrdup(r->service_id),
                         .route_name = xstrdup(r->route_name),
                         .route_path = xstrdup(r->route_path) };
    map_add(&log->groups, hash, g);
    log->bytes += group_overhead(g);
    return g;
}

static void drop_first(struct request_log *log, struct group *g)
{
    struct record *r = g->first;

    ASSERT(r != NULL);
    for (struct request_reader *reader = log->readers; reader != NULL; reader = reader->next) {
        if (reader->at != NULL && r->stamp >= reader->at->stamp && r->stamp <= reader->until &&
            selects(reader->m, r))
            reader->lost += MAX(r->lost, (uint32_t)1);
        if (reader->at == r)
            reader->at = r->newer;
    }
    *(r->older != NULL ? &r->older->newer : &log->oldest) = r->newer;
    *(r->newer != NULL ? &r->newer->older : &log->newest) = r->older;
    g->first = r->next_of_group;
    g->kept_since = MAX(g->kept_since, r->time_ns);
    g->bytes -= r->bytes;
    log->bytes -= r->bytes;
    free(r);
}

/* Frees many records at once, because finding the largest group takes a while. */
static void trim_largest_group(struct request_log *log)
{
    struct group *largest = log->oldest->group;
    struct group *g;

    for (size_t at = 0; (g = map_each(&log->groups, &at)) != NULL;) {
        if (g->bytes > largest->bytes ||
            (g->bytes == largest->bytes && g->first->stamp < largest->first->stamp))
            largest = g;
    }
    size_t kept = largest->bytes - MIN(largest->bytes / 4, log->bytes_max / TRIM_SHARE);

    do
        drop_first(log, largest);
    while (largest->bytes > kept);
    if (largest->first != NULL)
        return;
    log->kept_since = MAX(log->kept_since, largest->kept_since);
    log->bytes -= group_overhead(largest);
    map_remove(&log->groups, largest->hash, largest);
    free(largest->service_id);
    free(largest->route_name);
    free(largest->route_path);
    free(largest);
}

/* ---- adding ---- */

struct request_log *request_log_new(size_t bytes_max)
{
    struct request_log *log = xcalloc(1, sizeof(*log));

    log->bytes_max = bytes_max;
    return log;
}

void request_log_free(struct request_log *log)
{
    if (log == NULL)
        return;
    while (log->oldest != NULL)
        trim_largest_group(log);
    map_deinit(&log->groups);
    free(log);
}

static void add(struct request_log *log, const struct proxy_request *from, uint32_t lost)
{
    const char *texts[TEXTS] = { from->name,   from->path,    from->client,
                                 from->method, from->task_id, from->task_address };
    size_t size = sizeof(struct record);

    for (size_t i = 0; i < TEXTS; i++)
        size += strlen(texts[i]) + 1;
    struct record *r = xmalloc(size);
    struct group *g = group_of(log, from);

    log->stamp = MAX(log->stamp + 1, from->time_ns);
    *r = (struct record){ .older = log->newest,
                          .group = g,
                          .stamp = log->stamp,
                          .time_ns = from->time_ns,
                          .duration_ms = from->duration_ms,
                          .lost = lost,
                          .bytes = (uint32_t)size + ALLOCATION_BYTES,
                          .status = from->status };
    char *end = r->texts;

    for (size_t i = 0; i < TEXTS; i++)
        end = mempcpy(end, texts[i], strlen(texts[i]) + 1);
    *(log->newest != NULL ? &log->newest->newer : &log->oldest) = r;
    *(g->first != NULL ? &g->last->next_of_group : &g->first) = r;
    log->newest = g->last = r;
    g->bytes += r->bytes;
    log->bytes += r->bytes;
    for (struct request_reader *reader = log->readers; reader != NULL; reader = reader->next) {
        if (reader->at == NULL)
            reader->at = r;
    }
    while (log->bytes > log->bytes_max && log->oldest != NULL)
        trim_largest_group(log);
}

void request_log_add(struct request_log *log, const struct proxy_request *r)
{
    log->begins_at = MIN(log->begins_at, r->time_ns);
    add(log, r, 0);
}

void request_log_add_loss(struct request_log *log, uint32_t count, int64_t now_ns)
{
    const struct proxy_request none = { .time_ns = now_ns,
                                        .service_id = "",
                                        .route_name = "",
                                        .route_path = "",
                                        .task_address = "",
                                        .task_id = "",
                                        .client = "",
                                        .method = "",
                                        .name = "",
                                        .path = "" };

    add(log, &none, count);
}

void request_log_begin_at(struct request_log *log, int64_t time_ns)
{
    log->begins_at = time_ns;
}

/* ---- reading ---- */

struct request_reader *request_reader_new(struct request_log *log, const Skep__LogSubscription *m,
                                          int64_t now_ns)
{
    struct request_reader *r = xcalloc(1, sizeof(*r));
    int64_t wanted = m->tail < 0 ? INT64_MAX : m->tail;

    r->log = log;
    r->m = (Skep__LogSubscription *)message_clone(&m->base);
    /* The last note has this stamp, so that a client can follow from there without a gap. */
    if (!m->follow)
        log->stamp = MAX(log->stamp, now_ns) + 1;
    r->until = m->follow ? INT64_MAX : log->stamp;
    for (struct record *at = log->newest; at != NULL && at->stamp >= m->since && wanted > 0;
         at = at->older) {
        r->at = at;
        wanted -= at->lost == 0 && selects(m, at);
    }
    r->next = log->readers;
    log->readers = r;
    return r;
}

void request_reader_free(struct request_reader *r)
{
    if (r == NULL)
        return;
    struct request_reader **link = &r->log->readers;

    while (*link != r)
        link = &(*link)->next;
    *link = r->next;
    message_free(&r->m->base);
    free(r);
}

static Skep__LogPublishEntry *entry_of(struct arena *a, const ProtobufCMessage *m, int64_t stamp)
{
    Skep__LogPublishEntry *entry = MESSAGE_NEW(a, log_publish_entry);

    entry->timestamp = stamp;
    entry->is_stderr = m->descriptor == &skep__request_log_note__descriptor;
    entry->data.data = arena_array(a, protobuf_c_message_get_packed_size(m) + 1, 1);
    entry->data.len = protobuf_c_message_pack(m, entry->data.data);
    return entry;
}

static Skep__LogPublishEntry *note_entry(struct arena *a, uint64_t lost, int64_t kept_since,
                                         int64_t stamp)
{
    Skep__RequestLogNote note = SKEP__REQUEST_LOG_NOTE__INIT;

    note.lost = lost;
    note.kept_since = kept_since;
    return entry_of(a, &note.base, stamp);
}

static Skep__LogPublishEntry *request_entry(struct arena *a, const struct record *r)
{
    Skep__LoggedRequest m = SKEP__LOGGED_REQUEST__INIT;

    m.time = r->time_ns;
    m.client = (char *)text_of(r, CLIENT);
    m.method = (char *)text_of(r, METHOD);
    m.name = (char *)text_of(r, NAME);
    m.path = (char *)text_of(r, PATH);
    m.status = r->status;
    m.duration_ms = r->duration_ms;
    m.route = arena_printf(a, "%s%s", r->group->route_name, r->group->route_path);
    m.task_id = (char *)text_of(r, TASK_ID);
    m.task_address = (char *)text_of(r, TASK_ADDRESS);
    m.reason = r->group->reason;
    Skep__LogPublishEntry *entry = entry_of(a, &m.base, r->stamp);

    entry->service_id = arena_strdup(a, r->group->service_id);
    return entry;
}

static int64_t kept_since(const struct request_reader *r)
{
    int64_t since = MAX(r->log->begins_at, r->log->kept_since);
    const struct group *g;

    for (size_t at = 0; (g = map_each(&r->log->groups, &at)) != NULL;) {
        if (g->kept_since > since && may_select(r->m->requests, g))
            since = g->kept_since;
    }
    return since;
}

Skep__LogPublishEntry *request_reader_next(struct request_reader *r, struct arena *a)
{
    if (r->lost > 0) {
        uint64_t lost = r->lost;

        r->lost = 0;
        return note_entry(a, lost, 0, 0);
    }
    while (r->at != NULL && r->at->stamp <= r->until) {
        const struct record *at = r->at;

        r->at = at->newer;
        if (selects(r->m, at))
            return at->lost > 0 ? note_entry(a, at->lost, 0, at->stamp) : request_entry(a, at);
    }
    if (r->m->follow || r->ended)
        return NULL;
    r->ended = true;
    return note_entry(a, 0, kept_since(r), r->until);
}
