/* Keeps the steps that agents shall run, with what they have reported. The mover derives the steps
 * from the store in every run, so a new leader loses nothing but the count of attempts. Pure.
 * Private to this folder. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_STEPS_H
#define SKEP_MANAGERD_VOLUMES_CORE_STEPS_H

#include "common/arena.h"
#include "common/id.h"
#include "proto/volume_steps.pb-c.h"

enum {
    STEP_ATTEMPTS = 4, /* after these an operation gives up; cleaning up goes on */
    STEP_RETRY_MS = 500,
    STEP_RETRY_MS_MAX = 30 * 1000,
    STEP_PULL_RETRY_MS_MAX = 600 * 1000, /* registries limit requests */
    STEP_PULL_AGAIN_MS = 3600 * 1000,    /* after a success: somebody may have removed the image */
    STEP_ERROR_BYTES_MAX = 400,
};

struct step_result {
    bool done;
    bool failed;  /* another attempt is not expected to help */
    bool refused; /* all attempts are used up, and the cause does not pass by itself */
    uint64_t bytes_done, bytes_total;
    int64_t taken_at;
    struct id identity; /* of a fetched copy */
    uint64_t generation;
    char error[STEP_ERROR_BYTES_MAX]; /* of the last attempt that failed */
};

struct steps;
struct steps *steps_new(void);
void steps_free(struct steps *s);

/* Begins a new list. Steps that are not wanted again before steps_end() are cancelled. */
void steps_begin(struct steps *s, uint64_t now_ms);
/* Lists the step for the node, and repeats it after a failure. step->id is its key. */
void steps_want(struct steps *s, const char *node_id, const Skep__VolumeStep *step);
/* Tells whether steps_want() would begin an attempt. */
bool steps_is_due(const struct steps *s, const char *key);
/* Keeps a step that is due, with its count of attempts, and does not repeat it yet. */
void steps_hold(struct steps *s, const char *key);
/* Returns the time of the next repetition, or UINT64_MAX. */
uint64_t steps_end(struct steps *s);
/* Returns what is known of a step; nothing is set for one that is not listed. */
const struct step_result *steps_result(const struct steps *s, const char *key);
/* Implements mover_image_lack(); image NULL: any. */
const char *steps_image_lack(const struct steps *s, const char *node_id, const char *image);

/* Takes an agent's status. Returns true when it has ended one of that node's steps. */
bool steps_report(struct steps *s, const char *node_id, const Skep__VolumeStepStatus *status);
/* Returns the node's steps, which are valid until steps_begin(). */
size_t steps_of_node(const struct steps *s, const char *node_id, struct arena *a,
                     Skep__VolumeStep ***ret);
/* Takes a node whose list has changed. Returns false when there is none. */
bool steps_next_changed(struct steps *s, struct id *ret_node);

#endif
