/* Tells which stack owns a volume. Pure. */
#ifndef SKEP_MANAGERD_MODEL_VOLUME_OWNER_H
#define SKEP_MANAGERD_MODEL_VOLUME_OWNER_H

#include "managerd/store/store.h"

/* Returns Volume.stack. Without one, as before feature level 5, it returns the stack that all
 * services which claim the volume belong to. "" means that only admins may use the volume. */
const char *volume_stack(const struct store *s, const Skep__Volume *v);

#endif
