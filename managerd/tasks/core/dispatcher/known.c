/* Keeps sets of ids. */
#include <string.h>

#include "common/assert.h"
#include "managerd/tasks/core/dispatcher/internal.h"

void known_add(struct known_id **set, const char *id)
{
    struct known_id *k;

    if (known_has(*set, id))
        return;
    k = xcalloc(1, sizeof(*k));
    ASSERT(strlen(id) <= ID_CHARS);
    memcpy(k->id, id, strlen(id) + 1);
    HASH_ADD_STR(*set, id, k);
}

bool known_has(struct known_id *set, const char *id)
{
    struct known_id *k;

    HASH_FIND_STR(set, id, k);
    return k != NULL;
}

bool known_remove(struct known_id **set, const char *id)
{
    struct known_id *k;

    HASH_FIND_STR(*set, id, k);
    if (k == NULL)
        return false;
    HASH_DEL(*set, k);
    free(k);
    return true;
}

void known_clear(struct known_id **set)
{
    struct known_id *k, *next;

    HASH_ITER(hh, *set, k, next)
    {
        HASH_DEL(*set, k);
        free(k);
    }
}
