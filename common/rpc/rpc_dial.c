#include "common/rpc/rpc_dial.h"

#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/inbox.h"
#include "common/ip.h"
#include "common/rpc/rpc_conn.h"
#include "common/thread.h"

/* A name lookup, which cannot be cancelled. The lookup thread frees it if the dial no longer waits;
 * otherwise the loop thread gets the answer and frees it. */
struct question {
    pthread_mutex_t lock;
    struct rpc_dial *dial; /* under the lock; NULL: the dial no longer waits */
    bool answered;         /* under the lock */
    struct inbox *inbox;
    char host[NI_MAXHOST], port[NI_MAXSERV];
    char urls[RPC_DIAL_ADDRESSES_MAX][NI_MAXHOST + NI_MAXSERV + 16];
    size_t count;
};

struct rpc_dial {
    struct rpc *rpc;
    char *url;                               /* in nng's form */
    char host[NI_MAXHOST], port[NI_MAXSERV]; /* "": nothing to look up */
    rpc_dialed_fn *done;
    void *ctx;
    nng_stream_dialer *dialer;
    nng_aio *aio;
    bool dialing;              /* until the result is taken from the inbox */
    bool timed_out;            /* the dialer's last attempt has */
    uint32_t repeats;          /* of the present attempt */
    struct question *question; /* the last lookup */
    size_t at;                 /* how many of its addresses were tried */
};

/* ---- names ---- */

static void question_free(struct question *q)
{
    (void)pthread_mutex_destroy(&q->lock);
    free(q);
}

static void resolve(struct question *q)
{
    struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM };
    struct addrinfo *list = NULL;
    char host[NI_MAXHOST];

    if (getaddrinfo(q->host, q->port, &hints, &list) != 0)
        return;
    for (const struct addrinfo *a = list; a != NULL && q->count < RPC_DIAL_ADDRESSES_MAX;
         a = a->ai_next) {
        if (getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof(host), NULL, 0, NI_NUMERICHOST) !=
            0)
            continue;
        (void)snprintf(q->urls[q->count++], sizeof(q->urls[0]),
                       a->ai_family == AF_INET6 ? "tcp://[%s]:%s" : "tcp://%s:%s", host, q->port);
    }
    freeaddrinfo(list);
}

static void on_answer(void *ctx, void *arg);

static void *ask(void *arg)
{
    struct question *q = arg;

    resolve(q);
    (void)pthread_mutex_lock(&q->lock);
    struct rpc_dial *d = q->dial;
    q->answered = true;
    if (d != NULL)
        inbox_post(q->inbox, on_answer, d, NULL);
    (void)pthread_mutex_unlock(&q->lock);
    if (d == NULL)
        question_free(q);
    return NULL;
}

static void forget_question(struct rpc_dial *d)
{
    struct question *q = TAKE_PTR(d->question);

    if (q == NULL)
        return;
    (void)pthread_mutex_lock(&q->lock);
    bool answered = q->answered;
    q->dial = NULL;
    (void)pthread_mutex_unlock(&q->lock);
    if (answered)
        question_free(q);
}

static void look_up(struct rpc_dial *d)
{
    struct question *q = xcalloc(1, sizeof(*q));

    forget_question(d);
    d->question = q;
    d->at = 0;
    ASSERT(pthread_mutex_init(&q->lock, NULL) == 0);
    q->dial = d;
    q->inbox = d->rpc->inbox;
    memcpy(q->host, d->host, sizeof(q->host));
    memcpy(q->port, d->port, sizeof(q->port));
    if (thread_start(ask, q, NULL, NULL) < 0)
        (void)ask(q); /* no thread is available: resolves here, blocking the loop */
}

/* ---- freeing dialers ---- */

/* nng 1.10 frees a dialer without waiting for a thread that is just completing its attempt, and
 * that thread then uses freed memory. No call tells when it is done, so a dialer whose attempt was
 * interrupted is kept for this long. The list belongs to the process, as nng's threads do. */
enum { RETIRED_MS = 30000 };

struct retired {
    nng_stream_dialer *dialer;
    uint64_t since_ms;
    struct retired *prev, *next;
};

static pthread_mutex_t retired_lock = PTHREAD_MUTEX_INITIALIZER;
static struct retired *retired; /* the oldest first */

static void retire(nng_stream_dialer *dialer)
{
    struct retired *last = xmalloc(sizeof(*last));

    *last = (struct retired){ .dialer = dialer, .since_ms = clock_now_ms() };
    nng_stream_dialer_close(dialer);
    (void)pthread_mutex_lock(&retired_lock);
    while (retired != NULL && retired->since_ms + RETIRED_MS < last->since_ms) {
        struct retired *first = retired;

        DL_DELETE(retired, first);
        nng_stream_dialer_free(first->dialer);
        free(first);
    }
    DL_APPEND(retired, last);
    (void)pthread_mutex_unlock(&retired_lock);
}

static void drop_dialer(struct rpc_dial *d)
{
    if (d->dialing || d->timed_out)
        retire(d->dialer);
    else if (d->dialer != NULL)
        nng_stream_dialer_free(d->dialer);
    d->dialer = NULL;
    d->timed_out = false;
}

/* ---- dialing ---- */

static int aim(struct rpc_dial *d, const char *url)
{
    drop_dialer(d);
    int rv = nng_stream_dialer_alloc(&d->dialer, url);
    if (rv == 0 && strncmp(url, "tcp", 3) == 0) /* a handshake waits for each small write */
        rv = nng_stream_dialer_set_bool(d->dialer, NNG_OPT_TCP_NODELAY, true);
    return rv;
}

static void dial(struct rpc_dial *d, uint32_t timeout_ms)
{
    d->dialing = true;
    d->repeats = 0;
    nng_aio_set_timeout(d->aio, (nng_duration)timeout_ms);
    nng_stream_dialer_dial(d->dialer, d->aio);
}

bool rpc_dial_next(struct rpc_dial *d)
{
    const struct question *q = d->question;

    while (q != NULL && d->at < q->count) {
        bool last = ++d->at == q->count;

        if (aim(d, q->urls[d->at - 1]) != 0)
            continue;
        dial(d, last ? RPC_CONNECT_MS_MAX : RPC_DIAL_NEXT_MS);
        return true;
    }
    return false;
}

static void on_answer(void *ctx, void *arg)
{
    struct rpc_dial *d = ctx;
    struct err why = { 0 };

    (void)arg;
    if (rpc_dial_next(d))
        return;
    (void)err_set(&why, ERR_UNAVAILABLE, "the name does not resolve");
    d->done(d->ctx, NULL, &why);
}

/* nng may poll a socket before it calls connect(), and then reports success while the connection
 * is still pending. A dead host would count as reached, so such an attempt is repeated. */
static bool repeat_if_pending(struct rpc_dial *d, nng_stream *stream)
{
    enum { REPEATS_MAX = 32 }; /* a connection that the peer resets at once looks the same */
    nng_sockaddr peer;

    if (strncmp(d->url, "tcp", 3) != 0 || d->repeats == REPEATS_MAX ||
        nng_stream_get_addr(stream, NNG_OPT_REMADDR, &peer) == 0)
        return false;
    nng_stream_free(stream);
    d->repeats++;
    d->dialing = true;
    nng_stream_dialer_dial(d->dialer, d->aio);
    return true;
}

static void on_dialed(void *ctx, void *arg)
{
    struct rpc_dial *d = ctx;
    int rv = nng_aio_result(d->aio);
    struct err why = { 0 };

    (void)arg;
    d->dialing = false;
    d->timed_out |= rv == NNG_ETIMEDOUT;
    nng_aio_wait(d->aio); /* its callback has posted, but may not have returned */
    if (rv == 0) {
        nng_stream *stream = nng_aio_get_output(d->aio, 0);

        if (!repeat_if_pending(d, stream))
            d->done(d->ctx, stream, &why);
        return;
    }
    if (rpc_dial_next(d))
        return;
    if (rv == NNG_ETIMEDOUT)
        (void)err_set(&why, ERR_UNAVAILABLE, "no connection within %d ms", RPC_CONNECT_MS_MAX);
    else if (rv == NNG_ECONNREFUSED && strncmp(d->url, "ipc", 3) == 0)
        (void)err_set(&why, ERR_UNAVAILABLE, "nobody listens there; is the daemon running?");
    else
        (void)rpc_nng_err(&why, rv);
    d->done(d->ctx, NULL, &why);
}

/* nng's thread. */
static void on_aio(void *arg)
{
    struct rpc_dial *d = arg;

    inbox_post(d->rpc->inbox, on_dialed, d, NULL);
}

/* A dialer is not used again after a timeout, because nng may still be completing that attempt. A
 * second one would corrupt its count of work: nng then panics, or freeing the dialer never ends. */
void rpc_dial_start(struct rpc_dial *d)
{
    if (d->host[0] != '\0') {
        look_up(d);
        return;
    }
    if (d->timed_out)
        ASSERT(aim(d, d->url) == 0); /* the url was valid, so this fails only without memory */
    dial(d, RPC_CONNECT_MS_MAX);
}

/* ---- beginning and end ---- */

/* Fills in host and port of "tcp://NAME:PORT"; leaves them empty for addresses and paths. */
static void find_name(struct rpc_dial *d)
{
    const char *host = strstr(d->url, "://") + 3, *colon = strrchr(host, ':');
    struct ip ip;

    if (strncmp(d->url, "tcp", 3) != 0 || colon == NULL || host[0] == '[' ||
        (size_t)(colon - host) >= sizeof(d->host) || strlen(colon + 1) >= sizeof(d->port))
        return;
    memcpy(d->host, host, (size_t)(colon - host));
    if (ip_parse(d->host, &ip, NULL) == 0)
        d->host[0] = '\0';
    (void)snprintf(d->port, sizeof(d->port), "%s", colon + 1);
}

struct rpc_dial *rpc_dial_new(struct rpc *rpc, const char *url, rpc_dialed_fn *done, void *ctx,
                              struct err *e)
{
    struct rpc_dial *d = xcalloc(1, sizeof(*d));

    d->rpc = rpc;
    d->url = xstrdup(rpc_nng_url(url));
    d->done = done;
    d->ctx = ctx;
    int rv = aim(d, d->url); /* validates the url, also one with a name */
    if (rv != 0) {
        (void)rpc_nng_err(e, rv);
        rpc_dial_free(d);
        return NULL;
    }
    find_name(d);
    ASSERT(nng_aio_alloc(&d->aio, on_aio, d) == 0); /* fails only without memory */
    return d;
}

void rpc_dial_free(struct rpc_dial *d)
{
    if (d == NULL)
        return;
    forget_question(d);
    if (d->dialer != NULL)
        nng_stream_dialer_close(d->dialer);
    if (d->aio != NULL) {
        nng_aio_wait(d->aio); /* not stop: nng's cancelling may touch what closing frees */
        /* Connected, but not yet handed over. */
        if (inbox_cancel(d->rpc->inbox, d) > 0 && d->dialing && nng_aio_result(d->aio) == 0)
            nng_stream_free(nng_aio_get_output(d->aio, 0));
        nng_aio_free(d->aio);
    }
    drop_dialer(d);
    free(d->url);
    rpc_bury(d->rpc, d);
}
