#include "managerd/consensus/core/roles.h"

#include <string.h>

enum { CAUGHT_UP_LAG_MAX = 500 };
#define SECOND_NS INT64_C(1000000000)
#define TOGETHER_NS (3 * SECOND_NS)

static const struct raft_peer_status *peer_find(const struct roles_view *v, uint64_t raft_id)
{
    for (size_t i = 0; i < v->peer_count; i++) {
        if (v->peers[i].raft_id == raft_id)
            return &v->peers[i];
    }
    return NULL;
}

/* Heard of lately, and it has the present configuration and nearly all that is committed: one whose
 * disk is full, or that catches up, speaks but does not help to commit anything. */
static bool peer_active(const struct roles_view *v, uint64_t raft_id)
{
    const struct raft_peer_status *p = peer_find(v, raft_id);

    if (raft_id == v->self)
        return true;
    return p != NULL && p->counted && p->last_contact_ms != 0 &&
           p->match_index >= v->config_index &&
           p->match_index + CAUGHT_UP_LAG_MAX >= v->commit_index &&
           v->now_ms - p->last_contact_ms < 2 * v->election_ms;
}

/* Would the voters that are left without `gone` still have a live majority? */
static bool quorum_without(const struct roles_view *v, uint64_t gone)
{
    uint32_t voters = 0, active = 0;

    for (uint32_t i = 0; i < v->config->member_count; i++) {
        const struct raft_member *member = &v->config->members[i];

        if (member->role != RAFT_VOTER || member->raft_id == gone)
            continue;
        voters++;
        active += peer_active(v, member->raft_id);
    }
    return voters > 0 && active >= voters / 2 + 1;
}

/* A member whose node is gone or is to be a worker. */
static bool member_unwanted(const struct roles_view *v, const struct raft_member *member)
{
    const Skep__Node *node = store_node(v->store, member->node_id.s);

    return node == NULL || node->spec->desired_role != SKEP__NODE_ROLE__ROLE_MANAGER;
}

/* Tells whether a learner can become a voter. Raft refuses a lagging learner, and with it the whole
 * configuration change. */
static bool learner_ready(const struct roles_view *v, const struct raft_member *member)
{
    const struct raft_peer_status *p = peer_find(v, member->raft_id);

    return member->role == RAFT_LEARNER && v->agents_told && p != NULL &&
           peer_active(v, member->raft_id) && p->match_index + CAUGHT_UP_LAG_MAX >= v->commit_index;
}

/* Another one was promoted or joined just now, and cannot be a voter yet. */
static bool others_coming(const struct roles_view *v)
{
    const ProtobufCMessage *o = store_first(v->store, SKEP__KIND__KIND_NODE);

    for (; o != NULL; o = store_next(v->store, o)) {
        const Skep__Node *node = (const Skep__Node *)o;
        const struct raft_member *member = raft_config_find_node(v->config, node->id);
        int64_t age_ns = v->wall_ns - node->meta->updated_at;

        if (node->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER && age_ns >= 0 &&
            age_ns < TOGETHER_NS &&
            (member == NULL || (member->role == RAFT_LEARNER && !learner_ready(v, member))))
            return true;
    }
    return false;
}

/* Speaks with another incarnation than recorded: its disk went back and it waits to be let in
 * again (managerd/consensus/raft/raft.h, fencing). */
static bool member_fenced(const struct roles_view *v, const struct raft_member *member)
{
    const struct raft_peer_status *p = peer_find(v, member->raft_id);

    return p != NULL && !p->counted && p->incarnation != 0 && p->last_contact_ms != 0 &&
           v->now_ms - p->last_contact_ms < v->election_ms;
}

/* Several voters that come and go do so at once, so that no set of voters between the old and the
 * new one is ever in force: two more make five of three, not four. The leader stays in for now, it
 * hands over first. False when one change or none is due, or not enough of them would be alive. */
static bool voters_due(const struct roles_view *v, struct roles_change *ret)
{
    uint32_t differ = 0, active = 0, count = 0;

    for (uint32_t i = 0; i < v->config->member_count; i++) {
        const struct raft_member *member = &v->config->members[i];
        bool votes = member->role == RAFT_VOTER;
        bool shall = member_unwanted(v, member) ? votes && member->raft_id == v->self
                                                : votes || learner_ready(v, member);

        differ += shall != votes;
        if (!shall)
            continue;
        ret->voters[count++] = member->raft_id;
        active += peer_active(v, member->raft_id);
    }
    if (differ < 2 || active < count / 2 + 1)
        return false;
    ret->ev = (struct raft_ev_config_change){ .change = RAFT_CHANGE_VOTERS,
                                              .voters = ret->voters,
                                              .voter_count = count };
    return true;
}

static enum roles_action readmission_due(const struct roles_view *v, struct roles_change *ret)
{
    for (uint32_t i = 0; i < v->config->member_count; i++) {
        const struct raft_member *member = &v->config->members[i];

        if (member_unwanted(v, member) || !member_fenced(v, member))
            continue;
        ret->ev = (struct raft_ev_config_change){
            .change = RAFT_CHANGE_READMIT,
            .raft_id = member->raft_id,
            .incarnation = peer_find(v, member->raft_id)->incarnation,
        };
        return ROLES_CHANGE;
    }
    return ROLES_NOTHING;
}

/* The leader goes last: its successor may then be one that stays. */
static enum roles_action member_due(const struct roles_view *v, struct roles_change *ret)
{
    bool hand_over = false;

    for (uint32_t i = 0; i < v->config->member_count; i++) {
        const struct raft_member *member = &v->config->members[i];

        ret->ev = (struct raft_ev_config_change){ .raft_id = member->raft_id };
        if (member_unwanted(v, member)) {
            if (member->role == RAFT_VOTER && !quorum_without(v, member->raft_id))
                continue; /* asked again: a manager may come back or a learner become a voter */
            if (member->raft_id != v->self) {
                ret->ev.change = RAFT_CHANGE_REMOVE;
                return ROLES_CHANGE;
            }
            hand_over = true;
        }
        if (learner_ready(v, member) && !others_coming(v)) {
            ret->ev.change = RAFT_CHANGE_PROMOTE;
            return ROLES_CHANGE;
        }
    }
    return hand_over ? ROLES_TRANSFER : ROLES_NOTHING;
}

enum roles_action roles_next(const struct roles_view *v, struct roles_change *ret)
{
    if (raft_config_joint(v->config))
        return ROLES_NOTHING; /* a change is under way */
    if (readmission_due(v, ret) == ROLES_CHANGE || voters_due(v, ret))
        return ROLES_CHANGE;
    return member_due(v, ret);
}

static bool manager_status_differs(const Skep__Node *node, const struct raft_member *member)
{
    if (member == NULL || node->manager == NULL)
        return (member == NULL) != (node->manager == NULL);
    return node->manager->raft_id != member->raft_id ||
           strcmp(node->manager->address, member->address) != 0;
}

static void fill_node(const struct roles_view *v, const Skep__Node *old, struct store_tx *tx)
{
    const struct raft_member *member = raft_config_find_node(v->config, old->id);
    Skep__NodeRole role = old->role;
    Skep__Node node = *old;
    Skep__ManagerStatus status = SKEP__MANAGER_STATUS__INIT;

    if (old->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER)
        role = SKEP__NODE_ROLE__ROLE_MANAGER;
    else if (member == NULL)
        role = SKEP__NODE_ROLE__ROLE_WORKER;
    if (role == old->role && !manager_status_differs(old, member))
        return;
    node.role = role;
    node.manager = NULL;
    if (member != NULL) {
        status.raft_id = member->raft_id;
        status.address = (char *)member->address;
        node.manager = &status;
    }
    store_tx_update(tx, &node.base, old->meta->version, 0);
}

bool roles_still_manager(const struct roles_claim *claim, const struct raft_config *config,
                         bool leading)
{
    const Skep__Node *node = claim->node;

    return node->role == SKEP__NODE_ROLE__ROLE_MANAGER ||
           raft_config_find_node(config, node->id) != NULL ||
           (!leading && claim->issued_ns > node->certificate_issued_at);
}

bool roles_certificate_outdated(const struct roles_claim *claim)
{
    /* Certificates have times in whole seconds, and each is at least a second newer than the
     * last. */
    return claim->issued_ns != 0 &&
           claim->node->certificate_issued_at - claim->issued_ns >= SECOND_NS;
}

int roles_check_address(const struct store *s, const struct raft_config *config,
                        const char *address, struct err *e)
{
    const struct roles_view v = { .store = s };

    for (uint32_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];

        if (strcmp(member->address, address) == 0 && !member_unwanted(&v, member))
            return err_set(
                e, ERR_PRECONDITION,
                "another manager has the address %s; if this host replaces it, first run "
                "'ctl node demote %s && ctl node rm --force %s' on a manager",
                address, member->node_id.s, member->node_id.s);
    }
    return 0;
}

bool roles_leaves_alone(const struct raft_config *config, const char *node_id)
{
    const struct raft_member *member = raft_config_find_node(config, node_id);

    return member != NULL && member->role == RAFT_VOTER && raft_config_voter_count(config) < 2;
}

void roles_new_generation(const struct store *s, uint64_t generation, const char *own_id,
                          struct store_tx *tx)
{
    const Skep__Cluster *old = store_cluster(s);
    const ProtobufCMessage *o;

    if (old != NULL) {
        Skep__Cluster cluster = *old;

        cluster.generation = generation;
        store_tx_update(tx, &cluster.base, old->meta->version, 0);
    }
    for (o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL; o = store_next(s, o)) {
        Skep__Node node = *(const Skep__Node *)o;
        Skep__NodeSpec spec = *node.spec;
        Skep__NodeDescription d;
        const bool lacked = node.description != NULL && node.description->mirrors != NULL &&
                            node.description->mirrors->lack[0] != '\0';

        if (lacked) { /* it may hold mirrors by now, so they wait until its agent says otherwise */
            d = *node.description;
            d.mirrors = NULL;
            node.description = &d;
        }
        if (strcmp(node.id, own_id) != 0 && spec.desired_role == SKEP__NODE_ROLE__ROLE_MANAGER) {
            spec.desired_role = SKEP__NODE_ROLE__ROLE_WORKER;
            node.spec = &spec;
            node.role = SKEP__NODE_ROLE__ROLE_WORKER;
            node.manager = NULL;
        } else if (!lacked &&
                   (node.fitness == NULL || node.fitness->fault == SKEP__HOST_CHECK__KIND__NONE)) {
            continue;
        }
        node.fitness = NULL; /* a verdict from a backup must move nothing */
        store_tx_update(tx, &node.base, node.meta->version, 0); /* else tried again */
    }
}

/* Tells whether the store has caught up with the generation: a manager that forces a new cluster
 * may crash, or lack disk space, before the store records it. */
static bool generation_follows(const struct roles_view *v)
{
    const Skep__Cluster *cluster = store_cluster(v->store);

    return cluster == NULL || MAX(cluster->generation, (uint64_t)1) >= v->generation;
}

void roles_fill(const struct roles_view *v, struct store_tx *tx)
{
    const struct raft_member *self = raft_config_find(v->config, v->self);
    const ProtobufCMessage *o;

    if (self != NULL && !generation_follows(v)) {
        roles_new_generation(v->store, v->generation, self->node_id.s, tx);
        return;
    }
    for (o = store_first(v->store, SKEP__KIND__KIND_NODE); o != NULL && !store_tx_full(tx);
         o = store_next(v->store, o))
        fill_node(v, (const Skep__Node *)o, tx);
}
