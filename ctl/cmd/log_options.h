/* Defines and reads the options that the `logs` commands share. */
#ifndef SKEP_CTL_CMD_LOG_OPTIONS_H
#define SKEP_CTL_CMD_LOG_OPTIONS_H

#include "ctl/cmd/cmd.h"

#define FLAG_LOG_SINCE                                                                             \
    STR("since", 0, NULL, NULL,                                                                    \
        "Show logs since timestamp (e.g. \"2026-01-02T13:23:37Z\") or relative (e.g. \"42m\" for " \
        "42 minutes)",                                                                             \
        NULL)
#define FLAG_LOG_TAIL                                                                              \
    STR("tail", 'n', NULL, "all", "Number of lines to show from the end of the logs", "all")
#define FLAG_LOG_UNTIL                                                                             \
    STR("until", 0, NULL, NULL, "Show logs before a timestamp or a duration ago", NULL)
#define FLAG_LOG_NO_REMOVED                                                                        \
    BOOL("no-removed", 0, "Leave out removed containers, also with --since or --until")
#define LOG_DETAILS                                                                                \
    "Past lines are sorted by time. --since or --until adds the kept logs of removed containers."
#define LOG_KEPT_HINT "--since 168h shows the logs of its removed containers"

/* Sets the request's `since` and `tail`. */
int log_options_read(struct ctl *c, Skep__LogsOpenRequest *request, struct err *e) MUST_CHECK;
/* Also sets `until`, and `kept` if a time is given without --no-removed. */
int log_options_read_range(struct ctl *c, Skep__KeptLogSelector *kept,
                           Skep__LogsOpenRequest *request, struct err *e) MUST_CHECK;

#endif
