/* Handles METHOD_DNS_CONFIGURE, whose settings are stored only after a record was made with them.
 */
#include <stdlib.h>

#include "common/linux/job.h"
#include "common/message.h"
#include "common/thread.h"
#include "managerd/access/audit_calls.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/entrance/core/dns_configure.h"
#include "managerd/entrance/dns_records.h"
#include "managerd/https/dns/trial.h"

enum { CONFLICTS_MAX = 8 };

/* It lives in the arena of its call. */
struct change {
    struct incoming *in;
    ProtobufCMessage *answer; /* NULL until the trial has ended */
    unsigned conflicts;
};

struct dns_trial {
    struct change *change;
    struct job *thread;
    /* These belong to the job while it runs. */
    struct arena arena;
    const Skep__DnsSettings *settings;
    struct id value;
    bool has_news; /* a mere take-over is tried briefly, because visitors may be waiting for it */
    Skep__DnsConfigureResponse found;
    int rc;
    struct err error;
};

static void advance(struct change *c);

/* ---- the trial ---- */

static void free_trial(void *ctx)
{
    struct dns_trial *t = ctx;

    arena_deinit(&t->arena);
    free(t);
}

static void try_zones(void *ctx, struct job *thread)
{
    struct dns_trial *t = ctx;
    int cancel_fd = job_cancel_fd(thread);
    const struct provider p = { &t->arena, t->settings, &cancel_fd };

    thread_drop_priority(); /* the program would inherit it */
    skep__dns_configure_response__init(&t->found);
    t->rc = provider_try(&p, t->value.s, t->has_news, &t->found, &t->error);
}

static void on_tried(void *ctx)
{
    struct dns_trial *t = ctx;

    dns_of(calls_of(t->change->in))->trial = NULL;
    t->change->answer = message_clone_arena(&t->change->in->arena, &t->found.base);
    if (t->rc < 0)
        incoming_fail(t->change->in, t->rc, &t->error);
    else
        advance(t->change);
    free_trial(t);
}

static int start_trial(struct change *c, const Skep__DnsSettings *settings, struct err *e)
{
    struct calls *calls = calls_of(c->in);

    if (dns_of(calls)->trial != NULL)
        return err_set(
            e, ERR_PRECONDITION,
            "the leader is still trying other DNS settings; repeat this in a few minutes");
    struct dns_trial *t = xcalloc(1, sizeof(*t));
    const Skep__DnsSettings *given = ((Skep__DnsConfigureRequest *)c->in->request)->settings;

    t->has_news = given != NULL && protobuf_c_message_get_packed_size(&given->base) > 0;
    t->change = c;
    t->settings = (Skep__DnsSettings *)message_clone_arena(&t->arena, &settings->base);
    t->value = id_from_prng(&calls->prng);
    t->thread = job_launch(calls->loop, try_zones, on_tried, t, e);
    if (t->thread == NULL) {
        free_trial(t);
        return -ERR_BUSY;
    }
    dns_of(calls)->trial = t;
    return 0;
}

void dns_calls_drop(struct calls *calls)
{
    struct dns_trial *t = TAKE_PTR(dns_of(calls)->trial);
    struct err e = { 0 };

    if (t == NULL)
        return;
    incoming_fail(t->change->in,
                  err_set(&e, ERR_UNAVAILABLE, "the leader has changed during the trial"), &e);
    job_abandon(t->thread, 0, free_trial);
}

/* ---- the change ---- */

static void on_stored(void *ctx, int rc, const struct err *e)
{
    struct change *c = ctx;
    Skep__DnsConfigureResponse none = SKEP__DNS_CONFIGURE_RESPONSE__INIT;

    /* The leader writes the same objects. */
    if ((rc == -ERR_CONFLICT || rc == -ERR_EXISTS) && ++c->conflicts < CONFLICTS_MAX &&
        replica_leading(calls_of(c->in)->replica))
        advance(c);
    else if (rc < 0)
        incoming_fail(c->in, rc, e);
    else
        incoming_reply(c->in, c->answer != NULL ? c->answer : &none.base);
}

/* The change is also built before the trial, so that a wrong request reaches no provider. */
static void advance(struct change *c)
{
    struct replica *replica = calls_of(c->in)->replica;
    const struct core_env core = replica_env(replica);
    const struct control_env env = { .core = &core, .arena = &c->in->arena };
    const Skep__DnsSettings *settings = NULL;
    struct store_tx *tx = store_tx_new();
    struct err e = { 0 };
    int rc = dns_configure(&env, (Skep__DnsConfigureRequest *)c->in->request, tx, &settings, &e);
    /* After a conflict, the store would answer the same id with that conflict again. */
    const uint8_t *id = c->in->has_request_id && c->conflicts == 0 ? c->in->request_id : NULL;

    if (rc == 0)
        rc = replica_fit_level(replica, tx, &e);
    if (rc == 0 && settings != NULL && c->answer == NULL) {
        rc = start_trial(c, settings, &e);
    } else if (rc == 0) {
        audit_attach(c->in, tx);
        replica_propose(replica, tx, id, on_stored, c);
    }
    if (rc < 0)
        incoming_fail(c->in, rc, &e);
    store_tx_free(tx);
}

void dns_configure_call(struct incoming *in)
{
    struct change *c = ARENA_NEW(&in->arena, struct change);

    c->in = in;
    advance(c);
}
