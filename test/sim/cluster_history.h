/* Checks rule H1, that revisions are never lost or mixed, and makes random rollbacks to them. The
 * model knows a revision only from the services as they were while it was the latest. */
#ifndef SKEP_TEST_SIM_CLUSTER_HISTORY_H
#define SKEP_TEST_SIM_CLUSTER_HISTORY_H

#include "managerd/store/revisions.h"
#include "test/sim/cluster_world.h"

enum { HISTORY_MODEL_SERVICES_MAX = 16 };

struct history_digest {
    uint64_t number;
    uint64_t whole, unscaled; /* of the specs, with and without their replicas */
};

struct history_track {
    uint64_t number;                              /* of the latest revision; 0: it does not exist */
    struct history_digest recent[REVISIONS_KEPT]; /* by number */
    struct history_digest releases[REVISIONS_KEPT];
    size_t release_count;
    struct history_digest proven; /* the last that completed before the latest release */
    bool repeats;                 /* the next revision may equal the latest */
};

struct history_model {
    struct history_track stack;
    struct {
        struct id id;
        struct history_track track;
    } services[HISTORY_MODEL_SERVICES_MAX];
    bool due;
};

/* Makes a new service part of the one stack that the model follows. */
void cluster_history_join(Skep__ServiceSpec *spec, struct arena *a);
void cluster_history_event(struct history_model *m, const struct store_event *ev);
/* Call this after every transaction. */
int cluster_history_check(struct history_model *m, const struct store *s, struct err *e) MUST_CHECK;
/* Rolls the stack or a service back to a random revision, and checks the result. */
int cluster_history_roll_back(struct history_model *m, struct world *w, struct prng *dice,
                              struct err *e) MUST_CHECK;

/* These make an operator's calls. */
int world_service_roll_back_to(struct world *w, const char *name, uint64_t number);
int world_stack_roll_back_to(struct world *w, const char *stack, uint64_t number);

#endif
