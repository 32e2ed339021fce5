/* managerd/store/kinds.c: every kind of proto/ has a row, and the layout that the store assumes. */
#include "managerd/store/kinds.h"

#include <stdlib.h>
#include <strings.h>

#include "test/lib/unit.h"

static const ProtobufCFieldDescriptor *field(const ProtobufCMessageDescriptor *d, const char *name)
{
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(d, name);

    ck_assert_msg(f != NULL, "%s has no field %s", d->name, name);
    return f;
}

TEST_LOOP(every_kind_has_a_row, 1, skep__kind__descriptor.n_values)
{
    const ProtobufCEnumValue *value = &skep__kind__descriptor.values[_i];

    ck_assert_msg(kind_valid(value->value) && kind_info((Skep__Kind)value->value)->text != NULL,
                  "%s has no row in managerd/store/kinds.c", value->name);
    const struct kind_info *k = kind_info((Skep__Kind)value->value);
    const ProtobufCFieldDescriptor *member = field(&skep__object__descriptor, k->text);

    ck_assert_int_eq(strcasecmp(value->name + sizeof("KIND_") - 1, k->text), 0);
    ck_assert_int_eq(kind_find(k->text), value->value);
    ck_assert_ptr_eq(member->descriptor, k->descriptor);
    ck_assert_uint_eq(member->id, k->object_case);
    ck_assert(k->redact != NULL);
}

TEST(every_member_of_object_is_a_kind)
{
    for (unsigned i = 0; i < skep__object__descriptor.n_fields; i++)
        ck_assert_msg(kind_find(skep__object__descriptor.fields[i].name) != SKEP__KIND__KIND_NONE,
                      "Object.%s has no kind", skep__object__descriptor.fields[i].name);
}

TEST_LOOP(objects_and_specs_begin_alike, 1, kind_count())
{
    const struct kind_info *k = kind_info((Skep__Kind)_i);

    ck_assert_uint_eq(field(k->descriptor, "id")->offset, offsetof(Skep__Node, id));
    ck_assert_uint_eq(field(k->descriptor, "meta")->offset, offsetof(Skep__Node, meta));
    if (k->spec_offset == 0) {
        ck_assert_uint_eq(k->traits & (KIND_UNIQUE_NAMES | KIND_LABEL_FILTER), 0);
        return;
    }
    const ProtobufCFieldDescriptor *spec = field(k->descriptor, "spec");

    ck_assert_uint_eq(spec->offset, k->spec_offset);
    ck_assert_uint_eq(field(spec->descriptor, "annotations")->offset, sizeof(ProtobufCMessage));
}
