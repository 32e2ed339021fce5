#include "managerd/releases/core/releases.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/message.h"
#include "managerd/model/restores.h"
#include "managerd/releases/core/look.h"
#include "managerd/store/each.h"
#include "managerd/store/revisions.h"

enum { LOOK_MS = 250 };

struct releases {
    const struct traffic *traffic;
    struct release_watch *watches;
    uint64_t due_ms;
    struct release_fault last_fault;
};

static struct release_watch *watch_of(struct releases *r, const char *project_id)
{
    struct release_watch *w = r->watches;

    while (w != NULL && strcmp(w->project_id.s, project_id) != 0)
        w = w->next;
    return w;
}

static void look_at(struct releases *r, const struct core_env *env, const Skep__Project *stored,
                    struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Project *p = (Skep__Project *)message_clone_arena(&a, &stored->base);
    const Skep__History *h = revisions_assemble(env->store, p->name, &a);
    struct release_look l = { .env = env,
                              .traffic = r->traffic,
                              .arena = &a,
                              .history = h,
                              .release = p->release,
                              .watch = watch_of(r, p->id),
                              .last_fault = &r->last_fault };

    if (l.watch == NULL) {
        l.watch = xcalloc(1, sizeof(*l.watch));
        (void)snprintf(l.watch->project_id.s, sizeof(l.watch->project_id.s), "%s", p->id);
        l.watch->began_ms = l.watch->step_ms = l.watch->counted_ms = env->now_ms;
        l.watch->phase_ms = l.watch->repaired_ms = env->now_ms;
        LL_PREPEND(r->watches, l.watch);
    }
    if (h == NULL || release_last_entry(h)->number < p->seen_number) /* `down` ends a history */
        l.release = NULL;
    else if (h->changed != p->seen_changed)
        release_follow_history(&l, p->seen_number);
    /* A later verdict could deploy the release again, on the data from before it. */
    if (release_is_open(l.release) && restore_has_stopped_stack(env->store, p->name))
        release_abandon(&l, "an operator rolled the project back with its data");
    if (h != NULL && release_is_open(l.release)) {
        /* This leader's clock may be behind that of the one that began the release. */
        l.release->started_at = MIN(l.release->started_at, env->wall_ns);
        l.release->resumed_at = MIN(l.release->resumed_at, env->wall_ns);
        release_list_members(&l);
        release_judge(&l, tx);
    }
    if (l.release != NULL && l.release->state != RELEASE(WATCHED) && l.release->ended_at == 0)
        l.release->ended_at = env->wall_ns;
    p->release = l.release;
    p->seen_number = h != NULL ? release_last_entry(h)->number : 0;
    p->seen_changed = h != NULL ? h->changed : 0;
    if (!message_equal(&p->base, &stored->base))
        store_tx_update(tx, &p->base, p->meta->version, 0);
}

static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct releases *r = core;

    if (env->now_ms < r->due_ms)
        return r->due_ms;
    r->due_ms = CORE_NEVER;
    EACH_OBJECT (Skep__Project, p, env->store, SKEP__KIND__KIND_PROJECT) {
        const Skep__History *h = revisions_of_stack(env->store, p->name);

        if (!release_is_open(p->release) && p->seen_changed == (h != NULL ? h->changed : 0))
            continue;
        r->due_ms = env->now_ms + LOOK_MS;
        look_at(r, env, p, tx);
        if (store_tx_action_count(tx) > 0) /* a transaction can roll back only one stack */
            break;
    }
    return r->due_ms;
}

static void forget(struct releases *r, struct release_watch *w)
{
    if (w != NULL)
        LL_DELETE(r->watches, w);
    free(w);
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct releases *r = core;

    if (ev->kind == SKEP__KIND__KIND_SERVICE || ev->kind == SKEP__KIND__KIND_PROJECT ||
        ev->kind == SKEP__KIND__KIND_NODE)
        r->due_ms = 0;
    if (ev->before == NULL)
        return;
    if (ev->kind == SKEP__KIND__KIND_PROJECT &&
        (ev->after == NULL || !release_is_open(((const Skep__Project *)ev->after)->release)))
        forget(r, watch_of(r, object_id(ev->before)));
    if (ev->kind == SKEP__KIND__KIND_NODE && ev->after != NULL)
        release_note_fault(&r->last_fault, ev);
}

static void core_stop(void *core)
{
    struct releases *r = core;

    while (r->watches != NULL)
        forget(r, r->watches);
    *r = (struct releases){ .traffic = r->traffic };
}

static void core_start(void *core, const struct core_env *env)
{
    (void)env;
    core_stop(core);
}

static void core_on_result(void *core, int rc)
{
    (void)core, (void)rc; /* the next look starts from the store */
}

const struct core_ops releases_ops = {
    .name = "releases",
    .start = core_start,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct releases *releases_new(void)
{
    return xcalloc(1, sizeof(struct releases));
}

void releases_free(struct releases *r)
{
    core_stop(r);
    free(r);
}

void releases_use_traffic(struct releases *r, const struct traffic *traffic)
{
    r->traffic = traffic;
}
