/* Runs the replicated state machine, and the cores that work on the leader only.
 *
 * Every manager applies each committed entry to its store. On the leader, the cores
 * (managerd/store/core.h) also see the changes. Each core that is due then fills one transaction.
 * It is proposed under the term of this leadership and dropped if that is over, so a former leader
 * cannot change anything. */
#include <string.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/failpoint.h"
#include "common/log.h"
#include "common/random.h"
#include "common/zone_file.h"
#include "managerd/allocator/allocator.h"
#include "managerd/ca/rotation.h"
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/orchestrator/orchestrator.h"
#include "managerd/replica/internal.h"
#include "managerd/replica/silence.h"
#include "managerd/scheduler/scheduler.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/mover.h"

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

static void refusal_keep(struct replica *replica, uint64_t index, int rc, const struct err *e)
{
    struct refusal *r = xcalloc(1, sizeof(*r));

    r->index = index;
    r->rc = rc;
    r->err = *e;
    *replica->refusals_last = r;
    replica->refusals_last = &r->next;
}

/* Takes the refusal at index; returns 0 when there is none. Frees older ones, whose proposers
 * belong to a former leadership. */
static int refusal_take(struct replica *replica, uint64_t index, struct err *e)
{
    int rc = 0;

    while (replica->refusals != NULL && replica->refusals->index <= index) {
        struct refusal *r = replica->refusals;

        if (r->index == index) {
            rc = r->rc;
            *e = r->err;
        }
        replica->refusals = r->next;
        free(r);
    }
    if (replica->refusals == NULL)
        replica->refusals_last = &replica->refusals;
    return rc;
}

static void leader_on_event(struct replica *replica, const struct store_event *ev);

static void on_store_event(void *ctx, const struct store_event *ev)
{
    leader_on_event(ctx, ev);
}

static int fsm_apply(void *ctx, uint64_t index, uint64_t term, const uint8_t *data, size_t size)
{
    struct replica *replica = ctx;
    struct err e = { 0 };
    const struct store_listener listener = { .fn = on_store_event, .ctx = replica };
    const ProtobufCBinaryData packed = { .len = size, .data = (uint8_t *)data };
    int rc = store_apply_packed(replica->store, index, packed, &listener, &e);

    if (rc == -ERR_PROTO) {
        log_error("store.apply", "index=%lu term=%lu error=\"%s\" remedy=\"upgrade this manager\"",
                  (unsigned long)index, (unsigned long)term, e.message);
        return rc;
    }
    if (rc < 0 && replica->leading)
        refusal_keep(replica, index, rc, &e);
    replica->events->on_applied(replica->ctx);
    if (store_differs(replica->store) != replica->differs_logged) {
        replica->differs_logged = store_differs(replica->store);
        if (replica->differs_logged != 0)
            log_error("store.differs", "since=%lu error=\"%s\"",
                      (unsigned long)replica->differs_logged, MANAGER_DIFFERS);
    }
    return 0;
}

static void *fsm_snapshot_begin(void *ctx)
{
    struct replica *replica = ctx;

    return store_snapshot_take(replica->store);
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
    struct replica *replica = ctx;

    (void)index; /* fsm_install_finish() gets it again */
    store_loader_free(replica->loader);
    replica->loader = store_loader_new();
    return 0;
}

static int fsm_install_feed(void *ctx, const uint8_t *mem, size_t size, struct err *e)
{
    struct replica *replica = ctx;

    return store_loader_feed(replica->loader, mem, size, e);
}

static int fsm_install_finish(void *ctx, uint64_t index, struct err *e)
{
    struct replica *replica = ctx;
    int rc = store_loader_finish(replica->loader, index, replica->store, e);

    store_loader_free(TAKE_PTR(replica->loader));
    replica->events->on_snapshot(replica->ctx);
    return rc;
}

const struct raft_fsm_ops replica_fsm = {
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
    struct replica *replica;
    replica_done_fn *done;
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
        rc = refusal_take(p->replica, index, &e);
    } else if (rc == -ERR_NO_SPACE) {
        if (p->replica->raft != NULL) /* NULL: Raft is being stopped */
            raft_node_stats(p->replica->raft, &stats);
        (void)err_set(
            &e, ERR_NO_SPACE,
            stats.short_of_space
                ? "the leader's disk is full: reads and removals still work; make space "
                  "in %s, changes are accepted again by themselves"
                : "the disks of too many other managers are full, or hang: reads still "
                  "work; make space in their %s, changes are accepted again by themselves",
            p->replica->state_dir);
    }
    p->done(p->ctx, rc, &e);
    free(p);
}

/* Calls done later, as a proposal would: proposes for term 0, which always fails. */
static void refuse_unfit(struct replica *replica, struct proposal *p)
{
    log_error("leader.unfit",
              "error=\"%s\" next=\"nothing is written; this is a fault of managerd\"",
              p->unfit.message);
    raft_node_propose(replica->raft, 0, xmalloc(1), 0, on_proposed, p);
}

void replica_propose(struct replica *replica, struct store_tx *tx, const uint8_t *request_id,
                     replica_done_fn *done, void *ctx)
{
    struct proposal *p = xcalloc(1, sizeof(*p));
    uint8_t *data;
    size_t size;

    p->replica = replica;
    p->done = done;
    p->ctx = ctx;
    if (store_tx_fit(tx, level_of_cluster(replica->store), &p->unfit) < 0) {
        refuse_unfit(replica, p);
        return;
    }
    store_tx_pack(tx, clock_wall_ns(), request_id, &data, &size);
    if (store_tx_removes(tx)) /* removals are accepted even when the disk is nearly full */
        raft_node_propose_removal(replica->raft, replica->term, data, size, on_proposed, p);
    else
        raft_node_propose(replica->raft, replica->term, data, size, on_proposed, p);
}

/* ---- cores ---- */

static void add_core(struct replica *replica, const struct core_ops *ops, void *core)
{
    ASSERT(replica->core_count < LEADER_CORES_MAX);
    replica->cores[replica->core_count++] = (struct core_slot){
        .ops = ops, .core = core, .tx = store_tx_new(), .wake_ms = CORE_NEVER, .replica = replica
    };
}

void leader_init(struct replica *replica)
{
    replica->refusals_last = &replica->refusals;
    replica->silence = silence_new();
    replica->orchestrator = orchestrator_new();
    replica->allocator = allocator_new();
    replica->scheduler = scheduler_new();
    replica->dispatcher = dispatcher_new();
    replica->rotation = ca_rotation_new();
    replica->mover = mover_new();
    scheduler_listen(replica->scheduler);
    /* Cores see a commit in this order: orchestrator (tasks), allocator (addresses), scheduler
     * (nodes), dispatcher (agents). */
    add_core(replica, &orchestrator_ops, replica->orchestrator);
    add_core(replica, &allocator_ops, replica->allocator);
    add_core(replica, &scheduler_ops, replica->scheduler);
    add_core(replica, &dispatcher_ops, replica->dispatcher);
    add_core(replica, &ca_rotation_ops, replica->rotation);
    add_core(replica, &mover_ops, replica->mover);
}

void leader_deinit(struct replica *replica)
{
    replica_step_down(replica);
    for (size_t i = 0; i < replica->core_count; i++)
        store_tx_free(replica->cores[i].tx);
    if (replica->core_count > 0) {
        orchestrator_free(replica->orchestrator);
        allocator_free(replica->allocator);
        scheduler_free(replica->scheduler);
        dispatcher_free(replica->dispatcher);
        ca_rotation_free(replica->rotation);
        mover_free(replica->mover);
    }
    replica->core_count = 0;
    silence_free(TAKE_PTR(replica->silence));
    store_loader_free(TAKE_PTR(replica->loader));
}

static uint64_t host_silent_ms(void *ctx, const char *address, uint64_t now_ms)
{
    return silence_ms(ctx, address, now_ms);
}

static char *misfit(void *ctx, const Skep__Service *service, const Skep__Node *node)
{
    return scheduler_misfit(ctx, service, node->id);
}

struct core_env replica_env(struct replica *replica)
{
    return (struct core_env){ .store = replica->store,
                              .now_ms = loop_now_ms(replica->loop),
                              .wall_ns = clock_wall_ns(),
                              .prng = &replica->prng,
                              .random = random_bytes,
                              .load_zone = zone_file_load,
                              .host_silent_ms = host_silent_ms,
                              .host_ctx = replica->silence,
                              .misfit = misfit,
                              .suggest = scheduler_suggest,
                              .misfit_ctx = replica->scheduler };
}

static void leader_start(struct replica *replica, uint64_t term)
{
    struct core_env env = replica_env(replica);

    if (replica->leading && replica->term == term)
        return;
    replica_step_down(replica);
    (void)FAILPOINT("leader.start");
    replica->leading = true;
    replica->term = term;
    replica->leadership = prng_next(&replica->prng);
    replica->check_number = 0;
    replica->roles_version = replica->roles_index = 0;
    log_info("leader.start", "term=%lu version=%lu", (unsigned long)term,
             (unsigned long)store_version(replica->store));
    for (size_t i = 0; i < replica->core_count; i++) {
        replica->cores[i].ops->start(replica->cores[i].core, &env);
        replica->cores[i].in_flight = replica->cores[i].batch = false;
        replica->cores[i].holds = NULL;
        replica->cores[i].wake_ms = env.now_ms;
    }
}

void replica_step_down(struct replica *replica)
{
    if (!replica->leading)
        return;
    log_info("leader.stop", "term=%lu", (unsigned long)replica->term);
    (void)FAILPOINT("leader.stop");
    (void)refusal_take(replica, UINT64_MAX,
                       &(struct err){ 0 }); /* the refusals' proposers are gone */
    replica->leading = false;
    replica->events->on_step_down(replica->ctx);
    for (size_t i = 0; i < replica->core_count; i++) {
        replica->cores[i].ops->stop(replica->cores[i].core);
        replica->cores[i].wake_ms = CORE_NEVER;
    }
}

void replica_on_raft_state(struct replica *replica, const struct raft_status *status)
{
    if (status->state == RAFT_LEADER && status->established)
        leader_start(replica, status->term);
    else if (status->state != RAFT_LEADER)
        replica_step_down(replica);
}

static void leader_on_event(struct replica *replica, const struct store_event *ev)
{
    if (!replica->leading)
        return;
    leader_log_event(ev);
    replica->events->on_leader_event(replica->ctx, ev);
    for (size_t i = 0; i < replica->core_count; i++) {
        replica->cores[i].ops->on_event(replica->cores[i].core, ev);
        replica->cores[i].wake_ms = 0;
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
    struct replica *replica = slot->replica;

    /* After a refusal by the store the core decides again at once. Without room in the log it
     * waits, or it would be refused again. */
    bool later = rc == -ERR_NO_SPACE || rc == -ERR_TOO_BIG || rc == -ERR_BUSY;

    if (replica->leading && replica->term == r->term) {
        slot->in_flight = false;
        if (slot->holds != NULL)
            slot->holds->in_flight = false;
        slot->holds = NULL;
        slot->batch = slot->batch && slot->full;
        slot->wake_ms = later ? loop_now_ms(replica->loop) + CORE_RETRY_MS : 0;
        if (rc < 0)
            log_debug("core.refused", "core=%s error=\"%s\"", slot->ops->name, err_message(e, rc));
        slot->ops->on_result(slot->core, rc);
    }
    free(r);
}

static struct core_slot *slot_of(struct replica *replica, const void *core)
{
    size_t i = 0;

    while (replica->cores[i].core != core)
        i++;
    return &replica->cores[i];
}

/* Lets the scheduler place the tasks that the orchestrator creates, in the same transaction. */
static void place_early(struct replica *replica, struct core_slot *slot, const struct core_env *env)
{
    struct core_slot *scheduler = slot_of(replica, replica->scheduler);

    if (slot->core != replica->orchestrator || scheduler->in_flight ||
        !scheduler_place(replica->scheduler, env, slot->tx))
        return;
    slot->holds = scheduler;
    scheduler->in_flight = true;
}

static void run_core(struct replica *replica, struct core_slot *slot)
{
    struct core_env env = replica_env(replica);

    store_tx_clear(slot->tx);
    slot->wake_ms = slot->ops->run(slot->core, &env, slot->tx);
    slot->full = store_tx_full(slot->tx) || store_tx_action_count(slot->tx) >= BIG_ACTIONS;
    slot->batch = slot->batch || slot->full;
    if (store_tx_action_count(slot->tx) == 0) {
        slot->batch = false;
        return;
    }
    place_early(replica, slot, &env);
    struct core_result *r = xcalloc(1, sizeof(*r));

    r->slot = slot;
    r->term = replica->term;
    slot->in_flight = true;
    replica_propose(replica, slot->tx, NULL, on_core_result, r);
}

static void on_checked(void *ctx, int rc, const struct err *e)
{
    (void)ctx, (void)rc, (void)e; /* a failed check is covered by the next one */
}

/* Sends a digest of this leader's store through the log: the other managers compare it with
 * theirs. */
static void propose_check(struct replica *replica)
{
    struct store_check check = store_newest_check(replica->store);

    if (check.number <= replica->check_number)
        return;
    struct store_tx *tx = store_tx_new();

    replica->check_number = check.number;
    store_tx_check(tx, &check);
    replica_propose(replica, tx, NULL, on_checked, NULL);
    store_tx_free(tx);
}

bool replica_in_batch(const struct replica *replica)
{
    for (size_t i = 0; i < replica->core_count; i++) {
        if (replica->cores[i].batch && replica->cores[i].core != replica->dispatcher)
            return true;
    }
    return false;
}

void replica_run(struct replica *replica)
{
    uint64_t now = loop_now_ms(replica->loop);

    if (replica->cores_due) { /* a call gave the dispatcher work */
        replica->cores_due = false;
        for (size_t i = 0; i < replica->core_count; i++)
            replica->cores[i].wake_ms = MIN(replica->cores[i].wake_ms, now);
    }
    for (size_t i = 0; replica->leading && i < replica->core_count; i++) {
        if (!replica->cores[i].in_flight && replica->cores[i].wake_ms <= now)
            run_core(replica, &replica->cores[i]);
    }
    if (replica->leading)
        propose_check(replica);
}
