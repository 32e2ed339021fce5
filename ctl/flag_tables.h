/* Defines the macros for option tables, and declares the tables that are outside commands.c. */
#ifndef SKEP_CTL_FLAG_TABLES_H
#define SKEP_CTL_FLAG_TABLES_H

#include "common/flags.h"
#include "ctl/model/specs.h"

#define STR(name, letter, value, dflt, help, choices)                                              \
    {                                                                                              \
        name, letter, FLAG_STRING, value, dflt, help, choices, false                               \
    }
#define LIST(name, letter, value, help, choices)                                                   \
    {                                                                                              \
        name, letter, FLAG_LIST, value, NULL, help, choices, false                                 \
    }
#define BOOL(name, letter, help)                                                                   \
    {                                                                                              \
        name, letter, FLAG_BOOL, NULL, NULL, help, NULL, false                                     \
    }
#define OPT(name, kind, dflt, help)                                                                \
    {                                                                                              \
        name, 0, kind, NULL, dflt, help, NULL, false                                               \
    }
#define HIDDEN(name, kind)                                                                         \
    {                                                                                              \
        name, 0, kind, NULL, NULL, "", NULL, true                                                  \
    }
#define END                                                                                        \
    {                                                                                              \
        0                                                                                          \
    }

#define NS_UNITS "(ns|us|ms|s|m|h)"

#define AVAILABILITY "active|pause|drain"

#define FLAG_DETACH                                                                                \
    BOOL("detach", 'd', "Exit immediately instead of waiting for the service to converge")
#define FLAG_QUIET BOOL("quiet", 'q', "Suppress progress output")
#define FLAG_WAIT                                                                                  \
    OPT("wait-timeout", FLAG_DURATION, NULL,                                                       \
        "Stop waiting for the service to converge after this time, exit with 1 " NS_UNITS)
/* See ctl/cli/report.h. */
#define FLAG_EXIT_CODE BOOL("detailed-exit-code", 0, EXIT_CODE_HELP)
#define FLAG_PROGRESS STR("progress", 0, NULL, NULL, PROGRESS_HELP, "auto|json")

/* These two come together; ctl/cmd/dry_run.c implements them. */
#define FLAG_DRY_RUN BOOL("dry-run", 0, "Show what would change, and change nothing")
#define FLAG_DRY_RUN_FORMAT                                                                        \
    STR("format", 0, NULL, NULL, "Output of --dry-run (\"text\", \"json\")", "text|json")

#define FLAG_STALE                                                                                 \
    BOOL("stale", 0, "Show what this manager has, without asking a majority (when there is none)")

#define FLAG_FORMAT(what)                                                                          \
    STR("format", 0, NULL, NULL,                                                                   \
        "Format output using a custom template: 'table' (default), 'table TEMPLATE', 'json' or a " \
        "Go template" what,                                                                        \
        "table|json")

/* network_flags.c */
extern const struct flag network_create_flags[], network_ls_flags[], network_inspect_flags[],
    network_rm_flags[], network_prune_flags[];

/* compose_flags.c */
extern const struct flag compose_flags[], compose_build_flags[], compose_config_flags[],
    compose_down_flags[], compose_exec_flags[], compose_logs_flags[], compose_ps_flags[],
    compose_pull_flags[], compose_restart_flags[], compose_run_flags[], compose_start_flags[],
    compose_stop_flags[], compose_up_flags[], compose_cp_flags[], compose_events_flags[],
    compose_images_flags[], compose_kill_flags[], compose_ls_flags[], compose_port_flags[],
    compose_push_flags[], compose_rm_flags[], compose_scale_flags[], compose_stats_flags[],
    compose_version_flags[], compose_volumes_flags[], compose_wait_flags[];

/* container_flags.c */
extern const struct flag copy_flags[], exec_flags[], run_flags[], stats_flags[], top_flags[];

/* node_update_flags.c */
extern const struct flag node_update_flags[];

/* why_flags.c */
extern const struct flag why_flags[];
#define WHY_HELP                                                                                   \
    "Prints a verdict, and then each step from placement to the published ports. The exit status " \
    "is 0 if it works, 2 if it has a problem or is stopped, 3 if it is still waiting, and 1 if "   \
    "the command itself failed."

/* history_flags.c */
extern const struct flag diff_flags[], history_flags[], rollback_flags[], stack_rollback_flags[];

/* rebalance_flags.c */
extern const struct flag rebalance_flags[];

/* volume_flags.c */
extern const struct flag volume_backup_flags[], volume_failover_flags[], volume_ls_flags[],
    volume_move_flags[], volume_prune_flags[], volume_restore_flags[], volume_rm_flags[];

/* token_flags.c */
extern const struct flag token_create_flags[], token_ls_flags[];

/* what_if_flags.c */
extern const struct flag what_if_flags[];

/* registry_flags.c */
extern const struct flag registry_login_flags[], registry_ls_flags[];

#endif
