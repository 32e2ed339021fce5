#include "common/model/reason.h"

#include <stdio.h>

#include "common/mem.h"
#include "common/model/legacy_text.h"
#include "common/model/node.h"

struct words {
    const char *name, *sentence;
};

/* The reasons of refused requests need no words: the error's message is shown. */
/* clang-format off */
static const struct words table[] = {
    [REASON(NONE)] = { "", "" },
    [REASON(OTHER)] = { "other", "something failed" },
    [REASON(EXITED)] = { "exited", "the program exited with an error" },
    [REASON(OUT_OF_MEMORY)] = { "out-of-memory", "the program was killed for lack of memory" },
    [REASON(STOPPED_UNHEALTHY)] = { "stopped-unhealthy", "the task was stopped because its health check failed" },
    [REASON(EVICTED)] = { "evicted", "the task was ended from outside" },
    [REASON(PULL_FAILED)] = { "pull-failed", "the image cannot be pulled" },
    [REASON(START_FAILED)] = { "start-failed", "the container cannot be created or started" },
    [REASON(PROGRAM_NOT_FOUND)] = { "program-not-found", "the program does not exist in the image" },
    [REASON(PROGRAM_NOT_EXECUTABLE)] = { "program-not-executable", "the program cannot be executed" },
    [REASON(CONSTRAINT_UNMET)] = { "constraint-unmet", "the node no longer meets the constraints" },
    [REASON(RETRYING)] = { "retrying", "the node repeats a step that failed" },
    [REASON(UNHEALTHY)] = { "unhealthy", "the health check fails" },
    [REASON(FROZEN)] = { "frozen", "the container is still paused after the copy of a volume" },
    [REASON(NOT_READY)] = { "not-ready", "the readiness check fails" },
    [REASON(NO_ADDRESS)] = { "no-address", "the task has no network address" },
    [REASON(NO_SUITABLE_NODE)] = { "no-suitable-node", "no node is suitable" },
    [REASON(VOLUME_MOVING)] = { "volume-moving", "a volume is being moved" },
    [REASON(VOLUME_UNAVAILABLE)] = { "volume-unavailable", "a volume is not available" },
    [REASON(DEPENDENCY_AWAITED)] = { "dependency-awaited", "a dependency is not ready yet" },
    [REASON(DEPENDENCY_ABSENT)] = { "dependency-absent", "a dependency does not exist" },
    [REASON(DEPENDENCY_FAILING)] = { "dependency-failing", "a dependency fails, and is tried again" },
    [REASON(DEPENDENCY_FAILED)] = { "dependency-failed", "a dependency has failed" },
    [REASON(DEPENDENCY_EXITED)] = { "dependency-exited", "a dependency has exited" },
    [REASON(DEPENDENCY_ROLLED_BACK)] = { "dependency-rolled-back", "a dependency was rolled back" },
    [REASON(DEPENDENCY_UNPROMOTED)] = { "dependency-unpromoted", "a dependency has not been promoted" },
    [REASON(TASK_FAILED)] = { "task-failed", "a task of the update failed" },
    [REASON(DEADLINE_EXCEEDED)] = { "deadline-exceeded", "a deadline was exceeded" },
    [REASON(AWAITS_PROMOTION)] = { "awaits-promotion", "the canaries have not been promoted" },
    [REASON(RELEASE_FAILED)] = { "release-failed", "the release of a protected project has failed" },
    [REASON(ROLLBACK_REQUESTED)] = { "rollback-requested", "an operator requested the rollback" },
    [REASON(ROTATION_FAILED)] = { "rotation-failed", "a new version of a secret or config failed" },
    [REASON(NODE_DOWN)] = { "node-down", "the node has no contact with the managers" },
    [REASON(NODE_LEFT)] = { "node-left", "the node has left the cluster" },
    [REASON(NODE_SHUT_DOWN)] = { "node-shut-down", "the node was shut down" },
    [REASON(ENGINE_DOWN)] = { "engine-down", "no Docker engine runs on the node" },
    [REASON(AWAITS_AGENT)] = { "awaits-agent", "the node's agent has not connected yet" },
    [REASON(AWAITS_ENGINE)] = { "awaits-engine", "the node's Docker engine has not answered yet" },
    [REASON(AWAITS_NODES)] = { "awaits-nodes", "the node waits for others that fell silent with it" },
    [REASON(STARTING)] = { "starting", "the task is being started" },
    [REASON(COMPLETED)] = { "completed", "the program exited with status 0" },
    [REASON(STOPPED)] = { "stopped", "nothing is meant to run" },
    [REASON(UPDATING)] = { "updating", "an update is under way" },
    [REASON(RUN_FAILED)] = { "run-failed", "the last run failed" },
    [REASON(RUN_SKIPPED)] = { "run-skipped", "scheduled times are skipped because a run has not ended" },
    [REASON(RUN_MISSED)] = { "run-missed", "the last scheduled time was missed" },
    [REASON(SCHEDULE_INVALID)] = { "schedule-invalid", "the schedule cannot be followed" },
    [REASON(DNS_WRONG)] = { "dns-wrong", "the name does not lead to this cluster" },
    [REASON(HTTP_PORT_CLOSED)] = { "http-port-closed", "port 80 cannot be reached" },
    [REASON(CA_REFUSED)] = { "ca-refused", "the certificate authority refused the order" },
    [REASON(ORDER_FAILED)] = { "order-failed", "the certificate cannot be ordered" },
    [REASON(CERTIFICATE_EXPIRED)] = { "certificate-expired", "the certificate has expired" },
    [REASON(PROXY_FAILED)] = { "proxy-failed", "a host's proxy does not serve the route" },
};
/* clang-format on */

static Skep__Reason known(uint32_t code)
{
    return code < ARRAY_LEN(table) && table[code].name != NULL ? (Skep__Reason)code : REASON(OTHER);
}

const char *reason_name(Skep__Reason reason)
{
    return table[known(reason)].name;
}

const char *reason_sentence(Skep__Reason reason)
{
    return table[known(reason)].sentence;
}

Skep__Reason task_status_reason(const Skep__TaskStatus *status)
{
    if (status == NULL)
        return REASON(NONE);
    if (status->state == SKEP__TASK_STATE__TASK_ORPHANED)
        return REASON(NODE_DOWN);
    return status->reason != 0 ? known(status->reason) : legacy_task_reason(status);
}

Skep__Reason task_reason(const Skep__Task *task)
{
    return task_status_reason(task != NULL ? task->status : NULL);
}

Skep__Reason update_reason(const Skep__UpdateStatus *update)
{
    if (update == NULL)
        return REASON(NONE);
    if (update->awaits_promotion)
        return REASON(AWAITS_PROMOTION);
    return update->reason != 0 ? known(update->reason) : legacy_update_reason(update->message);
}

Skep__Reason node_reason(const Skep__Node *node)
{
    if (node == NULL || node->status == NULL)
        return REASON(NONE);
    return node->status->reason != 0 ? known(node->status->reason)
                                     : legacy_node_reason(node->status->message);
}

const char *problem_cause(const Skep__Problem *p)
{
    return p->cause[0] != '\0' ? p->cause : legacy_problem_cause(p->summary, p->detail);
}

bool node_lacks_engine(const Skep__Node *node)
{
    Skep__Reason reason = node_is_ready(node) ? REASON(NONE) : node_reason(node);

    return reason == REASON(AWAITS_ENGINE) || reason == REASON(ENGINE_DOWN);
}

bool node_is_lost(const Skep__Node *node)
{
    return node_is_down(node) || node_lacks_engine(node);
}

bool reason_is_dependency(Skep__Reason reason)
{
    return reason == REASON(DEPENDENCY_AWAITED) || reason == REASON(DEPENDENCY_ABSENT) ||
           reason == REASON(DEPENDENCY_FAILING) || reason_is_blocked(reason);
}

bool reason_is_blocked(Skep__Reason reason)
{
    return reason == REASON(DEPENDENCY_FAILED) || reason == REASON(DEPENDENCY_EXITED) ||
           reason == REASON(DEPENDENCY_ROLLED_BACK) || reason == REASON(DEPENDENCY_UNPROMOTED);
}

static struct awaited awaited_of(Skep__Reason reason, const Skep__Awaited *stored, const char *text)
{
    struct awaited on = { .reason = REASON(NONE) };

    if (!reason_is_dependency(reason))
        return on;
    on.reason = reason;
    if (stored == NULL) {
        legacy_awaited_names(text, on.service, sizeof(on.service), on.task_id);
        return on;
    }
    (void)snprintf(on.service, sizeof(on.service), "%s", stored->service);
    (void)snprintf(on.task_id, sizeof(on.task_id), "%s", stored->task_id);
    return on;
}

struct awaited task_awaited(const Skep__Task *task)
{
    if (task == NULL || task->status == NULL)
        return awaited_of(REASON(NONE), NULL, "");
    return awaited_of(task_reason(task), task->status->awaited, task->status->error);
}

struct awaited update_awaited(const Skep__UpdateStatus *update)
{
    if (update == NULL)
        return awaited_of(REASON(NONE), NULL, "");
    return awaited_of(update_reason(update), update->awaited, update->message);
}
