#include "managerd/access/core/audit/record.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/engine_route.h"
#include "common/model/forward.h"
#include "common/model/grants.h"
#include "managerd/model/volume_use.h"
#include "proto/ca.pb-c.h"
#include "proto/control.pb-c.h"
#include "proto/file_versions.pb-c.h"

enum { NAME_BYTES_MAX = 64, ACTION_BYTES_MAX = 32, OBJECT_BYTES_MAX = 100 };
enum { RIGHTS_BYTES_MAX = 1024 };

/* ---- requests ---- */

/* Returns the first value of a field that is a string or a message, or NULL. */
static void *field_value(const ProtobufCMessage *m, const char *name, ProtobufCType type)
{
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name);

    if (f == NULL || f->type != type || message_field_count(m, f) == 0)
        return NULL;
    return *(void **)message_field_at((ProtobufCMessage *)m, f, 0);
}

/* Returns the part of a request that describes a new object, or else the request. */
static const ProtobufCMessage *new_object(const ProtobufCMessage *m)
{
    static const char *const parts[] = { "image", "receiver", "spec", "annotations", "kept" };

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        const ProtobufCMessage *part = field_value(m, parts[i], PROTOBUF_C_TYPE_MESSAGE);

        if (part != NULL)
            m = part;
    }
    return m;
}

static char *name_in(const ProtobufCMessage *m)
{
    static const char *const fields[] = { "name",   "id",       "ref",   "names",
                                          "volume", "registry", "stack", "service_names" };
    char *name = NULL;

    for (size_t i = 0; i < ARRAY_LEN(fields) && name == NULL; i++)
        name = field_value(m, fields[i], PROTOBUF_C_TYPE_STRING);
    return name;
}

static Skep__Kind kind_of(const ProtobufCMessage *request)
{
    if (request->descriptor == &skep__file_version_put_request__descriptor)
        return ((const Skep__FileVersionPutRequest *)request)->kind;
    /* A request's type begins with that of its object, as in ServiceUpdateRequest. */
    for (int kind = 1; kind < kind_count(); kind++) {
        const char *type = kind_info((Skep__Kind)kind)->descriptor->short_name;

        if (strncmp(request->descriptor->short_name, type, strlen(type)) == 0)
            return (Skep__Kind)kind;
    }
    return SKEP__KIND__KIND_NONE;
}

static void take_stack(Skep__AuditRecord *r, const Skep__Annotations *annotations)
{
    for (size_t i = 0; annotations != NULL && i < annotations->n_labels; i++) {
        if (strcmp(annotations->labels[i]->key, STACK_LABEL) == 0)
            r->stack = annotations->labels[i]->value;
    }
}

static bool take_stored(Skep__AuditRecord *r, const struct store *s, Skep__Kind kind,
                        const char *ref)
{
    const ProtobufCMessage *object = NULL;
    const Skep__Volume *volume = NULL;

    if (kind == SKEP__KIND__KIND_VOLUME && volume_resolve(s, ref, &volume, NULL) == 0) {
        r->object = (char *)volume_name(volume);
        r->stack = volume->stack;
        return true;
    }
    if (store_resolve(s, kind, ref, &object, NULL) < 0 || object_name(object)[0] == '\0')
        return false;
    r->object = (char *)object_name(object);
    take_stack(r, object_annotations(object));
    return true;
}

/* Users may give a whole token, a URL or a login in place of a name. */
static bool may_be_secret(const ProtobufCMessage *request, const char *name)
{
    if (request->descriptor == &skep__token_revoke_request__descriptor)
        return strlen(name) > ID_CHARS;
    return strpbrk(name, "@=?") != NULL || strstr(name, "//") != NULL;
}

/* Tells apart the commands that share a method. */
static void take_variant(Skep__AuditRecord *r, const ProtobufCMessage *request)
{
    const ProtobufCMessageDescriptor *type = request->descriptor;

    if (type == &skep__service_update_request__descriptor) {
        const Skep__ServiceUpdateRequest *update = (const Skep__ServiceUpdateRequest *)request;

        if (update->rollback || update->to_revision != 0)
            r->detail = (char *)"rollback";
    } else if (type == &skep__service_run_request__descriptor) {
        r->detail = (char *)(((const Skep__ServiceRunRequest *)request)->stop ? "stop" : "start");
    } else if (type == &skep__project_protect_request__descriptor) {
        r->stack = ((const Skep__ProjectProtectRequest *)request)->name;
        r->detail =
            (char *)(((const Skep__ProjectProtectRequest *)request)->protect ? "on" : "off");
    } else if (type == &skep__file_version_put_request__descriptor) {
        /* Scripts know the action as "file update". */
        r->detail = (char *)(kind_of(request) == SKEP__KIND__KIND_SECRET ? "secret update"
                                                                         : "config update");
    } else if (type == &skep__backup_configure_request__descriptor &&
               ((const Skep__BackupConfigureRequest *)request)->remove) {
        r->detail = (char *)"remove";
    } else if (type == &skep__dns_configure_request__descriptor) {
        const Skep__DnsConfigureRequest *dns = (const Skep__DnsConfigureRequest *)request;

        if (dns->remove || dns->take_over)
            r->detail = (char *)(dns->remove ? "remove" : "take over");
    } else if (type == &skep__route_pause_request__descriptor &&
               ((const Skep__RoutePauseRequest *)request)->resume) {
        r->action = (char *)"route resume";
    } else if (type == &skep__guest_certificate_request__descriptor &&
               ((const Skep__GuestCertificateRequest *)request)->n_server_names > 0) {
        r->action = (char *)"api certificate";
    }
}

void audit_record_request(Skep__AuditRecord *r, const struct store *s,
                          const ProtobufCMessage *request)
{
    char *name = name_in(request);

    take_variant(r, request);
    if (name != NULL && take_stored(r, s, kind_of(request), name))
        return;
    const ProtobufCMessage *part = new_object(request);
    char *stack = field_value(part, "stack", PROTOBUF_C_TYPE_STRING);

    if (name == NULL)
        name = name_in(part);
    if (name != NULL && !may_be_secret(request, name))
        r->object = name;
    if (stack != NULL)
        r->stack = stack;
    if (part->descriptor == &skep__annotations__descriptor)
        take_stack(r, (const Skep__Annotations *)part);
}

/* A renewal keeps the stored grants, whatever its request lists. */
static const Skep__Grants *grants_after(const struct store *s,
                                        const Skep__GuestCertificateRequest *request)
{
    const Skep__Cluster *cluster = store_cluster(s);

    for (size_t i = 0; request->renew && cluster != NULL && i < cluster->n_users; i++) {
        if (strcmp(cluster->users[i]->name, request->name) == 0)
            return cluster->users[i]->deployer;
    }
    return request->deployer;
}

void audit_record_rights(Skep__AuditRecord *r, struct arena *a, const struct store *s,
                         const ProtobufCMessage *request)
{
    const Skep__Grants *grants = NULL;
    bool read_only = false;

    if (request->descriptor == &skep__guest_certificate_request__descriptor) {
        const Skep__GuestCertificateRequest *guest = (const Skep__GuestCertificateRequest *)request;

        if (guest->n_server_names > 0)
            return;
        if (guest->renew)
            r->action = (char *)"user renew";
        grants = grants_after(s, guest);
        read_only = guest->read_only;
        r->detail = (char *)(guest->revoke_former ? " --revoke" : "");
    } else if (request->descriptor == &skep__user_update_request__descriptor &&
               ((const Skep__UserUpdateRequest *)request)->grants != NULL) {
        grants = ((const Skep__UserUpdateRequest *)request)->grants;
    } else {
        return;
    }
    /* The request is not validated yet, and may come from a user whom it will be refused. */
    bool fits = grants == NULL || skep__grants__get_packed_size(grants) <= GRANTS_BYTES_MAX;

    r->detail = arena_printf(a, "--role %s%s%s", grants_role_name(grants, read_only), r->detail,
                             fits ? grants_as_audited(a, grants) : "");
}

/* ---- calls to engines ---- */

/* The first row that matches counts. Calls without a row are recorded as "engine call". */
static const struct {
    const char *pattern;
    const char *action; /* NULL: it is not recorded */
} engine_calls[] = {
    { "POST /containers/*/exec", "exec" },
    { "POST " FORWARD_ROUTE, "forward" },
    { "GET /containers/*/archive", "cp from" },
    { "PUT /containers/*/archive", "cp to" },
    { "POST /containers/*/attach", "attach" },
    { "GET /containers/*/attach/ws", "attach" },
    { "GET /containers/*/export", "export" },
    { "GET /images*/get", "image save" },
    { "POST /build", "build" },
    { "POST /grpc", "build" },
    { "POST /session", NULL },
    { "POST /exec/*", NULL },
    { "POST /containers/*/resize", NULL },
    { "POST /containers/*/wait", NULL },
    { "GET /distribution/*", NULL },
    { "GET */json", NULL },
    { "GET *%*", "engine call" }, /* the engine may decode it to one of the above */
    { "GET *", NULL },
    { "HEAD *", NULL },
};

/* Returns the path without the API's version, and without the query, which may hold secrets. */
static char *bare_path(struct arena *a, const char *path)
{
    size_t digits = strncmp(path, "/v", 2) == 0 ? strspn(path + 2, "0123456789.") : 0;

    if (digits > 0)
        path += 2 + digits;
    return arena_printf(a, "%.*s", (int)strcspn(path, "?"), path);
}

static char *container_in(struct arena *a, const char *path)
{
    static const char prefix[] = "/containers/";
    const char *rest = strncmp(path, prefix, strlen(prefix)) == 0 ? path + strlen(prefix) : "";

    return arena_printf(a, "%.*s", strcmp(rest, "create") == 0 ? 0 : (int)strcspn(rest, "/"), rest);
}

bool audit_record_exchange(Skep__AuditRecord *r, struct arena *a,
                           const Skep__ExchangeOpenRequest *open, char **ret_container)
{
    static const Skep__ExchangeRequest none = SKEP__EXCHANGE_REQUEST__INIT;
    const Skep__ExchangeRequest *request = open->request != NULL ? open->request : &none;
    const char *path = bare_path(a, request->path);
    char *named = container_in(a, path);
    char *call = arena_printf(a, "%s %s", request->method, path);
    CLEANUP_FREE char *decoded = engine_route_decode(named, strlen(named));
    char *plain = decoded != NULL ? arena_strdup(a, decoded) : named;
    const Skep__ExchangeSnapshot *part = request->archive ? request->archive->snapshot : NULL;

    *ret_container = strcmp(plain, "{container}") == 0 ? open->container : plain;
    if (part != NULL && part->snapshot != NULL && part->snapshot->item != NULL) {
        r->action = (char *)(part->list ? "backup files" : "backup fetch");
        r->object = part->snapshot->item->path;
        r->detail = arena_printf(a, "snapshot %.8s /%s", part->snapshot->id, part->path);
        return true;
    }
    if (request->archive != NULL) {
        r->action = (char *)(request->archive->restore ? "volume write" : "volume read");
        r->object = request->archive->volume;
        r->detail = request->archive->host_path;
        return true;
    }
    r->object = *ret_container;
    r->action = (char *)"engine call";
    r->detail = named[0] == '\0' ? call
                                 : arena_printf(a, "%s /containers/ID%s", request->method,
                                                path + strlen("/containers/") + strlen(named));
    /* A copy begins with this read, which has a record only if it is refused. */
    if (fnmatch("HEAD /containers/*/archive", call, 0) == 0) {
        r->action = (char *)"cp";
        r->detail = (char *)"";
    }
    for (size_t i = 0; i < ARRAY_LEN(engine_calls); i++) {
        if (fnmatch(engine_calls[i].pattern, call, 0) != 0)
            continue;
        if (engine_calls[i].action == NULL)
            return false;
        if (strcmp(r->action, engine_calls[i].action) != 0)
            r->detail = (char *)"";
        r->action = (char *)engine_calls[i].action;
        break;
    }
    if (strcmp(r->action, "forward") == 0)
        r->detail = arena_printf(a, "port %u", forward_port(request->path));
    return true;
}

void audit_record_task(Skep__AuditRecord *r, struct arena *a, const struct store *s,
                       const Skep__Task *task)
{
    if (take_stored(r, s, SKEP__KIND__KIND_SERVICE, task->service_id) && task->slot != 0)
        r->object = arena_printf(a, "%s.%" PRIu64, r->object, task->slot);
}

/* ---- copies ---- */

static char *printable(struct arena *a, const char *text, size_t bytes_max)
{
    size_t size = strnlen(text, bytes_max);
    char *copy = arena_alloc(a, size + 1);

    for (size_t i = 0; i < size; i++)
        copy[i] = (char)(text[i] < ' ' || text[i] > '~' ? '?' : text[i]);
    return copy;
}

Skep__AuditRecord *audit_record_copy(struct arena *a, const Skep__AuditRecord *r)
{
    Skep__AuditRecord *copy = MESSAGE_NEW(a, audit_record);

    copy->at = r->at;
    copy->result = r->result;
    copy->user = printable(a, r->user, NAME_BYTES_MAX);
    copy->source = printable(a, r->source, NAME_BYTES_MAX);
    copy->action = printable(a, r->action, ACTION_BYTES_MAX);
    copy->object = printable(a, r->object, OBJECT_BYTES_MAX);
    copy->stack = printable(a, r->stack, NAME_BYTES_MAX);
    bool has_rights = strncmp(r->action, "user ", strlen("user ")) == 0;

    copy->detail = printable(a, r->detail, has_rights ? RIGHTS_BYTES_MAX : NAME_BYTES_MAX);
    return copy;
}
