/* Watches the space in the engine's data folders. While it is low, removes images that this agent
 * pulled and that nothing needs, the least recently pulled first. Loop thread.
 *
 * The images that the agent pulled are listed in <state-dir>/pulled-images, because an engine
 * cannot label an image. Without that file no image is removed. An image leaves the list when
 * somebody else pulls, loads or tags it. */
#ifndef SKEP_AGENTD_IMAGES_SPACE_IMAGES_H
#define SKEP_AGENTD_IMAGES_SPACE_IMAGES_H

#include "agentd/engine/docker/engine.h"
#include "agentd/part/part.h"
#include "common/rpc/rpc.h"
#include "proto/health.pb-c.h"

/* Returns the folder in which the engine unpacks images, or "" while that is unknown. */
const char *images_engine_folder(const struct images *im);
/* Returns all folders in which it may keep images, beginning with that one. */
char *const *images_folders(const struct images *im, size_t *ret_count);
/* Returns whether the engine uses containerd's image store. */
bool images_in_containerd(const struct images *im);
/* Where that store is. The socket is "" with the classic store. */
struct images_containerd {
    char socket[108], space[80], snapshotter[64];
};
const struct images_containerd *images_containerd(const struct images *im);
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
