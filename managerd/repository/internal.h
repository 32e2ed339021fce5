/* Declares what runs on an operation's thread. These functions block, and leave their error in the
 * operation's result. Private to this folder. */
#ifndef SKEP_MANAGERD_REPOSITORY_INTERNAL_H
#define SKEP_MANAGERD_REPOSITORY_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/restic/restic.h"
#include "common/restic/snapshots.h"
#include "managerd/repository/repository.h"

/* The stall limit of commands that only read or write small files. */
enum { BRIEF_STALL_MS = 30 * 1000 };

struct operation {
    /* Only the loop uses these. */
    struct operation *next;
    pthread_t thread;
    bool has_thread, reported;
    repository_done_fn *done;
    void *ctx;

    atomic_bool cancelled, ended;
    int (*run)(struct operation *op);
    Skep__BackupJob *job; /* NULL for a call */

    /* The thread owns these until it has ended. */
    struct arena arena;
    Skep__BackupAccess *access;
    const char *cache, *cluster_id, *snapshot_id;
    struct store_snapshot *content; /* to upload */
    const char *images;             /* the marks of the images in it */
    struct restic *restic;          /* the last one */
    struct store *state;
    uint64_t added_bytes;
    struct repository_result result;
};

struct listed {
    Skep__BackupSnapshot *snapshot;
    const char *first_id; /* before it was tagged */
    bool complete;
    const char *cluster_id, *images; /* of a state; NULL = unknown */
};
struct listing {
    struct listed *all; /* newest first */
    size_t count;
};

/* commands.c */
int operation_run(struct operation *op, struct restic_command c) MUST_CHECK;
/* Runs a brief command without a lock. */
int operation_read(struct operation *op, const char *const *args) MUST_CHECK;
/* Runs a command, and once more if a lock was in its way. */
int operation_run_locked(struct operation *op, struct restic_command c) MUST_CHECK;
const char *operation_output(const struct operation *op);
int operation_remove_locks(struct operation *op) MUST_CHECK;
int operation_list(struct operation *op, struct listing *ret) MUST_CHECK;
int operation_list_complete(struct operation *op) MUST_CHECK;
const struct listed *listing_newest_state(const struct listing *l);

/* state.c */
/* Runs on the loop, before the thread starts. */
void operation_take_state(struct operation *op, const struct store *store);
int operation_upload_state(struct operation *op) MUST_CHECK;
int operation_read_state(struct operation *op) MUST_CHECK;
bool listing_needs_image(const struct listing *l, const char *reference);

int operation_open(struct operation *op) MUST_CHECK;   /* open.c */
int operation_do_job(struct operation *op) MUST_CHECK; /* jobs.c */

#endif
