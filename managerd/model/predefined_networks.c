#include "managerd/model/predefined_networks.h"

#include "managerd/model/encryption.h"
#include "managerd/model/spec.h"

static void add(const char *name, const char *driver, const Skep__Cluster *new_cluster,
                struct prng *prng, struct store_tx *tx)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    bool ingress = new_cluster != NULL;
    Skep__Network n = SKEP__NETWORK__INIT;
    Skep__NetworkSpec spec = SKEP__NETWORK_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__KeyValue label = SKEP__KEY_VALUE__INIT, *labels = &label;
    Skep__Driver with = SKEP__DRIVER__INIT;
    struct id id = id_from_prng(prng);

    n.id = id.s;
    annotations.name = (char *)name;
    label.key = (char *)NETWORK_PREDEFINED;
    if (!ingress) {
        annotations.labels = &labels;
        annotations.n_labels = 1;
    }
    spec.annotations = &annotations;
    with.name = (char *)driver;
    spec.driver = &with;
    spec.ingress = ingress;
    spec.scope = (char *)(ingress ? "swarm" : "local");
    n.spec = encryption_apply(&arena, new_cluster, &spec);
    store_tx_create(tx, &n.base);
}

void predefined_networks_add(const struct store *s, struct prng *prng,
                             const Skep__Cluster *new_cluster, struct store_tx *tx)
{
    static const char *const networks[][2] = { { "host", "host" },
                                               { "bridge", "bridge" },
                                               { "none", "null" } };

    for (size_t i = 0; i < ARRAY_LEN(networks); i++) {
        if (store_find_name(s, SKEP__KIND__KIND_NETWORK, networks[i][0]) == NULL)
            add(networks[i][0], networks[i][1], NULL, prng, tx);
    }
    if (new_cluster != NULL)
        add("ingress", "overlay", new_cluster, prng, tx);
}
