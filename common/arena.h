/* A bump allocator for one request or one loop iteration: everything is freed at once. Memory comes
 * zeroed. Building a protobuf answer out of borrowed store objects and arena arrays needs no copy
 * of the objects. */
#ifndef SKEP_COMMON_ARENA_H
#define SKEP_COMMON_ARENA_H

#include <stddef.h>

#include "common/mem.h"

struct arena_block;
struct arena {
    struct arena_block *blocks;
};

void arena_deinit(struct arena *a);
/* Empties the arena and keeps its largest block for the next use. */
void arena_reset(struct arena *a);
#define CLEANUP_ARENA __attribute__((cleanup(arena_deinit)))

/* Returns the bytes that the arena holds, used or not. */
size_t arena_size(const struct arena *a);

/* Aligned for any type. Never NULL. */
void *arena_alloc(struct arena *a, size_t size);
void *arena_array(struct arena *a, size_t count, size_t size);
void *arena_dup(struct arena *a, const void *mem, size_t size);
/* Returns the first count pointers of list in an array with room for one more. The list may come
 * from anywhere, such as a decoded message; it is copied unless this function has left room in it.
 */
void *arena_grow_list(struct arena *a, void *list, size_t count);
/* Appends a pointer to such a list, or to the repeated field list[0..count). */
#define LIST_ADD(a, count, list, item)                                                             \
    do {                                                                                           \
        (list) = arena_grow_list((a), (list), (count));                                            \
        (list)[(count)++] = (item);                                                                \
    } while (0)
char *arena_strdup(struct arena *a, const char *s);
char *arena_printf(struct arena *a, const char *format, ...) PRINTF(2, 3);
#define ARENA_NEW(a, type) ((type *)arena_alloc((a), sizeof(type)))
/* Returns an initialised top-level protobuf message: MESSAGE_NEW(a, driver) is a Skep__Driver *. */
#define MESSAGE_NEW(a, name)                                                                       \
    ({                                                                                             \
        typeof(skep__##name##__unpack(NULL, 0, NULL)) new_ = arena_alloc((a), sizeof(*new_));      \
        skep__##name##__init(new_);                                                                \
        new_;                                                                                      \
    })

#endif
