#include "ctl/stack/objects.h"

#include <stdlib.h>

#include "common/text.h"
#include "ctl/model/kinds.h"
#include "ctl/parse/parse.h"

void stack_filter(struct ctl *c, Skep__ObjectFilter *f, const char *stack)
{
    kv_set(&c->arena, &f->n_labels, &f->labels, STACK_LABEL, stack != NULL ? stack : "");
}

const char *stack_object_name(const Skep__Object *o)
{
    struct object_parts parts;

    return object_parts(o, &parts) && parts.annotations != NULL ? parts.annotations->name : "";
}

static int compare_names(const void *a, const void *b)
{
    return text_compare_natural(stack_object_name(*(Skep__Object *const *)a),
                                stack_object_name(*(Skep__Object *const *)b));
}

int stack_list(struct ctl *c, Skep__Kind kind, const char *stack, struct objects *ret,
               struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;

    stack_filter(c, &f, stack);
    int rc = object_list(ctl_context(c), kind, &f, ret, e);

    if (rc == 0 && ret->count > 1)
        qsort(ret->items, ret->count, sizeof(*ret->items), compare_names);
    return rc;
}
