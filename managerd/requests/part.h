/* Registers operators' reads, changes and watches of objects, and the calls that a follower
 * forwards. */
#ifndef SKEP_MANAGERD_REQUESTS_PART_H
#define SKEP_MANAGERD_REQUESTS_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/model/write_queue.h"

extern const struct part requests_part;

struct requests_state {
    uint64_t call_logged_ms;     /* for refusal_may_log() */
    struct forwarded *forwarded; /* calls that wait for the leader's answer */
    uint64_t forwarded_refused;
    struct control_work *lists;    /* reads of lists that wait while this manager is overloaded */
    struct write_queue turns;      /* operators' changes, one after another */
    struct pending_watch *watches; /* watches that wait for news */
    size_t watch_count;
    uint64_t watches_refused;
    uint64_t watched_version, watch_due_ms; /* when they were checked last, and will be next */
};

static inline struct requests_state *requests_of(const struct calls *calls)
{
    return calls_state(calls, &requests_part);
}

REQUESTS_METHODS(METHOD_DECLARE)

/* control_calls.c */
/* Runs the pure functions of a method's row. */
handler_fn control_call;
/* Tells whether the request is a read that needs no majority: with --stale, or from a state that is
 * known to do. This manager answers it from its own store, without a leader. */
bool control_answers_now(const struct incoming *in);
void control_watches_run(struct calls *calls);
void control_watches_drop(struct calls *calls);
void control_changes_run(struct calls *calls);
void control_changes_drop(struct calls *calls);
/* Calls run when it is this call's turn (managerd/model/write_queue.h), or answers it with an error
 * if that takes too long. run must see to it that control_end_turn() is called. */
void control_take_turn(struct incoming *in, void (*run)(struct incoming *in));
void control_end_turn(const struct incoming *in);

/* Lists the managers as Raft knows them (info.c). ret has room for RAFT_MEMBERS_MAX. */
size_t info_members(struct calls *calls, struct control_member *ret);

#endif
