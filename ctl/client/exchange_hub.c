#include "ctl/client/exchange_hub.h"

#include <string.h>

#include "common/random.h"
#include "common/thread.h"
#include "ctl/client/client.h"
#include "proto/exchange.pb-c.h"

enum {
    INBOX_RECORDS_MAX = 1 << 16, /* each exchange needs a few records */
    ATTEND_MS = 25 * 1000,
    CALL_MS = 10 * 1000,
};

static pthread_mutex_t hubs_lock = PTHREAD_MUTEX_INITIALIZER;
static struct exchange_hub *hubs; /* never freed */

/* ---- attending ---- */

static void attend(struct exchange_hub *h);

static void on_attended(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct exchange_hub *h = ctx;

    (void)response, (void)e;
    h->attending = false;
    if (rc == 0 && h->exchange_count > 0)
        /* Renews only on success: after an error the exchanges fail too, and the next exchange
         * starts attending again. */
        attend(h);
}

/* Tells the manager that this process is alive, as long as the process has exchanges. */
static void attend(struct exchange_hub *h)
{
    Skep__ExchangeAttendRequest m = SKEP__EXCHANGE_ATTEND_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_EXCHANGE_ATTEND,
                             .body = &m.base,
                             .deadline_ms = ATTEND_MS + CALL_MS };

    m.client_id = h->id.s;
    m.wait_ms = ATTEND_MS;
    h->attending = rpc_call_start(h->client, &r, on_attended, h, NULL) == 0;
}

void exchange_hub_count(struct exchange_hub *h, int change)
{
    h->exchange_count += (uint32_t)change;
    if (h->exchange_count > 0 && !h->attending && h->client != NULL)
        attend(h);
}

/* ---- life ---- */

static void *run(void *ctx)
{
    struct exchange_hub *h = ctx;
    int rc = loop_run(h->loop, NULL);

    (void)rc; /* fails only if the kernel cannot wait; every exchange then times out */
    return NULL;
}

static void hub_free(struct exchange_hub *h)
{
    inbox_free(h->inbox);
    rpc_client_free(h->client);
    rpc_free(h->rpc);
    loop_free(h->loop);
    free(h->name);
    free(h);
}

static int start(struct exchange_hub *h, struct client *c, struct err *e)
{
    h->loop = loop_new(e);
    h->inbox = h->loop != NULL ? inbox_new(h->loop, INBOX_RECORDS_MAX, e) : NULL;
    h->rpc = h->inbox != NULL && c != NULL ? rpc_new(h->loop, e) : NULL;
    h->client = h->rpc != NULL ? client_connect(c, h->rpc, e) : NULL;
    if (h->inbox == NULL || (c != NULL && h->client == NULL))
        return -e->code;
    (void)pthread_mutex_init(&h->lock, NULL); /* cannot fail */
    return thread_start(run, h, NULL, e);
}

struct exchange_hub *exchange_hub_get(struct client *c, struct err *e)
{
    const char *name = c != NULL ? client_name(c) : "";
    struct exchange_hub *h;
    struct prng prng;

    (void)pthread_mutex_lock(&hubs_lock);
    for (h = hubs; h != NULL && strcmp(h->name, name) != 0; h = h->next)
        ;
    if (h == NULL) {
        h = xcalloc(1, sizeof(*h));
        h->name = xstrdup(name);
        prng_init(&prng, random_u64());
        h->id = id_from_prng(&prng);
        if (start(h, c, e) < 0) {
            hub_free(h);
            h = NULL;
        } else {
            h->next = hubs;
            hubs = h;
        }
    }
    (void)pthread_mutex_unlock(&hubs_lock);
    return h;
}
