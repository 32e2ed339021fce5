/* Implements operators' calls: validates a request against the store, adds its changes to a
 * transaction, and builds the answer once that is applied. Pure. No call sees the network;
 * managerd/calls/control_calls.c decodes, proposes and replies.
 *
 * An error names the field and what would be right; it changes nothing. Answers never carry secret
 * data, private keys or registry credentials. swarmkit manager/controlapi. */
#ifndef SKEP_MANAGERD_CONTROL_CONTROL_H
#define SKEP_MANAGERD_CONTROL_CONTROL_H

#include "common/arena.h"
#include "managerd/access/access.h"
#include "managerd/store/core.h"
#include "proto/control.pb-c.h"
#include "proto/file_versions.pb-c.h"
#include "proto/registry.pb-c.h"
#include "proto/rpc.pb-c.h"
#include "proto/volume_moves.pb-c.h"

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

/* NULL when the method is not one of the operators'. */
const struct control_method *control_method_find(Skep__Method method);

/* WATCH on a store. *ret_ready false: nothing that the request wants happened after its `since`; go
 * on later from ret->version. */
int control_watch(const struct control_env *env, const Skep__WatchRequest *request, bool *ret_ready,
                  Skep__WatchResponse *ret, struct err *e) MUST_CHECK;

/* Answers EVENTS from a store; *ret_ready as for control_watch(). In events.c. */
void control_events(const struct control_env *env, const Skep__EventsRequest *request,
                    bool *ret_ready, Skep__EventsResponse *ret);

/* ---- pieces, one file per object kind ---- */

/* The methods: name, request, change, answer. Operators may call each, and the leader runs it. */
/* clang-format off */
#define CONTROL_METHODS(X) \
    X(OBJECT_GET,     object_get,     NULL,                   control_object_get) \
    X(OBJECT_LIST,    object_list,    NULL,                   control_object_list) \
    X(SERVICE_CREATE, service_create, control_service_create, control_service_created) \
    X(SERVICE_UPDATE, service_update, control_service_update, control_service_updated) \
    X(SERVICE_PROMOTE, service_promote, control_service_promote, NULL) \
    X(SERVICE_REBALANCE, service_rebalance, control_service_rebalance, NULL) \
    X(SERVICE_REMOVE, service_remove, control_service_remove, NULL) \
    X(SERVICE_RUN,    service_run,    control_service_run,    NULL) \
    X(STACK_ROLLBACK, stack_rollback, control_stack_rollback, control_stack_rolled_back) \
    X(SERVICE_TRIGGER, service_trigger, control_service_trigger, NULL) \
    X(NODE_UPDATE,    node_update,    control_node_update,    control_node_updated) \
    X(NODE_REMOVE,    node_remove,    control_node_remove,    NULL) \
    X(USER_UPDATE,    user_update,    control_user_update,    NULL) \
    X(USER_REMOVE,    user_remove,    control_user_remove,    NULL) \
    X(REGISTRY_LOGIN, registry_login, control_registry_login, NULL) \
    X(REGISTRY_LOGOUT, registry_logout, control_registry_logout, NULL) \
    X(RECEIVER_ADD,   receiver_add,   control_receiver_add,   control_receiver_added) \
    X(RECEIVER_REMOVE, receiver_remove, control_receiver_remove, NULL) \
    X(ROUTE_RENEW,    route_renew,    control_route_renew,    NULL) \
    X(TOKEN_CREATE,   token_create,   control_token_create,   NULL) \
    X(TOKEN_REVOKE,   token_revoke,   control_token_revoke,   NULL) \
    X(VOLUME_MOVE,    volume_move,    control_volume_move,    control_volume_moving) \
    X(VOLUME_FAILOVER, volume_failover, control_volume_failover, control_volume_moving) \
    X(VOLUME_RELEASE, volume_release, control_volume_release, NULL) \
    X(VOLUME_PRUNE,   volume_prune,   control_volume_prune,   NULL) \
    X(VOLUME_REMOVE,  volume_remove,  control_volume_remove,  NULL) \
    X(CLUSTER_UPDATE, cluster_update, control_cluster_update, control_cluster_updated) \
    X(UNLOCK_KEY,     unlock_key,     NULL,                   control_unlock_key) \
    X(NETWORK_CREATE, network_create, control_network_create, control_network_created) \
    X(NETWORK_REMOVE, network_remove, control_network_remove, NULL) \
    X(IMAGE_PUT,      image_put,      control_image_put,      NULL) \
    X(IMAGE_PRUNE,    image_prune,    control_image_prune,    control_image_pruned) \
    X(VOLUME_BACKUP,  volume_backup,  control_volume_backup,  control_volume_backed_up) \
    X(VOLUME_RESTORE, volume_restore, control_volume_restore, NULL) \
    X(BACKUP_RUN,     backup_run,     control_backup_run,     control_backup_running) \
    X(SECRET_CREATE,  secret_create,  control_secret_create,  control_secret_created) \
    X(SECRET_UPDATE,  secret_update,  control_secret_update,  NULL) \
    X(SECRET_REMOVE,  secret_remove,  control_secret_remove,  NULL) \
    X(FILE_VERSION_PUT, file_version_put, control_file_version_put, control_file_version_stored) \
    X(FILE_VERSION_LIST, file_version_list, NULL,             control_file_version_list) \
    X(CONFIG_CREATE,  config_create,  control_config_create,  control_config_created) \
    X(CONFIG_UPDATE,  config_update,  control_config_update,  NULL) \
    X(CONFIG_REMOVE,  config_remove,  control_config_remove,  NULL)
/* clang-format on */

/* list.c */
control_answer_fn control_object_get, control_object_list;
/* service.c */
control_change_fn control_service_create, control_service_update, control_service_remove;
control_change_fn control_service_promote;
control_change_fn control_service_run;
control_answer_fn control_service_created, control_service_updated;
/* Updates a service to a valid spec that differs only in a version of a secret or config. A job is
 * not run again. Returns the size of the service that it adds to tx. */
size_t control_service_follow(const struct control_env *env, const Skep__Service *old,
                              Skep__ServiceSpec *spec, bool stays_paused, struct store_tx *tx);
/* rebalance.c */
control_change_fn control_service_rebalance;
/* rollback.c */
control_change_fn control_stack_rollback;
control_answer_fn control_stack_rolled_back;
/* schedule.c */
control_change_fn control_service_trigger;
/* Checks the schedule of a spec, if it has one. */
int control_check_schedule(const struct control_env *env, const Skep__ServiceSpec *spec,
                           struct err *e) MUST_CHECK;
/* node.c */
control_change_fn control_node_update, control_node_remove;
control_answer_fn control_node_updated;
/* volume_move.c */
control_change_fn control_volume_move, control_volume_failover;
control_answer_fn control_volume_moving;
/* registry.c */
control_change_fn control_registry_login, control_registry_logout;
/* receiver.c */
control_change_fn control_receiver_add, control_receiver_remove;
control_answer_fn control_receiver_added;
/* route_renew.c */
control_change_fn control_route_renew;
/* token.c */
control_change_fn control_token_create, control_token_revoke;
/* user.c */
control_change_fn control_user_update, control_user_remove;
/* Revokes all users' certificates in a copy of the cluster object whose root CA is replaced. */
void control_users_end(const struct control_env *env, Skep__Cluster *cluster);
/* volume.c */
control_change_fn control_volume_release, control_volume_prune, control_volume_remove;
/* Fills in the services whose volume policy is fresh only because of their age. */
void control_volume_info(const struct store *s, struct arena *a, Skep__InfoResponse *info);
/* network.c */
control_change_fn control_network_create, control_network_remove;
control_answer_fn control_network_created;
/* image.c */
control_change_fn control_image_put, control_image_prune;
control_answer_fn control_image_pruned;
/* volume_backup.c */
control_change_fn control_volume_backup, control_volume_restore;
control_answer_fn control_volume_backed_up;
/* backup_run.c */
control_change_fn control_backup_run;
control_answer_fn control_backup_running;
/* secret.c */
control_change_fn control_secret_create, control_secret_update, control_secret_remove;
control_change_fn control_config_create, control_config_update, control_config_remove;
control_answer_fn control_secret_created, control_config_created;
/* file_versions.c */
control_change_fn control_file_version_put;
control_answer_fn control_file_version_stored, control_file_version_list;
/* cluster.c */
control_change_fn control_cluster_update;
control_answer_fn control_cluster_updated, control_unlock_key;
/* Returns Swarm's default cluster spec, allocated in a. */
Skep__ClusterSpec *control_cluster_defaults(struct arena *a);

/* redact.c: returns the object itself, or a shallow copy in the arena without confidential fields
 * and with the fields that are filled in on reads (a manager's reachability). */
Skep__Object *control_redacted(const struct control_env *env, const ProtobufCMessage *object);

#endif
