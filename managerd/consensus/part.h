/* Defines how a subject registers itself: one `struct part` with its cores, its RPCs and its hooks.
 * managerd/parts.c lists the parts, and their cores and hooks run in the order of that list. The
 * leader and the dispatch of requests know a subject only by its part. Runs on the loop thread. */
#ifndef SKEP_MANAGERD_CONSENSUS_PART_H
#define SKEP_MANAGERD_CONSENSUS_PART_H

#include "managerd/consensus/calls.h"
#include "managerd/consensus/incoming.h"
#include "managerd/model/control.h"

struct exposition;

/* ---- RPCs ---- */

enum who {
    WHO_LOCAL = 1,
    WHO_REMOTE_OPERATOR = 2,
    WHO_MANAGERS = 4,
    WHO_AGENTS = 8,
    WHO_ANYONE = 16,
    WHO_OPERATORS = WHO_LOCAL | WHO_REMOTE_OPERATOR,
    WHO_MEMBERS = WHO_OPERATORS | WHO_AGENTS,
};
enum where { WHERE_HERE, WHERE_FORWARD, WHERE_REDIRECT };

/* Handles a request, and owns it: answers and frees it, now or later. */
typedef void handler_fn(struct incoming *in);

/* A row of proto/methods.h. */
struct method {
    struct control_method control; /* its functions are NULL for a CALL() */
    unsigned flags;
    enum who who;
    enum where where;
    handler_fn *handler; /* NULL: the dispatch runs the functions of `control` */
    /* Tells whether a follower answers this request itself. May be NULL. */
    bool (*answers_here)(const struct incoming *in);
    /* Tells whether the handler would refuse the caller, without answering or recording the call.
     * NULL: the check of the caller's rights tells that. */
    bool (*would_refuse)(struct incoming *in);
};

/* A subject passes these two to its list in proto/methods.h. The first declares its handlers, and
 * the second makes the rows of its part. */
#define METHOD_DECLARE(name, request, answer, flags, who, where, roles, limit, action, handler)    \
    METHOD_DECLARE_##handler
#define METHOD_ROW(name, request, answer, bits, peers, place, roles, limit, action, handler)       \
    { .control = { SKEP__METHOD__METHOD_##name, request, CONTROL_OF_##handler },                   \
      .flags = (bits),                                                                             \
      .who = WHO_##peers,                                                                          \
      .where = WHERE_##place,                                                                      \
      METHOD_ROW_##handler },

#define METHOD_DECLARE_CALL(function, ...) handler_fn function;
#define METHOD_DECLARE_READ(...)
#define METHOD_DECLARE_CHANGE(...)
#define METHOD_DECLARE_CHANGE_AND_READ(...)
#define METHOD_ROW_CALL(function, ...) .handler = function, __VA_ARGS__
#define METHOD_ROW_READ(answer, ...) __VA_ARGS__
#define METHOD_ROW_CHANGE(change, ...) __VA_ARGS__
#define METHOD_ROW_CHANGE_AND_READ(change, answer, ...) __VA_ARGS__

/* ---- cores ---- */

/* A core (managerd/model/core.h) that the leader runs. Only the first three members are required.
 */
struct part_core {
    const struct core_ops *ops;
    void *(*create)(void);
    void (*destroy)(void *core);
    bool throttled;     /* its transactions are kept small after an overload */
    bool saves_reserve; /* it runs rarely when the reserve of a full disk is low */
    bool can_wait;      /* its transactions do not use that reserve */
    bool never_batches; /* its big transactions do not count for replica_in_batch() */
    /* Adds what this core offers to the others. */
    void (*fill_env)(void *core, struct core_env *env, bool leading);
    /* amend() may add to each transaction of the core `amends`. If it returns true, this core does
     * not run until that transaction has its result. */
    const struct core_ops *amends;
    bool (*amend)(void *core, const struct core_env *env, struct store_tx *tx);
    /* The managers' addresses have changed. A promotion waits a while until every core has told its
     * agents. */
    void (*on_managers_changed)(void *core);
    bool (*has_told_managers)(void *core);
};

/* ---- the part ---- */

/* Every member may be 0 or NULL. */
struct part {
    const struct part_core *cores;
    size_t core_count;
    const struct method *methods;
    size_t method_count;
    size_t state_size; /* of the memory that calls_state() returns, which begins zeroed */

    void (*init)(struct calls *calls);
    /* These start and end its threads. stop() is called even if start() has failed or not run. */
    int (*start)(struct calls *calls, struct err *e);
    void (*stop)(struct calls *calls);
    void (*deinit)(struct calls *calls); /* no call or proposal waits any more */

    /* Both are called before each sleep of the loop: run() before the cores, to propose changes,
     * and answer() after them, for the waiting calls that have news or are due. */
    void (*run)(struct calls *calls);
    void (*answer)(struct calls *calls);

    /* A change was committed while this manager leads. */
    void (*on_event)(struct calls *calls, const struct store_event *ev);
    void (*on_snapshot)(struct calls *calls);  /* a snapshot has replaced the store's contents */
    void (*on_leader)(struct calls *calls);    /* the leader has changed or is unknown */
    void (*on_step_down)(struct calls *calls); /* ends what only a leader can finish */
    void (*drop)(struct calls *calls); /* answers all waiting calls: the listeners will close */

    /* May refuse any call that only nodes can make. */
    int (*check_node_call)(struct incoming *in, struct err *e);
    /* An agent's work travels with its assignments. next_changed() names the nodes whose work has
     * changed, until it returns false, and assign() adds the caller's work to an answer. */
    bool (*next_changed)(struct calls *calls, struct id *ret_node);
    void (*assign)(struct incoming *in, Skep__AssignmentsResponse *answer);
    /* Adds to an active manager's answer to METHOD_INFO. */
    void (*fill_info)(struct calls *calls, struct arena *a, Skep__InfoResponse *info);
    void (*put_metrics)(struct calls *calls, struct exposition *x); /* whole families */
    void (*put_limits)(struct calls *calls,
                       struct exposition *x); /* samples of how often each was reached */
};

static inline struct calls *calls_of(const struct incoming *in)
{
    return in->owner;
}

/* Calls a hook of each part that has it. */
#define CALLS_EACH_PART(calls, hook, ...)                                                          \
    do {                                                                                           \
        for (const struct part *const *part_ = (calls)->parts; *part_ != NULL; part_++) {          \
            if ((*part_)->hook != NULL)                                                            \
                (*part_)->hook(__VA_ARGS__);                                                       \
        }                                                                                          \
    } while (0)

#endif
