/* Renews the cluster's registry logins while this manager leads: runs one credential helper at a
 * time, and proposes its result. managerd/images/core/registry.h decides. Runs on the loop thread.
 */
#ifndef SKEP_MANAGERD_IMAGES_LOGINS_RENEWAL_H
#define SKEP_MANAGERD_IMAGES_LOGINS_RENEWAL_H

#include "common/loop.h"
#include "managerd/consensus/replica/replica.h"

struct renewal;
/* All arguments are borrowed. */
struct renewal *renewal_new(struct loop *loop, struct replica *replica, const char *helper_dir);
/* No proposal may wait any more. r may be NULL. */
void renewal_free(struct renewal *r);
void renewal_on_leader_event(struct renewal *r, const struct store_event *ev);
/* Does what is due. Called in every iteration of the loop. */
void renewal_run(struct renewal *r);

#endif
