#include "ctl/composefile/interpolate.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"

static int malformed(struct variables *v, const char *text, struct err *e)
{
    v->malformed = true;
    return err_set(e, ERR_INVALID,
                   "invalid interpolation format \"%.60s\"; a dollar sign itself is written $$",
                   text);
}

static int compare_name(const void *name, const void *item)
{
    return strcmp(name, (*(Skep__KeyValue *const *)item)->key);
}

const char *scope_get(const struct scope *s, const char *name)
{
    const char *value = s->first != NULL ? scope_get(s->first, name) : NULL;

    if (value != NULL || s->count == 0)
        return value;
    Skep__KeyValue **found = bsearch(name, s->items, s->count, sizeof(*s->items), compare_name);

    return found != NULL ? (*found)->value : NULL;
}

static const char *lookup(struct variables *v, const char *name)
{
    const char *value = v->scope != NULL ? scope_get(v->scope, name) : v->get(name);

    v->missed |= value == NULL;
    return value;
}

static size_t name_size(const char *p)
{
    size_t size = 0;

    while (p[size] == '_' || isalpha((unsigned char)p[size]) ||
           (size > 0 && isdigit((unsigned char)p[size])))
        size++;
    return size;
}

/* The '}' that ends what begins at p; NULL when it is missing. */
static const char *closing(const char *p)
{
    for (int open = 0; *p != '\0'; p++) {
        if (p[0] == '$' && p[1] == '{')
            open++;
        else if (*p == '}' && open-- == 0)
            return p;
    }
    return NULL;
}

/* Works like closing(), but as Compose does: all braces nest, and if they are unbalanced, the last
 * one ends the expression. */
static const char *closing_nested(const char *p)
{
    const char *last = NULL;

    for (int open = 0; *p != '\0'; p++) {
        open += *p == '{';
        if (*p == '}' && open-- == 0)
            return p;
        if (*p == '}')
            last = p;
    }
    return last;
}

static int substitute(struct arena *a, const char *text, struct variables *v, int depth,
                      struct buf *to, struct err *e);

static int too_long(struct err *e)
{
    return err_set(e, ERR_TOO_BIG, "longer than %d bytes with its variables",
                   INTERPOLATE_BYTES_MAX);
}

static int put(struct buf *to, const char *text, size_t size, struct err *e)
{
    return buf_append(to, text, size) < 0 ? too_long(e) : 0;
}

static int put_variable(struct variables *v, struct arena *a, const char *name, struct buf *to,
                        struct err *e)
{
    const char *value = lookup(v, name);

    if (value == NULL && v->unset.count < INTERPOLATE_UNSET_MAX && !strings_has(&v->unset, name))
        strings_add(a, &v->unset, name);
    return value != NULL ? put(to, value, strlen(value), e) : 0;
}

/* Expands the text between braces: a name, perhaps followed by an operator and its word. */
static int put_braced(struct arena *a, char *inside, struct variables *v, int depth, struct buf *to,
                      struct err *e)
{
    size_t size = name_size(inside);
    char *rest = inside + size;
    bool colon = *rest == ':';
    char op = rest[colon ? 1 : 0];
    const char *word = op != '\0' ? rest + (colon ? 2 : 1) : "";
    const char *value;

    if (size == 0 || (*rest != '\0' && (op == '\0' || strchr("-?+", op) == NULL)))
        return malformed(v, arena_printf(a, "${%s}", inside), e);
    *rest = '\0';
    if (op == '\0')
        return put_variable(v, a, inside, to, e);
    value = lookup(v, inside);
    if (value != NULL && colon && value[0] == '\0')
        value = NULL;
    if (op == '+')
        return value != NULL ? substitute(a, word, v, depth + 1, to, e) : 0;
    if (value != NULL)
        return put(to, value, strlen(value), e);
    if (op == '?')
        return err_set(e, ERR_INVALID, "required variable %.60s is missing a value%s%.120s", inside,
                       word[0] != '\0' ? ": " : "", word);
    return substitute(a, word, v, depth + 1, to, e);
}

static int substitute(struct arena *a, const char *text, struct variables *v, int depth,
                      struct buf *to, struct err *e)
{
    int rc = 0;

    if (depth > INTERPOLATE_DEPTH_MAX)
        return err_set(e, ERR_TOO_BIG, "more than %d defaults in each other",
                       INTERPOLATE_DEPTH_MAX);
    while (rc == 0 && *text != '\0') {
        size_t plain = strcspn(text, "$");
        size_t name;
        const char *end;

        rc = put(to, text, plain, e);
        text += plain;
        if (rc < 0 || *text == '\0')
            break;
        name = name_size(text + 1);
        end = text[1] == '{' ? (v->scope != NULL ? closing_nested : closing)(text + 2) : NULL;
        if (text[1] != '{' && depth > 0 &&
            v->scope == NULL) { /* docker takes a default as it is written */
            rc = put(to, text, text[1] == '$' ? 2 : 1, e);
            text += text[1] == '$' ? 2 : 1;
        } else if (text[1] == '$') {
            rc = put(to, "$", 1, e);
            text += 2;
        } else if (name > 0) {
            rc = put_variable(v, a, arena_printf(a, "%.*s", (int)name, text + 1), to, e);
            text += 1 + name;
        } else if (end != NULL) {
            rc = put_braced(a, arena_printf(a, "%.*s", (int)(end - text - 2), text + 2), v, depth,
                            to, e);
            text = end + 1;
        } else if (text[1] != '{' && v->scope != NULL) {
            rc = put(to, text++, 1, e);
        } else {
            rc = malformed(v, text, e);
        }
    }
    return rc;
}

int interpolate_text(struct arena *a, const char *text, struct variables *v, const char **ret,
                     struct err *e)
{
    CLEANUP_BUF struct buf to = BUF_INIT(INTERPOLATE_BYTES_MAX);

    v->malformed = false;
    int rc = substitute(a, text, v, 0, &to, e);

    if (rc == 0)
        *ret = arena_strdup(a, buf_str(&to));
    return rc;
}

/* Interpolates a tree recursively; value_parse() limits the depth. */
int interpolate_tree(struct arena *a, const struct member *m, struct variables *v,
                     const struct value **ret, struct err *e)
{
    struct value *copy;
    int rc = 0;

    *ret = m->value;
    if (m->value->kind == VALUE_NULL ||
        (m->value->kind == VALUE_TEXT && !strchr(m->value->text, '$')))
        return 0;
    copy = value_copy(a, m->value);
    *ret = copy;
    if (copy->kind == VALUE_TEXT) {
        copy->plain = false; /* a variable's value is always a string */
        rc = interpolate_text(a, copy->text, v, &copy->text, e);
        if (rc == 0)
            rc = parse_check_memory(a, e);
        if (rc < 0)
            rc = err_wrap(e, rc, "%s:%u", m->at.file, m->at.line);
        if (rc != -ERR_INVALID || v->errors == NULL || v->errors->count >= INTERPOLATE_ERRORS_MAX)
            return rc;
        strings_add_once(a, v->errors, e->message);
        return 0;
    }
    for (size_t i = 0; rc == 0 && i < copy->count; i++)
        rc = interpolate_tree(a, &copy->members[i], v, &copy->members[i].value, e);
    return rc;
}

const struct value *interpolate_escape(struct arena *a, const struct value *n)
{
    struct value *copy = value_copy(a, n);

    for (size_t i = 0; i < copy->count; i++)
        copy->members[i].value = interpolate_escape(a, copy->members[i].value);
    if (strchr(n->text, '$') != NULL) {
        char *to = arena_alloc(a, 2 * strlen(n->text) + 1);

        copy->text = to;
        for (const char *p = n->text; *p != '\0'; p++) {
            if (*p == '$')
                *to++ = '$';
            *to++ = *p;
        }
    }
    return copy;
}

/* Notes the variable whose name begins at p; braced tells whether "${" comes before it. */
static void add_use(struct arena *a, const char *p, bool braced, struct variable_uses *to)
{
    enum { WORD_CHARS_MAX = 1024 };
    size_t size = name_size(p), i = 0;

    while (i < to->count &&
           (strncmp(to->items[i]->name, p, size) != 0 || to->items[i]->name[size] != '\0'))
        i++;
    if (size == 0 || i < to->count || to->count == INTERPOLATE_USES_MAX)
        return;
    const char *op = p + size + (p[size] == ':');
    const char *end = braced && *op != '\0' && *op != '}' ? closing_nested(op + 1) : NULL;
    const char *word =
        end != NULL ? arena_printf(a, "%.*s", (int)MIN(end - op - 1, WORD_CHARS_MAX), op + 1) : "";
    const struct variable_use use = { .name = arena_printf(a, "%.*s", (int)size, p),
                                      .standard = *op == '-' ? word : "",
                                      .alternate = *op == '+' ? word : "",
                                      .required = end != NULL && *op == '?' };

    LIST_ADD(a, to->count, to->items, arena_dup(a, &use, sizeof(use)));
}

void interpolate_find_uses(struct arena *a, const struct value *v, struct variable_uses *to)
{
    for (const char *p = strchr(v->text, '$'); p != NULL; p = strchr(p + 1, '$')) {
        if (p[1] == '$')
            p++;
        else
            add_use(a, p + 1 + (p[1] == '{'), p[1] == '{', to);
    }
    for (size_t i = 0; i < v->count; i++)
        interpolate_find_uses(a, v->members[i].value, to);
}
