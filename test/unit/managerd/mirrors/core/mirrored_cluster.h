/* A cluster of three nodes with a mirrored database, and what tests do to it and ask of it. The
 * mirror begins on n0 and n1. */
#ifndef SKEP_TEST_UNIT_MANAGERD_MIRRORS_CORE_MIRRORED_CLUSTER_H
#define SKEP_TEST_UNIT_MANAGERD_MIRRORS_CORE_MIRRORED_CLUSTER_H

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "common/model/mirror.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_use.h"
#include "proto/volume_moves.pb-c.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_mirrors.h"

#define GIB (UINT64_C(1) << 30)
#define DRAIN SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN
#define ACTIVE SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE
#define DB                                                                                         \
    "mirror.size_bytes=1073741824 task.container.mounts[0].type=VOLUME "                           \
    "task.container.mounts[0].target=/data task.container.mounts[0].source=data"

static const char *const nodes[] = { "n0", "n1", "n2" };
static struct world world, *w = &world;
static struct drbd *d;
static struct arena arena;
static uint64_t seed;

static inline void run_ms(uint64_t ms)
{
    for (uint64_t end = w->now_ms + ms; w->now_ms < end;) {
        world_tick(w);
        const char *broken = drbd_tick(d);

        if (broken[0] != '\0')
            ck_abort_msg("seed %" PRIu64 " at %" PRIu64 " ms: %s", seed, w->now_ms, broken);
    }
}

static inline const Skep__Mirror *mirror(void)
{
    const Skep__Mirror *m = (const Skep__Mirror *)store_first(w->store, SKEP__KIND__KIND_MIRROR);

    if (m == NULL)
        abort();
    return m;
}

static inline const Skep__Volume *data(void)
{
    return volume_first_named(w->store, "data");
}

static inline void *copy_of(const ProtobufCMessage *object)
{
    return message_clone_arena(&arena, object);
}

static inline void put(const ProtobufCMessage *object)
{
    store_tx_update(w->tx, object, 0, 0);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

static inline void create_mirror(const char *id, const char *name)
{
    Skep__Mirror *m = MESSAGE_NEW(&arena, mirror);

    m->id = (char *)id;
    m->spec = MESSAGE_NEW(&arena, mirror_spec);
    m->spec->annotations = MESSAGE_NEW(&arena, annotations);
    m->spec->annotations->name = (char *)name;
    m->spec->size_bytes = GIB;
    store_tx_create(w->tx, &m->base);
    ck_assert_int_eq(world_apply(w, w->tx), 0);
}

static inline void begin(uint64_t number)
{
    seed = number;
    world_init(w, seed);
    world_raise_level(w, LEVEL_NEWEST);
    world_use_scheduler(w);
    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        world_node_add(w, nodes[i]);
    d = drbd_new(w, seed);
    create_mirror("m1", "db");
}

static inline void teardown(void)
{
    world_deinit(w);
    drbd_free(d);
    arena_deinit(&arena);
    arena = (struct arena){ 0 };
}

static inline void setup(void)
{
    begin(1);
    run_ms(3000);
    ck_assert_msg(world_service_create(w, spec_service(&arena, "db", DB)) == 0, "%s", w->e.message);
    run_ms(20000);
}

static inline enum mirror_safety safety(void)
{
    const Skep__MirrorSide *standby = mirror_standby_side(mirror());

    return mirror_safety_of(mirror(), store_node(w->store, mirror()->active_node_id),
                            standby != NULL ? store_node(w->store, standby->node_id) : NULL);
}

/* Returns the node of the newest task that runs and is wanted, or "". */
static inline const char *task_node(void)
{
    struct store_iter it;
    const char *node = "";

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, "db")->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (t->status->state != SKEP__TASK_STATE__TASK_RUNNING ||
            t->desired_state != SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        ck_assert_str_eq(node, "");
        node = t->node_id;
    }
    return node;
}

static inline bool writes(void)
{
    uint64_t before = drbd_acknowledged(d);

    run_ms(500);
    return drbd_acknowledged(d) > before;
}

static inline void expect_serving(const char *active)
{
    ck_assert_str_eq(mirror()->active_node_id, active);
    ck_assert_str_eq(data()->holder->node_id, active);
    ck_assert_ptr_null(data()->operation);
    ck_assert_str_eq(task_node(), active);
    ck_assert(writes());
}

static inline void expect_safe(const char *active, const char *standby)
{
    expect_serving(active);
    ck_assert_str_eq(mirror_standby_side(mirror())->node_id, standby);
    ck_assert_str_eq(mirror_safety_str(safety()), "two copies");
}

static inline void power(size_t host, bool on)
{
    drbd_set_power(d, host, on);
    world_node_connect(w, nodes[host], on);
}

static inline void join_again(size_t host)
{
    world_node_add(w, "again");
    Skep__Node *node = copy_of(&store_node(w->store, "again")->base);

    node->description->hostname = (char *)nodes[host];
    put(&node->base);
    drbd_rejoin(d, host, "again");
    run_ms(500);
    drbd_set_power(d, host, true);
    run_ms(3000);
}

static inline void change_leader(void)
{
    world_change_leader(w);
    drbd_new_sessions(d);
}

static inline void restore(const Skep__Mirror *backup)
{
    Skep__Cluster *cluster = copy_of(&store_cluster(w->store)->base);

    cluster->generation++;
    put(&cluster->base);
    put(&backup->base);
    change_leader();
}

/* Makes the mirror one that has never had proofs, because that host runs 0.5.0. */
static inline void await_upgrade(size_t host)
{
    Skep__Mirror *m = copy_of(&mirror()->base);

    m->sides[0]->attachment = m->sides[1]->attachment = 0;
    put(&m->base);
    drbd_start_agent(d, host, true);
}

static inline void shut_down(size_t host)
{
    Skep__Node *node = copy_of(&store_node(w->store, nodes[host])->base);

    node->description->shutting_down = true;
    put(&node->base);
    world_node_shut_down(w, nodes[host]);
}

static inline int move_to(const char *node)
{
    Skep__VolumeMoveRequest request = SKEP__VOLUME_MOVE_REQUEST__INIT;

    request.ref = (char *)"data";
    request.node = (char *)(node != NULL ? node : "");
    request.cancel = node == NULL;
    return world_change(w, control_volume_move, &request.base);
}

static inline int fail_over_as(const char *ref, const char *from)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;

    request.ref = (char *)ref;
    request.from = (char *)from;
    return world_change(w, control_volume_failover, &request.base);
}

static inline int fail_over(const char *from)
{
    return fail_over_as("data", from);
}

static inline int force_failover(void)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;

    request.ref = (char *)"data";
    request.force = true;
    return world_change(w, control_volume_failover, &request.base);
}

static inline void contains(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "\"%s\" lacks \"%s\"", text, part);
}

static inline void refused(int rc, const char *why)
{
    ck_assert_int_lt(rc, 0);
    contains(w->e.message, why);
}

#endif
