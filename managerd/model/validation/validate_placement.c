/* Placement: constraints and preferences. */
#include <string.h>
#include <strings.h>

#include "common/ip.h"
#include "common/model/expression.h"
#include "managerd/model/constraint.h"
#include "managerd/model/placement.h"
#include "managerd/model/validation/checks.h"

#define VALUE_CHARS VALIDATE_ALNUM ":-_. \t*()?+[]\\^$|/"
#define KEY_CHARS VALIDATE_ALNUM "-_."
#define KEYS                                                                                       \
    "node.id, node.hostname, node.ip, node.role, node.platform.os, node.platform.arch, "           \
    "node.labels.NAME and engine.labels.NAME"
enum {
    CONSTRAINT_BYTES_MAX = 1024,
    /* These bound the work of matching one service against a node. */
    SERVICE_EXPRESSION_BYTES_MAX = 8192,
    SERVICE_PATTERNS_MAX = 4,
    SOFT_CONSTRAINTS_MAX = 32,
};

struct totals {
    size_t expression_bytes, patterns;
};

static bool key_valid(const char *key)
{
    return strlen(key) >= 2 && strchr(VALIDATE_LETTERS "_", key[0]) != NULL &&
           validate_chars(key, KEY_CHARS);
}

static int check_value(enum node_property property, const char *value, struct err *e)
{
    struct ip_net net;

    if (property == NODE_PROPERTY_ROLE && strcasecmp(value, "manager") != 0 &&
        strcasecmp(value, "worker") != 0)
        return err_set(e, ERR_INVALID, "node.role is manager or worker, not '%.64s'", value);
    if (property == NODE_PROPERTY_IP && ip_net_parse_host(value, &net, NULL) < 0)
        return err_set(e, ERR_INVALID, "node.ip '%.64s' is no IP address or CIDR subnet", value);
    return 0;
}

/* DEVIATION: SwarmKit takes unknown keys, a node.ip that is none and roles that do not exist, and
 * then never finds a node; here they are refused. */
static int check_equality(const Skep__Constraint *c, struct err *e)
{
    struct node_rule rule = node_rule_compile(c);

    if (strlen(c->key) + strlen(c->value) > CONSTRAINT_BYTES_MAX)
        return err_set(e, ERR_INVALID, "longer than %d bytes", CONSTRAINT_BYTES_MAX);
    if (!key_valid(c->key))
        return err_set(e, ERR_INVALID, "key '%.64s' is invalid", c->key);
    if (rule.property == NODE_PROPERTY_UNKNOWN)
        return err_set(e, ERR_INVALID, "unknown key '%.64s'; there are " KEYS, c->key);
    if (c->value[0] == '\0' || !validate_chars(c->value, VALUE_CHARS))
        return err_set(e, ERR_INVALID, "value '%.64s' of %.64s is invalid", c->value, c->key);
    return check_value(rule.property, c->value, e);
}

static int check_term(const struct term *t, struct err *e)
{
    const char *label, *value = t->values;
    enum node_property property = node_property_parse(t->key, &label);

    if (property == NODE_PROPERTY_UNKNOWN)
        return err_set(e, ERR_INVALID, "column %zu: unknown key '%.32s'; there are " KEYS,
                       t->key_column, t->key);
    if ((t->test == TERM_LESS || t->test == TERM_GREATER) && label[0] == '\0' &&
        property != NODE_PROPERTY_HOSTNAME)
        return err_set(e, ERR_INVALID, "column %zu: expected a label; %s is no number or version",
                       t->key_column, t->key);
    for (size_t i = 0; t->test == TERM_IN && i < t->value_count; i++, value += strlen(value) + 1) {
        if (check_value(property, value, e) < 0)
            return err_wrap(e, -ERR_INVALID, "column %zu", t->key_column);
    }
    return 0;
}

static int check_expression(const Skep__Constraint *c, struct totals *totals, struct err *e)
{
    struct expression x;
    int rc = expression_check(c->expression, 0, &x, e);

    if (c->key[0] != '\0' || c->value[0] != '\0' || c->not_equal)
        return err_set(e, ERR_INVALID, "a constraint has either an expression or a key and value");
    for (size_t i = 0; rc == 0 && i < x.term_count; i++) {
        totals->patterns += x.terms[i].test == TERM_PATTERN;
        rc = check_term(&x.terms[i], e);
    }
    if (rc < 0)
        return err_wrap(e, rc, "\"%.32s\"", c->expression);
    totals->expression_bytes += strlen(c->expression);
    if (totals->patterns > SERVICE_PATTERNS_MAX)
        return err_set(e, ERR_INVALID,
                       "a service may have at most %d regular expressions; join them with |, or "
                       "use \"in\"",
                       SERVICE_PATTERNS_MAX);
    if (totals->expression_bytes > SERVICE_EXPRESSION_BYTES_MAX)
        return err_set(e, ERR_INVALID,
                       "the expressions of a service may have at most %d bytes in all; give the "
                       "nodes a common label instead",
                       SERVICE_EXPRESSION_BYTES_MAX);
    return 0;
}

static int check_constraints(const Skep__Placement *p, bool soft, struct totals *totals,
                             struct err *e)
{
    const char *field = soft ? "placement.soft_constraints" : "placement.constraints";
    size_t count = soft ? p->n_soft_constraints : p->n_constraints;
    int rc =
        validate_count(field, count, soft ? SOFT_CONSTRAINTS_MAX : VALIDATE_CONSTRAINTS_MAX, e);

    for (size_t i = 0; rc == 0 && i < count; i++) {
        const Skep__Constraint *c = soft ? p->soft_constraints[i] : p->constraints[i];

        if ((c->weight > 0) != soft || c->weight > EXPRESSION_WEIGHT_MAX)
            return err_set(e, ERR_INVALID,
                           "%s: a soft constraint has a weight from 1 to %d, and others have none",
                           field, EXPRESSION_WEIGHT_MAX);
        rc = c->expression[0] != '\0' ? check_expression(c, totals, e) : check_equality(c, e);
        if (rc < 0)
            return err_wrap(e, rc, "%s", field);
    }
    return rc;
}

int validate_placement(const Skep__Placement *p, struct err *e)
{
    struct totals totals = { 0 };
    int rc = check_constraints(p, false, &totals, e);

    if (rc == 0)
        rc = check_constraints(p, true, &totals, e);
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

int validate_strategy(const char *field, Skep__Strategy strategy, struct err *e)
{
    if ((unsigned)strategy > SKEP__STRATEGY__STRATEGY_RANDOM)
        return err_set(e, ERR_INVALID, "%s: %d is not known; there are spread, binpack and random",
                       field, (int)strategy);
    return 0;
}

static int check_affinity(const Skep__Placement *p, size_t i, struct affinity *rules, struct err *e)
{
    struct err why = { 0 };
    int rc = validate_line("placement.affinities", p->affinities[i],
                           2 * (size_t)AFFINITY_VALUE_BYTES_MAX, e);

    if (rc < 0)
        return rc;
    if (affinity_parse(p->affinities[i], &rules[i], &why) < 0)
        return err_set(e, ERR_INVALID, "placement.affinities: '%.64s': %.160s", p->affinities[i],
                       why.message);
    for (size_t k = 0; k < i; k++) {
        if (rules[k].by_image == rules[i].by_image &&
            strcasecmp(rules[k].value, rules[i].value) == 0)
            return err_set(e, ERR_INVALID,
                           "placement.affinities: there are two rules about %.64s; keep one",
                           rules[i].value);
    }
    return 0;
}

int validate_affinities(const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__Placement *p = spec->task->placement;
    struct affinity rules[AFFINITIES_MAX] = { { .by_image = false } };
    bool global = spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
                  spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
    const char *field = p->n_affinities > 0 ? "placement.affinities" : "placement.strategy";
    int rc = validate_strategy("placement.strategy", p->strategy, e);

    if (rc < 0 || (p->n_affinities == 0 && p->strategy == SKEP__STRATEGY__STRATEGY_UNSET))
        return rc;
    if (global)
        return err_set(e, ERR_INVALID,
                       "%s: only for replicated services and replicated jobs; use constraints to "
                       "choose the nodes of a global service",
                       field);
    if (spec->task->network_of[0] != '\0')
        return err_set(e, ERR_INVALID,
                       "%s: a service in the network of %.64s runs where that service runs; give "
                       "the setting to that service",
                       field, spec->task->network_of);
    rc = validate_count(field, p->n_affinities, AFFINITIES_MAX, e);
    for (size_t i = 0; rc == 0 && i < p->n_affinities; i++)
        rc = check_affinity(p, i, rules, e);
    return rc;
}
