#include "test/lib/named_object.h"

#include <stdio.h>

#include "common/assert.h"
#include "common/message.h"

const Skep__Kind named_object_kinds[NAMED_OBJECT_KINDS] = {
    SKEP__KIND__KIND_SERVICE,
    SKEP__KIND__KIND_NETWORK,
    SKEP__KIND__KIND_SECRET,
    SKEP__KIND__KIND_CONFIG,
};

static int start(const struct value_service_call *c, Skep__Method method,
                 const ProtobufCMessage *body)
{
    struct rpc_request r = {
        .method = method, .body = body, .deadline_ms = c->deadline_ms, .request_id = c->request_id
    };

    return rpc_call_start(c->manager, &r, c->done, c->ctx, NULL);
}

static int create_network(const struct value_service_call *c, Skep__Annotations *annotations)
{
    Skep__NetworkCreateRequest create = SKEP__NETWORK_CREATE_REQUEST__INIT;
    Skep__NetworkSpec spec = SKEP__NETWORK_SPEC__INIT;

    spec.annotations = annotations;
    create.spec = &spec;
    return start(c, SKEP__METHOD__METHOD_NETWORK_CREATE, &create.base);
}

static int create_secret(const struct value_service_call *c, Skep__Annotations *annotations,
                         ProtobufCBinaryData data)
{
    Skep__SecretCreateRequest create = SKEP__SECRET_CREATE_REQUEST__INIT;
    Skep__SecretSpec spec = SKEP__SECRET_SPEC__INIT;

    spec.annotations = annotations;
    spec.data = data;
    create.spec = &spec;
    return start(c, SKEP__METHOD__METHOD_SECRET_CREATE, &create.base);
}

static int create_config(const struct value_service_call *c, Skep__Annotations *annotations,
                         ProtobufCBinaryData data)
{
    Skep__ConfigCreateRequest create = SKEP__CONFIG_CREATE_REQUEST__INIT;
    Skep__ConfigSpec spec = SKEP__CONFIG_SPEC__INIT;

    spec.annotations = annotations;
    spec.data = data;
    create.spec = &spec;
    return start(c, SKEP__METHOD__METHOD_CONFIG_CREATE, &create.base);
}

int named_object_create(const struct value_service_call *c, Skep__Kind kind, const char *name)
{
    static uint8_t byte = 'x';
    ProtobufCBinaryData data = { .len = 1, .data = &byte };
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;

    annotations.name = (char *)name;
    if (kind == SKEP__KIND__KIND_NETWORK)
        return create_network(c, &annotations);
    if (kind == SKEP__KIND__KIND_SECRET)
        return create_secret(c, &annotations, data);
    if (kind == SKEP__KIND__KIND_CONFIG)
        return create_config(c, &annotations, data);
    ASSERT(kind == SKEP__KIND__KIND_SERVICE);
    return value_service_create(c, name);
}

bool named_object_id(Skep__Kind kind, const Skep__Response *response, char ret_id[ID_CHARS + 1])
{
    const ProtobufCMessageDescriptor *type =
        kind == SKEP__KIND__KIND_NETWORK  ? &skep__network_create_response__descriptor
        : kind == SKEP__KIND__KIND_SECRET ? &skep__secret_create_response__descriptor
        : kind == SKEP__KIND__KIND_CONFIG ? &skep__config_create_response__descriptor
                                          : &skep__service_create_response__descriptor;
    ProtobufCMessage *m = NULL;

    if (rpc_decode(&response->body, type, &m, NULL) < 0)
        return false;
    const char *id =
        kind == SKEP__KIND__KIND_NETWORK  ? ((const Skep__NetworkCreateResponse *)m)->network->id
        : kind == SKEP__KIND__KIND_SECRET ? ((const Skep__SecretCreateResponse *)m)->secret->id
        : kind == SKEP__KIND__KIND_CONFIG ? ((const Skep__ConfigCreateResponse *)m)->config->id
                                          : ((const Skep__ServiceCreateResponse *)m)->service->id;
    (void)snprintf(ret_id, ID_CHARS + 1, "%s", id);
    message_free(m);
    return true;
}
