/* Declares what the agent's parts share: agent.c wires them, executor/ runs the operations of task
 * machines on the engine, watch.c watches the engine, link.c talks to managers, relay.c ships logs,
 * membership.c follows this host's identity. Loop thread only. */
#ifndef SKEP_AGENTD_INTERNAL_H
#define SKEP_AGENTD_INTERNAL_H

#include "agentd/agent.h"
#include "agentd/docker/container.h"
#include "agentd/docker/engine.h"
#include "agentd/docker/events.h"
#include "agentd/docker/info.h"
#include "agentd/executor/engine_paths.h"
#include "agentd/images/images.h"
#include "agentd/network/net.h"
#include "agentd/worker/container.h"
#include "agentd/worker/networks.h"
#include "agentd/worker/task_table.h"
#include "agentd/worker/session.h"
#include "common/identity/enrol.h"
#include "common/identity/identity.h"
#include "common/identity/local_manager.h"
#include "common/inbox.h"
#include "common/prng.h"
#include "common/identity/renew.h"
#include "common/rpc/rpc.h"
#include "common/worker.h"

enum {
    EXECUTOR_PULL_MAX = 256, /* jobs, which mostly wait for one of a few pulls */
    EXECUTOR_BUILD_MAX = 4,  /* creates and starts at once: what an engine does best */
    EXECUTOR_LOOK_MAX = 16,  /* inspects */
    EXECUTOR_ATTACH_MAX = 64,
    EXECUTOR_STOP_MAX = 256, /* stops mostly wait for grace periods */
    EXECUTOR_REMOVE_MAX = 4,
    EXECUTOR_PULL_KEEP_MS = 10 * 1000, /* a pull's result serves tasks that come this late … */
    EXECUTOR_PULL_FAILED_MS = 1000,    /* … but none that take the place of those that failed */
    EXECUTOR_PULL_SILENT_MS = 2000,    /* wait for a silent registry if the image is present */
    EXECUTOR_CHECKS_MAX = 64,          /* host paths of mounts that are looked at, a thread each */
    EXECUTOR_CHECK_MS_MAX = 30 * 1000, /* until one is given up: a dead network file system */
    EXECUTOR_CHECK_MS_SLOW = 1000,     /* until it no longer counts as a create */
    EXECUTOR_CHECK_MS_STOP = 1000,     /* until all are, when the agent stops */
    WATCH_PING_MS = 5000,
    WATCH_PING_MS_DOWN = 1000, /* while the engine does not answer */
    WATCH_GONE_MS = 30 * 1000, /* a restart of the engine takes less */
    WATCH_LIST_MS = 30 * 1000,
    WATCH_DESCRIBE_MS = 20 * 1000,
    RELAY_SUBSCRIPTIONS_MAX = 64,
    RELAY_STREAMS_MAX = 128,
    RELAY_BUFFER_BYTES_MAX = 256 << 10, /* per subscription; then its streams pause */
    RELAY_BATCH_BYTES_MAX = 128 << 10,
    RELAY_BATCH_ENTRIES_MAX = 1000,
    MEMBERSHIP_POLL_MS = 1000,
    MEMBERSHIP_LEAVE_MS_MAX = 25 * 1000, /* wait for removals at exit; systemd allows 30 s */
};

enum executor_lane {
    LANE_PULL,
    LANE_BUILD,
    LANE_ATTACH,
    LANE_LOOK,
    LANE_STOP,
    LANE_REMOVE,
    LANE_COUNT
};

struct bind_check;
struct job;
struct pull;
struct job_list {
    struct job *first, *last;
};
struct executor {
    struct job_list queue[LANE_COUNT]; /* waiting for a place */
    uint32_t running[LANE_COUNT];
    bool filling[LANE_COUNT]; /* lane_fill() is on the stack */
    struct pull *pulls;
    uint32_t checks;         /* of host paths, under way */
    struct bind_check *hung; /* of these, nobody waits for any more */
    struct inbox *inbox;
};

/* The engine's duties that can fail; watch.fault holds the reason for each, "" while it works. */
enum watch_fault {
    FAULT_PING,
    FAULT_LIST,
    FAULT_INFO,
    FAULT_DISK,
    FAULT_OPERATION,
    FAULT_NETWORK,
    FAULT_COUNT
};
struct watch {
    struct events *events;
    struct loop_timer ping_timer, list_timer, info_timer;
    struct engine_call *list_call, *info_call;
    char *plugins; /* the engine's own, as it listed them last; NULL = it has not */
    struct info_files files;
    struct engine_paths engine_paths;
    bool files_known; /* these two were read since the engine last came up */
    bool ping_busy, list_again, events_up;
    bool engine_lost;  /* the event stream broke and is not back: the engine may be restarting */
    bool live_restore; /* containers survive a restart of the engine */
    bool up;           /* the last ping was answered */
    uint64_t gone_ms;  /* since when nobody listens there; 0 = somebody does, or hangs */
    bool listed;       /* `found` is a list of this identity's containers */
    char fault[FAULT_COUNT][256];
    struct container_entry *found; /* of the last list; for adoption */
    size_t found_count;
    struct arena description_arena;
    Skep__NodeDescription *description; /* never NULL once started */
    uint64_t description_seq;
};

struct connection {
    struct rpc_client *client; /* NULL: none */
    uint64_t epoch;            /* the connection's number: answers with another are ignored */
    uint64_t described_seq;    /* description_seq that this manager has; 0 = none */
};
struct link {
    struct session session;
    struct prng prng;
    struct loop_timer timer;
    struct connection connection; /* the session's connection */
    struct connection tries[SESSION_TRIES_MAX];
    uint64_t epoch; /* number of the newest connection */
    struct local_manager own_manager;
    char boot_id[40];
    bool booted; /* the host, since an agent ran here last */
    bool renewing;
    uint64_t renew_at_ms; /* 0 = not planned; UINT64_MAX: done, the new one is being loaded */
};

struct engine_bridges { /* engine_bridges.c */
    uint64_t unclear;   /* net_unclear_bridges() that the questions are about */
    struct engine_call *call;
    struct loop_timer timer;
    uint32_t pause_ms;
};

struct networks {
    struct net *net;                 /* NULL: no overlays on this host … */
    char why[ERR_MESSAGE_BYTES_MAX]; /* … for this reason */
    char *gate_program;
    Skep__NodeNetwork *description; /* NULL: switched off */
    struct loop_timer changed_timer;
    uint64_t checked; /* the last check that the managers asked for */
    bool adopted;     /* agentd/network knows which tasks have containers */
    struct engine_call *sweep_call;
    struct id sweep_cluster;
    bool sweep_again;
    struct engine_bridges bridges;
};

struct subscription;
struct relay {
    struct subscription *subscriptions;
    uint32_t subscription_count, stream_count;
    bool told_full; /* logged that a limit was hit */
};

struct attached_container;
struct attached { /* users' standalone containers in attachable networks */
    char *dir;    /* holds their gates; on disk, since the engine may start some before the agent */
    struct attached_container *containers;
    struct attached_fresh *fresh; /* containers that are being created */
    struct loop_timer timer;
    uint32_t wait_ms;    /* back-off before the managers are asked again; 0 = none */
    bool telling, again; /* a call to the managers is in flight; another must follow */
    bool owing;          /* the managers may still list containers that are gone */
    uint64_t epoch;      /* the connection over which the list was last sent */
};

struct exchange_link;
struct door_call;
struct exchange_links { /* connections to managers that carry calls to this host's engine */
    struct exchange_link *links;
    uint32_t call_count;
    int door_fd; /* listening socket for local programs; 0: closed */
    char *door_path;
    struct door_call *door_calls;
    unsigned api_min; /* the engine's oldest API version, as a minor number; 0: not known */
    struct engine_call *version_call;
};

struct membership {
    struct identity *identity; /* NULL: none */
    struct tls_context *tls;
    uint64_t stamp;
    struct loop_timer timer, stop_timer;
    uint64_t refused_stamp; /* of the last identity whose certificate was not usable */
    struct expiry *expiry;
    struct enrol *enrol;
    uint32_t enrol_backoff_ms;
    uint64_t enrol_at_ms;
    bool leaving; /* the identity is gone: containers are being removed */
    bool stops;   /* the agent exits when they are removed */
};

struct agent {
    struct loop *loop;
    struct agent_options o;
    struct rpc *rpc;
    struct engine *engine;
    int lock_fd; /* of run_dir */
    char *files_dir;
    char *api_socket;      /* path of ctl api's socket for tasks; may not exist */
    char *host_api_socket; /* the same for the socket that shows only this host's containers */
    struct task_table table;
    struct loop_timer retry_timer;
    uint64_t retry_at_ms;
    struct executor executor;
    struct images *images;
    struct watch watch;
    struct link link;
    struct networks networks;
    struct relay relay;
    struct exchange_links exchange;
    struct attached attached;
    struct membership membership;
    struct id node_id, cluster_id; /* of the identity in use, or the one being left */
};

/* agent.c */
/* Feeds one event to an entry's machine and carries out what it wants; the entry may be gone
 * afterwards. */
void agent_feed(struct agent *ag, struct task_entry *en, const struct task_event *ev);
void agent_feed_type(struct agent *ag, struct task_entry *en, enum task_event_type type);
/* Feeds an event to every entry; entries may be removed meanwhile. */
void agent_feed_all(struct agent *ag, enum task_event_type type);
void agent_apply(struct agent *ag, const Skep__AssignmentsResponse *resp);
/* Compares the engine's containers with the assignments, once both are known completely: removes
 * containers without a task. */
void agent_reconcile_found(struct agent *ag);
/* Stops and removes everything of the present node and cluster. */
void agent_drop_all(struct agent *ag);
void agent_node(const struct agent *ag, struct container_node *ret);

/* executor/executor.c */
void executor_start(struct agent *ag, struct task_entry *en, enum task_op op);
void executor_cancel(struct agent *ag, struct task_entry *en);
void executor_free(struct agent *ag);

/* Lists the paths that tasks may not mount, the engine's socket first, and returns their number
 * (executor/mounts.c). */
enum { MOUNTS_GUARDED_MAX = 3 + ENGINE_PATHS_MAX };
size_t mounts_guarded(const struct agent_options *o, const struct engine_paths *engine,
                      const char *ret[MOUNTS_GUARDED_MAX]);

/* Chooses the task's named resources and sets en->resources (executor/resources.c).
 * -ERR_UNAVAILABLE: too few are free, or the engine has not reported them yet. */
int agent_choose_resources(struct agent *ag, struct task_entry *en, struct err *e) MUST_CHECK;

/* watch.c */
void watch_start(struct agent *ag);
void watch_stop(struct agent *ag);
/* The identity changed: which containers are ours did, too. */
void watch_restart(struct agent *ag);
void watch_list(struct agent *ag);
/* Sets what the node's description says of its network; NULL = nothing. Borrowed until the next
 * call. */
void watch_set_network(struct agent *ag, Skep__NodeNetwork *network);
void watch_set_fault(struct agent *ag, enum watch_fault which, const char *why);
/* Returns why this node cannot do all its work; "" when it can. */
const char *watch_degraded(const struct agent *ag);

/* link.c */
void link_start(struct agent *ag);
void link_stop(struct agent *ag);
void link_step(struct agent *ag, const struct session_event *ev);
void link_step_type(struct agent *ag, enum session_event_type type);
void link_set_managers(struct agent *ag, const struct identity *id);
/* Notices when this host's own manager starts or has another address. Called every second. */
void link_follow_own_manager(struct agent *ag);
/* Writes the URL for a manager's address; this host's own manager is reached locally. */
void link_url(const struct agent *ag, const char *address, char *ret_url, size_t size);
/* Calls the manager of the session with a request that the session's machine does not know;
 * -ERR_UNAVAILABLE without a connection. done may run with -ERR_CANCELED from inside
 * link_step(). */
int link_call(struct agent *ag, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
              struct err *e) MUST_CHECK;

/* Acts on a manager's answer and fills in ev for the session's machine (answers.c). */
void answers_take(struct agent *ag, const ProtobufCMessage *m, struct session_event *ev);
/* Acts on a manager's answer that this node was removed: it has no tasks and networks any more. */
void answers_take_removal(struct agent *ag);

/* renewal.c */
/* Plans the renewal of a certificate for a random time between half and four fifths of its life. */
void link_plan_renewal(struct agent *ag, int64_t not_before_ns, int64_t not_after_ns);
void link_check_renewal(struct agent *ag, uint64_t now_ms);

/* networks.c */
void networks_start(struct agent *ag);
void networks_stop(struct agent *ag);
/* Applies an answer to NETWORKS: its networks are in the kernel when this returns, as far as they
 * can be. */
void networks_apply(struct agent *ag, const Skep__NetworksResponse *resp);
uint64_t networks_expect_complete(struct agent *ag);
/* Starts managing the networks of a new identity; networks_leave() removes them all. */
void networks_take_up(struct agent *ag);
void networks_leave(struct agent *ag);
/* Removes the networks of tasks without a container, once these are known. Only the first call
 * after networks_take_up() counts. */
void networks_adopt(struct agent *ag, bool (*has)(void *ctx, const char *task_id), void *ctx);
/* Connects the container of process pid to the networks of its task. -ERR_UNAVAILABLE: the networks
 * have not arrived yet; TASK_EV_NETWORKS comes when that may have changed. */
int networks_attach(struct agent *ag, struct task_entry *en, int32_t pid, struct err *e) MUST_CHECK;
/* Sets those of the sysctls that belong to single interfaces, in the namespace of process pid. */
int networks_set_sysctls(Skep__KeyValue *const *sysctls, size_t count, int32_t pid,
                         struct err *e) MUST_CHECK;
void networks_detach(struct agent *ag, struct task_entry *en);
/* Tells agentd/network of a container that was found running, its gate long open. Call it right
 * after the engine has said that the container runs. */
void networks_hold(struct agent *ag, struct task_entry *en);
/* Returns the name servers of a task with overlay networks. -ERR_UNAVAILABLE: the networks have not
 * arrived yet. */
int networks_of_task(struct agent *ag, const struct task_entry *en,
                     char ret_nameservers[NET_NAMESERVERS_MAX][IP_CHARS + 1], size_t *ret_count,
                     struct err *e) MUST_CHECK;

/* Removes the engine's networks that no task needs any more (executor/engine_networks.c). */
void engine_networks_sweep(struct agent *ag);

/* relay.c */
void relay_apply(struct agent *ag, const Skep__LogSubscriptionsResponse *resp);
/* Looks for log subscriptions to a task that may have a container to read from now. */
void relay_task_changed(struct agent *ag, const struct task_entry *en);
/* Ends all log streams: the session is over and no manager reads them. */
void relay_drop(struct agent *ag);

/* exchange.c */
/* Connects to the managers at which calls to this host's engine wait. */
void exchange_apply(struct agent *ag, const Skep__LogSubscriptionsResponse *resp);
/* Ends all calls to the engine, when the identity goes or the agent ends. */
void exchange_drop(struct agent *ag);
/* Asks the engine for its oldest API version (exchange_range.c). */
void exchange_range_ask(struct agent *ag);
/* exchange_door.c */
int exchange_door_open(struct agent *ag, struct err *e) MUST_CHECK;
void exchange_door_close(struct agent *ag);

/* Starts tracking users' containers in attachable networks, as from `docker run --network`
 * (attached/attached.c). They are connected like tasks, but the user starts and stops them. */
int attached_start(struct agent *ag, struct err *e) MUST_CHECK;
void attached_stop(struct agent *ag);
/* Takes the networks away when the identity has gone; the containers stay. */
void attached_drop(struct agent *ag);
/* Ends the containers that wait at their gates for networks: without an identity none will come. */
void attached_turn_away(struct agent *ag);
/* Compares the attached containers with the engine's new list. */
void attached_listed(struct agent *ag);
/* Inspects a container without a task again after an engine event; container_id NULL: all such
 * containers. */
void attached_hint(struct agent *ag, const char *container_id);
void attached_networks_changed(struct agent *ag);
/* Tells the managers of the attached containers when a session opens. */
void attached_session(struct agent *ag);
/* Returns whether a container in attachable networks has this task id, or is about to be created
 * with it. */
bool attached_has(const struct agent *ag, const char *task_id);
/* Returns whether the container of this name or id is an attached one. */
bool attached_is(const struct agent *ag, const char *ref, size_t size);
/* Returns the pid of the attached container with this full id; 0 if none runs. */
int32_t attached_process(const struct agent *ag, const char *container_id);
/* Keeps the gate files of a container that is about to be created. */
void attached_expect(struct agent *ag, const char *task_id);

/* membership.c */
int membership_start(struct agent *ag, struct err *e) MUST_CHECK;
void membership_stop(struct agent *ag);
/* Finishes leaving a cluster: all containers of the old identity are gone. */
void membership_left(struct agent *ag);

/* ---- engine_bridges.c ---- */

/* Begins to ask the engine for its bridges when those of the host have changed. */
void engine_bridges_follow(struct agent *ag);
void engine_bridges_stop(struct agent *ag);

#endif
