#include "managerd/model/restores.h"

#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "common/text_match.h"
#include "managerd/model/backup_settings.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

#define ADVICE "wait for that, or run 'ctl backup run --cancel'"

const Skep__BackupRun *restore_under_way(const struct store *s)
{
    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (run->ended_at == 0 && (run->type == SKEP__BACKUP_RUN__TYPE__RESTORE ||
                                   run->type == SKEP__BACKUP_RUN__TYPE__RECOVERY))
            return run;
    }
    return NULL;
}

bool drill_owns(const struct store *s, const char *name)
{
    CLEANUP_ARENA struct arena a = { 0 };

    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if (run->drill != NULL && text_begins(name, arena_printf(&a, DRILL_STACK "_", run->id)))
            return true;
    }
    return false;
}

bool restore_holds_volume(const struct store *s, const char *name)
{
    const Skep__BackupRun *run = restore_under_way(s);

    for (size_t i = 0; run != NULL && i < run->n_steps; i++) {
        const Skep__BackupSnapshot *snapshot = run->steps[i]->snapshot;

        if (snapshot != NULL && snapshot->item != NULL &&
            snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__VOLUME &&
            strcmp(snapshot->item->name, name) == 0)
            return true;
    }
    return false;
}

/* A recovery also leaves a service stopped for an image, or for data that has no backup. Only the
 * operator can provide those, and may then start it. */
static bool lacks_data(const Skep__BackupRun *run, const char *service_id)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if ((step->action == SKEP__BACKUP_STEP__ACTION__FETCH ||
             step->action == SKEP__BACKUP_STEP__ACTION__ACTIVATE) &&
            step->state != SKEP__BACKUP_STEP__STATE__DONE && step->snapshot->id[0] != '\0' &&
            step->snapshot->item->type != SKEP__BACKUP_ITEM__TYPE__IMAGE &&
            text_list_has(step->service_ids, step->n_service_ids, service_id))
            return true;
    }
    return run->type == SKEP__BACKUP_RUN__TYPE__RESTORE;
}

static bool has_start(const Skep__BackupRun *run, const char *service_id, bool only_failed)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action == SKEP__BACKUP_STEP__ACTION__START &&
            text_list_has(step->service_ids, step->n_service_ids, service_id))
            return !only_failed || step->state == SKEP__BACKUP_STEP__STATE__FAILED;
    }
    return false;
}

static const Skep__BackupRun *last_with_start(const struct store *s, const char *service_id,
                                              bool only_failed)
{
    const Skep__BackupRun *last = NULL;

    EACH_OBJECT (Skep__BackupRun, run, s, SKEP__KIND__KIND_BACKUP_RUN) {
        if ((last == NULL || run->meta->version >= last->meta->version) &&
            has_start(run, service_id, only_failed))
            last = run;
    }
    return last;
}

const Skep__BackupRun *restore_holding(const struct store *s, const Skep__Service *service)
{
    if (service->run_state != SKEP__RUN_STATE__RUN_STOPPED)
        return NULL;
    const Skep__BackupRun *run = last_with_start(s, service->id, false);

    return run != NULL && has_start(run, service->id, true) && lacks_data(run, service->id) ? run
                                                                                            : NULL;
}

bool restore_has_left_stopped(const struct store *s, const Skep__Service *service)
{
    return restore_holding(s, service) != NULL;
}

bool restore_lacks_folder(const struct store *s, const Skep__Service *service, const char *path)
{
    const Skep__BackupRun *run = service->run_state == SKEP__RUN_STATE__RUN_STOPPED
                                     ? last_with_start(s, service->id, false)
                                     : NULL;

    for (size_t i = 0; run != NULL && i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action == SKEP__BACKUP_STEP__ACTION__FETCH &&
            step->state == SKEP__BACKUP_STEP__STATE__FAILED &&
            step->snapshot->item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER &&
            strcmp(step->snapshot->item->name, path) == 0)
            return true;
    }
    return false;
}

const Skep__BackupRun *restore_last_of(const struct store *s, const Skep__Service *service)
{
    const Skep__BackupRun *run = last_with_start(s, service->id, false);

    return run != NULL && run->type == SKEP__BACKUP_RUN__TYPE__RESTORE ? run : NULL;
}

bool restore_has_restarted(const struct store *s, const Skep__Service *service, uint64_t version)
{
    const Skep__BackupRun *run = restore_last_of(s, service);

    return run != NULL && run->meta->version > version;
}

bool restore_decides_start(const struct store *s, const Skep__BackupRun *run)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        if (run->steps[i]->action != SKEP__BACKUP_STEP__ACTION__START)
            continue;
        const char *id = run->steps[i]->service_ids[0];

        if (store_service(s, id) != NULL && last_with_start(s, id, false) == run &&
            last_with_start(s, id, true) != NULL)
            return true;
    }
    return false;
}

bool restore_has_stopped_stack(const struct store *s, const char *stack)
{
    const Skep__BackupRun *run = restore_under_way(s);

    for (size_t i = 0; run != NULL && strcmp(run->stack, stack) == 0 && i < run->n_steps; i++) {
        if (run->steps[i]->action == SKEP__BACKUP_STEP__ACTION__STOP &&
            run->steps[i]->started_at != 0)
            return true;
    }
    return false;
}

/* A change in between could start the new code, or its migration, on the former data. */
int restore_check_stack(const struct store *s, const char *stack, struct err *e)
{
    const Skep__BackupRun *run = restore_under_way(s);

    if (run == NULL || stack == NULL || stack[0] == '\0' || strcmp(run->stack, stack) != 0)
        return 0;
    return err_set(e, ERR_PRECONDITION, "%.64s is being rolled back with its data; " ADVICE, stack);
}

int restore_check_volume(const struct store *s, const char *name, struct err *e)
{
    if (!restore_holds_volume(s, name))
        return 0;
    return err_set(e, ERR_PRECONDITION, "volume %.100s is being restored; " ADVICE, name);
}

int restore_check_start(const struct store *s, const Skep__Service *service, struct err *e)
{
    const Skep__BackupRun *run = restore_under_way(s);

    if (service->run_state != SKEP__RUN_STATE__RUN_STOPPED)
        return 0;
    for (size_t i = 0; run != NULL && i < run->n_steps; i++) {
        if (text_list_has(run->steps[i]->service_ids, run->steps[i]->n_service_ids, service->id))
            return err_set(e, ERR_PRECONDITION,
                           "service %.100s stays stopped until its data is restored; " ADVICE,
                           object_name(&service->base));
    }
    if (restore_has_left_stopped(s, service))
        return err_set(e, ERR_PRECONDITION,
                       "the data of service %.64s is not completely restored; run the restore "
                       "again, or remove and deploy the service to accept the data as it is",
                       object_name(&service->base));
    return restore_check_stack(s, compose_label(service->spec, STACK_LABEL), e);
}

/* ---- what goes back together ---- */

bool restore_service_mounts(const struct store *s, const Skep__Service *service,
                            const Skep__BackupItem *item, bool for_writing)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_slot(&a, s, service, item->slot);
    const Skep__ContainerSpec *c = service->spec->task->container;
    const struct volume_use *use = volume_uses_find(&uses, item->name);

    if (use != NULL && (use->writes || !for_writing))
        return true;
    for (size_t i = 0; item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER && i < c->n_mounts; i++) {
        const char *path = bind_data_path(&a, service->spec, c->mounts[i]);

        if (path != NULL && bind_path_below(path, item->name) != NULL &&
            (!c->mounts[i]->read_only || !for_writing))
            return true;
    }
    return false;
}

static bool is_lost_host(const struct store *s, const char *hostname)
{
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (!node_is_down(node) && strcmp(volume_host_of(node).hostname, hostname) == 0)
            return false;
    }
    return true;
}

/* Marks the records that a restore of the item takes along, by the rule of must_come_along() in
 * managerd/backups/core/restore_targets.c. */
static void mark_companions(const struct store *s, const Skep__BackupRepository *r,
                            const Skep__BackupItem *item, bool *marked)
{
    CLEANUP_ARENA struct arena a = { 0 };
    bool only_written = !is_lost_host(s, item->hostname);
    const Skep__Service **users = NULL;
    size_t user_count = 0;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        if (restore_service_mounts(s, (const Skep__Service *)o, item, only_written))
            LIST_ADD(&a, user_count, users, (const Skep__Service *)o);
    }
    for (size_t i = 0; i < r->n_records; i++) {
        const Skep__BackupItem *other = r->records[i]->item;

        if (marked[i] || other == NULL || strcmp(other->hostname, item->hostname) != 0 ||
            (other->type != SKEP__BACKUP_ITEM__TYPE__VOLUME &&
             other->type != SKEP__BACKUP_ITEM__TYPE__FOLDER))
            continue;
        bool same_service = item->service[0] != '\0' && strcmp(other->service, item->service) == 0;

        if (same_service && other->slot != item->slot && other->slot != 0 && item->slot != 0)
            continue;
        marked[i] =
            same_service && store_find_name(s, SKEP__KIND__KIND_SERVICE, item->service) == NULL;
        for (size_t k = 0; k < user_count; k++)
            marked[i] |= restore_service_mounts(s, users[k], other, only_written);
        if (marked[i])
            mark_companions(s, r, other, marked);
    }
}

const char *restore_also_text(struct arena *a, const struct store *s, const Skep__BackupItem *item)
{
    enum { NAMES_CHARS_MAX = 400 }; /* the rest of the advice must fit into a problem */
    const Skep__BackupRepository *r = backup_repository(s);
    const char *names = "";

    if (r == NULL)
        return "";
    bool *marked = arena_array(a, r->n_records + 1, sizeof(bool));

    mark_companions(s, r, item, marked);
    for (size_t i = 0; i < r->n_records; i++) {
        if (!marked[i] || strcmp(r->records[i]->item->name, item->name) == 0)
            continue;
        if (strlen(names) > NAMES_CHARS_MAX) {
            names = arena_printf(a, "%s and more that --dry-run lists", names);
            break;
        }
        names = arena_printf(a, "%s%s%s", names, names[0] != '\0' ? ", " : "",
                             r->records[i]->item->name);
    }
    return names[0] != '\0' ? arena_printf(a, " (which also takes back %s)", names) : "";
}
