#include "managerd/store/kinds.h"

#include <string.h>

#include "common/assert.h"
#include "common/mem.h"

/* ---- redaction ---- */

static const void *redact_nothing(struct arena *a, const void *object)
{
    (void)a;
    return object;
}

static Skep__ServiceSpec *spec_without_auth(struct arena *a, const Skep__ServiceSpec *spec)
{
    if (spec == NULL || spec->task == NULL || spec->task->container == NULL ||
        spec->task->container->registry_auth[0] == '\0')
        return (Skep__ServiceSpec *)spec;
    Skep__ServiceSpec *copy = arena_dup(a, spec, sizeof(*spec));

    copy->task = arena_dup(a, spec->task, sizeof(*spec->task));
    copy->task->container = arena_dup(a, spec->task->container, sizeof(*spec->task->container));
    copy->task->container->registry_auth = (char *)protobuf_c_empty_string;
    return copy;
}

static const void *redact_service(struct arena *a, const void *object)
{
    const Skep__Service *service = object;
    Skep__Service *copy = arena_dup(a, service, sizeof(*service));

    copy->spec = spec_without_auth(a, service->spec);
    copy->previous_spec = spec_without_auth(a, service->previous_spec);
    copy->replaced_spec = spec_without_auth(a, service->replaced_spec);
    return copy;
}

static const void *redact_revision(struct arena *a, const void *object)
{
    const Skep__Revision *revision = object;
    Skep__Revision *copy = arena_dup(a, revision, sizeof(*revision));

    copy->spec = spec_without_auth(a, revision->spec);
    return copy;
}

static const void *redact_secret(struct arena *a, const void *object)
{
    const Skep__Secret *secret = object;
    Skep__Secret *copy = arena_dup(a, secret, sizeof(*secret));

    if (secret->spec != NULL) {
        copy->spec = arena_dup(a, secret->spec, sizeof(*secret->spec));
        copy->spec->data = (ProtobufCBinaryData){ 0 };
    }
    return copy;
}

static const void *redact_network(struct arena *a, const void *object)
{
    const Skep__Network *network = object;
    Skep__Network *copy = arena_dup(a, network, sizeof(*network));

    copy->n_keys = 0;
    copy->keys = NULL;
    return copy;
}

static const void *redact_certificate(struct arena *a, const void *object)
{
    Skep__Certificate *copy = arena_dup(a, object, sizeof(*copy));

    copy->key_pem = (ProtobufCBinaryData){ 0 };
    return copy;
}

static const void *redact_receiver(struct arena *a, const void *object)
{
    Skep__Receiver *copy = arena_dup(a, object, sizeof(*copy));

    copy->url = (char *)protobuf_c_empty_string;
    return copy;
}

static const void *redact_backup_repository(struct arena *a, const void *object)
{
    Skep__BackupRepository *copy = arena_dup(a, object, sizeof(*copy));

    copy->node_password = (char *)protobuf_c_empty_string;
    if (copy->claim != NULL) {
        copy->claim = arena_dup(a, copy->claim, sizeof(*copy->claim));
        copy->claim->sealed_passwords = (ProtobufCBinaryData){ 0 };
    }
    if (copy->access == NULL)
        return copy;
    copy->access = arena_dup(a, copy->access, sizeof(*copy->access));
    copy->access->password = (char *)protobuf_c_empty_string;
    copy->access->n_env = 0;
    copy->access->env = NULL;
    return copy;
}

static const void *redact_backup_run(struct arena *a, const void *object)
{
    Skep__BackupRun *copy = arena_dup(a, object, sizeof(*copy));

    copy->access = NULL;
    return copy;
}

static const void *redact_mirror(struct arena *a, const void *object)
{
    Skep__Mirror *copy = arena_dup(a, object, sizeof(*copy));

    copy->link_key = (ProtobufCBinaryData){ 0 };
    return copy;
}

static Skep__RootCa *root_redacted(struct arena *a, Skep__RootCa *root)
{
    if (root == NULL)
        return NULL;
    Skep__RootCa *copy = arena_dup(a, root, sizeof(*root));

    copy->key_pem = (ProtobufCBinaryData){ 0 };
    return copy;
}

/* Keeps only the fact that a binding is stored, and for which CA. */
static Skep__AcmeAccount *account_redacted(struct arena *a, const Skep__AcmeAccount *account)
{
    if (account == NULL || account->binding == NULL)
        return NULL;
    Skep__AcmeAccount *copy = MESSAGE_NEW(a, acme_account);

    copy->binding = MESSAGE_NEW(a, acme_binding);
    copy->binding->directory = account->binding->directory;
    return copy;
}

static const void *redact_cluster(struct arena *a, const void *object)
{
    const Skep__Cluster *cluster = object;
    Skep__Cluster *copy = arena_dup(a, cluster, sizeof(*cluster));

    copy->unlock_key = (ProtobufCBinaryData){ 0 };
    copy->n_former_addresses = 0; /* large, and of use to the allocator only */
    copy->former_addresses = NULL;
    copy->n_tag_checks = 0;
    copy->acme_account = account_redacted(a, cluster->acme_account);
    if (cluster->dns != NULL) {
        copy->dns = arena_dup(a, cluster->dns, sizeof(*cluster->dns));
        copy->dns->n_env = 0;
        copy->dns->env = NULL;
    }
    copy->root_ca = root_redacted(a, cluster->root_ca);
    copy->next_root_ca = root_redacted(a, cluster->next_root_ca);
    copy->registry_logins =
        arena_array(a, cluster->n_registry_logins + 1, sizeof(Skep__RegistryLogin *));
    for (size_t i = 0; i < cluster->n_registry_logins; i++) {
        copy->registry_logins[i] =
            arena_dup(a, cluster->registry_logins[i], sizeof(Skep__RegistryLogin));
        copy->registry_logins[i]->auth = (char *)protobuf_c_empty_string;
    }
    copy->limited_tokens =
        arena_array(a, cluster->n_limited_tokens + 1, sizeof(Skep__LimitedToken *));
    for (size_t i = 0; i < cluster->n_limited_tokens; i++) {
        copy->limited_tokens[i] =
            arena_dup(a, cluster->limited_tokens[i], sizeof(Skep__LimitedToken));
        copy->limited_tokens[i]->hash = (ProtobufCBinaryData){ 0 };
    }
    return copy;
}

/* ---- the table ---- */

/* clang-format off */
#define KIND(NAME, name, spec_offset, traits, redact) \
    [SKEP__KIND__KIND_##NAME] = { #name, &skep__##name##__descriptor, SKEP__OBJECT__OBJECT_##NAME, \
                                  spec_offset, traits, redact }
#define SPEC(Type) offsetof(Skep__##Type, spec)
#define USER_NAMED (KIND_UNIQUE_NAMES | KIND_LABEL_FILTER | KIND_EVENTS)
static const struct kind_info kinds[] = {
    KIND(NODE,     node,     SPEC(Node),    KIND_EVENTS,       redact_nothing),
    KIND(SERVICE,  service,  SPEC(Service), USER_NAMED,        redact_service),
    KIND(TASK,     task,     0,             0,                 redact_nothing),
    KIND(NETWORK,  network,  SPEC(Network), USER_NAMED,        redact_network),
    KIND(CLUSTER,  cluster,  SPEC(Cluster), KIND_UNIQUE_NAMES, redact_cluster),
    KIND(SECRET,   secret,   SPEC(Secret),  USER_NAMED,        redact_secret),
    KIND(CONFIG,   config,   SPEC(Config),  USER_NAMED,        redact_nothing),
    KIND(REVISION, revision, 0,             0,                 redact_revision),
    KIND(VOLUME,   volume,   SPEC(Volume),  0,                 redact_nothing),
    KIND(IMAGE,    image,    0,             0,                 redact_nothing),
    KIND(HISTORY,  history,  0,             0,                 redact_nothing),
    KIND(CERTIFICATE, certificate, 0,       0,                 redact_certificate),
    KIND(RECEIVER, receiver, 0,             0,                 redact_receiver),
    KIND(BACKUP_REPOSITORY, backup_repository, 0, 0,           redact_backup_repository),
    KIND(BACKUP_RUN, backup_run, 0,         0,                 redact_backup_run),
    KIND(AUDIT_PAGE, audit_page, 0,         0,                 redact_nothing),
    KIND(MIRROR,   mirror,   SPEC(Mirror),  KIND_UNIQUE_NAMES, redact_mirror),
    KIND(DNS_NAME, dns_name, 0,             0,                 redact_nothing),
    KIND(PROJECT,  project,  0,             0,                 redact_nothing),
    KIND(TIMELINE_ENTRY, timeline_entry, 0, 0,                 redact_nothing),
};
/* clang-format on */
static_assert(sizeof(kinds) / sizeof(kinds[0]) <= KINDS_MAX, "arrays have room for every kind");

int kind_count(void)
{
    return (int)ARRAY_LEN(kinds);
}

bool kind_valid(int kind)
{
    return kind > 0 && kind < kind_count();
}

const struct kind_info *kind_info(Skep__Kind kind)
{
    ASSERT(kind_valid((int)kind));
    return &kinds[kind];
}

bool kind_has(Skep__Kind kind, enum kind_trait trait)
{
    return kind_valid((int)kind) && (kinds[kind].traits & trait) != 0;
}

Skep__Kind kind_find(const char *text)
{
    for (int kind = 1; kind < kind_count(); kind++) {
        if (strcmp(kinds[kind].text, text) == 0)
            return (Skep__Kind)kind;
    }
    return SKEP__KIND__KIND_NONE;
}

Skep__Kind object_kind(const ProtobufCMessage *object)
{
    for (int kind = 1; kind < kind_count(); kind++) {
        if (kinds[kind].descriptor == object->descriptor)
            return (Skep__Kind)kind;
    }
    return SKEP__KIND__KIND_NONE;
}

const char *object_kind_str(Skep__Kind kind)
{
    return kind_valid((int)kind) ? kinds[kind].text : "unknown";
}
