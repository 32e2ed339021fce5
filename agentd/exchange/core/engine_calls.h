/* Decides which calls others may make to this host's engine through the managers. The host's policy
 * is a level, and each level includes those below it. Pure. */
#ifndef SKEP_AGENTD_EXCHANGE_CORE_ENGINE_CALLS_H
#define SKEP_AGENTD_EXCHANGE_CORE_ENGINE_CALLS_H

#include <stdbool.h>

#include "common/err.h"

enum engine_calls {
    ENGINE_CALLS_NONE,
    ENGINE_CALLS_READ, /* lists, inspect, logs, stats, top without command lines */
    ENGINE_CALLS_EXEC, /* unprivileged commands in containers, attach, files in and out */
    /* Start, stop, kill, restart, … existing containers; run new ones in attachable networks, if
     * they ask nothing of the host. */
    ENGINE_CALLS_CONTAINERS,
    ENGINE_CALLS_ALL,
};
#define ENGINE_CALLS_CHOICES "none|read|exec|containers|all"

/* The levels' names, such as "read", in the order of the enum; NULL-terminated. */
extern const char *const engine_calls_names[];

/* Returns whether the call creates a container. */
bool engine_calls_creates(const char *method, const char *path);
/* Returns the container in which the call creates an exec, as *ret_size bytes within path; NULL for
 * other calls. */
const char *engine_calls_execs(const char *method, const char *path, size_t *ret_size);
/* Returns the path that the engine gets for an allowed call, malloc'ed. Below ENGINE_CALLS_EXEC,
 * `top` is asked for the names of programs only (common/model/ps_args.h). */
char *engine_calls_path(enum engine_calls allowed, const char *path);
/* Returns the network that the call connects a container to, or (*ret_leave) disconnects it from,
 * as *ret_size bytes within path; NULL for other calls. */
const char *engine_calls_connected(const char *method, const char *path, size_t *ret_size,
                                   bool *ret_leave);
/* Returns whether the call pulls or imports an image. */
bool engine_calls_creates_image(const char *method, const char *path);
/* Returns whether the call writes an image, a tag or a volume, which the engine does not sync. */
bool engine_calls_stores(const char *method, const char *path);
/* Returns whether the call pulls an image from a registry, rather than importing an archive. */
bool engine_calls_pulls(const char *method, const char *path);
/* Returns whether the call only reads or waits, so that it is of no use without its caller. */
bool engine_calls_only_watches(const char *method, const char *path);
bool engine_calls_buildkit(const char *method, const char *path); /* POST /grpc */
/* Returns whether the call asks for a container's stats. */
bool engine_calls_stats(const char *method, const char *path);
/* Returns the name or id of the container that the call removes, as *ret_size bytes within path;
 * NULL for other calls. */
const char *engine_calls_removed(const char *method, const char *path, size_t *ret_size);
/* Returns the volume that the call removes, likewise. */
const char *engine_calls_removed_volume(const char *method, const char *path, size_t *ret_size);
/* Returns the name or id of the container that the call starts, as *ret_size bytes within path;
 * NULL for other calls. */
const char *engine_calls_started(const char *method, const char *path, size_t *ret_size);
/* Returns the level that a call needs. path may include the API version and a query. */
enum engine_calls engine_calls_needed(const char *method, const char *path);
/* Checks a call against the allowed level. Returns -ERR_PERMISSION with the setting to change, or
 * -ERR_INVALID for a malformed request. */
int engine_calls_check(enum engine_calls allowed, const char *method, const char *path,
                       struct err *e) MUST_CHECK;

#endif
