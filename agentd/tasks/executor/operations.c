/* Starts, inspects, stops, kills and removes containers. Each operation ends with the container's
 * facts, inspected afterwards, so that a task machine never acts on an assumption. */
#include "agentd/tasks/executor/internal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agentd/engine/docker/mounted.h"
#include "agentd/logs/keeper.h"
#include "agentd/tasks/files/files.h"
#include "agentd/session/core/plain.h"
#include "common/model/compose_rules.h"
#include "common/model/engine_text.h"

/* ---- facts ---- */

static bool keeps_replica(const struct job *j)
{
    return j->entry->assignment != NULL && compose_keeps_replicas(j->entry->assignment->spec);
}

/* After `docker rename`, an inherited container names only its first task. If its present task gave
 * it up for that, the next one would start beside it on the same volumes. */
static bool is_own(const struct job *j, const struct container_facts *facts,
                   const struct container_identity *who)
{
    bool renamed =
        j->entry->task.inherits && strcmp(who->task_id, who->first_task_id) == 0 &&
        strcmp(facts->id, j->entry->task.container.id) == 0 &&
        !(task_is_terminal(j->entry->task.state) && task_table_has_heir(j->ex->o.table, j->entry));

    return (renamed || strcmp(who->task_id, j->entry->id) == 0) &&
           strcmp(who->cluster_id, j->ex->o.ids->cluster.s) == 0;
}

int job_take_facts(struct job *j, const struct engine_response *r, const char *ref,
                   bool *ret_foreign, struct err *e)
{
    struct container_identity who;
    struct container_facts facts;
    int rc;

    *ret_foreign = false;
    if (r->status != 200 && r->status != 404)
        return err_set(e, ERR_INTERNAL, "inspect: %s", r->err.message);
    rc = container_parse_inspect(r, ref, &facts, &who, e);
    if (rc < 0)
        return rc;
    if (facts.phase != CONTAINER_ABSENT && !is_own(j, &facts, &who)) {
        *ret_foreign = true;
        free(facts.ports);
        facts = (struct container_facts){ .phase = CONTAINER_ABSENT };
    }
    /* Each attempt after a failed start would otherwise leave new volumes behind. */
    if ((facts.phase > CONTAINER_CREATED || facts.start_failed) && j->entry->mounted == NULL &&
        keeps_replica(j))
        task_entry_set_mounted(j->entry, mounted_parse_anonymous(r, j->entry->assignment));
    free(j->facts.ports);
    j->facts = facts;
    j->has_facts = true;
    return 0;
}

static void refused(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    char why[sizeof(j->error)];

    (void)r; /* the inspect that follows shows whether the kill worked */
    j->call = NULL;
    plain_format(why, sizeof(why), "%s", j->error);
    job_end_inspecting(j, TASK_RESULT_FATAL, why);
}

/* Kills a container that has just started with a mount that it may not have. Containers with
 * overlay networks are checked at their gate instead (attach.c), before the real process runs. */
static bool refuse_mounts(struct job *j)
{
    struct err e = { 0 };

    if (j->op != TASK_OP_START || j->result_after != TASK_RESULT_OK || j->entry->task.networks ||
        !job_mounts_refused(j, j->error))
        return false;
    j->entry->mounts_refused = true;
    job_sent(j, container_kill(j->ex->o.engine, job_ref(j), job_reply(j, refused), &e), &e);
    return true;
}

static void listening_checked(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;

    j->call = NULL;
    if (r->rc == -ERR_UNAVAILABLE)
        job_notify(j, TASK_EV_ENGINE_LOST);
    job_end(j, TASK_RESULT_OK, "");
}

/* Finds out whether a container that has just exited was stopped by an engine that shuts down. Such
 * an engine still answers on its old connections, but takes no new one. */
static bool check_listening(struct job *j)
{
    enum { DEADLINE_MS = 120 * 1000 }; /* systemd holds a connection until the engine is back */
    const struct task *t = &j->entry->task;
    const struct engine_request q = { .method = "GET",
                                      .path = "/_ping",
                                      .deadline_ms = DEADLINE_MS,
                                      .unversioned = true,
                                      .once = true,
                                      .done = listening_checked,
                                      .ctx = j };

    if (j->op != TASK_OP_INSPECT || j->facts.phase != CONTAINER_EXITED || t->unassigned ||
        task_is_terminal(t->state) || t->desired >= SKEP__TASK_STATE__TASK_SHUTDOWN ||
        j->ex->o.engine_state->live_restore)
        return false;
    j->call = engine_call_start(j->ex->o.engine, &q, NULL);
    return j->call != NULL;
}

static void inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct err e = { 0 };
    bool foreign;
    int rc;

    if (r->rc < 0 && j->op != TASK_OP_INSPECT && j->result_after == TASK_RESULT_FATAL) {
        j->call = NULL; /* report the failed operation rather than the failed inspect */
        job_end(j, TASK_RESULT_FATAL, j->error);
        return;
    }
    if (!job_answered(j, r))
        return;
    rc = job_take_facts(j, r, job_ref(j), &foreign, &e);
    if (rc < 0 && j->result_after == TASK_RESULT_OK)
        job_end(j, TASK_RESULT_RETRY, e.message);
    else if (rc < 0 || (!refuse_mounts(j) && !check_listening(j)))
        job_end(j, j->result_after, j->error);
}

void job_end_inspecting(struct job *j, enum task_result result, const char *error)
{
    struct err e = { 0 };

    j->result_after = result;
    plain_format(j->error, sizeof(j->error), "%s", error);
    job_sent(j, container_inspect(j->ex->o.engine, job_ref(j), job_reply(j, inspected), &e), &e);
}

void job_inspect(struct job *j)
{
    if (job_ref(j)[0] == '\0') { /* neither id nor name: nothing that could exist */
        j->facts.phase = CONTAINER_ABSENT;
        j->has_facts = true;
        job_end(j, TASK_RESULT_OK, "");
        return;
    }
    job_end_inspecting(j, TASK_RESULT_OK, "");
}

/* ---- start ---- */

/* A boot empties the folder of a task that waits with its container, such as for a dependency. */
static bool misses_files(const struct job *j, const char *message)
{
    CLEANUP_FREE char *dir = files_task_dir(j->ex->o.files_dir, j->entry->id);

    return strstr(message, dir) != NULL && access(dir, F_OK) < 0;
}

static void started(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    char text[TASK_ERROR_BYTES_MAX];

    if (r->rc == -ERR_TIMEOUT) {
        /* The engine may still start the container: fails the task, and the container is stopped if
         * it does start. */
        j->call = NULL;
        description_set_fault(j->ex->o.description, FAULT_OPERATION, "engine unresponsive");
        job_end(j, TASK_RESULT_FATAL, "starting container failed: engine did not answer in time");
        return;
    }
    if (!job_answered(j, r))
        return;
    if (r->status < 400) {
        job_end_inspecting(j, TASK_RESULT_OK, "");
        return;
    }
    if (misses_files(j, r->err.message)) {
        j->evicts = true;
        job_end_inspecting(j, TASK_RESULT_FATAL, "the host was restarted");
        return;
    }
    j->reason = engine_text_start_reason(r->err.message);
    plain_format(text, sizeof(text), "starting container failed: %s",
                 engine_text_lacks_chains(r->err.message)
                     ? "the engine has lost its firewall rules (iptables finds no "
                       "chain); " ENGINE_TEXT_RESTART_ADVICE
                     : r->err.message);
    job_end_inspecting(j, TASK_RESULT_FATAL, text);
}

static void start_now(struct job *j)
{
    struct err e = { 0 };

    job_sent(j, container_start(j->ex->o.engine, job_ref(j), job_reply(j, started), &e), &e);
}

/* Gives the container's files the SELinux label that the engine chose when it made the container,
 * then starts it. */
static void label_inspected(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct container_place place = { 0 };
    struct err e = { 0 };
    int rc = 0;

    if (!job_answered(j, r))
        return;
    if (r->status == 200)
        rc = container_parse_place(r, &place, &e);
    free(place.hosts_path);
    if (rc == 0)
        rc = files_label(j->ex->o.files_dir, j->entry->id, place.label, &e);
    if (rc < 0)
        job_end(j, TASK_RESULT_FATAL, e.message);
    else
        start_now(j);
}

void job_start_container(struct job *j)
{
    const struct engine_state *state = j->ex->o.engine_state;
    struct err e = { 0 };

    if (j->plan.file_count == 0 && !j->entry->task.networks)
        start_now(j);
    else if (!state->files_known)
        job_end(j, TASK_RESULT_RETRY, "the engine has not described itself yet");
    else if (!state->files.labels)
        start_now(j);
    else
        job_sent(j,
                 container_inspect(j->ex->o.engine, job_ref(j), job_reply(j, label_inspected), &e),
                 &e);
}

/* ---- stop, kill ---- */

static uint32_t grace_s(const struct job *j)
{
    const Skep__TaskAssignment *a = j->entry->assignment;
    int64_t ns;

    if (a == NULL || a->spec == NULL || a->spec->task == NULL || a->spec->task->container == NULL)
        return CONTAINER_GRACE_OWN; /* its task is gone */
    ns = a->spec->task->container->stop_grace_period;
    if (ns < 0)
        return CONTAINER_GRACE_OWN;
    return (uint32_t)MIN(ns / 1000000000, (int64_t)CONTAINER_GRACE_S_MAX);
}

/* Returns whether a status means that the container is stopped: success, 304 (already stopped), 404
 * (gone) or 409 (not running). */
static bool stop_succeeded(unsigned status)
{
    return status < 400 || status == 404 || status == 409;
}

static void stopped(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;

    if (!job_answered(j, r))
        return;
    if (stop_succeeded(r->status))
        job_end_inspecting(j, TASK_RESULT_OK, "");
    else
        job_end_inspecting(j, TASK_RESULT_RETRY, r->err.message);
}

static void waited(void *ctx, const struct engine_response *r)
{
    (void)r; /* over time or not: the container's facts tell */
    job_end_inspecting(ctx, TASK_RESULT_OK, "");
}

static void killed(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;
    struct err e = { 0 };

    if (!job_answered(j, r))
        return;
    if (!stop_succeeded(r->status)) {
        job_end_inspecting(j, TASK_RESULT_RETRY, r->err.message);
        return;
    }
    job_sent(j, container_wait(j->ex->o.engine, job_ref(j), job_reply(j, waited), &e), &e);
}

void job_stop(struct job *j)
{
    struct engine *en = j->ex->o.engine;
    struct err e = { 0 };

    if (j->op == TASK_OP_KILL)
        job_sent(j, container_kill(en, job_ref(j), job_reply(j, killed), &e), &e);
    else
        job_sent(j, container_stop(en, job_ref(j), grace_s(j), job_reply(j, stopped), &e), &e);
}

/* ---- remove ---- */

static void forget(struct job *j)
{
    networks_detach(j->ex->o.networks, j->entry);
    files_wipe(j->ex->o.files_dir, j->entry->id);
}

static void removed(void *ctx, const struct engine_response *r)
{
    struct job *j = ctx;

    if (!job_answered(j, r))
        return;
    if (!stop_succeeded(r->status)) { /* 409: another removal is under way */
        job_end(j, TASK_RESULT_RETRY, r->err.message);
        return;
    }
    forget(j);
    job_end(j, TASK_RESULT_OK, "");
}

static void remove_again(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    job_remove(ctx);
}

void job_remove(struct job *j)
{
    struct err e = { 0 };

    if (job_ref(j)[0] == '\0') {
        forget(j);
        job_end(j, TASK_RESULT_OK, "");
        return;
    }
    if (keeper_holds(j->ex->o.keeper, job_ref(j))) {
        loop_timer_set(j->ex->o.loop, &j->check_timer, loop_now_ms(j->ex->o.loop) + KEEPER_LOOK_MS,
                       remove_again, j);
        return;
    }
    /* The name, unlike the id, cannot hit a container that a successor has inherited. */
    bool passed_on = keeps_replica(j) && (j->entry->task.container.phase == CONTAINER_ABSENT ||
                                          task_table_has_heir(j->ex->o.table, j->entry));
    const char *ref = passed_on ? j->name : job_ref(j);
    bool keeps_volumes = task_table_keeps_volumes(j->ex->o.table, j->entry);
    job_sent(j, container_remove(j->ex->o.engine, ref, !keeps_volumes, job_reply(j, removed), &e),
             &e);
}
