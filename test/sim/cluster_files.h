/* Gives the simulated cluster secrets with versions, and judges them:
 *   F1  a reference that is pinned to NAME@NUMBER has the id of exactly that version;
 *   F2  a version's number and data never change, and no number is given twice;
 *   F3  a version that a service or a revision names is not removed, unless an operator destroys
 * it; F4  an older version that nothing needs is removed; F5  the leader never moves a service to a
 * newer version by itself; F6  every rollout ends. */
#ifndef SKEP_TEST_SIM_CLUSTER_FILES_H
#define SKEP_TEST_SIM_CLUSTER_FILES_H

#include "test/sim/cluster_world.h"

struct file_model {
    struct prng dice; /* its own, so that seeds keep their meaning for the other rules */
    bool enabled;
    bool operating; /* an operator's change is being applied */
    bool destroying;
};

/* Creates the secret, or makes the data its next version as `stack` would; "" is no stack. */
int world_secret_put(struct world *w, const char *name, const char *data, const char *stack);
int world_secret_remove(struct world *w, const char *ref);

void cluster_files_init(struct file_model *m, struct world *w, uint64_t seed);
/* Gives a spec random references. */
void cluster_files_refer(struct file_model *m, const struct world *w, Skep__ServiceSpec *spec,
                         struct arena *a);
/* Sometimes updates a secret, or destroys a version. */
void cluster_files_disturb(struct file_model *m, struct world *w, struct arena *a);
/* Checks F1 to F5 after a change. */
int cluster_files_change(const struct file_model *m, const struct store *s,
                         const struct store_event *ev, struct err *e) MUST_CHECK;
/* Checks F6 in a cluster that has come to rest. */
int cluster_files_settled(const struct store *s, struct err *e) MUST_CHECK;

#endif
