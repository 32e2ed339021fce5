/* A host's managerd as far as membership goes: tells the membership core what is the case every
 * second, carries out what follows, and checks that no member leaves a cluster that counts on it.
 */
#include "test/sim/hosts.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "managerd/consensus/replica/internal.h"

enum {
    TICK_US = SIM_S,
    RENEWAL_US = 2 * SIM_S, /* then it has failed */
    WISH_MS_MAX = 6000,     /* between promotions and demotions */
};
#define CERTIFICATE_NS (INT64_C(90) * 24 * 3600 * 1000000000)

static void carry_out(struct sim *s, uint32_t node, const struct membership_effects *fx);

/* ---- what is the case ---- */

static void view_raft(const struct sim_node *n, struct membership_view *v)
{
    const struct replica *m = n->machine;
    const Skep__Node *own = store_node(m->store, n->node_id.s);

    v->member = raft_config_find(raft_config(n->raft), n->raft_id) != NULL;
    v->fenced = n->raft->hard.fenced;
    v->leader = n->raft->leader != RAFT_NONE;
    v->leader_known = raft_config_find(raft_config(n->raft), n->raft->leader) != NULL;
    v->worker = own != NULL && own->role == SKEP__NODE_ROLE__ROLE_WORKER;
    v->worker_wished = own != NULL && own->spec->desired_role == SKEP__NODE_ROLE__ROLE_WORKER;
}

static struct membership_view view(const struct sim *s, uint32_t node)
{
    const struct sim_host *h = &s->hosts[node];
    struct membership_view v = {
        .now_ms = sim_node_now_ms(s, node),
        .wall_ns = sim_full_wall_ns(s, node),
        .identity_changed = h->disk.stamp != h->stamp_read,
        .data = h->disk.raft_id != RAFT_NONE,
        .data_since_ns = h->disk.since_ns,
    };

    if (s->nodes[node].up)
        view_raft(&s->nodes[node], &v);
    return v;
}

static void note(struct sim *s, uint32_t node, struct membership_event ev)
{
    struct membership_effects none;

    ev.view.now_ms = sim_node_now_ms(s, node);
    ev.view.wall_ns = sim_full_wall_ns(s, node);
    membership_step(&s->hosts[node].membership, &ev, &none);
}

/* ---- taking part ---- */

/* M1: a voter that the cluster counts on stays, whatever it has heard. So does a learner that has
 * a leader and finds itself in its own log. */
static void check_leaving(struct sim *s, uint32_t node, const char *why)
{
    const struct sim_node *n = &s->nodes[node];
    const struct raft_member *member = raft_config_find(&s->oracle.config, n->raft_id);
    bool knows =
        n->raft->leader != RAFT_NONE && raft_config_find(raft_config(n->raft), n->raft_id) != NULL;

    if (member != NULL && (member->role == RAFT_VOTER || member->old_voter || knows) &&
        !n->disk.lost && member->incarnation == n->raft->hard.incarnation &&
        s->hosts[node].disk.identity.role != MEMBERSHIP_NOBODY)
        sim_fail(s, "M1: member %u leaves: %s", node, why);
}

static void stop(struct sim *s, uint32_t node, const struct membership_effects *fx)
{
    struct sim_node *n = &s->nodes[node];
    struct sim_host *h = &s->hosts[node];

    SIM_TRACE(s, "%u> host stops: %s%s", node, fx->reason, fx->wipe ? ", and forgets" : "");
    if (n->up) {
        check_leaving(s, node, fx->reason);
        h->ending = true;
        sim_node_kill(s, node);
        h->ending = false;
    }
    if (!fx->wipe)
        return;
    sim_full_wipe(s, node);
    sim_disk_clear(s, &n->disk);
    h->disk.raft_id = n->raft_id = RAFT_NONE;
    n->used = false;
}

static void ask_to_join(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];
    struct host_call c = {
        .kind = HOST_CALL_JOIN,
        .from = node,
        .to = h->join_next++ % s->node_count,
        .life = h->life,
        .raft_id = s->nodes[node].raft_id,
        .incarnation = sim_full_incarnation(s, node),
        .has_data = h->membership.phase == MEMBERSHIP_ACTIVE,
        .certificate = h->membership.certificate,
    };

    sim_host_address(s, node, c.address);
    host_call_send(s, &c);
}

/* Empty files, for a member that has never been. */
static void become_new(struct sim *s, uint32_t node)
{
    struct sim_node *n = &s->nodes[node];
    struct sim_host *h = &s->hosts[node];

    sim_disk_clear(s, &n->disk);
    n->raft_id = h->disk.raft_id = ++s->raft_id_next * 16 + node;
    h->disk.since_ns = sim_full_wall_ns(s, node);
    h->disk.moves += prng_below(&s->member, 3) == 0; /* it comes back at another address */
    n->used = true;
    n->life++;
}

/* Holds back, for every third host that begins to join, all that is sent to it, while the operator
 * changes its role back and forth: it then reads of its removal and its return at once. */
static void deafen_joiner(struct sim *s, uint32_t node)
{
    if (s->calm || prng_below(&s->member, 3) != 0)
        return;
    uint64_t until_us = s->now_us + (uint64_t)(3 * s->rates.operator_ms + 2000) * SIM_MS;

    s->hosts->wished = node;
    s->hosts->wished_until_us = until_us;
    for (uint32_t from = 0; from < s->node_count; from++)
        s->clogged_until_us[from][node] = MAX(s->clogged_until_us[from][node], until_us);
}

static void start(struct sim *s, uint32_t node, enum membership_start how)
{
    struct sim_node *n = &s->nodes[node];
    struct sim_host *h = &s->hosts[node];
    struct membership_event ev = { .type = MEMBERSHIP_EV_STARTED };

    if (!membership_certificate_valid(&h->membership, sim_full_wall_ns(s, node))) {
        ev.rc = -ERR_INVALID;
        note(s, node, ev);
        return;
    }
    if (how == MEMBERSHIP_JOIN)
        become_new(s, node);
    sim_node_start(s, node);
    if (!h->up || s->failed)
        return; /* it died of that */
    ev.member = raft_config_find(raft_config(n->raft), n->raft_id) != NULL;
    note(s, node, ev);
    if (!ev.member) {
        ask_to_join(s, node);
        deafen_joiner(s, node);
    }
}

/* ---- the identity ---- */

static void read_identity(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];
    const struct membership_certificate c = h->disk.identity;
    struct membership_effects fx;
    const struct membership_event ev = { .type = MEMBERSHIP_EV_READ,
                                         .view = view(s, node),
                                         .rc = c.role != MEMBERSHIP_NOBODY ? 0 : -ERR_NOT_FOUND,
                                         .certificate = &c };

    h->stamp_read = h->disk.stamp;
    membership_step(&h->membership, &ev, &fx);
    carry_out(s, node, &fx);
}

static void renew(struct sim *s, uint32_t node, const char *from)
{
    const struct sim_node *n = &s->nodes[node];
    struct sim_host *h = &s->hosts[node];
    int leader = n->up ? sim_slot(s, n->raft->leader) : -1;
    struct host_call c = {
        .kind = HOST_CALL_RENEW,
        .from = node,
        .to = leader >= 0 ? (uint32_t)leader : h->renew_next++ % s->node_count,
        .life = h->life,
        .number = h->renewal = ++h->calls,
        .certificate = h->membership.certificate,
    };
    struct sim_event late = { .type = SIM_EV_HOST, .node = node, .a = h->life };

    if (from[0] != '\0')
        c.to = (uint32_t)strtoul(from, NULL, 10);
    host_call_send(s, &c);
    c.answer = true;
    c.rc = -ERR_TIMEOUT;
    late.mem = xmemdup(&c, sizeof(c));
    sim_schedule(s, RENEWAL_US, &late);
}

static void carry_out(struct sim *s, uint32_t node, const struct membership_effects *fx)
{
    if (fx->stop)
        stop(s, node, fx);
    if (fx->start != MEMBERSHIP_STAY)
        start(s, node, fx->start);
    if (fx->ask && s->nodes[node].up)
        ask_to_join(s, node);
    if (fx->renew)
        renew(s, node, fx->renew_from);
}

/* ---- time, and answers ---- */

static void tick_later(struct sim *s, uint32_t node, uint64_t delay_us)
{
    const struct sim_event e = { .type = SIM_EV_HOST, .node = node, .a = s->hosts[node].life };

    sim_schedule(s, delay_us, &e);
}

static void tick(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];
    struct membership_effects fx;
    const struct membership_event ev = { .type = MEMBERSHIP_EV_TICK, .view = view(s, node) };

    tick_later(s, node, TICK_US);
    membership_step(&h->membership, &ev, &fx);
    carry_out(s, node, &fx);
    if (fx.read && h->up)
        read_identity(s, node);
    if (h->up && h->membership.phase == MEMBERSHIP_JOINING)
        ask_to_join(s, node);
}

static void answered(struct sim *s, const struct host_call *c)
{
    struct sim_host *h = &s->hosts[c->from];
    char address[16];

    (void)snprintf(address, sizeof(address), "%u", c->to); /* fits */
    if (c->kind == HOST_CALL_RAFT && c->rc < 0) {
        struct raft_event lost = { .type = RAFT_EV_UNREACHABLE, .peer = { .raft_id = c->raft_id } };

        note(s, c->from,
             (struct membership_event){
                 .type = MEMBERSHIP_EV_ANSWERED, .rc = c->rc, .address = address });
        (void)sim_node_step(s, c->from, &lost); /* cannot be refused */
    }
    if (c->kind == HOST_CALL_JOIN && (c->rc == -ERR_PERMISSION || c->rc == -ERR_NOT_FOUND))
        note(s, c->from,
             (struct membership_event){
                 .type = MEMBERSHIP_EV_ANSWERED, .rc = c->rc, .address = "" });
    if (c->kind != HOST_CALL_RENEW || c->number != h->renewal)
        return;
    h->renewal = 0;
    if (c->rc == 0) {
        h->previous = h->newest;
        h->disk.identity = h->newest = c->certificate;
        h->disk.stamp++;
        SIM_TRACE(s, "%u> host has a new certificate, a %s's", c->from,
                  c->certificate.role == MEMBERSHIP_MANAGER ? "manager" : "worker");
    }
    note(s, c->from, (struct membership_event){ .type = MEMBERSHIP_EV_RENEWED, .rc = c->rc });
}

void sim_host_event(struct sim *s, const struct sim_event *e)
{
    const struct host_call *c = e->mem;

    if (c != NULL && !c->answer)
        host_call_take(s, c);
    else if (!s->hosts[e->node].up || s->hosts[e->node].life != e->a)
        return;
    else if (c != NULL)
        answered(s, c);
    else
        tick(s, e->node);
}

void sim_host_configured(struct sim *s, uint32_t node)
{
    const struct sim_node *n = &s->nodes[node];

    if (s->hosts[node].membership.phase != MEMBERSHIP_JOINING ||
        raft_config_find(raft_config(n->raft), n->raft_id) == NULL)
        return;
    SIM_TRACE(s, "%u> host has joined", node);
    note(s, node, (struct membership_event){ .type = MEMBERSHIP_EV_CONFIGURED });
}

void sim_host_removed(struct sim *s, uint32_t node)
{
    note(s, node, (struct membership_event){ .type = MEMBERSHIP_EV_REMOVED });
}

/* ---- life ---- */

struct id sim_host_id(uint32_t node)
{
    struct id id = { 0 };

    memset(id.s, 'h', ID_CHARS);
    id.s[ID_CHARS - 1] = (char)('0' + node);
    return id;
}

void sim_host_address(const struct sim *s, uint32_t node, char ret[MANAGER_ADDRESS_MAX])
{
    uint32_t moves = s->hosts != NULL ? s->hosts[node].disk.moves : 0;

    (void)snprintf(ret, MANAGER_ADDRESS_MAX, "10.0.%u.%u:2377", moves, node + 1); /* fits */
}

void sim_hosts_new(struct sim *s)
{
    s->hosts = xcalloc(SIM_NODES_MAX, sizeof(*s->hosts));
    s->rates.roles = false; /* managerd/consensus/replica/members.c does that here */
    s->rates.rot_ppm = 0;
    s->rates.operator_ms = (uint32_t)prng_range(&s->member, 500, WISH_MS_MAX);
}

void sim_host_boot(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];

    h->up = true;
    h->life++;
    h->membership = (struct membership){ 0 };
    h->renewal = 0;
    read_identity(s, node);
    if (h->up)
        tick_later(s, node, TICK_US);
}

void sim_hosts_start(struct sim *s)
{
    for (uint32_t i = 0; i < s->node_count; i++) {
        struct sim_host *h = &s->hosts[i];

        s->nodes[i].node_id = sim_host_id(i);
        h->newest = (struct membership_certificate){
            .role = s->nodes[i].used ? MEMBERSHIP_MANAGER : MEMBERSHIP_WORKER,
            .node = sim_host_id(i),
            .issued_ns = sim_full_wall_ns(s, i),
            .until_ns = sim_full_wall_ns(s, i) + CERTIFICATE_NS,
            .renew_at_ns = sim_full_wall_ns(s, i) + CERTIFICATE_NS / 2,
        };
        h->previous = h->disk.identity = h->newest;
        h->disk.raft_id = s->nodes[i].raft_id;
        h->disk.since_ns = sim_full_wall_ns(s, i);
    }
    for (uint32_t i = 0; i < s->node_count; i++)
        sim_host_boot(s, i);
}

void sim_host_ended(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];

    if (h->ending)
        return;
    h->up = false;
    h->life++;
}

void sim_host_lost(struct sim *s, uint32_t node)
{
    sim_host_ended(s, node);
    s->nodes[node].life++; /* no restart is meant for it any more */
}

/* ---- what the nemesis does ---- */

static void lose(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];

    h->lost_id = h->disk.raft_id;
    h->lost_last = s->nodes[node].disk.lost_last;
}

void sim_host_wiped(struct sim *s, uint32_t node)
{
    lose(s, node);
    sim_disk_clear(s, &s->nodes[node].disk);
    s->hosts[node].disk.raft_id = s->nodes[node].raft_id = RAFT_NONE;
    s->nodes[node].used = false;
}

/* The whole disk is of then, the identity too. */
void sim_host_restored(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];
    uint32_t stamp = h->disk.stamp;

    if (h->backup.raft_id != h->disk.raft_id)
        lose(s, node);
    h->disk = h->backup;
    h->disk.stamp = stamp + 1;
    s->nodes[node].raft_id = h->disk.raft_id;
}

/* Operators put the newest identity back where managerd's log asks for that. */
static void repair_identity(struct sim_host *h)
{
    const struct membership_certificate *c = &h->disk.identity;

    if (c->role == MEMBERSHIP_NOBODY ||
        (c->role == MEMBERSHIP_WORKER && h->disk.raft_id != RAFT_NONE &&
         c->issued_ns < h->disk.since_ns)) {
        h->disk.identity = h->newest;
        h->disk.stamp++;
    }
}

void sim_host_swapped(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];
    struct sim_host_disk disk = h->disk;

    sim_host_ended(s, node); /* also one that took no part */
    h->disk = h->twin;
    h->twin = disk;
    if (s->calm)
        repair_identity(h); /* sim_hosts_heal() has seen only the other disk */
    s->nodes[node].raft_id = h->disk.raft_id;
    s->nodes[node].used = h->disk.raft_id != RAFT_NONE;
}

void sim_host_disturb(struct sim *s, uint32_t node)
{
    struct sim_host *h = &s->hosts[node];

    switch (prng_below(&s->member, 24)) {
    case 0:
        h->disk.identity = h->previous;
        break;
    case 1:
        h->disk.identity = (struct membership_certificate){ 0 };
        break;
    case 2:
        h->disk.identity = h->newest;
        break;
    default:
        return;
    }
    SIM_TRACE(s, "%u> its identity is %s now", node,
              h->disk.identity.role == MEMBERSHIP_MANAGER  ? "a manager's"
              : h->disk.identity.role == MEMBERSHIP_WORKER ? "a worker's"
                                                           : "gone");
    h->disk.stamp++;
}

void sim_hosts_heal(struct sim *s)
{
    for (uint32_t i = 0; i < s->node_count && !s->failed; i++) {
        struct sim_host *h = &s->hosts[i];

        s->nodes[i].wall_offset_ns = 0;
        if (s->nodes[i].up && s->nodes[i].level < LEVEL_NEWEST)
            sim_node_crash(s, i); /* and starts as the newest version */
        s->nodes[i].level = LEVEL_NEWEST;
        repair_identity(h);
        if (!h->up)
            sim_host_boot(s, i);
    }
}

/* ---- what is asked of it ---- */

bool sim_host_held(const struct sim *s, uint64_t raft_id, uint64_t index)
{
    const struct sim_host *h = s->hosts != NULL ? &s->hosts[raft_id % 16] : NULL;

    return h != NULL && h->lost_id == raft_id && index <= h->lost_last;
}

const struct sim_disk *sim_host_away(const struct sim *s, uint64_t raft_id)
{
    uint32_t node = (uint32_t)(raft_id % 16);

    return s->hosts != NULL && s->nodes[node].has_twin && s->hosts[node].twin.raft_id == raft_id
               ? &s->nodes[node].twin
               : NULL;
}

/* As a manager. */
static bool is_wished(const struct store *store, const struct sim_node *n)
{
    return store_node(store, n->node_id.s)->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER;
}

static bool settled(const struct sim *s, uint32_t node, bool manager)
{
    const struct sim_node *n = &s->nodes[node];
    const struct sim_host *h = &s->hosts[node];
    const struct raft_member *member = NULL;

    for (uint32_t i = 0; i < s->oracle.config.member_count; i++) {
        if (id_equal(&s->oracle.config.members[i].node_id, &n->node_id))
            member = &s->oracle.config.members[i];
    }
    if (!manager)
        return member == NULL && h->membership.phase == MEMBERSHIP_OUT &&
               h->disk.raft_id == RAFT_NONE;
    return member != NULL && member->raft_id == n->raft_id && member->role == RAFT_VOTER &&
           h->membership.phase == MEMBERSHIP_ACTIVE;
}

/* Managers that are broken for good may make others indispensable. */
static bool managers_broken(const struct sim *s, const struct store *store)
{
    bool broken = false;

    for (uint32_t i = 0; i < s->node_count; i++)
        broken = broken || (!s->core[i] && is_wished(store, &s->nodes[i]));
    for (uint32_t i = 0; i < s->oracle.config.member_count; i++)
        broken = broken || !s->core[s->oracle.config.members[i].raft_id % 16];
    return broken;
}

bool sim_hosts_settled(const struct sim *s, const struct store *store, struct err *e)
{
    for (uint32_t i = 0; i < s->node_count; i++) {
        bool manager = is_wished(store, &s->nodes[i]);

        if (!s->core[i] || settled(s, i, manager) || (!manager && managers_broken(s, store)))
            continue;
        (void)err_set(e, ERR_INTERNAL, "M2: host %u never becomes a %s: phase %d, member %llx", i,
                      manager ? "manager" : "worker", (int)s->hosts[i].membership.phase,
                      (unsigned long long)s->nodes[i].raft_id);
        return false;
    }
    return true;
}
