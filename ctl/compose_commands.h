/* Lists the commands of `ctl compose`, as rows of the table in commands.c. */
#ifndef SKEP_CTL_COMPOSE_COMMANDS_H
#define SKEP_CTL_COMPOSE_COMMANDS_H

/* clang-format off */
/* ctl/cmd/compose_refusals.c names what to use instead. */
#define MISSING(word) \
    { "compose " word, NULL, 0, CMD_ARGS_ANY, CMD_UNPARSED, compose_refuse_missing, top_flags, "", "Not supported", NULL, NULL, true }

#define COMPOSE_COMMANDS \
    { "compose up", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_up, compose_up_flags, \
      "[SERVICE...]", "Create or update the services of a project, and start them", \
      "Builds missing images, changes only what differs from the files, and waits until the services run and are " \
      "healthy. Exits with 1 and the reason when one cannot start. Without --detach it follows the logs; Ctrl-C " \
      "leaves the project running.\n\nA small read-only bind of the project travels to any host. Any other bind " \
      "keeps its service on one host: this one, or --node.", "compose-service", false }, \
    { "compose down", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_down, compose_down_flags, \
      "[SERVICE...]", "Stop and remove the services and networks of a project", \
      "Named volumes are kept unless --volumes is given. Folders on the hosts are always kept.", "compose-service", false }, \
    { "compose ps", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_ps, compose_ps_flags, \
      "[SERVICE...]", "List the tasks of a project", \
      NULL, "compose-service", false }, \
    { "compose logs", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_logs, compose_logs_flags, \
      "[SERVICE...]", "Show the logs of a project's services", \
      NULL, "compose-service", false }, \
    { "compose exec", NULL, 2, CMD_ARGS_ANY, CMD_ARGS_LAST, compose_exec, compose_exec_flags, \
      "SERVICE COMMAND [ARG...]", "Execute a command in a running task of a service", \
      NULL, "compose-service", false }, \
    { "compose run", NULL, 1, CMD_ARGS_ANY, CMD_ARGS_LAST, compose_run, compose_run_flags, \
      "SERVICE [COMMAND] [ARG...]", "Run a one-off command with a service's settings", \
      "Starts the services that it depends on, and runs the command as a temporary service. Exits with the " \
      "command's status.", "compose-service", false }, \
    { "compose build", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_build, compose_build_flags, \
      "[SERVICE...]", "Build the images of a project", \
      "The next 'ctl compose up' rolls them out.", "compose-service", false }, \
    { "compose pull", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_pull, compose_pull_flags, \
      "[SERVICE...]", "Look up and download the newest images of a project", \
      "The next 'ctl compose up' rolls them out.", "compose-service", false }, \
    { "compose restart", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_restart, compose_restart_flags, \
      "[SERVICE...]", "Replace the tasks of services, in a rolling update", \
      "Changes to the files are not applied. A service that has completed runs again only if it is named.", "compose-service", false }, \
    { "compose stop", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_stop, compose_stop_flags, \
      "[SERVICE...]", "Stop services without removing them", \
      "They keep their settings, their number of replicas and their logs.", "compose-service", false }, \
    { "compose start", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_start, compose_start_flags, \
      "[SERVICE...]", "Start services that are stopped or have failed", \
      NULL, "compose-service", false }, \
    { "compose config", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_config, compose_config_flags, \
      "[SERVICE...]", "Print a project with its files merged and its variables replaced", \
      "Prints the same model as 'docker compose config', and warns of what 'ctl compose up' would refuse. No manager " \
      "is asked.", "compose-service", false }, \
    { "compose create", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_create, compose_up_flags, \
      "[SERVICE...]", "Create or update services without starting new ones", \
      "This is 'ctl compose up --no-start'.", "compose-service", false }, \
    { "compose scale", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, compose_scale, compose_scale_flags, \
      "SERVICE=REPLICAS...", "Set the number of replicas of services", \
      "This is 'ctl compose up --detach --scale' for these services.", "compose-service", false }, \
    { "compose kill", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_kill, compose_kill_flags, \
      "[SERVICE...]", "Send a signal to the containers of services", \
      "A service whose containers end by it stays stopped.", "compose-service", false }, \
    { "compose rm", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_rm, compose_rm_flags, \
      "[SERVICE...]", "Remove services that are stopped or have ended", \
      NULL, "compose-service", false }, \
    { "compose wait", NULL, 1, CMD_ARGS_ANY, CMD_MIXED, compose_wait, compose_wait_flags, \
      "SERVICE...", "Wait until the containers of services exit, and exit with their status", \
      NULL, "compose-service", false }, \
    { "compose cp", NULL, 2, 2, CMD_MIXED, compose_cp, compose_cp_flags, \
      "[SERVICE:]SRC_PATH|- [SERVICE:]DEST_PATH|-", "Copy files between a service and the local filesystem", \
      "Files go to every replica, and come from the first.", NULL, false }, \
    { "compose top", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_top, top_flags, \
      "[SERVICE...]", "List the processes of services", \
      NULL, "compose-service", false }, \
    { "compose stats", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_stats, compose_stats_flags, \
      "[SERVICE...]", "Show the resource usage of services", \
      NULL, "compose-service", false }, \
    { "compose events", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_events, compose_events_flags, \
      "[SERVICE...]", "Follow the events of a project's containers", \
      NULL, "compose-service", false }, \
    { "compose port", NULL, 2, 2, CMD_MIXED, compose_port, compose_port_flags, \
      "SERVICE PRIVATE_PORT", "Print the published address of a port", \
      NULL, "compose-service", false }, \
    { "compose push", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_push, compose_push_flags, \
      "[SERVICE...]", "Push built images to their registries", \
      NULL, "compose-service", false }, \
    { "compose images", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_images, compose_images_flags, \
      "[SERVICE...]", "List the images of a project's containers", \
      NULL, "compose-service", false }, \
    { "compose volumes", NULL, 0, CMD_ARGS_ANY, CMD_MIXED, compose_volumes, compose_volumes_flags, \
      "[SERVICE...]", "List the local volumes of a project's services", \
      NULL, "compose-service", false }, \
    { "compose ls", NULL, 0, 0, CMD_MIXED, compose_ls, compose_ls_flags, \
      "", "List projects", \
      NULL, NULL, false }, \
    { "compose version", NULL, 0, 0, CMD_MIXED, compose_version, compose_version_flags, \
      "", "Print the version of Compose that ctl follows, and its own", \
      NULL, NULL, false }, \
    MISSING("attach"), MISSING("bridge"), MISSING("commit"), MISSING("export"), MISSING("pause"), \
    MISSING("publish"), MISSING("unpause"), MISSING("watch")
/* clang-format on */

#endif
