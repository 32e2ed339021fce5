/* Queues the Raft core's decisions for the manager, in the order of decision: entries to apply,
 * reads to answer, changes of leadership and configuration, callbacks. The queue runs from the
 * loop, never inside the call that caused an item, and stops while a snapshot is being loaded. The
 * core takes an entry for applied as soon as it is queued; nothing can tell the difference, because
 * everything that depends on it waits in the same queue.
 *
 * A member that has much to catch up with, after a start or a cut, applies it in turns, so that
 * heartbeats and callers are heard in between. */
#include "common/assert.h"
#include "common/failpoint.h"
#include "common/log.h"
#include "managerd/consensus/disk/raft_node_internal.h"
#include "managerd/consensus/raft/codec.h"

enum { LARGE_ENTRY_BYTES = 32 << 10 }; /* takes about a millisecond to apply */

static struct todo *push(struct raft_node *n, enum todo_type type)
{
    struct todo *t = xcalloc(1, sizeof(*t));

    t->type = type;
    *n->todo_end = t;
    n->todo_end = &t->next;
    return t;
}

static void put_back(struct raft_node *n, struct todo *t)
{
    t->next = n->todo_first;
    n->todo_first = t;
    if (t->next == NULL)
        n->todo_end = &t->next;
}

static size_t bytes_of(const struct todo *t)
{
    size_t bytes = 0;

    for (size_t i = 0; i < t->entry_count; i++)
        bytes += raft_entry_bytes(&t->entries[i]);
    return bytes;
}

void raft_todo_add(struct raft_node *n, const struct raft_effects *fx)
{
    struct raft_status status;

    if (fx->load_snapshot != 0)
        push(n, TODO_LOAD)->index = fx->load_snapshot;
    if (fx->apply_count > 0) {
        struct todo *t = push(n, TODO_APPLY);

        t->entries = raft_entries_clone(fx->apply, fx->apply_count);
        t->entry_count = fx->apply_count;
        n->todo_bytes += bytes_of(t);
    }
    for (size_t i = 0; i < fx->read_count; i++) {
        struct todo *t = push(n, TODO_READ);

        t->call = (struct raft_done_call *)(uintptr_t)fx->reads[i].id; /* see raft_node_read() */
        t->rc = fx->reads[i].failed ? -ERR_UNAVAILABLE : 0;
    }
    raft_status(n->core, &status);
    if (fx->leader_changed || status.established != n->core_established) {
        push(n, TODO_LEADER)->status = status;
        n->core_established = status.established;
    }
    if (fx->config_changed)
        push(n, TODO_CONFIG);
}

void raft_todo_done(struct raft_node *n, struct raft_done_call *call, int rc)
{
    struct todo *t = push(n, TODO_DONE);

    t->call = call;
    t->rc = rc;
    raft_node_wake(n);
}

void raft_todo_chunk(struct raft_node *n, struct chunk_call *call)
{
    push(n, TODO_CHUNK)->chunk = call;
    raft_node_wake(n);
}

/* ---- running ---- */

/* A committed configuration: are we still in it? */
static void note_config(struct raft_node *n, const struct raft_entry *entry)
{
    struct raft_config c;
    int rc = raft_config_unpack(entry->data->bytes, entry->data->size, &c, NULL);

    ASSERT(rc == 0); /* the core has checked it */
    (void)FAILPOINT("conf.applied");
    if (raft_config_find(&c, n->raft_id) != NULL) {
        n->was_member = true;
    } else if (n->was_member) {
        n->was_member = false; /* a member that is added again hears of its next removal, too */
        (void)FAILPOINT("conf.removed");
        log_info("raft.removed", "index=%llu", (unsigned long long)entry->index);
        if (n->o.events->on_removed != NULL)
            n->o.events->on_removed(n->o.ctx);
    }
}

/* Nothing may follow an entry that could not be applied, a snapshot least of all. */
static bool apply_one(struct raft_node *n, const struct raft_entry *entry)
{
    const struct raft_data *data = entry->data;
    struct err e = { 0 };

    if (entry->type != RAFT_ENTRY_NORMAL ||
        n->o.fsm->apply(n->o.fsm_ctx, entry->index, entry->term, data != NULL ? data->bytes : NULL,
                        data != NULL ? data->size : 0) == 0)
        return true;
    (void)err_set(&e, ERR_UNSUPPORTED,
                  "entry %llu of the log is of a newer version; upgrade this manager",
                  (unsigned long long)entry->index);
    raft_node_fail(n, &e);
    return false;
}

/* Returns true, once, for large entries. The caller then returns to the loop, which can send the
 * commit index and start the next write: other members and the disk work during the apply. */
static bool yields(struct todo *t)
{
    if (t->yielded)
        return false;
    t->yielded = true;
    return bytes_of(t) >= LARGE_ENTRY_BYTES;
}

/* Returns false when entries are left for the next turn. */
static bool apply(struct raft_node *n, struct todo *t, size_t *turn_bytes)
{
    if (yields(t))
        return false;
    while (t->applied_count < t->entry_count && *turn_bytes < n->o.turn_bytes) {
        const struct raft_entry *entry = &t->entries[t->applied_count++];

        if (entry->index <= n->applied_index)
            continue; /* in the snapshot loaded before it */
        ASSERT(entry->index == n->applied_index + 1);
        (void)FAILPOINT("apply.before");
        if (!apply_one(n, entry))
            return true;
        n->applied_index = entry->index;
        n->bytes_since_snapshot += raft_entry_bytes(entry);
        n->entries_since_snapshot++;
        *turn_bytes += raft_entry_bytes(entry);
        (void)FAILPOINT("apply.after");
        if (entry->type == RAFT_ENTRY_CONFIG)
            note_config(n, entry);
        raft_ask_applied(n, entry);
    }
    return t->applied_count == t->entry_count;
}

static void tell_leader(struct raft_node *n, struct todo *t)
{
    n->established = t->status.established;
    t->status.applied_index = n->applied_index;
    if (t->status.leader != RAFT_NONE && t->status.term != n->elected_term) {
        n->elected_term = t->status.term;
        n->stats.elections++;
    }
    raft_ask_leader(n, &t->status);
    if (n->o.events->on_leader != NULL)
        n->o.events->on_leader(n->o.ctx, &t->status);
}

/* False: not done yet. */
static bool run_one(struct raft_node *n, struct todo *t, size_t *turn_bytes)
{
    switch (t->type) {
    case TODO_LOAD:
        if (t->index > n->applied_index)
            raft_load_start(n);
        break;
    case TODO_APPLY:
        return apply(n, t, turn_bytes);
    case TODO_READ:
        (void)FAILPOINT("read.before");
        raft_ask_read_done(n, t->call, t->rc);
        break;
    case TODO_LEADER:
        tell_leader(n, t);
        break;
    case TODO_CONFIG:
        (void)FAILPOINT("conf.told");
        if (n->o.events->on_config != NULL)
            n->o.events->on_config(n->o.ctx, raft_config(n->core));
        break;
    case TODO_DONE:
        if (t->call->done != NULL)
            t->call->done(t->call->ctx, t->rc, t->call->index);
        raft_call_free(t->call);
        break;
    case TODO_CHUNK:
        raft_receive_reply(t->chunk);
        break;
    }
    return true;
}

static void todo_free(struct raft_node *n, struct todo *t)
{
    n->todo_bytes -= bytes_of(t);
    raft_entries_free(t->entries, t->entry_count);
    free(t);
}

void raft_todo_run(struct raft_node *n)
{
    size_t turn_bytes = 0;

    if (n->running_todo || n->failed)
        return;
    n->running_todo = true;
    while (n->todo_first != NULL && n->load == NULL && !n->failed) {
        struct todo *t = n->todo_first;

        n->todo_first = t->next;
        if (n->todo_first == NULL)
            n->todo_end = &n->todo_first;
        if (!run_one(n, t, &turn_bytes)) {
            put_back(n, t);
            raft_node_wake(n); /* others have a turn */
            break;
        }
        todo_free(n, t);
    }
    n->running_todo = false;
    if (n->load == NULL)
        raft_take_consider(n);
}

/* Frees the queue, completing the calls that only the queue holds; reads are in their own list. */
void raft_todo_free_all(struct raft_node *n)
{
    for (struct todo *t; (t = n->todo_first) != NULL;) {
        n->todo_first = t->next;
        if (t->type == TODO_DONE) {
            if (t->call->done != NULL)
                t->call->done(t->call->ctx, t->rc, t->call->index);
            raft_call_free(t->call);
        }
        if (t->type == TODO_CHUNK) {
            t->chunk->rc = -ERR_CANCELED;
            raft_receive_reply(t->chunk);
        }
        todo_free(n, t);
    }
    n->todo_end = &n->todo_first;
}
