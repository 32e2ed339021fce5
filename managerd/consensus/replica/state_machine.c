/* Applies Raft's committed entries and snapshots to the store, and proposes transactions. A
 * transaction is proposed under the term of this leadership and dropped if that is over, so a
 * former leader cannot change anything. */
#include "common/clock.h"
#include "common/log.h"
#include "managerd/consensus/replica/internal.h"
#include "managerd/store/levels.h"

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

void refusals_clear(struct replica *replica)
{
    (void)refusal_take(replica, UINT64_MAX, &(struct err){ 0 });
}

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

static const char *explain_no_space(const struct replica *replica)
{
    struct raft_node_stats stats = { 0 };

    if (replica->raft != NULL) /* NULL: Raft is being stopped */
        raft_node_stats(replica->raft, &stats);
    if (!stats.short_of_space)
        return "the disks of too many other managers are full, or hang: see 'ctl status'";
    if (stats.log.reserve_bytes == 0)
        return "the leader's disk is full, and its reserve is used up: only reads still work";
    return "the leader's disk is full: reads, removals, drains and failovers still work";
}

static void on_proposed(void *ctx, int rc, uint64_t index)
{
    struct proposal *p = ctx;
    struct err e = { 0 };

    if (p->unfit.code != 0) {
        e = p->unfit;
        rc = -e.code;
    } else if (rc == 0) {
        rc = refusal_take(p->replica, index, &e);
    } else if (rc == -ERR_NO_SPACE) {
        (void)err_set(&e, ERR_NO_SPACE, "%s. Free space in %s; changes are then accepted again",
                      explain_no_space(p->replica), p->replica->state_dir);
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

static void propose(const struct proposal *proposal, struct store_tx *tx, const uint8_t *request_id,
                    bool essential)
{
    struct proposal *p = xmemdup(proposal, sizeof(*proposal));
    struct replica *replica = p->replica;
    uint8_t *data;
    size_t size;

    if (store_tx_fit(tx, level_of_cluster(replica->store), &p->unfit) < 0) {
        refuse_unfit(replica, p);
        return;
    }
    store_tx_pack(tx, clock_wall_ns(), request_id, &data, &size);
    if (essential)
        raft_node_propose_essential(replica->raft, replica->term, data, size, on_proposed, p);
    else
        raft_node_propose(replica->raft, replica->term, data, size, on_proposed, p);
}

void replica_propose(struct replica *replica, struct store_tx *tx, const uint8_t *request_id,
                     replica_done_fn *done, void *ctx)
{
    struct proposal p = { .replica = replica, .done = done, .ctx = ctx };

    propose(&p, tx, request_id, store_tx_removes(tx));
}

void replica_propose_essential(struct replica *replica, struct store_tx *tx,
                               const uint8_t *request_id, replica_done_fn *done, void *ctx)
{
    struct proposal p = { .replica = replica, .done = done, .ctx = ctx };

    propose(&p, tx, request_id, true);
}
