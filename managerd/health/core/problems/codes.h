/* Lists the codes of problems, with their subjects and usual severities. Users' alerts and scripts
 * rely on the names. docs/reference/problems.md describes each. */
#ifndef SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_CODES_H
#define SKEP_MANAGERD_HEALTH_CORE_PROBLEMS_CODES_H

/* Problems of one severity are listed in this order, so causes stand before their effects. */
#define PROBLEM_CODES(X)                                                                           \
    X(NO_LEADER, "no-leader", "cluster", CRITICAL)                                                 \
    X(MANAGER_DISK_FULL, "manager-disk-full", "node", CRITICAL)                                    \
    X(CHANGES_STALLED, "changes-stalled", "cluster", CRITICAL)                                     \
    X(MANAGER_UNREACHABLE, "manager-unreachable", "node", CRITICAL)                                \
    X(MANAGER_IMPAIRED, "manager-impaired", "node", CRITICAL)                                      \
    X(ROOT_CA_EXPIRING, "root-ca-expiring", "cluster", CRITICAL)                                   \
    X(MANY_NODES_SILENT, "many-nodes-silent", "cluster", CRITICAL)                                 \
    X(LEADER_OVERLOADED, "leader-overloaded", "cluster", WARNING)                                  \
    X(NODE_DOWN, "node-down", "node", CRITICAL)                                                    \
    X(NODE_DISCONNECTED, "node-disconnected", "node", WARNING)                                     \
    X(NODE_UNFIT, "node-unfit", "node", WARNING)                                                   \
    X(NODE_DISK_FULL, "node-disk-full", "node", WARNING)                                           \
    X(NODE_IMPAIRED, "node-impaired", "node", WARNING)                                             \
    X(MANAGER_UNPREPARED, "manager-unprepared", "node", WARNING)                                   \
    X(NODE_REBOOT_UNSAFE, "node-reboot-unsafe", "node", WARNING)                                   \
    X(NODE_UNPREPARED, "node-unprepared", "node", WARNING)                                         \
    X(CERTIFICATE_EXPIRING, "certificate-expiring", "node", WARNING)                               \
    X(PATH_FAILING, "path-failing", "node", CRITICAL)                                              \
    X(FLOATING_UNSERVED, "floating-address-unserved", "cluster", CRITICAL)                         \
    X(FLOATING_HOOK_FAILED, "floating-hook-failed", "cluster", CRITICAL)                           \
    X(FLOATING_AT_RISK, "floating-address-at-risk", "cluster", WARNING)                            \
    X(NETWORK_FAILED, "network-failed", "network", CRITICAL)                                       \
    X(NETWORK_IMPAIRED, "network-impaired", "network", WARNING)                                    \
    X(NETWORK_FILLING, "network-filling", "network", WARNING)                                      \
    X(RESTORE_UNFINISHED, "restore-unfinished", "cluster", WARNING)                                \
    X(RESTORE_RUNNING, "restore-running", "cluster", NOTICE)                                       \
    X(REHEARSAL, "rehearsal", "cluster", NOTICE)                                                   \
    X(MIRROR_UNAVAILABLE, "mirror-unavailable", "mirror", CRITICAL)                                \
    X(MIRROR_SHADOWS, "mirror-hides-data", "mirror", CRITICAL)                                     \
    X(MIRROR_DISK_HANGS, "mirror-disk-hangs", "mirror", CRITICAL)                                  \
    X(MIRROR_WENT_BACK, "mirror-went-back", "mirror", NOTICE)                                      \
    X(MIRROR_ERROR, "mirror-error", "mirror", WARNING)                                             \
    X(MIRROR_DIFFERED, "mirror-differed", "mirror", WARNING)                                       \
    X(MIRROR_NOT_COMPARED, "mirror-not-compared", "mirror", WARNING)                               \
    X(MIRROR_ONE_COPY, "mirror-one-copy", "mirror", WARNING)                                       \
    X(MIRROR_SYNCING, "mirror-syncing", "mirror", WARNING)                                         \
    X(MIRROR_NO_FAILOVER, "mirror-no-failover", "mirror", WARNING)                                 \
    X(MIRROR_FILLING, "mirror-filling", "mirror", WARNING)                                         \
    X(MIRROR_NOT_GROWN, "mirror-not-grown", "mirror", WARNING)                                     \
    X(MIRROR_CREATING, "mirror-creating", "mirror", NOTICE)                                        \
    X(MIRROR_FORMER, "mirror-former", "mirror", NOTICE)                                            \
    X(MIRROR_PULLING, "mirror-pulling", "mirror", NOTICE)                                          \
    X(VOLUME_NOT_MIRRORED, "volume-not-mirrored", "volume", WARNING)                               \
    X(VOLUME_MISSING, "volume-missing", "volume", CRITICAL)                                        \
    X(VOLUME_UNAVAILABLE, "volume-unavailable", "volume", CRITICAL)                                \
    X(VOLUME_NOT_MOVED, "volume-not-moved", "volume", WARNING)                                     \
    X(VOLUME_CROWDED, "volume-crowded", "volume", NOTICE)                                          \
    X(VOLUME_LEFT, "volume-left", "volume", WARNING)                                               \
    X(LOGIN_NOT_RENEWED, "login-not-renewed", "registry", WARNING)                                 \
    X(OUT_OF_MEMORY, "out-of-memory", "service", WARNING)                                          \
    X(TASK_FAILED, "task-failed", "service", WARNING)                                              \
    X(REPLICAS_MISSING, "replicas-missing", "service", WARNING)                                    \
    X(TASK_FROZEN, "task-frozen", "service", WARNING)                                              \
    X(PORT_CONFLICT, "port-conflict", "service", WARNING)                                          \
    X(PORT_CLOSED, "port-closed", "service", WARNING)                                              \
    X(PROXY_FAILED, "proxy-failed", "service", CRITICAL)                                           \
    X(REQUESTS_FAILING, "requests-failing", "service", CRITICAL)                                   \
    X(DNS_PAUSED, "dns-paused", "cluster", WARNING)                                                \
    X(PUBLIC_ADDRESS_WRONG, "public-address-wrong", "node", WARNING)                               \
    X(DNS_NOT_KEPT, "dns-not-kept", "service", WARNING)                                            \
    X(DNS_OUTSIDE, "dns-outside", "service", NOTICE)                                               \
    X(DNS_LEFT, "dns-left", "cluster", WARNING)                                                    \
    X(DNS_WRONG, "dns-wrong", "service", CRITICAL)                                                 \
    X(HTTP_PORT_CLOSED, "http-port-closed", "service", CRITICAL)                                   \
    X(CA_REFUSED, "ca-refused", "service", CRITICAL)                                               \
    X(ORDER_FAILED, "order-failed", "service", CRITICAL)                                           \
    X(RENEWAL_FAILING, "renewal-failing", "service", WARNING)                                      \
    X(OWN_CERTIFICATE_EXPIRING, "own-certificate-expiring", "service", WARNING)                    \
    X(UPDATE_FAILED, "update-failed", "service", WARNING)                                          \
    X(UPDATE_BLOCKED, "update-blocked", "service", WARNING)                                        \
    X(UPDATE_ROLLED_BACK, "update-rolled-back", "service", WARNING)                                \
    X(UPDATE_WAITING, "update-waiting", "service", NOTICE)                                         \
    X(SERVICE_WAITING, "service-waiting", "service", NOTICE)                                       \
    X(SCHEDULE_FAILED, "schedule-failed", "service", CRITICAL)                                     \
    X(SCHEDULE_HUNG, "schedule-hung", "service", WARNING)                                          \
    X(SCHEDULE_SKIPPED, "schedule-skipped", "service", WARNING)                                    \
    X(STANDBY_OLD, "standby-old", "volume", WARNING)                                               \
    X(BACKUP_FAILED, "backup-failed", "cluster", WARNING)                                          \
    X(BACKUP_CHECK_FAILED, "backup-check-failed", "cluster", WARNING)                              \
    X(BACKUP_DRILL_FAILED, "backup-drill-failed", "service", WARNING)                              \
    X(BACKUP_DRILL_OLD, "backup-drill-old", "service", WARNING)                                    \
    X(BACKUP_NO_ROOM, "backup-no-room", "node", WARNING)                                           \
    X(NOT_BACKED_UP, "not-backed-up", "service", WARNING)                                          \
    X(VOLUME_DATA_CHANGED, "volume-data-changed", "volume", WARNING)                               \
    X(SERVICE_DATA_CHANGED, "service-data-changed", "service", WARNING)                            \
    X(SERVICE_BACKUP_OLD, "service-backup-old", "service", WARNING)                                \
    X(VOLUME_BACKUP_OLD, "volume-backup-old", "volume", WARNING)                                   \
    X(CLUSTER_BACKUP_OLD, "cluster-backup-old", "cluster", WARNING)                                \
    X(RECEIVER_FAILING, "receiver-failing", "receiver", WARNING)                                   \
    X(USER_EXPIRING, "user-expiring", "user", WARNING)                                             \
    X(NODE_DISK_FILLING, "node-disk-filling", "node", NOTICE)                                      \
    X(MIRROR_FULL_SOON, "mirror-full-soon", "mirror", NOTICE)                                      \
    X(NODE_MEMORY_SHORT, "node-memory-short", "node", NOTICE)                                      \
    X(NODE_REBOOT_PENDING, "node-reboot-pending", "node", NOTICE)                                  \
    X(DNS_ZONE_FULL, "dns-zone-full", "cluster", NOTICE)                                           \
    X(IMAGE_OUTDATED, "image-outdated", "service", NOTICE)

#define PROBLEM_CONSTANT(constant, name, kind, severity) PROBLEM_##constant,
enum problem_code { PROBLEM_CODES(PROBLEM_CONSTANT) PROBLEM_CODE_COUNT };
/* This code and the later ones are listed as upcoming, where they change no exit status. */
#define PROBLEM_FIRST_UPCOMING PROBLEM_NODE_DISK_FILLING

#endif
