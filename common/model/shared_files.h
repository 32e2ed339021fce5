/* Tells which data a service has declared as plain files, which two versions may write at once and
 * the former can read. Only a mount declares that, so an image's VOLUME needs one too. Pure. */
#ifndef SKEP_COMMON_MODEL_SHARED_FILES_H
#define SKEP_COMMON_MODEL_SHARED_FILES_H

#include <stddef.h>

#include "proto/objects.pb-c.h"

/* Returns the spec's mount if it has the declaration, or NULL. An anonymous one has the source "".
 */
const Skep__Mount *shared_files_mount(const Skep__ServiceSpec *spec, const char *source,
                                      const char *target);
/* Return the path of an anonymous volume that the spec does not declare, or NULL: among those of
 * a task, and among those that the service has recorded for its replicas. */
const char *shared_files_lacking(const Skep__ServiceSpec *spec, Skep__KeyValue *const *volumes,
                                 size_t count);
const char *shared_files_lacking_in(const Skep__Service *service);

#endif
