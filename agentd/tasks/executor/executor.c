/* Runs the operations that task machines ask for. A job is one operation of one task, at most one
 * per task; jobs wait in the queue of their lane for a place. Every step of a job ends in
 * job_end(), which tells the machine. */
#include "agentd/tasks/executor/internal.h"

#include <unistd.h>
#include <stdlib.h>

#include "agentd/session/core/plain.h"
#include "agentd/volumes/place.h"
#include "common/assert.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/utf8.h"

static void job_run(struct job *j);

/* ---- queues ---- */

static bool is_on_mirror(const Skep__TaskAssignment *a)
{
    for (size_t i = 0; a != NULL && i < a->n_volumes; i++)
        if (a->volumes[i]->mirror_id[0] != '\0')
            return true;
    return false;
}

static enum executor_lane lane_of(const struct job *j)
{
    switch (j->op) {
    case TASK_OP_PULL:
        return LANE_PULL;
    case TASK_OP_CREATE:
    case TASK_OP_START:
        return is_on_mirror(j->entry->assignment) ? LANE_BUILD_MIRRORED : LANE_BUILD;
    case TASK_OP_ATTACH:
        return LANE_ATTACH;
    case TASK_OP_STOP:
    case TASK_OP_KILL:
        return LANE_STOP;
    case TASK_OP_REMOVE:
        return LANE_REMOVE;
    case TASK_OP_INSPECT:
    case TASK_OP_NONE:
    default:
        return LANE_INSPECT;
    }
}

static uint32_t lane_limit(enum executor_lane lane)
{
    static const uint32_t limits[LANE_COUNT] = {
        [LANE_PULL] = EXECUTOR_PULL_MAX,
        [LANE_BUILD] = EXECUTOR_BUILD_MAX,
        [LANE_ATTACH] = EXECUTOR_ATTACH_MAX,
        [LANE_INSPECT] = EXECUTOR_INSPECT_MAX,
        [LANE_STOP] = EXECUTOR_STOP_MAX,
        [LANE_REMOVE] = EXECUTOR_REMOVE_MAX,
        [LANE_BUILD_MIRRORED] = EXECUTOR_BUILD_MAX,
    };

    return limits[lane];
}

/* Starts go before creates: what is nearly running should run. */
static void queue_add(struct job_list *q, struct job *j)
{
    if (j->op == TASK_OP_START || q->first == NULL) {
        j->next = q->first;
        q->first = j;
        if (j->next == NULL)
            q->last = j;
        return;
    }
    j->next = NULL;
    q->last->next = j;
    q->last = j;
}

static void queue_take(struct job_list *q, struct job *wanted)
{
    struct job *before = NULL, *j = q->first;

    while (j != wanted) {
        ASSERT(j != NULL);
        before = j;
        j = j->next;
    }
    if (before == NULL)
        q->first = j->next;
    else
        before->next = j->next;
    if (q->last == j)
        q->last = before;
}

static void lane_fill(struct executor *ex, enum executor_lane lane)
{
    /* A job that ends at once comes back here; the loop below goes on instead of the stack. */
    if (ex->filling[lane])
        return;
    ex->filling[lane] = true;
    while (ex->running[lane] < lane_limit(lane) && ex->queue[lane].first != NULL) {
        struct job *j = ex->queue[lane].first;

        queue_take(&ex->queue[lane], j);
        ex->running[lane]++;
        j->running = true;
        job_run(j);
    }
    ex->filling[lane] = false;
}

/* ---- jobs ---- */

static void job_free(struct job *j)
{
    j->entry->shell = NULL;
    attach_free(j);
    image_config_deinit(&j->image);
    container_plan_deinit(&j->plan);
    free(j->facts.ports);
    loop_timer_cancel(j->ex->o.loop, &j->check_timer);
    free(j);
}

void job_end(struct job *j, enum task_result result, const char *error)
{
    struct executor *ex = j->ex;
    struct task_entry *en = j->entry;
    enum executor_lane lane = j->lane;
    void (*on_event)(void *, struct task_entry *, const struct task_event *) = j->on_event;
    void *ctx = j->ctx;
    struct container_facts facts = j->facts;
    struct task_event ev = { .type = TASK_EV_DONE,
                             .now_ms = loop_now_ms(ex->o.loop),
                             .result = result,
                             .reason = j->reason,
                             .evicted = j->evicts && result == TASK_RESULT_FATAL,
                             .for_networks = j->for_networks && result == TASK_RESULT_RETRY,
                             .facts = j->has_facts ? &facts : NULL };
    char text[TASK_ERROR_BYTES_MAX], quotable[PLAIN_QUOTABLE_MAX];

    plain_format(text, sizeof(text), "%s", error);
    utf8_clean(text);
    ev.error = text;
    if (result != TASK_RESULT_OK)
        log_warn("task.op", "task=%s op=%s result=%s error=\"%s\"", en->id, task_op_str(j->op),
                 result == TASK_RESULT_RETRY ? "retry" : "fatal", plain_quotable(quotable, text));
    else
        log_debug("task.op", "task=%s op=%s took_ms=%llu", en->id, task_op_str(j->op),
                  (unsigned long long)(loop_now_ms(ex->o.loop) - j->started_ms));
    if (j->running)
        ex->running[lane]--;
    j->facts.ports = NULL; /* moved to facts */
    job_free(j);
    on_event(ctx, en, &ev);
    free(facts.ports);
    lane_fill(ex, lane);
}

void job_notify(struct job *j, enum task_event_type type)
{
    const struct task_event ev = { .type = type, .now_ms = loop_now_ms(j->ex->o.loop) };

    j->on_event(j->ctx, j->entry, &ev);
}

void job_leave_place(struct job *j)
{
    enum executor_lane lane = j->lane;

    ASSERT(j->running);
    j->running = false;
    j->ex->running[lane]--;
    lane_fill(j->ex, lane);
}

void job_take_place(struct job *j, void (*then)(struct job *j))
{
    enum executor_lane lane = j->lane;

    if (j->running) {
        then(j);
        return;
    }
    j->then = then;
    queue_add(&j->ex->queue[lane], j);
    lane_fill(j->ex, lane);
}

static void job_end_unreachable(struct job *j, const struct err *e)
{
    if (e->code == ERR_TIMEOUT)
        description_set_fault(j->ex->o.description, FAULT_OPERATION, "engine unresponsive");
    job_end(j, TASK_RESULT_RETRY, err_message(e, -ERR_UNAVAILABLE));
}

struct docker_reply job_reply(struct job *j, engine_done_fn *done)
{
    return (struct docker_reply){ done, j };
}

/* Every request goes through here: a call that could not be started ends the job. */
void job_sent(struct job *j, struct engine_call *call, const struct err *e)
{
    j->call = call;
    if (call == NULL)
        job_end(j, TASK_RESULT_RETRY, err_message(e, -ERR_UNAVAILABLE));
}

bool job_answered(struct job *j, const struct engine_response *r)
{
    j->call = NULL;
    if (r->rc < 0) {
        job_end_unreachable(j, &r->err);
        return false;
    }
    description_set_fault(j->ex->o.description, FAULT_OPERATION, "");
    return true;
}

const char *job_ref(const struct job *j)
{
    const char *id = j->entry->task.container.id;

    return id[0] != '\0' ? id : j->name;
}

static void job_run(struct job *j)
{
    if (j->then != NULL) {
        j->then(j);
        return;
    }
    j->started_ms = loop_now_ms(j->ex->o.loop);
    switch (j->op) {
    case TASK_OP_PULL:
        job_pull(j);
        break;
    case TASK_OP_CREATE:
        job_create(j);
        break;
    case TASK_OP_START:
        job_start(j);
        break;
    case TASK_OP_ATTACH:
        job_attach(j);
        break;
    case TASK_OP_INSPECT:
        job_inspect(j);
        break;
    case TASK_OP_STOP:
    case TASK_OP_KILL:
        job_stop(j);
        break;
    case TASK_OP_REMOVE:
        job_remove(j);
        break;
    case TASK_OP_NONE:
    default:
        UNREACHABLE();
    }
}

void job_enqueue(struct job *j)
{
    ASSERT(j->entry->shell == NULL);
    j->entry->shell = j;
    j->lane = lane_of(j);
    queue_add(&j->ex->queue[j->lane], j);
    lane_fill(j->ex, j->lane);
}

void executor_start(struct executor *ex, struct task_entry *en, enum task_op op)
{
    struct job *j = xcalloc(1, sizeof(*j));

    j->ex = ex;
    j->entry = en;
    j->op = op;
    j->on_event = ex->o.on_event;
    j->ctx = ex->o.ctx;
    if (en->assignment != NULL)
        container_name(en->assignment, j->name, sizeof(j->name));
    job_enqueue(j);
}

/* Only pulls, and attaching before the gate was opened, are ever cancelled: everything else may
 * have taken effect. */
void executor_cancel(struct executor *ex, struct task_entry *en)
{
    struct job *j = en->shell;
    enum executor_lane lane;

    ASSERT(j != NULL && (j->op == TASK_OP_PULL || j->op == TASK_OP_ATTACH));
    lane = j->lane;
    engine_call_cancel(j->call);
    pull_leave(j);
    if (j->running)
        ex->running[lane]--;
    else
        queue_take(&ex->queue[lane], j);
    job_free(j);
}

struct executor *executor_new(const struct executor_options *o)
{
    struct executor *ex = xcalloc(1, sizeof(*ex));
    const char *name = o->task_api_writes ? "docker" : "docker-read-only";

    ex->o = *o;
    ex->api_socket = xasprintf("%s/%s.sock", o->run_dir, name);
    ex->host_api_socket = xasprintf("%s/%s-host.sock", o->run_dir, name);
    ex->mirrors_dir = place_of_mirrors(o->mirrors);
    return ex;
}

void executor_free(struct executor *ex)
{
    if (ex == NULL)
        return;
    uint64_t until_ms = clock_now_ms() + EXECUTOR_CHECK_MS_STOP;
    bool hung = ex->hung != NULL;

    for (size_t i = 0; i < ex->o.table->count && !hung; i++) {
        struct job *j = ex->o.table->entries[i]->shell;

        hung = j != NULL && !job_check_end(j, until_ms);
    }
    if (hung)
        _exit(EXIT_SUCCESS); /* that thread may never end; nothing here needs an orderly end */
    if (ex->inbox != NULL)
        inbox_free(ex->inbox);
    for (size_t i = 0; i < ex->o.table->count; i++) {
        struct job *j = ex->o.table->entries[i]->shell;

        if (j == NULL)
            continue;
        engine_call_cancel(j->call);
        pull_leave(j);
        job_free(j);
    }
    pulls_free(ex);
    engine_call_cancel(ex->sweep_call);
    free(ex->api_socket);
    free(ex->mirrors_dir);
    free(ex->host_api_socket);
    free(ex);
}
