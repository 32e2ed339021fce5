#include "managerd/tasks/core/scheduler/why.h"

#include <string.h>
#include <strings.h>

#include "common/text.h"
#include "managerd/model/placement.h"
#include "managerd/tasks/core/scheduler/affinities.h"

enum { HOSTNAMES_MAX = 3, RULES_MAX = 3 };

struct refused { /* the nodes of one filter */
    struct scheduler *s;
    struct group *g;
    struct arena *a;
    enum scheduler_filter filter;
    const struct snode **nodes;
    size_t count;
};

static char *hostname_of(struct arena *a, const struct snode *n)
{
    const Skep__NodeDescription *d = n->object->description;

    return arena_strdup(a, d != NULL && d->hostname[0] != '\0' ? d->hostname : n->object->id);
}

/* Returns "w1 is" or "2 nodes are". */
static char *subject(struct arena *a, const struct snode *first, size_t count)
{
    return count == 1 ? arena_printf(a, "%s is", hostname_of(a, first))
                      : arena_printf(a, "%zu nodes are", count);
}

/* ---- nodes that are not available ---- */

static const char *absence_of(const struct snode *n)
{
    const Skep__Node *o = n->object;

    if (o->status == NULL || o->status->state == SKEP__NODE_STATE__NODE_DOWN)
        return "down";
    if (o->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN)
        return "drained";
    return o->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE ? "paused"
                                                                                : "not connected";
}

static char *fix_absence(const struct refused *r)
{
    for (size_t i = 0; i < r->count; i++) {
        struct snode n = *r->nodes[i];

        n.ready = true;
        if (filter_all(r->s, r->g, &n, 0) == SCHEDULER_PASS)
            return arena_printf(r->a, "%s would fit, but is %s", hostname_of(r->a, &n),
                                absence_of(&n));
    }
    return NULL;
}

/* ---- resources ---- */

struct shortage {
    double share; /* of the reservations, summed over the resources */
    int64_t nano_cpus, memory_bytes, generic;
    const char *kind; /* of the first generic resource that is short */
};

static int64_t lack(int64_t need, int64_t left, double *share)
{
    if (need <= 0 || need <= left)
        return 0;
    double missing = (double)need - (double)left;

    *share += missing / (double)need;
    return left < 0 && need > INT64_MAX + left ? INT64_MAX : need - left;
}

static struct shortage shortage_of(const struct needs *needs, const struct snode *n)
{
    static const Skep__Resources none = SKEP__RESOURCES__INIT;
    const Skep__NodeDescription *d = n->object->description;
    const Skep__Resources *has = d != NULL && d->resources != NULL ? d->resources : &none;
    struct shortage x = { .kind = "" };

    x.nano_cpus = lack(needs->nano_cpus, has->nano_cpus - n->nano_cpus, &x.share);
    x.memory_bytes = lack(needs->memory_bytes, has->memory_bytes - n->memory_bytes, &x.share);
    for (size_t i = 0; i < needs->generic_count; i++) {
        const Skep__NamedCount *want = needs->generic[i];
        int64_t missing = lack(want->value, generic_left(n, want->kind, true), &x.share);

        if (missing > 0 && x.generic == 0) {
            x.generic = missing;
            x.kind = want->kind;
        }
    }
    return x;
}

static char *shortage_text(struct arena *a, const struct shortage *x)
{
    char mem[TEXT_SHORT_MAX], *text = arena_strdup(a, "");

    if (x->memory_bytes > 0)
        text = arena_printf(a, "%s of memory", text_format_bytes(mem, x->memory_bytes));
    if (x->nano_cpus > 0)
        text = arena_printf(a, "%s%s%s CPU%s", text, text[0] != '\0' ? " and " : "",
                            text_format_nano(mem, x->nano_cpus),
                            x->nano_cpus == 1000000000 ? "" : "s");
    if (x->generic > 0)
        text = arena_printf(a, "%s%s%lld %s", text, text[0] != '\0' ? " and " : "",
                            (long long)x->generic, x->kind);
    return text;
}

static char *fix_resources(const struct refused *r)
{
    const struct snode *nearest = r->nodes[0];
    struct shortage least = shortage_of(&r->g->needs, nearest);
    size_t alike = 1;

    for (size_t i = 1; i < r->count; i++) {
        struct shortage x = shortage_of(&r->g->needs, r->nodes[i]);

        if (x.share < least.share) {
            least = x;
            nearest = r->nodes[i];
            alike = 0;
        }
        alike += x.nano_cpus == least.nano_cpus && x.memory_bytes == least.memory_bytes &&
                 x.generic == least.generic && strcmp(x.kind, least.kind) == 0;
    }
    return arena_printf(r->a, "%s %s short", subject(r->a, nearest, alike),
                        shortage_text(r->a, &least));
}

/* ---- constraints ---- */

static bool asks_for_label(const struct needs *needs, size_t i)
{
    const struct node_rule *rule = &needs->rules[i];

    return rule->expression == NULL && rule->property == NODE_PROPERTY_LABEL && !rule->not_equal;
}

/* Returns "label zone=b" for a plain test of a label, else the constraint as it was written. */
static char *constraint_words(const struct refused *r, size_t i)
{
    const Skep__Constraint *c = r->g->needs.placement->constraints[i];
    const struct node_rule *rule = &r->g->needs.rules[i];

    if (rule->expression != NULL)
        return arena_strdup(r->a, rule->expression);
    if (asks_for_label(&r->g->needs, i))
        return arena_printf(r->a, "label %s=%s", rule->label, c->value);
    return arena_printf(r->a, "%s%s%s", c->key, c->not_equal ? "!=" : "==", c->value);
}

/* Names a constraint that no node meets, or else what the node with the fewest misses lacks. */
static char *fix_constraints(const struct refused *r)
{
    const struct needs *needs = &r->g->needs;
    struct matches x = group_matches(r->g);
    size_t fewest = SIZE_MAX, node = 0, rule = 0;

    if (matches_find_unmet(&x, &rule))
        return arena_printf(r->a, "no node %s %s", asks_for_label(needs, rule) ? "has" : "meets",
                            constraint_words(r, rule));
    for (size_t i = 0; i < r->count && fewest > 1; i++) {
        size_t first = 0, misses = matches_misses(&x, r->nodes[i]->object, &first);

        if (misses > 0 && misses < fewest) {
            fewest = misses;
            node = i;
            rule = first;
        }
    }
    if (fewest == SIZE_MAX)
        return NULL;
    return arena_printf(r->a, "%s %s %s%s", hostname_of(r->a, r->nodes[node]),
                        asks_for_label(needs, rule) ? "lacks" : "does not meet",
                        constraint_words(r, rule),
                        fewest > 1 ? arena_printf(r->a, " and %zu more", fewest - 1) : "");
}

/* ---- the other filters ---- */

static char *fix_plugins(const struct refused *r)
{
    struct plugin p;

    for (size_t i = 0; plugin_needed(r->s, &r->g->needs, i, &p); i++) {
        if (!node_has_plugin(r->nodes[0]->object, &p))
            return arena_printf(r->a, "%s lacks the %c%s plugin %s", hostname_of(r->a, r->nodes[0]),
                                p.type[0] | 0x20, p.type + 1, p.name);
    }
    return NULL;
}

static char *platform_text(struct arena *a, const char *os, const char *arch)
{
    if (os[0] == '\0' && arch[0] == '\0')
        return arena_strdup(a, "of an unknown platform");
    return arena_printf(a, "%s%s%s", os, os[0] != '\0' && arch[0] != '\0' ? "/" : "", arch);
}

static char *fix_platform(const struct refused *r)
{
    const Skep__Node *node = r->nodes[0]->object;
    const Skep__Platform *p = r->g->needs.placement->platforms[0];

    return arena_printf(r->a, "%s is %s, but the image is for %s%s", hostname_of(r->a, r->nodes[0]),
                        platform_text(r->a, node_property_value(node, NODE_PROPERTY_OS, ""),
                                      node_property_value(node, NODE_PROPERTY_ARCH, "")),
                        platform_text(r->a, p->os, p->architecture),
                        r->g->needs.placement->n_platforms > 1 ? " and others" : "");
}

static char *fix_ports(const struct refused *r)
{
    const struct snode *n = r->nodes[0];

    /* A node without a task of the service has a port that could be freed. */
    for (size_t i = 1; i < r->count && service_count(r->g->service, n) > 0; i++)
        n = r->nodes[i];
    const Skep__PortConfig *p = filter_taken_port(&r->g->needs, n);

    if (p == NULL)
        return NULL;
    if (service_count(r->g->service, n) > 0)
        return arena_printf(r->a, "each task needs host port %u for itself; add a node",
                            p->published_port);
    return arena_printf(r->a, "another task has port %u on %s", p->published_port,
                        hostname_of(r->a, n));
}

static char *fix_replicas(const struct refused *r)
{
    return arena_printf(r->a, "%s at --replicas-max-per-node %u; raise it, or add a node",
                        subject(r->a, r->nodes[0], r->count), r->g->needs.max_replicas);
}

/* A node has more tasks than its limit after the limit was lowered. */
static char *fix_max_tasks(const struct refused *r)
{
    const struct snode *n = r->nodes[0];

    for (size_t i = 1; i < r->count; i++) {
        if (r->nodes[i]->task_count - r->nodes[i]->max_tasks < n->task_count - n->max_tasks)
            n = r->nodes[i];
    }
    const char *name = hostname_of(r->a, n);

    return arena_printf(r->a,
                        "%s has %u task%s and a limit of %u; 'ctl node update --max-tasks %u %s' "
                        "makes room for one more",
                        name, n->task_count, n->task_count == 1 ? "" : "s", n->max_tasks,
                        n->task_count + 1, name);
}

/* Names a service that a hard affinity needs and that does not exist, or returns NULL. */
static char *missing_service(const struct refused *r)
{
    const struct store *store = r->s->store;
    struct affinity rules[AFFINITIES_MAX];
    size_t count = placement_affinities(r->g->revision->spec, rules);

    for (const struct affinity *rule = rules; rule < rules + count; rule++) {
        if (rule->apart || rule->by_image || rule->weight > 0 ||
            store_find_name(store, SKEP__KIND__KIND_SERVICE, rule->value) != NULL)
            continue;
        char *text = arena_printf(r->a, "there is no service %s", rule->value);

        /* The name of a stack's service has a prefix, which is easy to forget. */
        for (const ProtobufCMessage *o = store_first(store, SKEP__KIND__KIND_SERVICE); o != NULL;
             o = store_next(store, o)) {
            const char *name = object_name(o), *rest = strchr(name, '_');

            if (rest != NULL && strcasecmp(rest + 1, rule->value) == 0)
                return arena_printf(r->a, "%s; did you mean %s?", text, name);
        }
        return text;
    }
    return NULL;
}

/* Names the rules that exclude the nodes: together, they may leave none. */
static char *excluding_rules(const struct refused *r)
{
    struct {
        const char *rule;
        const struct snode *first;
        size_t count;
    } found[RULES_MAX];
    size_t count = 0;
    char *text = NULL;

    for (size_t i = 0; i < r->count; i++) {
        if (!affinities_refuse(r->g, r->nodes[i]))
            return arena_strdup(r->a, "each task needs a node of its own; add a node");
        CLEANUP_FREE char *rule = affinities_reason(r->g, r->nodes[i]);
        size_t k = 0;

        while (k < count && strcmp(found[k].rule, rule) != 0)
            k++;
        if (k == count && count < RULES_MAX) {
            found[count].rule = arena_strdup(r->a, rule);
            found[count].first = r->nodes[i];
            found[count++].count = 0;
        }
        if (k < count)
            found[k].count++;
    }
    for (size_t k = 0; k < count; k++) {
        char *part = arena_printf(r->a, "%s excluded by %s",
                                  subject(r->a, found[k].first, found[k].count), found[k].rule);

        text = k == 0 ? part : arena_printf(r->a, "%s, and %s", text, part);
    }
    return text;
}

static char *fix_affinities(const struct refused *r)
{
    CLEANUP_FREE char *unmet = affinities_unmet(r->g);

    if (unmet == NULL)
        return excluding_rules(r);
    char *missing = missing_service(r);

    return missing != NULL ? missing : arena_printf(r->a, "no node has %s", unmet);
}

/* A filter without an entry says in its own words what is missing. */
static char *(*const fixes[SCHEDULER_FILTER_COUNT])(const struct refused *r) = {
    [SCHEDULER_READY] = fix_absence,          [SCHEDULER_RESOURCE] = fix_resources,
    [SCHEDULER_CONSTRAINT] = fix_constraints, [SCHEDULER_PLUGIN] = fix_plugins,
    [SCHEDULER_PLATFORM] = fix_platform,      [SCHEDULER_HOST_PORT] = fix_ports,
    [SCHEDULER_MAX_REPLICAS] = fix_replicas,  [SCHEDULER_AFFINITY] = fix_affinities,
    [SCHEDULER_MAX_TASKS] = fix_max_tasks,
};

/* ---- the answer ---- */

static Skep__PlacementLoss *loss_of(const struct refused *r)
{
    Skep__PlacementLoss *loss = MESSAGE_NEW(r->a, placement_loss);
    CLEANUP_FREE char *reason =
        explain_many(r->filter, r->count, &r->g->needs, r->nodes[0]->object);
    char *fix = fixes[r->filter] != NULL ? fixes[r->filter](r) : NULL;

    loss->reason = arena_strdup(r->a, reason);
    loss->node_count = (uint32_t)r->count;
    loss->n_hostnames = MIN(r->count, (size_t)HOSTNAMES_MAX);
    loss->hostnames = arena_array(r->a, loss->n_hostnames, sizeof(char *));
    for (size_t i = 0; i < loss->n_hostnames; i++)
        loss->hostnames[i] = hostname_of(r->a, r->nodes[i]);
    if (fix != NULL)
        loss->fix = fix;
    return loss;
}

/* A plugin or free memory is of no use on a node that a constraint or an affinity excludes, so such
 * a node counts for that rule here. */
static enum scheduler_filter filter_of(struct scheduler *s, struct group *g, const struct snode *n)
{
    enum scheduler_filter filter = filter_static(s, g, n);
    struct matches x = group_matches(g);

    if (filter == SCHEDULER_READY || filter == SCHEDULER_CONSTRAINT)
        return filter;
    if (filter == SCHEDULER_PLUGIN && !matches_meet(&x, n->object))
        return SCHEDULER_CONSTRAINT;
    if ((affinities_apply(g) && affinities_refuse(g, n)) ||
        (g->needs.alone && service_count(g->service, n) > 0))
        return SCHEDULER_AFFINITY;
    return filter != SCHEDULER_PASS ? filter : filter_use(g, n, 0);
}

/* The nodes that got furthest are nearest to a fix. Constraints and affinities are usually meant as
 * they are. */
static int distance_of(enum scheduler_filter filter, const Skep__PlacementLoss *loss)
{
    if (filter == SCHEDULER_READY)
        return loss->fix[0] != '\0' ? 0 : 5;
    if (filter == SCHEDULER_CONSTRAINT)
        return 4;
    if (filter == SCHEDULER_AFFINITY)
        return 3;
    return filter_is_use(filter) ? 1 : 2;
}

static void explain(struct refused *r, const char *node_id, Skep__PlacementExplainResponse *ret)
{
    const struct nodeset *set = &r->s->nodes;
    uint8_t *filters = arena_alloc(r->a, set->capacity + 1); /* PASS also for nodes left out */
    int distances[SCHEDULER_FILTER_COUNT];

    for (size_t i = 0; i < set->capacity; i++) {
        const struct snode *n = set->nodes[i];

        if (n == NULL || (node_id[0] != '\0' && strcmp(n->object->id, node_id) != 0))
            continue;
        filters[i] = (uint8_t)filter_of(r->s, r->g, n);
        ret->node_count++;
        ret->fit_count += filters[i] == SCHEDULER_PASS;
    }
    r->nodes = arena_array(r->a, set->capacity + 1, sizeof(struct snode *));
    ret->losses = arena_array(r->a, SCHEDULER_FILTER_COUNT, sizeof(Skep__PlacementLoss *));
    for (int filter = SCHEDULER_PASS + 1; filter < SCHEDULER_FILTER_COUNT; filter++) {
        r->filter = (enum scheduler_filter)filter;
        r->count = 0;
        for (size_t i = 0; i < set->capacity; i++) {
            if (filters[i] == filter)
                r->nodes[r->count++] = set->nodes[i];
        }
        if (r->count == 0)
            continue;
        Skep__PlacementLoss *loss = loss_of(r);
        int distance = distance_of(r->filter, loss);
        size_t at = ret->n_losses++;

        for (; at > 0 && distances[at - 1] > distance; at--) {
            ret->losses[at] = ret->losses[at - 1];
            distances[at] = distances[at - 1];
        }
        ret->losses[at] = loss;
        distances[at] = distance;
    }
}

int scheduler_why(struct scheduler *s, const Skep__PlacementExplainRequest *req, struct arena *a,
                  Skep__PlacementExplainResponse *ret, struct err *e)
{
    if (s->store == NULL)
        return err_set(e, ERR_UNAVAILABLE, "the scheduler has not started yet; try again");
    const Skep__Service *service = store_service(s->store, req->service_id);

    if (service == NULL)
        return err_set(e, ERR_NOT_FOUND, "service %.25s not found", req->service_id);
    uint64_t version = req->spec_version != 0 ? req->spec_version : service->meta->spec_version;
    struct refused r = { .s = s, .g = group_get(s, service->id, version), .a = a };

    skep__placement_explain_response__init(ret);
    r.g->refs++;
    bool known = r.g->revision != NULL;

    matcher_run(s->matcher);
    bool matched = group_is_matched(r.g);

    affinities_forget(s);
    if (known && matched)
        explain(&r, req->node_id, ret);
    affinities_forget(s);
    group_unref(s, r.g);
    if (!matched)
        return err_set(e, ERR_UNAVAILABLE,
                       "the leader is still matching the service's constraints; try again");
    return known ? 0 : err_set(e, ERR_NOT_FOUND, "the service no longer has that version");
}
