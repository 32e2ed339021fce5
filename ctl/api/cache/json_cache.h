/* Caches the serialized JSON of services: a list of thousands mostly repeats the previous list, and
 * serializing takes most of the request's time. An entry is valid for one version of its object.
 * Thread safe. */
#ifndef SKEP_CTL_API_CACHE_JSON_CACHE_H
#define SKEP_CTL_API_CACHE_JSON_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

enum { TEXTS_BYTES_MAX = 32 << 20 }; /* the cache is emptied at this size */

struct texts;

struct texts *texts_new(void);
void texts_free(struct texts *t);
/* Appends the cached text of this id and version to ret. Returns false on a miss, or when ret is
 * full. */
bool texts_get(struct texts *t, const char *id, uint64_t version, struct buf *ret);
void texts_put(struct texts *t, const char *id, uint64_t version, const char *text, size_t size);

#endif
