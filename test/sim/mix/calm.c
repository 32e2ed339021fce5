/* Checks U4: once the faults end and a good release is sent, everything converges without further
 * commands. That includes the rules O7, A3, B1, F6 and V5. A gentle seed has to converge without
 * that release, too. */
#include "common/model/deleted_data.h"
#include "common/model/reason.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/rebalance.h"
#include "managerd/model/spec.h"
#include "managerd/volumes/core/control_volume.h"
#include "test/sim/cluster_rules.h"
#include "test/sim/mix/life.h"

enum { STEP_MS = 3000, ADVICE_MS = 15000, CALM_MS = 300000, QUIET_MS = 15000 };

static void send_good_release(struct life *l)
{
    l->release++;
    l->repaired = true;
    l->intent = ROTATES;
    if (l->rotations > 0 && world_secret_put(&l->world, SECRET_NAME, "good again", STACK_NAME) < 0)
        life_break(l, "U4: the last secret is refused: %s", l->world.e.message);
    for (struct member *m = l->members; m < l->members + ROLES; m++) {
        if (life_service(l, m) == NULL)
            continue;
        Skep__ServiceSpec *spec = mix_next_spec(l, m, true);

        /* A good spec needs no promotion, has room, and leaves time for volumes to arrive. */
        if (spec->update != NULL) {
            spec->update->canary = 0;
            spec->update->progress_deadline = 0;
        }
        spec->task->placement->n_affinities -= m->avoids != NULL;
        m->avoids = NULL;
        if (is_replicated(spec))
            spec->replicated->replicas = MAX(spec->replicated->replicas, UINT64_C(1));
        if (mix_send(l, spec) < 0)
            life_break(l, "U4: the last release is refused: %s", l->world.e.message);
    }
}

/* A secret cannot change while a service outside the stack has a held update. */
static void detach_lone(struct life *l)
{
    struct member *m = &l->members[LONE];

    if (!m->has_secret)
        return;
    m->has_secret = false;
    l->release++;
    (void)mix_send(l, mix_next_spec(l, m, true)); /* a refusal shows in the last release */
}

static bool has_completed(const struct life *l, const struct member *m)
{
    struct store_iter it;

    for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it)) {
        const Skep__ServiceSpec *spec = life_spec_of(l, t);

        if (t->status->state == TASK(COMPLETE) && spec != NULL && release_of(spec) == l->release)
            return true;
    }
    return false;
}

static int check_release(const struct life *l, const struct member *m, struct err *e)
{
    const Skep__Service *s = life_service(l, m);

    if (release_of(s->spec) != l->release)
        return err_set(e, ERR_INTERNAL, "U4 undone: the good release of %s is rolled back",
                       m->name);
    if (state_of(s) != UPDATE(NONE) && state_of(s) != UPDATE(COMPLETED))
        return err_set(e, ERR_INTERNAL, "U4 update: %s says: %s", m->name,
                       s->update_status->message);
    if ((m->role == MIGRATE || m->role == REPORT) && !has_completed(l, m))
        return err_set(e, ERR_INTERNAL, "U4 run: %s never completes again", m->name);
    return 0;
}

static int check_member(const struct life *l, const struct member *m, struct err *e)
{
    const Skep__Service *s = life_service(l, m);

    /* The schedule is stopped during a lasting fault, so that every new task counts as a move. */
    if (s == NULL || (m->role == REPORT && l->unfit.culprit != NULL))
        return 0;
    if (m->role == REPORT && !l->restored && !l->repaired && l->runs.started == l->runs.before_calm)
        return err_set(e, ERR_INTERNAL, "C1: %s never runs again", m->name);
    if (m->role == REPORT && !l->restored &&
        l->runs.recorded_ns <= l->world.wall_ns - TEXT_NS_PER_S * 2 * PERIOD_S)
        return err_set(e, ERR_INTERNAL, "C1: the schedule of %s stands still", m->name);
    if (rebalance_is_running(s))
        return err_set(e, ERR_INTERNAL, "B1: the rebalancing of %s never ends", m->name);
    return l->repaired ? check_release(l, m, e) : 0;
}

static const struct {
    enum role role;
    const char *name;
} volumes[] = {
    { DB, "data" }, { ARCHIVER, "wal" }, { SHARD, "shard1" }, { SHARD, "shard2" }, { SOLO, "solo" },
};

/* What accidents leave behind is judged once, after the last release. Waiting for it between them
 * would change the course of the fixed seeds. */
bool mix_judges_leftovers(const struct life *l)
{
    return !l->has_accident || l->repaired;
}

static int check_volumes(struct life *l, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(volumes); i++) {
        const char *name = volumes[i].name;
        const Skep__Volume *v = disks_claimed(l->disks, name);

        if (life_service(l, &l->members[volumes[i].role]) != NULL &&
            (v == NULL || v->missing ||
             strcmp(disks_writer(l->disks, name), v->holder->hostname) != 0))
            return err_set(e, ERR_INTERNAL, "V5: no task runs with volume %s", name);
    }
    const char *wrong = mix_judges_leftovers(l) ? disks_settled(l->disks, l->has_accident) : "";

    return wrong[0] != '\0' ? err_set(e, ERR_INTERNAL, "V7: %s", wrong) : 0;
}

static bool has_converged(struct life *l, struct err *e)
{
    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        if (check_member(l, m, e) < 0)
            return false;
    }
    return cluster_rules_converged(&l->world, e) == 0 && check_volumes(l, e) == 0 &&
           cluster_files_settled(l->world.store, e) == 0 && mix_mirror_settled(l, e) == 0;
}

static void start_services(struct life *l)
{
    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        if (life_service(l, m) != NULL)
            mix_backups_repeat_restore(l, life_service(l, m));
    }
    l->intent = OTHER_COMMAND;
    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        const Skep__Service *s = life_service(l, m);

        if (s != NULL && s->run_state == SKEP__RUN_STATE__RUN_STOPPED)
            (void)world_service_run(&l->world, m->name, false); /* convergence checks the result */
    }
    l->intent = BY_LEADER;
}

/* The list skips services that have not changed, and must still agree with fresh verdicts. */
static void check_problems(struct life *l)
{
    const Skep__ClusterHealthResponse health = SKEP__CLUSTER_HEALTH_RESPONSE__INIT;
    const struct problem_facts facts = { .store = l->world.store,
                                         .now_ns = l->world.wall_ns,
                                         .health = &health };
    CLEANUP_ARENA struct arena a = { 0 };

    problems_check(&l->problems, &facts);
    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        const Skep__Service *s = life_service(l, m);
        size_t count = 0;

        if (s == NULL)
            continue;
        for (size_t i = 0; i < l->problems.list->n_open; i++) {
            const Skep__Problem *p = l->problems.list->open[i];

            /* Lost orders can let a short-lived certificate expire. T3 judges that. */
            if (strcmp(p->code, "order-failed") == 0)
                continue;
            count += strcmp(p->id, s->id) == 0 && p->severity != SKEP__PROBLEM__SEVERITY__NOTICE &&
                     strcmp(p->code, "update-rolled-back") != 0;
        }
        enum verdict_state state = store_verdict(&a, facts.store, s, facts.now_ns).state;

        if (count != (verdict_health(state) == HEALTH_FAULTY))
            life_break(l, "U4 problems: %s is %s, and has %zu", m->name, verdict_state_name(state),
                       count);
    }
}

/* Every service runs with its data by now, so a restore would set newer writes aside. Only an
 * accident can have left a backup with data that is truly lost. */
static void check_advice(struct life *l)
{
    for (size_t i = 0; i < l->problems.list->n_open; i++) {
        const Skep__Problem *p = l->problems.list->open[i];
        const Skep__Mirror *m = mirrors_get(l->world.store, p->id);
        bool of_lost_mirror = m != NULL && mirrors_is_lost(l->world.store, m);

        if ((of_lost_mirror && p->severity != SKEP__PROBLEM__SEVERITY__NOTICE) ||
            ((of_lost_mirror || !l->has_accident) &&
             strstr(p->detail, "ctl backup restore") != NULL))
            life_break(l, "U4 advice: %s %s %s. %s", p->kind, p->name, p->summary, p->detail);
    }
}

/* A failed release leaves what it cannot take back paused until the operator goes on with it
 * (docs/reference/protected-projects.md). A version whose dependency was rolled back waits for the
 * same command (docs/reference/services.md). */
static void resume_paused(struct life *l)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (const struct member *m = l->members; m < l->members + LONE; m++) {
        const Skep__Service *s = life_service(l, m);

        if (s != NULL && (state_of(s) == UPDATE(PAUSED) ||
                          store_verdict(&a, l->world.store, s, l->world.wall_ns).cause.reason ==
                              REASON(DEPENDENCY_ROLLED_BACK)))
            (void)mix_send(l, mix_copy_spec(l, m)); /* convergence checks the result */
    }
}

/* A released volume whose data is gone keeps its copies, and with them their mirror, until the
 * operator removes it (docs/reference/mirrors.md). */
static void remove_lost_volumes(struct life *l)
{
    const struct store *s = l->world.store;
    CLEANUP_ARENA struct arena a = { 0 };
    char **ids = NULL;
    size_t count = 0;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o)) {
        const Skep__Volume *v = (const Skep__Volume *)o;
        bool keeps_mirror = false;

        for (size_t i = 0; i < v->n_copies; i++)
            keeps_mirror |= v->copies[i]->mirror_id[0] != '\0';
        if (v->released && v->missing && keeps_mirror && !volume_is_deleted(v))
            LIST_ADD(&a, count, ids, arena_printf(&a, "%s", v->id));
    }
    for (size_t i = 0; i < count; i++) {
        Skep__VolumeRemoveRequest request = SKEP__VOLUME_REMOVE_REQUEST__INIT;

        request.ref = ids[i];
        life_tell(l, "remove the lost volume %s", request.ref);
        /* Convergence checks the result. */
        (void)world_change(&l->world, control_volume_remove, &request.base);
    }
}

void mix_await_convergence(struct life *l)
{
    struct err e;

    for (uint64_t ms = STEP_MS; !life_is_broken(l); ms += STEP_MS) {
        world_run_ms(&l->world, STEP_MS);
        check_problems(l);
        if (has_converged(l, &e)) {
            check_advice(l);
            break;
        }
        if (ms >= CALM_MS && l->trace != NULL)
            disks_print(l->disks, l->trace);
        if (ms >= CALM_MS)
            life_break(l, "%s", e.message);
        if (l->releases.judge != NULL && !l->repaired && ms == CALM_MS / 2)
            resume_paused(l);
        if (l->has_accident && ms == CALM_MS / 2)
            remove_lost_volumes(l);
        /* An agent lists its disk every five minutes, and the operator's last command may be more
         * recent than that. */
        if (l->has_accident && ms == CALM_MS - ADVICE_MS)
            disks_list_now(l->disks);
        /* An accident is not over until the operator has done what the messages say. */
        if (l->has_accident && ms % ADVICE_MS == 0)
            mix_follow_advice(l);
    }
    problems_deinit(&l->problems);
    if (cluster_rules_audit(&l->world, &e) < 0)
        life_break(l, "O4: %s", e.message);
}

void mix_recover(struct life *l)
{
    mix_mirror_calm(l);
    mix_end_faults(l);
    start_services(l);
    l->runs.before_calm = l->runs.started;
    if (l->has_accident)
        world_run_ms(&l->world, ADVICE_MS); /* the managers learn of it from the next inventory */
    mix_await_convergence(l);
    /* What one accident has excused does not hold for the next. */
    for (size_t i = 0; i < ARRAY_LEN(volumes); i++) {
        if (life_service(l, &l->members[volumes[i].role]) != NULL)
            disks_truth(l->disks, volumes[i].name)->takes_any = false;
    }
}

void mix_converge(struct life *l)
{
    mix_mirror_calm(l);
    mix_end_faults(l);
    start_services(l);
    world_run_ms(&l->world, 1000 + life_roll(l, STEP_MS));
    detach_lone(l);
    send_good_release(l);
    mix_await_convergence(l);
}

static uint64_t last_change(const struct life *l)
{
    uint64_t version = 0;
    struct store_iter it;

    for (const struct member *m = l->members; m < l->members + ROLES; m++) {
        for (const Skep__Task *t = life_tasks(l, m, &it); t != NULL; t = store_iter_next(&it))
            version = MAX(version, t->meta->version);
    }
    return version;
}

void mix_settle(struct life *l)
{
    uint64_t end_ms = l->world.now_ms + CALM_MS, version;

    do {
        version = last_change(l);
        world_run_ms(&l->world, QUIET_MS);
        if (l->world.now_ms > end_ms)
            life_break(l, "U4 rest: the tasks never come to rest");
    } while (version != last_change(l) && !life_is_broken(l));
}
