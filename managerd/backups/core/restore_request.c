/* Turns an operator's request for a volume or a stack into a run: chooses the backup and the node
 * for each of its targets. */
#include "common/model/image_name.h"
#include "common/model/node.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/backups/core/restore_planner.h"
#include "managerd/model/image_use.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/restores.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/plan.h"
#include "managerd/store/revisions.h"

/* ---- from which backup ---- */

/* An id allows only that backup, and a time also the earlier ones. */
static int choose_range(struct planner *p, struct err *e)
{
    const Skep__BackupRestoreRequest *req = p->q->request;
    const struct catalog *c = p->q->catalog;
    size_t first = 0;
    int rc = catalog_choose(c, req->run_id, req->at, &first, e);

    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc; /* a later error names the data */
    p->range = (struct restore_range){ c->snapshots + first, c->snapshot_count - first };
    while (req->run_id[0] != '\0' &&
           !same(p->range.snapshots[p->range.count - 1]->run_id, c->snapshots[first]->run_id))
        p->range.count--;
    return 0;
}

static bool is_snapshot_of(const Skep__BackupSnapshot *snapshot, const struct backup_item *it)
{
    return backup_item_is_files(snapshot->item) && same(snapshot->item->path, it->stored_path);
}

/* Returns the newest snapshot that the request allows, or NULL. run_id may be NULL. */
static const Skep__BackupSnapshot *find_snapshot(const struct planner *p,
                                                 const struct backup_item *it, const char *run_id)
{
    for (size_t i = 0; i < p->range.count; i++) {
        const Skep__BackupSnapshot *snapshot = p->range.snapshots[i];

        if (is_snapshot_of(snapshot, it) && (run_id == NULL || same(run_id, snapshot->run_id)))
            return snapshot;
    }
    return NULL;
}

/* Returns the newest backup that has all targets of first's group, or NULL. */
static const char *find_common_run(const struct planner *p, const struct backup_item *first)
{
    enum { TRIES_MAX = 1000 };
    size_t tries = 0;

    for (size_t i = 0; i < p->range.count && tries < TRIES_MAX; i++) {
        const Skep__BackupSnapshot *snapshot = p->range.snapshots[i];
        bool has_all = true;

        if (!is_snapshot_of(snapshot, first))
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

/* An item without a backup under its own name may have had several others. The rest of its group
 * may be in a backup only with an earlier one. */
static const char *find_run_by_earlier_names(struct planner *p, const struct backup_item *first)
{
    for (size_t i = 0; i < p->range.count && p->copy == NULL;) {
        struct restore_range run = { p->range.snapshots + i, 0 };
        bool has_all = true;

        for (; i < p->range.count && same(p->range.snapshots[i]->run_id, run.snapshots[0]->run_id);
             i++)
            run.count++;
        for (struct backup_item *it = p->targets; it < p->targets + p->target_count; it++) {
            if (!has_all || !same(it->group, first->group))
                continue;
            if (restore_newest(p->range, it->item->path) == NULL)
                it->stored_path = restore_find_path(p->env->store, &p->all, it, run);
            has_all = find_snapshot(p, it, run.snapshots[0]->run_id) != NULL;
        }
        if (has_all)
            return run.snapshots[0]->run_id;
    }
    return NULL;
}

/* An error would cut the command in a long reason, so a dry run goes on to show it. */
static int refuse_for_gap(const struct planner *p, const Skep__BackupGap *gap, struct err *e)
{
    enum { PREFIX_BYTES = 28 }; /* which a client of up to 0.6.0 takes from the message */
    const char *text =
        arena_printf(p->arena, "cannot restore %.64s: %s", gap->item->name, gap->reason);

    if (PREFIX_BYTES + strlen(text) < ERR_MESSAGE_BYTES_MAX)
        return err_set(e, ERR_NOT_FOUND, "%s", text);
    if (p->q->request->dry_run)
        return 0;
    return err_set(e, ERR_NOT_FOUND, "cannot restore %.64s; --dry-run says why, and what to do",
                   gap->item->name);
}

static int drop_targets_without_backup(struct planner *p, struct err *e)
{
    const Skep__BackupRestoreRequest *req = p->q->request;
    bool of_volume = req->volume[0] != '\0';
    bool stateless = !of_volume && p->target_count == 0;
    const char *advice = p->target_count > 0 ? planner_rename_advice(p, p->targets[0].item) : NULL;
    size_t kept = 0;

    for (size_t i = 0; i < p->target_count; i++) {
        if (find_snapshot(p, &p->targets[i], NULL) != NULL)
            p->targets[kept++] = p->targets[i];
        else if (of_volume && i == 0)
            break;
        else
            planner_lacks(p, &p->targets[i]);
    }
    p->target_count = kept;
    if (p->copy != NULL)
        planner_find_copy_gaps(p);
    else
        planner_find_gaps(p);
    if (kept > 0)
        return 0;
    if (p->gaps.count > 0)
        return refuse_for_gap(p, p->gaps.items[0], e);
    if (p->copy != NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "no such backup of %.60s has data that %.60s mounts; see 'ctl backup ls'",
                       req->stack, p->copy);
    if (stateless)
        return err_set(e, ERR_NOT_FOUND,
                       "stack %.100s has no volume or folder to restore; for its earlier settings, "
                       "see 'ctl stack rollback --help'",
                       req->stack);
    return err_set(e, ERR_NOT_FOUND, "%s %.100s has no %sbackup; %s",
                   of_volume ? "volume" : "the data of stack", of_volume ? req->volume : req->stack,
                   req->at != 0 || req->run_id[0] != '\0' ? "such " : "",
                   advice != NULL ? advice : "'ctl backup ls' lists the backups");
}

/* Only its last run tells what a stopped service lacks, so the next one must take over all of it.
 */
static int check_nothing_owed(const struct planner *p, struct err *e)
{
    for (size_t k = 0; k < p->all.count; k++) {
        const struct backup_item *other = &p->all.items[k];

        if (planner_has_target(p, other))
            continue;
        for (size_t i = 0; i < p->target_count; i++) {
            if (planner_is_owed(p, &p->targets[i], other, ACTION(FETCH)) ||
                planner_is_owed(p, &p->targets[i], other, ACTION(ACTIVATE)))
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

    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (plan_check_target(&plan, node, &why) == 0 &&
            (best == NULL || node_unfit_for_tasks(best) ||
             (same(object_name(&node->base), it->item->hostname) && !node_unfit_for_tasks(node))))
            best = node;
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
    const Skep__Mirror *m =
        it->volume != NULL ? mirrors_get(p->env->store, it->volume->mirror_id) : NULL;

    if (m != NULL && !mirrors_is_lost(p->env->store, m))
        return err_set(
            e, ERR_PRECONDITION,
            "node %.40s has its mirror and is down; wait for the failover, or remove the "
            "mirror's hosts with 'ctl node rm' if they are gone for good",
            it->volume->holder->hostname);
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
    const Skep__BackupRestoreRequest *req = p->q->request;
    Skep__BackupSnapshot *snapshot = restore_snapshot_for(p->arena, found, it->item);

    /* A copy goes its own way, and its backups must not take the place of the original's.
     * A stack's copy keeps one identity, or each refresh would leave a snapshot that never expires.
     */
    if (req->as_volume[0] != '\0' || req->access != NULL) {
        snapshot->identity = p->copy != NULL
                                 ? backup_new_identity(p->arena, req->stack, it->item->path)
                                 : backup_new_identity(p->arena, id_from_prng(p->env->prng).s, "");
        snapshot->stored_path = found->item->path;
    }
    if (p->copy != NULL)
        planner_review_age(p, found);
    /* With the original's labels, it would be removed with that project. */
    if (!same(found->item->name, it->item->name))
        snapshot->description = (char *)protobuf_c_empty_string;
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
        run_id = find_run_by_earlier_names(p, first);
    if (run_id == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "no backup has all the data that is used together with it; to restore "
                       "only a part, give a backup's ID with --at");
    const struct backup_item *anchor = first;

    /* Volumes that lie apart come together, but a folder cannot leave its host. */
    for (const struct backup_item *it = p->targets; it < p->targets + p->target_count; it++) {
        if (it->item->type == ITEM(FOLDER) && same(it->group, first->group) &&
            !same(it->node_id, first->node_id))
            anchor = it;
    }
    int rc = choose_node(p, anchor, &node, e);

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

static bool is_rejected(const struct store *s, const char *service_id)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->status->state == SKEP__TASK_STATE__TASK_REJECTED)
            return backup_running_task(s, service_id, NULL) == NULL;
    }
    return false;
}

/* A built image may have been lost with the same hosts as the data. If it was deleted from its
 * keepers, only rejected tasks show that. */
static void add_image_if_lost(struct planner *p, const struct backup_item *image)
{
    const struct store *s = p->env->store;
    const char *hex = image_name_hex(image->item->name);
    const struct restore_part *part = NULL;

    for (size_t i = 0; i < image->service_count && part == NULL; i++) {
        if (!has_keeper(s, hex) || is_rejected(s, image->service_ids[i]))
            part = part_of_service(p, image->service_ids[i]);
    }
    const struct restore_range all = { p->q->catalog->snapshots, p->q->catalog->snapshot_count };
    const Skep__BackupSnapshot *found = restore_newest(all, image->item->path);

    if (part != NULL && found != NULL)
        add_part(p, image, found, part->node_id);
    if (part == NULL || found != NULL)
        return;
    planner_note(p, arena_printf(p->arena,
                                 "Image %s is in no backup. If 'ctl image ls' shows it on no node, "
                                 "its services need a new build to start.",
                                 image->item->name));
    p->misfit = true;
}

/* Adds the services that the last restore of their data had to leave stopped. */
static void add_left_stopped(struct planner *p, struct restore_plan *plan)
{
    const struct store *s = p->env->store;

    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if ((part_of_service(p, service->id) != NULL ||
             (p->copy == NULL && planner_is_of_stack(p, service))) &&
            restore_has_left_stopped(s, service))
            restore_list_add(p->arena, &plan->start_ids, &plan->start_count, service->id);
    }
}

/* The present data stays on the mirror as a superseded copy, so both versions need room. */
static int check_mirror_room(const struct planner *p, const Skep__Mirror *m, struct err *e)
{
    char has[TEXT_SHORT_MAX], needs[TEXT_SHORT_MAX];
    uint64_t bytes = 0;

    for (const struct restore_part *part = p->parts; part < p->parts + p->part_count; part++) {
        const Skep__Volume *v =
            part->volume_id != NULL ? store_volume(p->env->store, part->volume_id) : NULL;

        if (v != NULL && same(v->mirror_id, m->id) && same(v->holder->node_id, part->node_id))
            bytes += MIN(part->snapshot->size_bytes, MIRRORS_BYTES_MAX);
    }
    if (bytes <= mirrors_free_bytes(m))
        return 0;
    return err_set(
        e, ERR_PRECONDITION,
        "mirror %.40s has %s free, but the backup needs %s beside the present data; give "
        "the mirror a larger size, or free room with 'ctl volume prune'",
        object_name(&m->base), text_format_bytes(has, (int64_t)mirrors_free_bytes(m)),
        text_format_bytes(needs, (int64_t)bytes));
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
    EACH_OBJECT (Skep__Mirror, mirror, p->env->store, SKEP__KIND__KIND_MIRROR) {
        int rc = check_mirror_room(p, mirror, e);

        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < p->all.count; i++) {
        if (p->all.items[i].item->type == ITEM(IMAGE))
            add_image_if_lost(p, &p->all.items[i]);
    }
    return 0;
}

static int check_request(const struct store *s, const Skep__BackupRestoreRequest *req,
                         struct err *e)
{
    bool of_volume = req->volume[0] != '\0', of_stack = req->stack[0] != '\0';
    bool is_copy = req->as_volume[0] != '\0' || req->access != NULL;

    if (of_volume == of_stack || req->n_hosts > 0 || req->rehearsal)
        return err_set(e, ERR_INVALID,
                       "name either a volume or a stack; only a whole cluster is mapped to other "
                       "hosts or rehearsed");
    if (req->access != NULL && of_stack)
        return err_set(e, ERR_INVALID, "--repository applies to a volume, not to a stack");
    if (is_copy && !backup_has_manifests(s))
        return err_set(e, ERR_PRECONDITION,
                       "this restore needs feature level %d; upgrade all managers", LEVEL_6);
    if (restore_under_way(s) != NULL)
        return err_set(
            e, ERR_PRECONDITION,
            "another restore is under way; wait for it, or run 'ctl backup run --cancel'");
    return 0;
}

static int plan_data(const struct core_env *env, struct arena *a, const struct restore_query *q,
                     Skep__BackupRun **ret_run, struct err *e)
{
    struct planner p = { .env = env, .arena = a, .q = q };
    int rc = check_request(env->store, q->request, e);

    if (q->request->stack[0] != '\0' && q->request->as_volume[0] != '\0')
        p.copy = q->request->as_volume;
    p.all =
        p.copy != NULL ? backup_items_find_all(a, env->store) : backup_items_find(a, env->store);
    if (rc == 0)
        rc = choose_range(&p, e);
    if (rc == 0)
        rc = planner_find_targets(&p, e);
    if (rc == 0)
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

    planner_review(&p);
    /* Level 5 stores no gaps. */
    for (size_t i = 0; !backup_has_manifests(env->store) && i < p.gaps.count; i++)
        planner_note(&p, arena_printf(a, "%s is not restored: %s.", p.gaps.items[i]->item->name,
                                      p.gaps.items[i]->reason));
    add_left_stopped(&p, &plan);
    Skep__BackupRun *run = restore_new_run(env, a, &plan);

    run->notes = p.notes;
    run->n_notes = p.note_count;
    run->gaps = p.gaps.items;
    run->n_gaps = p.gaps.count;
    run->misfit = p.misfit;
    *ret_run = run;
    return 0;
}

/* Tells whether a service that the transaction takes back writes to stored data of the stack. */
static bool will_write(const struct store *s, const Skep__Transaction *t, const char *stack,
                       const Skep__BackupItem *item)
{
    /* Without a target, no replica used it then. */
    if (!same(item->stack, stack) || item->disposable || item->target[0] == '\0')
        return false;
    for (size_t i = 0; i < t->n_actions; i++) {
        const Skep__StoreAction *x = t->actions[i];
        const bool stores = x->action_case == SKEP__STORE_ACTION__ACTION_CREATE ||
                            x->action_case == SKEP__STORE_ACTION__ACTION_UPDATE;

        if (stores && x->update->object_case == SKEP__OBJECT__OBJECT_SERVICE &&
            restore_service_mounts(s, x->update->service, item, true))
            return true;
    }
    return false;
}

static bool puts_in_its_place(const Skep__BackupRun *run, const Skep__BackupSnapshot *stored)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupSnapshot *own = run->steps[i]->snapshot;

        if (own != NULL && same(own->id, stored->id) && same(own->item->name, stored->item->name))
            return true;
    }
    return false;
}

/* A restore reaches only what present services mount. The former ones may write to other data, as
 * from before a rename or `up --store`, which would then be of another time than the rest. */
static int check_reaches_all(const struct store *s, const struct catalog_backup *b,
                             const Skep__BackupRun *run, const Skep__Transaction *t, struct err *e)
{
    for (size_t i = 0; i < b->removed_count; i++) {
        if (will_write(s, t, run->stack, b->removed[i]))
            return err_set(e, ERR_NOT_FOUND,
                           "cannot restore %.64s: its snapshot was removed from the backup",
                           b->removed[i]->name);
    }
    for (size_t i = 0; i < b->m.n_snapshots; i++) {
        const Skep__BackupSnapshot *stored = b->m.snapshots[i];

        if (!puts_in_its_place(run, stored) && will_write(s, t, run->stack, stored->item))
            return err_set(e, ERR_PRECONDITION,
                           "this would not restore %.64s; stop the project, roll back without "
                           "--with-data, and run 'ctl backup restore --stack %.40s --at %.12s'",
                           stored->item->name, run->stack, stored->run_id);
    }
    return 0;
}

static int plan_rollback(const struct core_env *env, struct arena *a, const struct restore_query *q,
                         Skep__BackupRun **ret_run, struct err *e)
{
    Skep__BackupRestoreRequest req = *q->request;
    const Skep__HistoryEntry *next =
        revisions_backup_of(revisions_of_stack(env->store, req.stack), req.revision);
    char time[TEXT_TIME_MAX], age[TEXT_SHORT_MAX];
    Skep__BackupRun *run = NULL;

    if (next == NULL || req.as_volume[0] != '\0')
        return err_set(e, ERR_NOT_FOUND,
                       "the release after that revision made no backup; roll back without "
                       "--with-data, and see 'ctl backup restore --help'");
    req.run_id = next->backup_id;
    int rc = plan_data(env, a, &(struct restore_query){ &req, q->catalog, q->confirmed }, &run, e);

    if (run == NULL)
        return rc;
    if (run->n_gaps > 0) /* the former version would start on some of the newer data */
        return err_set(e, ERR_NOT_FOUND, "cannot restore %.64s: %s", run->gaps[0]->item->name,
                       run->gaps[0]->reason);
    struct store_tx *trial = store_tx_new();
    const int64_t at = run->steps[0]->snapshot->taken_at;

    run->stack = req.stack;
    run->revision = req.revision;
    rc = restore_roll_back(env, a, run, trial, e);
    if (rc == 0)
        rc = check_reaches_all(env->store,
                               catalog_backup(q->catalog, run->steps[0]->snapshot->run_id), run,
                               store_tx_message(trial), e);
    store_tx_free(trial);
    if (rc < 0)
        return rc;
    LIST_ADD(a, run->n_notes, run->notes,
             arena_printf(a,
                          "This gives up all writes since %s (%s ago). The present data is set "
                          "aside: 'ctl volume failover VOLUME --from ID' brings a volume's back, "
                          "and a folder's stays beside it.",
                          text_format_time(time, at - at % TEXT_NS_PER_S),
                          text_format_age(age, env->wall_ns - at)));
    *ret_run = run;
    return 0;
}

int restore_plan_request(const struct core_env *env, struct arena *a, const struct restore_query *q,
                         Skep__BackupRun **ret_run, struct err *e)
{
    return q->request->revision != 0 ? plan_rollback(env, a, q, ret_run, e)
                                     : plan_data(env, a, q, ret_run, e);
}
