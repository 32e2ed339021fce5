/* Derives reason codes from the messages of releases up to 0.3.0, which send and store no codes,
 * and of clusters below feature level 5, which omit them. Three messages have no code in any
 * release: see mounts_were_refused(), culprit_of_update() and log_warning_is_loss(). Pure. */
#ifndef SKEP_COMMON_MODEL_LEGACY_TEXT_H
#define SKEP_COMMON_MODEL_LEGACY_TEXT_H

#include "common/err.h"
#include "common/id.h"
#include "proto/types.pb-c.h"

Skep__Reason legacy_task_reason(const Skep__TaskStatus *status);
Skep__Reason legacy_update_reason(const char *message);
Skep__Reason legacy_node_reason(const char *message);
/* Returns the reason of a refused request, or REASON(NONE). */
Skep__Reason legacy_error_reason(const char *message);
bool legacy_says_removed(const char *message, const char *node_id);
/* Returns the number with which the failure of a secret's version begins, or 0. *ret_rest: what
 * follows it. */
uint64_t legacy_failed_version(const char *failure, const char **ret_rest);
/* Finds the service and the task that the text of a wait for a dependency names. */
void legacy_awaited_names(const char *text, char *ret_service, size_t size,
                          char ret_task_id[ID_CHARS + 1]);

#endif
