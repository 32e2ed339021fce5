#include "ctl/compose/versions.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "ctl/parse/parse.h"

#define LABEL_NAME "io.skep.compose.name" /* the name without a version */
#define LABEL_VERSION "io.skep.compose.version"

enum { STEM_CHARS_MAX = 52, TAKEN_NAMES_MAX = 100 }; /* a name has at most 64 characters */

static const Skep__Kind kinds[] = { SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG };

static const char *label_of(const struct file_object *f, const char *key, const char *otherwise)
{
    const char *value = kv_get(f->annotations->n_labels, f->annotations->labels, key);

    return value != NULL ? value : otherwise;
}

static uint64_t version_of(const struct file_object *f)
{
    uint64_t version = 1;

    return text_parse_u64(label_of(f, LABEL_VERSION, "1"), &version, NULL) == 0 ? version : 1;
}

static void set_version(struct arena *a, struct file_object *f, const char *name, uint64_t version)
{
    Skep__Annotations *n = f->annotations;

    n->name = version == 1 ? arena_strdup(a, name)
                           : arena_printf(a, "%.*s-v%" PRIu64, STEM_CHARS_MAX, name, version);
    kv_set(a, &n->n_labels, &n->labels, LABEL_NAME, name);
    kv_set(a, &n->n_labels, &n->labels, LABEL_VERSION, arena_printf(a, "%" PRIu64, version));
}

/* Gives f the name of the version that has its data, which is created if there is none. */
static int make_version(struct ctl *c, const struct objects *there, struct file_object *f,
                        struct err *e)
{
    const char *name = f->annotations->name, *word = file_object_word(f->kind);
    uint64_t last = 0;
    int rc = -ERR_EXISTS;

    /* Managers take missing data for "as it is stored". */
    if (f->data.len == 0)
        return err_set(e, ERR_INVALID, "%s %s is empty; it needs at least one byte", word, name);
    for (size_t i = 0; i < there->count; i++) {
        struct file_object old;

        if (!file_object_from(there->items[i], &old) ||
            strcmp(label_of(&old, LABEL_NAME, old.annotations->name), name) != 0)
            continue;
        last = MAX(last, version_of(&old));
        set_version(&c->arena, f, name, version_of(&old));
        f->id = old.id;
        int compared = file_object_confirm(ctl_context(c), f, e);

        if (compared != -ERR_INVALID && compared != -ERR_NOT_FOUND)
            return compared;
    }
    for (int i = 0; rc == -ERR_EXISTS && i < TAKEN_NAMES_MAX; i++) {
        set_version(&c->arena, f, name, ++last);
        rc = file_object_create(ctl_context(c), f, &f->id, e);
    }
    if (rc < 0)
        return err_wrap(e, rc, "failed to create %s %s", word, f->annotations->name);
    (void)fprintf(c->out, "Creating %s %s\n", word, f->annotations->name);
    return 0;
}

/* Points the references to `name` at f. A reference that has an id is done already. */
static void refer_to(struct arena *a, Skep__ContainerSpec *k, const char *name,
                     const struct file_object *f)
{
    for (size_t i = 0; f->kind == SKEP__KIND__KIND_SECRET && i < k->n_secrets; i++) {
        if (k->secrets[i]->secret_id[0] == '\0' && strcmp(k->secrets[i]->secret_name, name) == 0) {
            k->secrets[i]->secret_name = f->annotations->name;
            k->secrets[i]->secret_id = arena_strdup(a, f->id);
        }
    }
    for (size_t i = 0; f->kind == SKEP__KIND__KIND_CONFIG && i < k->n_configs; i++) {
        if (k->configs[i]->config_id[0] == '\0' && strcmp(k->configs[i]->config_name, name) == 0) {
            k->configs[i]->config_name = f->annotations->name;
            k->configs[i]->config_id = arena_strdup(a, f->id);
        }
    }
}

int versions_make(struct stack_plan *plan, struct err *e)
{
    struct ctl *c = plan->stack.ctl;
    int rc = 0;

    for (size_t k = 0; rc == 0 && plan->files.count > 0 && k < ARRAY_LEN(kinds); k++) {
        struct objects there = { 0 };

        rc = stack_list(c, kinds[k], plan->stack.name, &there, e);
        for (size_t i = 0; rc == 0 && i < plan->files.count; i++) {
            struct file_object *f = plan->files.items[i];
            const char *name = f->annotations->name;

            if (f->kind != kinds[k])
                continue;
            rc = make_version(c, &there, f, e);
            for (size_t s = 0; rc == 0 && s < plan->services.count; s++)
                refer_to(&c->arena, plan->services.items[s]->task->container, name, f);
        }
    }
    return rc;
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

int versions_prune(struct ctl *c, const char *stack, struct err *e)
{
    struct objects services = { 0 };
    int rc = stack_list(c, SKEP__KIND__KIND_SERVICE, stack, &services, e);

    for (size_t k = 0; rc == 0 && k < ARRAY_LEN(kinds); k++) {
        struct objects there = { 0 };

        rc = stack_list(c, kinds[k], stack, &there, e);
        for (size_t i = 0; rc == 0 && i < there.count; i++) {
            struct file_object f;

            if (!file_object_from(there.items[i], &f) || label_of(&f, LABEL_NAME, NULL) == NULL ||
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
