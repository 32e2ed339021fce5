/* Defines the interface of every leader-only core (orchestrator, allocator, scheduler, dispatcher,
 * rotation of the root CA): it reads the committed store, remembers what changed, and when run adds
 * its decisions to one transaction. The manager proposes that transaction and runs the core again
 * only after its fate is known, so a core never sees its own unfinished decision. Pure: time and
 * randomness come in env.
 *
 * Order per loop iteration: on_event() for every committed change, on_result() for finished
 * transactions, then run() for cores that are due, in the manager's fixed order. */
#ifndef SKEP_MANAGERD_MODEL_CORE_H
#define SKEP_MANAGERD_MODEL_CORE_H

#include <stdint.h>

#include "common/model/token.h"
#include "common/prng.h"
#include "managerd/model/cron/zone.h"
#include "managerd/store/store.h"
#include "proto/health.pb-c.h"

#define CORE_NEVER UINT64_MAX

struct lag;
struct matcher;
struct move_query;

struct core_env {
    const struct store *store;
    uint64_t now_ms;   /* monotonic */
    int64_t wall_ns;   /* for stored timestamps and schedules only */
    struct prng *prng; /* ids, jitter */
    /* Input that reached this host within the last unread_ms may not have been handled yet. */
    uint64_t unread_ms;
    uint64_t handshake_wait_ms; /* how long new connections currently wait for this manager */
    const struct lag *lag;      /* how late agents' reports were stored; NULL: never late */
    /* Unpredictable bytes, for keys. NULL in tests: prng's, which anybody could compute from the
     * ids that it made. */
    void (*random)(void *mem, size_t size);
    /* Returns how long the kernel of the host at this address has owed an acknowledgement; 0: it
     * answers, or that is unknown. A NULL function counts as always 0. */
    uint64_t (*host_silent_ms)(void *ctx, const char *address, uint64_t now_ms);
    void *host_ctx;
    /* Returns why the scheduler would not place a task of the service on the node (malloc'ed), or
     * NULL. A NULL function counts as always NULL. */
    char *(*unschedulable)(void *ctx, const Skep__Service *service, const Skep__Node *node);
    /* Calls scheduler_suggest(). NULL: no service is rebalanced. */
    bool (*suggest)(void *ctx, uint64_t now_ms, struct move_query *q);
    /* Calls scheduler_obstacle(). A NULL function counts as always NULL. */
    char *(*obstacle)(void *ctx, const Skep__Mirror *m, const char *node_id);
    /* Calls scheduler_reconsiders(). A NULL function counts as always false. */
    bool (*reconsiders)(void *ctx, const char *task_id, uint64_t now_ms);
    void *scheduler_ctx; /* for all four */
    /* Calls dispatcher_heartbeat(). NULL: no host is judged. */
    const Skep__NodeHealth *(*heartbeat)(void *ctx, const char *node_id, uint64_t *ret_heard_ms);
    void *dispatcher_ctx;
    zone_load_fn *load_zone; /* NULL: only UTC is known */
    bool no_scheduled_runs;  /* for plans: a run that comes meanwhile is no result of the change */
    /* The least time between two looks of the orchestrator at a service's tasks. Plans set it, so
     * that one look sees all that has happened in a step of their clock. */
    uint64_t batch_ms;
    struct matcher *matcher; /* matcher.h; may be NULL */
};

void core_random(const struct core_env *env, void *mem, size_t size);
/* A fresh join token for the root with this digest. */
void core_token(const struct core_env *env, const char *digest, char ret_text[TOKEN_CHARS + 1]);

struct core_ops {
    const char *name;
    /* This manager became leader and has applied everything up to its own no-op, so the core
     * rebuilds its state from the store. start() reads all objects but the tasks, load_task() gets
     * each task in the order of their ids, and loaded() follows the last one. The store does not
     * change in between, but the event loop runs. The last two may be NULL. */
    void (*start)(void *core, const struct core_env *env);
    void (*load_task)(void *core, const struct store *s, const Skep__Task *task);
    void (*loaded)(void *core);
    /* Leadership is over: drop state and timers. A transaction in flight gets no on_result(). */
    void (*stop)(void *core);
    /* A committed change. Only marks what has to be looked at. */
    void (*on_event)(void *core, const struct store_event *ev);
    /* Adds changes to tx until nothing is left to do or store_tx_full(tx). Returns the monotonic
     * time of the next wanted run: now_ms = again at once (after the result), CORE_NEVER = on the
     * next event only. */
    uint64_t (*run)(void *core, const struct core_env *env, struct store_tx *tx);
    /* Reports the result of the last non-empty tx: 0 applied, -ERR_CONFLICT and the like
     * refused. */
    void (*on_result)(void *core, int rc);
};

/* Takes a core through start(), load_task() and loaded() in one call. */
void core_load(const struct core_ops *ops, void *core, const struct core_env *env);

#endif
