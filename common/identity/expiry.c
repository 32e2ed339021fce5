#include "common/identity/expiry.h"

#include <stdlib.h>

#include "common/clock.h"
#include "common/identity/enrol.h"
#include "common/identity/local_manager.h"
#include "common/identity/renew.h"
#include "common/log.h"
#include "common/random.h"

enum { ROUND_MS = 10 * 1000, LOG_MS = 60 * 1000 };

struct expiry {
    struct rpc *rpc;
    struct loop *loop;
    struct expiry_options o;
    struct loop_timer timer;
    uint64_t stamp; /* of the identity whose end is known */
    int64_t not_after_ns;
    size_t next;        /* the manager to ask next in this round */
    uint64_t logged_ms; /* when the last round began whose failures were logged; 0: never */
    bool logs;          /* this round's are */
    struct tls_context *tls;
    struct rpc_client *client;
};

static void on_timer(void *ctx, uint64_t now_ms);

static void wake_in(struct expiry *x, uint64_t ms)
{
    loop_timer_set(x->loop, &x->timer, loop_now_ms(x->loop) + ms, on_timer, x);
}

static void end_round(struct expiry *x)
{
    x->next = 0;
    wake_in(x, ROUND_MS / 2 + random_u64() % (ROUND_MS / 2));
}

static void disconnect(struct expiry *x)
{
    rpc_client_free(TAKE_PTR(x->client));
    tls_context_free(TAKE_PTR(x->tls));
}

static void on_answer(void *ctx, int rc, const struct err *e)
{
    struct expiry *x = ctx;

    if (rc == 0)
        log_info("certificate.recovered", "next=renew");
    else if (x->logs && rc != -ERR_CONFLICT && rc != -ERR_CANCELED)
        log_warn("certificate.expired",
                 "error=\"%s\" next=retry remedy=\"if the clock is right, run 'ctl swarm renew' on "
                 "a manager\"",
                 err_message(e, rc));
    wake_in(x, 0);
}

static int ask(struct expiry *x, const struct identity *id, const char *address, struct err *e)
{
    const struct tls_context_options tls = { .check = TLS_CHECK_SERVER,
                                             .root_ca_pem = id->root_ca_pem };
    struct enrol_remote remote;
    struct rpc_client_options o = { .url = remote.url, .server_role = TLS_ROLE_MANAGER };
    int rc = enrol_parse_remote(address, &remote, e);

    if (rc < 0)
        return rc;
    o.tls = x->tls = tls_context_new(&tls, e);
    x->client = x->tls != NULL ? rpc_client_new(x->rpc, &o, e) : NULL;
    if (x->client == NULL)
        return -ERR_UNAVAILABLE;
    return renew_expired_start(x->client, x->o.state_dir, id, on_answer, x, e);
}

/* Returns address n of a round, or NULL after the last. */
static const char *manager_at(const struct expiry *x, const struct identity *id,
                              const struct local_manager *own, size_t n)
{
    if (own->local[0] != '\0' && n-- == 0)
        return own->local;
    if (n < x->o.join_count)
        return x->o.join[n];
    n -= x->o.join_count;
    return n < id->manager_count + id->former_count ? identity_manager(id, n) : NULL;
}

/* Returns this host's identity if its certificate has expired, else NULL. */
static struct identity *load_expired(struct expiry *x)
{
    uint64_t stamp = identity_stamp(x->o.state_dir);
    struct identity *id = NULL;

    if (stamp == 0 || (stamp == x->stamp && clock_wall_ns() < x->not_after_ns) ||
        identity_load(x->o.state_dir, &id, NULL) < 0)
        return NULL;
    x->stamp = stamp;
    x->not_after_ns = id->tls.not_after_ns;
    if (clock_wall_ns() >= x->not_after_ns)
        return id;
    identity_free(id);
    return NULL;
}

static void on_timer(void *ctx, uint64_t now_ms)
{
    struct expiry *x = ctx;
    struct err e = { 0 };

    disconnect(x);
    struct identity *id = load_expired(x);

    if (id == NULL) {
        end_round(x);
        return;
    }
    if (x->next == 0) {
        x->logs = x->logged_ms == 0 || now_ms - x->logged_ms >= LOG_MS;
        x->logged_ms = x->logs ? now_ms : x->logged_ms;
    }
    const struct local_manager own = local_manager_read(x->o.run_dir);
    const char *address = manager_at(x, id, &own, x->next++);
    int rc = address != NULL ? ask(x, id, address, &e) : 0;

    if (address == NULL)
        end_round(x);
    else if (rc < 0)
        on_answer(x, rc, &e);
    identity_free(id);
}

struct expiry *expiry_new(struct rpc *rpc, struct loop *l, const struct expiry_options *o)
{
    struct expiry *x = xcalloc(1, sizeof(*x));

    x->rpc = rpc;
    x->loop = l;
    x->o = *o;
    wake_in(x, 0);
    return x;
}

void expiry_free(struct expiry *x)
{
    if (x == NULL)
        return;
    disconnect(x); /* first: the cancelled call sets the timer */
    loop_timer_cancel(x->loop, &x->timer);
    free(x);
}
