/* Holds the agent's settings, which main.c reads from the command line. */
#ifndef SKEP_AGENTD_PART_OPTIONS_H
#define SKEP_AGENTD_PART_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agentd/engine/host_policy.h"
#include "agentd/networks/overlay/net.h"
#include "agentd/exchange/core/engine_calls.h"
#include "common/ip.h"
#include "proto/types.pb-c.h"

enum agent_pull { AGENT_PULL_ALWAYS, AGENT_PULL_MISSING };

/* What a task gets when it mounts the engine's socket: Docker's API for the cluster (ctl api), or
 * nothing. */
enum agent_task_api { AGENT_API_NONE, AGENT_API_READ, AGENT_API_ALL };

struct agent_options {         /* strings are borrowed for the life of the agent */
    const char *state_dir;     /* identity/ is below */
    const char *run_dir;       /* tasks/ is below */
    const char *engine_socket; /* path of the unix socket */
    char *const *join;         /* managers to enrol with, host[:port]; may be empty */
    size_t join_count;
    const char *token;                   /* "" without */
    Skep__NodeAvailability availability; /* of a new node */
    enum agent_pull pull;
    uint64_t kept_log_bytes;
    uint32_t forecast_hour_ms; /* tests shorten the hour of forecasts; 0 = a real one */
    bool keep_images;          /* also when the disk is short of space */
    bool prune_builds;         /* also when it has room */
    bool share_cluster_images_only;
    uint32_t ping_ms;       /* how often, and how long the engine may take to answer; 0 = 5000 */
    struct ip data_path;    /* family 0: as the managers see this node */
    uint16_t transfer_port; /* 0 = TRANSFER_PORT_DEFAULT */
    enum net_balancer balancer;
    const char *gate; /* path of skep-gate; NULL or "": beside this program, or where installed */
    bool no_overlays; /* leaves this host's network alone; tasks with networks go elsewhere */
    enum engine_calls engine_calls; /* the calls that operators may make through managers */
    struct host_policy policy;      /* the devices and privileges that tasks may use */
    enum agent_task_api task_api;
    bool allow_engine_access; /* tasks may mount the engine's socket and the agent's directories */
};

#endif
