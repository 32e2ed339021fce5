#include "ctl/ops/version_numbers.h"

#include <string.h>

#include "ctl/ops/file_object.h"

struct lookup {
    struct context *context;
    Skep__Kind kind;
    bool planned;
    json_t *names;
};

static void add_number(const struct lookup *l, const char *id, uint64_t number)
{
    (void)json_object_set_new(l->names, id, json_integer((json_int_t)number));
}

static void add_pair(const struct lookup *l, const char *old_id, const char *new_id)
{
    const Skep__FileVersionListResponse *list = NULL;
    struct err ignored = { 0 }; /* the diff then says "another version" */
    uint64_t last = 0;

    if (strcmp(old_id, new_id) == 0 ||
        (json_object_get(l->names, old_id) != NULL && json_object_get(l->names, new_id) != NULL) ||
        file_object_versions(l->context, l->kind, old_id, &list, &ignored) < 0)
        return;
    for (size_t i = 0; i < list->n_versions; i++) {
        add_number(l, list->versions[i]->id, list->versions[i]->version->number);
        last = MAX(last, list->versions[i]->version->last_number);
    }
    if (l->planned && json_object_get(l->names, new_id) == NULL)
        add_number(l, new_id, last + 1);
}

static const Skep__ContainerSpec *container_of_spec(const Skep__ServiceSpec *spec)
{
    return spec != NULL && spec->task != NULL ? spec->task->container : NULL;
}

void version_numbers_add(struct context *c, const Skep__ServiceSpec *before,
                         const Skep__ServiceSpec *after, bool planned, json_t *names)
{
    const Skep__ContainerSpec *x = container_of_spec(before), *y = container_of_spec(after);
    const struct lookup secrets = { c, SKEP__KIND__KIND_SECRET, planned, names };
    const struct lookup configs = { c, SKEP__KIND__KIND_CONFIG, planned, names };

    if (x == NULL || y == NULL)
        return;
    for (size_t i = 0; i < x->n_secrets; i++) {
        for (size_t k = 0; k < y->n_secrets; k++) {
            if (strcmp(x->secrets[i]->secret_name, y->secrets[k]->secret_name) == 0)
                add_pair(&secrets, x->secrets[i]->secret_id, y->secrets[k]->secret_id);
        }
    }
    for (size_t i = 0; i < x->n_configs; i++) {
        for (size_t k = 0; k < y->n_configs; k++) {
            if (strcmp(x->configs[i]->config_name, y->configs[k]->config_name) == 0)
                add_pair(&configs, x->configs[i]->config_id, y->configs[k]->config_id);
        }
    }
}
