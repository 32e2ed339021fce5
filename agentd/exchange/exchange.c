/* Connects to the managers that carry calls to this host's engine, and polls them for calls. The
 * leader names these managers in its answers to the logs query. A connection stays open while there
 * are calls, and a while longer. */
#include "agentd/exchange/exchange.h"

#include <string.h>
#include <utlist.h>

#include "agentd/worker/plain.h"
#include "common/log.h"
#include "common/message.h"

struct exchange_link {
    struct exchange_link *prev, *next;
    struct agent *ag;
    char address[REMOTES_ADDRESS_BYTES_MAX];
    struct rpc_client *client;
    struct link_item *calls;
    uint64_t busy_ms; /* when the link last had a call */
};

struct link_item {
    struct link_item *prev, *next;
    struct exchange_link *link;
    char id[ID_CHARS + 1];
    struct exchange_call *call;
};

static void attend(struct exchange_link *l);

static void link_free(struct exchange_link *l)
{
    struct link_item *i, *next;

    DL_DELETE(l->ag->exchange.links, l);
    DL_FOREACH_SAFE(l->calls, i, next)
    {
        exchange_call_free(i->call);
        l->ag->exchange.call_count--;
        free(i);
    }
    rpc_client_free(l->client); /* cancels the RPCs in flight */
    free(l);
}

static void on_call_done(void *ctx)
{
    struct link_item *i = ctx;

    DL_DELETE(i->link->calls, i);
    i->link->ag->exchange.call_count--;
    i->link->busy_ms = loop_now_ms(i->link->ag->loop);
    free(i);
}

static void take_offer(struct exchange_link *l, const Skep__ExchangeOffer *o)
{
    struct exchange_call_options co = {
        .ag = l->ag, .client = l->client, .offer = o, .done = on_call_done
    };
    struct link_item *i;

    DL_FOREACH(l->calls, i)
    {
        if (strcmp(i->id, o->exchange_id) == 0)
            return; /* a repeated offer */
    }
    if (!id_valid(o->exchange_id) || o->request == NULL)
        return; /* the manager gives the exchange up eventually */
    i = xcalloc(1, sizeof(*i));
    i->link = l;
    memcpy(i->id, o->exchange_id, sizeof(i->id));
    DL_APPEND(l->calls, i);
    l->ag->exchange.call_count++;
    co.full = l->ag->exchange.call_count > EXCHANGE_CALLS_MAX;
    co.ctx = i;
    i->call = exchange_call_start(&co);
    log_debug("exchange", "manager=%s method=%s path=%s", l->address, o->request->method,
              o->request->path);
}

static void on_attended(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct exchange_link *l = ctx;
    ProtobufCMessage *m = NULL;
    uint64_t now_ms = loop_now_ms(l->ag->loop);

    if (rc == -ERR_CANCELED)
        return; /* l is being freed */
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__exchange_attend_response__descriptor, &m, NULL);
    if (rc < 0 && rc != -ERR_STALE) {
        log_debug("exchange.attend", "manager=%s error=\"%s\"", l->address, err_message(e, rc));
        link_free(l);
        return;
    }
    const Skep__ExchangeAttendResponse *r = (const Skep__ExchangeAttendResponse *)m;

    for (size_t i = 0; r != NULL && i < r->n_offers; i++)
        take_offer(l, r->offers[i]);
    message_free(m);
    if (l->calls != NULL)
        l->busy_ms = now_ms;
    if (now_ms - l->busy_ms > EXCHANGE_IDLE_MS)
        link_free(l);
    else
        attend(l);
}

static void attend(struct exchange_link *l)
{
    Skep__ExchangeAttendRequest m = SKEP__EXCHANGE_ATTEND_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_EXCHANGE_ATTEND,
                             .body = &m.base,
                             .deadline_ms = 2 * EXCHANGE_ATTEND_MS };

    m.wait_ms = EXCHANGE_ATTEND_MS;
    if (rpc_call_start(l->client, &r, on_attended, l, NULL) < 0)
        link_free(l); /* the leader will name this manager again */
}

static void link_open(struct agent *ag, const char *address)
{
    char url[REMOTES_ADDRESS_BYTES_MAX + 16];
    struct rpc_client_options o = { .url = url,
                                    .tls = ag->membership.tls,
                                    .server_role = TLS_ROLE_MANAGER };
    struct exchange_link *l;
    size_t count = 0;

    DL_FOREACH(ag->exchange.links, l)
    {
        if (strcmp(l->address, address) == 0)
            return;
        count++;
    }
    if (count >= EXCHANGE_LINKS_MAX || strlen(address) >= REMOTES_ADDRESS_BYTES_MAX)
        return;
    link_url(ag, address, url, sizeof(url));
    struct rpc_client *client = rpc_client_new(ag->rpc, &o, NULL);
    if (client == NULL)
        return; /* the leader will name this manager again */
    l = xcalloc(1, sizeof(*l));
    l->ag = ag;
    l->client = client;
    l->busy_ms = loop_now_ms(ag->loop);
    plain_format(l->address, sizeof(l->address), "%s", address);
    DL_APPEND(ag->exchange.links, l);
    attend(l);
}

void exchange_apply(struct agent *ag, const Skep__LogSubscriptionsResponse *resp)
{
    for (size_t i = 0; i < resp->n_exchange_managers; i++)
        link_open(ag, resp->exchange_managers[i]);
}

void exchange_drop(struct agent *ag)
{
    struct exchange_link *l, *next;

    DL_FOREACH_SAFE(ag->exchange.links, l, next)
    {
        link_free(l);
    }
}
