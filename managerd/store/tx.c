/* Collects the actions of a transaction, within its limits. */
#include <string.h>

#include "common/assert.h"
#include "managerd/store/audit_log.h"
#include "managerd/store/internal.h"
#include "managerd/store/levels.h"
#include "managerd/store/tx_limit.h"
#include "managerd/store/revisions.h"

struct store_tx {
    Skep__Transaction message;
    Skep__StoreCheck check;
    Skep__Origin origin;
    struct arena arena; /* the actions and all they point to */
    size_t action_capacity, actions_max;
    size_t packed; /* bytes of the packed actions */
};

struct store_tx *store_tx_new(void)
{
    struct store_tx *tx = xcalloc(1, sizeof(*tx));

    skep__transaction__init(&tx->message);
    tx->actions_max = STORE_TX_ACTIONS_MAX;
    return tx;
}

void store_tx_free(struct store_tx *tx)
{
    if (tx == NULL)
        return;
    arena_deinit(&tx->arena);
    free(tx->message.actions);
    free(tx);
}

void store_tx_clear(struct store_tx *tx)
{
    arena_reset(&tx->arena);
    tx->message.n_actions = 0;
    tx->message.check = NULL;
    tx->message.origin = NULL;
    tx->message.audit = NULL;
    tx->message.feature_level = 0;
    tx->packed = 0;
}

/* a borrows everything it points to. */
static void add(struct store_tx *tx, const Skep__StoreAction *a)
{
    struct message_size size = message_measure(&a->base);
    void *mem = arena_alloc(&tx->arena, size.structs + size.bytes);

    ARRAY_RESERVE(tx->message.actions, tx->message.n_actions, tx->action_capacity, 16);
    tx->message.actions[tx->message.n_actions++] =
        (Skep__StoreAction *)message_clone_at(mem, &a->base, &size);
    tx->packed += size.packed + 1 + 5; /* tag and length */
}

void store_tx_create(struct store_tx *tx, const ProtobufCMessage *object)
{
    Skep__StoreAction a = SKEP__STORE_ACTION__INIT;
    Skep__Object wrapped;

    object_wrap(object, object_kind(object), &wrapped);
    a.action_case = SKEP__STORE_ACTION__ACTION_CREATE;
    a.create = &wrapped;
    add(tx, &a);
}

void store_tx_update(struct store_tx *tx, const ProtobufCMessage *object, uint64_t expect_version,
                     uint64_t expect_spec_version)
{
    Skep__StoreAction a = SKEP__STORE_ACTION__INIT;
    Skep__Object wrapped;

    object_wrap(object, object_kind(object), &wrapped);
    a.expect_version = expect_version;
    a.expect_spec_version = expect_spec_version;
    a.action_case = SKEP__STORE_ACTION__ACTION_UPDATE;
    a.update = &wrapped;
    add(tx, &a);
}

void store_tx_remove(struct store_tx *tx, Skep__Kind kind, const char *id, uint64_t expect_version)
{
    Skep__StoreAction a = SKEP__STORE_ACTION__INIT;
    Skep__ObjectRef ref = SKEP__OBJECT_REF__INIT;

    ref.kind = kind;
    ref.id = (char *)(uintptr_t)id;
    a.expect_version = expect_version;
    a.action_case = SKEP__STORE_ACTION__ACTION_REMOVE;
    a.remove = &ref;
    add(tx, &a);
}

void store_tx_task(struct store_tx *tx, const Skep__TaskDelta *delta)
{
    Skep__StoreAction a = SKEP__STORE_ACTION__INIT;

    a.action_case = SKEP__STORE_ACTION__ACTION_TASK;
    a.task = (Skep__TaskDelta *)(uintptr_t)delta;
    add(tx, &a);
}

static Skep__Task *created_task(const struct store_tx *tx, size_t action)
{
    ASSERT(action < tx->message.n_actions);
    const Skep__StoreAction *a = tx->message.actions[action];

    return a->action_case == SKEP__STORE_ACTION__ACTION_CREATE &&
                   a->create->object_case == SKEP__OBJECT__OBJECT_TASK
               ? a->create->task
               : NULL;
}

const Skep__Task *store_tx_created_task(const struct store_tx *tx, size_t action)
{
    return created_task(tx, action);
}

void store_tx_assign(struct store_tx *tx, size_t action, const char *node_id,
                     const Skep__TaskStatus *status)
{
    enum { TAGS_BYTES = 16 };
    Skep__Task *t = created_task(tx, action);
    int64_t applied_at = t->status->applied_at;

    t->node_id = arena_strdup(&tx->arena, node_id);
    *t->status = *status;
    t->status->applied_at = applied_at;
    t->status->message = arena_strdup(&tx->arena, status->message);
    tx->packed += strlen(node_id) + strlen(status->message) + TAGS_BYTES;
}

void store_tx_check(struct store_tx *tx, const struct store_check *check)
{
    skep__store_check__init(&tx->check);
    tx->check.number = check->number;
    tx->check.digest = check->digest;
    tx->message.check = &tx->check;
}

static Skep__Origin *origin_of(struct store_tx *tx)
{
    if (tx->message.origin == NULL) {
        skep__origin__init(&tx->origin);
        tx->message.origin = &tx->origin;
    }
    return tx->message.origin;
}

void store_tx_author(struct store_tx *tx, const char *author, uint64_t batch)
{
    origin_of(tx)->author = arena_strdup(&tx->arena, author);
    origin_of(tx)->batch = batch;
}

void store_tx_git_commit(struct store_tx *tx, const char *commit)
{
    origin_of(tx)->commit = arena_strdup(&tx->arena, commit);
}

void store_tx_audit(struct store_tx *tx, const Skep__AuditRecord *record)
{
    tx->message.audit = (Skep__AuditRecord *)message_clone_arena(&tx->arena, &record->base);
}

void store_tx_backup(struct store_tx *tx, const char *backup_id)
{
    origin_of(tx)->backup_id = arena_strdup(&tx->arena, backup_id);
}

void store_tx_restores(struct store_tx *tx, const Skep__History *history, uint64_t number)
{
    origin_of(tx)->restores = number;
    origin_of(tx)->stack = arena_strdup(&tx->arena, history->stack);
    origin_of(tx)->expect_changed = history->changed;
}

void store_tx_raise(struct store_tx *tx, uint32_t level)
{
    tx->message.feature_level = level;
}

size_t store_tx_action_count(const struct store_tx *tx)
{
    return tx->message.n_actions;
}

void store_tx_limit(struct store_tx *tx, size_t actions)
{
    tx->actions_max = MIN(actions, (size_t)STORE_TX_ACTIONS_MAX);
}

bool store_tx_full(const struct store_tx *tx)
{
    enum { HEAD_BYTES = 64 }; /* wall_ns, request_id */

    return tx->message.n_actions >= tx->actions_max ||
           tx->packed > STORE_TX_BYTES_MAX - STORE_OBJECT_BYTES_MAX - HEAD_BYTES;
}

bool store_tx_removes(const struct store_tx *tx)
{
    for (size_t i = 0; i < tx->message.n_actions; i++) {
        const Skep__StoreAction *a = tx->message.actions[i];

        /* The timeline removes entries only to make room for others. */
        if ((a->action_case == SKEP__STORE_ACTION__ACTION_REMOVE &&
             a->remove->kind != SKEP__KIND__KIND_TIMELINE_ENTRY) ||
            (a->action_case == SKEP__STORE_ACTION__ACTION_TASK &&
             a->task->desired_state >= SKEP__TASK_STATE__TASK_REMOVE))
            return true;
    }
    return false;
}

int store_tx_fit(struct store_tx *tx, uint32_t level, struct err *e)
{
    return level_fit(&tx->message.base, MAX(level, tx->message.feature_level), e);
}

void store_tx_pack(const struct store_tx *tx, int64_t wall_ns, const uint8_t *request_id,
                   uint8_t **ret_data, size_t *ret_size)
{
    Skep__Transaction t = tx->message;

    t.wall_ns = wall_ns;
    if (request_id != NULL) {
        t.request_id.data = (uint8_t *)(uintptr_t)request_id;
        t.request_id.len = STORE_REQUEST_ID_BYTES;
    }
    size_t size = skep__transaction__get_packed_size(&t);
    uint8_t *data = xmalloc(size);
    size_t written = skep__transaction__pack(&t, data);
    ASSERT(written == size);
    *ret_data = data;
    *ret_size = size;
}

const Skep__Transaction *store_tx_message(const struct store_tx *tx)
{
    return &tx->message;
}
