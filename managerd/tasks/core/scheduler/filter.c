/* Decides whether a task may run on a node: by the node's properties, then by its free
 * resources. */
#include <stdlib.h>
#include <string.h>

#include "common/model/host_access.h"
#include "common/model/image_policy.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/scheduler/affinities.h"

enum { NOT_ASKED = 0xff };

/* ---- what the node is ---- */

/* Matches a plugin name. Plugins that engines install have a tag; ":latest" may be omitted. */
static bool is_plugin(const char *known, const char *wanted)
{
    size_t size = strlen(wanted);

    return strncmp(known, wanted, size) == 0 &&
           (known[size] == '\0' || strcmp(known + size, ":latest") == 0);
}

bool node_has_plugin(const Skep__Node *node, const struct plugin *p)
{
    const Skep__EngineDescription *e = node->description != NULL ? node->description->engine : NULL;

    if (e == NULL || e->n_plugins == 0 || p->name[0] == '\0')
        return true;
    for (size_t i = 0; i < e->n_plugins; i++) {
        if (strcmp(e->plugins[i]->key, p->type) == 0 && is_plugin(e->plugins[i]->value, p->name))
            return true;
    }
    return false;
}

bool plugin_needed(const struct scheduler *s, const struct needs *needs, size_t i,
                   struct plugin *ret)
{
    const char *log = needs->log_driver[0] != '\0' ? needs->log_driver
                      : s->log_driver != NULL      ? s->log_driver
                                                   : "";
    const struct plugin fixed[] = {
        { "Log", strcmp(log, "none") != 0 ? log : "" },
        { "Network", needs->bridge ? "bridge" : "" },
        { "Network", needs->macvlan ? "macvlan" : "" },
        { "Network", needs->ipvlan ? "ipvlan" : "" },
    };

    if (i >= ARRAY_LEN(fixed) + needs->volume_driver_count)
        return false;
    *ret = i < ARRAY_LEN(fixed)
               ? fixed[i]
               : (struct plugin){ "Volume", needs->volume_drivers[i - ARRAY_LEN(fixed)] };
    return true;
}

static bool plugins_fit(const struct scheduler *s, const struct needs *needs,
                        const Skep__Node *node)
{
    struct plugin p;

    for (size_t i = 0; plugin_needed(s, needs, i, &p); i++) {
        if (!node_has_plugin(node, &p))
            return false;
    }
    return true;
}

static bool rules_fit(const struct group *g, const Skep__Node *node)
{
    const struct needs *needs = &g->needs;

    if (needs->uses_matcher) {
        struct matches x = group_matches(g);

        return matches_meet(&x, node);
    }
    for (size_t i = 0; i < needs->rule_count; i++) {
        if (!node_rule_match(&needs->rules[i], node))
            return false;
    }
    return true;
}

static uint32_t ask_weight(const struct group *g, const struct snode *n)
{
    struct matches x = group_matches(g);

    return matches_weight(&x, n->object);
}

/* An engine whose version is not a number passes: the agent checks its API version. */
static bool engine_fits(const struct needs *needs, const Skep__Node *node)
{
    const Skep__EngineDescription *e = node->description != NULL ? node->description->engine : NULL;
    unsigned long release = e != NULL ? strtoul(e->version, NULL, 10) : 0;

    return release == 0 || release >= needs->features.engine_release;
}

static const char *network_error(const struct needs *needs, const Skep__Node *node)
{
    const Skep__NodeNetwork *n = node->description != NULL ? node->description->network : NULL;

    if (!needs->overlay)
        return NULL;
    if (n == NULL)
        return "the agent does not offer any";
    if (n->error[0] != '\0')
        return n->error;
    if (needs->encrypted && n->encryption[0] == '\0')
        return "the kernel has neither WireGuard nor ESP for encrypted ones";
    if (needs->encrypted && strchr(n->data_path_address, ':') != NULL)
        return "encrypted ones need an IPv4 data path address";
    return NULL;
}

static char *host_denial(const struct needs *needs, const Skep__HostAccess *host)
{
    const struct image_policy policy = image_policy_of(host);

    if (needs->image != NULL && image_policy_restricts(&policy)) {
        struct err e = { 0 };

        if (image_policy_check(&policy, needs->image, &e) < 0)
            return xstrdup(e.message);
    }
    return needs->of_host != NULL ? host_access_denied(needs->of_host, host) : NULL;
}

char *filter_detail(const struct needs *needs, enum scheduler_filter filter, const Skep__Node *node)
{
    const Skep__HostAccess *host =
        node->description != NULL ? node->description->host_access : NULL;

    if (filter == SCHEDULER_DENIED)
        return host_denial(needs, host);
    if (filter == SCHEDULER_DEVICE && needs->of_host != NULL)
        return host_access_missing(needs->of_host, host);
    const char *error = filter == SCHEDULER_NETWORK ? network_error(needs, node) : NULL;

    return error != NULL ? xstrdup(error) : NULL;
}

static bool host_refuses(const struct needs *needs, enum scheduler_filter filter,
                         const Skep__Node *node)
{
    CLEANUP_FREE char *why = filter_detail(needs, filter, node);

    return why != NULL;
}

static enum scheduler_filter ask_static(const struct scheduler *s, const struct group *g,
                                        const struct snode *n)
{
    if (!n->ready && !n->excused)
        return SCHEDULER_READY;
    if (!plugins_fit(s, &g->needs, n->object))
        return SCHEDULER_PLUGIN;
    if (!rules_fit(g, n->object))
        return SCHEDULER_CONSTRAINT;
    if (!node_platform_match(g->needs.placement, n->object))
        return SCHEDULER_PLATFORM;
    if (level_of_node(n->object) < g->needs.features.agent_level)
        return SCHEDULER_AGENT;
    if (!engine_fits(&g->needs, n->object))
        return SCHEDULER_ENGINE;
    if (host_refuses(&g->needs, SCHEDULER_DENIED, n->object))
        return SCHEDULER_DENIED;
    if (host_refuses(&g->needs, SCHEDULER_DEVICE, n->object))
        return SCHEDULER_DEVICE;
    if (network_error(&g->needs, n->object) != NULL)
        return SCHEDULER_NETWORK;
    return node_disk_full(n->object) && !n->excused ? SCHEDULER_DISK : SCHEDULER_PASS;
}

void filter_excuse(struct group *g, struct snode *n, bool excused)
{
    n->excused = excused;
    if (n->index < g->verdict_capacity)
        g->verdicts[n->index] = NOT_ASKED;
}

enum scheduler_filter filter_static(struct scheduler *s, struct group *g, const struct snode *n)
{
    if (g->verdict_capacity < s->nodes.capacity) {
        g->verdicts = xrealloc(g->verdicts, s->nodes.capacity);
        memset(g->verdicts + g->verdict_capacity, NOT_ASKED,
               s->nodes.capacity - g->verdict_capacity);
        g->verdict_capacity = s->nodes.capacity;
        if (g->needs.has_soft_constraints)
            g->weights = xrealloc_array(g->weights, s->nodes.capacity, sizeof(*g->weights));
    }
    if (g->verdicts[n->index] == NOT_ASKED) {
        g->verdicts[n->index] = (uint8_t)ask_static(s, g, n);
        if (g->weights != NULL)
            g->weights[n->index] = ask_weight(g, n);
    }
    return (enum scheduler_filter)g->verdicts[n->index];
}

uint32_t filter_soft_weight(const struct group *g, const struct snode *n)
{
    if (g->weights != NULL && n->index < g->verdict_capacity && g->verdicts[n->index] != NOT_ASKED)
        return g->weights[n->index];
    return ask_weight(g, n);
}

/* ---- what is left on it ---- */

static int64_t generic_used(const struct snode *n, const char *kind)
{
    for (size_t i = 0; i < n->generic_count; i++) {
        if (strcmp(n->generic[i].kind, kind) == 0)
            return n->generic[i].value;
    }
    return 0;
}

static int64_t generic_total(const Skep__Resources *r, const char *kind)
{
    int64_t total = 0;

    for (size_t i = 0; r != NULL && i < r->n_generic; i++) {
        if (strcmp(r->generic[i]->kind, kind) == 0)
            total += r->generic[i]->value;
    }
    return total;
}

int64_t generic_left(const struct snode *n, const char *kind, bool free)
{
    const Skep__NodeDescription *d = n->object->description;

    return generic_total(d != NULL ? d->resources : NULL, kind) -
           (free ? generic_used(n, kind) : 0);
}

static bool resources_fit(const struct needs *needs, const struct snode *n)
{
    const Skep__Resources *have =
        n->object->description != NULL ? n->object->description->resources : NULL;

    if (needs->nano_cpus > 0 &&
        needs->nano_cpus > (have != NULL ? have->nano_cpus : 0) - n->nano_cpus)
        return false;
    if (needs->memory_bytes > 0 &&
        needs->memory_bytes > (have != NULL ? have->memory_bytes : 0) - n->memory_bytes)
        return false;
    for (size_t i = 0; i < needs->generic_count; i++) {
        const Skep__NamedCount *r = needs->generic[i];

        if (r->value > generic_left(n, r->kind, true))
            return false;
    }
    return true;
}

static bool any_address(const char *ip)
{
    return ip[0] == '\0' || strcmp(ip, "0.0.0.0") == 0 || strcmp(ip, "::") == 0;
}

const Skep__PortConfig *filter_taken_port(const struct needs *needs, const struct snode *n)
{
    for (size_t k = 0; needs->port_count > 0 && k < n->port_count; k++) {
        const struct used_port *u = &n->ports[k];
        size_t low = 0, high = needs->port_count; /* they are in order of number */

        while (low < high) {
            size_t middle = low + (high - low) / 2;

            if (needs->ports[middle]->published_port < u->port)
                low = middle + 1;
            else
                high = middle;
        }
        for (; low < needs->port_count && needs->ports[low]->published_port == u->port; low++) {
            const Skep__PortConfig *p = needs->ports[low];

            if (u->protocol == (uint32_t)p->protocol &&
                (any_address(p->host_ip) || any_address(u->host_ip) ||
                 strcmp(p->host_ip, u->host_ip) == 0))
                return p;
        }
    }
    return NULL;
}

static bool replicas_fit(const struct group *g, const struct snode *n, uint32_t allowance)
{
    uint32_t count = g->needs.max_replicas > 0 ? service_count(g->service, n) : 0;

    return count <= allowance || count - allowance < g->needs.max_replicas;
}

enum scheduler_filter filter_use(const struct group *g, const struct snode *n, uint32_t allowance)
{
    /* A task that has an allowance replaces another on the node. */
    bool at_limit = n->max_tasks > 0 && n->task_count >= n->max_tasks && allowance == 0;
    enum scheduler_filter last = at_limit ? SCHEDULER_MAX_TASKS : SCHEDULER_PASS;

    if (n->task_count >= SCHEDULER_NODE_TASKS_MAX)
        return SCHEDULER_FULL;
    if (g->needs.bounded && !resources_fit(&g->needs, n))
        return SCHEDULER_RESOURCE;
    if (group_may_have_affinities(g) && affinities_refuse(g, n))
        return SCHEDULER_AFFINITY;
    if (!g->needs.bounded)
        return last;
    if (g->needs.alone && !replicas_fit(g, n, allowance))
        return SCHEDULER_AFFINITY;
    if (filter_taken_port(&g->needs, n) != NULL)
        return SCHEDULER_HOST_PORT;
    return replicas_fit(g, n, allowance) ? last : SCHEDULER_MAX_REPLICAS;
}

enum scheduler_filter filter_all(const struct scheduler *s, const struct group *g,
                                 const struct snode *n, uint32_t allowance)
{
    enum scheduler_filter fixed = ask_static(s, g, n), use = filter_use(g, n, allowance);

    if (fixed == SCHEDULER_PASS || use == SCHEDULER_PASS)
        return fixed != SCHEDULER_PASS ? fixed : use;
    return MIN(fixed, use); /* the enum is in the order of asking */
}

void filter_details(const struct scheduler *s, const struct group *g,
                    char *ret_details[SCHEDULER_FILTER_COUNT])
{
    for (size_t i = 0; i < SCHEDULER_FILTER_COUNT; i++)
        ret_details[i] = NULL;
    for (size_t i = 0; i < s->nodes.capacity; i++) {
        const struct snode *n = s->nodes.nodes[i];
        enum scheduler_filter filter = n != NULL ? ask_static(s, g, n) : SCHEDULER_PASS;

        if (filter != SCHEDULER_PASS && ret_details[filter] == NULL)
            ret_details[filter] = filter_detail(&g->needs, filter, n->object);
    }
    for (size_t i = 0; affinities_apply(g) && i < s->nodes.capacity; i++) {
        const struct snode *n = s->nodes.nodes[i];

        if (n != NULL && filter_all(s, g, n, 0) == SCHEDULER_AFFINITY) {
            ret_details[SCHEDULER_AFFINITY] = affinities_reason(g, n);
            break;
        }
    }
}

void filter_count(const struct scheduler *s, const struct group *g,
                  size_t ret_nodes[SCHEDULER_FILTER_COUNT])
{
    memset(ret_nodes, 0, SCHEDULER_FILTER_COUNT * sizeof(*ret_nodes));
    for (size_t i = 0; i < s->nodes.capacity; i++) {
        if (s->nodes.nodes[i] != NULL)
            ret_nodes[filter_all(s, g, s->nodes.nodes[i], 0)]++;
    }
}
