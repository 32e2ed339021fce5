/* Reads and shows objects of the kinds that have ROW_PLAIN (ctl/model/kinds.h). Everything but the
 * JSON lives in the context's arena. */
#ifndef SKEP_CTL_OPS_PLAIN_OBJECT_H
#define SKEP_CTL_OPS_PLAIN_OBJECT_H

#include "ctl/client/objects.h"
#include "ctl/model/kinds.h"

/* Fetches an object by id, name or unique id prefix. Its spec and annotations are not NULL. */
int plain_object_get(struct context *c, const struct kind_row *k, const char *ref,
                     struct object_parts *ret, struct err *e) MUST_CHECK;
/* Fills f from c->filters: id, label, name. */
int plain_object_filter(struct context *c, Skep__ObjectFilter *f, struct err *e) MUST_CHECK;

struct plain_objects {
    size_t count;
    struct object_parts *items;
};
/* Lists the objects that match filter (NULL: all), sorted by name. */
int plain_object_list(struct context *c, const struct kind_row *k, const Skep__ObjectFilter *filter,
                      struct plain_objects *ret, struct err *e) MUST_CHECK;
/* Returns the JSON that `inspect` shows; the caller owns it. */
json_t *plain_object_json(const struct object_parts *o);

#endif
