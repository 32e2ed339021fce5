#include "ctl/stack/objects.h"

#include <stdlib.h>

#include "common/text.h"
#include "ctl/parse/parse.h"

void stack_filter(struct ctl *c, Skep__ObjectFilter *f, const char *stack)
{
    kv_set(&c->arena, &f->n_labels, &f->labels, STACK_LABEL, stack != NULL ? stack : "");
}

const char *stack_network_name(const Skep__Object *o)
{
    const Skep__NetworkSpec *spec =
        o->object_case == SKEP__OBJECT__OBJECT_NETWORK ? o->network->spec : NULL;

    return spec != NULL && spec->annotations != NULL ? spec->annotations->name : "";
}

static const char *name_of(const Skep__Object *o)
{
    struct file_object file;

    if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE)
        return service_name(o->service);
    return file_object_from(o, &file) ? file.annotations->name : stack_network_name(o);
}

static int compare_names(const void *a, const void *b)
{
    return text_compare_natural(name_of(*(Skep__Object *const *)a),
                                name_of(*(Skep__Object *const *)b));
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
