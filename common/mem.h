/* Provides allocation that cannot fail, and cleanup attributes for memory and handles. Out of
 * memory aborts (crash-only); every externally sized allocation is capped by its caller first. A
 * cleanup variable is released at the end of its scope; TAKE_FD and TAKE_PTR move it out. */
#ifndef SKEP_COMMON_MEM_H
#define SKEP_COMMON_MEM_H

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#define MUST_CHECK __attribute__((warn_unused_result))
#define PRINTF(format_index, args_index) __attribute__((format(printf, format_index, args_index)))
#define ARRAY_LEN(a) (sizeof(a) / sizeof((a)[0]))
#undef MIN /* some system headers have their own */
#undef MAX
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#define CONTAINER_OF(ptr, type, member) ((type *)((char *)(ptr)-offsetof(type, member)))

void *xmalloc(size_t size);
void *xcalloc(size_t count, size_t size);
void *xrealloc(void *mem, size_t size);
/* Grows an array; aborts when count * size overflows. */
void *xrealloc_array(void *mem, size_t count, size_t size);
char *xstrdup(const char *s);
char *xstrndup(const char *s, size_t size);
char *xasprintf(const char *format, ...) PRINTF(1, 2);
void *xmemdup(const void *mem, size_t size);
/* Copies like memcpy(), and returns the end of the copy. */
void *mem_put(void *to, const void *from, size_t size);
/* Overwrites secrets with zeroes, so that the compiler keeps the writes. */
void mem_wipe(void *mem, size_t size);
/* Wipes, then frees. NULL is allowed. */
void xfree_secret(void *mem, size_t size);
/* Wipes and frees like xfree_secret(), for callers that do not know the size. */
void xfree_wiped(void *mem);

/* Makes room for one more item in a heap array. A full array doubles, to at least minimum items.
 * The arguments are evaluated more than once. */
#define ARRAY_RESERVE(items, count, capacity, minimum)                                             \
    do {                                                                                           \
        if ((count) == (capacity)) {                                                               \
            (capacity) = MAX((minimum), 2 * (capacity));                                           \
            (items) = xrealloc_array((items), (capacity), sizeof(*(items)));                       \
        }                                                                                          \
    } while (0)

void mem_cleanup_free(void *pointer_to_pointer);
void mem_cleanup_close(const int *fd);
void mem_cleanup_file(FILE **file);

#define CLEANUP_FREE __attribute__((cleanup(mem_cleanup_free)))
#define CLEANUP_CLOSE __attribute__((cleanup(mem_cleanup_close)))
#define CLEANUP_FILE __attribute__((cleanup(mem_cleanup_file)))

/* Moves ownership out of a cleanup variable. */
int mem_take_fd(int *fd);
#define TAKE_FD(fd) mem_take_fd(&(fd))
#define TAKE_PTR(p)                                                                                \
    ({                                                                                             \
        typeof(p) taken_ = (p);                                                                    \
        (p) = NULL;                                                                                \
        taken_;                                                                                    \
    })

#endif
