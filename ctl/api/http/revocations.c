#include "ctl/api/http/revocations.h"

#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "common/backoff.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/mem.h"
#include "common/thread.h"
#include "ctl/client/objects.h"

struct refused {
    char *name;
    int64_t until_ns; /* certificates issued after this time are valid */
    int64_t deployers_until_ns;
};

struct users {
    struct client_options options;
    users_changed_fn *changed;
    void *ctx;
    pthread_mutex_t lock;
    size_t count;
    struct refused *list;
};

/* The managers are not told that a certificate is a deployer's. A restored state may have an admin
 * of the same name, whose rights that certificate must not get. */
int64_t users_deployers_refused_until(const Skep__User *user)
{
    return user->deployer != NULL ? user->refused_until
                                  : MAX(user->refused_until, user->created_at);
}

static void take(struct users *u, const Skep__Cluster *cluster)
{
    struct refused *list = xcalloc(cluster->n_users + 1, sizeof(*list)), *old;
    size_t count = 0, old_count;

    for (size_t i = 0; i < cluster->n_users; i++) {
        const Skep__User *user = cluster->users[i];

        list[count++] = (struct refused){ xstrdup(user->name), user->refused_until,
                                          users_deployers_refused_until(user) };
    }
    (void)pthread_mutex_lock(&u->lock);
    old = u->list;
    old_count = u->count;
    u->list = list;
    u->count = count;
    (void)pthread_mutex_unlock(&u->lock);
    for (size_t i = 0; i < old_count; i++)
        free(old[i].name);
    free(old);
}

bool users_allowed(struct users *u, const struct tls_user *user)
{
    bool allowed = true;

    (void)pthread_mutex_lock(&u->lock);
    for (size_t i = 0; i < u->count; i++) {
        const struct refused *r = &u->list[i];

        if (strcmp(r->name, user->name) == 0)
            allowed &= user->issued_ns > (user->deployer ? r->deployers_until_ns : r->until_ns);
    }
    (void)pthread_mutex_unlock(&u->lock);
    return allowed;
}

/* Waits for the next change of the cluster object. With *since 0, only fetches the current
 * version. */
static int watch(struct context *c, uint64_t *since, struct err *e)
{
    Skep__Kind kind = SKEP__KIND__KIND_CLUSTER;
    Skep__WatchRequest body = SKEP__WATCH_REQUEST__INIT;
    struct client_request r = { .method = METHOD(WATCH),
                                .body = &body.base,
                                .wait_ms = *since > 0 ? USERS_WAIT_MS : 0 };
    ProtobufCMessage *m = NULL;
    int rc;

    body.since = *since;
    body.kinds = &kind;
    body.n_kinds = 1;
    body.wait_ms = r.wait_ms;
    rc = client_call(c->client, &r, c->arena, &m, e);
    if (rc == 0)
        *since = ((const Skep__WatchResponse *)m)->version;
    return rc;
}

static void follow(struct users *u, struct context *c)
{
    Skep__Cluster *cluster;
    struct err e = { 0 };
    uint64_t since = 0;

    while (watch(c, &since, &e) == 0 && cluster_get(c, &cluster, &e) == 0) {
        take(u, cluster);
        if (u->changed(u->ctx, c, cluster, &e) < 0)
            break;
        arena_reset(c->arena);
    }
    log_debug("api.users", "error=\"%s\" next=\"asked again\"", e.message);
}

static void *run(void *ctx)
{
    struct users *u = ctx;
    uint64_t failed_ms = clock_now_ms();

    for (;;) {
        uint64_t began_ms = clock_now_ms();
        struct arena arena = { 0 };
        struct context c = { .arena = &arena, .client = client_open(&u->options, NULL) };

        if (c.client != NULL)
            follow(u, &c);
        client_close(c.client);
        arena_deinit(c.arena);
        uint64_t now_ms = clock_now_ms();

        if (now_ms - began_ms > USERS_RETRY_MS_MAX)
            failed_ms = now_ms;
        (void)usleep(backoff_elapsed_ms(now_ms - failed_ms, USERS_RETRY_MS, USERS_RETRY_MS_MAX) *
                     1000);
    }
    return NULL;
}

struct users *users_new(struct context *c, const struct client_options *o,
                        users_changed_fn *changed, void *ctx, struct err *e)
{
    struct users *u = xcalloc(1, sizeof(*u));
    Skep__Cluster *cluster = NULL;
    int rc = cluster_get(c, &cluster, e);

    u->options = *o;
    u->changed = changed;
    u->ctx = ctx;
    (void)pthread_mutex_init(&u->lock, NULL);
    if (rc == 0)
        take(u, cluster);
    if (rc == 0 && thread_start(run, u, NULL, e) == 0)
        return u;
    free(u->list);
    free(u);
    return NULL;
}
