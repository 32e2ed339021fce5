/* A write callback for curl, whose data is a struct buf. A full buffer ends the transfer. */
#ifndef SKEP_COMMON_CURL_BODY_H
#define SKEP_COMMON_CURL_BODY_H

#include "common/buf.h"

static inline size_t curl_body_append(char *mem, size_t size, size_t count, void *buf)
{
    return buf_append(buf, mem, size * count) == 0 ? size * count : 0;
}

#endif
