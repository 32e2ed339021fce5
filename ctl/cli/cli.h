/* Declares the commands of ctl: one table (commands.c) behind dispatch, --help, man pages and
 * completion, and the context that a running command gets. A command prints its own errors and
 * returns the exit status: 0, 1 for anything that failed, FLAGS_EXIT_USAGE for an option that does
 * not parse. One thread; everything that a command allocates lives in the arena until it
 * returns. */
#ifndef SKEP_CTL_CLI_CLI_H
#define SKEP_CTL_CLI_CLI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "common/arena.h"
#include "common/err.h"
#include "common/flags.h"
#include "ctl/cli/report.h"
#include "ctl/client/context.h"

struct client;
struct cmd;
struct tunnel;

struct ctl {
    FILE *out, *err; /* both are line-buffered */
    /* The raw terminals behind out and err; NULL for files and pipes. Writes to them are not
     * escaped: use them for ctl's own control sequences, between lines. */
    FILE *out_terminal, *err_terminal;
    size_t columns; /* of the terminal; 0 = unknown, never wrap */
    size_t rows;
    int64_t now_ns; /* wall clock when the command started: for ages */
    struct flags *globals;
    struct flags *flags; /* of the command; its parents are the group's and the globals */
    const struct cmd *cmd;
    const char *bad_flag;   /* the error is about this option's value, */
    const char *bad_value;  /* which does not parse; NULL otherwise */
    struct client *client;  /* see ctl_client() */
    struct tunnel *tunnel;  /* see ctl_target_open(); NULL without SSH */
    struct context context; /* see ctl_context() */
    const char *author;     /* for the context; NULL until it is first needed */
    uint64_t batch;
    const char *commit, *backup_id;
    struct consent consent;
    const char *project_name; /* of the Compose project that was loaded, or NULL */
    struct report report;
    struct arena arena;
};

enum { CMD_ARGS_ANY = -1, CMD_EXIT_FAILED = 1 };

/* CMD_UNPARSED is for commands that only say what to use instead. */
enum cmd_args_order { CMD_MIXED, CMD_ARGS_LAST, CMD_UNPARSED };

struct cmd {
    const char *name;  /* "service create" */
    const char *alias; /* "service list" or NULL */
    int args_min;
    int args_max;
    enum cmd_args_order order;
    int (*run)(struct ctl *c);
    const struct flag *flags; /* this and `args` are never NULL in cmd_table() */
    const char *args;         /* "IMAGE [COMMAND] [ARG...]" */
    const char *summary;      /* one line for help */
    const char *details;      /* more paragraphs for help and the man page, or NULL */
    const char *examples;     /* lines for a shell, from EXAMPLE() in ctl/cmd/options.h, or NULL */
    const char *complete;     /* what an argument is: "service", "node", "task", "token", or NULL */
    bool hidden;
    bool own_dry_run; /* `run` implements --dry-run itself */
};

struct cmd_group {
    const char *word, *summary;
};

/* Options that all commands of a group have. They may stand before or after the command's second
 * word; after it, the command's own options take precedence. */
struct cmd_group_flags {
    const char *word;
    const struct flag *flags;
};

struct cmd_registry {
    const struct cmd *cmds;
    const struct flag *global_flags;
    const struct cmd_group *groups;
    size_t group_count;
    const struct cmd_group_flags *group_flags; /* ends with an entry whose word is NULL */
    int (*run)(struct ctl *c);                 /* runs c->cmd, with what commands have in common */
};

/* Sets the tables that the functions below read. r must live as long as the process. */
void cmd_register(const struct cmd_registry *r);
/* The whole table in the order of help; ends with an entry whose name is NULL. */
const struct cmd *cmd_table(void);
/* Options before the command. */
const struct flag *cmd_global_flags(void);
/* Returns a command group's summary ("Manage Swarm services"), or NULL when word is a command
 * itself. */
const char *cmd_group_summary(const char *word);
/* Returns the options of the group that the first word of name belongs to; NULL when it has none.
 */
const struct flag *cmd_group_flags(const char *name);
/* Returns the name of the command group at index; NULL past the last group. */
const char *cmd_group(size_t index);

/* Returns the second word of a command that the group's help lists; NULL for any other command. */
const char *cmd_word_in(const struct cmd *cmd, const char *group);
/* Tells whether an option is the command's own, and not its group's or a global one. */
bool cmd_lists(const struct cmd *cmd, const char *name);
/* Runs c->cmd, whose options and arguments are parsed. */
int cmd_run(struct ctl *c);
/* Parses args (without the program name), runs the command, returns the exit status. */
int cmd_main(struct ctl *c, int count, char *const args[]);

/* The manager that target.h chooses; opened on first use. NULL after printing why not. */
struct client *ctl_client(struct ctl *c);
/* Returns the context in which this command calls ctl/client and ctl/ops: its client and arena,
 * its --stale and --filter options, and c->err for warnings. */
struct context *ctl_context(struct ctl *c);
/* Returns the deadline that --wait-timeout gives a wait that begins now, for ctl/watch/watch.h. */
uint64_t ctl_wait_deadline(struct ctl *c);
/* Prints e's message, and what to do about it when the client knows, to c->err. Returns
 * CMD_EXIT_FAILED; FLAGS_EXIT_USAGE for an option's value. */
int ctl_error(struct ctl *c, int rc, const struct err *e);
/* Prints a failure as a warning and returns 0, for a step that the command can do without. An
 * interruption is returned as it is. */
int ctl_only_warn(struct ctl *c, int rc, const struct err *e) MUST_CHECK;
/* Prints a sentence of the caller's own. Returns CMD_EXIT_FAILED. */
int ctl_fail(struct ctl *c, const char *format, ...) PRINTF(2, 3);

/* Returns a stream that drops what is written to it. The caller closes it. */
FILE *ctl_discard(void);

/* Handles one argument of a command. Returns 0, or -ERR_* with e set. */
typedef int ctl_one_fn(struct ctl *c, const char *ref, void *ctx, struct err *e);
/* Every argument, also after one that failed. Prints the errors; returns the exit status. */
int ctl_each(struct ctl *c, ctl_one_fn *one, void *ctx);

/* help.c */
void cmd_print_help(struct ctl *c, FILE *out, const struct cmd *cmd);
void cmd_print_group_help(struct ctl *c, FILE *out, const char *group);
void cmd_print_main_help(struct ctl *c, FILE *out);

/* The commands that describe ctl itself. */
int completion_print(struct ctl *c);
int man_generate(struct ctl *c);

#endif
