/* Announces that this node leaves its swarm. The managers take its tasks out of the balancers,
 * replace them elsewhere, and count the node as gone as soon as it is. It asks them again until it
 * has no task left, for LEAVING_MS at most. When no manager answers, or they do not know this
 * request, it leaves at once; the managers then miss its heartbeats, as after a crash. */

#include "common/log.h"
#include "common/message.h"
#include "managerd/host/internal.h"

enum {
    LEAVING_MS = 8 * 1000, /* most tasks stop within this time */
    SILENCE_MS = 4000,     /* give up without any answer */
    CALL_MS = 2000,
    AGAIN_MS = 250,
};

struct leaving {
    struct host *host; /* NULL: ended, except for a call in flight */
    leaving_done_fn *done;
    struct identity *id; /* with the managers' current addresses */
    char address[MANAGER_ADDRESS_MAX];
    size_t next, silent_count; /* the manager to ask next; how often one did not answer */
    uint64_t until_ms;
    bool asking, heard;
    bool left; /* the tasks are gone or took too long: the managers are told so */
    struct loop_timer timer;
};

static void end(struct leaving *l)
{
    loop_timer_cancel(l->host->loop, &l->timer);
    l->host->leaving = NULL;
    l->host = NULL;
    identity_free(l->id);
    if (!l->asking)
        free(l);
}

void leaving_cancel(struct host *host)
{
    if (host->leaving != NULL)
        end(host->leaving);
}

static void finish(struct leaving *l)
{
    struct host *host = l->host;
    leaving_done_fn *done = l->done;

    end(l);
    done(host);
}

static void ask(void *ctx, uint64_t now_ms);

static void ask_later(struct leaving *l, uint64_t wait_ms)
{
    loop_timer_set(l->host->loop, &l->timer, loop_now_ms(l->host->loop) + wait_ms, ask, l);
}

static void ask_another(struct leaving *l, const char *leader)
{
    const char *address = leader[0] != '\0' ? leader : identity_manager(l->id, l->next++);

    (void)snprintf(l->address, sizeof(l->address), "%s", address != NULL ? address : "");
    ask_later(l, leader[0] != '\0' ? 0 : AGAIN_MS);
}

static uint32_t tasks_left(const Skep__Response *response)
{
    ProtobufCMessage *message = NULL;
    uint32_t tasks = 0;

    if (rpc_decode(&response->body, &skep__heartbeat_response__descriptor, &message, NULL) < 0)
        return 0;
    tasks = ((const Skep__HeartbeatResponse *)message)->tasks;
    message_free(message);
    return tasks;
}

static void take_answer(struct leaving *l, uint32_t tasks)
{
    uint64_t now_ms = loop_now_ms(l->host->loop);

    if (!l->heard)
        l->until_ms = now_ms + LEAVING_MS;
    l->heard = true;
    if (l->left) {
        finish(l);
        return;
    }
    l->left = tasks == 0 || now_ms >= l->until_ms;
    ask_later(l, l->left ? 0 : AGAIN_MS);
}

static void on_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct leaving *l = ctx;

    l->asking = false;
    if (l->host == NULL) {
        free(l);
    } else if (rc == 0) {
        take_answer(l, tasks_left(response));
    } else if (response == NULL) {
        l->silent_count++;
        ask_another(l, "");
    } else if (rc == -ERR_NOT_LEADER || rc == -ERR_UNAVAILABLE || rc == -ERR_BUSY) {
        ask_another(l, response->leader_address);
    } else {
        log_info("swarm.leaving", "error=\"%s\" next=\"leaving at once\"", err_message(e, rc));
        finish(l);
    }
}

static void ask(void *ctx, uint64_t now_ms)
{
    struct leaving *l = ctx;
    size_t managers = l->id->manager_count + l->id->former_count;
    Skep__HeartbeatRequest req = SKEP__HEARTBEAT_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_HEARTBEAT,
                             .body = &req.base,
                             .deadline_ms = CALL_MS };

    if (now_ms >= l->until_ms + CALL_MS || (!l->heard && l->silent_count >= managers)) {
        log_info("swarm.leaving", "error=\"no manager answers\" next=\"leaving at once\"");
        finish(l);
        return;
    }
    req.leaving = true;
    req.left = l->left;
    struct rpc_client *client = host_client(l->host, l->address, NULL);
    l->asking = client != NULL && rpc_call_start(client, &r, on_answer, l, NULL) == 0;
    if (!l->asking) {
        l->silent_count++;
        ask_another(l, "");
    }
}

void leaving_start(struct host *host, leaving_done_fn *done)
{
    const char *leader = replica_leader_address(host->replica);
    struct identity *id = NULL;

    if (identity_load(host->state_dir, &id, NULL) < 0) {
        done(host);
        return;
    }
    struct leaving *l = xcalloc(1, sizeof(*l));

    *l = (struct leaving){
        .host = host, .done = done, .id = id, .until_ms = loop_now_ms(host->loop) + SILENCE_MS
    };
    host->leaving = l;
    ask_another(l, leader);
    ask_later(l, 0);
}
