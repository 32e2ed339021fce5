/* Interprets a service's strategy and affinities for all cores. Pure. */
#ifndef SKEP_MANAGERD_MODEL_PLACEMENT_H
#define SKEP_MANAGERD_MODEL_PLACEMENT_H

#include "common/model/affinity.h"
#include "managerd/store/store.h"

/* Returns the placement's own strategy, else the cluster's, else spread. p may be NULL. */
Skep__Strategy placement_strategy(const struct store *s, const Skep__Placement *p);
/* Fills ret with the spec's affinities, and returns their number. */
size_t placement_affinities(const Skep__ServiceSpec *spec, struct affinity ret[AFFINITIES_MAX]);
/* Tells whether the rule is about the service with this spec. */
bool placement_names(const struct affinity *rule, const Skep__ServiceSpec *spec);
/* Tells whether t, which has a node, breaks a hard affinity that its service has got since t was
 * created. */
bool placement_breaks_new_affinity(const struct store *s, const Skep__Service *service,
                                   const Skep__Task *t);

#endif
