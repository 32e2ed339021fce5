/* Converts and edits the two lists of placement constraints: the hard and the soft ones. */
#include <string.h>

#include "common/model/expression.h"
#include "ctl/model/convert.h"
#include "ctl/model/edit.h"
#include "ctl/model/members.h"
#include "ctl/parse/parse.h"

struct constraints {
    size_t *count;
    Skep__Constraint ***items;
    int (*parse)(struct arena *a, const char *text, Skep__Constraint **ret, struct err *e);
};

static struct constraints list_of(ProtobufCMessage *m, bool soft)
{
    Skep__Placement *p = (Skep__Placement *)m;

    if (soft)
        return (struct constraints){ &p->n_soft_constraints, &p->soft_constraints,
                                     parse_soft_constraint };
    return (struct constraints){ &p->n_constraints, &p->constraints, parse_constraint };
}

static bool is_soft(const struct field *f)
{
    return strcmp(f->name, "soft_constraints") == 0;
}

void write_constraints(json_t *o, const struct field *f, const ProtobufCMessage *m)
{
    const Skep__Placement *p = (const Skep__Placement *)m;
    size_t count = is_soft(f) ? p->n_soft_constraints : p->n_constraints;
    Skep__Constraint *const *items = is_soft(f) ? p->soft_constraints : p->constraints;
    CLEANUP_ARENA struct arena a = { 0 };
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, json_string(constraint_text(&a, items[i])));
    json_set_list(o, f->key, list);
}

static int read_list(struct arena *a, const json_t *value, struct constraints l, struct err *e)
{
    if (json_is_set(value) && !json_is_array(value))
        return err_set(e, ERR_INVALID, "is not a list");
    for (size_t i = 0; i < json_array_size(value); i++) {
        const char *text = json_string_value(json_array_get(value, i));
        Skep__Constraint *c = NULL;
        int rc = text != NULL ? l.parse(a, text, &c, e)
                              : err_set(e, ERR_INVALID, "is not a list of strings");

        if (rc < 0)
            return rc;
        LIST_ADD(a, *l.count, *l.items, c);
    }
    return 0;
}

int read_constraints(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    return read_list(a, value, list_of(m, false), e);
}

int read_soft_constraints(struct arena *a, const json_t *value, ProtobufCMessage *m, struct err *e)
{
    return read_list(a, value, list_of(m, true), e);
}

static bool same_terms(const struct term *a, const struct term *b)
{
    const char *x = a->values, *y = b->values;

    if (a->test != b->test || a->negated != b->negated || a->value_count != b->value_count ||
        strcmp(a->key, b->key) != 0)
        return false;
    for (size_t i = 0; i < a->value_count; i++, x += strlen(x) + 1, y += strlen(y) + 1) {
        if (strcmp(x, y) != 0)
            return false;
    }
    return true;
}

bool same_constraint(const Skep__Constraint *a, const Skep__Constraint *b)
{
    struct expression x, y;

    if (expression_parse(a->expression, 0, &x, NULL) < 0 ||
        expression_parse(b->expression, 0, &y, NULL) < 0)
        return a->not_equal == b->not_equal && strcmp(a->key, b->key) == 0 &&
               strcmp(a->value, b->value) == 0;
    for (size_t i = 0; i < MIN(x.term_count, y.term_count); i++) {
        if (!same_terms(&x.terms[i], &y.terms[i]))
            return false;
    }
    return x.term_count == y.term_count;
}

int apply_constraints(struct edit *c, const struct field *f, ProtobufCMessage *m, struct err *e)
{
    struct constraints l = list_of(m, is_soft(f));
    struct strings added = edit_additions(c, f), removed = edit_removals(c, f);
    Skep__Constraint *typed = NULL;

    for (size_t i = 0; i < removed.count; i++) {
        size_t before = *l.count;

        if (l.parse(c->arena, removed.items[i], &typed, NULL) == 0)
            REMOVE_IF(*l.count, *l.items, same_constraint(typed, item));
        if (is_soft(f) && *l.count == before &&
            c->warn != NULL) /* Docker is silent for hard ones */
            c->warn(c->ctx,
                    arena_printf(c->arena, "the service has no soft constraint %s to remove",
                                 removed.items[i]));
    }
    for (size_t i = 0; i < added.count; i++) {
        bool there = false;

        if (l.parse(c->arena, added.items[i], &typed, e) < 0)
            return edit_bad_value(c, edit_add_flag(c, f), added.items[i]);
        const char *warning = constraint_warning(c->arena, typed);

        if (warning != NULL && c->warn != NULL)
            c->warn(c->ctx, warning);
        for (size_t k = 0; c->update && k < *l.count; k++) {
            if (same_constraint(typed, (*l.items)[k])) {
                (*l.items)[k]->weight = typed->weight;
                there = true;
            }
        }
        if (!there)
            LIST_ADD(c->arena, *l.count, *l.items, typed);
    }
    return 0;
}
