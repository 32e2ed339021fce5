/* Recognises the data that a protected project keeps after a volume was removed. Pure. */
#ifndef SKEP_COMMON_MODEL_DELETED_DATA_H
#define SKEP_COMMON_MODEL_DELETED_DATA_H

#include "common/model/data.h"
#include "common/text.h"

#define DELETED_KEPT_NS (INT64_C(24) * 3600 * 1000000000)

/* Tells whether v was removed, and its record stays only for copies that are kept for a time. */
static inline bool volume_is_deleted(const Skep__Volume *v)
{
    bool keeps = false;

    for (size_t i = 0; i < v->n_copies; i++)
        keeps |= v->copies[i]->kept_until != 0;
    return keeps && v->released && volume_is_missing(v);
}

/* Tells whether `volume undelete` can bring the copy back. */
static inline bool volume_copy_is_deleted(const Skep__VolumeCopy *c)
{
    return c->deletion != NULL && volume_copy_exists(c);
}

/* Cuts the fraction off, so that the text as `--since` includes this moment. */
static inline const char *deleted_time(char mem[TEXT_TIME_MAX], int64_t ns)
{
    return text_format_time(mem, ns - ns % TEXT_NS_PER_S);
}

#endif
