/* Computes the digest that identifies an image of the cluster on every engine.
 *
 * An engine's own image id is of no use for that: the classic image store hashes the configuration,
 * and containerd's store hashes the manifest. This digest covers what decides how a container runs:
 * the platform, the digests of the uncompressed layers and the settings. It leaves out times and
 * history. Services store it, so the computation must never change. */
#ifndef SKEP_COMMON_IMAGE_DIGEST_H
#define SKEP_COMMON_IMAGE_DIGEST_H

#include <jansson.h>
#include <stdbool.h>

#include "common/model/image_name.h"

/* Takes an engine's answer to an inspection, or an image's configuration file. */
void image_digest(const json_t *image, char ret_hex[IMAGE_HEX_CHARS + 1]);
/* Also accepts the digest of the image with a port "80" in place of "80/tcp", or the reverse. The
 * classic store of Engine 29 shows the latter for both, and the configuration file stays as it is.
 */
bool image_has_digest(const json_t *image, const char *hex);
/* Returns the array of the layers' digests in either form, lowest first, or NULL. */
const json_t *image_layers(const json_t *image);
/* Returns how many of the lowest layers two such arrays have in common. */
size_t image_shared_layers(const json_t *a, const json_t *b);

#endif
