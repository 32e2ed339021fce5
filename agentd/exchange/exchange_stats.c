/* Adds the traffic counters of the interfaces that agentd made to the engine's responses to `docker
 * stats`, which are one line of JSON a second. */
#include <inttypes.h>
#include <string.h>

#include "agentd/exchange/internal.h"
#include "agentd/worker/engine_calls.h"
#include "agentd/worker/stats.h"

enum { LINE_BYTES_MAX = 512 << 10, NET_DEV_BYTES_MAX = 64 << 10 };

struct exchange_stats {
    struct exchange *x;
    struct exchange_end *end;
    struct buf line;
};

struct exchange_stats *exchange_stats_new(struct exchange *x, const char *method, const char *path,
                                          struct exchange_end *end)
{
    struct exchange_stats *s;

    if (!engine_calls_stats(method, path))
        return NULL;
    s = xcalloc(1, sizeof(*s));
    s->x = x;
    s->end = end;
    buf_init(&s->line, LINE_BYTES_MAX);
    return s;
}

void exchange_stats_free(struct exchange_stats *s)
{
    if (s == NULL)
        return;
    buf_deinit(&s->line);
    free(s);
}

/* Returns the pid of a task's or an attached container; 0 when agentd does not manage it. */
static int32_t process_of(const struct exchange *x, const char *container_id)
{
    for (size_t i = 0; i < x->o.table->count; i++) {
        const struct container_facts *f = &x->o.table->entries[i]->task.container;

        if (strcmp(f->id, container_id) == 0)
            return f->pid;
    }
    return attached_process(x->o.attached, container_id);
}

static void pass_on(struct exchange_stats *s)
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

void exchange_stats_feed(struct exchange_stats *s, const char *data, size_t size)
{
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

void exchange_stats_finish(struct exchange_stats *s)
{
    if (s != NULL && s->line.size > 0)
        pass_on(s);
}
