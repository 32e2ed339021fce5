#include "ctl/client/role.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/text_list.h"
#include "proto/plan.pb-c.h"

const char *role_limited(struct client *c)
{
    if (role_is_deployer(c))
        return "deployer";
    return c != NULL && client_role(c)->user.read_only ? "viewer" : NULL;
}

bool role_is_deployer(struct client *c)
{
    return c != NULL && client_role(c)->user.deployer;
}

bool role_lacks_stack(struct context *c, const char *stack)
{
    Skep__Cluster *cluster = NULL;

    if (!role_is_deployer(c->client) || stack[0] == '\0' || cluster_get(c, &cluster, NULL) < 0 ||
        cluster->n_users != 1)
        return false;
    const Skep__Grants *own = cluster->users[0]->deployer;

    return own != NULL && !text_list_has(own->stacks, own->n_stacks, stack);
}

void role_note_miss(struct client *c, Skep__Kind kind, const char *ref)
{
    struct role *role = client_role(c);

    role->missed = true;
    role->kind = kind;
    (void)snprintf(role->ref, sizeof(role->ref), "%s", ref);
}

void role_note_empty(struct client *c, const Skep__ObjectFilter *filter)
{
    struct role *role = client_role(c);

    for (size_t i = 0; filter != NULL && i < filter->n_labels; i++) {
        const Skep__KeyValue *label = filter->labels[i];

        if (strcmp(label->key, STACK_LABEL) == 0 || strcmp(label->key, PROJECT_LABEL) == 0)
            (void)snprintf(role->stack, sizeof(role->stack), "%s", label->value);
    }
}

void role_note_missing(struct client *c, const Skep__Grants *missing)
{
    struct role *role = client_role(c);

    free(role->missing);
    role->missing = missing != NULL ? (Skep__Grants *)message_clone(&missing->base) : NULL;
}

static void ask_for_missing(struct client *c, const struct client_request *refused)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__PlanChange *change = MESSAGE_NEW(&a, plan_change);
    Skep__PlanRequest body = SKEP__PLAN_REQUEST__INIT;
    const struct client_request r = { .method = METHOD(PLAN), .body = &body.base };
    ProtobufCMessage *answer = NULL;

    change->method = refused->method;
    change->body.data = arena_alloc(&a, protobuf_c_message_get_packed_size(refused->body) + 1);
    change->body.len = protobuf_c_message_pack(refused->body, change->body.data);
    body.changes = &change;
    body.n_changes = 1;
    body.results_only = true;
    if (client_call(c, &r, &a, &answer, NULL) == 0)
        role_note_missing(c, ((const Skep__PlanResponse *)answer)->missing_grants);
}

void role_note_result(struct client *c, const struct client_request *r, int rc)
{
    struct role *role = client_role(c);
    bool changes = (client_method(r->method)->flags & CALL_CHANGES) != 0;

    role->missed =
        rc == -ERR_NOT_FOUND || (role->missed && rc == 0 && !changes && r->method != METHOD(PLAN));
    if (client_is_dry(c) || r->method == METHOD(PLAN))
        return;
    role->recorded |= rc == -ERR_PERMISSION || (rc == -ERR_NOT_FOUND && changes);
    if (rc == -ERR_PERMISSION && role->user.deployer &&
        (r->method == METHOD(SERVICE_CREATE) || r->method == METHOD(SERVICE_UPDATE)))
        ask_for_missing(c, r);
}
