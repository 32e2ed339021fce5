/* Finds the snapshot and the node of each volume, folder and image, or says why there is none. */
#include <string.h>

#include "common/model/image_name.h"
#include "common/model/service.h"
#include "common/model/title.h"
#include "common/text_list.h"
#include "managerd/backups/core/import/internal.h"
#include "managerd/model/image_use.h"
#include "managerd/model/protected.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"

#define TYPE(NAME) SKEP__BACKUP_ITEM__TYPE__##NAME

/* ---- parts ---- */

/* Returns the item's newest snapshot, whose id is "" if there is none. The item is that of the
 * sealed state, because any node may have written the snapshot's tags. */
static Skep__BackupSnapshot *snapshot_of(struct import *im, Skep__BackupItem *item,
                                         const char *path)
{
    const struct catalog *c = im->source->catalog;
    const struct restore_range all = { c->snapshots, c->snapshot_count };
    const Skep__BackupSnapshot *found =
        restore_newest(item->type == TYPE(IMAGE) ? all : im->range, path);

    if (found != NULL)
        return restore_snapshot_for(im->arena, found, item);
    Skep__BackupSnapshot *none = MESSAGE_NEW(im->arena, backup_snapshot);

    none->item = item;
    return none;
}

static void add_user(struct import *im, struct restore_part *part, const char *service_id)
{
    restore_list_add(im->arena, &part->service_ids, &part->service_count, service_id);
}

struct restore_part import_part_of(struct import *im, const struct backup_item *it)
{
    const Skep__Node *node = import_node_for(im, it->node_id);
    const char *path = restore_find_path(im->former, &im->items, it, im->range);
    struct restore_part part = { .snapshot = snapshot_of(im, it->item, path),
                                 .node_id = node != NULL ? node->id : "",
                                 .group = it->group };

    for (size_t i = 0; i < it->service_count; i++) {
        const Skep__Service *service = store_service(im->former, it->service_ids[i]);

        if (service != NULL && import_find_service(im, object_name(&service->base)) != NULL)
            add_user(im, &part, service->id);
    }
    return part;
}

static void add_part(struct import *im, const struct restore_part *part)
{
    ARRAY_RESERVE(im->parts, im->part_count, im->part_capacity, 16);
    im->parts[im->part_count++] = *part;
}

void import_add_failure(struct import *im, const struct restore_part *part, const char *error)
{
    Skep__BackupStep *step = MESSAGE_NEW(im->arena, backup_step);

    step->action = SKEP__BACKUP_STEP__ACTION__FETCH;
    step->state = SKEP__BACKUP_STEP__STATE__FAILED;
    step->snapshot = (Skep__BackupSnapshot *)part->snapshot;
    step->service_ids = part->service_ids;
    step->n_service_ids = part->service_count;
    step->error = (char *)error;
    ARRAY_RESERVE(im->failures, im->failure_count, im->failure_capacity, 16);
    im->failures[im->failure_count++] = step;
}

static const Skep__BackupStep *find_step(const Skep__BackupRun *run, const char *path,
                                         bool activated)
{
    for (size_t i = 0; i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->snapshot == NULL || strcmp(step->snapshot->item->path, path) != 0)
            continue;
        if (!activated || (step->action == SKEP__BACKUP_STEP__ACTION__ACTIVATE &&
                           step->state == SKEP__BACKUP_STEP__STATE__DONE))
            return step;
    }
    return NULL;
}

/* Tells whether the run has activated the item, but not all of its group. */
static bool has_divided(const Skep__BackupRun *run, const char *path)
{
    const Skep__BackupStep *own = find_step(run, path, true);

    for (size_t i = 0; own != NULL && i < run->n_steps; i++) {
        const Skep__BackupStep *step = run->steps[i];

        if (step->action == own->action && step->state != own->state &&
            strcmp(step->group, own->group) == 0)
            return true;
    }
    return false;
}

static bool was_divided(const struct import *im, const char *path)
{
    EACH_OBJECT (Skep__BackupRun, run, im->trial, KIND(BACKUP_RUN)) {
        if (im->only_data && has_divided(run, path))
            return true;
    }
    return false;
}

static bool has_come_back(const struct import *im, const char *path)
{
    EACH_OBJECT (Skep__BackupRun, run, im->trial, KIND(BACKUP_RUN)) {
        if (run->meta->version >= im->earlier->meta->version &&
            find_step(run, path, true) != NULL && !has_divided(run, path))
            return true;
    }
    return false;
}

bool import_is_wanted(const struct import *im, const struct restore_part *part, bool is_absent)
{
    const char *path = part->snapshot->item->path;
    bool is_awaited = false;

    if (!im->only_data)
        return import_is_whole(im) || part->service_count > 0;
    if (has_come_back(im, path))
        return false;
    for (size_t i = 0; i < part->service_count && !is_absent; i++) {
        const Skep__Service *service =
            import_counterpart(im, store_service(im->former, part->service_ids[i]));

        if (service == NULL)
            continue;
        if (strcmp(service->id, part->service_ids[i]) != 0 || !import_awaits_start(service))
            return false;
        is_awaited = true;
    }
    return find_step(im->earlier, path, false) != NULL && (is_absent || is_awaited);
}

/* Tells whether this run has judged for itself if the service needs the item. */
static bool is_judged(const struct import *im, const Skep__BackupItem *item, const char *service_id)
{
    for (size_t i = 0; i < im->items.count; i++) {
        const struct backup_item *it = &im->items.items[i];

        if (strcmp(it->item->path, item->path) == 0 &&
            text_list_has(it->service_ids, it->service_count, service_id))
            return true;
    }
    /* Neither images nor volumes on other storage are items of a service. */
    if (item->type == TYPE(IMAGE))
        return store_service(im->former, service_id) != NULL;
    for (const Skep__Volume *v = volume_first_named(im->trial, item->name); v != NULL;
         v = volume_next_named(im->trial, v)) {
        if (v->remote && item->path[0] == '\0')
            return true;
    }
    return false;
}

/* Lets the service wait for this run's attempt at an item, which fails if there is none. */
static void await_item(struct import *im, const Skep__BackupStep *earlier, const char *service_id)
{
    const char *path = earlier->snapshot->item->path;
    bool found = false;

    for (size_t i = 0; i < im->part_count; i++) {
        if (strcmp(im->parts[i].snapshot->item->path, path) != 0)
            continue;
        add_user(im, &im->parts[i], service_id);
        found = true;
    }
    for (size_t i = 0; i < im->failure_count; i++) {
        Skep__BackupStep *step = im->failures[i];

        if (strcmp(step->snapshot->item->path, path) != 0)
            continue;
        restore_list_add(im->arena, &step->service_ids, &step->n_service_ids, service_id);
        found = true;
    }
    if (found || is_judged(im, earlier->snapshot->item, service_id))
        return;
    struct restore_part part = { .snapshot = import_copy(im, earlier->snapshot) };

    add_user(im, &part, service_id);
    import_add_failure(im, &part,
                       part.snapshot->id[0] == '\0'
                           ? arena_strdup(im->arena, earlier->error)
                           : "this backup has it for no such service; choose another with --at");
}

void import_await_earlier_items(struct import *im, const char *service_id)
{
    for (size_t i = 0; i < im->earlier->n_steps; i++) {
        const Skep__BackupStep *step = im->earlier->steps[i];

        if (step->action != SKEP__BACKUP_STEP__ACTION__FETCH ||
            !text_list_has(step->service_ids, step->n_service_ids, service_id))
            continue;
        if (step->snapshot->item->type == TYPE(IMAGE)
                ? step->state != SKEP__BACKUP_STEP__STATE__DONE
                : !has_come_back(im, step->snapshot->item->path))
            await_item(im, step, service_id);
    }
}

/* ---- volumes ---- */

/* Returns the record that this cluster has of a former volume, wherever it is, or NULL. */
static const Skep__Volume *present_volume(const struct import *im, const Skep__Volume *former)
{
    const Skep__VolumeClaim *claim = former->claims[0];
    const Skep__Volume *found = store_volume(im->trial, former->id);

    for (const Skep__Volume *v = volume_first_named(im->trial, volume_name(former));
         v != NULL && found == NULL; v = volume_next_named(im->trial, v)) {
        if (store_volume(im->former, v->id) == NULL && claim->slot != 0 &&
            volume_has_claim(v, claim->service, claim->slot))
            found = v;
    }
    return found;
}

/* Returns a service that has the volume and does not come back, or NULL. */
static const Skep__Service *other_user(const struct import *im, const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(im->trial, v, v->claims[i]);

        if (service != NULL && import_find_service(im, v->claims[i]->service) == NULL)
            return service;
    }
    return NULL;
}

static bool is_own(const struct import *im, const struct backup_item *it)
{
    const char *owner = it->volume->stack[0] != '\0' ? it->volume->stack : it->item->stack;

    return !import_is_whole(im) && strcmp(owner, im->stack) == 0;
}

/* A borrower starts on the present data. That is a failure if it had written some of it. */
static void leave_to(struct import *im, const Skep__Service *user, struct restore_part part)
{
    const Skep__BackupItem *item = part.snapshot->item;
    const char *why = arena_printf(
        im->arena, "%s uses it; 'ctl backup restore --volume %s --at %.12s' takes it back for both",
        title_of_service(user->spec).s, item->name, part.snapshot->run_id);
    bool writes = false;

    for (size_t i = 0; i < part.service_count; i++)
        writes |= restore_service_mounts(im->former, store_service(im->former, part.service_ids[i]),
                                         item, true);
    part.service_count = 0;
    if (writes)
        import_add_failure(im, &part, why);
    else
        import_note(im, "volume %s keeps its present data, because %s", item->name, why);
}

/* Records the volume as missing on its holder, so that no task creates an empty one. */
static void put_missing(struct import *im, const Skep__Volume *former, Skep__VolumeHost holder)
{
    Skep__Volume v = SKEP__VOLUME__INIT;

    if (store_volume(im->trial, former->id) != NULL)
        return;
    v.id = former->id;
    v.spec = former->spec;
    v.claims = former->claims;
    v.n_claims = former->n_claims;
    v.anonymous = former->anonymous;
    v.stack = former->stack;
    v.mark = former->mark;
    v.holder = &holder;
    v.seen_on = holder.node_id;
    v.missing = true;
    v.loss = SKEP__VOLUME_LOSS__LOSS_REMOVED;
    import_put(im, &v);
}

static void put_claims(struct import *im, const Skep__Volume *former, const Skep__Volume *present)
{
    Skep__Volume v = *present;

    v.claims = former->claims;
    v.n_claims = former->n_claims;
    v.anonymous = former->anonymous;
    v.stack = former->stack;
    v.released = false;
    import_put(im, &v);
}

/* Handles a volume whose name another one has taken on its node. A further replica of the same
 * service is then treated as after the loss of its host. */
static void give_way(struct import *im, const Skep__Volume *former, const Skep__Volume *rival,
                     const struct restore_part *part)
{
    const struct import_service *s = import_find_service(im, former->claims[0]->service);
    const char *why =
        arena_printf(im->arena,
                     "node %s has another volume of that name, of service %s; a recovery onto more "
                     "nodes, or with another --map, avoids this",
                     rival->holder->hostname, rival->claims[0]->service);

    if (s == NULL || !service_is_global(s->spec))
        put_missing(im, former, *former->holder);
    if (strcmp(rival->claims[0]->service, former->claims[0]->service) == 0)
        import_note(im, "volume %s of host %s does not come back, because %s", volume_name(former),
                    former->holder->hostname, why);
    else
        import_add_failure(im, part, why);
}

/* Returns the node that stands for the host of the group's folder, or else of its first volume. */
static const char *former_node_of_group(struct import *im, const struct backup_item *it)
{
    const struct backup_item *anchor = NULL;

    for (const struct backup_item *other = im->items.items;
         other < im->items.items + im->items.count; other++) {
        if (strcmp(other->group, it->group) == 0 && (anchor == NULL || other->volume == NULL))
            anchor = other;
    }
    return import_part_of(im, anchor != NULL ? anchor : it).node_id;
}

/* Returns the node for the item's group, preferably that of a volume that still exists. A task
 * needs all of them on one node, and one without a backup has to stay where it is. If that one is
 * lost, the stack's next restore brings it back there. */
static const char *node_of_group(struct import *im, const struct backup_item *it)
{
    const char *first = NULL, *of_lost = NULL;

    for (const struct backup_item *other = im->items.items;
         other < im->items.items + im->items.count; other++) {
        const Skep__Volume *v = other->volume != NULL && strcmp(other->group, it->group) == 0
                                    ? present_volume(im, other->volume)
                                    : NULL;

        if (v == NULL || !import_node_is_usable(store_node(im->trial, v->holder->node_id)))
            continue;
        bool stays = import_part_of(im, other).snapshot->id[0] == '\0';

        if (volume_is_gone(im->trial, v))
            of_lost = stays && !import_is_whole(im) ? v->holder->node_id : of_lost;
        else if (stays)
            return v->holder->node_id;
        else if (first == NULL)
            first = v->holder->node_id;
    }
    return first != NULL ? first : of_lost != NULL ? of_lost : former_node_of_group(im, it);
}

static void restore_volume(struct import *im, const struct backup_item *it)
{
    const Skep__Volume *former = it->volume;
    const Skep__Volume *present = present_volume(im, former);
    struct restore_part part = import_part_of(im, it);
    bool has_snapshot = part.snapshot->id[0] != '\0';
    bool has_data = present != NULL && !volume_is_gone(im->trial, present);

    if (!import_is_wanted(im, &part, present != NULL && !has_data))
        return;
    if (has_data && !has_snapshot && was_divided(im, it->item->path)) {
        import_add_failure(
            im, &part,
            "it has the data of another backup, and is not in this one; choose another with --at");
        return;
    }
    if (has_data && !has_snapshot && is_own(im, it) && !it->item->disposable &&
        protected_project(im->trial, im->stack) != NULL &&
        catalog_has_lost(catalog_backup(im->source->catalog, im->source->state->run_id),
                         it->item)) {
        part.service_count = 0; /* the services start on the present data */
        import_add_failure(
            im, &part, "its snapshot was removed from the backup, so it keeps its present data");
        return;
    }
    if (has_data && !has_snapshot) {
        import_note(im, "volume %s keeps its present data, because it has no backup",
                    volume_name(former));
        return;
    }
    const Skep__Service *user = has_data && !is_own(im, it) ? other_user(im, present) : NULL;

    if (user != NULL) {
        leave_to(im, user, part);
        return;
    }
    part.node_id = arena_strdup(im->arena, node_of_group(im, it));
    const Skep__Volume *there = volume_on_node(im->trial, volume_name(former), part.node_id);

    if (there != NULL && there != present && there->n_claims > 0) {
        give_way(im, former, there, &part);
        return;
    }
    if (present == NULL)
        present = there;
    part.volume_id = arena_strdup(im->arena, present != NULL ? present->id : former->id);
    if (present == NULL)
        put_missing(im, former, volume_host_of(store_node(im->trial, part.node_id)));
    else if (present->n_claims == 0)
        put_claims(im, former, present);
    if (has_snapshot)
        add_part(im, &part);
    else
        import_add_failure(
            im, &part,
            "it has no backup up to that time; to begin with an empty volume, run 'ctl "
            "volume release' and 'ctl service start'");
}

/* A volume on other storage is a definition in each engine. Without it, a task that only names the
 * volume would get an empty local one. */
static void require_remote(struct import *im, const Skep__Volume *former)
{
    Skep__BackupItem *item = MESSAGE_NEW(im->arena, backup_item);
    const Skep__Node *node = import_node_for(im, former->holder->node_id);
    const Skep__Volume *there =
        node != NULL ? volume_on_node(im->trial, volume_name(former), node->id) : NULL;
    struct restore_part part = { .snapshot = snapshot_of(im, item, "") };

    if (node == NULL || (there != NULL && there->remote))
        return;
    item->type = TYPE(VOLUME);
    item->name = (char *)volume_name(former);
    for (size_t i = 0; i < im->service_count; i++) {
        const Skep__ContainerSpec *c = im->services[i].spec->task->container;

        for (size_t k = 0; k < c->n_mounts; k++) {
            if (volume_mount_may_bind(c->mounts[k]) &&
                strcmp(c->mounts[k]->source, item->name) == 0)
                add_user(im, &part, im->services[i].former->id);
        }
    }
    if (part.service_count > 0)
        import_add_failure(
            im, &part,
            arena_printf(im->arena,
                         "it is on other storage; define it on node %s with 'docker volume "
                         "create', and repeat the command",
                         object_name(&node->base)));
}

void import_volume(struct import *im, const void *object)
{
    const Skep__Volume *former = object;

    if (former->remote)
        require_remote(im, former);
    if (former->n_claims == 0)
        return;
    for (size_t i = 0; i < im->items.count; i++) {
        if (im->items.items[i].volume == former) {
            restore_volume(im, &im->items.items[i]);
            return;
        }
    }
    if (present_volume(im, former) != NULL ||
        !(import_is_whole(im) || import_find_service(im, former->claims[0]->service) != NULL))
        return;
    /* With too many items, it is not known whether the volume has opted out. */
    if (im->items.truncated)
        put_missing(im, former, *former->holder);
    import_note(im,
                "volume %s of host %s is not part of the backups, so its data does not come back",
                volume_name(former), former->holder->hostname);
}

/* ---- folders ---- */

static bool is_mounted(const struct import *im, const Skep__BackupItem *folder)
{
    EACH_OBJECT (Skep__Service, service, im->trial, KIND(SERVICE)) {
        if (restore_service_mounts(im->trial, service, folder, false))
            return true;
    }
    return false;
}

void import_folders(struct import *im)
{
    for (size_t i = 0; i < im->items.count; i++) {
        const struct backup_item *it = &im->items.items[i];

        if (it->item->type != TYPE(FOLDER))
            continue;
        const struct restore_part part = import_part_of(im, it);
        bool is_left_over = it->service_count == 0; /* no stopped service waits for it */

        if (!import_is_wanted(im, &part, is_left_over && !is_mounted(im, it->item)))
            continue;
        if (part.snapshot->id[0] == '\0' && is_left_over)
            import_note(im, "folder %s of the removed service %s has no backup up to that time",
                        it->item->name, it->item->service);
        else if (part.snapshot->id[0] == '\0')
            import_add_failure(im, &part,
                               "it has no backup up to that time; provide the folder, and run 'ctl "
                               "service start'");
        else if (import_folder_is_taken(im, it, import_node_for(im, it->node_id), i))
            import_add_failure(
                im, &part,
                "its node gets this path from another host; a recovery onto more nodes, or "
                "with another --map, avoids this");
        else
            add_part(im, &part);
    }
}

/* ---- images ---- */

static bool has_digest_of(const char *reference, const Skep__Image *image)
{
    const char *hex = image_name_hex(reference), *own = image_name_hex(image->reference);

    return hex != NULL && own != NULL && strcmp(hex, own) == 0;
}

void import_image(struct import *im, const void *object)
{
    Skep__Image image = *(const Skep__Image *)object;
    Skep__BackupItem *item = MESSAGE_NEW(im->arena, backup_item);
    const Skep__Node *keeper = image.n_keepers > 0 ? import_node_for(im, image.keepers[0]) : NULL;
    char *node_id = (keeper != NULL ? keeper : im->hosts[0].node)->id;
    bool is_known = import_counterpart(im, object) != NULL;

    /* Images of several names may share one snapshot. */
    item->type = TYPE(IMAGE);
    item->name = image.reference;
    for (size_t i = 0; i < im->items.count; i++) {
        const Skep__BackupItem *other = im->items.items[i].item;

        if (other->type == TYPE(IMAGE) && has_digest_of(other->name, &image))
            item->path = other->path;
    }
    struct restore_part part = { .snapshot = snapshot_of(im, item, item->path),
                                 .node_id = node_id };

    for (size_t i = 0; i < im->service_count; i++) {
        if (has_digest_of(image_of_spec(im->services[i].spec), &image))
            add_user(im, &part, im->services[i].former->id);
    }
    if (!import_is_wanted(im, &part, true) ||
        (part.service_count == 0 && !image_is_current(im->former, object)))
        return;
    if (part.snapshot->id[0] == '\0') {
        if (!is_known)
            import_note(im, "image %s is in no backup; build or push it again", image.name);
        else if (part.service_count > 0)
            import_note(im,
                        "image %s is in no backup; unless 'ctl image ls' shows %.12s on a node, "
                        "build and deploy it again",
                        image.name, image_name_hex(image.reference));
        im->misfit |= is_known && part.service_count > 0;
        return;
    }
    image.keepers = &node_id;
    image.n_keepers = 1;
    if (!is_known)
        import_put(im, &image);
    add_part(im, &part);
}
