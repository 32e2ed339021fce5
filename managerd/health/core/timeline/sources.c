#include "managerd/health/core/timeline/sources.h"

#include <ctype.h>
#include <string.h>

#include "common/hash.h"
#include "common/model/compose_rules.h"
#include "common/utf8.h"
#include "managerd/model/restores.h"

enum { SERVICES_MAX = 8, ELECTION_S = 15, CLUSTER_NEW_S = 10 };

Skep__TimelineEntry *source_entry(struct sources *s, Skep__TimelineEntry__Type type,
                                  const char *code, const void *subject, const char *summary)
{
    const ProtobufCMessage *o = subject;
    Skep__TimelineEntry *e = MESSAGE_NEW(&s->arena, timeline_entry);
    Skep__Problem *p = e->what = MESSAGE_NEW(&s->arena, problem);

    e->type = type;
    e->count = 1;
    p->started_at = p->ended_at = e->latest_at = s->at_ns;
    p->code = (char *)code;
    p->summary = (char *)summary;
    p->kind = arena_strdup(&s->arena, o->descriptor->short_name);
    p->kind[0] = (char)tolower(p->kind[0]);
    p->id = (char *)object_id(o);
    p->name = (char *)object_name(o);
    if (o->descriptor == &skep__service__descriptor) {
        const char *stack = compose_label(((const Skep__Service *)o)->spec, STACK_LABEL);

        e->stack = (char *)(stack != NULL ? stack : "");
        LIST_ADD(&s->arena, e->n_services, e->services, p->name);
    }
    return e;
}

const Skep__TimelineEntry *source_latest(struct sources *s, const Skep__TimelineEntry *like)
{
    return timeline_latest(s->timeline, s->store, like->type, like->what->code, like->what->id);
}

bool source_is_known(struct sources *s, const Skep__TimelineEntry *e)
{
    const Skep__TimelineEntry *last = s->replays ? source_latest(s, e) : NULL;

    return last != NULL && last->what->ended_at >= e->what->ended_at;
}

void source_join(struct sources *s, Skep__TimelineEntry *e, int64_t joins_ns)
{
    const Skep__TimelineEntry *last = source_latest(s, e);

    if (last != NULL && last->what->ended_at >= joins_ns) {
        e->id = last->id;
        e->latest_at = e->what->started_at = last->what->started_at;
        for (size_t i = 0; i < last->n_services && e->n_services < SERVICES_MAX; i++) {
            if (e->n_services == 0 || strcmp(last->services[i], e->services[0]) != 0)
                LIST_ADD(&s->arena, e->n_services, e->services, last->services[i]);
        }
    }
    source_put(s, e);
}

void source_put(struct sources *s, Skep__TimelineEntry *e)
{
    if (!source_is_known(s, e) && !drill_owns(s->store, e->what->name))
        timeline_put(s->timeline, s->store, e);
}

/* A text that begins with a path or the like keeps its first letter. */
char *problem_sentence(struct arena *a, char *text)
{
    size_t word = strspn(text, "abcdefghijklmnopqrstuvwxyz");

    utf8_trim(text);
    if (word > 0 && text[word] == ' ')
        text[0] = (char)(text[0] - 'a' + 'A');
    return arena_printf(a, "%s%s", text,
                        text[0] == '\0' || text[strlen(text) - 1] == '.' ? "" : ".");
}

char *source_sentence(struct sources *s, const char *clause)
{
    return problem_sentence(&s->arena, arena_strdup(&s->arena, clause));
}

static bool has_id(const void *value, const void *key)
{
    return strcmp(value, key) == 0;
}

void *source_memo(struct map *m, const char *id, size_t size)
{
    struct id *memo = map_find(m, hash_str(id, 0), has_id, id);

    if (memo == NULL && size > 0) {
        memo = xcalloc(1, size);
        (void)snprintf(memo->s, sizeof(memo->s), "%s", id);
        map_add(m, hash_str(id, 0), memo);
    }
    return memo;
}

void source_forget(struct map *m, const char *id)
{
    CLEANUP_FREE void *memo = source_memo(m, id, 0);

    if (memo != NULL)
        map_remove(m, hash_str(id, 0), memo);
}

void sources_start(struct sources *s, struct timeline *t, const struct core_env *env,
                   const Skep__Node *self, const Skep__Node *former)
{
    *s = (struct sources){ t, env->store, .since_ns = env->wall_ns, .replays = true };
    (void)store_history_each(s->store, 0, &(struct store_listener){ sources_on_event, s });
    s->replays = false;
    s->minute = env->wall_ns / SOURCE_MINUTE_NS;
    s->at_ns = env->wall_ns;
    if (self == NULL ||
        (former == NULL && s->at_ns - self->meta->created_at < CLUSTER_NEW_S * TEXT_NS_PER_S))
        return;
    Skep__TimelineEntry *e =
        source_entry(s, ENTRY(LEADER), "leader-changed", self, "became the leader");
    const ProtobufCMessage *extent = store_first(s->store, SKEP__KIND__KIND_TIMELINE_ENTRY);
    char span[TEXT_SHORT_MAX];

    if (former != NULL)
        e->what->summary = WORDS(s, "took over as leader from %s", object_name(&former->base));
    else if (extent != NULL) /* every write of the timeline updates its first object */
        e->what->detail =
            WORDS(s, "Nothing was recorded in the %s before, when there may have been no leader.",
                  text_format_duration(
                      span, MAX((s->at_ns - object_meta(extent)->updated_at) / TEXT_NS_PER_S, 1) *
                                TEXT_NS_PER_S));
    source_put(s, e);
}

void sources_put_leaderless(struct sources *s, const Skep__Node *self, int64_t lasted_ns)
{
    if (self == NULL || lasted_ns < ELECTION_S * TEXT_NS_PER_S)
        return;
    Skep__TimelineEntry *e = source_entry(s, ENTRY(LEADER), "leaderless", self, "saw no leader");

    e->what->severity = SKEP__PROBLEM__SEVERITY__CRITICAL;
    e->what->detail = (char *)"Without a leader, no task is scheduled and no problem is recorded.";
    e->what->started_at -= lasted_ns;
    e->lasted = lasted_ns;
    source_put(s, e);
}

static void free_memos(struct map *m)
{
    for (size_t i = 0; i < m->capacity; i++)
        free(m->slots[i].value);
    map_deinit(m);
}

void sources_deinit(struct sources *s)
{
    free_memos(&s->kills);
    free_memos(&s->requests);
    arena_deinit(&s->arena);
    *s = (struct sources){ 0 };
}
