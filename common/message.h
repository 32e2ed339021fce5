/* Copies protobuf-c messages into single blocks of memory, compares them and measures them exactly,
 * driven by their descriptors. Messages nest as deep as the .proto files say, no deeper, so
 * recursion is bounded. proto3 only: no required fields, no defaults. Any thread. */
#ifndef SKEP_COMMON_MESSAGE_H
#define SKEP_COMMON_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <protobuf-c/protobuf-c.h>

#include "common/arena.h"

struct message_size {
    size_t structs; /* bytes of structs and arrays, each rounded up to 8 */
    size_t bytes;   /* bytes of strings and byte fields, not aligned */
    size_t packed;  /* = protobuf_c_message_get_packed_size() */
    bool damaged;   /* protobuf-c has taken it, but would not take what it packs it to */
};

/* Returns the memory that a message and everything it points to need. */
struct message_size message_measure(const ProtobufCMessage *m);
/* Copies m and all it points to into mem (aligned to 8, structs + bytes of message_measure(m)).
 * The copy must not be given to free_unpacked. Absent strings become "". */
ProtobufCMessage *message_clone_at(void *mem, const ProtobufCMessage *m,
                                   const struct message_size *size);
/* Copies m into one malloc'ed block: free() releases everything. */
ProtobufCMessage *message_clone(const ProtobufCMessage *m);
ProtobufCMessage *message_clone_arena(struct arena *a, const ProtobufCMessage *m);

/* Wipes and frees a message that is one block, as message_clone() and rpc_decode() make it: it may
 * hold secrets. NULL is allowed. */
void message_free(ProtobufCMessage *m);

/* Returns true when both messages are NULL, or have the same type and would pack to the same
 * bytes. */
bool message_equal(const ProtobufCMessage *a, const ProtobufCMessage *b);

/* Returns how many values a field has. A singular field has 1 if it would be packed, else 0. */
size_t message_field_count(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f);
/* Returns the address of value i < message_field_count(): of an int32_t, a char *, a message
 * pointer … */
void *message_field_at(ProtobufCMessage *m, const ProtobufCFieldDescriptor *f, size_t i);
/* Unsets a field without freeing what it pointed to. */
void message_field_clear(ProtobufCMessage *m, const ProtobufCFieldDescriptor *f);

/* memory for protobuf-c's unpack functions; what they return lives as long as the arena and is not
 * given to free_unpacked. */
ProtobufCAllocator message_arena_allocator(struct arena *a);

#endif
