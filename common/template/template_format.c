/* Formats JSON values as Go's fmt does, for printf and for a template's own output (%v). A verb
 * that does not fit its value is an error here, where Go prints %!…). */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/template/template_tree.h"
#include "common/text.h"

enum { FIELD_MAX = 999, REAL_BYTES = 1500 /* 1e308 with FIELD_MAX digits behind the point */ };

struct directive {
    bool plus, minus, sharp, space, zero;
    int width, precision; /* -1: none */
    char verb;
};

static bool verb_is_one_of(const struct directive *d, const char *verbs)
{
    return d->verb != '\0' && strchr(verbs, d->verb) != NULL;
}

/* ---- single values ---- */

static int put_padded(struct buf *out, const struct directive *d, const char *text, size_t size)
{
    size_t width = text_width(text);
    size_t blanks = d->width > (int)width ? (size_t)d->width - width : 0;
    int rc = 0;

    for (size_t i = 0; i < blanks && !d->minus && rc == 0; i++)
        rc = buf_append(out, d->zero ? "0" : " ", 1);
    if (rc == 0)
        rc = buf_append(out, text, size);
    for (size_t i = 0; i < blanks && d->minus && rc == 0; i++)
        rc = buf_append(out, " ", 1);
    return rc;
}

/* Appends a signed, padded number; zero padding goes between the sign and the digits. */
static int put_number(struct buf *out, const struct directive *d, bool negative, const char *digits)
{
    const char *sign = negative ? "-" : d->plus && d->verb != 'v' ? "+" : d->space ? " " : "";
    struct directive rest = *d;
    char text[REAL_BYTES];

    if (d->zero && sign[0] != '\0') {
        rest.width--;
        return buf_append_str(out, sign) < 0 ? -ERR_TOO_BIG
                                             : put_padded(out, &rest, digits, strlen(digits));
    }
    (void)snprintf(text, sizeof(text), "%s%s", sign, digits);
    return put_padded(out, d, text, strlen(text));
}

static int put_integer(struct buf *out, const struct directive *d, json_int_t n)
{
    static const char verbs[] = "vdboxX";
    static const unsigned bases[] = { 10, 10, 2, 8, 16, 16 };
    static const char *const prefixes[] = { "", "", "0b", "0", "0x", "0X" };
    size_t which = verb_is_one_of(d, verbs) ? (size_t)(strchr(verbs, d->verb) - verbs) : 0;
    uint64_t rest = n < 0 ? 0 - (uint64_t)n : (uint64_t)n;
    struct directive pad = *d;
    char text[FIELD_MAX + 80], *p = text + sizeof(text) - 1;

    if (!verb_is_one_of(d, verbs))
        return -ERR_INVALID;
    *p = '\0';
    for (int count = 0; rest != 0 || count < (d->precision < 0 ? 1 : d->precision); count++) {
        *--p = (d->verb == 'X' ? "0123456789ABCDEF" : "0123456789abcdef")[rest % bases[which]];
        rest /= bases[which];
    }
    if (d->sharp) {
        p -= strlen(prefixes[which]);
        memcpy(p, prefixes[which], strlen(prefixes[which]));
    }
    pad.zero = d->zero && d->precision < 0;
    return put_number(out, &pad, n < 0, p);
}

/* Formats n with the fewest digits that parse back to it; with an exponent (1e+06) from a million
 * on. */
static void shortest(char text[REAL_BYTES], double n)
{
    int digits = 0, exponent;

    do
        (void)snprintf(text, REAL_BYTES, "%.*e", digits, n);
    while (strtod(text, NULL) != n && ++digits < 17);
    exponent = (int)strtol(strchr(text, 'e') + 1, NULL, 10);
    if (exponent >= -4 && exponent < 6)
        (void)snprintf(text, REAL_BYTES, "%.*f", MAX(digits - exponent, 0), n);
}

static int put_real(struct buf *out, const struct directive *d, double n)
{
    char text[REAL_BYTES];

    if (!verb_is_one_of(d, "veEfFgG"))
        return -ERR_INVALID;
    if (d->precision < 0 && verb_is_one_of(d, "vgG"))
        shortest(text, n < 0 ? -n : n);
    else
        (void)snprintf(text, sizeof(text),
                       d->verb == 'e'            ? "%.*e"
                       : d->verb == 'E'          ? "%.*E"
                       : d->verb == 'G'          ? "%.*G"
                       : verb_is_one_of(d, "vg") ? "%.*g"
                                                 : "%.*f",
                       d->precision < 0 ? 6 : d->precision, n < 0 ? -n : n);
    return put_number(out, d, n < 0, text);
}

/* Appends text in double quotes with Go's escapes: "a\"b\n". */
static int quote(struct buf *b, const char *text, size_t size)
{
    static const char from[] = "\a\b\f\n\r\t\v\\\"", to[] = "abfnrtv\\\"";
    int rc = buf_append(b, "\"", 1);

    for (size_t i = 0, step; i < size && rc == 0; i += step) {
        const char *found = memchr(from, text[i], sizeof(from) - 1);
        char one[5] = "";

        step = MIN(MAX(text_prefix(text + i, 1), (size_t)1), size - i);
        memcpy(one, text + i, step);
        if (found != NULL)
            rc = buf_printf(b, "\\%c", to[found - from]);
        else if (one[0] != '\0' && text_printable(one))
            rc = buf_append(b, one, step);
        else
            rc = buf_printf(b, "\\x%02x", (unsigned char)one[0]);
    }
    return rc < 0 ? rc : buf_append(b, "\"", 1);
}

static int hexadecimal(struct buf *b, const struct directive *d, const char *text, size_t size)
{
    int rc = buf_append_str(b, !d->sharp ? "" : d->verb == 'x' ? "0x" : "0X");

    for (size_t i = 0; i < size && rc == 0; i++)
        rc = buf_printf(b, d->verb == 'x' ? "%02x" : "%02X", (unsigned char)text[i]);
    return rc;
}

static int put_text(struct buf *out, const struct directive *d, const char *text, size_t size)
{
    struct buf b = BUF_INIT(out->size_max);
    bool hex = verb_is_one_of(d, "xX");
    int rc = -ERR_INVALID;

    if (d->precision >= 0)
        size = MIN(size, hex ? (size_t)d->precision : text_prefix(text, (size_t)d->precision));
    if (verb_is_one_of(d, "vs"))
        rc = buf_append(&b, text, size);
    else if (d->verb == 'q')
        rc = quote(&b, text, size);
    else if (hex)
        rc = hexadecimal(&b, d, text, size);
    if (rc == 0)
        rc = put_padded(out, d, buf_str(&b), b.size);
    xfree_secret(b.data, b.size);
    return rc;
}

/* ---- lists, maps and structures ---- */

static int put_value(struct buf *out, const struct directive *d, json_t *v);

static int put_list(struct buf *out, const struct directive *d, const json_t *v)
{
    int rc = buf_append_str(out, "[");

    for (size_t i = 0; i < json_array_size(v) && rc == 0; i++) {
        rc = buf_append_str(out, i > 0 ? " " : "");
        if (rc == 0)
            rc = put_value(out, d, json_array_get(v, i));
    }
    return rc < 0 ? rc : buf_append_str(out, "]");
}

/* Appends a map as map[a:1 b:2], and a structure as {1 2} or, with %+v, {A:1 B:2}. */
static int put_object(struct buf *out, const struct directive *d, json_t *v)
{
    bool is_struct = template_is_struct(v), named = !is_struct || (d->plus && d->verb == 'v');
    size_t count;
    const char **keys = template_keys(v, &count);
    int rc = buf_append_str(out, is_struct ? "{" : "map[");

    for (size_t i = 0; i < count && rc == 0; i++) {
        rc = buf_append_str(out, i > 0 ? " " : "");
        if (rc == 0 && named)
            rc = is_struct ? buf_append_str(out, keys[i])
                           : put_text(out, d, keys[i], strlen(keys[i]));
        if (rc == 0 && named)
            rc = buf_append_str(out, ":");
        if (rc == 0)
            rc = put_value(out, d, json_object_get(v, keys[i]));
    }
    free(keys);
    return rc < 0 ? rc : buf_append_str(out, is_struct ? "}" : "]");
}

/* Appends v as the directive says; -ERR_INVALID when the verb does not fit. */
static int put_value(struct buf *out, const struct directive *d, json_t *v)
{
    json_t *text = verb_is_one_of(d, "vsqxX") ? template_text_of(v, d->verb == 'v') : NULL;

    if (text != NULL || !template_is_struct(v))
        v = text != NULL ? text : template_json_of(v);
    switch (v != NULL ? json_typeof(v) : JSON_NULL) {
    case JSON_STRING:
        return put_text(out, d, json_string_value(v), json_string_length(v));
    case JSON_INTEGER:
        return put_integer(out, d, json_integer_value(v));
    case JSON_REAL:
        return put_real(out, d, json_real_value(v));
    case JSON_TRUE:
        return verb_is_one_of(d, "vt") ? put_padded(out, d, "true", 4) : -ERR_INVALID;
    case JSON_FALSE:
        return verb_is_one_of(d, "vt") ? put_padded(out, d, "false", 5) : -ERR_INVALID;
    case JSON_ARRAY:
        return put_list(out, d, v);
    case JSON_OBJECT:
        return put_object(out, d, v);
    case JSON_NULL:
    default:
        return d->verb == 'v' ? put_padded(out, d, "<nil>", 5) : -ERR_INVALID;
    }
}

int template_print(struct buf *b, const json_t *v)
{
    static const struct directive plain = { .width = -1, .precision = -1, .verb = 'v' };

    return v == NULL ? buf_append_str(b, "<no value>")
                     : put_value(b, &plain, (json_t *)(uintptr_t)v);
}

/* ---- printf ---- */

/* Reads a width or precision, capped at FIELD_MAX; -1 if there are no digits. */
static int read_number(const char **p)
{
    int number = isdigit((unsigned char)**p) ? 0 : -1;

    for (; isdigit((unsigned char)**p); (*p)++)
        number = MIN(number * 10 + (**p - '0'), FIELD_MAX);
    return number;
}

static struct directive read_directive(const char **format)
{
    struct directive d = { .precision = -1 };
    const char *p = *format;

    for (; *p != '\0' && strchr("+-# 0", *p) != NULL; p++) {
        d.plus |= *p == '+';
        d.minus |= *p == '-';
        d.sharp |= *p == '#';
        d.space |= *p == ' ';
        d.zero |= *p == '0';
    }
    d.zero &= !d.minus;
    d.width = read_number(&p);
    if (*p == '.') {
        p++;
        d.precision = read_number(&p);
        d.precision = MAX(d.precision, 0);
    }
    d.verb = *p;
    *format = *p != '\0' ? p + 1 : p;
    return d;
}

int template_format(struct template_run *r, struct buf *out, json_t *const *args, size_t count)
{
    const char *f = template_arg_text(args, count, 0), *start;
    size_t next = 1;
    int rc = 0;

    while (rc == 0 && *(start = f + strcspn(f, "%")) != '\0') {
        rc = buf_append(out, f, (size_t)(start - f));
        f = start + 1;
        struct directive d = read_directive(&f);
        int size = (int)MIN(f - start, 20);

        if (rc == 0 && d.verb == '%')
            rc = buf_append(out, "%", 1);
        else if (rc == 0 && next == count)
            return template_fail(r, "printf: a value is missing for %.*s", size, start);
        else if (rc == 0)
            rc = put_value(out, &d, args[next++]);
        if (rc == -ERR_INVALID)
            return template_fail(r, "printf: %.*s does not fit its value", size, start);
    }
    if (rc == 0 && next < count)
        return template_fail(r, "printf: more values than the format has places");
    return rc < 0 ? rc : buf_append_str(out, f);
}
