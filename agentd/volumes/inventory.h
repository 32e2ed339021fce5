/* Tells the leader which named local volumes this host's engine has, and how large they are. Sends
 * the list when the engine reports a new or removed volume, and every few minutes. Loop thread. */
#ifndef SKEP_AGENTD_VOLUMES_INVENTORY_H
#define SKEP_AGENTD_VOLUMES_INVENTORY_H

#include "agentd/engine/docker/volume_list.h"
#include "agentd/part/part.h"

enum { FORECAST_HOUR_MS = 3600 * 1000 };

/* Notes that the managers have answered. Each new session gets the list, because its leader may
 * have been restored from a backup. */
void inventory_start(struct inventory *in, bool new_session);
/* Notes that this host has left its cluster. Must also come before volumes_free(). */
void inventory_stop(struct agent *ag);
/* Returns the volumes as they were last measured. */
const struct volume_list *inventory_sizes(const struct inventory *in);

#endif
