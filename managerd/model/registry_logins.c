#include "managerd/model/registry_logins.h"

#include <string.h>

#include "common/model/registry_name.h"

const Skep__RegistryLogin *registry_login_find(const Skep__Cluster *cluster, const char *registry)
{
    for (size_t i = 0; cluster != NULL && i < cluster->n_registry_logins; i++) {
        if (strcmp(cluster->registry_logins[i]->registry, registry) == 0)
            return cluster->registry_logins[i];
    }
    return NULL;
}

const Skep__RegistryLogin *registry_login_of_image(const Skep__Cluster *cluster, const char *image)
{
    char registry[REGISTRY_NAME_BYTES_MAX];

    if (cluster == NULL || cluster->n_registry_logins == 0)
        return NULL;
    registry_name_of_image(image, registry);
    return registry_login_find(cluster, registry);
}
