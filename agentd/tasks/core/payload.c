#include "agentd/tasks/core/payload.h"

#include <string.h>

#include "agentd/tasks/core/build.h"
#include "common/model/file_tree.h"

struct filler {
    const struct task_table *table;
    struct build build; /* fills in the environment's own templates */
    struct template_context context;
    struct buf text;
};

struct stored { /* borrowed from the task table */
    const ProtobufCBinaryData *data;
    const char *template_driver;
};

static const char *word(bool is_secret)
{
    return is_secret ? "secret" : "config";
}

static bool find(const struct task_table *r, bool is_secret, const char *id, struct stored *ret)
{
    const Skep__Secret *s = is_secret ? task_table_secret(r, id) : NULL;
    const Skep__Config *c = is_secret ? NULL : task_table_config(r, id);

    if (s != NULL && s->spec != NULL)
        *ret = (struct stored){ &s->spec->data, s->spec->template_driver };
    else if (c != NULL && c->spec != NULL)
        *ret = (struct stored){ &c->spec->data, c->spec->template_driver };
    else
        return false;
    return true;
}

/* ---- what templates ask for ---- */

/* DEVIATION: SwarmKit gives a variable as the service has it; this is what the container gets. One
 * that is not there is empty, as in SwarmKit. */
static int env_value(struct filler *f, const char *name, struct buf *ret, struct err *e)
{
    const Skep__ContainerSpec *c = f->build.spec;
    size_t size = strlen(name);

    for (size_t i = 0; i < c->n_env; i++) {
        const char *equals = strchr(c->env[i], '=');

        if (equals == NULL || (size_t)(equals - c->env[i]) != size ||
            memcmp(c->env[i], name, size) != 0)
            continue;
        f->build.e = e;
        const char *value = build_expand(&f->build, "env", equals + 1);

        return f->build.rc < 0 ? f->build.rc : buf_append_str(ret, value);
    }
    return 0;
}

static int look_up(void *ctx, enum template_source from, const char *name, struct buf *ret,
                   struct err *e)
{
    struct filler *f = ctx;
    const Skep__ContainerSpec *c = f->build.spec;
    bool is_secret = from == TEMPLATE_SECRET, found = false;
    size_t count = is_secret ? c->n_secrets : c->n_configs;
    struct stored s = { NULL, NULL };

    if (from == TEMPLATE_ENV)
        return env_value(f, name, ret, e);
    for (size_t i = 0; i < count && !found; i++) {
        const Skep__FileTarget *file = is_secret ? c->secrets[i]->file : c->configs[i]->file;
        const char *id = is_secret ? c->secrets[i]->secret_id : c->configs[i]->config_id;

        found = file != NULL && strcmp(file->name, name) == 0 && find(f->table, is_secret, id, &s);
    }
    return found ? buf_append(ret, s.data->data, s.data->len)
                 : err_set(e, ERR_INVALID, "the task has no %s with that target", word(is_secret));
}

/* ---- filling in ---- */

static int fill(struct filler *f, const struct stored *s, struct payload *ret, struct err *e)
{
    int rc;

    if (strcmp(s->template_driver, "golang") != 0)
        return err_set(e, ERR_INVALID, "this node has no template driver %.64s",
                       s->template_driver);
    rc = template_expand((const char *)s->data->data, s->data->len, &f->context, &f->text, e);
    if (rc < 0)
        return rc;
    ret->own = xmemdup(f->text.data, f->text.size);
    ret->data = ret->own;
    ret->size = f->text.size;
    return 0;
}

static int fill_all(struct filler *f, const struct container_plan *plan, struct payload *list,
                    struct err *e)
{
    struct err why = { 0 };
    struct stored s;

    for (size_t i = 0; i < plan->file_count; i++) {
        const struct container_file *file = &plan->files[i];

        if (!find(f->table, file->is_secret, file->object_id, &s) || s.template_driver[0] == '\0' ||
            list[i].is_tree)
            continue;
        f->context.secret = file->is_secret;
        int rc = fill(f, &s, &list[i], &why);

        if (rc < 0)
            return err_set(e, (enum err_code) - rc, "%s %s: %s", word(file->is_secret),
                           file->object_name, why.message);
    }
    return 0;
}

/* As stored. A template may ask for any of them, so all must be here before the first is filled in.
 */
static int take_all(const struct task_table *r, const struct container_plan *plan,
                    struct payload *list, struct err *e)
{
    struct stored s;

    for (size_t i = 0; i < plan->file_count; i++) {
        const struct container_file *file = &plan->files[i];

        if (!find(r, file->is_secret, file->object_id, &s))
            return err_set(e, ERR_UNAVAILABLE, "%s %s has not arrived from the managers",
                           word(file->is_secret), file->object_name);
        list[i] = (struct payload){ .data = s.data->data,
                                    .size = s.data->len,
                                    .is_tree = strcmp(s.template_driver, FILE_TREE_DRIVER) == 0 };
    }
    return 0;
}

int payloads_make(const struct task_table *r, const Skep__TaskAssignment *a,
                  const struct container_node *n, struct container_plan *plan, struct payload **ret,
                  struct err *e)
{
    struct payload *list = xcalloc(plan->file_count + 1, sizeof(*list));
    struct filler f = { .table = r, .text = BUF_INIT(TASK_TEMPLATE_FILE_BYTES_MAX) };
    int rc = take_all(r, plan, list, e);

    if (rc == 0) {
        build_init(&f.build, a, n, plan, e);
        f.context = f.build.context;
        f.context.lookup = look_up;
        f.context.lookup_ctx = &f;
        rc = fill_all(&f, plan, list, e);
        build_deinit(&f.build);
    }
    xfree_secret(f.text.data, f.text.capacity);
    if (rc < 0)
        payloads_free(list, plan->file_count);
    else
        *ret = list;
    return rc;
}

void payloads_free(struct payload *list, size_t count)
{
    for (size_t i = 0; list != NULL && i < count; i++)
        xfree_secret(list[i].own, list[i].size);
    free(list);
}
