/* Runs the keeper: decides when to look at the mirrors, and remembers the hosts' reports. */
#include "managerd/mirrors/core/internal.h"

#include <stdio.h>
#include <stdlib.h>

static struct id id_of(const char *text)
{
    struct id id;

    (void)snprintf(id.s, sizeof(id.s), "%s", text);
    return id;
}

/* ---- memory ---- */

static struct memo *memo_of(struct keeper *k, const char *mirror_id)
{
    for (size_t i = 0; i < k->memo_count; i++) {
        if (same(k->memos[i].mirror.s, mirror_id))
            return &k->memos[i];
    }
    ARRAY_RESERVE(k->memos, k->memo_count, k->memo_capacity, 4);
    k->memos[k->memo_count] = (struct memo){ .mirror = id_of(mirror_id) };
    return &k->memos[k->memo_count++];
}

static void forget_report(struct keeper *k, size_t i)
{
    free(k->reports[i].message);
    k->reports[i] = k->reports[--k->report_count];
}

static void forget_ended_sessions(struct keeper *k, const struct store *s)
{
    for (size_t i = k->report_count; i-- > 0;) {
        const struct report *r = &k->reports[i];

        if (store_node(s, r->node.s) == NULL ||
            (k->session_is_valid != NULL &&
             !k->session_is_valid(k->session_ctx, r->node.s, r->message->session_id)))
            forget_report(k, i);
    }
}

static void tell(struct keeper *k, Skep__MirrorSide *const *sides, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;

        while (at < k->changed_count && !same(k->changed[at].s, sides[i]->node_id))
            at++;
        if (at < k->changed_count)
            continue;
        ARRAY_RESERVE(k->changed, k->changed_count, k->changed_capacity, 4);
        k->changed[k->changed_count++] = id_of(sides[i]->node_id);
    }
}

static void tell_hosts(struct keeper *k, const Skep__Mirror *m)
{
    if (m == NULL)
        return;
    tell(k, m->sides, m->n_sides);
    tell(k, m->former_sides, m->n_former_sides);
}

/* ---- running ---- */

static void advance(struct look *l)
{
    Skep__Mirror *m = l->m;

    if (MIRROR_IS(m, REMOVING) && m->n_sides > 0) {
        /* A new volume may have been on its way into the store when the removal was decided. */
        if (discard_mirror(l->env->store, m))
            mirror_take_step(l->env, l->arena, m, STEP_START_ANEW);
        return;
    }
    sides_forget_deleted(l);
    if (MIRROR_IS(m, REMOVING))
        return;
    look_take_hangs(l);
    if (!MIRROR_IS(m, UNPLACED))
        decide_step(l);
    if (m->epoch == l->stored->epoch && !mirror_holds_tasks(m))
        sides_complete(l);
}

/* Returns true if it has added to tx. */
static bool look_at(struct keeper *k, const struct core_env *env, const Skep__Mirror *m,
                    struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct look l = look_begin(env, &a, m);
    size_t before = store_tx_action_count(tx);

    l.k = k;
    l.memo = memo_of(k, m->id);
    look_take_reports(&l);
    if (!doubt_settle(&l))
        advance(&l);
    look_take_figures(&l);
    mirrors_set_label(&a, l.m, MIRRORS_SHADOWS,
                      m->formatted && !l.m->in_doubt && doubt_has_namesake(&l));
    if (MIRROR_IS(l.m, REMOVING) && l.m->n_sides == 0 && l.m->n_former_sides == 0)
        store_tx_remove(tx, SKEP__KIND__KIND_MIRROR, m->id, m->meta->version);
    else
        volumes_commit(&l, tx);
    return store_tx_action_count(tx) > before;
}

/* A transaction concerns one mirror, so two never take the same port, room or volume. */
static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct keeper *k = core;
    const struct store *s = env->store;
    bool changed = false;

    if (k->tasks_changed && store_count(s, SKEP__KIND__KIND_MIRROR) > 0)
        k->wake_ms = MIN(k->wake_ms, env->now_ms + KEEPER_ROOM_MS);
    if (!k->due && env->now_ms < k->wake_ms)
        return k->wake_ms;
    k->due = k->tasks_changed = k->watches_tasks = false;
    k->wake_ms = CORE_NEVER;
    if (store_count(s, SKEP__KIND__KIND_MIRROR) > 0 || doubt_is_restored(s))
        forget_ended_sessions(k, s);
    changed = doubt_adopt_unknown(k, env, tx);
    EACH_OBJECT (Skep__Mirror, m, s, SKEP__KIND__KIND_MIRROR) {
        if (k->tell_all)
            tell_hosts(k, m);
        changed = changed || look_at(k, env, m, tx);
    }
    k->tell_all = false;
    return changed ? env->now_ms : k->wake_ms;
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct keeper *k = core;
    const Skep__Task *task = (const Skep__Task *)ev->after;

    k->news_version = ev->version;
    if (ev->kind == SKEP__KIND__KIND_TASK) {
        k->tasks_changed = true;
        k->due |= k->watches_tasks &&
                  (task == NULL || task->status->state > SKEP__TASK_STATE__TASK_RUNNING);
        return;
    }
    k->due = true;
    k->tell_all |= ev->kind == SKEP__KIND__KIND_NODE || ev->kind == SKEP__KIND__KIND_CLUSTER;
    if (ev->kind != SKEP__KIND__KIND_MIRROR)
        return;
    tell_hosts(k, (const Skep__Mirror *)ev->before);
    tell_hosts(k, (const Skep__Mirror *)ev->after);
    if (ev->after == NULL) {
        struct memo *memo = memo_of(k, object_id(ev->before));

        *memo = k->memos[--k->memo_count];
    }
}

static void core_on_result(void *core, int rc)
{
    struct keeper *k = core;

    (void)rc; /* either way the next run starts from what is stored */
    k->due = true;
}

/* ---- life ---- */

static void core_stop(void *core)
{
    struct keeper *k = core;

    for (size_t i = 0; i < k->report_count; i++)
        free(k->reports[i].message);
    free(k->reports);
    free(k->memos);
    free(k->changed);
    *k = (struct keeper){ .image_lack = k->image_lack, .image_ctx = k->image_ctx };
}

static void core_start(void *core, const struct core_env *env)
{
    struct keeper *k = core;

    core_stop(k);
    k->news_version = store_version(env->store);
    k->due = k->tell_all = true;
}

const struct core_ops keeper_ops = {
    .name = "mirrors",
    .start = core_start,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct keeper *keeper_new(void)
{
    return xcalloc(1, sizeof(struct keeper));
}

void keeper_free(struct keeper *k)
{
    if (k != NULL)
        core_stop(k);
    free(k);
}

/* ---- agents ---- */

void keeper_check_sessions(struct keeper *k, keeper_session_fn *is_valid, void *ctx)
{
    k->session_is_valid = is_valid;
    k->session_ctx = ctx;
}

void keeper_check_images(struct keeper *k, keeper_image_fn *lack, const void *ctx)
{
    k->image_lack = lack;
    k->image_ctx = ctx;
}

bool keeper_report(struct keeper *k, const char *node_id, const Skep__MirrorReport *report)
{
    enum { REPORT_BYTES_MAX = KEEPER_DISKS_MAX * 2048 };

    for (size_t i = 0; i < k->report_count; i++) {
        if (!same(k->reports[i].node.s, node_id))
            continue;
        if (message_equal(&k->reports[i].message->base, &report->base))
            return k->due;
        forget_report(k, i);
        break;
    }
    if (report->n_statuses > KEEPER_DISKS_MAX ||
        message_measure(&report->base).packed > REPORT_BYTES_MAX)
        return k->due;
    ARRAY_RESERVE(k->reports, k->report_count, k->report_capacity, 4);
    k->reports[k->report_count++] =
        (struct report){ id_of(node_id), (Skep__MirrorReport *)message_clone(&report->base) };
    k->due = true;
    return true;
}

bool keeper_next_changed(struct keeper *k, struct id *ret_node)
{
    if (k->changed_count == 0)
        return false;
    *ret_node = k->changed[--k->changed_count];
    return true;
}
