/* Placement: constraints and preferences. */
#include <string.h>
#include <strings.h>

#include "common/ip.h"
#include "managerd/control/validate_internal.h"
#include "managerd/store/constraint.h"

#define VALUE_CHARS VALIDATE_ALNUM ":-_. \t*()?+[]\\^$|/"
#define KEY_CHARS VALIDATE_ALNUM "-_."
enum { CONSTRAINT_BYTES_MAX = 1024 };

static bool key_valid(const char *key)
{
    return strlen(key) >= 2 && strchr(VALIDATE_LETTERS "_", key[0]) != NULL &&
           validate_chars(key, KEY_CHARS);
}

/* DEVIATION: SwarmKit takes unknown keys, a node.ip that is none and roles that do not exist, and
 * then never finds a node; here they are refused. */
static int check_constraint(const Skep__Constraint *c, struct err *e)
{
    struct node_rule rule = node_rule_compile(c);
    struct ip_net net;

    if (strlen(c->key) + strlen(c->value) > CONSTRAINT_BYTES_MAX)
        return err_set(e, ERR_INVALID, "placement.constraints: longer than %d bytes",
                       CONSTRAINT_BYTES_MAX);
    if (!key_valid(c->key))
        return err_set(e, ERR_INVALID, "placement.constraints: key '%.64s' is invalid", c->key);
    if (rule.property == NODE_PROPERTY_UNKNOWN)
        return err_set(e, ERR_INVALID,
                       "placement.constraints: unknown key '%.64s'; there are node.id, "
                       "node.hostname, node.ip, node.role, node.platform.os, node.platform.arch, "
                       "node.labels.NAME and engine.labels.NAME",
                       c->key);
    if (c->value[0] == '\0' || !validate_chars(c->value, VALUE_CHARS))
        return err_set(e, ERR_INVALID, "placement.constraints: value '%.64s' of %.64s is invalid",
                       c->value, c->key);
    if (rule.property == NODE_PROPERTY_ROLE && strcasecmp(c->value, "manager") != 0 &&
        strcasecmp(c->value, "worker") != 0)
        return err_set(e, ERR_INVALID,
                       "placement.constraints: node.role is manager or worker, not '%.64s'",
                       c->value);
    if (rule.property == NODE_PROPERTY_IP && ip_net_parse_host(c->value, &net, NULL) < 0)
        return err_set(e, ERR_INVALID,
                       "placement.constraints: node.ip '%.64s' is no IP address or CIDR subnet",
                       c->value);
    return 0;
}

int validate_placement(const Skep__Placement *p, struct err *e)
{
    int rc = validate_count("placement.constraints", p->n_constraints, VALIDATE_CONSTRAINTS_MAX, e);

    for (size_t i = 0; rc == 0 && i < p->n_constraints; i++)
        rc = check_constraint(p->constraints[i], e);
    if (rc == 0)
        rc = validate_count("placement.preferences", p->n_preferences, VALIDATE_PREFERENCES_MAX, e);
    for (size_t i = 0; rc == 0 && i < p->n_preferences; i++)
        rc = validate_line("placement.preferences", p->preferences[i]->descriptor,
                           VALIDATE_LABEL_KEY_BYTES_MAX, e);
    if (rc == 0)
        rc = validate_count("placement.platforms", p->n_platforms, VALIDATE_LIST_MAX, e);
    if (rc == 0 && p->max_replicas > VALIDATE_REPLICAS_MAX)
        rc = err_set(e, ERR_INVALID, "placement.max_replicas: %u is more than %d", p->max_replicas,
                     VALIDATE_REPLICAS_MAX);
    return rc;
}
