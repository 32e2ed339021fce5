/* Looks for fields that no data of a shape can have, in every branch. What a function, a variable
 * or a range gives is not known; neither is what an open map has. */
#include "common/assert.h"
#include "common/template/template_tree.h"

struct checker {
    struct template *t;
    json_t *root;
    struct err *e;
};

static int check_pipeline(struct checker *c, const struct pipeline *p, json_t *dot, json_t **ret);

/* Follows the chain from v; *ret is NULL when it is not known what is there. Borrowed. */
static int check_fields(struct checker *c, const struct operand *o, json_t *v, json_t **ret)
{
    for (size_t i = 0; i < o->field_count && v != NULL; i++) {
        json_t *next = json_object_get(v, o->fields[i]);

        if (next == NULL && !(json_is_object(v) && json_object_size(v) == 0))
            return template_no_field(v, o->fields[i], c->e);
        v = next;
    }
    *ret = v;
    return 0;
}

static int check_operand(struct checker *c, const struct operand *o, json_t *dot, json_t **ret)
{
    json_t *v = o->type == OPERAND_DOT                  ? dot
                : o->type == OPERAND_VAR && o->var == 0 ? c->root
                                                        : NULL;
    int rc = o->type == OPERAND_PARENS ? check_pipeline(c, o->inner, dot, &v) : 0;

    return rc == 0 ? check_fields(c, o, v, ret) : rc;
}

static int check_pipeline(struct checker *c, const struct pipeline *p, json_t *dot, json_t **ret)
{
    json_t *v = NULL;
    int rc = 0;

    ASSERT(p->first != NULL);
    for (const struct command *cmd = p->first; cmd != NULL && rc == 0; cmd = cmd->next)
        for (const struct operand *o = cmd->first; o != NULL && rc == 0; o = o->next)
            rc = check_operand(c, o, dot, &v);
    *ret = p->first->next == NULL && p->first->count == 1 ? v : NULL;
    return rc;
}

static int check_nodes(struct checker *c, const struct template_node *n, json_t *dot)
{
    int rc = 0;

    for (; n != NULL && rc == 0; n = n->next) {
        json_t *v = NULL;

        if (n->pipeline == NULL)
            continue;
        c->t->failed = n->place;
        rc = check_pipeline(c, n->pipeline, dot, &v);
        if (rc == 0)
            rc = check_nodes(c, n->body,
                             n->type == NODE_WITH    ? v
                             : n->type == NODE_RANGE ? NULL
                                                     : dot);
        if (rc == 0)
            rc = check_nodes(c, n->other, dot);
    }
    return rc;
}

int template_check_fields(struct template *t, json_t *shape, struct err *e)
{
    struct checker c = { t, shape, e };
    int rc = check_nodes(&c, t->first, shape);

    c.root = NULL; /* a definition's argument is unknown here */
    for (const struct template_definition *d = t->definitions; d != NULL && rc == 0; d = d->next)
        rc = check_nodes(&c, d->body, NULL);
    return rc;
}
