/* Runs a parsed template. Every value is an owned reference, unless it says otherwise. */
#include <stdlib.h>
#include <string.h>

#include "common/template/template_tree.h"

enum { ACTION_BYTES = 64 }; /* what one counts, see template_options.bytes_max */

struct template_run {
    const struct template_options *o;
    struct template *t;
    struct buf *out;
    struct err *e;
    size_t bytes_left;
    unsigned depth; /* nesting of template calls */
    json_t *vars[TEMPLATE_VARS_MAX];
};

/* Results of run_nodes() besides 0 and errors, for {{break}} and {{continue}}. */
enum { RUN_BREAK = 1, RUN_CONTINUE };

/* ---- for functions ---- */

void *template_ctx(const struct template_run *r)
{
    return r->o->ctx;
}

int template_fail(struct template_run *r, const char *format, ...)
{
    char why[ERR_MESSAGE_BYTES_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    return err_set(r->e, ERR_INVALID, "%s", why);
}

static int spend(struct template_run *r, size_t bytes)
{
    if (bytes > r->bytes_left)
        return err_set(r->e, ERR_TOO_BIG, "it needs more than %zu bytes of memory",
                       r->o->bytes_max);
    r->bytes_left -= bytes;
    return 0;
}

struct buf template_text_begin(const struct template_run *r)
{
    return (struct buf)BUF_INIT(r->bytes_left);
}

int template_text_end(struct template_run *r, struct buf *b, int rc, json_t **ret)
{
    if (rc == 0)
        *ret = json_stringn_nocheck(buf_str(b), b->size);
    if (rc == 0 || rc == -ERR_TOO_BIG)
        rc = spend(r, rc == 0 ? b->size : r->bytes_left + 1);
    xfree_secret(b->data, b->size);
    return rc;
}

/* ---- values ---- */

/* Follows the chain of o from v, which is taken. */
static int eval_fields(struct template_run *r, const struct operand *o, json_t *v, json_t **ret)
{
    for (size_t i = 0; i < o->field_count; i++) {
        json_t *next = json_object_get(v, o->fields[i]);

        if (next == NULL && (r->o->strict || !json_is_object(v) || template_is_struct(v))) {
            int rc = template_no_field(v, o->fields[i], r->e);

            json_decref(v);
            return rc;
        }
        json_incref(next);
        json_decref(v);
        v = next;
    }
    *ret = v;
    return 0;
}

static int eval_pipeline(struct template_run *r, const struct pipeline *p, json_t *dot,
                         json_t **ret);

static int call(struct template_run *r, const struct template_function *f, json_t *const *args,
                size_t count, json_t **ret)
{
    if (count < f->args_min || count > f->args_max)
        return template_fail(r, "wrong number of args for %s: %zu", f->name, count);
    return f->call(r, args, count, ret);
}

static int eval_operand(struct template_run *r, const struct operand *o, json_t *dot, json_t **ret)
{
    json_t *v = NULL;
    int rc = 0;

    switch (o->type) {
    case OPERAND_DOT:
        return eval_fields(r, o, json_incref(dot), ret);
    case OPERAND_VAR:
        return eval_fields(r, o, json_incref(r->vars[o->var]), ret);
    case OPERAND_TEXT:
        rc = spend(r, o->size);
        *ret = rc == 0 ? json_stringn_nocheck(o->text, o->size) : NULL;
        return rc;
    case OPERAND_CONST:
        *ret = json_loadb(o->text, o->size, JSON_DECODE_ANY, NULL);
        return 0;
    case OPERAND_PARENS:
        rc = eval_pipeline(r, o->inner, dot, &v);
        return rc < 0 ? rc : eval_fields(r, o, v, ret);
    case OPERAND_CALL:
    default:
        return call(r, o->function, NULL, 0, ret);
    }
}

/* ---- commands ---- */

struct args {
    json_t *at[TEMPLATE_ARGS_MAX + 2]; /* with the function's place, and what came through a pipe */
    size_t count;
};

/* and, or: what follows is neither wanted nor read. */
static bool is_decided(const struct template_function *f, const struct args *a)
{
    return f != NULL && f->evaluates != TEMPLATE_ALL_ARGS && a->count > 0 &&
           template_truth(a->at[a->count - 1]) == (f->evaluates == TEMPLATE_ARGS_WHILE_FALSE);
}

/* Evaluates a method call such as {{.Label "a"}}; *ret holds the argument on entry. */
static int eval_method(struct template_run *r, const struct operand *o, json_t *dot, json_t **ret)
{
    struct operand of = *o;
    json_t *v = NULL;
    int rc;

    if (o->field_count == 0 || r->o->method == NULL)
        return template_fail(r, "can't give argument to non-function");
    of.field_count--;
    rc = eval_operand(r, &of, dot, &v);
    if (rc == 0)
        rc = r->o->method(r, v, o->fields[of.field_count], *ret, ret);
    json_decref(v);
    return rc;
}

/* *value: what came through the pipe, if anything did, and then the result. */
static int eval_command(struct template_run *r, const struct command *c, json_t *dot,
                        json_t **value, bool is_piped)
{
    const struct operand *first = c->first;
    const struct template_function *f = first->type == OPERAND_CALL ? first->function : NULL;
    bool is_method = f == NULL && c->count == 2 && !is_piped;
    struct args a = { .count = 0 };
    int rc = spend(r, ACTION_BYTES);

    for (const struct operand *o = f != NULL || is_method ? first->next : first;
         o != NULL && rc == 0 && !is_decided(f, &a); o = o->next) {
        rc = eval_operand(r, o, dot, &a.at[a.count]);
        a.count += rc == 0;
    }
    if (is_piped && (rc < 0 || is_decided(f, &a)))
        json_decref(*value);
    else if (is_piped)
        a.at[a.count++] = *value;
    *value = NULL;
    if (rc == 0 && f != NULL) {
        rc = call(r, f, a.at, a.count, value);
    } else if (rc == 0 && is_method) {
        *value = a.at[0];
        rc = eval_method(r, first, dot, value);
        *value = rc == 0 ? *value : NULL;
    } else if (rc == 0 && a.count == 1) {
        *value = json_incref(a.at[0]);
    } else if (rc == 0) {
        rc = template_fail(r, "can't give argument to non-function");
    }
    for (size_t i = 0; i < a.count; i++)
        json_decref(a.at[i]);
    return rc;
}

static int eval_pipeline(struct template_run *r, const struct pipeline *p, json_t *dot,
                         json_t **ret)
{
    json_t *v = NULL;
    int rc = 0;

    for (const struct command *c = p->first; c != NULL && rc == 0; c = c->next)
        rc = eval_command(r, c, dot, &v, c != p->first);
    *ret = rc == 0 ? v : NULL;
    return rc;
}

/* ---- nodes ---- */

static void set_variable(struct template_run *r, size_t var, json_t *value)
{
    json_incref(value);
    json_decref(r->vars[var]);
    r->vars[var] = value;
}

static int run_nodes(struct template_run *r, const struct template_node *n, json_t *dot);

static int run_item(struct template_run *r, const struct template_node *n, json_t *key,
                    json_t *value)
{
    const struct pipeline *p = n->pipeline;

    if (p->var_count == 2)
        set_variable(r, p->vars[0], key);
    if (p->var_count > 0)
        set_variable(r, p->vars[p->var_count - 1], value);
    json_decref(key);
    int rc = run_nodes(r, n->body, value);
    return rc == RUN_CONTINUE ? 0 : rc;
}

/* Runs a called template with variables of its own; dot may be NULL. */
static int run_called(struct template_run *r, const struct template_definition *d, json_t *dot)
{
    json_t *outer[TEMPLATE_VARS_MAX];
    int rc;

    if (r->depth == TEMPLATE_DEPTH_MAX)
        return template_fail(r, "templates call each other more than %d times", TEMPLATE_DEPTH_MAX);
    r->depth++;
    memcpy(outer, r->vars, sizeof(outer));
    memset(r->vars, 0, sizeof(r->vars));
    set_variable(r, 0, dot);
    rc = run_nodes(r, d->body, dot);
    for (size_t i = 0; i < TEMPLATE_VARS_MAX; i++)
        json_decref(r->vars[i]);
    memcpy(r->vars, outer, sizeof(outer));
    r->depth--;
    return rc;
}

/* v is not empty. Maps go by their keys' order. */
static int run_range(struct template_run *r, const struct template_node *n, json_t *v)
{
    size_t count = json_array_size(v);
    const char **keys = json_is_object(v) ? template_keys(v, &count) : NULL;
    int rc = count > 0 ? 0 : template_fail(r, "range can't iterate over this value");

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = keys != NULL ? run_item(r, n, json_string(keys[i]), json_object_get(v, keys[i]))
                          : run_item(r, n, json_integer((json_int_t)i), json_array_get(v, i));
    free(keys);
    return rc == RUN_BREAK ? 0 : rc;
}

static int too_long(struct template_run *r)
{
    return err_set(r->e, ERR_TOO_BIG, "the result is longer than %zu bytes", r->out->size_max);
}

static int run_action(struct template_run *r, const struct template_node *n, json_t *dot, json_t *v)
{
    const struct pipeline *p = n->pipeline;

    if (p != NULL && p->var_count > 0 && n->type != NODE_RANGE)
        set_variable(r, p->vars[0], v);
    if (n->type == NODE_TEMPLATE)
        return run_called(r, n->called, v);
    if (n->type == NODE_VALUE)
        return p->var_count > 0 || template_print(r->out, v) == 0 ? 0 : too_long(r);
    if (!template_truth(v))
        return run_nodes(r, n->other, dot);
    return n->type == NODE_RANGE ? run_range(r, n, v)
                                 : run_nodes(r, n->body, n->type == NODE_WITH ? v : dot);
}

static int run_nodes(struct template_run *r, const struct template_node *n, json_t *dot)
{
    for (; n != NULL; n = n->next) {
        json_t *v = NULL;
        int rc = 0;

        if (n->type == NODE_TEXT) {
            if (buf_append(r->out, n->place.action, n->place.size) < 0)
                return too_long(r);
            continue;
        }
        if (n->type == NODE_BREAK || n->type == NODE_CONTINUE)
            return n->type == NODE_BREAK ? RUN_BREAK : RUN_CONTINUE;
        r->t->failed = n->place;
        rc = n->pipeline != NULL ? eval_pipeline(r, n->pipeline, dot, &v) : spend(r, ACTION_BYTES);
        if (rc == 0)
            rc = run_action(r, n, dot, v);
        json_decref(v);
        if (rc != 0)
            return rc;
    }
    return 0;
}

int template_run(struct template *t, const struct template_options *o, struct buf *out,
                 struct err *e)
{
    struct template_run r = { .o = o, .t = t, .out = out, .e = e, .bytes_left = o->bytes_max };

    set_variable(&r, 0, o->data);
    int rc = run_nodes(&r, t->first, o->data);

    for (size_t i = 0; i < TEMPLATE_VARS_MAX; i++)
        json_decref(r.vars[i]);
    return rc;
}
