#include "ctl/ops/plain_object.h"

#include <stdlib.h>

#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/ops/filter.h"

static bool read_parts(const Skep__Object *o, const struct kind_row *k, struct object_parts *ret)
{
    return object_parts(o, ret) && ret->row == k && ret->annotations != NULL;
}

int plain_object_get(struct context *c, const struct kind_row *k, const char *ref,
                     struct object_parts *ret, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(c, k->kind, ref, &o, e);

    if (rc == -ERR_NOT_FOUND)
        return err_set(e, ERR_NOT_FOUND, "no such %s: %.80s", k->name, ref);
    if (rc == 0 && !read_parts(o, k, ret))
        return err_set(e, ERR_PROTO, "managerd answered with something else than a %s", k->name);
    return rc;
}

int plain_object_filter(struct context *c, Skep__ObjectFilter *f, struct err *e)
{
    static const char *const keys[] = { "id", "label", "name", "names", NULL };

    return filter_fill(c, keys, f, e);
}

static int compare_names(const void *a, const void *b)
{
    const struct object_parts *x = a, *y = b;

    return text_compare_natural(x->annotations->name, y->annotations->name);
}

int plain_object_list(struct context *c, const struct kind_row *k, const Skep__ObjectFilter *filter,
                      struct plain_objects *ret, struct err *e)
{
    struct objects list;
    int rc = object_list(c, k->kind, filter, &list, e);

    if (rc < 0)
        return rc;
    *ret = (struct plain_objects){ 0, arena_array(c->arena, list.count, sizeof(*ret->items)) };
    for (size_t i = 0; i < list.count; i++)
        ret->count += read_parts(list.items[i], k, &ret->items[ret->count]);
    if (ret->count > 1)
        qsort(ret->items, ret->count, sizeof(*ret->items), compare_names);
    return 0;
}

json_t *plain_object_json(const struct object_parts *o)
{
    json_t *json = json_object_head(o->id, o->meta);

    (void)json_object_set_new(json, "Spec", fields_json(o->row->fields, o->spec));
    return json;
}
