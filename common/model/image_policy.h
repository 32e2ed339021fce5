/* Decides whether a host accepts an image: its operator can demand a digest and list the registries
 * that images may come from. The scheduler uses it to choose a node, and the agent enforces it.
 * Pure. */
#ifndef SKEP_COMMON_MODEL_IMAGE_POLICY_H
#define SKEP_COMMON_MODEL_IMAGE_POLICY_H

#include <stdbool.h>

#include "common/err.h"
#include "proto/types.pb-c.h"

/* The strings are borrowed. A policy of zeros accepts every image. */
struct image_policy {
    bool require_digest;
    const char *const *registries; /* each is HOST[:PORT][/PATH]; none: every registry */
    size_t registry_count;
};

/* Returns the policy that a node has reported. host may be NULL. */
struct image_policy image_policy_of(const Skep__HostAccess *host);
bool image_policy_restricts(const struct image_policy *p);
/* Returns -ERR_PERMISSION with the line of agentd.conf that is the cause. */
int image_policy_check(const struct image_policy *p, const char *image, struct err *e) MUST_CHECK;
/* Checks an entry of `registries` that an operator wrote. */
int image_policy_check_registry(const char *text, struct err *e) MUST_CHECK;

/* Returns whether a reference fixes the image's content: it has a digest or is a full image ID. */
bool image_is_pinned(const char *image);

#endif
