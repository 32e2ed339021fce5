/* Declares the few functions that commands share. Each command is a `struct cmd` at the end of its
 * file, and ctl/commands.c lists them. */
#ifndef SKEP_CTL_CMD_CMD_H
#define SKEP_CTL_CMD_CMD_H

#include <jansson.h>

#include "ctl/cli/cli.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/options.h"
#include "ctl/model/kinds.h"

/* Run `inspect` and `ls` for any kind with ROW_PLAIN. */
int plain_inspect(struct ctl *c);
int plain_ls(struct ctl *c);
/* Returns the address at which joining nodes reach the manager that answers. */
const char *swarm_join_address(struct ctl *c);
/* Replaces the external CAs of s if --external-ca is given; an empty value leaves none. */
int swarm_apply_external_cas(struct ctl *c, Skep__ClusterSpec *s, struct err *e) MUST_CHECK;
/* Refuses external CAs for a cluster with older managers, which would ignore them. */
int swarm_check_external_cas(const Skep__ClusterSpec *sent, const Skep__Cluster *stored,
                             struct err *e) MUST_CHECK;
/* Runs any command; with --dry-run it prints a plan instead. */
int dry_run_or_run(struct ctl *c);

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

#endif
