/* Builds a tree from libyaml's events: one open list or mapping per level, no recursion. */
#include <string.h>

#include <yaml.h>

#include "common/saved_text.h"
#include "ctl/composefile/value.h"
#include "common/assert.h"

/* A list or mapping that has not ended yet. */
struct open_value {
    struct value *value;
    const char *anchor; /* NULL without one */
    struct member next; /* a mapping's key that waits for its value, and where this value began */
    bool has_key;
    bool merges;          /* that key is a plain `<<` */
    struct value *merged; /* what `<<` names, a list of mappings; NULL without */
    size_t bytes_before;  /* the reader's count when this value began */
    unsigned merged_line; /* the line of `<<` */
};

struct anchor {
    const char *name;
    const struct value *value;
    struct anchor *before;
};

struct reader {
    struct arena *arena;
    const char *file;
    unsigned line; /* of the event at hand */
    struct open_value open[VALUE_DEPTH_MAX];
    size_t depth;
    struct anchor *anchors; /* the newest first: a name may be used again */
    size_t anchor_count;
    size_t bytes;    /* of all keys and texts so far, aliases written out */
    size_t repeated; /* values that aliases have repeated, also those that a merge drops */
    const struct value *root;
    struct value *documents; /* gets each document; NULL: only the first is read */
    bool ended;              /* the first document has ended */
    unsigned more;           /* the line where the second document begins */
};

static int refuse(const struct reader *r, enum err_code code, const char *why, struct err *e)
{
    return err_set(e, code, "%s:%u: %s", r->file, r->line, why);
}

static int refuse_limit(const struct reader *r, const char *what, int max, struct err *e)
{
    return err_set(e, ERR_TOO_BIG, "%s:%u: more than %d %s", r->file, r->line, max, what);
}

/* ---- what an event adds ---- */

static int refuse_twice(const struct reader *r, const char *key, unsigned line, struct err *e)
{
    return err_set(e, ERR_INVALID, "%s:%u: \"%.60s\" is there already, on line %u", r->file,
                   r->line, key, line);
}

static int add_key(struct reader *r, struct open_value *to, const struct value *key, struct err *e)
{
    if (key->kind != VALUE_TEXT && key->kind != VALUE_NULL)
        return refuse(r, ERR_INVALID, "a list or mapping cannot be a key", e);
    if (key->bytes > VALUE_KEY_BYTES_MAX)
        return refuse_limit(r, "bytes in a key", VALUE_KEY_BYTES_MAX, e);
    const struct member *there = value_find(to->value, key->text);

    if (there != NULL)
        return refuse_twice(r, key->text, there->at.line, e);
    to->next = (struct member){ .key = key->text, .at = { r->file, r->line } };
    to->has_key = true;
    return 0;
}

/* Records the value of `<<`: a mapping or a list of mappings, where the first with a key wins. */
static int add_merged(struct reader *r, struct open_value *to, const struct value *value,
                      struct err *e)
{
    struct member m = { .value = value, .at = to->next.at };

    to->merged = value_new(r->arena, VALUE_LIST);
    if (value->kind == VALUE_MAP)
        value_add(r->arena, to->merged, &m);
    else if (value->kind != VALUE_LIST)
        return refuse(r, ERR_INVALID, "<< takes a mapping", e);
    for (size_t i = 0; value->kind == VALUE_LIST && i < value->count; i++) {
        if (value->members[i].value->kind != VALUE_MAP)
            return refuse(r, ERR_INVALID, "<< takes mappings only", e);
        value_add(r->arena, to->merged, &value->members[i]);
    }
    return 0;
}

static int add_value(struct reader *r, const struct value *n, bool plain, struct err *e)
{
    struct open_value *to = r->depth > 0 ? &r->open[r->depth - 1] : NULL;

    if (n->tag != VALUE_TAG_NONE && (to == NULL || !to->has_key || to->merges))
        return refuse(r, ERR_INVALID, "!reset and !override belong after a key", e);
    if (r->anchor_count > VALUE_ANCHORS_MAX)
        return refuse_limit(r, "anchors", VALUE_ANCHORS_MAX, e);
    if (r->bytes > VALUE_TEXT_BYTES_MAX)
        return refuse_limit(r, "bytes of text, with what aliases repeat", VALUE_TEXT_BYTES_MAX, e);
    if (to == NULL) {
        r->root = n;
        return 0;
    }
    if (to->value->count >= VALUE_MEMBERS_MAX)
        return refuse_limit(r, "members of one list or mapping", VALUE_MEMBERS_MAX, e);
    if (r->depth + n->depth > VALUE_DEPTH_MAX)
        return refuse_limit(r, "levels of lists and mappings", VALUE_DEPTH_MAX, e);
    if (to->value->weight + n->weight > VALUE_WEIGHT_MAX || r->repeated > VALUE_WEIGHT_MAX)
        return refuse_limit(r, "values, with what aliases repeat", VALUE_WEIGHT_MAX, e);
    if (to->value->kind == VALUE_MAP && !to->has_key) {
        if (plain && strcmp(n->text, "<<") == 0) {
            if (to->merged != NULL)
                return refuse_twice(r, "<<", to->merged_line, e);
            to->merged_line = r->line;
            to->next = (struct member){ .key = "<<", .at = { r->file, r->line } };
            to->has_key = to->merges = true;
            return 0;
        }
        return add_key(r, to, n, e);
    }
    if (to->value->kind == VALUE_LIST)
        to->next = (struct member){ .at = { r->file, r->line } };
    else if (to->merges) {
        to->has_key = to->merges = false;
        return add_merged(r, to, n, e);
    }
    to->has_key = false;
    to->next.value = n;
    value_add(r->arena, to->value, &to->next);
    return 0;
}

static void remember(struct reader *r, const char *name, const struct value *n)
{
    struct anchor *a;

    if (name == NULL)
        return;
    a = ARENA_NEW(r->arena, struct anchor);
    *a = (struct anchor){ .name = name, .value = n, .before = r->anchors };
    r->anchors = a;
    r->anchor_count++;
}

static const char *anchor_name(struct reader *r, const yaml_char_t *name)
{
    return name != NULL ? arena_strdup(r->arena, (const char *)name) : NULL;
}

static enum value_tag tag_of(const yaml_char_t *tag)
{
    const char *text = tag != NULL ? (const char *)tag : "";

    if (strcmp(text, "!reset") == 0)
        return VALUE_TAG_RESET;
    return strcmp(text, "!override") == 0 ? VALUE_TAG_OVERRIDE : VALUE_TAG_NONE;
}

/* ---- events ---- */

static int on_scalar(struct reader *r, const yaml_event_t *ev, struct err *e)
{
    const char *text = (const char *)ev->data.scalar.value;
    bool plain = ev->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
    struct value *n =
        value_new(r->arena, plain && value_is_null_word(text) ? VALUE_NULL : VALUE_TEXT);

    if (strlen(text) != ev->data.scalar.length)
        return refuse(r, ERR_INVALID, "a text contains a NUL character", e);
    n->text = arena_strdup(r->arena, text);
    n->plain = plain;
    n->tag = tag_of(ev->data.scalar.tag);
    n->bytes = ev->data.scalar.length;
    r->bytes += n->bytes;
    remember(r, anchor_name(r, ev->data.scalar.anchor), n);
    return add_value(r, n, plain, e);
}

static int on_alias(struct reader *r, const yaml_event_t *ev, struct err *e)
{
    const char *name = (const char *)ev->data.alias.anchor;

    for (const struct anchor *a = r->anchors; a != NULL; a = a->before) {
        if (strcmp(a->name, name) != 0)
            continue;
        r->bytes += a->value->bytes;
        r->repeated += a->value->weight;
        return add_value(r, a->value, false, e);
    }
    return err_set(e, ERR_INVALID, "%s:%u: no anchor &%.60s ends before this alias", r->file,
                   r->line, name);
}

static int on_start(struct reader *r, enum value_kind kind, const yaml_char_t *anchor,
                    const yaml_char_t *tag, struct err *e)
{
    if (r->depth == VALUE_DEPTH_MAX)
        return refuse_limit(r, "levels of lists and mappings", VALUE_DEPTH_MAX, e);
    r->open[r->depth] = (struct open_value){ .value = value_new(r->arena, kind),
                                             .anchor = anchor_name(r, anchor),
                                             .bytes_before = r->bytes };
    r->open[r->depth++].value->tag = tag_of(tag);
    return 0;
}

/* Applies `<<` merges: merged keys never replace existing keys, and of two mappings the first
 * wins. */
static int merge(struct reader *r, const struct open_value *o, struct err *e)
{
    for (size_t i = 0; o->merged != NULL && i < o->merged->count; i++) {
        const struct value *from = o->merged->members[i].value;

        for (size_t k = 0; k < from->count; k++) {
            if (value_find(o->value, from->members[k].key) != NULL)
                continue;
            if (o->value->count >= VALUE_MEMBERS_MAX)
                return refuse_limit(r, "members of one list or mapping", VALUE_MEMBERS_MAX, e);
            value_add(r->arena, o->value, &from->members[k]);
        }
        if (o->value->weight > VALUE_WEIGHT_MAX)
            return refuse_limit(r, "values, with what aliases repeat", VALUE_WEIGHT_MAX, e);
    }
    return 0;
}

static int on_end(struct reader *r, struct err *e)
{
    const struct open_value *o = &r->open[--r->depth];

    ASSERT(o->value != NULL); /* libyaml ends only what it began */
    int rc = merge(r, o, e);

    if (rc < 0)
        return rc;
    o->value->bytes = r->bytes - o->bytes_before;
    remember(r, o->anchor, o->value);
    return add_value(r, o->value, false, e);
}

static int add_document(struct reader *r, struct err *e)
{
    if (r->documents->weight + r->root->weight > VALUE_WEIGHT_MAX)
        return refuse_limit(r, "values, with what aliases repeat", VALUE_WEIGHT_MAX, e);
    value_add(r->arena, r->documents, &(struct member){ .value = r->root, .at = { r->file, 1 } });
    return 0;
}

static int on_event(struct reader *r, const yaml_event_t *ev, struct err *e)
{
    r->line = (unsigned)ev->start_mark.line + 1;
    switch (ev->type) {
    case YAML_DOCUMENT_START_EVENT:
        r->more = r->ended && r->documents == NULL ? r->line : 0;
        return 0;
    case YAML_DOCUMENT_END_EVENT:
        r->ended = true;
        return r->documents != NULL ? add_document(r, e) : 0;
    case YAML_ALIAS_EVENT:
        return on_alias(r, ev, e);
    case YAML_SCALAR_EVENT:
        return on_scalar(r, ev, e);
    case YAML_SEQUENCE_START_EVENT:
        return on_start(r, VALUE_LIST, ev->data.sequence_start.anchor, ev->data.sequence_start.tag,
                        e);
    case YAML_MAPPING_START_EVENT:
        return on_start(r, VALUE_MAP, ev->data.mapping_start.anchor, ev->data.mapping_start.tag, e);
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT:
        return on_end(r, e);
    case YAML_NO_EVENT:
    case YAML_STREAM_START_EVENT:
    case YAML_STREAM_END_EVENT:
        break;
    }
    return 0;
}

/* A no-break space is part of a text to YAML, so the error may come a line or two after it. */
static int refuse_syntax(const char *name, const yaml_parser_t *p, const char *text, size_t size,
                         struct err *e)
{
    size_t line = p->problem_mark.line + 1, suspect = line;
    const char *hint = saved_text_line_hint(text, size, line), *where = "";
    char other_line[32];

    while (hint[0] == '\0' && suspect > 1 && line - suspect < 2)
        hint = saved_text_line_hint(text, size, --suspect);
    if (hint[0] != '\0' && suspect != line) {
        (void)snprintf(other_line, sizeof(other_line), " on line %zu", suspect);
        where = other_line;
    }
    return err_set(e, ERR_INVALID, "%s:%zu: %s%s%s%s%s", name, line,
                   p->problem != NULL ? p->problem : "not YAML", p->context != NULL ? " " : "",
                   p->context != NULL ? p->context : "", hint, where);
}

static int parse(struct reader *r, const char *text, size_t size, struct err *e)
{
    const char *name = r->file;
    yaml_parser_t p;
    yaml_event_t ev;
    bool last = false;
    int rc = 0;

    if (size > VALUE_FILE_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "%s: larger than %d bytes", name, VALUE_FILE_BYTES_MAX);
    if (yaml_parser_initialize(&p) == 0)
        return err_set(e, ERR_INTERNAL, "%s: libyaml does not start", name);
    yaml_parser_set_input_string(&p, (const unsigned char *)text, size);
    while (rc == 0 && !last) {
        if (yaml_parser_parse(&p, &ev) == 0) {
            rc = refuse_syntax(name, &p, text, size, e);
            break;
        }
        rc = on_event(r, &ev, e);
        last = ev.type == YAML_STREAM_END_EVENT || r->more > 0;
        yaml_event_delete(&ev);
    }
    yaml_parser_delete(&p);
    return rc;
}

int value_parse(struct arena *a, const char *name, const char *text, size_t size,
                const struct value **ret, unsigned *ret_more, struct err *e)
{
    struct reader r = { .arena = a,
                        .file = arena_strdup(a, name),
                        .root = value_new(a, VALUE_NULL) };
    int rc = parse(&r, text, size, e);

    if (rc == 0)
        *ret = r.root;
    if (ret_more != NULL)
        *ret_more = r.more;
    return rc;
}

int value_parse_all(struct arena *a, const char *name, const char *text, size_t size,
                    const struct value **ret, struct err *e)
{
    struct reader r = { .arena = a,
                        .file = arena_strdup(a, name),
                        .root = value_new(a, VALUE_NULL),
                        .documents = value_new(a, VALUE_LIST) };
    int rc = parse(&r, text, size, e);

    if (rc == 0)
        *ret = r.documents;
    return rc;
}
