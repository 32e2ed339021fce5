/* Decides which services of a deployment get its file's mirror, says what that means for their
 * data, and waits until the data is there. */
#ifndef SKEP_CTL_STACK_MIRRORS_H
#define SKEP_CTL_STACK_MIRRORS_H

#include "ctl/ops/volume_view.h"
#include "ctl/stack/deployment.h"

/* ---- mirrors.c ---- */

/* Tells whether a service of the plan asks for a mirror. */
bool stack_mirrors_asked(const struct stack_plan *plan);
/* Returns the constraint that allows only one node, or NULL. */
const Skep__Constraint *stack_pin_of(const Skep__ServiceSpec *spec);
/* Takes the file's mirror from the services that a constraint keeps on one node, and says so. Call
 * it before their folders are placed, which a mirror would turn into volumes. */
void stack_mirrors_leave_pinned(struct deployment *d);
/* Takes the file's mirror from the services that cannot use it, and prints what stays off it. Call
 * it when the mounts and ties are final. It refuses to end a mirror that the file still asks for.
 */
int stack_mirrors_choose(struct deployment *d, struct err *e) MUST_CHECK;
/* Tells whether the service has the file's mirror only because its image may declare a volume. */
bool stack_mirrors_is_guess(const struct deployment *d, const Skep__ServiceSpec *spec);
/* Prints which services the deployment puts on a mirror or takes off it, and new sizes. */
void stack_mirrors_announce(const struct deployment *d);

/* ---- mirrors_wait.c ---- */

enum stack_mirrors_goal {
    STACK_MIRRORS_NOTHING, /* only look */
    STACK_MIRRORS_CREATED, /* tasks can use the mirrors */
    STACK_MIRRORS_FILLED,  /* the volumes are on them, and new mirrors have two copies */
};

/* What is left to do for the mirrors of some services. */
struct stack_mirrors_state {
    uint64_t stage; /* changes when a mirror advances; its version also does when tasks write */
    struct strings lines; /* sentences for the user */
    bool creating, syncing, pulling;
    bool moving;       /* a volume is on its way to a mirror, or off it */
    bool lacking;      /* a volume that belongs on a mirror is not there */
    const char *error; /* why a volume cannot move, or has failed to since since_ns; or NULL */
};
struct stack_mirrors_facts {
    struct volume_view view; /* with the services of the deployment */
    struct objects volumes;
    int64_t since_ns;
};
/* Pure. */
struct stack_mirrors_state stack_mirrors_judge(struct arena *a,
                                               const struct stack_mirrors_facts *f);

/* Waits for the goal of the services that were made, as long as there is progress, and for at most
 * timeout_ns unless that is 0. For STACK_MIRRORS_FILLED, it fails if a volume is not on its mirror
 * then. For the goals other than STACK_MIRRORS_CREATED, it prints the mirrors' states. Returns 1 if
 * it has waited for a move, whose tasks may still be starting. */
int stack_mirrors_wait(const struct deployment *d, enum stack_mirrors_goal goal, int64_t timeout_ns,
                       struct err *e) MUST_CHECK;
/* Waits in the same way for STACK_MIRRORS_FILLED after one service's mirror was changed. */
int stack_mirrors_wait_for_service(struct ctl *c, Skep__Service *service, bool quiet,
                                   int64_t timeout_ns, struct err *e) MUST_CHECK;

#endif
