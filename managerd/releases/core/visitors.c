/* Compares the requests to a project's routes with those before its release. */
#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/text.h"
#include "managerd/releases/core/look.h"

enum {
    ROUTES_MAX = 500, /* with requests; their baselines must fit one object */
    UNKNOWN_PPM = PPM / 5,
    DOUBTFUL_PPM = PPM / 10, /* the old tasks may be what fails, so they must have gone */
    FAILING_PPM = PPM / 3,   /* the route cannot tell whether a release is worse */
    WEIGHT_MS = 15 * 60 * 1000,
    ECHO_MS = 120 * 1000,
    PRESENT_MS = 10 * 1000,
    ACQUITTAL_MIN = 5,
    REQUESTS_MIN = 20,
};

struct visited {
    const char *route;
    const struct recent *recent;
    uint32_t baseline_ppm;
};

static uint32_t baseline_of(const Skep__Release *r, const char *route)
{
    for (size_t i = 0; i < r->n_baselines; i++) {
        if (strcmp(r->baselines[i]->route, route) == 0)
            return r->baselines[i]->failing_ppm;
    }
    return UNKNOWN_PPM;
}

/* The list ends with an empty entry. */
static const struct visited *routes_visited(const struct release_look *l)
{
    struct visited *all = arena_array(l->arena, ROUTES_MAX + 1, sizeof(*all));
    size_t count = 0;

    EACH_MEMBER (m, l) {
        const struct service_traffic *s =
            l->traffic != NULL ? traffic_of_service(l->traffic, m->service->id) : NULL;

        for (size_t i = 0; s != NULL && i < s->route_count && count < ROUTES_MAX; i++) {
            const struct counted_route *r = &s->routes[i];

            if (r->traffic != NULL)
                all[count++] = (struct visited){ r->route, &r->traffic->recent,
                                                 baseline_of(l->release, r->route) };
        }
    }
    all[count] = (struct visited){ 0 };
    return all;
}

void release_note_baselines(const struct release_look *l, const Skep__HistoryEntry *base)
{
    /* The requests that hung in a bad release go on failing after its rollback. */
    const bool echoes = (base->cause == SKEP__HISTORY_ENTRY__CAUSE__ROLLBACK ||
                         base->cause == SKEP__HISTORY_ENTRY__CAUSE__AUTOMATIC_ROLLBACK) &&
                        l->env->wall_ns - base->created_at < ECHO_MS * TEXT_NS_PER_MS;
    const uint64_t now_ms = l->env->now_ms;
    uint64_t all = 0, failing = 0;

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        Skep__RouteBaseline *b = MESSAGE_NEW(l->arena, route_baseline);
        const uint64_t weight =
            recent_since(v->recent, now_ms - MIN(now_ms, (uint64_t)WEIGHT_MS)).requests;

        b->route = (char *)v->route;
        b->failing_ppm = recent_baseline_ppm(v->recent, now_ms);
        const struct recent_count last =
            recent_since(v->recent, now_ms - MIN(now_ms, (uint64_t)PRESENT_MS));

        if (echoes && (last.requests == 0 || last.failed < last.requests))
            b->failing_ppm = MIN(b->failing_ppm, (uint32_t)FAILING_PPM);
        LIST_ADD(l->arena, l->release->n_baselines, l->release->baselines, b);
        all += weight;
        failing += b->failing_ppm > FAILING_PPM ? weight : 0;
    }
    l->release->repairs = failing > 0 && 2 * failing >= all;
}

static char *describe(const struct release_look *l, const struct visited *v, struct recent_count c)
{
    return arena_printf(l->arena,
                        "%" PRIu64 " of the last %" PRIu64 " requests to https://%s failed",
                        c.failed, c.requests, v->route);
}

static struct recent_count rise_of(const struct release_look *l, const struct visited *v)
{
    const struct release_watch *w = l->watch;
    const bool waits = v->baseline_ppm > DOUBTFUL_PPM || l->release->corrected;

    if (v->baseline_ppm > FAILING_PPM)
        return (struct recent_count){ 0 };
    return recent_rise(v->recent, v->baseline_ppm, MAX(w->counted_ms, waits ? w->step_ms : 0));
}

const char *release_failing_requests(const struct release_look *l, bool confirm)
{
    const struct release_watch *w = l->watch;
    const char *text = NULL;

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        const struct recent_count rise = rise_of(l, v);
        const struct recent_count later = recent_since(v->recent, w->suspect_ms);

        if (rise.failed == 0 || (confirm && later.failed == 0) ||
            (later.requests >= ACQUITTAL_MIN && confirm && !recent_exceeds(later, v->baseline_ppm)))
            continue;
        if (text == NULL)
            text = describe(l, v, rise);
        if (confirm)
            LIST_ADD(l->arena, l->release->n_failed_routes, l->release->failed_routes,
                     (char *)v->route);
    }
    return text;
}

bool release_lacks_requests(const struct release_look *l)
{
    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        if (rise_of(l, v).failed > 0 &&
            recent_since(v->recent, l->watch->suspect_ms).requests < ACQUITTAL_MIN)
            return true;
    }
    return false;
}

bool release_sum_up(const struct release_look *l)
{
    Skep__Release *r = l->release;
    struct recent_count all = { 0 };
    uint64_t judged = 0;

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        const struct recent_count whole = recent_since(v->recent, l->watch->began_ms);
        const struct recent_count late =
            recent_since(v->recent, MAX(l->watch->counted_ms, l->watch->step_ms));

        all.requests += whole.requests;
        all.failed += whole.failed;
        judged += late.requests;
        if (!recent_exceeds(late, UNKNOWN_PPM))
            continue;
        if (r->repairs && r->n_failed_routes == 0)
            r->reason = arena_printf(l->arena, "the site still fails: %s", describe(l, v, late));
        else
            LIST_ADD(l->arena, r->n_notes, r->notes,
                     arena_printf(l->arena, "Warning: %s.", describe(l, v, late)));
        LIST_ADD(l->arena, r->n_failed_routes, r->failed_routes, (char *)v->route);
    }
    if (r->reason[0] != '\0')
        return false;
    r->state = judged < REQUESTS_MIN ? RELEASE(UNJUDGED) : RELEASE(PASSED);
    r->reason =
        judged < REQUESTS_MIN
            ? arena_printf(l->arena,
                           "it takes %d requests to its HTTPS routes, and there were %" PRIu64,
                           REQUESTS_MIN, judged)
            : arena_printf(l->arena, "%" PRIu64 " of the last %" PRIu64 " requests failed",
                           all.failed, all.requests);
    return true;
}
