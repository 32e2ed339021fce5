/* Compares what a recovery brings with what the former cluster had, and the repository has. */
#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/title.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/import/internal.h"
#include "managerd/backups/core/revisions.h"
#include "managerd/backups/core/words.h"
#include "managerd/model/database.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"

#define TYPE(NAME) SKEP__BACKUP_ITEM__TYPE__##NAME

/* ---- data that is in no backup ---- */

static bool folder_is_item(const struct import *im, const char *service_id, const char *path)
{
    for (size_t i = 0; i < im->items.count; i++) {
        const struct backup_item *it = &im->items.items[i];

        if (it->item->type == TYPE(FOLDER) && bind_path_below(path, it->item->name) != NULL &&
            text_list_has(it->service_ids, it->service_count, service_id))
            return true;
    }
    return false;
}

static void note_other_binds(struct import *im, const struct import_service *s)
{
    const Skep__ContainerSpec *c = s->spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const char *path = bind_data_path(im->arena, s->spec, c->mounts[i]);

        if (path != NULL && !folder_is_item(im, s->former->id, path))
            import_note(im, "service %s mounts %s of its host, which is not part of the backups",
                        s->spec->annotations->name, path);
    }
}

/* A stack that was only taken down still has its volumes. */
static bool has_present_data(const struct import *im, const char *service)
{
    EACH_OBJECT (Skep__Volume, v, im->env->store, KIND(VOLUME)) {
        if (volume_has_claim(v, service, 1) && !v->anonymous && !volume_is_gone(im->trial, v))
            return !im->only_data;
    }
    return false;
}

/* Keeps the part's service stopped. Without a snapshot's id, the step lets an operator start it. */
static void hold_for_dump(struct import *im, struct restore_part part)
{
    Skep__BackupSnapshot *dump = arena_dup(im->arena, part.snapshot, sizeof(*dump));
    bool exists = dump->id[0] != '\0';
    /* When all services of a stack run, the same command replaces their data again. */
    const char *error = arena_printf(
        im->arena,
        "the backup has %s; run 'ctl service start %s', %s, and repeat this command if other "
        "services stay stopped",
        exists ? "only its dump" : "neither its files nor its dump", dump->item->name,
        exists ? backup_dump_advice(im->arena, dump, import_former_data(im, dump->item->path))
               : "which begins without data");

    dump->id = (char *)"";
    part.snapshot = dump;
    import_add_failure(im, &part, error);
}

/* Returns false if the service relies on a dump, because the backup has none of its files. */
static bool review_dump(struct import *im, const struct import_service *s)
{
    const char *name = s->spec->annotations->name;
    const struct backup_item *it = backup_items_dump(&im->items, s->former);

    if (it == NULL)
        return true;
    const struct restore_part part = import_part_of(im, it);
    bool has_files = !restore_lacks_files(im->former, &im->items, s->former, im->range);
    bool has_dump = part.snapshot->id[0] != '\0';

    if (!import_is_wanted(im, &part, false))
        return has_files;
    if (!has_files && !has_present_data(im, name)) {
        hold_for_dump(im, part);
        return false;
    }
    if (has_dump && has_files)
        import_note(im, "the dump of service %s is not loaded; restic has it under %s", name,
                    it->item->path);
    else if (has_dump)
        import_note(
            im, "service %s keeps its present data; to go back, %s", name,
            backup_dump_advice(im->arena, part.snapshot, import_former_data(im, it->item->path)));
    return true;
}

static void review_gap(struct import *im, const struct import_service *s,
                       const Skep__BackupGap *gap)
{
    struct backup_item it = { .item = import_copy(im, gap->item),
                              .node_id = "",
                              .service_ids = (char **)&s->former->id,
                              .service_count = 1 };

    /* No snapshot has this path. It lets a request that continues this one find the step. */
    it.item->path = arena_printf(im->arena, "%s:%s", gap->item->service, gap->item->name);
    const struct restore_part part = import_part_of(im, &it);

    if (part.snapshot->id[0] == '\0' && import_is_wanted(im, &part, false))
        import_add_failure(im, &part,
                           arena_printf(im->arena,
                                        "it is in no backup; provide the folder, run 'ctl service "
                                        "start %s', and repeat this command",
                                        gap->item->service));
}

static void review_service(struct import *im, const struct import_service *s,
                           const struct backup_gaps *gaps)
{
    note_other_binds(im, s);
    /* A single stack comes back on hosts that still have its folders. */
    if (!review_dump(im, s) || !import_is_whole(im))
        return;
    for (size_t i = 0; i < gaps->count; i++) {
        const Skep__BackupGap *gap = gaps->items[i];

        if (gap->intended || strcmp(gap->item->service, s->spec->annotations->name) != 0)
            continue;
        if (gap->item->type == TYPE(FOLDER))
            review_gap(im, s, gap);
        else if (strstr(gap->item->name, "{{") != NULL)
            import_note(im, "the volumes %s of service %s do not come back", gap->item->name,
                        gap->item->service);
    }
}

/* ---- data of another moment ---- */

static void review_part(struct import *im, const struct restore_part *part)
{
    const Skep__BackupSnapshot *s = part->snapshot, *state = im->source->state;
    const struct catalog_backup *b = catalog_backup(im->source->catalog, s->run_id);
    const char *deleted = backup_deleted_stack(im->env->store, s, s->item->name);
    char age[TEXT_SHORT_MAX];

    if (deleted != NULL)
        import_note(im,
                    "the deleted volume %s is newer than this backup; 'ctl volume undelete %s' "
                    "brings it back, and sets the restored data aside",
                    s->item->name, deleted);
    if (s->item->type == TYPE(IMAGE) || strcmp(s->run_id, state->run_id) == 0 || b == NULL)
        return;
    if (b > catalog_backup(im->source->catalog, state->run_id))
        import_note(im, "the data of %s is from the earlier backup %.12s (%s)", s->item->name,
                    s->run_id, text_format_ago(age, im->env->wall_ns - s->taken_at));
    for (size_t i = 0; !s->item->disposable && i < im->service_count; i++) {
        const Skep__Service *service = im->services[i].former;
        const char *change = backup_service_concerns(service->spec, s->item)
                                 ? backup_revision_change(im->arena, im->former, service, b)
                                 : NULL;

        if (change != NULL)
            import_note(im,
                        "service %s %s, so %s may not fit it; --at %.12s brings both of one time",
                        object_name(&service->base), change, s->item->name, s->run_id);
    }
}

/* ---- data that others use ---- */

/* A volume may have been taken over while the stack was down. Folders are often shared on purpose,
 * so there only a server counts, which would keep the stack's own from starting. */
static bool is_in_the_way(const struct import *im, const struct restore_part *part,
                          const Skep__Service *other)
{
    const Skep__Volume *v =
        part->volume_id != NULL ? store_volume(im->trial, part->volume_id) : NULL;
    bool found = v != NULL && !volume_is_gone(im->trial, v);

    for (size_t i = 0; i < part->service_count && !found; i++)
        found = database_collision(store_service(im->former, part->service_ids[i])->spec, 1,
                                   other->spec, 1) != NULL;
    return found && other->run_state != SKEP__RUN_STATE__RUN_STOPPED;
}

/* The whole request is refused, because a part of the data would not fit the rest. */
static void review_users(struct import *im, const struct restore_part *part)
{
    const char *name = part->snapshot->item->name;

    EACH_OBJECT (Skep__Service, other, im->trial, KIND(SERVICE)) {
        if (im->rc < 0 || !restore_reaches_other(im->trial, part, im->stack, other))
            continue;
        if (is_in_the_way(im, part, other))
            im->rc = err_set(im->e, ERR_PRECONDITION,
                             "cannot restore %.60s: %s uses it; to replace its data, first run "
                             "'ctl service stop %s'",
                             name, title_of_service(other->spec).s, object_name(&other->base));
        import_note(im, "this also replaces %s for %s", name, title_of_service(other->spec).s);
        im->misfit = true;
    }
}

/* ---- data that stays in the repository ---- */

static bool is_brought(const struct import *im, const Skep__BackupSnapshot *s)
{
    for (size_t i = 0; i < im->part_count; i++) {
        if (strcmp(im->parts[i].snapshot->identity, s->identity) == 0)
            return true;
    }
    for (size_t i = 0; i < im->failure_count; i++) {
        if (strcmp(im->failures[i]->snapshot->identity, s->identity) == 0)
            return true;
    }
    return false;
}

static void note_left_behind(struct import *im)
{
    const struct catalog *c = im->source->catalog;
    const bool *is_last = backup_find_last(im->arena, c);

    for (size_t i = im->source->first; i < c->snapshot_count; i++) {
        const Skep__BackupSnapshot *s = c->snapshots[i];

        if (!is_last[i] || !backup_item_is_files(s->item) || is_brought(im, s) ||
            (!import_is_whole(im) && strcmp(s->item->stack, im->stack) != 0))
            continue;
        import_note(im,
                    "the repository also has other data as %s, of %s, which does not come back; "
                    "'ctl backup restore --volume %s --at %.12s --as NAME' gets it",
                    s->item->name, backup_snapshot_text(im->arena, s),
                    backup_item_word(im->arena, s->item), s->run_id);
    }
}

void import_review(struct import *im)
{
    const struct backup_gaps gaps = backup_gaps_find(im->arena, im->former, &im->items);

    for (size_t i = 0; i < im->service_count; i++)
        review_service(im, &im->services[i], &gaps);
    for (size_t i = 0; i < im->part_count; i++)
        review_part(im, &im->parts[i]);
    for (size_t i = 0; i < im->part_count && !import_is_whole(im); i++)
        review_users(im, &im->parts[i]);
    if (!im->only_data)
        note_left_behind(im);
}
