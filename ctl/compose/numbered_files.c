#include "ctl/compose/numbered_files.h"

#include <string.h>

#include "ctl/parse/parse.h"

static const Skep__Kind kinds[] = { SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG };

static bool is_numbered(const Skep__Annotations *a)
{
    const char *plain = kv_get(a->n_labels, a->labels, "io.skep.compose.name");

    return plain != NULL && strcmp(plain, a->name) != 0;
}

static bool spec_uses(const Skep__ServiceSpec *spec, const char *id)
{
    const Skep__ContainerSpec *k =
        spec != NULL && spec->task != NULL ? spec->task->container : NULL;

    for (size_t i = 0; k != NULL && i < k->n_secrets; i++) {
        if (strcmp(k->secrets[i]->secret_id, id) == 0)
            return true;
    }
    for (size_t i = 0; k != NULL && i < k->n_configs; i++) {
        if (strcmp(k->configs[i]->config_id, id) == 0)
            return true;
    }
    return false;
}

static bool is_needed(const struct objects *services, const char *id)
{
    for (size_t i = 0; i < services->count; i++) {
        const Skep__Service *s = services->items[i]->service;

        if (spec_uses(s->spec, id) || spec_uses(s->previous_spec, id))
            return true;
    }
    return false;
}

int numbered_files_prune(struct ctl *c, const char *stack, struct err *e)
{
    struct objects services = { 0 };
    int rc = stack_list(c, SKEP__KIND__KIND_SERVICE, stack, &services, e);

    for (size_t k = 0; rc == 0 && k < ARRAY_LEN(kinds); k++) {
        struct objects there = { 0 };

        rc = stack_list(c, kinds[k], stack, &there, e);
        for (size_t i = 0; rc == 0 && i < there.count; i++) {
            struct file_object f;

            if (!file_object_from(there.items[i], &f) || !is_numbered(f.annotations) ||
                is_needed(&services, f.id))
                continue;
            rc = file_object_remove(ctl_context(c), f.kind, f.id, e);
            if (rc == -ERR_PRECONDITION ||
                rc == -ERR_NOT_FOUND) /* used outside the stack, or gone */
                rc = 0;
        }
    }
    return rc;
}
