/* Writes the cluster object's list of limited join tokens, and keeps that list bounded. */
#ifndef SKEP_MANAGERD_MODEL_LIMITED_TOKENS_H
#define SKEP_MANAGERD_MODEL_LIMITED_TOKENS_H

#include "managerd/model/core.h"

enum {
    LIMITED_TOKENS_MAX = 200,
    /* A token that has ended stays listed, so that a host is told why it is refused. */
    LIMITED_TOKEN_KEPT_DAYS = 7,
};

/* Adds to tx a cluster object in which `token` replaces the entry with its id, or is the last one.
 * Drops tokens that ended long ago and, if the list is full, the one that ended first. tx is
 * refused if the cluster object changes before it is applied. -ERR_TOO_BIG when all are active. */
int limited_tokens_put(const struct core_env *env, const Skep__LimitedToken *token,
                       struct store_tx *tx, struct err *e) MUST_CHECK;

#endif
