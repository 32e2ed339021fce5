/* Defines the pure form of operators' calls: one function validates a request against the store
 * and adds its changes to a transaction, and another builds the answer once that is applied. Pure.
 * No call sees the network; managerd/requests/control_calls.c decodes, proposes and replies.
 *
 * An error names the field and what would be right; it changes nothing. Answers never carry secret
 * data, private keys or registry credentials. swarmkit manager/controlapi. */
#ifndef SKEP_MANAGERD_MODEL_CONTROL_H
#define SKEP_MANAGERD_MODEL_CONTROL_H

#include "common/arena.h"
#include "managerd/model/core.h"
#include "proto/methods.h"

enum {
    CONTROL_LIST_OBJECTS_MAX = 2000,  /* per page */
    CONTROL_LIST_BYTES_MAX = 2 << 20, /* per page, packed */
    CONTROL_WATCH_EVENTS_MAX = 512,   /* per answer */
    CONTROL_EVENTS_MAX = 1000,        /* per answer; one change's events are never split */
    CONTROL_WATCH_WAIT_MS_MAX = 60 * 1000,
    CONTROL_WARNINGS_MAX = 16,
    /* Limit of removed nodes with valid certificates: about a third of an object's maximum size. */
    CONTROL_REMOVED_NODES_MAX = 8192,
};

struct access;

/* A manager's status that only the leader's Raft state has. */
struct control_member {
    uint64_t raft_id;
    bool leader;
    Skep__Reachability reachability;
    const char *version;    /* "" until the member was heard */
    uint32_t feature_level; /* the highest that the member knows; 0 until it was heard */
};

struct control_env {
    const struct core_env *core;
    const struct access *who; /* the caller; NULL stands for an admin */
    struct arena *arena;      /* lives until the answer is packed */
    const struct control_member *members;
    size_t member_count;
    uint64_t leadership;                  /* a random id of this leadership */
    const struct rollback_part *rollback; /* set within the rollback of a stack (rollback.h) */
    Skep__RootCa *next_root_ca;           /* made by the shell if the request asks for one */
    bool client_lacks_https; /* it is too old to state routes and HTTPS settings, so they stay */
};

/* The object that a change concerns, kept until the change is applied. Holds only its id: a
 * repeated request finds that in the store's results, which keep nothing else. */
struct control_subject {
    struct id id;
    size_t warning_count;
    char *warnings[CONTROL_WARNINGS_MAX]; /* in the arena */
};

/* Adds the request's changes to tx; none when all is as asked for. */
typedef int control_change_fn(const struct control_env *env, const ProtobufCMessage *request,
                              struct store_tx *tx, struct control_subject *subject, struct err *e);
/* Builds the answer from the store; pointers into store and arena, packed before the next apply. */
typedef int control_answer_fn(const struct control_env *env, const ProtobufCMessage *request,
                              const struct control_subject *subject, ProtobufCMessage **ret_answer,
                              struct err *e);

struct control_method {
    Skep__Method method;
    const ProtobufCMessageDescriptor *request;
    control_change_fn *change; /* NULL: a read */
    control_answer_fn *answer; /* NULL: an empty answer */
};

/* These take the handler of a row in proto/methods.h. The first gives its control_method's last two
 * members, and the second declares them. */
#define CONTROL_OF_CALL(...) NULL, NULL
#define CONTROL_OF_READ(answer, ...) NULL, answer
#define CONTROL_OF_CHANGE(change, ...) change, NULL
#define CONTROL_OF_CHANGE_AND_READ(change, answer, ...) change, answer
#define CONTROL_DECLARE_CALL(...)
#define CONTROL_DECLARE_READ(answer, ...) control_answer_fn answer;
#define CONTROL_DECLARE_CHANGE(change, ...) control_change_fn change;
#define CONTROL_DECLARE_CHANGE_AND_READ(change, answer, ...)                                       \
    control_change_fn change;                                                                      \
    control_answer_fn answer;
#define CONTROL_DECLARE(name, request, answer, flags, who, where, roles, limit, action, handler)   \
    CONTROL_DECLARE_##handler
ALL_METHODS(CONTROL_DECLARE)

#endif
