/* Lists the agent's parts. No part knows this file. */
#ifndef SKEP_AGENTD_STATE_H
#define SKEP_AGENTD_STATE_H

#include "agentd/backups/backups.h"
#include "agentd/engine/watch.h"
#include "agentd/entrance/entrance.h"
#include "agentd/exchange/exchange.h"
#include "agentd/https/routes.h"
#include "agentd/images/sharing/sharing.h"
#include "agentd/images/space/images.h"
#include "agentd/mirrors/mirrors.h"
#include "agentd/networks/attached/attached.h"
#include "agentd/networks/networks.h"
#include "agentd/options.h"
#include "agentd/session/description.h"
#include "agentd/session/host_usage.h"
#include "agentd/session/link/link.h"
#include "agentd/session/membership.h"
#include "agentd/tasks/core/shutdown.h"
#include "agentd/tasks/executor/executor.h"
#include "agentd/tasks/fence.h"
#include "agentd/tasks/relay.h"
#include "agentd/tasks/tasks.h"
#include "agentd/transfer/transfer.h"
#include "agentd/volumes/copy/volumes.h"
#include "agentd/volumes/inventory.h"
#include "agentd/volumes/step_reports.h"

struct agent {
    struct loop *loop;
    struct agent_options o;
    int lock_fd; /* of run_dir */
    char *files_dir;
    struct rpc *rpc;
    struct engine *engine;
    struct task_table table;
    struct host_usage usage;
    struct shutdown shutdown;
    struct loop_timer shutdown_timer;
    uint64_t mirrors_until_ms; /* the shutdown waits no longer for them */
    /* The parts, in the order of their creation. Each uses only parts that come before it. */
    struct membership *membership;
    struct description *description;
    struct link *link;
    struct request_log *requests;
    struct relay *relay;
    struct transfer *transfer;
    struct pauses *pauses;
    struct mirrors *mirrors;
    struct step_reports *mirror_reports;
    struct volumes *volumes;
    struct step_reports *step_reports;
    struct inventory *inventory;
    struct images *images;
    struct sharing *sharing;
    struct watch *watch;
    struct backups *backups;
    struct step_reports *backup_reports;
    struct networks *networks;
    struct routes *routes;
    struct entrance *entrance;
    struct attached *attached;
    struct executor *executor;
    struct fence *fence;
    struct ready *ready;
    struct tasks *tasks;
    struct exchange *exchange;
};

#endif
