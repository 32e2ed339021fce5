/* Performs the Raft shell's disk writes. One job at a time goes to the disk thread; whatever
 * arrives meanwhile waits and goes with the next one, under one fsync (group commit). */

#include "common/assert.h"
#include "common/failpoint.h"
#include "common/log.h"
#include "managerd/consensus/disk/raft_node_internal.h"

enum { STATE_BYTES_MAX = 512 }; /* of hard state, markers and durable mark around a write */

/* ---- on the loop thread: gathering ---- */

static void push(struct write_list *l, struct write *w)
{
    w->next = NULL;
    *l->end = w;
    l->end = &w->next;
}

static void write_free(struct write *w)
{
    snap_writer_abort(w->received);
    raft_entries_free(w->entries, w->entry_count);
    free(w->install);
    free(w->member);
    free(w);
}

static void list_free(struct write_list *l)
{
    for (struct write *w; (w = l->first) != NULL;) {
        l->first = w->next;
        write_free(w);
    }
    l->end = &l->first;
}

uint64_t raft_write_bytes(const struct raft_entry *entries, size_t count)
{
    uint64_t bytes = STATE_BYTES_MAX;

    for (size_t i = 0; i < count; i++)
        bytes += wal_record_bytes(entries[i].data != NULL ? entries[i].data->size : 0);
    return bytes;
}

bool raft_write_fits(const struct raft_node *n, uint64_t bytes)
{
    return n->space == WAL_SPACE_OK || n->queued_bytes + bytes <= n->room;
}

static uint64_t current_term(const struct raft_node *n)
{
    struct raft_status status;

    raft_node_status(n, &status);
    return status.term;
}

void raft_node_set_peers_short(struct raft_node *n, bool is_short)
{
    n->peers_short_term = is_short ? current_term(n) : 0;
}

bool raft_write_peers_short(const struct raft_node *n)
{
    return n->peers_short_term != 0 && n->peers_short_term == current_term(n);
}

static void queue(struct raft_node *n, struct write *w)
{
    w->log_bytes = raft_write_bytes(w->entries, w->entry_count);
    n->queued_bytes += w->log_bytes;
    push(&n->writes, w);
}

void raft_write_add(struct raft_node *n, const struct raft_effects *fx)
{
    struct write *w;

    if (fx->write_seq == 0 && fx->compact_index == 0)
        return;
    w = xcalloc(1, sizeof(*w));
    w->seq = fx->write_seq;
    w->compact_index = fx->compact_index;
    if (fx->write_seq != 0) {
        w->hard_state_changed = fx->hard_state_changed;
        w->hard_state = fx->hard_state;
        w->entries = raft_entries_clone(fx->append, fx->append_count);
        w->entry_count = fx->append_count;
    }
    if (fx->write_seq != 0 && fx->install != NULL) {
        w->install = xmemdup(fx->install, sizeof(*w->install));
        w->received = raft_receive_take_writer(n);
    } else if (fx->write_seq != 0 && fx->drop_log) { /* the snapshot that is there replaces it */
        w->install = xcalloc(1, sizeof(*w->install));
        w->install->index = n->snapshot_index;
        w->install->term = n->snapshot_term;
    }
    queue(n, w);
}

void raft_write_taken(struct raft_node *n, uint64_t index, uint64_t term)
{
    struct write *w = xcalloc(1, sizeof(*w));

    w->taken_index = index;
    w->taken_term = term;
    queue(n, w);
    raft_node_wake(n);
}

void raft_write_member(struct raft_node *n, bool level_only)
{
    struct write *w = xcalloc(1, sizeof(*w));
    struct member m = { .raft_id = n->raft_id,
                        .generation = n->core_options.generation,
                        .level = n->level };

    w->member = xmemdup(&m, sizeof(m));
    w->level_only = level_only;
    queue(n, w);
    raft_node_wake(n);
}

/* ---- on the disk thread ---- */

/* The snapshot gets its name before the log says that it counts; what the log said before must be
 * durable by then, because the snapshot may be of the term that begins there. */
static int run_install(struct raft_disk *d, struct write *w, struct err *e)
{
    struct wal_batch b = { .installed = w->install };
    struct snap_writer *received = TAKE_PTR(w->received);
    int rc = wal_sync(d->wal, e);

    if (rc < 0 || received == NULL) { /* NULL: has its name already */
        snap_writer_abort(received);
        return rc < 0 ? rc : wal_append(d->wal, &b, e);
    }
    (void)FAILPOINT("snap.install.before");
    rc = snap_writer_commit(received, e);
    (void)FAILPOINT("snap.install.after");
    if (rc == -ERR_NO_SPACE) /* not even a name: it cannot be tried again */
        return -ERR_IO;
    return rc == 0 ? wal_append(d->wal, &b, e) : rc;
}

static int run_write(struct raft_disk *d, struct write *w, struct err *e)
{
    struct wal_batch state = { .hard_state = w->hard_state_changed ? &w->hard_state : NULL };
    struct wal_batch rest = { .entries = w->entries, .entry_count = w->entry_count };
    int rc = 0;

    /* An older one would follow a snapshot that was received meanwhile. */
    if (w->taken_index > wal_state(d->wal)->snapshot_index) {
        rest.taken_index = w->taken_index;
        rest.taken_term = w->taken_term;
    }
    if (w->install == NULL && w->member == NULL) {
        rest.hard_state = state.hard_state;
        return wal_append(d->wal, &rest, e);
    }
    if (state.hard_state != NULL)
        rc = wal_append(d->wal, &state, e);
    if (rc == 0 && w->install != NULL)
        rc = run_install(d, w, e);
    if (rc == 0 && w->member != NULL) {
        rc = wal_sync(d->wal, e);
        d->member = *w->member;
        if (rc == 0)
            rc = member_store(&d->store, w->member, e);
    }
    /* Entries and snapshots name their own levels, so votes and entries need not wait for this. */
    w->skipped = w->level_only && rc == -ERR_NO_SPACE;
    return w->skipped ? 0 : rc;
}

static int run_all(struct write_job *job)
{
    uint64_t compact_index = 0;
    bool snapshot = false;
    int rc = 0;

    for (struct write *w = job->writes.first; w != NULL; w = w->next) {
        rc = run_write(job->disk, w, &job->err);
        if (rc < 0) {
            job->failed = w;
            break;
        }
        compact_index = MAX(compact_index, w->compact_index);
        if (w->install != NULL) /* what lies before it is of no use */
            compact_index = MAX(compact_index, w->install->index);
        snapshot = snapshot || w->taken_index != 0 || w->install != NULL;
    }
    if (rc < 0 && rc != -ERR_NO_SPACE)
        return rc;
    int synced = wal_sync(job->disk->wal, &job->err);
    if (synced < 0)
        return synced;
    /* Files that could not be removed are removed with the next snapshot. Each snapshot prunes
     * older ones, even while the log has to stay for a member that is being sent a snapshot. */
    if ((compact_index != 0 || snapshot) &&
        raft_disk_compact(job->disk, compact_index, &job->err) == -ERR_IO)
        return -ERR_IO;
    return rc;
}

static void run_job(void *arg)
{
    struct write_job *job = arg;
    int rc = 0;

    snap_writer_abort(TAKE_PTR(job->unwanted));
    if (job->maintain)
        rc = raft_disk_maintain(job->disk, &job->err);
    job->shortage = rc == -ERR_NO_SPACE;
    if (rc == 0 || rc == -ERR_NO_SPACE)
        rc = run_all(job);
    if (rc == 0 && job->vouch)
        rc = wal_vouch(job->disk->wal, &job->err);
    job->rc = rc;
    job->tight = job->maintain && job->disk->tight;
    job->space = wal_space(job->disk->wal);
    job->room = wal_room(job->disk->wal);
    wal_stats(job->disk->wal, &job->stats);
}

/* ---- back on the loop thread ---- */

static void on_space_timer(void *ctx, uint64_t now_ms)
{
    struct raft_node *n = ctx;

    (void)now_ms;
    n->maintain_due = true;
    raft_write_submit(n);
}

/* Transfers leadership to another member, whose disk may be better. Attempts are rate-limited,
 * because all disks may have the same problem. */
static void hand_over(struct raft_node *n, const char *why)
{
    uint64_t now_ms = raft_node_now(n);

    if (now_ms < n->hand_over_ms || raft_node_transfer(n, RAFT_NONE) < 0)
        return;
    n->hand_over_ms = now_ms + HAND_OVER_AGAIN_MS;
    log_warn("raft.disk", "state=%s directory=%s next=hand_leadership_over", why, n->directory);
}

/* The reserve was just used, or space is short: a job with maintenance makes a new one, or finds
 * out that there is no room for it. */
static void watch_space(struct raft_node *n, const struct write_job *job)
{
    bool wait = job->shortage || job->space == WAL_SPACE_OK; /* it was not the log that lacked it */

    if (job->space == WAL_SPACE_OK && job->rc == 0) {
        if (n->space_told)
            log_info("raft.space", "state=ok directory=%s", n->directory);
        n->space_told = false;
        n->space = WAL_SPACE_OK;
        n->stalled = false;
        return;
    }
    if (job->shortage && !n->space_told)
        log_error("raft.space",
                  "state=%s directory=%s next=\"new work is refused until space returns\"",
                  job->space == WAL_SPACE_FULL ? "full" : "low", n->directory);
    n->space_told |= job->shortage;
    if (job->shortage || n->space != WAL_SPACE_OK)
        n->space = job->space;
    /* An election delays the handling of failures, so it must have a chance to help. */
    if (job->shortage && (job->space == WAL_SPACE_FULL || !raft_write_peers_short(n)))
        hand_over(n, "full");
    if (!loop_timer_armed(&n->space_timer))
        loop_timer_set(n->o.loop, &n->space_timer, raft_node_now(n) + (wait ? SPACE_RETRY_MS : 0),
                       on_space_timer, n);
}

/* The disk hangs. If the others go on committing, theirs work, and every one of them is needed for
 * it: one of them should lead. A loop that hangs is silent, and the others elect. */
static void on_slow_timer(void *ctx, uint64_t now_ms)
{
    struct raft_node *n = ctx;
    struct raft_status status;

    raft_node_status(n, &status);
    if (status.commit_index > status.durable_index)
        hand_over(n, "hangs");
    loop_timer_set(n->o.loop, &n->slow_timer, now_ms + SLOW_MS, on_slow_timer, n);
}

/* Returns failed writes to the front of the queue. */
static void put_back(struct raft_node *n, struct write_job *job)
{
    struct write **at = &job->writes.first;

    if (job->failed == NULL)
        return;
    while (*at != job->failed) {
        ASSERT(*at != NULL);
        at = &(*at)->next;
    }
    *at = NULL;
    struct write **end = job->writes.end;
    job->writes.end = at;
    *end = n->writes.first;
    if (n->writes.first == NULL)
        n->writes.end = end;
    n->writes.first = job->failed;
    n->stalled = true;
}

static void report(struct raft_node *n, const struct write_list *done)
{
    uint64_t seq = 0;

    for (const struct write *w = done->first; w != NULL; w = w->next) {
        n->queued_bytes -= w->log_bytes;
        seq = MAX(seq, w->seq);
        if (w->skipped)
            n->level_retry_ms = raft_node_now(n) + SPACE_RETRY_MS;
        if (w->install != NULL) {
            n->snapshot_index = w->install->index;
            n->snapshot_term = w->install->term;
            raft_receive_installed(n);
        }
    }
    if (seq != 0) {
        struct raft_event ev = { .type = RAFT_EV_PERSISTED, .persisted_seq = seq };

        (void)FAILPOINT("persisted.before");
        raft_node_step_sure(n, &ev);
        (void)FAILPOINT("persisted.after");
    }
    for (const struct write *w = done->first; w != NULL; w = w->next) {
        struct raft_event ev = { .type = RAFT_EV_SNAPSHOT_TAKEN, .snapshot_index = w->taken_index };

        if (w->taken_index > n->snapshot_index) {
            n->snapshot_index = w->taken_index;
            n->snapshot_term = w->taken_term;
            raft_node_step_sure(n, &ev);
        }
    }
}

static void on_idle_timer(void *ctx, uint64_t now_ms)
{
    struct raft_node *n = ctx;

    (void)now_ms;
    n->vouch_due = true;
    raft_write_submit(n);
}

static void on_done(void *ctx, void *arg)
{
    struct raft_node *n = ctx;
    struct write_job *job = arg;

    n->writing = NULL;
    n->stats.log = job->stats;
    loop_timer_cancel(n->o.loop, &n->slow_timer);
    if (job->writes.first != NULL)
        loop_timer_set(n->o.loop, &n->idle_timer, raft_node_now(n) + IDLE_MS, on_idle_timer, n);
    if (job->rc < 0 && job->rc != -ERR_NO_SPACE) {
        raft_node_fail(n, &job->err);
    } else {
        n->room = job->room;
        put_back(n, job);
        watch_space(n, job);
        if (job->tight &&
            n->entries_since_snapshot > 0) /* a new snapshot lets the log be dropped */
            n->entries_since_snapshot = MAX(n->entries_since_snapshot, n->o.snapshot_entries);
        report(n, &job->writes);
    }
    list_free(&job->writes);
    free(job);
    raft_todo_run(n);
    raft_node_wake(n);
}

void raft_write_start(struct raft_node *n)
{
    n->space = wal_space(n->disk->wal); /* no job runs yet */
    n->room = wal_room(n->disk->wal);
    wal_stats(n->disk->wal, &n->stats.log);
    if (n->space != WAL_SPACE_OK)
        loop_timer_set(n->o.loop, &n->space_timer, raft_node_now(n), on_space_timer, n);
}

void raft_write_submit(struct raft_node *n)
{
    struct write_job *job;

    if (n->failed || n->writing != NULL)
        return;
    if (!n->maintain_due && !n->vouch_due && (n->stalled || n->writes.first == NULL))
        return;
    job = xcalloc(1, sizeof(*job));
    job->node = n;
    job->disk = n->disk;
    job->maintain = n->maintain_due;
    job->unwanted = raft_receive_unwanted(n);
    job->vouch = n->vouch_due;
    n->maintain_due = n->vouch_due = false;
    job->writes.end = &job->writes.first;
    if (n->writes.first != NULL) {
        job->writes = n->writes;
        n->writes = (struct write_list){ 0 };
        n->writes.end = &n->writes.first;
    }
    n->writing = job;
    loop_timer_set(n->o.loop, &n->slow_timer, raft_node_now(n) + SLOW_MS, on_slow_timer, n);
    raft_node_submit(n, run_job, on_done, job);
}

void raft_write_free_all(struct raft_node *n)
{
    if (n->writing != NULL) {
        list_free(&n->writing->writes);
        snap_writer_abort(n->writing->unwanted);
        free(n->writing);
    }
    list_free(&n->writes);
}
