/* Compares what a restore brings with what its operator expects and its services need. */
#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/model/title.h"
#include "common/text_list.h"
#include "managerd/backups/core/finder.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/restore_planner.h"
#include "managerd/backups/core/revisions.h"
#include "managerd/backups/core/words.h"
#include "managerd/model/protected.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

enum { GAPS_MAX = 100 };

/* ---- what it lacks ---- */

void planner_add_gap(struct planner *p, Skep__BackupItem *item, const char *reason)
{
    Skep__BackupGap *gap = MESSAGE_NEW(p->arena, backup_gap);

    gap->item = item;
    gap->reason = (char *)reason;
    if (p->gaps.count < GAPS_MAX)
        LIST_ADD(p->arena, p->gaps.count, p->gaps.items, gap);
}

/* Returns the newest backup in the range that has anything of the item's service or stack. */
static const struct catalog_backup *backup_of(const struct planner *p, const Skep__BackupItem *like)
{
    for (size_t i = 0; i < p->range.count; i++) {
        const Skep__BackupItem *item = p->range.snapshots[i]->item;

        if (item->type == ITEM(STATE) ||
            (like->stack[0] != '\0' && same(item->stack, like->stack)) ||
            (like->service[0] != '\0' && same(item->service, like->service)))
            return catalog_backup(p->q->catalog, p->range.snapshots[i]->run_id);
    }
    return NULL;
}

static const Skep__BackupGap *gap_for(const struct catalog_backup *b, const Skep__BackupItem *item)
{
    for (size_t i = 0; b != NULL && i < b->m.n_gaps; i++) {
        if (!b->m.gaps[i]->intended && same(b->m.gaps[i]->item->name, item->name))
            return b->m.gaps[i];
    }
    return NULL;
}

/* A backup names only one of the services that share a volume, and not always the same one. */
static bool was_in_its_place(const struct store *s, const Skep__BackupItem *stored,
                             const Skep__BackupItem *item)
{
    const Skep__Service *service = store_service_named(s, stored->service);

    return service != NULL && stored->target[0] != '\0' && same(stored->stack, item->stack) &&
           same(finder_volume_use(s, service, item->slot, item->name).target, stored->target);
}

/* Returns data that the backup has, that no service has now, and that may be the item's. Only the
 * operator can tell: data without a target may also have been left behind long before. */
static const Skep__BackupSnapshot *unplaced(const struct planner *p, const struct catalog_backup *b,
                                            const Skep__BackupItem *item)
{
    const Skep__BackupSnapshot *found = NULL;

    for (size_t i = 0; b != NULL && item->type == ITEM(VOLUME) && i < b->m.n_snapshots; i++) {
        const Skep__BackupItem *stored = b->m.snapshots[i]->item;
        const struct backup_item *present = backup_items_get(&p->all, stored->path);

        if (stored->type != item->type || (present != NULL && present->service_count > 0))
            continue;
        if (!same(stored->service, item->service) && was_in_its_place(p->env->store, stored, item))
            return b->m.snapshots[i];
        if (found == NULL && stored->target[0] == '\0' && same(stored->service, item->service) &&
            stored->slot == item->slot)
            found = b->m.snapshots[i];
    }
    return found;
}

static const char *key_of(const Skep__BackupItem *item)
{
    size_t size = strlen(item->stack);

    return strncmp(item->name, item->stack, size) == 0 && item->name[size] == '_'
               ? item->name + size + 1
               : item->name;
}

const char *planner_rename_advice(const struct planner *p, const Skep__BackupItem *item)
{
    for (size_t i = 0; item->type == ITEM(VOLUME) && i < p->range.count; i++) {
        const Skep__BackupItem *stored = p->range.snapshots[i]->item;
        bool own = item->service[0] != '\0' && stored->target[0] != '\0' &&
                   same(stored->service, item->service);
        bool alike = item->target[0] != '\0' && same(stored->target, item->target) &&
                     (same(stored->stack, item->stack) || same(key_of(stored), key_of(item)));

        if (stored->type != item->type || stored->slot != item->slot ||
            same(stored->name, item->name) || (!own && !alike))
            continue;
        const struct backup_item *present = backup_items_get(&p->all, stored->path);

        if (present != NULL && present->service_count > 0)
            continue;
        if (alike)
            return arena_printf(p->arena, "after a rename, restore with '--volume %s --as %s'",
                                stored->name, item->name);
        /* Files from another path may not fit, as after a major upgrade of a database. */
        return arena_printf(p->arena,
                            "its service had %s then, so first deploy the file that mounts that",
                            stored->name);
    }
    return NULL;
}

/* Data may stay as it is only if it exists, and is newer than the backup. Returns why that is not
 * so, or NULL. A rollback's services do not need a newer volume, even if it is lost. */
static const char *why_it_cannot_stay(const struct planner *p, const struct catalog_backup *b,
                                      const struct backup_item *it)
{
    if (p->copy != NULL || it->item->disposable)
        return NULL;
    /* Scripts restore a stack after `backup rm` of a part, so that fails only with protection. */
    if (catalog_has_lost(b, it->item) &&
        (p->q->request->revision != 0 || protected_project(p->env->store, it->item->stack) != NULL))
        return "its snapshot was removed from the backup";
    if (it->volume != NULL && volume_is_gone(p->env->store, it->volume) &&
        p->q->request->revision == 0)
        return "it is lost, and the backup does not have it";
    return NULL;
}

void planner_lacks(struct planner *p, const struct backup_item *it)
{
    const struct catalog_backup *b = backup_of(p, it->item);
    /* A rollback checks by itself that it reaches all data of its revision. */
    const Skep__BackupSnapshot *other =
        p->q->request->revision == 0 ? unplaced(p, b, it->item) : NULL;
    const Skep__BackupGap *gap = gap_for(b, it->item);
    const char *advice = planner_rename_advice(p, it->item);
    const char *why = why_it_cannot_stay(p, b, it);

    if (gap != NULL)
        planner_add_gap(p, it->item,
                        arena_printf(p->arena, "the backup lacks it (%s)", gap->reason));
    else if (other != NULL)
        planner_add_gap(p, it->item,
                        arena_printf(p->arena,
                                     "if %.40s was its name then, stop its service and run 'ctl "
                                     "backup restore --at %.12s --volume %s --as %s'",
                                     other->item->name, other->run_id, other->item->name,
                                     it->item->name));
    else if (why != NULL)
        planner_add_gap(p, it->item,
                        advice != NULL ? arena_printf(p->arena, "%s; %s", why, advice) : why);
    else
        planner_note(p, arena_printf(p->arena, "%s is not in the backup, and stays as it is%s%s.",
                                     it->item->name, advice != NULL ? "; " : "",
                                     advice != NULL ? advice : ""));
}

static bool is_asked_for(const struct planner *p, const Skep__Service *service)
{
    Skep__BackupItem named = SKEP__BACKUP_ITEM__INIT;

    named.type = p->q->request->volume[0] == '/' ? ITEM(FOLDER) : ITEM(VOLUME);
    named.name = p->q->request->volume;
    named.slot = 1;
    return planner_is_of_stack(p, service) ||
           (p->target_count == 0 && named.name[0] != '\0' &&
            restore_service_mounts(p->env->store, service, &named, true));
}

static bool has_part_of(const struct planner *p, const Skep__Service *service)
{
    for (const struct backup_item *it = p->targets; it < p->targets + p->target_count; it++) {
        if (text_list_has(it->service_ids, it->service_count, service->id) &&
            restore_service_mounts(p->env->store, service, it->item, true))
            return true;
    }
    return false;
}

/* Returns the item's former data, unless the chosen backup is older than that. */
static const Skep__BackupSnapshot *former_in_range(const struct planner *p,
                                                   const struct backup_item *it)
{
    return it->record != NULL && it->record->former != NULL
               ? restore_newest_of(p->range, it->record->former->identity)
               : NULL;
}

void planner_find_gaps(struct planner *p)
{
    const struct store *s = p->env->store;
    const struct backup_gaps present = backup_gaps_find(p->arena, s, &p->all);

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        const struct backup_item *it =
            is_asked_for(p, service) ? backup_items_dump(&p->all, service) : NULL;
        const Skep__BackupSnapshot *dump =
            it != NULL ? restore_newest(p->range, it->item->path) : NULL;

        if (dump != NULL && !has_part_of(p, service) &&
            restore_lacks_files(s, &p->all, service, p->range))
            planner_add_gap(
                p, dump->item,
                arena_printf(p->arena, "the backup has only its dump; %s",
                             backup_dump_advice(p->arena, dump, former_in_range(p, it))));
    }
    for (size_t i = 0; p->q->request->stack[0] != '\0' && i < present.count; i++) {
        const Skep__BackupGap *gap = present.items[i];
        bool is_target = false;

        for (size_t k = 0; k < p->target_count; k++)
            is_target |= same(p->targets[k].item->name, gap->item->name);
        if (is_target || !same(gap->item->stack, p->q->request->stack))
            continue;
        if (gap->intended)
            planner_note(p, arena_printf(p->arena, "%s stays as it is, because %s.",
                                         gap->item->name, gap->reason));
        else
            planner_add_gap(p, gap->item,
                            arena_printf(p->arena, "it is not backed up, because %s", gap->reason));
    }
}

/* ---- what may not fit ---- */

static void warn(struct planner *p, const char *note)
{
    planner_note(p, note);
    p->misfit = true;
}

static void offer_revision(struct planner *p, const Skep__ServiceSpec *spec, const char *run_id)
{
    const char *stack = compose_label(spec, STACK_LABEL), *name = spec->annotations->name;

    if (stack == NULL || !volume_name_valid(stack) || p->q->request->access != NULL) {
        warn(p, arena_printf(p->arena,
                             "To run what ran then, see 'ctl service history %s', and use 'ctl "
                             "service rollback --to'.",
                             name));
        return;
    }
    warn(p,
         arena_printf(p->arena,
                      "The data may not fit these services. To get the backup's services and "
                      "secrets with it, run 'ctl %s %s%s', and then 'ctl backup restore --stack "
                      "%s --at %.12s', which takes back all of the stack's volumes and folders.",
                      compose_label(spec, PROJECT_LABEL) != NULL ? "compose -p" : "stack rm", stack,
                      compose_label(spec, PROJECT_LABEL) != NULL ? " down" : "", stack, run_id));
}

/* Whoever follows the offer removes a stack that works. */
static void review_images(struct planner *p, const struct catalog_backup *b, const char *service)
{
    const struct restore_range all = { p->q->catalog->snapshots, p->q->catalog->snapshot_count };

    for (size_t i = 0; i < b->m.n_revisions; i++) {
        const Skep__BackupRevision *r = b->m.revisions[i];

        if (same(r->service, service) && image_name_is_cluster(r->image) &&
            restore_newest(
                all, arena_printf(p->arena, "/skep/images/%s", image_name_hex(r->image))) == NULL)
            warn(p, arena_printf(p->arena,
                                 "That image of %s is in no backup. Before you go back to it, see "
                                 "that 'ctl image ls' shows it on a node.",
                                 service));
    }
}

static void review_services(struct planner *p, const struct restore_part *part)
{
    const struct store *s = p->env->store;
    const struct catalog_backup *b = catalog_backup(p->q->catalog, part->snapshot->run_id);
    const Skep__ServiceSpec *changed = NULL;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE);
         o != NULL && b != NULL; o = store_next(s, o)) {
        const Skep__Service *service = (const Skep__Service *)o;

        if (!backup_service_concerns(service->spec, part->snapshot->item) &&
            !text_list_has(part->service_ids, part->service_count, service->id))
            continue;
        const char *change = backup_revision_change(p->arena, s, service, b);

        if (change == NULL)
            continue;
        warn(p, arena_printf(p->arena, "Service %s %s.", object_name(o), change));
        review_images(p, b, object_name(o));
        changed = service->spec;
    }
    if (changed != NULL)
        offer_revision(p, changed, part->snapshot->run_id);
}

static void review_users(struct planner *p, const struct restore_part *part)
{
    const struct store *s = p->env->store;
    const Skep__BackupItem *item = part->snapshot->item;
    const Skep__Volume *v = part->volume_id != NULL ? store_volume(s, part->volume_id) : NULL;
    const char *stack = p->q->request->stack;

    if (stack[0] == '\0')
        stack = v != NULL && v->stack[0] != '\0' ? v->stack : item->stack;
    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (restore_reaches_other(s, part, stack, service))
            warn(p, arena_printf(p->arena, "This also replaces %s for %s.", item->name,
                                 title_of_service(service->spec).s));
    }
}

void planner_review_age(struct planner *p, const Skep__BackupSnapshot *snapshot)
{
    const struct catalog_backup *b = backup_of(p, snapshot->item);
    const Skep__BackupGap *gap = gap_for(b, snapshot->item);

    if (gap != NULL && !same(b->m.run_id, snapshot->run_id))
        warn(p, arena_printf(p->arena, "%s is taken from %s, because backup %.12s lacks it: %s.",
                             snapshot->item->name, backup_snapshot_text(p->arena, snapshot),
                             b->m.run_id, gap->reason));
}

/* A backup can have a volume's old and new name. Either may be the one with the real data. */
static void review_place(struct planner *p, const Skep__BackupSnapshot *snapshot)
{
    const struct catalog_backup *b = catalog_backup(p->q->catalog, snapshot->run_id);
    const Skep__BackupItem *item = snapshot->item;

    for (size_t i = 0; b != NULL && item->type == ITEM(VOLUME) && i < b->m.n_snapshots; i++) {
        const Skep__BackupItem *stored = b->m.snapshots[i]->item;

        if (stored->type == item->type && stored->slot == item->slot &&
            !same(stored->name, item->name) && !same(stored->path, snapshot->stored_path) &&
            was_in_its_place(p->env->store, stored, item))
            warn(
                p,
                arena_printf(
                    p->arena,
                    "At the time of this backup, %s had %s at %s, and not %s. To take that data, "
                    "stop the service and run 'ctl backup restore --at %.12s --volume %s --as %s'.",
                    stored->service, stored->name, stored->target, item->name, snapshot->run_id,
                    backup_item_word(p->arena, stored), backup_item_word(p->arena, item)));
    }
}

static void review_data(struct planner *p, const Skep__BackupSnapshot *snapshot)
{
    const struct backup_item *it = backup_items_get(&p->all, snapshot->item->path);
    const Skep__BackupRecord *record = it != NULL ? it->record : NULL;
    const Skep__BackupSnapshot *present = it != NULL ? restore_unsaved(p->env->store, it) : NULL;

    planner_review_age(p, snapshot);
    review_place(p, snapshot);
    if (present != NULL && present->identity[0] != '\0' && p->q->request->run_id[0] == '\0' &&
        !backup_same_origin(present->identity, snapshot->identity))
        warn(p, arena_printf(p->arena,
                             "%s was restored from backup %.12s, and this backup has other data, "
                             "of %s.",
                             snapshot->item->name, present->run_id,
                             backup_snapshot_text(p->arena, snapshot)));
    if (record != NULL && record->former != NULL &&
        !backup_same_origin(record->former->identity, snapshot->identity))
        warn(p,
             arena_printf(p->arena, "In this backup, %s %s. %s.", snapshot->item->name,
                          backup_change_text(record->former, snapshot->size_bytes, snapshot->files),
                          backup_change_advice(p->arena, p->env->store, record)));
}

/* Whoever repeats the command that has brought a stack back may only mean to finish that. */
static void review_repetition(struct planner *p)
{
    const Skep__BackupRun *last = NULL;

    EACH_OBJECT (Skep__BackupRun, run, p->env->store, SKEP__KIND__KIND_BACKUP_RUN) {
        if (run->type >= RUN(RESTORE) && run->drill == NULL &&
            (last == NULL || run->meta->version > last->meta->version))
            last = run;
    }
    if (last != NULL && last->type == RUN(RECOVERY) && backup_run_state(last) == RUN_FAILED &&
        p->q->request->stack[0] != '\0' && last->steps[0]->snapshot != NULL &&
        same(last->steps[0]->snapshot->item->stack, p->q->request->stack))
        warn(p, "All services of the stack have been started since it was brought back. This "
                "replaces their data once more, and sets aside what they have written since.");
}

void planner_review(struct planner *p)
{
    const char *clock = catalog_clock_note(p->arena, p->q->catalog);

    if (clock != NULL)
        planner_note(p, clock);
    if (p->copy == NULL)
        review_repetition(p);
    for (size_t i = 0; p->q->request->as_volume[0] == '\0' && i < p->part_count; i++) {
        if (p->parts[i].snapshot->item->type == ITEM(IMAGE))
            continue;
        review_users(p, &p->parts[i]);
        review_data(p, p->parts[i].snapshot);
        if (!p->parts[i].snapshot->item->disposable && p->q->request->revision == 0)
            review_services(p, &p->parts[i]);
    }
}
