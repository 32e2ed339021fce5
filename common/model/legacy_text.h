/* Derives codes from the messages of older releases, which lack them, and of clusters whose feature
 * level omits them. No other file may read Skep's own wording. Pure. */
#ifndef SKEP_COMMON_MODEL_LEGACY_TEXT_H
#define SKEP_COMMON_MODEL_LEGACY_TEXT_H

#include "common/err.h"
#include "common/id.h"
#include "proto/fitness.pb-c.h"
#include "proto/types.pb-c.h"

Skep__Reason legacy_task_reason(const Skep__TaskStatus *status);
Skep__Reason legacy_update_reason(const char *message);
Skep__Reason legacy_node_reason(const char *message);
/* Returns the reason of a refused request, or REASON(NONE). */
Skep__Reason legacy_error_reason(const char *message);
bool legacy_says_removed(const char *message, const char *node_id);
bool legacy_mounts_refused(const char *task_error);
bool legacy_update_blames(const char *message, const char *task_id);
/* Returns CAUSE_AGENT_SILENT, CAUSE_NO_PROXY or "". */
const char *legacy_problem_cause(const char *summary, const char *detail);
/* Tells whether two details of the problem "node-unfit" name the same fault. */
bool legacy_same_fault(const char *detail, const char *other);
/* Reads a warning about a log stream. Returns whether lines are missing. */
bool legacy_log_gap(const char *warning, char ret_node_id[ID_CHARS + 1]);
/* Returns the number with which the failure of a secret's version begins, or 0. *ret_rest: what
 * follows it. */
uint64_t legacy_failed_version(const char *failure, const char **ret_rest);
/* Finds the service and the task that the text of a wait for a dependency names. */
void legacy_awaited_names(const char *text, char *ret_service, size_t size,
                          char ret_task_id[ID_CHARS + 1]);
/* Reads the detail of a failed check of 0.6.0, or the reason of a verdict below level 8. */
Skep__Symptom legacy_symptom(Skep__HostCheck__Kind kind, const char *text);
/* Tells whether the detail of a passing check lists the symptom. */
bool legacy_excuses(const char *detail, Skep__Symptom symptom);

#endif
