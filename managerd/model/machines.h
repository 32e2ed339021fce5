/* Decides which machine is a node when several have its certificate, because a disk was cloned.
 *
 * A node lists no machines until two claim it at the same time, so a disk may move to other
 * hardware. From then on, the first of Node.machines is the node, and a machine is admitted only if
 * it is recognisably that one: a task had better wait than run on old data. */
#ifndef SKEP_MANAGERD_MODEL_MACHINES_H
#define SKEP_MANAGERD_MODEL_MACHINES_H

#include "common/arena.h"
#include "managerd/store/store.h"

enum { MACHINES_MAX = 8 }; /* for each node; the clone that was listed first is forgotten */

bool machines_admit(const Skep__Node *node, const Skep__Machine *m);
bool machines_refuse_boot(const Skep__Node *node, const char *boot_id);
/* Tells whether only a clone is known at this address, for calls that tell nothing else. */
bool machines_refuse_address(const Skep__Node *node, const char *address);
/* Tells a refused machine what to do, and returns -code. */
int machines_explain(const Skep__Node *node, const char *address, enum err_code code,
                     struct err *e);

/* These change a shallow copy of a node, which then borrows from the arena and the arguments. */
void machines_set_owner(Skep__Node *node, const Skep__Machine *m, struct arena *a);
/* The node must have an owner. */
void machines_add_clone(Skep__Node *node, const Skep__Machine *m, struct arena *a);
/* Ends the warning about the clones at an address, or about all for NULL. They stay refused. */
void machines_settle(Skep__Node *node, const char *address, struct arena *a);
/* Makes the machine with this address or boot id the node, and settles the others. */
int machines_keep(Skep__Node *node, const char *ref, struct arena *a, struct err *e) MUST_CHECK;

/* Tells whether nothing but their boot ids tells two machines apart. */
bool machines_alike(const Skep__Machine *x, const Skep__Machine *y);

#endif
