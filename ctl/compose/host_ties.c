#include "ctl/compose/host_ties.h"

#include <string.h>

#include "common/model/data.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "ctl/compose/volumes.h"
#include "ctl/show/heading.h"

#define GATEWAY "host-gateway " /* an entry of `hosts` begins with the address */

struct tier {
    struct ctl *c;
    const struct binds_cluster *cluster;
    const struct stack_plan *plan;
};

/* ---- which services ---- */

static bool uses_gateway(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *k = spec->task->container;

    for (size_t i = 0; i < k->n_hosts; i++) {
        if (strncmp(k->hosts[i], GATEWAY, strlen(GATEWAY)) == 0)
            return true;
    }
    return false;
}

static bool uses_host_network(const Skep__ServiceSpec *spec)
{
    return spec->task->n_networks == 1 && strcmp(spec->task->networks[0]->target, "host") == 0;
}

/* A deployed spec names its networks by ID. Only on the host's, and on none, it has no alias. */
static bool has_used_host(const Skep__ServiceSpec *was)
{
    return uses_gateway(was) ||
           (was->task->n_networks == 1 && was->task->networks[0]->n_aliases == 0);
}

static bool share_volume(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    const Skep__ContainerSpec *x = a->task->container;

    for (size_t i = 0; i < x->n_mounts; i++) {
        if (x->mounts[i]->type == SKEP__MOUNT__TYPE__VOLUME && x->mounts[i]->source[0] != '\0' &&
            compose_mounts_volume(b, x->mounts[i]->source))
            return true;
    }
    return false;
}

/* Tells whether the file places the service, or one that has to run beside it. */
static bool is_placed_by_file(const struct tier *t, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < t->plan->services.count; i++) {
        const Skep__ServiceSpec *other = t->plan->services.items[i];
        const Skep__Placement *p = other->task->placement;

        if ((other == spec || share_volume(spec, other)) &&
            compose_label(other, BINDS_LABEL_NODE) == NULL &&
            (p->n_constraints > 0 || p->n_affinities > 0 || p->max_replicas > 0))
            return true;
    }
    return false;
}

/* ---- which host ---- */

static const Skep__Node *tied_node(const struct tier *t, const Skep__ServiceSpec *spec)
{
    const char *id = compose_label(spec, BINDS_LABEL_NODE);

    return id != NULL ? objects_node(t->cluster->nodes, id) : NULL;
}

const char *host_ties_shared_gateway(const Skep__ServiceSpec *spec)
{
    const char *id = compose_label(spec, BINDS_LABEL_NODE);

    return id != NULL && uses_gateway(spec) && service_has_several_replicas(spec) ? id : "";
}

/* Returns the node that the replicas shared until `down`, if it still takes tasks. */
static const Skep__Node *former_node(const struct tier *t, const Skep__ServiceSpec *spec)
{
    const struct folder_record *r = &t->cluster->storage->record;
    const char *id = kv_get(r->n_gateways, r->gateways, spec->annotations->name);
    const Skep__Node *n = id != NULL ? objects_node(t->cluster->nodes, id) : NULL;

    return node_takes_tasks(n) ? n : NULL;
}

/* Nothing has claimed an external volume before its first use. */
static const Skep__Node *node_of_data(const struct tier *t, const Skep__ServiceSpec *spec)
{
    const struct objects *volumes = t->cluster->volumes;
    const Skep__Volume *found = compose_volume_of(
        volumes, spec, objects_service_named(t->cluster->services, spec->annotations->name));

    for (size_t i = 0; found == NULL && i < spec->task->container->n_mounts; i++) {
        size_t count = 0;

        for (size_t k = 0; k < volumes->count; k++) {
            const Skep__Volume *v = volumes->items[k]->volume;

            if (!v->released && !volume_is_missing(v) &&
                strcmp(v->spec->annotations->name, spec->task->container->mounts[i]->source) == 0)
                found = count++ == 0 ? v : NULL;
        }
    }
    return found != NULL ? objects_node(t->cluster->nodes, found->holder->node_id) : NULL;
}

static const Skep__Node *better(const Skep__Node *first, const Skep__Node *second)
{
    return node_takes_tasks(first) ? first : node_takes_tasks(second) ? second : NULL;
}

/* Returns the host that stands for the single one of Compose; NULL if no node takes tasks. */
static const Skep__Node *project_host(const struct tier *t)
{
    const struct binds_cluster *cluster = t->cluster;
    const Skep__Node *n = NULL;

    for (size_t i = 0; i < t->plan->services.count; i++)
        n = better(n, tied_node(t, t->plan->services.items[i]));
    for (size_t i = 0; i < cluster->services->count; i++)
        n = better(n, tied_node(t, cluster->services->items[i]->service->spec));
    n = better(n, cluster->here);
    for (size_t i = 0; i < t->plan->services.count; i++)
        n = better(n, node_of_data(t, t->plan->services.items[i]));
    for (size_t i = 0; i < cluster->nodes->count; i++) {
        if (cluster->nodes->items[i]->node->role == SKEP__NODE_ROLE__ROLE_MANAGER)
            n = better(n, cluster->nodes->items[i]->node);
    }
    for (size_t i = 0; i < cluster->nodes->count; i++)
        n = better(n, cluster->nodes->items[i]->node);
    return n;
}

static const Skep__Node *choose_host(const struct tier *t, const Skep__ServiceSpec *spec,
                                     const Skep__ServiceSpec *was)
{
    const struct binds_cluster *cluster = t->cluster;
    const Skep__Node *data = node_of_data(t, spec);

    if (tied_node(t, was) != NULL)
        return tied_node(t, was);
    if (cluster->taken_over != NULL)
        return cluster->taken_over;
    /* The volumes of a service follow it to a node that the user has chosen. */
    if (node_takes_tasks(cluster->asked) && (data == NULL || !cluster->one_off))
        return cluster->asked;
    if (data != NULL && !node_is_drained(data))
        return data;
    return former_node(t, spec) != NULL ? former_node(t, spec) : project_host(t);
}

/* ---- all ---- */

static void tie(const struct tier *t, Skep__ServiceSpec *spec, const Skep__Node *node)
{
    struct arena *a = &t->c->arena;
    Skep__Annotations *named = spec->annotations;

    (void)binds_constrain(a, spec, "node.id", node->id);
    kv_set(a, &named->n_labels, &named->labels, BINDS_LABEL_NODE, node->id);
    kv_set(a, &named->n_labels, &named->labels, BINDS_LABEL_HOSTNAME, node_name(node));
}

static void place_service(const struct tier *t, Skep__ServiceSpec *spec)
{
    const Skep__Service *there =
        objects_service_named(t->cluster->services, spec->annotations->name);
    const Skep__ServiceSpec *was = there != NULL ? there->spec : NULL;
    const char *name = compose_name(spec);
    const char *what = uses_host_network(spec) ? "the host's network" : "host-gateway";
    /* Replicas that are on one host already may depend on a server there. */
    bool stay_together = !uses_host_network(spec) &&
                         (t->cluster->taken_over != NULL ||
                          (was != NULL ? tied_node(t, was) : former_node(t, spec)) != NULL);

    if (is_placed_by_file(t, spec))
        return;
    /* Several replicas are meant to outlast a host. A service that was deployed without a tie may
     * run on any host by now, and must not be moved. */
    if ((service_has_several_replicas(spec) && !stay_together) ||
        (was != NULL && compose_label(was, BINDS_LABEL_NODE) == NULL && has_used_host(was))) {
        if (t->cluster->nodes->count > 1)
            (void)fprintf(t->c->err,
                          "%s uses %s on whichever host it runs; to keep it on one, give it the "
                          "constraint node.hostname==NAME\n",
                          name, what);
        return;
    }
    const Skep__Node *node = choose_host(t, spec, was), *asked = t->cluster->asked;

    if (node == NULL)
        return;
    tie(t, spec, node);
    (void)fprintf(heading_note(t->c), "%s is bound to %s: it uses %s%s\n", name, node_name(node),
                  what,
                  asked != NULL && strcmp(asked->id, node->id) != 0
                      ? "; to move it, give it the constraint node.hostname==NAME"
                      : "");
}

void host_ties_place(struct ctl *c, const struct binds_cluster *cluster, struct stack_plan *plan)
{
    const struct tier t = { c, cluster, plan };

    for (size_t i = 0; i < plan->services.count; i++) {
        Skep__ServiceSpec *spec = plan->services.items[i];

        if ((uses_host_network(spec) || uses_gateway(spec)) && !service_is_global(spec) &&
            spec->task->network_of[0] == '\0' && compose_label(spec, BINDS_LABEL_NODE) == NULL)
            place_service(&t, spec);
    }
}
