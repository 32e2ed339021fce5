/* Turns the verdicts on services into problems. A service that is well is judged again only after a
 * change, so a check of an idle cluster visits no task. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "common/model/reason.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/spec.h"

static bool is_id(const void *value, const void *key)
{
    return strcmp(value, key) == 0;
}

static void unsettle(struct problems *p, const char *service_id)
{
    uint64_t hash = hash_str(service_id, 0);
    char *id = map_find(&p->settled, hash, is_id, service_id);

    if (id != NULL)
        map_remove(&p->settled, hash, id);
    free(id);
}

void services_unsettle(struct problems *p)
{
    size_t at = 0;

    for (char *id = NULL; (id = map_each(&p->settled, &at)) != NULL;)
        free(id);
    map_deinit(&p->settled);
    p->settled = (struct map){ 0 };
}

void problems_on_event(struct problems *p, const struct store_event *ev)
{
    const ProtobufCMessage *object = ev->after != NULL ? ev->after : ev->before;

    if (ev->kind == SKEP__KIND__KIND_TASK) {
        unsettle(p, ((const Skep__Task *)object)->service_id);
    } else if (ev->kind == SKEP__KIND__KIND_SERVICE) {
        unsettle(p, object_id(object));
    } else if (ev->kind == SKEP__KIND__KIND_NODE) {
        const Skep__Node *before = (const Skep__Node *)ev->before;
        const Skep__Node *after = (const Skep__Node *)ev->after;

        if (node_is_down(before) != node_is_down(after) ||
            node_is_lost(before) != node_is_lost(after) ||
            node_is_drained(before) != node_is_drained(after))
            services_unsettle(p);
    }
}

static Skep__Problem *report(struct scan *s, enum problem_code code, const char *summary,
                             const struct cause *cause)
{
    const Skep__Task *t = cause->task;
    const char *text = cause->text;

    if (t != NULL && strstr(text, task_error(t)) == NULL)
        text =
            arena_printf(s->arena, "%s%s: %s", text,
                         code == PROBLEM_UPDATE_ROLLED_BACK ? ", after a new task had failed" : "",
                         task_error(t));
    if (t != NULL && t->node_id[0] != '\0' && !reason_is_dependency(cause->reason))
        text = arena_printf(s->arena, "%s (on %s)", text, scan_node_name(s, t->node_id));
    Skep__Problem *p = scan_report(s, code, summary, "%s", text);
    const char *ways_out = strstr(p->explanation, "; ");

    if (ways_out != NULL && cause->reason == REASON(VOLUME_UNAVAILABLE)) /* `why` lists them */
        p->explanation =
            arena_printf(s->arena, "%.*s.", (int)(ways_out - p->explanation), p->explanation);
    if (code == PROBLEM_UPDATE_FAILED)
        offer_rollback(s, p, store_service(s->store, s->id));
    scan_refer(s, p, "ctl why %s", s->name);
    p->started_at = cause->since_ns;
    return p;
}

static enum problem_code code_of(const struct cause *cause)
{
    if (cause->reason == REASON(OUT_OF_MEMORY))
        return PROBLEM_OUT_OF_MEMORY;
    if (cause->reason == REASON(FROZEN))
        return PROBLEM_TASK_FROZEN;
    return cause->task != NULL && task_ended_itself(cause->task) ? PROBLEM_TASK_FAILED
                                                                 : PROBLEM_REPLICAS_MISSING;
}

/* Returns NULL unless every replica that is missing may still run without its agent. */
static Skep__Problem *report_unheard(struct scan *s, const struct verdict *v)
{
    const char *node_id = NULL;
    uint64_t count = v->running;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s->store, s->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_is_wanted(t) && task_serves(t) && host_is_unheard(s, t->node_id)) {
            node_id = t->node_id;
            count++;
        }
    }
    if (v->running >= v->replicas_desired || count < v->replicas_desired)
        return NULL;
    Skep__Problem *p =
        scan_report(s, PROBLEM_REPLICAS_MISSING,
                    arena_printf(s->arena, "may still run on %s, whose agent is silent",
                                 scan_node_name(s, node_id)),
                    "Skep can neither check nor restart it there");

    scan_refer(s, p, AGENT_COMMAND, scan_node_name(s, node_id));
    p->started_at = v->cause.since_ns;
    p->cause = (char *)CAUSE_AGENT_SILENT;
    return p;
}

static Skep__Problem *report_fault(struct scan *s, const Skep__Service *service,
                                   const struct verdict *v)
{
    enum problem_code code = code_of(&v->cause);
    const char *summary = "does not work fully";
    bool ails = false; /* such replicas run, and may get requests */

    for (size_t i = 0; i < v->replica_count; i++)
        ails |= v->replicas[i].state == REPLICA_UNHEALTHY;
    if (v->update == UPDATE_FAILED) {
        summary = arena_printf(s->arena, "has a paused %s%s",
                               service_in_rollback(service) ? "rollback" : "update",
                               v->running == 0 ? ", and no healthy replica" : "");
        return report(s, PROBLEM_UPDATE_FAILED, summary, &v->cause);
    }
    if (v->update == UPDATE_BLOCKED && v->cause.reason == v->update_cause.reason)
        return report(s, PROBLEM_UPDATE_BLOCKED, "cannot be updated", &v->cause);
    if (v->schedule >= SCHEDULE_FAILED)
        return report(s, PROBLEM_SCHEDULE_FAILED, "has a failing schedule", &v->schedule_cause);
    if (v->schedule == SCHEDULE_HUNG && v->cause.reason == v->schedule_cause.reason)
        return report(s, PROBLEM_SCHEDULE_HUNG, "has a run that does not end", &v->cause);
    if (v->schedule != SCHEDULE_OK && v->cause.reason == v->schedule_cause.reason)
        return report(s, PROBLEM_SCHEDULE_SKIPPED, "has left out a run", &v->cause);
    if (v->crash_loop)
        summary = "keeps restarting";
    else if (service_is_job(service->spec))
        summary = v->ended ? "has failed" : "has not completed";
    else if (v->running < v->replicas_desired)
        summary = arena_printf(s->arena, "%s %" PRIu64 " of %" PRIu64 " replica%s%s",
                               ails ? "has" : "runs", v->running, v->replicas_desired,
                               v->replicas_desired == 1 ? "" : "s", ails ? " healthy" : "");
    Skep__Problem *unheard =
        code == PROBLEM_REPLICAS_MISSING && !v->crash_loop ? report_unheard(s, v) : NULL;

    return unheard != NULL ? unheard : report(s, code, summary, &v->cause);
}

static void report_wait(struct scan *s, const struct verdict *v)
{
    bool starts = v->worst != NULL && v->worst->state == REPLICA_STARTING;

    if (v->update == UPDATE_CANARY || v->update == UPDATE_WAITING)
        report(s, PROBLEM_UPDATE_WAITING,
               v->update == UPDATE_CANARY ? "awaits promotion" : "has an update that waits",
               &v->update_cause);
    else if (v->state == VERDICT_WAITING)
        report(s, PROBLEM_SERVICE_WAITING, "is waiting", &v->cause);
    else if (starts && s->now_ns - v->worst->cause.since_ns > START_MAX_NS)
        report(s, PROBLEM_SERVICE_WAITING, "is slow to start", &v->worst->cause);
}

/* The stored task also tells of a crash between two checks, or under the previous leader. */
static void report_past_failure(struct scan *s, const Skep__Task *t)
{
    const struct cause cause = { .reason = task_reason(t),
                                 .task = t,
                                 .text = task_error(t)[0] != '\0' ? task_error(t)
                                                                  : "the program exited",
                                 .since_ns = t->status->applied_at };
    bool killed = cause.reason == REASON(OUT_OF_MEMORY);

    if (cause.since_ns == 0 || s->now_ns - cause.since_ns > RECENT_NS)
        return;
    Skep__Problem *p =
        killed ? report(s, PROBLEM_OUT_OF_MEMORY, "had a task killed for lack of memory", &cause)
               : report(s, PROBLEM_TASK_FAILED, "had a task that failed", &cause);

    p->ended_at = cause.since_ns;
}

void find_in_service(struct scan *s, const void *object)
{
    const Skep__Service *service = object;
    uint64_t hash = hash_str(service->id, 0);

    if (map_find(&s->problems->settled, hash, is_id, service->id) != NULL)
        return;
    CLEANUP_ARENA struct arena scratch = { 0 };
    const struct verdict v = store_verdict(&scratch, s->store, service, s->now_ns);
    enum verdict_health health = verdict_health(v.state);
    bool rolled_back = health != HEALTH_STOPPED && v.update == UPDATE_ROLLED_BACK &&
                       s->now_ns - v.update_cause.since_ns < RECENT_NS;

    s->problems->tasks_judged += store_service_task_count(s->store, service->id);
    if (rolled_back)
        report(s, PROBLEM_UPDATE_ROLLED_BACK, "was rolled back", &v.update_cause);
    if (health == HEALTH_FAULTY) {
        Skep__Problem *p = report_fault(s, service, &v);

        name_return_with_data(s, p, service, false);
        if (v.state == VERDICT_FAILED || (v.state == VERDICT_UPDATE_FAILED && v.running == 0))
            p->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
        return;
    }
    if (v.last_failure != NULL && v.last_failure != v.update_cause.task)
        report_past_failure(s, v.last_failure);
    if (health == HEALTH_PENDING)
        report_wait(s, &v);
    else if (!rolled_back)
        map_add(&s->problems->settled, hash, xstrdup(service->id));
}

static void find_in_task_fault(struct scan *s, const char *node_id, const Skep__TaskFault *fault)
{
    const Skep__Task *t = store_task(s->store, fault->task_id);
    const Skep__Service *service = t != NULL ? store_service(s->store, t->service_id) : NULL;

    /* A node speaks only for its own tasks. */
    if (service == NULL || !task_is_live(t) || strcmp(t->node_id, node_id) != 0)
        return;
    struct cause cause = { .task = t, .since_ns = MAX(fault->since, t->meta->created_at) };

    scan_subject(s, &service->base);
    if (fault->kind == SKEP__TASK_FAULT__KIND__FROZEN) {
        cause.text = "its container is paused";
        report(s, PROBLEM_TASK_FROZEN, "has a frozen task", &cause);
    } else if (fault->kind <= SKEP__TASK_FAULT__KIND__PORT_ON_LOCALHOST) {
        const char *who = fault->kind == SKEP__TASK_FAULT__KIND__PORT_CLOSED
                              ? "nothing listens"
                              : "the task listens only at localhost";
        bool udp = fault->protocol == SKEP__PROTOCOL__PROTOCOL_UDP;

        cause.text = arena_printf(s->arena, "%s on the target port %u%s", who, fault->port,
                                  udp ? "/udp" : "");
        report(s, PROBLEM_PORT_CLOSED, udp ? "refuses datagrams" : "refuses connections", &cause);
    }
}

void find_in_task_faults(struct scan *s, const void *object)
{
    (void)object;
    for (size_t i = 0; i < s->facts->health->n_nodes; i++) {
        const Skep__NodeHealth *node = s->facts->health->nodes[i];

        for (size_t k = 0; k < node->n_task_faults; k++)
            find_in_task_fault(s, node->node_id, node->task_faults[k]);
    }
}
