/* Translates the query parameter `filters` into a list of "key=value". */
#include "ctl/api/http/api.h"

#include <string.h>

static bool is_own(const char *const own[], const char *key)
{
    for (size_t i = 0; own != NULL && own[i] != NULL; i++) {
        if (strcmp(own[i], key) == 0)
            return true;
    }
    return false;
}

/* Adds the values of one filter key, given as an object's keys or as an array. */
static int add_values(const struct api_request *r, const char *key, json_t *values,
                      struct strings *to)
{
    struct arena *a = r->c->arena;
    const char *value;
    json_t *item;
    size_t i;

    if (json_is_object(values)) {
        json_object_foreach(values, value, item)
            strings_add(a, to, arena_printf(a, "%s=%s", key, value));
        return 0;
    }
    if (!json_is_array(values))
        return -ERR_INVALID;
    json_array_foreach(values, i, item)
    {
        if (!json_is_string(item))
            return -ERR_INVALID;
        strings_add(a, to, arena_printf(a, "%s=%s", key, json_string_value(item)));
    }
    return 0;
}

int api_filters(const struct api_request *r, const char *const own[], struct strings *ret,
                struct strings *ret_own, struct err *e)
{
    const char *text = api_param(r, "filters"), *key;
    json_t *filters, *values;
    int rc = 0;

    if (text[0] == '\0')
        return 0;
    filters = json_loads(text, 0, NULL);
    if (!json_is_object(filters))
        rc = -ERR_INVALID;
    json_object_foreach(filters, key, values)
    {
        if (rc == 0)
            rc = add_values(r, key, values, is_own(own, key) ? ret_own : ret);
    }
    json_decref(filters);
    return rc < 0 ? err_set(e, ERR_INVALID, "invalid filter") : 0;
}
