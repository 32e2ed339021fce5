/* Reads a member of a JSON object that came from outside. Pure. */
#ifndef SKEP_COMMON_JSON_MEMBER_H
#define SKEP_COMMON_JSON_MEMBER_H

#include <jansson.h>

/* Returns "" if the object or the member is missing or of another type. Borrows from the object. */
static inline const char *json_member_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text != NULL ? text : "";
}

#endif
