#include "common/template/task_template.h"

#include <string.h>

#include "common/template/template.h"

enum { WORK_BYTES_MAX = 16 << 20 }; /* some 50 ms at most */

/* ---- functions ---- */

static int call_join(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    struct buf b = template_text_begin(r);
    int rc = 0;

    for (size_t i = 1; i < count && rc == 0; i++) {
        if (i > 1)
            rc = template_print(&b, args[0]);
        if (rc == 0)
            rc = template_print(&b, args[i]);
    }
    return template_text_end(r, &b, rc, ret);
}

static int look_up(struct template_run *r, enum template_source from, const json_t *name,
                   json_t **ret)
{
    const struct template_context *t = template_ctx(r);
    struct buf b = template_text_begin(r);
    struct err why = { 0 };
    int rc = t->lookup == NULL ? err_set(&why, ERR_INVALID, "only secrets and configs have that")
             : json_is_string(name)
                 ? t->lookup(t->lookup_ctx, from, json_string_value(name), &b, &why)
                 : err_set(&why, ERR_INVALID, "a name has to be a text");

    if (rc < 0 && rc != -ERR_TOO_BIG)
        rc = template_fail(r, "%s", err_message(&why, rc));
    return template_text_end(r, &b, rc, ret);
}

static int call_env(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    (void)count; /* is 1 */
    return look_up(r, TEMPLATE_ENV, args[0], ret);
}

static int call_secret(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    (void)count; /* is 1 */
    return look_up(r, TEMPLATE_SECRET, args[0], ret);
}

static int call_config(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    (void)count; /* is 1 */
    return look_up(r, TEMPLATE_CONFIG, args[0], ret);
}

static const struct template_function functions[] = {
    { "env", 1, 1, call_env, 0 },
    { "secret", 1, 1, call_secret, 0 },
    { "config", 1, 1, call_config, 0 },
    { "join", 1, TEMPLATE_ARGS_MAX, call_join, 0 },
    { NULL, 0, 0, NULL, 0 },
};

/* ---- fields ---- */

static void set(json_t *o, const char *key, const char *value)
{
    /* Skips the UTF-8 check: the value is never encoded as JSON. */
    (void)json_object_set_new_nocheck(
        o, key,
        json_stringn_nocheck(value == NULL ? "" : value, value == NULL ? 0 : strlen(value)));
}

static json_t *add(json_t *o, const char *key)
{
    json_t *member = json_object();

    (void)json_object_set_new(o, key, member);
    return member;
}

static json_t *fields_of(const struct template_context *t)
{
    json_t *root = json_object();
    json_t *service = add(root, "Service"), *node = add(root, "Node"), *task = add(root, "Task");
    json_t *platform = add(node, "Platform"), *labels = add(service, "Labels");

    set(service, "ID", t->service_id);
    set(service, "Name", t->service_name);
    for (size_t i = 0; i < t->service_label_count; i++)
        set(labels, t->service_labels[i]->key, t->service_labels[i]->value);
    set(node, "ID", t->node_id);
    set(node, "Hostname", t->node_hostname);
    set(platform, "Architecture", t->node_architecture);
    set(platform, "OS", t->node_os);
    set(task, "ID", t->task_id);
    set(task, "Name", t->task_name);
    set(task, "Slot", t->task_slot);
    return root;
}

/* ---- filling in ---- */

static int too_long(const struct buf *ret, struct err *e)
{
    return err_set(e, ERR_TOO_BIG, "template: the result is longer than %zu bytes", ret->size_max);
}

/* Names the action, if it is no secret's, and its line. */
static int say_where(struct err *e, int rc, const struct template_place *p, bool is_secret)
{
    int size = (int)MIN(p->size, (size_t)60);

    if (!is_secret)
        rc = err_wrap(e, rc, "cannot evaluate '%.*s'", size, p->action);
    if (is_secret || p->line > 1)
        rc = err_wrap(e, rc, "line %zu", p->line);
    return err_wrap(e, rc, "template");
}

static int parse(struct arena *a, const char *text, size_t size, struct template *ret,
                 struct err *e)
{
    static const struct template_context nothing = { 0 };
    json_t *shape = fields_of(&nothing);
    int rc = template_parse(a, text, size, functions, ret, e);

    if (rc == 0)
        rc = template_check_fields(ret, shape, e);
    json_decref(shape);
    return rc;
}

int template_check(const char *text, size_t size, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct template parsed;
    int rc = parse(&a, text, size, &parsed, e);

    return rc < 0 ? say_where(e, rc, &parsed.failed, false) : 0;
}

int template_expand(const char *text, size_t size, const struct template_context *t,
                    struct buf *ret, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct template parsed;

    buf_clear(ret);
    if (memmem(text, size, "{{", 2) == NULL)
        return buf_append(ret, text, size) == 0 ? 0 : too_long(ret, e);
    int rc = parse(&a, text, size, &parsed, e);

    if (rc == 0 && buf_reserve(ret, ret->size_max) != NULL) {
        struct template_options o = { .data = fields_of(t),
                                      .strict = true,
                                      .bytes_max = WORK_BYTES_MAX,
                                      .ctx = (void *)(uintptr_t)t };

        rc = template_run(&parsed, &o, ret, e);
        json_decref(o.data);
    }
    return rc < 0 ? say_where(e, rc, &parsed.failed, t->secret) : 0;
}
