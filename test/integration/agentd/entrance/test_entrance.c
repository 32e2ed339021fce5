/* The agent's floating addresses in a network namespace of the test's own. */
#include "agentd/entrance/entrance.h"

#include <sched.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "common/clock.h"
#include "common/spawn.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip ping nft");

#define OWN "192.0.2.1"
#define FLOATING "192.0.2.50"
#define MAC "02:00:00:00:00:07"
#define ROLE(name) SKEP__FLOATING_ASSIGNMENT__ROLE__##name
#define HAS(address) (shell("ip -o addr show dev eth0 | grep -qF ' " address " '") == 0)

static int own_ns = -1, neighbour_ns = -1;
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

static void tell(const char *address, Skep__FloatingAssignment__Role role, uint32_t rivals)
{
    Skep__FloatingAssignment one = SKEP__FLOATING_ASSIGNMENT__INIT, *all = &one;

    one.address = (char *)address;
    one.role = role;
    one.rivals = rivals;
    entrance_assign(entrance, &all, 1);
}

static void hold(const char *address)
{
    tell(address, ROLE(HOLD), 0);
}

/* Returns NULL while the agent does not report on the address. */
static const char *reported(void)
{
    const Skep__FloatingReport *r = description_get(description)->floating;

    return r->n_statuses > 0 ? r->statuses[0]->error : NULL;
}

static const char *next_report(void)
{
    unsigned before = changes;

    for (int i = 0; i < 600 && changes == before; i++)
        ck_assert_int_eq(loop_run_once(loop, 100, NULL), 0);
    ck_assert_ptr_nonnull(reported());
    return reported();
}

/* Runs a command on another machine, which has the link's other end. */
static void on_neighbour(const char *command)
{
    CLEANUP_CLOSE int here = -1;

    ck_assert_int_eq(netns_open_own(&here, NULL), 0);
    if (neighbour_ns < 0) {
        ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
        ck_assert_int_eq(netns_open_own(&neighbour_ns, NULL), 0);
        CLEANUP_FREE char *move = xasprintf(
            "ip link set peer0 address " MAC " netns /proc/%d/fd/%d", getpid(), neighbour_ns);

        ck_assert_int_eq(setns(here, CLONE_NEWNET), 0);
        ck_assert_int_eq(shell(move), 0);
    }
    ck_assert_int_eq(setns(neighbour_ns, CLONE_NEWNET), 0);
    ck_assert_int_eq(shell(command), 0);
    ck_assert_int_eq(setns(here, CLONE_NEWNET), 0);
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
    if (neighbour_ns >= 0)
        (void)close(neighbour_ns);
    neighbour_ns = -1;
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

static void await_link(void)
{
    ck_assert_int_eq(shell("ip addr add 2001:db8::1/64 dev eth0 nodad && "
                           "ip addr add fe80::1/64 dev eth0 nodad && "
                           "until ip link show eth0 | grep -q 'state UP'; do sleep 0.1; done"),
                     0);
}

TEST_LOOP(an_address_of_another_machine_is_refused_until_that_lets_go, 0, 2)
{
    on_neighbour("ip link set peer0 up && ip addr add " FLOATING "/24 dev peer0 && "
                 "ip addr add 2001:db8::50/64 dev peer0 nodad");
    await_link();
    tell(_i == 0 ? FLOATING : "2001:db8::50", ROLE(KEEP), 0);
    ck_assert_ptr_null(reported());
    ck_assert_msg(strstr(next_report(), "another machine (" MAC ")") != NULL, "%s", reported());
    on_neighbour("ip addr flush dev peer0");
    ck_assert_str_eq(next_report(), "");
}

TEST(an_unused_address_passes_the_probe)
{
    await_link();
    tell(FLOATING, ROLE(KEEP), 0);
    ck_assert_str_eq(next_report(), "");
}

TEST(a_former_holder_that_still_answers_delays_nothing)
{
    on_neighbour("ip link set peer0 up && ip addr add " FLOATING "/24 dev peer0");
    await_link();
    tell(FLOATING, ROLE(KEEP), 1);
    ck_assert_pstr_eq(reported(), "");
    tell(FLOATING, ROLE(STAND_BY), 0);
    ck_assert_pstr_eq(reported(), "");
    hold(FLOATING);
    ck_assert(HAS(FLOATING "/32"));
}

TEST(an_address_of_the_engine_is_refused)
{
    ck_assert_int_eq(shell("ip link add name docker0 type veth peer name peer1 && "
                           "ip addr add 172.18.0.1/16 dev docker0 && "
                           "ip route add default via 192.0.2.254"),
                     0);
    hold("172.18.0.1");
    ck_assert_pstr_eq(reported(), "it lies in a subnet of the host's Docker Engine");
    ck_assert(!HAS("172.18.0.1/32"));
}

static void run_checks(unsigned count)
{
    while (count-- > 0)
        ck_assert_int_eq(loop_run_once(loop, 1000, NULL), 0);
}

static const char *const FAMILIES[] = { "arp", "ip6" }, *const BOTH[] = { FLOATING,
                                                                          "2001:db8::50" };

static void hold_beside_neighbour(int which)
{
    on_neighbour("ip addr add 192.0.2.7/24 dev peer0 && ip addr add 2001:db8::7/64 dev peer0 nodad "
                 "&& ip link set peer0 up");
    ck_assert_int_eq(shell("ip link set lo up"), 0);
    await_link();
    hold(BOTH[which]);
}

static void await_empty(int which, const char *set)
{
    CLEANUP_FREE char *command = xasprintf(
        "while nft list set %s skep-floating-lease %s | grep -q expires; do sleep 0.2; done",
        FAMILIES[which], set);

    ck_assert_int_eq(shell(command), 0);
}

/* The neighbour forgets the address, and asks for it at most so often. */
static void ask(int which, int questions, bool answered)
{
    CLEANUP_FREE char *command =
        xasprintf("ip ntable change name %s_cache dev peer0 mcast_probes %d retrans 200 && "
                  "ip neigh flush dev peer0 && %s ping -c 1 -W %d %s",
                  which == 0 ? "arp" : "ndisc", questions, answered ? "" : "!", answered ? 10 : 1,
                  BOTH[which]);

    on_neighbour(command);
}

TEST_LOOP(a_holder_that_hears_the_leader_answers_the_first_question, 0, 2)
{
    hold_beside_neighbour(_i);
    ask(_i, 1, true);
}

/* The agent is paused while its loop does not run. */
TEST_LOOP(a_holder_without_its_agent_answers_only_a_repeated_question, 0, 2)
{
    hold_beside_neighbour(_i);
    await_empty(_i, "lease");
    ask(_i, 1, false);
    await_empty(_i, "just_asked");
    ask(_i, 1, true); /* a slow router */
    ask(_i, 1, false);
    ask(_i, 3, true);
}

TEST(a_holder_without_the_leaders_word_leaves_the_first_question_to_others)
{
    hold_beside_neighbour(0);
    entrance_free(entrance);
    entrance = entrance_new(loop, description);
    run_checks(10); /* the last agent's lease runs out */
    ask(0, 1, false);
    ask(0, 3, true);
}

TEST(the_lease_ends_while_the_leader_is_silent)
{
    hold_beside_neighbour(0);
    run_checks(36);
    ask(0, 1, false);
    entrance_confirm(entrance);
    run_checks(2);
    ck_assert_int_eq(shell("nft list set arp skep-floating-lease lease | grep -q expires"), 0);
}

TEST_LOOP(an_operator_can_save_and_load_the_ruleset, 0, 2)
{
    hold_beside_neighbour(_i);
    ck_assert_int_eq(
        shell("saved=$(nft list ruleset) && nft flush ruleset && echo \"$saved\" | nft -f -"), 0);
}

TEST(the_lease_returns_after_a_firewalls_reload_and_goes_with_the_address)
{
    hold(FLOATING);
    ck_assert_int_eq(shell("nft flush ruleset"), 0);
    entrance_confirm(entrance);
    run_checks(2);
    ck_assert_int_eq(shell("nft list tables | grep -q lease"), 0);
    entrance_assign(entrance, NULL, 0);
    ck_assert_int_ne(shell("nft list tables | grep -q lease"), 0);
}

static const Skep__FloatingStatus *tell_by_hook(const char *address,
                                                Skep__FloatingAssignment__Role role)
{
    Skep__FloatingAssignment one = SKEP__FLOATING_ASSIGNMENT__INIT, *all = &one;

    one.address = (char *)address;
    one.role = role;
    one.by_hook = true;
    one.rivals = 1;
    entrance_assign(entrance, &all, 1);
    return description_get(description)->floating->statuses[0];
}

static const char *const configured[][2] = {
    { FLOATING, "32 dev eth0" },        { FLOATING, "24 dev eth0" },      { FLOATING, "32 dev lo" },
    { "2001:db8::50", "128 dev eth0" }, { "2001:db8::50", "128 dev lo" },
};

TEST_LOOP(an_address_that_the_owner_configures_is_held_and_never_removed, 0, ARRAY_LEN(configured))
{
    const char *address = configured[_i][0];
    CLEANUP_FREE char *add = xasprintf("ip addr replace %s/%s", address, configured[_i][1]);
    CLEANUP_FREE char *once = xasprintf("[ $(ip -o addr | grep -cF ' %s/') = 1 ]", address);

    ck_assert_int_eq(shell("ip addr add 2001:db8::1/64 dev eth0 nodad"), 0);
    ck_assert(tell_by_hook(address, ROLE(HOLD))->held);
    ck_assert_int_eq(shell(add), 0);
    ck_assert(!tell_by_hook(address, ROLE(STAND_BY))->held);
    ck_assert_int_eq(shell(once), 0);
    ck_assert(tell_by_hook(address, ROLE(HOLD))->held);
    ck_assert_uint_eq(description_get(description)->floating->n_own_addresses, 2);
    ck_assert_int_eq(shell(once), 0);
    entrance_assign(entrance, NULL, 0);
    ck_assert_int_eq(shell(once), 0);
}

TEST(a_hook_does_not_make_the_only_address_of_a_card_float)
{
    ck_assert_str_eq(tell_by_hook(OWN, ROLE(KEEP))->error, "it is the host's own address");
}
