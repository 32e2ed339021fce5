/* Implements one end of an exchange (proto/exchange.proto) through the manager that carries it. Has
 * one read and one write call in flight at most, so that a slow peer costs no more memory than the
 * buffer here. ctl uses it at the operator's end and agentd at the engine's. When both are on one
 * host, a socket replaces the manager (exchange_local.h). Loop thread. */
#ifndef SKEP_COMMON_RPC_EXCHANGE_END_H
#define SKEP_COMMON_RPC_EXCHANGE_END_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/loop.h"
#include "common/rpc/rpc.h"
#include "proto/exchange.pb-c.h"

enum {
    EXCHANGE_END_BYTES = 1 << 20,        /* unsent bytes above which the owner must stop writing */
    EXCHANGE_END_CALL_BYTES = 512 << 10, /* bytes per call */
};

struct exchange_end;

struct exchange_end_ops {
    /* Delivers what was read; r is borrowed. May close the end. */
    void (*on_read)(void *ctx, const Skep__ExchangeReadResponse *r);
    /* Reports that some of the written bytes have been taken. */
    void (*on_sent)(void *ctx);
    /* Reports that the exchange has failed; the owner still has to close the end. */
    void (*on_failed)(void *ctx, int rc, const struct err *why);
};

struct exchange_end_options {
    struct loop *loop;
    struct rpc_client *client; /* must live until an agent's end is closed; else as the loop does */
    const char *id;            /* the exchange's id */
    int socket;                /* used instead of client and id; owned; 0: none */
    bool agent;
    bool paused; /* start with reading paused */
    bool probes; /* after the last read, keep asking whether the other end is still there */
    const struct exchange_end_ops *ops;
    void *ctx;
};
struct exchange_end *exchange_end_new(const struct exchange_end_options *o);
/* Closes the end. No callback follows, and unsent bytes are lost. */
void exchange_end_close(struct exchange_end *x, int code, const char *reason);

void exchange_end_pause(struct exchange_end *x, bool paused);
/* Sends the head of the HTTP answer, which is copied. Call it before writing any bytes. */
void exchange_end_answer(struct exchange_end *x, const Skep__ExchangeAnswer *answer);
void exchange_end_write(struct exchange_end *x, const void *data, size_t size);
/* Tells the other end that nothing more will be written. */
void exchange_end_finish(struct exchange_end *x);
/* Returns how many bytes the manager has yet to take. */
size_t exchange_end_unsent(const struct exchange_end *x);
/* Tells whether all written bytes have been taken, and the finish too. */
bool exchange_end_settled(const struct exchange_end *x);

#endif
