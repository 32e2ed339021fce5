/* Runs restic 0.14 or newer. Its credentials are never on a disk, in its arguments or in an error.
 * It is killed when the thread that started it ends. Any thread, one per process of restic. */
#ifndef SKEP_COMMON_RESTIC_RESTIC_H
#define SKEP_COMMON_RESTIC_RESTIC_H

#include "common/arena.h"
#include "common/buf.h"
#include "proto/backups.pb-c.h"

enum { RESTIC_POLL_MS = 50, RESTIC_STALL_MS = 10 * 60 * 1000 };

#define RESTIC_ARGS(...) ((const char *const[]){ __VA_ARGS__, NULL })

/* Nothing of it is used after restic_start() has returned. */
struct restic_command {
    const Skep__BackupAccess *access;
    const char *const *args; /* RESTIC_ARGS("restore", id, "--target", path) */
    const char *cache;       /* a folder that restic creates; NULL = no cache */
    const int *input_fd;     /* NULL = no input */
    const int *output_fd;    /* NULL = restic_output() collects it */
    size_t output_max;       /* more output is an error; 0 = only the end of it is kept */
    uint32_t stall_ms;       /* how long restic may move no data; 0 = RESTIC_STALL_MS */
    /* As in struct spawn. It must leave /proc, /tmp, the system's programs and a repository's
     * folder in sight. */
    void (*prepare)(const void *ctx);
    const void *ctx;
};

struct restic;

/* Never returns NULL: restic_result() reports a failure to start. */
struct restic *restic_start(const struct restic_command *c);
/* Returns true when restic has ended. An event loop calls it every RESTIC_POLL_MS with 0. */
bool restic_poll(struct restic *r, uint32_t wait_ms);
/* Waits for restic's end, and cancels it when cancel_fd is readable. cancel_fd may be -1. */
void restic_wait(struct restic *r, int cancel_fd);
/* Asks restic to remove its lock and end. restic_poll() kills it if that takes some seconds. */
void restic_cancel(struct restic *r);
/* Does not wait: a restic that still runs is cancelled in the background. NULL is allowed. */
void restic_free(struct restic *r);

/* Returns 0, or says why the ended restic has failed:
 *   -ERR_UNAUTHENTICATED  wrong password     -ERR_NOT_FOUND    no repository there
 *   -ERR_PERMISSION       refused, read-only -ERR_NO_SPACE     full
 *   -ERR_BUSY             locked             -ERR_CORRUPT      damaged
 *   -ERR_UNAVAILABLE      unreachable        -ERR_TIMEOUT      stalled
 *   -ERR_CANCELED         cancelled, killed  -ERR_UNSUPPORTED  not installed
 * A backup that could not read every file has failed. */
int restic_result(const struct restic *r, struct err *e) MUST_CHECK;
const struct buf *restic_output(const struct restic *r);
/* Tells whether the cause of a result may pass without an operator. */
bool restic_may_pass(int rc);

#endif
