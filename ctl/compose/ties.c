#include "ctl/compose/ties.h"

#include <string.h>

#include "common/model/data.h"
#include "common/model/level.h"
#include "common/model/service.h"
#include "ctl/client/engine.h"
#include "ctl/client/role.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/host_ties.h"
#include "ctl/compose/volumes.h"
#include "ctl/show/heading.h"
#include "ctl/show/terminal.h"
#include "ctl/composefile/reader.h"

enum { ANSWER_MS = 5000 };

static bool takes_tasks(const Skep__Node *n)
{
    return n->description != NULL && n->description->engine != NULL &&
           n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
}

/* ---- external volumes ---- */

/* The managers learn of a new volume a moment after `docker volume create`, and never from an old
 * agent. */
static bool any_engine_has(struct ctl *c, const struct objects *nodes, const char *name)
{
    for (size_t i = 0; i < nodes->count; i++) {
        const struct engine_request r = { .node = nodes->items[i]->node->id,
                                          .method = "GET",
                                          .path = arena_printf(&c->arena, "/volumes/%s",
                                                               engine_quote(&c->arena, name)),
                                          .limit_ms = ANSWER_MS };

        if (engine_json(c->client, &r, NULL, NULL) == 0)
            return true;
    }
    return false;
}

static bool stays_off(const Skep__ServiceSpec *spec, const char *node_id)
{
    const Skep__Placement *placement = spec->task->placement;

    for (size_t i = 0; placement != NULL && i < placement->n_constraints; i++) {
        const Skep__Constraint *k = placement->constraints[i];

        if (k->not_equal && strcmp(k->key, "node.id") == 0 && strcmp(k->value, node_id) == 0)
            return true;
    }
    return false;
}

/* A deployer does not see where a volume from outside its stacks is. If an admin has attached it,
 * the service stays off the nodes that the admin's deployment has found to lack it. */
static int place_hidden(const struct project *p, const struct member *volume,
                        Skep__ServiceSpec *spec, struct err *e)
{
    struct ctl *c = p->ctl;
    const char *name = value_get_text(volume->value, "name");
    Skep__Service *there = NULL;
    int rc = service_get(ctl_context(c), spec->annotations->name, &there, e);

    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (rc < 0 || !compose_mounts_volume(there->spec, name)) {
        role_note_miss(c->client, SKEP__KIND__KIND_VOLUME, name);
        *e = (struct err){ 0 };
        return compose_refuse(volume, arena_printf(&c->arena, "volumes.%s", volume->key), e,
                              "you may not see the external volume \"%.60s\", or it does not "
                              "exist; have an admin deploy it once",
                              name);
    }
    const Skep__Placement *was = there->spec->task->placement;

    for (size_t i = 0; was != NULL && i < was->n_constraints; i++) {
        const Skep__Constraint *k = was->constraints[i];

        if (k->not_equal && strcmp(k->key, "node.id") == 0 && !stays_off(spec, k->value))
            binds_constrain(&c->arena, spec, "node.id", k->value)->not_equal = true;
    }
    return 0;
}

/* The managers keep a task with a local volume. A volume with options, such as an NFS share, is
 * only a definition in each engine, and an engine that lacks it would create an empty local one. */
static int place_external(const struct project *p, const struct binds_cluster *cluster,
                          const struct member *volume, Skep__ServiceSpec *spec, struct err *e)
{
    struct ctl *c = p->ctl;
    const char *name = value_get_text(volume->value, "name");
    struct strings holders = { 0 }, others = { 0 };
    bool local = false, seen = false;

    for (size_t i = 0; i < cluster->volumes->count; i++) {
        const Skep__Volume *v = cluster->volumes->items[i]->volume;

        if (strcmp(v->spec->annotations->name, name) != 0)
            continue;
        seen = true;
        local |= !v->remote && (!volume_is_missing(v) || v->n_claims > 0);
        if (v->remote)
            strings_add(&c->arena, &holders, v->holder->node_id);
    }
    if (local || strstr(name, "{{") != NULL)
        return 0;
    if (!seen && role_is_deployer(c->client))
        return place_hidden(p, volume, spec, e);
    if (holders.count == 0 && !any_engine_has(c, cluster->nodes, name))
        return compose_refuse(volume, arena_printf(&c->arena, "volumes.%s", volume->key), e,
                              "external volume \"%.60s\" not found on any node; correct its name, "
                              "or create it with 'docker volume create'",
                              name);
    for (size_t i = 0; holders.count > 0 && i < cluster->nodes->count; i++) {
        const Skep__Node *n = cluster->nodes->items[i]->node;

        if (strings_has(&holders, n->id))
            continue;
        binds_constrain(&c->arena, spec, "node.id", n->id)->not_equal = true;
        strings_add(&c->arena, &others, node_name(n));
    }
    if (others.count > 0)
        (void)fprintf(heading_note(c), "%s stays off %s, which lack%s the external volume %s\n",
                      compose_name(spec), strings_join(&c->arena, &others, ", "),
                      others.count == 1 ? "s" : "", name);
    return 0;
}

/* The managers must not choose another node's volume of this name over the one that is taken over.
 */
static int check_only_one(const struct binds_cluster *cluster, const char *name, struct err *e)
{
    const Skep__Volume *own = NULL, *other = NULL;

    for (size_t i = 0; i < cluster->volumes->count; i++) {
        const Skep__Volume *v = cluster->volumes->items[i]->volume;

        if (strcmp(v->spec->annotations->name, name) != 0 || v->remote)
            continue;
        if (strcmp(v->holder->node_id, cluster->taken_over->id) == 0)
            own = v;
        else if (!v->released)
            other = v;
    }
    if (own == NULL || other == NULL)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "%s has another volume of the name that docker compose uses on %s; run 'ctl "
                   "volume release %s@%s' first",
                   other->holder->hostname, own->holder->hostname, name, other->holder->hostname);
}

/* ---- replicas ---- */

static void tell_of_replicas(struct ctl *c, const struct binds_cluster *cluster,
                             const Skep__ServiceSpec *spec, const Skep__Mount *m)
{
    bool several =
        spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL || service_has_several_replicas(spec);
    size_t claimed = 0;

    if (!several || m->read_only || cluster->nodes->count == 1 || strstr(m->source, "{{") != NULL ||
        compose_label(spec, BINDS_LABEL_NODE) != NULL)
        return;
    for (size_t i = 0; i < cluster->volumes->count; i++) {
        const Skep__Volume *v = cluster->volumes->items[i]->volume;

        if (strcmp(v->spec->annotations->name, m->source) == 0 && v->remote)
            return;
        if (strcmp(v->spec->annotations->name, m->source) == 0 && v->n_claims > 0)
            claimed++;
    }
    if (!compose_shares_volume(spec, m))
        (void)fprintf(heading_note(c),
                      "The replicas of %s see different files in the volume %s on each host\n",
                      compose_name(spec), m->source);
    else if (claimed > 1)
        (void)fprintf(
            c->err,
            "The replicas of %s have different volumes %s on %zu hosts; merge their files, run "
            "'ctl volume release %s@NODE' for all but one, and then 'up --force-recreate'\n",
            compose_name(spec), m->source, claimed, m->source);
    else
        (void)fprintf(heading_note(c),
                      "The replicas of %s run on one host, because they share the volume %s\n",
                      compose_name(spec), m->source);
}

/* ---- anonymous volumes ---- */

const char *ties_anonymous_path(const Skep__ServiceSpec *spec, const Skep__Service *there)
{
    const Skep__ContainerSpec *k = spec->task->container;

    for (size_t i = 0; i < k->n_mounts; i++) {
        if (k->mounts[i]->type == SKEP__MOUNT__TYPE__VOLUME && k->mounts[i]->source[0] == '\0')
            return k->mounts[i]->target;
    }
    return there != NULL && there->n_volumes > 0 ? there->volumes[0]->target : NULL;
}

void ties_tell_anonymous(struct ctl *c, const Skep__ServiceSpec *spec, const char *target)
{
    const Skep__ContainerSpec *k = spec->task->container;
    bool tied = compose_label(spec, BINDS_LABEL_NODE) != NULL;

    for (size_t i = 0; i < k->n_mounts; i++)
        tied |= k->mounts[i]->type == SKEP__MOUNT__TYPE__VOLUME && k->mounts[i]->source[0] != '\0';
    if (tied || spec->mirror != NULL || !service_has_one_replica(spec) ||
        spec->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET)
        return;
    (void)fprintf(heading_note(c),
                  "%s keeps %s in an anonymous volume, and waits for it if its host is lost; if it "
                  "is only a cache, give the service \"x-skep: {volume_policy: fresh}\"\n",
                  compose_name(spec), terminal_line(&c->arena, target));
}

static void warn_of_old_agents(struct ctl *c, const struct objects *nodes)
{
    for (size_t i = 0; i < nodes->count; i++) {
        const Skep__Node *n = nodes->items[i]->node;

        if (takes_tasks(n) && n->description->feature_level < LEVEL_5) {
            (void)fprintf(
                c->err,
                "Anonymous volumes are not kept on %s until its agentd is upgraded to 0.4.0\n",
                node_name(n));
            return;
        }
    }
}

/* ---- the engine's socket ---- */

static bool is_manager(const Skep__Node *n)
{
    return n != NULL && n->role == SKEP__NODE_ROLE__ROLE_MANAGER;
}

/* Tells whether a constraint already keeps the service on managers. */
static bool stays_on_managers(const struct objects *nodes, const Skep__Placement *placement)
{
    for (size_t i = 0; i < placement->n_constraints; i++) {
        const Skep__Constraint *x = placement->constraints[i];

        if (strcmp(x->key, "node.role") == 0 &&
            (strcmp(x->value, "manager") == 0) != (bool)x->not_equal)
            return true;
        for (size_t k = 0; !x->not_equal && k < nodes->count; k++) {
            const Skep__Node *n = nodes->items[k]->node;

            if (is_manager(n) &&
                ((strcmp(x->key, "node.id") == 0 && strcmp(x->value, n->id) == 0) ||
                 (strcmp(x->key, "node.hostname") == 0 && strcmp(x->value, node_name(n)) == 0)))
                return true;
        }
    }
    return false;
}

/* Returns what keeps the service from being placed on a manager, or NULL. */
static const char *obstacle(struct ctl *c, const struct binds_cluster *cluster,
                            const Skep__ServiceSpec *spec)
{
    const Skep__Volume *v = compose_volume_of(
        cluster->volumes, spec, objects_service_named(cluster->services, spec->annotations->name));
    bool room = false;

    for (size_t i = 0; i < cluster->nodes->count; i++)
        room |= is_manager(cluster->nodes->items[i]->node) &&
                takes_tasks(cluster->nodes->items[i]->node);
    if (!room)
        return "no manager takes tasks";
    if (spec->task->placement->n_constraints > 0 || spec->task->placement->max_replicas > 0 ||
        spec->task->network_of[0] != '\0')
        return "its placement or its folders allow a worker; add the constraint node.role==manager";
    if (v != NULL && !is_manager(objects_node(cluster->nodes, v->holder->node_id)))
        return arena_printf(
            &c->arena, "its data is on %s; run 'ctl volume move %s MANAGER' and then 'up' again",
            v->holder->hostname, v->spec->annotations->name);
    return NULL;
}

/* Only a manager's API shows the containers of all hosts, as a proxy such as Traefik needs. */
static void place_socket(struct ctl *c, const struct binds_cluster *cluster,
                         Skep__ServiceSpec *spec, const char *path)
{
    const Skep__ContainerSpec *k = spec->task->container;
    const char *scope = kv_get(k->n_labels, k->labels, LABEL_API_SCOPE);

    (void)fprintf(heading_note(c),
                  "%s gets Skep's API at %s, which is read-only unless the agentd.conf of its host "
                  "has 'task-api all'\n",
                  compose_name(spec), path);
    if (scope == NULL)
        scope = compose_label(spec, LABEL_API_SCOPE);
    if (service_is_global(spec) || (scope != NULL && strcmp(scope, "host") == 0) ||
        stays_on_managers(cluster->nodes, spec->task->placement))
        return;
    const char *why = obstacle(c, cluster, spec);
    if (why != NULL) {
        (void)fprintf(c->err,
                      "Warning: %s sees the whole project through %s only on a manager, but %s\n",
                      compose_name(spec), path, why);
        return;
    }
    (void)binds_constrain(&c->arena, spec, "node.role", "manager");
    (void)fprintf(heading_note(c),
                  "%s runs on a manager, where %s shows the containers of all hosts\n",
                  compose_name(spec), path);
}

/* ---- all ---- */

/* A program that finds its peers by this name would find none of them. Only a network that has
 * names gives the service an alias. */
static void tell_of_virtual_address(struct ctl *c, const Skep__ServiceSpec *spec,
                                    const Skep__Service *there)
{
    const char *key = there != NULL && c->err_terminal != NULL
                          ? ". To avoid that, give them depends_on before you scale up"
                          : "";

    if (service_has_several_replicas(spec) &&
        (there == NULL || !service_has_several_replicas(there->spec)) &&
        spec->task->n_networks > 0 && spec->task->networks[0]->n_aliases > 0 &&
        (spec->endpoint == NULL || spec->endpoint->mode == SKEP__ENDPOINT_MODE__ENDPOINT_VIP))
        (void)fprintf(
            heading_note(c),
            "The name %s gives one virtual address for all replicas; tasks.%s gives the "
            "address of each%s%s\n",
            compose_name(spec), compose_name(spec),
            there != NULL
                ? ". Restart clients without depends_on that resolve the name only once, such as "
                  "nginx, or they may stay with the first replica"
                : "",
            key);
}

static int place_service(const struct project *p, const struct binds_cluster *cluster,
                         Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__ContainerSpec *k = spec->task->container;
    const Skep__Service *there = objects_service_named(cluster->services, spec->annotations->name);
    const char *anonymous = ties_anonymous_path(spec, there);
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < k->n_mounts; i++) {
        const Skep__Mount *m = k->mounts[i];
        const struct member *volume =
            m->type == SKEP__MOUNT__TYPE__VOLUME ? compose_volume_find(p, m->source) : NULL;

        if (mount_is_engine_socket(m))
            place_socket(p->ctl, cluster, spec, m->source);
        if (volume != NULL && strcmp(value_get_text(volume->value, "external"), "true") == 0)
            rc = place_external(p, cluster, volume, spec, e);
        if (rc == 0 && volume != NULL && cluster->taken_over != NULL)
            rc = check_only_one(cluster, m->source, e);
        if (rc == 0 && volume != NULL && compose_volume_kind(volume) == COMPOSE_VOLUME_LOCAL)
            tell_of_replicas(p->ctl, cluster, spec, m);
    }
    if (rc == 0 && anonymous != NULL)
        ties_tell_anonymous(p->ctl, spec, anonymous);
    if (rc == 0)
        tell_of_virtual_address(p->ctl, spec, there);
    return rc;
}

int ties_place(const struct project *p, const struct binds_cluster *cluster,
               struct stack_plan *plan, struct err *e)
{
    int rc = 0;

    warn_of_old_agents(p->ctl, cluster->nodes);
    host_ties_place(p->ctl, cluster, plan);
    for (size_t i = 0; rc == 0 && i < plan->services.count; i++)
        rc = place_service(p, cluster, plan->services.items[i], e);
    return rc;
}
