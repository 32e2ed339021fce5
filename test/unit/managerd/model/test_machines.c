/* Tests which machine is taken for a node that has clones. */
#include <stdlib.h>

#include "managerd/model/machines.h"
#include "test/lib/unit.h"

static struct arena arena;

static Skep__Machine *machine(const char *boot_id, uint64_t fingerprint, const char *hostname,
                              const char *address)
{
    Skep__Machine *m = ARENA_NEW(&arena, Skep__Machine);

    skep__machine__init(m);
    m->boot_id = arena_strdup(&arena, boot_id);
    m->fingerprint = fingerprint;
    m->hostname = arena_strdup(&arena, hostname);
    m->address = arena_strdup(&arena, address);
    return m;
}

static Skep__Node cloned_node(uint64_t clone_fingerprint, const char *clone_name)
{
    Skep__Node node = SKEP__NODE__INIT;

    machines_set_owner(&node, machine("first", 1, "db", "a"), &arena);
    machines_add_clone(&node, machine("second", clone_fingerprint, clone_name, "b"), &arena);
    return node;
}

static const struct admission {
    const char *who;
    uint64_t clone_fingerprint;
    const char *clone_name, *boot_id;
    uint64_t fingerprint;
    const char *hostname, *address;
    bool admitted;
} admissions[] = {
    { "the original, renamed and moved", 2, "copy", "new", 1, "other", "b", true },
    { "the clone in the original's place", 2, "copy", "new", 2, "db", "a", false },
    { "another clone", 2, "copy", "new", 3, "db", "c", false },
    { "the original with an older agent", 2, "copy", "new", 0, "db", "a", true },
    { "the clone with an older agent", 2, "copy", "new", 0, "copy", "b", false },
    { "one ID: the original, moved", 1, "copy", "new", 1, "db", "c", true },
    { "one ID: the original, renamed", 1, "copy", "new", 1, "other", "a", true },
    { "one ID: the clone at the original's address", 1, "copy", "new", 1, "copy", "a", false },
    { "one ID and name: the original", 1, "db", "new", 1, "db", "a", true },
    { "one ID and name: the clone", 1, "db", "new", 1, "db", "b", false },
    { "one ID and name: either, moved", 1, "db", "new", 1, "db", "c", false },
    { "the running original, moved", 1, "db", "first", 1, "db", "b", true },
    { "the running clone, moved", 1, "db", "second", 1, "db", "a", false },
};

TEST_LOOP(only_the_original_is_admitted, 0, ARRAY_LEN(admissions))
{
    const struct admission *c = &admissions[_i];
    Skep__Node node = cloned_node(c->clone_fingerprint, c->clone_name);
    const Skep__Machine *m = machine(c->boot_id, c->fingerprint, c->hostname, c->address);

    ck_assert_msg(machines_admit(&node, m) == c->admitted, "%s", c->who);
}

TEST(the_machine_that_is_not_kept_stays_refused)
{
    Skep__Node node = cloned_node(2, "copy");

    ck_assert_int_eq(machines_keep(&node, "c", &arena, NULL), -ERR_INVALID);
    ck_assert_int_eq(machines_keep(&node, "b", &arena, NULL), 0);
    ck_assert(machines_admit(&node, machine("new", 2, "copy", "b")));
    ck_assert(!machines_admit(&node, machine("new", 1, "db", "a")));
    ck_assert(machines_refuse_address(&node, "a") && !machines_refuse_address(&node, "b"));
    machines_add_clone(&node, machine("first", 1, "db", "a"), &arena);
    ck_assert(node.machines[1]->settled);
    machines_add_clone(&node, machine("new", 1, "db", "a"), &arena);
    ck_assert(node.n_machines == 2 && !node.machines[1]->settled);
}

TEST(the_list_is_bounded)
{
    Skep__Node node = cloned_node(2, "copy");

    for (int i = 0; i < 2 * MACHINES_MAX; i++) {
        const char *name = arena_printf(&arena, "%d", i);

        machines_add_clone(&node, machine(name, 1, name, name), &arena);
    }
    ck_assert_uint_eq(node.n_machines, MACHINES_MAX);
    ck_assert_str_eq(node.machines[0]->boot_id, "first");
    ck_assert(!machines_admit(&node, machine("new", 2, "copy", "b")));
}
