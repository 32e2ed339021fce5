/* Tests that restores bring a task's volumes together if one of them was moved alone. */
#include "managerd/backups/core/restore.h"
#include "test/lib/recovery_rig.h"

#define WAL                                                                                        \
    "task.container.mounts[1].type=VOLUME task.container.mounts[1].target=/w "                     \
    "task.container.mounts[1].source=wal "
#define FOLDER_ON_B                                                                                \
    "task.container.mounts[2].type=BIND task.container.mounts[2].target=/f "                       \
    "task.container.mounts[2].source=/srv/files task.placement.constraints[0].key=node.hostname "  \
    "task.placement.constraints[0].value=b"

FIXTURE(setup, teardown);

static void back_up_parted(bool with_folder)
{
    add_service(&old, "db", with_folder ? MOUNT("data") WAL FOLDER_ON_B : MOUNT("data") WAL);
    add_volume("data", "a", "db", 1);
    add_volume("wal", "b", "db", 1);
    back_up(NULL);
}

static void check_fetches(size_t count, const char *node_id)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (run->steps[i]->action != SKEP__BACKUP_STEP__ACTION__FETCH)
            continue;
        ck_assert_str_eq(run->steps[i]->node_id, node_id);
        count--;
    }
    ck_assert_uint_eq(count, 0);
}

TEST_LOOP(a_recovery_puts_them_on_one_node, 0, 2)
{
    add_node(now, "a");
    add_node(now, "b");
    back_up_parted(_i == 1);
    ck_assert_msg(recover(ALL) > 0, "%s", error.message);
    check_fetches(_i == 0 ? 2 : 3, _i == 0 ? "id-a" : "id-b");
}

TEST_LOOP(the_restore_of_one_takes_the_other_along, 0, 2)
{
    Skep__BackupRestoreRequest of_volume = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    const struct core_env env = { .store = old.s, .wall_ns = old.wall_ns, .prng = &old.prng };

    back_up_parted(_i == 1);
    of_volume.volume = (char *)"data";
    const struct restore_query q = { &of_volume, catalog_of(&old.arena, snapshots, snapshot_count),
                                     false };

    ck_assert_msg(restore_plan_request(&env, &old.arena, &q, &run, &error) == 0, "%s",
                  error.message);
    check_fetches(_i == 0 ? 2 : 3, _i == 0 ? "id-a" : "id-b");
}

TEST(they_stay_apart_if_another_replica_has_that_name_on_the_node)
{
    add_service(&old, "db", MOUNT("data") WAL "replicated.replicas=2");
    add_volume("data", "a", "db", 1);
    add_volume("wal", "b", "db", 1);
    add_volume("wal", "a", "db", 2);
    const struct backup_items all = backup_items_find(&old.arena, old.s);

    ck_assert_uint_eq(all.count, 4);
    for (size_t i = 2; i < all.count; i++)
        ck_assert_str_ne(all.items[i].group, all.items[1].group);
}
