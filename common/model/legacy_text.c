#include "common/model/legacy_text.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/host_check.h"
#include "common/model/node.h"
#include "common/model/reason.h"

#define AWAITED "waiting for service "

/* The first pattern that matches gives the reason. Each list ends with a pattern for any text. */
struct sign {
    const char *pattern; /* as in the shell */
    Skep__Reason reason;
};

static const struct sign of_waits[] = {
    { AWAITED "*, but * has not been promoted", REASON(DEPENDENCY_UNPROMOTED) },
    { AWAITED "*, but it was rolled back", REASON(DEPENDENCY_ROLLED_BACK) },
    { AWAITED "*, but * has exited*", REASON(DEPENDENCY_EXITED) },
    { AWAITED "*, but *", REASON(DEPENDENCY_FAILED) },
    { AWAITED "* (no such service)", REASON(DEPENDENCY_ABSENT) },
    { AWAITED "*", REASON(DEPENDENCY_AWAITED) },
    { "*", REASON(NONE) },
};

static const struct sign of_unplaced_tasks[] = {
    { "volume * is being moved *", REASON(VOLUME_MOVING) },
    { "volume *", REASON(VOLUME_UNAVAILABLE) },
    { "another replica writes to volume *", REASON(VOLUME_UNAVAILABLE) },
    { "*", REASON(NO_SUITABLE_NODE) },
};

static const struct sign of_living_tasks[] = {
    { "not ready: *", REASON(NOT_READY) },
    { "unhealthy: the container is still paused *", REASON(FROZEN) },
    { "unhealthy: *", REASON(UNHEALTHY) },
    { "*", REASON(RETRYING) },
};

static const struct sign of_rejected_tasks[] = {
    { "assigned node no longer meets constraints", REASON(CONSTRAINT_UNMET) },
    { "*No such image*", REASON(PULL_FAILED) },
    { "*pull*", REASON(PULL_FAILED) },
    { "*", REASON(START_FAILED) },
};

static const struct sign of_failed_tasks[] = {
    { "*unhealthy container*", REASON(STOPPED_UNHEALTHY) },
    { "task: non-zero exit (*): out of memory", REASON(OUT_OF_MEMORY) },
    { "task: non-zero exit *", REASON(EXITED) },
    { "*executable file not found*", REASON(PROGRAM_NOT_FOUND) },
    { "starting container failed: *", REASON(START_FAILED) },
    { "*", REASON(OTHER) },
};

static const struct sign of_updates[] = {
    { "update rolled back because of *", REASON(ROTATION_FAILED) },
    { "* because task * is unhealthy", REASON(UNHEALTHY) },
    { "* within the progress deadline of *", REASON(DEADLINE_EXCEEDED) },
    { "* due to failure or early termination of task *", REASON(TASK_FAILED) },
    { "manually requested rollback", REASON(ROLLBACK_REQUESTED) },
    { "*", REASON(NONE) },
};

static const struct sign of_nodes[] = {
    { "", REASON(NONE) },
    { "heartbeat failure", REASON(NODE_DOWN) },
    { "left the swarm", REASON(NODE_LEFT) },
    { "the host * shut* down", REASON(NODE_SHUT_DOWN) },
    { "no Docker engine runs on this node", REASON(ENGINE_DOWN) },
    { "the agent has not connected yet", REASON(AWAITS_AGENT) },
    { "the Docker engine has not answered yet", REASON(AWAITS_ENGINE) },
    { "fell silent together with many other nodes", REASON(AWAITS_NODES) },
    { "waiting for the nodes that fell silent with it", REASON(AWAITS_NODES) },
    { "*", REASON(OTHER) },
};

static const struct sign of_errors[] = {
    { "This node is not a swarm manager*", REASON(NOT_MANAGER) },
    { "Swarm is encrypted*", REASON(LOCKED) },
    { "*invalid join token*", REASON(TOKEN_REFUSED) },
    { "*join token: *", REASON(TOKEN_MALFORMED) },
    { "node * is being demoted *", REASON(NODE_DEMOTING) },
    { "*is in use by container*", REASON(NETWORK_HAS_CONTAINERS) },
    { "*; that is a service*", REASON(NAMES_SERVICE) },
    { "*kind: unknown value*", REASON(UNKNOWN_KIND) },
    { "*", REASON(NONE) },
};

static Skep__Reason match(const struct sign *signs, const char *text)
{
    while (signs->pattern[0] != '*' || signs->pattern[1] != '\0') {
        if (fnmatch(signs->pattern, text, 0) == 0)
            break;
        signs++;
    }
    return signs->reason;
}

Skep__Reason legacy_task_reason(const Skep__TaskStatus *status)
{
    if (status->error[0] == '\0')
        return REASON(NONE);
    Skep__Reason wait = match(of_waits, status->error);

    if (wait != REASON(NONE))
        return wait;
    if (status->state == SKEP__TASK_STATE__TASK_NEW)
        return REASON(NO_ADDRESS);
    if (status->state == SKEP__TASK_STATE__TASK_PENDING)
        return match(of_unplaced_tasks, status->error);
    if (status->state <= SKEP__TASK_STATE__TASK_RUNNING)
        return match(of_living_tasks, status->error);
    if (status->evicted)
        return REASON(EVICTED);
    if (status->state == SKEP__TASK_STATE__TASK_REJECTED)
        return match(of_rejected_tasks, status->error);
    return match(of_failed_tasks, status->error);
}

Skep__Reason legacy_update_reason(const char *message)
{
    Skep__Reason wait = match(of_waits, message);

    return wait != REASON(NONE) ? wait : match(of_updates, message);
}

Skep__Reason legacy_node_reason(const char *message)
{
    return match(of_nodes, message);
}

Skep__Reason legacy_error_reason(const char *message)
{
    return match(of_errors, message);
}

bool legacy_says_removed(const char *message, const char *node_id)
{
    char text[ERR_MESSAGE_BYTES_MAX];

    (void)snprintf(text, sizeof(text), "node %s was removed from the cluster", node_id);
    return strcmp(message, text) == 0;
}

bool legacy_mounts_refused(const char *task_error)
{
    return fnmatch("needs allow-engine-access in agentd.conf of this node: *", task_error, 0) == 0;
}

bool legacy_update_blames(const char *message, const char *task_id)
{
    return strstr(message, task_id) != NULL;
}

const char *legacy_problem_cause(const char *summary, const char *detail)
{
    int end = 0;

    if (fnmatch("may still run *", summary, 0) == 0)
        return CAUSE_AGENT_SILENT;
    for (const char *at = detail; (at = strstr(at, "Its holder ")) != NULL; at += end) {
        end = 0;
        if (sscanf(at, "Its holder %*s has no working proxy%n", &end) < 0 || end == 0)
            return ""; /* the holder of one of the addresses has another fault */
    }
    return end > 0 ? CAUSE_NO_PROXY : "";
}

bool legacy_same_fault(const char *detail, const char *other)
{
    return strncmp(detail, other, strcspn(other, ".")) == 0;
}

bool legacy_log_gap(const char *warning, char ret_node_id[ID_CHARS + 1])
{
    if (sscanf(warning, "node %25s", ret_node_id) != 1 || !id_valid(ret_node_id))
        ret_node_id[0] = '\0';
    return fnmatch("task *", warning, 0) != 0;
}

uint64_t legacy_failed_version(const char *failure, const char **ret_rest)
{
    char *end = NULL;

    *ret_rest = failure;
    if (fnmatch("version [1-9]* *", failure, 0) != 0)
        return 0;
    uint64_t number = strtoull(failure + strlen("version "), &end, 10);

    *ret_rest = end + 1;
    return number;
}

void legacy_awaited_names(const char *text, char *ret_service, size_t size,
                          char ret_task_id[ID_CHARS + 1])
{
    const char *name = strstr(text, ", but "), *task = strstr(text, " (task ");

    if (name != NULL && match(of_waits, text) != REASON(DEPENDENCY_ROLLED_BACK))
        name += strlen(", but ");
    else
        name = match(of_waits, text) != REASON(NONE) ? text + strlen(AWAITED) : "";
    (void)snprintf(ret_service, size, "%.*s", (int)strcspn(name, " "), name);
    task = task != NULL ? task + strlen(" (task ") : "";
    (void)snprintf(ret_task_id, ID_CHARS + 1, "%.*s", (int)strcspn(task, ")"), task);
}

/* The first pattern of the kind that matches gives the cause. No rule tells the others apart. */
static const struct {
    const char *pattern;
    Skep__HostCheck__Kind kind;
    Skep__Symptom__Cause cause;
} of_checks[] = {
    { "*no space*", HOST_CHECK(DISK), SYMPTOM(DISK_FULL) },
    { "* bytes are lost", HOST_CHECK(PATH), SYMPTOM(OVERLAY_LOSES_LARGE) },
    { "* packets are lost", HOST_CHECK(PATH), SYMPTOM(OVERLAY_LOSES_SOME) },
    { "*TCP is lost *", HOST_CHECK(PATH), SYMPTOM(OVERLAY_LOSES_TCP) },
    { "*", HOST_CHECK(PATH), SYMPTOM(OVERLAY_SILENT) },
    { "* as at its limit", HOST_CHECK(PROXY), SYMPTOM(PROXY_FULL) },
    { "* at the floating address", HOST_CHECK(ENTRANCE), SYMPTOM(FLOATING_PORT_SILENT) },
    { "*the floating address *", HOST_CHECK(ENTRANCE), SYMPTOM(FLOATING_SILENT) },
    { "*", HOST_CHECK(ENTRANCE), SYMPTOM(PORT_SILENT) },
    { "there is no default route*", HOST_CHECK(GATEWAY), SYMPTOM(NO_DEFAULT_ROUTE) },
    { "*", HOST_CHECK(GATEWAY), SYMPTOM(GATEWAY_SILENT) },
};

Skep__Symptom legacy_symptom(Skep__HostCheck__Kind kind, const char *text)
{
    Skep__Symptom s = SKEP__SYMPTOM__INIT;

    for (size_t i = 0; i < ARRAY_LEN(of_checks) && s.cause == SYMPTOM(UNKNOWN); i++) {
        if (of_checks[i].kind == kind && fnmatch(of_checks[i].pattern, text, 0) == 0)
            s.cause = of_checks[i].cause;
    }
    if (s.cause == SYMPTOM(PORT_SILENT) || s.cause == SYMPTOM(FLOATING_PORT_SILENT))
        s.port = (uint32_t)strtoul(text + strcspn(text, "0123456789"), NULL, 10);
    else if (kind == HOST_CHECK(ENTRANCE) || kind == HOST_CHECK(GATEWAY))
        s.ipv6 = strchr(text, ':') != NULL || strstr(text, "IPv6") != NULL;
    return s;
}

bool legacy_excuses(const char *detail, Skep__Symptom symptom)
{
    char one[ERR_MESSAGE_BYTES_MAX];

    for (const char *at = strchr(detail, ';'); at != NULL; at = strchr(at + 1, ';')) {
        (void)snprintf(one, sizeof(one), "%.*s", (int)strcspn(at + 1, ";"), at + 1);
        if (symptom_equal(legacy_symptom(HOST_CHECK(ENTRANCE), one), symptom))
            return true;
    }
    return false;
}
