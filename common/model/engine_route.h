/* Reads the paths of calls to an engine, and lists the calls that a read-only client may make. The
 * API server and the managers both decide by this list. Paths have no API version. Pure. */
#ifndef SKEP_COMMON_MODEL_ENGINE_ROUTE_H
#define SKEP_COMMON_MODEL_ENGINE_ROUTE_H

#include <stdbool.h>
#include <stddef.h>

/* Returns the malloc'ed, decoded text, or NULL if an escape is broken or stands for NUL. */
char *engine_route_decode(const char *text, size_t size);

/* Matches a path, without its query, against a pattern with at most one wildcard: "*" stands for
 * one segment, and "**" for several. Returns the malloc'ed, decoded text in the wildcard's place,
 * or NULL. A path that the engine could route elsewhere matches nothing. */
char *engine_route_match(const char *pattern, const char *path);

enum engine_read {
    ENGINE_READ_NO,
    ENGINE_READ_YES,
    ENGINE_READ_CLUSTER, /* the API server offers it for the cluster, and not under /node/NAME */
    ENGINE_READ_PS,      /* likewise, and only after ps_args_restrict() */
};
/* Tells whether a call changes nothing and shows no secret. */
enum engine_read engine_route_reads(const char *method, const char *path);

#endif
