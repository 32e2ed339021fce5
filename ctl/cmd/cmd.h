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
/* Runs any command; with --dry-run it prints a plan instead. */
int dry_run_or_run(struct ctl *c);

/* Returns the kind that the first word of the running command names. */
const struct kind_row *command_kind(struct ctl *c);
/* Reads one line from standard input, without its newline. On a terminal, prints prompt and turns
 * echo off. Returns false when there is no line. */
bool read_secret_line(struct ctl *c, const char *prompt, char *ret, int size);
/* Asks the user to confirm a warning; every answer but yes means no. */
bool user_confirms(struct ctl *c, const char *warning);
/* Tells whether a person would see that question and the warnings before it, and can answer. */
bool user_is_present(const struct ctl *c);
/* Prints tasks as `service ps` and `node ps` do. Returns the exit status. */
int tasks_print(struct ctl *c, const struct objects *tasks, const struct objects *services);
/* Fetches the tasks that pass f, of any service, and prints them likewise. */
int tasks_print_matching(struct ctl *c, Skep__ObjectFilter *f);
/* "*:8080->80/tcp, *:90-92->90-92/tcp": published ports of one mode, as docker folds them. Pure. */
const char *ports_text(struct arena *a, size_t count, Skep__PortConfig *const *ports,
                       Skep__PublishMode mode);

#endif
