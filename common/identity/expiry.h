/* Watches this host's certificate. While it has expired, asks one manager after another for a new
 * one; they refuse until an operator runs `ctl swarm renew` on one of them. The answer is saved to
 * the identity directory, where both daemons notice it. Loop thread. */
#ifndef SKEP_COMMON_IDENTITY_EXPIRY_H
#define SKEP_COMMON_IDENTITY_EXPIRY_H

#include "common/rpc/rpc.h"

struct expiry_options { /* borrowed for the life of the watch */
    const char *state_dir, *run_dir;
    char *const *join; /* managers to ask besides those that the identity names */
    size_t join_count;
};

struct expiry;
struct expiry *expiry_new(struct rpc *rpc, struct loop *l, const struct expiry_options *o);
/* NULL is allowed. */
void expiry_free(struct expiry *x);

#endif
