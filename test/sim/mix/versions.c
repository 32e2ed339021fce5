/* Judges which versions get tasks (U1, U2, F7, F8, H2). The model knows what the operator has sent,
 * and how each update was reported to end. It tells versions apart by image and secret, and never
 * by the leader's revisions. */
#include "common/assert.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "managerd/store/secret_versions.h"
#include "test/sim/mix/life.h"

static struct version *version_of(struct member *m, const Skep__ServiceSpec *spec)
{
    if (spec == NULL)
        return NULL;
    const Skep__ContainerSpec *c = spec->task->container;
    const char *secret = c->n_secrets > 0 ? c->secrets[0]->secret_id : "";
    unsigned release = release_of(spec);
    struct version *v = m->versions;

    for (; v < m->versions + m->version_count; v++) {
        if (v->release == release && strcmp(v->secret.s, secret) == 0)
            return v;
    }
    ASSERT(m->version_count < VERSIONS_MAX);
    m->version_count++;
    *v = (struct version){ .release = release, .secret = id_from_str(secret) };
    return v;
}

bool mix_version_has_failed(struct member *m, const Skep__ServiceSpec *spec)
{
    return version_of(m, spec)->failed;
}

static bool has_proven(const struct member *m, unsigned release)
{
    for (const struct version *v = m->versions; v < m->versions + m->version_count; v++) {
        if (v->release == release && v->proven)
            return true;
    }
    return false;
}

/* ---- what the operator has asked for, and was told ---- */

/* A release may start on the dependency that it was sent with, or on one that was sent later. */
static void note_release(struct life *l, struct member *m, unsigned release)
{
    if (m->needs != NULL)
        m->accepts[release] |= FLAG(release_of(life_service(l, m->needs)->spec));
    for (struct member *other = m; l->intent == SENDS && other < l->members + ROLES; other++) {
        for (unsigned r = 0; other->needs == m && r <= l->release; r++)
            other->accepts[r] |= FLAG(release);
    }
}

static void note_command(struct life *l, struct member *m, const Skep__Service *to, bool is_new)
{
    struct version *v = version_of(m, to->spec);
    uint64_t canaries = to->spec->update != NULL ? to->spec->update->canary : 0;

    m->commanded_ms = l->world.now_ms;
    if (l->intent == SCALES || l->intent == OTHER_COMMAND)
        return;
    v->failed = false;
    if (l->intent == SENDS || l->intent == ROLLS_BACK) {
        note_release(l, m, v->release);
        m->failed_before_rotation = false;
    }
    if (l->intent == PROMOTES || l->intent == ROLLS_BACK) {
        v->canaries = 0;
        return;
    }
    if (is_new && !v->proven)
        v->canaries = canaries;
    v->all_canaries = !is_replicated(to->spec) || to->spec->replicated->replicas <= canaries;
}

static void note_outcome(struct member *m, const Skep__Service *from, const Skep__Service *to)
{
    struct version *was = version_of(m, from->spec), *v = version_of(m, to->spec);

    if (v != was) {
        /* A rollback is its update, but undoing a rotation is none of its image. That stays
         * failed, unless the operator has sent it again. */
        v->failed &= was->failed && v->release == was->release && !has_proven(m, v->release);
        was->failed = !was->proven;
        /* All replicas return to the secret that is current again, without a promotion. */
        if (v->release == was->release && has_proven(m, v->release))
            v->canaries = 0;
    }
    if (state_of(from) == state_of(to))
        return;
    if (state_of(to) == UPDATE(PAUSED) && !to->update_status->awaits_promotion)
        v->failed = !v->proven;
    /* An update that has no slot beyond its canaries needs no promotion. */
    if (state_of(to) == UPDATE(COMPLETED) && v->all_canaries)
        v->canaries = 0;
    if (state_of(to) != UPDATE(COMPLETED) && state_of(to) != UPDATE(ROLLBACK_COMPLETED))
        return;
    v->proven |= v->canaries == 0 && !v->failed;
    if (v->proven)
        m->last_proven = v;
}

void mix_versions_service(struct life *l, struct member *m, const Skep__Service *from,
                          const Skep__Service *to)
{
    size_t known = m->version_count;
    struct version *v = version_of(m, to->spec);
    bool had_failed = from != NULL && version_of(m, from->spec)->failed;

    if (from == NULL) { /* there is nothing better than the first version */
        v->proven = true;
        m->last_proven = v;
    }
    if (l->intent != BY_LEADER)
        note_command(l, m, to, m->version_count > known);
    else if (from != NULL)
        note_outcome(m, from, to);
    /* The judge of releases overtakes the orchestrator's transactions as a command does. */
    if (from != NULL && l->releases.judge != NULL && v != version_of(m, from->spec))
        m->commanded_ms = l->world.now_ms;
    /* Another secret does not make a failed image worth another attempt. */
    if (from != NULL && l->intent == ROTATES)
        v->failed = had_failed && !has_proven(m, v->release);
    /* As in Compose, nobody waits for a service without replicas (docs/reference/services.md). */
    if (is_replicated(to->spec) && to->spec->replicated->replicas == 0)
        m->worked |= FLAG(v->release);
    /* After a rollback, the next one undoes a scaling rather than bring the rejected release back.
     */
    if (from != NULL && l->intent != SCALES && v != version_of(m, from->spec))
        m->was_rolled_back = false;
    m->was_rolled_back |= state_of(to) >= UPDATE(ROLLBACK_STARTED);
    if (l->intent == SCALES && from != NULL && from->previous_spec != NULL &&
        version_of(m, from->previous_spec) != version_of(m, to->previous_spec) &&
        !m->was_rolled_back)
        life_break(l, "H2: scaling changes the release that %s rolls back to", m->name);
}

/* ---- tasks ---- */

/* Tells whether the new task t directly follows o: o is given up in the same transaction, or is
 * the last that ran in a slot that has been empty since. A failed task also starts again when its
 * dependency is then missed (docs/reference/services.md, "After a drain, a reboot, ..."). While the
 * move of o is on its way, the scheduler may stop o to make room (docs/reference/mirrors.md). */
static bool succeeds(const struct life *l, const struct member *m, const Skep__Task *t,
                     const Skep__Task *o)
{
    struct store_iter it;

    if (t->cause != SKEP__TASK_CAUSE__CAUSE_CREATED && o->meta->version == t->meta->version)
        return true;
    if (t->cause != SKEP__TASK_CAUSE__CAUSE_CREATED &&
        (t->move == NULL || strcmp(t->move->from_task_id, o->id) != 0))
        return false;
    for (const Skep__Task *x = life_tasks(l, m, &it); x != NULL; x = store_iter_next(&it)) {
        if (place_of(x) == place_of(o) && x->attempt > o->attempt && x->running_at != 0 &&
            x->desired_state < TASK(REMOVE))
            return false;
    }
    return o->running_at != 0 || (t->resumes && task_failed(o) && t->attempt == o->attempt + 1);
}

static bool lacks_secret(const struct life *l, const struct version *v)
{
    return v != NULL && v->secret.s[0] != '\0' &&
           store_get(l->world.store, SKEP__KIND__KIND_SECRET, v->secret.s) == NULL;
}

/* U1 */
static void check_gain(struct life *l, struct member *m, const Skep__Task *t,
                       const struct version *v)
{
    uint64_t reached = 0, wanted = place_of(t);
    struct store_iter it;

    for (const Skep__Task *o = life_tasks(l, m, &it); o != NULL; o = store_iter_next(&it)) {
        if (o == t || o->desired_state >= TASK(REMOVE) || version_of(m, life_spec_of(l, o)) != v)
            continue;
        reached |= is_wanted(o) || succeeds(l, m, t, o) ? place_of(o) : 0;
        wanted |= is_wanted(o) ? place_of(o) : 0;
    }
    if ((reached & place_of(t)) != 0)
        return; /* a version is restarted in the slots that its update has reached */
    const Skep__Service *s = life_service(l, m);
    const struct version *previous = version_of(m, s->previous_spec);

    /* A new replica cannot get the proven version if its secret is destroyed, nor in a protected
     * stack if it has a volume or is a migration (docs/reference/updates.md, "Rolling updates"). */
    if (t->cause == SKEP__TASK_CAUSE__CAUSE_CREATED &&
        lacks_secret(l, previous != NULL && previous->proven ? previous : m->last_proven))
        return;
    if (v->failed && !((m->has_volume || m->role == MIGRATE) && l->releases.judge != NULL))
        life_break(l, "U1 failed: a failed version of %s gains task %.6s", m->name, t->id);
    if (v->canaries > 0 && (uint64_t)__builtin_popcountll(wanted) > v->canaries)
        life_break(l, "U1 canary: an unpromoted version of %s gains task %.6s", m->name, t->id);
    if (state_of(s) == UPDATE(ROLLBACK_STARTED) && v == version_of(m, s->spec))
        return; /* a rollback may give a replica another revision (docs/concepts/tasks.md) */
    if (t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED || t->move != NULL)
        life_break(l, "U1 slot: task %.6s of %s changes its slot's version", t->id, m->name);
}

/* U2 */
static bool may_start(const struct life *l, const struct member *m, const struct version *v)
{
    if (m->needs == NULL)
        return true;
    /* A first start and a job have no old version that could serve meanwhile, so they accept any
     * release of a server. They never accept another release's migration. */
    if (m->needs->role != MIGRATE && (v->release == 1 || service_is_job(life_service(l, m)->spec)))
        return m->needs->worked != 0;
    return (m->accepts[v->release] & m->needs->worked) != 0;
}

void mix_versions_task(struct life *l, struct member *m, const Skep__Task *from,
                       const Skep__Task *to)
{
    const struct version *v = version_of(m, life_spec_of(l, to));
    Skep__TaskState state = to->status->state;

    if (v == NULL)
        return;
    if (state == (m->role == MIGRATE ? TASK(COMPLETE) : TASK(RUNNING)))
        m->worked |= FLAG(v->release);
    if (state == TASK(STARTING) && !may_start(l, m, v))
        life_break(l, "U2: task %.6s of %s starts although its release of %s has never worked",
                   to->id, m->name, m->needs->name);
    if (from != NULL || life_may_predate(l, m->commanded_ms))
        return;
    if (!service_is_job(life_spec_of(l, to))) /* a job has no update */
        check_gain(l, m, to, v);
    if (lacks_secret(l, v))
        life_break(l, "F7: task %.6s of %s needs a secret that was removed", to->id, m->name);
}

/* ---- rotations ---- */

static bool has_only_failed(const struct life *l, const struct member *m)
{
    struct store_iter it;
    bool failed = false;

    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it))
        failed |= t->status->state == TASK(FAILED) || t->status->state == TASK(REJECTED);
    return failed && m->worked == 0;
}

/* F8 */
void mix_versions_secret(struct life *l, const struct store_event *ev)
{
    const Skep__FileRollout *rollout = file_version(ev->after)->rollout;
    const char *blamed = rollout != NULL ? strrchr(rollout->failure, ' ') : NULL;

    for (struct member *m = l->members; rollout != NULL && m < l->members + ROLES; m++) {
        if (ev->before == NULL)
            m->failed_before_rotation = has_only_failed(l, m);
        if (blamed != NULL && strcmp(blamed + 1, m->name) == 0 && m->failed_before_rotation)
            life_break(l, "F8: %s has never worked, and undoes a rotation", m->name);
    }
}
