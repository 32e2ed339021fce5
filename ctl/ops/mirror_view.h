/* Describes mirrors to operators: whether their data would survive the loss of a host right now.
 * All but mirror_view_list() are pure. */
#ifndef SKEP_CTL_OPS_MIRROR_VIEW_H
#define SKEP_CTL_OPS_MIRROR_VIEW_H

#include <jansson.h>

#include "common/model/data.h"
#include "common/model/mirror.h"
#include "ctl/client/objects.h"

/* Lists the mirrors. Managers that are too old for them have none. */
int mirror_view_list(struct context *c, struct objects *ret, struct err *e) MUST_CHECK;
/* These return NULL if the list has no such mirror. */
const Skep__Mirror *mirror_view_get(const struct objects *mirrors, const char *id);
const Skep__Mirror *mirror_view_asked(const struct objects *mirrors, const Skep__ServiceSpec *spec);
/* Gathers the facts for the verdict on a mirror, which may be NULL. */
struct data_facts mirror_view_facts(const Skep__Mirror *m, const struct objects *nodes);

struct mirror_state {
    enum mirror_safety safety;
    bool advances;     /* a copy is under way; copies that differ may wait for an operator */
    const char *brief; /* "two copies (m1, m2)" */
    const char *cause; /* "node m2 is down" */
};
struct mirror_state mirror_view_state(struct arena *a, const Skep__Mirror *m,
                                      const struct objects *nodes);
/* Does the same for facts that have a mirror, and may have a volume on it. */
struct mirror_state mirror_view_state_of(struct arena *a, const struct data_facts *d);
/* Returns a sentence without its full stop that says whether the data would survive a loss. */
const char *mirror_view_sentence(struct arena *a, const Skep__Mirror *m,
                                 const struct objects *nodes);
/* Returns what `inspect` shows; the caller owns it. */
json_t *mirror_view_json(const struct data_facts *d);

#endif
