#include "ctl/show/hurry.h"

#include <string.h>

#include "common/clock.h"
#include "common/model/compose_rules.h"
#include "common/rpc/exchange_local.h"
#include "common/text.h"
#include "ctl/client/engine.h"
#include "ctl/model/edit.h"
#include "ctl/ops/task.h"

enum {
    INTERVAL_MS = 30 * 1000, /* the engine's default */
    RESULT_MS = 1500,        /* for a check to run and to be reported */
    START_MS = 3000,         /* for a dependent to start */
    CALL_MS = 3000,
};

struct hurried {
    struct hurried *next;
    const char *task_id;
    int64_t started_ms, interval_ms;
    bool asked, counted;
};

/* One service during one look. */
struct stage {
    struct tracked now;
    bool visited, awaited;
    int64_t after_ms; /* what the command still needs once the service is healthy */
    int64_t whole_ms; /* the same from before its start */
};

static bool asks_for_caution(const Skep__UpdateConfig *u)
{
    return u != NULL && (u->order != SKEP__UPDATE_ORDER__ORDER_STOP_FIRST ||
                         u->failure_action == SKEP__UPDATE_FAILURE_ACTION__FAILURE_ROLLBACK ||
                         u->monitor > SPEC_MONITOR_NS || u->canary > 0);
}

/* Where a crash before the regular check would save the old version, a timeout is the lesser harm.
 * After a failure, a pass may just come before the next one. */
bool hurry_is_safe(const Skep__ServiceSpec *spec, Skep__TaskCause cause)
{
    return compose_rules_apply(spec) && cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED &&
           (cause == SKEP__TASK_CAUSE__CAUSE_CREATED ||
            (service_has_one_replica(spec) && !asks_for_caution(spec->update) &&
             !asks_for_caution(spec->rollback)));
}

int64_t hurry_next_check_ms(int64_t interval_ms, int64_t age_ms)
{
    return (MAX(age_ms - RESULT_MS, (int64_t)0) / interval_ms + 1) * interval_ms + RESULT_MS -
           age_ms;
}

static int64_t interval_or_default_ms(int64_t ns)
{
    return ns >= TEXT_NS_PER_MS ? ns / TEXT_NS_PER_MS : INTERVAL_MS;
}

static const Skep__Dependency *dependency_on(const Skep__Service *s, const Skep__Service *on)
{
    for (size_t i = 0; s != NULL && i < s->spec->n_depends_on; i++) {
        if (strcmp(s->spec->depends_on[i]->service, service_name(on)) == 0)
            return s->spec->depends_on[i];
    }
    return NULL;
}

/* Follows the longest chain of dependents. Their images' own checks are not known yet. */
static void estimate(const struct hurry *h, struct stage *all, struct stage *x)
{
    const Skep__ServiceSpec *spec = x->now.service->spec;
    const Skep__HealthConfig *check = spec->task->container->healthcheck;
    int64_t check_ms = 0;

    if (x->visited)
        return;
    x->visited = true;
    if (h->verifies || (h->monitors && x->now.verdict.update != UPDATE_NONE))
        x->after_ms =
            (spec->update != NULL ? spec->update->monitor : SPEC_MONITOR_NS) / TEXT_NS_PER_MS;
    for (struct stage *d = all; d < all + h->tracker.service_ids.count; d++) {
        const Skep__Dependency *on = dependency_on(d->now.service, x->now.service);

        if (on == NULL || d->now.verdict.converged)
            continue;
        estimate(h, all, d);
        x->whole_ms = MAX(x->whole_ms, d->whole_ms);
        if (on->condition == SKEP__DEPENDENCY__CONDITION__HEALTHY) {
            x->after_ms = MAX(x->after_ms, d->whole_ms);
            x->awaited = true;
        }
    }
    if (check != NULL && check->n_test > 1)
        check_ms = interval_or_default_ms(check->start_interval > 0 ? check->start_interval
                                                                    : check->interval);
    x->whole_ms = START_MS + MAX(x->whole_ms, check_ms + x->after_ms);
}

/* Asks the engine if `check` is NULL, or leaves the interval to the image. */
static int64_t interval_ms_of(struct ctl *c, const Skep__HealthConfig *check, const Skep__Task *t)
{
    const struct engine_request r = { .container = t->id,
                                      .method = "GET",
                                      .path = "/containers/{container}/json",
                                      .limit_ms = CALL_MS };
    json_auto_t *o = NULL;
    json_int_t ns = check != NULL ? check->interval : 0;
    struct err e = { 0 };

    if (ns == 0 && engine_json(c->client, &r, &o, &e) == 0)
        (void)json_unpack(o, "{s{s{sI}}}", "Config", "Healthcheck", "Interval", &ns);
    return interval_or_default_ms(ns);
}

static struct hurried *record_of(struct hurry *h, struct ctl *c, const Skep__HealthConfig *check,
                                 const Skep__Task *t)
{
    struct hurried *r = h->tasks;

    while (r != NULL && strcmp(r->task_id, t->id) != 0)
        r = r->next;
    if (r != NULL)
        return r;
    r = ARENA_NEW(&c->arena, struct hurried);
    r->task_id = arena_strdup(&c->arena, t->id);
    r->started_ms = (int64_t)client_now_ms(c->client);
    /* The host's clock may differ, so it is used only for a start before the command. */
    if (!h->begun && t->status->container->started_at != 0)
        r->started_ms -=
            MAX(clock_wall_ns() - t->status->container->started_at, (int64_t)0) / TEXT_NS_PER_MS;
    r->interval_ms = interval_ms_of(c, check, t);
    r->next = h->tasks;
    h->tasks = r;
    return r;
}

/* An older agent does not know the call, and checks early without it. */
static void ask(struct ctl *c, const Skep__Service *s, const Skep__Task *t)
{
    const struct engine_request r = {
        .node = t->node_id,
        .method = "POST",
        .path = arena_printf(&c->arena, EXCHANGE_CHECK_PATH "%s/%s", s->id, t->id),
        .limit_ms = CALL_MS,
    };
    struct err e = { 0 };
    int rc = engine_json(c->client, &r, NULL, &e);

    if (rc != -ERR_NOT_FOUND)
        (void)fprintf(c->err, "--wait-timeout is too short for the health check of %s, %s%s.\n",
                      service_name(s),
                      rc == 0 ? "so it runs early" : "which cannot run early: ", e.message);
}

static void count_wait(struct hurry *h, const Skep__Task *passed, int64_t now_ms)
{
    for (struct hurried *r = h->tasks; r != NULL; r = r->next) {
        if (r->counted || strcmp(r->task_id, passed->id) != 0)
            continue;
        r->counted = true;
        if (!r->asked)
            h->waited_ms += (uint64_t)MIN(r->interval_ms, now_ms - h->counted_until_ms);
        h->counted_until_ms = now_ms;
    }
}

static void hurry_stage(struct hurry *h, struct ctl *c, const struct stage *x, int64_t due_ms)
{
    const Skep__ServiceSpec *spec = x->now.service->spec;
    const Skep__HealthConfig *check = spec->task->container->healthcheck;

    if (check != NULL && check->start_interval > 0)
        return;
    for (size_t i = 0; i < x->now.verdict.replica_count; i++) {
        const Skep__Task *t = x->now.verdict.replicas[i].task;

        if (x->awaited && task_serves(t) && !task_is_provisional(t))
            count_wait(h, t, (int64_t)client_now_ms(c->client));
        if (x->now.verdict.replicas[i].outdated || !task_is_wanted(t) || !task_started(t) ||
            (task_state(t) != SKEP__TASK_STATE__TASK_STARTING && !task_is_provisional(t)) ||
            t->status->container == NULL || t->status->unhealthy ||
            !task_has_health_check(t, spec) || !hurry_is_safe(spec, t->cause))
            continue;
        struct hurried *r = record_of(h, c, check, t);
        int64_t now_ms = (int64_t)client_now_ms(c->client);

        if (r->asked || r->interval_ms <= RESULT_MS ||
            now_ms + hurry_next_check_ms(r->interval_ms, now_ms - r->started_ms) <= due_ms)
            continue;
        r->asked = true;
        ask(c, x->now.service, t);
    }
}

static int add_dependencies(struct strings *ids, struct ctl *c, struct context *scratch,
                            struct err *e)
{
    struct objects all = { 0 };
    int rc = object_list(scratch, SKEP__KIND__KIND_SERVICE, NULL, &all, e);

    for (size_t i = 0; i < ids->count; i++) {
        const Skep__Service *s = objects_service(&all, ids->items[i]);

        for (size_t k = 0; k < all.count; k++) {
            const Skep__Service *on = all.items[k]->service;

            if (dependency_on(s, on) != NULL && !strings_has(ids, on->id))
                strings_add(&c->arena, ids, arena_strdup(&c->arena, on->id));
        }
    }
    return rc;
}

void hurry_look(struct hurry *h, struct ctl *c, struct context *scratch, uint64_t deadline_ms)
{
    struct strings *ids = &h->tracker.service_ids;
    struct err e = { 0 }; /* the command's own look reports an outage */

    if (deadline_ms <= client_now_ms(c->client) || ids->count == 0 ||
        (!h->begun && add_dependencies(ids, c, scratch, &e) < 0) ||
        tracker_read(&h->tracker, scratch, 0, &e) < 0)
        return;
    struct stage *all = arena_array(scratch->arena, ids->count, sizeof(*all));

    if (!h->begun)
        h->counted_until_ms = (int64_t)client_now_ms(c->client);
    for (size_t i = 0; i < ids->count; i++)
        all[i].now = tracker_judge(&h->tracker, scratch, ids->items[i]);
    for (struct stage *x = all; x < all + ids->count; x++) {
        if (x->now.service == NULL)
            continue;
        estimate(h, all, x);
        hurry_stage(h, c, x, (int64_t)deadline_ms - x->after_ms);
    }
    h->begun = true;
}
