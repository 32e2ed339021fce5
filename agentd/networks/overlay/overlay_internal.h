/* Declares what the parts of overlay.c share: devices (overlay_devices.c) and wanted entries
 * (overlay_entries.c). */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_OVERLAY_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_OVERLAY_INTERNAL_H

#include "agentd/networks/overlay/overlay.h"

/* Checks devices and settings of R and the link to the host; repairs them when d->repair. Loads
 * o->links and the devices' indices. */
int overlay_devices(struct overlay *o, const struct net_plan *p, struct differences *d,
                    struct err *e) MUST_CHECK;

/* Fills o->state.want with the plan's addresses, routes, neighbours and FDB entries. */
void overlay_want(struct overlay *o, const struct net_plan *p);

#endif
