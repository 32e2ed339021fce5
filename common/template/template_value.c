/* Interprets and prints JSON values as Go's templates do. */
#include <stdlib.h>

#include "common/template/template_tree.h"
#include "common/text_list.h"

bool template_truth(const json_t *v)
{
    if (v == NULL || template_is_struct(v))
        return v != NULL;
    v = template_json_of((json_t *)(uintptr_t)v);
    switch (json_typeof(v)) {
    case JSON_OBJECT:
        return json_object_size(v) > 0;
    case JSON_ARRAY:
        return json_array_size(v) > 0;
    case JSON_STRING:
        return json_string_length(v) > 0;
    case JSON_INTEGER:
        return json_integer_value(v) != 0;
    case JSON_REAL:
        return json_real_value(v) != 0.0;
    case JSON_TRUE:
        return true;
    case JSON_FALSE:
    case JSON_NULL:
    default:
        return false;
    }
}

/* ---- values that are more than their JSON, see template.h ---- */

json_t *template_json_of(json_t *v)
{
    json_t *plain = json_object_get(v, "_json");

    return plain != NULL ? plain : v;
}

json_t *template_text_of(json_t *v, bool printed)
{
    json_t *text = printed ? json_object_get(v, "_printed") : NULL;

    return text != NULL ? text : json_object_get(v, "_text");
}

bool template_is_struct(const json_t *v)
{
    return json_object_get(v, "_fields") != NULL;
}

const char **template_keys(json_t *object, size_t *ret_count)
{
    const char **keys = xmalloc((json_object_size(object) + 1) * sizeof(*keys));
    const json_t *fields = json_object_get(object, "_fields");
    size_t count = 0;
    const char *key;
    json_t *item;

    json_object_foreach(object, key, item)
    {
        if (key[0] != '_')
            keys[count++] = key;
    }
    if (fields == NULL)
        qsort(keys, count, sizeof(*keys), text_list_compare);
    else
        count = MIN(count, (size_t)json_integer_value(fields));
    *ret_count = count;
    return keys;
}

int template_no_field(json_t *value, const char *name, struct err *e)
{
    CLEANUP_BUF struct buf have = BUF_INIT(160);
    size_t count = 0;

    if (value == NULL || json_is_null(value))
        return err_set(
            e, ERR_INVALID,
            "can't evaluate field %.60s: what should have it is not there; ask with {{if}} or "
            "{{with}}",
            name);
    const char **keys = template_keys(value, &count);
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++)
        rc = buf_printf(&have, "%s%s", i == 0 ? "; fields are: " : ", ", keys[i]);
    free(keys);
    return err_set(e, ERR_INVALID, "can't evaluate field %.60s%s%s", name, buf_str(&have),
                   rc < 0 ? ", …" : "");
}

const char *template_arg_text(json_t *const *args, size_t count, size_t i)
{
    return i < count && json_is_string(args[i]) ? json_string_value(args[i]) : "";
}
