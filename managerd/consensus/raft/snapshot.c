/* Handles snapshots (§7). The shell moves the bytes; the core decides which follower needs one,
 * whether a received one replaces the log, and what may be forgotten. */
#include "common/assert.h"
#include "managerd/consensus/raft/internal.h"

/* ---- leader ---- */

void raft_request_snapshot(struct raft *r, struct raft_progress *p)
{
    ASSERT(r->log.snapshot.index >= r->log.base_index);
    ASSERT(r->send_snapshot_count < RAFT_MEMBERS_MAX);
    raft_progress_send_snapshot(p, r->log.snapshot.index);
    r->send_snapshots[r->send_snapshot_count++] =
        (struct raft_send_snapshot){ .to = p->raft_id, .index = p->snapshot_index };
}

void raft_snapshot_sent(struct raft *r, const struct raft_ev_peer *peer, bool ok)
{
    int at = raft_position(r, peer->raft_id);
    struct raft_progress *p;

    if (r->state != RAFT_LEADER || at < 0)
        return;
    p = &r->progress[at];
    if (p->state != RAFT_SENDING_SNAPSHOT)
        return; /* it has caught up by other means */
    if (ok)
        raft_progress_probe(p, MAX(p->match_index, peer->snapshot_index) + 1);
    else
        raft_progress_probe(p, p->match_index + 1);
    /* Waits for the follower's next reply: it may still be installing the snapshot, or be gone. */
    p->paused = true;
}

/* ---- follower ---- */

static void install(struct raft *r, const struct raft_snapshot_meta *s)
{
    struct raft_log *l = &r->log;

    raft_log_reset(l, s->index, s->term);
    for (uint32_t i = 0; i < r->write_count; i++) /* they are about a log that is gone */
        r->writes[(r->write_head + i) % RAFT_WRITES_MAX].last_index = 0;
    l->snapshot = *s;
    l->commit_index = s->index;
    r->match_index = s->index;
    r->install_dirty = true;
    raft_config_set(r, &s->config, s->index);
    raft_config_committed(r, &s->config);
}

void raft_on_snapshot(struct raft *r, const struct raft_message *m)
{
    const struct raft_snapshot_meta *s = m->snapshot;

    r->ack_due = true;
    if (s->index <= r->log.commit_index) {
        raft_note(r, RAFT_NOTE_SNAPSHOT_OLD, m->from);
        return;
    }
    if (raft_log_term(&r->log, s->index) == s->term) {
        /* §7: the log already holds the snapshot's last entry, so it is a prefix of the log, and
         * being snapshotted says that it is committed. */
        raft_note(r, RAFT_NOTE_SNAPSHOT_OLD, m->from);
        r->match_index = MAX(r->match_index, s->index);
        raft_commit_to(r, s->index);
        return;
    }
    install(r, s);
}

void raft_install_done(struct raft *r)
{
    struct raft_log *l = &r->log;

    ASSERT(r->install_seq != 0);
    ASSERT(l->durable_index >= l->snapshot.index);
    r->install_seq = 0;
    l->applied_index = l->snapshot.index;
    r->load_snapshot = l->snapshot.index;
}

/* ---- both ---- */

/* Lowers index to keep the entries needed by followers that are being sent a snapshot or were heard
 * lately. Otherwise, under load, a follower would get one snapshot after another and never catch
 * up. */
static uint64_t needed_by_nobody(const struct raft *r, uint64_t index)
{
    for (uint32_t i = 0; i < r->progress_count; i++) {
        const struct raft_progress *p = &r->progress[i];

        if (p->state == RAFT_SENDING_SNAPSHOT)
            index = MIN(index, p->snapshot_index);
        else if (raft_heard_lately(r, p))
            index = MIN(index, p->match_index);
    }
    return index;
}

/* Up to here the log is more than may stay, however few entries that is. */
static uint64_t too_much(const struct raft *r, uint64_t index)
{
    const struct raft_log *l = &r->log;
    uint64_t bytes = l->bytes, i = l->base_index;

    while (i < index && bytes > r->options.catch_up_bytes_max)
        bytes -= raft_entry_bytes(raft_log_at(l, ++i));
    return i;
}

/* Compacts the log (§7), keeping a tail for followers that are a little behind. */
void raft_snapshot_taken(struct raft *r, uint64_t index)
{
    struct raft_log *l = &r->log;
    uint64_t drop_to = index > r->options.tail_entries ? index - r->options.tail_entries : 0;

    if (index <= l->snapshot.index || index > l->applied_index || r->install_seq != 0)
        return; /* overtaken by a snapshot from the leader */
    l->snapshot.term = raft_log_term(l, index);
    raft_config_at(r, index, &l->snapshot.config);
    l->snapshot.index = index;
    l->durable_index = MAX(l->durable_index, index); /* the snapshot is */
    drop_to = MAX(needed_by_nobody(r, drop_to), too_much(r, index));
    /* Entries that a write under way replaces are still on the disk. Without those below, the ones
     * above would look as if they followed the snapshot, should we die now. */
    if (drop_to <= l->base_index || r->truncate_seq > r->durable_seq)
        return;
    raft_log_compact(l, drop_to);
    r->compact_index = drop_to;
}
