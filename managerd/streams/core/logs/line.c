#include "managerd/streams/core/logs/line.h"

#include <string.h>

#include "common/message.h"

struct waiting_line *waiting_line_new(const Skep__LogPublishEntry *entry, const char *service_id,
                                      const char *task_id, const char *node_id,
                                      const Skep__LogOrigin *origin)
{
    size_t size = entry->data.len, details_size = strlen(entry->details);
    size_t origin_size = origin != NULL ? skep__log_origin__get_packed_size(origin) : 0;
    struct waiting_line *l = xcalloc(1, sizeof(*l) + size + details_size + origin_size);

    l->timestamp = entry->timestamp;
    l->is_stderr = entry->is_stderr;
    memcpy(l->task_id, task_id, strlen(task_id) + 1);
    memcpy(l->service_id, service_id, strlen(service_id) + 1);
    memcpy(l->node_id, node_id, strlen(node_id) + 1);
    l->size = size;
    if (size > 0)
        memcpy(l->data, entry->data.data, size);
    l->details_size = details_size;
    memcpy(l->data + size, entry->details, details_size);
    if (origin != NULL)
        l->origin_size = skep__log_origin__pack(origin, l->data + size + details_size);
    return l;
}

size_t waiting_line_bytes(const struct waiting_line *l)
{
    return sizeof(*l) + l->size + l->details_size + l->origin_size;
}

Skep__LogMessage *waiting_line_message(const struct waiting_line *l, struct arena *a)
{
    Skep__LogMessage *m = MESSAGE_NEW(a, log_message);
    ProtobufCAllocator in_arena = message_arena_allocator(a);

    m->timestamp = l->timestamp;
    m->is_stderr = l->is_stderr;
    m->task_id = arena_strdup(a, l->task_id);
    m->service_id = arena_strdup(a, l->service_id);
    m->node_id = arena_strdup(a, l->node_id);
    m->data = (ProtobufCBinaryData){ .len = l->size, .data = arena_dup(a, l->data, l->size) };
    if (l->details_size > 0)
        m->details = arena_printf(a, "%.*s", (int)l->details_size, (const char *)l->data + l->size);
    if (l->origin_size > 0)
        m->origin = skep__log_origin__unpack(&in_arena, l->origin_size,
                                             l->data + l->size + l->details_size);
    return m;
}
