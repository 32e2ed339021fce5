/* Knows where the other managers are reached: by Raft's configuration, and by the addresses that
 * they send themselves. */
#include <stdio.h>
#include <string.h>

#include "common/message.h"
#include "managerd/consensus/raft/codec.h"
#include "managerd/consensus/replica/internal.h"
#include "proto/raft_control.pb-c.h"

const struct raft_member *replica_member(const struct replica *replica, const char *node_id)
{
    return raft_config_find_node(raft_node_config(replica->raft), node_id);
}

/* Finds a node among the learned addresses. Returns their number when it is not there. */
static size_t find_learned(const struct replica *replica, const char *node_id)
{
    size_t i = 0;

    while (i < ARRAY_LEN(replica->learned) && strcmp(replica->learned[i].node_id.s, node_id) != 0)
        i++;
    return i;
}

const char *replica_member_address(const struct replica *replica, const struct raft_member *member)
{
    size_t i = find_learned(replica, member->node_id.s);
    const struct learned_address *l = i < ARRAY_LEN(replica->learned) ? &replica->learned[i] : NULL;

    if (member->address[0] != '\0')
        return l != NULL && strcmp(l->instead_of, member->address) == 0 ? l->address
                                                                        : member->address;
    /* The configuration here is older than this member. It may still name the member's node under
     * an earlier Raft id, from before a demotion; version 0.1.0 sends no address of its own. */
    const struct raft_member *earlier = replica_member(replica, member->node_id.s);

    return l != NULL ? l->address : earlier != NULL ? earlier->address : "";
}

void replica_learn_address(struct replica *replica, const char *node_id, const char *address)
{
    const struct raft_member *member = replica_member(replica, node_id);
    const char *known = member != NULL ? member->address : "";
    size_t at = find_learned(replica, node_id);

    if (!raft_address_valid(address) || strchr(address, ':') == NULL)
        return;
    /* Keeps an address that the configuration has too: the sender's message may remove it there. */
    if (at == ARRAY_LEN(replica->learned))
        at = replica->learned_next++ % ARRAY_LEN(replica->learned);
    struct learned_address *l = &replica->learned[at];
    l->node_id = id_from_str(node_id);
    (void)snprintf(l->address, sizeof(l->address), "%s", address);
    (void)snprintf(l->instead_of, sizeof(l->instead_of), "%s", known);
}

const char *replica_leader_address(const struct replica *replica)
{
    struct raft_status status;

    if (replica->raft == NULL)
        return "";
    raft_node_status(replica->raft, &status);
    const struct raft_member *leader =
        raft_config_find(raft_node_config(replica->raft), status.leader);
    return leader != NULL ? replica_member_address(replica, leader) : "";
}

size_t replica_manager_addresses(const struct replica *replica, struct arena *a,
                                 Skep__ManagerAddress ***ret)
{
    const struct raft_config *config = raft_node_config(replica->raft);

    *ret = arena_array(a, config->member_count, sizeof(**ret));
    for (uint32_t i = 0; i < config->member_count; i++) {
        Skep__ManagerAddress *out = MESSAGE_NEW(a, manager_address);

        out->node_id = arena_strdup(a, config->members[i].node_id.s);
        out->address = arena_strdup(a, config->members[i].address);
        (*ret)[i] = out;
    }
    return config->member_count;
}

void replica_learn_managers(struct replica *replica, const ProtobufCBinaryData *join_response)
{
    ProtobufCMessage *message = NULL;
    struct err e = { 0 };

    if (rpc_decode(join_response, &skep__raft_join_response__descriptor, &message, &e) < 0)
        return; /* the host asks again until it is a member */
    const Skep__RaftJoinResponse *answer = (const Skep__RaftJoinResponse *)message;

    for (size_t i = 0; i < answer->n_managers; i++) {
        if (id_valid(answer->managers[i]->node_id))
            replica_learn_address(replica, answer->managers[i]->node_id,
                                  answer->managers[i]->address);
    }
    message_free(message);
}
