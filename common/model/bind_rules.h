/* Tells the paths of a host that hold a service's data from those that belong to the host. */
#ifndef SKEP_COMMON_MODEL_BIND_RULES_H
#define SKEP_COMMON_MODEL_BIND_RULES_H

#include <stdbool.h>

#include "common/arena.h"
#include "proto/specs.pb-c.h"

/* Returns what follows dir in path, or NULL if path is neither dir nor below it. */
const char *bind_path_below(const char *path, const char *dir);
/* Removes ".", ".." and needless slashes from an absolute path. The root becomes "". */
const char *bind_path_normalize(struct arena *a, const char *path);
/* Tells whether the path describes the host itself, and holds no data of the application. */
bool bind_path_is_system(const char *path);
/* Returns the host's path of a bind mount, or of a volume that binds one. Returns NULL for other
 * mounts, sockets, devices and the system's files. */
const char *bind_data_path(struct arena *a, const Skep__ServiceSpec *spec, const Skep__Mount *m);

#endif
