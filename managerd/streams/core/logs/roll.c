#include "managerd/streams/core/logs/roll.h"

#include <uthash.h>

#include "common/message.h"
#include "common/model/kept_logs.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "managerd/store/each.h"
#include "managerd/streams/core/logs/selection.h"

enum { WARNINGS_MAX = 16 };

struct awaited {
    struct id node_id;
    bool only_kept;
    uint64_t heard_ms, published_ms;
    UT_hash_handle hh;
};

static struct awaited *find(const struct log_roll *r, const char *node_id)
{
    struct awaited *a;

    HASH_FIND_STR(r->awaited, node_id, a);
    return a;
}

/* ---- what the reader is told ---- */

/* `id` is that of the node or task of a warning, and NULL for a note. */
static void say(struct log_roll *r, const char *id, bool is_task, const char *name, const char *why)
{
    CLEANUP_FREE char *text = xasprintf("%s %.255s %s", is_task ? "task" : "node", name, why);
    const bool is_note = id == NULL;
    size_t *count = is_note ? &r->said.n_notes : &r->said.n_warnings;
    char ***list = is_note ? &r->said.notes : &r->said.warnings;
    const char *line = *count < WARNINGS_MAX ? text : "more nodes have faults; see `ctl node ls`";

    if (*count > WARNINGS_MAX || text_list_has(*list, *count, text))
        return;
    LIST_ADD(&r->arena, *count, *list, arena_strdup(&r->arena, line));
    if (is_note)
        return;
    Skep__LogGap *gap = MESSAGE_NEW(&r->arena, log_gap);

    *(is_task ? &gap->task_id : &gap->node_id) = arena_strdup(&r->arena, line == text ? id : "");
    LIST_ADD(&r->arena, r->said.n_gaps, r->said.gaps, gap);
}

void log_roll_warn(struct log_roll *r, const char *node_id, const Skep__Node *node, const char *why)
{
    const struct awaited *a = find(r, node_id);
    bool erases = r->request->kept != NULL && r->request->kept->erase;
    bool is_note = a != NULL && a->only_kept && !erases;
    /* Scripts expect the id in a reader's warnings. */
    const char *name = node != NULL && (is_note || erases) ? object_name(&node->base) : "";

    say(r, is_note ? NULL : node_id, false, name[0] != '\0' ? name : node_id, why);
}

/* Keeps one note for each service, with the sum of the bytes and the latest loss. */
void log_roll_take_note(struct log_roll *r, const char *node_id, const Skep__KeptLogNote *note)
{
    size_t i = 0;

    while (i < r->said.n_kept && strcmp(r->said.kept[i]->service_name, note->service_name) != 0)
        i++;
    if (i == LOGS_SELECTORS_MAX || !log_selects_name(r->request->kept, note->service_name))
        return;
    if (i == r->said.n_kept) {
        LIST_ADD(&r->arena, r->said.n_kept, r->said.kept, MESSAGE_NEW(&r->arena, kept_log_note));
        r->said.kept[i]->service_name = arena_strdup(&r->arena, note->service_name);
    }
    r->said.kept[i]->bytes += note->bytes;
    if (note->lost_until > r->said.kept[i]->lost_until) {
        r->said.kept[i]->lost_until = note->lost_until;
        r->said.kept[i]->node_id = find(r, node_id)->node_id.s;
    }
}

void log_roll_tell(struct log_roll *r, struct arena *a, Skep__LogsReadResponse *answer)
{
    for (; r->told < r->said.n_warnings; r->told++) {
        LIST_ADD(a, answer->n_warnings, answer->warnings,
                 arena_strdup(a, r->said.warnings[r->told]));
        LIST_ADD(a, answer->n_gaps, answer->gaps,
                 (void *)message_clone_arena(a, &r->said.gaps[r->told]->base));
    }
    for (size_t i = 0; answer->done && i < r->said.n_notes; i++)
        LIST_ADD(a, answer->n_notes, answer->notes, arena_strdup(a, r->said.notes[i]));
    for (size_t i = 0; answer->done && i < r->said.n_kept; i++)
        LIST_ADD(a, answer->n_kept, answer->kept,
                 (void *)message_clone_arena(a, &r->said.kept[i]->base));
}

/* ---- who is waited for ---- */

bool log_roll_awaits(const struct log_roll *r, const char *node_id)
{
    return find(r, node_id) != NULL;
}

void log_roll_end(struct log_roll *r, const char *node_id)
{
    struct awaited *a = find(r, node_id);

    if (a != NULL)
        HASH_DEL(r->awaited, a);
}

bool log_roll_hear(struct log_roll *r, const char *node_id, uint64_t now_ms, bool publishes)
{
    struct awaited *a = find(r, node_id);

    if (a != NULL) {
        a->heard_ms = now_ms;
        a->published_ms = publishes ? now_ms : a->published_ms;
    }
    return a != NULL && a->only_kept;
}

void log_roll_expire(struct log_roll *r, const struct core_env *env)
{
    for (struct awaited *a = r->awaited, *next; a != NULL && r->request->kept != NULL; a = next) {
        next = a->hh.next;
        if (!a->only_kept || env->now_ms < a->published_ms + LOGS_SILENCE_MS_MAX)
            continue;
        const Skep__Node *n = store_node(env->store, a->node_id.s);
        const Skep__NodeDescription *d = n != NULL ? n->description : NULL;
        const char *fault = d != NULL && strcmp(d->degraded, d->disk_full) != 0 ? d->degraded : "";

        if (env->now_ms >= a->heard_ms + LOGS_SILENCE_MS_MAX)
            fault = "its agent does not answer";
        if (fault[0] != '\0') {
            log_roll_warn(r, a->node_id.s, n,
                          arena_printf(&r->arena, "is not available: %.256s", fault));
            log_roll_end(r, a->node_id.s);
        }
    }
}

static void await(struct log_roll *r, const struct core_env *env, const char *node_id,
                  bool only_kept)
{
    if (log_roll_awaits(r, node_id))
        return;
    struct awaited *a = ARENA_NEW(&r->arena, struct awaited);

    *a = (struct awaited){ id_from_str(node_id), only_kept, .heard_ms = env->now_ms,
                           .published_ms = env->now_ms };
    HASH_ADD_STR(r->awaited, node_id.s, a);
}

static void expect_task(struct log_roll *r, const struct core_env *env, const Skep__Task *t)
{
    const Skep__Node *n = store_node(env->store, t->node_id);

    if (t->node_id[0] == '\0') {
        if (t->desired_state <= SKEP__TASK_STATE__TASK_RUNNING && !r->request->follow &&
            r->said.n_warnings < WARNINGS_MAX / 2) /* leaves room for missing nodes */
            say(r, t->id, true, t->id, "has not been scheduled");
    } else if (node_is_ready(n)) {
        await(r, env, t->node_id, false);
    } else if (n != NULL || (r->request->n_task_ids == 1 && r->request->n_service_ids == 0)) {
        /* No retry brings back the logs of a removed node, so they are missed only by a reader who
         * names that one task. */
        log_roll_warn(r, t->node_id, n, "is not available");
    }
}

/* Every host with an agent has a proxy, and may have kept logs. */
static void expect_host(struct log_roll *r, const struct core_env *env, const Skep__Node *n)
{
    const Skep__KeptLogSelector *kept = r->request->kept;
    const char *obstacle = node_is_ready(n) ? NULL : "is not available";

    if (n->description == NULL)
        return;
    if (kept == NULL && obstacle == NULL)
        obstacle = log_requests_blocker(n);
    if (kept != NULL && !log_node_keeps(n))
        say(r, NULL, false, object_name(&n->base), "runs an agentd before 0.6.0, which keeps none");
    else if (obstacle == NULL)
        await(r, env, n->id, kept != NULL);
    else if (kept != NULL && !kept->erase)
        say(r, NULL, false, object_name(&n->base), obstacle);
    else
        log_roll_warn(r, n->id, n, obstacle);
}

/* Only the timeline knows of the hosts that have taken their kept logs with them. */
static void name_removed_hosts(struct log_roll *r, const struct core_env *env)
{
    const int64_t since_ns = MAX(r->request->since, env->wall_ns - KEPT_AGE_NS_MAX);

    EACH_OBJECT (Skep__TimelineEntry, e, env->store, SKEP__KIND__KIND_TIMELINE_ENTRY) {
        if (e->what != NULL && e->what->started_at > since_ns &&
            strcmp(e->what->code, "node-removed") == 0)
            say(r, NULL, false, e->what->name, "was removed from the cluster");
    }
}

void log_roll_init(struct log_roll *r, const Skep__LogsOpenRequest *request,
                   const struct core_env *env)
{
    struct store_iter it;
    const Skep__Task *t;

    *r = (struct log_roll){ .request = request };
    for (size_t i = 0; i < request->n_service_ids; i++) {
        for (t = store_service_tasks(env->store, request->service_ids[i], &it); t != NULL;
             t = store_iter_next(&it))
            expect_task(r, env, t);
    }
    for (size_t i = 0; i < request->n_node_ids; i++) {
        for (t = store_node_tasks(env->store, request->node_ids[i], &it); t != NULL;
             t = store_iter_next(&it))
            expect_task(r, env, t);
    }
    for (size_t i = 0; i < request->n_task_ids; i++) {
        t = store_task(env->store, request->task_ids[i]);
        if (t != NULL)
            expect_task(r, env, t);
    }
    if (request->requests == NULL && request->kept == NULL)
        return;
    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(env->store, o))
        expect_host(r, env, (const Skep__Node *)o);
    if (request->kept != NULL)
        name_removed_hosts(r, env);
}

void log_roll_deinit(struct log_roll *r)
{
    HASH_CLEAR(hh, r->awaited);
    arena_deinit(&r->arena);
}
