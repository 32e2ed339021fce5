/* Holds the folder of kept logs and its index within the budget. The loop may call only the first
 * three functions, because the others wait for the disk. */
#ifndef SKEP_AGENTD_LOGS_SHELF_H
#define SKEP_AGENTD_LOGS_SHELF_H

#include <pthread.h>

#include "agentd/logs/core/piece.h"
#include "common/buf.h"

struct log_shelf {
    char *folder;
    uint64_t bytes_max;
    _Atomic unsigned users;   /* a thread on a hung disk may outlive the agent */
    _Atomic unsigned readers; /* their threads, which such a disk would pile up */
    _Atomic uint64_t cluster; /* its key, or 0 outside a cluster; the loop sets it */
    pthread_mutex_t lock;     /* for the rest */
    bool loaded;
    uint64_t last_number, bytes; /* bytes and files count only the pieces with lines */
    struct piece *pieces;        /* in the order of piece_precedes() */
    size_t count, capacity, files;
};

struct log_shelf *log_shelf_new(const char *state_dir, uint64_t bytes_max);
struct log_shelf *log_shelf_share(struct log_shelf *s);
void log_shelf_release(struct log_shelf *s);

/* Stores a piece durably, and makes room for it. */
int log_shelf_add(struct log_shelf *s, const struct piece *p, const void *lines, struct err *e);
/* Reads a file, and returns the offset of its lines, or 0 if it is missing or damaged. */
size_t log_shelf_read(const struct log_shelf *s, uint64_t number, struct buf *b, struct piece *ret);

/* Also deletes what is too old, too much or another cluster's. The functions below need it. */
void log_shelf_lock(struct log_shelf *s);
void log_shelf_unlock(struct log_shelf *s);
/* Returns the mark of that task, or for a loss or deletion that of its service, or NULL. */
struct piece *log_shelf_find(struct log_shelf *s, enum piece_kind kind, const Skep__LogOrigin *o);
/* Sets or advances a mark. If the disk refuses it, it lasts until the agent ends. */
int log_shelf_mark(struct log_shelf *s, enum piece_kind kind, struct piece p, struct err *e);
int log_shelf_remove(struct log_shelf *s, struct piece *p, struct err *e);

#endif
