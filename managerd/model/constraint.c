#include "managerd/model/constraint.h"

#include <string.h>
#include <strings.h>

#include "common/ip.h"
#include "common/message.h"
#include "common/model/expression.h"
#include "common/model/labels.h"
#include "common/pattern.h"

enum node_property node_property_parse(const char *key, const char **ret_label)
{
    static const struct {
        const char *key;
        enum node_property property;
    } names[] = {
        { "node.id", NODE_PROPERTY_ID },          { "node.hostname", NODE_PROPERTY_HOSTNAME },
        { "node.ip", NODE_PROPERTY_IP },          { "node.role", NODE_PROPERTY_ROLE },
        { "node.platform.os", NODE_PROPERTY_OS }, { "node.platform.arch", NODE_PROPERTY_ARCH },
        { "node.labels.", NODE_PROPERTY_LABEL },  { "engine.labels.", NODE_PROPERTY_ENGINE_LABEL },
    };

    *ret_label = "";
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        size_t size = strlen(names[i].key);
        bool labels = names[i].key[size - 1] == '.';

        if (strncasecmp(key, names[i].key, size) == 0 && (key[size] != '\0') == labels) {
            *ret_label = key + size;
            return names[i].property;
        }
    }
    return NODE_PROPERTY_UNKNOWN;
}

struct node_rule node_rule_compile(const Skep__Constraint *c)
{
    struct node_rule rule = { .not_equal = c->not_equal, .value = c->value };

    rule.property = node_property_parse(c->key, &rule.label);
    rule.expression = c->expression[0] != '\0' ? c->expression : NULL;
    return rule;
}

/* x86_64 and amd64 are one thing, as are aarch64 and arm64. */
static const char *arch_name(const char *arch)
{
    if (strcasecmp(arch, "x86_64") == 0)
        return "amd64";
    return strcasecmp(arch, "aarch64") == 0 ? "arm64" : arch;
}

static const char missing[] = ""; /* its address tells a missing label from an empty one */

const char *node_property_value(const Skep__Node *node, enum node_property property,
                                const char *label)
{
    const Skep__NodeDescription *d = node->description;
    const Skep__Annotations *a = node->spec != NULL ? node->spec->annotations : NULL;

    switch (property) {
    case NODE_PROPERTY_ID:
        return node->id;
    case NODE_PROPERTY_HOSTNAME:
        return d != NULL ? d->hostname : "";
    case NODE_PROPERTY_ROLE:
        return node->role == SKEP__NODE_ROLE__ROLE_MANAGER ? "manager" : "worker";
    case NODE_PROPERTY_OS:
        return d != NULL && d->platform != NULL ? d->platform->os : "";
    case NODE_PROPERTY_ARCH:
        return d != NULL && d->platform != NULL ? arch_name(d->platform->architecture) : "";
    case NODE_PROPERTY_LABEL:
        return labels_get(a, label, missing);
    case NODE_PROPERTY_ENGINE_LABEL:
        return d != NULL && d->engine != NULL
                   ? pairs_get(d->engine->labels, d->engine->n_labels, label, missing)
                   : missing;
    case NODE_PROPERTY_UNKNOWN:
    case NODE_PROPERTY_IP:
        break;
    }
    return "";
}

/* The rule names an address, or a subnet that it lies in. */
static bool address_match(const struct node_rule *rule, const Skep__Node *node)
{
    const char *address = node->status != NULL ? node->status->address : "";
    struct ip_net want;
    struct ip ip;

    if (ip_net_parse_host(rule->value, &want, NULL) < 0)
        return false;
    return (ip_parse(address, &ip, NULL) == 0 && ip_net_has(&want, &ip)) != rule->not_equal;
}

static bool value_equal(enum node_property property, const char *value, const char *want)
{
    return strcasecmp(value, property == NODE_PROPERTY_ARCH ? arch_name(want) : want) == 0;
}

static bool list_has(const struct term *t, enum node_property property, const char *value,
                     const Skep__Node *node)
{
    const char *want = t->values;

    for (size_t i = 0; i < t->value_count; i++, want += strlen(want) + 1) {
        if (property == NODE_PROPERTY_IP ? address_match(&(struct node_rule){ .value = want }, node)
                                         : value_equal(property, value, want))
            return true;
    }
    return false;
}

static size_t lookup_work(enum node_property property, const Skep__Node *node)
{
    enum { RULE_WORK = 4 };
    const Skep__NodeDescription *d = node->description;

    if (property == NODE_PROPERTY_LABEL && node->spec != NULL && node->spec->annotations != NULL)
        return RULE_WORK + node->spec->annotations->n_labels;
    if (property == NODE_PROPERTY_ENGINE_LABEL && d != NULL && d->engine != NULL)
        return RULE_WORK + d->engine->n_labels;
    return RULE_WORK;
}

static bool term_match(const struct term *t, const Skep__Node *node, size_t *work)
{
    const char *label;
    enum node_property property = node_property_parse(t->key, &label);
    const char *value = property == NODE_PROPERTY_IP && node->status != NULL
                            ? node->status->address
                            : node_property_value(node, property, label);
    bool exists = label[0] != '\0' ? value != missing : value[0] != '\0';
    int order = 0;

    *work += lookup_work(property, node);
    if (property == NODE_PROPERTY_UNKNOWN)
        return false;
    switch (t->test) {
    case TERM_IN:
        return list_has(t, property, value, node) != t->negated;
    case TERM_PATTERN:
        return (exists ? pattern_search(t->values, value, work) : PATTERN_DIFFERS) ==
               (t->negated ? PATTERN_DIFFERS : PATTERN_MATCHES);
    case TERM_EXISTS:
        return exists != t->negated;
    case TERM_LESS:
    case TERM_GREATER:
        break;
    }
    return expression_compare(value, t->values, &order) &&
           (t->test == TERM_LESS ? order < 0 : order > 0) != t->negated;
}

static bool expression_match(const char *text, const Skep__Node *node, size_t *work)
{
    struct expression x;

    *work += strlen(text);
    if (expression_parse(text, 0, &x, NULL) < 0)
        return false;
    for (size_t i = 0; i < x.term_count; i++) {
        if (term_match(&x.terms[i], node, work))
            return true;
    }
    return false;
}

bool node_rule_match_counted(const struct node_rule *rule, const Skep__Node *node, size_t *work)
{
    if (rule->expression != NULL)
        return expression_match(rule->expression, node, work);
    *work += lookup_work(rule->property, node);
    if (rule->property == NODE_PROPERTY_UNKNOWN)
        return false;
    if (rule->property == NODE_PROPERTY_IP)
        return address_match(rule, node);
    const char *value = node_property_value(node, rule->property, rule->label);

    return value_equal(rule->property, value, rule->value) != rule->not_equal;
}

bool node_rule_match(const struct node_rule *rule, const Skep__Node *node)
{
    size_t unused = 0;

    return node_rule_match_counted(rule, node, &unused);
}

static const ProtobufCMessage *labels_of(const Skep__Node *node)
{
    return node->spec != NULL ? (const ProtobufCMessage *)node->spec->annotations : NULL;
}

static const ProtobufCMessage *engine_of(const Skep__Node *node)
{
    return node->description != NULL ? (const ProtobufCMessage *)node->description->engine : NULL;
}

static const char *address_of(const Skep__Node *node)
{
    return node->status != NULL ? node->status->address : "";
}

bool node_properties_equal(const Skep__Node *a, const Skep__Node *b)
{
    static const enum node_property plain[] = { NODE_PROPERTY_HOSTNAME, NODE_PROPERTY_ROLE,
                                                NODE_PROPERTY_OS, NODE_PROPERTY_ARCH };

    for (size_t i = 0; i < ARRAY_LEN(plain); i++) {
        if (strcmp(node_property_value(a, plain[i], ""), node_property_value(b, plain[i], "")) != 0)
            return false;
    }
    return strcmp(address_of(a), address_of(b)) == 0 && message_equal(labels_of(a), labels_of(b)) &&
           message_equal(engine_of(a), engine_of(b));
}

uint32_t node_soft_weight(const Skep__Placement *placement, const Skep__Node *node)
{
    uint32_t weight = 0;

    for (size_t i = 0; placement != NULL && i < placement->n_soft_constraints; i++) {
        struct node_rule rule = node_rule_compile(placement->soft_constraints[i]);

        if (node_rule_match(&rule, node))
            weight += placement->soft_constraints[i]->weight;
    }
    return weight;
}

bool node_constraints_match(const Skep__Placement *placement, const Skep__Node *node)
{
    for (size_t i = 0; placement != NULL && i < placement->n_constraints; i++) {
        struct node_rule rule = node_rule_compile(placement->constraints[i]);

        if (!node_rule_match(&rule, node))
            return false;
    }
    return true;
}

bool node_platform_match(const Skep__Placement *placement, const Skep__Node *node)
{
    const char *os = node_property_value(node, NODE_PROPERTY_OS, "");
    const char *arch = node_property_value(node, NODE_PROPERTY_ARCH, "");

    if (placement == NULL || placement->n_platforms == 0)
        return true;
    for (size_t i = 0; i < placement->n_platforms; i++) {
        const Skep__Platform *p = placement->platforms[i];

        if ((p->os[0] == '\0' || strcasecmp(p->os, os) == 0) &&
            (p->architecture[0] == '\0' || strcasecmp(arch_name(p->architecture), arch) == 0))
            return true;
    }
    return false;
}
