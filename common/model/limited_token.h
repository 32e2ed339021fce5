/* Tells whether a limited join token (proto/tokens.proto) still admits hosts. Pure. */
#ifndef SKEP_COMMON_MODEL_LIMITED_TOKEN_H
#define SKEP_COMMON_MODEL_LIMITED_TOKEN_H

#include "proto/tokens.pb-c.h"

enum limited_state { LIMITED_ACTIVE, LIMITED_REVOKED, LIMITED_USED_UP, LIMITED_EXPIRED };

enum limited_state limited_token_state(const Skep__LimitedToken *t, int64_t wall_ns);
/* Returns "active", "revoked", "used up" or "expired". */
const char *limited_state_text(enum limited_state state);
/* Returns when the token reached its present state; INT64_MAX while it is active. */
int64_t limited_token_ended_at(const Skep__LimitedToken *t, int64_t wall_ns);

#endif
