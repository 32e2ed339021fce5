/* Removes a volume from its node and from the records of the cluster. */
#ifndef SKEP_CTL_OPS_VOLUME_REMOVE_H
#define SKEP_CTL_OPS_VOLUME_REMOVE_H

#include "ctl/ops/volume_view.h"

/* Removes a volume and its data. With `force`, also removes that of a service which was scaled
 * down, and forgets one whose node cannot be reached. A protected project's data is set aside. */
int volume_remove(struct context *c, const Skep__Volume *v, bool force, struct err *e) MUST_CHECK;
/* Gives a ready host a few seconds from since_ms, on the client's clock, to delete a pruned copy.
 * Fails only if the host has reported why it cannot. */
int volume_check_pruned(struct context *c, const Skep__Volume *v, const Skep__VolumeCopy *copy,
                        uint64_t since_ms, struct err *e) MUST_CHECK;
/* Returns -ERR_PRECONDITION if the managers would refuse to remove the volume. */
int volume_check_unused(struct context *c, const Skep__Volume *v, struct err *e) MUST_CHECK;
/* Says until when a protected project keeps removed data, and how it comes back. `before` lists the
 * volumes as the command found them. */
void volume_tell_kept(struct context *c, const char *stack, const struct objects *before,
                      FILE *out);

#endif
