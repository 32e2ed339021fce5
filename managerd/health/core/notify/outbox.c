#include "managerd/health/core/notify/outbox.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/backoff.h"
#include "common/message.h"
#include "common/model/legacy_text.h"
#include "common/model/level.h"
#include "common/text.h"
#include "common/utf8.h"
#include "managerd/health/core/problems/problems.h"
#include "managerd/model/receivers.h"

enum {
    HEARTBEAT_MS = 60 * 1000,
    RETRY_MS_MIN = 5 * 1000,
    RETRY_MS_MAX = 5 * 60 * 1000,
    STEP_MS_MAX = 15 * 1000, /* a longer gap between observations proves nothing */
    REMEMBER_MS = 3600 * 1000,
    RETURNS_MAX = 5,
    NAME_BYTES_MAX = 200, /* with the next, it keeps a full outbox below the size of an object */
    DETAIL_BYTES_MAX = 600,
};

enum stage {
    WATCHED,   /* it has not lasted yet, or its end was sent */
    OWED,      /* it has lasted, and the receiver does not know of it */
    ANNOUNCED, /* its end is owed if it has one */
};

struct outbox_entry {
    Skep__Problem *problem;
    enum stage stage;
    bool present;
    uint64_t present_ms; /* adds up across short gaps, so that a crash loop lasts too */
    uint64_t absent_ms;
    uint64_t worse_ms;       /* for which it was critical in all, while its text says less */
    int64_t absent_since_ns; /* 0: it is present or unchecked */
    unsigned returns;        /* each doubles the time for which it must stay away */
};

/* The causes of services, logins and volumes' backups quote the output of programs, which may
 * contain secrets. That of failing requests has only counts and names. */
static Skep__Problem *public_copy(const Skep__Problem *p)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    Skep__Problem copy = *p;
    const char *instead = NULL;

    copy.remedy = NULL;
    copy.name = utf8_clean_head(&arena, p->name, NAME_BYTES_MAX);
    copy.summary = utf8_clean_head(&arena, p->summary, NAME_BYTES_MAX);
    if (strcmp(p->kind, "service") == 0)
        instead = arena_printf(&arena, "See 'ctl why %s'.", copy.name);
    else if (strcmp(p->kind, "registry") == 0)
        instead = "See 'ctl registry ls'.";
    else if (strcmp(p->code, "volume-backup-old") == 0)
        instead = "See 'ctl status'.";
    const bool quotes = instead != NULL && strcmp(p->code, "requests-failing") != 0;

    copy.detail = utf8_clean_head(&arena, instead != NULL ? instead : p->detail, DETAIL_BYTES_MAX);
    copy.explanation = utf8_clean_head(&arena, quotes ? "" : p->explanation, DETAIL_BYTES_MAX);
    copy.command = utf8_clean_head(&arena, p->command, DETAIL_BYTES_MAX);
    return (Skep__Problem *)message_clone(&copy.base);
}

void outbox_init(struct outbox *o, const Skep__Receiver *stored)
{
    *o = (struct outbox){ .receiver_id = id_from_str(stored->id),
                          .entries = xcalloc(OUTBOX_ENTRIES_MAX, sizeof(*o->entries)),
                          .after_ms = (uint64_t)(stored->after / TEXT_NS_PER_MS),
                          .dropped = stored->dropped,
                          .is_heartbeat = receiver_type(stored) == RECEIVER_HEARTBEAT };
    (void)snprintf(o->error, sizeof(o->error), "%s", stored->error);
    for (size_t i = 0; i < stored->n_notices && o->count < OUTBOX_ENTRIES_MAX; i++) {
        const Skep__Notice *n = stored->notices[i];

        if (n->problem != NULL)
            o->entries[o->count++] =
                (struct outbox_entry){ .problem = public_copy(n->problem),
                                       .stage = n->announced ? ANNOUNCED : OWED };
    }
}

void outbox_deinit(struct outbox *o)
{
    for (size_t i = 0; i < o->count; i++)
        free(o->entries[i].problem);
    free(o->entries);
    *o = (struct outbox){ 0 };
}

static bool is_owed(const struct outbox_entry *e)
{
    return e->stage == OWED || (e->stage == ANNOUNCED && e->problem->ended_at != 0);
}

/* ---- observing ---- */

static void remove_entry(struct outbox *o, size_t i)
{
    free(o->entries[i].problem);
    o->count--;
    memmove(&o->entries[i], &o->entries[i + 1], (o->count - i) * sizeof(*o->entries));
}

/* Only what is over gives way, and what is owed does so last. */
static void make_room(struct outbox *o)
{
    for (size_t i = 0; i < o->count && o->count == OUTBOX_ENTRIES_MAX; i++) {
        if (o->entries[i].stage == WATCHED && o->entries[i].absent_since_ns != 0)
            remove_entry(o, i);
    }
    for (size_t i = 0; i < o->count && o->count == OUTBOX_ENTRIES_MAX; i++) {
        if (o->entries[i].problem->ended_at != 0) {
            o->dropped += is_owed(&o->entries[i]);
            remove_entry(o, i);
        }
    }
}

static struct outbox_entry *find_entry(const struct outbox *o, const Skep__Problem *p)
{
    for (struct outbox_entry *e = o->entries; e < o->entries + o->count; e++) {
        if (strcmp(e->problem->id, p->id) == 0 && strcmp(e->problem->code, p->code) == 0)
            return e;
    }
    return NULL;
}

/* One code covers all faults of a host. The cause of an outdated image changes every week. */
static bool has_new_cause(const Skep__Problem *told, const Skep__Problem *p)
{
    return (strcmp(p->code, "node-unfit") == 0 || strcmp(p->code, "image-outdated") == 0) &&
           (told->cause[0] != '\0' ? strcmp(told->cause, p->cause) != 0
                                   : !legacy_same_fault(told->detail, p->detail));
}

/* The text stays critical until the problem ends, so one that flaps is sent only once more. */
static bool is_worse(const Skep__Problem *told, const Skep__Problem *p)
{
    return p->severity == SKEP__PROBLEM__SEVERITY__CRITICAL && told->severity != p->severity;
}

static void note_present(struct outbox *o, const Skep__Problem *p, uint64_t step_ms)
{
    struct outbox_entry *e = find_entry(o, p);

    if (e == NULL) {
        make_room(o);
        if (o->count < OUTBOX_ENTRIES_MAX)
            o->entries[o->count++] =
                (struct outbox_entry){ .problem = public_copy(p), .present = true };
        return;
    }
    if (e->problem->ended_at != 0 && e->returns < RETURNS_MAX)
        e->returns++;
    const int64_t started_at = e->problem->started_at;
    const bool escalates = is_worse(e->problem, p) && e->worse_ms >= o->after_ms;
    const bool is_news =
        e->stage != WATCHED &&
        (escalates || (e->present_ms >= o->after_ms && has_new_cause(e->problem, p)));

    if (is_news) {
        e->stage = OWED;
        e->present_ms = 0;
    }
    /* Later stages keep their text, because a changing one would be stored again and again. */
    if (e->stage == WATCHED || is_news) {
        free(e->problem);
        e->problem = public_copy(p);
        e->worse_ms = 0;
    }
    if (is_news && escalates) /* receivers match messages by it, and a new leader's may differ */
        e->problem->started_at = started_at;
    e->worse_ms += is_worse(e->problem, p) ? step_ms : 0;
    e->problem->ended_at = 0;
    e->present = true;
    e->present_ms += step_ms;
    e->absent_ms = 0;
    e->absent_since_ns = 0;
}

static void note_absent(struct outbox_entry *e, const struct observation *seen, uint64_t step_ms)
{
    bool unchecked = e->stage != WATCHED && e->problem->ended_at == 0 &&
                     (seen->list->frozen || seen->list->open_omitted > 0 ||
                      (seen->is_unchecked != NULL && seen->is_unchecked(seen->ctx, e->problem)));

    if (unchecked) {
        e->absent_ms = 0;
        e->absent_since_ns = 0;
    } else if (e->absent_since_ns == 0) {
        e->absent_since_ns = seen->list->now;
    } else {
        e->absent_ms += step_ms;
    }
}

static bool is_changing(const struct outbox_entry *e)
{
    return e->stage == WATCHED ? e->present : e->absent_since_ns != 0 && e->problem->ended_at == 0;
}

static bool is_due(const struct outbox *o, const struct outbox_entry *e)
{
    return is_changing(e) &&
           (e->present ? e->present_ms >= o->after_ms : e->absent_ms >= o->after_ms << e->returns);
}

/* A cause and its effects begin and end some seconds apart. A due change therefore waits for the
 * younger ones, but no longer than they can need. */
static void release_changes(struct outbox *o, uint64_t step_ms)
{
    size_t changing = 0, due = 0;

    for (size_t i = 0; i < o->count; i++) {
        changing += is_changing(&o->entries[i]);
        due += is_due(o, &o->entries[i]);
    }
    if (changing == 0)
        o->waited_ms = 0;
    if (due == 0)
        return;
    if (due < changing && o->waited_ms < o->after_ms) {
        o->waited_ms += step_ms;
        return;
    }
    o->waited_ms = 0;
    for (struct outbox_entry *e = o->entries; e < o->entries + o->count; e++) {
        if (!is_due(o, e))
            continue;
        if (e->present)
            e->stage = OWED;
        else
            e->problem->ended_at = e->absent_since_ns;
    }
}

void outbox_observe(struct outbox *o, const struct observation *seen)
{
    uint64_t step_ms =
        o->observed_ms != 0 ? MIN(seen->now_ms - o->observed_ms, (uint64_t)STEP_MS_MAX) : 0;

    o->frozen = seen->list->frozen;
    if (o->sending) /* the result must find the entries as they were sent */
        return;
    o->observed_ms = seen->now_ms;
    if (o->is_heartbeat)
        return;
    for (size_t i = 0; i < o->count; i++)
        o->entries[i].present = false;
    for (size_t i = 0; i < seen->list->n_open + seen->list->n_upcoming; i++) {
        if (strcmp(problems_at(seen->list, i)->id, o->receiver_id.s) != 0) /* not its own outage */
            note_present(o, problems_at(seen->list, i), step_ms);
    }
    for (size_t i = o->count; i-- > 0;) {
        struct outbox_entry *e = &o->entries[i];

        if (!e->present)
            note_absent(e, seen, step_ms);
        if (e->absent_ms >= o->after_ms)
            e->present_ms = 0;
        if (e->stage == WATCHED && e->absent_ms >= o->after_ms + REMEMBER_MS)
            remove_entry(o, i);
    }
    release_changes(o, step_ms);
}

void outbox_retract(struct outbox *o)
{
    for (struct outbox_entry *e = o->entries; !o->sending && e < o->entries + o->count; e++) {
        if (e->stage == OWED) {
            e->stage = WATCHED;
            o->retry_ms = o->retries = 0;
        }
        e->present_ms = 0;
    }
}

/* ---- sending ---- */

static void add_owed(const struct outbox *o, bool ended, struct news *news)
{
    for (const struct outbox_entry *e = o->entries; e < o->entries + o->count; e++) {
        if (is_owed(e) && (e->problem->ended_at != 0) == ended)
            news->problems[news->count++] = e->problem;
    }
}

bool outbox_take(struct outbox *o, uint64_t now_ms, struct arena *a, struct news *ret)
{
    if (o->sending || o->observed_ms == 0 || now_ms < o->retry_ms || (o->is_heartbeat && o->frozen))
        return false;
    struct news news = { .problems = arena_array(a, o->count + 1, sizeof(Skep__Problem *)),
                         .dropped = o->dropped };

    add_owed(o, false, &news);
    add_owed(o, true, &news);
    if (o->is_heartbeat) {
        o->retry_ms = now_ms + HEARTBEAT_MS;
    } else if (news.count == 0) {
        o->error[0] = '\0'; /* no further attempt would clear it */
        return false;
    }
    o->sending = true;
    *ret = news;
    return true;
}

void outbox_postpone(struct outbox *o, uint64_t until_ms)
{
    o->sending = false;
    o->retry_ms = until_ms;
}

void outbox_on_result(struct outbox *o, uint64_t now_ms, const char *error)
{
    if (!o->sending) /* the outbox was loaded again meanwhile */
        return;
    o->sending = false;
    if (error[0] == '\0' || o->error[0] == '\0')
        (void)snprintf(o->error, sizeof(o->error), "%s", error);
    if (o->is_heartbeat)
        return;
    if (error[0] != '\0') {
        o->retry_ms = now_ms + backoff_ms(o->retries++, RETRY_MS_MIN, RETRY_MS_MAX);
        return;
    }
    o->retries = 0;
    o->dropped = 0;
    for (struct outbox_entry *e = o->entries; e < o->entries + o->count; e++) {
        if (is_owed(e))
            e->stage = e->problem->ended_at != 0 ? WATCHED : ANNOUNCED;
    }
}

Skep__Receiver *outbox_record(const struct outbox *o, const Skep__Receiver *stored, uint32_t level,
                              struct arena *a)
{
    Skep__Receiver *r = arena_dup(a, stored, sizeof(*stored));

    r->error = arena_strdup(a, o->error);
    r->dropped = o->dropped;
    r->notices = arena_array(a, o->count + 1, sizeof(Skep__Notice *));
    r->n_notices = 0;
    for (const struct outbox_entry *e = o->entries; e < o->entries + o->count; e++) {
        if (e->stage == WATCHED)
            continue;
        Skep__Notice *n = MESSAGE_NEW(a, notice);

        n->problem = arena_dup(a, e->problem, sizeof(*e->problem));
        n->problem->cause = level >= LEVEL_8 ? e->problem->cause : (char *)"";
        n->problem->explanation = n->problem->command =
            (char *)""; /* the next leader sends the detail */
        n->announced = e->stage == ANNOUNCED;
        r->notices[r->n_notices++] = n;
    }
    return message_equal(&r->base, &stored->base) ? NULL : r;
}
