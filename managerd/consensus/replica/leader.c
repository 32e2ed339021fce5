/* Runs the cores (managerd/model/core.h) while this manager leads. They see every committed change,
 * and each core that is due then fills one transaction. */
#include "common/assert.h"
#include "common/backoff.h"
#include "common/clock.h"
#include "common/failpoint.h"
#include "common/log.h"
#include "common/random.h"
#include "managerd/consensus/replica/internal.h"
#include "managerd/consensus/replica/silence.h"
#include "managerd/consensus/zone_file.h"
#include "managerd/store/tx_limit.h"

enum {
    CORE_RETRY_MS = 500,
    CORE_RETRY_MS_MAX = 2000,
    BIG_ACTIONS = 1024, /* a transaction this big is likely to be followed by more */
    LOAD_TASKS = 4096,  /* given to the cores of a new leader in one iteration of the event loop */
};

static void add_cores(struct replica *replica, const struct part *part)
{
    for (const struct part_core *c = part->cores; c < part->cores + part->core_count; c++) {
        replica->cores[replica->core_count++] = (struct core_slot){ .kind = c,
                                                                    .ops = c->ops,
                                                                    .core = c->create(),
                                                                    .tx = store_tx_new(),
                                                                    .wake_ms = CORE_NEVER,
                                                                    .replica = replica };
    }
}

void leader_init(struct replica *replica, const struct part *const *parts)
{
    size_t count = 0;

    replica->refusals_last = &replica->refusals;
    replica->load_tasks = LOAD_TASKS;
    replica->silence = silence_new();
    for (const struct part *const *p = parts; *p != NULL; p++)
        count += (*p)->core_count;
    replica->cores = xcalloc(count, sizeof(*replica->cores));
    for (const struct part *const *p = parts; *p != NULL; p++) {
        if ((*p)->core_count > 0)
            add_cores(replica, *p);
    }
}

void leader_deinit(struct replica *replica)
{
    replica_step_down(replica);
    for (size_t i = 0; i < replica->core_count; i++) {
        store_tx_free(replica->cores[i].tx);
        replica->cores[i].kind->destroy(replica->cores[i].core);
    }
    free(TAKE_PTR(replica->cores));
    replica->core_count = 0;
    silence_free(TAKE_PTR(replica->silence));
    store_loader_free(TAKE_PTR(replica->loader));
}

void *replica_core(const struct replica *replica, const struct core_ops *ops)
{
    for (size_t i = 0; i < replica->core_count; i++) {
        if (replica->cores[i].ops == ops)
            return replica->cores[i].core;
    }
    UNREACHABLE();
}

static uint64_t host_silent_ms(void *ctx, const char *address, uint64_t now_ms)
{
    return silence_ms(ctx, address, now_ms);
}

struct core_env replica_env(struct replica *replica)
{
    struct core_env env = { .store = replica->store,
                            .now_ms = loop_now_ms(replica->loop),
                            .wall_ns = clock_wall_ns(),
                            .unread_ms = replica_unread_ms(replica),
                            .prng = &replica->prng,
                            .random = random_bytes,
                            .load_zone = zone_file_load,
                            .host_silent_ms = host_silent_ms,
                            .host_ctx = replica->silence };

    if (replica->events->handshake_wait_ms != NULL)
        env.handshake_wait_ms = replica->events->handshake_wait_ms(replica->ctx);
    for (size_t i = 0; i < replica->core_count; i++) {
        const struct core_slot *slot = &replica->cores[i];

        if (slot->kind->fill_env != NULL)
            slot->kind->fill_env(slot->core, &env, replica->leading);
    }
    return env;
}

/* ---- beginning and ending a leadership ---- */

static void begin_loading(struct replica *replica)
{
    struct core_env env = replica_env(replica);

    replica->loading = true;
    replica->load_version = store_version(replica->store);
    replica->load_next = store_first(replica->store, SKEP__KIND__KIND_TASK);
    for (size_t i = 0; i < replica->core_count; i++)
        replica->cores[i].ops->start(replica->cores[i].core, &env);
}

static void stop_cores(struct replica *replica)
{
    for (size_t i = 0; i < replica->core_count; i++) {
        replica->cores[i].ops->stop(replica->cores[i].core);
        replica->cores[i].wake_ms = CORE_NEVER;
    }
}

static void begin_leading(struct replica *replica)
{
    replica->loading = false;
    replica->leading = true;
    log_info("leader.start", "term=%lu version=%lu", (unsigned long)replica->term,
             (unsigned long)store_version(replica->store));
    for (size_t i = 0; i < replica->core_count; i++) {
        struct core_slot *slot = &replica->cores[i];

        if (slot->ops->loaded != NULL)
            slot->ops->loaded(slot->core);
        slot->in_flight = slot->batch = false;
        slot->holds = NULL;
        slot->wake_ms = loop_now_ms(replica->loop);
    }
    replica->events->on_leading(replica->ctx);
}

/* Gives the cores the next tasks. Reading all tasks of a large cluster at once would take longer
 * than the election timeout, for this leader and for each of its successors. */
static void load_some(void *ctx, uint64_t now_ms)
{
    struct replica *replica = ctx;
    const struct store *s = replica->store;

    /* Nothing is proposed before leadership begins, but load_next must never dangle. */
    if (store_version(s) != replica->load_version) {
        stop_cores(replica);
        begin_loading(replica);
    }
    for (size_t n = 0; n < replica->load_tasks && replica->load_next != NULL; n++) {
        for (size_t i = 0; i < replica->core_count; i++) {
            const struct core_slot *slot = &replica->cores[i];

            if (slot->ops->load_task != NULL)
                slot->ops->load_task(slot->core, s, (const Skep__Task *)replica->load_next);
        }
        replica->load_next = store_next(s, replica->load_next);
    }
    if (replica->load_next != NULL)
        loop_timer_set(replica->loop, &replica->load_timer, now_ms, load_some, replica);
    else
        begin_leading(replica);
}

static void leader_start(struct replica *replica, uint64_t term)
{
    if ((replica->leading || replica->loading) && replica->term == term)
        return;
    replica_step_down(replica);
    (void)FAILPOINT("leader.start");
    silence_begin(replica->silence, loop_now_ms(replica->loop));
    replica->term = term;
    replica->leadership = prng_next(&replica->prng);
    replica->check_number = 0;
    replica->roles_version = replica->roles_index = 0;
    begin_loading(replica);
    load_some(replica, loop_now_ms(replica->loop));
}

void replica_step_down(struct replica *replica)
{
    if (replica->loading) {
        replica->loading = false;
        loop_timer_cancel(replica->loop, &replica->load_timer);
        stop_cores(replica);
    }
    if (!replica->leading)
        return;
    log_info("leader.stop", "term=%lu", (unsigned long)replica->term);
    (void)FAILPOINT("leader.stop");
    refusals_clear(replica);
    replica->leading = false;
    replica->events->on_step_down(replica->ctx);
    stop_cores(replica);
}

void replica_on_raft_state(struct replica *replica, const struct raft_status *status)
{
    if (status->state == RAFT_LEADER && status->established)
        leader_start(replica, status->term);
    else if (status->state != RAFT_LEADER)
        replica_step_down(replica);
}

/* ---- running ---- */

void leader_on_event(struct replica *replica, const struct store_event *ev)
{
    if (!replica->leading)
        return;
    reserve_on_event(replica, ev);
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

static uint32_t retry_pause_ms(const struct core_slot *slot)
{
    enum { TRIES_PER_DOUBLING = 10 }; /* tasks may be waiting for their replacements */

    return backoff_ms(slot->refusals / TRIES_PER_DOUBLING, CORE_RETRY_MS, CORE_RETRY_MS_MAX);
}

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
        slot->refusals = later ? slot->refusals + 1 : 0;
        slot->wake_ms = later ? loop_now_ms(replica->loop) + retry_pause_ms(slot) : 0;
        if (rc < 0)
            log_debug("core.refused", "core=%s error=\"%s\"", slot->ops->name, err_message(e, rc));
        slot->ops->on_result(slot->core, rc);
    }
    free(r);
}

/* Lets one other core add to slot's transaction. */
static void amend(struct replica *replica, struct core_slot *slot, const struct core_env *env)
{
    for (size_t i = 0; i < replica->core_count; i++) {
        struct core_slot *other = &replica->cores[i];

        if (other->kind->amends == slot->ops && !other->in_flight &&
            other->kind->amend(other->core, env, slot->tx)) {
            slot->holds = other;
            other->in_flight = true;
            return;
        }
    }
}

/* Keeps transactions small after an overload, and lets them grow again with time. Making, sending
 * and applying one cannot be interrupted. Reports are cheap, and go first. */
static size_t actions_max(const struct replica *replica, const struct core_slot *slot)
{
    enum { OVERLOADED_ACTIONS = 256, GROWTH_MS_PER_ACTION = 4 };

    if (replica->overloaded_ms == 0 || !slot->kind->throttled)
        return STORE_TX_ACTIONS_MAX;
    return OVERLOADED_ACTIONS +
           (loop_now_ms(replica->loop) - replica->overloaded_ms) / GROWTH_MS_PER_ACTION;
}

static void run_core(struct replica *replica, struct core_slot *slot)
{
    struct core_env env = replica_env(replica);

    store_tx_clear(slot->tx);
    store_tx_limit(slot->tx, actions_max(replica, slot));
    slot->wake_ms = slot->ops->run(slot->core, &env, slot->tx);
    slot->full = store_tx_full(slot->tx) || store_tx_action_count(slot->tx) >= BIG_ACTIONS;
    slot->batch = slot->batch || slot->full;
    store_tx_limit(slot->tx, STORE_TX_ACTIONS_MAX); /* leaves room for amend() */
    if (store_tx_action_count(slot->tx) == 0) {
        slot->batch = false;
        return;
    }
    amend(replica, slot, &env);
    struct core_result *r = xcalloc(1, sizeof(*r));

    r->slot = slot;
    r->term = replica->term;
    slot->in_flight = true;
    slot->proposed_ms = env.now_ms;
    if (slot->kind->can_wait)
        replica_propose(replica, slot->tx, NULL, on_core_result, r);
    else
        replica_propose_essential(replica, slot->tx, NULL, on_core_result, r);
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
    replica_propose_essential(replica, tx, NULL, on_checked, NULL);
    store_tx_free(tx);
}

bool replica_in_batch(const struct replica *replica)
{
    for (size_t i = 0; i < replica->core_count; i++) {
        if (replica->cores[i].batch && !replica->cores[i].kind->never_batches)
            return true;
    }
    return false;
}

void replica_run(struct replica *replica)
{
    uint64_t now = loop_now_ms(replica->loop);

    if (replica_overloaded(replica))
        replica->overloaded_ms = now;
    if (replica->cores_due) { /* a call gave a core work */
        replica->cores_due = false;
        for (size_t i = 0; i < replica->core_count; i++)
            replica->cores[i].wake_ms = MIN(replica->cores[i].wake_ms, now);
    }
    for (size_t i = 0; replica->leading && i < replica->core_count; i++) {
        struct core_slot *slot = &replica->cores[i];

        if (!slot->in_flight && slot->wake_ms <= now && !reserve_delays(replica, slot))
            run_core(replica, slot);
    }
    if (replica->leading)
        propose_check(replica);
}
