#include "common/model/compose_rules.h"

#include <string.h>

#include "common/model/labels.h"

enum { RANDOM_NAME_CHARS = 64, NAME_HASH_CHARS = 8 };

const char *compose_label(const Skep__ServiceSpec *spec, const char *key)
{
    return spec != NULL ? labels_get(spec->annotations, key, NULL) : NULL;
}

bool compose_rules_apply(const Skep__ServiceSpec *spec)
{
    return compose_label(spec, PROJECT_LABEL) != NULL &&
           compose_label(spec, PROJECT_LABEL_SERVICE) != NULL && spec->task != NULL &&
           spec->task->container != NULL;
}

bool compose_keeps_replicas(const Skep__ServiceSpec *spec)
{
    const char *one_off = compose_label(spec, COMPOSE_LABEL_ONE_OFF);

    return compose_rules_apply(spec) && (one_off == NULL || strcmp(one_off, "True") != 0) &&
           spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB &&
           spec->mode_case != SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

bool compose_shares_volume(const Skep__ServiceSpec *spec, const Skep__Mount *m)
{
    if (!(compose_rules_apply(spec) || m->volume_shared) ||
        spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return false;
    const Skep__Placement *placement = spec->task->placement;
    Skep__VolumePolicy policy = m->volume_policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET
                                    ? m->volume_policy
                                    : spec->volume_policy;
    bool must_spread = placement != NULL && placement->max_replicas > 0 &&
                       placement->max_replicas < spec->replicated->replicas;

    return m->source[0] != '\0' && policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH &&
           !must_spread;
}

static bool is_hex(const char *text, size_t chars)
{
    return strlen(text) == chars && strspn(text, "0123456789abcdef") == chars;
}

bool compose_name_is_of_run(const char *service_name)
{
    size_t size = strlen(service_name), suffix = strlen(COMPOSE_RUN_INFIX) + NAME_HASH_CHARS;

    return size > suffix && is_hex(service_name + size - NAME_HASH_CHARS, NAME_HASH_CHARS) &&
           strncmp(service_name + size - suffix, COMPOSE_RUN_INFIX, strlen(COMPOSE_RUN_INFIX)) == 0;
}

bool volume_name_is_random(const char *name)
{
    return is_hex(name, RANDOM_NAME_CHARS);
}

/* Tells whether text is what an agent appends to a service's name, such as ".1-data-3f9a1c2e". */
static bool is_agents_suffix(const char *text)
{
    const char *hash = strrchr(text, '-');

    return text[0] == '.' && strspn(text + 1, "0123456789") > 0 && hash != NULL &&
           is_hex(hash + 1, NAME_HASH_CHARS);
}

bool volume_name_is_anonymous(const char *name, const char *service_name)
{
    size_t size = strlen(service_name);

    return volume_name_is_random(name) ||
           (strncmp(name, service_name, size) == 0 && is_agents_suffix(name + size));
}

bool mount_is_engine_socket(const Skep__Mount *m)
{
    return m->type == SKEP__MOUNT__TYPE__BIND && (strcmp(m->source, "/var/run/docker.sock") == 0 ||
                                                  strcmp(m->source, "/run/docker.sock") == 0);
}
