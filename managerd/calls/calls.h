/* Handles every RPC that reaches managerd: from ctl, from agents, from other managers. methods.c
 * has the table of methods, with who may call each and where it runs. This is the top layer: it
 * calls host/, peers/ and replica/, and manager.c passes their events up to it. Runs on the loop
 * thread. */
#ifndef SKEP_MANAGERD_CALLS_CALLS_H
#define SKEP_MANAGERD_CALLS_CALLS_H

#include "common/loop.h"
#include "common/rpc/rpc.h"
#include "managerd/store/store.h"

struct calls_setup { /* everything is borrowed */
    const char *state_dir;
    uint32_t election_ms;
    struct loop *loop;
    struct worker *worker; /* signs certificates, packs backups */
    struct worker *plan_worker;
    struct worker *external_worker; /* waits for external CAs */
    struct replica *replica;
    struct peers *peers;
    struct host *host;
};

struct calls;
struct calls *calls_new(const struct calls_setup *setup);
/* No call may wait any more, and the worker threads must have ended. */
void calls_free(struct calls *calls);

/* Handles a request from the cluster port (2377) or the local socket. */
void calls_on_request(struct calls *calls, struct rpc_call *call, const struct rpc_peer *peer,
                      const Skep__Request *req);
/* Handles a request from the enrolment port (2378). */
void calls_on_enrol_request(struct calls *calls, struct rpc_call *call, const struct rpc_peer *peer,
                            const Skep__Request *req);

/* Proposes operators' changes that had to wait for others. Called before the cores run. */
void calls_run_changes(struct calls *calls);
/* Answers the long polls that have news or are due. Called after the cores have run. */
void calls_run_answers(struct calls *calls);

/* Fails calls that were forwarded to a former leader. Called when the leader has changed or is
 * unknown. */
void calls_on_leader(struct calls *calls);
/* Passes a committed change to the subscriptions for logs, and to the list of problems. */
void calls_on_leader_event(struct calls *calls, const struct store_event *ev);
/* Tells watchers to read everything again, because a snapshot has replaced the store. */
void calls_on_snapshot(struct calls *calls);
/* Ends the calls that only a leader can answer. */
void calls_on_step_down(struct calls *calls);
/* Answers all other waiting calls, because the listeners are about to close. */
void calls_drop(struct calls *calls);

#endif
