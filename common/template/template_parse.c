/* Parses a template's text into a tree of actions and blocks. An action is read from p->at to
 * p->end, without its braces and trim markers. */
#include <string.h>

#include "common/assert.h"
#include "common/template/template_parser.h"

/* ---- actions ---- */

/* The "}}" that ends the action at p->at. Texts may hold one. */
static int find_close(struct template_parser *p, const char **ret)
{
    for (const char *c = p->at; c + 1 < p->limit; c++) {
        if (c[0] == '}' && c[1] == '}') {
            *ret = c;
            return 0;
        }
        if (*c != '"' && *c != '`' && *c != '\'')
            continue;
        for (char quote = *c++; c < p->limit && *c != quote; c++)
            c += quote != '`' && *c == '\\';
        if (c >= p->limit)
            return template_parse_fail(p, "unterminated quoted string");
    }
    return template_parse_fail(p, "unclosed action: '}}' is missing");
}

/* A comment, and not the end of what it belongs to. */
static bool take_comment(struct template_parser *p)
{
    const char *close;

    if (!template_take(p, "/*"))
        return false;
    close = memmem(p->at, (size_t)(p->end - p->at), "*/", 2);
    p->at = close == NULL ? p->end : close + 2;
    return true;
}

/* p->rest is behind "{{". Sets the action and its place; p->rest goes behind "}}". */
static int open_action(struct template_parser *p, bool *ret_comment)
{
    const char *close = p->limit, *before = p->place->action;

    p->at = p->rest;
    p->end = p->limit;
    template_skip_space(p);
    for (const char *c = before; c < p->at; c++)
        p->place->line += *c == '\n';
    p->place->action = p->at;
    p->place->size = (size_t)(p->limit - p->at);
    *ret_comment = take_comment(p);
    int rc = find_close(p, &close);
    if (rc < 0)
        return rc;
    p->rest = close + 2;
    p->trim = close - p->at >= 2 && close[-1] == '-' && template_is_space(close[-2]);
    p->end = p->trim ? close - 1 : close;
    while (p->end > p->at && template_is_space(p->end[-1]))
        p->end--;
    p->place->size = (size_t)(p->end - p->place->action);
    if (++p->actions > TEMPLATE_ACTIONS_MAX)
        return template_parse_fail(p, "more than %d actions", TEMPLATE_ACTIONS_MAX);
    return *ret_comment && p->at < p->end ? template_parse_fail(p, "a comment stands alone") : 0;
}

/* The text before the next action, trimmed as the actions on both sides say. False: it was the
 * last. */
static bool read_raw(struct template_parser *p, struct template_place *ret)
{
    const char *start = p->rest;
    const char *open = memmem(start, (size_t)(p->limit - start), "{{", 2);
    const char *end = open == NULL ? p->limit : open;

    p->rest = open == NULL ? end : open + 2;
    while (p->trim && start < end && template_is_space(*start))
        start++;
    if (open != NULL && p->limit - p->rest >= 2 && p->rest[0] == '-' &&
        template_is_space(p->rest[1])) {
        p->rest++;
        while (end > start && template_is_space(end[-1]))
            end--;
    }
    *ret = (struct template_place){ start, (size_t)(end - start), 0 };
    return open != NULL;
}

/* ---- blocks ---- */

/* The pipeline that ends the action. */
static int read_last_pipeline(struct template_parser *p, struct template_node *n)
{
    int rc = template_read_pipeline(p, &n->pipeline);

    if (rc == 0 && p->at < p->end)
        rc = template_parse_fail(p, "')' without '('");
    if (rc == 0 && n->pipeline->var_count == 2 && n->type != NODE_RANGE)
        rc = template_parse_fail(p, "only a range sets two variables");
    return rc;
}

/* The token that ended a list of nodes. */
enum stop { STOP_TEXT, STOP_END, STOP_ELSE };

static int read_nodes(struct template_parser *p, struct template_node **ret, enum stop *ret_stop);

/* Parses one branch of n's block. */
static int read_branch(struct template_parser *p, const struct template_node *n,
                       struct template_node **ret, enum stop *ret_stop)
{
    int rc = read_nodes(p, ret, ret_stop);

    if (rc < 0 || *ret_stop != STOP_TEXT)
        return rc;
    *p->place = n->place;
    return template_parse_fail(p, "unexpected EOF: its {{end}} is missing");
}

/* if, range and with, up to their end; p is behind the word. */
static int read_block(struct template_parser *p, struct template_node *n)
{
    size_t var_count = p->var_count;
    enum stop stop = STOP_END;
    int rc = read_last_pipeline(p, n);

    if (rc == 0 && p->depth == TEMPLATE_DEPTH_MAX)
        rc = template_parse_fail(p, "nested more than %d times", TEMPLATE_DEPTH_MAX);
    p->depth++;
    p->ranges += n->type == NODE_RANGE;
    if (rc == 0)
        rc = read_branch(p, n, &n->body, &stop);
    p->ranges -= n->type == NODE_RANGE;
    if (rc == 0 && stop == STOP_ELSE && template_take_keyword(p, "if")) {
        n->other = ARENA_NEW(p->arena, struct template_node); /* shares our end */
        n->other->type = NODE_IF;
        n->other->place = *p->place;
        rc = read_block(p, n->other);
    } else if (rc == 0 && stop == STOP_ELSE) {
        rc = p->at < p->end ? template_parse_fail(p, "else stands alone or before if")
                            : read_branch(p, n, &n->other, &stop);
        if (rc == 0 && stop == STOP_ELSE)
            rc = template_parse_fail(p, "unexpected {{else}}: there was one");
    }
    p->depth--;
    p->var_count = var_count;
    return rc;
}

/* ---- templates in the template ---- */

/* Reads a quoted template name and finds or creates its definition. */
static int read_definition(struct template_parser *p, struct template_definition **ret)
{
    struct operand name = { .size = 0 };
    struct template_definition **d = &p->definitions;
    int rc;

    template_skip_space(p);
    if (p->at == p->end || (*p->at != '"' && *p->at != '`'))
        return template_parse_fail(p, "the template's name in quotes is missing");
    rc = template_read_text(p, &name);
    while (*d != NULL && strcmp((*d)->name, name.text) != 0)
        d = &(*d)->next;
    if (*d == NULL) {
        *d = ARENA_NEW(p->arena, struct template_definition);
        **d = (struct template_definition){ .name = name.text, .place = *p->place };
    }
    *ret = *d;
    return rc;
}

/* Reads a definition's body up to {{end}}. The body sees no outer variable but $, which is its
 * argument. */
static int read_body(struct template_parser *p, const struct template_node *n,
                     struct template_definition *d)
{
    const struct template_parser outer = *p;
    enum stop stop = STOP_END;
    int rc;

    ASSERT(d != NULL);
    if (d->is_defined)
        return template_parse_fail(p, "template \"%.40s\" is defined twice", d->name);
    d->is_defined = true;
    p->var_count = 1;
    p->ranges = 0;
    p->depth++;
    rc = p->depth > TEMPLATE_DEPTH_MAX
             ? template_parse_fail(p, "nested more than %d times", TEMPLATE_DEPTH_MAX)
             : read_branch(p, n, &d->body, &stop);
    memcpy(p->vars, outer.vars, sizeof(p->vars));
    p->var_count = outer.var_count;
    p->ranges = outer.ranges;
    p->depth = outer.depth;
    return rc == 0 && stop == STOP_ELSE ? template_parse_fail(p, "unexpected {{else}}") : rc;
}

/* Parses define (a definition), template (a call) or block (both). p is past the keyword. */
static int read_named(struct template_parser *p, struct template_node *n, bool calls, bool defines)
{
    struct template_definition *d = NULL;
    int rc = !calls && p->depth > 0 ? template_parse_fail(p, "{{define}} inside of a block")
                                    : read_definition(p, &d);

    n->type = calls ? NODE_TEMPLATE : NODE_TEXT; /* a define leaves an empty text node */
    n->called = d;
    if (!calls)
        n->place.size = 0;
    template_skip_space(p);
    if (rc == 0 && p->at < p->end)
        rc = calls ? read_last_pipeline(p, n)
                   : template_parse_fail(p, "{{define}} takes a name only");
    return rc == 0 && defines ? read_body(p, n, d) : rc;
}

/* ---- nodes ---- */

/* An action that is neither a comment nor the end of a list. */
static int read_node(struct template_parser *p, struct template_node *n)
{
    static const struct {
        const char *word;
        enum node_type type;
    } blocks[] = { { "if", NODE_IF }, { "range", NODE_RANGE }, { "with", NODE_WITH } };

    n->place = *p->place;
    for (size_t i = 0; i < ARRAY_LEN(blocks); i++) {
        if (!template_take_keyword(p, blocks[i].word))
            continue;
        n->type = blocks[i].type;
        return read_block(p, n);
    }
    if (template_take_keyword(p, "define"))
        return read_named(p, n, false, true);
    if (template_take_keyword(p, "template"))
        return read_named(p, n, true, false);
    if (template_take_keyword(p, "block"))
        return read_named(p, n, true, true);
    n->type = template_take_keyword(p, "break")      ? NODE_BREAK
              : template_take_keyword(p, "continue") ? NODE_CONTINUE
                                                     : NODE_VALUE;
    if (n->type != NODE_VALUE)
        return p->ranges > 0 && p->at == p->end
                   ? 0
                   : template_parse_fail(p, "break and continue stand alone, in a range");
    return read_last_pipeline(p, n);
}

/* True when the action ends a list; of an else, p is behind the word. */
static bool take_stop(struct template_parser *p, enum stop *ret)
{
    if (template_take_keyword(p, "end")) {
        *ret = STOP_END;
        return true;
    }
    if (!template_take_keyword(p, "else"))
        return false;
    *ret = STOP_ELSE;
    template_skip_space(p);
    return true;
}

static struct template_node *add_node(struct template_parser *p, struct template_node ***tail)
{
    struct template_node *n = ARENA_NEW(p->arena, struct template_node);

    **tail = n;
    *tail = &n->next;
    return n;
}

static int read_nodes(struct template_parser *p, struct template_node **ret, enum stop *ret_stop)
{
    for (;;) {
        struct template_place raw;
        bool is_last = !read_raw(p, &raw), is_comment;

        if (raw.size > 0)
            add_node(p, &ret)->place = raw;
        if (is_last) {
            *ret_stop = STOP_TEXT;
            return 0;
        }
        int rc = open_action(p, &is_comment);
        if (rc == 0 && !is_comment && take_stop(p, ret_stop))
            return *ret_stop == STOP_END && p->at < p->end
                       ? template_parse_fail(p, "end stands alone")
                       : 0;
        if (rc == 0 && !is_comment)
            rc = read_node(p, add_node(p, &ret));
        if (rc < 0)
            return rc;
    }
}

int template_parse(struct arena *a, const char *text, size_t size,
                   const struct template_function *functions, struct template *ret, struct err *e)
{
    struct template_parser p = {
        .arena = a,
        .functions = functions,
        .rest = text,
        .limit = text + size,
        .vars = { "" },
        .var_count = 1,
        .place = &ret->failed,
        .e = e,
    };
    enum stop stop;

    *ret = (struct template){ .failed = { text, 0, 1 } };
    int rc = read_nodes(&p, &ret->first, &stop);
    if (rc == 0 && stop != STOP_TEXT)
        rc = template_parse_fail(&p, "unexpected {{%s}}: it belongs to nothing",
                                 stop == STOP_END ? "end" : "else");
    for (const struct template_definition *d = p.definitions; d != NULL && rc == 0; d = d->next)
        if (!d->is_defined) {
            ret->failed = d->place;
            rc = template_parse_fail(&p, "template \"%.40s\" is not defined", d->name);
        }
    ret->definitions = p.definitions;
    return rc;
}
