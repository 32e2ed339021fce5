#include "managerd/store/secret_versions.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "common/model/labels.h"

#define STACK_LABEL "com.docker.stack.namespace"

enum { NAME_BYTES_MAX = 256 }; /* more than validation allows */

/* ---- references ---- */

size_t file_use_count(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c =
        spec != NULL && spec->task != NULL ? spec->task->container : NULL;

    return c != NULL ? c->n_secrets + c->n_configs : 0;
}

struct file_use file_use_at(const Skep__ServiceSpec *spec, size_t index)
{
    const Skep__ContainerSpec *c = spec->task->container;

    if (index < c->n_secrets)
        return (struct file_use){ SKEP__KIND__KIND_SECRET, &c->secrets[index]->secret_id,
                                  &c->secrets[index]->secret_name };
    Skep__ConfigReference *r = c->configs[index - c->n_secrets];

    return (struct file_use){ SKEP__KIND__KIND_CONFIG, &r->config_id, &r->config_name };
}

bool file_is_used(const Skep__ServiceSpec *spec, const char *id)
{
    for (size_t i = 0; i < file_use_count(spec); i++) {
        if (strcmp(*file_use_at(spec, i).id, id) == 0)
            return true;
    }
    return false;
}

static bool follows(struct file_use use, const ProtobufCMessage *file)
{
    return use.kind == object_kind(file) && strchr(*use.name, '@') == NULL &&
           file_names_match(*use.name, object_name(file));
}

const char *file_lagging_id(const Skep__ServiceSpec *spec, const ProtobufCMessage *current)
{
    for (size_t i = 0; i < file_use_count(spec); i++) {
        struct file_use use = file_use_at(spec, i);

        if (follows(use, current) && strcmp(*use.id, object_id(current)) != 0)
            return *use.id;
    }
    return NULL;
}

bool file_is_followed(const Skep__ServiceSpec *spec, const char *id)
{
    for (size_t i = 0; i < file_use_count(spec); i++) {
        struct file_use use = file_use_at(spec, i);

        if (strcmp(*use.id, id) == 0 && strchr(*use.name, '@') == NULL)
            return true;
    }
    return false;
}

Skep__ServiceSpec *file_spec_moved(struct arena *a, const Skep__ServiceSpec *spec,
                                   const ProtobufCMessage *file, const char *id)
{
    Skep__ServiceSpec *copy = (Skep__ServiceSpec *)message_clone_arena(a, &spec->base);

    for (size_t i = 0; i < file_use_count(copy); i++) {
        struct file_use use = file_use_at(copy, i);

        if (follows(use, file))
            *use.id = arena_strdup(a, id);
    }
    return copy;
}

/* ---- versions ---- */

bool kind_is_file(Skep__Kind kind)
{
    return kind == SKEP__KIND__KIND_SECRET || kind == SKEP__KIND__KIND_CONFIG;
}

const Skep__FileVersion *file_version(const ProtobufCMessage *file)
{
    static const Skep__FileVersion first = {
        .base = PROTOBUF_C_MESSAGE_INIT(&skep__file_version__descriptor),
        .number = 1,
        .last_number = 1,
        .replaces_id = (char *)protobuf_c_empty_string,
        .failure = (char *)protobuf_c_empty_string,
    };
    const Skep__FileVersion *v = file->descriptor == &skep__secret__descriptor
                                     ? ((const Skep__Secret *)file)->version
                                     : ((const Skep__Config *)file)->version;

    return v != NULL ? v : &first;
}

bool file_is_current(const ProtobufCMessage *file)
{
    return strchr(object_name(file), '@') == NULL;
}

bool file_names_match(const char *a, const char *b)
{
    size_t size = strcspn(a, "@");

    return size == strcspn(b, "@") && strncasecmp(a, b, size) == 0;
}

char *file_pinned_name(struct arena *a, const ProtobufCMessage *file)
{
    const char *name = object_name(file);

    return arena_printf(a, "%.*s@%" PRIu64, (int)strcspn(name, "@"), name,
                        file_version(file)->number);
}

const ProtobufCMessage *file_current(const struct store *s, Skep__Kind kind, const char *name)
{
    char plain[NAME_BYTES_MAX];
    size_t size = strcspn(name, "@");

    if (size >= sizeof(plain))
        return NULL;
    memcpy(plain, name, size);
    plain[size] = '\0';
    return store_find_name(s, kind, plain);
}

const ProtobufCMessage *file_find(const struct store *s, Skep__Kind kind, const char *name)
{
    const ProtobufCMessage *file = store_find_name(s, kind, name);
    const char *at = strchr(name, '@');
    char suffix[sizeof("@18446744073709551615")];

    if (file != NULL || at == NULL)
        return file;
    file = file_current(s, kind, name);
    if (file == NULL)
        return NULL;
    (void)snprintf(suffix, sizeof(suffix), "@%" PRIu64, file_version(file)->number);
    return strcmp(at, suffix) == 0 ? file : NULL;
}

ProtobufCMessage *file_copy(struct arena *a, const ProtobufCMessage *file, const char *name,
                            const Skep__FileVersion *version)
{
    Skep__Annotations *annotations = arena_dup(a, object_annotations(file), sizeof(*annotations));

    annotations->name = arena_strdup(a, name);
    if (file->descriptor == &skep__secret__descriptor) {
        Skep__Secret *secret = arena_dup(a, file, sizeof(*secret));

        secret->spec = arena_dup(a, secret->spec, sizeof(*secret->spec));
        secret->spec->annotations = annotations;
        secret->version = arena_dup(a, version, sizeof(*version));
        return &secret->base;
    }
    Skep__Config *config = arena_dup(a, file, sizeof(*config));

    config->spec = arena_dup(a, config->spec, sizeof(*config->spec));
    config->spec->annotations = annotations;
    config->version = arena_dup(a, version, sizeof(*version));
    return &config->base;
}

bool file_stack_has(const char *stack, const Skep__Annotations *annotations)
{
    return stack[0] != '\0' && strcmp(labels_get(annotations, STACK_LABEL, ""), stack) == 0;
}
