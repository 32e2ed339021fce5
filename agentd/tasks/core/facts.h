/* Reduces the engine's report on one container to the facts that decisions need. The facts are a
 * value, whose holder owns the ports. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_FACTS_H
#define SKEP_AGENTD_TASKS_CORE_FACTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { CONTAINER_ID_CHARS = 64, CONTAINER_ERROR_BYTES_MAX = 200, CONTAINER_PORTS_MAX = 256 };

enum container_phase {
    CONTAINER_UNKNOWN, /* not asked yet, or the answer was lost */
    CONTAINER_ABSENT,
    CONTAINER_CREATED, /* never started */
    CONTAINER_RUNNING, /* also paused and restarting: there is a process */
    CONTAINER_EXITED,  /* also dead */
    CONTAINER_REMOVING,
};

enum container_health { HEALTH_NONE, HEALTH_STARTING, HEALTH_HEALTHY, HEALTH_UNHEALTHY };

struct container_port { /* a port of the container as the engine bound it on the host */
    uint16_t target, published;
    uint8_t protocol; /* Skep__Protocol */
};

enum { HEALTH_RESULTS_MAX = 5 }; /* the engine keeps no more */

struct health_result {
    int64_t start_ns, end_ns;
    bool failed;
};

struct health_log {
    int64_t interval_ns, timeout_ns;
    int64_t start_period_ns, start_interval_ns; /* 0 = not set */
    bool has_interval;                          /* the spec or the image sets it */
    bool kills;                                 /* its command has that word, as in `|| kill 1` */
    bool undecided; /* no check has passed yet, and too few have failed */
    uint32_t retries;
    uint32_t streak; /* failures in a row */
    uint32_t count;
    struct health_result results[HEALTH_RESULTS_MAX]; /* the newest is the last */
};

struct container_facts {
    enum container_phase phase;
    enum container_health health;
    struct health_log checks;
    bool excused; /* the engine calls it unhealthy, but only because of pauses */
    char id[CONTAINER_ID_CHARS + 1];
    int32_t pid;
    int32_t exit_code;
    bool oom_killed;
    bool tty;
    bool log_unbounded;                    /* its driver is json-file, without max-size */
    bool start_failed;                     /* the engine could not start it */
    bool of_project;                       /* it has the label of a Compose project */
    uint64_t start_stamp;                  /* differs after every start */
    int64_t started_at_ns;                 /* 0 = unknown */
    char error[CONTAINER_ERROR_BYTES_MAX]; /* State.Error, or a failed health check's output */
    struct container_port *ports;
    uint32_t port_count;
};

#endif
