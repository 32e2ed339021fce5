/* The agent's floating addresses in a network namespace of the test's own. */
#include "agentd/entrance/entrance.h"

#include <sched.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "common/clock.h"
#include "common/spawn.h"
#include "test/lib/unit.h"

#define OWN "192.0.2.1"
#define FLOATING "192.0.2.50"
#define HAS(address) (shell("ip -o addr show dev eth0 | grep -qF ' " address " '") == 0)

static int own_ns = -1;
static struct loop *loop;
static struct description *description;
static struct entrance *entrance;
static unsigned changes;

static int shell(const char *command)
{
    const char *const argv[] = { "/bin/sh", "-c", command, NULL };
    const char *const env[] = { "PATH=/usr/sbin:/usr/bin:/sbin:/bin", NULL };
    const struct spawn s = { .argv = argv,
                             .env = env,
                             .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_NULL } };
    const struct spawn_watch w = { .deadline_ms = clock_now_ms() + 60000 };
    struct child child;

    ck_assert_int_eq(spawn_run(&s, &w, &child, NULL), 0);
    return child.status;
}

static void on_change(void *ctx)
{
    (void)ctx;
    changes++;
}

static void hold(const char *address)
{
    Skep__FloatingAssignment one = SKEP__FLOATING_ASSIGNMENT__INIT, *all = &one;

    one.address = (char *)address;
    one.role = SKEP__FLOATING_ASSIGNMENT__ROLE__HOLD;
    entrance_assign(entrance, &all, 1);
}

static void setup(void)
{
    ck_assert_int_eq(netns_open_own(&own_ns, NULL), 0);
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    ck_assert_int_eq(shell("ip link add name eth0 type veth peer name peer0 && "
                           "ip addr add " OWN "/24 dev eth0 && "
                           "ip link set peer0 up && ip link set eth0 up"),
                     0);
    loop = loop_new(NULL);
    description = description_new(on_change, NULL);
    entrance = entrance_new(loop, description);
    changes = 0;
}

static void teardown(void)
{
    entrance_free(entrance);
    description_free(description);
    loop_free(loop);
    ck_assert_int_eq(setns(own_ns, CLONE_NEWNET), 0);
    (void)close(own_ns);
}

FIXTURE(setup, teardown);

TEST(a_cluster_without_floating_addresses_hears_nothing)
{
    entrance_assign(entrance, NULL, 0);
    entrance_confirm(entrance);
    ck_assert_uint_eq(changes, 0);
    ck_assert_uint_eq(description_get(description)->floating->n_own_addresses, 0);
}

TEST(the_hosts_own_address_is_never_touched)
{
    hold(OWN);
    ck_assert_str_eq(description_get(description)->floating->statuses[0]->error,
                     "it is the host's own address");
    ck_assert(!HAS(OWN "/32"));
    entrance_assign(entrance, NULL, 0);
    ck_assert(HAS(OWN "/24"));
}

TEST(a_removed_address_comes_back)
{
    hold(FLOATING);
    ck_assert_int_eq(shell("ip addr del " FLOATING "/32 dev eth0"), 0);
    for (int i = 0; i < 100 && !HAS(FLOATING "/32"); i++)
        ck_assert_int_eq(loop_run_once(loop, 100, NULL), 0);
    ck_assert(HAS(FLOATING "/32"));
}

TEST(the_next_agent_keeps_the_address_until_the_leader_speaks)
{
    hold(FLOATING);
    entrance_free(entrance);
    entrance = entrance_new(loop, description);
    ck_assert(HAS(FLOATING "/32"));
    entrance_assign(entrance, NULL, 0);
    ck_assert(!HAS(FLOATING "/32"));
    ck_assert(HAS(OWN "/24"));
    ck_assert_uint_eq(description_get(description)->floating->n_statuses, 0);
    ck_assert_uint_eq(description_get(description)->floating->n_own_addresses, 0);
}
