/* Plays a cluster forward on a private copy of its store, to answer "what would happen if". The
 * leader's own orchestrator, allocator, scheduler and mover run in virtual time, and ideal agents
 * (agents.h) do whatever they are asked. A caller changes the copy, plays it, and compares
 * (outcome.h).
 *
 * Pure. A sandbox shares no memory with the store that it was copied from, so it may run on any
 * thread. */
#ifndef SKEP_MANAGERD_PLANS_CORE_SANDBOX_H
#define SKEP_MANAGERD_PLANS_CORE_SANDBOX_H

#include "managerd/model/core.h"

enum {
    SANDBOX_NEW_TASKS_MAX = 200000, /* bounds the memory */
    SANDBOX_STEPS_MAX = 1000000,    /* bounds the work of a caller that has no clock */
};

struct sandbox_setup {
    const struct store_snapshot *snapshot; /* needed only during sandbox_new() */
    int64_t wall_ns;
    uint64_t seed;
    /* Asked between changes, and between the steps of playing; true ends the work. NULL: never. */
    bool (*must_stop)(void *ctx, bool playing);
    void *ctx;
    zone_load_fn *load_zone; /* as in core_env */
};

struct sandbox_observer {
    store_event_fn *on_event;
    /* Tells whether playing has to go on for the sake of this service. */
    bool (*matters)(void *ctx, const char *service_id);
    void *ctx;
};

enum sandbox_end { SANDBOX_AT_REST, SANDBOX_STOPPED, SANDBOX_TOO_MANY_TASKS };

struct sandbox;

struct sandbox *sandbox_new(const struct sandbox_setup *setup);
void sandbox_free(struct sandbox *b);
/* Without an observer, every service matters. */
void sandbox_observe(struct sandbox *b, const struct sandbox_observer *observer);

const struct store *sandbox_store(const struct sandbox *b);
/* Returns the copy and the virtual time, for code that computes a transaction. */
struct core_env sandbox_env(struct sandbox *b);
struct scheduler *sandbox_scheduler(const struct sandbox *b);
bool sandbox_must_stop(const struct sandbox *b);
/* Applies a packed transaction to the copy; errors as store_apply(). */
int sandbox_apply(struct sandbox *b, ProtobufCBinaryData packed, struct err *e) MUST_CHECK;
/* Makes playing last for at least this long in virtual time, even if nothing happens. */
void sandbox_wait(struct sandbox *b, uint64_t ms);
/* Sets the clock forward without playing the time in between. */
void sandbox_skip(struct sandbox *b, uint64_t ms);
/* Runs the cores and the agents until the services that matter are at rest. */
enum sandbox_end sandbox_play(struct sandbox *b);

#endif
