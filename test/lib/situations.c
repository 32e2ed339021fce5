#include "test/lib/situations.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"

#define S(name) SKEP__TASK_STATE__TASK_##name
#define U(name) SKEP__UPDATE_STATUS__STATE__##name
#define RUN(name) SKEP__SCHEDULE_RUN__STATE__##name
#define HOUR_NS (3600 * TEXT_NS_PER_S)
#define EXIT_1 "task: non-zero exit (1)"
#define AWAITS_DB "waiting for service db to be healthy"
#define PAUSED_TEXT "update paused due to failure or early termination of task t"

/* clang-format off */
#define RUNS(number, ...) { .slot = (number), S(RUNNING), S(RUNNING), .long_ago = true, __VA_ARGS__ }
#define CRASHED(number, ...) { .slot = (number), S(FAILED), S(SHUTDOWN), EXIT_1, __VA_ARGS__ }

const struct situation situations[] = {
    { "all replicas run", .expected = { .state = VERDICT_RUNNING, 2, 2, 2 }, AS_SERVER, 2, { RUNS(1), RUNS(2) } },
    { "no task exists yet", .expected = { .state = VERDICT_STARTING, 0, 1, 0, REASON(STARTING) }, AS_SERVER, 1 },
    { "an image is being pulled", .expected = { .state = VERDICT_STARTING, 1, 2, 1, REASON(STARTING), 2 }, AS_SERVER, 2,
      { RUNS(1), { .slot = 2, S(PREPARING), S(RUNNING) } } },
    { "a replica is being scaled away", .expected = { .state = VERDICT_RUNNING, 1, 1, 1 }, AS_SERVER, 1, { RUNS(1), { .slot = 2, S(RUNNING), S(REMOVE) } } },
    { "a failed slot was scaled away", .expected = { .state = VERDICT_RUNNING, 1, 1, 1 }, AS_SERVER, 1, { RUNS(1), CRASHED(2, .long_ago = true) } },
    { "it is scaled to 0", .expected = { .state = VERDICT_STOPPED, 0, 0, 0, REASON(STOPPED) }, AS_SERVER, 0 },
    { "it is stopped", .expected = { .state = VERDICT_STOPPED, 0, 1, 0, REASON(STOPPED) }, AS_SERVER, 1, { { .slot = 1, S(SHUTDOWN), S(SHUTDOWN) } }, .stopped = true },
    { "no node is suitable", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(NO_SUITABLE_NODE), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(PENDING), S(RUNNING), "no suitable node (insufficient resources on 2 nodes)" } } },
    { "its volume is being moved", .expected = { .state = VERDICT_WAITING, 0, 1, 0, REASON(VOLUME_MOVING), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(PENDING), S(RUNNING), "volume data is being moved to w2" } } },
    { "the image does not exist", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(PULL_FAILED), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(REJECTED), S(SHUTDOWN), "No such image: web:2" }, { .slot = 1, S(ASSIGNED), S(READY), .restarts = 1 } } },
    { "one replica has crashed", .expected = { .state = VERDICT_DEGRADED, 1, 2, 1, REASON(EXITED), 2 }, AS_SERVER, 2,
      { RUNS(1), CRASHED(2), { .slot = 2, S(READY), S(READY), .restarts = 1 } } },
    { "it crashes again and again", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(EXITED), 1 }, AS_SERVER, 1,
      { CRASHED(1, .restarts = 2), { .slot = 1, S(READY), S(READY), .restarts = 3 } } },
    { "it runs between two crashes", .expected = { .state = VERDICT_DEGRADED, 1, 1, 1, REASON(EXITED), 1 }, AS_SERVER, 1,
      { CRASHED(1, .restarts = 2), { .slot = 1, S(RUNNING), S(RUNNING), .restarts = 3 } } },
    { "it has recovered from its crashes", .expected = { .state = VERDICT_RUNNING, 1, 1, 1 }, AS_SERVER, 1,
      { CRASHED(1, .restarts = 2, .long_ago = true), RUNS(1, .restarts = 3) } },
    { "it exits with 0 again and again", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(COMPLETED), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(COMPLETE), S(SHUTDOWN), .restarts = 2 }, { .slot = 1, S(READY), S(READY), .restarts = 3 } } },
    { "it is killed for lack of memory", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(OUT_OF_MEMORY), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(FAILED), S(SHUTDOWN), "task: non-zero exit (137): out of memory" }, { .slot = 1, S(READY), S(READY), .restarts = 1 } } },
    { "a restart of the engine has evicted it", .expected = { .state = VERDICT_STARTING, 0, 1, 0, REASON(STARTING), 2 }, AS_SERVER, 1,
      { CRASHED(1, .evicted = true), { .slot = 1, S(PREPARING), S(RUNNING) } } },
    { "it runs again after an eviction", .expected = { .state = VERDICT_RUNNING, 1, 1, 1 }, AS_SERVER, 1,
      { CRASHED(1, .evicted = true), { .slot = 1, S(RUNNING), S(RUNNING) } } },
    { "its health check fails", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(UNHEALTHY), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(RUNNING), S(RUNNING), "unhealthy: exit 1", .unhealthy = true } } },
    { "a readiness check fails", .expected = { .state = VERDICT_DEGRADED, 1, 2, 1, REASON(NOT_READY), 2 }, AS_SERVER, 2,
      { RUNS(1), { .slot = 2, S(RUNNING), S(RUNNING), "not ready: connection refused", .unready = true } } },
    { "a node is down", .expected = { .state = VERDICT_DEGRADED, 1, 2, 1, REASON(NODE_DOWN), 2 }, AS_SERVER, 2, { RUNS(1), RUNS(2, .node = ON_DOWN_NODE) } },
    { "its node is missing", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(NODE_DOWN), 1 }, AS_SERVER, 1, { RUNS(1, .node = ON_MISSING_NODE) } },
    { "the task of a down node is replaced", .expected = { .state = VERDICT_RUNNING, 1, 1, 1 }, AS_SERVER, 1, { RUNS(1, .node = ON_DOWN_NODE), RUNS(1) } },

    { "an update is half done", .expected = { .state = VERDICT_UPDATING, 2, 2, 1, REASON(UPDATING) }, AS_SERVER, 2,
      { RUNS(1), RUNS(2, .old_spec = true) }, U(UPDATING), "update in progress" },
    { "the old task still serves", .expected = { .state = VERDICT_UPDATING, 2, 1, 0, REASON(UPDATING) }, AS_SERVER, 1,
      { RUNS(1, .old_spec = true), RUNS(1) }, U(UPDATING), "update in progress" },
    { "an update has failed", .expected = { .state = VERDICT_UPDATE_FAILED, 1, 1, 0, REASON(TASK_FAILED), 2 }, AS_SERVER, 1,
      { RUNS(1, .old_spec = true), CRASHED(1) }, U(PAUSED), PAUSED_TEXT },
    { "a rollback has failed", .expected = { .state = VERDICT_UPDATE_FAILED, 0, 1, 0, REASON(TASK_FAILED), 1 }, AS_SERVER, 1,
      { CRASHED(1), { .slot = 1, S(READY), S(READY), .restarts = 1 } }, U(ROLLBACK_PAUSED), "rollback paused due to failure or early termination of task t" },
    { "an update was rolled back", .expected = { .state = VERDICT_ROLLED_BACK, 1, 1, 1, REASON(TASK_FAILED), 2 }, AS_SERVER, 1,
      { RUNS(1), CRASHED(1, .old_spec = true) }, U(ROLLBACK_COMPLETED), "update rolled back due to failure or early termination of task t" },
    { "canaries wait for promotion", .expected = { .state = VERDICT_CANARY, 2, 2, 1, REASON(AWAITS_PROMOTION) }, AS_SERVER, 2,
      { RUNS(1), RUNS(2, .old_spec = true) }, U(PAUSED), "update paused after its canaries", .canary = true },
    { "an update waits for a dependency", .expected = { .state = VERDICT_WAITING, 1, 1, 0, REASON(DEPENDENCY_AWAITED) }, AS_SERVER, 1,
      { RUNS(1, .old_spec = true) }, U(UPDATING), AWAITS_DB },
    { "the dependency of an update has failed", .expected = { .state = VERDICT_DEGRADED, 1, 1, 0, REASON(DEPENDENCY_FAILED) }, AS_SERVER, 1,
      { RUNS(1, .old_spec = true) }, U(UPDATING), AWAITS_DB ", but db has failed (task t)" },

    { "it waits for a dependency", .expected = { .state = VERDICT_WAITING, 0, 1, 0, REASON(DEPENDENCY_AWAITED), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(READY), S(READY), AWAITS_DB } } },
    { "its dependency has failed", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(DEPENDENCY_FAILED), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(READY), S(READY), AWAITS_DB ", but db has failed (task t)" } } },
    { "its dependency keeps failing", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(DEPENDENCY_FAILING), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(READY), S(READY), AWAITS_DB, REASON(DEPENDENCY_FAILING) } } },
    { "its dependency does not exist", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(DEPENDENCY_ABSENT), 1 }, AS_SERVER, 1,
      { { .slot = 1, S(READY), S(READY), AWAITS_DB " (no such service)" } } },

    { "a one-shot service has completed", .expected = { .state = VERDICT_COMPLETED, 0, 1, 1 }, AS_ONE_SHOT, 1, { { .slot = 1, S(COMPLETE), S(SHUTDOWN) } } },
    { "a one-shot service has failed", .expected = { .state = VERDICT_FAILED, 0, 1, 0, REASON(EXITED), 1 }, AS_ONE_SHOT, 1, { CRASHED(1) } },
    { "a global service runs", .expected = { .state = VERDICT_RUNNING, 2, 2, 2 }, AS_GLOBAL, 0, { RUNS(0), RUNS(0, .node = ON_OTHER_NODE) } },
    { "a global service has lost a node", .expected = { .state = VERDICT_RUNNING, 1, 1, 1 }, AS_GLOBAL, 0, { RUNS(0), RUNS(0, .node = ON_DOWN_NODE) } },
    { "a global service has no task", .expected = { .state = VERDICT_WAITING, 0, 0, 0, REASON(NO_SUITABLE_NODE) }, AS_GLOBAL },
    { "a job runs", .expected = { .state = VERDICT_RUNNING, 1, 1, 1 }, AS_JOB, 2, { { .slot = 0, S(COMPLETE), S(COMPLETE) }, { .slot = 1, S(RUNNING), S(COMPLETE) } } },
    { "a job has completed", .expected = { .state = VERDICT_COMPLETED, 0, 1, 2 }, AS_JOB, 2, { { .slot = 0, S(COMPLETE), S(COMPLETE) }, { .slot = 1, S(COMPLETE), S(COMPLETE) } } },
    { "a job has failed", .expected = { .state = VERDICT_FAILED, 0, 1, 1, REASON(EXITED), 2 }, AS_JOB, 2, { { .slot = 0, S(COMPLETE), S(COMPLETE) }, CRASHED(1) } },

    { "a schedule works", .expected = { .state = VERDICT_SCHEDULED }, AS_SCHEDULE, 0, { { .slot = 1, S(COMPLETE), S(COMPLETE) } },
      .run_count = 1, .runs = { RUN(SUCCEEDED) } },
    { "a schedule works again", .expected = { .state = VERDICT_SCHEDULED }, AS_SCHEDULE, .run_count = 2, .runs = { RUN(FAILED), RUN(SUCCEEDED) } },
    { "the last run has failed", .expected = { .state = VERDICT_FAILED, 0, 0, 0, REASON(RUN_FAILED), 1 }, AS_SCHEDULE, 0, { CRASHED(1) },
      .run_count = 1, .runs = { RUN(FAILED) } },
    { "a run hangs", .expected = { .state = VERDICT_DEGRADED, 1, 1, 0, REASON(RUN_SKIPPED) }, AS_SCHEDULE, 0, { { .slot = 1, S(RUNNING), S(COMPLETE), .long_ago = true } },
      .run_count = 2, .runs = { RUN(RUNNING), RUN(SKIPPED) } },
    { "the last time was skipped", .expected = { .state = VERDICT_DEGRADED, 0, 0, 0, REASON(RUN_SKIPPED) }, AS_SCHEDULE,
      .run_count = 2, .runs = { RUN(SUCCEEDED), RUN(SKIPPED) } },
    { "the only time was missed", .expected = { .state = VERDICT_DEGRADED, 0, 0, 0, REASON(RUN_MISSED) }, AS_SCHEDULE, .run_count = 1, .runs = { RUN(MISSED) } },
    { "no run can be planned", .expected = { .state = VERDICT_FAILED, 0, 0, 0, REASON(SCHEDULE_INVALID) }, AS_SCHEDULE, .schedule_error = "unknown time zone" },
};
/* clang-format on */
const size_t situation_count = ARRAY_LEN(situations);

static void *new_message(struct arena *a, const ProtobufCMessageDescriptor *descriptor)
{
    void *m = arena_alloc(a, descriptor->sizeof_message);

    protobuf_c_message_init(descriptor, m);
    return m;
}

#define NEW(a, name) new_message(a, &skep__##name##__descriptor)

static char *text_of(struct arena *a, const char *text)
{
    return arena_strdup(a, text != NULL ? text : "");
}

static char *id_of(struct arena *a, const char *prefix, size_t number)
{
    return arena_printf(a, "%s%0*zu", prefix, ID_CHARS - (int)strlen(prefix), number);
}

static Skep__Meta *meta_of(struct arena *a, uint64_t version, int64_t at_ns)
{
    Skep__Meta *meta = NEW(a, meta);

    meta->version = meta->spec_version = version;
    meta->created_at = meta->updated_at = at_ns;
    return meta;
}

static Skep__Node *node_of(struct arena *a, enum situation_node which)
{
    Skep__Node *n = NEW(a, node);

    n->id = id_of(a, "node", which);
    n->meta = meta_of(a, 1, SITUATION_NOW_NS - 2 * HOUR_NS);
    n->spec = NEW(a, node_spec);
    n->spec->annotations = NEW(a, annotations);
    n->description = NEW(a, node_description);
    n->description->hostname = arena_printf(a, "w%d", (int)which + 1);
    n->status = NEW(a, node_status);
    n->status->state =
        which == ON_DOWN_NODE ? SKEP__NODE_STATE__NODE_DOWN : SKEP__NODE_STATE__NODE_READY;
    return n;
}

static Skep__ServiceSpec *spec_of(struct arena *a, const struct situation *s, const char *image)
{
    Skep__ServiceSpec *spec = NEW(a, service_spec);

    spec->annotations = NEW(a, annotations);
    spec->annotations->name = text_of(a, "web");
    spec->update = NEW(a, update_config);
    spec->rollback = NEW(a, update_config);
    spec->task = NEW(a, task_spec);
    spec->task->container = NEW(a, container_spec);
    spec->task->container->image = text_of(a, image);
    spec->task->restart = NEW(a, restart_policy);
    spec->task->restart->may_exit = s->mode == AS_ONE_SHOT;
    spec->task->restart->condition = s->mode == AS_SERVER || s->mode == AS_GLOBAL
                                         ? SKEP__RESTART_CONDITION__RESTART_ANY
                                         : SKEP__RESTART_CONDITION__RESTART_NONE;
    if (s->mode == AS_GLOBAL) {
        spec->mode_case = SKEP__SERVICE_SPEC__MODE_GLOBAL;
        spec->global = NEW(a, global_mode);
    } else if (s->mode == AS_JOB || s->mode == AS_SCHEDULE) {
        spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB;
        spec->replicated_job = NEW(a, replicated_job_mode);
        spec->replicated_job->max_concurrent = 1;
        spec->replicated_job->total_completions = s->replicas;
    } else {
        spec->mode_case = SKEP__SERVICE_SPEC__MODE_REPLICATED;
        spec->replicated = NEW(a, replicated_mode);
        spec->replicated->replicas = s->replicas;
    }
    if (s->mode == AS_SCHEDULE) {
        spec->schedule = NEW(a, schedule);
        spec->schedule->expression = text_of(a, "0 * * * *");
    }
    return spec;
}

static Skep__ScheduleStatus *schedule_status_of(struct arena *a, const struct situation *s)
{
    Skep__ScheduleStatus *status = NEW(a, schedule_status);

    status->planned = text_of(a, "0 * * * * ");
    status->error = text_of(a, s->schedule_error);
    status->next_at = s->schedule_error == NULL ? SITUATION_NOW_NS + HOUR_NS : 0;
    status->runs = arena_array(a, ARRAY_LEN(s->runs), sizeof(Skep__ScheduleRun *));
    for (size_t i = 0; i < s->run_count; i++) {
        Skep__ScheduleRun *run = NEW(a, schedule_run);

        run->state = s->runs[i];
        run->scheduled_at = SITUATION_NOW_NS - (int64_t)(s->run_count - i) * HOUR_NS;
        if (run->state < RUN(SKIPPED))
            run->number = ++status->run_count;
        if (run->state == RUN(SUCCEEDED) || run->state == RUN(FAILED)) {
            run->ended_at = run->scheduled_at + TEXT_NS_PER_S;
            run->task_id = id_of(a, "task", i + 1);
        }
        status->runs[status->n_runs++] = run;
    }
    return status;
}

static Skep__Service *service_of(struct arena *a, const struct situation *s)
{
    Skep__Service *service = NEW(a, service);

    service->id = id_of(a, "web", 1);
    service->meta = meta_of(a, SITUATION_SPEC, SITUATION_NOW_NS - 2 * HOUR_NS);
    service->spec = spec_of(a, s, "web:2");
    if (s->stopped)
        service->run_state = SKEP__RUN_STATE__RUN_STOPPED;
    if (s->mode == AS_SCHEDULE)
        service->schedule_status = schedule_status_of(a, s);
    if (s->update == U(NONE))
        return service;
    service->update_status = NEW(a, update_status);
    service->update_status->state = s->update;
    service->update_status->started_at = SITUATION_NOW_NS - 60 * TEXT_NS_PER_S;
    service->update_status->message = text_of(a, s->update_message);
    service->update_status->awaits_promotion = service->update_status->canary_pending = s->canary;
    if (s->update < U(ROLLBACK_STARTED))
        service->previous_spec = spec_of(a, s, "web:1");
    return service;
}

static Skep__Task *task_of(struct arena *a, const struct situation_task *from, size_t number)
{
    int64_t at_ns = SITUATION_NOW_NS - (from->long_ago ? HOUR_NS : TEXT_NS_PER_S);
    Skep__Task *t = NEW(a, task);

    t->id = id_of(a, "task", number);
    t->meta = meta_of(a, from->long_ago ? SITUATION_OLD_SPEC : SITUATION_SPEC + number, at_ns);
    t->service_id = id_of(a, "web", 1);
    t->spec_version = from->old_spec ? SITUATION_OLD_SPEC : SITUATION_SPEC;
    t->slot = from->slot;
    t->attempt = number;
    t->restarts = from->restarts;
    if (from->restarts > 0)
        t->cause = SKEP__TASK_CAUSE__CAUSE_RESTARTED;
    if (from->state >= S(ASSIGNED))
        t->node_id = id_of(a, "node", from->node);
    if (from->state >= S(RUNNING) && from->state != S(REJECTED))
        t->running_at = at_ns;
    t->desired_state = from->desired;
    t->status = NEW(a, task_status);
    t->status->state = from->state;
    t->status->timestamp = t->status->applied_at = at_ns;
    t->status->error = text_of(a, from->error);
    t->status->reason = from->reason;
    t->status->evicted = from->evicted;
    t->status->unhealthy = from->unhealthy;
    t->status->unready = from->unhealthy || from->unready;
    t->status->ready_failure = text_of(a, from->unready ? "connection refused" : "");
    if (from->port_closed) {
        t->status->closed_ports = arena_dup(a, &(uint32_t){ 8000 }, sizeof(uint32_t));
        t->status->n_closed_ports = 1;
    }
    return t;
}

static Skep__Object *add_object(struct arena *a, struct situation_objects *o,
                                Skep__Object__ObjectCase kind)
{
    Skep__Object *object = NEW(a, object);

    object->object_case = kind;
    o->all[o->count++] = object;
    return object;
}

struct situation_objects *situation_build(struct arena *a, const struct situation *s)
{
    struct situation_objects *o = ARENA_NEW(a, struct situation_objects);

    o->all = arena_array(a, ARRAY_LEN(o->nodes) + 1 + ARRAY_LEN(o->revisions) + ARRAY_LEN(o->tasks),
                         sizeof(Skep__Object *));
    for (size_t i = 0; i < ARRAY_LEN(o->nodes); i++) {
        o->nodes[i] = node_of(a, (enum situation_node)i);
        add_object(a, o, SKEP__OBJECT__OBJECT_NODE)->node = o->nodes[i];
    }
    o->service = service_of(a, s);
    add_object(a, o, SKEP__OBJECT__OBJECT_SERVICE)->service = o->service;
    for (size_t i = 0; i < ARRAY_LEN(o->revisions); i++) {
        Skep__Revision *r = NEW(a, revision);

        r->service_id = o->service->id;
        r->spec_version = i == 0 ? SITUATION_OLD_SPEC : SITUATION_SPEC;
        r->id = arena_printf(a, "%s.%" PRIu64, r->service_id, r->spec_version);
        r->meta = meta_of(a, r->spec_version, o->service->meta->created_at);
        r->spec = spec_of(a, s, i == 0 ? "web:1" : "web:2");
        o->revisions[i] = r;
        add_object(a, o, SKEP__OBJECT__OBJECT_REVISION)->revision = r;
    }
    for (size_t i = 0; i < SITUATION_TASKS_MAX && s->tasks[i].desired != S(NEW); i++) {
        o->tasks[o->task_count++] = task_of(a, &s->tasks[i], i + 1);
        add_object(a, o, SKEP__OBJECT__OBJECT_TASK)->task = o->tasks[i];
    }
    return o;
}

static const Skep__Node *find_node(const void *data, const char *id)
{
    const struct situation_objects *o = data;

    for (size_t i = 0; i < ARRAY_LEN(o->nodes); i++) {
        if (strcmp(o->nodes[i]->id, id) == 0)
            return o->nodes[i];
    }
    return NULL;
}

static const Skep__ServiceSpec *find_spec(const void *data, const Skep__Task *t)
{
    const struct situation_objects *o = data;

    return o->revisions[t->spec_version == SITUATION_OLD_SPEC ? 0 : 1]->spec;
}

struct verdict situation_verdict(struct arena *a, const struct situation_objects *o)
{
    const struct verdict_input in = { .service = o->service,
                                      .tasks = arena_dup(a, o->tasks, sizeof(o->tasks)),
                                      .task_count = o->task_count,
                                      .now_ns = SITUATION_NOW_NS,
                                      .find_node = find_node,
                                      .find_spec = find_spec,
                                      .data = o };

    return verdict_of(a, &in);
}
