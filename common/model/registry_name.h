/* Names registries in one form, so that a login and an image can be compared: HOST[:PORT] in lower
 * case, and "docker.io" for Docker Hub. Pure. */
#ifndef SKEP_COMMON_MODEL_REGISTRY_NAME_H
#define SKEP_COMMON_MODEL_REGISTRY_NAME_H

#include "common/arena.h"
#include "common/err.h"
#include "common/mem.h"

enum { REGISTRY_NAME_BYTES_MAX = 256 }; /* with the NUL */

/* Reads a server as `docker login` takes it, with or without a scheme and a path. */
int registry_name_parse(const char *text, char ret[REGISTRY_NAME_BYTES_MAX],
                        struct err *e) MUST_CHECK;
/* Writes the registry that an engine contacts for an image, or "" if the name is empty or too long.
 */
void registry_name_of_image(const char *image, char ret[REGISTRY_NAME_BYTES_MAX]);
/* Returns REGISTRY/PATH for an image, without its tag and digest. A final slash stays. */
char *registry_name_repository(struct arena *a, const char *image);
/* Returns the name under which Docker and its credential helpers know a registry. */
const char *registry_name_server(const char *registry);

#endif
