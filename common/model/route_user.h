/* Says which users of basic authentication a proxy accepts. Pure. */
#ifndef SKEP_COMMON_MODEL_ROUTE_USER_H
#define SKEP_COMMON_MODEL_ROUTE_USER_H

#include <stdbool.h>

/* A valid name or hash has no space, quote or control character. */
bool route_user_valid(const char *name, const char *hash);

#endif
