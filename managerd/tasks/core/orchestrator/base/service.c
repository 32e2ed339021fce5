/* Finds a task's spec, and compares it with the service's current spec. */
#include <string.h>

#include "common/message.h"
#include "managerd/model/constraint.h"
#include "managerd/model/placement.h"
#include "managerd/model/secret_rollout.h"
#include "managerd/tasks/core/orchestrator/base/base.h"

bool service_fits_node(const struct pass *p, const Skep__Node *node)
{
    struct matches x = matcher_of_service(p->env->matcher, p->service);

    return matches_meet(&x, node) && node_platform_match(x.placement, node);
}

/* Tells whether a task may have been placed by other rules than the service's current ones. */
static bool has_other_placement(const struct store *s, const Skep__Service *service)
{
    uint64_t same_version = service->meta->spec_version;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->spec_version == service->meta->spec_version || t->spec_version == same_version)
            continue;
        const Skep__Revision *r = store_task_revision(s, t);

        if (r == NULL || r->spec->task == NULL ||
            !message_equal((const ProtobufCMessage *)r->spec->task->placement,
                           (const ProtobufCMessage *)service->spec->task->placement))
            return true;
        same_version = t->spec_version;
    }
    return false;
}

bool service_is_matched(struct pass *p, const Skep__Service *service)
{
    struct matches x = matcher_of_service(p->env->matcher, service);

    if (x.table == NULL ||
        (!service_is_global(service->spec) && !has_other_placement(p->env->store, service)) ||
        matches_complete(&x))
        return true;
    p->wake_ms = MIN(p->wake_ms, p->env->now_ms + MATCHER_RETRY_MS);
    return false;
}

Skep__TaskState service_goal(const Skep__Service *service)
{
    return service_is_job(service->spec) ? SKEP__TASK_STATE__TASK_COMPLETE
                                         : SKEP__TASK_STATE__TASK_RUNNING;
}

/* ---- differences ---- */

static const char *registry_auth(const Skep__TaskSpec *t)
{
    return t->container != NULL ? t->container->registry_auth : "";
}

static struct spec_diff compare(const struct pass *p, uint64_t version)
{
    const Skep__Revision *r = store_revision(p->env->store, p->service->id, version);
    const Skep__ServiceSpec *now = p->service->spec;
    struct spec_diff d = { .version = version, .known = r != NULL };

    if (r == NULL || r->spec->task == NULL || now->task == NULL)
        return d;
    const Skep__TaskSpec *was = r->spec->task;
    d.body_equal = release_same_tasks(r->spec, now);
    d.auth_equal = strcmp(registry_auth(was), registry_auth(now->task)) == 0;
    d.placement_equal = message_equal((const ProtobufCMessage *)was->placement,
                                      (const ProtobufCMessage *)now->task->placement);
    return d;
}

/* A service has few versions alive at a time: a linear cache. */
static const struct spec_diff *diff_of(struct pass *p, uint64_t version)
{
    enum { DIFFS_MAX = 64 };

    for (size_t i = 0; i < p->diff_count; i++) {
        if (p->diffs[i].version == version)
            return &p->diffs[i];
    }
    if (p->diffs == NULL)
        p->diffs = arena_array(&p->o->scratch, DIFFS_MAX, sizeof(*p->diffs));
    size_t at = p->diff_count < DIFFS_MAX ? p->diff_count++ : DIFFS_MAX - 1;
    p->diffs[at] = compare(p, version);
    return &p->diffs[at];
}

bool service_task_same_body(struct pass *p, const Skep__Task *t)
{
    return t->spec_version == p->service->meta->spec_version ||
           diff_of(p, t->spec_version)->body_equal;
}

bool service_task_in_update(struct pass *p, const Skep__Task *t)
{
    const Skep__UpdateStatus *u = p->service->update_status;

    if (t->spec_version == p->service->meta->spec_version)
        return true;
    return u != NULL && t->spec_version >= release_deployed_version(p->service) &&
           t->meta->created_at >= u->started_at && service_task_same_body(p, t);
}

bool service_task_stale(struct pass *p, const Skep__Task *t)
{
    if (t->spec_version == p->service->meta->spec_version)
        return false;
    const struct spec_diff *d = diff_of(p, t->spec_version);
    bool pulled = t->status->state >= SKEP__TASK_STATE__TASK_READY &&
                  t->status->state <= SKEP__TASK_STATE__TASK_RUNNING;

    /* A one-shot task does not run again for new credentials or another node. */
    if (t->status->state == SKEP__TASK_STATE__TASK_COMPLETE && service_may_exit(p->service->spec))
        return !d->body_equal && !file_run_counts(p->env->store, p->service, t);
    if (!d->body_equal || (!d->auth_equal && !pulled))
        return true;
    if (d->placement_equal)
        return false;
    const Skep__Node *node = store_node(p->env->store, t->node_id);
    return node == NULL || !service_fits_node(p, node) ||
           placement_breaks_new_affinity(p->env->store, p->service, t);
}

/* ---- revisions ---- */

const Skep__ServiceSpec *service_spec_of(const struct pass *p, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(p->env->store, t);

    return r != NULL && r->spec->task != NULL ? r->spec : p->service->spec;
}

const Skep__Service *service_at_revision(struct pass *p, const Skep__Revision *r)
{
    struct arena *a = &p->o->scratch;
    Skep__Service *service = arena_dup(a, p->service, sizeof(*service));

    service->meta = arena_dup(a, service->meta, sizeof(*service->meta));
    service->meta->spec_version = r->spec_version;
    service->spec = arena_dup(a, service->spec, sizeof(*service->spec));
    service->spec->task = r->spec->task;
    service->spec->endpoint = r->spec->endpoint;
    service->spec->https = r->spec->https;
    service->update_status = NULL;
    return service;
}
