/* Tests which data becomes an item of the backups, and which is named as a gap. */
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "managerd/backups/core/internal.h"
#include "managerd/backups/core/words.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define MOUNT "spec.task.container.mounts[0]."
#define BIND(path) MOUNT "target=/d " MOUNT "source=" path " "
#define NAMED(name) BIND(name) MOUNT "type=VOLUME "
#define ON(host)                                                                                   \
    "spec.task.placement.constraints[0].key=node.hostname "                                        \
    "spec.task.placement.constraints[0].value=" host " "
#define PROJECT_ON(id)                                                                             \
    "spec.annotations.labels[0].key=" BINDS_LABEL_NODE " spec.annotations.labels[0].value=" id " "
#define OPTION(name, text)                                                                         \
    MOUNT "volume_driver.options[0].key=" name " " MOUNT "volume_driver.options[0].value=" text " "

static struct fixture f;

static void add(void *object, const char *fields)
{
    spec_set_all(object, &f.arena, fields);
    ck_assert_msg(fixture_add(&f, object) == 0, "%s", f.e.message);
}

static void change(Skep__Kind kind, const char *id, const char *fields)
{
    void *object = fixture_edit(&f, kind, id);

    spec_set_all(object, &f.arena, fields);
    ck_assert_int_eq(fixture_update(&f, object), 0);
}

static void add_service(const char *name, const char *fields)
{
    add(fixture_service(&f, name, name, 1), fields);
}

static void add_volume(const char *fields)
{
    add(MESSAGE_NEW(&f.arena, volume),
        arena_printf(&f.arena,
                     "id=v spec.annotations.name=data holder.node_id=n0 holder.hostname=a "
                     "seen_on=n0 claims[0].service=db claims[0].slot=1 %s",
                     fields));
}

static void begin_at(uint32_t level)
{
    store_tx_raise(f.tx, level);
    add(fixture_cluster(&f, "cluster"), "");
    add(MESSAGE_NEW(&f.arena, backup_repository), "id=r");
    add(fixture_node(&f, "n0", "a"), "status.state=NODE_READY");
    add(fixture_node(&f, "n1", "b"), "status.state=NODE_READY");
}

static void setup(void)
{
    fixture_init(&f, 1);
}

static void teardown(void)
{
    fixture_deinit(&f);
}

FIXTURE(setup, teardown);

/* Stores the records as the leader does, and returns whether they had changed. */
static bool store_records(void)
{
    const struct core_env env = { .store = f.s, .wall_ns = f.wall_ns };
    struct backup_pass p = { .env = &env, .arena = &f.arena };

    backup_records_load(&p);
    if (message_equal(&p.repository->base, &backup_repository(f.s)->base))
        return false;
    ck_assert_int_eq(fixture_update(&f, p.repository), 0);
    return true;
}

/* Returns "NAME@NODE " for each item but the state, and then "NAME: REASON" for each gap. */
static const char *found(void)
{
    const struct backup_items all = backup_items_find(&f.arena, f.s);
    const struct backup_gaps gaps = backup_gaps_find(&f.arena, f.s, &all);
    const char *text = "";

    for (size_t i = 1; i < all.count; i++)
        text =
            arena_printf(&f.arena, "%s%s@%s ", text, all.items[i].item->name, all.items[i].node_id);
    for (size_t i = 0; i < gaps.count; i++)
        text = arena_printf(&f.arena, "%s%s: %s", text, gaps.items[i]->item->name,
                            gaps.items[i]->reason);
    return text;
}

static const struct {
    const char *service, *volume, *found;
} cases[] = {
    { BIND("/srv/pg") ON("b"), NULL, "/srv/pg@n1 " },
    { BIND("/srv/pg"), NULL, "/srv/pg: no constraint ties the service to one host" },
    { BIND("/srv/{{.Task.Slot}}") ON("b"), NULL, "/srv/{{.Task.Slot}}: its path is a template" },
    { BIND("/srv/pg") "spec.backup.volumes[0]=/d=off", NULL,
      "/srv/pg: its backups are turned off" },
    { BIND("/srv/pg") ON("b") MOUNT "read_only=true", NULL, "" },
    { BIND("/srv/pg") PROJECT_ON("n1") MOUNT "read_only=true", NULL, "/srv/pg@n1 " },
    { BIND("/var/run/docker.sock"), NULL, "" },
    { NAMED("data"), "", "data@n0 " },
    { NAMED("data") "spec.backup.schedule=off", "", "data: its backups are turned off" },
    { NAMED("data") "run_state=RUN_STOPPED", "missing=true",
      "data: its data is lost or not yet restored" },
    { NAMED("data"), "missing=true", "" },
    { NAMED("data") OPTION("type", "nfs"), NULL, "data: it is on other storage" },
    { NAMED("data") OPTION("type", "tmpfs"), NULL, "" },
    { NAMED("{{.Node.ID}}"), NULL, "{{.Node.ID}}: its name depends on the node or the task" },
    { NAMED("data{{.Task.Slot}}"), NULL, "" },
};

TEST_LOOP(writable_data_is_an_item_or_a_gap, 0, ARRAY_LEN(cases))
{
    begin_at(LEVEL_6);
    add_service("db", cases[_i].service);
    if (cases[_i].volume != NULL)
        add_volume(cases[_i].volume);
    ck_assert_str_eq(found(), cases[_i].found);
}

TEST(level_5_names_the_folder_of_a_stack_as_a_gap)
{
    begin_at(LEVEL_5);
    add_service("db", BIND("/srv/pg") ON("b"));
    ck_assert_str_eq(found(), "/srv/pg: that needs feature level 6");
}

TEST_LOOP(the_records_are_stored_once, LEVEL_5, LEVEL_6 + 1)
{
    begin_at((uint32_t)_i);
    add_service("db", NAMED("data") "spec.volume_policy=VOLUME_POLICY_FRESH");
    add_service("web", BIND("/srv/up") PROJECT_ON("n1") MOUNT "read_only=true");
    add_volume("");
    ck_assert(store_records());
    ck_assert(!store_records());
    /* Level 5 would omit these fields, so the leader would store the records again and again. */
    const Skep__BackupRecord *folder = backup_repository(f.s)->records[2];

    ck_assert_int_eq(folder->item->disposable, _i == LEVEL_6);
    ck_assert_str_eq(folder->item->target, _i == LEVEL_6 ? "/d" : "");
    ck_assert_str_eq(folder->node_id, _i == LEVEL_6 ? "n1" : "");
}

TEST(a_reader_adds_its_schedule_to_that_of_the_writer)
{
    begin_at(LEVEL_6);
    add_service("db", NAMED("data"));
    add_service("report", NAMED("data") MOUNT "read_only=true spec.backup.schedule=@monthly");
    add_volume("claims[1].service=report claims[1].slot=1");
    const struct backup_item it = backup_items_find(&f.arena, f.s).items[1];

    ck_assert_uint_eq(it.schedule_count, 2);
    ck_assert_str_eq(it.schedules[0], BACKUP_SCHEDULE_DEFAULT);
}

TEST_LOOP(a_volume_belongs_to_the_service_that_writes_it, 0, 2)
{
    begin_at(LEVEL_6);
    add_service("db", NAMED("data"));
    if (_i == 1)
        add_service("audit", NAMED("data") MOUNT "read_only=true");
    add_volume("claims[0].service=audit claims[1].service=db claims[1].slot=1");
    const Skep__BackupItem *item = backup_items_find(&f.arena, f.s).items[1].item;

    ck_assert_str_eq(item->service, "db");
    ck_assert_str_eq(item->target, "/d");
}

TEST_LOOP(an_anonymous_volume_is_disposable_with_the_policy_fresh, 0, 2)
{
    begin_at(LEVEL_6);
    add_service("db", arena_printf(&f.arena,
                                   "volumes[0].name=data volumes[0].slot=1 volumes[0].target=/d "
                                   "spec.volume_policy=VOLUME_POLICY_%s",
                                   _i == 1 ? "FRESH" : "WAIT"));
    add_volume("anonymous=true");
    ck_assert_str_eq(found(), "data@n0 ");
    ck_assert_int_eq(backup_items_find(&f.arena, f.s).items[1].item->disposable, _i == 1);
}

TEST(a_take_over_ends_the_errors_of_the_refused_run)
{
    begin_at(LEVEL_6);
    change(SKEP__KIND__KIND_BACKUP_REPOSITORY, "r",
           "error=taken records[0].error=taken records[1].error=full");
    Skep__BackupRepository r = *backup_repository(f.s);

    backup_forget_refusal(&f.arena, &r);
    ck_assert_str_eq(r.error, "");
    ck_assert_str_eq(r.records[0]->error, "");
    ck_assert_str_eq(r.records[1]->error, "full");
    ck_assert_str_eq(backup_repository(f.s)->records[0]->error, "taken");
}

static void take_project_down(const char *fields)
{
    begin_at(LEVEL_6);
    add_service("db", fields);
    (void)store_records();
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_SERVICE, "db"), 0);
    (void)store_records();
}

TEST_LOOP(only_a_written_folder_outlasts_its_project, 0, 2)
{
    take_project_down(_i == 0 ? BIND("/srv/pg") PROJECT_ON("n1")
                              : BIND("/srv/pg") PROJECT_ON("n1") MOUNT "read_only=true");
    ck_assert_str_eq(found(), _i == 0 ? "/srv/pg@n1 " : "");
    add_service("renamed", BIND("/srv/pg") PROJECT_ON("n1"));
    ck_assert_str_eq(found(), "/srv/pg@n1 ");
}

TEST(a_folder_outlasts_its_project_also_if_a_reader_is_removed_last)
{
    add_service("web", BIND("/srv") PROJECT_ON("n1") MOUNT "read_only=true");
    take_project_down(BIND("/srv/pg") PROJECT_ON("n1"));
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_SERVICE, "web"), 0);
    ck_assert_str_eq(found(), "/srv@n1 ");
}

TEST(the_folder_of_a_project_that_is_down_follows_its_host_to_a_new_node)
{
    take_project_down(BIND("/srv/pg") PROJECT_ON("n1"));
    change(SKEP__KIND__KIND_NODE, "n1", "status.state=NODE_DOWN");
    ck_assert_str_eq(found(), "/srv/pg@n1 ");
    add(fixture_node(&f, "n2", "b"), "status.state=NODE_READY");
    (void)store_records();
    ck_assert_int_eq(fixture_remove(&f, SKEP__KIND__KIND_NODE, "n1"), 0);
    ck_assert_str_eq(found(), "/srv/pg@n2 ");
    change(SKEP__KIND__KIND_BACKUP_REPOSITORY, "r", "records[1].node_id=");
    ck_assert_str_eq(found(), "");
}

TEST(advice_quotes_what_a_shell_would_change)
{
    Skep__BackupItem item = SKEP__BACKUP_ITEM__INIT;

    item.name = (char *)"/srv/my $data";
    item.hostname = (char *)"a";
    ck_assert_str_eq(backup_item_word(&f.arena, &item), "\"/srv/my \\$data@a\"");
}
