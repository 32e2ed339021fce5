/* Compares the allocator's index with one that is built anew from the store. */
#ifndef SKEP_TEST_LIB_ALLOCATOR_AUDIT_H
#define SKEP_TEST_LIB_ALLOCATOR_AUDIT_H

#include "managerd/tasks/core/allocator/allocator.h"

/* Compares what is in memory with what the store says, for tests and simulations, between
 * transactions of the core: every address, port and VNI that a live object has is taken once, by it
 * alone, and nothing else is. -ERR_INTERNAL names the difference. O(objects). */
int allocator_audit(const struct allocator *a, const struct store *s, struct err *e) MUST_CHECK;

#endif
