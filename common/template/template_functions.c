/* Implements the built-in functions of Go's templates. */
#include <ctype.h>
#include <string.h>

#include "common/template/template_tree.h"

/* and, or: the value that decided. */
static int call_last(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    (void)r; /* the arguments say it all */
    *ret = json_incref(args[count - 1]);
    return 0;
}

static int call_not(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    (void)r;     /* the arguments say it all */
    (void)count; /* is 1 */
    *ret = json_boolean(!template_truth(args[0]));
    return 0;
}

/* ---- comparisons ---- */

static int call_eq(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    json_t *first = template_json_of(args[0]);
    bool equal = false;

    (void)r; /* the arguments say it all */
    for (size_t i = 1; i < count; i++)
        equal |=
            first == template_json_of(args[i]) || json_equal(first, template_json_of(args[i])) == 1;
    *ret = json_boolean(equal);
    return 0;
}

static int call_ne(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    int rc = call_eq(r, args, count, ret);

    *ret = json_boolean(!json_is_true(*ret));
    return rc;
}

static int compare(struct template_run *r, json_t *const *typed, int *ret_order)
{
    json_t *const args[] = { template_json_of(typed[0]), template_json_of(typed[1]) };

    if (json_is_string(args[0]) && json_is_string(args[1])) {
        *ret_order = strcmp(json_string_value(args[0]), json_string_value(args[1]));
        return 0;
    }
    if (json_is_number(args[0]) && json_is_number(args[1])) {
        double a = json_number_value(args[0]), b = json_number_value(args[1]);

        *ret_order = a < b ? -1 : a > b;
        return 0;
    }
    return template_fail(r, "incompatible types for comparison");
}

#define COMPARISON(name, op)                                                                       \
    static int name(struct template_run *r, json_t *const *args, size_t count, json_t **ret)       \
    {                                                                                              \
        int order = 0, rc = compare(r, args, &order);                                              \
                                                                                                   \
        (void)count; /* is 2 */                                                                    \
        if (rc == 0)                                                                               \
            *ret = json_boolean(order op 0);                                                       \
        return rc;                                                                                 \
    }
COMPARISON(call_lt, <)
COMPARISON(call_le, <=)
COMPARISON(call_gt, >)
COMPARISON(call_ge, >=)

/* ---- lists and maps ---- */

static int call_len(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    const json_t *v = args[0];

    (void)count; /* is 1 */
    /* A list that is not there has no members: Go's JSON leaves those out. */
    if (v != NULL && !json_is_string(v) && !json_is_array(v) && !json_is_object(v))
        return template_fail(r, "len of a value that is no string, list or map");
    *ret = json_integer((json_int_t)(json_is_string(v)  ? json_string_length(v)
                                     : json_is_array(v) ? json_array_size(v)
                                                        : json_object_size(v)));
    return 0;
}

/* A key that a map does not have gives "", as in a map of texts. */
static int call_index(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    json_t *v = args[0];

    for (size_t i = 1; i < count; i++) {
        if (v == NULL && json_is_string(args[i]))
            continue; /* a map without members is left out of the JSON */
        if (json_is_object(v) && json_is_string(args[i])) {
            v = json_object_get(v, json_string_value(args[i]));
        } else if (json_is_array(v) && json_is_integer(args[i])) {
            json_int_t at = json_integer_value(args[i]);

            if (at < 0 || (size_t)at >= json_array_size(v))
                return template_fail(r, "index out of range: %" JSON_INTEGER_FORMAT, at);
            v = json_array_get(v, (size_t)at);
        } else {
            return template_fail(r, "index of a value that is no list or map");
        }
    }
    *ret = v == NULL ? json_string("") : json_incref(v);
    return 0;
}

/* ---- texts ---- */

/* slice TEXT FROM [TO], in bytes. */
static int call_slice(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    const char *text = template_arg_text(args, count, 0);
    json_int_t size = (json_int_t)json_string_length(args[0]);
    json_int_t from = json_integer_value(args[1]);
    json_int_t to = count > 2 ? json_integer_value(args[2]) : size;

    if (from < 0 || from > to || to > size)
        return template_fail(r, "slice: index out of range");
    *ret = json_stringn_nocheck(text + from, (size_t)(to - from));
    return 0;
}

/* Implements print, which puts a blank between two values if neither is a string. */
static int call_print(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    struct buf b = template_text_begin(r);
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++) {
        if (i > 0 && !json_is_string(args[i - 1]) && !json_is_string(args[i]))
            rc = buf_append_str(&b, " ");
        if (rc == 0)
            rc = template_print(&b, args[i]);
    }
    return template_text_end(r, &b, rc, ret);
}

static int call_println(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    struct buf b = template_text_begin(r);
    int rc = 0;

    for (size_t i = 0; i < count && rc == 0; i++) {
        rc = buf_append_str(&b, i > 0 ? " " : "");
        if (rc == 0)
            rc = template_print(&b, args[i]);
    }
    return template_text_end(r, &b, rc < 0 ? rc : buf_append_str(&b, "\n"), ret);
}

static int call_printf(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    struct buf b = template_text_begin(r);

    return template_text_end(r, &b, template_format(r, &b, args, count), ret);
}

/* ---- escaping ---- */

/* Appends c, escaped if necessary. */
typedef int escape_fn(struct buf *b, unsigned char c);

static int escape_html(struct buf *b, unsigned char c)
{
    static const char from[] = "\"'&<>";
    static const char *const to[] = { "&#34;", "&#39;", "&amp;", "&lt;", "&gt;" };
    const char *found = c != '\0' ? strchr(from, c) : NULL;

    return found != NULL ? buf_append_str(b, to[found - from]) : buf_append(b, &c, 1);
}

static int escape_js(struct buf *b, unsigned char c)
{
    if (c == '\\' || c == '\'' || c == '"')
        return buf_printf(b, "\\%c", c);
    return c < ' ' || strchr("<>&=", c) != NULL ? buf_printf(b, "\\u%04X", c)
                                                : buf_append(b, &c, 1);
}

static int escape_url(struct buf *b, unsigned char c)
{
    if (c == ' ')
        return buf_append(b, "+", 1);
    return c < 0x80 && (isalnum(c) || strchr("-_.~", c) != NULL) ? buf_append(b, &c, 1)
                                                                 : buf_printf(b, "%%%02X", c);
}

/* Formats the arguments as print does and escapes the result. */
static int escape(struct template_run *r, json_t *const *args, size_t count, escape_fn *one,
                  json_t **ret)
{
    struct buf b = template_text_begin(r);
    json_t *text = NULL;
    int rc = call_print(r, args, count, &text);

    for (size_t i = 0; rc == 0 && i < json_string_length(text); i++)
        rc = one(&b, (unsigned char)json_string_value(text)[i]);
    json_decref(text);
    return template_text_end(r, &b, rc, ret);
}

static int call_html(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    return escape(r, args, count, escape_html, ret);
}

static int call_js(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    return escape(r, args, count, escape_js, ret);
}

static int call_urlquery(struct template_run *r, json_t *const *args, size_t count, json_t **ret)
{
    return escape(r, args, count, escape_url, ret);
}

#define ANY TEMPLATE_ARGS_MAX
const struct template_function template_functions[] = {
    { "and", 1, ANY, call_last, TEMPLATE_ARGS_WHILE_TRUE },
    { "or", 1, ANY, call_last, TEMPLATE_ARGS_WHILE_FALSE },
    { "not", 1, 1, call_not, 0 },
    { "eq", 2, ANY, call_eq, 0 },
    { "ne", 2, 2, call_ne, 0 },
    { "lt", 2, 2, call_lt, 0 },
    { "le", 2, 2, call_le, 0 },
    { "gt", 2, 2, call_gt, 0 },
    { "ge", 2, 2, call_ge, 0 },
    { "index", 1, ANY, call_index, 0 },
    { "len", 1, 1, call_len, 0 },
    { "slice", 2, 3, call_slice, 0 },
    { "print", 0, ANY, call_print, 0 },
    { "println", 0, ANY, call_println, 0 },
    { "printf", 1, ANY, call_printf, 0 },
    { "html", 1, ANY, call_html, 0 },
    { "js", 1, ANY, call_js, 0 },
    { "urlquery", 1, ANY, call_urlquery, 0 },
    { NULL, 0, 0, NULL, 0 },
};
