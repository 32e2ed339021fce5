/* Keeps Skep's own fields of a spec in an update by a client that does not know them. */
#include <string.h>

#include "ctl/model/fields.h"
#include "ctl/model/members.h"

static size_t value_size(const ProtobufCFieldDescriptor *d)
{
    if (d->label == PROTOBUF_C_LABEL_REPEATED || d->type == PROTOBUF_C_TYPE_STRING ||
        d->type == PROTOBUF_C_TYPE_MESSAGE)
        return sizeof(void *);
    if (d->type == PROTOBUF_C_TYPE_BYTES)
        return sizeof(ProtobufCBinaryData);
    return d->type == PROTOBUF_C_TYPE_INT64 || d->type == PROTOBUF_C_TYPE_UINT64 ? sizeof(int64_t)
                                                                                 : sizeof(int32_t);
}

void fields_keep_extensions(const json_t *o, const struct field *fields,
                            const ProtobufCMessage *old, ProtobufCMessage *m)
{
    for (const struct field *f = fields; f->key != NULL; f++) {
        const ProtobufCFieldDescriptor *d = field_descriptor(f, m->descriptor);
        const json_t *sent = json_member(o, f->key);

        if (d == NULL && f->fields != NULL)
            fields_keep_extensions(sent, f->fields, old, m);
        if (d == NULL || sent != NULL || (f->flags & FIELD_EXTENSION) == 0)
            continue;
        memcpy(field_member(m, d->offset), field_member(old, d->offset), value_size(d));
        if (d->label == PROTOBUF_C_LABEL_REPEATED)
            *(size_t *)field_member(m, d->quantifier_offset) =
                *(size_t *)field_member(old, d->quantifier_offset);
    }
}
