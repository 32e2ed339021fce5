#include "managerd/https/core/quota.h"

#include <string.h>

#include "common/text.h"

#define HOUR (3600 * TEXT_NS_PER_S)
#define ORDERS_WINDOW (3 * HOUR)
#define DOMAIN_WINDOW (HOUR * 24 * 7)

enum {
    ORDERS_MAX = 300,
    DOMAIN_CERTIFICATES_MAX = 50,
    FAILURES_IN_WINDOW = 5, /* the usual delays allow no more for one name */
};

struct tally {
    unsigned count;
    int64_t falls_ns; /* when the oldest entry leaves the window */
};

struct domain {
    const char *name;
    struct tally certificates;
    struct domain *next;
};

struct quota {
    struct arena *arena;
    int64_t now_ns;
    bool applies;
    struct tally orders;
    struct domain *domains;
};

/* Returns the last two labels. That joins the domains under co.uk, but never splits a domain. */
static const char *domain_of(const char *name)
{
    while (strchr(name, '.') != strrchr(name, '.'))
        name = strchr(name, '.') + 1;
    return name;
}

static struct domain *find_domain(const struct quota *q, const char *name)
{
    const char *wanted = domain_of(name);
    struct domain *d = q->domains;

    while (d != NULL && strcmp(d->name, wanted) != 0)
        d = d->next;
    return d;
}

static void add(struct tally *t, unsigned count, int64_t until_ns)
{
    t->falls_ns = t->count == 0 ? until_ns : MIN(t->falls_ns, until_ns);
    t->count += count;
}

static void add_certificate(struct quota *q, const char *name, int64_t at_ns)
{
    struct domain *d = find_domain(q, name);

    if (d == NULL) {
        const struct domain fresh = { .name = domain_of(name), .next = q->domains };

        d = arena_dup(q->arena, &fresh, sizeof(fresh));
        q->domains = d;
    }
    add(&d->certificates, 1, at_ns + DOMAIN_WINDOW);
}

/* A time far ahead comes from a leader whose clock was wrong. */
static bool is_within(const struct quota *q, int64_t at_ns, int64_t window_ns)
{
    return at_ns > q->now_ns - window_ns && at_ns < q->now_ns + window_ns;
}

static bool is_issued(const Skep__Certificate *c)
{
    return strcmp(c->directory, LETS_ENCRYPT) == 0;
}

/* A first order without a result may have been issued, so the name keeps its place for retries. */
static bool holds_place(const struct quota *q, const Skep__Certificate *c)
{
    return !is_issued(c) && c->failures > 0 && is_within(q, c->meta->updated_at, DOMAIN_WINDOW);
}

static void count_record(struct quota *q, const Skep__Certificate *c)
{
    int64_t written_ns = c->meta->updated_at;

    if (c->failures > 0 && is_within(q, written_ns, ORDERS_WINDOW))
        add(&q->orders, MIN(c->failures, (unsigned)FAILURES_IN_WINDOW), written_ns + ORDERS_WINDOW);
    if (holds_place(q, c))
        add_certificate(q, c->name, written_ns);
    if (!is_issued(c))
        return;
    /* Let's Encrypt dates its certificates back by an hour. */
    int64_t issued_ns = MIN(written_ns, c->not_before + HOUR);
    bool renewed = issued_ns - c->meta->created_at > (c->not_after - c->not_before) / 2;

    if (is_within(q, issued_ns, ORDERS_WINDOW))
        add(&q->orders, 1, issued_ns + ORDERS_WINDOW);
    if (!renewed && is_within(q, issued_ns, DOMAIN_WINDOW))
        add_certificate(q, c->name, issued_ns);
}

struct quota *quota_count(struct arena *a, const struct store *s, int64_t now_ns)
{
    const struct acme_settings settings = record_settings(a, s);
    struct quota q = { .arena = a,
                       .now_ns = now_ns,
                       .applies = strcmp(settings.directory, LETS_ENCRYPT) == 0 };

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_CERTIFICATE);
         q.applies && o != NULL; o = store_next(s, o)) {
        const Skep__Certificate c = record_under((const Skep__Certificate *)o, &settings);

        count_record(&q, &c);
    }
    return arena_dup(a, &q, sizeof(q));
}

static bool needs_place(const struct quota *q, const Skep__Certificate *c)
{
    return !is_issued(c) && !holds_place(q, c);
}

struct quota_wait quota_wait(const struct quota *q, const char *name, const Skep__Certificate *c)
{
    const struct domain *d = needs_place(q, c) ? find_domain(q, name) : NULL;

    if (d != NULL && d->certificates.count >= DOMAIN_CERTIFICATES_MAX)
        return (struct quota_wait){
            "the order waits, because Let's Encrypt allows 50 new certificates a week for one "
            "domain; use a wildcard or an own certificate for that many names",
            d->certificates.falls_ns
        };
    if (q->orders.count >= ORDERS_MAX)
        return (struct quota_wait){
            "the order waits, because Let's Encrypt allows 300 orders in 3 hours",
            q->orders.falls_ns
        };
    return (struct quota_wait){ 0 };
}

void quota_add_order(struct quota *q, const char *name, const Skep__Certificate *c)
{
    if (!q->applies)
        return;
    add(&q->orders, 1, q->now_ns + ORDERS_WINDOW);
    if (needs_place(q, c))
        add_certificate(q, name, q->now_ns);
}
