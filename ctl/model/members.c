#include "ctl/model/members.h"

#include <string.h>
#include <strings.h>

#include "common/text.h"

enum { KEY_BYTES_MAX = 64 };

json_t *json_member(const json_t *o, const char *key)
{
    json_t *value = json_object_get(o, key), *item;
    const char *name;

    if (value != NULL || !json_is_object(o))
        return value;
    json_object_foreach((json_t *)(uintptr_t)o, name, item)
    {
        if (strcasecmp(name, key) == 0)
            return item;
    }
    return NULL;
}

/* The recursion is bounded by the JSON parser's depth limit. */
bool json_is_set(const json_t *value)
{
    json_t *container = (json_t *)(uintptr_t)value;

    for (size_t i = 0; i < json_array_size(value); i++) {
        if (json_is_set(json_array_get(value, i)))
            return true;
    }
    for (void *at = json_object_iter(container); at != NULL;
         at = json_object_iter_next(container, at)) {
        if (json_is_set(json_object_iter_value(at)))
            return true;
    }
    return json_is_true(value) || json_string_length(value) > 0 || json_number_value(value) < 0 ||
           json_number_value(value) > 0;
}

int json_check_member(const json_t *o, const char *name, const char *key, struct err *e)
{
    const json_t *value = json_object_get(o, name);

    if (key != NULL && strcmp(key, name) == 0)
        return 0;
    if (!json_is_set(value))
        return 0;
    if (key == NULL)
        return err_set(e, ERR_INVALID, "%.64s is not supported; leave it out", name);
    if (!json_equal(json_member(o, key), value))
        return err_set(e, ERR_INVALID, "%s is given twice, also as %.64s", key, name);
    return 0;
}

/* Copies the word of keys that matches name into ret_key. Returns NULL when there is none. */
static const char *find_key(const char *keys, const char *name, char ret_key[KEY_BYTES_MAX])
{
    size_t wanted = strlen(name);

    for (size_t size; *keys != '\0'; keys += size + strspn(keys + size, " ")) {
        size = strcspn(keys, " ");
        if (size == wanted && size < KEY_BYTES_MAX && strncasecmp(keys, name, size) == 0) {
            memcpy(ret_key, keys, size);
            ret_key[size] = '\0';
            return ret_key;
        }
    }
    return NULL;
}

int json_check_listed(const json_t *o, const char *name, const char *keys, struct err *e)
{
    char key[KEY_BYTES_MAX];

    return json_check_member(o, name, find_key(keys, name, key), e);
}

int json_check_members(const json_t *o, const char *keys, struct err *e)
{
    const char *name;
    json_t *value;

    if (!json_is_object(o) && json_is_set(o))
        return err_set(e, ERR_INVALID, "is not an object");
    json_object_foreach((json_t *)(uintptr_t)o, name, value)
    {
        int rc = json_check_listed(o, name, keys, e);

        if (rc < 0)
            return rc;
    }
    return 0;
}

int json_check_part(const json_t *o, const char *part, const char *keys, struct err *e)
{
    int rc = json_check_members(json_member(o, part), keys, e);

    return rc < 0 ? err_wrap(e, rc, "%s", part) : 0;
}

/* ---- writing ---- */

void json_set_string(json_t *o, const char *key, const char *value)
{
    if (value[0] != '\0')
        (void)json_object_set_new(o, key, json_string(value));
}

void json_set_integer(json_t *o, const char *key, int64_t value)
{
    if (value != 0)
        (void)json_object_set_new(o, key, json_integer(value));
}

void json_set_time(json_t *o, const char *key, int64_t ns)
{
    char time[TEXT_TIME_MAX];

    if (ns != 0)
        json_set_string(o, key, text_format_time(time, ns));
}

void json_set_true(json_t *o, const char *key, bool value)
{
    if (value)
        (void)json_object_set_new(o, key, json_true());
}

void json_set_strings(json_t *o, const char *key, size_t count, char *const *items)
{
    json_t *list;

    if (count == 0)
        return;
    list = json_array();
    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, json_string(items[i]));
    (void)json_object_set_new(o, key, list);
}

json_t *json_map(size_t count, Skep__KeyValue *const *items)
{
    json_t *map = json_object();

    for (size_t i = 0; i < count; i++)
        (void)json_object_set_new(map, items[i]->key, json_string(items[i]->value));
    return map;
}

void json_set_map(json_t *o, const char *key, size_t count, Skep__KeyValue *const *items)
{
    if (count > 0)
        (void)json_object_set_new(o, key, json_map(count, items));
}

/* Takes list; leaves an empty one out. */
void json_set_list(json_t *o, const char *key, json_t *list)
{
    if (json_array_size(list) > 0)
        (void)json_object_set(o, key, list);
    json_decref(list);
}
