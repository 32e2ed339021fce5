/* Compares the requests to a project's routes with those before its release. */
#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "common/text_list.h"
#include "managerd/releases/core/look.h"

enum {
    ROUTES_MAX = 500, /* with requests; their baselines must fit one object */
    UNKNOWN_PPM = PPM / 5,
    DOUBTFUL_PPM = PPM / 10, /* the old tasks may be what fails, so they must have gone */
    FAILING_PPM = PPM / 3,   /* the route cannot tell whether a release is worse */
    WEIGHT_MS = 15 * 60 * 1000,
    ECHO_MS = 120 * 1000,
    PRESENT_MS = 10 * 1000,
    TREND_MS = 2 * RELEASE_CONFIRM_MS,
    GLIMPSE_MIN = 3,
    ACQUITTAL_MIN = 5,
    REQUESTS_MIN = 20,
};

struct visited {
    const char *route;
    const struct recent *recent;
    uint32_t baseline_ppm;
};

static uint64_t ago(const struct release_look *l, uint64_t span_ms)
{
    return l->env->now_ms - MIN(l->env->now_ms, span_ms);
}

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
    int64_t stopped_ns = INT64_MAX;

    EACH_MEMBER (m, l)
        stopped_ns = MIN(stopped_ns, release_member_stopped_at(l, m));
    /* What has failed since a stop says nothing about the former version. */
    const uint64_t until_ms =
        stopped_ns > l->env->wall_ns
            ? now_ms
            : ago(l, (uint64_t)(l->env->wall_ns - stopped_ns) / TEXT_NS_PER_MS);

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        Skep__RouteBaseline *b = MESSAGE_NEW(l->arena, route_baseline);
        const uint64_t weight = recent_since(v->recent, ago(l, WEIGHT_MS)).requests;
        const struct recent before =
            until_ms < now_ms ? recent_until(v->recent, until_ms) : *v->recent;

        b->route = (char *)v->route;
        b->failing_ppm =
            MIN(recent_baseline_ppm(&before, until_ms), recent_baseline_ppm(v->recent, now_ms));
        const struct recent_count last = recent_since(v->recent, ago(l, PRESENT_MS));

        if (echoes && (last.requests == 0 || last.failed < last.requests))
            b->failing_ppm = MIN(b->failing_ppm, (uint32_t)FAILING_PPM);
        LIST_ADD(l->arena, l->release->n_baselines, l->release->baselines, b);
        all += weight;
        failing += b->failing_ppm > FAILING_PPM ? weight : 0;
    }
    l->release->repairs = failing > 0 && 2 * failing >= all;
}

bool release_meets_outage(const struct release_look *l)
{
    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        if (v->baseline_ppm <= FAILING_PPM &&
            recent_baseline_ppm(v->recent, l->env->now_ms) > FAILING_PPM)
            return true;
    }
    return false;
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
    const bool waits =
        v->baseline_ppm > DOUBTFUL_PPM || l->release->corrected || w->phase == PHASE_RETURNING;

    if (v->baseline_ppm > FAILING_PPM)
        return (struct recent_count){ 0 };
    return recent_rise(v->recent, v->baseline_ppm, MAX(w->counted_ms, waits ? w->step_ms : 0));
}

/* While tasks are replaced, the old ones may be what fails. A rollback to them would be undone, but
 * a quiet site has too few requests to show that it is worse. */
static bool is_too_early(const struct release_look *l, const struct visited *v)
{
    return recent_since(v->recent, ago(l, RELEASE_CONFIRM_MS)).requests < REQUESTS_MIN &&
           l->watch->phase_ms > ago(l, RELEASE_WATCH_MS) &&
           release_has_advanced(l, RELEASE_CONFIRM_MS);
}

/* A release is sound until a rise shows otherwise. After its rollback, a few failures suffice for
 * doubt. */
static enum release_requests requests_of(const struct release_look *l, const struct visited *v)
{
    const bool returns = l->watch->phase == PHASE_RETURNING;
    const bool has_risen = rise_of(l, v).failed > 0;

    if (!has_risen && (!returns || v->baseline_ppm > FAILING_PPM))
        return REQUESTS_SOUND;
    const struct recent_count latest =
        recent_latest(v->recent, returns ? l->watch->step_ms : l->watch->phase_ms,
                      ago(l, RELEASE_CONFIRM_MS), ACQUITTAL_MIN);
    const bool few = latest.requests < ACQUITTAL_MIN;

    /* Each replica may fail while it starts, but a second burst after the last step is a relapse.
     */
    if (!returns && l->watch->forgiven_ms > l->watch->step_ms)
        return REQUESTS_FAILING;
    if (few ? latest.failed == 0 : !recent_exceeds(latest, v->baseline_ppm)) {
        if (!returns)
            return few ? REQUESTS_UNCLEAR : REQUESTS_RECOVERED;
        return latest.requests == 0 && text_list_has(l->release->failed_routes,
                                                     l->release->n_failed_routes, v->route)
                   ? REQUESTS_ABSENT
                   : REQUESTS_SOUND;
    }
    return has_risen && recent_goes_on(v->recent, v->baseline_ppm, ago(l, TREND_MS)) &&
                   (returns || !is_too_early(l, v))
               ? REQUESTS_FAILING
               : REQUESTS_UNCLEAR;
}

enum release_requests release_requests(const struct release_look *l)
{
    enum release_requests worst = REQUESTS_SOUND;

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        const enum release_requests own = requests_of(l, v);

        worst = MAX(worst, own);
    }
    return worst;
}

const char *release_failing_requests(const struct release_look *l)
{
    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        if (rise_of(l, v).failed > 0)
            return describe(l, v, rise_of(l, v));
    }
    return NULL;
}

const char *release_note_failed_routes(const struct release_look *l)
{
    const char *text = NULL;

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        if (requests_of(l, v) != REQUESTS_FAILING)
            continue;
        if (text == NULL)
            text = describe(l, v, rise_of(l, v));
        LIST_ADD(l->arena, l->release->n_failed_routes, l->release->failed_routes,
                 (char *)v->route);
    }
    return text;
}

bool release_site_fails(const struct release_look *l)
{
    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        const struct recent_count last =
            recent_latest(v->recent, l->watch->began_ms, UINT64_MAX, GLIMPSE_MIN);

        if (v->baseline_ppm <= FAILING_PPM && last.failed > 1 && 2 * last.failed > last.requests)
            return true;
    }
    return false;
}

/* A new leader has no counts yet, so the baselines tell it that there are visitors. */
enum release_trial release_trial_requests(const struct release_look *l)
{
    const struct visited *v = routes_visited(l);
    bool few = v->route == NULL && l->release->n_baselines > 0;

    for (; v->route != NULL && !l->release->repairs; v++) {
        const struct recent_count last =
            recent_latest(v->recent, l->watch->trial_ms, UINT64_MAX, REQUESTS_MIN);

        if (v->baseline_ppm <= FAILING_PPM &&
            (recent_exceeds(last, v->baseline_ppm) || 2 * last.failed > last.requests))
            return TRIAL_FAILING;
        few |= last.requests < REQUESTS_MIN &&
               recent_since(v->recent, ago(l, RELEASE_WATCH_MS)).requests > 0;
    }
    return few ? TRIAL_TOO_FEW : TRIAL_SOUND;
}

struct recent_count release_latest_requests(const struct release_look *l, uint64_t from_ms)
{
    struct recent_count all = { 0 };

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        const struct recent_count own =
            recent_latest(v->recent, from_ms, ago(l, RELEASE_CONFIRM_MS), REQUESTS_MIN);

        all.requests += own.requests;
        all.failed += own.failed;
    }
    return all;
}

struct recent_count release_requests_after(const struct release_look *l)
{
    const uint64_t from_ms = MAX(l->watch->step_ms + RELEASE_RECONNECT_MS, l->watch->counted_ms);

    return l->env->now_ms >= from_ms + RELEASE_CONFIRM_MS ? release_latest_requests(l, from_ms)
                                                          : (struct recent_count){ 0 };
}

bool release_return_serves_nothing(const struct release_look *l)
{
    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        const struct recent_count all = recent_since(v->recent, l->watch->step_ms);

        if (all.failed < all.requests)
            return false;
    }
    return true;
}

static struct recent_count since_last_step(const struct release_look *l, const struct visited *v)
{
    return recent_since(v->recent, MAX(l->watch->counted_ms, l->watch->step_ms));
}

bool release_site_still_fails(const struct release_look *l)
{
    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        if (recent_exceeds(since_last_step(l, v), UNKNOWN_PPM))
            return true;
    }
    return false;
}

bool release_sum_up(const struct release_look *l)
{
    Skep__Release *r = l->release;
    uint64_t judged = 0, failed = 0, earlier = 0;

    for (const struct visited *v = routes_visited(l); v->route != NULL; v++) {
        const struct recent_count whole = recent_since(v->recent, l->watch->began_ms);
        const struct recent_count late = since_last_step(l, v);

        earlier += whole.failed - MIN(late.failed, whole.failed);
        failed += late.failed;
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
            : arena_printf(l->arena, "%" PRIu64 " of the last %" PRIu64 " requests failed", failed,
                           judged);
    if (r->state == RELEASE(PASSED) && earlier > 0)
        r->reason = arena_printf(l->arena, "%s, after %" PRIu64 " failures during the update",
                                 r->reason, earlier);
    return true;
}
