/* Manages objects: one block of memory each, reference counts, and the fields that all kinds
 * have. test_kinds checks that every kind has the layout that is assumed here. */
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
#include "managerd/store/internal.h"

/* In front of every object. Counts are plain: only the loop thread changes them. */
struct header {
    uint32_t refs;
    uint32_t size; /* of the block */
    uint64_t digest;
};
static_assert(sizeof(struct header) % 8 == 0, "objects are aligned to 8");

static struct header *header_of(const void *object)
{
    return (struct header *)(uintptr_t)object - 1;
}

/* Does not depend on how this program lays an object out: other versions have to agree. */
static uint64_t digest_of(const ProtobufCMessage *m, const struct message_size *size)
{
    const struct any_object *o = (const struct any_object *)m;

    return hash_str(o->id, hash_u64(o->meta->version, size->packed));
}

const ProtobufCMessage *object_new(const ProtobufCMessage *m, const struct message_size *size)
{
    size_t block = sizeof(struct header) + size->structs + size->bytes;
    struct header *h = xmalloc(block);

    ASSERT(block <= UINT32_MAX);
    *h = (struct header){ .refs = 1, .size = (uint32_t)block, .digest = digest_of(m, size) };
    return message_clone_at(h + 1, m, size);
}

const void *object_ref(const void *object)
{
    struct header *h = header_of(object);

    ASSERT(h->refs > 0 && h->refs < UINT32_MAX);
    h->refs++;
    return object;
}

void object_unref(const void *object)
{
    if (object == NULL)
        return;
    struct header *h = header_of(object);

    ASSERT(h->refs > 0);
    if (--h->refs > 0)
        return;
    /* Wipes all objects but tasks: specs may hold secrets, keys and passwords, while tasks come and
     * go by the thousand. */
    if (((const ProtobufCMessage *)object)->descriptor != &skep__task__descriptor)
        explicit_bzero(h, h->size);
    free(h);
}

size_t object_size(const ProtobufCMessage *object)
{
    return header_of(object)->size;
}

uint64_t object_digest(const ProtobufCMessage *object)
{
    return object != NULL ? header_of(object)->digest : 0;
}

const char *object_id(const ProtobufCMessage *object)
{
    return ((const struct any_object *)object)->id;
}

const Skep__Meta *object_meta(const ProtobufCMessage *object)
{
    return ((const struct any_object *)object)->meta;
}

const ProtobufCMessage *object_spec(const ProtobufCMessage *object, Skep__Kind kind)
{
    uint32_t offset = kind_info(kind)->spec_offset;

    if (offset == 0)
        return NULL;
    return *(const ProtobufCMessage *const *)(const void *)((const uint8_t *)object + offset);
}

/* Every spec begins with its annotations. */
struct any_spec {
    ProtobufCMessage base;
    Skep__Annotations *annotations;
};

const Skep__Annotations *object_annotations(const ProtobufCMessage *object)
{
    Skep__Kind kind = object_kind(object);

    if (kind == SKEP__KIND__KIND_NONE)
        return NULL;
    const struct any_spec *spec = (const struct any_spec *)object_spec(object, kind);
    return spec != NULL ? spec->annotations : NULL;
}

const char *object_name(const ProtobufCMessage *object)
{
    if (object->descriptor == &skep__node__descriptor) {
        const Skep__Node *node = (const Skep__Node *)object;

        return node->description != NULL ? node->description->hostname : "";
    }
    const Skep__Annotations *annotations = object_annotations(object);
    return annotations != NULL ? annotations->name : "";
}

const ProtobufCMessage *object_unwrap(const Skep__Object *wrapped, Skep__Kind *ret_kind)
{
    /* All members of the union are pointers to messages. */
    const ProtobufCMessage *object =
        wrapped != NULL ? (const ProtobufCMessage *)wrapped->node : NULL;

    if (wrapped == NULL || wrapped->object_case == SKEP__OBJECT__OBJECT__NOT_SET || object == NULL)
        return NULL;
    *ret_kind = object_kind(object);
    return object;
}

void object_wrap(const ProtobufCMessage *object, Skep__Kind kind, Skep__Object *ret_wrapped)
{
    skep__object__init(ret_wrapped);
    ret_wrapped->object_case = kind_info(kind)->object_case;
    ret_wrapped->node = (Skep__Node *)(uintptr_t)object;
}
