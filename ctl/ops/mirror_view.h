/* Describes mirrors to operators: whether their data would survive the loss of a host right now,
 * and which volumes have yet to reach one. All but mirror_view_list() are pure. */
#ifndef SKEP_CTL_OPS_MIRROR_VIEW_H
#define SKEP_CTL_OPS_MIRROR_VIEW_H

#include <jansson.h>

#include "common/model/mirror.h"
#include "ctl/client/objects.h"

/* Lists the mirrors. Managers that are too old for them have none. */
int mirror_view_list(struct context *c, struct objects *ret, struct err *e) MUST_CHECK;
/* These return NULL if the list has no such mirror. */
const Skep__Mirror *mirror_view_get(const struct objects *mirrors, const char *id);
const Skep__Mirror *mirror_view_asked(const struct objects *mirrors, const Skep__ServiceSpec *spec);

/* Tells whether a mount is of a volume on the host's own disk, which a mirror could hold. */
bool mirror_view_is_local(const Skep__Mount *m);
/* Tells whether a service that claims v asks for a mirror for it. */
bool mirror_view_wants(const Skep__Service *s, const Skep__Volume *v);
/* Tells the same of any of these services. */
bool mirror_view_any_wants(const struct objects *services, const Skep__Volume *v);

struct mirror_state {
    enum mirror_safety safety;
    const char *brief; /* "two copies (m1, m2)" */
    const char *cause; /* "node m2 is down" */
};
struct mirror_state mirror_view_state(struct arena *a, const Skep__Mirror *m,
                                      const struct objects *nodes);
/* Does the same with the nodes of the two sides, which may be NULL. */
struct mirror_state mirror_view_state_on(struct arena *a, const Skep__Mirror *m,
                                         const Skep__Node *active, const Skep__Node *standby);
/* Returns a sentence without its full stop that says whether the data would survive a loss. */
const char *mirror_view_sentence(struct arena *a, const Skep__Mirror *m,
                                 const struct objects *nodes);
/* Returns what `inspect` shows; the caller owns it. */
json_t *mirror_view_json(const Skep__Mirror *m, const struct objects *nodes);

#endif
