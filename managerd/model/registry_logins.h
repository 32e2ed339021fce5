/* Finds the registry logins that the cluster keeps. Pure. */
#ifndef SKEP_MANAGERD_MODEL_REGISTRY_LOGINS_H
#define SKEP_MANAGERD_MODEL_REGISTRY_LOGINS_H

#include "managerd/store/store.h"

/* Returns the login of a registry (common/model/registry_name.h), or NULL. cluster may be NULL. */
const Skep__RegistryLogin *registry_login_find(const Skep__Cluster *cluster, const char *registry);
/* Returns the login that a pull of the image needs, or NULL. cluster may be NULL. */
const Skep__RegistryLogin *registry_login_of_image(const Skep__Cluster *cluster, const char *image);

#endif
