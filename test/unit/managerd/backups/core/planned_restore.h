/* Plans restores from a store and a list of snapshots. */
#ifndef SKEP_TEST_UNIT_MANAGERD_BACKUPS_CORE_PLANNED_RESTORE_H
#define SKEP_TEST_UNIT_MANAGERD_BACKUPS_CORE_PLANNED_RESTORE_H

#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "managerd/backups/core/internal.h"
#include "managerd/backups/core/restore.h"
#include "managerd/model/volume_use.h"
#include "test/lib/catalog_of.h"
#include "test/lib/fixture.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define MOUNT "spec.task.container.mounts[0]."
#define BIND(path) MOUNT "target=/d " MOUNT "source=" path " "
#define NAMED(name) BIND(name) MOUNT "type=VOLUME "
#define VOLUME(name)                                                                               \
    "item.type=VOLUME item.service=db item.slot=1 item.name=" name                                 \
    " item.path=/skep/volumes/" name " "
#define DUMP "item.type=DUMP item.service=pg item.name=pg item.path=/skep/dumps/pg"
#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcde"

static struct fixture f;
static Skep__BackupSnapshot *snapshots[8];
static size_t snapshot_count;
static const char *manifest; /* more fields of the newest one */
static Skep__BackupRun *run;
static bool confirmed;

static inline void add(void *object, const char *fields)
{
    spec_set_all(object, &f.arena, fields);
    ck_assert_msg(fixture_add(&f, object) == 0, "%s", f.e.message);
}

static inline void add_service(const char *name, const char *fields)
{
    add(fixture_service(&f, name, name, 1),
        arena_printf(&f.arena,
                     "spec.annotations.labels[0].key=" STACK_LABEL
                     " spec.annotations.labels[0].value=shop %s",
                     fields));
}

static inline void add_volume(const char *name, const char *fields)
{
    const struct id id = volume_new_id(name, &f.prng);

    add(MESSAGE_NEW(&f.arena, volume),
        arena_printf(&f.arena,
                     "id=%s spec.annotations.name=%s holder.node_id=n0 holder.hostname=n0 "
                     "seen_on=n0 claims[0].service=db claims[0].slot=1 %s",
                     id.s, name, fields));
}

static inline void add_snapshot(const char *fields)
{
    snapshots[snapshot_count] = MESSAGE_NEW(&f.arena, backup_snapshot);
    spec_set_all(&snapshots[snapshot_count++]->base, &f.arena,
                 arena_printf(&f.arena,
                              "id=s run_id=new taken_at=2 item.stack=shop item.hostname=n0 %s",
                              fields));
}

static inline void begin_at(uint32_t level)
{
    store_tx_raise(f.tx, level);
    add(fixture_cluster(&f, "cluster"), "");
    add(fixture_node(&f, "n0", "n0"), "description.feature_level=6");
    add(fixture_node(&f, "n1", "n1"), "description.feature_level=6");
}

static inline void begin_with_database(uint32_t level)
{
    begin_at(level);
    add_service("db", NAMED("data"));
    add_volume("data", "");
}

static inline void setup(void)
{
    fixture_init(&f, 1);
    snapshot_count = 0;
    manifest = "";
    confirmed = false;
}

static inline void teardown(void)
{
    fixture_deinit(&f);
}

/* Returns "PATH>NAME@NODE " for each part that the run fetches, or else the error. */
static inline const char *plan(const char *fields)
{
    Skep__BackupRestoreRequest request = SKEP__BACKUP_RESTORE_REQUEST__INIT;
    struct catalog *c = catalog_of(&f.arena, snapshots, snapshot_count);
    const struct restore_query q = { &request, c, confirmed };
    const struct core_env env = { .store = f.s, .wall_ns = f.wall_ns, .prng = &f.prng };
    const char *text = "";

    c->backups[0].manifest_id = "m";
    spec_set_all(&c->backups[0].m.base, &f.arena, manifest);
    spec_set_all(&request.base, &f.arena, fields);
    if (restore_plan_request(&env, &f.arena, &q, &run, &f.e) < 0)
        return f.e.message;
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupSnapshot *s = run->steps[i]->snapshot;

        if (run->steps[i]->action == SKEP__BACKUP_STEP__ACTION__FETCH)
            text = arena_printf(&f.arena, "%s%s>%s@%s ", text, s->stored_path, s->item->name,
                                run->steps[i]->node_id);
    }
    return text;
}

static inline void contains(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "%s", text);
}

static inline const char *notes(void)
{
    const char *text = "";

    for (size_t i = 0; i < run->n_notes; i++)
        text = arena_printf(&f.arena, "%s%s\n", text, run->notes[i]);
    return text;
}

/* Stores the run, lets its steps succeed, and returns its error. */
static inline const char *finish(void)
{
    const struct core_env env = { .store = f.s, .wall_ns = f.wall_ns, .prng = &f.prng };

    ck_assert_msg(fixture_add(&f, run) == 0, "%s", f.e.message);
    run = fixture_edit(&f, SKEP__KIND__KIND_BACKUP_RUN, run->id);
    for (size_t i = 0; i < run->n_steps; i++)
        run->steps[i]->state = SKEP__BACKUP_STEP__STATE__DONE;
    restore_advance(&env, &f.arena, run, f.tx);
    ck_assert_int_ne(run->ended_at, 0);
    return run->error;
}

#endif
