/* Finds and filters tasks, and the specs that they were made from. */
#ifndef SKEP_CTL_OPS_TASK_H
#define SKEP_CTL_OPS_TASK_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* Caches revisions, so that revisions_find() fetches each spec once for many tasks: revisions
 * repeat in a task history. `service` is the task's service, or NULL. */
struct revision;
struct revisions {
    struct revision **buckets; /* a hash table; NULL while it is empty */
};
/* Fetches a task by id, by the name of its container or as `service ps` calls it: "web.1" is the
 * newest task there. */
int task_get(struct context *c, const char *ref, Skep__Task **ret, struct err *e) MUST_CHECK;
/* List the tasks of these services or nodes; none if count is 0. */
int tasks_of_services(struct context *c, char *const *ids, size_t count, struct objects *ret,
                      struct err *e) MUST_CHECK;
int tasks_of_nodes(struct context *c, char *const *ids, size_t count, struct objects *ret,
                   struct err *e) MUST_CHECK;
/* Returns a task's JSON as `inspect` shows it; the caller owns it. */
json_t *task_json(struct context *c, const Skep__Task *t);
const Skep__ServiceSpec *revisions_find(struct context *c, struct revisions *known,
                                        const Skep__Task *t, const Skep__Service *service);
/* The spec that a task was made from: its service's current one or an older revision; NULL when it
 * is gone. */
const Skep__ServiceSpec *task_spec(struct context *c, const Skep__Task *t,
                                   const Skep__Service *service);
/* Fills f from c->filters: id, name, node, desired-state. */
int tasks_filter(struct context *c, Skep__ObjectFilter *f, bool with_node,
                 struct err *e) MUST_CHECK;
/* Orders tasks of one slot, the newest first. */
int task_compare_age(const Skep__Task *a, const Skep__Task *b);

/* Tells whether t has a health check, from its service's spec or from its image. */
bool task_has_health_check(const Skep__Task *t, const Skep__ServiceSpec *spec);
/* t may be NULL. */
bool task_has_container(const Skep__Task *t);

#endif
