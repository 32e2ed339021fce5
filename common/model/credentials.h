/* Converts a registry's credentials for the engine. Docker's credential helpers
 * (github.com/docker/docker-credential-helpers) are one source: `docker-credential-NAME get` reads
 * a registry's name and prints JSON. Pure. */
#ifndef SKEP_COMMON_MODEL_CREDENTIALS_H
#define SKEP_COMMON_MODEL_CREDENTIALS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/arena.h"

/* A helper's name has no slash, so it can only select a file in a folder of programs. */
bool credentials_is_helper_name(const char *name);
/* Returns a helper's answer as the Engine API's AuthConfig, which the caller owns. */
json_t *credentials_of_helper(const json_t *answer);
/* Adds the registry to an AuthConfig, which it takes over, and returns the value of
 * X-Registry-Auth. Returns NULL if a text is not UTF-8. */
const char *credentials_encode(struct arena *a, json_t *config, const char *registry);

#endif
