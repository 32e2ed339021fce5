/* Turns an operator's request for a volume or a stack into a run. The request and the store decide
 * what is replaced. Tags only select a snapshot for it, because any node may have written them. */
#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "managerd/backups/internal.h"
#include "managerd/store/image_use.h"
#include "managerd/store/levels.h"
#include "managerd/store/restores.h"
#include "managerd/store/volume_identity.h"
#include "managerd/volumes/plan.h"

struct planner {
    const struct core_env *env;
    struct arena *arena;
    const struct restore_query *q;
    struct backup_items all;
    struct backup_item *targets;
    size_t target_count;
    struct restore_part *parts;
    size_t part_count;
    char **notes;
    size_t note_count;
};

enum { PARTS_MAX = BACKUP_ITEMS_MAX };

static bool same(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

static void add_note(struct planner *p, const char *note)
{
    restore_list_add(p->arena, &p->notes, &p->note_count, note);
}

/* ---- what is replaced ---- */

static bool is_data(const struct backup_item *it)
{
    return it->item->type == ITEM(VOLUME) || it->item->type == ITEM(FOLDER);
}

static bool mounts(const struct planner *p, const Skep__Service *service,
                   const Skep__BackupItem *item, bool for_writing)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_slot(&a, p->env->store, service, item->slot);
    const Skep__ContainerSpec *c = service->spec->task->container;

    for (size_t i = 0; i < uses.count; i++) {
        if (same(uses.items[i].name, item->name) && (uses.items[i].writes || !for_writing))
            return true;
    }
    for (size_t i = 0; item->type == ITEM(FOLDER) && i < c->n_mounts; i++) {
        const char *path = bind_data_path(&a, service->spec, c->mounts[i]);

        if (path != NULL && bind_path_below(path, item->name) != NULL &&
            (!c->mounts[i]->read_only || !for_writing))
            return true;
    }
    return false;
}

/* Tells whether a service of `target` stays stopped for a run that has not finished `action` for
 * `other`. A RESTORE counts only as a whole. */
static bool is_owed(const struct planner *p, const struct backup_item *target,
                    const struct backup_item *other, Skep__BackupStep__Action action)
{
    for (size_t i = 0; is_data(other) && i < target->service_count; i++) {
        const char *id = target->service_ids[i];

        if (!text_list_has(other->service_ids, other->service_count, id))
            continue;
        const Skep__BackupRun *run =
            restore_holding(p->env->store, store_service(p->env->store, id));

        for (size_t k = 0; run != NULL && k < run->n_steps; k++) {
            const Skep__BackupStep *step = run->steps[k];

            if (step->action == action && same(step->snapshot->item->path, other->item->path) &&
                (run->type == RUN(RESTORE) ||
                 (step->state != STATE(DONE) && step->snapshot->id[0] != '\0')))
                return true;
        }
    }
    return false;
}

/* What one service writes must go back to the same moment, as a database's files and its log do.
 * All of a group comes along from a lost host, and if no service is left to tell what it writes. */
static bool must_come_along(const struct planner *p, const struct backup_item *a,
                            const struct backup_item *b)
{
    /* This run starts the service, which also needs what it only reads, and all its replicas. */
    if (is_owed(p, a, b, ACTION(ACTIVATE)))
        return true;
    if (!is_data(b) || !same(a->group, b->group))
        return false;
    for (size_t i = 0; i < a->service_count; i++) {
        const Skep__Service *service = store_service(p->env->store, a->service_ids[i]);

        if (mounts(p, service, a->item, true) && mounts(p, service, b->item, true))
            return true;
    }
    return a->service_count + b->service_count == 0 ||
           node_is_down(store_node(p->env->store, a->node_id));
}

static bool has_target(const struct planner *p, const struct backup_item *it)
{
    for (size_t i = 0; i < p->target_count; i++) {
        if (same(p->targets[i].item->path, it->item->path))
            return true;
    }
    return false;
}

static void add_target(struct planner *p, const struct backup_item *it)
{
    if (!has_target(p, it) && p->target_count < PARTS_MAX)
        p->targets[p->target_count++] = *it;
}

static bool is_claimed(const struct store *s, const char *name)
{
    const Skep__Volume *v = volume_first_named(s, name);

    while (v != NULL && v->n_claims == 0)
        v = volume_next_named(s, v);
    return v != NULL;
}

/* Adds a volume that is no longer backed up, or that was removed if v is NULL. */
static void add_former_volume(struct planner *p, Skep__BackupItem *item, const Skep__Volume *v)
{
    const struct store *s = p->env->store;
    const Skep__Service *service =
        (const Skep__Service *)store_find_name(s, SKEP__KIND__KIND_SERVICE, item->service);
    struct backup_item it = { .item = item, .volume = v, .node_id = "" };

    it.group = arena_printf(p->arena, "%s@%s", item->service, item->hostname);
    if (service != NULL && mounts(p, service, item, false))
        restore_list_add(p->arena, &it.service_ids, &it.service_count, service->id);
    for (size_t i = 0; i < p->all.count; i++) {
        const struct backup_item *other = &p->all.items[i];

        if (it.service_count == 0 && other->service_count > 0)
            continue;
        if (is_data(other) && same(other->item->service, item->service) &&
            other->item->slot == item->slot &&
            (v == NULL || same(other->node_id, v->holder->node_id))) {
            it.group = other->group;
            it.node_id = other->node_id;
        }
    }
    if (v != NULL)
        it.node_id = v->holder->node_id;
    add_target(p, &it);
}

static int target_volume(struct planner *p, struct err *e)
{
    const struct store *s = p->env->store;
    char *host = arena_strdup(p->arena, p->q->request->volume);
    const char *name = strsep(&host, "@");
    const Skep__Volume *v = NULL;
    Skep__BackupItem *found = NULL;
    int rc = volume_resolve(s, p->q->request->volume, &v, e);

    if (rc < 0 && (rc != -ERR_NOT_FOUND || !volume_name_valid(name) || is_claimed(s, name)))
        return rc;
    for (size_t i = 0; v != NULL && i < p->all.count; i++) {
        if (p->all.items[i].volume == v) {
            add_target(p, &p->all.items[i]);
            return 0;
        }
    }
    for (size_t i = 0; i < p->q->snapshot_count; i++) {
        Skep__BackupItem *item = p->q->snapshots[i]->item;

        if (item->type != ITEM(VOLUME) || !same(item->name, v != NULL ? volume_name(v) : name) ||
            (host != NULL && !same(host, item->hostname)))
            continue;
        if (found == NULL)
            found = item;
        if (!same(found->path, item->path) && !same(found->hostname, item->hostname))
            return err_set(e, ERR_INVALID,
                           "several nodes had a volume %.60s; name one as in %.60s@%.60s", name,
                           name, found->hostname);
    }
    if (found != NULL)
        add_former_volume(p, found, v);
    return 0;
}

static bool is_of_stack(const struct planner *p, const Skep__Service *service)
{
    return service != NULL && p->q->request->stack[0] != '\0' &&
           same(compose_label(service->spec, STACK_LABEL), p->q->request->stack);
}

static void target_stack(struct planner *p)
{
    const struct store *s = p->env->store;

    for (size_t i = 0; i < p->all.count; i++) {
        const struct backup_item *it = &p->all.items[i];

        for (size_t k = 0; is_data(it) && k < it->service_count; k++) {
            const Skep__Service *service = store_service(s, it->service_ids[k]);

            /* Another stack's data is not replaced because this one reads it. */
            if (is_of_stack(p, service) &&
                (same(it->item->stack, p->q->request->stack) || mounts(p, service, it->item, true)))
                add_target(p, it);
        }
    }
}

static bool is_target(const struct planner *p, const char *name)
{
    for (size_t i = 0; i < p->target_count; i++) {
        if (same(p->targets[i].item->name, name))
            return true;
    }
    return false;
}

static bool is_of_named_volume(const struct planner *p, const Skep__BackupItem *item)
{
    return p->q->request->volume[0] != '\0' && p->target_count > 0 &&
           same(p->targets[0].item->service, item->service) &&
           p->targets[0].item->slot == item->slot;
}

/* Adds the volumes that the services still mount, but that have no data and so are no items. */
static void add_removed_volumes(struct planner *p)
{
    const struct store *s = p->env->store;

    for (size_t i = 0; i < p->q->snapshot_count; i++) {
        Skep__BackupItem *item = p->q->snapshots[i]->item;
        const Skep__Service *service =
            (const Skep__Service *)store_find_name(s, SKEP__KIND__KIND_SERVICE, item->service);

        if (item->type != ITEM(VOLUME) || service == NULL ||
            (!is_of_stack(p, service) && !is_of_named_volume(p, item)) ||
            is_target(p, item->name) || !mounts(p, service, item, false))
            continue;
        const Skep__Volume *v = volume_first_named(s, item->name);

        while (v != NULL && !volume_has_claim(v, item->service, item->slot))
            v = volume_next_named(s, v);
        if (v != NULL ? volume_is_gone(s, v) || !volume_has_existed(v) : !is_claimed(s, item->name))
            add_former_volume(p, item, v);
    }
}

static void add_companions(struct planner *p)
{
    for (size_t i = 0; i < p->target_count; i++) {
        for (size_t k = 0; k < p->all.count; k++) {
            size_t before = p->target_count;

            if (must_come_along(p, &p->targets[i], &p->all.items[k]))
                add_target(p, &p->all.items[k]);
            if (p->target_count > before)
                add_note(p, arena_printf(p->arena, "%s is used together with %s.",
                                         p->all.items[k].item->name, p->targets[i].item->name));
        }
    }
}

/* ---- from which backup ---- */

static bool is_requested(const struct planner *p, const Skep__BackupSnapshot *snapshot)
{
    const Skep__BackupRestoreRequest *req = p->q->request;

    return strncmp(snapshot->run_id, req->run_id, strlen(req->run_id)) == 0 &&
           (req->at == 0 || snapshot->taken_at <= req->at);
}

static int check_backup_id(const struct planner *p, struct err *e)
{
    const char *found = NULL;

    for (size_t i = 0; p->q->request->run_id[0] != '\0' && i < p->q->snapshot_count; i++) {
        const Skep__BackupSnapshot *snapshot = p->q->snapshots[i];

        if (!is_requested(p, snapshot))
            continue;
        if (found != NULL && !same(found, snapshot->run_id))
            return err_set(e, ERR_INVALID, "several backups begin with %.25s; give more of the ID",
                           p->q->request->run_id);
        found = snapshot->run_id;
    }
    return 0;
}

static bool is_snapshot_of(const Skep__BackupSnapshot *snapshot, const struct backup_item *it)
{
    return snapshot->item->type == it->item->type && same(snapshot->item->path, it->item->path);
}

/* Returns the newest snapshot that the request allows, or NULL. run_id may be NULL. */
static const Skep__BackupSnapshot *find_snapshot(const struct planner *p,
                                                 const struct backup_item *it, const char *run_id)
{
    for (size_t i = 0; i < p->q->snapshot_count; i++) {
        const Skep__BackupSnapshot *snapshot = p->q->snapshots[i];

        if (is_snapshot_of(snapshot, it) && is_requested(p, snapshot) &&
            (run_id == NULL || same(run_id, snapshot->run_id)))
            return snapshot;
    }
    return NULL;
}

/* Returns the newest backup that has all targets of first's group, or NULL. */
static const char *find_common_run(const struct planner *p, const struct backup_item *first)
{
    enum { TRIES_MAX = 1000 };
    size_t tries = 0;

    for (size_t i = 0; i < p->q->snapshot_count && tries < TRIES_MAX; i++) {
        const Skep__BackupSnapshot *snapshot = p->q->snapshots[i];
        bool has_all = true;

        if (!is_snapshot_of(snapshot, first) || !is_requested(p, snapshot))
            continue;
        tries++;
        for (size_t k = 0; k < p->target_count && has_all; k++) {
            if (same(p->targets[k].group, first->group))
                has_all = find_snapshot(p, &p->targets[k], snapshot->run_id) != NULL;
        }
        if (has_all)
            return snapshot->run_id;
    }
    return NULL;
}

static int drop_targets_without_backup(struct planner *p, struct err *e)
{
    const Skep__BackupRestoreRequest *req = p->q->request;
    bool of_volume = req->volume[0] != '\0';
    size_t kept = 0;

    for (size_t i = 0; i < p->target_count; i++) {
        if (find_snapshot(p, &p->targets[i], NULL) != NULL)
            p->targets[kept++] = p->targets[i];
        else if (of_volume && i == 0)
            break;
        else
            add_note(p, arena_printf(p->arena, "%s is not in the backup, and stays as it is.",
                                     p->targets[i].item->name));
    }
    p->target_count = kept;
    if (kept > 0)
        return 0;
    return err_set(e, ERR_NOT_FOUND, "%s %.100s has no %sbackup; 'ctl backup ls' lists the backups",
                   of_volume ? "volume" : "the data of stack", of_volume ? req->volume : req->stack,
                   req->at != 0 || req->run_id[0] != '\0' ? "such " : "");
}

/* Only its last run tells what a stopped service lacks, so the next one must take over all of it.
 */
static int check_nothing_owed(const struct planner *p, struct err *e)
{
    for (size_t k = 0; k < p->all.count; k++) {
        const struct backup_item *other = &p->all.items[k];

        if (has_target(p, other))
            continue;
        for (size_t i = 0; i < p->target_count; i++) {
            if (is_owed(p, &p->targets[i], other, ACTION(FETCH)) ||
                is_owed(p, &p->targets[i], other, ACTION(ACTIVATE)))
                return err_set(
                    e, ERR_PRECONDITION,
                    "this restore would leave %.80s incomplete; choose a backup that has it with "
                    "--at, or remove and deploy its service to accept the data as it is",
                    other->item->name);
        }
    }
    return 0;
}

/* ---- onto which node ---- */

/* A removed volume goes back to its former host if that can run its service. */
static int choose_for_removed(struct planner *p, const struct backup_item *it,
                              const Skep__Node **ret, struct err *e)
{
    const struct store *s = p->env->store;
    const Skep__Service *service =
        it->service_count > 0 ? store_service(s, it->service_ids[0]) : NULL;
    const struct plan plan = {
        .env = p->env, .arena = p->arena, .services = &service, .service_count = it->service_count
    };
    const Skep__Node *best = NULL;
    struct err why = { 0 };

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        if (plan_check_target(&plan, (const Skep__Node *)o, &why) == 0 &&
            (best == NULL || same(object_name(o), it->item->hostname)))
            best = (const Skep__Node *)o;
    }
    if (best == NULL)
        return err_set(e, ERR_PRECONDITION, "no node can take it; %s", why.message);
    *ret = best;
    return 0;
}

static int choose_node(struct planner *p, const struct backup_item *it, const Skep__Node **ret,
                       struct err *e)
{
    const Skep__Node *node = store_node(p->env->store, it->node_id);

    if (!node_is_down(node)) {
        *ret = node;
        return 0;
    }
    if (it->item->type == ITEM(FOLDER))
        return err_set(e, ERR_PRECONDITION,
                       "node %.60s is down; start it, or first deploy the project on another host",
                       it->item->hostname);
    if (it->volume == NULL)
        return choose_for_removed(p, it, ret, e);
    const struct plan plan = plan_gather(p->env, p->arena, it->volume);

    return plan_choose(&plan, "", ret, e);
}

/* ---- the run ---- */

static void add_part(struct planner *p, const struct backup_item *it,
                     const Skep__BackupSnapshot *found, const char *node_id)
{
    Skep__BackupSnapshot *snapshot = arena_dup(p->arena, found, sizeof(*found));

    snapshot->item = it->item;
    p->parts[p->part_count++] =
        (struct restore_part){ .snapshot = snapshot,
                               .node_id = node_id,
                               .volume_id = it->volume != NULL ? it->volume->id : NULL,
                               .group = it->group,
                               .service_ids = it->service_ids,
                               .service_count = it->service_count };
}

static int add_group(struct planner *p, const struct backup_item *first, struct err *e)
{
    const char *run_id = find_common_run(p, first);
    const Skep__Node *node = NULL;

    if (run_id == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "no backup has all the data that is used together with it; to restore "
                       "only a part, give a backup's ID with --at");
    int rc = choose_node(p, first, &node, e);

    if (rc < 0 || node == NULL)
        return rc;
    if (level_of_node(node) < LEVEL_5)
        return err_set(e, ERR_PRECONDITION, "the agent of node %s is too old; upgrade it",
                       object_name(&node->base));
    for (size_t i = 0; i < p->target_count; i++) {
        const struct backup_item *it = &p->targets[i];

        if (!same(it->group, first->group))
            continue;
        if (it->volume != NULL && volume_moving(it->volume) != NULL)
            return err_set(e, ERR_PRECONDITION, "it is being moved; wait until that has ended");
        if (it->volume != NULL && it->volume->n_copies + 2 > PLAN_COPIES_MAX)
            return err_set(e, ERR_TOO_BIG, "it has too many copies; run 'ctl volume prune'");
        add_part(p, it, find_snapshot(p, it, run_id), node->id);
    }
    return 0;
}

static const struct restore_part *part_of_service(const struct planner *p, const char *id)
{
    for (size_t i = 0; i < p->target_count; i++) {
        if (text_list_has(p->parts[i].service_ids, p->parts[i].service_count, id))
            return &p->parts[i];
    }
    return NULL;
}

static bool has_keeper(const struct store *s, const char *hex)
{
    for (const Skep__Image *image = image_first(s); image != NULL; image = image_next(s, image)) {
        for (size_t i = 0; i < image->n_keepers; i++) {
            if (same(image_name_hex(image->reference), hex) &&
                !node_is_down(store_node(s, image->keepers[i])))
                return true;
        }
    }
    return false;
}

/* A built image may have been lost with the same hosts as the data. */
static void add_image_if_lost(struct planner *p, const struct backup_item *image)
{
    const struct store *s = p->env->store;
    const char *hex = image_name_hex(image->item->name);
    const struct restore_part *part = NULL;

    if (has_keeper(s, hex))
        return;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE);
         o != NULL && part == NULL; o = store_next(s, o)) {
        if (same(image_name_hex(image_of_spec(((const Skep__Service *)o)->spec)), hex))
            part = part_of_service(p, object_id(o));
    }
    for (size_t i = 0; part != NULL && i < p->q->snapshot_count; i++) {
        if (is_snapshot_of(p->q->snapshots[i], image)) {
            add_part(p, image, p->q->snapshots[i], part->node_id);
            return;
        }
    }
}

/* Adds the services that the last restore of their data had to leave stopped. */
static void add_left_stopped(struct planner *p, struct restore_plan *plan)
{
    const struct store *s = p->env->store;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        if (part_of_service(p, object_id(o)) != NULL &&
            restore_has_left_stopped(s, (const Skep__Service *)o))
            restore_list_add(p->arena, &plan->start_ids, &plan->start_count, object_id(o));
    }
}

static int add_parts(struct planner *p, struct err *e)
{
    char **groups = NULL;
    size_t group_count = 0;

    p->parts = arena_array(p->arena, p->target_count + p->all.count, sizeof(*p->parts));
    for (size_t i = 0; i < p->target_count; i++) {
        if (text_list_has(groups, group_count, p->targets[i].group))
            continue;
        restore_list_add(p->arena, &groups, &group_count, p->targets[i].group);
        int rc = add_group(p, &p->targets[i], e);

        if (rc < 0)
            return err_wrap(e, rc, "cannot restore %.80s", p->targets[i].item->name);
    }
    for (size_t i = 0; i < p->all.count; i++) {
        if (p->all.items[i].item->type == ITEM(IMAGE))
            add_image_if_lost(p, &p->all.items[i]);
    }
    return 0;
}

int restore_plan_request(const struct core_env *env, struct arena *a, const struct restore_query *q,
                         Skep__BackupRun **ret_run, struct err *e)
{
    struct planner p = { .env = env, .arena = a, .q = q, .all = backup_items_find(a, env->store) };
    bool of_volume = q->request->volume[0] != '\0', of_stack = q->request->stack[0] != '\0';

    if (of_volume == of_stack || q->request->n_hosts > 0 || q->request->rehearsal)
        return err_set(e, ERR_INVALID,
                       "name either a volume or a stack; only a whole cluster is mapped to other "
                       "hosts or rehearsed");
    if (restore_under_way(env->store) != NULL)
        return err_set(
            e, ERR_PRECONDITION,
            "another restore is under way; wait for it, or run 'ctl backup run --cancel'");
    p.targets = arena_array(a, PARTS_MAX, sizeof(*p.targets));
    int rc = check_backup_id(&p, e);

    if (rc == 0 && of_volume)
        rc = target_volume(&p, e);
    if (rc < 0)
        return rc;
    if (of_stack)
        target_stack(&p);
    add_removed_volumes(&p);
    add_companions(&p);
    rc = drop_targets_without_backup(&p, e);
    if (rc == 0)
        rc = check_nothing_owed(&p, e);
    if (rc == 0)
        rc = add_parts(&p, e);
    if (rc < 0)
        return rc;
    struct restore_plan plan = { .type = SKEP__BACKUP_RUN__TYPE__RESTORE,
                                 .parts = p.parts,
                                 .part_count = p.part_count };

    add_left_stopped(&p, &plan);
    *ret_run = restore_new_run(env, a, &plan);
    (*ret_run)->notes = p.notes;
    (*ret_run)->n_notes = p.note_count;
    return 0;
}
