/* Handles every RPC that reaches managerd: from ctl, from agents, from other managers. calls.c has
 * the table of methods, with who may call each and where it runs. A handler answers at once, or
 * keeps the request and answers later. Runs on the loop thread. */
#ifndef SKEP_MANAGERD_CALLS_CALLS_H
#define SKEP_MANAGERD_CALLS_CALLS_H

#include "common/arena.h"
#include "common/identity/identity.h"
#include "common/rpc/rpc.h"
#include "managerd/contacts.h"
#include "managerd/control/turns.h"
#include "managerd/leader.h"

/* State of the files in this folder: manager->calls. */
struct calls_state {
    struct forwarded *forwarded; /* calls that wait for the leader's answer */
    struct incoming *sent_on;    /* agents' calls of a leadership that is over */
    struct loop_timer sent_on_timer;
    struct control_turns turns;    /* operators' changes, one after another */
    struct pending_watch *watches; /* watches that wait for news */
    size_t watch_count;
    uint64_t watched_version, watch_due_ms; /* when they were checked last, and will be next */
    struct issue_job *signing;              /* certificates at the worker thread */
    struct backups *backups;                /* being read; NULL before the first */
    uint64_t logs_due_ms;                   /* when calls for logs are checked next */
    struct loop_timer answers_timer;        /* when agents still wait for their answers */
    uint64_t users_refused;                 /* certificates for users beyond CONTROL_USERS_MAX */
};

rpc_handler_fn calls_on_request;       /* the cluster port (2377) and the local socket */
rpc_handler_fn calls_on_enrol_request; /* the enrolment port (2378) */
/* Replies with an error: rc and e's message. */
void calls_fail(struct rpc_call *call, int rc, const struct err *e);
/* Fails calls that were forwarded to a former leader. Called when the leader has changed or is
 * unknown. */
void calls_on_leader(struct manager *m);
/* Sets e to why there is no leader, which managers are missing since when, and what to do. */
void calls_explain_no_leader(struct manager *m, struct err *e);
/* Tells whether this manager has no leader because the other managers refuse it, as they do after
 * its removal. */
bool calls_refused(const struct manager *m);
/* The verified caller; for forwarded calls the original one. */
struct caller {
    bool local;
    bool manager;
    char node_id[ID_CHARS + 1]; /* "" for the local socket */
    int64_t issued_ns;          /* when its certificate was issued; 0: the call was forwarded */
    char address[64];           /* ip:port or "" */
};

/* A decoded request with its caller, for handlers that may answer later. */
struct incoming {
    struct manager *manager;
    struct rpc_call *call; /* NULL: no client waits (answered already, or managerd's own options) */
    struct caller caller;
    Skep__Method method;
    ProtobufCMessage *request;      /* decoded; freed with the incoming */
    const ProtobufCBinaryData *raw; /* the encoded body; valid until the answer */
    /* A manager's address and version, sent with its Raft messages; "" for other callers. Valid as
     * long as raw. */
    const char *reached_at, *version;
    uint32_t level; /* at least LEVEL_1 */
    uint8_t request_id[16];
    bool has_request_id;
    struct arena arena;
    struct incoming *next; /* while it waits to be sent on */
};
void incoming_free(struct incoming *in);
void incoming_reply(struct incoming *in, const ProtobufCMessage *answer); /* replies, frees in */
void incoming_fail(struct incoming *in, int rc, const struct err *e);     /* replies, frees in */
/* Handles a request, and owns it: answers and frees it, now or later. */
typedef void handler_fn(struct incoming *in);

handler_fn control_call, control_watch_call, info_call; /* control_calls.c, info.c */
handler_fn metrics_call;                                /* metrics.c */
/* Tells whether the request is a read that needs no majority: with --stale, or from a state that is
 * known to do. This manager answers it from its own store, without a leader. */
bool control_answers_now(const struct incoming *in);
handler_fn session_call, heartbeat_call, assignments_call, networks_call, report_call,
    network_check_call, network_check_report_call; /* agent_calls.c */
handler_fn images_needed_call;                     /* agent_calls.c */
handler_fn attachable_call, attach_call;           /* attach_calls.c */
handler_fn logs_open_call, logs_read_call, log_subscriptions_call,
    log_publish_call; /* log_calls.c */
handler_fn exchange_open_call, exchange_attend_call, exchange_read_call, exchange_write_call,
    exchange_close_call, exchange_invite_call;                             /* exchange_calls.c */
handler_fn raft_call, raft_snapshot_call, raft_join_call, raft_leave_call; /* raft_calls.c */
handler_fn ticket_secrets_call;                                            /* ticket_calls.c */
/* Refuses a Raft message of a manager that is, as this leader knows, no member any more. */
int raft_check_sender(const struct manager *m, const char *node_id,
                      const struct raft_message *message, struct err *e) MUST_CHECK;
/* Remembers the address that a manager sent with a Raft message. */
void raft_learn_address(const struct incoming *in, const struct raft_message *message);
handler_fn root_ca_call, enrol_call, renew_call, certificate_roots_call,
    guest_certificate_call;                                    /* ca_calls.c */
handler_fn cluster_backup_call;                                /* backup_calls.c */
handler_fn swarm_init_call, swarm_join_call, swarm_leave_call; /* swarm_*.c */
handler_fn swarm_unlock_call;                                  /* autolock.c */
/* Each kind of waiting call has two functions: _run answers those that are ready (called after
 * commits and timers), _drop answers all of them because this manager stops or lost its
 * leadership. */
void control_watches_run(struct manager *m);
void control_watches_drop(struct manager *m);
void control_changes_run(struct manager *m);
void control_changes_drop(struct manager *m);
void agent_calls_run(struct manager *m);
void agent_calls_drop(struct manager *m);
/* Tells in's caller who leads now, in one of the next turns of the loop: thousands of answers in
 * one turn would keep this manager from voting. _all does it at once, before the listeners are
 * closed. */
void agent_calls_send_on(struct incoming *in);
void agent_calls_send_on_all(struct manager *m);
void log_calls_run(struct manager *m);
void log_calls_drop(struct manager *m);
void exchange_calls_init(struct manager *m);
void exchange_calls_deinit(struct manager *m);
void exchange_calls_run(struct manager *m);
void exchange_calls_drop(struct manager *m);

/* Stores which root CAs a node trusts and which one issued its certificate, for the rotation of the
 * root CA. */
void ca_calls_note_roots(struct manager *m, const char *node_id,
                         const Skep__CertificateRoots *held);
void backup_calls_drop(struct manager *m);
void ca_calls_drop(struct manager *m);

/* Lists the managers as Raft knows them (info.c). ret has room for RAFT_MEMBERS_MAX. */
struct control_member;
size_t info_members(struct manager *m, struct control_member *ret);

#endif
