/* Defines the macros with which a command describes itself, and the options and help texts that
 * commands in several files share. Options are sorted by name, as docker prints them; a unit test
 * checks that. */
#ifndef SKEP_CTL_CMD_OPTIONS_H
#define SKEP_CTL_CMD_OPTIONS_H

#include "common/flags.h"
#include "ctl/model/specs.h"

/* clang-format off */
#define ARGS(min, max, usage) .args_min = (min), .args_max = (max), .args = (usage)
#define OPTIONS(...) .flags = (const struct flag[]){ __VA_ARGS__, END }
/* Several may follow one another. test_ctl_help parses each command. */
#define EXAMPLE(purpose, command) "# " purpose "\n" command "\n"

#define STR(name, letter, value, dflt, help, choices) { name, letter, FLAG_STRING, value, dflt, help, choices, false }
#define LIST(name, letter, value, help, choices) { name, letter, FLAG_LIST, value, NULL, help, choices, false }
#define BOOL(name, letter, help) { name, letter, FLAG_BOOL, NULL, NULL, help, NULL, false }
#define OPT(name, kind, dflt, help) { name, 0, kind, NULL, dflt, help, NULL, false }
#define HIDDEN(name, kind) { name, 0, kind, NULL, NULL, "", NULL, true }
#define END { 0 }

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
#define FLAG_YES BOOL("yes", 'y', "Confirm harm to a protected project")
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
#define FLAG_COMPOSE                                                                               \
    LIST("compose-file", 'c', NULL, "Path to a Compose file, or \"-\" to read from stdin", "@file")
#define FLAG_STACK_DETACH(what) { "detach", 'd', FLAG_BOOL, NULL, "true", what, NULL, false }
#define FLAG_CERT_EXPIRY                                                                           \
    OPT("cert-expiry", FLAG_DURATION, NULL,                                                        \
        "Validity period for node certificates " NS_UNITS " (default 2160h0m0s)")
#define FLAG_EXTERNAL_CA                                                                           \
    LIST("external-ca", 0, "external-ca", "Server that signs certificates (format: \"protocol=cfssl,url=URL[,cacert=FILE][,profile=NAME]\")", NULL)
#define OBJECTS "Objects are named by ID, by name or by the beginning of an ID that no other has."
#define TASKS                                                                                      \
    "A task is named as 'service ps' names it (web.1 is the newest task there), by its ID or by "  \
    "the name of its container."
#define WAITS                                                                                      \
    "Unless --detach is given, the command shows the progress and ends when the service has "      \
    "converged and stayed so for its monitor period, or when its tasks have ended and the "        \
    "restart policy allows no more. It exits with 1 when a task failed for good, the update is "   \
    "paused or --wait-timeout has passed. Ctrl-C leaves the operation running in the background. " \
    "An update with --update-canary pauses after its canaries, and the command then exits with 0."
#define FLAG_TO(otherwise) STR("to", 0, "revision", NULL, "Revision to return to (default: " otherwise ")", NULL)
#define FLAGS_KEEP \
    BOOL("keep-replicas", 0, "Keep the present number of replicas"), \
    BOOL("keep-secrets", 0, "Keep the present versions of secrets")

#define FLAGS_LS \
    LIST("filter", 'f', "filter", "Filter output based on conditions provided", NULL), \
    FLAG_FORMAT(""), \
    BOOL("quiet", 'q', "Only display IDs"), \
    FLAG_STALE
#define FLAGS_INSPECT \
    STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"), \
    BOOL("pretty", 0, "Print the information in a human friendly format"), \
    FLAG_STALE
#define FLAGS_PS \
    LIST("filter", 'f', "filter", "Filter output based on conditions provided", NULL), \
    FLAG_FORMAT(""), \
    BOOL("no-resolve", 0, "Do not map IDs to Names"), \
    BOOL("no-trunc", 0, "Do not truncate output"), \
    BOOL("quiet", 'q', "Only display task IDs"), \
    FLAG_STALE
#define FLAG_INSPECT_FORMAT \
    STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json")

/* The commands of `ctl compose` have Compose's names and letters. Hidden options change nothing on
 * a cluster, or are refused by compose/refusals.c. */
#define ON(name, letter, help) { name, letter, FLAG_BOOL, NULL, "true", help, NULL, false }
#define SECONDS(name, letter, help) { name, letter, FLAG_U64, "seconds", NULL, help, NULL, false }
/* For compose_read_timeout(). */
#define FLAG_EITHER_TIMEOUT STR("timeout", 't', "seconds", NULL, "Kill containers that have not stopped after this time", NULL)
#define FLAG_WAIT_TIMEOUT SECONDS("wait-timeout", 0, "Stop waiting for the services after this time, and exit with 1")
#define FLAG_BUILD BOOL("build", 0, "Build images even if the cluster has them")
#define FLAG_SEND LIST("send", 0, "path", "Replace a stored folder or file, or one file in such a folder, by the local content; the former data stays until 'ctl volume prune', and that of such a file in ~/.skep-replaced", NULL)
#define FLAG_NODE STR("node", 0, NULL, NULL, "Node for the project's writable folders (default: where they are; new ones stay on this host, or go into volumes if it is not a node or they have a mirror)", "@node")
#define FLAG_PULL                                                                                  \
    STR("pull", 0, NULL, "policy", "When to look for a newer image (\"always\", \"missing\", \"never\", or the file's \"policy\")", \
        "always|missing|never|policy")
#define FLAG_AUTH ON("with-registry-auth", 0, "Send this user's registry logins to the nodes that pull the images")
/* clang-format on */

#endif
