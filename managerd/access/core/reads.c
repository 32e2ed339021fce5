/* Checks requests that name an object by its id, and removes other stacks from answers. */
#include "managerd/access/core/reads.h"

#include <string.h>

#include "common/message.h"
#include "common/text_match.h"
#include "managerd/model/network_ports.h"
#include "managerd/model/route_claims.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/secret_versions.h"
#include "proto/control.pb-c.h"
#include "proto/file_versions.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/problems.pb-c.h"
#include "proto/traffic.pb-c.h"
#include "proto/volume_moves.pb-c.h"
#include "proto/why.pb-c.h"

#define KIND(name) SKEP__KIND__KIND_##name

/* Keeps those elements of a repeated field for which the condition on `item` holds. */
#define KEEP(message, field, condition)                                                            \
    do {                                                                                           \
        size_t kept = 0;                                                                           \
        for (size_t at = 0; at < (message)->n_##field; at++) {                                     \
            __auto_type item = (message)->field[at];                                               \
            if (condition)                                                                         \
                (message)->field[kept++] = item;                                                   \
        }                                                                                          \
        (message)->n_##field = kept;                                                               \
    } while (0)

bool access_shows(const struct access *who, const struct store *s, const ProtobufCMessage *object)
{
    if (object->descriptor == &skep__network__descriptor) {
        const Skep__NetworkSpec *spec = ((const Skep__Network *)object)->spec;

        if (spec != NULL && spec->ingress)
            return true;
    }
    return access_sees(who, s, object);
}

static bool spec_uses(const Skep__ServiceSpec *spec, const ProtobufCMessage *object)
{
    Skep__Kind kind = object_kind(object);

    for (size_t i = 0; kind == KIND(NETWORK) && i < spec->task->n_networks; i++) {
        if (strcmp(spec->task->networks[i]->target, object_id(object)) == 0)
            return true;
    }
    for (size_t i = 0; i < file_use_count(spec); i++) {
        struct file_use use = file_use_at(spec, i);

        if (use.kind == kind && strcmp(*use.name, object_name(object)) == 0)
            return true;
    }
    return route_claims_uses(spec, kind, object_name(object));
}

static bool is_attached(const struct access *who, const struct store *s,
                        const ProtobufCMessage *object)
{
    for (const ProtobufCMessage *o = store_first(s, KIND(SERVICE)); o != NULL;
         o = store_next(s, o)) {
        if (access_sees(who, s, o) && spec_uses(((const Skep__Service *)o)->spec, object))
            return true;
    }
    return false;
}

/* Fills a new network, secret or config with what identifies the stored one. */
#define OUTLINE(a, outline, object, type)                                                          \
    do {                                                                                           \
        (outline)->id = arena_strdup(a, object_id(object));                                        \
        (outline)->meta = ((typeof(outline))(object))->meta;                                       \
        (outline)->spec = MESSAGE_NEW(a, type);                                                    \
        (outline)->spec->annotations = MESSAGE_NEW(a, annotations);                                \
        (outline)->spec->annotations->name = arena_strdup(a, object_name(object));                 \
    } while (0)

const ProtobufCMessage *access_outline(const struct access *who, const struct store *s,
                                       struct arena *a, const ProtobufCMessage *object)
{
    Skep__Kind kind = object_kind(object);

    if ((kind != KIND(NETWORK) && !kind_is_file(kind)) || !is_attached(who, s, object))
        return NULL;
    if (kind == KIND(SECRET)) {
        Skep__Secret *secret = MESSAGE_NEW(a, secret);

        OUTLINE(a, secret, object, secret_spec);
        return &secret->base;
    }
    if (kind == KIND(CONFIG)) {
        Skep__Config *config = MESSAGE_NEW(a, config);

        OUTLINE(a, config, object, config_spec);
        return &config->base;
    }
    const Skep__NetworkSpec *spec = ((const Skep__Network *)object)->spec;
    Skep__Network *network = MESSAGE_NEW(a, network);

    OUTLINE(a, network, object, network_spec);
    network->spec->scope = spec->scope;
    network->spec->driver = MESSAGE_NEW(a, driver);
    if (spec->driver != NULL)
        network->spec->driver->name = spec->driver->name;
    return &network->base;
}

const ProtobufCMessage *access_find_hidden(const struct access *who, const struct store *s,
                                           Skep__Kind kind, const char *ref)
{
    const ProtobufCMessage *object = NULL;

    if (kind == KIND(VOLUME))
        object = (const ProtobufCMessage *)volume_first_named(s, ref);
    else if (kind_is_file(kind))
        object = file_current(s, kind, ref);
    if (object == NULL &&
        (!kind_valid((int)kind) || store_resolve(s, kind, ref, &object, NULL) < 0))
        return NULL;
    return access_shows(who, s, object) ? NULL : object;
}

static bool shows_id(const struct access_call *call, Skep__Kind kind, const char *id)
{
    const ProtobufCMessage *object =
        kind_valid((int)kind) ? store_get(call->store, kind, id) : NULL;

    return object != NULL && access_shows(call->who, call->store, object);
}

/* ---- requests ---- */

static int check_id(const struct access_call *call, Skep__Kind kind, const char *id, struct err *e)
{
    if (!access_is_deployer(call->who) || shows_id(call, kind, id))
        return 0;
    return err_set(e, ERR_NOT_FOUND, "%s %.25s not found", object_kind_str(kind), id);
}

int access_check_logs(const struct access_call *call, struct err *e)
{
    const Skep__LogsOpenRequest *req = (const Skep__LogsOpenRequest *)call->request;
    int rc = 0;

    if (access_is_deployer(call->who) && req->n_node_ids > 0)
        return err_set(e, ERR_PERMISSION,
                       "a deployer cannot read the logs of a whole node; name a service or a task");
    for (size_t i = 0; rc == 0 && i < req->n_service_ids; i++)
        rc = check_id(call, KIND(SERVICE), req->service_ids[i], e);
    for (size_t i = 0; rc == 0 && i < req->n_task_ids; i++)
        rc = check_id(call, KIND(TASK), req->task_ids[i], e);
    for (size_t i = 0; rc == 0 && req->requests != NULL && i < req->requests->n_service_ids; i++)
        rc = check_id(call, KIND(SERVICE), req->requests->service_ids[i], e);
    return rc;
}

void access_limit_requests(const struct access_call *call, Skep__RequestSelector *selector)
{
    if (selector == NULL || selector->only_services || !access_is_deployer(call->who))
        return;
    selector->only_services = true;
    selector->n_service_ids = 0;
    selector->service_ids =
        arena_array(call->arena, store_count(call->store, KIND(SERVICE)) + 1, sizeof(char *));
    for (const ProtobufCMessage *o = store_first(call->store, KIND(SERVICE)); o != NULL;
         o = store_next(call->store, o)) {
        if (access_sees(call->who, call->store, o))
            selector->service_ids[selector->n_service_ids++] = ((const Skep__Service *)o)->id;
    }
}

int access_limit_kept(const struct access *who, struct arena *a, Skep__KeptLogSelector *selector,
                      struct err *e)
{
    if (!access_is_deployer(who))
        return 0;
    if (selector->n_stacks == 0) {
        for (size_t i = 0; i < who->grants->n_stacks; i++)
            LIST_ADD(a, selector->n_stacks, selector->stacks,
                     arena_strdup(a, who->grants->stacks[i]));
    }
    KEEP(selector, stacks, access_has_stack(who, item));
    return selector->n_stacks > 0 ? 0 : err_set(e, ERR_NOT_FOUND, "stack not found");
}

int access_check_placement(const struct access_call *call, struct err *e)
{
    const Skep__PlacementExplainRequest *req = (const Skep__PlacementExplainRequest *)call->request;

    return check_id(call, KIND(SERVICE), req->service_id, e);
}

int access_check_progress(const struct access_call *call, struct err *e)
{
    const Skep__VolumeProgressRequest *req = (const Skep__VolumeProgressRequest *)call->request;

    return check_id(call, KIND(VOLUME), req->id, e);
}

int access_check_traffic(const struct access_call *call, struct err *e)
{
    const Skep__RouteTrafficRequest *req = (const Skep__RouteTrafficRequest *)call->request;

    return check_id(call, KIND(SERVICE), req->service_id, e);
}

/* ---- answers ---- */

const Skep__Cluster *access_cluster_view(const struct access *who, struct arena *a,
                                         const Skep__Cluster *cluster)
{
    if (who == NULL || who->role == ACCESS_ADMIN)
        return cluster;
    /* Only listed fields are copied, so that a new field stays hidden. */
    Skep__Cluster *view = MESSAGE_NEW(a, cluster);

    view->id = cluster->id;
    view->meta = cluster->meta;
    view->spec = cluster->spec;
    view->root_ca = cluster->root_ca;
    view->next_root_ca = cluster->next_root_ca;
    view->generation = cluster->generation;
    view->feature_level = cluster->feature_level;
    view->n_floating = cluster->n_floating;
    view->floating = cluster->floating;
    view->patch_turn = who->role == ACCESS_VIEWER ? cluster->patch_turn : NULL;
    /* Clients look here to learn whether the cluster can pull an image. */
    view->registry_logins =
        arena_array(a, cluster->n_registry_logins + 1, sizeof(Skep__RegistryLogin *));
    view->n_registry_logins = cluster->n_registry_logins;
    for (size_t i = 0; i < cluster->n_registry_logins; i++) {
        view->registry_logins[i] = MESSAGE_NEW(a, registry_login);
        view->registry_logins[i]->registry = cluster->registry_logins[i]->registry;
        view->registry_logins[i]->updated_at = cluster->registry_logins[i]->updated_at;
    }
    for (size_t i = 0; i < cluster->n_users; i++) {
        if (strcmp(cluster->users[i]->name, who->name) == 0) {
            view->users = &cluster->users[i];
            view->n_users = 1;
        }
    }
    return view;
}

static void limit_info(const struct access_call *call, void *answer)
{
    Skep__InfoResponse *info = answer;

    if (info->swarm != NULL)
        info->swarm = (Skep__Cluster *)access_cluster_view(call->who, call->arena, info->swarm);
    if (access_is_deployer(call->who)) {
        info->n_fresh_services = 0;
        info->fresh_service_count = 0;
        info->lacks = NULL;
    }
}

static void limit_health(const struct access_call *call, void *answer)
{
    Skep__ClusterHealthResponse *health = answer;

    KEEP(health, standbys, shows_id(call, KIND(VOLUME), item->volume_id));
    for (size_t i = 0; i < health->n_nodes; i++) {
        Skep__NodeHealth *node = health->nodes[i];

        node->unbounded_logs = 0;
        KEEP(node, silent_paths, shows_id(call, KIND(NETWORK), item->network_id));
        KEEP(node, task_faults, shows_id(call, KIND(TASK), item->task_id));
        if (node->proxy != NULL)
            node->proxy->n_unguarded = 0; /* the list of routes has those that it may see */
        if (node->proxy != NULL)
            KEEP(node->proxy, refused, shows_id(call, KIND(SERVICE), item->service_id));
    }
}

/* Most problems of nodes and of the cluster are hidden, because their texts may name any stack. */
static bool shows_problem(const struct access_call *call, const Skep__Problem *p)
{
    if (strcmp(p->kind, "user") == 0)
        return strcmp(p->id, call->who->name) == 0;
    if (strcmp(p->kind, "cluster") == 0 || strcmp(p->kind, "node") == 0)
        return strcmp(p->code, "no-leader") == 0;
    return shows_id(call, kind_find(p->kind), p->id);
}

static bool may_follow(const struct access_call *call, const Skep__Problem *p)
{
    if (p->remedy != NULL)
        return access_check_role(call->who, p->remedy->method, NULL) == 0;
    return p->command[0] == '\0' || text_begins(p->command, "ctl why ") ||
           text_begins(p->command, "ctl service logs ") ||
           text_begins(p->command, "ctl route ls") || text_begins(p->command, "ctl image outdated");
}

#define ASK_ADMIN "Ask an admin, who gets the command from 'ctl status'."

/* An admin's request may describe any host. The text of a conflict names a network that may be
 * another stack's. */
static void limit_advice(const struct access_call *call, Skep__Problem **list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!may_follow(call, list[i])) {
            list[i]->detail = arena_printf(call->arena, "%s " ASK_ADMIN, list[i]->detail);
            list[i]->explanation = arena_printf(call->arena, "%s " ASK_ADMIN, list[i]->explanation);
            list[i]->command = (char *)"";
            list[i]->remedy = NULL;
        }
        if (strcmp(list[i]->code, "port-conflict") != 0)
            continue;
        const Skep__Service *service = store_service(call->store, list[i]->id);
        uint32_t port = service != NULL ? network_ports_of_any(call->store, service->spec) : 0;

        list[i]->detail = list[i]->explanation =
            port != 0
                ? arena_printf(call->arena, "Port %u/udp " NETWORK_PORTS_FOR_DEPLOYERS ".", port)
                : arena_strdup(call->arena, "");
    }
}

static void limit_problems(const struct access_call *call, void *answer)
{
    Skep__ProblemListResponse *list = answer;

    KEEP(list, open, shows_problem(call, item));
    KEEP(list, upcoming, shows_problem(call, item));
    KEEP(list, recent, shows_problem(call, item));
    KEEP(list, route_pauses, access_has_stack(call->who, item->stack));
    KEEP(list, suspects, shows_id(call, KIND(SERVICE), item->service_id));
    limit_advice(call, list->open, list->n_open);
    limit_advice(call, list->upcoming, list->n_upcoming);
    limit_advice(call, list->recent, list->n_recent);
    list->services = 0;
    for (const ProtobufCMessage *o = store_first(call->store, KIND(SERVICE)); o != NULL;
         o = store_next(call->store, o))
        list->services += access_sees(call->who, call->store, o);
}

/* Limits the entry, and tells whether any of it is left. A removed subject is known by its stack.
 */
static bool limit_entry(const struct access_call *call, Skep__TimelineEntry *e)
{
    const Skep__Kind kind = kind_find(e->what->kind);

    KEEP(e, counts, access_has_stack(call->who, item->stack));
    KEEP(e, services, access_find_hidden(call->who, call->store, KIND(SERVICE), item) == NULL);
    limit_advice(call, &e->what, 1);
    if (e->type == SKEP__TIMELINE_ENTRY__TYPE__TRAFFIC)
        return e->n_counts > 0;
    if (e->stack[0] == '\0' ||
        (kind_valid((int)kind) && store_get(call->store, kind, e->what->id) != NULL))
        return shows_problem(call, e->what);
    return access_has_stack(call->who, e->stack);
}

static void limit_timeline(const struct access_call *call, void *answer)
{
    KEEP((Skep__TimelineListResponse *)answer, entries, limit_entry(call, item));
}

static void limit_routes(const struct access_call *call, void *answer)
{
    Skep__RouteListResponse *list = answer;

    KEEP(list, routes, shows_id(call, KIND(SERVICE), item->service_id));
    KEEP(list, faults,
         item->service_id[0] == '\0' || shows_id(call, KIND(SERVICE), item->service_id));
}

/* A node's note about missing requests has only a count and a time. */
static bool is_note(const Skep__LogMessage *m)
{
    return m->is_stderr && m->task_id[0] == '\0' && m->service_id[0] == '\0';
}

/* A subscription outlasts a change of its reader's grants. */
static void limit_logs(const struct access_call *call, void *answer)
{
    Skep__LogsReadResponse *logs = answer;
    size_t count = logs->n_messages;

    KEEP(logs, messages,
         item->origin != NULL ? access_has_stack(call->who, item->origin->stack)
                              : is_note(item) || shows_id(call, KIND(SERVICE), item->service_id) ||
                                    shows_id(call, KIND(TASK), item->task_id));
    if (logs->n_messages < count)
        logs->dropped += count - logs->n_messages;
}

static void limit_versions(const struct access_call *call, void *answer)
{
    Skep__FileVersionListResponse *list = answer;

    KEEP(list, versions,
         shows_id(call, KIND(SECRET), item->id) || shows_id(call, KIND(CONFIG), item->id));
    for (size_t i = 0; i < list->n_versions; i++)
        KEEP(list->versions[i], users, shows_id(call, KIND(SERVICE), item->service_id));
}

static void limit_images(const struct access_call *call, void *answer)
{
    KEEP((Skep__ImageOutdatedResponse *)answer, services,
         shows_id(call, KIND(SERVICE), item->service_id));
}

static const struct {
    const ProtobufCMessageDescriptor *type;
    unsigned roles;
    void (*limit)(const struct access_call *call, void *answer);
} views[] = {
    { &skep__info_response__descriptor, ACCESS_DEPLOYER | ACCESS_VIEWER, limit_info },
    { &skep__cluster_health_response__descriptor, ACCESS_DEPLOYER, limit_health },
    { &skep__problem_list_response__descriptor, ACCESS_DEPLOYER, limit_problems },
    { &skep__timeline_list_response__descriptor, ACCESS_DEPLOYER, limit_timeline },
    { &skep__route_list_response__descriptor, ACCESS_DEPLOYER, limit_routes },
    { &skep__logs_read_response__descriptor, ACCESS_DEPLOYER, limit_logs },
    { &skep__file_version_list_response__descriptor, ACCESS_DEPLOYER, limit_versions },
    { &skep__image_outdated_response__descriptor, ACCESS_DEPLOYER, limit_images },
};

const ProtobufCMessage *access_answer_view(const struct access_call *call,
                                           const ProtobufCMessage *answer)
{
    for (size_t i = 0; answer != NULL && call->who != NULL && i < ARRAY_LEN(views); i++) {
        if (views[i].type != answer->descriptor || (views[i].roles & call->who->role) == 0)
            continue;
        ProtobufCMessage *copy = message_clone_arena(call->arena, answer);

        views[i].limit(call, copy);
        return copy;
    }
    return answer;
}
