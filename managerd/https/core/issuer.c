#include "managerd/https/core/issuer.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/backoff.h"
#include "common/hash.h"
#include "common/map.h"
#include "common/message.h"
#include "common/text.h"
#include "managerd/https/core/quota.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/routes.h"
#include "managerd/store/levels.h"

enum {
    PROXY_START_MS = 15 * 1000,     /* a new name's check may fail for so long without an error */
    UNCHECKED_AFTER_MS = 30 * 1000, /* of failing checks */
    RECHECK_MS_MIN = 250,
    SLEEP_MS_MAX = 60 * 1000, /* the wall clock may jump */
    REFUSED_PAUSE_MS = 1000,
    REPORT_PAUSE_MS_MIN = 1000,
    REPORT_PAUSE_MS_MAX = 6 * 3600 * 1000,
};

/* The steps towards a name's certificate. They are not stored, so a new leader begins at IDLE.
 *
 *   IDLE      -> CHECKING    an order is due, and the CA's limits allow it
 *   CHECKING  -> CHECKED     the check has passed, or has failed so long that the CA is to judge
 *   CHECKING  -> IDLE        the check has failed, or the settings have changed
 *   CHECKED   -> RESERVING   there is room for an order, and its record is proposed
 *   CHECKED   -> IDLE        other orders have used the CA's limit up
 *   RESERVING -> RESERVED    the record is stored, so the order counts even if this leader fails
 *   RESERVING -> IDLE        the proposal was refused
 *   RESERVED  -> ORDERING    the order's job starts
 *   ORDERING  -> IDLE        the job has ended
 *
 * A name without a running job also returns to IDLE when its route goes or the settings change. */
enum step { IDLE, CHECKING, CHECKED, RESERVING, RESERVED, ORDERING };

static const bool transitions[ORDERING + 1][ORDERING + 1] = {
    [IDLE] = { [CHECKING] = true },
    [CHECKING] = { [CHECKED] = true, [IDLE] = true },
    [CHECKED] = { [RESERVING] = true, [IDLE] = true },
    [RESERVING] = { [RESERVED] = true, [IDLE] = true },
    [RESERVED] = { [ORDERING] = true, [IDLE] = true },
    [ORDERING] = { [IDLE] = true },
};

struct name {
    char *text;
    struct id id;          /* of its record; it follows from the text, so no name can get two */
    bool routed;           /* and without an own certificate */
    uint64_t spec_version; /* the newest of its services' */
    bool retry;            /* one of them was updated after the last order */
    bool by_dns;           /* the order after this check avoids the DNS provider's proxy */
    enum step step;
    uint64_t settings;          /* a hash of those that the step began with */
    Skep__Certificate *unsaved; /* is proposed until it is stored; the name waits meanwhile */
    bool proposed;
    struct failed_checks {
        bool any;
        uint64_t since_ms, retry_ms;
        uint64_t report_ms;
        uint32_t reports;
    } failed;
    int64_t requested_at; /* of the last request that was seen */
    struct question {     /* for renewal information; it runs beside the steps */
        bool open;
        uint64_t chain; /* a hash of the certificate that it is about */
        uint64_t next_ms;
        uint32_t misses;
    } question;
};

struct issuer {
    const struct issuer_ops *ops;
    void *ctx;
    struct name **names;
    size_t name_count, name_capacity;
    struct map by_text;
    size_t first; /* where a run begins, so that the names take turns */
    size_t checks, orders, questions;
    bool names_current, proposing;
    uint64_t due_ms, ran_ms, paused_until_ms;
};

struct pass {
    struct issuer *issuer;
    const struct core_env *env;
    struct store_tx *tx;
    struct acme_settings settings;
    struct quota *quota;
};

/* ---- the names ---- */

static bool has_text(const void *name, const void *text)
{
    return strcmp(((const struct name *)name)->text, text) == 0;
}

static struct name *get_name(struct issuer *is, const char *text)
{
    uint64_t hash = hash_str(text, 0);
    struct name *n = map_find(&is->by_text, hash, has_text, text);
    struct prng prng;

    if (n != NULL)
        return n;
    prng_init(&prng, hash);
    n = xmalloc(sizeof(*n));
    *n = (struct name){ .text = xstrdup(text), .id = id_from_prng(&prng) };
    map_add(&is->by_text, hash, n);
    ARRAY_RESERVE(is->names, is->name_count, is->name_capacity, 8);
    is->names[is->name_count++] = n;
    return n;
}

static void free_name(struct issuer *is, struct name *n)
{
    map_remove(&is->by_text, hash_str(n->text, 0), n);
    message_free((ProtobufCMessage *)n->unsaved);
    free(n->text);
    free(n);
}

static const Skep__Certificate *stored_record(const struct store *s, const struct name *n)
{
    return (const Skep__Certificate *)store_get(s, SKEP__KIND__KIND_CERTIFICATE, n->id.s);
}

static void update_names(struct issuer *is, const struct store *s)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct routed_name *routed;
    size_t count = routes_names(&a, s, &routed), kept = 0;

    for (size_t i = 0; i < is->name_count; i++)
        is->names[i]->routed = false;
    for (size_t i = 0; i < count; i++) {
        if (routed[i].secret_name[0] != '\0')
            continue;
        struct name *n = get_name(is, routed[i].name);

        n->routed = true;
        for (size_t k = 0; k < routed[i].route_count; k++)
            n->spec_version = MAX(n->spec_version, routed[i].routes[k].service->meta->spec_version);
    }
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_CERTIFICATE); o != NULL;
         o = store_next(s, o))
        get_name(is, ((const Skep__Certificate *)o)->name)->id = id_from_str(object_id(o));
    for (size_t i = 0; i < is->name_count; i++) {
        struct name *n = is->names[i];

        if (n->routed || n->step != IDLE || n->question.open || n->unsaved != NULL ||
            stored_record(s, n) != NULL)
            is->names[kept++] = n;
        else
            free_name(is, n);
    }
    is->name_count = kept;
    is->names_current = true;
}

struct issuer *issuer_new(const struct issuer_ops *ops, void *ctx)
{
    struct issuer *is = xcalloc(1, sizeof(*is));

    is->ops = ops;
    is->ctx = ctx;
    return is;
}

void issuer_free(struct issuer *is)
{
    if (is == NULL)
        return;
    for (size_t i = 0; i < is->name_count; i++)
        free_name(is, is->names[i]);
    map_deinit(&is->by_text);
    free(is->names);
    free(is);
}

/* ---- the steps ---- */

/* Returns the count of the limited places that a name takes in a step, or NULL if it takes none. */
static size_t *places_of(struct issuer *is, enum step step)
{
    switch (step) {
    case CHECKING:
        return &is->checks;
    case RESERVING:
    case RESERVED:
    case ORDERING:
        return &is->orders;
    case IDLE:
    case CHECKED:
        return NULL;
    }
    UNREACHABLE();
}

static void enter(struct issuer *is, struct name *n, enum step to)
{
    ASSERT(is != NULL);
    size_t *left = places_of(is, n->step), *taken = places_of(is, to);

    ASSERT(transitions[n->step][to]);
    ASSERT(left == NULL || *left > 0);
    if (left != NULL)
        (*left)--;
    if (taken != NULL)
        (*taken)++;
    n->step = to;
    ASSERT(is->checks <= ISSUER_CHECKS_MAX && is->orders <= ISSUER_ORDERS_MAX);
}

/* ---- a run ---- */

static void wake_at(const struct pass *p, uint64_t at_ms)
{
    p->issuer->due_ms = MIN(p->issuer->due_ms, at_ms);
}

/* Tells whether a wall time has come. If not, it asks for a run at that time. */
static bool has_come(const struct pass *p, int64_t at_ns)
{
    if (at_ns <= p->env->wall_ns)
        return true;
    int64_t wait_ms = (at_ns - p->env->wall_ns) / TEXT_NS_PER_MS + 1;

    wake_at(p, p->env->now_ms + (uint64_t)MIN(wait_ms, (int64_t)SLEEP_MS_MAX));
    return false;
}

static uint64_t chain_hash(const Skep__Certificate *c)
{
    return c->chain_pem.len > 0 ? hash_bytes(c->chain_pem.data, c->chain_pem.len, 0) : 0;
}

static void propose_record(const struct pass *p, struct name *n, Skep__Certificate c)
{
    const Skep__Certificate *stored = stored_record(p->env->store, n);

    c.id = n->id.s;
    c.name = n->text;
    /* An operator may have asked since c was made. Only a new certificate settles that. */
    if (stored != NULL && chain_hash(stored) == chain_hash(&c))
        c.requested_at = stored->requested_at;
    if (stored == NULL)
        store_tx_create(p->tx, &c.base);
    else
        store_tx_update(p->tx, &c.base, stored->meta->version, 0);
    n->proposed = true;
}

static void propose_account(const struct pass *p, struct arena *a)
{
    Skep__Cluster cluster = *store_cluster(p->env->store);
    Skep__AcmeAccount *account = p->issuer->ops->create_account(a);

    if (account != NULL) {
        account->binding = cluster.acme_account != NULL ? cluster.acme_account->binding : NULL;
        cluster.acme_account = account;
        store_tx_update(p->tx, &cluster.base, cluster.meta->version, 0);
    }
    wake_at(p, p->env->now_ms + REFUSED_PAUSE_MS);
}

static void start_job(const struct pass *p, const struct name *n, const Skep__Certificate *c,
                      enum issuer_job_kind kind)
{
    const Skep__DnsSettings *dns = dns_settings_of(p->env->store);
    /* Other names keep HTTP challenges, whose renewals do not depend on the provider. */
    bool by_provider = p->settings.hook[0] == '\0' &&
                       (n->text[0] == '*' || (n->by_dns && kind == JOB_ORDER)) &&
                       dns_settings_zone(dns, n->text) != NULL;
    const struct issuer_job job = { .kind = kind,
                                    .name = n->text,
                                    .directory = p->settings.directory,
                                    .hook = p->settings.hook,
                                    .account = store_cluster(p->env->store)->acme_account,
                                    .binding = p->settings.binding,
                                    .dns = by_provider ? dns : NULL,
                                    .chain_pem = c->chain_pem };

    p->issuer->ops->start(p->issuer->ctx, &job);
}

static void ask_if_due(const struct pass *p, struct name *n, const Skep__Certificate *c)
{
    if (n->question.open || level_of_cluster(p->env->store) < LEVEL_6 ||
        !advice_matters(c, &p->settings, p->env->wall_ns))
        return;
    if (p->env->now_ms < n->question.next_ms) {
        wake_at(p, n->question.next_ms);
    } else if (p->issuer->questions < ISSUER_QUESTIONS_MAX) {
        p->issuer->questions++;
        n->question.open = true;
        n->question.chain = chain_hash(c);
        start_job(p, n, c, JOB_QUESTION);
    }
}

static bool quota_allows(const struct pass *p, const struct name *n, const Skep__Certificate *c)
{
    return has_come(p, quota_wait(p->quota, n->text, c).until_ns);
}

static void check_if_due(const struct pass *p, struct name *n, const Skep__Certificate *c)
{
    /* Names that keep failing leave half of the places to the others. */
    bool keeps_failing = n->failed.any && p->env->now_ms - n->failed.since_ms >= PROXY_START_MS;
    size_t checks_max = keeps_failing ? ISSUER_CHECKS_MAX / 2 : ISSUER_CHECKS_MAX;

    if (!has_come(p, record_due_ns(c, &p->settings, p->env->wall_ns)) || !quota_allows(p, n, c))
        return;
    if (p->env->now_ms < n->failed.retry_ms) {
        wake_at(p, n->failed.retry_ms);
    } else if (dns_name_is_pending(p->env->store, n->text)) {
        /* Resolvers would remember that the name has no record. */
        wake_at(p, p->env->now_ms + RECHECK_MS_MIN);
    } else if (p->issuer->checks < checks_max) {
        enter(p->issuer, n, CHECKING);
        start_job(p, n, c, JOB_CHECK);
    }
}

static void start_over(struct issuer *is, struct name *n)
{
    ASSERT(n->step != CHECKING);
    if (n->step != IDLE)
        enter(is, n, IDLE);
    n->failed = (struct failed_checks){ 0 };
}

/* Takes the next step of a routed name that has no running job, and nothing left to store. */
static void take_step(const struct pass *p, struct name *n, Skep__Certificate *c)
{
    ASSERT(n->routed && n->unsaved == NULL);
    switch (n->step) {
    case IDLE:
        if (n->retry && record_retry_ns(c) < c->attempt_at) {
            c->attempt_at = record_retry_ns(c);
            propose_record(p, n, *c);
        } else {
            ask_if_due(p, n, c);
            check_if_due(p, n, c);
        }
        break;
    case CHECKED:
        if (!quota_allows(p, n, c)) {
            start_over(p->issuer, n);
        } else if (p->issuer->orders < ISSUER_ORDERS_MAX) {
            quota_add_order(p->quota, n->text, c);
            record_begin_order(c, !n->failed.any, p->env->wall_ns);
            propose_record(p, n, *c);
            enter(p->issuer, n, RESERVING);
        }
        break;
    case RESERVING: /* issuer_on_result() ends it */
        break;
    case RESERVED:
        n->retry = false;
        enter(p->issuer, n, ORDERING);
        start_job(p, n, c, JOB_ORDER);
        break;
    case CHECKING:
    case ORDERING:
        UNREACHABLE();
    }
}

static void advance(const struct pass *p, struct name *n)
{
    const Skep__Certificate *stored = stored_record(p->env->store, n);
    Skep__Certificate c = record_under(stored, &p->settings);
    uint64_t settings = hash_str(p->settings.both, 0);

    if (c.failures > 0 && n->spec_version > c.meta->version)
        n->retry = true;
    if (n->step == CHECKING || n->step == ORDERING)
        return;
    if (!n->routed || n->settings != settings ||
        (n->step == IDLE && c.requested_at != n->requested_at))
        start_over(p->issuer, n);
    if (n->step == IDLE)
        n->requested_at = c.requested_at;
    n->settings = settings;
    if (n->unsaved != NULL)
        propose_record(p, n, *n->unsaved);
    else if (n->routed)
        take_step(p, n, &c);
    else if (stored != NULL && has_come(p, record_kept_until_ns(stored)))
        store_tx_remove(p->tx, SKEP__KIND__KIND_CERTIFICATE, stored->id, stored->meta->version);
}

static void advance_all(const struct pass *p)
{
    struct issuer *is = p->issuer;
    size_t first = is->first;

    for (size_t i = 0; i < is->name_count && !store_tx_full(p->tx); i++) {
        size_t at = (first + i) % is->name_count, checks = is->checks;

        advance(p, is->names[at]);
        if (is->checks > checks)
            is->first = at + 1;
    }
}

void issuer_run(struct issuer *is, const struct core_env *env, struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct pass p = { is, env, tx, record_settings(&a, env->store),
                            quota_count(&a, env->store, env->wall_ns) };
    const Skep__Cluster *cluster = store_cluster(env->store);

    is->ran_ms = env->now_ms;
    is->due_ms = CORE_NEVER;
    if (!is->names_current)
        update_names(is, env->store);
    if (cluster == NULL || is->name_count == 0 || p.settings.is_rehearsal)
        return;
    if (cluster->acme_account == NULL || cluster->acme_account->thumbprint[0] == '\0')
        propose_account(&p, &a);
    else
        advance_all(&p);
    is->proposing = store_tx_action_count(tx) > 0;
}

uint64_t issuer_due_ms(const struct issuer *is)
{
    return is->proposing ? CORE_NEVER : MAX(is->due_ms, is->paused_until_ms);
}

/* ---- events and results ---- */

static bool updates_routed_service(const struct store_event *ev)
{
    if (ev->kind != SKEP__KIND__KIND_SERVICE || ev->after == NULL)
        return false;
    const Skep__Service *service = (const Skep__Service *)ev->after;

    return routes_in_spec(service->spec) && service->meta->spec_version == service->meta->version;
}

void issuer_on_event(struct issuer *is, const struct store_event *ev)
{
    if (ev->kind == SKEP__KIND__KIND_CLUSTER && ev->after != NULL &&
        ((const Skep__Cluster *)ev->after)->dns != NULL)
        is->due_ms = 0;
    if (ev->kind == SKEP__KIND__KIND_SECRET || (!routes_touched(ev) && !updates_routed_service(ev)))
        return;
    if (ev->kind == SKEP__KIND__KIND_SERVICE || ev->action == STORE_REMOVE)
        is->names_current = false;
    is->due_ms = 0;
}

void issuer_on_result(struct issuer *is, int rc)
{
    for (size_t i = 0; i < is->name_count; i++) {
        struct name *n = is->names[i];

        if (n->step == RESERVING && rc < 0)
            start_over(is, n);
        else if (n->step == RESERVING)
            enter(is, n, RESERVED);
        else if (n->proposed && rc == 0)
            message_free((ProtobufCMessage *)TAKE_PTR(n->unsaved));
        n->proposed = false;
    }
    if (rc < 0)
        is->paused_until_ms = is->ran_ms + REFUSED_PAUSE_MS;
    is->proposing = false;
    is->due_ms = 0;
}

/* Stores a check's error if it is new. The pauses grow, as the error may differ every time. */
static void report_check(struct name *n, const struct core_env *env, Skep__Certificate c,
                         const struct check_verdict *v)
{
    struct failed_checks *f = &n->failed;

    if (env->now_ms < f->report_ms || strcmp(c.error, v->error) == 0)
        return;
    f->report_ms = env->now_ms + backoff_ms(f->reports++, REPORT_PAUSE_MS_MIN, REPORT_PAUSE_MS_MAX);
    record_set_error(&c, v->reason, v->error, env->wall_ns);
    n->unsaved = (Skep__Certificate *)message_clone(&c.base);
}

/* Notes a failed check, and returns the name's next step. */
static enum step take_failed_check(struct name *n, const struct core_env *env,
                                   const Skep__Certificate *c, const struct check_result *r,
                                   const struct check_verdict *v)
{
    if (!n->failed.any)
        n->failed = (struct failed_checks){ .any = true, .since_ms = env->now_ms };
    uint64_t failing_ms = env->now_ms - n->failed.since_ms;

    n->failed.retry_ms = env->now_ms + MIN(RECHECK_MS_MIN + failing_ms / 8, (uint64_t)SLEEP_MS_MAX);
    bool unchecked =
        v->reason != REASON(ORDER_FAILED) &&
        record_allows_unchecked(c, v->outcome == CHECK_DOUBTFUL, n->retry, env->wall_ns);

    if (unchecked && failing_ms >= UNCHECKED_AFTER_MS)
        return CHECKED;
    /* `route renew` would take an error for the result, although the order is still to come. */
    if (r->error.code != 0 ||
        (failing_ms >= PROXY_START_MS && !(unchecked && c->requested_at != 0)))
        report_check(n, env, *c, v);
    return IDLE;
}

void issuer_on_check(struct issuer *is, const struct core_env *env, const char *name,
                     const struct check_result *r)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct name *n = get_name(is, name);
    const struct acme_settings settings = record_settings(&a, env->store);
    const Skep__Certificate c = record_under(stored_record(env->store, n), &settings);
    const struct check_verdict v = check_judge(&a, env->store, r);

    ASSERT(n->step == CHECKING);
    is->due_ms = 0;
    if (n->settings != hash_str(settings.both, 0)) {
        enter(is, n, IDLE);
        return;
    }
    /* The provider's proxy may demand a login or a certificate, or turn only the CA away. */
    n->by_dns = dns_name_is_proxied(dns_name_find(env->store, name)) &&
                !dns_settings_paused(env->store) && r->error.code == 0 &&
                (v.outcome != CHECK_PASSED || c.failures % 2 == 1);
    switch (n->by_dns ? CHECK_PASSED : v.outcome) {
    case CHECK_PASSED:
        n->failed = (struct failed_checks){ 0 };
        enter(is, n, CHECKED);
        break;
    case CHECK_DOUBTFUL:
    case CHECK_FAILED:
        enter(is, n, take_failed_check(n, env, &c, r, &v));
        break;
    }
}

void issuer_on_order(struct issuer *is, const struct core_env *env, const char *name,
                     const struct order_result *r)
{
    struct name *n = get_name(is, name);

    ASSERT(n->step == ORDERING);
    Skep__Certificate c = *stored_record(env->store, n);

    record_end_order(&c, r, !n->failed.any, env->wall_ns);
    n->unsaved = (Skep__Certificate *)message_clone(&c.base);
    start_over(is, n);
    is->due_ms = 0;
}

int64_t issuer_on_advice(struct issuer *is, const struct core_env *env, const char *name,
                         const struct advice *advice)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct name *n = get_name(is, name);
    const struct acme_settings settings = record_settings(&a, env->store);
    Skep__Certificate c = record_under(stored_record(env->store, n), &settings);
    struct question *q = &n->question;

    ASSERT(q->open);
    is->questions--;
    is->due_ms = 0;
    q->open = false;
    q->next_ms = env->now_ms + advice_pause_ms(advice, q->misses);
    q->misses = advice->unreachable ? q->misses + 1 : 0;
    if (n->step != IDLE || n->unsaved != NULL || q->chain != chain_hash(&c) ||
        !advice_matters(&c, &settings, env->wall_ns))
        return 0;
    int64_t moment_ns = advice_moment_ns(&c, advice, env->wall_ns);

    if (moment_ns == c.advised_at)
        return 0;
    c.advised_at = moment_ns;
    n->unsaved = (Skep__Certificate *)message_clone(&c.base);
    return moment_ns;
}
