/* Placement constraints and platforms against nodes: for the scheduler, the global orchestrators
 * and the constraint enforcer, which meet only in the store. A rule is compiled once and matched
 * against many nodes. The leader's cores ask through matcher.h, which bounds the work. Rules:
 * swarmkit manager/constraint. DEVIATION: architecture names are normalised here as in the platform
 * filter (x86_64 is amd64). */
#ifndef SKEP_MANAGERD_MODEL_CONSTRAINT_H
#define SKEP_MANAGERD_MODEL_CONSTRAINT_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

enum node_property {
    NODE_PROPERTY_UNKNOWN, /* never matches */
    NODE_PROPERTY_ID,
    NODE_PROPERTY_HOSTNAME,
    NODE_PROPERTY_IP,
    NODE_PROPERTY_ROLE,
    NODE_PROPERTY_OS,
    NODE_PROPERTY_ARCH,
    NODE_PROPERTY_LABEL,
    NODE_PROPERTY_ENGINE_LABEL,
};

/* Borrows its strings from what it was made of. */
struct node_rule {
    enum node_property property;
    bool not_equal;
    const char *label; /* LABEL and ENGINE_LABEL: the key after the prefix */
    const char *value;
    const char
        *expression; /* common/model/expression.h; if not NULL, the members above are not set */
};

struct node_rule node_rule_compile(const Skep__Constraint *c);
/* What a constraint or a spread preference asks of a node; label as above, else "". */
enum node_property node_property_parse(const char *key, const char **ret_label);
/* The node's value of a property; "" when it has none. Not for NODE_PROPERTY_IP. */
const char *node_property_value(const Skep__Node *node, enum node_property property,
                                const char *label);
bool node_rule_match(const struct node_rule *rule, const Skep__Node *node);
/* Also adds its work to *work. The unit is about one step of a regular expression, one byte of an
 * expression, or one label that is passed over. */
bool node_rule_match_counted(const struct node_rule *rule, const Skep__Node *node, size_t *work);
/* Tells whether two states of a node meet the same constraints, whatever those are. */
bool node_properties_equal(const Skep__Node *a, const Skep__Node *b);

/* All constraints of a placement; NULL has none. */
bool node_constraints_match(const Skep__Placement *placement, const Skep__Node *node);
/* Returns the sum of the weights of the soft constraints that the node meets; NULL has none. The
 * result changes only with the placement or the node. */
uint32_t node_soft_weight(const Skep__Placement *placement, const Skep__Node *node);
/* Any of its platforms; empty names and an empty list fit every node. */
bool node_platform_match(const Skep__Placement *placement, const Skep__Node *node);

#endif
