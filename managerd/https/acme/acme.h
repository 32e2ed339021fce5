/* Orders the routes' certificates while this manager leads. managerd/https/core decides; each
 * check and order has a thread of its own. The functions run on the loop thread. */
#ifndef SKEP_MANAGERD_HTTPS_ACME_ACME_H
#define SKEP_MANAGERD_HTTPS_ACME_ACME_H

#include "common/loop.h"
#include "managerd/consensus/replica/replica.h"

struct acme;
/* Borrows the loop and the replica. */
struct acme *acme_new(struct loop *loop, struct replica *replica, const char *run_dir);
/* No proposal may wait any more. acme may be NULL. */
void acme_free(struct acme *acme);
void acme_on_leader_event(struct acme *acme, const struct store_event *ev);
/* Cancels the orders, whose results could not be stored. */
void acme_on_step_down(struct acme *acme);
/* Does what is due. Called in every iteration of the loop. */
void acme_run(struct acme *acme);

#endif
