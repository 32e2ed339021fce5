/* Waits for a project's services to start or to stop, and says why one cannot start. */
#ifndef SKEP_CTL_COMPOSE_WAIT_H
#define SKEP_CTL_COMPOSE_WAIT_H

#include "ctl/compose/logs.h"

struct deployment;

struct wait_options {
    const struct objects *services; /* as they were deployed; dependencies first */
    uint64_t since;                 /* the store's version before they were changed */
    struct strings must_complete;   /* names of services, besides those that others wait for */
    struct strings must_be_healthy;
    struct strings edited; /* these have new files, and are judged as in an update */
    /* The command has changed other services, which may cure these. If one of these is unhealthy,
     * it fails only after the time of a further check. */
    struct strings rechecked;
    bool only_starts;   /* the command is `start` or `restart` */
    bool scales;        /* the command is `scale` */
    bool shows_routes;  /* see addresses.h */
    bool verify;        /* updates must complete */
    uint64_t timeout_s; /* 0: none */
    /* If set, it is called after each look at the services. Its error ends the wait. */
    int (*on_look)(void *ctx, bool started, struct err *e);
    void *ctx;
    const struct deployment *deployment; /* set if release_wait() follows */

    bool kills; /* a task that has been told to stop is killed after kill_ms */
    uint64_t kill_ms;
    /* With logs, they are printed meanwhile, and the wait goes on until all services have ended. */
    struct project_logs *logs;
    bool until_any_ends; /* one is enough, unless others wait for it to complete */
    bool until_any_fails;
    const char *until_this_ends; /* the name of a service in the file, or NULL */
};

/* Returns 0 when all services run or have completed. *ret_exit_code is that of the service whose
 * end was awaited. When a service cannot start, prints its last lines and returns an error that
 * says why. Returns -ERR_CANCELED after a Ctrl-C that the client catches. */
int wait_started(struct ctl *c, const struct wait_options *o, int *ret_exit_code,
                 struct err *e) MUST_CHECK;

/* Waits until no task of these services runs on a node that can be reached. Kills those that are
 * left after kill_ms; UINT64_MAX leaves that to their grace period. */
int wait_stopped(struct ctl *c, const struct objects *services, uint64_t kill_ms,
                 struct err *e) MUST_CHECK;
/* Waits as wait_stopped() does, and fails when tasks are left after give_up_ms. */
struct stop_limits {
    uint64_t kill_ms, give_up_ms; /* UINT64_MAX: never */
};
int wait_stopped_within(struct ctl *c, const struct objects *services,
                        const struct stop_limits *limits, struct err *e) MUST_CHECK;

#endif
