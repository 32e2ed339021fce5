/* How the refusal of a mirror names the hosts' reasons. */
#include "common/message.h"
#include "common/model/level.h"
#include "managerd/model/mirror_hosts.h"
#include "test/lib/unit.h"
#include "test/sim/cluster_world.h"

#define NO_MODULE                                                                                  \
    "the kernel's module drbd is not loaded; run 'modprobe drbd' there, and if that fails, "       \
    "install a kernel that has it"
#define LONG "a-host-with-a-name-that-is-rather-long-"

static const struct {
    const char *prefix, *second_lack, *says;
} cases[] = {
    { "n", NO_MODULE, "nodes n0, n1 and n2: " NO_MODULE },
    { "n", "also " NO_MODULE, "nodes n0 and n2: " NO_MODULE "; 1 more cannot hold it" },
    { LONG, NO_MODULE, "3 nodes: " NO_MODULE },
};

TEST_LOOP(hosts_with_one_lack_share_a_sentence_and_no_reason_is_cut, 0, ARRAY_LEN(cases))
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct mirror_need need = { .name = "shop", .size_bytes = 1 << 30 };
    static struct world w;

    world_init(&w, 1);
    world_raise_level(&w, LEVEL_NEWEST);
    for (int i = 0; i < 3; i++) {
        const char *id = arena_printf(&a, "n%d", i);

        world_node_add(&w, id);
        Skep__Node *node = (Skep__Node *)message_clone_arena(&a, &store_node(w.store, id)->base);

        node->description->hostname = arena_printf(&a, "%s%d", cases[_i].prefix, i);
        node->description->mirrors = MESSAGE_NEW(&a, mirror_support);
        node->description->mirrors->lack = (char *)(i == 1 ? cases[_i].second_lack : NO_MODULE);
        store_tx_update(w.tx, &node->base, 0, 0);
        ck_assert_int_eq(world_apply(&w, w.tx), 0);
    }
    const struct core_env env = world_env(&w);

    ck_assert_int_eq(mirror_hosts_check(&env, &need, &w.e), -ERR_PRECONDITION);
    ck_assert_str_eq(w.e.message,
                     arena_printf(&a, "mirror shop needs two hosts; %s", cases[_i].says));
    world_deinit(&w);
}
