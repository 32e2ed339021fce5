/* Describes volumes to operators, together with the state of their nodes and services. */
#ifndef SKEP_CTL_OPS_VOLUME_VIEW_H
#define SKEP_CTL_OPS_VOLUME_VIEW_H

#include <jansson.h>

#include "common/model/data.h"
#include "ctl/client/objects.h"

struct volume_view {
    struct objects nodes, services, mirrors;
};

/* Lists the volumes that are whole. */
int volume_list(struct context *c, struct objects *ret, struct err *e) MUST_CHECK;
/* Lists these too, and all of the view but its services, of which callers need different ones. */
int volume_view_read(struct context *c, struct volume_view *view, struct objects *ret_volumes,
                     struct err *e) MUST_CHECK;
/* Tells whether o is a local volume with a name and a holder; the functions below need both. */
bool volume_is_whole(const Skep__Object *o);
/* Tells whether a replica of s has the anonymous volume of this name. s may be NULL. */
bool volume_is_of_replica(const Skep__Service *s, const char *name);
bool volume_is_claimed_by_any(const Skep__Volume *v, const struct objects *services);
/* Tells whether the service of this name exists, and has not left v by `up -V` or `down`. */
bool volume_view_has_claimant(const struct volume_view *view, const Skep__Volume *v,
                              const char *name);
/* Tell whether this service, or any, claims v and still mounts it. */
bool volume_is_mounted_by(const Skep__Volume *v, const Skep__Service *s);
bool volume_view_is_mounted(const struct volume_view *view, const Skep__Volume *v);
/* Tells whether s mounts v by its present spec or in a task that has not ended. In doubt it does.
 */
bool volume_is_used_by(struct context *c, const Skep__Volume *v, const Skep__Service *s);
/* Gathers the facts for the verdict on a volume, or on the mirror m if v is NULL. */
struct data_facts volume_view_facts(const struct volume_view *view, const Skep__Volume *v,
                                    const Skep__Mirror *m);
/* Returns what `volume inspect` shows; the caller owns it. */
json_t *volume_view_json(const struct volume_view *view, const Skep__Volume *v);

#endif
