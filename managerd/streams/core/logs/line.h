/* Holds a line of a log while it waits for its reader. Pure. */
#ifndef SKEP_MANAGERD_STREAMS_CORE_LOGS_LINE_H
#define SKEP_MANAGERD_STREAMS_CORE_LOGS_LINE_H

#include "common/arena.h"
#include "common/id.h"
#include "proto/control.pb-c.h"

/* It is one block of memory. */
struct waiting_line {
    struct waiting_line *next;
    int64_t timestamp;
    bool is_stderr;
    char task_id[ID_CHARS + 1], service_id[ID_CHARS + 1], node_id[ID_CHARS + 1];
    size_t size, details_size, origin_size;
    uint8_t data[]; /* the line, its details, and the packed origin of a kept log */
};

/* Each ID must be valid or "". origin may be NULL. */
struct waiting_line *waiting_line_new(const Skep__LogPublishEntry *entry, const char *service_id,
                                      const char *task_id, const char *node_id,
                                      const Skep__LogOrigin *origin);
size_t waiting_line_bytes(const struct waiting_line *l);
Skep__LogMessage *waiting_line_message(const struct waiting_line *l, struct arena *a);

#endif
