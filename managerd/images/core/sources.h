/* Decides from which node an agent gets an image that it lacks. Pure.
 *
 * A node may ask only for the image of one of its own tasks, for one that it is to keep, or for one
 * that it needs for a volume. The sources are the image's keepers and the nodes whose tasks have
 * had it. If there is none, the first node to ask pulls from the registry, and the others wait for
 * it. Images are always named by digest. The leader remembers recent requests in memory only; a new
 * leader does without them. */
#ifndef SKEP_MANAGERD_IMAGES_CORE_SOURCES_H
#define SKEP_MANAGERD_IMAGES_CORE_SOURCES_H

#include "managerd/model/core.h"
#include "proto/images.pb-c.h"

enum {
    IMAGE_SOURCES_NOTES_MAX = 4096, /* beyond it the oldest request is forgotten */
    IMAGE_SOURCES_FAILED_MAX = 16,
    IMAGE_SOURCES_TARGETS_MAX = 4,    /* that one source serves an image to at a time */
    IMAGE_SOURCES_PULL_MS = 5000,     /* others wait this long after a puller's last word */
    IMAGE_SOURCES_BUSY_MS = 30 * 1000 /* a transfer or a failed pull counts for this long */
};

struct image_sources {
    struct image_note *notes;
    size_t count;
};
void image_sources_deinit(struct image_sources *s);

struct image_sources_call {
    const struct core_env *env;
    const char *node_id; /* from the verified certificate */
    struct arena *arena; /* holds the answer */
    bool for_volume;     /* a move or a standby copy needs the image on this node */
};
/* The caller passes a grant in the answer on to its source. */
int image_sources_ask(struct image_sources *s, const struct image_sources_call *c,
                      const Skep__ImageSourceRequest *req, Skep__ImageSourceResponse *ret,
                      struct err *e) MUST_CHECK;

#endif
