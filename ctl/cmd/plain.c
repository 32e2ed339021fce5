/* Implements ls and inspect for the kinds that have ROW_PLAIN (ctl/model/kinds.h). */
#include <string.h>

#include "common/assert.h"
#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/json/json.h"
#include "ctl/ops/plain_object.h"
#include "ctl/parse/parse.h"
#include "ctl/show/output.h"

const struct kind_row *command_kind(struct ctl *c)
{
    const char *name = c->cmd->name;
    const struct kind_row *k =
        kind_row_named(arena_printf(&c->arena, "%.*s", (int)strcspn(name, " "), name));

    ASSERT(k != NULL);
    return k;
}

static json_t *ago(const struct ctl *c, int64_t at)
{
    char age[TEXT_SHORT_MAX];

    return json_sprintf("%s ago", text_format_age(age, c->now_ns - at));
}

/* Adds the spec's member `key` to a row, or "" when the spec has none. */
static void add_spec_column(json_t *row, const struct object_parts *o, const char *key)
{
    (void)json_object_set_new(row, key, json_string(""));
    for (const struct field *f = o->row->fields; f->key != NULL; f++) {
        const struct field only[] = { *f, { 0 } };

        if (strcmp(f->key, key) == 0)
            fields_write(row, only, o->spec);
    }
}

static json_t *list_row(struct ctl *c, const struct object_parts *o)
{
    const Skep__Annotations *a = o->annotations;
    json_t *row = json_pack("{ssss}", "ID", o->id, "Name", a->name);

    (void)json_object_set_new(row, "CreatedAt", ago(c, o->meta != NULL ? o->meta->created_at : 0));
    (void)json_object_set_new(row, "UpdatedAt", ago(c, o->meta != NULL ? o->meta->updated_at : 0));
    (void)json_object_set_new(row, "Labels",
                              json_string(kv_text(&c->arena, a->n_labels, a->labels)));
    (void)json_object_set_new(row, "_Label", json_map(a->n_labels, a->labels));
    for (const struct column *col = o->row->listing->columns; col->field != NULL; col++) {
        if (json_object_get(row, col->field) == NULL)
            add_spec_column(row, o, col->field);
    }
    return row;
}

int plain_ls(struct ctl *c)
{
    const struct kind_row *k = command_kind(c);
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct plain_objects list = { 0 };
    struct err e = { 0 };
    int rc = plain_object_filter(ctl_context(c), &f, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = plain_object_list(ctl_context(c), k, &f, &list, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    for (size_t i = 0; i < list.count; i++)
        (void)json_array_append_new(rows, list_row(c, &list.items[i]));
    return output_rows(c, k->listing, rows);
}

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    struct object_parts o;
    int rc = plain_object_get(ctl_context(c), command_kind(c), ref, &o, e);

    if (rc == 0)
        (void)json_array_append_new(objects, plain_object_json(&o));
    return rc;
}

int plain_inspect(struct ctl *c)
{
    return output_inspected(c, inspect_one);
}
