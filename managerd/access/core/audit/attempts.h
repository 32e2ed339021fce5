/* Keeps the records of refused and failed calls in memory, so that they cause no Raft write, and
 * lists them together with the stored records. Pure. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_AUDIT_ATTEMPTS_H
#define SKEP_MANAGERD_ACCESS_CORE_AUDIT_ATTEMPTS_H

#include "managerd/store/store.h"

enum { ATTEMPTS_MAX = 1000, ATTEMPTS_PER_USER_MAX = 50 /* of each result */ };

struct attempts {
    Skep__AuditRecord *records[ATTEMPTS_MAX]; /* oldest first */
    size_t count;
};

void attempts_clear(struct attempts *t);
/* Keeps a copy of the record. Returns false if it is part of a flood: it repeats or displaces a
 * record of the last minute. */
bool attempts_add(struct attempts *t, const Skep__AuditRecord *r);
/* The answer points into the attempts, the store and the arena. */
Skep__AuditListResponse *attempts_list_with_stored(const struct attempts *t, const struct store *s,
                                                   const Skep__AuditListRequest *request,
                                                   struct arena *a);

#endif
