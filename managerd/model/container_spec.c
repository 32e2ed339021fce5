#include "managerd/model/container_spec.h"

#include "common/arena.h"
#include "common/hash.h"
#include "common/message.h"
#include "common/model/service_ports.h"

/* Returns a copy of the spec without what can change while a container stays. The agent writes the
 * files of secrets and configs again, so their versions do not count. */
static Skep__TaskSpec *container_part(struct arena *a, const Skep__TaskSpec *spec)
{
    Skep__TaskSpec *t = (Skep__TaskSpec *)message_clone_arena(a, &spec->base);
    Skep__ContainerSpec *c = t->container;
    char *none = arena_strdup(a, "");

    t->force_update -= t->restart_count;
    t->restart_count = 0;
    t->placement = NULL;
    c->registry_auth = none;
    for (size_t i = 0; i < c->n_secrets; i++)
        c->secrets[i]->secret_id = c->secrets[i]->secret_name = none;
    for (size_t i = 0; i < c->n_configs; i++)
        c->configs[i]->config_id = c->configs[i]->config_name = none;
    return t;
}

bool container_spec_equal(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    CLEANUP_ARENA struct arena arena = { 0 };

    return message_equal(&container_part(&arena, a->task)->base,
                         &container_part(&arena, b->task)->base) &&
           service_same_ports(a, b);
}

static uint64_t hash_message(struct arena *a, const ProtobufCMessage *m, uint64_t seed)
{
    uint8_t *bytes = arena_alloc(a, protobuf_c_message_get_packed_size(m) + 1);

    return hash_bytes(bytes, protobuf_c_message_pack(m, bytes), seed);
}

uint64_t container_spec_digest(const Skep__ServiceSpec *spec)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__TaskSpec *t = container_part(&a, spec->task);
    uint64_t digest = 0;

    for (size_t i = 0; i < t->container->n_mounts; i++)
        digest = hash_str(t->container->mounts[i]->target, digest);
    t->container->n_mounts = 0;
    for (size_t i = 0; spec->endpoint != NULL && i < spec->endpoint->n_ports; i++)
        digest = hash_message(&a, &spec->endpoint->ports[i]->base, digest);
    return hash_message(&a, &t->base, digest);
}
