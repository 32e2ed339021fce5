#include "common/alike.h"

#include <stdbool.h>
#include <string.h>

#include "common/mem.h"

enum { SIZE_MAX_ALIKE = 40, LONG_WORD = 5 };

/* Returns the edit distance: letters that are missing, extra, wrong, or swapped with a
 * neighbour. */
static size_t distance(const char *a, size_t a_size, const char *b, size_t b_size)
{
    size_t rows[3][SIZE_MAX_ALIKE + 1];

    for (size_t k = 0; k <= b_size; k++)
        rows[0][k] = k;
    for (size_t i = 1; i <= a_size; i++) {
        const size_t *above = rows[(i - 1) % 3], *before = rows[(i + 1) % 3];
        size_t *row = rows[i % 3];

        row[0] = i;
        for (size_t k = 1; k <= b_size; k++) {
            row[k] = MIN(MIN(above[k], row[k - 1]) + 1, above[k - 1] + (a[i - 1] != b[k - 1]));
            if (i > 1 && k > 1 && a[i - 1] == b[k - 2] && a[i - 2] == b[k - 1])
                row[k] = MIN(row[k], before[k - 2] + 1);
        }
    }
    return rows[a_size % 3][b_size];
}

/* Tells whether a and b are equally long and each '-'-separated part of a is a part of b. */
static bool same_parts(const char *a, size_t a_size, const char *b, size_t b_size)
{
    for (size_t at = 0, end; at < a_size && a_size == b_size; at = end + 1) {
        bool found = false;

        for (end = at; end < a_size && a[end] != '-'; end++)
            ;
        for (size_t k = 0; k + (end - at) <= b_size && !found; k++)
            found = (k == 0 || b[k - 1] == '-') && memcmp(a + at, b + k, end - at) == 0 &&
                    (k + (end - at) == b_size || b[k + (end - at)] == '-');
        if (!found)
            return false;
    }
    return a_size == b_size;
}

void alike_try(struct alike *a, const char *word)
{
    size_t size = strlen(word), limit = a->size < LONG_WORD ? 1 : 2, cost;

    if (a->size < 2 || a->size > SIZE_MAX_ALIKE || size > SIZE_MAX_ALIKE)
        return;
    cost = distance(a->typed, a->size, word, size);
    if (cost > limit && same_parts(a->typed, a->size, word, size))
        cost = limit;
    else if (cost > limit && a->size > 2 && strncmp(word, a->typed, a->size) == 0)
        cost = SIZE_MAX_ALIKE + size; /* prefers the shortest word with this prefix */
    else if (cost > limit)
        return;
    if (a->best == NULL || cost < a->cost) {
        a->best = word;
        a->cost = cost;
    }
}
