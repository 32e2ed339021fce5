/* Declares what the files of this folder share. */
#ifndef SKEP_AGENTD_IMAGES_SPACE_INTERNAL_H
#define SKEP_AGENTD_IMAGES_SPACE_INTERNAL_H

#include "agentd/engine/docker/json.h"
#include "agentd/images/space/images.h"
#include "agentd/images/core/policy.h"
#include "agentd/session/link/link.h"
#include "common/buf.h"

enum { IMAGES_CALL_MS = 60 * 1000, IMAGES_FOLDERS_MAX = 48 };

struct images {
    struct agent *ag;
    struct loop_timer timer;

    /* images.c */
    char *folders[IMAGES_FOLDERS_MAX];
    size_t folder_count;
    struct images_containerd containerd;
    struct measurement *measurement; /* under way */
    bool measured;                   /* at least once */
    enum disk_state state;
    Skep__HostDisk disk;
    char why[256]; /* the disk is full; "": it is not */

    /* tracking.c */
    struct owned owned;
    struct lookup *lookups; /* of images that were just pulled */
    struct engine_call *events;
    struct buf event; /* the line that is arriving */
    bool save_failed;

    /* cleanup.c */
    bool cleaning;
    uint64_t began_ms, cleaned_ms, pause_ms;
    bool task_came; /* since the leader was asked */
    struct engine_call *call;
    struct engine_image *listed;
    size_t listed_count;
    char *removing; /* the image's id */
};

/* measure.c: measures folders on a thread, because a dead file system may never answer. */
struct measurement *measurement_start(struct images *im, void (*on_end)(struct images *im));
/* Returns false while the thread runs. *ret_folder, the one in the worst state, lives as long as p.
 */
bool measurement_result(const struct measurement *p, enum disk_state *ret_state,
                        const char **ret_folder, Skep__HostDisk *ret_disk);
/* Does not wait for the thread. NULL is allowed. */
void measurement_free(struct measurement *p);

/* tracking.c */
void tracking_start(struct images *im);
void tracking_tick(struct images *im, uint64_t now_ms);
void tracking_flush(struct images *im);
void tracking_stop(struct images *im);
/* Returns the tags and digests of an image that the engine described, in new memory. */
char *tracking_names(const json_t *image);

/* cleanup.c */
/* Removes one image, unless that is under way or there was none to remove a moment ago. */
void cleanup_start(struct images *im, uint64_t now_ms);
void cleanup_stop(struct images *im);

#endif
