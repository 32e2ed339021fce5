/* Builds the part of the node's description that says what tasks may use of this host
 * (common/model/host_access.h): the permissions, the allowed devices that exist now, and the image
 * policy. */
#ifndef SKEP_AGENTD_ENGINE_HOST_POLICY_H
#define SKEP_AGENTD_ENGINE_HOST_POLICY_H

#include <stddef.h>

#include "common/arena.h"
#include "common/err.h"
#include "common/model/image_policy.h"
#include "proto/types.pb-c.h"

enum { HOST_POLICY_LINES_MAX = 64 };

/* The operator's permissions; borrowed. `deny` withdraws permissions that a host has by default. */
struct host_policy {
    const char *allow[HOST_POLICY_LINES_MAX], *deny[HOST_POLICY_LINES_MAX];
    size_t allow_count, deny_count;
    const char *registries[HOST_POLICY_LINES_MAX];
    size_t registry_count;
    bool require_digest;
};

/* The result borrows from p. */
struct image_policy host_policy_images(const struct host_policy *p);

/* Fails if an allowed permission includes a denied one, which would then stay allowed. */
int host_policy_check(const struct host_policy *p, struct err *e) MUST_CHECK;

/* info is the body of the engine's GET /info. root is "", or a directory that stands for / in
 * tests. The result lives in a. */
Skep__HostAccess *host_policy_describe(const struct host_policy *p, const char *info, size_t size,
                                       const char *root, struct arena *a);

#endif
