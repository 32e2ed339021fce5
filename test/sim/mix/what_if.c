/* Checks L1 to L4: the answer of `node what-if` equals what the loss of that host then causes.
 * An answer assumes that nothing else changes, which is rare in a seed. So a forked copy of the
 * process plays the loss alone, and the seed itself goes on as if nobody had asked. */
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/model/data.h"
#include "common/model/mirror.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "managerd/consensus/zone_file.h"
#include "managerd/model/floating.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "test/sim/cluster_disks_internal.h"
#include "test/sim/cluster_plan.h"
#include "test/sim/mix/life.h"

enum {
    STEP_MS = 5000,
    WAIT_MS = 45 * 1000,   /* outlasts the fencing and every service's `volume_failover_after` */
    LIMIT_MS = 400 * 1000, /* a task may wait five minutes for its dependency */
    COPY_CPU_S = 5,
};

struct question {
    struct life *life;
    char *node_id;
    struct store *before;
    Skep__PlanResponse answer;
    store_event_fn *watch; /* the seed's own */
    bool spoiled;          /* something has happened that an answer assumes not to */
    bool has_run;          /* a scheduled run has begun since the question, and has a node */
    bool placed_after_run[DISKS_HOSTS][ROLES];
};

static struct question *playing; /* only in the copy */

/* ---- the assumptions of a plan (docs/reference/updates.md) ---- */

/* Tells whether a host has a fault that the managers may not know of. */
static bool has_hidden_fault(struct life *l, const char *lost)
{
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        const Skep__Node *node = life_node(l, i);

        if (l->mirror.ends_ms[i] != 0 || l->unfit.hosts[i].fault == HOST_CHECK(ENGINE) ||
            l->disks->hosts[i].full)
            return true;
        if (mix_patch_waits_for(l, node->id)) /* the answer comes true only after LIMIT_MS */
            return true;
        if (strcmp(node->id, lost) != 0 && !node_is_down(node) &&
            !(is_ready(node) && l->disks->hosts[i].agent->connected))
            return true;
    }
    return l->has_accident && !l->repaired;
}

static bool has_failed(const Skep__Task *t)
{
    return t->status->state == TASK(FAILED) || t->status->state == TASK(REJECTED);
}

static bool stays_unready(const struct life *l, const Skep__Task *t)
{
    return t->status->unready && is_wanted(t) &&
           strstr(life_spec_of(l, t)->task->container->image, "warm-") == NULL;
}

/* An answer is about the stored state, and assumes that every task becomes healthy. */
static bool is_comparable(struct life *l, const char *lost)
{
    const struct world *w = &l->world;

    for (const struct world_core *c = w->cores; c < w->cores + w->core_count; c++) {
        if (c->flight != NULL)
            return false;
    }
    EACH_OBJECT (Skep__Task, t, w->store, SKEP__KIND__KIND_TASK) {
        if (stays_unready(l, t) && strcmp(t->node_id, lost) != 0)
            return false;
    }
    /* The report that a move has copied everything, or that a side has caught up, may be on its
     * way. */
    EACH_OBJECT (Skep__Volume, v, w->store, SKEP__KIND__KIND_VOLUME) {
        if (volume_moving(v) != NULL && !volume_is_change_of_sides(v->operation) &&
            strcmp(v->holder->node_id, lost) == 0)
            return false;
    }
    EACH_OBJECT (Skep__Mirror, m, w->store, SKEP__KIND__KIND_MIRROR) {
        for (size_t i = 0; i < m->n_sides; i++) {
            if (!(mirror_side_is_current(m->sides[i]) && m->sides[i]->whole) &&
                is_ready(store_node(w->store, m->sides[i]->node_id)))
                return false;
        }
    }
    /* A plan assumes that "nothing else changes", but a restore stops and starts services. */
    return restore_under_way(w->store) == NULL && !has_hidden_fault(l, lost);
}

static void note_placement(struct question *q, const Skep__Task *from, const Skep__Task *to)
{
    const struct member *m = life_member(q->life, to->service_id);

    if (m == NULL || to->node_id[0] == '\0' || (from != NULL && from->node_id[0] != '\0'))
        return;
    if (life_spec_of(q->life, to)->schedule != NULL)
        q->has_run |= store_task(q->before, to->id) == NULL;
    else if (q->has_run)
        q->placed_after_run[to->node_id[1] - '0'][m->role] = true;
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct question *q = playing;
    const void *from = ev->before, *to = ev->after;

    q->watch(ctx, ev);
    if (ev->kind == SKEP__KIND__KIND_TASK && to != NULL)
        note_placement(q, from, to);
    if (from == NULL || to == NULL)
        return;
    if (ev->kind == SKEP__KIND__KIND_TASK)
        q->spoiled |= stays_unready(q->life, to) || (has_failed(to) && !has_failed(from));
    if (ev->kind == SKEP__KIND__KIND_NODE && strcmp(object_id(to), q->node_id) != 0)
        q->spoiled |= node_unfit_for_visitors(from) != node_unfit_for_visitors(to) ||
                      node_unfit_for_tasks(from) != node_unfit_for_tasks(to);
}

/* ---- the rules ---- */

static bool runs(const struct question *q, const Skep__Task *t)
{
    return t != NULL && is_wanted(t) && t->status->state == TASK(RUNNING) &&
           is_ready(store_node(q->life->world.store, t->node_id));
}

/* A task that had no node yet may be the one that starts. What-if names only the replica. */
static bool has_successor(const struct question *q, const char *service_id,
                          const Skep__PlanTask *said)
{
    const Skep__Task *old = store_task(q->before, said->old_task_id);
    const char *ended = old != NULL && old->node_id[0] == '\0' ? "" : said->old_task_id;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(q->life->world.store, service_id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (runs(q, t) && t->slot == said->slot && strcmp(t->id, ended) != 0 &&
            (t->slot != 0 || strcmp(t->node_id, said->node_id) == 0))
            return true;
    }
    return false;
}

static bool is_listed(const Skep__PlanService *said, const Skep__Task *old)
{
    for (size_t i = 0; said != NULL && i < said->n_tasks; i++) {
        if (strcmp(said->tasks[i]->old_task_id, old->id) == 0)
            return true;
    }
    return false;
}

/* Where an anti-affinity leaves an update no spare node, the order of the two decides. */
static bool races_for_room(const struct question *q, const Skep__Service *s)
{
    const struct member *m = life_member(q->life, s->id);

    return m != NULL && m->avoids != NULL && s->update_status != NULL &&
           state_of(s) != UPDATE(COMPLETED);
}

/* A plan assumes that "nothing else changes", but a scheduled run adds to its node's load. That can
 * send a task to the node that the plan has for another, which an anti-affinity then keeps out. */
static bool is_crowded_out(const struct question *q, const Skep__Service *s,
                           const Skep__PlanTask *said)
{
    const struct member *m = life_member(q->life, s->id);

    for (int i = 0; m != NULL && said->node_id[0] != '\0' && i < ROLES; i++) {
        const struct member *other = &q->life->members[i];

        if ((m->avoids == other || other->avoids == m) &&
            q->placed_after_run[said->node_id[1] - '0'][i])
            return true;
    }
    return false;
}

/* Only the first task of a cycle starts without the service that it follows. If a member is to have
 * no tasks, the order of scheduling decides which others start (docs/reference/updates.md). */
static bool is_in_broken_cycle(const struct question *q, const Skep__Service *s)
{
    const struct member *m = life_member(q->life, s->id);

    if (m == NULL || !mix_is_in_cycle(m))
        return false;
    for (const struct member *other = m->follows; other != m; other = other->follows) {
        const Skep__Service *o = store_service(q->before, other->id.s);

        if (o != NULL && (o->run_state != SKEP__RUN_STATE__RUN_ACTIVE ||
                          (o->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
                           o->spec->replicated->replicas == 0)))
            return true;
    }
    return false;
}

/* Nodes are not compared, because the scheduler may choose another of equally good ones. */
static int check_service(const struct question *q, const Skep__Service *s, struct err *e)
{
    const char *name = object_name(&s->base);
    const Skep__PlanService *said = NULL;
    struct store_iter it;

    if (service_is_job(s->spec) || strcmp(name, "migrate") == 0)
        return 0; /* its tasks do not stay to be counted */
    for (size_t i = 0; i < q->answer.n_services; i++)
        said = strcmp(q->answer.services[i]->id, s->id) == 0 ? q->answer.services[i] : said;
    const bool order_decides = races_for_room(q, s) || is_in_broken_cycle(q, s);

    for (size_t i = 0; said != NULL && !order_decides && i < said->n_tasks; i++) {
        const Skep__PlanTask *t = said->tasks[i];
        const bool starts = t->waits[0] == '\0';

        if (t->action != SKEP__PLAN_TASK__ACTION__STOP && has_successor(q, s->id, t) != starts &&
            !(starts && is_crowded_out(q, s, t)))
            return err_set(e, ERR_INTERNAL, "L1 %s: what-if has said of %s.%" PRIu64 ": %s",
                           starts ? "waits" : "starts", name, t->slot,
                           starts ? "it moves" : t->waits);
    }
    for (const Skep__Task *t = store_service_tasks(q->before, s->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (is_up(t) && strcmp(t->node_id, q->node_id) == 0 && !is_listed(said, t))
            return err_set(e, ERR_INTERNAL, "L1 unnamed: what-if omits task %.6s of %s", t->id,
                           name);
    }
    return 0;
}

static int check_volume(const struct question *q, const struct data_loss *loss,
                        const Skep__Volume *v, struct err *e)
{
    const Skep__Mirror *m = mirrors_get(q->before, v->mirror_id);
    const Skep__Volume *now = store_volume(q->life->world.store, v->id);
    struct data_facts d = m != NULL ? mirrors_facts(q->before, m) : (struct data_facts){ 0 };

    if (now == NULL || v->n_claims == 0 || strcmp(v->holder->node_id, q->node_id) != 0)
        return 0;
    /* "The mirror still goes there" (docs/reference/mirrors.md); L1 judges whether its tasks wait.
     */
    if (m != NULL && mirror_safety_of(m, d.active, d.second) == MIRROR_NO_FAILOVER)
        return 0;
    d.volume = v;
    const enum data_fate fate = data_fate_of(&d, loss);
    const bool leaves = fate == IF_LOST_FOLLOWS || fate == IF_LOST_LOSES_WRITES;

    if (leaves != (strcmp(now->holder->node_id, q->node_id) != 0))
        return err_set(e, ERR_INTERNAL, "L2: what-if has said that volume %s %s", volume_name(v),
                       leaves ? "fails over" : "stays on the lost host");
    return 0;
}

static int check_mirror(const struct question *q, const struct data_loss *loss,
                        const Skep__Mirror *m, struct err *e)
{
    const struct store *s = q->life->world.store;
    const struct data_facts d = mirrors_facts(q->before, m);
    const Skep__Mirror *now = mirrors_get(s, m->id);

    if (now == NULL || !data_loses_copy(&d, loss) || data_fate_of(&d, loss) == IF_LOST_WAITS)
        return 0; /* L2 judges the volumes that wait */
    const struct data_facts after = mirrors_facts(s, now);

    if (mirror_safety_of(now, after.active, after.second) == MIRROR_UNAVAILABLE)
        return err_set(e, ERR_INTERNAL, "L3: what-if has said that mirror %s goes on with %s",
                       object_name(&m->base), data_remaining_side(&d, loss)->hostname);
    return 0;
}

static int check_entrance(const struct question *q, const Skep__LostEntrance *said, struct err *e)
{
    const struct life *l = q->life;

    if (said->fate < SKEP__LOST_ENTRANCE__FATE__MOVES)
        return 0; /* it is a host's own address */
    const Skep__FloatingAddress *now = floating_find(l->world.store, said->address);
    const bool served = now != NULL && is_ready(store_node(l->world.store, now->node_id)) &&
                        l->floating.has[now->node_id[1] - '0'];
    const char *next = said->fate != SKEP__LOST_ENTRANCE__FATE__STRANDED ? said->next_hostname : "";

    if (strcmp(next, served ? now->hostname : "") != 0)
        return err_set(e, ERR_INTERNAL, "L4: what-if has said that the floating address goes to %s",
                       next[0] != '\0' ? next : "no host");
    return 0;
}

static int check_answer(const struct question *q, struct err *e)
{
    const struct data_loss loss = { &q->node_id, 1, q->answer.loss };
    int rc = 0;

    EACH_OBJECT (Skep__Mirror, m, q->before, SKEP__KIND__KIND_MIRROR)
        rc = rc < 0 ? rc : check_mirror(q, &loss, m, e);
    EACH_OBJECT (Skep__Volume, v, q->before, SKEP__KIND__KIND_VOLUME)
        rc = rc < 0 ? rc : check_volume(q, &loss, v, e);
    EACH_OBJECT (Skep__Service, s, q->before, SKEP__KIND__KIND_SERVICE)
        rc = rc < 0 ? rc : check_service(q, s, e);
    for (size_t i = 0; rc == 0 && i < loss.planned->n_entrances; i++)
        rc = check_entrance(q, loss.planned->entrances[i], e);
    return rc;
}

/* ---- the copy ---- */

static void play(struct question *q, const struct store_snapshot *snapshot)
{
    struct life *l = q->life;
    struct world *w = &l->world;
    const uint64_t start_ms = w->now_ms;
    struct err e;

    (void)setitimer(ITIMER_VIRTUAL, &(struct itimerval){ .it_value.tv_sec = COPY_CPU_S }, NULL);
    playing = q;
    q->before = store_from_snapshot(snapshot);
    q->watch = w->watch;
    w->watch = on_event;
    w->before_loss = NULL;
    l->mirror.is_calm = true;
    l->disks->failure_ppm = 0;
    l->unfit.culprit = NULL;
    l->disturbed_ms = start_ms;
    life_tell(l, "in a copy of this seed, %s is lost and nothing else happens", q->node_id);
    if (life_one_in(l, 2)) /* otherwise it may be only cut off */
        disks_power_off(l->disks, q->node_id);
    world_node_connect(w, q->node_id, false);
    while (!q->spoiled && !life_is_broken(l)) {
        world_run_ms(w, STEP_MS);
        if (q->spoiled || w->now_ms < start_ms + WAIT_MS)
            continue;
        if (check_answer(q, &e) == 0)
            break;
        if (w->now_ms > start_ms + LIMIT_MS)
            life_break(l, "%s", e.message);
    }
    l->result.compared += !q->spoiled;
}

static struct mix_result play_in_copy(struct question *q, const struct store_snapshot *snapshot,
                                      FILE *trace)
{
    struct mix_result *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    ASSERT(shared != MAP_FAILED);
    *shared = (struct mix_result){ .broken = "crash: a copy has died or hangs after a loss" };
    (void)fflush(trace); /* the copy would write it again */
    const pid_t pid = fork();

    if (pid == 0) {
        q->life->trace = trace;
        play(q, snapshot);
        *shared = q->life->result;
        (void)fflush(trace);
        _exit(0);
    }
    const pid_t ended = waitpid(pid, NULL, 0);
    const struct mix_result result = *shared;

    ASSERT(pid > 0 && ended == pid);
    (void)munmap(shared, sizeof(*shared));
    return result;
}

static void tell_answer(struct life *l, const struct world_plan *p)
{
    struct buf text;

    buf_init(&text, SIZE_MAX / 2);
    world_plan_print(p, &text);
    life_tell(l, "what-if says:\n%s", buf_str(&text));
    buf_deinit(&text);
}

void mix_what_if(void *life, const char *node_id)
{
    struct life *l = life;

    if (life_is_broken(l))
        return;
    CLEANUP_ARENA struct arena a = { 0 };
    struct question q = { .life = l, .node_id = arena_strdup(&a, node_id) };
    struct store_snapshot *snapshot = store_snapshot_take(l->world.store);
    const struct dry_run run = { .sandbox = { .snapshot = snapshot,
                                              .wall_ns = l->world.wall_ns,
                                              .seed = ~l->world.index,
                                              .load_zone = zone_file_load },
                                 .lost_nodes = &q.node_id,
                                 .lost_count = 1 };
    struct err e;

    l->result.asked++;
    if (dry_run(&run, &a, &q.answer, &e) < 0)
        life_break(l, "P1: what-if fails: %s", e.message);
    else if (q.answer.incomplete[0] != '\0')
        life_break(l, "P1: what-if does not end: %s", q.answer.incomplete);
    else if (is_comparable(l, node_id)) {
        struct mix_result result = play_in_copy(&q, snapshot, NULL);

        /* A trace shows only the copy that fails, so that it has one course of events. */
        if (result.broken[0] != '\0' && l->trace != NULL) {
            tell_answer(l, &(struct world_plan){ .answer = q.answer });
            result = play_in_copy(&q, snapshot, l->trace);
        }
        l->result = result;
    }
    store_snapshot_free(snapshot);
}
