/* Finds the word that a mistyped one was probably meant to be: one or two letters are wrong, its
 * parts are in another order (max-replicas-per-node), or its end is missing. Pure. */
#ifndef SKEP_COMMON_ALIKE_H
#define SKEP_COMMON_ALIKE_H

#include <stddef.h>

struct alike {
    const char *typed; /* set by the caller */
    size_t size;       /* length of typed */
    const char *best;  /* NULL: no similar word yet */
    size_t cost;       /* how far best is from typed */
};

/* Remembers word if it is closer to typed than all earlier words. */
void alike_try(struct alike *a, const char *word);

#endif
