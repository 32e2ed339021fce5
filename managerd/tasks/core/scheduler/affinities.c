#include "managerd/tasks/core/scheduler/affinities.h"

#include <string.h>

#include "common/model/node.h"
#include "common/model/service.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/placement.h"
#include "managerd/model/volume_use.h"

/* Services that are followed in search of a cycle. In a longer cycle the tasks wait. */
enum { CYCLE_SERVICES_MAX = 64 };

/* A hard anti-affinity in a service's current spec. */
struct repeller {
    char service_id[ID_CHARS + 1];
    struct affinity rule;
};

struct finding {
    const char *refusal; /* the first hard rule that the node breaks, or NULL */
    uint32_t weight;     /* of the soft rules that do not name the group's own service */
    /* Of those that do name it, the weights that other services' tasks on the node decide: */
    uint32_t attracted, repelled;
    bool marked;        /* it has a task that the rule at hand names */
    bool blocks_mirror; /* as affinities_block_mirror() says */
};

struct affinities {
    struct repeller *repellers; /* scheduler.repeller_count */
    size_t repeller_capacity;

    const struct group *group; /* whom the rest is about; NULL: nobody */
    bool apply;
    struct finding *nodes; /* by index */
    size_t node_capacity;
    struct arena texts;
    const char *unmet;
    bool first;              /* a rule is waived only until the group has a task */
    uint32_t weight_on_own;  /* of the nodes that have a task of the group's service */
    uint32_t weight_off_own; /* of the others */
};

struct affinities *affinities_new(void)
{
    return xcalloc(1, sizeof(struct affinities));
}

void affinities_free(struct affinities *a)
{
    free(a->repellers);
    free(a->nodes);
    arena_deinit(&a->texts);
    free(a);
}

void affinities_forget(struct scheduler *s)
{
    s->affinities->group = NULL;
}

/* ---- the anti-affinities of all services ---- */

static void add_repellers(struct scheduler *s, const Skep__Service *service)
{
    struct affinities *a = s->affinities;
    struct affinity rules[AFFINITIES_MAX];
    size_t count = placement_affinities(service->spec, rules);

    s->affinity_service_count += count > 0;
    for (size_t i = 0; i < count; i++) {
        if (!rules[i].apart || rules[i].weight > 0 ||
            (!rules[i].by_image && placement_names(&rules[i], service->spec)))
            continue;
        ARRAY_RESERVE(a->repellers, s->repeller_count, a->repeller_capacity, 8);
        struct repeller *r = &a->repellers[s->repeller_count++];

        (void)snprintf(r->service_id, sizeof(r->service_id), "%s", service->id);
        r->rule = rules[i];
    }
}

static void remove_repellers(struct scheduler *s, const Skep__Service *service)
{
    struct repeller *all = s->affinities->repellers;
    struct affinity rules[AFFINITIES_MAX];

    s->affinity_service_count -= placement_affinities(service->spec, rules) > 0;
    for (size_t i = s->repeller_count; i-- > 0;) {
        if (strcmp(all[i].service_id, service->id) == 0)
            all[i] = all[--s->repeller_count];
    }
}

void affinities_restart(struct scheduler *s)
{
    affinities_forget(s);
    s->repeller_count = s->affinity_service_count = 0;
    if (s->store == NULL)
        return;
    for (const ProtobufCMessage *o = store_first(s->store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s->store, o))
        add_repellers(s, (const Skep__Service *)o);
}

void affinities_on_event(struct scheduler *s, const struct store_event *ev)
{
    affinities_forget(s);
    if (ev->kind == SKEP__KIND__KIND_TASK) {
        s->affinity_epoch += task_is_active((const Skep__Task *)ev->before) !=
                             task_is_active((const Skep__Task *)ev->after);
    } else if (ev->kind == SKEP__KIND__KIND_SERVICE) {
        s->affinity_epoch++;
        if (ev->before != NULL)
            remove_repellers(s, (const Skep__Service *)ev->before);
        if (ev->after != NULL)
            add_repellers(s, (const Skep__Service *)ev->after);
    }
}

/* ---- where the tasks are that a rule names ---- */

/* A node that is down or drains is about to lose its tasks. */
static bool keeps_tasks(const struct snode *n)
{
    const Skep__Node *o = n->object;

    return node_is_ready(o) && o->spec != NULL &&
           o->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
}

/* Marks the nodes with tasks of the service. Tells whether one of them keeps its tasks. */
static bool mark_service(const struct scheduler *s, const struct service *service)
{
    bool present = false;

    for (uint32_t i = 0; service != NULL && i < service->capacity; i++) {
        uint32_t key = service->counts[i].key;

        if (key == 0)
            continue;
        s->affinities->nodes[key - 1].marked = true;
        present = present || keeps_tasks(s->nodes.nodes[key - 1]);
    }
    return present;
}

static void clear_marks(const struct scheduler *s)
{
    for (size_t i = 0; i < s->nodes.capacity; i++)
        s->affinities->nodes[i].marked = false;
}

/* Returns the service that the rule names after `last`; NULL begins and ends the list. */
static const Skep__Service *next_named(const struct store *store, const struct affinity *rule,
                                       const Skep__Service *last)
{
    if (!rule->by_image)
        return last != NULL ? NULL : store_service_named(store, rule->value);
    const ProtobufCMessage *o = last != NULL ? store_next(store, &last->base)
                                             : store_first(store, SKEP__KIND__KIND_SERVICE);

    while (o != NULL && !placement_names(rule, ((const Skep__Service *)o)->spec))
        o = store_next(store, o);
    return (const Skep__Service *)o;
}

/* Marks only the nodes with tasks that the rule names, apart from those of `except`, which may be
 * NULL. Tells whether one of them keeps its tasks. */
static bool mark_named(const struct scheduler *s, const struct affinity *rule,
                       const struct service *except)
{
    bool present = false;

    clear_marks(s);
    for (const Skep__Service *v = NULL; (v = next_named(s->store, rule, v)) != NULL;) {
        const struct service *known = groups_find_service(s, v->id);

        if (known != except)
            present |= mark_service(s, known);
    }
    return present;
}

static void refuse(const struct scheduler *s, bool marked, const char *reason)
{
    for (size_t i = 0; i < s->nodes.capacity; i++) {
        struct finding *v = &s->affinities->nodes[i];

        if (v->marked == marked && v->refusal == NULL)
            v->refusal = reason;
    }
}

/* The tasks of a service with a mirrored volume can run only on that mirror's two hosts. */
static void note_mirrors(const struct scheduler *s, const Skep__Service *other)
{
    if (store_count(s->store, SKEP__KIND__KIND_MIRROR) == 0)
        return;
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_slot(&a, s->store, other, 1);

    for (const struct volume_use *use = uses.items; use < uses.items + uses.count; use++) {
        const Skep__Volume *v = mirrors_volume_named(s->store, use->name);
        const Skep__Mirror *m =
            v != NULL ? mirrors_get(s->store, v->mirror_id) : mirrors_named(s->store, use->mirror);

        for (size_t i = 0; m != NULL && i < m->n_sides; i++) {
            const struct snode *n = nodeset_find(&s->nodes, m->sides[i]->node_id);

            if (n != NULL)
                s->affinities->nodes[n->index].blocks_mirror = true;
        }
    }
}

/* ---- cycles ---- */

/* The group's service, and the services that it waits for directly or through others. */
struct cycle {
    size_t count;
    struct member {
        const Skep__ServiceSpec *spec;
        const char *id;
        uint64_t awaits; /* a bit for each member */
    } members[CYCLE_SERVICES_MAX];
};

static uint64_t member_bit(struct cycle *c, const Skep__Service *service)
{
    size_t i = 0;

    while (i < c->count && strcmp(c->members[i].id, service->id) != 0)
        i++;
    if (i == CYCLE_SERVICES_MAX)
        return 0;
    if (i == c->count)
        c->members[c->count++] = (struct member){ .spec = service->spec, .id = service->id };
    return (uint64_t)1 << i;
}

static void find_awaited(const struct scheduler *s, struct cycle *c, struct member *m)
{
    struct affinity rules[AFFINITIES_MAX];
    size_t count = placement_affinities(m->spec, rules);

    for (size_t i = 0; i < count; i++) {
        if (rules[i].apart || rules[i].weight > 0 || mark_named(s, &rules[i], NULL))
            continue;
        for (const Skep__Service *v = NULL; (v = next_named(s->store, &rules[i], v)) != NULL;)
            m->awaits |= member_bit(c, v);
    }
}

/* Returns the bits of the members that wait for g's service in turn. */
static uint64_t find_cycle(const struct scheduler *s, const struct group *g, struct cycle *c)
{
    uint64_t waiting = 0, before;

    c->count = 1;
    c->members[0] = (struct member){ .spec = g->revision->spec, .id = g->service->id };
    for (size_t i = 0; i < c->count; i++)
        find_awaited(s, c, &c->members[i]);
    do {
        before = waiting;
        for (size_t i = 0; i < c->count; i++)
            waiting |= (uint64_t)((c->members[i].awaits & (waiting | 1)) != 0) << i;
    } while (waiting != before);
    return waiting;
}

static bool names_member(const struct affinity *rule, const struct cycle *c, uint64_t members)
{
    for (size_t i = 0; i < c->count; i++) {
        if ((members >> i & 1) != 0 && placement_names(rule, c->members[i].spec))
            return true;
    }
    return false;
}

/* ---- the table ---- */

static const char *describe(struct affinities *a, const struct affinity *rule, const char *owner)
{
    const char *text = affinity_text(&a->texts, rule);

    return owner != NULL ? arena_printf(&a->texts, "%s of service %s", text, owner) : text;
}

/* Applies the hard rules of one member of the cycle; 0 is g's own service. */
static void apply_hard(const struct scheduler *s, const struct group *g, const struct cycle *c,
                       uint64_t waiting, size_t member)
{
    struct affinities *a = s->affinities;
    const Skep__ServiceSpec *spec = c->members[member].spec;
    struct affinity rules[AFFINITIES_MAX];
    size_t count = placement_affinities(spec, rules);

    for (const struct affinity *rule = rules; rule < rules + count; rule++) {
        if (rule->weight > 0)
            continue;
        /* needs.max_replicas keeps the service's own tasks apart. */
        bool present = mark_named(s, rule, rule->apart ? g->service : NULL);
        bool absent = !rule->apart && !present;

        if (absent && names_member(rule, c, waiting)) {
            a->first |= placement_names(rule, g->revision->spec);
            continue;
        }
        if (absent && a->unmet == NULL)
            a->unmet = arena_printf(&a->texts, "a task %s %s",
                                    rule->by_image ? "with the image" : "of service", rule->value);
        refuse(s, rule->apart, describe(a, rule, member > 0 ? spec->annotations->name : NULL));
        for (const Skep__Service *v = NULL; rule->apart && (v = next_named(s->store, rule, v));) {
            if (strcmp(v->id, g->service->id) != 0)
                note_mirrors(s, v);
        }
    }
}

/* The first task of a cycle goes only where the services that wait for it can follow, and nowhere
 * before that is known. */
static void apply_constraints(const struct scheduler *s, const Skep__Service *service)
{
    const Skep__ServiceSpec *spec = service->spec;
    struct matches x = matcher_of_service(s->matcher, service);
    bool known = matches_complete(&x);

    for (size_t i = 0; i < s->nodes.capacity; i++) {
        const struct snode *n = s->nodes.nodes[i];

        s->affinities->nodes[i].marked = known && n != NULL && matches_meet(&x, n->object) &&
                                         node_platform_match(spec->task->placement, n->object);
    }
    refuse(s, false,
           arena_printf(&s->affinities->texts, "the constraints of service %s",
                        spec->annotations->name));
}

static void apply_soft(const struct scheduler *s, const struct group *g,
                       const struct affinity *rule)
{
    struct affinities *a = s->affinities;
    bool own = placement_names(rule, g->revision->spec);

    (void)mark_named(s, rule, g->service);
    if (own && rule->apart)
        a->weight_off_own += rule->weight;
    else if (own)
        a->weight_on_own += rule->weight;
    for (size_t i = 0; i < s->nodes.capacity; i++) {
        struct finding *v = &a->nodes[i];

        if (!own)
            v->weight += v->marked != rule->apart ? rule->weight : 0;
        else if (v->marked && rule->apart)
            v->repelled += rule->weight;
        else if (v->marked)
            v->attracted += rule->weight;
    }
}

static void apply_own_rules(const struct scheduler *s, const struct group *g)
{
    struct affinity rules[AFFINITIES_MAX];
    size_t count = placement_affinities(g->revision->spec, rules);
    struct cycle c;
    uint64_t waiting = find_cycle(s, g, &c);

    apply_hard(s, g, &c, waiting, 0);
    for (size_t i = 1; i < c.count; i++) {
        if ((waiting >> i & 1) == 0)
            continue;
        apply_hard(s, g, &c, waiting, i);
        apply_constraints(s, store_service(s->store, c.members[i].id));
    }
    for (size_t i = 0; i < count; i++) {
        if (rules[i].weight > 0)
            apply_soft(s, g, &rules[i]);
    }
}

static void begin_table(const struct scheduler *s)
{
    struct affinities *a = s->affinities;

    if (a->apply)
        return;
    if (a->node_capacity <= s->nodes.capacity) {
        a->node_capacity = s->nodes.capacity + 1;
        a->nodes = xrealloc_array(a->nodes, a->node_capacity, sizeof(*a->nodes));
    }
    memset(a->nodes, 0, a->node_capacity * sizeof(*a->nodes));
    arena_reset(&a->texts);
    a->apply = true;
}

/* Tasks that are created for one node cannot avoid it. */
static bool chooses_node(const Skep__ServiceSpec *spec)
{
    return !service_is_global(spec) && spec->task->network_of[0] == '\0';
}

static void apply_repellers(const struct scheduler *s, const struct group *g)
{
    struct affinities *a = s->affinities;

    for (size_t i = 0; i < s->repeller_count; i++) {
        const struct repeller *r = &a->repellers[i];
        const Skep__Service *owner = placement_names(&r->rule, g->revision->spec)
                                         ? store_service(s->store, r->service_id)
                                         : NULL;

        if (owner == NULL || strcmp(owner->id, g->service->id) == 0)
            continue;
        begin_table(s);
        clear_marks(s);
        (void)mark_service(s, groups_find_service(s, owner->id));
        refuse(s, true, describe(a, &r->rule, owner->spec->annotations->name));
        note_mirrors(s, owner);
    }
}

static const struct affinities *table_of(const struct group *g)
{
    const struct scheduler *s = g->scheduler;
    struct affinities *a = s->affinities;

    if (a->group == g)
        return a;
    a->group = g;
    a->apply = a->first = false;
    a->unmet = NULL;
    a->weight_on_own = 0;
    a->weight_off_own = 0;
    if (g->revision == NULL || g->revision->spec->task == NULL || !chooses_node(g->revision->spec))
        return a;
    if (g->needs.has_affinities) {
        begin_table(s);
        apply_own_rules(s, g);
    }
    apply_repellers(s, g);
    return a;
}

/* ---- answers ---- */

bool affinities_apply(const struct group *g)
{
    return group_may_have_affinities(g) && table_of(g)->apply;
}

bool affinities_refuse(const struct group *g, const struct snode *n)
{
    const struct affinities *a = table_of(g);

    return a->apply && a->nodes[n->index].refusal != NULL;
}

bool affinities_block_mirror(const struct group *g, const struct snode *n)
{
    return affinities_apply(g) && table_of(g)->nodes[n->index].blocks_mirror;
}

char *affinities_reason(const struct group *g, const struct snode *n)
{
    if (affinities_refuse(g, n))
        return xstrdup(table_of(g)->nodes[n->index].refusal);
    return xstrdup("the service's tasks must be on different nodes");
}

uint32_t affinities_weight(const struct group *g, const struct snode *n)
{
    const struct affinities *a = table_of(g);

    if (!a->apply)
        return 0;
    const struct finding *v = &a->nodes[n->index];
    uint32_t weight = v->weight;

    if (a->weight_on_own > 0)
        weight += service_count(g->service, n) > 0 ? a->weight_on_own : v->attracted;
    if (a->weight_off_own > 0 && remaining_count(g->service, n) == 0)
        weight += a->weight_off_own - v->repelled;
    return weight;
}

uint64_t affinities_settle_ms(const struct group *g, int64_t wall_ns)
{
    const struct scheduler *s = g->scheduler;
    const Skep__Service *own =
        g->needs.has_affinities ? store_service(s->store, g->service->id) : NULL;

    if (own == NULL || !service_is_in_stack(own))
        return 0;
    int64_t age_ms = (wall_ns - own->meta->created_at) / 1000000;

    if (age_ms < 0 || age_ms >= AFFINITIES_STACK_SETTLE_MS || !table_of(g)->apply)
        return 0;
    struct affinity rules[AFFINITIES_MAX];
    size_t count = placement_affinities(g->revision->spec, rules);

    for (const struct affinity *rule = rules; rule < rules + count; rule++) {
        if ((rule->apart || rule->weight > 0) && !placement_names(rule, g->revision->spec) &&
            !mark_named(s, rule, NULL))
            return (uint64_t)(AFFINITIES_STACK_SETTLE_MS - age_ms);
    }
    return 0;
}

bool affinities_were_waived(const struct group *g)
{
    return table_of(g)->first;
}

char *affinities_unmet(const struct group *g)
{
    const char *unmet = table_of(g)->unmet;

    return unmet != NULL ? xstrdup(unmet) : NULL;
}
