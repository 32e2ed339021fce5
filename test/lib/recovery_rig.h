/* Sets up a former store and a present one for the tests of managerd/backups/core/import. */
#ifndef SKEP_TEST_LIB_RECOVERY_RIG_H
#define SKEP_TEST_LIB_RECOVERY_RIG_H

#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/level.h"
#include "managerd/backups/core/import/recovery.h"
#include "managerd/backups/core/items.h"
#include "managerd/backups/core/restore.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/validation/validate.h"
#include "managerd/model/volume_use.h"
#include "managerd/tasks/core/orchestrator/orchestrator.h"
#include "test/lib/catalog_of.h"
#include "test/lib/core_rig.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

#define KIND(NAME) SKEP__KIND__KIND_##NAME
#define MOUNT(name)                                                                                \
    "task.container.mounts[0].type=VOLUME task.container.mounts[0].target=/d "                     \
    "task.container.mounts[0].source=" name " "
#define IN_STACK(name)                                                                             \
    "annotations.labels[0].key=" STACK_LABEL " annotations.labels[0].value=" name " "
#define USES_SECRET(name)                                                                          \
    "task.container.secrets[0].secret_name=" name " task.container.secrets[0].file.name=s "
#define DUMP_ONLY IN_STACK("shop") MOUNT("rows") "backup.dump=x backup.schedule=off"
#define JOB "replicated_job.total_completions=1 replicated_job.max_concurrent=1 "

enum { ALL = 1000, ALL_BUT_LAST };

static struct fixture old;
static struct core_rig rig;
static struct fixture *const now = &rig.f;
static Skep__BackupRestoreRequest *request;
static Skep__BackupSnapshot *snapshots[32];
static size_t snapshot_count;
static Skep__BackupRun *run;
static struct err error;

static inline void add(struct fixture *f, void *object, const char *fields)
{
    spec_set_all(object, &f->arena, fields);
    ck_assert_msg(fixture_add(f, object) == 0, "%s", f->e.message);
}

static inline void edit(struct fixture *f, Skep__Kind kind, const char *id, const char *fields)
{
    void *object = fixture_edit(f, kind, id);

    spec_set_all(object, &f->arena, fields);
    ck_assert_int_eq(fixture_update(f, object), 0);
}

static inline void add_node(struct fixture *f, const char *name)
{
    add(f, fixture_node(f, arena_printf(&f->arena, "id-%s", name), name),
        "status.state=NODE_READY description.feature_level=5 description.engine.version=1");
}

static inline void add_repository(struct fixture *f)
{
    add(f, MESSAGE_NEW(&f->arena, backup_repository),
        "id=r access.repository=/r access.repository_id=abc");
}

static inline void add_service(struct fixture *f, const char *name, const char *fields)
{
    Skep__Service *s = fixture_service(f, name, name, 1);

    ck_assert_msg(control_validate_service(spec_service(&f->arena, name, fields), &f->arena,
                                           &s->spec, &error) == 0,
                  "%s", error.message);
    ck_assert_msg(control_validate_service_in(s->spec, f->s, "", &error) == 0, "%s", error.message);
    add(f, s, "waits_by_default=true");
}

static inline void add_volume(const char *name, const char *host, const char *service, int slot)
{
    const struct id id = volume_new_id(name, &old.prng);

    add(&old, MESSAGE_NEW(&old.arena, volume),
        arena_printf(
            &old.arena,
            "id=%s spec.annotations.name=%s holder.node_id=id-%s holder.hostname=%s seen_on=id-%s "
            "mark.identity=x mark.filled=true claims[0].service=%s claims[0].slot=%d",
            id.s, name, host, host, host, service, slot));
}

static inline void add_cluster(struct fixture *f, const char *id)
{
    store_tx_raise(f->tx, LEVEL_6);
    add(f, fixture_cluster(f, id), arena_printf(&f->arena, "root_ca.digest=%s", id));
}

static inline void setup(void)
{
    fixture_init(&old, 7);
    core_rig_init(&rig, &orchestrator_ops, orchestrator_new());
    add_cluster(&old, "former");
    add_cluster(now, "present");
    add_repository(&old);
    add_node(&old, "a");
    add_node(&old, "b");
    add_node(now, "x");
    request = MESSAGE_NEW(&old.arena, backup_restore_request);
    spec_set_all(&request->base, &old.arena, "access.repository=/r access.password=p");
}

static inline void teardown(void)
{
    orchestrator_free(rig.core);
    core_rig_deinit(&rig);
    fixture_deinit(&old);
}

/* Gives every item of the former state a snapshot, but the one of this name. */
static inline void back_up(const char *left_out)
{
    const struct backup_items all = backup_items_find(&old.arena, old.s);

    snapshot_count = 0;
    for (size_t i = 0; i < all.count; i++) {
        Skep__BackupSnapshot *s = MESSAGE_NEW(&old.arena, backup_snapshot);

        spec_set_all(&s->base, &old.arena, "id=s run_id=first taken_at=100");
        s->item = (Skep__BackupItem *)message_clone_arena(&old.arena, &all.items[i].item->base);
        if (left_out == NULL || strcmp(s->item->name, left_out) != 0)
            snapshots[snapshot_count++] = s;
    }
}

static inline struct core_env present_env(void)
{
    return (struct core_env){ .store = now->s, .wall_ns = now->wall_ns, .prng = &now->prng };
}

/* Applies at most `limit` transactions. Returns their number, or an error. */
static inline int recover(int limit)
{
    struct recovery_source source = { .request = request,
                                      .catalog =
                                          catalog_of(&old.arena, snapshots, snapshot_count) };
    const struct core_env env = present_env();
    struct recovery *r = NULL;
    int count = 0, rc = recovery_next_state(now->s, &source, &error);

    ck_assert(recovery_is_needed(now->s, request));
    if (rc == 0)
        rc = recovery_new(&env, &source, old.s, &r, &error);
    if (rc < 0)
        return rc;
    for (bool last = false; !last && count < limit; count++) {
        last = recovery_fill(r, now->s, now->tx);
        if (last && limit == ALL_BUT_LAST) {
            store_tx_clear(now->tx);
            break;
        }
        ck_assert_uint_le(message_measure(&store_tx_message(now->tx)->base).packed,
                          STORE_TX_BYTES_MAX);
        ck_assert_msg(fixture_apply(now, NULL, NULL) == 0, "%s", now->e.message);
    }
    run = (Skep__BackupRun *)message_clone_arena(&now->arena, &recovery_run(r)->base);
    recovery_free(r);
    return count;
}

/* Lets every job of the run succeed but one action for the item with this name. */
static inline void finish_failing_at(Skep__BackupStep__Action action, const char *failing)
{
    for (int pass = 0; run->ended_at == 0; pass++) {
        const struct core_env env = present_env();

        ck_assert_int_lt(pass, 20);
        for (size_t i = 0; i < run->n_steps; i++) {
            Skep__BackupStep *step = run->steps[i];

            if (step->state != SKEP__BACKUP_STEP__STATE__RUNNING || step->snapshot == NULL)
                continue;
            bool fails = failing != NULL && step->action == action &&
                         strcmp(step->snapshot->item->name, failing) == 0;

            spec_set_all(&step->base, &now->arena,
                         fails ? "state=FAILED error=damaged" : "state=DONE");
        }
        restore_advance(&env, &now->arena, run, now->tx);
        run = (Skep__BackupRun *)message_clone_arena(&now->arena, &run->base);
        ck_assert_int_eq(fixture_update(now, run), 0);
    }
}

static inline void recover_failing_at(Skep__BackupStep__Action action, const char *failing)
{
    ck_assert_msg(recover(ALL) > 0, "%s", error.message);
    finish_failing_at(action, failing);
}

static inline void recover_fully(const char *failing)
{
    recover_failing_at(SKEP__BACKUP_STEP__ACTION__FETCH, failing);
}

static inline bool is_started(const char *name)
{
    return store_service(now->s, name)->run_state == SKEP__RUN_STATE__RUN_ACTIVE;
}

static inline bool has_note(const char *text)
{
    for (size_t i = 0; i < run->n_notes; i++) {
        if (strstr(run->notes[i], text) != NULL)
            return true;
    }
    return false;
}

/* Returns "NAME@NODE " for each part that the run fetches. */
static inline const char *fetched(void)
{
    const char *text = "";

    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *s = run->steps[i];

        if (s->action == SKEP__BACKUP_STEP__ACTION__FETCH && s->node_id[0] != '\0')
            text = arena_printf(&now->arena, "%s%s@%s ", text, s->snapshot->item->name, s->node_id);
    }
    return text;
}

static inline void add_two_databases(void)
{
    add_service(&old, "db", IN_STACK("shop") MOUNT("orders"));
    add_service(&old, "wiki", IN_STACK("docs") MOUNT("pages"));
    add_volume("orders", "a", "db", 1);
    add_volume("pages", "b", "wiki", 1);
}

#endif
