/* Protects the stack, runs the product's judge of releases, and checks G1 to G6. The rules for data
 * hold at all times. Verdicts are checked in trials: single releases of a converged stack. */
#include "common/model/reason.h"
#include "common/model/release.h"
#include "managerd/model/protected.h"
#include "test/lib/spec_text.h"
#include "test/sim/mix/life.h"

#define VERDICT(name) SKEP__RELEASE__STATE__##name

enum {
    TRIALS = 3,
    VERDICT_MS = 600 * 1000,
    BASELINE_MS = 20 * 1000,
    BUSY = 4, /* with so many requests in each visit, errors must be noticed */
};

struct trial {
    const struct member *culprit; /* NULL: the release is good */
    const char *flaw;
    unsigned before[ROLES]; /* each service's release; 0: the trial leaves it alone */
    bool host_failed;
    bool uploads;  /* the web gets a folder to write to, and several replicas */
    bool migrates; /* the release is good, but its migration breaks the old tasks of the api */
};

void mix_releases_begin(struct life *l)
{
    static const unsigned rates[] = { 0, 1, BUSY, BUSY, 10, 40 }, noises[] = { 0, 0, 2, 2, 8 };

    l->releases.judge = releases_new();
    releases_use_traffic(l->releases.judge, &l->visitors.traffic);
    world_add_core(&l->world, &releases_ops, l->releases.judge);
    l->visitors.per_visit = rates[life_roll(l, ARRAY_LEN(rates))];
    l->visitors.noise_percent = noises[life_roll(l, ARRAY_LEN(noises))];
    life_tell(l, "a visit has %u requests, and %u %% fail", l->visitors.per_visit,
              l->visitors.noise_percent);
}

void mix_releases_protect(struct life *l)
{
    Skep__ProjectProtectRequest request = SKEP__PROJECT_PROTECT_REQUEST__INIT;

    request.name = (char *)STACK_NAME;
    request.protect = true;
    if (world_change(&l->world, control_project_protect, &request.base) < 0)
        life_break(l, "refused: %s", l->world.e.message);
}

void mix_releases_end(struct life *l)
{
    if (l->releases.judge != NULL)
        releases_free(l->releases.judge);
    traffic_deinit(&l->visitors.traffic);
}

/* ---- data ---- */

static void on_service(struct life *l, const Skep__Service *from, const Skep__Service *to)
{
    struct member *m = life_member(l, to->id);
    const unsigned release = release_of(to->spec);

    if (l->intent == ROLLS_BACK)
        m->written_by = 0;
    if (l->intent != BY_LEADER)
        m->returned_to = 0;
    if (to->meta->spec_version != from->meta->spec_version)
        m->ended_take_back = update_reason(from->update_status) == REASON(RELEASE_FAILED);
    /* Like a command, a verdict can overtake what the orchestrator has decided before. */
    if (update_reason(to->update_status) == REASON(RELEASE_FAILED) &&
        update_reason(from->update_status) != REASON(RELEASE_FAILED))
        m->commanded_ms = l->world.now_ms;
    if (l->intent != BY_LEADER || release == release_of(from->spec))
        return;
    m->returned_to = release;
    if (m->role == MIGRATE && (m->worked & FLAG(release)) != 0)
        life_break(l, "G3: the migration returns to release %u, which has run", release);
}

static void on_task(struct life *l, const Skep__Task *from, const Skep__Task *to)
{
    struct member *m = life_member(l, to->service_id);
    const Skep__ServiceSpec *spec = life_spec_of(l, to);

    if (m == NULL || spec == NULL)
        return;
    /* A task starts once. To stop an unready one must not undo the operator's rollback. */
    if (m->has_volume && from != NULL && from->status->state < TASK(RUNNING) &&
        (to->status->state == TASK(RUNNING) || (to->status->unready && !from->status->unready)))
        m->written_by = MAX(m->written_by, release_of(spec));
    if (m->role == MIGRATE && from == NULL && l->releases.in_trials &&
        (m->worked & FLAG(release_of(spec))) != 0)
        life_break(l, "G3: the migration of release %u runs again", release_of(spec));
}

void mix_releases_event(struct life *l, const struct store_event *ev)
{
    const void *from = ev->before, *to = ev->after;

    if (l->releases.judge == NULL)
        return;
    traffic_on_event(&l->visitors.traffic, l->world.store, ev, l->world.now_ms);
    if (ev->kind == SKEP__KIND__KIND_SERVICE && from != NULL && to != NULL)
        on_service(l, from, to);
    if (ev->kind == SKEP__KIND__KIND_TASK && to != NULL)
        on_task(l, from, to);
    for (const struct member *m = l->members; m < l->members + MIGRATE; m++) {
        if (m->returned_to != 0 && m->written_by > m->returned_to)
            life_break(l, "G4: %s returns to release %u, but %u has started on its volume", m->name,
                       m->returned_to, m->written_by);
    }
}

/* ---- trials ---- */

/* Returns NULL if a rule is broken, or if there has been no release. */
static const Skep__Release *await_verdict(struct life *l)
{
    const uint64_t end_ms = l->world.now_ms + VERDICT_MS;

    while (!life_is_broken(l)) {
        world_run_ms(&l->world, 2000);
        const Skep__Release *r = protected_project(l->world.store, STACK_NAME)->release;

        if (!release_is_open(r))
            return r;
        if (l->world.now_ms > end_ms)
            life_break(l, "G5: the watch of revision %" PRIu64 " never ends", r->number);
    }
    return NULL;
}

static void add_uploads(struct life *l, struct member *m, Skep__ServiceSpec *spec)
{
    spec_set_all(&spec->base, &l->arena,
                 "task.container.mounts[0].type=BIND task.container.mounts[0].source=/uploads "
                 "task.container.mounts[0].target=/uploads update.canary=0");
    spec->replicated->replicas = MAX(spec->replicated->replicas, (uint64_t)2);
    if (!m->starts_first)
        spec->update->parallelism = 1; /* stopping all at once leaves nothing to keep */
    m->has_volume = true;
}

/* Sends the services one by one, as a single command does. */
static void send_release(struct life *l, struct trial *t, bool whole)
{
    const bool with_data = life_one_in(l, 4);

    l->release++;
    life_tell(l, "trial of release %u", l->release);
    for (struct member *m = l->members; m < l->members + REPORT; m++) {
        if (life_service(l, m) == NULL || (!whole && m != t->culprit && m->role != WEB &&
                                           (m->has_volume ? !with_data : life_one_in(l, 3))))
            continue;
        Skep__ServiceSpec *spec = mix_next_spec(l, m, true);

        if (m->role == API && t->migrates)
            spec->task->container->image =
                arena_printf(&l->arena, "%s:%u-warm-%u", m->name, l->release, 1 + life_roll(l, 15));
        if (m->role == WEB && t->uploads)
            add_uploads(l, m, spec);
        if (m == t->culprit)
            spec->task->container->image =
                arena_printf(&l->arena, "%s:%u-%s", m->name, l->release, t->flaw);
        t->before[m->role] = release_of(life_service(l, m)->spec);
        store_tx_author(l->world.tx, "operator", l->release);
        if (mix_send(l, spec) < 0)
            life_break(l, "refused: %s", l->world.e.message);
        world_run_ms(&l->world, life_roll(l, 2) * (uint64_t)WORLD_TICK_MS);
    }
}

static void fail_host(struct life *l)
{
    const char *host = life_host(life_roll(l, DISKS_HOSTS));

    if (l->unfit.judge != NULL && life_one_in(l, 2)) {
        mix_unfit_disturb(l);
    } else {
        life_tell(l, "%s dies", host);
        disks_power_off(l->disks, host);
        world_run_ms(&l->world, life_roll(l, 5000));
        world_node_connect(&l->world, host, false);
    }
    if (life_one_in(l, 3))
        mix_change_leader(l);
    world_run_ms(&l->world, life_roll(l, 40 * 1000));
    mix_end_faults(l);
}

static void disturb(struct life *l, struct trial *t)
{
    for (unsigned count = life_roll(l, 3); count > 0 && !t->host_failed; count--) {
        const unsigned what = life_roll(l, 5);

        world_run_ms(&l->world, life_roll(l, life_one_in(l, 3) ? 500 : 15 * 1000));
        t->host_failed = what == 0;
        if (t->host_failed)
            fail_host(l);
        else if (what == 1)
            world_drop_flight(&l->world);
        else
            mix_change_leader(l);
    }
}

static bool has_new_task(struct life *l, const struct member *m)
{
    struct store_iter it;

    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it)) {
        if (t->node_id[0] != '\0' && t->status->state != TASK(REJECTED) &&
            release_of(life_spec_of(l, t)) == l->release)
            return true;
    }
    return false;
}

static void check_taken_back(struct life *l, const struct trial *t, const Skep__Release *r)
{
    bool data_stays = false;

    /* What stays on its volume can fail more and more, which looks like the rollback's doing. */
    if (r->rollback == ROLLBACK(UNDONE) && r->state == VERDICT(FAILED) && t->culprit->has_volume)
        return;
    if (r->state < VERDICT(TAKEN_BACK))
        life_break(l, "G2 passes: %s has the flaw %s, but: %s", t->culprit->name, t->flaw,
                   r->reason);
    for (const struct member *m = l->members; m < l->members + REPORT; m++) {
        if (t->before[m->role] == 0 || m->role == MIGRATE ||
            release_of(life_service(l, m)->spec) == t->before[m->role])
            continue;
        data_stays = true;
        /* Only a version that may have started on its volume stays
         * (docs/reference/protected-projects.md, "What a rollback leaves"). */
        if (!m->has_volume || !has_new_task(l, m))
            life_break(l, "G2 stays: %s is not taken back, although %s", m->name, r->reason);
    }
    if (r->state == VERDICT(TAKEN_BACK) && r->rollback != ROLLBACK(HELPED) && !t->host_failed)
        life_break(l, "G2 proof: the former versions are good, but the rollback ends as %d",
                   r->rollback);
    if (data_stays != (r->state == VERDICT(FAILED)))
        life_break(l, "G2 verdict: it is wrong about whether a part of the release stays");
}

/* The former versions must serve again without a command. */
static void check_serves_again(struct life *l)
{
    struct store_iter it;

    mix_settle(l);
    for (const struct member *m = l->members + WEB; m < l->members + REPORT; m++) {
        for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it)) {
            if (is_wanted(t) && (!is_up(t) || release_of(life_spec_of(l, t)) == l->release))
                life_break(l, "G2 return: task %.6s of %s does not serve the former version", t->id,
                           m->name);
        }
    }
}

/* Returns whether the stack is known to work afterwards. */
static bool try_release(struct life *l, struct trial *t, bool repairs)
{
    send_release(l, t, repairs);
    if (t->migrates && t->before[API] != 0) {
        for (int i = 0; i < 300 && !has_new_task(l, &l->members[API]); i++)
            world_run_ms(&l->world, 200);
        world_run_ms(&l->world, life_roll(l, 4000));
        life_tell(l, "the old tasks of the api fail from now on");
        l->visitors.schema = l->release;
    } else if (!repairs) {
        disturb(l, t);
    }
    const Skep__Release *r = await_verdict(l);

    if (r == NULL || r->batch != l->release) {
        life_break(l, "G5 unseen: release %u has no verdict", l->release);
        return false;
    }
    if (t->culprit == NULL && r->state >= VERDICT(TAKEN_BACK))
        life_break(l, "G1 %s: release %u fails, because %s",
                   repairs          ? "repair"
                   : t->host_failed ? "host"
                   : t->migrates    ? "schema"
                                    : "good",
                   l->release, r->reason);
    /* A host that stays faulty prevents a verdict (docs/reference/protected-projects.md). */
    if (t->culprit == NULL ||
        (t->host_failed && r->state == VERDICT(UNJUDGED) && r->resumed_at == 0))
        return !t->host_failed;
    check_taken_back(l, t, r);
    const bool whole = r->state == VERDICT(TAKEN_BACK);

    /* An outside event starts a failed migration again (docs/reference/services.md). */
    if ((whole || !t->culprit->has_volume) && !(t->host_failed && t->culprit->role == MIGRATE))
        check_serves_again(l);
    return whole && t->before[MIGRATE] == 0;
}

static void draw_flaw(struct life *l, struct trial *t)
{
    static const enum role suspects[] = { DB, MIGRATE, WEB, API, API, LOGS };
    const struct member *m = &l->members[suspects[life_roll(l, ARRAY_LEN(suspects))]];

    t->culprit = life_service(l, m) != NULL ? m : &l->members[WEB];
    if (t->culprit->role == MIGRATE)
        t->flaw = life_pick(l, "crash-1|reject");
    else if (t->culprit->role != LOGS && l->visitors.per_visit >= BUSY && life_one_in(l, 2))
        t->flaw = life_pick(l, "errors-100|errors-70");
    else
        t->flaw = life_pick(l, "crash-1|crash-15|crash-25|fail|reject");
}

/* X3. An operator's rollback may run a migration again, so G3 does not apply. */
static void follow_remedies(struct life *l, const struct trial *t)
{
    l->releases.in_trials = false;
    for (int i = 0; i < ROLES && mix_follow_remedy(l); i++)
        mix_settle(l);
    l->releases.in_trials = true;
    if (release_of(life_service(l, t->culprit)->spec) != t->before[t->culprit->role])
        life_break(l, "X3: no remedy brings the former version of %s back", t->culprit->name);
}

/* The web cannot be rolled back from here on, so the former replicas must outlast a bad release. */
static void try_with_uploads(struct life *l)
{
    struct trial t = { .culprit = &l->members[WEB], .flaw = "errors-100" };

    if (!try_release(l, &(struct trial){ .uploads = true }, true) || life_is_broken(l))
        return;
    world_run_ms(&l->world, BASELINE_MS);
    (void)try_release(l, &t, false);
    if (life_is_broken(l))
        return;
    mix_settle(l);
    if (!t.host_failed && mix_share_served(l, t.culprit) < 1)
        life_break(l, "G6: the update of the web is paused, and its bad replicas get requests");
    if (l->follows_remedies && !t.host_failed)
        follow_remedies(l, &t);
    (void)try_release(l, &(struct trial){ 0 }, true);
}

void mix_releases_try(struct life *l)
{
    if (l->restored)
        return;
    const Skep__Release *last = await_verdict(l);

    if (last != NULL && last->state >= VERDICT(TAKEN_BACK) && !l->has_accident)
        mix_await_convergence(l); /* that verdict must have been on an earlier release */
    (void)world_service_run(&l->world, l->members[REPORT].name, true); /* it may not exist */
    l->releases.in_trials = true;
    for (int i = 0; i < TRIALS && !l->has_accident && !life_is_broken(l); i++) {
        struct trial t = { 0 };

        world_run_ms(&l->world, BASELINE_MS);
        if (!life_one_in(l, 3))
            draw_flaw(l, &t);
        else
            t.migrates = life_one_in(l, 2);
        if (!try_release(l, &t, false) && !life_is_broken(l))
            (void)try_release(l, &(struct trial){ 0 }, true); /* G1 checks the result */
    }
    if (!l->has_accident && !life_is_broken(l) && l->visitors.per_visit >= BUSY &&
        life_one_in(l, 2))
        try_with_uploads(l);
}
