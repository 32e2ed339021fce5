/* Says which node of which cluster this host is. membership.c writes it; other parts get a
 * read-only pointer, and so need no access to the keys. Loop thread. */
#ifndef SKEP_AGENTD_SESSION_NODE_IDS_H
#define SKEP_AGENTD_SESSION_NODE_IDS_H

#include <stdbool.h>

#include "common/id.h"

struct node_ids {
    struct id node, cluster; /* of the identity in use, or of the one being left; else empty */
    bool member;             /* the identity is in use */
};

#endif
