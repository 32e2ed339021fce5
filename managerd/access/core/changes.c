#include "managerd/access/core/changes.h"

#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/service_name.h"
#include "managerd/access/core/fields.h"
#include "managerd/access/core/images.h"
#include "managerd/access/core/scope.h"
#include "managerd/access/core/specs.h"
#include "managerd/model/route_claims.h"
#include "managerd/model/route_pauses.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/revisions.h"
#include "managerd/store/secret_versions.h"
#include "proto/methods.h"

/* A larger subnet could use up the cluster's address pool. */
enum { SUBNET_V4_PREFIX_MIN = 16, SUBNET_V6_PREFIX_MIN = 48 };

/* ---- requests ---- */

static int refuse_change(struct err *e)
{
    return err_set(e, ERR_PERMISSION, "a deployer may not make this change; ask an admin");
}

static int check_target(const struct scope *c, Skep__Kind kind, const char *ref, struct err *e)
{
    const ProtobufCMessage *found = NULL;
    int rc = 0;

    if (kind == SKEP__KIND__KIND_VOLUME) {
        const Skep__Volume *volume = NULL;

        rc = volume_resolve(c->store, ref, &volume, e);
        found = (const ProtobufCMessage *)volume;
    } else if (kind_is_file(kind) && strchr(ref, '@') != NULL) {
        found = file_current(c->store, kind, ref);
    } else {
        rc = store_resolve(c->store, kind, ref, &found, e);
    }
    if (found != NULL && kind_is_file(kind)) /* an older version may have a former owner's label */
        found = file_current(c->store, kind, object_name(found));
    if (rc < 0 || scope_has(c, found))
        return rc;
    return err_set(e, ERR_NOT_FOUND, "%s %s not found", object_kind_str(kind), ref);
}

static int may_route_renew(const struct scope *c, const void *request, struct err *e)
{
    const char *name = ((const Skep__RouteRenewRequest *)request)->name;
    CLEANUP_ARENA struct arena a = { 0 };
    struct routed_name *names;
    size_t count = routes_names(&a, c->store, &names);
    const struct routed_name *routed = routes_find_name(names, count, name);

    /* Only services of one stack can share a name. */
    if (routed != NULL && scope_has(c, &routed->routes[0].service->base))
        return 0;
    return err_set(
        e, ERR_PERMISSION,
        "a deployer may renew only the names that 'ctl route ls' shows it; ask an admin");
}

/* A name without a route belongs to the stack of its pause. */
static int may_route_pause(const struct scope *c, const void *request, struct err *e)
{
    const Skep__RoutePauseRequest *req = request;
    const Skep__Cluster *cluster = store_cluster(c->store);
    CLEANUP_ARENA struct arena a = { 0 };
    struct routed_name *names;
    size_t count = routes_names(&a, c->store, &names);

    for (size_t i = 0; i < req->n_names; i++) {
        const struct routed_name *routed = routes_find_name(names, count, req->names[i]);
        const Skep__RoutePause *p =
            route_pauses_find(cluster->route_pauses, cluster->n_route_pauses, req->names[i]);

        if (routed != NULL ? !scope_has(c, &routed->routes[0].service->base)
                           : p == NULL || !scope_has_stack(c, p->stack))
            return err_set(e, ERR_PERMISSION,
                           "%.100s is not among the names that 'ctl route ls' shows this deployer; "
                           "ask an admin",
                           req->names[i]);
    }
    return 0;
}

/* The stack comes before validation, which would report a conflict with that stack's own routes or
 * ports. The transaction is checked in full. */
static int may_new_service(const struct scope *c, const void *request, struct err *e)
{
    const Skep__ServiceSpec *spec = ((const Skep__ServiceCreateRequest *)request)->spec;
    const char *stack = spec != NULL ? access_stack_label(spec->annotations) : "";

    if (stack[0] == '\0' || scope_has_stack(c, stack))
        return 0;
    return scope_check_annotations(c, spec->annotations, e);
}

/* Only the transaction is checked. */
static int may_new_object(const struct scope *c, const void *request, struct err *e)
{
    (void)c, (void)request, (void)e;
    return 0;
}

static int may_file_version(const struct scope *c, const void *request, struct err *e)
{
    const Skep__FileVersionPutRequest *put = request;

    return kind_is_file(put->kind) ? check_target(c, put->kind, put->ref, e) : refuse_change(e);
}

static int may_stack_rollback(const struct scope *c, const void *request, struct err *e)
{
    const char *stack = ((const Skep__StackRollbackRequest *)request)->stack;

    return scope_has_stack(c, stack) ? 0 : err_set(e, ERR_NOT_FOUND, "stack %s not found", stack);
}

static int may_project_protect(const struct scope *c, const void *request, struct err *e)
{
    const char *stack = ((const Skep__ProjectProtectRequest *)request)->name;

    return scope_has_stack(c, stack) ? 0 : refuse_change(e);
}

static int may_backup_run(const struct scope *c, const void *request, struct err *e)
{
    const Skep__BackupRunRequest *req = request;

    if (req->type == SKEP__BACKUP_RUN__TYPE__BACKUP && req->cancel_id[0] == '\0' &&
        req->n_names == 1 && scope_has_stack(c, req->names[0]))
        return 0;
    return err_set(e, ERR_PERMISSION,
                   "a deployer may only back up one of its stacks; ask an admin");
}

static int may_volume_restore(const struct scope *c, const void *request, struct err *e)
{
    const Skep__VolumeRestoreRequest *restore = request;

    return scope_has_folder(c, restore->name) ? 0 : refuse_change(e);
}

static int may_image_put(const struct scope *c, const void *request, struct err *e)
{
    const Skep__ImagePutRequest *put = request;

    return access_check_image(c->store, c->grants, put->image, e);
}

#define LIMIT_ROLE .check = NULL
#define LIMIT_SEES(x) .check = NULL
#define LIMIT_OWNS(KIND, name) .kind = SKEP__KIND__KIND_##KIND, .field = #name
#define LIMIT_MAY(x) .check = may_##x
#define ROW(name, request, answer, flags, who, where, roles, limit, ...)                           \
    { .type = request, LIMIT_##limit },
static const struct limit {
    const ProtobufCMessageDescriptor *type;
    Skep__Kind kind;
    const char *field; /* names an existing object of that kind */
    int (*check)(const struct scope *c, const void *request, struct err *e);
} limits[] = { ALL_METHODS(ROW) };

static int check_owner(const struct scope *c, const struct limit *limit,
                       const ProtobufCMessage *request, struct err *e)
{
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(limit->type, limit->field);

    if (message_field_count(request, f) == 0)
        return check_target(c, limit->kind, "", e);
    char **ref = message_field_at((ProtobufCMessage *)request, f, 0);

    return check_target(c, limit->kind, *ref, e);
}

int access_check_request(const struct store *s, const Skep__Grants *grants,
                         const ProtobufCMessage *request, struct err *e)
{
    const struct scope c = { .store = s, .grants = grants };

    if (grants == NULL)
        return 0;
    for (const struct limit *limit = limits; limit < limits + ARRAY_LEN(limits); limit++) {
        if (limit->type == request->descriptor && limit->field != NULL)
            return check_owner(&c, limit, request, e);
        if (limit->type == request->descriptor && limit->check != NULL)
            return limit->check(&c, request, e);
    }
    return refuse_change(e);
}

/* ---- transactions ---- */

/* Returns the spec that `compose run` has made this one from, if the deployer may enter it. */
static const Skep__ServiceSpec *find_original(const struct scope *c, const Skep__ServiceSpec *spec)
{
    const char *name = compose_label(spec, PROJECT_LABEL_SERVICE);
    struct err ignored = { 0 };

    if (name == NULL || compose_label(spec, COMPOSE_LABEL_ONE_OFF) == NULL)
        return NULL;
    const Skep__Service *original = store_service_named(
        c->store, stack_service_name(c->arena, access_stack_label(spec->annotations), name));

    if (original == NULL || access_check_enter(c->store, c->grants, original->spec, &ignored) < 0)
        return NULL;
    return original->spec;
}

static int check_service(const struct scope *c, const Skep__Service *service,
                         const Skep__Service *old, struct err *e)
{
    if (old == NULL)
        return access_check_spec(c->store, c->grants, service->spec,
                                 find_original(c, service->spec), e);
    /* A project can then be deployed although one of its services needs an admin. */
    if (revisions_same_spec(old->spec, service->spec))
        return 0;
    int rc = access_check_enter(c->store, c->grants, old->spec, e);

    return rc < 0 ? rc : access_check_spec(c->store, c->grants, service->spec, old->spec, e);
}

static int check_network(const Skep__NetworkSpec *spec, struct err *e)
{
    if (!network_is_overlay(spec))
        return scope_refuse("driver", "a network that is not an overlay", e);
    for (size_t i = 0; i < spec->driver->n_options; i++) {
        const char *key = spec->driver->options[i]->key;

        if (!scope_word_is_in(key, NETWORK_ENCRYPTED " " NETWORK_MTU))
            return scope_refuse("driver.options", key, e);
    }
    for (size_t i = 0; i < spec->n_ipam; i++) {
        struct ip_net net;

        if (ip_net_parse(spec->ipam[i]->subnet, &net, NULL) == 0 &&
            net.prefix <
                (net.address.family == IP_V4 ? SUBNET_V4_PREFIX_MIN : SUBNET_V6_PREFIX_MIN))
            return scope_refuse("ipam.subnet", "a subnet larger than /16, or /48 in IPv6", e);
    }
    return access_check_fields(&spec->base, e);
}

/* A new version puts the deployer's data into every service that follows the name. */
static int check_followers(const struct scope *c, const ProtobufCMessage *file, struct err *e)
{
    int rc = 0;

    for (const ProtobufCMessage *o = store_first(c->store, SKEP__KIND__KIND_SERVICE);
         rc == 0 && o != NULL; o = store_next(c->store, o)) {
        const Skep__ServiceSpec *spec = ((const Skep__Service *)o)->spec;
        bool for_route = route_claims_uses(spec, object_kind(file), object_name(file));

        if (!for_route && file_lagging_id(spec, file) == NULL)
            continue;
        if (!scope_has(c, o))
            return err_set(e, ERR_PERMISSION,
                           "%.64s is also used outside this stack; ask an admin to update it",
                           object_name(file));
        rc = access_check_enter(c->store, c->grants, spec, e);
    }
    return rc;
}

static int check_file(const struct scope *c, const ProtobufCMessage *file,
                      const ProtobufCMessage *current, struct err *e)
{
    const ProtobufCMessage *spec = object_kind(file) == SKEP__KIND__KIND_SECRET
                                       ? &((const Skep__Secret *)file)->spec->base
                                       : &((const Skep__Config *)file)->spec->base;
    int rc = access_check_fields(spec, e);

    if (rc < 0 || (current != NULL && strcmp(object_id(current), object_id(file)) == 0))
        return rc;
    return check_followers(c, file, e);
}

static int check_identity(const struct scope *c, const Skep__Annotations *named,
                          const ProtobufCMessage *old, struct err *e)
{
    if (old != NULL && !scope_has(c, old))
        return refuse_change(e);
    if (old != NULL && message_equal(&object_annotations(old)->base, &named->base))
        return 0;
    if (old != NULL &&
        strcmp(access_stack_label(object_annotations(old)), access_stack_label(named)) != 0)
        return err_set(e, ERR_PERMISSION, "labels: only an admin may change " STACK_LABEL);
    int rc = scope_check_annotations(c, named, e);

    return rc < 0 || old != NULL ? rc
                                 : scope_check_name(c, access_stack_label(named), named->name, e);
}

/* may_route_pause() has checked the request. */
static int check_cluster(Skep__Cluster next, const Skep__Cluster *old, struct err *e)
{
    next.route_pauses = old->route_pauses;
    next.n_route_pauses = old->n_route_pauses;
    return message_equal(&next.base, &old->base) ? 0 : refuse_change(e);
}

static int check_write(const struct scope *c, const Skep__Object *wrapped, struct err *e)
{
    Skep__Kind kind;
    const ProtobufCMessage *object = object_unwrap(wrapped, &kind);
    const ProtobufCMessage *old = kind_is_file(kind)
                                      ? file_current(c->store, kind, object_name(object))
                                      : store_get(c->store, kind, object_id(object));

    if (kind == SKEP__KIND__KIND_IMAGE) /* images.h has checked the request */
        return 0;
    if (kind == SKEP__KIND__KIND_CERTIFICATE) /* may_route_renew() has checked the request */
        return 0;
    if (kind == SKEP__KIND__KIND_BACKUP_RUN || kind == SKEP__KIND__KIND_BACKUP_REPOSITORY)
        return 0; /* may_backup_run() has checked the request */
    if (kind == SKEP__KIND__KIND_CLUSTER && old != NULL)
        return check_cluster(*wrapped->cluster, (const Skep__Cluster *)old, e);
    if (kind == SKEP__KIND__KIND_PROJECT)
        return scope_has(c, object) ? 0 : refuse_change(e);
    if (kind == SKEP__KIND__KIND_VOLUME)
        return scope_has(c, old) || scope_has_folder(c, object_name(object))
                   ? 0
                   : scope_refuse("volumes", "a volume from outside its stacks", e);
    if (kind != SKEP__KIND__KIND_SERVICE && kind != SKEP__KIND__KIND_NETWORK && !kind_is_file(kind))
        return refuse_change(e);
    int rc = check_identity(c, object_annotations(object), old, e);

    if (rc < 0)
        return rc;
    if (kind == SKEP__KIND__KIND_SERVICE)
        return check_service(c, wrapped->service, (const Skep__Service *)old, e);
    if (kind == SKEP__KIND__KIND_NETWORK)
        return check_network(wrapped->network->spec, e);
    if (kind == SKEP__KIND__KIND_CONFIG)
        rc = scope_check_folder_record(c, wrapped->config, (const Skep__Config *)old, e);
    return rc < 0 ? rc : check_file(c, object, old, e);
}

static int check_action(const struct scope *c, const Skep__StoreAction *action, struct err *e)
{
    if (action->action_case == SKEP__STORE_ACTION__ACTION_CREATE)
        return check_write(c, action->create, e);
    if (action->action_case == SKEP__STORE_ACTION__ACTION_UPDATE)
        return check_write(c, action->update, e);
    if (action->action_case == SKEP__STORE_ACTION__ACTION_REMOVE &&
        (action->remove->kind == SKEP__KIND__KIND_IMAGE ||
         scope_has(c, store_get(c->store, action->remove->kind, action->remove->id))))
        return 0;
    return refuse_change(e);
}

int access_check_transaction(const struct store *s, const Skep__Grants *grants,
                             const struct store_tx *tx, struct err *e)
{
    if (grants == NULL)
        return 0;
    CLEANUP_ARENA struct arena a = { 0 };
    const struct scope c = { .store = s, .grants = grants, .arena = &a };
    const Skep__Transaction *t = store_tx_message(tx);
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < t->n_actions; i++)
        rc = check_action(&c, t->actions[i], e);
    return rc;
}
