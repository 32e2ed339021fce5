/* Separates what makes a container from what may change while the container stays. Pure. */
#ifndef SKEP_MANAGERD_MODEL_CONTAINER_SPEC_H
#define SKEP_MANAGERD_MODEL_CONTAINER_SPEC_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/specs.pb-c.h"

/* Tells whether a container that was created for one spec can run the other. */
bool container_spec_equal(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);
/* Returns a digest that changes when Compose would create the container anew. It leaves out where
 * the mounts come from, because a folder that becomes a volume has only moved. The digest is
 * stored, so it must stay the same in later versions. */
uint64_t container_spec_digest(const Skep__ServiceSpec *spec);

#endif
