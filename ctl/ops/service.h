/* Creates, updates, removes and filters services. */
#ifndef SKEP_CTL_OPS_SERVICE_H
#define SKEP_CTL_OPS_SERVICE_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* What a rollback leaves as it is now. */
struct keep {
    bool replicas, secrets;
};
/* Fails if the leader may be too old to keep them. */
int keep_check(struct context *c, struct keep keep, struct err *e) MUST_CHECK;

/* Changes: one call each, warnings printed. */
int service_send_create(struct context *c, Skep__ServiceSpec *spec, Skep__Service **ret,
                        struct err *e) MUST_CHECK;
/* *ret is the service afterwards, NULL when the manager did not send it; ret may be NULL. */
int service_send_update(struct context *c, const Skep__ServiceUpdateRequest *body,
                        Skep__Service **ret, struct err *e) MUST_CHECK;
/* These two take a service as it was read, and return -ERR_CONFLICT if its spec has changed since.
 * The first stores the changes that the caller has made to s->spec. */
int service_send_spec(struct context *c, const Skep__Service *s, struct err *e) MUST_CHECK;
int service_send_rollback(struct context *c, const Skep__Service *s, struct keep keep,
                          struct err *e) MUST_CHECK;
/* Sets the number of replicas, or of a job's completions. Pure. */
int service_spec_scale(Skep__ServiceSpec *spec, uint64_t replicas, struct err *e) MUST_CHECK;
int service_send_remove(struct context *c, const char *ref, struct err *e) MUST_CHECK;
/* Works like service_send_create() for a service that does not start yet. */
int service_send_create_in(struct context *c, Skep__ServiceSpec *spec, Skep__RunState state,
                           Skep__Service **ret, struct err *e) MUST_CHECK;
int service_send_request(struct context *c, const Skep__ServiceCreateRequest *request,
                         Skep__Service **ret, struct err *e) MUST_CHECK;
/* Fails if the cluster is below the feature level that `what` needs. */
int cluster_need_level(struct context *c, uint32_t level, const char *what,
                       struct err *e) MUST_CHECK;
/* Stops all tasks of a service and keeps its spec, or starts it. A start also retries the tasks
 * that have failed for good. Neither waits for the tasks. */
int service_send_run(struct context *c, const char *ref, bool stop, struct err *e) MUST_CHECK;
/* Fills f from c->filters: id, label, mode, name. */
int services_filter(struct context *c, Skep__ObjectFilter *f, struct err *e) MUST_CHECK;
/* Tells whether a task of spec `a` may stay under spec `b`: no difference requires its replacement.
 */
bool specs_agree(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);

#endif
