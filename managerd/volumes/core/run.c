/* Helps the decisions of one run with time, memory and the transaction. */
#include <stdio.h>

#include "common/backoff.h"
#include "common/model/task_lease.h"
#include "managerd/model/lag.h"
#include "managerd/volumes/core/internal.h"

/* Keeps a transaction far below the store's limits, although plans add several volumes at once. */
enum { RUN_ACTIONS_MAX = 64 };

struct memo *run_memo(struct run *r, const Skep__Volume *v)
{
    struct memo *memo = NULL;

    HASH_FIND_STR(r->m->memos, v->id, memo);
    if (memo == NULL) {
        memo = xcalloc(1, sizeof(*memo));
        (void)snprintf(memo->volume.s, sizeof(memo->volume.s), "%s", v->id);
        HASH_ADD_STR(r->m->memos, volume.s, memo);
    }
    return memo;
}

bool run_may_change(struct run *r, const Skep__Volume *const *volumes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (run_memo(r, volumes[i])->changed_in == r->m->run_count)
            return false;
    }
    return store_tx_action_count(r->tx) < RUN_ACTIONS_MAX && !store_tx_full(r->tx);
}

void run_commit(struct run *r, const Skep__Volume *draft)
{
    run_memo(r, draft)->changed_in = r->m->run_count;
    volume_commit(r->tx, draft);
}

void run_absorb(struct run *r, Skep__Volume *draft, const Skep__Volume *other)
{
    volume_take_copies(r->env, &r->arena, draft, other);
    run_memo(r, other)->changed_in = r->m->run_count;
    store_tx_remove(r->tx, SKEP__KIND__KIND_VOLUME, other->id, other->meta->version);
}

bool run_begin(struct run *r, const struct plan *p, const Skep__VolumeOperation *like)
{
    const Skep__Volume *changed[2 * PLAN_VOLUMES_MAX] = { NULL };
    size_t count = 0;

    /* A record on the target may have to make way. */
    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__Volume *there =
            volume_on_node(r->env->store, volume_name(p->volumes[i]), p->target->id);

        changed[count++] = p->volumes[i];
        if (there != NULL)
            changed[count++] = there;
    }
    if (!run_may_change(r, changed, count))
        return false;
    for (size_t i = 0; i < count; i++)
        run_memo(r, changed[i])->changed_in = r->m->run_count;
    plan_begin(p, like, r->tx);
    return true;
}

bool run_reached(struct run *r, uint64_t at_ms)
{
    if (at_ms <= r->env->now_ms)
        return true;
    r->m->wake_ms = MIN(r->m->wake_ms, at_ms);
    return false;
}

bool run_in_use(struct run *r, const Skep__Volume *v, const char *node_id)
{
    bool used = volume_tasks_on(&r->arena, r->env->store, volume_name(v), node_id).count > 0;

    r->m->watches_tasks |= used;
    return used;
}

uint64_t run_retry_ms(uint32_t failures)
{
    return backoff_ms(MAX(failures, 1U) - 1, MOVER_RETRY_MS, MOVER_RETRY_MS_MAX);
}

bool run_fenced(struct run *r, const struct plan *p, uint64_t wait_ms)
{
    const struct store *s = r->env->store;
    const struct memo *memo = run_memo(r, p->volumes[0]);

    for (size_t i = 0; i < p->service_count; i++)
        wait_ms = MAX(wait_ms, task_lease_terms(p->services[i]->spec).replace_ms);
    for (size_t i = 0; i < p->volume_count; i++) {
        const Skep__Volume *v = p->volumes[i];
        struct volume_tasks tasks =
            volume_tasks_on(&r->arena, s, volume_name(v), v->holder->node_id);

        for (size_t k = 0; k < tasks.count; k++) {
            const Skep__Revision *revision = store_task_revision(s, tasks.items[k]);

            wait_ms = MAX(wait_ms, task_lease_terms(revision->spec).replace_ms);
        }
    }
    return memo->lost &&
           run_reached(r, lag_due_ms(r->env->lag, (int64_t)memo->lost_ms, wait_ms, r->env->now_ms));
}
