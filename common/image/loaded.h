/* Reads an engine's answer to POST /images/load, which reports failures inside a 200. */
#ifndef SKEP_COMMON_IMAGE_LOADED_H
#define SKEP_COMMON_IMAGE_LOADED_H

#include "common/err.h"

enum { IMAGE_LOADED_BYTES_MAX = 512 };

/* Writes the id or name of the loaded image, or "". It is also written after a failure, because
 * containerd's store keeps an image that it could not unpack. */
int image_loaded(const char *answer, char ret[IMAGE_LOADED_BYTES_MAX], struct err *e) MUST_CHECK;

#endif
