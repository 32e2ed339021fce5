/* Tells what the removal of a node or of a project's volumes has meant for mirrors. The notes come
 * after the work is done, so they are left out if the managers do not answer. */
#ifndef SKEP_CTL_OPS_MIRROR_NOTES_H
#define SKEP_CTL_OPS_MIRROR_NOTES_H

#include <stdio.h>

#include "ctl/client/objects.h"

/* Warns of the mirrors with a host that is no longer in the cluster. */
void mirror_notes_of_nodes(struct context *c, FILE *out);
/* Names the volumes that keep the mirrors of a stack without services. */
void mirror_notes_of_stack(struct context *c, const char *stack, FILE *out);

#endif
