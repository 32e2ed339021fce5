/* Lists the commands and their groups. A command's arguments, options and help stand beside its
 * code in ctl/cmd/. */
#include "ctl/commands.h"

#include "ctl/cmd/cmd.h"
#include "ctl/cmd/compose/compose.h"
#include "ctl/show/consent.h"

/* clang-format off */
/* The help of a group shows its commands in this order. ctl/cli/help.c arranges `ctl --help`. */
#define COMMANDS(X) \
    X(swarm_init) X(swarm_join) X(swarm_join_token) X(swarm_leave) X(swarm_renew) X(swarm_unlock) \
        X(swarm_unlock_key) X(swarm_update) X(swarm_ca) \
    X(backup_configure) X(backup_run) X(backup_ls) X(backup_check) X(backup_restore) X(backup_accept) X(backup_rm) \
        X(backup_files) X(backup_fetch) X(backup_drill) X(backup_export) X(backup_import) X(backup_export_state) \
    X(cluster_create) X(cluster_add) X(cluster_remove) X(cluster_update) X(cluster_upgrade) X(cluster_patch) \
    X(context_create) X(context_ls) X(context_inspect) X(context_use) X(context_rm) X(dial_stdio) \
    X(dns_configure) \
    X(image_ls) X(image_outdated) X(image_push) X(image_prune) \
    X(network_create) X(network_ls) X(network_inspect) X(network_rm) X(network_prune) X(network_check) \
    X(secret_create) X(secret_ls) X(secret_inspect) X(secret_rm) X(secret_update) X(secret_versions) \
    X(config_create) X(config_ls) X(config_inspect) X(config_rm) X(config_update) X(config_versions) \
    X(node_ls) X(node_ps) X(node_inspect) X(node_update) X(node_promote) X(node_demote) X(node_rm) \
        X(node_what_if) \
    X(service_create) X(service_ls) X(service_ps) X(service_inspect) X(service_update) X(service_rollback) \
        X(service_promote) X(service_rebalance) X(service_history) X(service_diff) X(service_run) \
        X(service_scale) X(service_stop) X(service_start) X(service_rm) X(service_logs) X(service_prune_logs) \
    X(stack_deploy) X(stack_ls) X(stack_ps) X(stack_services) X(stack_history) X(stack_diff) X(stack_rollback) \
        X(stack_rm) X(stack_remove) X(stack_config) \
    X(compose_up) X(compose_down) X(compose_ps) X(compose_logs) X(compose_exec) X(compose_run) X(compose_build) \
        X(compose_pull) X(compose_restart) X(compose_stop) X(compose_start) X(compose_config) X(compose_create) \
        X(compose_scale) X(compose_kill) X(compose_rm) X(compose_wait) X(compose_cp) X(compose_top) \
        X(compose_stats) X(compose_events) X(compose_port) X(compose_forward) X(compose_push) X(compose_images) X(compose_volumes) \
        X(compose_ls) X(compose_version) X(compose_attach) X(compose_bridge) X(compose_commit) X(compose_export) \
        X(compose_pause) X(compose_publish) X(compose_unpause) X(compose_watch) \
    X(task_ls) X(task_inspect) \
    X(cp) X(exec) X(run) X(stats) X(top) \
    X(notify_add) X(notify_ls) X(notify_rm) X(notify_test) \
    X(registry_login) X(registry_logout) X(registry_ls) \
    X(route_logs) X(route_ls) X(route_pause) X(route_renew) X(route_resume) \
    X(token_create) X(token_ls) X(token_revoke) \
    X(user_create) X(user_ls) X(user_renew) X(user_rm) X(user_update) \
    X(volume_failover) X(volume_move) X(volume_ls) X(volume_inspect) \
        X(volume_prune) X(volume_release) X(volume_rm) X(volume_undelete) X(volume_verify) \
    X(inspect) X(status) X(why) X(info) X(events) X(audit) X(import) X(api) X(ui) X(metrics) X(version) X(completion) \
        X(generate_man) \
    FORMER_NAMES(X)
/* These are hidden, and run the code of the command that has replaced them. */
#define FORMER_NAMES(X) X(cluster_backup) X(service_why) X(task_why) X(volume_backup) X(volume_restore)

#define DECLARE(name) extern const struct cmd command_##name;
#define ADDRESS(name) &command_##name,
COMMANDS(DECLARE)

const struct cmd command_completion = {
    .name = "completion", .run = completion_print, ARGS(1, 1, "(bash|zsh|fish)"), .complete = "shell",
    .summary = "Print the completion script for a shell",
};

const struct cmd command_generate_man = {
    .name = "generate-man", .run = man_generate, .hidden = true, ARGS(1, 1, "DIR"), .complete = "dir",
    .summary = "Write the man pages of every command to a directory",
};

static const struct cmd_group groups[] = {
    { "backup", "Manage the backups of the cluster and its data" },
    { "cluster", "Create, configure, upgrade and patch the cluster" },
    { "compose", "Run Compose projects on the cluster" },
    { "config", "Manage Swarm configs" },
    { "context", "Manage the saved addresses of clusters" },
    { "dns", "Manage the DNS records of routes" },
    { "image", "Manage the cluster's own images, and find newer ones in registries" },
    { "network", "Manage networks" },
    { "node", "Manage Swarm nodes" },
    { "notify", "Manage the receivers of messages about problems" },
    { "registry", "Manage the registry logins that the cluster keeps" },
    { "route", "Manage HTTPS routes" },
    { "secret", "Manage Swarm secrets" },
    { "service", "Manage Swarm services" },
    { "stack", "Manage Swarm stacks" },
    { "swarm", "Manage Swarm" },
    { "task", "Manage Swarm tasks" },
    { "token", "Manage limited join tokens" },
    { "user", "Manage users and their credentials" },
    { "volume", "Manage the volumes of all nodes, their standby copies and mirrors" },
};

static const struct flag global_flags[] = {
    STR("context", 0, "name", NULL, "Context to use instead of the current one (SKEP_CONTEXT)", NULL),
    { "help", 'h', FLAG_BOOL, NULL, NULL, "Print usage", NULL, true },
    STR("host", 'H', NULL, "unix:///run/skep/control.sock",
        "Manager to talk to: unix:///PATH, ssh://[USER@]HOST, or HOST[:PORT] with mutual TLS; commas separate several (SKEP_HOST)", NULL),
    STR("identity", 0, "dir", "/var/lib/skep/identity",
        "Certificate and key for a remote manager (SKEP_IDENTITY)", "@dir"),
    STR("log-level", 'l', NULL, "warn", "Set the logging level (\"debug\", \"info\", \"warn\", \"error\")",
        "debug|info|warn|error"),
    OPT("timeout", FLAG_DURATION, "20s", "Longest wait for an answer of a manager"),
    BOOL("version", 'v', "Print version information and quit"),
    END,
};

/* Hidden options change nothing on a cluster. */
static const struct flag compose_flags[] = {
    BOOL("all-resources", 0, "Let 'config' print networks, volumes, secrets and configs that no service uses"),
    HIDDEN("ansi", FLAG_STRING), /* the output has no colours */
    HIDDEN("compatibility", FLAG_BOOL), /* `deploy` always counts */
    HIDDEN("dry-run", FLAG_BOOL),
    LIST("env-file", 0, "file", "Read variables from this file instead of .env", "@file"),
    LIST("file", 'f', "file", "Compose file, or \"-\" for standard input; each is merged over those before it", "@file"),
    HIDDEN("no-ansi", FLAG_BOOL),
    HIDDEN("parallel", FLAG_I64),
    LIST("profile", 0, NULL, "Enable the services of this profile", NULL),
    STR("progress", 0, NULL, NULL, "With \"json\", 'up' prints one object per line; with \"plain\", a terminal gets the whole log of a build", "auto|json|plain"),
    STR("project-directory", 0, "dir", NULL, "Directory for relative paths (default: that of the first Compose file)", "@dir"),
    STR("project-name", 'p', NULL, NULL, "Project name (default: the name in the file, or that of its directory)", "@stack"),
    HIDDEN("verbose", FLAG_BOOL),
    END,
};

static const struct cmd_group_flags group_flags[] = { { "compose", compose_flags }, { 0 } };
/* clang-format on */

static int run_command(struct ctl *c)
{
    int status = compose_refuse_missing(c);

    consent_init(c);
    return status != 0 ? status : dry_run_or_run(c);
}

void commands_register(void)
{
    static const struct cmd *const listed[] = { COMMANDS(ADDRESS) };
    static const struct flag no_flags[] = { END };
    static struct cmd cmds[ARRAY_LEN(listed) + 1];
    static const struct cmd_registry registry = { cmds,        global_flags,
                                                  groups,      ARRAY_LEN(groups),
                                                  group_flags, run_command };

    for (size_t i = 0; i < ARRAY_LEN(listed); i++) {
        cmds[i] = *listed[i];
        if (cmds[i].flags == NULL)
            cmds[i].flags = no_flags;
        if (cmds[i].args == NULL)
            cmds[i].args = "";
    }
    cmd_register(&registry);
}
