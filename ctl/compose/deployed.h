/* Finds the project that a command line means, and the services that it has in the cluster. */
#ifndef SKEP_CTL_COMPOSE_DEPLOYED_H
#define SKEP_CTL_COMPOSE_DEPLOYED_H

#include "ctl/composefile/project.h"

struct deployed {
    const char *name;
    const struct project *project; /* NULL when -p names a project that has no file here */
    struct objects all;            /* the stack's services */
    struct objects selected;       /* those that are named, or else all that the files enable */
    struct strings named;
};

/* Returns the values of an option that may be repeated. */
struct strings compose_flag_list(struct ctl *c, const char *flag);
/* Returns the options of the command group, with the first `count` arguments as services. */
struct project_options compose_options(struct ctl *c, int count);
/* Loads the project without warnings, connects, and lists the services. The first `count` arguments
 * name services. */
int deployed_open(struct ctl *c, int count, struct deployed *ret, struct err *e) MUST_CHECK;
int deployed_open_with(struct ctl *c, struct project_options o, struct deployed *ret,
                       struct err *e) MUST_CHECK;
/* Without a file, only the cluster can tell that a name is wrong. This leaves that to the caller,
 * who asks deployed_knows() about each of `named`. */
int deployed_open_unchecked(struct ctl *c, struct project_options o, struct deployed *ret,
                            struct err *e) MUST_CHECK;
bool deployed_knows(const struct deployed *d, const char *name);
/* Adds the services that the files no longer define to d->selected. */
void deployed_select_orphans(struct ctl *c, struct deployed *d);
/* Reads --timeout of `up` and `restart`; UINT64_MAX if it is not given in seconds. */
int compose_read_timeout(struct ctl *c, uint64_t *ret_kill_ms, struct err *e) MUST_CHECK;
/* Prints an error of any function of this folder. Returns the exit status. */
int compose_error(struct ctl *c, int rc, const struct err *e);
/* Reads an option such as --since. Leaves *ret alone if it is not given. */
int compose_read_time(struct ctl *c, const char *flag, int64_t *ret, struct err *e) MUST_CHECK;
/* Connects to the manager. On failure, prints why and returns an error without a message. */
int compose_connect(struct ctl *c, struct err *e) MUST_CHECK;

/* Returns the name that the Compose file has for a service. */
const char *compose_name(const Skep__ServiceSpec *spec);
/* Returns a service's name without its stack's. */
const char *compose_name_in(const char *stack, const char *name);
/* Returns the plan's spec of the service that the file calls `name`, or NULL. */
Skep__ServiceSpec *compose_planned(const struct stack_plan *plan, const char *name);
bool compose_is_one_off(const Skep__Service *s);
struct objects compose_without_one_offs(struct ctl *c, const struct objects *services);
/* Tells whether the project's files no longer define the service, under any profile. */
bool compose_is_orphan(const struct project *p, const Skep__Service *s);
/* Takes out of `rest` the services that none of the others depends on, and returns them. Repeated
 * calls give the order in which services stop. */
struct objects compose_next_wave(struct arena *a, struct objects *rest);
/* Lists the tasks of these services; none if there are no services. */
int compose_tasks(struct context *c, const struct objects *services, struct objects *ret,
                  struct err *e) MUST_CHECK;
/* Tells whether t is the last task that was made for its replica, and was not rolled back. */
bool compose_is_newest(const Skep__Service *s, const Skep__Task *t, const struct objects *tasks);
/* Tells whether a replica of the service has failed and gets no further attempt. */
bool compose_has_given_up(const Skep__Service *s, const struct objects *tasks);
/* Tells whether the last task of each of the service's replicas has exited with 0. */
bool compose_has_completed(const Skep__Service *s, const struct objects *tasks);
/* Tells whether a service that has completed may do something else in another run, because it
 * mounts files of a host that no spec describes, such as a folder of migrations. */
bool compose_reads_host_files(const Skep__ServiceSpec *spec);
/* Tells whether this command runs on the node's host. A control socket may be forwarded by ssh. */
bool compose_runs_on(const Skep__Node *node);
/* Returns the node on whose host this command runs, or NULL if it is none of `nodes`. */
const Skep__Node *compose_this_node(struct ctl *c, const struct objects *nodes);

#endif
