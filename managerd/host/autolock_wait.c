/* Delays answers about a new unlock key until the managers' disks use it. A manager that was killed
 * before would otherwise start with the former key, or without one. The leader asks the other
 * managers, and names those that have not confirmed. */
#include <utlist.h>

#include "common/message.h"
#include "managerd/host/internal.h"
#include "managerd/store/store.h"
#include "proto/control.pb-c.h"

enum {
    WAIT_MS_MAX = 5000,
    MARGIN_MS = 500, /* time for the answer to arrive */
    LOOK_MS = 50,
    ASK_MS = 1000,
};

/* A manager whose disk has to get the new key. */
struct keeper {
    struct autolock_wait *wait;
    uint64_t raft_id;
    bool asked, follows;
};

struct autolock_wait {
    struct host *host; /* NULL: done was called, and only calls in flight are left */
    bool everywhere;
    uint64_t version, until_ms;
    struct keeper keepers[RAFT_MEMBERS_MAX];
    uint32_t keeper_count, in_flight;
    struct loop_timer timer;
    autolock_done_fn *done;
    void *ctx;
    struct autolock_wait *prev, *next;
};

static const char *name_of(const struct host *host, const struct raft_member *member)
{
    const Skep__Node *node = store_node(replica_store(host->replica), member->node_id.s);

    return node != NULL && node->description != NULL ? node->description->hostname
                                                     : member->node_id.s;
}

static void finish(struct autolock_wait *w, int rc)
{
    struct host *host = w->host;
    CLEANUP_ARENA struct arena arena = { 0 };
    char **missing = arena_array(&arena, w->keeper_count + 1, sizeof(*missing));
    size_t count = 0;

    for (uint32_t i = 0; i < w->keeper_count && rc == 0; i++) {
        const struct raft_member *member =
            raft_config_find(raft_node_config(replica_raft(host->replica)), w->keepers[i].raft_id);

        if (member != NULL && !w->keepers[i].follows)
            missing[count++] = arena_printf(
                &arena,
                "manager %s at %s has not confirmed the change of the unlock key: until it has "
                "followed, it starts with the key from before, or without one",
                name_of(host, member), replica_member_address(host->replica, member));
    }
    if (rc == 0 && w->everywhere)
        host->unlock_version_checked = MAX(host->unlock_version_checked, w->version);
    DL_DELETE(host->autolock_waits, w);
    loop_timer_cancel(host->loop, &w->timer);
    w->host = NULL;
    w->in_flight++; /* done() may end these calls */
    w->done(w->ctx, rc, missing, count);
    if (--w->in_flight == 0)
        free(w);
}

static void on_info(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct keeper *k = ctx;
    struct autolock_wait *w = k->wait;
    ProtobufCMessage *answer = NULL;

    (void)e; /* look() asks again while the manager is heard */
    w->in_flight--;
    k->asked = false;
    if (w->host == NULL) {
        if (w->in_flight == 0)
            free(w);
        return;
    }
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__info_response__descriptor, &answer, NULL);
    if (rc == 0)
        k->follows = ((const Skep__InfoResponse *)answer)->unlock_key_version >= w->version;
    message_free(answer);
}

static void ask(struct autolock_wait *w, struct keeper *k, const struct raft_member *member)
{
    Skep__InfoRequest body = SKEP__INFO_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_INFO,
                             .body = &body.base,
                             .deadline_ms = ASK_MS };
    struct rpc_client *client =
        peers_client(w->host->peers, replica_member_address(w->host->replica, member), NULL);

    if (client == NULL || rpc_call_start(client, &r, on_info, k, NULL) < 0)
        return;
    k->asked = true;
    w->in_flight++;
}

/* Asks the managers that have not confirmed the new key, and ends the wait when none is left. Does
 * not wait for managers that are not heard. */
static void look(void *ctx, uint64_t now_ms)
{
    struct autolock_wait *w = ctx;
    struct host *host = w->host;
    struct raft_status status;
    bool waiting = false;

    raft_node_status(replica_raft(host->replica), &status);
    for (uint32_t i = 0; i < w->keeper_count; i++) {
        struct keeper *k = &w->keepers[i];
        const struct raft_member *member =
            raft_config_find(raft_node_config(replica_raft(host->replica)), k->raft_id);

        if (k->raft_id == status.raft_id)
            k->follows = raft_node_unlock_version(replica_raft(host->replica)) >= w->version;
        if (k->follows || member == NULL || !replica_hears(host->replica, k->raft_id))
            continue;
        waiting = true;
        if (k->raft_id != status.raft_id && !k->asked)
            ask(w, k, member);
    }
    if (waiting && now_ms < w->until_ms)
        loop_timer_set(host->loop, &w->timer, now_ms + LOOK_MS, look, w);
    else
        finish(w, 0);
}

bool host_settle_keys(struct host *host, const struct autolock_settle *o)
{
    const Skep__Cluster *cluster = store_cluster(replica_store(host->replica));
    uint64_t now_ms = loop_now_ms(host->loop);
    struct raft_status status;

    if (replica_raft(host->replica) == NULL || cluster == NULL)
        return false;
    if (cluster->unlock_key_version <=
        (o->everywhere ? host->unlock_version_checked
                       : raft_node_unlock_version(replica_raft(host->replica))))
        return false;
    const struct raft_config *config = raft_node_config(replica_raft(host->replica));
    struct autolock_wait *w = xcalloc(1, sizeof(*w));

    raft_node_status(replica_raft(host->replica), &status);
    w->host = host;
    w->everywhere = o->everywhere;
    w->version = cluster->unlock_key_version;
    w->until_ms = now_ms + WAIT_MS_MAX;
    if (o->deadline_ms != 0)
        w->until_ms = MIN(w->until_ms, MAX(o->deadline_ms, now_ms + MARGIN_MS) - MARGIN_MS);
    w->done = o->done;
    w->ctx = o->ctx;
    for (uint32_t i = 0; i < config->member_count; i++) {
        if (o->everywhere || config->members[i].raft_id == status.raft_id)
            w->keepers[w->keeper_count++] =
                (struct keeper){ .wait = w, .raft_id = config->members[i].raft_id };
    }
    DL_APPEND(host->autolock_waits, w);
    autolock_follow(host);
    loop_timer_set(host->loop, &w->timer, now_ms, look, w);
    return true;
}

void autolock_drop(struct host *host)
{
    struct autolock_wait *w, *next;

    DL_FOREACH_SAFE(host->autolock_waits, w, next)
    {
        finish(w, -ERR_UNAVAILABLE);
    }
}
