/* Replaces what managerd/consensus/replica calls outside of itself: replies to RPCs, and the TCP
 * statistics of the kernel. */
#include <string.h>

#include "managerd/consensus/incoming.h"
#include "managerd/consensus/replica/silence.h"

void skep_incoming_done(struct incoming *in, int rc);
/* These two are wrapped, because the parts' handlers link the rest of their file. */
typeof(incoming_reply) __wrap_incoming_reply;
typeof(incoming_fail) __wrap_incoming_fail;

void __wrap_incoming_reply(struct incoming *in, const ProtobufCMessage *answer)
{
    (void)answer;
    skep_incoming_done(in, 0);
}

void __wrap_incoming_fail(struct incoming *in, int rc, const struct err *e)
{
    (void)e;
    skep_incoming_done(in, rc);
}

struct silence *silence_new(void)
{
    return NULL;
}

void silence_free(struct silence *s)
{
    (void)s;
}

void silence_begin(struct silence *s, uint64_t now_ms)
{
    (void)s, (void)now_ms;
}

uint64_t silence_ms(struct silence *s, const char *address, uint64_t now_ms)
{
    (void)s, (void)address, (void)now_ms;
    return 0; /* only agents' own words count */
}
