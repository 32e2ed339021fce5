/* A manager behind ctl's transport, for tests: it keeps a few objects, answers the calls that ctl
 * makes of them, refuses as it is told, and notes what was sent. No threads, no clock of its own.
 */
#ifndef SKEP_TEST_LIB_CTL_FAKE_H
#define SKEP_TEST_LIB_CTL_FAKE_H

#include "common/arena.h"
#include "ctl/client/client.h"
#include "proto/control.pb-c.h"
#include "proto/plan.pb-c.h"

#define FAKE_WEB "web00000000000000000000id"
#define FAKE_API "api00000000000000000000id"
#define FAKE_NET "net00000000000000000000id"
#define FAKE_NODE "node0000000000000000000id"
#define FAKE_SECRET "secret000000000000000000id"
#define FAKE_CONFIG "config000000000000000000id"
#define FAKE_METRICS "skep_raft_leader 1\n"
#define FAKE_NOW_NS (INT64_C(1767366245) * 1000000000) /* 2026-01-02T15:04:05Z */

enum { FAKE_OBJECTS_MAX = 16, FAKE_HELD_MAX = 64, FAKE_ARGS_MAX = 64 };

struct fake {
    struct arena arena;
    Skep__Object *objects[FAKE_OBJECTS_MAX];
    size_t object_count;
    uint64_t now_ms;
    bool terminal;                  /* ctl's output is shown on one: result.out is what that gets */
    bool silent;                    /* nothing is answered but INFO */
    bool no_leader;                 /* INFO says so, the rest is refused but stale reads */
    const char *joining;            /* INFO says that this host is no manager yet, and why */
    const Skep__InfoResponse *info; /* the answer to INFO; NULL: one about two managers */
    bool no_watch;                  /* WATCH is refused */
    bool changed;                   /* the next WATCH has the client list the objects again */
    Skep__Kind unlisted;            /* a list of this kind is refused */
    int conflicts;                  /* refuse that many updates with CONFLICT */
    int leaderless;                 /* refuse that many calls with NOT_LEADER */
    char *harm;                     /* plans list it, and all changes are refused as unconfirmed */
    const Skep__PlanResponse *plan; /* the answer to every plan */
    int mutations;
    const Skep__Changes *changes; /* NULL: it is too old to tell them */
    int reads;                    /* of objects, beside those */
    uint8_t last_id[CLIENT_REQUEST_ID_BYTES];
    bool ids_differ;         /* a repeated mutation came with another request id */
    Skep__ServiceSpec *sent; /* by create or update */
    Skep__ServiceSpec *sent_first;
    Skep__NetworkSpec *sent_network;
    const char *removed_network;
    Skep__Secret *secret;
    Skep__Config *config;
    Skep__Method sent_file; /* the last call that makes, changes or removes a secret or config … */
    const ProtobufCMessage *sent_file_request; /* … and its request */
    const Skep__NetworkCheckResponse *check;   /* the answer to network check */
    const Skep__ClusterHealthResponse *health;
    const ProtobufCMessage *problems;       /* NULL: it is too old to list them */
    const ProtobufCMessage *stale_problems; /* take their place until the client has slept */
    const ProtobufCMessage *project;        /* the answer to PROJECT_GET */
    const ProtobufCMessage *later_project;  /* not NULL: takes its place after one answer */
    const ProtobufCMessage *routes;         /* the list of routes */
    const ProtobufCMessage
        *backup_answer; /* to `ctl backup`, `volume verify` and `failover`; NULL: they fail */
    const void *sent_backup;
    const Skep__LogsReadResponse *logs;
    const Skep__LogsReadResponse *first_logs; /* before those; then the subscription is lost once */
    bool logs_lost, logs_followed;
    bool has_no_past; /* only followers get lines */
    _Atomic int logs_renewals;
    int logs_down;                      /* so often no leader opens them again */
    int64_t logs_since;                 /* as asked for */
    const Skep__EventsResponse *events; /* the answer to the first question for events */
    const Skep__EventsRequest *events_asked;
    const char *joined_with; /* the token of swarm join */
    const char *login_auth;  /* the credentials of registry login */
    uint64_t sent_version;
    bool sent_rollback;
    struct client_flight *held[FAKE_HELD_MAX];
    size_t held_count;
};

/* One command's outcome; result_free() afterwards. */
struct result {
    int status;
    char *out, *err;
};

/* Two services, a node, two tasks of the service FAKE_WEB, the overlay network "back" that the
 * running one is in, the secret "key" and the config "conf" with the data "a=b\n". */
void fake_fill(struct fake *k);
Skep__Service *fake_service(struct fake *k, const char *id);
/* A connection to k; client_close() ends it. */
struct client *fake_client(struct fake *k);
/* Runs ctl with args (ended by NULL) against k, or against no transport at all when k is NULL. */
struct result fake_run(struct fake *k, const char *const args[]);
void result_free(struct result *r);
/* Frees what k holds; after looking at what was sent. */
void fake_deinit(struct fake *k);

#endif
