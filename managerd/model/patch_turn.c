#include "managerd/model/patch_turn.h"

#include <string.h>

#include "common/model/host_shutdown.h"

const Skep__PatchTurn *patch_turn_of(const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);
    const Skep__PatchTurn *turn = cluster != NULL ? cluster->patch_turn : NULL;

    return turn != NULL && store_node(s, turn->node_id) != NULL ? turn : NULL;
}

uint64_t patch_turn_wait_ms(const struct store *s, const Skep__Node *node, uint64_t usual_ms)
{
    const Skep__PatchTurn *turn = patch_turn_of(s);

    if (turn == NULL || node == NULL || strcmp(turn->node_id, node->id) != 0)
        return usual_ms;
    bool has_shut_down = node->description != NULL && node->description->shutting_down;

    return has_shut_down ? MAX(usual_ms, (uint64_t)HOST_PATCH_MS) : usual_ms;
}
