/* Stores the user's contexts, each of which names the managers of one cluster. A context is the
 * folder $XDG_CONFIG_HOME/skep/contexts/NAME, where other files, such as an inventory, may stand
 * beside context.json. All results are in the arena. */
#ifndef SKEP_CTL_CLIENT_CONTEXTS_H
#define SKEP_CTL_CLIENT_CONTEXTS_H

#include "common/id.h"
#include "ctl/parse/parse.h"

/* This name stands for the managerd of this host, and has no folder. */
#define CONTEXTS_DEFAULT "default"

struct saved_context {
    const char *name;
    struct strings hosts;     /* the managers, as for --host: "ssh://root@203.0.113.1" */
    const char *identity_dir; /* for hosts that are reached with TLS; NULL or "": none */
};

/* Checks the name, and creates the context's folder if it is missing. */
int contexts_make_folder(struct arena *a, const char *name, const char **ret_path,
                         struct err *e) MUST_CHECK;
/* Creates or replaces a context. */
int contexts_save(struct arena *a, const struct saved_context *s, struct err *e) MUST_CHECK;
/* Returns -ERR_NOT_FOUND if no such context was saved. */
int contexts_load(struct arena *a, const char *name, struct saved_context *ret,
                  struct err *e) MUST_CHECK;
/* Removes the whole folder. If the context was current, the default becomes current. */
int contexts_remove(struct arena *a, const char *name, struct err *e) MUST_CHECK;
/* Returns the names of the saved contexts, sorted. */
struct strings contexts_list(struct arena *a);

/* Makes a saved context or CONTEXTS_DEFAULT the current one. */
int contexts_use(struct arena *a, const char *name, struct err *e) MUST_CHECK;
/* Commands call ctl_context_name() of ctl/cli/target.h, which also follows their options. */
const char *contexts_current(struct arena *a);

/* Binds an SSH context to the cluster that it has reached, until it is saved again. */
void contexts_bind(struct arena *a, const char *name, struct id cluster);
/* Returns that cluster, or "". */
struct id contexts_cluster(struct arena *a, const char *name);

/* Remembers the manager that has answered, so that only one command waits for a dead one. */
void contexts_prefer(struct arena *a, const char *name, const char *host);
/* Returns the hosts as a value of --host, with the preferred one first. */
const char *contexts_hosts_in_order(struct arena *a, const struct saved_context *s);

#endif
