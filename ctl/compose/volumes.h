/* Finds and removes the volumes of a project. */
#ifndef SKEP_CTL_COMPOSE_VOLUMES_H
#define SKEP_CTL_COMPOSE_VOLUMES_H

#include "ctl/compose/deployed.h"

enum compose_volume_kind {
    COMPOSE_VOLUME_LOCAL,  /* a folder of one engine, which the managers claim */
    COMPOSE_VOLUME_BIND,   /* `o: bind`, or a disk: the path `device` of one host */
    COMPOSE_VOLUME_TMPFS,  /* the memory of one host */
    COMPOSE_VOLUME_SHARED, /* a network share or another driver's: usable on any host */
};

/* Returns the top-level definition of the volume that has this name in the cluster, or NULL. */
const struct member *compose_volume_find(const struct project *p, const char *name);
/* `volume` may be NULL. */
enum compose_volume_kind compose_volume_kind(const struct member *volume);
/* Returns a local volume that has data of the service, or NULL. `there` is the deployed service, or
 * NULL. */
const Skep__Volume *compose_volume_of(const struct objects *volumes, const Skep__ServiceSpec *spec,
                                      const Skep__Service *there);

/* Removes the volumes of d->selected, after these services were removed. Returns the exit status.
 */
int compose_remove_volumes(struct ctl *c, const struct deployed *d, bool only_anonymous);
/* Returns a volume of this name, the claimed one if there are several, or NULL. */
const Skep__Volume *compose_volume_named(const struct objects *volumes, const char *name);
bool compose_mounts_volume(const Skep__ServiceSpec *spec, const char *name);
/* Returns what the service of this name mounts at target, or NULL. */
Skep__Mount *compose_deployed_mount(const struct objects *services, const char *name,
                                    const char *target);

#endif
