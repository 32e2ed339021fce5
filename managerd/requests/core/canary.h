/* Decides which updates begin with canaries. canary.c also implements their promotion. */
#ifndef SKEP_MANAGERD_REQUESTS_CORE_CANARY_H
#define SKEP_MANAGERD_REQUESTS_CORE_CANARY_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

/* Tells whether the update from `old` to `service` is limited to its canaries until a promotion. */
bool canary_begins(const Skep__Service *old, const Skep__Service *service);

#endif
