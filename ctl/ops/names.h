/* Generates names for services that were given none. */
#ifndef SKEP_CTL_OPS_NAMES_H
#define SKEP_CTL_OPS_NAMES_H

#include "common/arena.h"

/* A random name of two words, for services that got none. */
const char *name_random(struct arena *a);

#endif
