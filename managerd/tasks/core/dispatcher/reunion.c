/* Lets nodes that fell silent together return together. They may have reached each other all the
 * time. If the first one were READY alone, it would get the others' tasks, and its network tables
 * would drop their packets. So it stays DOWN, with its old tables, until they are back too. */
#include "managerd/tasks/core/dispatcher/internal.h"

enum { REUNION_BEATS = 2, REUNION_MS_MAX = 10000 };

static bool is_lost(const struct dispatcher *d, const struct session *s)
{
    return (s->closed || s->missed) && s->id.s[0] != '\0' && s->reunion != REUNION_MISSED &&
           !known_has(d->left, s->node_id);
}

static void await_others(struct dispatcher *d, const struct session *first, uint64_t now_ms)
{
    for (struct session *s = d->sessions; s != NULL; s = s->next) {
        if (s == first || !is_lost(d, s) || s->heard_ms + first->period_ms < first->heard_ms ||
            first->heard_ms + first->period_ms < s->heard_ms)
            continue;
        s->reunion = REUNION_AWAITED;
        d->reunion_ms = now_ms;
        d->reunion_wait_ms = MIN(REUNION_BEATS * first->period_ms, (uint64_t)REUNION_MS_MAX);
    }
}

void reunion_join(struct dispatcher *d, struct session *s, uint64_t now_ms)
{
    if (!s->closed)
        return;
    bool has_tasks = is_lost(d, s) && !s->booted;

    if (has_tasks && d->reunion_ms == 0)
        await_others(d, s, now_ms);
    s->reunion = has_tasks && d->reunion_ms != 0 ? REUNION_WAITS : REUNION_NONE;
}

static bool awaits_any(const struct dispatcher *d)
{
    for (const struct session *s = d->sessions; s != NULL; s = s->next) {
        if (s->reunion == REUNION_AWAITED && is_lost(d, s))
            return true;
    }
    return false;
}

bool reunion_ends(struct dispatcher *d)
{
    if (d->reunion_ms == 0 ||
        (lag_counted_ms(&d->connect_lag, (int64_t)d->reunion_ms) < d->reunion_wait_ms &&
         awaits_any(d)))
        return false;
    d->reunion_ms = 0;
    for (struct session *s = d->sessions; s != NULL; s = s->next) {
        if (s->reunion == REUNION_AWAITED)
            s->reunion = s->closed ? REUNION_MISSED : REUNION_NONE;
    }
    return true;
}
