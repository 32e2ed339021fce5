#include "managerd/https/core/traffic/watch.h"

uint64_t outcomes_failed(const struct outcomes *o)
{
    return traffic_sum(o->failures, TRAFFIC_CAUSES);
}

void outcomes_excuse_tasks(struct outcomes *o)
{
    o->failures[PROXY_REASON(NO_TASK)] = 0;
    o->failures[PROXY_REASON(CONNECTION_REFUSED)] = 0;
    o->failures[PROXY_REASON(CONNECTION_TIMEOUT)] = 0;
}

bool outcomes_lack_task(const struct outcomes *o)
{
    struct outcomes rest = *o;

    outcomes_excuse_tasks(&rest);
    return 2 * outcomes_failed(&rest) < outcomes_failed(o);
}

static void add(struct outcomes *to, const struct outcomes *more)
{
    to->served += more->served;
    for (size_t i = 0; i < TRAFFIC_CAUSES; i++)
        to->failures[i] += more->failures[i];
}

struct outcomes watch_outcomes(const struct watch *w)
{
    struct outcomes all = w->earlier;

    add(&all, &w->latest);
    return all;
}

/* A route fails above one half, and recovers only below a quarter, so that it does not flap. */
static void judge(struct watch *w, uint64_t now_ms)
{
    const struct outcomes all = watch_outcomes(w);
    uint64_t failed = outcomes_failed(&all);

    if (w->failing ? 3 * failed < all.served : failed <= all.served) {
        w->failing = false;
        w->mostly_since_ms = 0;
    } else if (w->mostly_since_ms == 0) {
        w->mostly_since_ms = now_ms;
    } else if (failed >= WATCH_FAILURES_MIN && now_ms - w->mostly_since_ms >= WATCH_SAMPLE_MS &&
               w->served_in_a_row < WATCH_RUN) {
        w->failing = true;
    }
}

static bool is_over(const struct watch *w, uint64_t now_ms)
{
    if (w->mostly_since_ms == 0)
        return now_ms - w->request_ms >= WATCH_QUIET_MS;
    return now_ms - w->failure_ms >=
           (w->served_in_a_row >= WATCH_RUN ? WATCH_SAMPLE_MS : WATCH_QUIET_MS);
}

void watch_advance(struct watch *w, uint64_t now_ms)
{
    if (is_over(w, now_ms))
        *w = (struct watch){ 0 };
    if (now_ms - w->latest_since_ms >= WATCH_SAMPLE_MS &&
        w->latest.served + outcomes_failed(&w->latest) >= WATCH_FAILURES_MIN) {
        w->earlier = w->latest;
        w->latest = (struct outcomes){ 0 };
    }
    judge(w, now_ms);
}

void watch_add(struct watch *w, const struct outcomes *o, uint64_t now_ms)
{
    uint64_t failed = outcomes_failed(o);

    if (o->served + failed == 0)
        return;
    watch_advance(w, now_ms);
    if (w->latest.served + outcomes_failed(&w->latest) == 0)
        w->latest_since_ms = now_ms;
    add(&w->latest, o);
    w->request_ms = now_ms;
    if (failed > 0)
        w->failure_ms = now_ms;
    w->served_in_a_row = failed > 0 ? 0 : w->served_in_a_row + o->served;
    w->failed_in_a_row = o->served > 0 ? 0 : w->failed_in_a_row + failed;
    judge(w, now_ms);
}
