#include "ctl/ops/dry_run.h"

#include <string.h>

#include "common/id.h"
#include "common/message.h"
#include "common/random.h"
#include "ctl/client/role.h"
#include "ctl/model/kinds.h"
#include "proto/file_versions.pb-c.h"

/* Callers choose their next step by the answers to some writes: a name is taken, or a secret has
 * other data. The managers judge those at once. Asking after every write would take too long. */
static const struct write_type {
    Skep__Method method;
    Skep__Kind kind;
    const char *action;
    bool at_once;
} types[] = {
    { METHOD(SERVICE_CREATE), SKEP__KIND__KIND_SERVICE, "create", false },
    { METHOD(SERVICE_UPDATE), SKEP__KIND__KIND_SERVICE, "update", false },
    { METHOD(SERVICE_RUN), SKEP__KIND__KIND_SERVICE, "update", false },
    { METHOD(SERVICE_REBALANCE), SKEP__KIND__KIND_SERVICE, "rebalance", false },
    { METHOD(SERVICE_REMOVE), SKEP__KIND__KIND_SERVICE, "remove", false },
    { METHOD(NODE_UPDATE), SKEP__KIND__KIND_NODE, "update", false },
    { METHOD(NETWORK_CREATE), SKEP__KIND__KIND_NETWORK, "create", true },
    { METHOD(NETWORK_REMOVE), SKEP__KIND__KIND_NETWORK, "remove", false },
    { METHOD(SECRET_CREATE), SKEP__KIND__KIND_SECRET, "create", true },
    { METHOD(SECRET_UPDATE), SKEP__KIND__KIND_SECRET, "update", true },
    { METHOD(SECRET_REMOVE), SKEP__KIND__KIND_SECRET, "remove", false },
    { METHOD(CONFIG_CREATE), SKEP__KIND__KIND_CONFIG, "create", true },
    { METHOD(CONFIG_UPDATE), SKEP__KIND__KIND_CONFIG, "update", true },
    { METHOD(CONFIG_REMOVE), SKEP__KIND__KIND_CONFIG, "remove", false },
    { METHOD(FILE_VERSION_PUT), SKEP__KIND__KIND_NONE, "update", true },
    { METHOD(IMAGE_PUT), SKEP__KIND__KIND_IMAGE, "build", false },
    { METHOD(PROJECT_PROTECT), SKEP__KIND__KIND_PROJECT, "protect", false },
    { METHOD(NONE), SKEP__KIND__KIND_NONE, "update", false }, /* all others */
};

/* ---- members of requests and answers, by name ---- */

static void *member_of(const ProtobufCMessage *m, const char *name, ProtobufCType type)
{
    const ProtobufCFieldDescriptor *f =
        m != NULL ? protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name) : NULL;

    return f != NULL && f->type == type ? field_member(m, f->offset) : NULL;
}

static ProtobufCMessage *message_in(const ProtobufCMessage *m, const char *name)
{
    ProtobufCMessage **at = member_of(m, name, PROTOBUF_C_TYPE_MESSAGE);

    return at != NULL ? *at : NULL;
}

static const char *text_in(const ProtobufCMessage *m, const char *name)
{
    char **at = member_of(m, name, PROTOBUF_C_TYPE_STRING);

    return at != NULL ? *at : "";
}

/* ---- asking the managers ---- */

static int ask(struct dry_run *d, const Skep__PlanRequest *body, const Skep__PlanResponse **ret,
               struct err *e)
{
    ProtobufCMessage *m = NULL;
    int rc = context_send(&d->context, METHOD(PLAN), &body->base, &m, e);

    if (rc == 0 && ((const Skep__PlanResponse *)m)->n_results != body->n_changes)
        rc = err_set(e, ERR_PROTO, "managerd did not answer for every change of the plan");
    d->unanswered |= rc < 0;
    if (rc == -ERR_UNSUPPORTED)
        return err_set(e, ERR_UNSUPPORTED,
                       "the managers are too old for --dry-run, and nothing was changed; upgrade "
                       "all of them to 0.3.0 or later");
    if (rc == 0)
        *ret = (const Skep__PlanResponse *)m;
    return rc;
}

static int error_of(const Skep__PlanChangeResult *result, struct err *e)
{
    if (result->code == 0)
        return 0;
    return err_relay(e, (enum err_code)MIN(result->code, (uint32_t)ERR_INTERNAL), REASON(NONE),
                     result->error);
}

/* Earlier removals go with it, because they may free its name. */
static int judge(struct dry_run *d, struct dry_write *w, bool *ret_changes, struct err *e)
{
    Skep__PlanRequest body = SKEP__PLAN_REQUEST__INIT;
    const Skep__PlanResponse *plan = NULL;

    for (size_t i = 0; i < d->count; i++) {
        if (d->writes[i]->kind == w->kind && strcmp(d->writes[i]->action, "remove") == 0)
            LIST_ADD(d->context.arena, body.n_changes, body.changes, &d->writes[i]->change);
    }
    LIST_ADD(d->context.arena, body.n_changes, body.changes, &w->change);
    body.results_only = true;
    int rc = ask(d, &body, &plan, e);

    if (rc < 0 || plan == NULL)
        return rc;
    *ret_changes = plan->results[body.n_changes - 1]->changed;
    return error_of(plan->results[body.n_changes - 1], e);
}

const char *dry_run_name(struct dry_run *d, const struct dry_write *w)
{
    struct object_parts parts;
    Skep__Object *o = NULL;

    if (w->name[0] != '\0')
        return w->name;
    if (w->kind == SKEP__KIND__KIND_NONE || object_get(&d->context, w->kind, w->ref, &o, NULL) < 0)
        return w->ref;
    if (o->object_case == SKEP__OBJECT__OBJECT_NODE)
        return node_name(o->node);
    return object_parts(o, &parts) && parts.annotations != NULL ? parts.annotations->name : w->ref;
}

int dry_run_ask(struct dry_run *d, struct err *e)
{
    Skep__PlanRequest body = SKEP__PLAN_REQUEST__INIT;

    for (size_t i = 0; i < d->count; i++)
        LIST_ADD(d->context.arena, body.n_changes, body.changes, &d->writes[i]->change);
    body.results_only = d->results_only;
    body.lists_harms = true;
    body.rehearsal = d->rehearsal;
    int rc = ask(d, &body, &d->plan, e);

    if (rc == 0)
        role_note_missing(d->context.client, d->plan->missing_grants);
    for (size_t i = 0; rc == 0 && d->rehearsal && i < d->count; i++)
        client_role(d->context.client)->recorded |= d->plan->results[i]->code == ERR_PERMISSION;
    for (size_t i = 0; rc == 0 && i < d->count; i++) {
        const struct dry_write *w = d->writes[i];

        rc = error_of(d->plan->results[i], e);
        if (rc < 0 && d->count > 1 && w->kind != SKEP__KIND__KIND_NONE)
            rc = err_wrap(e, rc, "failed to %s %s %s", w->action, kind_row(w->kind)->name,
                          dry_run_name(d, w));
    }
    return rc;
}

/* ---- recording ---- */

static struct dry_write *describe(struct arena *a, const struct client_request *r,
                                  const struct write_type *type)
{
    struct dry_write *w = ARENA_NEW(a, struct dry_write);
    ProtobufCMessage *request = message_clone_arena(a, r->body);
    uint64_t *version = member_of(request, "spec_version", PROTOBUF_C_TYPE_UINT64);
    protobuf_c_boolean *only_changes = member_of(request, "only_changes", PROTOBUF_C_TYPE_BOOL);
    struct prng prng;

    *w = (struct dry_write){
        .change = SKEP__PLAN_CHANGE__INIT,
        .request = request,
        .kind = type->kind,
        .action = type->action,
        .name = text_in(message_in(message_in(request, "spec"), "annotations"), "name"),
        .ref = text_in(request, text_in(request, "id")[0] != '\0' ? "id" : "ref"),
    };
    if (type->kind == SKEP__KIND__KIND_IMAGE) {
        const Skep__Image *image = ((const Skep__ImagePutRequest *)request)->image;

        w->name = image->name;
        w->action = image->pushed ? "push" : "build";
    }
    if (type->kind == SKEP__KIND__KIND_PROJECT) {
        w->name = text_in(request, "name");
        w->action =
            ((const Skep__ProjectProtectRequest *)request)->protect ? "protect" : "unprotect";
    }
    if (type->method == METHOD(FILE_VERSION_PUT))
        w->kind = ((const Skep__FileVersionPutRequest *)request)->kind;
    /* A real command would read the object again after a conflict, such as with its own write. */
    if (version != NULL)
        *version = 0;
    /* Storing an equal secret or config again is no change that a user would want to see. */
    if (only_changes != NULL && type->at_once)
        *only_changes = true;
    prng_init(&prng, random_u64());
    struct id id = id_from_prng(&prng);

    if (strcmp(w->action, "create") == 0)
        w->change.new_id = arena_strdup(a, id.s);
    w->change.method = r->method;
    w->change.body.data = arena_alloc(a, protobuf_c_message_get_packed_size(request) + 1);
    w->change.body.len = protobuf_c_message_pack(request, w->change.body.data);
    return w;
}

/* The answer to a creation has the new object with its id and spec. Other answers are empty. */
static ProtobufCMessage *answer_to(struct arena *a, const struct dry_write *w,
                                   const ProtobufCMessageDescriptor *type)
{
    ProtobufCMessage *answer = fields_new_message(a, type);

    if (w->change.new_id[0] == '\0')
        return answer;
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(type, kind_row(w->kind)->name);
    ProtobufCMessage *object = fields_new_message(a, f->descriptor);

    *(char **)member_of(object, "id", PROTOBUF_C_TYPE_STRING) = w->change.new_id;
    *(ProtobufCMessage **)member_of(object, "spec", PROTOBUF_C_TYPE_MESSAGE) =
        message_in(w->request, "spec");
    *(ProtobufCMessage **)field_member(answer, f->offset) = object;
    return answer;
}

static int record(void *ctx, const struct client_request *r, ProtobufCMessage **ret, struct err *e)
{
    struct dry_run *d = ctx;
    struct arena *a = d->context.arena;
    const ProtobufCMessageDescriptor *answer = client_method(r->method)->answer;
    const struct write_type *type = types;
    bool changes = true;

    while (type->method != r->method && type->method != METHOD(NONE))
        type++;
    struct dry_write *w = describe(a, r, type);
    int rc = type->at_once ? judge(d, w, &changes, e) : 0;

    if (rc == -ERR_PERMISSION && d->defers_refusals && !d->unanswered)
        d->refused = changes = true;
    else if (rc < 0)
        return rc;
    if (changes)
        LIST_ADD(a, d->count, d->writes, w);
    if (ret != NULL && answer != NULL)
        *ret = answer_to(a, w, answer);
    return 0;
}

void dry_run_begin(struct dry_run *d, const struct context *c)
{
    *d = (struct dry_run){ .context = *c };
    d->outer = client_divert_writes(c->client, record, d);
    for (size_t i = 0; d->outer != NULL && i < d->outer->count; i++)
        LIST_ADD(c->arena, d->count, d->writes, d->outer->writes[i]);
}

void dry_run_end(struct dry_run *d)
{
    (void)client_divert_writes(d->context.client, d->outer != NULL ? record : NULL, d->outer);
}
