/* Judges whether a service has started, from its tasks. Pure. */
#ifndef SKEP_CTL_COMPOSE_JUDGE_H
#define SKEP_CTL_COMPOSE_JUDGE_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

enum { JUDGE_ATTEMPTS = 3 }; /* a replica that has ended this often does not start */

struct judged_task {
    const Skep__Task *task;
    bool current;   /* it has the service's newest spec */
    bool node_down; /* its last known state says nothing */
};

struct judged_service {
    const Skep__Service *service;
    struct judged_task *tasks; /* judge() sorts them */
    size_t task_count;
    uint64_t spec_version; /* what was deployed; another one may be a rollback */
    bool must_complete;    /* running is not enough: it is a job, or others wait for its end */
    bool must_be_healthy;  /* others wait for that */
    bool only_starts; /* the command has sent no spec, so an earlier update is not its concern */
    bool held;        /* its update does not go on, so tasks of any revision count */
    bool excuses;     /* replicas that this update has left failing are not waited for */
    bool verify;      /* an update must have completed */
    uint64_t since;   /* store version; failures up to it are older than this command */
    /* Store version since which no service of the project is starting, or UINT64_MAX. Before that,
     * a task may fail only because another service is not there yet. */
    uint64_t calm_since;
};

enum verdict_state { /* of several replicas, the last in this order counts */
                     VERDICT_COMPLETED,
                     VERDICT_RUNNING,
                     VERDICT_UNHEALTHY, /* it runs, fails its health check, and is not stopped for
                                           that */
                     VERDICT_WAITING,   /* nothing happens to it now */
                     VERDICT_RETRYING,  /* it has ended and gets another attempt */
                     VERDICT_STARTING,
                     VERDICT_FAILED,
};

struct verdict {
    enum verdict_state state;
    const Skep__Task *task; /* whose status says why; may be NULL */
    bool ended;             /* no task runs or will run */
    int exit_code;          /* with `ended`: the highest of its replicas */
};

struct verdict judge(const struct judged_service *s);

#endif
