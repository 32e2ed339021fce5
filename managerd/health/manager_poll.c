/* Asks the other managers for what only they know. The answers serve later calls, so no call waits
 * for a manager. */
#include <stdio.h>
#include <string.h>

#include "common/message.h"
#include "managerd/consensus/peers/peers.h"
#include "managerd/health/part.h"
#include "proto/control.pb-c.h"

enum { POLL_INTERVAL_MS = 10000, POLL_RETRY_MS = 2000, POLL_DEADLINE_MS = 5000 };

static void *decode(int rc, const Skep__Response *response, const ProtobufCMessageDescriptor *type)
{
    ProtobufCMessage *m = NULL;
    struct err ignored = { 0 };

    return rc == 0 && response != NULL && rpc_decode(&response->body, type, &m, &ignored) == 0
               ? m
               : NULL;
}

static void on_info(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    Skep__InfoResponse *info = decode(rc, response, &skep__info_response__descriptor);
    struct manager_poll *s = ctx;

    (void)e;
    s->waiting--;
    s->backup_known = info != NULL && info->backup != NULL;
    if (info == NULL)
        return;
    if (info->backup != NULL)
        s->backup_ns = info->backup->taken_at;
    s->lacks_known |= info->lacks != NULL;
    if (info->lacks != NULL)
        (void)snprintf(s->lacks, sizeof(s->lacks), "%s", info->lacks->text);
    (void)snprintf(s->error, sizeof(s->error), "%s",
                   info->state == SKEP__INFO_RESPONSE__STATE__ACTIVE ? info->error : "");
    message_free(&info->base);
}

/* Managers of earlier releases tell of their disks only in this metric. */
static void on_metrics(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    Skep__MetricsResponse *metrics = decode(rc, response, &skep__metrics_response__descriptor);
    struct manager_poll *s = ctx;

    (void)e;
    s->waiting--;
    s->disk_known = metrics != NULL;
    if (metrics == NULL)
        return;
    s->disk_full = strstr(metrics->text, "\nskep_log_short_of_space 1\n") != NULL;
    s->has_reserve = strstr(metrics->text, "\nskep_log_reserve_bytes ") != NULL &&
                     strstr(metrics->text, "\nskep_log_reserve_bytes 0\n") == NULL;
    message_free(&metrics->base);
}

static void ask(struct calls *calls, const char *address, struct manager_poll *s)
{
    const Skep__InfoRequest info = SKEP__INFO_REQUEST__INIT;
    const Skep__MetricsRequest metrics = SKEP__METRICS_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_INFO,
                             .body = &info.base,
                             .deadline_ms = POLL_DEADLINE_MS };
    struct err e = { 0 };
    struct rpc_client *client = peers_client(calls->peers, address, &e);

    s->asked_ms = loop_now_ms(calls->loop);
    s->waiting = 2;
    if (client == NULL || rpc_call_start(client, &r, on_info, s, &e) < 0)
        on_info(s, -ERR_UNAVAILABLE, NULL, &e);
    r.method = SKEP__METHOD__METHOD_METRICS;
    r.body = &metrics.base;
    if (client == NULL || rpc_call_start(client, &r, on_metrics, s, &e) < 0)
        on_metrics(s, -ERR_UNAVAILABLE, NULL, &e);
}

const struct manager_poll *poll_manager(struct calls *calls, size_t index)
{
    static const struct manager_poll unknown;
    const struct raft_member *member =
        &raft_node_config(replica_raft(calls->replica))->members[index];
    uint64_t leadership = replica_leadership(calls->replica);
    struct manager_poll *s = &health_of(calls)->polls[index];

    if (s->raft_id != member->raft_id || s->leadership != leadership) {
        if (s->waiting > 0)
            return &unknown;
        *s = (struct manager_poll){ .raft_id = member->raft_id, .leadership = leadership };
    }
    uint64_t pause_ms = s->disk_known ? POLL_INTERVAL_MS : POLL_RETRY_MS;

    if (s->waiting == 0 && loop_now_ms(calls->loop) >= s->asked_ms + pause_ms)
        ask(calls, replica_member_address(calls->replica, member), s);
    return s;
}
