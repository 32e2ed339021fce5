/* Defines how a subject joins the agent: one `struct agent_part` with its hooks. agentd/parts.c
 * lists the parts. A part calls those before it in that list directly, and reaches later ones only
 * through their hooks. Loop thread. */
#ifndef SKEP_AGENTD_PART_PART_H
#define SKEP_AGENTD_PART_PART_H

#include "agentd/part/options.h"
#include "agentd/session/node_ids.h"
#include "agentd/tasks/core/shutdown.h"
#include "agentd/tasks/core/task_table.h"
#include "proto/dispatcher.pb-c.h"

/* Holds what the parts share. */
struct agent {
    struct loop *loop;
    struct agent_options o;
    int lock_fd; /* of run_dir */
    char *files_dir;
    struct rpc *rpc;
    struct engine *engine;
    struct task_table table; /* only tasks/tasks.c adds and removes entries */
    struct shutdown shutdown;
    struct loop_timer shutdown_timer;
    uint64_t mirrors_until_ms; /* the shutdown waits no longer for them */
    const struct agent_part *const *parts;
    size_t part_count; /* of those that exist now; no other gets an event */

    /* The parts set these, in this order. */
    struct membership *membership;
    const struct node_ids *ids;
    struct description *description;
    struct link *link;
    struct keeper *keeper;
    struct relay *relay;
    struct request_log *requests;
    struct transfer *transfer;
    struct pauses *pauses;
    struct mirrors *mirrors;
    struct step_reports *mirror_reports;
    struct images *images;
    struct sharing *sharing;
    struct watch *watch;
    const struct engine_state *engine_state;
    struct networks *networks;
    struct routes *routes;
    struct entrance *entrance;
    struct attached *attached;
    struct tasks *tasks;
    struct executor *executor;
    struct fence *fence;
    struct ready *ready;
    struct volumes *volumes;
    struct step_reports *step_reports;
    struct backups *backups;
    struct step_reports *backup_reports;
    struct exchange *exchange;
    struct inventory *inventory;
    struct checks *checks;
    struct outlook *outlook;
};

/* Every hook may be NULL. Those marked "backwards" run from the last part to the first. Messages
 * are borrowed. */
struct agent_part {
    /* Either creates the part. stop() and deinit() follow even if start() has failed. */
    void (*init)(struct agent *ag);
    int (*start)(struct agent *ag, struct err *e);
    void (*stop)(struct agent *ag);   /* backwards; the agent exits, and all parts still exist */
    void (*deinit)(struct agent *ag); /* backwards; no link_call() waits any more */

    /* ---- membership ---- */
    void (*on_join)(struct agent *ag); /* the host has an identity, and no session yet */
    /* A leave takes these four steps, all backwards. */
    void (*on_leave)(struct agent *ag);   /* ends what stopping tasks do not need */
    void (*drain)(struct agent *ag);      /* stops the tasks; the next steps may run inside it */
    void (*on_drained)(struct agent *ag); /* ends the rest, while `ids` still names the cluster */
    void (*on_left)(struct agent *ag);    /* `ids` is empty */
    /* Runs backwards every second while the host is in no cluster: it may have left while no agent
     * ran. */
    void (*on_outside)(struct agent *ag);
    void (*on_removed)(struct agent *ag); /* backwards; the managers have removed this node */

    /* ---- the session: these may call link_report(), link_describe() and link_call() ---- */
    void (*on_assignments)(struct agent *ag, const Skep__AssignmentsResponse *resp);
    void (*on_unknown_task)(struct agent *ag, const char *task_id); /* its status was refused */
    void (*on_subscriptions)(struct agent *ag, const Skep__LogSubscriptionsResponse *resp);
    void (*fill_heartbeat)(struct agent *ag, struct arena *a, Skep__NodeHealth *health);
    void (*on_heartbeat)(struct agent *ag, const Skep__HeartbeatResponse *resp);
    void (*on_disconnect)(struct agent *ag); /* the session's calls are cancelled afterwards */

    /* ---- networks ---- */
    void (*on_networks_reset)(struct agent *ag, Skep__NetworksRequest *request); /* asks for all */
    void (*on_networks)(struct agent *ag, const Skep__NetworksResponse *resp);
    /* Sets *applying if the answer has yet to take effect. Its confirmation, which lets draining
     * tasks stop, then waits for link_confirm_networks(). */
    void (*after_networks)(struct agent *ag, const Skep__NetworksResponse *resp, bool *applying);
    void (*on_networks_changed)(struct agent *ag); /* whatever waits for them may try again */

    /* ---- the engine: these never run inside a function of engine/watch.h ---- */
    /* It answers again, or has described itself for the first time since then. */
    void (*on_engine_ready)(struct agent *ag);
    /* The event stream broke: the engine may be restarting, which stops its containers. */
    void (*on_engine_lost)(struct agent *ag);
    /* The stream is open; events may have been missed. was_lost: on_engine_lost came before. */
    void (*on_engine_stream)(struct agent *ag, bool was_lost);
    void (*on_engine_refresh)(struct agent *ag); /* facts about it are due to be read again */
    void (*on_engine_info)(struct agent *ag, const char *info, size_t size); /* from /info */
    /* Something happened to a container. task_id is "" if it has no task. */
    void (*on_container)(struct agent *ag, const char *container_id, const char *task_id);
    void (*on_listed)(struct agent *ag); /* engine_state has a new list of containers */

    /* ---- data ---- */
    void (*on_volumes_changed)(struct agent *ag); /* or one is not as expected */
    void (*on_mirrors_changed)(struct agent *ag); /* one may be mounted, frozen or thawed now */
    /* Ends whatever holds a mirror's file system, as on_let_go in mirrors/mirrors.h says. */
    void (*let_go)(struct agent *ag, const char *mirror_id);
};

/* These call a hook of each part that has it, with ag and the further arguments. */
#define PARTS_EACH(ag, hook, ...)                                                                  \
    do {                                                                                           \
        for (size_t part_ = 0; part_ < (ag)->part_count; part_++)                                  \
            if ((ag)->parts[part_]->hook != NULL)                                                  \
                (ag)->parts[part_]->hook((ag)__VA_OPT__(, ) __VA_ARGS__);                          \
    } while (0)
#define PARTS_EACH_BACKWARDS(ag, hook)                                                             \
    do {                                                                                           \
        for (size_t part_ = (ag)->part_count; part_-- > 0;)                                        \
            if ((ag)->parts[part_]->hook != NULL)                                                  \
                (ag)->parts[part_]->hook(ag);                                                      \
    } while (0)

#endif
