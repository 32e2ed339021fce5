/* Reads the cluster's registry logins, and looks up images with them. The credentials themselves
 * never reach this process. */
#ifndef SKEP_CTL_OPS_REGISTRY_H
#define SKEP_CTL_OPS_REGISTRY_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* Returns -ERR_NOT_FOUND when the cluster has no login for the registry. */
int registry_login_get(struct context *c, const char *registry, const Skep__RegistryLogin **ret,
                       struct err *e) MUST_CHECK;
/* Tells whether the cluster has credentials for the image's registry. */
bool registry_has_login(struct context *c, const char *image);
/* Asks a manager's engine for the image's digest and platforms, with the cluster's login. The
 * caller owns *ret, which is the answer to GET /distribution/IMAGE/json. */
int registry_lookup(struct context *c, const char *image, json_t **ret, struct err *e) MUST_CHECK;

#endif
