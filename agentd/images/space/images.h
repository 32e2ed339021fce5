/* Watches the space in the engine's data folders. While it is low, removes images that this agent
 * pulled and that nothing needs, the least recently pulled first. Loop thread.
 *
 * The images that the agent pulled are listed in <state-dir>/pulled-images, because an engine
 * cannot label an image. Without that file no image is removed. An image leaves the list when
 * somebody else pulls, loads or tags it. */
#ifndef SKEP_AGENTD_IMAGES_SPACE_IMAGES_H
#define SKEP_AGENTD_IMAGES_SPACE_IMAGES_H

#include "agentd/engine/docker/engine.h"
#include "common/rpc/rpc.h"
#include "proto/health.pb-c.h"

struct images_options {
    struct loop *loop;
    struct engine *engine;
    const char *state_dir; /* borrowed */
    bool keep;             /* no image is ever removed */
    /* Reports why the disk is full, or "": after the first measurement, and after every change. */
    void (*disk_changed)(void *ctx, const char *why);
    /* Calls the leader. The owner ends such a call before images_free(). */
    int (*call)(void *ctx, const struct rpc_request *r, rpc_done_fn *done, void *done_ctx,
                struct err *e);
    void *ctx;
};

struct images;
struct images *images_new(const struct images_options *o);
/* NULL is allowed. */
void images_free(struct images *im);

/* Learns the folders to watch from the engine's answer to /info. Among `paths` is containerd's data
 * folder, which that answer does not name. */
void images_set_engine(struct images *im, const char *info, size_t size, char *const *paths,
                       size_t path_count);
/* Returns the folder in which the engine unpacks images, or "" while that is unknown. */
const char *images_engine_folder(const struct images *im);
/* Returns all folders in which it may keep images, beginning with that one. */
char *const *images_folders(const struct images *im, size_t *ret_count);
/* Returns the fullest of the watched file systems, or NULL while none is measured. */
Skep__HostDisk *images_disk(struct images *im);
/* Returns whether the engine uses containerd's image store. */
bool images_in_containerd(const struct images *im);
/* Notes that a task is about to use an image, which the leader's last answer may not have known. */
void images_note_task(struct images *im);

struct images_pull {
    const char *reference;
    bool by_digest;
    bool was_present; /* the engine had an image of that name before */
    bool downloaded;  /* the image that it has now is new on this host */
};
/* Notes a pull that has succeeded. */
void images_note_pull(struct images *im, const struct images_pull *pull);

#endif
