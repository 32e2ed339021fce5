/* Decoding of requests and answers (common/rpc/rpc.h): nothing crashes, memory stays within the
 * budget, and what decodes is equal to what protobuf-c makes of it alone, and to what its own bytes
 * decode to. The first byte chooses the type, so new types go to the end. */
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"
#include "common/message.h"
#include "common/rpc/rpc.h"
#include "proto/ca.pb-c.h"
#include "proto/control.pb-c.h"
#include "proto/dispatcher.pb-c.h"
#include "proto/exchange.pb-c.h"
#include "proto/file_versions.pb-c.h"
#include "proto/objects.pb-c.h"
#include "proto/plan.pb-c.h"
#include "proto/why.pb-c.h"
#include "proto/problems.pb-c.h"
#include "proto/raft.pb-c.h"
#include "proto/raft_control.pb-c.h"
#include "proto/requests.pb-c.h"
#include "proto/traffic.pb-c.h"
#include "proto/volume_moves.pb-c.h"
#include "proto/volume_steps.pb-c.h"

static const ProtobufCMessageDescriptor *const types[] = {
    &skep__root_ca_request__descriptor,
    &skep__root_ca_response__descriptor,
    &skep__enrol_request__descriptor,
    &skep__enrol_response__descriptor,
    &skep__certificate_renew_request__descriptor,
    &skep__certificate_renew_response__descriptor,
    &skep__certificate_recover_request__descriptor,
    &skep__swarm_renew_request__descriptor,
    &skep__images_needed_request__descriptor,
    &skep__images_needed_response__descriptor,
    &skep__image_put_request__descriptor,
    &skep__image_prune_request__descriptor,
    &skep__image_prune_response__descriptor,
    &skep__image_source_request__descriptor,
    &skep__image_source_response__descriptor,
    &skep__image_offer__descriptor,
    &skep__image_want__descriptor,
    &skep__image_received__descriptor,
    &skep__guest_certificate_request__descriptor,
    &skep__guest_certificate_response__descriptor,
    &skep__events_response__descriptor,
    &skep__exchange_request__descriptor,
    &skep__exchange_open_request__descriptor,
    &skep__exchange_open_response__descriptor,
    &skep__exchange_attend_request__descriptor,
    &skep__exchange_attend_response__descriptor,
    &skep__exchange_read_request__descriptor,
    &skep__exchange_read_response__descriptor,
    &skep__exchange_write_request__descriptor,
    &skep__exchange_write_response__descriptor,
    &skep__exchange_close_request__descriptor,
    &skep__exchange_close_response__descriptor,
    &skep__exchange_invite_request__descriptor,
    &skep__exchange_invite_response__descriptor,
    &skep__object_get_request__descriptor,
    &skep__object_get_response__descriptor,
    &skep__object_list_request__descriptor,
    &skep__object_list_response__descriptor,
    &skep__watch_request__descriptor,
    &skep__events_request__descriptor,
    &skep__watch_response__descriptor,
    &skep__service_create_request__descriptor,
    &skep__service_update_request__descriptor,
    &skep__service_remove_request__descriptor,
    &skep__service_trigger_request__descriptor,
    &skep__node_update_request__descriptor,
    &skep__node_remove_request__descriptor,
    &skep__user_remove_request__descriptor,
    &skep__registry_login_request__descriptor,
    &skep__registry_logout_request__descriptor,
    &skep__volume_inventory_request__descriptor,
    &skep__volume_inventory_response__descriptor,
    &skep__volume_release_request__descriptor,
    &skep__volume_prune_request__descriptor,
    &skep__volume_remove_request__descriptor,
    &skep__cluster_update_request__descriptor,
    &skep__network_create_request__descriptor,
    &skep__network_remove_request__descriptor,
    &skep__secret_create_request__descriptor,
    &skep__secret_remove_request__descriptor,
    &skep__file_version_put_request__descriptor,
    &skep__file_version_list_request__descriptor,
    &skep__file_version_list_response__descriptor,
    &skep__config_create_request__descriptor,
    &skep__config_remove_request__descriptor,
    &skep__info_request__descriptor,
    &skep__info_response__descriptor,
    &skep__swarm_init_request__descriptor,
    &skep__swarm_join_request__descriptor,
    &skep__swarm_leave_request__descriptor,
    &skep__logs_open_request__descriptor,
    &skep__logs_read_request__descriptor,
    &skep__logs_read_response__descriptor,
    &skep__session_request__descriptor,
    &skep__session_response__descriptor,
    &skep__heartbeat_request__descriptor,
    &skep__heartbeat_response__descriptor,
    &skep__assignments_request__descriptor,
    &skep__assignments_response__descriptor,
    &skep__task_status_request__descriptor,
    &skep__log_subscriptions_request__descriptor,
    &skep__log_subscriptions_response__descriptor,
    &skep__log_publish_request__descriptor,
    &skep__transaction__descriptor,
    &skep__raft_message__descriptor,
    &skep__raft_snapshot_meta__descriptor,
    &skep__raft_snapshot_chunk__descriptor,
    &skep__raft_join_request__descriptor,
    &skep__raft_join_response__descriptor,
    &skep__raft_leave_request__descriptor,
    &skep__request__descriptor,
    &skep__response__descriptor,
    &skep__certificate_roots__descriptor,
    &skep__service_create_response__descriptor,
    &skep__service_update_response__descriptor,
    &skep__node_update_response__descriptor,
    &skep__cluster_update_response__descriptor,
    &skep__unlock_key_request__descriptor,
    &skep__unlock_key_response__descriptor,
    &skep__cluster_backup_request__descriptor,
    &skep__cluster_backup_response__descriptor,
    &skep__network_create_response__descriptor,
    &skep__placement_explain_request__descriptor,
    &skep__placement_explain_response__descriptor,
    &skep__cluster_health_request__descriptor,
    &skep__cluster_health_response__descriptor,
    &skep__problem_list_request__descriptor,
    &skep__problem_list_response__descriptor,
    &skep__network_check_request__descriptor,
    &skep__network_check_response__descriptor,
    &skep__secret_create_response__descriptor,
    &skep__secret_update_request__descriptor,
    &skep__config_create_response__descriptor,
    &skep__config_update_request__descriptor,
    &skep__swarm_init_response__descriptor,
    &skep__swarm_unlock_request__descriptor,
    &skep__swarm_join_response__descriptor,
    &skep__logs_open_response__descriptor,
    &skep__task_status_response__descriptor,
    &skep__log_publish_response__descriptor,
    &skep__networks_request__descriptor,
    &skep__networks_response__descriptor,
    &skep__network_check_report__descriptor,
    &skep__network_check_report_response__descriptor,
    &skep__snapshot_record__descriptor,
    &skep__raft_snapshot_chunk_reply__descriptor,
    &skep__metrics_request__descriptor,
    &skep__metrics_response__descriptor,
    &skep__attachable_request__descriptor,
    &skep__attachable_response__descriptor,
    &skep__attach_request__descriptor,
    &skep__attach_response__descriptor,
    &skep__volume_move_request__descriptor,
    &skep__volume_failover_request__descriptor,
    &skep__volume_move_response__descriptor,
    &skep__volume_progress_request__descriptor,
    &skep__plan_request__descriptor,
    &skep__plan_response__descriptor,
    &skep__stack_rollback_response__descriptor,
    &skep__volume_progress_response__descriptor,
    &skep__volume_step_report__descriptor,
    &skep__volume_pass__descriptor,
    &skep__volume_listing__descriptor,
    &skep__device_request__descriptor,
    &skep__task_leases_request__descriptor,
    &skep__task_leases_response__descriptor,
    &skep__volume_backup_request__descriptor,
    &skep__volume_backup_response__descriptor,
    &skep__volume_restore_request__descriptor,
    &skep__stack_rollback_request__descriptor,
    &skep__service_promote_request__descriptor,
    &skep__service_rebalance_request__descriptor,
    &skep__service_run_request__descriptor,
    &skep__token_create_request__descriptor,
    &skep__token_revoke_request__descriptor,
    &skep__routes_request__descriptor,
    &skep__routes_response__descriptor,
    &skep__route_list_request__descriptor,
    &skep__route_list_response__descriptor,
    &skep__receiver_add_request__descriptor,
    &skep__receiver_remove_request__descriptor,
    &skep__receiver_test_request__descriptor,
    &skep__backup_report__descriptor,
    &skep__backup_configure_request__descriptor,
    &skep__backup_run_request__descriptor,
    &skep__backup_list_request__descriptor,
    &skep__backup_list_response__descriptor,
    &skep__backup_restore_request__descriptor,
    &skep__audit_list_request__descriptor,
    &skep__audit_list_response__descriptor,
    &skep__audit_report__descriptor,
    &skep__access_check_request__descriptor,
    &skep__route_renew_request__descriptor,
    &skep__user_update_request__descriptor,
    &skep__backup_remove_request__descriptor,
    &skep__traffic_report_request__descriptor,
    &skep__route_traffic_request__descriptor,
    &skep__route_traffic_response__descriptor,
    &skep__traffic_report_response__descriptor,
    &skep__logged_request__descriptor,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ProtobufCMessage *message, *again;
    struct err e;

    if (size == 0 || data[0] >= ARRAY_LEN(types))
        return 0;
    const ProtobufCMessageDescriptor *type = types[data[0]];
    ProtobufCBinaryData body = { .len = size - 1, .data = (uint8_t *)data + 1 };
    if (rpc_decode(&body, type, &message, &e) < 0) {
        ASSERT(e.code == ERR_PROTO || e.code == ERR_TOO_BIG);
        ASSERT(e.message[0] != '\0');
        return 0;
    }
    ProtobufCMessage *plain = protobuf_c_message_unpack(type, NULL, body.len, body.data);
    ASSERT(message_equal(message, plain));
    protobuf_c_message_free_unpacked(plain, NULL);
    body.len = protobuf_c_message_get_packed_size(message);
    body.data = xmalloc(body.len);
    ASSERT(protobuf_c_message_pack(message, body.data) == body.len);
    if (rpc_decode(&body, type, &again, &e) == 0) {
        ASSERT(message_equal(message, again));
        message_free(again);
    } else { /* fields that came twice are packed once: less to read, and less memory for it */
        ASSERT(body.len < size - 1 && strstr(e.message, "too much in it") != NULL);
    }
    message_free(message);
    free(body.data);
    return 0;
}
