/* Declares what the files of managerd/calls share. Private to this folder. */
#ifndef SKEP_MANAGERD_CALLS_INTERNAL_H
#define SKEP_MANAGERD_CALLS_INTERNAL_H

#include "managerd/access/access.h"
#include "managerd/calls/calls.h"
#include "managerd/control/turns.h"
#include "managerd/dispatcher/image_sources.h"
#include "managerd/host/host.h"
#include "managerd/incoming.h"
#include "managerd/local/address.h"
#include "managerd/peers/peers.h"
#include "managerd/problems/problems.h"
#include "managerd/replica/replica.h"
#include "managerd/traffic/traffic.h"

/* What another manager has last told the leader. */
struct manager_survey {
    uint64_t raft_id, leadership, asked_ms;
    unsigned waiting;              /* calls */
    bool backup_known, disk_known; /* the last such call was answered */
    int64_t backup_ns;             /* only the manager that made a backup knows its time */
    bool disk_full, has_reserve;
    char error[ERR_MESSAGE_BYTES_MAX];
};

struct calls {
    const char *state_dir;
    uint32_t election_ms;
    struct loop *loop;
    struct worker *worker, *plan_worker, *external_worker;
    struct replica *replica;
    struct peers *peers;
    struct host *host;
    struct prng prng;
    struct log_broker *logs;
    struct exchanges *exchanges;
    struct audit *audit;
    struct image_sources image_sources;
    uint64_t call_logged_ms, enrol_logged_ms, renewal_logged_ms; /* for refusal_may_log() */

    struct forwarded *forwarded; /* calls that wait for the leader's answer */
    uint64_t forwarded_refused;
    struct control_work *lists;  /* reads of lists that wait while this manager is overloaded */
    struct incoming *redirected; /* agents' calls of a leadership that is over */
    struct loop_timer redirected_timer;
    struct control_turns turns;    /* operators' changes, one after another */
    struct pending_watch *watches; /* watches that wait for news */
    size_t watch_count;
    uint64_t watches_refused;
    uint64_t watched_version, watch_due_ms; /* when they were checked last, and will be next */
    struct issue_job *signing;              /* certificates at the worker thread */
    unsigned issue_count;                   /* those, and the ones that are being stored */
    struct external_job *external_jobs;     /* requests that wait for an external CA */
    size_t external_first;                  /* the external CA that signed last */
    uint64_t external_logged_ms;
    struct backups *backups;         /* being read; NULL before the first */
    struct plan_job *plans;          /* the first may be running, the others wait */
    uint64_t logs_due_ms;            /* when calls for logs are checked next */
    struct loop_timer answers_timer; /* when agents still wait for their answers */
    struct manager_survey surveys[RAFT_MEMBERS_MAX];
    struct problems problems;
    struct loop_timer problems_timer;
    uint64_t problems_pause_ms; /* no check begins before this time */
    uint64_t users_refused;     /* certificates for users beyond CLUSTER_USERS_MAX */

    struct traffic traffic;

    struct repository *repository; /* runs restic */
    bool importing;                /* a recovery proposes its transactions */

    struct channel *channels; /* one per receiver of messages */
    struct loop_timer notify_timer;
    uint64_t notify_store_ms; /* no receiver is stored before this time */
};

static inline struct calls *calls_of(const struct incoming *in)
{
    return in->owner;
}

/* Finds the rights that a caller has now (rights.c). Fails once its user is removed or expired. */
int calls_rights(const struct calls *calls, const struct caller *c, struct access *ret,
                 struct err *e) MUST_CHECK;
/* Does the same, and checks the request with access_check(). */
int calls_check_rights(struct incoming *in, struct access *ret, struct err *e) MUST_CHECK;

/* Sets e to why there is no leader, which managers are missing since when, and what to do. */
void calls_explain_no_leader(struct calls *calls, struct err *e);
/* Tells whether this manager has no leader because the other managers refuse it, as they do after
 * its removal. */
bool calls_refused(const struct calls *calls);

/* Handles a request, and owns it: answers and frees it, now or later. */
typedef void handler_fn(struct incoming *in);

handler_fn control_call, control_watch_call, info_call; /* control_calls.c, info.c */
handler_fn metrics_call;                                /* metrics.c */
/* Tells whether the request is a read that needs no majority: with --stale, or from a state that is
 * known to do. This manager answers it from its own store, without a leader. */
bool control_answers_now(const struct incoming *in);
handler_fn session_call, heartbeat_call, assignments_call, networks_call, routes_call, report_call,
    network_check_call, network_check_report_call; /* agent_calls.c */
handler_fn images_needed_call;                     /* agent_calls.c */
handler_fn image_source_call;                      /* image_calls.c */
handler_fn attachable_call, attach_call;           /* attach_calls.c */
handler_fn task_leases_call;                       /* lease_calls.c */
handler_fn volume_inventory_call;                  /* inventory_calls.c */
handler_fn logs_open_call, logs_read_call, log_subscriptions_call,
    log_publish_call; /* log_calls.c */
handler_fn exchange_open_call, exchange_keepalive_call, exchange_read_call, exchange_write_call,
    exchange_close_call, exchange_invite_call; /* exchange_calls.c */
handler_fn root_ca_call, enrol_call, renew_call, certificate_roots_call,
    guest_certificate_call;     /* ca_calls.c */
handler_fn cluster_backup_call; /* backup_calls.c */
handler_fn backup_restore_call; /* restore_calls.c */
/* Each kind of waiting call has two functions: _run answers those that are ready (called after
 * commits and timers), _drop answers all of them because this manager stops or lost its
 * leadership. */
void control_watches_run(struct calls *calls);
void control_watches_drop(struct calls *calls);
void control_changes_run(struct calls *calls);
void control_changes_drop(struct calls *calls);
void agent_calls_run(struct calls *calls);
void agent_calls_drop(struct calls *calls);
/* Tells in's caller who leads now, in one of the next turns of the loop: thousands of answers in
 * one turn would keep this manager from voting. _all does it at once, before the listeners are
 * closed. */
void agent_calls_redirect(struct incoming *in);
void agent_calls_redirect_all(struct calls *calls);
void log_calls_run(struct calls *calls);
void log_calls_drop(struct calls *calls);
void exchange_calls_init(struct calls *calls);
/* Checks a METHOD_EXCHANGE_OPEN without answering or recording it. */
bool exchange_would_refuse(struct incoming *in);
void exchange_calls_run(struct calls *calls);
void exchange_calls_drop(struct calls *calls);

/* control_calls.c */
/* Calls run when it is this call's turn (managerd/control/turns.h), or answers it with an error if
 * that takes too long. run must see to it that control_end_turn() is called. */
void control_take_turn(struct incoming *in, void (*run)(struct incoming *in));
void control_end_turn(const struct incoming *in);

/* volume_move_calls.c */
handler_fn volume_step_report_call, volume_progress_call;
/* Adds the caller's steps to an answer. */
void volume_steps_attach(struct incoming *in, Skep__AssignmentsResponse *answer);
/* Makes answers due for the nodes whose steps have changed. */
void volume_steps_announce(struct calls *calls);

/* backup_job_calls.c does the same for the jobs of backups. */
handler_fn backup_report_call;
void backup_jobs_attach(struct incoming *in, Skep__AssignmentsResponse *answer);
void backup_jobs_announce(struct calls *calls);

/* Returns what another member of Raft's configuration has said, and asks again when that is due. */
const struct manager_survey *survey_manager(struct calls *calls, size_t index);

/* health_calls.c */
handler_fn cluster_health_call, route_list_call;
/* Fills in all but the standbys. Only for the leader. */
void health_gather(struct calls *calls, struct arena *a, Skep__ClusterHealthResponse *ret);
/* Returns when the state was last backed up, to the repository or through this manager. */
int64_t health_backup_time(const struct calls *calls, const char *cluster_id);

/* problem_calls.c */
handler_fn problem_list_call;
/* Tells whether the request is for the problems, and there is no leader to forward it to. */
bool problem_answers_now(const struct incoming *in);
/* Returns the leader's list, which is valid until the next call. */
const Skep__ProblemListResponse *problem_calls_list(struct calls *calls);
void problem_calls_run(struct calls *calls);
void problem_calls_drop(struct calls *calls);
/* Returns the problem that this manager has no leader, or NULL. */
Skep__Problem *problem_calls_no_leader(struct calls *calls, struct arena *a);

/* notify_calls.c */
handler_fn receiver_test_call;
/* Shows the receivers' outboxes the leader's list, which was just made from these facts. */
void notify_calls_observe(struct calls *calls, const struct problem_facts *facts);
void notify_calls_run(struct calls *calls);
void notify_calls_drop(struct calls *calls);
void notify_calls_free(struct calls *calls);

/* catalog_calls.c */
handler_fn backup_list_call, backup_remove_call;
/* Reads a listing with the view of this cluster, or of whoever has given its own access. */
struct catalog;
struct repository_result;
struct catalog *catalog_of_call(struct incoming *in, const struct repository_result *result,
                                bool has_access, const char *run_id);

/* repository_calls.c */
handler_fn backup_configure_call;
int repository_refuse_unconfigured(struct err *e);
/* Fails while a run is under way. */
int repository_check_idle(const struct store *s, struct err *e) MUST_CHECK;
void repository_calls_init(struct calls *calls);
void repository_calls_run(struct calls *calls);

/* recovery_calls.c */
handler_fn recovery_call;

/* traffic_calls.c */
handler_fn traffic_report_call, route_traffic_call;

/* why_calls.c */
handler_fn placement_explain_call;

/* plan_calls.c */
handler_fn plan_call;
void plan_calls_drop(struct calls *calls);
void plan_calls_free(struct calls *calls);

void backup_calls_drop(struct calls *calls);
void ca_calls_drop(struct calls *calls);
void external_calls_drop(struct calls *calls);
void external_calls_free(struct calls *calls); /* once their thread has ended */

/* Lists the managers as Raft knows them (info.c). ret has room for RAFT_MEMBERS_MAX. */
struct control_member;
size_t info_members(struct calls *calls, struct control_member *ret);

#endif
