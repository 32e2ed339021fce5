/* Says what a reader of logs has asked for: the lines of some tasks, or the proxies' requests.
 * Pure. */
#ifndef SKEP_MANAGERD_STREAMS_CORE_LOGS_SELECTION_H
#define SKEP_MANAGERD_STREAMS_CORE_LOGS_SELECTION_H

#include "common/err.h"
#include "proto/control.pb-c.h"

enum { LOGS_SELECTORS_MAX = 1000, LOGS_ORIGIN_BYTES_MAX = 1024 };

int log_selection_check(const Skep__LogsOpenRequest *r, struct err *e) MUST_CHECK;
bool log_selects_task(const Skep__LogsOpenRequest *r, const Skep__Task *t);
/* Checks the service of a line, whatever its node has selected. A note has no service. */
bool log_selects_request(const Skep__RequestSelector *s, const Skep__LogPublishEntry *entry);
/* These two also validate what a node says of a kept log. k may be NULL. */
bool log_selects_name(const Skep__KeptLogSelector *k, const char *service_name);
bool log_selects_kept(const Skep__KeptLogSelector *k, const Skep__LogPublishEntry *entry);
/* Tells whether the node's agent knows kept logs, `until` and `contains`. */
bool log_node_keeps(const Skep__Node *node);
/* Returns NULL, or why the node's agent cannot send requests. */
const char *log_requests_blocker(const Skep__Node *node);

#endif
