/* Adds what the engine does not know to its responses while they pass. Those to `docker stats`, one
 * line of JSON a second, get the traffic counters of the interfaces that agentd made. Descriptions
 * of containers get the cluster networks that were connected later (ctl/api/engine/attached.c). */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agentd/exchange/internal.h"
#include "agentd/exchange/core/engine_calls.h"
#include "agentd/exchange/core/stats.h"

enum {
    LINE_BYTES_MAX = 512 << 10,
    NET_DEV_BYTES_MAX = 64 << 10,
    ADDED_BYTES_MAX =
        1 << 20, /* for each read from the engine, so that the exchange can buffer it */
};

struct exchange_filter {
    struct exchange *x;
    struct exchange_end *end;
    bool stats;
    struct buf line; /* of a description: the start of the text since the last comma */
};

static bool describes_containers(const char *method, const char *path)
{
    CLEANUP_FREE char *plain = xstrndup(path, strcspn(path, "?"));

    return strcmp(method, "GET") == 0 && fnmatch("*/containers*/json", plain, 0) == 0;
}

struct exchange_filter *exchange_filter_new(struct exchange *x, const char *method,
                                            const char *path, struct exchange_end *end)
{
    struct exchange_filter *s;
    bool stats = engine_calls_stats(method, path);

    if (!stats && !(describes_containers(method, path) && attached_any_changed(x->ag->attached)))
        return NULL;
    s = xcalloc(1, sizeof(*s));
    s->x = x;
    s->end = end;
    s->stats = stats;
    buf_init(&s->line, LINE_BYTES_MAX);
    return s;
}

void exchange_filter_free(struct exchange_filter *s)
{
    if (s == NULL)
        return;
    buf_deinit(&s->line);
    free(s);
}

/* Returns the pid of a task's or an attached container; 0 when agentd does not manage it. */
static int32_t process_of(const struct exchange *x, const char *container_id)
{
    for (size_t i = 0; i < x->ag->table.count; i++) {
        const struct container_facts *f = &x->ag->table.entries[i]->task.container;

        if (strcmp(f->id, container_id) == 0)
            return f->pid;
    }
    return attached_process(x->ag->attached, container_id);
}

static void pass_on(struct exchange_filter *s)
{
    CLEANUP_BUF struct buf net_dev = BUF_INIT(NET_DEV_BYTES_MAX);
    CLEANUP_BUF struct buf out = BUF_INIT(LINE_BYTES_MAX + 4 * NET_DEV_BYTES_MAX);
    char id[CONTAINER_ID_CHARS + 1];
    int32_t pid = stats_lacks_networks(buf_str(&s->line), id) ? process_of(s->x, id) : 0;

    if (pid > 0) {
        CLEANUP_FREE char *path = xasprintf("/proc/%" PRId32 "/net/dev", pid);

        if (buf_read_file(&net_dev, path, NULL) == 0 &&
            stats_append(&out, buf_str(&s->line), buf_str(&net_dev)) == 0)
            exchange_end_write(s->end, out.data, out.size);
        else
            pid = 0;
    }
    if (pid <= 0)
        exchange_end_write(s->end, s->line.data, s->line.size);
    buf_clear(&s->line);
}

/* Returns the malloc'ed members that follow the text in s->line, or NULL. They follow a container's
 * id, which is the first member of its description. */
static char *members_to_add(struct exchange_filter *s)
{
    const char *text = buf_str(&s->line);
    char id[CONTAINER_ID_CHARS + 1];

    if (sscanf(text + (text[0] == '['), "{\"Id\":\"%64[0-9a-f]", id) != 1)
        return NULL;
    return attached_changes(s->x->ag->attached, id);
}

static void feed_descriptions(struct exchange_filter *s, const char *data, size_t size)
{
    size_t written = 0, added = 0;

    for (size_t at = 0; at < size;) {
        const char *comma = memchr(data + at, ',', size - at);
        size_t part = comma != NULL ? (size_t)(comma - data) + 1 - at : size - at;
        bool fits = buf_append(&s->line, data + at, part) == 0;

        at += part;
        if (comma == NULL)
            break;
        CLEANUP_FREE char *members = fits ? members_to_add(s) : NULL;

        buf_clear(&s->line);
        if (members == NULL || added + strlen(members) > ADDED_BYTES_MAX)
            continue;
        exchange_end_write(s->end, data + written, at - written);
        exchange_end_write(s->end, members, strlen(members));
        added += strlen(members);
        written = at - 1; /* repeats the comma */
    }
    exchange_end_write(s->end, data + written, size - written);
}

void exchange_filter_feed(struct exchange_filter *s, const char *data, size_t size)
{
    if (!s->stats) {
        feed_descriptions(s, data, size);
        return;
    }
    while (size > 0) {
        const char *newline = memchr(data, '\n', size);
        size_t part = newline != NULL ? (size_t)(newline - data) + 1 : size;

        if (buf_append(&s->line, data, part) < 0) { /* too long for a stats line: pass it on */
            exchange_end_write(s->end, s->line.data, s->line.size);
            exchange_end_write(s->end, data, part);
            buf_clear(&s->line);
        } else if (newline != NULL) {
            pass_on(s);
        }
        data += part;
        size -= part;
    }
}

void exchange_filter_finish(struct exchange_filter *s)
{
    if (s != NULL && s->stats && s->line.size > 0)
        pass_on(s);
}
