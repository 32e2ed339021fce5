/* Fills the roster of a context: reads its cache, visits the hosts with ssh, and asks a manager for
 * the nodes. It also runs playbooks on those hosts, and saves what has been learnt. */
#ifndef SKEP_CTL_CMD_CLUSTER_LOOKUP_H
#define SKEP_CTL_CMD_CLUSTER_LOOKUP_H

#include "ctl/cmd/cluster/roster.h"
#include "ctl/cmd/cmd.h"

/* The files in the context's folder. */
#define LOOKUP_FILE_HOSTS "hosts"
#define LOOKUP_FILE_INVENTORY "inventory.ini"

struct lookup {
    struct ctl *c;
    const char *context, *folder;
    bool by_tls; /* the context has a credential, and so it is left as it is */
    bool keeps;  /* `cluster create` has not made the context, which may lack the variables */
    struct roster roster;
};

/* The hosts of one run of a playbook. */
struct lookup_run {
    const char *file; /* as in struct playbook */
    json_t *variables;
    struct roster_host **hosts;
    size_t host_count;
};

struct lookup lookup_new(struct ctl *c, const char *context);
/* Adds a host that the user has named. */
int lookup_name(struct lookup *l, const char *text, struct err *e) MUST_CHECK;
/* Reads the words of a file in the context's folder. */
int lookup_read(const struct lookup *l, const char *file, struct strings *list,
                struct err *e) MUST_CHECK;
/* Loads the context and its cache, and visits their hosts and the named ones. */
int lookup_open(struct lookup *l, struct err *e) MUST_CHECK;
/* Asks a manager for the nodes, and looks for the hosts of all of them. It leaves no thread. */
int lookup_find_nodes(struct lookup *l, struct err *e) MUST_CHECK;
/* Prints the error of that function with the hosts that were tried. Returns the exit status. */
int lookup_fail(const struct lookup *l, const struct err *e);
/* Visits the hosts that have been added since. */
int lookup_visit(struct lookup *l, struct err *e) MUST_CHECK;
/* Replaces c->tunnel by one to these SSH addresses. */
int lookup_connect(struct lookup *l, const struct strings *urls, struct err *e) MUST_CHECK;
/* Opens c->client through c->tunnel. No other tunnel can be opened afterwards. */
int lookup_open_client(const struct lookup *l, struct err *e) MUST_CHECK;

/* Adds a host to a run, unless one of its name is there. */
void lookup_include(const struct lookup *l, struct lookup_run *run, struct roster_host *h);
/* Writes the inventory, and runs the playbook. */
int lookup_play(const struct lookup *l, const struct lookup_run *run, struct err *e) MUST_CHECK;
/* Writes the cache, and makes the context name the roster's managers. */
int lookup_save(const struct lookup *l, struct err *e) MUST_CHECK;

#endif
