/* cluster upgrade --dry-run: the order of hosts, and what stands in the way.
 * ctl/cmd/cluster/upgrade.c */
#include <string.h>

#include "ctl/cli/cli.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

#define RUN(k, ...) fake_run((k), (const char *const[]){ __VA_ARGS__, NULL })

static struct fake k;
static Skep__Object objects[FAKE_OBJECTS_MAX];
static Skep__ManagerInfo managers[3], *members[3] = { &managers[0], &managers[1], &managers[2] };
static Skep__InfoResponse info;

static void add_node(const char *text, bool manager, bool leader)
{
    char *name = (char *)(uintptr_t)text;
    Skep__Object *o = &objects[k.object_count];
    Skep__Node *n = arena_array(&k.arena, 1, sizeof(*n));

    skep__object__init(o);
    skep__node__init(n);
    n->id = name;
    n->description = ARENA_NEW(&k.arena, Skep__NodeDescription);
    skep__node_description__init(n->description);
    n->description->hostname = name;
    n->description->agent_version = (char *)"0.1.0";
    if (manager) {
        n->manager = ARENA_NEW(&k.arena, Skep__ManagerStatus);
        skep__manager_status__init(n->manager);
        n->manager->leader = leader;
        n->manager->reachability = SKEP__REACHABILITY__REACHABILITY_REACHABLE;
    }
    o->object_case = SKEP__OBJECT__OBJECT_NODE;
    o->node = n;
    k.objects[k.object_count++] = o;
}

static void setup(void)
{
    static const char *const workers[] = { "w01", "w02", "w03", "w04", "w05", "w06",
                                           "w07", "w08", "w09", "w10", "w11" };

    memset(&k, 0, sizeof(k));
    add_node("m1", true, true);
    add_node("m2", true, false);
    add_node("m3", true, false);
    for (size_t i = 0; i < ARRAY_LEN(workers); i++)
        add_node(workers[i], false, false);
    skep__info_response__init(&info);
    for (size_t i = 0; i < ARRAY_LEN(managers); i++) {
        skep__manager_info__init(&managers[i]);
        managers[i].voter = true;
        managers[i].node_id = managers[i].hostname = objects[i].node->id;
        /* As a follower has it: followers do not hear one another. */
        managers[i].reachability = SKEP__REACHABILITY__REACHABILITY_UNKNOWN;
    }
    info.members = members;
    info.n_members = ARRAY_LEN(managers);
    info.quorum = true;
    k.info = &info;
}

static void teardown(void)
{
    fake_deinit(&k);
}

FIXTURE(setup, teardown);

TEST(managers_first_the_leader_last_then_batches)
{
    struct result r = RUN(&k, "cluster", "upgrade", "--dry-run", "--format",
                          "{{.Step}} {{.Hostname}} {{.Version}}");

    ck_assert_str_eq(r.err, "");
    ck_assert_int_eq(r.status, 0);
    ck_assert_str_eq(r.out, "1 m2 0.1.0\n2 m3 0.1.0\n3 m1 0.1.0\n4 w01 0.1.0\n4 w02 0.1.0\n"
                            "5 w03 0.1.0\n5 w04 0.1.0\n6 w05 0.1.0\n6 w06 0.1.0\n7 w07 0.1.0\n"
                            "7 w08 0.1.0\n8 w09 0.1.0\n8 w10 0.1.0\n9 w11 0.1.0\n");
    result_free(&r);
}

static void expect_obstacle(const char *text)
{
    struct result r = RUN(&k, "cluster", "upgrade", "--plan");

    ck_assert_int_eq(r.status, text[0] == '\0' ? 0 : CMD_EXIT_FAILED);
    ck_assert_msg(strstr(r.err, text) != NULL, "%s: %s", text, r.err);
    result_free(&r);
}

TEST(says_what_stands_in_the_way)
{
    expect_obstacle("");
    objects[1].node->manager->reachability = SKEP__REACHABILITY__REACHABILITY_UNREACHABLE;
    expect_obstacle("manager m2 is missing");
    objects[1].node->manager->reachability = SKEP__REACHABILITY__REACHABILITY_REACHABLE;
    managers[2].entries_behind = 100000;
    expect_obstacle("manager m3 is missing or behind");
    managers[2].entries_behind = 0;
    info.quorum = false;
    expect_obstacle("no majority");
}

TEST(installs_nothing)
{
    struct result r = RUN(&k, "cluster", "upgrade");

    ck_assert_int_eq(r.status, CMD_EXIT_FAILED);
    ck_assert_ptr_nonnull(strstr(r.err, "--dry-run"));
    result_free(&r);
}
