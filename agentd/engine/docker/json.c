#include "agentd/engine/docker/json.h"

#include <string.h>

#include "common/text.h"
#include "common/utf8.h"

/* Deepest nesting of arrays and objects outside of strings, or over the limit as soon as it is. */
static bool depth_allowed(const char *text, size_t size)
{
    unsigned depth = 0;
    bool quoted = false;

    for (size_t i = 0; i < size; i++) {
        char c = text[i];

        if (quoted) {
            if (c == '\\')
                i++;
            else if (c == '"')
                quoted = false;
            continue;
        }
        if (c == '"')
            quoted = true;
        else if (c == '{' || c == '[') {
            if (++depth > DOCKER_JSON_DEPTH_MAX)
                return false;
        } else if ((c == '}' || c == ']') && depth > 0) {
            depth--;
        }
    }
    return true;
}

json_t *docker_json_parse(const char *text, size_t size, struct err *e)
{
    json_error_t why;
    json_t *o;

    if (!depth_allowed(text, size)) {
        (void)err_set(e, ERR_PROTO, "JSON nested deeper than %d", DOCKER_JSON_DEPTH_MAX);
        return NULL;
    }
    o = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, &why);
    if (o == NULL)
        (void)err_set(e, ERR_PROTO, "bad JSON at byte %d: %s", why.position, why.text);
    return o;
}

const json_t *docker_json_get(const json_t *o, const char *key)
{
    return json_object_get(o, key);
}

const char *docker_json_str(const json_t *o, const char *key)
{
    const char *s = json_string_value(json_object_get(o, key));

    return s == NULL ? "" : s;
}

int64_t docker_json_int(const json_t *o, const char *key)
{
    return json_integer_value(json_object_get(o, key));
}

bool docker_json_bool(const json_t *o, const char *key)
{
    return json_is_true(json_object_get(o, key));
}

/* Skips the phrases in front that only repeat an image's name or URL, which the caller knows. With
 * a digest in them, they leave no room for the reason. */
static const char *without_reference(const char *text)
{
    static const char *const phrases[] = { "failed to resolve reference \"",
                                           "failed to do request: Head \"" };

    for (size_t i = 0; i < ARRAY_LEN(phrases); i++) {
        const char *end = strstr(text, "\": ");

        if (end != NULL && strncmp(text, phrases[i], strlen(phrases[i])) == 0)
            text = end + 3;
    }
    return text;
}

void docker_json_set_error(const char *message, enum err_code code, struct err *e)
{
    enum { BEGIN_MAX = 80, END_MAX = 120 };
    const char *text = without_reference(message);

    if (strlen(text) <= BEGIN_MAX + END_MAX)
        (void)err_set(e, code, "%s", text);
    else
        (void)err_set(e, code, "%.*s… %s", (int)text_prefix(text, BEGIN_MAX), text,
                      utf8_tail(text, END_MAX));
}

int docker_json_error(const char *body, size_t size, unsigned status, enum err_code code,
                      struct err *e)
{
    json_t *o = NULL;
    const char *text;

    if (size > 0 && body[0] == '{')
        o = docker_json_parse(body, size, NULL);
    text = docker_json_str(o, "message");
    if (text[0] != '\0')
        docker_json_set_error(text, code, e);
    else
        (void)err_set(e, code, "engine answered HTTP %u", status);
    json_decref(o);
    if (e != NULL)
        utf8_trim(e->message);
    return -(int)code;
}
