/* Tells a host whose agent is silent from a dead one, by the other hosts' probes. Pure. */
#ifndef SKEP_MANAGERD_MODEL_UNHEARD_H
#define SKEP_MANAGERD_MODEL_UNHEARD_H

#include "common/text.h"
#include "managerd/model/core.h"

#define UNHEARD_LAG_NS (10 * TEXT_NS_PER_S)

/* Warns before any advice that gives up the data of a node that has missed its heartbeats. */
#define UNHEARD_WARNING "may still run and take writes, which other copies lack"

/* Tells whether the node is down, but a ready one has last reported that it answers. That may
 * still hold for UNHEARD_LAG_NS after the host has died. */
bool unheard_answers(const struct core_env *env, const Skep__Node *node);
/* Tells whether the node has no answer from that other one in some network. */
bool unheard_misses(const struct core_env *env, const Skep__Node *node, const char *other_id);

#endif
