/* Takes hosts through their turns of `cluster patch`, one step between two other commands or
 * faults, and checks N1 to N3. This operator does not wait for the cluster to be well. */
#include "common/model/host_shutdown.h"
#include "common/model/node.h"
#include "common/text.h"
#include "managerd/model/patch_turn.h"
#include "managerd/requests/core/requests.h"
#include "managerd/volumes/core/plan.h"
#include "test/sim/mix/life.h"

static unsigned roll(struct life *l, unsigned bound)
{
    return (unsigned)prng_below(&l->patch.dice, bound);
}

/* Sends the end of a turn, or with a node the request for one. */
static void request(struct life *l, const char *end, const char *node)
{
    const Skep__PatchTurn *turn = patch_turn_of(l->world.store);
    const struct id before = id_from_str(turn != NULL ? turn->id : "");
    const bool lasts = turn != NULL && strcmp(before.s, end) != 0;
    Skep__ClusterUpdateRequest req = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    Skep__PatchTurn wanted = SKEP__PATCH_TURN__INIT;

    life_tell(l, "%s the patch turn %s", node != NULL ? "ask for" : "end", node ? node : end);
    wanted.node_id = (char *)node;
    req.end_patch_turn = (char *)end;
    req.begin_patch_turn = node != NULL ? &wanted : NULL;
    if (world_change(&l->world, control_cluster_update, &req.base) < 0)
        life_break(l, "N1: a request is refused: %s", l->world.e.message);
    turn = patch_turn_of(l->world.store);
    if (lasts ? turn == NULL || strcmp(turn->id, before.s) != 0 : (turn != NULL) != (node != NULL))
        life_break(l, "N1: the turn is not the one that the requests have left");
    if (!lasts) {
        l->patch.former = before.s[0] != '\0' ? before : l->patch.former;
        l->patch.has_rebooted = false;
    }
}

static void shut_down(struct life *l, const char *node)
{
    life_tell(l, "%s shuts down in its turn", node);
    l->patch.has_rebooted = true;
    l->patch.shutdown_ms = l->world.now_ms;
    disks_describe(l->disks, node, "shutting_down=true");
    world_node_shut_down(&l->world, node);
}

void mix_patch_power_off(struct life *l)
{
    for (unsigned i = 0; l->patch.is_drawn && i < DISKS_HOSTS; i++) {
        const char *node = disks_node(l->disks, life_host(i));

        if (!node_is_shutting_down(life_node(l, i)))
            continue;
        life_tell(l, "%s is off", node);
        disks_power_off(l->disks, node);
        world_node_connect(&l->world, node, false);
    }
}

void mix_patch_step(struct life *l)
{
    const Skep__PatchTurn *turn = patch_turn_of(l->world.store);
    const Skep__Volume *shard = disks_claimed(l->disks, "shard1");
    const char *any = disks_node(l->disks, life_host(roll(l, DISKS_HOSTS)));

    if (shard != NULL && store_node(l->world.store, shard->holder->node_id) && roll(l, 2) == 0)
        any = arena_strdup(&l->arena, shard->holder->node_id);
    if (turn == NULL || roll(l, 6) == 0) { /* a second run may come at any time, or late */
        request(l, l->patch.former.s, turn == NULL || roll(l, 2) == 0 ? any : NULL);
        return;
    }
    const char *node = arena_strdup(&l->arena, turn->node_id);
    const Skep__Node *n = store_node(l->world.store, node);

    if (node_is_shutting_down(n))
        mix_patch_power_off(l);
    else if (is_ready(n) && l->patch.has_rebooted)
        request(l, arena_strdup(&l->arena, turn->id), NULL);
    else if (is_ready(n) && world_agent(&l->world, node)->connected)
        shut_down(l, node);
    else if (n->description->shutting_down && roll(l, 3) == 0)
        world_node_connect(&l->world, node, true);
    else if (n->description->shutting_down && roll(l, 4) == 0)
        world_run_ms(&l->world, 40 * 1000); /* outlasts the usual wait */
}

bool mix_patch_waits_for(const struct life *l, const char *node_id)
{
    const Skep__PatchTurn *turn = patch_turn_of(l->world.store);

    return turn != NULL && strcmp(turn->node_id, node_id) == 0 &&
           store_node(l->world.store, node_id)->description->shutting_down;
}

void mix_patch_event(struct life *l, const struct store_event *ev)
{
    if (ev->kind != SKEP__KIND__KIND_VOLUME || ev->before == NULL || ev->after == NULL)
        return;
    const Skep__Volume *from = (const void *)ev->before, *to = (const void *)ev->after;
    const Skep__VolumeOperation *op = to->operation;

    if (op != NULL && op->automatic && op->type == VOLUME_TYPE(FAILOVER) &&
        (from->operation == NULL || strcmp(from->operation->id, op->id) != 0) &&
        !volume_is_change_of_sides(op) && mix_patch_waits_for(l, op->source->node_id) &&
        l->patch.has_rebooted && l->world.now_ms < l->patch.shutdown_ms + HOST_PATCH_MS)
        life_break(l, "N2: %s fails over during its host's reboot", volume_name(to));
}

/* The policy takes only a recent copy, and the next refresh may still be waiting after failures. */
static void await_recent_copy(struct life *l)
{
    const int64_t recent_ns = 45 * TEXT_NS_PER_S; /* stays under a minute until the node is down */
    const uint64_t end_ms = l->world.now_ms + 2 * (uint64_t)MOVER_RETRY_MS_MAX;

    while (l->world.now_ms < end_ms) {
        const Skep__VolumeCopy *copy = volume_standby(disks_claimed(l->disks, "shard1"));

        if (copy == NULL || l->world.wall_ns - copy->taken_at <= recent_ns)
            return;
        world_run_ms(&l->world, 1000);
    }
}

bool mix_patch_last(struct life *l)
{
    const Skep__Volume *v = disks_claimed(l->disks, "shard1");

    if (!l->patch.is_drawn || l->has_accident || life_is_broken(l) || v == NULL ||
        v->mirror_id[0] != '\0' || volume_standby(v) == NULL || roll(l, 3) != 0)
        return false;
    await_recent_copy(l);
    const char *node = arena_strdup(&l->arena, disks_claimed(l->disks, "shard1")->holder->node_id);
    const Skep__PatchTurn *turn = patch_turn_of(l->world.store);

    request(l, turn != NULL ? arena_strdup(&l->arena, turn->id) : "", node);
    l->disturbed_ms = l->world.now_ms;
    shut_down(l, node);
    world_run_ms(&l->world, 5000);
    mix_patch_power_off(l);
    world_run_ms(&l->world, HOST_PATCH_MS + 60 * 1000);
    if (strcmp(disks_claimed(l->disks, "shard1")->holder->node_id, node) == 0)
        life_break(l, "N3: shard1 does not fail over after the wait");
    mix_end_faults(l);
    mix_await_convergence(l);
    return true;
}
