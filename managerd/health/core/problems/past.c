/* Records the problems' starts, escalations and ends in the timeline, and reads the recent ones. */
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/access/core/access.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/health/core/timeline/timeline.h"
#include "managerd/https/core/traffic/watch.h"

#define TYPE SKEP__TIMELINE_ENTRY__TYPE__PROBLEM

const Skep__TimelineEntry *past_latest(const struct scan *s, const Skep__Problem *p)
{
    struct timeline *t = s->facts->timeline;

    return t != NULL ? timeline_latest(t, s->store, TYPE, p->code, p->id) : NULL;
}

static bool is_ordinary_wait(const struct scan *s, const Skep__Problem *p, const void *subject)
{
    const enum problem_code code = scan_code_of(p);

    if (subject == NULL)
        return false;
    if (code == PROBLEM_MIRROR_SYNCING) /* the first comparison follows the first copy */
        return ((const Skep__Mirror *)subject)->compared == NULL &&
               s->now_ns - object_meta(subject)->created_at < HOUR_NS;
    if (s->now_ns - p->started_at >= START_MAX_NS)
        return false;
    if (code == PROBLEM_REQUESTS_FAILING) /* the failed requests have an entry of their own */
        return p->severity != SKEP__PROBLEM__SEVERITY__CRITICAL &&
               s->now_ns - p->started_at < WATCH_SAMPLE_MS * TEXT_NS_PER_MS;
    if (code == PROBLEM_NODE_DISCONNECTED) /* it joins */
        return node_has_state(subject, SKEP__NODE_STATE__NODE_UNKNOWN) ||
               (node_lacks_engine(subject) &&
                p->started_at - object_meta(subject)->created_at < MINUTE_NS);
    return p->severity == SKEP__PROBLEM__SEVERITY__NOTICE && code != PROBLEM_RESTORE_RUNNING;
}

void past_record(struct scan *s, const Skep__Problem *p)
{
    const Skep__TimelineEntry *last = past_latest(s, p);
    const bool goes_on = last != NULL && last->what->ended_at == 0;
    const Skep__Kind kind = kind_find(p->kind);
    const ProtobufCMessage *subject =
        kind_valid((int)kind) ? store_get(s->store, kind, p->id) : NULL;
    Skep__TimelineEntry e = SKEP__TIMELINE_ENTRY__INIT;
    Skep__Problem what = *p;

    if (goes_on ? p->ended_at != 0 || p->severity <= last->what->severity
                : is_ordinary_wait(s, p, subject))
        return;
    if (last != NULL && p->ended_at != 0 && p->ended_at <= last->what->ended_at)
        return; /* the stored task tells of the same failure again */
    if (goes_on)
        e = *last;
    what.explanation = what.command = (char *)""; /* the detail has both */
    what.remedy = NULL;
    e.what = &what;
    e.stack = (char *)(subject != NULL ? access_stack_of(s->store, subject) : "");
    e.services = arena_array(s->arena, s->list.n_suspects + 1, sizeof(char *));
    e.services[0] = p->name;
    e.n_services = kind == SKEP__KIND__KIND_SERVICE;
    for (size_t i = 0; i < s->list.n_suspects; i++) {
        const Skep__Suspect *m = s->list.suspects[i];
        const ProtobufCMessage *other = &store_service(s->store, m->service_id)->base;

        if (strcmp(m->front_id, p->id) == 0 &&
            strcmp(access_stack_of(s->store, other), e.stack) == 0)
            e.services[e.n_services++] = (char *)object_name(other);
    }
    if (goes_on) {
        what.started_at = last->what->started_at;
        e.escalated_at = p->severity == SKEP__PROBLEM__SEVERITY__CRITICAL ? s->now_ns : 0;
        timeline_put(s->facts->timeline, s->store, &e);
        return;
    }
    if (last != NULL && last->what->ended_at <= s->now_ns) /* no time counts twice */
        what.started_at = MAX(p->started_at, last->what->ended_at);
    timeline_repeat(s->facts->timeline, s->store, &e);
}

void past_conclude(struct scan *s)
{
    const struct timeline_entries all = timeline_all(s->facts->timeline, s->store, s->arena);

    s->list.recent = arena_array(s->arena, all.count + 1, sizeof(Skep__Problem *));
    for (size_t i = 0; i < all.count; i++) {
        Skep__TimelineEntry e = *all.at[i];
        Skep__Problem what = *e.what;

        if (e.type != TYPE || (what.ended_at != 0 && llabs(s->now_ns - what.ended_at) > RECENT_NS))
            continue;
        const Skep__Problem *found = scan_find(s, &what);

        if ((found != NULL && found->ended_at == 0) || past_latest(s, &what) != all.at[i])
            continue;
        /* A node that is down counts as unchecked, but it is no longer merely disconnected. */
        if (what.ended_at == 0 && scan_code_of(&what) != PROBLEM_NODE_DISCONNECTED &&
            problem_is_unchecked(s->facts, &what))
            continue;
        Skep__Problem *recent = (Skep__Problem *)message_clone_arena(s->arena, &what.base);

        if (found != NULL && found->ended_at == what.ended_at) /* the entry has its first words */
            recent->detail = found->detail;
        recent->started_at = e.latest_at;
        s->list.recent[s->list.n_recent++] = recent;
        if (what.ended_at == 0) {
            recent->ended_at = what.ended_at = MAX(s->now_ns, e.latest_at);
            e.lasted += what.ended_at - e.latest_at;
            e.what = &what;
            timeline_put(s->facts->timeline, s->store, &e);
        }
    }
}
