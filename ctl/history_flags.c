/* Lists the options of the commands that show revisions and roll back to them. */
#include "ctl/flag_tables.h"

/* clang-format off */

#define FLAG_TO(otherwise) STR("to", 0, "revision", NULL, "Revision to return to (default: " otherwise ")", NULL)
#define FLAGS_KEEP \
    BOOL("keep-replicas", 0, "Keep the present number of replicas"), \
    BOOL("keep-secrets", 0, "Keep the present versions of secrets")

const struct flag history_flags[] = { FLAG_FORMAT(""), FLAG_STALE, END };

const struct flag diff_flags[] = {
    STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
    FLAG_STALE,
    END,
};

const struct flag rollback_flags[] = { FLAG_DETACH, FLAG_EXIT_CODE, FLAG_DRY_RUN, FLAG_DRY_RUN_FORMAT, FLAGS_KEEP, FLAG_PROGRESS, FLAG_QUIET, FLAG_TO("the previous spec"), FLAG_WAIT, END };

const struct flag stack_rollback_flags[] = {
    FLAG_DETACH,
    FLAG_EXIT_CODE,
    FLAG_DRY_RUN,
    FLAG_DRY_RUN_FORMAT,
    FLAGS_KEEP,
    FLAG_PROGRESS,
    FLAG_QUIET,
    FLAG_TO("the latest earlier release that did not fail"),
    FLAG_WAIT,
    END,
};

/* clang-format on */
