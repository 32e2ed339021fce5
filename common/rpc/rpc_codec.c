/* Decodes protobuf messages strictly. protobuf-c believes what it reads: it allocates whatever a
 * count times a size says, keeps unknown fields, lets a field come a million times and takes any
 * bytes for a string. So a walk over the wire format by the message's descriptor comes first,
 * refuses all of that, and measures what unpacking takes. A message that fits the budget is
 * unpacked into one block of that size. */
#include "common/rpc/rpc.h"

#include "common/assert.h"
#include "common/utf8.h"

enum { DEPTH_MAX = 16, BUDGET_BASE_BYTES = 64 << 10, BUDGET_FACTOR = 32, SINGULAR_FIELDS_MAX = 64 };
enum { METHOD_MAX = 9999 };

enum wire_type { WIRE_VARINT = 0, WIRE_64 = 1, WIRE_BYTES = 2, WIRE_32 = 5 };

/* While unpacking, protobuf-c keeps a note of each field: the first NOTES_FIRST on its stack, the
 * rest in allocations that double. */
enum { NOTES_FIRST = 16, NOTE_BYTES = 32 };

struct reader {
    const uint8_t *at, *end;
};

struct check {
    unsigned depth;
    size_t need; /* bytes that protobuf-c will ask for at most */
    struct err *e;
};

static bool read_varint(struct reader *r, uint64_t *ret)
{
    uint64_t value = 0;

    if (r->at < r->end && *r->at < 0x80) { /* most have one byte */
        *ret = *r->at++;
        return true;
    }
    for (unsigned shift = 0; shift < 70; shift += 7) {
        if (r->at == r->end)
            return false;
        uint8_t byte = *r->at++;

        if (shift == 63 && byte > 1)
            return false; /* beyond 64 bits */
        value |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            *ret = value;
            return true;
        }
    }
    return false;
}

static bool read_bytes(struct reader *r, uint64_t size, struct reader *ret)
{
    if (size > (uint64_t)(r->end - r->at))
        return false;
    *ret = (struct reader){ r->at, r->at + size };
    r->at += size;
    return true;
}

static enum wire_type wire_type_of(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return WIRE_64;
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
        return WIRE_32;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
    case PROTOBUF_C_TYPE_MESSAGE:
        return WIRE_BYTES;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM:
        break;
    }
    return WIRE_VARINT;
}

static int refuse(struct err *e, const ProtobufCMessageDescriptor *type, const char *field,
                  const char *why)
{
    return err_set(e, ERR_PROTO, "%s%s%s: %s", type->short_name, field[0] != '\0' ? "." : "", field,
                   why);
}

static int check_scalar(struct reader *r, const ProtobufCFieldDescriptor *f,
                        const ProtobufCMessageDescriptor *type, struct err *e)
{
    struct reader skipped;
    uint64_t value;

    switch (wire_type_of(f->type)) {
    case WIRE_VARINT:
        if (!read_varint(r, &value))
            return refuse(e, type, f->name, "not a number");
        if (f->type == PROTOBUF_C_TYPE_ENUM &&
            /* Passes methods of later versions: the server refuses the call and keeps the
             * connection. */
            !(f->descriptor == &skep__method__descriptor && value <= METHOD_MAX) &&
            (value > INT32_MAX ||
             protobuf_c_enum_descriptor_get_value(f->descriptor, (int)value) == NULL))
            return refuse(e, type, f->name, "unknown value");
        return 0;
    case WIRE_64:
        return read_bytes(r, 8, &skipped) ? 0 : refuse(e, type, f->name, "cut short");
    case WIRE_32:
        return read_bytes(r, 4, &skipped) ? 0 : refuse(e, type, f->name, "cut short");
    case WIRE_BYTES:
        break;
    }
    UNREACHABLE();
}

static size_t aligned(size_t size)
{
    return (size + 7) & ~(size_t)7;
}

/* Returns an upper bound for one value in a repeated field's array. */
static size_t element_bytes(const ProtobufCFieldDescriptor *f)
{
    return f->type == PROTOBUF_C_TYPE_BYTES ? sizeof(ProtobufCBinaryData) : sizeof(uint64_t);
}

static int check_message(struct check *c, struct reader r, const ProtobufCMessageDescriptor *type);

/* Strings, bytes, messages and packed scalars. */
static int check_bytes(struct check *c, struct reader body, const ProtobufCFieldDescriptor *f,
                       const ProtobufCMessageDescriptor *type)
{
    int rc = 0;

    if (f->type == PROTOBUF_C_TYPE_MESSAGE)
        return check_message(c, body, f->descriptor);
    if (f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_BYTES) {
        c->need += aligned((size_t)(body.end - body.at) + 1);
        return f->type == PROTOBUF_C_TYPE_BYTES ||
                       utf8_is_valid((const char *)body.at, (size_t)(body.end - body.at))
                   ? 0
                   : refuse(c->e, type, f->name, "not UTF-8 text");
    }
    while (rc == 0 && body.at < body.end) {
        c->need += element_bytes(f);
        rc = check_scalar(&body, f, type, c->e);
    }
    return rc;
}

/* Fields of later versions are kept as they came, unread. */
static int check_unknown(struct check *c, struct reader *r, unsigned wire_type,
                         const ProtobufCMessageDescriptor *type)
{
    const uint8_t *begin = r->at;
    struct reader skipped;
    uint64_t value;
    bool ok = false;

    if (wire_type == WIRE_VARINT)
        ok = read_varint(r, &value);
    else if (wire_type == WIRE_64)
        ok = read_bytes(r, 8, &skipped);
    else if (wire_type == WIRE_32)
        ok = read_bytes(r, 4, &skipped);
    else if (wire_type == WIRE_BYTES)
        ok = read_varint(r, &value) && read_bytes(r, value, &skipped);
    c->need += sizeof(ProtobufCMessageUnknownField) + aligned((size_t)(r->at - begin));
    return ok ? 0 : refuse(c->e, type, "", "malformed");
}

static int check_field(struct check *c, struct reader *r, unsigned wire_type,
                       const ProtobufCFieldDescriptor *f, const ProtobufCMessageDescriptor *type)
{
    bool repeated = f->label == PROTOBUF_C_LABEL_REPEATED;
    struct reader body;
    uint64_t size;

    if (repeated)
        c->need += element_bytes(f);
    if (wire_type == WIRE_BYTES && (repeated || wire_type_of(f->type) == WIRE_BYTES)) {
        if (!read_varint(r, &size) || !read_bytes(r, size, &body))
            return refuse(c->e, type, f->name, "cut short");
        return check_bytes(c, body, f, type);
    }
    if (wire_type != wire_type_of(f->type))
        return refuse(c->e, type, f->name, "of another type");
    return check_scalar(r, f, type, c->e);
}

static size_t notes_bytes(size_t fields)
{
    size_t bytes = 0;

    for (size_t piece = NOTES_FIRST, room = piece; room < fields; room += piece) {
        piece *= 2;
        bytes += piece * NOTE_BYTES;
    }
    return bytes;
}

/* Finds a field by its number; NULL: unknown. Tries first what follows last, the previous field:
 * fields mostly come in order. */
static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *type,
                                                  const ProtobufCFieldDescriptor *last, uint32_t id)
{
    const ProtobufCFieldDescriptor *next = last == NULL ? type->fields : last + 1;

    if (last != NULL && last->id == id)
        return last;
    if (next - type->fields < (ptrdiff_t)type->n_fields && next->id == id)
        return next;
    return protobuf_c_message_descriptor_get_field(type, id);
}

static int check_message(struct check *c, struct reader r, const ProtobufCMessageDescriptor *type)
{
    const ProtobufCFieldDescriptor *f = NULL;
    uint64_t seen = 0; /* singular fields, by index */
    uint64_t key;
    size_t fields = 0;
    int rc = 0;

    if (c->depth++ > DEPTH_MAX)
        return refuse(c->e, type, "", "nested too deep");
    c->need += aligned(type->sizeof_message);
    for (; rc == 0 && r.at < r.end; fields++) {
        if (!read_varint(&r, &key) || key >> 3 == 0 || key > UINT32_MAX)
            return refuse(c->e, type, "", "malformed");
        f = find_field(type, f, (uint32_t)(key >> 3));
        if (f == NULL) {
            rc = check_unknown(c, &r, key & 7, type);
            continue;
        }
        size_t index = (size_t)(f - type->fields);
        if (f->label != PROTOBUF_C_LABEL_REPEATED && index < SINGULAR_FIELDS_MAX) {
            if (seen & UINT64_C(1) << index)
                return refuse(c->e, type, f->name, "given twice");
            seen |= UINT64_C(1) << index;
        }
        rc = check_field(c, &r, key & 7, f, type);
    }
    c->need += notes_bytes(fields);
    c->depth--;
    return rc;
}

struct block {
    uint8_t *at;
    size_t left;
};

static void *block_alloc(void *ctx, size_t size)
{
    struct block *b = ctx;
    uint8_t *mem = b->at;

    size = aligned(size);
    if (size > b->left)
        return NULL; /* protobuf-c handles that */
    b->at += size;
    b->left -= size;
    return mem;
}

static void block_free_nothing(void *ctx, void *mem)
{
    (void)ctx, (void)mem;
}

int rpc_decode(const ProtobufCBinaryData *body, const ProtobufCMessageDescriptor *type,
               ProtobufCMessage **ret_message, struct err *e)
{
    struct reader r = { body->data, body->data + body->len };
    struct check c = { .e = e };

    if (body->len > RPC_MESSAGE_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "%s: more than %d bytes", type->short_name,
                       RPC_MESSAGE_BYTES_MAX);
    int rc = check_message(&c, r, type);
    if (rc < 0)
        return rc;
    if (c.need > BUDGET_BASE_BYTES + BUDGET_FACTOR * body->len)
        return refuse(e, type, "", "too much in it");

    /* protobuf-c allocates the message first, so freeing the message frees the whole block. */
    struct block block = { xmalloc(c.need), c.need };
    uint8_t *mem = block.at;
    ProtobufCAllocator allocator = { block_alloc, block_free_nothing, &block };
    ProtobufCMessage *message = protobuf_c_message_unpack(type, &allocator, body->len, body->data);
    if (message == NULL) {
        xfree_wiped(mem);
        return refuse(e, type, "", "malformed");
    }
    ASSERT((uint8_t *)message == mem);
    *ret_message = message;
    return 0;
}
