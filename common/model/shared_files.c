#include "common/model/shared_files.h"

#include <string.h>

const Skep__Mount *shared_files_mount(const Skep__ServiceSpec *spec, const char *source,
                                      const char *target)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (m->volume_shared && strcmp(m->source, source) == 0 && strcmp(m->target, target) == 0)
            return m;
    }
    return NULL;
}

const char *shared_files_lacking(const Skep__ServiceSpec *spec, Skep__KeyValue *const *volumes,
                                 size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (shared_files_mount(spec, "", volumes[i]->key) == NULL)
            return volumes[i]->key;
    }
    return NULL;
}

const char *shared_files_lacking_in(const Skep__Service *service)
{
    for (size_t i = 0; i < service->n_volumes; i++) {
        if (shared_files_mount(service->spec, "", service->volumes[i]->target) == NULL)
            return service->volumes[i]->target;
    }
    return NULL;
}
