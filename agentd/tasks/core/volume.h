/* Interprets a volume's options: finds the host paths that the engine's local driver hands to
 * mount(2), and compares an existing volume with the one that a task asks for. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_VOLUME_H
#define SKEP_AGENTD_TASKS_CORE_VOLUME_H

#include <jansson.h>
#include <stddef.h>

#include "common/err.h"
#include "proto/dispatcher.pb-c.h"

struct volume_options { /* borrowed; "" = not given */
    const char *type, *device, *o;
};
typedef void volume_path_fn(void *ctx, const char *path);

/* Calls tell() for every host path that such a volume mounts or reads: a bound directory, a block
 * device, the layers of an overlayfs. Paths are absolute; relative ones are resolved from /, where
 * the engine runs. Some values may not be paths at all, and then do not exist. */
void volume_paths(const struct volume_options *v, volume_path_fn *tell, void *ctx);

/* Compares the body of POST /volumes/create with the engine's answer. The engine returns a volume
 * that exists already as it is, whatever was asked for; -ERR_CONFLICT then names the difference. */
int volume_check_created(const char *request, const char *answer, size_t size,
                         struct err *e) MUST_CHECK;

/* Returns the folder of a volume on a mirror (agentd/volumes/place.h), to be freed. */
char *volume_on_mirror(const char *mirrors, const char *mirror_id, const char *name);
/* Returns the options of the engine's stub for that folder. */
json_t *volume_stub_options(const char *folder);
/* Tells whether the task has volumes on the mirror. The assignment may be NULL. */
bool volume_mirror_is_named(const Skep__TaskAssignment *a, const char *mirror_id);

#endif
