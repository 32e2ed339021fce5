#include "managerd/tasks/core/dispatcher/clones.h"

#include "common/message.h"
#include "managerd/model/host_name.h"
#include "managerd/model/machines.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/dispatcher/internal.h"

/* An agent's texts are stored and shown in terminals, so they are cleaned and bounded. */
static char *cleaned(struct arena *a, const char *text)
{
    char *clean = arena_alloc(a, HOST_NAME_CHARS + 1);

    host_name_clean(text, clean);
    return clean;
}

Skep__Machine clones_caller(const struct dispatcher_call *c, const Skep__SessionRequest *req)
{
    Skep__Machine m = SKEP__MACHINE__INIT;

    m.boot_id = cleaned(c->arena, req->boot_id);
    m.fingerprint = req->fingerprint;
    m.hostname = cleaned(c->arena, req->description->hostname);
    m.address = arena_strdup(c->arena, c->address);
    return m;
}

static Skep__Machine holder_of(const struct session *s, const Skep__Node *node, struct arena *a)
{
    Skep__Machine m = SKEP__MACHINE__INIT;

    m.boot_id = cleaned(a, s->boot_id);
    m.fingerprint = s->fingerprint;
    m.hostname = cleaned(a, node->description->hostname);
    m.address = node->status->address;
    return m;
}

void clones_record(struct dispatcher *d, const struct dispatcher_call *c,
                   const Skep__SessionRequest *req, int rc, struct store_tx *tx)
{
    const Skep__Node *old = store_node(c->env->store, c->node_id);
    bool refused = rc == -ERR_CONFLICT;

    if (!refused && (rc < 0 || old->n_machines == 0))
        return;
    if (level_of_cluster(c->env->store) < LEVEL_5 || old->description == NULL ||
        old->status == NULL)
        return;
    struct session *s = session_find(d, c->node_id);
    const Skep__Machine caller = clones_caller(c, req);
    Skep__Node node = *old;

    if (!refused || old->n_machines == 0) {
        const Skep__Machine owner = refused ? holder_of(s, old, c->arena) : caller;

        machines_set_owner(&node, &owner, c->arena);
    }
    if (refused) {
        /* This may be the node itself after a reboot, whose last heartbeat arrived late. */
        if (machines_alike(&caller, node.machines[0]))
            return;
        machines_add_clone(&node, &caller, c->arena);
    }
    if (!message_equal(&node.base, &old->base) &&
        allowance_take(&s->machines, skep__node__get_packed_size(&node),
                       DISPATCHER_DESCRIPTIONS_BYTES, DISPATCHER_DESCRIPTIONS_BYTES_PER_S,
                       c->env->now_ms))
        store_tx_update(tx, &node.base, old->meta->version, 0);
}
