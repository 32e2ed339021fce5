/* Lists every RPC of managerd once, under its subject. Its handler, the rights to call it, ctl's
 * entry and the fuzzer's types follow from the row. A method without a row is refused.
 *
 * X(name, request, answer, flags, who, where, roles, limit, action, handler)
 *
 * request  NULL: the handler decodes the body.
 * answer   NULL: ctl does not read it.
 * who      The peers that may call: LOCAL (the host's socket), OPERATORS, MANAGERS, AGENTS, MEMBERS
 *          (operators and agents), or ANYONE (also on the enrolment port).
 * where    HERE, or on the leader. A follower will FORWARD the call, or REDIRECT the caller.
 * roles    The users that may call: ALL, ADMIN, VIEWER or DEPLOYER (each with admins), or NO_USER.
 * limit    What is checked besides the role, unless the caller is an admin:
 *            ROLE               nothing
 *            SEES(x)            a read, by access_check_x()
 *            OWNS(KIND, field)  a change of the object that the field names
 *            MAY(x)             another change, by may_x() of the deployers' rules
 * action   Its name in refusals and in the audit log.
 * handler  CALL(handler_fn), or pure functions that the leader runs: READ(control_answer_fn),
 *          CHANGE(control_change_fn) or CHANGE_AND_READ(both). Members of `struct method` may
 *          follow. */
#ifndef SKEP_PROTO_METHODS_H
#define SKEP_PROTO_METHODS_H

#include "proto/access.pb-c.h"
#include "proto/backups.pb-c.h"
#include "proto/ca.pb-c.h"
#include "proto/control.pb-c.h"
#include "proto/dispatcher.pb-c.h"
#include "proto/dns.pb-c.h"
#include "proto/exchange.pb-c.h"
#include "proto/file_versions.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/history.pb-c.h"
#include "proto/https.pb-c.h"
#include "proto/images.pb-c.h"
#include "proto/notify.pb-c.h"
#include "proto/plan.pb-c.h"
#include "proto/problems.pb-c.h"
#include "proto/raft_control.pb-c.h"
#include "proto/registry.pb-c.h"
#include "proto/rpc.pb-c.h"
#include "proto/traffic.pb-c.h"
#include "proto/volume_moves.pb-c.h"
#include "proto/volume_steps.pb-c.h"
#include "proto/why.pb-c.h"

#define PB(type) (&skep__##type##__descriptor)

enum {
    CALL_CHANGES = 1 << 0, /* it is a mutation, which carries a request id and its author */
    /* context_call() repeats it, because it can lose against a change by the leader, such as a
     * volume's measured size or a node's status. A spec version that it names is checked again. */
    CALL_REPEATS = 1 << 1,
    CALL_IS_NEW = 1 << 2,     /* 0.1.0 does not know it */
    CALL_IN_DRY_RUN = 1 << 3, /* it only reads, and a dry run needs it */
    CALL_ONE_HOST = 1 << 4,   /* it changes the host that receives it */
    CALL_AUDITED = 1 << 5,    /* the audit log records it even when it is allowed */
    /* It handles a failure or removes something, so it may use the reserve of a full disk. */
    CALL_ESSENTIAL = 1 << 6,
    /* A row has at most one of the following. Changes with different ones wait for each other
     * (managerd/model/write_queue.h). */
    QUEUE_REFERS = 1 << 7,  /* it refers to secrets, configs or networks */
    QUEUE_REMOVES = 1 << 8, /* it removes one of those */
    QUEUE_CLUSTER = 1 << 9, /* it writes the cluster object */
    QUEUE_ALONE = 1 << 10,  /* it also waits for its like */
    QUEUE_ANY = QUEUE_REFERS | QUEUE_REMOVES | QUEUE_CLUSTER | QUEUE_ALONE,
};

/* clang-format off */
#define TASKS_METHODS(X) \
    X(PLACEMENT_EXPLAIN, PB(placement_explain_request), PB(placement_explain_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, SEES(placement), "service why", CALL(placement_explain_call)) \
    X(NETWORK_CHECK, PB(network_check_request), PB(network_check_response), 0, \
      OPERATORS, FORWARD, ADMIN, ROLE, "network check", CALL(network_check_call)) \
    X(SESSION, PB(session_request), PB(session_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "session", CALL(session_call)) \
    X(HEARTBEAT, PB(heartbeat_request), PB(heartbeat_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "heartbeat", CALL(heartbeat_call)) \
    X(ASSIGNMENTS, PB(assignments_request), PB(assignments_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "assignments", CALL(assignments_call)) \
    X(TASK_STATUS, PB(task_status_request), PB(task_status_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "task status", CALL(report_call)) \
    X(NETWORKS, PB(networks_request), PB(networks_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "networks", CALL(networks_call)) \
    X(NETWORK_CHECK_REPORT, PB(network_check_report), PB(network_check_report_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "network check report", CALL(network_check_report_call)) \
    X(ATTACHABLE, PB(attachable_request), PB(attachable_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "attachable", CALL(attachable_call)) \
    X(ATTACH, PB(attach_request), PB(attach_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "attach", CALL(attach_call)) \
    X(TASK_LEASES, PB(task_leases_request), PB(task_leases_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "task leases", CALL(task_leases_call)) \
    X(IMAGES_NEEDED, PB(images_needed_request), PB(images_needed_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "images needed", CALL(images_needed_call)) \
    X(ROUTES, PB(routes_request), PB(routes_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "routes", CALL(routes_call))

#define CLUSTER_METHODS(X) \
    X(NODE_UPDATE, PB(node_update_request), PB(node_update_response), CALL_CHANGES | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "node update", CHANGE_AND_READ(control_node_update, control_node_updated)) \
    X(NODE_REMOVE, PB(node_remove_request), NULL, CALL_CHANGES | CALL_REPEATS | CALL_AUDITED | QUEUE_CLUSTER, \
      OPERATORS, FORWARD, ADMIN, ROLE, "node remove", CHANGE(control_node_remove)) \
    X(CLUSTER_UPDATE, PB(cluster_update_request), PB(cluster_update_response), CALL_CHANGES | CALL_REPEATS | CALL_AUDITED | QUEUE_CLUSTER, \
      OPERATORS, FORWARD, ADMIN, ROLE, "swarm update", CHANGE_AND_READ(control_cluster_update, control_cluster_updated, .handler = cluster_update_call)) \
    X(UNLOCK_KEY, PB(unlock_key_request), PB(unlock_key_response), CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "swarm unlock-key", READ(control_unlock_key)) \
    X(GUEST_CERTIFICATE, PB(guest_certificate_request), PB(guest_certificate_response), CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "user create", CALL(guest_certificate_call)) \
    /* Each join with a limited token writes the cluster object. Without the queue, most of the hosts that \
     * join together would get conflicts, and so would an operator who wants to stop them. */ \
    X(TOKEN_CREATE, PB(token_create_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | QUEUE_ALONE, \
      OPERATORS, FORWARD, ADMIN, ROLE, "token create", CHANGE(control_token_create)) \
    X(TOKEN_REVOKE, PB(token_revoke_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL | QUEUE_ALONE, \
      OPERATORS, FORWARD, ADMIN, ROLE, "token revoke", CHANGE(control_token_revoke)) \
    X(SWARM_INIT, PB(swarm_init_request), PB(swarm_init_response), CALL_ONE_HOST, \
      LOCAL, HERE, ADMIN, ROLE, "swarm init", CALL(swarm_init_call)) \
    X(SWARM_JOIN, PB(swarm_join_request), PB(swarm_join_response), CALL_ONE_HOST, \
      LOCAL, HERE, ADMIN, ROLE, "swarm join", CALL(swarm_join_call)) \
    X(SWARM_LEAVE, PB(swarm_leave_request), NULL, CALL_ONE_HOST, \
      LOCAL, HERE, ADMIN, ROLE, "swarm leave", CALL(swarm_leave_call)) \
    X(SWARM_UNLOCK, PB(swarm_unlock_request), NULL, CALL_ONE_HOST, \
      LOCAL, HERE, ADMIN, ROLE, "swarm unlock", CALL(swarm_unlock_call)) \
    X(SWARM_RENEW, PB(swarm_renew_request), NULL, CALL_ONE_HOST, \
      LOCAL, HERE, ADMIN, ROLE, "swarm renew", CALL(swarm_renew_call)) \
    X(CERTIFICATE_RENEW, PB(certificate_renew_request), PB(certificate_renew_response), 0, \
      AGENTS, FORWARD, NO_USER, ROLE, "certificate renew", CALL(renew_call)) \
    X(CERTIFICATE_ROOTS, PB(certificate_roots), NULL, 0, \
      MANAGERS, FORWARD, NO_USER, ROLE, "certificate roots", CALL(certificate_roots_call)) \
    X(RAFT, NULL, NULL, 0, \
      MANAGERS, HERE, NO_USER, ROLE, "raft", CALL(raft_call)) \
    X(RAFT_SNAPSHOT, NULL, NULL, 0, \
      MANAGERS, HERE, NO_USER, ROLE, "raft snapshot", CALL(raft_snapshot_call)) \
    X(RAFT_JOIN, PB(raft_join_request), PB(raft_join_response), 0, \
      MANAGERS, FORWARD, NO_USER, ROLE, "raft join", CALL(raft_join_call)) \
    X(RAFT_LEAVE, PB(raft_leave_request), NULL, 0, \
      MANAGERS, FORWARD, NO_USER, ROLE, "raft leave", CALL(raft_leave_call)) \
    X(TICKET_SECRETS, PB(ticket_secrets), NULL, 0, \
      MANAGERS, HERE, NO_USER, ROLE, "ticket secrets", CALL(ticket_secrets_call)) \
    X(ROOT_CA, PB(root_ca_request), PB(root_ca_response), 0, \
      ANYONE, HERE, NO_USER, ROLE, "root ca", CALL(root_ca_call)) \
    X(ENROL, PB(enrol_request), PB(enrol_response), QUEUE_ALONE, \
      ANYONE, FORWARD, NO_USER, ROLE, "enrol", CALL(enrol_call)) \
    X(CERTIFICATE_RECOVER, PB(certificate_recover_request), NULL, 0, \
      ANYONE, HERE, NO_USER, ROLE, "certificate recover", CALL(certificate_recover_call))

#define STREAMS_METHODS(X) \
    X(LOGS_OPEN, PB(logs_open_request), PB(logs_open_response), 0, \
      OPERATORS, FORWARD, ALL, SEES(logs), "service logs", CALL(logs_open_call)) \
    X(LOGS_ERASE, PB(logs_open_request), PB(logs_open_response), CALL_IS_NEW | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, SEES(logs), "service prune-logs", CALL(logs_open_call)) \
    X(LOGS_READ, PB(logs_read_request), PB(logs_read_response), 0, \
      OPERATORS, FORWARD, ALL, ROLE, "service logs", CALL(logs_read_call)) \
    X(EXCHANGE_OPEN, PB(exchange_open_request), PB(exchange_open_response), 0, \
      OPERATORS, HERE, ALL, ROLE, "engine request", CALL(exchange_open_call, .would_refuse = exchange_would_refuse)) \
    X(EXCHANGE_ATTEND, PB(exchange_attend_request), NULL, 0, \
      MEMBERS, HERE, ALL, ROLE, "engine request", CALL(exchange_keepalive_call)) \
    X(EXCHANGE_READ, PB(exchange_read_request), NULL, 0, \
      MEMBERS, HERE, ALL, ROLE, "engine request", CALL(exchange_read_call)) \
    X(EXCHANGE_WRITE, PB(exchange_write_request), NULL, 0, \
      MEMBERS, HERE, ALL, ROLE, "engine request", CALL(exchange_write_call)) \
    X(EXCHANGE_CLOSE, PB(exchange_close_request), NULL, 0, \
      MEMBERS, HERE, ALL, ROLE, "engine request", CALL(exchange_close_call)) \
    X(LOG_SUBSCRIPTIONS, PB(log_subscriptions_request), PB(log_subscriptions_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "log subscriptions", CALL(log_subscriptions_call)) \
    X(LOG_PUBLISH, PB(log_publish_request), PB(log_publish_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "log publish", CALL(log_publish_call)) \
    X(EXCHANGE_INVITE, PB(exchange_invite_request), PB(exchange_invite_response), 0, \
      MANAGERS, REDIRECT, NO_USER, ROLE, "exchange invite", CALL(exchange_invite_call))

#define REQUESTS_METHODS(X) \
    X(OBJECT_GET, PB(object_get_request), PB(object_get_response), CALL_IN_DRY_RUN, \
      OPERATORS, FORWARD, ALL, ROLE, "inspect", READ(control_object_get, .answers_here = control_answers_now)) \
    X(OBJECT_LIST, PB(object_list_request), PB(object_list_response), CALL_IN_DRY_RUN, \
      OPERATORS, FORWARD, ALL, ROLE, "list", READ(control_object_list, .answers_here = control_answers_now)) \
    X(WATCH, PB(watch_request), PB(watch_response), 0, \
      OPERATORS, HERE, ALL, ROLE, "watch", CALL(control_watch_call)) \
    X(EVENTS, PB(events_request), PB(events_response), CALL_IS_NEW, \
      OPERATORS, HERE, ALL, ROLE, "events", CALL(control_watch_call)) \
    X(INFO, PB(info_request), PB(info_response), CALL_IN_DRY_RUN, \
      OPERATORS, HERE, ALL, ROLE, "info", CALL(info_call)) \
    X(FILE_VERSION_LIST, PB(file_version_list_request), PB(file_version_list_response), CALL_IN_DRY_RUN, \
      OPERATORS, FORWARD, ALL, ROLE, "file history", READ(control_file_version_list)) \
    X(SERVICE_CREATE, PB(service_create_request), PB(service_create_response), CALL_CHANGES | CALL_AUDITED | QUEUE_REFERS, \
      OPERATORS, FORWARD, DEPLOYER, MAY(new_service), "service create", CHANGE_AND_READ(control_service_create, control_service_created)) \
    X(SERVICE_UPDATE, PB(service_update_request), PB(service_update_response), CALL_CHANGES | CALL_AUDITED | QUEUE_REFERS, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SERVICE, id), "service update", CHANGE_AND_READ(control_service_update, control_service_updated)) \
    X(SERVICE_REMOVE, PB(service_remove_request), NULL, CALL_CHANGES | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SERVICE, ref), "service remove", CHANGE(control_service_remove)) \
    X(SERVICE_RUN, PB(service_run_request), NULL, CALL_CHANGES | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SERVICE, ref), "service run", CHANGE(control_service_run)) \
    X(SERVICE_TRIGGER, PB(service_trigger_request), NULL, CALL_CHANGES | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SERVICE, ref), "service trigger", CHANGE(control_service_trigger)) \
    X(SERVICE_PROMOTE, PB(service_promote_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SERVICE, ref), "service promote", CHANGE(control_service_promote)) \
    X(SERVICE_REBALANCE, PB(service_rebalance_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SERVICE, ref), "service rebalance", CHANGE(control_service_rebalance)) \
    X(STACK_ROLLBACK, PB(stack_rollback_request), PB(stack_rollback_response), CALL_CHANGES | CALL_AUDITED | QUEUE_REFERS, \
      OPERATORS, FORWARD, DEPLOYER, MAY(stack_rollback), "stack rollback", CHANGE_AND_READ(control_stack_rollback, control_stack_rolled_back)) \
    X(PROJECT_PROTECT, PB(project_protect_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_AUDITED | QUEUE_ALONE, \
      OPERATORS, FORWARD, DEPLOYER, MAY(project_protect), "project protect", CHANGE(control_project_protect)) \
    X(PROJECT_GET, PB(project_get_request), PB(project_get_response), CALL_IS_NEW | CALL_IN_DRY_RUN, \
      OPERATORS, FORWARD, ALL, ROLE, "project get", READ(control_project_get)) \
    X(NETWORK_CREATE, PB(network_create_request), PB(network_create_response), CALL_CHANGES | CALL_AUDITED | QUEUE_REFERS, \
      OPERATORS, FORWARD, DEPLOYER, MAY(new_object), "network create", CHANGE_AND_READ(control_network_create, control_network_created)) \
    X(NETWORK_REMOVE, PB(network_remove_request), NULL, CALL_CHANGES | CALL_AUDITED | QUEUE_REMOVES, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(NETWORK, ref), "network remove", CHANGE(control_network_remove)) \
    X(SECRET_CREATE, PB(secret_create_request), PB(secret_create_response), CALL_CHANGES | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, MAY(new_object), "secret create", CHANGE_AND_READ(control_secret_create, control_secret_created)) \
    X(SECRET_UPDATE, PB(secret_update_request), NULL, CALL_CHANGES | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SECRET, id), "secret update", CHANGE(control_secret_update)) \
    X(SECRET_REMOVE, PB(secret_remove_request), NULL, CALL_CHANGES | CALL_REPEATS | CALL_AUDITED | QUEUE_REMOVES, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(SECRET, ref), "secret remove", CHANGE(control_secret_remove)) \
    X(CONFIG_CREATE, PB(config_create_request), PB(config_create_response), CALL_CHANGES | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, MAY(new_object), "config create", CHANGE_AND_READ(control_config_create, control_config_created)) \
    X(CONFIG_UPDATE, PB(config_update_request), NULL, CALL_CHANGES | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(CONFIG, id), "config update", CHANGE(control_config_update)) \
    X(CONFIG_REMOVE, PB(config_remove_request), NULL, CALL_CHANGES | CALL_REPEATS | CALL_AUDITED | QUEUE_REMOVES, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(CONFIG, ref), "config remove", CHANGE(control_config_remove)) \
    /* A new version has to see every service that uses the name, and every other new version. */ \
    X(FILE_VERSION_PUT, PB(file_version_put_request), PB(file_version_list_response), CALL_CHANGES | CALL_REPEATS | CALL_AUDITED | QUEUE_ALONE, \
      OPERATORS, FORWARD, DEPLOYER, MAY(file_version), "file update", CHANGE_AND_READ(control_file_version_put, control_file_version_stored))

#define ACCESS_METHODS(X) \
    X(ACCESS_CHECK, PB(access_check_request), NULL, 0, \
      OPERATORS, FORWARD, ALL, ROLE, "access check", CALL(audit_check_call)) \
    X(AUDIT_LIST, PB(audit_list_request), PB(audit_list_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ADMIN, ROLE, "audit", CALL(audit_list_call)) \
    X(USER_UPDATE, PB(user_update_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "user update", CHANGE(control_user_update)) \
    X(USER_REMOVE, PB(user_remove_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "user remove", CHANGE(control_user_remove)) \
    X(AUDIT_REPORT, PB(audit_report), NULL, CALL_IS_NEW, \
      OPERATORS, FORWARD, NO_USER, ROLE, "audit report", CALL(audit_report_call))

#define VOLUMES_METHODS(X) \
    X(VOLUME_PROGRESS, PB(volume_progress_request), PB(volume_progress_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, SEES(progress), "volume progress", CALL(volume_progress_call)) \
    X(VOLUME_RELEASE, PB(volume_release_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(VOLUME, ref), "volume release", CHANGE(control_volume_release)) \
    X(VOLUME_REMOVE, PB(volume_remove_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, DEPLOYER, OWNS(VOLUME, ref), "volume remove", CHANGE(control_volume_remove)) \
    X(VOLUME_RESTORE, PB(volume_restore_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, MAY(volume_restore), "volume restore", CHANGE(control_volume_restore)) \
    X(VOLUME_PRUNE, PB(volume_prune_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "volume prune", CHANGE(control_volume_prune)) \
    X(VOLUME_UNDELETE, PB(volume_undelete_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "volume undelete", CHANGE(control_volume_undelete)) \
    X(VOLUME_BACKUP, PB(volume_backup_request), PB(volume_backup_response), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "volume backup", CHANGE_AND_READ(control_volume_backup, control_volume_backed_up)) \
    X(VOLUME_MOVE, PB(volume_move_request), PB(volume_move_response), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "volume move", CHANGE_AND_READ(control_volume_move, control_volume_moving)) \
    X(VOLUME_FAILOVER, PB(volume_failover_request), PB(volume_move_response), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "volume failover", CHANGE_AND_READ(control_volume_failover, control_volume_moving)) \
    X(VOLUME_INVENTORY, PB(volume_inventory_request), PB(volume_inventory_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "volume inventory", CALL(volume_inventory_call)) \
    X(VOLUME_STEP_REPORT, PB(volume_step_report), NULL, 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "volume step report", CALL(volume_step_report_call))

#define MIRRORS_METHODS(X) \
    X(VOLUME_VERIFY, PB(volume_verify_request), PB(volume_verify_response), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "volume verify", CHANGE_AND_READ(control_volume_verify, control_volume_verifying)) \
    X(MIRROR_REPORT, PB(mirror_report), NULL, 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "mirror report", CALL(mirror_report_call))

#define IMAGES_METHODS(X) \
    X(IMAGE_PUT, PB(image_put_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, MAY(image_put), "image push", CHANGE(control_image_put)) \
    X(IMAGE_PRUNE, PB(image_prune_request), PB(image_prune_response), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "image prune", CHANGE_AND_READ(control_image_prune, control_image_pruned)) \
    X(REGISTRY_LOGIN, PB(registry_login_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "registry login", CHANGE(control_registry_login)) \
    X(REGISTRY_LOGOUT, PB(registry_logout_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "registry logout", CHANGE(control_registry_logout)) \
    X(IMAGE_OUTDATED, PB(image_outdated_request), PB(image_outdated_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, ROLE, "image outdated", CALL(image_outdated_call)) \
    X(IMAGE_SOURCE, PB(image_source_request), PB(image_source_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "image source", CALL(image_source_call))

#define PLANS_METHODS(X) \
    X(PLAN, PB(plan_request), PB(plan_response), CALL_IS_NEW | CALL_IN_DRY_RUN, \
      OPERATORS, FORWARD, DEPLOYER, ROLE, "dry run", CALL(plan_call))

#define HEALTH_METHODS(X) \
    X(CLUSTER_HEALTH, PB(cluster_health_request), PB(cluster_health_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, ROLE, "cluster health", CALL(cluster_health_call)) \
    X(PROBLEM_LIST, PB(problem_list_request), PB(problem_list_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, ROLE, "problem list", CALL(problem_list_call, .answers_here = problem_answers_now)) \
    X(TIMELINE_LIST, PB(timeline_list_request), PB(timeline_list_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, ROLE, "timeline list", CALL(timeline_list_call, .answers_here = problem_answers_now)) \
    X(METRICS, PB(metrics_request), PB(metrics_response), 0, \
      OPERATORS, HERE, VIEWER, ROLE, "metrics", CALL(metrics_call)) \
    /* The store does not check the names of receivers. */ \
    X(RECEIVER_ADD, PB(receiver_add_request), PB(receiver), CALL_CHANGES | CALL_IS_NEW | CALL_AUDITED | QUEUE_ALONE, \
      OPERATORS, FORWARD, ADMIN, ROLE, "receiver add", CHANGE_AND_READ(control_receiver_add, control_receiver_added)) \
    X(RECEIVER_REMOVE, PB(receiver_remove_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_AUDITED | CALL_ESSENTIAL, \
      OPERATORS, FORWARD, ADMIN, ROLE, "receiver remove", CHANGE(control_receiver_remove)) \
    X(RECEIVER_TEST, PB(receiver_test_request), NULL, CALL_IS_NEW | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "receiver test", CALL(receiver_test_call))

#define BACKUPS_METHODS(X) \
    X(BACKUP_LIST, PB(backup_list_request), PB(backup_list_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ADMIN, ROLE, "backup list", CALL(backup_list_call)) \
    X(CLUSTER_BACKUP, PB(cluster_backup_request), PB(cluster_backup_response), CALL_AUDITED, \
      OPERATORS, HERE, ADMIN, ROLE, "swarm backup", CALL(cluster_backup_call)) \
    X(BACKUP_CONFIGURE, PB(backup_configure_request), PB(backup_repository), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "backup configure", CALL(backup_configure_call)) \
    X(BACKUP_RUN, PB(backup_run_request), PB(backup_run), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, MAY(backup_run), "backup run", CHANGE_AND_READ(control_backup_run, control_backup_running)) \
    X(BACKUP_REMOVE, PB(backup_remove_request), PB(backup_list_response), CALL_CHANGES | CALL_IS_NEW | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "backup rm", CALL(backup_remove_call)) \
    X(BACKUP_RESTORE, PB(backup_restore_request), PB(backup_run), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "backup restore", CALL(backup_restore_call)) \
    X(BACKUP_REPORT, PB(backup_report), NULL, 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "backup report", CALL(backup_report_call))

#define HTTPS_METHODS(X) \
    X(ROUTE_LIST, PB(route_list_request), PB(route_list_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, ROLE, "route list", CALL(route_list_call)) \
    X(ROUTE_TRAFFIC, PB(route_traffic_request), PB(route_traffic_response), CALL_IS_NEW, \
      OPERATORS, FORWARD, ALL, SEES(traffic), "route traffic", CALL(route_traffic_call)) \
    X(ROUTE_RENEW, PB(route_renew_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, DEPLOYER, MAY(route_renew), "route renew", CHANGE(control_route_renew)) \
    X(ROUTE_PAUSE, PB(route_pause_request), NULL, CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED | CALL_ESSENTIAL | QUEUE_CLUSTER, \
      OPERATORS, FORWARD, DEPLOYER, MAY(route_pause), "route pause", CHANGE(control_route_pause)) \
    X(TRAFFIC_REPORT, PB(traffic_report_request), PB(traffic_report_response), 0, \
      AGENTS, REDIRECT, NO_USER, ROLE, "traffic report", CALL(traffic_report_call))

#define DNS_METHODS(X) \
    X(DNS_CONFIGURE, PB(dns_configure_request), PB(dns_configure_response), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS | CALL_AUDITED, \
      OPERATORS, FORWARD, ADMIN, ROLE, "dns configure", CALL(dns_configure_call))

#define ALL_METHODS(X) \
    TASKS_METHODS(X) CLUSTER_METHODS(X) STREAMS_METHODS(X) REQUESTS_METHODS(X) \
    ACCESS_METHODS(X) VOLUMES_METHODS(X) IMAGES_METHODS(X) PLANS_METHODS(X) DNS_METHODS(X) \
    HEALTH_METHODS(X) BACKUPS_METHODS(X) HTTPS_METHODS(X) MIRRORS_METHODS(X)
/* clang-format on */

#endif
