/* Lets backups, checks and restores run beside all else, and checks K7: after the faults every run
 * ends, and the schedule backs up every volume. */
#include "common/text_list.h"
#include "managerd/model/restores.h"
#include "managerd/store/each.h"
#include "managerd/model/volume_use.h"
#include "managerd/volumes/core/plan.h"
#include "test/sim/mix/life.h"

enum { RUN_MS_MAX = 120 * 1000 };

void mix_backups_begin(struct life *l)
{
    sim_backups_init(&l->backups, l->disks);
    sim_backups_configure(&l->backups, life_pick(l, "*/5 * * * * *|*/20 * * * * *"), "");
}

void mix_backups_command(struct life *l)
{
    if (l->backups.core == NULL || !life_one_in(l, 4))
        return;
    const Skep__BackupRun *open = sim_backups_open(&l->backups);
    const char *what =
        life_pick(l, "type=BACKUP|type=CHECK|names[0]=data|data|data|wal|shard1|solo");
    bool restores = strchr(what, '=') == NULL;

    if (restores && l->has_accident)
        return; /* V5 and V6 do not know that data can come from a repository */
    if (!restores && open != NULL && life_one_in(l, 2))
        what = arena_printf(&l->arena, "cancel_id=%s", open->id);
    const Skep__Volume *data = disks_claimed(l->disks, "data");

    /* A restore and a move exclude each other, so they meet only in a refusal. */
    if (strcmp(what, "data") == 0 && data != NULL && volume_moving(data) != NULL)
        mix_note_moment(l, &l->members[DB], MIX_RESTORE);
    life_tell(l, "backup %s %s", restores ? "restore" : "run", what);
    if ((restores ? sim_backups_restore : sim_backups_request)(&l->backups, what) < 0)
        life_tell(l, "refused: %s", l->world.e.message);
}

static void await_runs(struct life *l)
{
    for (uint64_t ms = 0; sim_backups_open(&l->backups) != NULL && !life_is_broken(l); ms += 100) {
        world_run_ms(&l->world, 100);
        /* An upload waits for a mirror that has no current copy. */
        if (l->has_accident && ms == RUN_MS_MAX / 2)
            mix_mirror_follow_advice(l);
        if (ms > RUN_MS_MAX)
            life_break(l, "K7: a run does not end");
    }
}

void mix_backups_calm(struct life *l)
{
    if (l->backups.core == NULL)
        return;
    sim_backups_configure(&l->backups, "off", "");
    await_runs(l);
}

static bool has_move(const struct store *s)
{
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        if (volume_moving(v) != NULL)
            return true;
    }
    return false;
}

/* Returns a volume of the service that its host has replaced in a step that counts as failed. */
static const char *replaced_unreported(struct life *l, const Skep__Service *service)
{
    EACH_OBJECT (Skep__BackupRun, run, l->world.store, SKEP__KIND__KIND_BACKUP_RUN) {
        for (size_t i = 0; i < run->n_steps; i++) {
            const Skep__BackupStep *step = run->steps[i];

            if (step->action != BACKUP_ACTION(ACTIVATE) || step->state != BACKUP_STATE(FAILED) ||
                !text_list_has(step->service_ids, step->n_service_ids, service->id))
                continue;
            const char *name = step->snapshot->item->name;
            const Skep__Volume *v = disks_claimed(l->disks, name);
            const struct folder *f =
                v != NULL ? disks_folder(l->disks, v->holder->node_id, name, "") : NULL;

            if (f != NULL && strcmp(f->content.identity.s, step->copy_id) == 0)
                return name;
        }
    }
    return NULL;
}

/* If a restore has replaced only a part, or a host could not report that it has replaced a volume,
 * no task starts, and the manual says "Run the restore again" (docs/reference/restores.md). Any of
 * its volumes takes the others along. */
void mix_backups_repeat_restore(struct life *l, const Skep__Service *service)
{
    const Skep__BackupRun *run = restore_holding(l->world.store, service);
    const char *name =
        run != NULL ? run->steps[0]->snapshot->item->name : replaced_unreported(l, service);

    if (name == NULL)
        return;
    name = arena_strdup(&l->arena, name);
    /* The refusal of a restore during a move tells the operator to wait. */
    for (uint64_t ms = 0; has_move(l->world.store) && ms < RUN_MS_MAX; ms += 100)
        world_run_ms(&l->world, 100);
    life_tell(l, "backup restore %s, again", name);
    if (sim_backups_restore(&l->backups, name) < 0)
        life_break(l, "K7: a restore cannot be repeated: %s", l->world.e.message);
    await_runs(l);
}

void mix_backups_end(struct life *l)
{
    const struct store *s = l->world.store;
    int64_t since_ns = l->world.wall_ns;

    if (l->backups.core == NULL || life_is_broken(l))
        return;
    await_runs(l);
    sim_backups_configure(&l->backups, "* * * * * *", "");
    /* A former leader's clock may have been ahead. */
    world_run_ms(&l->world, l->has_skew ? 30 * 1000 : 3000);
    mix_backups_calm(l);
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o)) {
        const Skep__Volume *v = (const Skep__Volume *)o;

        if (v == disks_claimed(l->disks, volume_name(v)) && v->backed_up_at < since_ns)
            life_break(l, "K7: %s gets no backup", volume_name(v));
    }
}

bool mix_backups_concern(const struct life *l, const struct member *m, Skep__BackupRun__Type type)
{
    const Skep__BackupRun *run =
        l->backups.core != NULL ? sim_backups_last(&l->backups, type) : NULL;

    for (size_t i = 0; run != NULL && run->ended_at == 0 && i < run->n_steps; i++) {
        if (text_list_has(run->steps[i]->service_ids, run->steps[i]->n_service_ids, m->id.s))
            return true;
    }
    return false;
}
