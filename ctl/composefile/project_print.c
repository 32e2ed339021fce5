/* Prepares a project's model for `compose config`, and writes it as JSON. */
#include "ctl/composefile/project_internal.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/text.h"

/* Adds to `to` the objects of a section that a service's list or mapping names. */
static void add_used(struct arena *a, const struct value *section, const struct value *uses,
                     struct value *to)
{
    for (size_t i = 0; i < uses->count; i++) {
        const struct member *use = &uses->members[i];
        const struct member *m =
            value_find(section, use->key != NULL ? use->key : value_get_text(use->value, "source"));

        if (m != NULL &&
            (value_is(use->value, "type", "") || value_is(use->value, "type", "volume")))
            value_set(a, to, m);
    }
}

static const struct value *printed_section(struct arena *a, const struct member *section,
                                           const struct value *services, bool all)
{
    struct value *used = value_open(a, NULL), *to = value_open(a, NULL);

    for (size_t i = 0; !all && i < services->count; i++) {
        const struct value *s = services->members[i].value;

        add_used(a, section->value, value_at(s, section->key), used);
        add_used(a, section->value, value_at(value_at(s, "build"), section->key), used);
    }
    for (size_t i = 0; i < section->value->count; i++) {
        struct member m = section->value->members[i];
        struct value *object = value_copy(a, m.value);

        value_remove(object, PROJECT_VALUE_KEY);
        m.value = object;
        if (all || value_find(used, m.key) != NULL)
            value_add(a, to, &m);
    }
    return to;
}

const struct value *project_printed(const struct project *p, bool all_resources)
{
    struct arena *a = &p->ctl->arena;
    const struct value *all = value_at(p->model, "services");
    struct value *services = value_open(a, NULL), *to = value_open(a, NULL);

    for (size_t i = 0; i < all->count; i++) {
        if (project_find(p, all->members[i].key)->selected)
            value_add(a, services, &all->members[i]);
    }
    for (size_t i = 0; i < p->model->count; i++) {
        struct member m = p->model->members[i];
        const struct key *key = schema_find(keys_of_project()->root, m.key);

        if (strcmp(m.key, "services") == 0) {
            m.value = services;
        } else if (key != NULL && key->shape == SHAPE_NAMED) {
            m.value = printed_section(a, &m, services, all_resources);
            if (m.value->count == 0)
                continue;
        }
        value_add(a, to, &m);
    }
    return to;
}

/* ---- JSON ---- */

static json_t *scalar_json(const struct value *v)
{
    int64_t number;

    if (v->kind == VALUE_NULL)
        return json_null();
    if (!v->plain)
        return json_string(v->text);
    if (strcmp(v->text, "true") == 0 || strcmp(v->text, "false") == 0)
        return json_boolean(v->text[0] == 't');
    if (text_parse_i64(v->text, &number, NULL) == 0)
        return json_integer(number);
    char *end = NULL;
    double real = strtod(v->text, &end);

    return *end == '\0' ? json_real(real) : json_string(v->text);
}

static json_t *record_json(const struct key *keys, const struct value *v);

/* Converts a value; keys describes the records in it, and is NULL if there are none. */
static json_t *value_json(const struct key *keys, const struct value *v)
{
    if (v->kind != VALUE_LIST && v->kind != VALUE_MAP)
        return scalar_json(v);
    json_t *to = v->kind == VALUE_MAP ? json_object() : json_array();

    for (size_t i = 0; i < v->count; i++) {
        const struct member *m = &v->members[i];
        json_t *item = keys != NULL && m->value->kind == VALUE_MAP ? record_json(keys, m->value)
                                                                   : value_json(NULL, m->value);

        (void)(m->key != NULL ? json_object_set_new(to, m->key, item)
                              : json_array_append_new(to, item));
    }
    return to;
}

/* Compose's JSON has some keys even when they are empty, and extensions only at the top level. */
static json_t *record_json(const struct key *keys, const struct value *v)
{
    json_t *to = json_object();

    for (const struct key *key = keys; key->name != NULL; key++) {
        const struct value *value = value_at(v, key->name);

        if (value->kind == VALUE_NULL && (key->flags & KEY_IN_JSON) == 0)
            continue;
        if ((key->flags & KEY_NO_ZERO_IN_JSON) != 0 && strcmp(value->text, "0") == 0)
            continue;
        (void)json_object_set_new(to, key->name,
                                  key->shape == SHAPE_RECORD && value->kind != VALUE_TEXT
                                      ? record_json(key->keys, value)
                                      : value_json(key->keys, value));
    }
    return to;
}

int project_print_json(const struct value *model, FILE *out, struct err *e)
{
    json_t *root = record_json(keys_of_project()->root, model);

    for (size_t i = 0; i < model->count; i++) {
        if (text_after(model->members[i].key, "x-") != NULL)
            (void)json_object_set_new(root, model->members[i].key,
                                      value_json(NULL, model->members[i].value));
    }
    int rc = json_dumpf(root, out, JSON_INDENT(2) | JSON_REAL_PRECISION(15));

    json_decref(root);
    return rc < 0 || fputc('\n', out) == EOF ? err_set(e, ERR_IO, "cannot write JSON") : 0;
}
