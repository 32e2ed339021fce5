/* Runs the steps of TLS handshakes on threads of their own, at most one per processor, which start
 * when they are first needed. A step takes milliseconds. On nng's threads, hundreds of them would
 * delay the messages of established connections, Raft's among them, for seconds. Thread safe. */
#ifndef SKEP_COMMON_RPC_RPC_HANDSHAKES_H
#define SKEP_COMMON_RPC_RPC_HANDSHAKES_H

#include <stdbool.h>
#include <stdint.h>

/* One connection's handshake. Zero-initialise it, and set run and ctx. */
struct rpc_handshake {
    void (*run)(void *ctx); /* does one step */
    void *ctx;

    /* Private. */
    struct rpc_handshake *prev, *next, **queue; /* queue is NULL while it does not wait */
    unsigned running; /* a step may be submitted and start before the previous one has returned */
    bool begun;
    uint64_t submitted_ms;
};

struct rpc_handshakes;

struct rpc_handshakes *rpc_handshakes_new(void);
/* All handshakes must have been cancelled. */
void rpc_handshakes_free(struct rpc_handshakes *all);
/* Queues the next step. Handshakes that have begun go before new ones, so that under overload some
 * of them finish before their deadline. Of each kind the latest step goes first: in the order of
 * arrival, each would run just before its deadline, and all the work would be lost. */
void rpc_handshakes_submit(struct rpc_handshakes *all, struct rpc_handshake *h);
/* Drops a waiting step, and waits for a running one. Nothing may submit h any more. */
void rpc_handshakes_cancel(struct rpc_handshakes *all, struct rpc_handshake *h);
/* Returns for how long the oldest waiting step has waited for a thread; 0 if none waits. */
uint64_t rpc_handshakes_wait_ms(struct rpc_handshakes *all, uint64_t now_ms);

#endif
