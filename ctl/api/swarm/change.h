/* Declares helpers for the handlers that create, update and remove objects. */
#ifndef SKEP_CTL_API_SWARM_CHANGE_H
#define SKEP_CTL_API_SWARM_CHANGE_H

#include "ctl/api/http/api.h"

/* Captures the manager's warnings, which ctl's own functions print, so that a client gets them as a
 * list. Nothing else may print between warnings_catch() and warnings_end(). */
struct warnings {
    FILE *before;
    char *text;
    size_t size;
};
void warnings_catch(struct warnings *w, struct context *c);
/* Returns the warnings as a JSON array, or JSON null when there are none. The caller owns it. */
json_t *warnings_end(struct warnings *w, struct context *c);

/* Checks the version `read` at which a client read the object. Later status changes are accepted; a
 * later change of the spec gives -ERR_CONFLICT. *ret is the version for the manager to compare. */
int change_version(const Skep__Meta *m, uint64_t read, uint64_t *ret, struct err *e) MUST_CHECK;

#endif
