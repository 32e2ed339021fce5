/* Reads or erases the kept logs that a subscription selects. Each job yields some more lines. */
#ifndef SKEP_AGENTD_LOGS_READER_H
#define SKEP_AGENTD_LOGS_READER_H

#include "agentd/logs/copy.h"

enum { RELAY_LINE_OVERHEAD = 64 }; /* of a line in the buffer and in the message */

struct line {
    struct line *next;
    Skep__LogOrigin *origin;       /* owned, or NULL; it holds for the later lines too */
    struct id task_id, service_id; /* a request has only the second */
    int64_t timestamp_ns;
    size_t size, details_size;
    bool is_stderr;
    uint8_t data[]; /* the line, then its details and a NUL */
};
struct line *relay_line_new(const char *task_id, const struct log_line *l);

struct kept_reader { /* belongs to the job while one runs */
    void *owner;
    struct arena arena;
    struct log_shelf *shelf;
    const Skep__LogSubscription *m;
    /* These are the spans that the engine has served, or for a deletion the tasks that may still
     * have lines there. */
    struct piece **live;
    size_t live_count;
    struct log_copy **running; /* the containers whose logs no copy has checked for rotation */
    size_t running_count;

    struct line *lines; /* the results */
    Skep__KeptLogNote **notes;
    size_t note_count;
    struct err error;
    bool ended;

    struct kept_step *steps; /* the files that are left; the next one is the last */
    size_t step_count, at;
    struct buf file;
    struct piece piece;
    int64_t skip; /* lines of this file that come before the tail */
};

void kept_reader_run(void *reader, struct job *job);
void kept_reader_free(void *reader);

#endif
