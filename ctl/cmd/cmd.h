/* Declares the commands, and the few functions that they share. */
#ifndef SKEP_CTL_CMD_CMD_H
#define SKEP_CTL_CMD_CMD_H

#include <jansson.h>

#include "ctl/cli/cli.h"
#include "ctl/client/objects.h"
#include "ctl/model/kinds.h"

/* Run the commands, in one file per object; each returns the exit status. */
int api_serve(struct ctl *c);
int ui_serve(struct ctl *c);
int service_create(struct ctl *c);
int service_inspect(struct ctl *c);
int service_logs(struct ctl *c);
int service_ls(struct ctl *c);
int service_ps(struct ctl *c);
int service_rm(struct ctl *c);
int service_promote(struct ctl *c);
int service_rebalance(struct ctl *c);
int service_rollback(struct ctl *c);
int service_why(struct ctl *c);
int task_why(struct ctl *c);
int service_history(struct ctl *c);
int service_diff(struct ctl *c);
int service_scale(struct ctl *c);
int service_run(struct ctl *c);
int service_start(struct ctl *c);
int service_stop(struct ctl *c);
int service_update(struct ctl *c);
int cluster_backup(struct ctl *c);
int cluster_upgrade(struct ctl *c);
int compose_build(struct ctl *c);
int compose_down(struct ctl *c);
int compose_exec(struct ctl *c);
int compose_logs(struct ctl *c);
int compose_ps(struct ctl *c);
int compose_pull(struct ctl *c);
int compose_restart(struct ctl *c);
int compose_run(struct ctl *c);
int compose_start(struct ctl *c);
int compose_stop(struct ctl *c);
int compose_up(struct ctl *c);
int compose_cp(struct ctl *c);
int compose_create(struct ctl *c);
int compose_events(struct ctl *c);
int compose_images(struct ctl *c);
int compose_kill(struct ctl *c);
int compose_ls(struct ctl *c);
int compose_port(struct ctl *c);
int compose_push(struct ctl *c);
int compose_rm(struct ctl *c);
int compose_scale(struct ctl *c);
int compose_stats(struct ctl *c);
int compose_top(struct ctl *c);
int compose_version(struct ctl *c);
int compose_volumes(struct ctl *c);
int compose_wait(struct ctl *c);
int file_create(struct ctl *c); /* secret.c: secrets and configs */
int file_inspect(struct ctl *c);
int file_rm(struct ctl *c);
int file_update(struct ctl *c); /* file_versions.c */
int file_versions(struct ctl *c);
int node_demote(struct ctl *c);
int node_inspect(struct ctl *c);
int node_ls(struct ctl *c);
int node_promote(struct ctl *c);
int node_ps(struct ctl *c);
int node_rm(struct ctl *c);
int node_update(struct ctl *c);
int node_what_if(struct ctl *c);
int network_check(struct ctl *c);
int network_create(struct ctl *c);
int network_inspect(struct ctl *c);
int network_ls(struct ctl *c);
int network_prune(struct ctl *c);
int network_rm(struct ctl *c);
int plain_inspect(struct ctl *c); /* plain.c: any kind with ROW_PLAIN */
int plain_ls(struct ctl *c);
int compose_config(struct ctl *c);
int stack_config(struct ctl *c);
int stack_deploy(struct ctl *c);
int stack_ls(struct ctl *c);
int stack_history(struct ctl *c);
int stack_diff(struct ctl *c);
int stack_rollback(struct ctl *c);
int stack_ps(struct ctl *c);
int stack_rm(struct ctl *c);
int stack_services(struct ctl *c);
int swarm_ca(struct ctl *c);
int swarm_init(struct ctl *c);
int swarm_join(struct ctl *c);
int swarm_join_token(struct ctl *c);
/* Returns the address at which joining nodes reach the manager that answers. */
const char *swarm_join_address(struct ctl *c);
/* Replaces the external CAs of s if --external-ca is given; an empty value leaves none. */
int swarm_apply_external_cas(struct ctl *c, Skep__ClusterSpec *s, struct err *e) MUST_CHECK;
/* Refuses external CAs for a cluster with older managers, which would ignore them. */
int swarm_check_external_cas(const Skep__ClusterSpec *sent, const Skep__Cluster *stored,
                             struct err *e) MUST_CHECK;
int swarm_leave(struct ctl *c);
int swarm_renew(struct ctl *c);
int swarm_unlock(struct ctl *c);
int swarm_unlock_key(struct ctl *c);
int swarm_update(struct ctl *c);
int container_run(struct ctl *c);
int task_copy(struct ctl *c);
int task_exec(struct ctl *c);
int task_inspect(struct ctl *c);
int task_stats(struct ctl *c);
int task_top(struct ctl *c);
int any_inspect(struct ctl *c);
int import_run(struct ctl *c);
/* Runs any command; with --dry-run it prints a plan instead. */
int dry_run_or_run(struct ctl *c);
int system_events(struct ctl *c); /* events.c */
int system_info(struct ctl *c);
int system_metrics(struct ctl *c);
int system_version(struct ctl *c);
int volume_backup(struct ctl *c); /* volume_backup.c */
int volume_restore(struct ctl *c);
int volume_failover(struct ctl *c); /* volume_move.c */
int volume_move(struct ctl *c);
int registry_login(struct ctl *c);
int registry_logout(struct ctl *c);
int token_create(struct ctl *c);
int token_ls(struct ctl *c);
int token_revoke(struct ctl *c);
int registry_ls(struct ctl *c);

int user_create(struct ctl *c);
int user_ls(struct ctl *c);
int user_rm(struct ctl *c);
int volume_ls(struct ctl *c); /* volume.c */
int volume_inspect(struct ctl *c);
int volume_prune(struct ctl *c);
int volume_release(struct ctl *c);
int volume_rm(struct ctl *c);

/* Returns the kind that the first word of the running command names. */
const struct kind_row *command_kind(struct ctl *c);
/* "To unlock a swarm manager …" with the key. Returns the exit status. */
int swarm_print_unlock_key(struct ctl *c);
/* Reads one line from standard input, without its newline. On a terminal, prints prompt and turns
 * echo off. Returns false when there is no line. */
bool read_secret_line(struct ctl *c, const char *prompt, char *ret, int size);
/* Asks the user to confirm a warning; every answer but yes means no. */
bool user_confirms(struct ctl *c, const char *warning);
/* Runs the command's arguments, from the second on, in the task `ref`, with the options of `exec`.
 * Returns the exit status. */
struct session;
int task_exec_in(struct session *s, const char *ref, const struct strings *env);
/* Copies between a path in a task and a local one, with the options of `cp`. Returns the exit
 * status. */
int task_copy_between(struct ctl *c, const char *from, const char *to);
/* Prints `stats` for the running tasks that pass the filter. Returns the exit status. */
int task_stats_of(struct ctl *c, Skep__ObjectFilter *filter);
/* Prints the volumes that these services claim, as `volume ls` does. Returns the exit status. */
int volume_ls_of(struct ctl *c, const struct objects *services);
/* Returns 0 unless the command line has a command or option of Compose that Skep lacks. */
int compose_refuse_missing(struct ctl *c);
/* Removes d->selected, and the networks, secrets and configs if no service is left. */
struct deployed;
int compose_take_down(struct ctl *c, const struct deployed *d, struct err *e) MUST_CHECK;
/* Prints services as `service ls` does. Returns the exit status. */
int services_print(struct ctl *c, const struct objects *list);
/* Adds the labels of a JSON object that the node lacks. Returns 1 when it already had them all, 0
 * when labels were added, or -ERR_*. */
int node_add_labels(struct ctl *c, const char *ref, const json_t *labels, struct err *e) MUST_CHECK;
/* Prints tasks as `service ps` and `node ps` do. Returns the exit status. */
int tasks_print(struct ctl *c, const struct objects *tasks, const struct objects *services);
/* "*:8080->80/tcp, *:90-92->90-92/tcp": published ports of one mode, as docker folds them. Pure. */
const char *ports_text(struct arena *a, size_t count, Skep__PortConfig *const *ports,
                       Skep__PublishMode mode);

/* image.c */
int image_ls(struct ctl *c);
int image_push_run(struct ctl *c);
int image_prune(struct ctl *c);

#endif
