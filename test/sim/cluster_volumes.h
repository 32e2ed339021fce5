/* Gives simulated services volumes, and checks that their tasks stay with the data. */
#ifndef SKEP_TEST_SIM_CLUSTER_VOLUMES_H
#define SKEP_TEST_SIM_CLUSTER_VOLUMES_H

#include "common/arena.h"
#include "common/prng.h"
#include "managerd/store/store.h"

enum { VOLUME_PLACES_MAX = 256 };

/* Where each slot's data is. The model follows the tasks, and does not read the store's claims. */
struct volume_model {
    struct volume_place {
        char service[16], volume[32], node_id[ID_CHARS + 1]; /* node_id "": released */
        uint64_t slot;
        int64_t task_count; /* assigned since the last release, and not rejected */
        bool unprotected;   /* a task with the policy fresh has used it */
    } places[VOLUME_PLACES_MAX];
    size_t count;
    uint64_t returns; /* tasks that had to go back to their data, and did */
};

/* Gives every other new service one or two volumes: its own, one per slot, or a shared one. */
void cluster_volumes_mount(Skep__ServiceSpec *spec, struct prng *dice, struct arena *a);
/* Changes a spec so that no task waits for a volume. */
void cluster_volumes_repair(Skep__ServiceSpec *spec);
/* V1, for every change: no task under the policy wait is given a node that lacks its data. */
int cluster_volumes_change(struct volume_model *m, const struct store *s,
                           const struct store_event *ev, struct err *e) MUST_CHECK;

#endif
