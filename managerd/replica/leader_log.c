/* Logs what operators have to know of committed changes. Cores do not log. */
#include <string.h>

#include "common/log.h"
#include "common/text.h"
#include "managerd/replica/internal.h"
#include "managerd/store/spec.h"
#include "managerd/store/volume_moves.h"

static void log_network(const Skep__Network *before, const Skep__Network *after)
{
    const char *name = object_name(&after->base);

    if (after->error[0] != '\0' && (before == NULL || strcmp(before->error, after->error) != 0))
        log_warn("network.unallocated", "network=%s name=%s error=\"%s\"", after->id, name,
                 after->error);
    if (after->fullness_percent > (before != NULL ? before->fullness_percent : 0))
        log_warn("network.full", "network=%s name=%s percent=%u", after->id, name,
                 after->fullness_percent);
    if (after->warning[0] != '\0' &&
        (before == NULL || strcmp(before->warning, after->warning) != 0))
        log_warn("network.warning", "network=%s name=%s warning=\"%s\"", after->id, name,
                 after->warning);
}

static void log_cluster(const Skep__Cluster *before, const Skep__Cluster *after)
{
    const Skep__RootCa *next = after->next_root_ca, *old = before->next_root_ca;

    if (next != NULL && (old == NULL || strcmp(old->digest, next->digest) != 0))
        log_info("ca.rotate", "root=%s next=\"every node gets a new certificate\"", next->digest);
    if (next == NULL && old != NULL)
        log_info("ca.rotated", "root=%s next=\"the old root is forgotten\"", old->digest);
    if (after->feature_level != before->feature_level)
        log_info("level.raised", "level=%u next=\"older versions can take part no more\"",
                 after->feature_level);
}

/* Tells which hosts come and go. A node's first READY is no news: `ca.issue` has named it. */
static void log_node(const Skep__Node *before, const Skep__Node *after)
{
    const char *host = after->description != NULL ? after->description->hostname : "";

    if (before->status == NULL || after->status == NULL ||
        before->status->state == after->status->state)
        return;
    switch (after->status->state) {
    case SKEP__NODE_STATE__NODE_DISCONNECTED:
        if (node_is_shutting_down(after)) {
            log_info("node.shutdown", "node=%s host=%s", after->id, host);
            break;
        }
        log_warn("node.disconnected", "node=%s host=%s address=%s next=\"it gets no new tasks\"",
                 after->id, host, after->status->address);
        break;
    case SKEP__NODE_STATE__NODE_DOWN:
        log_warn("node.down",
                 "node=%s host=%s address=%s reason=\"%s\" next=\"its tasks run elsewhere\"",
                 after->id, host, after->status->address, after->status->message);
        break;
    case SKEP__NODE_STATE__NODE_READY:
        if (before->status->state != SKEP__NODE_STATE__NODE_UNKNOWN)
            log_info("node.ready", "node=%s host=%s address=%s", after->id, host,
                     after->status->address);
        break;
    case SKEP__NODE_STATE__NODE_UNKNOWN:
    case _SKEP__NODE_STATE_IS_INT_SIZE:
        break;
    }
}

static void log_task(const Skep__Task *before, const Skep__Task *after)
{
    if (after->left_volume != NULL && before->left_volume == NULL)
        log_warn("volume.fresh", "volume=%s host=%s task=%s node=%s", after->left_volume->name,
                 after->left_volume->hostname, after->id, after->node_id);
}

static void log_volume(const Skep__Volume *before, const Skep__Volume *after)
{
    const struct volume_news news = volume_news_of(before, after);
    const Skep__VolumeOperation *op = news.operation;
    const char *name = object_name(&after->base);
    char time[TEXT_TIME_MAX];

    if (news.action == NULL)
        return;
    if (op == NULL || news.error[0] != '\0')
        log_warn("volume.failed", "volume=%s host=%s action=%s error=\"%s\"", name,
                 after->holder->hostname, news.action, news.error);
    else if (op->type == SKEP__VOLUME_OPERATION__TYPE__MOVE)
        log_info("volume.move", "volume=%s from=%s to=%s state=%s", name, op->source->hostname,
                 op->target->hostname, news.state);
    else
        log_warn("volume.failover", "volume=%s from=%s to=%s state=%s copy_time=%s", name,
                 op->source->hostname, op->target->hostname, news.state,
                 text_format_time(time, op->taken_at));
}

void leader_log_event(const struct store_event *ev)
{
    if (ev->after == NULL)
        return;
    if (ev->kind == SKEP__KIND__KIND_TASK && ev->before != NULL)
        log_task((const Skep__Task *)ev->before, (const Skep__Task *)ev->after);
    if (ev->kind == SKEP__KIND__KIND_VOLUME)
        log_volume((const Skep__Volume *)ev->before, (const Skep__Volume *)ev->after);
    if (ev->kind == SKEP__KIND__KIND_NETWORK)
        log_network((const Skep__Network *)ev->before, (const Skep__Network *)ev->after);
    if (ev->kind == SKEP__KIND__KIND_CLUSTER && ev->before != NULL)
        log_cluster((const Skep__Cluster *)ev->before, (const Skep__Cluster *)ev->after);
    if (ev->kind == SKEP__KIND__KIND_NODE && ev->before != NULL)
        log_node((const Skep__Node *)ev->before, (const Skep__Node *)ev->after);
}
