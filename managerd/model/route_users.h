/* Reads the users of a route's basic authentication from a secret. Pure. */
#ifndef SKEP_MANAGERD_MODEL_ROUTE_USERS_H
#define SKEP_MANAGERD_MODEL_ROUTE_USERS_H

#include "common/arena.h"
#include "common/err.h"
#include "proto/https.pb-c.h"

/* Sets the service's users from lines of USER:HASH, on success only. Empty lines and comments are
 * skipped. An error never quotes the text, which may hold a password. */
int route_users_read(struct arena *a, ProtobufCBinaryData text, Skep__ProxyService *service,
                     struct err *e) MUST_CHECK;

#endif
