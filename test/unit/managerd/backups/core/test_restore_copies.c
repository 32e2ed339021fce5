/* Tests the restore of a stack's data into another stack. */
#include "test/unit/managerd/backups/core/planned_restore.h"

#include "common/text_list.h"
#include "managerd/backups/core/import/recovery.h"
#include "managerd/model/protected.h"

FIXTURE(setup, teardown);

#define COPY "stack=shop as_volume=try"
#define OF_TRY "spec.annotations.labels[0].value=try "
#define AT_DB "item.service=shop_db item.target=/d "
#define FOLDER "item.type=FOLDER item.name=/srv/pg item.path=/skep/folders/shop/srv/pg " AT_DB
#define ON(host)                                                                                   \
    "spec.task.placement.constraints[0].key=node.hostname "                                        \
    "spec.task.placement.constraints[0].value=" host " "

static void begin_with_copy(const char *fields)
{
    begin_at(LEVEL_7);
    add_service("try_db", arena_printf(&f.arena, OF_TRY NAMED("try_data") "%s", fields));
    add_volume("try_data",
               "claims[0].service=try_db holder.node_id=n1 holder.hostname=n1 seen_on=n1");
}

TEST_LOOP(a_copy_gets_the_data_of_the_same_mount_and_stops_only_its_own_services, 0, 2)
{
    begin_with_copy(_i == 0 ? "" : "spec.backup.schedule=off");
    add_service("shop_db", NAMED("rows"));
    add_volume("rows", "claims[0].service=shop_db");
    add_snapshot(VOLUME("try_data") "item.stack=try item.service=try_db item.target=/d");
    add_snapshot(VOLUME("wiki_data") AT_DB "item.stack=wiki item.service=wiki_db");
    add_snapshot(VOLUME("shop_data") "item.service=shop_db");
    add_snapshot(VOLUME("second") AT_DB "item.slot=2");
    add_snapshot(VOLUME("rows") AT_DB "identity=real");
    ck_assert_str_eq(plan(COPY), "/skep/volumes/rows>try_data@n1 ");
    for (size_t i = 0; i < run->n_steps; i++)
        ck_assert(
            !text_list_has(run->steps[i]->service_ids, run->steps[i]->n_service_ids, "shop_db"));
    const char *identity = run->steps[0]->snapshot->identity;

    ck_assert_str_ne(identity, "real");
    ck_assert(run->n_gaps == 0 && !run->misfit);
    (void)plan(COPY);
    ck_assert_str_eq(run->steps[0]->snapshot->identity, identity);
    contains(plan("stack=shop as_volume=shop"), "another stack");
    contains(plan("stack=shoe as_volume=try"), "no such backup of shoe");
}

TEST(a_copy_does_not_bring_a_removed_original_back)
{
    Skep__BackupRestoreRequest request = SKEP__BACKUP_RESTORE_REQUEST__INIT;

    begin_with_copy("");
    add_snapshot(FOLDER);
    spec_set_all(&request.base, &f.arena, COPY);
    ck_assert(!recovery_is_needed(f.s, &request));
    ck_assert_str_eq(plan(COPY), "/skep/folders/shop/srv/pg>try_data@n1 ");
}

TEST_LOOP(a_copy_never_replaces_a_volume_of_others, 0, 6)
{
    static const char *const signs[] = { "", "stack=wiki",
                                         "claims[1].service=web claims[1].slot=1" };
    bool writes = _i < 3;

    begin_with_copy("");
    add_snapshot(VOLUME("shop_data"));
    add_snapshot(_i % 3 == 0 ? VOLUME("up") : VOLUME("old") "item.service=shop_web item.target=/d");
    add_service("web", NAMED("up"));
    add_service("try_web", writes ? OF_TRY NAMED("up") : OF_TRY NAMED("up") MOUNT "read_only=true");
    add_volume("up", arena_printf(&f.arena, "claims[0].service=try_web %s", signs[_i % 3]));
    if (writes)
        contains(plan(COPY), "try writes to up, which");
    else
        ck_assert_str_eq(plan(COPY), "/skep/volumes/shop_data>try_data@n1 ");
}

TEST_LOOP(a_copy_needs_a_folder_of_its_own, 0, 7)
{
    static const char *const cases[][2] = {
        { OF_TRY BIND("/srv/pg") ON("n0"), "which shop has too" },
        { OF_TRY BIND("/srv/pg/try") ON("n0"), "which shop has too" },
        { OF_TRY BIND("/srv") ON("n0"), "which shop has too" },
        { OF_TRY BIND("/srv/pg"), "which shop has too" },
        { OF_TRY BIND("/srv/up"), "which shop has too" },
        { OF_TRY BIND("/srv/pg") ON("n1"), "/srv/pg>/srv/pg@n1" },
        { OF_TRY BIND("/srv/try") ON("n0") "spec.backup.schedule=off", "/srv/pg>/srv/try@n0" },
    };

    begin_at(LEVEL_7);
    add_snapshot(FOLDER);
    add_service("shop_web", BIND("/srv/up"));
    add_service("try_db", cases[_i][0]);
    contains(plan(COPY), cases[_i][1]);
}

TEST(a_protected_project_gets_other_data_only_with_a_yes)
{
    begin_with_copy("");
    add_snapshot(VOLUME("shop_data"));
    add(MESSAGE_NEW(&f.arena, project),
        arena_printf(&f.arena, "id=%s name=try", protected_id("try").s));
    contains(plan(COPY), "needs --yes");
    contains(plan(COPY " dry_run=true"), ">try_data");
    ck_assert(run->misfit);
    confirmed = true;
    contains(plan(COPY), ">try_data");
}

TEST_LOOP(a_copy_fails_for_data_that_one_of_its_services_lacks, 0, 3)
{
    static const char *const reasons[] = { "has started", "a dump", "lacks it (full)" };

    begin_with_copy("");
    add_snapshot(VOLUME("shop_data"));
    if (_i < 2)
        add_snapshot(_i == 0 ? VOLUME("shop_up") "item.service=shop_web item.target=/d"
                             : DUMP " item.service=shop_web");
    else
        manifest = "gaps[0].item.stack=shop gaps[0].item.service=shop_web gaps[0].item.target=/d "
                   "gaps[0].reason=full";
    contains(plan(COPY), ">try_data");
    contains(notes(), reasons[_i]);
    add_service("try_web", OF_TRY NAMED("try_up"));
    contains(plan(COPY), ">try_data");
    contains(finish(), reasons[_i]);
}

TEST(a_copy_needs_room_on_its_own_mirror)
{
    begin_at(LEVEL_7);
    add(MESSAGE_NEW(&f.arena, mirror),
        "id=m spec.annotations.name=try formatted=true active_node_id=n0 sides[0].node_id=n0 "
        "sides[0].state=CURRENT used_bytes=100 free_bytes=100");
    add_service("try_db", OF_TRY NAMED("try_data"));
    add_volume("try_data", "claims[0].service=try_db mirror_id=m");
    add_snapshot(VOLUME("shop_data") "size_bytes=101");
    contains(plan(COPY), "mirror try has");
    snapshots[0]->size_bytes = 60;
    contains(plan(COPY), ">try_data@n0");
    ck_assert_str_eq(store_volume(f.s, run->steps[0]->volume_id)->mirror_id, "m");
}

TEST_LOOP(a_copy_gets_older_data_with_a_warning_if_the_last_backup_has_failed, 0, 2)
{
    begin_with_copy("");
    /* The second volume has the copy's key, but the service has left it behind. */
    add_snapshot(_i == 0 ? VOLUME("shop_up") : VOLUME("shop_data") "item.service=shop_db");
    add_snapshot(VOLUME("rows") AT_DB "run_id=old taken_at=1");
    manifest = "gaps[0].item.name=rows gaps[0].item.stack=shop gaps[0].item.service=shop_db "
               "gaps[0].item.target=/d gaps[0].reason=full";
    ck_assert_str_eq(plan(COPY), "/skep/volumes/rows>try_data@n1 ");
    contains(notes(), "because backup new lacks it: full");
    ck_assert(run->misfit);
}

#define SETTINGS "_folder.conf.3f9a1c2e"

TEST(a_copy_keeps_a_stored_folder_that_it_only_reads)
{
    begin_with_copy("");
    add_service("try_web", OF_TRY NAMED("try" SETTINGS) MOUNT "read_only=true");
    add_volume("try" SETTINGS, "id=conf claims[0].service=try_web");
    add_snapshot(VOLUME("shop_data"));
    add_snapshot(VOLUME("shop" SETTINGS) "item.service=shop_web item.target=/d");
    ck_assert_str_eq(plan(COPY), "/skep/volumes/shop_data>try_data@n1 ");
    ck_assert_uint_eq(run->n_gaps, 0);
}
