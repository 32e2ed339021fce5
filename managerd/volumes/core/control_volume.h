/* Declares what operators' calls about volumes add to other answers. Pure. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_CONTROL_VOLUME_H
#define SKEP_MANAGERD_VOLUMES_CORE_CONTROL_VOLUME_H

#include "managerd/model/control.h"

/* Fills in the services whose volume policy is fresh only because of their age. */
void control_volume_info(const struct store *s, struct arena *a, Skep__InfoResponse *info);

#endif
