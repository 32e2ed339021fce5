/* Runs the replicated state machine, and the cores that work on the leader only.
 *
 * Every manager applies each committed entry to its store. On the leader, the cores
 * (managerd/store/core.h) also see the changes. Each core that is due then fills one transaction.
 * It is proposed under the term of this leadership and dropped if that is over, so a former leader
 * cannot change anything. */
#include "managerd/leader.h"

#include <string.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/failpoint.h"
#include "common/log.h"
#include "common/random.h"
#include "managerd/allocator/allocator.h"
#include "managerd/ca/rotation.h"
#include "managerd/calls/calls.h"
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/host/host.h"
#include "managerd/logs/broker.h"
#include "managerd/orchestrator/orchestrator.h"
#include "managerd/scheduler/scheduler.h"
#include "managerd/silence.h"
#include "managerd/store/levels.h"

enum {
    CORE_RETRY_MS = 500,
    BIG_ACTIONS = 1024, /* a transaction this big is likely to be followed by more */
};

/* ---- state machine ---- */

/* A refusal by the store, kept until its proposer's callback takes it. */
struct refusal {
    uint64_t index;
    int rc;
    struct err err;
    struct refusal *next;
};

static void refusal_keep(struct manager *m, uint64_t index, int rc, const struct err *e)
{
    struct refusal *r = xcalloc(1, sizeof(*r));

    r->index = index;
    r->rc = rc;
    r->err = *e;
    *m->leader->refusals_last = r;
    m->leader->refusals_last = &r->next;
}

/* Takes the refusal at index; returns 0 when there is none. Frees older ones, whose proposers
 * belong to a former leadership. */
static int refusal_take(struct manager *m, uint64_t index, struct err *e)
{
    int rc = 0;

    while (m->leader->refusals != NULL && m->leader->refusals->index <= index) {
        struct refusal *r = m->leader->refusals;

        if (r->index == index) {
            rc = r->rc;
            *e = r->err;
        }
        m->leader->refusals = r->next;
        free(r);
    }
    if (m->leader->refusals == NULL)
        m->leader->refusals_last = &m->leader->refusals;
    return rc;
}

static void leader_on_event(struct manager *m, const struct store_event *ev);

static void on_store_event(void *ctx, const struct store_event *ev)
{
    leader_on_event(ctx, ev);
}

static int fsm_apply(void *ctx, uint64_t index, uint64_t term, const uint8_t *data, size_t size)
{
    struct manager *m = ctx;
    struct err e = { 0 };
    const struct store_listener listener = { .fn = on_store_event, .ctx = m };
    const ProtobufCBinaryData packed = { .len = size, .data = (uint8_t *)data };
    int rc = store_apply_packed(m->store, index, packed, &listener, &e);

    if (rc == -ERR_PROTO) {
        log_error("store.apply", "index=%lu term=%lu error=\"%s\" remedy=\"upgrade this manager\"",
                  (unsigned long)index, (unsigned long)term, e.message);
        return rc;
    }
    if (rc < 0 && m->leading)
        refusal_keep(m, index, rc, &e);
    host_cluster_changed(m);
    if (store_differs(m->store) != m->leader->differs_logged) {
        m->leader->differs_logged = store_differs(m->store);
        if (m->leader->differs_logged != 0)
            log_error("store.differs", "since=%lu error=\"%s\"",
                      (unsigned long)m->leader->differs_logged, MANAGER_DIFFERS);
    }
    return 0;
}

static void *fsm_snapshot_begin(void *ctx)
{
    struct manager *m = ctx;

    return store_snapshot_take(m->store);
}

static size_t fsm_snapshot_next(void *snapshot, uint8_t *mem, size_t max)
{
    return store_snapshot_next(snapshot, mem, max);
}

static void fsm_snapshot_end(void *ctx, void *snapshot)
{
    (void)ctx; /* the snapshot holds its own references */
    store_snapshot_free(snapshot);
}

static int fsm_install_begin(void *ctx, uint64_t index)
{
    struct manager *m = ctx;

    (void)index; /* fsm_install_finish() gets it again */
    store_loader_free(m->leader->loader);
    m->leader->loader = store_loader_new();
    return 0;
}

static int fsm_install_feed(void *ctx, const uint8_t *mem, size_t size, struct err *e)
{
    struct manager *m = ctx;

    return store_loader_feed(m->leader->loader, mem, size, e);
}

static int fsm_install_finish(void *ctx, uint64_t index, struct err *e)
{
    struct manager *m = ctx;
    int rc = store_loader_finish(m->leader->loader, index, m->store, e);

    store_loader_free(TAKE_PTR(m->leader->loader));
    control_watches_drop(m);
    return rc;
}

const struct raft_fsm_ops manager_fsm = {
    .apply = fsm_apply,
    .snapshot_begin = fsm_snapshot_begin,
    .snapshot_next = fsm_snapshot_next,
    .snapshot_end = fsm_snapshot_end,
    .install_begin = fsm_install_begin,
    .install_feed = fsm_install_feed,
    .install_finish = fsm_install_finish,
};

/* ---- proposing ---- */

struct proposal {
    struct manager *manager;
    manager_done_fn *done;
    void *ctx;
    struct err unfit; /* why the transaction exceeds the feature level; code 0: it was proposed */
};

static void on_proposed(void *ctx, int rc, uint64_t index)
{
    struct proposal *p = ctx;
    struct raft_node_stats stats = { 0 };
    struct err e = { 0 };

    if (p->unfit.code != 0) {
        e = p->unfit;
        rc = -e.code;
    } else if (rc == 0) {
        rc = refusal_take(p->manager, index, &e);
    } else if (rc == -ERR_NO_SPACE) {
        if (p->manager->raft != NULL) /* NULL: Raft is being stopped */
            raft_node_stats(p->manager->raft, &stats);
        (void)err_set(
            &e, ERR_NO_SPACE,
            stats.short_of_space
                ? "the leader's disk is full: reads and removals still work; make space "
                  "in %s, changes are accepted again by themselves"
                : "the disks of too many other managers are full, or hang: reads still "
                  "work; make space in their %s, changes are accepted again by themselves",
            p->manager->state_dir);
    }
    p->done(p->ctx, rc, &e);
    free(p);
}

/* Calls done later, as a proposal would: proposes for term 0, which always fails. */
static void refuse_unfit(struct manager *m, struct proposal *p)
{
    log_error("leader.unfit",
              "error=\"%s\" next=\"nothing is written; this is a fault of managerd\"",
              p->unfit.message);
    raft_node_propose(m->raft, 0, xmalloc(1), 0, on_proposed, p);
}

void leader_propose(struct manager *m, struct store_tx *tx, const uint8_t *request_id,
                    manager_done_fn *done, void *ctx)
{
    struct proposal *p = xcalloc(1, sizeof(*p));
    uint8_t *data;
    size_t size;

    p->manager = m;
    p->done = done;
    p->ctx = ctx;
    if (store_tx_fit(tx, level_of_cluster(m->store), &p->unfit) < 0) {
        refuse_unfit(m, p);
        return;
    }
    store_tx_pack(tx, clock_wall_ns(), request_id, &data, &size);
    if (store_tx_removes(tx)) /* removals are accepted even when the disk is nearly full */
        raft_node_propose_removal(m->raft, m->term, data, size, on_proposed, p);
    else
        raft_node_propose(m->raft, m->term, data, size, on_proposed, p);
}

/* ---- cores ---- */

static void add_core(struct manager *m, const struct core_ops *ops, void *core)
{
    ASSERT(m->leader->core_count < LEADER_CORES_MAX);
    m->leader->cores[m->leader->core_count++] = (struct core_slot){
        .ops = ops, .core = core, .tx = store_tx_new(), .wake_ms = CORE_NEVER, .manager = m
    };
}

void leader_init(struct manager *m)
{
    m->leader->refusals_last = &m->leader->refusals;
    m->leader->silence = silence_new();
    m->leader->orchestrator = orchestrator_new();
    m->leader->allocator = allocator_new();
    m->scheduler = scheduler_new();
    m->dispatcher = dispatcher_new();
    m->leader->rotation = ca_rotation_new();
    scheduler_listen(m->scheduler);
    /* Cores see a commit in this order: orchestrator (tasks), allocator (addresses), scheduler
     * (nodes), dispatcher (agents). */
    add_core(m, &orchestrator_ops, m->leader->orchestrator);
    add_core(m, &allocator_ops, m->leader->allocator);
    add_core(m, &scheduler_ops, m->scheduler);
    add_core(m, &dispatcher_ops, m->dispatcher);
    add_core(m, &ca_rotation_ops, m->leader->rotation);
}

void leader_deinit(struct manager *m)
{
    leader_stop(m);
    for (size_t i = 0; i < m->leader->core_count; i++)
        store_tx_free(m->leader->cores[i].tx);
    if (m->leader->core_count > 0) {
        orchestrator_free(m->leader->orchestrator);
        allocator_free(m->leader->allocator);
        scheduler_free(m->scheduler);
        dispatcher_free(m->dispatcher);
        ca_rotation_free(m->leader->rotation);
    }
    m->leader->core_count = 0;
    silence_free(TAKE_PTR(m->leader->silence));
    store_loader_free(TAKE_PTR(m->leader->loader));
}

static uint64_t host_silent_ms(void *ctx, const char *address, uint64_t now_ms)
{
    return silence_ms(ctx, address, now_ms);
}

struct core_env manager_env(struct manager *m)
{
    return (struct core_env){ .store = m->store,
                              .now_ms = loop_now_ms(m->loop),
                              .wall_ns = clock_wall_ns(),
                              .prng = &m->prng,
                              .random = random_bytes,
                              .host_silent_ms = host_silent_ms,
                              .host_ctx = m->leader->silence };
}

void leader_start(struct manager *m, uint64_t term)
{
    struct core_env env = manager_env(m);

    if (m->leading && m->term == term)
        return;
    leader_stop(m);
    (void)FAILPOINT("leader.start");
    m->leading = true;
    m->term = term;
    m->leadership = prng_next(&m->prng);
    m->leader->check_number = 0;
    m->leader->roles_version = m->leader->roles_index = 0;
    log_info("leader.start", "term=%lu version=%lu", (unsigned long)term,
             (unsigned long)store_version(m->store));
    for (size_t i = 0; i < m->leader->core_count; i++) {
        m->leader->cores[i].ops->start(m->leader->cores[i].core, &env);
        m->leader->cores[i].in_flight = m->leader->cores[i].wave = false;
        m->leader->cores[i].holds = NULL;
        m->leader->cores[i].wake_ms = env.now_ms;
    }
}

void leader_stop(struct manager *m)
{
    if (!m->leading)
        return;
    log_info("leader.stop", "term=%lu", (unsigned long)m->term);
    (void)FAILPOINT("leader.stop");
    (void)refusal_take(m, UINT64_MAX, &(struct err){ 0 }); /* the refusals' proposers are gone */
    m->leading = false;
    agent_calls_drop(m);
    log_calls_drop(m);
    for (size_t i = 0; i < m->leader->core_count; i++) {
        m->leader->cores[i].ops->stop(m->leader->cores[i].core);
        m->leader->cores[i].wake_ms = CORE_NEVER;
    }
}

static void leader_on_event(struct manager *m, const struct store_event *ev)
{
    if (!m->leading)
        return;
    leader_log_event(ev);
    log_broker_on_event(m->logs, ev);
    for (size_t i = 0; i < m->leader->core_count; i++) {
        m->leader->cores[i].ops->on_event(m->leader->cores[i].core, ev);
        m->leader->cores[i].wake_ms = 0;
    }
}

/* Context for the result of a core's transaction. A result from another term is ignored: the core
 * has restarted since. */
struct core_result {
    struct core_slot *slot;
    uint64_t term;
};

static void on_core_result(void *ctx, int rc, const struct err *e)
{
    struct core_result *r = ctx;
    struct core_slot *slot = r->slot;
    struct manager *m = slot->manager;

    /* After a refusal by the store the core decides again at once. Without room in the log it
     * waits, or it would be refused again. */
    bool later = rc == -ERR_NO_SPACE || rc == -ERR_TOO_BIG || rc == -ERR_BUSY;

    if (m->leading && m->term == r->term) {
        slot->in_flight = false;
        if (slot->holds != NULL)
            slot->holds->in_flight = false;
        slot->holds = NULL;
        slot->wave = slot->wave && slot->full;
        slot->wake_ms = later ? loop_now_ms(m->loop) + CORE_RETRY_MS : 0;
        if (rc < 0)
            log_debug("core.refused", "core=%s error=\"%s\"", slot->ops->name, err_message(e, rc));
        slot->ops->on_result(slot->core, rc);
    }
    free(r);
}

static struct core_slot *slot_of(struct manager *m, const void *core)
{
    size_t i = 0;

    while (m->leader->cores[i].core != core)
        i++;
    return &m->leader->cores[i];
}

/* Lets the scheduler place the tasks that the orchestrator creates, in the same transaction. */
static void place_early(struct manager *m, struct core_slot *slot, const struct core_env *env)
{
    struct core_slot *scheduler = slot_of(m, m->scheduler);

    if (slot->core != m->leader->orchestrator || scheduler->in_flight ||
        !scheduler_place(m->scheduler, env, slot->tx))
        return;
    slot->holds = scheduler;
    scheduler->in_flight = true;
}

static void run_core(struct manager *m, struct core_slot *slot)
{
    struct core_env env = manager_env(m);

    store_tx_clear(slot->tx);
    slot->wake_ms = slot->ops->run(slot->core, &env, slot->tx);
    slot->full = store_tx_full(slot->tx) || store_tx_action_count(slot->tx) >= BIG_ACTIONS;
    slot->wave = slot->wave || slot->full;
    if (store_tx_action_count(slot->tx) == 0) {
        slot->wave = false;
        return;
    }
    place_early(m, slot, &env);
    struct core_result *r = xcalloc(1, sizeof(*r));

    r->slot = slot;
    r->term = m->term;
    slot->in_flight = true;
    leader_propose(m, slot->tx, NULL, on_core_result, r);
}

static void on_checked(void *ctx, int rc, const struct err *e)
{
    (void)ctx, (void)rc, (void)e; /* a failed check is covered by the next one */
}

/* Sends a digest of this leader's store through the log: the other managers compare it with
 * theirs. */
static void propose_check(struct manager *m)
{
    struct store_check check = store_newest_check(m->store);

    if (check.number <= m->leader->check_number)
        return;
    struct store_tx *tx = store_tx_new();

    m->leader->check_number = check.number;
    store_tx_check(tx, &check);
    leader_propose(m, tx, NULL, on_checked, NULL);
    store_tx_free(tx);
}

bool leader_in_wave(const struct manager *m)
{
    for (size_t i = 0; i < m->leader->core_count; i++) {
        if (m->leader->cores[i].wave && m->leader->cores[i].core != m->dispatcher)
            return true;
    }
    return false;
}

void leader_run(struct manager *m)
{
    uint64_t now = loop_now_ms(m->loop);

    if (m->cores_due) { /* a call gave the dispatcher work */
        m->cores_due = false;
        for (size_t i = 0; i < m->leader->core_count; i++)
            m->leader->cores[i].wake_ms = MIN(m->leader->cores[i].wake_ms, now);
    }
    for (size_t i = 0; m->leading && i < m->leader->core_count; i++) {
        if (!m->leader->cores[i].in_flight && m->leader->cores[i].wake_ms <= now)
            run_core(m, &m->leader->cores[i]);
    }
    if (m->leading)
        propose_check(m);
}
