/* Replaces what managerd/consensus/replica calls outside of itself: replies to RPCs, and the TCP
 * statistics of the kernel. */
#include <string.h>

#include "common/assert.h"
#include "managerd/consensus/incoming.h"
#include "managerd/consensus/replica/silence.h"

void skep_incoming_done(struct incoming *in, int rc);

void incoming_reply(struct incoming *in, const ProtobufCMessage *answer)
{
    (void)answer;
    skep_incoming_done(in, 0);
}

void incoming_fail(struct incoming *in, int rc, const struct err *e)
{
    (void)e;
    skep_incoming_done(in, rc);
}

/* Raft's own messages come another way. */
void incoming_free(struct incoming *in)
{
    (void)in;
    UNREACHABLE();
}

void rpc_acknowledge(struct rpc_call *call)
{
    (void)call;
    UNREACHABLE();
}

void rpc_reply_raw(struct rpc_call *call, const Skep__Response *response)
{
    (void)call, (void)response;
    UNREACHABLE();
}

struct silence *silence_new(void)
{
    return NULL;
}

void silence_free(struct silence *s)
{
    (void)s;
}

uint64_t silence_ms(struct silence *s, const char *address, uint64_t now_ms)
{
    (void)s, (void)address, (void)now_ms;
    return 0; /* only agents' own words count */
}
