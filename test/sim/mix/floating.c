/* Gives the cluster a floating address, plays the agents' part, and checks E1 and E2. */
#include "common/message.h"
#include "common/model/node.h"
#include "managerd/model/floating.h"
#include "test/sim/mix/life.h"

#define ADDRESS "192.0.2.50"
#define ROLE(name) SKEP__FLOATING_ASSIGNMENT__ROLE__##name

enum { MOVE_MS = 2000, REST_MS = FLOATING_FINISH_MS + 3000 };

void mix_floating_begin(struct life *l)
{
    Skep__Cluster cluster = *store_cluster(l->world.store);
    Skep__ClusterSpec spec = *cluster.spec;
    Skep__FloatingSettings settings = SKEP__FLOATING_SETTINGS__INIT;
    char *address = (char *)ADDRESS;

    l->floating.core = floating_new();
    world_add_core(&l->world, &floating_ops, l->floating.core);
    settings.n_addresses = 1;
    settings.addresses = &address;
    spec.floating = &settings;
    cluster.spec = &spec;
    store_tx_update(l->world.tx, &cluster.base, 0, 0);
    if (world_apply(&l->world, l->world.tx) < 0)
        life_break(l, "E1: %s", l->world.e.message);
}

static void follow_leader(struct life *l, unsigned host)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__FloatingAssignment **told;
    bool *has = &l->floating.has[host];

    if (floating_assignments(&a, l->world.store, life_node(l, host)->id, &told) == 0)
        return;
    *has = told[0]->role == ROLE(HOLD) || (*has && told[0]->role != ROLE(STAND_BY));
    l->floating.knows[host] = true;
}

/* An agent hears the leader only at the start of a session, and when the core names its node. */
void mix_floating_tick(struct life *l)
{
    bool is_named[DISKS_HOSTS] = { false };
    struct id id;

    if (l->floating.core == NULL)
        return;
    while (floating_next_changed(l->floating.core, l->world.store, &id)) {
        for (unsigned i = 0; i < DISKS_HOSTS; i++)
            is_named[i] |= life_node(l, i) != NULL && strcmp(life_node(l, i)->id, id.s) == 0;
    }
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        const Skep__Node *node = life_node(l, i);

        if (node == NULL || !world_agent(&l->world, node->id)->connected) {
            l->floating.knows[i] = false;
            continue;
        }
        if (is_named[i] || !l->floating.knows[i] || floating_status(node, ADDRESS) == NULL)
            follow_leader(l, i);
        if (!l->floating.knows[i] || (floating_status(node, ADDRESS) != NULL &&
                                      floating_is_on(node, ADDRESS) == l->floating.has[i]))
            continue;
        disks_describe(l->disks, life_host(i),
                       l->floating.has[i] ? "floating.statuses[0].address=" ADDRESS
                                            " floating.statuses[0].held=true"
                                          : "floating.statuses[0].address=" ADDRESS
                                            " floating.statuses[0].held=false");
    }
}

static bool is_fit(const Skep__Node *node)
{
    return is_ready(node) && !node_is_drained(node) && !node_unfit_for_visitors(node) &&
           floating_status(node, ADDRESS) != NULL;
}

static const char *holder_in(const ProtobufCMessage *object)
{
    const Skep__Cluster *cluster = (const Skep__Cluster *)object;

    return cluster != NULL && cluster->n_floating > 0 ? cluster->floating[0]->node_id : "";
}

void mix_floating_event(struct life *l, const struct store_event *ev)
{
    const struct store *s = l->world.store;

    if (l->floating.core == NULL)
        return;
    if (ev->kind == SKEP__KIND__KIND_NODE && !is_fit((const Skep__Node *)ev->before))
        l->floating.cause_ms = l->world.now_ms;
    if (ev->kind == SKEP__KIND__KIND_NODE && is_fit((const Skep__Node *)ev->before) &&
        !is_fit((const Skep__Node *)ev->after) &&
        floating_is_on((const Skep__Node *)ev->before, ADDRESS))
        l->floating.lapse_ms = l->world.now_ms;
    if (ev->kind != SKEP__KIND__KIND_CLUSTER || holder_in(ev->before)[0] == '\0' ||
        strcmp(holder_in(ev->before), holder_in(ev->after)) == 0)
        return;
    for (struct member *m = l->members; m < l->members + ROLES; m++)
        mix_note_moment(l, m, MIX_FLOATING);
    if (floating_is_rejected(((const Skep__Cluster *)ev->before)->floating[0]))
        return; /* E4 judges that */
    if (is_fit(store_node(s, holder_in(ev->before))) && !life_may_predate(l, l->floating.cause_ms))
        life_break(l, "E2: the floating address has left %s without a cause",
                   holder_in(ev->before));
}

void mix_floating_check(struct life *l, bool at_rest)
{
    unsigned fit = 0, holders = 0, fit_holders = 0;

    if (l->floating.core == NULL || life_is_broken(l))
        return;
    world_run_ms(&l->world, at_rest ? REST_MS : MOVE_MS);
    while (l->world.now_ms < l->floating.lapse_ms + MOVE_MS) /* a verdict has come meanwhile */
        world_run_ms(&l->world, MOVE_MS);
    for (unsigned i = 0; i < DISKS_HOSTS; i++) {
        const Skep__Node *node = life_node(l, i);

        if (node == NULL)
            continue;
        bool connected = world_agent(&l->world, node->id)->connected;

        /* The leader cannot act on a loss that it has not noticed. */
        if (!connected && !node_is_down(node) &&
            strcmp(holder_in(&store_cluster(l->world.store)->base), node->id) == 0)
            return;
        if (!connected)
            continue;
        fit += is_fit(node);
        holders += l->floating.has[i];
        fit_holders += is_fit(node) && l->floating.has[i];
    }
    if (fit > 0 && (fit_holders == 0 || (at_rest && holders != 1)))
        life_break(l, "E1: %u hosts have the floating address, of which %u take visitors", holders,
                   fit_holders);
}
