/* Runs the mover: decides when to look at the volumes, and answers for the agents' steps. */
#include "managerd/volumes/core/internal.h"

#include <string.h>

#include "common/model/mirror.h"
#include "common/model/node.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/protected.h"
#include "managerd/model/volume_owner.h"
#include "managerd/store/levels.h"

/* ---- running ---- */

static void list_volumes(struct run *r)
{
    const struct store *s = r->env->store;
    size_t room = store_count(s, SKEP__KIND__KIND_VOLUME) + 1;

    r->volumes = arena_array(&r->arena, room, sizeof(const Skep__Volume *));
    r->busy = arena_array(&r->arena, room, sizeof(const Skep__Volume *));
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        /* Most records are of volumes that nobody uses. */
        if (v->n_claims == 0 && v->n_copies == 0 && v->operation == NULL &&
            v->drain_error[0] == '\0' && v->mirror_error[0] == '\0')
            continue;
        r->volumes[r->volume_count++] = v;
        if (v->operation != NULL && !volume_is_change_of_sides(v->operation))
            r->busy[r->busy_count++] = v;
    }
}

static void note_loss(struct run *r, const Skep__Volume *v)
{
    const Skep__Node *holder = store_node(r->env->store, v->holder->node_id);
    struct memo *memo = run_memo(r, v);
    bool lost = node_is_down(holder);
    int64_t since = lost && holder != NULL ? holder->status->since : memo->lost_since;

    if (lost && (!memo->lost || since != memo->lost_since))
        memo->lost_ms = r->env->now_ms;
    memo->lost = lost;
    memo->lost_since = since;
}

/* Stores the owner that the claims imply, so that it outlasts the stack's services. */
static void record_stack(struct run *r, const Skep__Volume *v)
{
    if (v->stack[0] != '\0' || level_of_cluster(r->env->store) < LEVEL_5)
        return;
    const char *stack = volume_stack(r->env->store, v);

    if (stack[0] == '\0' || !run_may_change(r, &v, 1))
        return;
    Skep__Volume *draft = draft_of(&r->arena, v);

    draft->stack = arena_strdup(&r->arena, stack);
    run_commit(r, draft);
}

/* `down -v` removes the service first, and `volume undelete` must know where the data belongs. */
static void record_target(struct run *r, const Skep__Volume *v)
{
    if (!v->anonymous || v->n_claims == 0 || v->target[0] != '\0' ||
        protected_project(r->env->store, v->stack) == NULL)
        return;
    const Skep__Service *service = store_service_named(r->env->store, v->claims[0]->service);
    Skep__Volume draft = *v;

    for (size_t i = 0; service != NULL && i < service->n_volumes; i++) {
        if (strcmp(service->volumes[i]->name, volume_name(v)) == 0)
            draft.target = service->volumes[i]->target;
    }
    if (draft.target[0] != '\0' && run_may_change(r, &v, 1))
        run_commit(r, &draft);
}

static uint64_t core_run(void *core, const struct core_env *env, struct store_tx *tx)
{
    struct mover *m = core;
    struct run r = { .m = m, .env = env, .tx = tx };

    if (!m->due && env->now_ms < m->wake_ms)
        return m->wake_ms;
    m->due = m->watches_tasks = false;
    m->wake_ms = CORE_NEVER;
    m->run_count++;
    list_volumes(&r);
    steps_begin(m->steps, env->now_ms);
    for (size_t i = 0; i < r.volume_count; i++) {
        note_loss(&r, r.volumes[i]);
        copies_want_steps(&r, r.volumes[i]);
        images_want_steps(&r, r.volumes[i]);
        paths_want_steps(&r, r.volumes[i]);
        identity_want_steps(&r, r.volumes[i]);
    }
    for (size_t i = 0; i < r.busy_count; i++)
        operation_want_steps(&r, r.busy[i]);
    uint64_t retry_ms = steps_end(m->steps);

    for (size_t i = 0; i < r.busy_count; i++)
        operation_advance(&r, r.busy[i]);
    for (size_t i = 0; i < r.volume_count; i++) {
        copies_advance(&r, r.volumes[i]);
        identity_advance(&r, r.volumes[i]);
    }
    copies_give_way(&r);
    automatic_run(&r);
    mirror_objects_run(&r);
    for (size_t i = 0; i < r.volume_count; i++) {
        record_stack(&r, r.volumes[i]);
        record_target(&r, r.volumes[i]);
    }
    arena_deinit(&r.arena);
    m->wake_ms = MIN(m->wake_ms, retry_ms);
    return m->wake_ms;
}

static void forget_volume(struct mover *m, const char *id)
{
    struct memo *memo = NULL;

    HASH_FIND_STR(m->memos, id, memo);
    if (memo != NULL) {
        HASH_DEL(m->memos, memo);
        free(memo);
    }
}

static void core_on_event(void *core, const struct store_event *ev)
{
    struct mover *m = core;
    const Skep__Task *task = (const Skep__Task *)ev->after;

    if (ev->kind == SKEP__KIND__KIND_TASK)
        m->due |= m->watches_tasks &&
                  (task == NULL || task->status->state >= SKEP__TASK_STATE__TASK_RUNNING);
    else
        m->due = true;
    if (ev->kind == SKEP__KIND__KIND_VOLUME && ev->after == NULL)
        forget_volume(m, object_id(ev->before));
    if (ev->kind == SKEP__KIND__KIND_SERVICE && ev->after != NULL)
        m->may_have_wishes |= ((const Skep__Service *)ev->after)->spec->mirror != NULL;
}

static void core_on_result(void *core, int rc)
{
    struct mover *m = core;

    (void)rc; /* either way the next run starts from what is stored */
    m->due = true;
}

/* ---- life ---- */

static void core_stop(void *core)
{
    struct mover *m = core;
    struct memo *memo = m->memos;

    HASH_CLEAR(hh, m->memos);
    while (memo != NULL) {
        struct memo *next = memo->hh.next;

        free(memo);
        memo = next;
    }
    steps_free(m->steps);
    *m = (struct mover){ .steps = NULL };
}

static void core_start(void *core, const struct core_env *env)
{
    struct mover *m = core;

    (void)env; /* every run reads the whole state */
    core_stop(m);
    m->steps = steps_new();
    m->due = m->may_have_wishes = true;
}

const struct core_ops mover_ops = {
    .name = "mover",
    .start = core_start,
    .stop = core_stop,
    .on_event = core_on_event,
    .run = core_run,
    .on_result = core_on_result,
};

struct mover *mover_new(void)
{
    return xcalloc(1, sizeof(struct mover));
}

void mover_free(struct mover *m)
{
    if (m == NULL)
        return;
    core_stop(m);
    free(m);
}

/* ---- agents and operators ---- */

size_t mover_steps(const struct mover *m, const char *node_id, struct arena *a,
                   Skep__VolumeStep ***ret)
{
    *ret = NULL;
    return m->steps != NULL ? steps_of_node(m->steps, node_id, a, ret) : 0;
}

bool mover_wants_image(const struct mover *m, const char *node_id, const char *image)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__VolumeStep **steps;
    size_t count = mover_steps(m, node_id, &a, &steps);

    for (size_t i = 0; i < count; i++) {
        if (steps[i]->action == STEP_ACTION(PULL) && strcmp(steps[i]->image, image) == 0)
            return true;
    }
    return false;
}

const char *mover_image_lack(const void *mover, const char *node_id, const char *image)
{
    const struct mover *m = mover;

    return m->steps != NULL ? steps_image_lack(m->steps, node_id, image) : NULL;
}

bool mover_next_changed(struct mover *m, struct id *ret_node)
{
    return m->steps != NULL && steps_next_changed(m->steps, ret_node);
}

bool mover_report(struct mover *m, const char *node_id, const Skep__VolumeStepReport *report)
{
    for (size_t i = 0; m->steps != NULL && i < report->n_statuses; i++)
        m->due |= steps_report(m->steps, node_id, report->statuses[i]);
    return m->due;
}

void mover_progress(const struct mover *m, const struct store *s, const Skep__Volume *v,
                    Skep__VolumeProgressResponse *ret)
{
    if (m->steps == NULL || v->operation == NULL)
        return;
    if (volume_is_change_of_sides(v->operation)) {
        const Skep__Mirror *mirror = mirrors_get(s, v->mirror_id);
        const char *target_id = v->operation->target->node_id;

        ret->awaits_images = mirror != NULL && !v->operation->holds_tasks &&
                             mirror_side_is_current(mirror_side_on(mirror, target_id)) &&
                             steps_image_lack(m->steps, target_id, NULL) != NULL;
        return;
    }
    EACH_OBJECT (Skep__Volume, other, s, SKEP__KIND__KIND_VOLUME) {
        if (other->operation == NULL || strcmp(other->operation->id, v->operation->id) != 0)
            continue;
        const struct step_result *result = operation_result(m, other);
        const struct memo *memo = NULL;

        HASH_FIND_STR(m->memos, other->id, memo);
        ret->awaits_images |= memo != NULL && memo->awaits_images;
        ret->bytes_done += result->bytes_done;
        ret->bytes_total += result->bytes_total;
        if (!result->done && result->error[0] != '\0')
            ret->retry_error = (char *)result->error;
    }
}
