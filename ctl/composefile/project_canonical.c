/* Brings a merged tree into the form that Compose prints: keys in its order, no empty values, and
 * each list item once. */
#include "ctl/composefile/project_internal.h"

#include <stdlib.h>
#include <string.h>

/* Returns a text that is equal for the items of a list that describe the same thing. */
static const char *identity(struct arena *a, const struct key *key, const struct value *item)
{
    const char *target = value_get_text(item, "target");

    if (item->kind != VALUE_MAP)
        return arena_printf(a, "%.*s", (int)strcspn(item->text, "="), item->text);
    if (strcmp(key->name, "ports") == 0)
        return arena_printf(
            a, "%s %s %s %s",
            value_is(item, "host_ip", "") ? "0.0.0.0" : value_get_text(item, "host_ip"),
            value_get_text(item, "published"), target, value_get_text(item, "protocol"));
    if (strcmp(key->name, "env_file") == 0)
        return value_get_text(item, "path");
    return target[0] != '\0' ? target : arena_printf(a, "/%s", value_get_text(item, "source"));
}

struct item {
    const char *identity;
    size_t index;
};

static int compare_items(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    int order = strcmp(x->identity, y->identity);

    return order != 0 ? order : (x->index > y->index) - (x->index < y->index);
}

/* Of the items with one identity, keeps the last, in the position of the first. */
static void remove_repeats(struct arena *a, const struct key *key, struct value *list)
{
    struct item *items = arena_array(a, list->count, sizeof(*items));
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++)
        items[i] = (struct item){ identity(a, key, list->members[i].value), i };
    qsort(items, list->count, sizeof(*items), compare_items);
    for (size_t i = 1, first = 0; i < list->count; i++) {
        if (strcmp(items[i].identity, items[first].identity) != 0) {
            first = i;
            continue;
        }
        list->members[items[first].index] = list->members[items[i].index];
        list->members[items[i].index].value = NULL;
    }
    for (size_t i = 0; i < list->count; i++) {
        if (list->members[i].value != NULL)
            list->members[kept++] = list->members[i];
    }
    list->count = kept;
}

/* Handles a value that the specification does not describe, such as an extension. */
static const struct value *canonical_any(struct loader *l, const struct value *v)
{
    if (v->count == 0 || !loader_spend(l, v->members, 0))
        return scalar_typed(l->arena, v);
    struct value *to = value_copy(l->arena, v);

    for (size_t i = 0; i < to->count; i++)
        to->members[i].value = canonical_any(l, to->members[i].value);
    if (to->kind == VALUE_MAP)
        value_sort(to);
    return to;
}

static const struct value *canonical_value(struct loader *l, const struct key *key,
                                           const struct value *v)
{
    if (v->count == 0)
        return v;
    if (key->shape == SHAPE_ANY)
        return canonical_any(l, v);
    if (key->shape == SHAPE_RECORD)
        return canonical_record(l, key->keys, v);
    struct value *to = value_copy(l->arena, v);

    if ((key->flags & KEY_UNIQUE) != 0)
        remove_repeats(l->arena, key, to);
    for (size_t i = 0; key->keys != NULL && i < to->count; i++) {
        if (to->members[i].value->kind == VALUE_MAP)
            to->members[i].value = canonical_record(l, key->keys, to->members[i].value);
    }
    if (to->kind == VALUE_MAP || key->expand == expand_hosts)
        value_sort(to);
    return to;
}

static bool is_omitted(const struct key *key, const struct value *v)
{
    bool zero = strcmp(v->text, "0") == 0;

    if (v->kind == VALUE_NULL)
        return true;
    if ((key->flags & KEY_DEFAULT_TRUE) != 0)
        return strcmp(v->text, "true") == 0;
    if ((key->flags & KEY_KEEPS_EMPTY) != 0)
        return false;
    if ((key->flags & KEY_OMITS_ZERO) != 0 && (zero || strcmp(v->text, "0s") == 0))
        return true;
    if (v->plain && (zero || strcmp(v->text, "false") == 0))
        return true;
    return v->count == 0 && v->text[0] == '\0';
}

struct value *canonical_record(struct loader *l, const struct key *keys, const struct value *v)
{
    struct value *to = value_new(l->arena, VALUE_MAP);

    if (!loader_spend(l, v->members, v->count))
        return to;
    for (const struct key *key = keys; key->name != NULL; key++) {
        const struct member *m = value_find(v, key->name);
        const struct value *value = m != NULL ? canonical_value(l, key, m->value) : NULL;

        if (value != NULL && !is_omitted(key, value))
            value_add(l->arena, to, &(struct member){ m->key, value, m->at });
    }
    struct value *extensions = value_new(l->arena, VALUE_MAP);

    for (size_t i = 0; i < v->count; i++) {
        const struct member *m = &v->members[i];

        if (schema_find(keys, m->key) == NULL)
            value_add(l->arena, extensions,
                      &(struct member){ m->key, canonical_any(l, m->value), m->at });
    }
    value_sort(extensions);
    for (size_t i = 0; i < extensions->count; i++)
        value_add(l->arena, to, &extensions->members[i]);
    return to;
}
