/* Searches and sorts arrays of strings. Pure. */
#ifndef SKEP_COMMON_TEXT_LIST_H
#define SKEP_COMMON_TEXT_LIST_H

#include <stdbool.h>
#include <string.h>

static inline bool text_list_has(char *const *list, size_t count, const char *text)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(list[i], text) == 0)
            return true;
    }
    return false;
}

/* Compares two entries for qsort() and bsearch(). */
static inline int text_list_compare(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

#endif
