/* Names the values of enums as Docker's API and client do. Pure. */
#ifndef SKEP_CTL_MODEL_WORDS_H
#define SKEP_CTL_MODEL_WORDS_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

/* The text of an enum value; a list ends with a NULL text. */
struct word {
    int value;
    const char *text;
};

extern const struct word words_mount_types[], words_restart_conditions[], words_failure_actions[],
    words_orders[], words_protocols[], words_publish_modes[], words_sources[],
    words_endpoint_modes[], words_seccomp_modes[], words_apparmor_modes[], words_roles[],
    words_availabilities[], words_volume_policies[];
extern const struct word words_dependency_conditions[], words_strategies[],
    words_unhealthy_actions[];
extern const struct word words_overlaps[], words_missed[], words_rebalance_modes[], words_inits[],
    words_https_waits[], words_https_http2[];

/* Returns "unknown" for a value that the list lacks. */
const char *words_text(const struct word *words, int value);
/* Enum texts, lower case, as docker writes them. Never NULL. */
const char *text_task_state(Skep__TaskState state);
const char *text_node_state(Skep__NodeState state);
const char *text_availability(Skep__NodeAvailability availability);
const char *text_role(Skep__NodeRole role);
const char *text_overlap(Skep__Schedule__Overlap overlap);
const char *text_missed(Skep__Schedule__Missed missed);
const char *text_run_state(Skep__ScheduleRun__State state);
const char *text_reachability(Skep__Reachability reachability);
const char *text_update_state(Skep__UpdateStatus__State state);
const char *text_failure_action(Skep__UpdateFailureAction action);
const char *text_order(Skep__UpdateOrder order);
const char *text_restart_condition(Skep__RestartCondition condition);
const char *text_protocol(Skep__Protocol protocol);
const char *text_publish_mode(Skep__PublishMode mode);
const char *text_endpoint_mode(Skep__EndpointMode mode);
const char *text_mount_type(Skep__Mount__Type type);
const char *text_strategy(Skep__Strategy strategy);
const char *text_volume_policy(Skep__VolumePolicy policy);
/* The reverse for what people type; false when text is none of them. */
bool availability_parse(const char *text, Skep__NodeAvailability *ret);
bool role_parse(const char *text, Skep__NodeRole *ret);
bool strategy_parse(const char *text, Skep__Strategy *ret);
bool volume_policy_parse(const char *text, Skep__VolumePolicy *ret);
bool task_state_parse(const char *text, Skep__TaskState *ret);

#endif
