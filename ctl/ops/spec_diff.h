/* Lists the fields that differ between two specs, for plans and the history. It follows the rows in
 * ctl/model, so a new field needs no change here. Pure. */
#ifndef SKEP_CTL_OPS_SPEC_DIFF_H
#define SKEP_CTL_OPS_SPEC_DIFF_H

#include <jansson.h>
#include <stdbool.h>

#include "common/arena.h"
#include "proto/specs.pb-c.h"

/* All texts are safe to print: control characters are escaped, long values are shortened, and
 * values that look like passwords are replaced (redact.h). Registry credentials never appear. */
struct spec_change {
    const char *field;  /* the option's name, if there is one: "image", "env", "limit-memory" */
    const char *item;   /* the element of a list: "LOG_LEVEL", "/data"; "" if there is none */
    const char *before; /* NULL: it is added */
    const char *after;  /* NULL: it is removed */
};

struct spec_diff {
    size_t count;
    struct spec_change *changes;
};

/* Compares two service specs. If one is NULL, all fields of the other are listed. names maps ids,
 * such as those of networks, to the texts that are shown for them, and those of secrets and configs
 * to the numbers of their versions; it may be NULL. */
struct spec_diff spec_diff(struct arena *a, const Skep__ServiceSpec *before,
                           const Skep__ServiceSpec *after, const json_t *names);
struct spec_diff spec_diff_node(struct arena *a, const Skep__NodeSpec *before,
                                const Skep__NodeSpec *after);

/* Returns "~ replicas: 2 -> 3", "+ env MODE: fast" or "- constraint: node.role==manager". */
const char *spec_change_line(struct arena *a, const struct spec_change *change);
/* Tells whether it is a label that stacks and projects set for their own use. */
bool spec_change_is_bookkeeping(const struct spec_change *change);
/* Returns one line of at most about 80 characters: "image nginx:1.27, replicas 3, env MODE and 2
 * more", or "no change". */
const char *spec_diff_summary(struct arena *a, const struct spec_diff *diff);
/* Returns a list of objects with Field, Item, Old and New; a missing value is null. */
json_t *spec_diff_json(const struct spec_diff *diff);

#endif
