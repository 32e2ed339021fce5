/* Looks up the numbers of the versions of secrets and configs, so that a diff can show them. */
#ifndef SKEP_CTL_OPS_VERSION_NUMBERS_H
#define SKEP_CTL_OPS_VERSION_NUMBERS_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* For each secret and config that has another version in `after`, adds both ids to `names`, with
 * their numbers. A version that cannot be read is left out. If `planned`, a version in `after` that
 * does not exist is taken for the next one. */
void version_numbers_add(struct context *c, const Skep__ServiceSpec *before,
                         const Skep__ServiceSpec *after, bool planned, json_t *names);

#endif
