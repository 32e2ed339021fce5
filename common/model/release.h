/* Says how far the watch of a protected project's release has come. Pure. */
#ifndef SKEP_COMMON_MODEL_RELEASE_H
#define SKEP_COMMON_MODEL_RELEASE_H

#include <stdbool.h>

#include "common/model/service.h"
#include "proto/projects.pb-c.h"

#define RELEASE(NAME) SKEP__RELEASE__STATE__##NAME
#define ROLLBACK(NAME) SKEP__RELEASE__ROLLBACK__##NAME

enum { RELEASE_WATCH_MS = 30 * 1000 }; /* after the last step */
enum { RELEASE_TRIAL_MS = 15 * 1000 }; /* a trial adds this to timeouts, since 0.6.0 had none */

/* Tells whether the leader watches the release or its rollback, or will go on to. r may be NULL. */
static inline bool release_is_open(const Skep__Release *r)
{
    return r != NULL && (r->state == RELEASE(WATCHED) || r->rollback == ROLLBACK(RETURNING) ||
                         r->failed_node[0] != '\0');
}

/* Tells whether the update's trial has begun (managerd/releases/README.md). */
static inline bool release_has_trial(const Skep__Service *s)
{
    return s != NULL && service_is_updating(s) && s->update_status->awaits_verdict;
}

#endif
