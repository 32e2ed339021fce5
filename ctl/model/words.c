#include "ctl/model/words.h"

#include <string.h>
#include <strings.h>

#include "common/model/task.h"

const char *words_text(const struct word *words, int value)
{
    for (; words->text != NULL; words++) {
        if (words->value == value)
            return words->text;
    }
    return "unknown";
}

static bool parse(const struct word *words, const char *text, int *ret)
{
    for (; words->text != NULL; words++) {
        if (strcasecmp(words->text, text) == 0) { /* tables print them with a capital */
            *ret = words->value;
            return true;
        }
    }
    return false;
}

#define FIND(words, value) words_text(words, (int)(value))

const char *text_task_state(Skep__TaskState state)
{
    return task_state_name(state);
}

bool task_state_parse(const char *text, Skep__TaskState *ret)
{
    for (unsigned i = 0; i < skep__task_state__descriptor.n_values; i++) {
        Skep__TaskState state = (Skep__TaskState)skep__task_state__descriptor.values[i].value;

        if (strcasecmp(task_state_name(state), text) == 0) {
            *ret = state;
            return true;
        }
    }
    return false;
}

const char *text_node_state(Skep__NodeState state)
{
    static const struct word words[] = {
        { SKEP__NODE_STATE__NODE_UNKNOWN, "unknown" },
        { SKEP__NODE_STATE__NODE_DOWN, "down" },
        { SKEP__NODE_STATE__NODE_READY, "ready" },
        { SKEP__NODE_STATE__NODE_DISCONNECTED, "disconnected" },
        { 0, NULL },
    };

    return FIND(words, state);
}

const struct word words_availabilities[] = {
    { SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE, "active" },
    { SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE, "pause" },
    { SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN, "drain" },
    { 0, NULL },
};

const char *text_availability(Skep__NodeAvailability availability)
{
    return FIND(words_availabilities, availability);
}

bool availability_parse(const char *text, Skep__NodeAvailability *ret)
{
    int value;

    if (!parse(words_availabilities, text, &value))
        return false;
    *ret = (Skep__NodeAvailability)value;
    return true;
}

const struct word words_roles[] = {
    { SKEP__NODE_ROLE__ROLE_WORKER, "worker" },
    { SKEP__NODE_ROLE__ROLE_MANAGER, "manager" },
    { 0, NULL },
};

const char *text_role(Skep__NodeRole role)
{
    return FIND(words_roles, role);
}

bool role_parse(const char *text, Skep__NodeRole *ret)
{
    int value;

    if (!parse(words_roles, text, &value))
        return false;
    *ret = (Skep__NodeRole)value;
    return true;
}

const char *text_reachability(Skep__Reachability reachability)
{
    static const struct word words[] = {
        { SKEP__REACHABILITY__REACHABILITY_UNKNOWN, "unknown" },
        { SKEP__REACHABILITY__REACHABILITY_UNREACHABLE, "unreachable" },
        { SKEP__REACHABILITY__REACHABILITY_REACHABLE, "reachable" },
        { 0, NULL },
    };

    return FIND(words, reachability);
}

const char *text_update_state(Skep__UpdateStatus__State state)
{
    static const struct word words[] = {
        { SKEP__UPDATE_STATUS__STATE__NONE, "" },
        { SKEP__UPDATE_STATUS__STATE__UPDATING, "updating" },
        { SKEP__UPDATE_STATUS__STATE__PAUSED, "paused" },
        { SKEP__UPDATE_STATUS__STATE__COMPLETED, "completed" },
        { SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED, "rollback_started" },
        { SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED, "rollback_paused" },
        { SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED, "rollback_completed" },
        { 0, NULL },
    };

    return FIND(words, state);
}

const struct word words_failure_actions[] = {
    { SKEP__UPDATE_FAILURE_ACTION__FAILURE_PAUSE, "pause" },
    { SKEP__UPDATE_FAILURE_ACTION__FAILURE_CONTINUE, "continue" },
    { SKEP__UPDATE_FAILURE_ACTION__FAILURE_ROLLBACK, "rollback" },
    { 0, NULL }
};

const char *text_failure_action(Skep__UpdateFailureAction action)
{
    return FIND(words_failure_actions, action);
}

const struct word words_inits[] = { { SKEP__CONTAINER_SPEC__INIT__INIT_FALSE, "false" },
                                    { SKEP__CONTAINER_SPEC__INIT__INIT_TRUE, "true" },
                                    { 0 } };
const struct word words_https_waits[] = { { SKEP__HTTPS_SPEC__WAIT__WAIT_NEVER, "false" },
                                          { SKEP__HTTPS_SPEC__WAIT__WAIT_ALWAYS, "true" },
                                          { 0 } };
const struct word words_https_http2[] = { { SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER, "false" },
                                          { SKEP__HTTPS_SPEC__HTTP2__HTTP2_ALWAYS, "true" },
                                          { 0 } };
const struct word words_orders[] = { { SKEP__UPDATE_ORDER__ORDER_STOP_FIRST, "stop-first" },
                                     { SKEP__UPDATE_ORDER__ORDER_START_FIRST, "start-first" },
                                     { SKEP__UPDATE_ORDER__ORDER_AUTO, "auto" },
                                     { 0, NULL } };

const char *text_order(Skep__UpdateOrder order)
{
    return FIND(words_orders, order);
}

const struct word words_restart_conditions[] = { { SKEP__RESTART_CONDITION__RESTART_ANY, "any" },
                                                 { SKEP__RESTART_CONDITION__RESTART_ON_FAILURE,
                                                   "on-failure" },
                                                 { SKEP__RESTART_CONDITION__RESTART_NONE, "none" },
                                                 { 0, NULL } };

const char *text_restart_condition(Skep__RestartCondition condition)
{
    return FIND(words_restart_conditions, condition);
}

const struct word words_dependency_conditions[] = {
    { SKEP__DEPENDENCY__CONDITION__STARTED, "started" },
    { SKEP__DEPENDENCY__CONDITION__HEALTHY, "healthy" },
    { SKEP__DEPENDENCY__CONDITION__COMPLETED, "completed" },
    { 0, NULL },
};

const struct word words_protocols[] = { { SKEP__PROTOCOL__PROTOCOL_TCP, "tcp" },
                                        { SKEP__PROTOCOL__PROTOCOL_UDP, "udp" },
                                        { SKEP__PROTOCOL__PROTOCOL_SCTP, "sctp" },
                                        { 0, NULL } };

const char *text_protocol(Skep__Protocol protocol)
{
    return FIND(words_protocols, protocol);
}

const struct word words_publish_modes[] = { { SKEP__PUBLISH_MODE__PUBLISH_INGRESS, "ingress" },
                                            { SKEP__PUBLISH_MODE__PUBLISH_HOST, "host" },
                                            { 0, NULL } };

const char *text_publish_mode(Skep__PublishMode mode)
{
    return FIND(words_publish_modes, mode);
}

const struct word words_sources[] = { { SKEP__SOURCE_POLICY__SOURCE_SNAT, "snat" },
                                      { SKEP__SOURCE_POLICY__SOURCE_PRESERVE, "preserve" },
                                      { SKEP__SOURCE_POLICY__SOURCE_LOCAL, "local" },
                                      { 0, NULL } };

const struct word words_endpoint_modes[] = { { SKEP__ENDPOINT_MODE__ENDPOINT_VIP, "vip" },
                                             { SKEP__ENDPOINT_MODE__ENDPOINT_DNSRR, "dnsrr" },
                                             { 0, NULL } };

const char *text_endpoint_mode(Skep__EndpointMode mode)
{
    return FIND(words_endpoint_modes, mode);
}

const struct word words_mount_types[] = { { SKEP__MOUNT__TYPE__BIND, "bind" },
                                          { SKEP__MOUNT__TYPE__VOLUME, "volume" },
                                          { SKEP__MOUNT__TYPE__TMPFS, "tmpfs" },
                                          { 0, NULL } };

const char *text_mount_type(Skep__Mount__Type type)
{
    return FIND(words_mount_types, type);
}

const struct word words_seccomp_modes[] = {
    { SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_DEFAULT, "default" },
    { SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_UNCONFINED, "unconfined" },
    { SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_CUSTOM, "custom" },
    { 0 },
};

const struct word words_apparmor_modes[] = {
    { SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DEFAULT, "default" },
    { SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DISABLED, "disabled" },
    { 0 },
};

const struct word words_overlaps[] = {
    { SKEP__SCHEDULE__OVERLAP__SKIP, "skip" },
    { SKEP__SCHEDULE__OVERLAP__QUEUE, "queue" },
    { SKEP__SCHEDULE__OVERLAP__REPLACE, "replace" },
    { SKEP__SCHEDULE__OVERLAP__ALLOW, "allow" },
    { 0 },
};

const char *text_overlap(Skep__Schedule__Overlap overlap)
{
    return FIND(words_overlaps, overlap);
}

const struct word words_missed[] = {
    { SKEP__SCHEDULE__MISSED__RUN_LAST, "run" },
    { SKEP__SCHEDULE__MISSED__DROP, "skip" },
    { 0 },
};

const char *text_missed(Skep__Schedule__Missed missed)
{
    return FIND(words_missed, missed);
}

const char *text_run_state(Skep__ScheduleRun__State state)
{
    static const struct word words[] = {
        { SKEP__SCHEDULE_RUN__STATE__WAITING, "waiting" },
        { SKEP__SCHEDULE_RUN__STATE__RUNNING, "running" },
        { SKEP__SCHEDULE_RUN__STATE__SUCCEEDED, "succeeded" },
        { SKEP__SCHEDULE_RUN__STATE__FAILED, "failed" },
        { SKEP__SCHEDULE_RUN__STATE__TIMED_OUT, "timed out" },
        { SKEP__SCHEDULE_RUN__STATE__REPLACED, "replaced" },
        { SKEP__SCHEDULE_RUN__STATE__STOPPED, "stopped" },
        { SKEP__SCHEDULE_RUN__STATE__SKIPPED, "skipped" },
        { SKEP__SCHEDULE_RUN__STATE__MISSED, "missed" },
        { 0 },
    };

    return FIND(words, state);
}

const struct word words_strategies[] = {
    { SKEP__STRATEGY__STRATEGY_UNSET, "default" },
    { SKEP__STRATEGY__STRATEGY_SPREAD, "spread" },
    { SKEP__STRATEGY__STRATEGY_BINPACK, "binpack" },
    { SKEP__STRATEGY__STRATEGY_RANDOM, "random" },
    { 0 },
};

const char *text_strategy(Skep__Strategy strategy)
{
    return FIND(words_strategies, strategy);
}

bool strategy_parse(const char *text, Skep__Strategy *ret)
{
    int value;

    if (!parse(words_strategies, text, &value))
        return false;
    *ret = (Skep__Strategy)value;
    return true;
}

const struct word words_rebalance_modes[] = {
    { SKEP__REBALANCE_MODE__REBALANCE_MANUAL, "manual" },
    { SKEP__REBALANCE_MODE__REBALANCE_AUTO, "auto" },
    { 0 },
};

const struct word words_unhealthy_actions[] = {
    { SKEP__UNHEALTHY_ACTION__UNHEALTHY_DEFAULT, "default" },
    { SKEP__UNHEALTHY_ACTION__UNHEALTHY_RESTART, "restart" },
    { SKEP__UNHEALTHY_ACTION__UNHEALTHY_REPORT, "report" },
    { 0, NULL },
};

const struct word words_volume_policies[] = {
    { SKEP__VOLUME_POLICY__VOLUME_POLICY_UNSET, "default" },
    { SKEP__VOLUME_POLICY__VOLUME_POLICY_WAIT, "wait" },
    { SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH, "fresh" },
    { SKEP__VOLUME_POLICY__VOLUME_POLICY_FAILOVER, "failover" },
    { 0 },
};

const char *text_volume_policy(Skep__VolumePolicy policy)
{
    return FIND(words_volume_policies, policy);
}

bool volume_policy_parse(const char *text, Skep__VolumePolicy *ret)
{
    int value;

    if (!parse(words_volume_policies, text, &value))
        return false;
    *ret = (Skep__VolumePolicy)value;
    return true;
}
