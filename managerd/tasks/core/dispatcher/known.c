/* Keeps sets of ids. */
#include <string.h>

#include "common/assert.h"
#include "managerd/tasks/core/dispatcher/internal.h"

void *known_find(struct known_id *set, const char *id)
{
    struct known_id *k;

    HASH_FIND_STR(set, id, k);
    return k;
}

void *known_add_sized(struct known_id **set, const char *id, size_t size)
{
    struct known_id *k = known_find(*set, id);

    if (k != NULL)
        return k;
    k = xcalloc(1, size);
    ASSERT(strlen(id) <= ID_CHARS);
    memcpy(k->id, id, strlen(id) + 1);
    HASH_ADD_STR(*set, id, k);
    return k;
}

void known_add(struct known_id **set, const char *id)
{
    (void)known_add_sized(set, id, sizeof(struct known_id));
}

bool known_has(struct known_id *set, const char *id)
{
    return known_find(set, id) != NULL;
}

bool known_remove(struct known_id **set, const char *id)
{
    struct known_id *k = known_find(*set, id);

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
