#include "ctl/stack/merge.h"

#include <string.h>

/* Returns the text of a record's member, or the default `standard` when it is missing. */
static const char *text_or(const struct value *record, const char *name, const char *standard)
{
    const char *text = value_get_text(record, name);

    return text[0] == '\0' && standard != NULL ? standard : text;
}

/* Tells whether two records describe the same thing: all members in same_by ("published
 * protocol=tcp") must agree. */
static bool is_same(struct arena *a, const struct key *key, const struct value *x,
                    const struct value *y)
{
    char *names = key->same_by != NULL ? arena_strdup(a, key->same_by) : NULL;

    for (char *rest = strsep(&names, " "); rest != NULL; rest = strsep(&names, " ")) {
        const char *name = strsep(&rest, "=");
        const char *text = text_or(x, name, rest);

        if (text[0] == '\0' || strcmp(text, text_or(y, name, rest)) != 0)
            return false;
    }
    return key->same_by != NULL;
}

static bool has_text(const struct value *list, const char *text)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->members[i].value->text, text) == 0)
            return true;
    }
    return false;
}

static const struct value *merge_texts(struct arena *a, const struct value *base,
                                       const struct value *over)
{
    struct value *to = value_copy(a, base);

    for (size_t i = 0; i < over->count; i++) {
        if (!has_text(base, over->members[i].value->text))
            value_add(a, to, &over->members[i]);
    }
    return to;
}

static const struct value *merge_list(struct arena *a, const struct key *key,
                                      const struct value *base, const struct value *over)
{
    struct value *to = value_copy(a, base);

    for (size_t i = 0; i < over->count; i++) {
        size_t at = 0;

        while (at < base->count &&
               !is_same(a, key, base->members[at].value, over->members[i].value))
            at++;
        if (at < base->count)
            to->members[at] = over->members[i];
        else
            value_add(a, to, &over->members[i]);
    }
    return to;
}

static const struct value *merge_pairs(struct arena *a, const struct value *base,
                                       const struct value *over)
{
    struct value *to = value_copy(a, base);

    for (size_t i = 0; i < over->count; i++) {
        const struct member *m = &over->members[i];

        if (m->value->kind != VALUE_NULL || value_get(base, m->key) == NULL)
            value_set(a, to, m);
    }
    return to;
}

static const struct value *merge_named(struct arena *a, const struct key *key,
                                       const struct value *base, const struct value *over)
{
    struct value *to = value_copy(a, base);

    for (size_t i = 0; i < over->count; i++) {
        struct member m = over->members[i];
        const struct value *there = value_get(base, m.key);

        if (there != NULL && m.value->kind == VALUE_MAP)
            m.value = merge_records(a, key->keys, there, m.value);
        if (there == NULL || m.value->kind != VALUE_NULL)
            value_set(a, to, &m);
    }
    return to;
}

/* Merges two records. If their identifying key differs (such as a log driver's name), over replaces
 * base, options included. */
static const struct value *merge_record(struct arena *a, const struct key *key,
                                        const struct value *base, const struct value *over)
{
    const char *is = key->same_by != NULL ? value_get_text(over, key->same_by) : "";
    const char *was = key->same_by != NULL ? value_get_text(base, key->same_by) : "";

    if (is[0] != '\0' && was[0] != '\0' && strcmp(is, was) != 0)
        return over;
    return merge_records(a, key->keys, base, over);
}

static const struct value *merge_value(struct arena *a, const struct key *key,
                                       const struct value *base, const struct value *over)
{
    switch (key->shape) {
    case SHAPE_TEXTS:
    case SHAPE_PATHS:
    case SHAPE_HOSTS:
        return merge_texts(a, base, over);
    case SHAPE_PAIRS:
    case SHAPE_VARS:
        return merge_pairs(a, base, over);
    case SHAPE_RECORD:
        return merge_record(a, key, base, over);
    case SHAPE_RECORDS:
        return merge_list(a, key, base, over);
    case SHAPE_NAMED:
        return merge_named(a, key, base, over);
    case SHAPE_TEXT:
    case SHAPE_BOOL:
    case SHAPE_NUMBER:
    case SHAPE_MODE:
    case SHAPE_SIZE:
    case SHAPE_PATH:
    case SHAPE_NAMES:
    case SHAPE_WORDS:
    case SHAPE_TEST:
    case SHAPE_ANY:
        break;
    }
    return over;
}

const struct value *merge_records(struct arena *a, const struct key *keys, const struct value *base,
                                  const struct value *over)
{
    struct value *to = value_copy(a, base);

    for (size_t i = 0; i < over->count; i++) {
        struct member m = over->members[i];
        const struct key *key = schema_find(keys, m.key); /* NULL: an extension key */
        const struct value *there = value_get(base, m.key);

        if (m.value->kind == VALUE_NULL && there != NULL)
            continue; /* a key without a value says nothing */
        if (there != NULL && key != NULL)
            m.value = merge_value(a, key, there, m.value);
        value_set(a, to, &m);
    }
    return to;
}
