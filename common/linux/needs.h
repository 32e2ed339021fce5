/* Checks ahead of time that this host has what later work needs, such as a program that runs only
 * after an election. The checks run in a job, because a file system or a server may not answer.
 * Loop thread. */
#ifndef SKEP_COMMON_LINUX_NEEDS_H
#define SKEP_COMMON_LINUX_NEEDS_H

#include "common/arena.h"
#include "common/loop.h"

enum { NEEDS_MAX = 128, NEEDS_TEXT_BYTES_MAX = 900 };
/* A check is repeated after these times, if it has failed and if it has passed. */
enum { NEEDS_RETRY_MS = 10 * 1000, NEEDS_RECHECK_MS = 3600 * 1000 };
enum { NEEDS_CHECK_MS_MAX = 30 * 1000 }; /* a check that takes longer counts as failed */
enum { NEEDS_OUTAGE_MS = 120 * 1000 };   /* a server may be away for so long, as in a reboot */

/* Runs on the job's thread, and changes nothing. Its error says what to do. ERR_UNAVAILABLE is a
 * lack only when it has lasted for NEEDS_OUTAGE_MS. */
typedef int need_check_fn(const char *name, struct err *e);

struct need {
    need_check_fn *check;
    const char *name;
    const char *purpose; /* completes "It cannot ..." */
    uint64_t stamp;      /* of its files; a change makes the check due */
};

struct need_list { /* zero-initialise */
    struct need items[NEEDS_MAX];
    size_t count;
};

/* Borrows the texts. Ignores a need that is listed already, and those that find no room. */
void need_add(struct need_list *l, need_check_fn *check, const char *name, const char *purpose);
/* Has the last need checked again as soon as this file appears, changes or goes. The loop looks at
 * the file, so it must be on a local disk. */
void need_watch(struct need_list *l, const char *path);

struct needs { /* zero-initialise */
    struct needs_round *done, *running;
};

/* Waits only briefly for a check. */
void needs_deinit(struct needs *n);
/* Starts the checks of the list that are new or due, unless one of them still runs. */
void needs_check(struct needs *n, struct loop *loop, const struct need_list *l, uint64_t now_ms);
/* Returns what the checks have found, as sentences: "" if the host lacks nothing, and NULL before
 * the first result. */
char *needs_lacks(struct needs *n, uint64_t now_ms, struct arena *a);

#endif
