/* Finds the revisions to which no rollback should return. Pure. */
#ifndef SKEP_COMMON_MODEL_REVISION_FAILURE_H
#define SKEP_COMMON_MODEL_REVISION_FAILURE_H

#include <stdbool.h>

#include "proto/history.pb-c.h"

/* Tells whether the entry has a spec that failed, there or in the revision that brought it. */
bool revision_holds_failure(const Skep__History *h, const Skep__HistoryEntry *entry);

/* Returns the image in the member's spec, or "" if that is not known. */
typedef const char *revision_image_fn(const void *ctx, const Skep__HistoryMember *m);
/* Returns the last revision that gave the service this image, if it has failed there; else 0. */
uint64_t revision_of_failed_image(const Skep__History *h, const char *service_id, const char *image,
                                  revision_image_fn *image_of, const void *ctx);

#endif
