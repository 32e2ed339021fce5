/* Checks that every kind of proto/ has a row in ctl/model/kinds.c, and what the rows rely on. */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/model/kinds.h"
#include "test/lib/unit.h"

TEST(every_kind_has_a_row)
{
    for (unsigned i = 0; i < skep__kind__descriptor.n_values; i++) {
        const ProtobufCEnumValue *v = &skep__kind__descriptor.values[i];

        if (v->value == SKEP__KIND__KIND_NONE)
            continue;
        const struct kind_row *k = kind_row((Skep__Kind)v->value);
        const ProtobufCFieldDescriptor *d =
            protobuf_c_message_descriptor_get_field(&skep__object__descriptor, (unsigned)v->value);

        ck_assert_msg(k != NULL, "%s has no row in ctl/model/kinds.c", v->name);
        ck_assert_msg(d != NULL, "Object has no field with the number of %s", v->name);
        for (size_t at = 0; at <= strlen(d->name); at++)
            ck_assert_int_eq(k->name[at], d->name[at] == '_' ? ' ' : d->name[at]);
        const ProtobufCFieldDescriptor *id =
            protobuf_c_message_descriptor_get_field_by_name(d->descriptor, "id");

        ck_assert(id != NULL && id->offset == offsetof(Skep__Node, id));
        ck_assert_ptr_eq(kind_row_named(k->name), k);
        ck_assert(k->url == NULL || kind_row_at_url(k->url) == k);
        ck_assert((k->flags & ROW_PLAIN) == 0 ||
                  (kind_row_spec_type(k) != NULL && k->listing != NULL));
    }
}

TEST(event_filters_are_sorted_keys)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct strings keys = kind_rows_event_filters(&a);

    ck_assert(strings_has(&keys, "secret") && strings_has(&keys, "label"));
    ck_assert(!strings_has(&keys, "task"));
    for (size_t i = 1; i < keys.count; i++)
        ck_assert_str_lt(keys.items[i - 1], keys.items[i]);
    ck_assert_ptr_null(keys.items[keys.count]);
}
