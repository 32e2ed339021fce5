/* Finds the problems of a cluster that has a backup repository. An item that has failed and one
 * that is overdue have the same code, so that one fault is one message. */
#include <string.h>

#include "common/model/disk_reserve.h"
#include "common/model/node.h"
#include "managerd/backups/core/drill_records.h"
#include "managerd/backups/core/items.h"
#include "managerd/backups/core/words.h"
#include "managerd/health/core/problems/scan.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/restores.h"

#define ITEM(name) SKEP__BACKUP_ITEM__TYPE__##name

static bool is_lost(const Skep__Node *node)
{
    return node != NULL && node_is_down(node) && !node_is_retired(node);
}

static bool has_lost_node(const struct store *s)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        if (is_lost((const Skep__Node *)o))
            return true;
    }
    return false;
}

/* Tells whether the item cannot be backed up for a reason that is listed as node-down. A dump or
 * image that was on a lost node has no node. */
static bool awaits_host(const struct store *s, const struct backup_item *it)
{
    if (it->item->type == ITEM(STATE))
        return false;
    if (it->node_id[0] != '\0')
        return is_lost(store_node(s, it->node_id));
    return has_lost_node(s);
}

static const ProtobufCMessage *subject_of(const struct store *s, const struct backup_item *it,
                                          enum problem_code *ret_code)
{
    if (it->volume != NULL) {
        *ret_code = PROBLEM_VOLUME_BACKUP_OLD;
        return &it->volume->base;
    }
    if (it->item->type != ITEM(IMAGE) && it->service_count > 0) {
        *ret_code = PROBLEM_SERVICE_BACKUP_OLD;
        return store_get(s, SKEP__KIND__KIND_SERVICE, it->service_ids[0]);
    }
    *ret_code = PROBLEM_CLUSTER_BACKUP_OLD;
    return store_first(s, SKEP__KIND__KIND_CLUSTER);
}

/* Returns the words that name the item within its subject. */
static const char *part_text(struct arena *a, const Skep__BackupItem *item)
{
    if (item->type == ITEM(FOLDER) || item->type == ITEM(IMAGE))
        return arena_printf(a, " of %s", item->name);
    return item->type == ITEM(DUMP) ? " of its dump" : "";
}

static void find_in_item(struct scan *s, const struct backup_item *it, const struct zone *zone)
{
    const Skep__BackupRecord *r = it->record;
    enum problem_code code;

    if (r == NULL || (r->error[0] == '\0' && !backup_item_is_overdue(it, zone, s->now_ns)) ||
        awaits_host(s->store, it))
        return;
    const char *part = part_text(s->arena, it->item);
    const char *last = "No backup has succeeded yet";

    if (r->succeeded_at > 0)
        last = arena_printf(s->arena, "The last good backup was made %s",
                            scan_when(s, r->succeeded_at));
    scan_subject(s, subject_of(s->store, it, &code));
    bool failed = r->error[0] != '\0';
    Skep__Problem *p = scan_report(
        s, code, arena_printf(s->arena, "has %s backup%s", failed ? "a failed" : "no recent", part),
        "%s%s", failed ? r->error : last, failed && it->stopped ? ". Start the service first" : "");

    if (failed && it->node_id[0] != '\0') /* errors speak of "this host" */
        scan_detail(s, p,
                    it->item->type == ITEM(IMAGE) ? "The backup was tried on %s"
                                                  : "The data is on %s",
                    scan_node_name(s, it->node_id));
    if (failed)
        scan_detail(s, p, "%s", last);
    scan_refer(s, p, "ctl backup run");
}

static void find_changed_data(struct scan *s, const struct backup_item *it)
{
    const Skep__BackupRecord *r = it->record;
    enum problem_code code;

    if (r == NULL || r->former == NULL || (it->volume == NULL && it->service_count == 0))
        return;
    if (r->former->source[0] != '\0' &&
        strcmp(r->former->source, backup_item_source(s->arena, s->store, it, &(int64_t){ 0 })) == 0)
        return; /* it is back, and its next backup corrects the record */
    scan_subject(s, subject_of(s->store, it, &code));
    scan_report(s, it->volume != NULL ? PROBLEM_VOLUME_DATA_CHANGED : PROBLEM_SERVICE_DATA_CHANGED,
                arena_printf(s->arena, "%s%s",
                             backup_change_text(r->former, r->size_bytes, r->files),
                             it->volume != NULL ? ""
                             : it->item->type == ITEM(DUMP)
                                 ? " in its dump"
                                 : arena_printf(s->arena, " in %s", it->item->name)),
                "%s", backup_change_advice(s->arena, s->store, r));
}

static void find_gaps(struct scan *s, const struct backup_items *all)
{
    const struct backup_gaps gaps = backup_gaps_find(s->arena, s->store, all);

    for (size_t i = 0; i < gaps.count && !gaps.items[i]->intended; i++) {
        const Skep__BackupItem *item = gaps.items[i]->item;
        const ProtobufCMessage *service =
            store_find_name(s->store, SKEP__KIND__KIND_SERVICE, item->service);

        /* An unfinished restore is a problem of its own. */
        if (restore_has_left_stopped(s->store, (const Skep__Service *)service) ||
            restore_holds_volume(s->store, item->name))
            continue;
        scan_subject(s, service);
        scan_report(s, PROBLEM_NOT_BACKED_UP, "has data that is in no backup",
                    "%s is left out, because %s. %s", item->name, gaps.items[i]->reason,
                    backup_gap_advice(s->arena, s->store, item));
    }
}

/* A message about a service leaves out the details, which have log lines here. */
static void find_in_drill(struct scan *s, const Skep__BackupDrill *d, const struct zone *zone)
{
    const Skep__BackupDrill *verdict = drill_record(backup_repository(s->store), d->stack, false);
    const Skep__Service *service = store_service_named(s->store, d->service);
    Skep__Problem *p = NULL;

    if (service == NULL && (service = drill_first_service(s->store, d->stack)) == NULL)
        return;
    scan_subject(s, &service->base);
    if (d->outcome == DRILL_OUTCOME(FAILED))
        p = scan_report(s, PROBLEM_BACKUP_DRILL_FAILED, "is in a project that failed its drill",
                        "With backup %.12s, %.250s", d->backup_id, d->error);
    else if (d->outcome == DRILL_OUTCOME(UNTRIED) &&
             drill_due_ns(s->store, verdict, zone) < s->now_ns - DAY_NS)
        p = scan_report(s, PROBLEM_BACKUP_DRILL_OLD, "is in a project whose drill is overdue",
                        "The last attempt says nothing about the backup: %s", d->error);
    for (size_t i = 0; p != NULL && i < d->n_log_lines; i++)
        scan_explain(s, p, "%s\"%s\"", i == 0 ? "Its last log lines: " : "", d->log_lines[i]);
    if (p != NULL)
        scan_refer(s, p, "ctl backup drill %s", shell_quote(s->arena, d->stack));
}

/* ---- room ---- */

static bool has_open_run(const struct store *s)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_BACKUP_RUN); o != NULL;
         o = store_next(s, o)) {
        if (((const Skep__BackupRun *)o)->ended_at == 0)
            return true;
    }
    return false;
}

/* Only volumes are measured between backups. */
static uint64_t copy_bytes(const struct backup_item *it)
{
    if (it->volume != NULL && it->volume->size_bytes > 0)
        return it->volume->size_bytes;
    bool is_copied = it->volume != NULL || it->item->type == ITEM(FOLDER);

    return is_copied && it->record != NULL ? it->record->size_bytes : 0;
}

/* A node copies one group at a time. */
static void find_in_room(struct scan *s, const struct backup_items *all,
                         const struct backup_item *it)
{
    const Skep__NodeHealth *health = facts_heartbeat(s->facts, it->node_id);
    char needed_text[TEXT_SHORT_MAX], free_text[TEXT_SHORT_MAX];

    if (health == NULL || health->disk == NULL || copy_bytes(it) == 0)
        return;
    uint64_t needed_bytes = disk_reserve_bytes(health->disk->size_bytes);

    for (const struct backup_item *other = all->items; other < all->items + all->count; other++) {
        if (strcmp(other->node_id, it->node_id) == 0 && strcmp(other->group, it->group) == 0)
            needed_bytes += copy_bytes(other);
    }
    if (needed_bytes <= health->disk->free_bytes)
        return;
    s->id = it->node_id;
    s->name = scan_node_name(s, it->node_id);
    scan_report(s, PROBLEM_BACKUP_NO_ROOM, "has no room for the copy that a backup makes",
                "A copy of %s needs %s, and %s are free, so the backup may fail", it->item->name,
                text_format_bytes(needed_text, (int64_t)needed_bytes),
                text_format_bytes(free_text, (int64_t)health->disk->free_bytes));
}

/* ---- hosts ---- */

/* A node without data would fail only in a restore, or when data has moved to it. */
static void find_unprepared(struct scan *s, const struct backup_items *all,
                            const Skep__NodeHealth *health)
{
    bool has_data = false;

    if (health->lacks == NULL || health->lacks->text[0] == '\0')
        return;
    s->id = health->node_id;
    s->name = scan_node_name(s, health->node_id);
    if (scan_is_open(s, PROBLEM_MANAGER_UNPREPARED))
        return;
    for (size_t i = 0; i < all->count && !has_data; i++)
        has_data = strcmp(all->items[i].node_id, health->node_id) == 0;
    Skep__Problem *p = scan_report(s, PROBLEM_NODE_UNPREPARED, "lacks what backups need", "%s",
                                   health->lacks->text);

    if (!has_data)
        p->severity = SKEP__PROBLEM__SEVERITY__NOTICE;
}

/* ---- the repository ---- */

void find_in_backups(struct scan *s, const void *object)
{
    const Skep__BackupRepository *r = backup_repository(s->store);

    (void)object;
    if (r == NULL)
        return;
    if (r->rehearsal) {
        scan_report(s, PROBLEM_REHEARSAL, "is the rehearsal of a recovery",
                    "It makes no backup, orders no certificate and sends no message");
        return;
    }
    const struct backup_items all = backup_items_find(s->arena, s->store);
    struct zone *zone = ARENA_NEW(s->arena, struct zone);
    bool has_copies = has_open_run(s->store); /* they would count twice */

    if (r->error[0] != '\0')
        scan_refer(s,
                   scan_report(s, PROBLEM_BACKUP_FAILED, "cannot use its backup repository",
                               "%s. Correct that first", r->error),
                   "ctl backup run");
    else if (r->check_error[0] != '\0')
        scan_refer(s,
                   scan_report(s, PROBLEM_BACKUP_CHECK_FAILED,
                               "has backups that failed their check",
                               "%s. No old backup is removed until a check passes", r->check_error),
                   "ctl backup check");
    if (all.truncated)
        scan_report(s, PROBLEM_CLUSTER_BACKUP_OLD, "has data that is in no backup",
                    "A backup holds %d volumes, folders, dumps and images. Leave some out with "
                    "--backup-schedule off",
                    BACKUP_ITEMS_MAX);
    backup_load_zone(r, s->facts->load_zone, zone);
    find_gaps(s, &all);
    for (size_t i = 0; i < r->n_drills; i++)
        find_in_drill(s, r->drills[i], zone);
    for (size_t i = 0; i < all.count; i++) {
        find_changed_data(s, &all.items[i]);
        if (r->error[0] == '\0')
            find_in_item(s, &all.items[i], zone);
        if (!has_copies)
            find_in_room(s, &all, &all.items[i]);
    }
    for (size_t i = 0; i < s->facts->health->n_nodes; i++)
        find_unprepared(s, &all, s->facts->health->nodes[i]);
}

bool backups_hide_problem(const struct store *s, enum problem_code code, const char *id)
{
    const Skep__BackupRepository *r = backup_repository(s);
    CLEANUP_ARENA struct arena arena = { 0 };

    if (code == PROBLEM_BACKUP_NO_ROOM)
        return has_open_run(s);
    if (r == NULL || (code != PROBLEM_VOLUME_BACKUP_OLD && code != PROBLEM_SERVICE_BACKUP_OLD &&
                      code != PROBLEM_CLUSTER_BACKUP_OLD && code != PROBLEM_BACKUP_CHECK_FAILED))
        return false;
    if (r->error[0] != '\0')
        return true;
    if (!has_lost_node(s))
        return false;
    const struct backup_items all = backup_items_find(&arena, s);

    for (size_t i = 0; i < all.count; i++) {
        enum problem_code own;
        const char *subject_id = object_id(subject_of(s, &all.items[i], &own));

        if (own == code && strcmp(subject_id, id) == 0 && awaits_host(s, &all.items[i]))
            return true;
    }
    return false;
}
