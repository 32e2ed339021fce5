/* Who shall be a manager, as the product brings it about: managerd/consensus/core decides, asked on
 * the leader like managerd/consensus/replica/members.c does, from a store in which operators write
 * their wishes.
 */
#include "managerd/consensus/core/roles.h"

#include "common/assert.h"
#include "test/sim/sim.h"

/* After the last fault, those that are broken for good have fallen silent. */
enum { SILENCE_US = 5 * SIM_S };

static void add_node(const struct sim_node *n, struct store_tx *tx)
{
    Skep__Node node = SKEP__NODE__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;

    spec.annotations = &annotations;
    spec.desired_role = n->unwanted ? SKEP__NODE_ROLE__ROLE_WORKER : SKEP__NODE_ROLE__ROLE_MANAGER;
    node.id = (char *)(uintptr_t)n->node_id.s;
    node.spec = &spec;
    store_tx_create(tx, &node.base);
}

/* Made anew when a member or a wish has changed. */
static const struct store *wishes(struct sim *s)
{
    struct store_tx *tx;
    struct err e = { 0 };

    if (s->wishes != NULL)
        return s->wishes;
    s->wishes = store_new();
    tx = store_tx_new();
    for (uint32_t i = 0; i < s->node_count; i++) {
        if (s->nodes[i].used)
            add_node(&s->nodes[i], tx);
    }
    Skep__Transaction t = *store_tx_message(tx);
    t.wall_ns = (int64_t)s->now_us * 1000;
    int rc = store_apply(s->wishes, 1, &t, NULL, &e);
    ASSERT(rc == 0);
    store_tx_free(tx);
    return s->wishes;
}

void sim_roles_forget(struct sim *s)
{
    store_free(s->wishes);
    s->wishes = NULL;
}

static enum roles_action next(struct sim *s, uint32_t leader, struct roles_change *ret_change)
{
    const struct raft *r = s->nodes[leader].raft;
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    struct roles_view view = { .store = wishes(s),
                               .config = raft_config(r),
                               .peers = peers,
                               .peer_count = raft_peers(r, peers),
                               .self = r->options.raft_id,
                               .commit_index = r->log.commit_index,
                               .config_index = r->config_index,
                               .now_ms = sim_node_now_ms(s, leader),
                               .election_ms = r->options.election_ms,
                               .wall_ns = (int64_t)s->now_us * 1000,
                               .agents_told = true };

    return roles_next(&view, ret_change);
}

/* Long after the last fault and the last wish: those of the core that shall be managers vote, and
 * those that shall not are gone, unless a dead member makes them indispensable. */
void sim_roles_check(struct sim *s, uint32_t leader)
{
    const struct raft_config *c = raft_config(s->nodes[leader].raft);
    uint32_t wanted = 0, unwanted = 0, broken = 0;

    for (uint32_t i = 0; i < c->member_count; i++) {
        int slot = sim_slot(s, c->members[i].raft_id);

        if (slot < 0 || !s->core[slot]) {
            broken++;
        } else if (s->nodes[slot].unwanted) {
            unwanted++;
        } else {
            wanted++;
            if (c->members[i].role != RAFT_VOTER)
                sim_fail(s, "R20: %d never becomes a voter", slot);
        }
    }
    if (broken == 0 && wanted > 0 && unwanted > 0)
        sim_fail(s, "R20: %u members stay that are not wanted", unwanted);
}

void sim_roles_step(struct sim *s, uint32_t leader)
{
    struct raft_event ev = { .type = RAFT_EV_TRANSFER };
    struct roles_change change;

    if (s->calm && s->now_us < s->calm_us + SILENCE_US)
        return;
    switch (next(s, leader, &change)) {
    case ROLES_NOTHING:
        return;
    case ROLES_CHANGE:
        ev = (struct raft_event){ .type = RAFT_EV_CONFIG_CHANGE, .change = change.ev };
        break;
    case ROLES_TRANSFER:
        break;
    }
    int rc = sim_node_step(s, leader, &ev);

    SIM_TRACE(s, "%u> roles: %s of %d: %s", leader,
              ev.type == RAFT_EV_TRANSFER ? "transfer" : raft_change_str(change.ev.change),
              sim_slot(s, change.ev.raft_id), rc == 0 ? "proposed" : err_str(rc));
}
