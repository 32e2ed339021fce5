/* Declares what the node commands share with each other and with other groups. */
#ifndef SKEP_CTL_CMD_NODE_NODE_H
#define SKEP_CTL_CMD_NODE_NODE_H

#include "ctl/cmd/cmd.h"

/* Adds the labels of a JSON object that the node lacks. Returns 1 when it already had them all, 0
 * when labels were added, or -ERR_*. */
int node_add_labels(struct ctl *c, const char *ref, const json_t *labels, struct err *e) MUST_CHECK;

#endif
