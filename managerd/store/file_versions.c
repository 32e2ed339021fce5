#include "managerd/store/file_versions.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "managerd/store/release.h"
#include "managerd/store/spec.h"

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

bool file_is_rolling_out(const Skep__Service *service, const char *id)
{
    bool at_canary = service->update_status != NULL && service->update_status->awaits_promotion;

    return service->run_state == SKEP__RUN_STATE__RUN_ACTIVE &&
           (service_is_updating(service) || at_canary) && file_is_followed(service->spec, id) &&
           !file_is_followed(service->previous_spec, id);
}

static bool has_dependents(const struct store *s, const Skep__Service *service)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        const Skep__ServiceSpec *other = ((const Skep__Service *)o)->spec;

        for (size_t i = 0; i < other->n_depends_on; i++) {
            if (strcasecmp(other->depends_on[i]->service, object_name(&service->base)) == 0)
                return true;
        }
    }
    return false;
}

bool file_job_runs_again(const struct store *s, const Skep__Service *service)
{
    return service_is_job(service->spec) && service->spec->schedule == NULL &&
           has_dependents(s, service);
}

bool file_run_stands(const struct store *s, const Skep__Service *service)
{
    const Skep__Task *last = NULL;
    struct store_iter it;

    if (!service_may_exit(service->spec) || release_is_pending(service))
        return false;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN)
            return false;
        if (last == NULL || t->attempt > last->attempt)
            last = t;
    }
    return last != NULL && last->status->state == SKEP__TASK_STATE__TASK_COMPLETE &&
           !has_dependents(s, service);
}

bool file_run_counts(const struct store *s, const Skep__Service *service, const Skep__Task *run)
{
    const Skep__Revision *r = store_task_revision(s, run);
    CLEANUP_ARENA struct arena a = { 0 };
    size_t count = file_use_count(service->spec);
    struct store_iter it;

    if (service->update_status != NULL || service_is_job(service->spec) || r == NULL ||
        count == 0 || file_use_count(r->spec) != count)
        return false;
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->slot == run->slot && t->attempt > run->attempt &&
            (t->slot != 0 || strcmp(t->node_id, run->node_id) == 0))
            return false;
    }
    Skep__ServiceSpec *spec = (Skep__ServiceSpec *)message_clone_arena(&a, &r->spec->base);

    for (size_t i = 0; i < count; i++)
        *file_use_at(spec, i).id = *file_use_at(service->spec, i).id;
    return release_same_tasks(spec, service->spec);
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

bool file_update_has_more(struct arena *a, const Skep__Service *service,
                          const ProtobufCMessage *file)
{
    const Skep__UpdateStatus *u = service->update_status;

    if (u == NULL || service->previous_spec == NULL)
        return false;
    return (u->state == SKEP__UPDATE_STATUS__STATE__PAUSED ||
            u->state == SKEP__UPDATE_STATUS__STATE__UPDATING) &&
           !message_equal(
               (const ProtobufCMessage *)file_spec_moved(a, service->spec, file, "")->task,
               (const ProtobufCMessage *)file_spec_moved(a, service->previous_spec, file, "")
                   ->task);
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
    for (size_t i = 0; stack[0] != '\0' && i < annotations->n_labels; i++) {
        if (strcmp(annotations->labels[i]->key, STACK_LABEL) == 0)
            return strcmp(annotations->labels[i]->value, stack) == 0;
    }
    return false;
}
