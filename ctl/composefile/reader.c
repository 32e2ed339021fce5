/* Converts a compose file to its normal form, along the table of keys.c. The depth of a file is
 * limited by value_parse(), so recursion is. */
#include "ctl/composefile/reader.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include <strings.h>

#include "common/saved_text.h"
#include "common/text.h"
#include "ctl/composefile/extension.h"
#include "ctl/composefile/schema.h"

int compose_refuse(const struct member *m, const char *where, struct err *e, const char *format,
                   ...)
{
    char why[ERR_MESSAGE_BYTES_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    return err_set(e, ERR_INVALID, "%s:%u: %s%s%s", m->at.file, m->at.line, where,
                   where[0] != '\0' ? ": " : "", why);
}

int compose_blame(const struct member *m, const char *where, int rc, struct err *e)
{
    return err_wrap(e, rc, "%s:%u%s%s", m->at.file, m->at.line, where[0] != '\0' ? ": " : "",
                    where);
}

const char *compose_path(const struct compose *c, const char *path)
{
    bool home = path[0] == '~' && (path[1] == '/' || path[1] == '\0') && c->home[0] != '\0';

    if (path[0] == '/')
        return path;
    return home ? parse_absolute_path(c->arena, c->home, path + 1)
                : parse_absolute_path(c->arena, c->dir, path);
}

void compose_note(struct compose *c, struct strings *list, const char *text)
{
    if (list->count < COMPOSE_NOTES_MAX && !strings_has(list, text))
        strings_add(c->arena, list, text);
}

void compose_warn(struct compose *c, const struct member *m, const char *format, ...)
{
    char why[COMPOSE_MESSAGE_BYTES_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    compose_note(c, &c->warnings, arena_printf(c->arena, "%s:%u: %s", m->at.file, m->at.line, why));
}

void compose_print_warnings(const struct compose *c, FILE *out)
{
    for (size_t i = 0; i < c->variables.unset.count; i++)
        (void)fprintf(out, "The \"%s\" variable is not set. Defaulting to a blank string.\n",
                      c->variables.unset.items[i]);
    for (size_t i = 0; i < c->warnings.count; i++)
        (void)fprintf(out, "%s\n", c->warnings.items[i]);
}

/* ---- single values ---- */

static const struct value *read_single(struct compose *c, const struct value *v, enum shape shape)
{
    int64_t bytes;

    if (v->kind == VALUE_NULL || (c->verbatim && strchr(v->text, '$') != NULL))
        return v;
    if (shape == SHAPE_BOOL)
        return value_plain(c->arena, compose_bool(v->text));
    if (shape == SHAPE_NUMBER || shape == SHAPE_MODE)
        return compose_number(c->arena, v, shape == SHAPE_MODE);
    if (shape == SHAPE_SIZE && text_parse_bytes(v->text, &bytes, NULL) == 0)
        return value_plain(c->arena, arena_printf(c->arena, "%" PRId64, bytes));
    if ((shape == SHAPE_PATH || shape == SHAPE_PATHS) && !c->verbatim)
        return value_text(c->arena, compose_path(c, v->text));
    return v->plain ? value_text(c->arena, v->text) : v;
}

/* ---- shapes ---- */

struct reading {
    const struct key *key;
    const struct member *from;
    const char *where; /* "services.web.ports" */
};

static int read_value(struct compose *c, const struct reading *r, const struct value **ret,
                      struct err *e);

static int expected(const struct reading *r, const char *what, struct err *e)
{
    const char *text = r->from->value->text;

    return compose_refuse(r->from, r->where, e, "must be %s%s", what,
                          saved_text_hint(text, strlen(text)));
}

/* Adds one text value, which is a list item or stands alone. */
static int add_text(struct compose *c, const struct reading *r, const struct member *m,
                    struct value *to, struct err *e)
{
    struct member text = { .at = m->at };

    if (m->value->kind != VALUE_TEXT)
        return compose_refuse(m, r->where, e, "must be a list of texts%s",
                              r->key->shape == SHAPE_PATHS && m->value->kind == VALUE_MAP
                                  ? "; `ctl compose up` takes the long form"
                                  : "");
    text.value = read_single(c, m->value, r->key->shape);
    value_add(c->arena, to, &text);
    return 0;
}

static int read_texts(struct compose *c, const struct reading *r, const struct value **ret,
                      struct err *e)
{
    const struct value *from = r->from->value;
    struct value *to = value_new(c->arena, VALUE_LIST);
    int rc = 0;

    if (from->kind == VALUE_MAP && r->key->shape != SHAPE_HOSTS && r->key->shape != SHAPE_NAMES)
        return expected(r, "a text or a list of texts", e);
    if (from->kind == VALUE_TEXT)
        rc = add_text(c, r, r->from, to, e);
    for (size_t i = 0; rc == 0 && i < from->count; i++) {
        struct member m = from->members[i];

        if (from->kind == VALUE_MAP)
            m.value =
                value_text(c->arena, r->key->shape == SHAPE_NAMES
                                         ? m.key
                                         : arena_printf(c->arena, "%s:%s", m.key, m.value->text));
        rc = add_text(c, r, &m, to, e);
    }
    *ret = to;
    return rc;
}

/* Reads a command. As in docker, a string is split into shell words or, for a health check, becomes
 * a shell command. */
static int read_words(struct compose *c, const struct reading *r, const struct value **ret,
                      struct err *e)
{
    struct value *to = value_new(c->arena, VALUE_LIST);
    struct strings words = { 0 };
    int rc = 0;

    if (r->from->value->kind != VALUE_TEXT)
        return read_texts(c, r, ret, e);
    if (r->key->shape == SHAPE_TEST) {
        strings_add(c->arena, &words, "CMD-SHELL");
        strings_add(c->arena, &words, r->from->value->text);
    } else {
        rc = parse_words(c->arena, r->from->value->text, &words, e);
    }
    if (rc < 0)
        return compose_blame(r->from, r->where, rc, e);
    if (words.count > PARSE_WORDS_MAX)
        return compose_refuse(r->from, r->where, e, "more than %d words", PARSE_WORDS_MAX);
    for (size_t i = 0; i < words.count; i++) {
        struct member m = { .value = value_text(c->arena, words.items[i]), .at = r->from->at };

        value_add(c->arena, to, &m);
    }
    *ret = to;
    return 0;
}

/* Reads a mapping or a list of NAME=VALUE. A missing value becomes null for a variable, and an
 * empty string otherwise. */
static int read_pairs(struct compose *c, const struct reading *r, const struct value **ret,
                      struct err *e)
{
    const struct value *from = r->from->value;
    struct value *to = value_new(c->arena, VALUE_MAP);

    if (from->kind == VALUE_TEXT)
        return expected(r, "a mapping or a list of NAME=VALUE", e);
    for (size_t i = 0; i < from->count; i++) {
        struct member m = from->members[i];

        if (m.value->kind == VALUE_LIST || m.value->kind == VALUE_MAP)
            return compose_refuse(&m, r->where, e, "%s%smust be a text", m.key != NULL ? m.key : "",
                                  m.key != NULL ? " " : "");
        if (from->kind == VALUE_LIST) {
            char *name = arena_strdup(c->arena, m.value->text);
            char *value = strchr(name, '=');

            m.key = name;
            m.value =
                value != NULL ? value_text(c->arena, value + 1) : value_new(c->arena, VALUE_NULL);
            if (value != NULL)
                *value = '\0';
        }
        if (m.value->kind == VALUE_NULL && r->key->shape != SHAPE_VARS)
            m.value = value_text(c->arena, "");
        m.value = read_single(c, m.value, r->key->shape);
        value_set(c->arena, to, &m);
    }
    *ret = to;
    return 0;
}

/* ---- records ---- */

static int unknown_key(const struct compose *c, const struct reading *r, const struct member *m,
                       struct err *e)
{
    const char *nearest = schema_nearest(r->key->keys, m->key);
    const char *hint = saved_text_hint(m->key, strlen(m->key));

    if (strings_has(&c->dialect->project_only, m->key))
        hint = "; it is for Compose projects, which `ctl compose up` deploys";
    if (strcasecmp(m->key, "x_skep") == 0 || strcasecmp(m->key, "x-skep") == 0)
        hint = "; write x-skep";
    if (hint[0] != '\0')
        return compose_refuse(m, r->where, e, "unknown key \"%.60s\"%s", m->key, hint);
    if (nearest != NULL)
        return compose_refuse(m, r->where, e, "unknown key \"%.60s\"; did you mean \"%s\"?", m->key,
                              nearest);
    return compose_refuse(m, r->where, e, "unknown key \"%.60s\"", m->key);
}

int compose_go_on(struct compose *c, int rc, const struct err *e)
{
    if (rc != -ERR_INVALID || c->errors.count == COMPOSE_NOTES_MAX)
        return rc;
    compose_note(c, &c->errors, err_message(e, rc));
    return 0;
}

/* Adds the normal form of a record's member to `to`. */
static int read_member(struct compose *c, const struct reading *r, const struct member *from,
                       struct value *to, struct err *e)
{
    const struct key *key = schema_find(r->key->keys, from->key);
    struct reading below = { .key = key, .from = from };
    struct member m = *from;

    if (strncmp(m.key, "x-", 2) == 0) {
        extension_warn(c, r->key, &m, r->where);
        value_add(c->arena, to, &m);
        return 0;
    }
    if (key == NULL)
        return unknown_key(c, r, &m, e);
    below.where = arena_printf(c->arena, "%s%s%s", r->where, r->where[0] != '\0' ? "." : "", m.key);
    if (key->fate == FATE_REFUSED)
        return compose_refuse(&m, below.where, e, "%s", key->why);
    if (key->fate == FATE_UNUSED || key->fate == FATE_UNSUPPORTED || key->fate == FATE_UNKNOWN)
        compose_note(c, &c->unsupported, key->name);
    if (key->fate == FATE_DEPRECATED)
        compose_note(c, &c->deprecated, arena_printf(c->arena, "%s: %s", key->name, key->why));
    if (key->fate == FATE_UNKNOWN)
        return 0;
    if (key->expand != NULL && m.value->kind != VALUE_NULL) {
        if (c->verbatim && strchr(m.value->text, '$') != NULL) {
            value_add(c->arena, to, &m);
            return 0;
        }
        int rc = key->expand(c, from, &m.value, e);
        if (rc < 0)
            return compose_blame(from, below.where, rc, e);
        below.from = &m;
    }
    const struct value *value = NULL;
    int rc = read_value(c, &below, &value, e);

    m.value = value;
    if (rc == 0)
        value_add(c->arena, to, &m);
    return rc;
}

static int read_record(struct compose *c, const struct reading *r, const struct value **ret,
                       struct err *e)
{
    const struct value *from = r->from->value;
    struct value *to = value_new(c->arena, VALUE_MAP);
    int rc = 0;

    if (from->kind != VALUE_MAP)
        return expected(r, "a mapping", e);
    for (size_t i = 0; rc == 0 && i < from->count; i++)
        rc = compose_go_on(c, read_member(c, r, &from->members[i], to, e), e);
    *ret = to;
    return rc;
}

/* A record of a list, or one that has a name. Texts and nulls are for `complete` to understand. */
static int add_record(struct compose *c, const struct reading *r, const struct member *from,
                      struct value *to, struct err *e)
{
    struct reading record = { .key = r->key, .from = from, .where = r->where };
    struct member m = *from;
    int rc = 0;

    if (m.key != NULL)
        record.where = arena_printf(c->arena, "%s.%s", r->where, m.key);
    if (parse_check_memory(c->arena, e) < 0)
        return compose_blame(&m, record.where, -ERR_TOO_BIG, e);
    if (m.key != NULL && saved_text_hint(m.key, strlen(m.key))[0] != '\0')
        return compose_refuse(&m, record.where, e, "invalid name%s",
                              saved_text_hint(m.key, strlen(m.key)));
    if (m.value->kind == VALUE_MAP || m.value->kind == VALUE_LIST || r->key->complete == NULL)
        rc = read_record(c, &record, &m.value, e);
    if (rc < 0)
        return rc;
    if (r->key->complete == NULL || (c->verbatim && strchr(m.value->text, '$') != NULL)) {
        value_add(c->arena, to, &m);
        return 0;
    }
    rc = r->key->complete(c, &m, to, e);
    return rc < 0 ? compose_blame(&m, record.where, rc, e) : 0;
}

static int read_records(struct compose *c, const struct reading *r, const struct value **ret,
                        struct err *e)
{
    const struct value *from = r->from->value;
    bool named = r->key->shape == SHAPE_NAMED;
    struct value *to = value_new(c->arena, named ? VALUE_MAP : VALUE_LIST);
    int rc = 0;

    if (from->kind != VALUE_LIST && (!named || from->kind != VALUE_MAP))
        return expected(r, named ? "a mapping" : "a list", e);
    for (size_t i = 0; rc == 0 && i < from->count; i++) {
        struct member m = from->members[i];

        if (named && from->kind == VALUE_LIST) {
            if (m.value->kind != VALUE_TEXT)
                return compose_refuse(&m, r->where, e, "must be a list of names or a mapping");
            if (value_find(to, m.value->text) != NULL)
                continue; /* a name that is repeated counts once */
            m.key = m.value->text;
            m.value = value_new(c->arena, VALUE_NULL);
        }
        rc = compose_go_on(c, add_record(c, r, &m, to, e), e);
    }
    *ret = to;
    return rc;
}

static void warn_of_mode(struct compose *c, const struct reading *r)
{
    const char *warning = parse_mode_warning(c->arena, r->from->value->text);

    if (warning != NULL)
        compose_warn(c, r->from, "%s: %s", r->where, warning);
}

static int read_value(struct compose *c, const struct reading *r, const struct value **ret,
                      struct err *e)
{
    const struct value *from = r->from->value;

    *ret = from;
    if (from->kind == VALUE_NULL)
        return 0;
    if (parse_check_memory(c->arena, e) < 0)
        return compose_blame(r->from, r->where, -ERR_TOO_BIG, e);
    if (r->key->shape == SHAPE_MODE)
        warn_of_mode(c, r);
    switch (r->key->shape) {
    case SHAPE_TEXT:
    case SHAPE_BOOL:
    case SHAPE_NUMBER:
    case SHAPE_MODE:
    case SHAPE_SIZE:
    case SHAPE_PATH:
        if (from->kind != VALUE_TEXT)
            return expected(r, "a single value", e);
        *ret = read_single(c, from, r->key->shape);
        return 0;
    case SHAPE_TEXTS:
    case SHAPE_PATHS:
    case SHAPE_HOSTS:
    case SHAPE_NAMES:
        return read_texts(c, r, ret, e);
    case SHAPE_WORDS:
    case SHAPE_TEST:
        return read_words(c, r, ret, e);
    case SHAPE_VARS:
    case SHAPE_PAIRS:
        return read_pairs(c, r, ret, e);
    case SHAPE_RECORD:
        return read_record(c, r, ret, e);
    case SHAPE_RECORDS:
    case SHAPE_NAMED:
        return read_records(c, r, ret, e);
    case SHAPE_ANY:
        break;
    }
    return 0;
}

int compose_read(struct compose *c, const struct member *m, const struct value **ret, struct err *e)
{
    const struct key top = { .name = "", .shape = SHAPE_RECORD, .keys = c->dialect->root };

    return read_record(c, &(struct reading){ .key = &top, .from = m, .where = "" }, ret, e);
}
