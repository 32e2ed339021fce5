/* Finds requirements of a service that no node meets: a typo, a plugin that was never installed,
 * more memory than any node has. Waiting does not help then, so the task's status names the
 * cause. */

#include "common/text.h"
#include "managerd/tasks/core/scheduler/affinities.h"

/* ---- constraints ---- */

static char *unmet_constraint(const struct group *g)
{
    struct matches x = group_matches(g);
    size_t i = 0;

    if (!matches_find_unmet(&x, &i))
        return NULL;
    const Skep__Constraint *c = x.placement->constraints[i];

    if (c->expression[0] != '\0')
        return xstrdup(c->expression);
    return xasprintf("%s%s%s", c->key, c->not_equal ? "!=" : "==", c->value);
}

/* ---- plugins ---- */

static char *unmet_plugin(const struct scheduler *s, const struct group *g)
{
    struct plugin p;

    for (size_t i = 0; plugin_needed(s, &g->needs, i, &p); i++) {
        bool met = false;

        for (size_t k = 0; k < s->nodes.capacity && !met; k++)
            met = s->nodes.nodes[k] != NULL && node_has_plugin(s->nodes.nodes[k]->object, &p);
        if (!met)
            return xasprintf("the %c%s plugin %s", p.type[0] | 0x20, p.type + 1, p.name);
    }
    return NULL;
}

/* ---- resources ---- */

enum resource { CPUS, MEMORY, GENERIC }; /* GENERIC + i is generic resource i */

/* Returns the largest amount of a resource on any node; only the unreserved part if free is set. */
static int64_t most(const struct scheduler *s, const struct needs *needs, size_t which, bool free)
{
    int64_t max = 0;

    for (size_t i = 0; i < s->nodes.capacity; i++) {
        const struct snode *n = s->nodes.nodes[i];
        const Skep__Resources *r =
            n != NULL && n->object->description != NULL ? n->object->description->resources : NULL;
        int64_t has;

        if (r == NULL)
            continue;
        if (which == CPUS)
            has = r->nano_cpus - (free ? n->nano_cpus : 0);
        else if (which == MEMORY)
            has = r->memory_bytes - (free ? n->memory_bytes : 0);
        else
            has = generic_left(n, needs->generic[which - GENERIC]->kind, free);
        max = MAX(max, has);
    }
    return max;
}

static char *unmet_resource(const struct scheduler *s, const struct group *g)
{
    const struct needs *needs = &g->needs;
    char mem[TEXT_SHORT_MAX];

    for (size_t which = 0; which < GENERIC + needs->generic_count; which++) {
        int64_t need = which == CPUS     ? needs->nano_cpus
                       : which == MEMORY ? needs->memory_bytes
                                         : needs->generic[which - GENERIC]->value;
        const char *left = most(s, needs, which, false) < need ? "" : " free";

        if (need <= 0 || most(s, needs, which, true) >= need)
            continue;
        if (which == CPUS)
            return xasprintf("%s CPUs%s", text_format_nano(mem, need), left);
        if (which == MEMORY)
            return xasprintf("%s of memory%s", text_format_bytes(mem, need), left);
        return xasprintf("%lld %s%s", (long long)need, needs->generic[which - GENERIC]->kind, left);
    }
    return NULL;
}

char *unmet_find(const struct scheduler *s, const struct group *g,
                 const size_t nodes[SCHEDULER_FILTER_COUNT])
{
    char *text = NULL;

    if (nodes[SCHEDULER_CONSTRAINT] > 0)
        text = unmet_constraint(g);
    if (text == NULL && nodes[SCHEDULER_PLUGIN] > 0)
        text = unmet_plugin(s, g);
    if (text == NULL && nodes[SCHEDULER_RESOURCE] > 0)
        text = unmet_resource(s, g);
    if (text == NULL && nodes[SCHEDULER_AFFINITY] > 0)
        text = affinities_unmet(g);
    return text;
}
