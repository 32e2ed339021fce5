/* What managerd/leader.c and managerd/calls/raft_calls.c call in parts of a manager that the
 * simulator does not have. */
#include <string.h>

#include "common/assert.h"
#include "managerd/calls/calls.h"
#include "managerd/host/host.h"
#include "managerd/silence.h"

void skep_calls_drop(struct manager *m);
void skep_manager_fatal(const struct err *e);
void skep_incoming_done(struct incoming *in, int rc);

void agent_calls_drop(struct manager *m)
{
    skep_calls_drop(m);
}

void log_calls_drop(struct manager *m)
{
    (void)m; /* nobody reads logs */
}

void control_watches_drop(struct manager *m)
{
    (void)m; /* nobody watches */
}

void host_cluster_changed(struct manager *m)
{
    (void)m; /* keys and addresses of a host */
}

size_t peers_addresses(const struct manager *m, struct arena *a, Skep__ManagerAddress ***ret)
{
    (void)m, (void)a, (void)ret; /* everybody knows all */
    return 0;
}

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

void manager_fatal(struct manager *m, const struct err *e)
{
    (void)m; /* whose loop runs */
    skep_manager_fatal(e);
}
