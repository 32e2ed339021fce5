/* Caches the serialized JSON of services: a list of thousands mostly repeats the previous list, and
 * serializing takes most of the request's time. An entry is valid for one version of its object.
 * Thread safe. */
#ifndef SKEP_CTL_API_CACHE_JSON_CACHE_H
#define SKEP_CTL_API_CACHE_JSON_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

enum { JSON_CACHE_BYTES_MAX = 32 << 20 }; /* the cache is emptied at this size */

struct json_cache;

struct json_cache *json_cache_new(void);
void json_cache_free(struct json_cache *t);
/* Appends the cached text of this id and version to ret. Returns false on a miss, or when ret is
 * full. */
bool json_cache_get(struct json_cache *t, const char *id, uint64_t version, struct buf *ret);
void json_cache_put(struct json_cache *t, const char *id, uint64_t version, const char *text,
                    size_t size);

#endif
