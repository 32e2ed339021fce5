/* Compares what a container asks of its host (privileges, namespaces, devices) with what the host
 * allows and has. The scheduler uses it to choose a node, and the agent checks again. Pure.
 *
 * A permission is a word such as "privileged", or "device=PATH" or "runtime=NAME". A PATH covers
 * everything below it and, if it ends with '*', every path that begins like it. */
#ifndef SKEP_COMMON_MODEL_HOST_ACCESS_H
#define SKEP_COMMON_MODEL_HOST_ACCESS_H

#include <stdbool.h>

#include "common/err.h"
#include "proto/specs.pb-c.h"

#define HOST_ACCESS_DEVICE "device="
#define HOST_ACCESS_RUNTIME "runtime="

enum { HOST_ACCESS_ENTRIES_MAX = 256, HOST_ACCESS_ENTRY_BYTES_MAX = 160 };

/* Tells whether c has a setting that this file knows. */
bool host_access_used(const Skep__ContainerSpec *c);
/* Returns a malloc'ed text that names the lines which the host's agentd.conf lacks for c, or NULL
 * if the host allows c. A NULL host allows nothing. */
char *host_access_denied(const Skep__ContainerSpec *c, const Skep__HostAccess *host);
/* Returns a malloc'ed name of a device that c needs and the host lacks, or NULL. */
char *host_access_missing(const Skep__ContainerSpec *c, const Skep__HostAccess *host);

/* Tells whether a permission's PATH covers path. */
bool host_access_covers(const char *pattern, const char *path);
/* Tells whether an entry of `devices` is a name of the Container Device Interface, such as
 * "nvidia.com/gpu=all", and not a path. */
bool host_access_is_cdi(const char *device);
/* Checks a permission that an operator wrote. */
int host_access_check_permission(const char *text, struct err *e) MUST_CHECK;

#endif
