/* Names the images that are built in the cluster or pushed into it. Pure.
 *
 * A service names such an image "skep.internal/NAME:TAG@sha256:HEX", where HEX is the digest of
 * common/image/digest.h. No registry can have that domain. An engine knows a digest only for what
 * it has pulled, so there the image has the tag "skep.internal/NAME:HEX". */
#ifndef SKEP_COMMON_MODEL_IMAGE_NAME_H
#define SKEP_COMMON_MODEL_IMAGE_NAME_H

#include <stdbool.h>

#include "common/arena.h"

#define IMAGE_NAME_PREFIX "skep.internal/"
/* Each temporary tag begins like this. The zeros tell it from that of an image named "build". */
#define IMAGE_NAME_OF_BUILDS IMAGE_NAME_PREFIX "build:0000000000000000"
/* A POST to this path and a reference, in an exchange, makes the agent fetch that image. */
#define IMAGE_FETCH_PATH "/skep/images/fetch?image="
/* Without a reference, the agent answers a deployer with a JSON object that has this member. */
#define IMAGE_RESTRICTED_KEY "Restricted"
enum { IMAGE_HEX_CHARS = 64, IMAGE_LOCAL_BYTES_MAX = 336 };

/* Returns whether a service's image is one of the cluster, and not of a registry. */
bool image_name_is_cluster(const char *reference);
/* Returns the digits of the SHA-256 digest at the end of a reference, or NULL. */
const char *image_name_hex(const char *reference);
/* Returns the digits in an engine's tag that image_name_local() has made, or NULL. */
const char *image_name_local_hex(const char *tag);
/* Returns the reference for a name such as "shop-web:latest" and a digest's digits. */
char *image_name_reference(struct arena *a, const char *name, const char *hex);
/* Writes the engine's tag for a reference that has a digest. A registry's image has this tag only
 * when it came from another node and the registry could not confirm it. */
void image_name_local(const char *reference, char ret[IMAGE_LOCAL_BYTES_MAX]);
/* Returns how the temporary tags of a stack's builds begin. Random digits complete them to the form
 * of image_name_local(). */
char *image_name_build_prefix(struct arena *a, const char *stack);

#endif
