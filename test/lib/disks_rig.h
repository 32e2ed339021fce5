/* Sets up simulated hosts with disks (test/sim/cluster_disks.h) for one test program. */
#ifndef SKEP_TEST_LIB_DISKS_RIG_H
#define SKEP_TEST_LIB_DISKS_RIG_H

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/level.h"
#include "managerd/model/lag.h"
#include "managerd/volumes/core/plan.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_accidents.h"
#include "test/sim/cluster_disks.h"

#define DATA                                                                                       \
    " task.container.mounts[0].type=VOLUME task.container.mounts[0].target=/data "                 \
    "task.container.mounts[0].source="
#define SECOND                                                                                     \
    " task.container.mounts[1].type=VOLUME task.container.mounts[1].target=/more "                 \
    "task.container.mounts[1].source="
#define NOT_ON                                                                                     \
    " task.placement.constraints[0].key=node.hostname "                                            \
    "task.placement.constraints[0].not_equal=true "                                                \
    "task.placement.constraints[0].value="
#define FAILOVER " volume_policy=VOLUME_POLICY_FAILOVER"
#define DRAIN SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN
#define ACTIVE SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE
#define PAUSE SKEP__NODE_AVAILABILITY__AVAILABILITY_PAUSE

static const char *const nodes[DISKS_HOSTS] = { "n0", "n1", "n2", "n3" };
static struct disks *d;
static struct world *w;
static uint64_t seed;

static inline void begin(uint64_t number, uint32_t level)
{
    seed = number;
    d = disks_new(seed, level);
    w = disks_world(d);
}

static inline void setup(void)
{
    begin(1, LEVEL_NEWEST);
}

static inline void teardown(void)
{
    disks_free(d);
}

static inline void run_ms(uint64_t ms)
{
    const char *broken = disks_run_ms(d, ms);

    if (broken[0] != '\0')
        ck_abort_msg("seed %" PRIu64 " at %" PRIu64 " ms: %s", seed, w->now_ms, broken);
}

/* Runs under a leader that stores reports behind_ms late. */
static inline void run_behind(uint64_t seconds, uint64_t behind_ms)
{
    static struct lag lag;

    if (w->lag == NULL)
        lag_init(&lag, w->now_ms);
    w->lag = &lag;
    for (uint64_t i = 0; i < seconds; i++) {
        run_ms(1000);
        lag_note(&lag, w->now_ms, behind_ms);
    }
}

static inline void settle(uint64_t ms)
{
    run_ms(ms);
    const char *broken = disks_settled(d, false);

    ck_assert_msg(broken[0] == '\0', "seed %" PRIu64 ": %s", seed, broken);
}

/* Creates a service whose tasks start on n0. */
static inline void create(const char *name, const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 1; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], PAUSE);
    ck_assert_msg(world_service_create(w, spec_service(&a, name, assignments)) == 0, "%s",
                  w->e.message);
    run_ms(2000);
    for (size_t i = 1; i < DISKS_HOSTS; i++)
        world_node_availability(w, nodes[i], ACTIVE);
}

static inline const Skep__Volume *volume(const char *name)
{
    const Skep__Volume *v = disks_claimed(d, name);

    if (v == NULL)
        abort();
    return v;
}

static inline size_t count_copies(const char *name, Skep__VolumeCopy__Role role)
{
    size_t count = 0;

    for (size_t i = 0; i < volume(name)->n_copies; i++)
        count += volume(name)->copies[i]->role == role;
    return count;
}

static inline void run_until(Skep__VolumeOperation__Phase phase)
{
    for (int i = 0;
         volume_moving(volume("data")) == NULL || volume("data")->operation->phase != phase; i++) {
        ck_assert_int_lt(i, 1000);
        run_ms(WORLD_TICK_MS);
    }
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

static inline void lose(const char *node)
{
    disks_power_off(d, node);
    world_node_connect(w, disks_node(d, node), false);
}

static inline void scale(const char *name, uint64_t replicas)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ServiceSpec *spec =
        (Skep__ServiceSpec *)message_clone_arena(&a, &world_service(w, name)->spec->base);

    spec->replicated->replicas = replicas;
    ck_assert_int_eq(world_service_update(w, name, spec), 0);
}

/* Returns the error of the task that waits for a node. */
static inline const char *waiting_for(const char *service)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(w->store, world_service(w, service)->id, &it);
         t != NULL; t = store_iter_next(&it)) {
        if (t->status->state == SKEP__TASK_STATE__TASK_PENDING)
            return t->status->error;
    }
    return "";
}

static inline const char *standby_node(void)
{
    const Skep__VolumeCopy *copy = volume_standby(volume("data"));

    return copy != NULL ? nodes[copy->host->node_id[1] - '0'] : "";
}

#endif
