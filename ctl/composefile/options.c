#include "ctl/composefile/options.h"

#include <string.h>

#include "common/assert.h"

void options_init(struct options *o, struct ctl *c, const char *command)
{
    const struct cmd *cmd = cmd_table();

    while (cmd->name != NULL && strcmp(cmd->name, command) != 0)
        cmd++;
    ASSERT(cmd->name != NULL);
    *o = (struct options){ .ctl = c, .flags = flags_new(cmd->flags, c->globals) };
}

void options_deinit(struct options *o)
{
    flags_free(o->flags);
    o->flags = NULL;
}

/* ---- options ---- */

int options_put(struct options *o, const struct origin *option, struct err *e)
{
    struct arena *a = &o->ctl->arena;

    int rc = parse_check_memory(a, e);

    if (rc == 0)
        rc = flags_set(o->flags, option->flag, option->text, e);
    if (rc < 0)
        return compose_blame(option->from, option->where, rc, e);
    LIST_ADD(a, o->origin_count, o->origins, arena_dup(a, option, sizeof(*option)));
    return 0;
}

static const char *pair_text(struct arena *a, const struct key *key, const struct member *m)
{
    if (key->shape == SHAPE_PAIRS && strcmp(key->flag, "aux-address") != 0)
        return kv_pair(a, m->key, m->value->text);
    return m->value->kind == VALUE_NULL ? m->key : arena_printf(a, "%s=%s", m->key, m->value->text);
}

int options_put_member(struct options *o, const struct key *key, const struct member *m,
                       const char *where, struct err *e)
{
    struct origin option = { .flag = key->flag, .where = where, .from = m };
    int rc = 0;

    if (m->value->kind == VALUE_NULL)
        return 0;
    if (m->value->kind == VALUE_TEXT) {
        option.text = m->value->text;
        return options_put(o, &option, e);
    }
    for (size_t i = 0; rc == 0 && i < m->value->count; i++) {
        option.from = &m->value->members[i];
        option.text = option.from->key != NULL ? pair_text(&o->ctl->arena, key, option.from)
                                               : option.from->value->text;
        rc = options_put(o, &option, e);
    }
    return rc;
}

int options_put_record(struct options *o, const struct key *keys, const struct value *record,
                       const char *where, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < record->count; i++) {
        const struct member *m = &record->members[i];
        const struct key *key = m->key != NULL ? schema_find(keys, m->key) : NULL;
        const char *here =
            m->key != NULL ? arena_printf(&o->ctl->arena, "%s.%s", where, m->key) : where;

        if (m->key == NULL) /* one of a list of records */
            rc = options_put_record(o, keys, m->value, where, e);
        else if (key == NULL) /* an extension key */
            continue;
        else if (key->flag != NULL)
            rc = options_put_member(o, key, m, here, e);
        else if (key->shape == SHAPE_RECORD || key->shape == SHAPE_RECORDS)
            rc = options_put_record(o, key->keys, m->value, here, e);
    }
    return rc;
}

void options_put_args(struct options *o, const struct strings *args)
{
    struct strings list = { 0 };

    strings_add(&o->ctl->arena, &list, "--");
    for (size_t i = 0; i < args->count; i++)
        strings_add(&o->ctl->arena, &list, args->items[i]);
    ASSERT(flags_parse(o->flags, (int)list.count, list.items, FLAGS_ARGS_LAST, NULL) == 0);
}

/* ---- the command's functions ---- */

int options_make(struct options *o, options_make_fn *make, void *ctx, const struct origin *whole,
                 struct err *e)
{
    struct ctl *c = o->ctl;
    struct flags *own = c->flags;
    const struct origin *at = whole;
    int rc;

    c->flags = o->flags;
    rc = make(c, ctx, e);
    c->flags = own;
    for (size_t i = 0; rc < 0 && c->bad_flag != NULL && i < o->origin_count; i++) {
        if (strcmp(o->origins[i]->flag, c->bad_flag) == 0 &&
            strcmp(o->origins[i]->text, c->bad_value) == 0)
            at = o->origins[i];
    }
    c->bad_flag = NULL;
    return rc < 0 ? compose_blame(at->from, at->where, rc, e) : 0;
}

void options_add_pairs(struct arena *a, struct strings *fields, const char *field,
                       const struct value *pairs)
{
    for (size_t i = 0; pairs != NULL && i < pairs->count; i++) {
        const struct member *m = &pairs->members[i];

        strings_add(a, fields, options_field(a, NULL, field, kv_pair(a, m->key, m->value->text)));
    }
}

const char *options_field(struct arena *a, const char *text, const char *key, const char *value)
{
    const char *before = text != NULL ? text : "";
    const char *comma = text != NULL ? "," : "";
    char *quoted = arena_alloc(a, 2 * strlen(value) + 1);
    char *to = quoted;

    if (strpbrk(value, ",\"") == NULL)
        return arena_printf(a, "%s%s%s=%s", before, comma, key, value);
    for (const char *p = value; *p != '\0'; p++) {
        if (*p == '"')
            *to++ = '"';
        *to++ = *p;
    }
    return arena_printf(a, "%s%s\"%s=%s\"", before, comma, key, quoted);
}
