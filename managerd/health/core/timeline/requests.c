/* Finds the spells in which a service's requests failed, and adds up each project's requests. */
#include <string.h>

#include "common/message.h"
#include "managerd/health/core/timeline/sources.h"
#include "managerd/store/revisions.h"

#define TOUCH_NS (5 * TEXT_NS_PER_S)    /* a shorter pause is no pause */
#define SILENCE_NS (90 * TEXT_NS_PER_S) /* a monitor may ask only once a minute */

enum {
    SPELL_ONE_IN = 20, /* a spell goes on while one of so many requests fails */
    TRAFFIC_MINUTES = 5,
    STACKS_MAX = 16,
};

struct span {
    int64_t from_ns, to_ns;
    uint64_t requests, failed;
};

struct requests {
    struct id service_id;
    struct span spell; /* from its first failure to its last; the timeline lacks its counts */
    struct span calm;  /* the successes since */
    struct span minute;
    bool recorded; /* the spell has an entry */
};

/* Takes out the requests up to a time, as if they had come evenly. */
static uint64_t take_until(struct span *p, int64_t ns)
{
    uint64_t part = ns <= p->from_ns ? 0 : p->requests;

    if (ns > p->from_ns && ns < p->to_ns)
        part =
            (uint64_t)((double)part * (double)(ns - p->from_ns) / (double)(p->to_ns - p->from_ns));
    p->requests -= part;
    p->from_ns = MAX(p->from_ns, ns);
    return part;
}

static void add_successes(struct requests *r, struct span good)
{
    if (good.requests > 0)
        r->calm.to_ns = MAX(r->calm.to_ns, good.to_ns);
    (void)take_until(&good, r->spell.from_ns);
    r->spell.requests += take_until(&good, r->spell.to_ns);
    r->calm.requests += good.requests;
}

/* The fewer the failures, the denser they must be. A steady 2 % hardly ever passes by chance. */
static bool is_outage(const struct span *p)
{
    return (p->failed >= 3 && p->failed == p->requests && p->to_ns - p->from_ns >= TEXT_NS_PER_S) ||
           (p->failed >= 6 && 2 * p->failed >= p->requests) ||
           (p->failed >= 20 && 10 * p->failed >= p->requests);
}

/* Moves the counts of a span into an entry. */
static void move_counts(struct sources *s, Skep__TimelineEntry *e, const char *stack,
                        struct span *p)
{
    size_t i = 0;

    while (i < e->n_counts && i < STACKS_MAX - 1 && strcmp(e->counts[i]->stack, stack) != 0)
        i++;
    if (i == e->n_counts) {
        LIST_ADD(&s->arena, e->n_counts, e->counts, MESSAGE_NEW(&s->arena, request_count));
        e->counts[i]->stack = (char *)(i < STACKS_MAX - 1 ? stack : "");
    }
    e->counts[i]->requests += p->requests;
    e->counts[i]->failed += p->failed;
    p->requests = p->failed = 0;
}

static void put_spell(struct sources *s, struct requests *r, const Skep__Service *service)
{
    struct span *p = &r->spell;

    if (r->recorded ? p->requests == 0 : !is_outage(p))
        return;
    s->at_ns = p->from_ns;
    Skep__TimelineEntry *e =
        source_entry(s, ENTRY(FAILED_REQUESTS), "requests-failed", service, "had requests fail");
    const Skep__TimelineEntry *last = source_latest(s, e);

    if (last != NULL && last->what->started_at - p->to_ns <= SILENCE_NS &&
        (p->from_ns - last->what->ended_at <= TOUCH_NS ||
         timeline_continues(s->timeline, s->store, last, p->from_ns)))
        e = (Skep__TimelineEntry *)message_clone_arena(&s->arena, &last->base);
    if (p->from_ns - e->what->ended_at > TOUCH_NS) {
        e->count++;
        e->what->ended_at = e->latest_at = p->from_ns;
    }
    e->lasted += MAX(p->to_ns - e->what->ended_at, 0) + MAX(e->what->started_at - p->from_ns, 0);
    e->what->started_at = MIN(e->what->started_at, p->from_ns);
    e->what->ended_at = MAX(e->what->ended_at, p->to_ns);
    e->what->severity = SOURCE_WARNING;
    move_counts(s, e, e->stack, p);
    r->recorded = true;
    timeline_put(s->timeline, s->store, e);
}

static void add_failures(struct sources *s, struct requests *r, struct span bad)
{
    const uint64_t between = take_until(&r->calm, bad.from_ns);

    bad.requests += take_until(&r->calm, bad.to_ns);
    if (bad.from_ns - r->spell.to_ns > (between > bad.failed ? TOUCH_NS : SILENCE_NS) ||
        r->spell.from_ns - bad.to_ns > SILENCE_NS ||
        (bad.to_ns > r->spell.to_ns && SPELL_ONE_IN * bad.failed < between + bad.requests)) {
        put_spell(s, r, store_service(s->store, r->service_id.s));
        r->spell = SPELL_ONE_IN * bad.failed < bad.requests ? (struct span){ 0 } : bad;
        r->recorded = false;
    } else {
        r->spell =
            (struct span){ MIN(r->spell.from_ns, bad.from_ns), MAX(r->spell.to_ns, bad.to_ns),
                           r->spell.requests + between + bad.requests,
                           r->spell.failed + bad.failed };
    }
}

void sources_on_requests(struct sources *s, const Skep__RouteCounts *m, int64_t now_ns)
{
    const struct traffic_counts c = traffic_counts_unpack(m);
    struct requests *r = source_memo(&s->requests, m->service_id, sizeof(*r));
    struct span good = { now_ns - m->age_ms * TEXT_NS_PER_MS, now_ns, c.served, 0 };
    struct span bad = { .to_ns = now_ns - MIN(m->failure_age_ms, m->age_ms) * TEXT_NS_PER_MS,
                        .failed = traffic_sum(c.failures, TRAFFIC_CAUSES) + c.stalled };

    /* Unanswered and stray requests count as they do for a watch. */
    if (c.served == 0 && r->calm.to_ns < good.from_ns - TOUCH_NS)
        bad.failed += c.unanswered;
    r->minute.requests += MAX(traffic_sum(c.statuses, TRAFFIC_CLASSES), bad.failed);
    r->minute.failed += bad.failed;
    if (bad.failed <= c.served)
        bad.failed -= MIN(c.stray, bad.failed);
    if (m->span_ms > 0)
        good.to_ns = MIN(good.from_ns + m->span_ms * TEXT_NS_PER_MS, now_ns);
    if (bad.failed > 0) {
        /* An older agent does not say when the failures began. */
        const uint64_t amid = m->span_ms > 0 ? MIN(m->served_amid, c.served) : c.served;
        const uint64_t before = MIN(m->served_before, c.served - amid);

        bad.from_ns =
            m->span_ms > 0 ? bad.to_ns - m->failure_span_ms * TEXT_NS_PER_MS : good.from_ns;
        bad.requests = bad.failed + amid;
        add_successes(r, (struct span){ good.from_ns, bad.from_ns, before, 0 });
        add_failures(s, r, bad);
        good = (struct span){ bad.to_ns, good.to_ns, c.served - amid - before, 0 };
    }
    add_successes(r, good);
}

static void put_minute(struct sources *s, struct requests *r, const Skep__Service *service)
{
    if (r->minute.requests == 0)
        return;
    s->at_ns = (s->minute - s->minute % TRAFFIC_MINUTES) * SOURCE_MINUTE_NS;
    Skep__TimelineEntry *e =
        source_entry(s, ENTRY(TRAFFIC), "traffic", store_cluster(s->store), "had requests");
    const Skep__TimelineEntry *last = source_latest(s, e);
    const char *stack = revisions_stack_name(service->spec);

    if (last != NULL && last->what->started_at == s->at_ns)
        e = (Skep__TimelineEntry *)message_clone_arena(&s->arena, &last->base);
    e->what->ended_at = s->at_ns + TRAFFIC_MINUTES * SOURCE_MINUTE_NS;
    move_counts(s, e, stack != NULL ? stack : "", &r->minute);
    timeline_put(s->timeline, s->store, e);
}

void sources_put_requests(struct sources *s, int64_t now_ns)
{
    size_t at = 0;

    for (struct requests *r = NULL; (r = map_each(&s->requests, &at)) != NULL;) {
        const Skep__Service *service = store_service(s->store, r->service_id.s);

        put_spell(s, r, service);
        if (now_ns / SOURCE_MINUTE_NS != s->minute)
            put_minute(s, r, service);
    }
    s->minute = now_ns / SOURCE_MINUTE_NS;
    arena_reset(&s->arena);
}

void source_end_requests(struct sources *s, const Skep__Service *service)
{
    struct requests *r = source_memo(&s->requests, service->id, sizeof(*r));

    put_spell(s, r, service);
    put_minute(s, r, service);
    source_forget(&s->requests, service->id);
}
