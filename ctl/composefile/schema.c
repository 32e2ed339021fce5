#include "ctl/composefile/schema.h"

#include <string.h>

enum { NAME_CHARS_MAX = 48, NEAR_MAX = 3 };

const struct key *schema_find(const struct key *keys, const char *name)
{
    for (; keys->name != NULL; keys++) {
        if (strcmp(keys->name, name) == 0)
            return keys;
    }
    return NULL;
}

/* Characters to add, drop or change to get from a to b (Levenshtein); a and b are short. */
static size_t distance(const char *a, const char *b)
{
    size_t row[NAME_CHARS_MAX + 1];
    size_t size = strlen(b);

    for (size_t i = 0; i <= size; i++)
        row[i] = i;
    for (size_t i = 0; a[i] != '\0'; i++) {
        size_t diagonal = row[0];

        row[0] = i + 1;
        for (size_t k = 1; k <= size; k++) {
            size_t changed = diagonal + (a[i] != b[k - 1] ? 1 : 0);

            diagonal = row[k];
            row[k] = MIN(changed, MIN(row[k], row[k - 1]) + 1);
        }
    }
    return row[size];
}

const char *schema_nearest(const struct key *keys, const char *name)
{
    const char *nearest = NULL;
    size_t least = NEAR_MAX + 1;

    for (; keys->name != NULL && strlen(name) <= NAME_CHARS_MAX; keys++) {
        size_t changes = distance(name, keys->name);

        if (keys->fate != FATE_REFUSED && changes < least && changes <= strlen(name) / 2) {
            least = changes;
            nearest = keys->name;
        }
    }
    return nearest;
}
