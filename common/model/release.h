/* Says how far the watch of a protected project's release has come. Pure. */
#ifndef SKEP_COMMON_MODEL_RELEASE_H
#define SKEP_COMMON_MODEL_RELEASE_H

#include <stdbool.h>

#include "proto/projects.pb-c.h"

#define RELEASE(NAME) SKEP__RELEASE__STATE__##NAME
#define ROLLBACK(NAME) SKEP__RELEASE__ROLLBACK__##NAME

enum { RELEASE_WATCH_MS = 30 * 1000 }; /* after the last step */

/* Tells whether the leader watches the release or its rollback, or will go on to. r may be NULL. */
static inline bool release_is_open(const Skep__Release *r)
{
    return r != NULL && (r->state == RELEASE(WATCHED) || r->rollback == ROLLBACK(RETURNING) ||
                         r->failed_node[0] != '\0');
}

#endif
