/* Finds the volumes and folders that a request replaces. */
#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "managerd/backups/core/restore_planner.h"
#include "managerd/backups/core/retention.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"

bool planner_is_owed(const struct planner *p, const struct backup_item *target,
                     const struct backup_item *other, Skep__BackupStep__Action action)
{
    for (size_t i = 0; backup_item_is_files(other->item) && i < target->service_count; i++) {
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
    if (planner_is_owed(p, a, b, ACTION(ACTIVATE)))
        return true;
    if (!backup_item_is_files(b->item) || !same(a->group, b->group))
        return false;
    for (size_t i = 0; i < a->service_count; i++) {
        const Skep__Service *service = store_service(p->env->store, a->service_ids[i]);

        if (restore_service_mounts(p->env->store, service, a->item, true) &&
            restore_service_mounts(p->env->store, service, b->item, true))
            return true;
    }
    return a->service_count + b->service_count == 0 ||
           node_is_down(store_node(p->env->store, a->node_id));
}

bool planner_has_target(const struct planner *p, const struct backup_item *it)
{
    for (size_t i = 0; i < p->target_count; i++) {
        if (same(p->targets[i].item->path, it->item->path))
            return true;
    }
    return false;
}

static void add_target(struct planner *p, const struct backup_item *it)
{
    if (!planner_has_target(p, it) && p->target_count < PARTS_MAX)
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
    const Skep__Service *service = store_service_named(s, item->service);
    struct backup_item it = { .item = item, .volume = v, .node_id = "" };

    it.group = arena_printf(p->arena, "%s@%s", item->service, item->hostname);
    if (service != NULL && restore_service_mounts(p->env->store, service, item, false))
        restore_list_add(p->arena, &it.service_ids, &it.service_count, service->id);
    for (size_t i = 0; i < p->all.count; i++) {
        const struct backup_item *other = &p->all.items[i];

        if (it.service_count == 0 && other->service_count > 0)
            continue;
        if (backup_item_is_files(other->item) && same(other->item->service, item->service) &&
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
    for (size_t i = 0; i < p->range.count; i++) {
        Skep__BackupItem *item = p->range.snapshots[i]->item;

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

bool planner_is_of_stack(const struct planner *p, const Skep__Service *service)
{
    return service != NULL && p->q->request->stack[0] != '\0' &&
           same(compose_label(service->spec, STACK_LABEL), p->q->request->stack);
}

static void target_stack(struct planner *p)
{
    const struct store *s = p->env->store;

    for (size_t i = 0; i < p->all.count; i++) {
        const struct backup_item *it = &p->all.items[i];

        for (size_t k = 0; backup_item_is_files(it->item) && k < it->service_count; k++) {
            const Skep__Service *service = store_service(s, it->service_ids[k]);

            /* Another stack's data is not replaced because this one reads it. */
            if (planner_is_of_stack(p, service) &&
                (same(it->item->stack, p->q->request->stack) ||
                 restore_service_mounts(p->env->store, service, it->item, true)))
                add_target(p, it);
        }
    }
}

/* Tells whether a target has the name of a stored volume. With by_claim, that of another replica
 * does not count. */
static bool is_target(const struct planner *p, const Skep__BackupItem *item, bool by_claim)
{
    for (const struct backup_item *it = p->targets; it < p->targets + p->target_count; it++) {
        if (same(it->item->name, item->name) &&
            (!by_claim || it->volume == NULL ||
             volume_has_claim(it->volume, item->service, item->slot)))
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

    for (size_t i = 0; i < p->range.count; i++) {
        Skep__BackupItem *item = p->range.snapshots[i]->item;
        const Skep__Service *service = store_service_named(s, item->service);

        if (item->type != ITEM(VOLUME) || service == NULL ||
            (!planner_is_of_stack(p, service) && !is_of_named_volume(p, item)))
            continue;
        const Skep__Volume *v = volume_first_named(s, item->name);

        while (v != NULL && !volume_has_claim(v, item->service, item->slot))
            v = volume_next_named(s, v);
        /* Each replica of a stopped service would otherwise start with an empty volume. */
        bool by_claim = v != NULL && planner_is_of_stack(p, service) &&
                        service->run_state == SKEP__RUN_STATE__RUN_STOPPED &&
                        !volume_is_dormant(s, v);

        if (is_target(p, item, by_claim) || !restore_service_mounts(s, service, item, false))
            continue;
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
                planner_note(
                    p,
                    arena_printf(p->arena,
                                 "%s belongs to the same services as %s, so it is taken back too.",
                                 p->all.items[k].item->name, p->targets[i].item->name));
        }
    }
}

static bool is_called(const Skep__BackupItem *item, const char *name)
{
    return backup_item_is_files(item) && backup_item_is_named(item, name) &&
           strncmp(name, item->name, strlen(item->name)) == 0 &&
           (!same(item->stack, name) || same(item->name, name));
}

static int refuse_ambiguous(const Skep__BackupItem *item, struct err *e)
{
    return err_set(e, ERR_INVALID, "several nodes have %.60s; name one as in %.60s@%.60s",
                   item->name, item->name, item->hostname);
}

static int target_folder(struct planner *p, struct err *e)
{
    for (size_t i = 0; i < p->all.count; i++) {
        if (is_called(p->all.items[i].item, p->q->request->volume))
            add_target(p, &p->all.items[i]);
    }
    if (p->target_count > 1)
        return refuse_ambiguous(p->targets[0].item, e);
    for (size_t i = 0; p->target_count == 0 && i < p->range.count; i++) {
        if (is_called(p->range.snapshots[i]->item, p->q->request->volume))
            return err_set(e, ERR_PRECONDITION,
                           "no service has the folder %.80s on one host; deploy it with a "
                           "constraint on node.hostname, or put the files into a volume with --as",
                           p->q->request->volume);
    }
    return 0;
}

/* ---- under another name ---- */

static int find_source(const struct planner *p, const Skep__BackupSnapshot **ret, struct err *e)
{
    const Skep__BackupSnapshot *found = NULL;

    for (size_t i = 0; i < p->range.count; i++) {
        const Skep__BackupSnapshot *s = p->range.snapshots[i];

        if (!is_called(s->item, p->q->request->volume))
            continue;
        if (found != NULL && same(found->run_id, s->run_id))
            return refuse_ambiguous(found->item, e);
        if (found == NULL)
            found = s;
    }
    *ret = found;
    return 0;
}

static int check_unused(const struct planner *p, const char *name, const Skep__Volume *v,
                        struct err *e)
{
    const struct store *s = p->env->store;

    if (v == NULL && is_claimed(s, name))
        return err_set(e, ERR_EXISTS, "--as: another node has a volume %.80s; choose another name",
                       name);
    for (size_t i = 0; v != NULL && i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);

        if (service != NULL && service->run_state != SKEP__RUN_STATE__RUN_STOPPED)
            return err_set(e, ERR_PRECONDITION,
                           "--as: service %.64s uses volume %.64s; choose another name, or run "
                           "'ctl service stop %.64s' to replace its data",
                           v->claims[i]->service, name, v->claims[i]->service);
    }
    return 0;
}

static int target_other_name(struct planner *p, struct err *e)
{
    const struct store *s = p->env->store;
    char *host = arena_strdup(p->arena, p->q->request->as_volume), *name = strsep(&host, "@");
    const Skep__BackupSnapshot *source = NULL;
    const ProtobufCMessage *node = NULL;
    const Skep__Volume *v = NULL;
    int rc = find_source(p, &source, e);

    if (rc < 0 || source == NULL)
        return rc;
    if (!volume_name_valid(name) || strlen(name) < 2) /* the engine takes no single letter */
        return err_set(e, ERR_INVALID, "--as: \"%.60s\" is no valid name for a volume", name);
    if (host != NULL && (rc = store_resolve(s, SKEP__KIND__KIND_NODE, host, &node, e)) < 0)
        return err_wrap(e, rc, "--as");
    /* The beginning of a volume's id would also resolve. */
    if (node != NULL)
        v = volume_on_node(s, name, object_id(node));
    else if (volume_first_named(s, name) != NULL && (rc = volume_resolve(s, name, &v, e)) < 0)
        return err_wrap(e, rc, "--as");
    if (node != NULL && node_is_down((const Skep__Node *)node))
        return err_set(e, ERR_PRECONDITION, "--as: node %.64s is down", host);
    struct backup_item it = { .item = MESSAGE_NEW(p->arena, backup_item),
                              .node_id = v != NULL      ? v->holder->node_id
                                         : node != NULL ? object_id(node)
                                                        : "",
                              .volume = v,
                              .group = "as" };

    it.item->type = ITEM(VOLUME);
    it.item->name = name;
    it.item->path = arena_printf(p->arena, "/skep/volumes/%s", name);
    it.item->hostname = source->item->hostname;
    for (size_t i = 0; v != NULL && i < p->all.count; i++) {
        if (p->all.items[i].volume == v)
            it = p->all.items[i];
    }
    it.stored_path = source->item->path;
    add_target(p, &it);
    return check_unused(p, name, v, e);
}

int planner_find_targets(struct planner *p, struct err *e)
{
    const Skep__BackupRestoreRequest *req = p->q->request;
    int rc = 0;

    p->targets = arena_array(p->arena, PARTS_MAX, sizeof(*p->targets));
    if (req->as_volume[0] != '\0')
        return p->copy != NULL ? planner_find_copies(p, e) : target_other_name(p, e);
    if (req->stack[0] != '\0')
        target_stack(p);
    else
        rc = req->volume[0] == '/' ? target_folder(p, e) : target_volume(p, e);
    if (rc < 0)
        return rc;
    add_removed_volumes(p);
    add_companions(p);
    for (struct backup_item *it = p->targets; it < p->targets + p->target_count; it++)
        it->stored_path = restore_find_path(p->env->store, &p->all, it, p->range);
    return 0;
}
