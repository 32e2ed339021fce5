/* Looks up labels, drivers' options and other lists of keys and values. Pure. */
#ifndef SKEP_COMMON_MODEL_LABELS_H
#define SKEP_COMMON_MODEL_LABELS_H

#include <string.h>

#include "proto/specs.pb-c.h"

/* Returns the first value with this key, or else `otherwise`. */
static inline const char *pairs_get(Skep__KeyValue *const *pairs, size_t count, const char *key,
                                    const char *otherwise)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(pairs[i]->key, key) == 0)
            return pairs[i]->value;
    }
    return otherwise;
}

static inline const char *labels_get(const Skep__Annotations *a, const char *key,
                                     const char *otherwise)
{
    return a != NULL ? pairs_get(a->labels, a->n_labels, key, otherwise) : otherwise;
}

static inline const char *driver_get(const Skep__Driver *d, const char *key, const char *otherwise)
{
    return d != NULL ? pairs_get(d->options, d->n_options, key, otherwise) : otherwise;
}

#endif
