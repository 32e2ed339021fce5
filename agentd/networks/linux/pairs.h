/* Walks two sorted arrays side by side, what is there and what is wanted: every comparison of a
 * plan with the world goes through here. Pure.
 *
 *     struct pairs p = PAIRS(have->items, have->count, want->items, want->count, compare);
 *     while (pairs_next(&p))
 *         … p.have == NULL: is missing; p.want == NULL: is too many; else both have the same key */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_PAIRS_H
#define SKEP_AGENTD_NETWORKS_LINUX_PAIRS_H

#include <stdbool.h>
#include <stddef.h>

struct pairs {
    const void *have, *want; /* elements with the same key; NULL: that array has none */

    /* The remaining parts of the arrays. */
    const void *have_next, *want_next;
    size_t have_count, want_count, size;
    int (*compare)(const void *a, const void *b); /* the order of both arrays */
};

#define PAIRS(HAVE, HAVE_COUNT, WANT, WANT_COUNT, COMPARE)                                         \
    {                                                                                              \
        .have_next = (HAVE), .want_next = (WANT), .have_count = (HAVE_COUNT),                      \
        .want_count = (WANT_COUNT), .size = sizeof(*(WANT)), .compare = (COMPARE)                  \
    }

/* Advances to the next key; false at the end of both arrays. */
bool pairs_next(struct pairs *p);
/* Tells whether the `have` array has every key of the `want` array. */
bool pairs_have_all(struct pairs have_and_want);

#endif
