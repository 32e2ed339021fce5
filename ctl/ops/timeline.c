#include "ctl/ops/timeline.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "common/message.h"
#include "common/text.h"

#define QUIET_NS (60 * TEXT_NS_PER_S)  /* so long a pause ends an incident */
#define BRIEF_NS (120 * TEXT_NS_PER_S) /* what lasts longer does not keep its incident open */

int timeline_get(struct context *c, const Skep__TimelineListRequest *request,
                 const Skep__TimelineListResponse **ret, struct err *e)
{
    ProtobufCMessage *answer = NULL;
    int rc = context_send(c, METHOD(TIMELINE_LIST), &request->base, &answer, e);
    const Skep__TimelineListResponse *list = (const Skep__TimelineListResponse *)answer;

    if (rc == -ERR_UNSUPPORTED)
        return err_set(e, ERR_UNSUPPORTED,
                       "a manager is too old for the timeline: upgrade all managers");
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < list->n_entries; i++) {
        if (list->entries[i]->what == NULL)
            return err_set(e, ERR_INVALID, "the manager's timeline has an entry without a subject");
    }
    *ret = list;
    return 0;
}

/* Problems are worded while they are open. This puts their verbs into the past tense. */
static const char *in_the_past(struct arena *a, const char *sentence)
{
    static const char verbs[] =
        " is=was, are=were, has=had, does=did, cannot=could not, may=might, runs=ran, fails=failed,"
        " lacks=lacked, keeps=kept, needs=needed, takes=took, gets=got, hides=hid, hangs=hung,"
        " waits=waited, awaits=awaited, refuses=refused, publishes=published, changes=changed,";
    const char *past = "";

    for (char *rest = arena_strdup(a, sentence); rest != NULL;) {
        const char *word = strsep(&rest, " ");
        const bool is_noun =
            rest == NULL && (strcmp(word, "changes") == 0 || strcmp(word, "runs") == 0);
        const char *row = is_noun ? NULL : strstr(verbs, arena_printf(a, " %s=", word));
        const char *form = row != NULL ? strchr(row, '=') + 1 : word;

        past = arena_printf(a, "%s %.*s", past, (int)strcspn(form, row != NULL ? "," : ""), form);
    }
    return past + 1;
}

static const char *span(struct arena *a, int64_t ns)
{
    return text_format_duration(arena_alloc(a, TEXT_SHORT_MAX),
                                MAX(ns / TEXT_NS_PER_S, 1) * TEXT_NS_PER_S);
}

const char *timeline_text(struct arena *a, const Skep__TimelineEntry *e)
{
    Skep__Problem p = *e->what;

    if (TIMELINE_IS(e, PROBLEM) && p.ended_at != 0)
        p.summary = (char *)in_the_past(a, arena_printf(a, "%.500s", p.summary));
    if (TIMELINE_IS(e, FAILED_REQUESTS) && e->n_counts > 0)
        p.summary = arena_printf(a, "failed %" PRIu64 " of %" PRIu64 " requests",
                                 e->counts[0]->failed, e->counts[0]->requests);
    const char *text = problem_headline(a, &p);

    if (strcmp(p.kind, "project") == 0 && e->n_services == 1)
        text = arena_printf(a, "%s: %s", text, problem_safe(a, e->services[0]));
    /* This problem begins and ends later than the failures, which have an entry of their own. */
    if (p.ended_at != 0 && e->lasted > 0 && strcmp(p.code, "requests-failing") == 0)
        text = arena_printf(a, "%s; the problem was open", text);
    if (p.ended_at != 0 && e->lasted > 0)
        text =
            arena_printf(a, "%s for %s%s", text, span(a, e->lasted), e->count > 1 ? " in all" : "");
    if (e->count > 1)
        text = arena_printf(a, "%s, %s%u times within %s", text,
                            TIMELINE_IS(e, CRASH) || TIMELINE_IS(e, MEMORY_KILL) ? "one of " : "",
                            e->count, span(a, MAX(p.ended_at, e->latest_at) - p.started_at));
    if (e->escalated_at != 0)
        text =
            arena_printf(a, "%s, critical after %s", text, span(a, e->escalated_at - p.started_at));
    return p.ended_at == 0 ? arena_printf(a, "%s (still open)", text) : text;
}

size_t timeline_incident_end(const Skep__TimelineListResponse *list, size_t first)
{
    int64_t reach_ns = list->entries[first]->what->started_at;

    for (size_t i = first; i < list->n_entries; i++) {
        const Skep__Problem *p = list->entries[i]->what;

        if (TIMELINE_IS(list->entries[i], TRAFFIC))
            continue;
        if (p->started_at - reach_ns > QUIET_NS)
            return i;
        reach_ns = MAX(reach_ns, p->started_at);
        if (list->entries[i]->count <= 1 && p->ended_at - p->started_at <= BRIEF_NS)
            reach_ns = MAX(reach_ns, p->ended_at);
    }
    return list->n_entries;
}

/* Tells whether `by` says what `e` would say. */
static bool covers(const Skep__TimelineEntry *by, const Skep__TimelineEntry *e)
{
    static const char *const pairs[][2] = {
        { "task-crashed", "task-failed" },
        { "memory-kill", "out-of-memory" },
        { "requests-failed", "requests-failing" },
        { "update-paused", "update-failed" },
        { "rolled-back", "update-rolled-back" },
        { "release-taken-back", "rolled-back" },
        { "release-returning", "rolled-back" },
        { "node-down", "manager-unreachable" },
        { "node-down", "node-disconnected" },
        { "node-down", "tasks-interrupted" },
        { "node-down", "path-failing" },
        { "node-disconnected", "path-failing" },
        { "manager-unreachable", "node-disconnected" },
        { "node-shut-down", "manager-unreachable" },
        { "node-shut-down", "node-disconnected" },
        { "node-returned", "tasks-interrupted" },
    };

    if (strcmp(by->what->id, e->what->id) != 0 &&
        (e->stack[0] == '\0' || strcmp(by->what->id, e->stack) != 0))
        return false;
    if (e->what->severity == SKEP__PROBLEM__SEVERITY__CRITICAL && by->what->ended_at != 0 &&
        !TIMELINE_IS(by, VERDICT) && !TIMELINE_IS(by, FAILED_REQUESTS) &&
        e->lasted > by->lasted + 10 * TEXT_NS_PER_S)
        return false; /* the outage would look shorter than it was */
    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        if (strcmp(by->what->code, pairs[i][0]) == 0 && strcmp(e->what->code, pairs[i][1]) == 0)
            return true;
    }
    return strncmp(by->what->code, "unfit", 5) == 0 && strcmp(e->what->code, "node-unfit") == 0;
}

/* A host is declared down some time after it fell silent, but it was away for all of that time. */
static bool leads_up_to(const Skep__TimelineEntry *e, const Skep__TimelineEntry *down)
{
    const Skep__Problem *p = e->what;

    return strcmp(down->what->code, "node-down") == 0 && strcmp(p->id, down->what->id) == 0 &&
           (strcmp(p->code, "manager-unreachable") == 0 ||
            strcmp(p->code, "node-disconnected") == 0) &&
           e->count <= 1 && (p->ended_at == 0 || p->ended_at >= down->what->started_at) &&
           down->what->started_at - p->started_at <= QUIET_NS;
}

const Skep__TimelineListResponse *timeline_fold(struct arena *a,
                                                const Skep__TimelineListResponse *list)
{
    Skep__TimelineListResponse *all =
        (Skep__TimelineListResponse *)message_clone_arena(a, &list->base);
    Skep__TimelineEntry **at = all->entries, **kept = NULL;
    size_t count = 0;

    for (size_t i = 0; i < all->n_entries; i++) {
        Skep__TimelineEntry *e = at[i];
        size_t first = 0;

        while (first < i && !leads_up_to(at[first], e))
            first++;
        e->lasted += e->what->started_at - at[first]->what->started_at;
        e->what->started_at = at[first]->what->started_at;
        memmove(at + first + 1, at + first, (i - first) * sizeof(at[0]));
        at[first] = e;
    }
    for (size_t i = 0, first = 0, end = 0; i < all->n_entries; i++) {
        if (i >= end && !TIMELINE_IS(at[i], TRAFFIC)) {
            first = i;
            end = timeline_incident_end(all, i);
        }
        size_t by = first;

        while (by < end && !covers(at[by], at[i]))
            by++;
        if (by == end) {
            LIST_ADD(a, count, kept, at[i]);
        } else if (TIMELINE_IS(at[by], FAILED_REQUESTS) && at[i]->n_services > at[by]->n_services) {
            at[by]->services = at[i]->services; /* the problem knows the suspects */
            at[by]->n_services = at[i]->n_services;
        }
    }
    all->entries = kept;
    all->n_entries = count;
    return all;
}

static json_t *entry_json(struct arena *a, const Skep__TimelineEntry *e, int incident)
{
    const ProtobufCEnumValue *known =
        protobuf_c_enum_descriptor_get_value(&skep__timeline_entry__type__descriptor, (int)e->type);
    char *type = arena_strdup(a, known != NULL ? known->name : "other");
    json_t *row = problem_json(a, e->what);

    for (char *at = type; *at != '\0'; at++)
        *at = (char)(*at == '_' ? '-' : tolower(*at));
    (void)json_object_update_new(
        row, json_pack("{ss ss ss sI so si}", "Type", type, "Stack", problem_safe(a, e->stack),
                       "Text", timeline_text(a, e), "Count", (json_int_t)e->count, "Services",
                       problem_texts_json(a, e->services, e->n_services), "Incident", incident));
    return row;
}

json_t *timeline_json(struct arena *a, const Skep__TimelineListResponse *list)
{
    json_t *entries = json_array(), *traffic = json_array();
    char at[TEXT_TIME_MAX];
    int incident = 0;

    for (size_t i = 0, end = 0; i < list->n_entries; i++) {
        const Skep__TimelineEntry *e = list->entries[i];

        for (size_t k = 0; TIMELINE_IS(e, TRAFFIC) && k < e->n_counts; k++)
            (void)json_array_append_new(
                traffic, json_pack("{ss ss sI sI}", "At", text_format_time(at, e->what->started_at),
                                   "Stack", problem_safe(a, e->counts[k]->stack), "Requests",
                                   (json_int_t)e->counts[k]->requests, "Failed",
                                   (json_int_t)e->counts[k]->failed));
        if (TIMELINE_IS(e, TRAFFIC))
            continue;
        if (i >= end) {
            end = timeline_incident_end(list, i);
            incident++;
        }
        (void)json_array_append_new(entries, entry_json(a, e, incident));
    }
    return json_pack("{so so so}", "Entries", entries, "Traffic", traffic, "Gaps",
                     problem_texts_json(a, list->gaps, list->n_gaps));
}
