/* Checks that every field of every spec has a row in ctl/model, and that the rows agree with the
 * Compose schema. */
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "ctl/model/specs.h"
#include "ctl/composefile/schema.h"
#include "ctl/model/kinds.h"
#include "test/lib/unit.h"

static struct arena arena;
static struct strings messages; /* those that were checked */

static bool has_row(const struct field *rows, const char *name)
{
    for (const struct field *f = rows; f->key != NULL; f++) {
        if (f->name != NULL ? strcmp(f->name, name) == 0
                            : f->fields != NULL && has_row(f->fields, name))
            return true;
    }
    return false;
}

static void check_message(const struct field *rows, const ProtobufCMessageDescriptor *type);

static void check_rows(const struct field *rows, const ProtobufCMessageDescriptor *type)
{
    for (const struct field *f = rows; f->key != NULL; f++) {
        const ProtobufCFieldDescriptor *d = field_descriptor(f, type);

        if (d == NULL && f->fields != NULL)
            check_rows(f->fields, type);
        if (d == NULL)
            continue;
        ck_assert_msg(f->key[0] != '\0' || f->internal != NULL,
                      "%s.%s needs a JSON name or a reason", type->name, f->name);
        if (d->type != PROTOBUF_C_TYPE_MESSAGE || field_is_map(d) ||
            d->descriptor == &skep__optional_int__descriptor)
            continue;
        ck_assert_msg(f->fields != NULL, "the fields of %s.%s have no rows", type->name, f->name);
        check_message(f->fields, d->descriptor);
    }
}

static void check_message(const struct field *rows, const ProtobufCMessageDescriptor *type)
{
    strings_add(&arena, &messages, type->short_name);
    for (unsigned i = 0; i < type->n_fields; i++)
        ck_assert_msg(has_row(rows, type->fields[i].name), "%s.%s has no row in ctl/model",
                      type->name, type->fields[i].name);
    check_rows(rows, type);
}

TEST(every_field_has_a_row)
{
    CLEANUP_BUF struct buf proto = BUF_INIT(1 << 20);

    for (const struct kind_row *k = kind_rows; k->name != NULL; k++) {
        if (k->fields != NULL)
            check_message(k->fields, kind_row_spec_type(k));
    }

    ck_assert_int_eq(buf_read_file(&proto, "proto/specs.proto", NULL), 0);
    for (const char *p = buf_str(&proto); (p = strstr(p, "\nmessage ")) != NULL;) {
        p += strlen("\nmessage ");
        const char *name = arena_printf(&arena, "%.*s", (int)strcspn(p, " "), p);

        ck_assert_msg(strings_has(&messages, name), "message %s has no rows in ctl/model", name);
    }
    arena_deinit(&arena);
}

static const struct key *find_key(const struct dialect *d, const char *path)
{
    const struct key *key = schema_find(d->root, "services");

    for (char *rest = arena_strdup(&arena, path); key != NULL && rest != NULL;)
        key = schema_find(key->keys, strsep(&rest, "."));
    return key;
}

static void check_keys(const struct field *rows)
{
    for (const struct field *f = rows; f->key != NULL; f++) {
        if (f->fields != NULL)
            check_keys(f->fields);
        if (f->compose == NULL)
            continue;
        const struct key *key = find_key(keys_of_stack(), f->compose);

        ck_assert_msg(key != NULL, "keys.c lacks %s", f->compose);
        if (key->fate == FATE_USED || key->fate == FATE_OPTION)
            continue;
        key = find_key(keys_of_project(), f->compose);
        ck_assert_msg(key != NULL && (key->flag != NULL || key->convert != NULL),
                      "neither dialect converts %s", f->compose);
    }
}

TEST(compose_keys_are_in_the_schema)
{
    check_keys(service_spec_fields);
    arena_deinit(&arena);
}
