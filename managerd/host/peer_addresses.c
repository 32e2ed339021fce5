/* Knows where the other managers are reached: by Raft's configuration, and by the addresses that
 * they send themselves. Does no I/O, so the simulator runs it too. */
#include <stdio.h>
#include <string.h>

#include "managerd/host/host.h"
#include "managerd/raft/codec.h"

const struct raft_member *peers_member(const struct manager *m, const char *node_id)
{
    return raft_config_find_node(raft_node_config(m->raft), node_id);
}

/* Finds a node among the learned addresses. Returns their number when it is not there. */
static size_t find_learned(const struct manager *m, const char *node_id)
{
    size_t i = 0;

    while (i < ARRAY_LEN(m->host->learned) && strcmp(m->host->learned[i].node_id.s, node_id) != 0)
        i++;
    return i;
}

const char *peers_address(const struct manager *m, const struct raft_member *member)
{
    size_t i = find_learned(m, member->node_id.s);
    const struct learned_address *l = i < ARRAY_LEN(m->host->learned) ? &m->host->learned[i] : NULL;

    if (member->address[0] != '\0')
        return l != NULL && strcmp(l->instead_of, member->address) == 0 ? l->address
                                                                        : member->address;
    /* The configuration here is older than this member. It may still name the member's node under
     * an earlier Raft id, from before a demotion; version 0.1.0 sends no address of its own. */
    const struct raft_member *earlier = peers_member(m, member->node_id.s);

    return l != NULL ? l->address : earlier != NULL ? earlier->address : "";
}

void peers_learn_address(struct manager *m, const char *node_id, const char *address)
{
    const struct raft_member *member = peers_member(m, node_id);
    const char *known = member != NULL ? member->address : "";
    size_t at = find_learned(m, node_id);

    if (!raft_address_valid(address) || strchr(address, ':') == NULL)
        return;
    /* Keeps an address that the configuration has too: the sender's message may remove it there. */
    if (at == ARRAY_LEN(m->host->learned))
        at = m->host->learned_next++ % ARRAY_LEN(m->host->learned);
    struct learned_address *l = &m->host->learned[at];
    l->node_id = id_from_str(node_id);
    (void)snprintf(l->address, sizeof(l->address), "%s", address);
    (void)snprintf(l->instead_of, sizeof(l->instead_of), "%s", known);
}
