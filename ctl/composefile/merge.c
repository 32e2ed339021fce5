#include "ctl/composefile/merge.h"

#include <string.h>

/* Returns the text of a record's member, or the default `standard` when it is missing. */
static const char *text_or(const struct value *record, const char *name, const char *standard)
{
    const char *text = value_get_text(record, name);

    return text[0] == '\0' && standard != NULL ? standard : text;
}

/* Returns a text that is equal for records that describe the same thing, made of the members in
 * same_by ("published protocol=tcp"). Returns NULL when the record lacks one of them. */
static const char *identity(struct arena *a, const struct key *key, const struct value *record)
{
    char *names = key->same_by != NULL ? arena_strdup(a, key->same_by) : NULL;
    const char *id = NULL;

    for (char *rest = strsep(&names, " "); rest != NULL; rest = strsep(&names, " ")) {
        const char *name = strsep(&rest, "=");
        const char *text = text_or(record, name, rest);

        if (text[0] == '\0')
            return NULL;
        id = id != NULL ? arena_printf(a, "%s %s", id, text) : text;
    }
    return id;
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
    bool only_later = (key->flags & KEY_LATER_ITEMS) != 0;
    struct value *to = value_copy(a, only_later ? over : base);
    const char **ids = arena_array(a, base->count + 1, sizeof(*ids));

    for (size_t i = 0; i < base->count; i++)
        ids[i] = identity(a, key, base->members[i].value);
    for (size_t i = 0; i < over->count; i++) {
        const char *id = identity(a, key, over->members[i].value);
        size_t at = id != NULL ? 0 : base->count;

        while (at < base->count && (ids[at] == NULL || strcmp(ids[at], id) != 0))
            at++;
        if (at < base->count && only_later)
            to->members[i].value =
                merge_records(a, key->keys, base->members[at].value, over->members[i].value);
        else if (at < base->count)
            to->members[at] = over->members[i];
        else if (!only_later)
            value_add(a, to, &over->members[i]);
    }
    return to;
}

static const struct value *merge_mapping(struct arena *a, const struct key *key,
                                         const struct value *base, const struct value *over)
{
    struct value *to = value_copy(a, base);

    for (size_t i = 0; i < over->count; i++) {
        struct member m = over->members[i];
        const struct value *there = value_get(base, m.key);

        if (there != NULL && there->kind == VALUE_MAP && m.value->kind == VALUE_MAP)
            m.value = merge_records(a, key->keys, there, m.value);
        if (there == NULL || m.value->kind != VALUE_NULL || (key->flags & KEY_NULL_WINS) != 0)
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
    if (base->kind != over->kind) /* one has a variable that was not replaced */
        return over;
    switch (key->shape) {
    case SHAPE_TEXTS:
    case SHAPE_PATHS:
    case SHAPE_HOSTS:
        return merge_texts(a, base, over);
    case SHAPE_PAIRS:
    case SHAPE_VARS:
    case SHAPE_NAMED:
        return merge_mapping(a, key, base, over);
    case SHAPE_RECORD:
        return merge_record(a, key, base, over);
    case SHAPE_RECORDS:
        return merge_list(a, key, base, over);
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

bool merge_keeps_setting(const char *key)
{
    return strncmp(key, "https", strlen("https")) == 0 || strcmp(key, "mirror") == 0 ||
           strcmp(key, "protect") == 0 || strcmp(key, "backup_before_release") == 0;
}

/* DEVIATION: Compose replaces an extension as a whole, which would silently drop a route, its
 * password, a mirror or the protection. */
static const struct value *keep_guarding_keys(struct arena *a, const struct value *base,
                                              const struct value *over)
{
    if (base->kind != VALUE_MAP || over->kind != VALUE_MAP)
        return over;
    struct value *to = value_copy(a, over);

    for (size_t i = 0; i < base->count; i++) {
        const struct member *m = &base->members[i];

        if (merge_keeps_setting(m->key) && value_get(over, m->key) == NULL)
            value_set(a, to, m);
    }
    return to;
}

const struct value *merge_records(struct arena *a, const struct key *keys, const struct value *base,
                                  const struct value *over)
{
    struct value *to = value_copy(a, base);

    for (size_t i = 0; i < over->count; i++) {
        struct member m = over->members[i];
        const struct key *key = schema_find(keys, m.key); /* NULL: an extension key */
        const struct value *there = value_get(base, m.key);

        if (key != NULL && (key->flags & KEY_REPLACED) != 0)
            there = NULL;
        if (m.value->kind == VALUE_NULL && there != NULL)
            continue; /* a key without a value says nothing */
        if (there != NULL && key != NULL)
            m.value = merge_value(a, key, there, m.value);
        else if (there != NULL && strcmp(m.key, "x-skep") == 0)
            m.value = keep_guarding_keys(a, there, m.value);
        value_set(a, to, &m);
    }
    return to;
}

const struct value *merge_drop_tagged(struct arena *a, const struct value *base,
                                      const struct value *over)
{
    if (!over->has_tags || base->kind != VALUE_MAP)
        return base;
    struct value *to = value_new(a, VALUE_MAP);

    for (size_t i = 0; i < base->count; i++) {
        struct member m = base->members[i];
        const struct member *later = value_find(over, m.key);

        if (later != NULL && later->value->tag != VALUE_TAG_NONE)
            continue;
        if (later != NULL)
            m.value = merge_drop_tagged(a, m.value, later->value);
        value_add(a, to, &m);
    }
    return to;
}

const struct value *merge_drop_reset(struct arena *a, const struct value *v)
{
    if (!v->has_tags)
        return v;
    struct value *to = value_new(a, v->kind);

    for (size_t i = 0; i < v->count; i++) {
        struct member m = v->members[i];

        if (m.value->tag == VALUE_TAG_RESET)
            continue;
        m.value = merge_drop_reset(a, m.value);
        value_add(a, to, &m);
    }
    return to;
}
