#include "ctl/client/methods.h"

#include "common/mem.h"
#include "proto/ca.pb-c.h"
#include "proto/control.pb-c.h"
#include "proto/exchange.pb-c.h"
#include "proto/file_versions.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/history.pb-c.h"
#include "proto/plan.pb-c.h"
#include "proto/problems.pb-c.h"
#include "proto/traffic.pb-c.h"
#include "proto/volume_moves.pb-c.h"
#include "proto/why.pb-c.h"

/* clang-format off */
static const struct client_method methods[] = {
    { METHOD(ACCESS_CHECK), 0, NULL },
    { METHOD(AUDIT_LIST), CALL_IS_NEW, &skep__audit_list_response__descriptor },
    { METHOD(AUDIT_REPORT), CALL_IS_NEW, NULL },
    { METHOD(BACKUP_CONFIGURE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, &skep__backup_repository__descriptor },
    { METHOD(BACKUP_LIST), CALL_IS_NEW, &skep__backup_list_response__descriptor },
    { METHOD(BACKUP_REMOVE), CALL_CHANGES | CALL_IS_NEW, &skep__backup_list_response__descriptor },
    { METHOD(BACKUP_RESTORE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, &skep__backup_run__descriptor },
    { METHOD(BACKUP_RUN), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, &skep__backup_run__descriptor },
    { METHOD(CLUSTER_BACKUP), 0, &skep__cluster_backup_response__descriptor },
    { METHOD(CLUSTER_HEALTH), CALL_IS_NEW, &skep__cluster_health_response__descriptor },
    { METHOD(CLUSTER_UPDATE), CALL_CHANGES | CALL_REPEATS, &skep__cluster_update_response__descriptor },
    { METHOD(CONFIG_CREATE), CALL_CHANGES, &skep__config_create_response__descriptor },
    { METHOD(CONFIG_REMOVE), CALL_CHANGES | CALL_REPEATS, NULL },
    { METHOD(CONFIG_UPDATE), CALL_CHANGES | CALL_REPEATS, NULL },
    { METHOD(EVENTS), CALL_IS_NEW, &skep__events_response__descriptor },
    { METHOD(EXCHANGE_OPEN), 0, &skep__exchange_open_response__descriptor },
    { METHOD(FILE_VERSION_LIST), CALL_IN_DRY_RUN, &skep__file_version_list_response__descriptor },
    { METHOD(FILE_VERSION_PUT), CALL_CHANGES | CALL_REPEATS, &skep__file_version_list_response__descriptor },
    { METHOD(GUEST_CERTIFICATE), 0, &skep__guest_certificate_response__descriptor },
    { METHOD(IMAGE_PRUNE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, &skep__image_prune_response__descriptor },
    { METHOD(IMAGE_PUT), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(INFO), CALL_IN_DRY_RUN, &skep__info_response__descriptor },
    { METHOD(LOGS_OPEN), 0, &skep__logs_open_response__descriptor },
    { METHOD(LOGS_READ), 0, &skep__logs_read_response__descriptor },
    { METHOD(METRICS), 0, &skep__metrics_response__descriptor },
    { METHOD(NETWORK_CHECK), 0, &skep__network_check_response__descriptor },
    { METHOD(NETWORK_CREATE), CALL_CHANGES, &skep__network_create_response__descriptor },
    { METHOD(NETWORK_REMOVE), CALL_CHANGES, NULL },
    { METHOD(NODE_REMOVE), CALL_CHANGES | CALL_REPEATS, NULL }, /* all removals write the list of revoked certificates */
    { METHOD(NODE_UPDATE), CALL_CHANGES | CALL_REPEATS, &skep__node_update_response__descriptor },
    { METHOD(OBJECT_GET), CALL_IN_DRY_RUN, &skep__object_get_response__descriptor },
    { METHOD(OBJECT_LIST), CALL_IN_DRY_RUN, &skep__object_list_response__descriptor },
    { METHOD(PLACEMENT_EXPLAIN), CALL_IS_NEW, &skep__placement_explain_response__descriptor },
    { METHOD(PLAN), CALL_IS_NEW | CALL_IN_DRY_RUN, &skep__plan_response__descriptor },
    { METHOD(PROBLEM_LIST), CALL_IS_NEW, &skep__problem_list_response__descriptor },
    { METHOD(RECEIVER_ADD), CALL_CHANGES | CALL_IS_NEW, &skep__receiver__descriptor },
    { METHOD(RECEIVER_REMOVE), CALL_CHANGES | CALL_IS_NEW, NULL },
    { METHOD(RECEIVER_TEST), CALL_IS_NEW, NULL },
    { METHOD(REGISTRY_LOGIN), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(REGISTRY_LOGOUT), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(ROUTE_TRAFFIC), CALL_IS_NEW, &skep__route_traffic_response__descriptor },
    { METHOD(ROUTE_LIST), CALL_IS_NEW, &skep__route_list_response__descriptor },
    { METHOD(ROUTE_RENEW), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(SECRET_CREATE), CALL_CHANGES, &skep__secret_create_response__descriptor },
    { METHOD(SECRET_REMOVE), CALL_CHANGES | CALL_REPEATS, NULL },
    { METHOD(SECRET_UPDATE), CALL_CHANGES | CALL_REPEATS, NULL },
    { METHOD(SERVICE_CREATE), CALL_CHANGES, &skep__service_create_response__descriptor },
    { METHOD(SERVICE_PROMOTE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(SERVICE_REBALANCE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(SERVICE_REMOVE), CALL_CHANGES, NULL },
    { METHOD(SERVICE_RUN), CALL_CHANGES | CALL_REPEATS, NULL },
    { METHOD(SERVICE_TRIGGER), CALL_CHANGES | CALL_REPEATS, NULL },
    { METHOD(SERVICE_UPDATE), CALL_CHANGES, &skep__service_update_response__descriptor },
    { METHOD(STACK_ROLLBACK), CALL_CHANGES, &skep__stack_rollback_response__descriptor },
    { METHOD(SWARM_INIT), CALL_ONE_HOST, &skep__swarm_init_response__descriptor },
    { METHOD(SWARM_JOIN), CALL_ONE_HOST, &skep__swarm_join_response__descriptor },
    { METHOD(SWARM_LEAVE), CALL_ONE_HOST, NULL },
    { METHOD(SWARM_RENEW), CALL_ONE_HOST, NULL },
    { METHOD(SWARM_UNLOCK), CALL_ONE_HOST, NULL },
    { METHOD(TOKEN_CREATE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(TOKEN_REVOKE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(UNLOCK_KEY), 0, &skep__unlock_key_response__descriptor },
    { METHOD(USER_REMOVE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(USER_UPDATE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(VOLUME_BACKUP), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, &skep__volume_backup_response__descriptor },
    { METHOD(VOLUME_FAILOVER), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, &skep__volume_move_response__descriptor },
    { METHOD(VOLUME_MOVE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, &skep__volume_move_response__descriptor },
    { METHOD(VOLUME_PROGRESS), CALL_IS_NEW, &skep__volume_progress_response__descriptor },
    { METHOD(VOLUME_PRUNE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(VOLUME_RELEASE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(VOLUME_REMOVE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(VOLUME_RESTORE), CALL_CHANGES | CALL_IS_NEW | CALL_REPEATS, NULL },
    { METHOD(WATCH), 0, &skep__watch_response__descriptor },
};
/* clang-format on */

const struct client_method *client_method(Skep__Method method)
{
    static const struct client_method unlisted = { .method = METHOD(NONE) };

    for (size_t i = 0; i < ARRAY_LEN(methods); i++) {
        if (methods[i].method == method)
            return &methods[i];
    }
    return &unlisted;
}
