/* Edits copies of Volume objects. Pure. Private to this folder. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_DRAFT_H
#define SKEP_MANAGERD_VOLUMES_CORE_DRAFT_H

#include "managerd/model/volume_identity.h"
#include "managerd/volumes/core/plan.h"

/* Returns a deep copy of v in a. */
Skep__Volume *draft_of(struct arena *a, const Skep__Volume *v);
void draft_drop_copy(Skep__Volume *draft, const char *copy_id);

#endif
