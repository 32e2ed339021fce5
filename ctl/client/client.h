/* Makes typed calls to one manager, and explains why a call got no answer.
 *
 * A call returns within seconds whatever state the cluster is in. When the answer takes longer than
 * CLIENT_PATIENCE_MS the same manager is asked INFO, which it answers without a quorum; if it has
 * none, the call ends with -ERR_UNAVAILABLE and client_advice() tells which managers were last seen
 * when and what to do. Mutations carry a request id and are repeated while a leader is elected.
 *
 * client_rpc.c has the real transport (common/rpc/rpc.h); tests bring a fake one. One thread. */
#ifndef SKEP_CTL_CLIENT_CLIENT_H
#define SKEP_CTL_CLIENT_CLIENT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/arena.h"
#include "common/err.h"
#include "ctl/client/methods.h"
#include "proto/control.pb-c.h"
#include "proto/rpc.pb-c.h"

enum {
    CLIENT_PATIENCE_MS = 1400, /* then the manager is asked what is wrong */
    CLIENT_INFO_MS = 2600,     /* patience for that answer, which mostly comes at once */
    CLIENT_RETRY_MS = 100,     /* between attempts while there is no leader */
    CLIENT_OUTAGE_MS = 60000,  /* how long a command that waits does without the managers */
    CLIENT_REQUEST_ID_BYTES = 16,
    CLIENT_PORT = 2377,
};

struct client;
struct rpc;
struct rpc_client;

/* One call in flight. Filled in by the transport, which may free it when it was abandoned. */
struct client_flight {
    bool done;
    bool abandoned; /* nobody reads it any more; the transport frees it when it ends */
    bool answered;  /* the manager answered; else rc is the transport's own */
    int rc;         /* 0 or -ERR_* */
    struct err e;
    uint8_t *body; /* malloc'd */
    size_t body_size;
};

struct client_wire {
    Skep__Method method;
    const ProtobufCMessage *body;
    uint32_t deadline_ms;
    const uint8_t *request_id;  /* NULL for reads */
    const Skep__Origin *origin; /* may be NULL */
    const Skep__Caller *user;   /* of client_act_for(), or NULL */
};

struct client_transport {
    /* Starts a call; f is malloc'd by the caller and stays valid until done or abandoned. */
    int (*start)(void *ctx, const struct client_wire *w, struct client_flight *f, struct err *e);
    /* Waits at most wait_ms for something to happen. Returns 0, or -ERR_CANCELED after Ctrl-C. */
    int (*wait)(void *ctx, uint32_t wait_ms, struct err *e);
    /* Makes wait() return -ERR_CANCELED on Ctrl-C from now on, instead of ending the process; with
     * `all`, SIGTERM and SIGHUP do so too. */
    void (*catch_interrupt)(void *ctx, bool all);
    /* Returns one line on why the manager does not answer ("connection refused"), or "". */
    const char *(*diagnose)(void *ctx);
    /* Opens another connection to the same manager, on rpc's loop. Optional. */
    struct rpc_client *(*connect)(void *ctx, struct rpc *rpc, struct err *e);
    /* Sends further calls to another of host_count managers, and returns its name. */
    const char *(*move)(void *ctx, size_t index);
    void (*free)(void *ctx);
    uint64_t (*now_ms)(void *ctx);
    void *ctx;
    const char *name; /* "unix:///run/skep/control.sock", for messages; lives as long as ctx */
    const char *identity_dir; /* as in client_options, or NULL; lives as long as ctx */
    const char *socket;       /* of the tunnel through which `name` is reached, or NULL */
    size_t host_count;
    bool any_manager;
};

struct client_options {
    const char *host;         /* unix:///PATH, or a list of [tcp://]HOST[:PORT] (hosts.h) */
    const char *identity_dir; /* for remote managers */
    int64_t timeout_ns;
    const char *name; /* of the manager, if host is the socket of a tunnel; else NULL */
    bool any_manager; /* the user has named a cluster, and not one host */
};

/* The real thing; NULL with e saying why and what to do. client_rpc.c */
struct client *client_open(const struct client_options *o, struct err *e);
/* Takes over t. */
struct client *client_new(const struct client_transport *t, uint32_t timeout_ms);
void client_close(struct client *c);

/* Ranks the hosts to which calls could go. `ctl dial-stdio` sends these numbers. */
enum client_fitness { CLIENT_SILENT, CLIENT_NO_MANAGER, CLIENT_NO_QUORUM, CLIENT_FIT };
enum client_fitness client_fitness(struct client *c);
/* Returns the error for a change of one host that was asked of any_manager. */
int client_refuse_any_manager(struct err *e);

struct client_request {
    Skep__Method method;          /* methods.c says what it answers */
    const ProtobufCMessage *body; /* may be NULL */
    uint32_t wait_ms;  /* a blocking query: how long the manager may hold it; 0 = not one */
    uint32_t grace_ms; /* how much later its answer may come; 0 = CLIENT_PATIENCE_MS */
    const Skep__Origin *origin; /* of a mutation; context_call() sets it */
};
/* *ret (may be NULL) is the decoded answer in a. -ERR_* with "Error response from daemon: …" when
 * the manager refused; -ERR_CANCELED after Ctrl-C. */
int client_call(struct client *c, const struct client_request *r, struct arena *a,
                ProtobufCMessage **ret, struct err *e) MUST_CHECK;

/* Makes all further calls in the name of this user, and so with its rights. NULL returns to the
 * connection's own. user is borrowed until then. */
void client_act_for(struct client *c, const Skep__Caller *user);

/* Tells whether a call has failed for a reason that passes, such as an election or the restart of a
 * manager. */
bool client_is_outage(int rc);

/* Takes the place of the manager for a write. */
typedef int client_write_fn(void *ctx, const struct client_request *r, ProtobufCMessage **ret,
                            struct err *e);
/* Starts a dry run, or ends it when fn is NULL. During a dry run only calls that are known to read
 * reach the manager. Mutations go to fn, and all other calls fail. */
void *client_divert_writes(struct client *c, client_write_fn *fn, void *ctx); /* the former ctx */
/* Tells whether this is a dry run, in which there is nothing to wait for. */
bool client_is_dry(const struct client *c);

/* Sentences to print below the last error, lines with ends; "" when there are none. */
const char *client_advice(const struct client *c);
/* Catches Ctrl-C and, with all, SIGTERM and SIGHUP, for commands that must clean up. Other commands
 * die of these signals, and their exit status says so. */
void client_catch_interrupt(struct client *c, bool all);
/* Returns the manager's address as --host gave it; the string lives as long as c. */
const char *client_name(const struct client *c);
/* Returns the options with which another process reaches the same manager. */
struct client_options client_options_of(const struct client *c);
/* Opens another connection to c's manager, for another thread's loop. Returns NULL with e set on
 * failure. */
struct rpc_client *client_connect(const struct client *c, struct rpc *rpc, struct err *e);
/* Lets time pass; -ERR_CANCELED after Ctrl-C. */
int client_sleep(struct client *c, uint32_t ms, struct err *e) MUST_CHECK;
uint64_t client_now_ms(const struct client *c);

/* "unix:///p" -> "ipc:///p"; "h", "h:1", "tcp://h:1" -> "tls+tcp://h:1" with the default port.
 * Pure. */
int client_url(struct arena *a, const char *host, char **ret_url, struct err *e) MUST_CHECK;
/* Returns the message for the user when info says that there is no leader or this is no manager; ""
 * when all is well. Pure. */
const char *client_explain(struct arena *a, const Skep__InfoResponse *info);

#endif
