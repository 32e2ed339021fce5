/* Decides when a backup or a check starts, and which steps it has. */
#include <string.h>

#include "common/text_list.h"
#include "managerd/backups/core/internal.h"
#include "managerd/backups/core/retention.h"
#include "managerd/store/each.h"
#include "common/model/reason.h"

#define DAY_NS (24 * HOUR_NS)
/* A backup that has failed is repeated every hour, but not into the working day. */
#define RETRY_WINDOW_NS (3 * HOUR_NS)
#define OVERDUE_NS (6 * HOUR_NS)
/* Whoever turns the schedule off makes the backups in another way, and may forget them. */
#define UNSCHEDULED_OVERDUE_NS (7 * DAY_NS + OVERDUE_NS)

enum { FIXED_STEPS = 3, CHECK_DAYS = 7 };

/* ---- new runs ---- */

static Skep__BackupStep *add_step(struct backup_pass *p, Skep__BackupStep__Action action,
                                  const struct backup_item *it)
{
    Skep__BackupStep *step = MESSAGE_NEW(p->arena, backup_step);

    step->action = action;
    p->run->steps[p->run->n_steps++] = step;
    if (it == NULL)
        return step;
    step->group = (char *)it->group;
    step->node_id = (char *)it->node_id;
    step->snapshot = MESSAGE_NEW(p->arena, backup_snapshot);
    step->snapshot->item = it->item;
    step->snapshot->run_id = p->run->id;
    step->snapshot->taken_at = p->run->started_at;
    return step;
}

static void new_run(struct backup_pass *p, Skep__BackupRun__Type type)
{
    struct id id = id_from_prng(p->env->prng);

    p->run = MESSAGE_NEW(p->arena, backup_run);
    p->run->id = arena_strdup(p->arena, id.s);
    p->run->type = type;
    p->run->started_at = p->env->wall_ns;
    p->run->steps = arena_array(p->arena, p->all.count + FIXED_STEPS, sizeof(Skep__BackupStep *));
    (void)add_step(p, ACTION(PREPARE), NULL);
}

static bool is_stored_image(const struct backup_item *it)
{
    return it->item->type == ITEM(IMAGE) && it->record->succeeded_at != 0;
}

static bool share_schedule(const struct backup_item *a, const struct backup_item *b)
{
    for (size_t i = 0; i < a->schedule_count; i++) {
        if (text_list_has(b->schedules, b->schedule_count, a->schedules[i]))
            return true;
    }
    return false;
}

/* An item goes with the chosen ones of its group, unless it has asked for another schedule. The
 * images go with the state, which is the first item. After a failed check they may be damaged. */
static bool is_included(const struct backup_pass *p, const struct backup_item *it,
                        const bool *chosen)
{
    if (it->item->type == ITEM(IMAGE))
        return chosen[0] && (!is_stored_image(it) || it->record->error[0] != '\0' ||
                             p->repository->check_error[0] != '\0');
    for (size_t i = 0; i < p->all.count; i++) {
        if (chosen[i] && p->all.items[i].group == it->group &&
            (share_schedule(it, &p->all.items[0]) || share_schedule(it, &p->all.items[i])))
            return true;
    }
    return false;
}

/* Notes what the named stacks, or all services, have beside the items. */
static void add_gaps(struct backup_pass *p, const Skep__BackupRunRequest *request)
{
    const struct backup_gaps gaps = backup_gaps_find(p->arena, p->env->store, &p->all);

    for (size_t i = 0; i < gaps.count && !gaps.items[i]->intended; i++) {
        if (request == NULL || request->n_names == 0 ||
            text_list_has(request->names, request->n_names, gaps.items[i]->item->stack))
            LIST_ADD(p->arena, p->run->n_gaps, p->run->gaps, gaps.items[i]);
    }
}

static void new_backup(struct backup_pass *p, const bool *chosen,
                       const Skep__BackupRunRequest *request)
{
    new_run(p, RUN(BACKUP));
    add_gaps(p, request);
    for (size_t i = 0; i < p->all.count; i++) {
        if (is_included(p, &p->all.items[i], chosen))
            (void)add_step(p, ACTION(UPLOAD), &p->all.items[i]);
    }
    (void)add_step(p, ACTION(COMPLETE), NULL);
    (void)add_step(p, ACTION(PRUNE), NULL);
}

/* The sample is the data that has gone unchecked for longest. */
static void new_check(struct backup_pass *p)
{
    const struct backup_item *sample = NULL;

    new_run(p, RUN(CHECK));
    (void)add_step(p, ACTION(CHECK), NULL);
    for (size_t i = 0; i < p->all.count; i++) {
        const struct backup_item *it = &p->all.items[i];

        if (it->item->type == ITEM(IMAGE) || it->record->snapshot_id[0] == '\0' ||
            backup_node_state(store_node(p->env->store, it->node_id)) != BACKUP_NODE_USABLE)
            continue;
        if (sample == NULL || it->record->checked_at < sample->record->checked_at)
            sample = it;
    }
    if (sample == NULL)
        return;
    Skep__BackupStep *step = add_step(p, ACTION(VERIFY), sample);

    step->snapshot->id = sample->record->snapshot_id;
    step->snapshot->size_bytes = sample->record->size_bytes;
    step->snapshot->taken_at = sample->record->succeeded_at;
}

/* ---- schedules ---- */

/* A time that a wrong clock has stored must not suspend the backups until it comes. */
static int64_t plausible(int64_t stored_ns, int64_t now_ns)
{
    return stored_ns > now_ns + DAY_NS ? 0 : stored_ns;
}

static int64_t next_ns(const struct backup_item *it, const struct zone *zone, int64_t after_ns)
{
    int64_t first_ns = INT64_MAX;

    for (size_t i = 0; i < it->schedule_count; i++)
        first_ns = MIN(first_ns, backup_next_ns(it->schedules[i], zone, after_ns));
    return first_ns;
}

bool backup_item_is_overdue(const struct backup_item *it, const struct zone *zone, int64_t now_ns)
{
    const Skep__BackupRecord *r = it->record;

    /* An image that no service uses is skipped while it is lost. */
    if (r == NULL || it->stopped || is_stored_image(it) ||
        (it->item->type == ITEM(IMAGE) && it->service_count == 0))
        return false;
    int64_t since_ns = MAX(plausible(r->succeeded_at, now_ns), plausible(r->first_seen_at, now_ns));
    int64_t due_ns = next_ns(it, zone, since_ns);

    return due_ns != INT64_MAX ? due_ns < now_ns - OVERDUE_NS
                               : since_ns < now_ns - UNSCHEDULED_OVERDUE_NS;
}

static int64_t item_due_ns(const struct backup_item *it, const struct zone *zone, int64_t now_ns)
{
    const Skep__BackupRecord *r = it->record;
    int64_t last_ns = plausible(r->tried_at != 0 ? r->tried_at : r->first_seen_at, now_ns);

    if (it->stopped || is_stored_image(it))
        return INT64_MAX;
    int64_t due_ns = next_ns(it, zone, last_ns);

    if (r->error[0] != '\0' && next_ns(it, zone, last_ns - RETRY_WINDOW_NS) <= last_ns)
        return MIN(due_ns, last_ns + HOUR_NS);
    return due_ns;
}

/* A check follows the backup of its night. After a failure there is one every night. */
static int64_t check_due_ns(const struct backup_pass *p, const struct zone *zone)
{
    const Skep__BackupRepository *r = p->repository;
    int64_t checked_ns = plausible(r->checked_at, p->env->wall_ns);
    int64_t last_ns = MAX(checked_ns, plausible(r->configured_at, p->env->wall_ns));
    int64_t from_ns = last_ns + (r->check_error[0] != '\0' ? 1 : CHECK_DAYS) * DAY_NS - DAY_NS / 2;

    for (size_t i = 0; i < r->n_records; i++) {
        if (r->records[i]->succeeded_at != 0)
            return MIN(next_ns(&p->all.items[0], zone, from_ns), from_ns + DAY_NS);
    }
    return INT64_MAX;
}

int64_t backup_start_due(struct backup_pass *p)
{
    bool *chosen = arena_array(p->arena, p->all.count, sizeof(bool));
    int64_t now_ns = p->env->wall_ns, backup_ns = INT64_MAX;
    struct zone zone;

    if (p->repository->rehearsal)
        return INT64_MAX;
    backup_load_zone(p->repository, p->env->load_zone, &zone);
    for (size_t i = 0; i < p->all.count; i++) {
        int64_t due_ns = item_due_ns(&p->all.items[i], &zone, now_ns);

        chosen[i] = i == 0 || due_ns <= now_ns;
        backup_ns = MIN(backup_ns, due_ns);
    }
    int64_t check_ns = check_due_ns(p, &zone);

    /* The one that was due first goes first, so that frequent backups leave room for a check. */
    if (backup_ns <= MIN(now_ns, check_ns))
        new_backup(p, chosen, NULL);
    else if (check_ns <= now_ns)
        new_check(p);
    if (p->run != NULL)
        p->run->scheduled = true;
    return MIN(backup_ns, check_ns);
}

/* ---- operators' requests ---- */

static int choose_named(const struct backup_pass *p, const char *name, bool *chosen, struct err *e)
{
    bool found = false;

    for (size_t i = 1; i < p->all.count; i++) {
        const Skep__BackupItem *item = p->all.items[i].item;

        if (!backup_item_is_named(item, name))
            continue;
        chosen[0] |= strcmp(name, item->stack) == 0; /* the state has the stack's services */
        chosen[i] = found = true;
    }
    if (found)
        return 0;
    return err_set(e, ERR_NOT_FOUND,
                   "no volume or stack named %.100s has data to back up; a volume needs a service "
                   "that uses it and has not turned its backups off",
                   name);
}

/* The snapshot of its first step says which backup the leader shall look for. */
void backup_new_drill(struct backup_pass *p, const char *stack, const char *run_id, int64_t at_ns)
{
    new_run(p, RUN(DRILL));
    p->run->drill = MESSAGE_NEW(p->arena, backup_drill);
    p->run->drill->stack = (char *)stack;
    p->run->drill->run_id = p->run->id;
    p->run->drill->started_at = p->run->started_at;
    p->run->steps[0] = drill_new_step(p->arena, ACTION(PREPARE), (char *)stack);
    p->run->steps[0]->snapshot->run_id = (char *)run_id;
    p->run->steps[0]->snapshot->taken_at = at_ns;
    EACH_OBJECT (Skep__Service, service, p->env->store, SKEP__KIND__KIND_SERVICE) {
        if (drill_concerns(service, stack) && service->run_state == SKEP__RUN_STATE__RUN_ACTIVE)
            LIST_ADD(p->arena, p->run->steps[0]->n_service_ids, p->run->steps[0]->service_ids,
                     service->id);
    }
}

static int check_may_start(const struct backup_pass *p, const Skep__BackupRunRequest *request,
                           struct err *e)
{
    if (request->type != RUN(BACKUP) && request->type != RUN(CHECK) && request->type != RUN(DRILL))
        return err_set(e, ERR_INVALID, "type: this call starts only a backup, a check or a drill");
    if (request->n_names > BACKUP_ITEMS_MAX)
        return err_set(e, ERR_INVALID, "name at most %d volumes or stacks", BACKUP_ITEMS_MAX);
    if (request->type == RUN(DRILL) &&
        (request->n_names != 1 || drill_first_service(p->env->store, request->names[0]) == NULL))
        return err_set(e, ERR_NOT_FOUND, "name one deployed project or stack; see 'ctl stack ls'");
    if (p->repository == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "the cluster has no backup repository; set one with 'ctl backup configure'");
    if (p->repository->rehearsal)
        return err_set(e, ERR_PRECONDITION,
                       "this cluster is a rehearsal, and adds and removes no backups; run the "
                       "command in the real cluster");
    EACH_OBJECT (Skep__BackupRun, run, p->env->store, SKEP__KIND__KIND_BACKUP_RUN) {
        /* A drill runs beside the others, but not beside another drill. */
        if (run->ended_at == 0 && (run->drill != NULL) == (request->type == RUN(DRILL)))
            return err_because(e, REASON(IN_USE),
                               err_set(e, ERR_PRECONDITION,
                                       "a %s is under way (%.12s); wait for it, or end "
                                       "it with 'ctl backup run --cancel'",
                                       run->drill != NULL ? "drill" : "backup, check or restore",
                                       run->id));
    }
    return 0;
}

int backups_start_run(const struct core_env *env, const Skep__BackupRunRequest *request,
                      struct store_tx *tx, struct id *ret_id, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct backup_pass p = { .env = env, .arena = &a, .tx = tx };
    bool chosen[BACKUP_ITEMS_MAX];

    backup_records_load(&p);
    int rc = check_may_start(&p, request, e);

    for (size_t i = 0; i < ARRAY_LEN(chosen); i++)
        chosen[i] = request->n_names == 0;
    for (size_t i = 0; rc == 0 && i < request->n_names && request->type != RUN(DRILL); i++)
        rc = choose_named(&p, request->names[i], chosen, e);
    if (rc < 0)
        return rc;
    if (request->type == RUN(CHECK))
        new_check(&p);
    else if (request->type == RUN(DRILL))
        backup_new_drill(&p, request->names[0], request->run_id, request->at);
    else
        new_backup(&p, chosen, request);
    backup_store_new_run(&p);
    *ret_id = id_from_str(p.run->id);
    return 0;
}

int backups_start_own_run(const struct core_env *env, const Skep__BackupRunRequest *request,
                          struct store_tx *tx, struct id *ret_id, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct backup_pass p = { .env = env, .arena = &a, .tx = tx };
    bool chosen[BACKUP_ITEMS_MAX] = { 0 };

    backup_records_load(&p);
    int rc = check_may_start(&p, request, e);

    if (rc < 0 || (rc = choose_named(&p, request->names[0], chosen, e)) < 0)
        return rc;
    for (size_t i = 0; i < p.all.count; i++)
        chosen[i] = strcmp(p.all.items[i].item->stack, request->names[0]) == 0;
    new_backup(&p, chosen, request);
    p.run->n_steps--; /* PRUNE */
    p.run->stack = request->names[0];
    backup_store_new_run(&p);
    *ret_id = id_from_str(p.run->id);
    return 0;
}

void backup_store_new_run(const struct backup_pass *p)
{
    store_tx_create(p->tx, &p->run->base);
    /* Of two runs that start at once, this refuses the second. */
    store_tx_update(p->tx, &p->repository->base, p->repository->meta->version, 0);
}
