/* Declares the handlers behind the pages of one service and of one stack. */
#ifndef SKEP_CTL_UI_SERVICE_HANDLERS_H
#define SKEP_CTL_UI_SERVICE_HANDLERS_H

#include "ctl/api/http/api.h"

/* service_handlers.c */
api_handler ui_service_why;
/* Answers {settings, build}. The settings are redacted (spec_diff.h), and variables have no value.
 */
api_handler ui_service_settings;
/* These two serve paths under /api/services and /api/stacks. ui_changes() compares the revisions
 * in the parameters `from` and `to`. */
api_handler ui_history, ui_changes;
/* Reads a parameter that lists at most max IDs, separated by commas. */
int ui_param_ids(const struct api_request *r, const char *name, size_t max, struct strings *ret,
                 struct err *e) MUST_CHECK;

/* traffic.c: answers with the recent requests of the routes of the service with this ID. */
api_handler ui_service_traffic;

/* safeguards.c: answer with Backups and a list of Certificate (page/views/safeguards.js). */
api_handler ui_backups, ui_certificates;

/* logs.c: follows the logs of the parameters `services` and `tasks`, after `tail` lines of each
 * task. Sends the events `lines` (log_batch.h) and, at the end, `failed` {message}.
 * `search` selects lines. With `since` and perhaps `until`, in milliseconds, it sends the newest
 * lines of that range instead, with the kept logs of the name in `service` or `stack`. */
api_handler ui_logs;
/* usage.c: samples those of `tasks` that are due, and answers with the series (usage_store.h) of
 * these and of `ended`. Nothing is sampled unless a page asks. */
api_handler ui_usage;

#endif
