#include "agentd/networks/linux/pairs.h"

static const void *take(const void **next, size_t *count, size_t size)
{
    const void *item = *next;

    *next = (const char *)item + size;
    (*count)--;
    return item;
}

bool pairs_next(struct pairs *p)
{
    int order = 0;

    if (p->have_count == 0 && p->want_count == 0)
        return false;
    if (p->have_count == 0)
        order = 1;
    else if (p->want_count == 0)
        order = -1;
    else
        order = p->compare(p->have_next, p->want_next);
    p->have = order <= 0 ? take(&p->have_next, &p->have_count, p->size) : NULL;
    p->want = order >= 0 ? take(&p->want_next, &p->want_count, p->size) : NULL;
    return true;
}

bool pairs_have_all(struct pairs have_and_want)
{
    while (pairs_next(&have_and_want))
        if (have_and_want.have == NULL)
            return false;
    return true;
}
