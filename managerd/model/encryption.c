#include "managerd/model/encryption.h"

#include <string.h>

#include "common/message.h"
#include "common/model/encryption.h"
#include "managerd/model/spec.h"

Skep__NetworkSpec *encryption_apply(struct arena *a, const Skep__Cluster *cluster,
                                    Skep__NetworkSpec *spec)
{
    if (cluster == NULL || !cluster->spec->encrypt_networks || !network_is_overlay(spec) ||
        network_encrypted(spec))
        return spec;
    Skep__NetworkSpec *copy = (Skep__NetworkSpec *)message_clone_arena(a, &spec->base);
    Skep__Driver *driver = copy->driver;
    Skep__KeyValue **options = arena_array(a, driver->n_options + 1, sizeof(Skep__KeyValue *));
    Skep__KeyValue *option = MESSAGE_NEW(a, key_value);
    size_t count = 0;

    option->key = (char *)NETWORK_ENCRYPTED;
    option->value = (char *)ENCRYPTED_BY_CLUSTER;
    /* The options stay sorted, and encrypted=false is left out. */
    for (size_t i = 0; i < driver->n_options; i++) {
        if (strcmp(driver->options[i]->key, option->key) < 0)
            options[count++] = driver->options[i];
    }
    options[count++] = option;
    for (size_t i = 0; i < driver->n_options; i++) {
        if (strcmp(driver->options[i]->key, option->key) > 0)
            options[count++] = driver->options[i];
    }
    driver->options = options;
    driver->n_options = count;
    return copy;
}
