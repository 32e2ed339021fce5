/* Builds the request bodies that a host's policy judges anew, from the members that ask nothing of
 * the host. The engine ignores the case of names and merges duplicates, so it must never get the
 * caller's own text. Pure. */
#ifndef SKEP_AGENTD_EXCHANGE_CORE_ENGINE_BODIES_H
#define SKEP_AGENTD_EXCHANGE_CORE_ENGINE_BODIES_H

#include "common/buf.h"
#include "common/err.h"

enum engine_body {
    ENGINE_BODY_CREATE, /* POST /containers/create */
    ENGINE_BODY_EXEC,   /* POST /containers/ID/exec */
};

/* Replaces body by one that has only allowed members, each once and in Docker's spelling. Leaves
 * out other members that are empty. Returns -ERR_PERMISSION with the name of any other member that
 * is set, or -ERR_INVALID for a malformed body. */
int engine_body_rebuild(enum engine_body kind, struct buf *body, struct err *e) MUST_CHECK;

#endif
