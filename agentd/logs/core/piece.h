/* Defines the files of kept logs, which of their lines a reader gets, and which file goes when room
 * is short. ../README.md has the format. Pure. */
#ifndef SKEP_AGENTD_LOGS_CORE_PIECE_H
#define SKEP_AGENTD_LOGS_CORE_PIECE_H

#include "common/model/kept_logs.h"
#include "proto/dispatcher.pb-c.h"

enum { PIECE_HEAD_BYTES_MAX = 2048, PIECE_BODY_BYTES_MAX = 1 << 20, PIECE_LINE_HEAD_BYTES = 17 };

/* All kinds but the first are marks, which have no lines. */
enum piece_kind {
    PIECE_LINES,
    PIECE_UNFINISHED, /* the task's copy is under way, or was cut short */
    PIECE_LOST,       /* lines of the service up to last_ns were dropped */
    PIECE_ERASED,     /* they were deleted, and may not be kept again */
};

struct piece {
    enum piece_kind kind;
    uint32_t size, crc; /* of its lines */
    int64_t first_ns, last_ns;
    uint64_t version, container, cluster; /* the last two are keys */
    uint64_t number, service;             /* the file's name and a key; neither is in the head */
    Skep__LogOrigin *origin;
};

uint64_t piece_key(const char *text);
/* Both return the size of the head, or 0 if it is invalid. The caller frees ret->origin. */
size_t piece_encode(const struct piece *p, uint8_t head[PIECE_HEAD_BYTES_MAX]);
size_t piece_decode(const uint8_t *head, size_t size, struct piece *ret);
uint64_t piece_disk_bytes(const struct piece *p);

/* Tells whether a comes first in the order of service, version and time. */
bool piece_precedes(const struct piece *a, const struct piece *b);
/* Finds, among pieces in that order, the oldest lines of the largest version of the largest
 * service. Some piece must have lines. */
size_t piece_choose_victim(const struct piece *all, size_t count, bool by_files);

/* Deleting a service's logs includes those of its `compose run`, which have names of their own. */
const char *piece_selected_name(const Skep__KeptLogSelector *s, const Skep__LogOrigin *o);
bool piece_is_selected(const Skep__KeptLogSelector *s, const Skep__LogOrigin *o);
/* Searches in either case of ASCII letters. */
bool piece_line_contains(const char *data, size_t size, const char *text);

#endif
