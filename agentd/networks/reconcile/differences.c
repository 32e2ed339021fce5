#include "agentd/networks/reconcile/reconcile.h"

#include <stdarg.h>

void differences_add(struct differences *d, const char *what, const char *problem,
                     const char *object_format, ...)
{
    Skep__NetworkDifference *item;
    char object[256];
    va_list args;

    if (d->count++ >= DIFFERENCES_MAX || d->arena == NULL)
        return;
    va_start(args, object_format);
    /* The text may be truncated: it is only for operators to read. */
    (void)vsnprintf(object, sizeof(object), object_format, args);
    va_end(args);
    item = MESSAGE_NEW(d->arena, network_difference);
    item->network_id = arena_strdup(d->arena, d->network_id != NULL ? d->network_id : "");
    item->what = arena_strdup(d->arena, what);
    item->object = arena_strdup(d->arena, object);
    item->problem = arena_strdup(d->arena, problem);
    d->items[d->count - 1] = item;
}
