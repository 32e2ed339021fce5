/* Declares what the parts of reconcile.h share: values (objects.c), rtnetlink (rtnetlink.c), and
 * the comparison (reconcile.c). */
#ifndef SKEP_AGENTD_NETWORKS_RECONCILE_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_RECONCILE_INTERNAL_H

#include "agentd/networks/linux/link.h"
#include "agentd/networks/reconcile/reconcile.h"

/* Adds a zeroed object. */
struct object *objects_append(struct objects *s);
/* Sorts the objects by their keys, and keeps the last one of each key. */
void objects_sort(struct objects *s);
/* Compares the keys of two objects. */
int object_compare(const void *a, const void *b);

enum { OBJECT_TEXT_BYTES = 200 };
/* Returns "route", "fdb" … */
const char *object_kind_name(const struct object *x);
/* Writes an object as iproute2 does, with the devices' names from links. */
const char *object_format(const struct object *x, const struct links *links,
                          char ret[OBJECT_TEXT_BYTES]);

/* Adds a message to the batch that makes the object, replacing one with its key, or removes it. */
void object_put(const struct reconcile *r, const struct object *x, bool add, uint32_t tag);
/* Reads the kernel's objects into r->found, sorted. */
int objects_load(struct reconcile *r, struct err *e) MUST_CHECK;

#endif
