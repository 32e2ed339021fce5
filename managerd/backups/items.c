#include "managerd/backups/items.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "common/text_list.h"
#include "managerd/backups/internal.h"
#include "managerd/store/image_use.h"
#include "managerd/store/volume_identity.h"
#include "managerd/store/volume_use.h"

enum { ITEMS_BYTES_MAX = 200 << 10 }; /* of their names and their services' ids */

struct finder {
    struct arena *arena;
    const struct store *store;
    const Skep__BackupRepository *repository;
    const char *schedule; /* the cluster's */
    struct backup_items all;
};

const struct backup_item *backup_items_get(const struct backup_items *all, const char *path)
{
    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(all->items[i].item->path, path) == 0)
            return &all->items[i];
    }
    return NULL;
}

static struct backup_item new_item(const struct finder *f, Skep__BackupItem__Type type,
                                   const char *name, const char *node_id)
{
    const Skep__Node *node = store_node(f->store, node_id);
    Skep__BackupItem *item = MESSAGE_NEW(f->arena, backup_item);

    item->type = type;
    item->name = (char *)name;
    if (node != NULL)
        item->hostname = (char *)object_name(&node->base);
    return (struct backup_item){ .item = item, .node_id = node_id, .schedule = f->schedule };
}

static void add_item(struct finder *f, struct backup_item it, const char *path)
{
    if (f->all.count == BACKUP_ITEMS_MAX) {
        f->all.truncated = true;
        return;
    }
    if (backup_items_get(&f->all, path) != NULL)
        path = arena_printf(f->arena, "%s@%s", path, it.node_id);
    it.item->path = (char *)path;
    it.record = backup_record_find(f->repository, path);
    it.group = arena_printf(f->arena, "%zu", f->all.count);
    f->all.items[f->all.count++] = it;
}

static bool is_off(const char *schedule)
{
    return strcmp(schedule, BACKUP_SCHEDULE_OFF) == 0;
}

static void add_user(const struct finder *f, struct backup_item *it, const Skep__Service *service,
                     const char *schedule)
{
    const char *stack = compose_label(service->spec, STACK_LABEL);

    restore_list_add(f->arena, &it->service_ids, &it->service_count, service->id);
    if (it->item->service[0] == '\0')
        it->item->service = service->spec->annotations->name;
    if (it->item->stack[0] == '\0' && stack != NULL)
        it->item->stack = (char *)stack;
    if (schedule[0] != '\0' && !is_off(schedule))
        it->schedule = schedule;
}

/* Returns the schedule that a service gives to a volume or folder, or "". m may be NULL. */
static const char *own_schedule(const Skep__Service *service, const char *name,
                                const Skep__Mount *m)
{
    const char *names[] = { name, m != NULL ? m->source : name, m != NULL ? m->target : name };
    const Skep__BackupSpec *spec = service->spec->backup;

    for (size_t i = spec != NULL ? spec->n_volumes : 0; i > 0; i--) {
        const char *entry = spec->volumes[i - 1];

        for (size_t k = 0; k < ARRAY_LEN(names); k++) {
            size_t size = strlen(names[k]);

            if (strncmp(entry, names[k], size) == 0 && entry + size == strrchr(entry, '='))
                return entry + size + 1;
        }
    }
    return spec != NULL ? spec->schedule : "";
}

/* ---- volumes ---- */

static bool claim_precedes(const Skep__VolumeClaim *a, const Skep__VolumeClaim *b)
{
    int order = strcmp(a->service, b->service);

    return order != 0 ? order < 0 : a->slot < b->slot;
}

/* Returns the claim that identifies v. Claims outlast moves, recoveries and their services. */
static const Skep__VolumeClaim *first_claim(const Skep__Volume *v)
{
    const Skep__VolumeClaim *first = v->claims[0];

    for (size_t i = 1; i < v->n_claims; i++) {
        const Skep__VolumeClaim *claim = v->claims[i];

        if ((claim->slot == 0) != (first->slot == 0) ? first->slot == 0
                                                     : claim_precedes(claim, first))
            first = claim;
    }
    return first;
}

static bool is_recorded_as(const Skep__Volume *v, const Skep__BackupRecord *record)
{
    return record != NULL && volume_has_claim(v, record->item->service, record->item->slot) &&
           (record->item->slot != 0 || strcmp(record->item->hostname, v->holder->hostname) == 0);
}

/* Of several volumes with one name, the first has no suffix. Each keeps its recorded path when
 * others come and go, so that no volume continues the snapshots of another. */
static const char *volume_path(const struct finder *f, const Skep__Volume *v)
{
    const Skep__VolumeClaim *claim = first_claim(v);
    const char *plain = arena_printf(f->arena, "/skep/volumes/%s", volume_name(v));
    const char *suffixed =
        claim->slot == 0
            ? arena_printf(f->arena, "%s@%s", plain, v->holder->hostname)
            : arena_printf(f->arena, "%s@%s.%" PRIu64, plain, claim->service, claim->slot);
    const Skep__BackupRecord *record = backup_record_find(f->repository, plain);

    if (is_recorded_as(v, record))
        return plain;
    if (backup_record_find(f->repository, suffixed) != NULL)
        return suffixed;
    for (const Skep__Volume *other = volume_first_named(f->store, volume_name(v)); other != NULL;
         other = volume_next_named(f->store, other)) {
        if (other != v && other->n_claims > 0 &&
            (is_recorded_as(other, record) || !claim_precedes(claim, first_claim(other))))
            return suffixed;
    }
    return plain;
}

/* Lost data stays an item while a service waits for it, so that its backup is seen to fail. */
static bool has_data(const struct finder *f, const Skep__Volume *v)
{
    if (volume_is_gone(f->store, v)) {
        struct volume_settings settings = volume_settings_of(f->store, v);

        return settings.in_use && settings.policy != SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH &&
               !volume_is_dormant(f->store, v);
    }
    if (v->anonymous || volume_has_existed(v))
        return true;
    struct volume_tasks tasks =
        volume_tasks_on(f->arena, f->store, volume_name(v), v->holder->node_id);

    for (size_t i = 0; i < tasks.count; i++) {
        if (tasks.items[i]->running_at != 0)
            return true;
    }
    return false;
}

static const char *volume_schedule(const struct finder *f, const Skep__Service *service,
                                   uint64_t slot, const char *name)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct volume_uses uses = volume_uses_of_slot(&a, f->store, service, slot);

    for (size_t i = 0; i < service->n_volumes; i++) {
        if (strcmp(service->volumes[i]->name, name) == 0) {
            Skep__Mount anonymous = SKEP__MOUNT__INIT;

            anonymous.target = service->volumes[i]->target;
            return own_schedule(service, name, &anonymous);
        }
    }
    for (size_t i = 0; i < uses.count; i++) {
        if (strcmp(uses.items[i].name, name) == 0)
            return own_schedule(service, name, uses.items[i].mount);
    }
    return own_schedule(service, name, NULL);
}

/* A volume is left out only if all of its services say so. */
static void add_volume(struct finder *f, const Skep__Volume *v)
{
    if (v->n_claims == 0 || !has_data(f, v))
        return;
    struct backup_item it = new_item(f, ITEM(VOLUME), volume_name(v), v->holder->node_id);
    const char *path = volume_path(f, v);
    const Skep__BackupRecord *record = backup_record_find(f->repository, path);
    bool wanted = false;

    it.volume = v;
    it.item->hostname = v->holder->hostname;
    it.item->service = first_claim(v)->service;
    it.item->slot = first_claim(v)->slot;
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(f->store, v, v->claims[i]);

        if (service == NULL)
            continue;
        const char *schedule = volume_schedule(f, service, v->claims[i]->slot, volume_name(v));

        add_user(f, &it, service, schedule);
        wanted |= !is_off(schedule);
    }
    /* After its services are removed, only the record tells that they had not opted out. A new
     * repository has no records to tell that, and takes the volume. */
    if (it.service_count == 0 && !v->anonymous) {
        wanted = record != NULL ||
                 (!v->remote && f->repository != NULL && f->repository->n_records == 0);
        if (record != NULL)
            it.item->stack = record->item->stack;
    }
    if (wanted)
        add_item(f, it, path);
}

/* ---- folders ---- */

struct folder_use {
    const Skep__Service *service;
    const char *node_id, *path, *schedule;
    struct folder_use *next;
};

static struct folder_use *find_folder_uses(const struct finder *f)
{
    struct folder_use *first = NULL, **last = &first;

    for (const ProtobufCMessage *o = store_first(f->store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(f->store, o)) {
        const Skep__Service *service = (const Skep__Service *)o;
        const char *node_id = compose_label(service->spec, BINDS_LABEL_NODE);

        if (node_id == NULL || node_id[0] == '\0' || strlen(node_id) > ID_CHARS ||
            compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) != NULL)
            continue;
        for (size_t i = 0; i < service->spec->task->container->n_mounts; i++) {
            const Skep__Mount *m = service->spec->task->container->mounts[i];
            const char *path = bind_data_path(f->arena, service->spec, m);

            if (path == NULL)
                continue;
            struct folder_use use = { service, node_id, path, own_schedule(service, path, m),
                                      NULL };

            *last = arena_dup(f->arena, &use, sizeof(use));
            last = &(*last)->next;
        }
    }
    return first;
}

static bool folder_contains(const struct folder_use *outer, const struct folder_use *inner)
{
    return strcmp(outer->node_id, inner->node_id) == 0 &&
           bind_path_below(inner->path, outer->path) != NULL;
}

/* Tells whether another use stands for this one: of a folder around it, or of the same folder by a
 * service with an earlier name. */
static bool is_covered(const struct folder_use *all, const struct folder_use *use)
{
    bool earlier = true;

    for (const struct folder_use *other = all; other != NULL; other = other->next) {
        earlier = earlier && other != use;
        if (is_off(other->schedule) || !folder_contains(other, use))
            continue;
        int order = strcmp(object_name(&other->service->base), object_name(&use->service->base));

        if (!folder_contains(use, other) || order < 0 || (order == 0 && earlier))
            return true;
    }
    return false;
}

/* A project may have one folder on several hosts. Like volumes, each keeps its recorded path. */
static const char *folder_path(const struct finder *f, const struct folder_use *all,
                               const struct backup_item *it)
{
    const Skep__BackupItem *item = it->item;
    /* A label may hold any text. */
    const char *owner = volume_name_valid(item->stack) ? item->stack : item->service;
    const char *plain = arena_printf(f->arena, "/skep/folders/%s%s", owner, item->name);
    const char *suffixed = arena_printf(f->arena, "%s@%s", plain, item->service);
    const Skep__BackupRecord *record = backup_record_find(f->repository, plain);

    if (backup_record_find(f->repository, suffixed) != NULL ||
        backup_items_get(&f->all, plain) != NULL)
        return suffixed;
    for (const struct folder_use *use = all; record != NULL && use != NULL; use = use->next) {
        if (strcmp(use->node_id, it->node_id) != 0 && strcmp(use->path, item->name) == 0 &&
            strcmp(object_name(&use->service->base), record->item->service) == 0)
            return suffixed;
    }
    return plain;
}

static void add_folders(struct finder *f)
{
    const struct folder_use *all = find_folder_uses(f);

    for (const struct folder_use *use = all; use != NULL && !f->all.truncated; use = use->next) {
        if (is_off(use->schedule) || is_covered(all, use))
            continue;
        struct backup_item it = new_item(f, ITEM(FOLDER), use->path, use->node_id);

        add_user(f, &it, use->service, use->schedule);
        for (const struct folder_use *other = all; other != NULL; other = other->next) {
            if (folder_contains(use, other) || folder_contains(other, use))
                add_user(f, &it, other->service, other->schedule);
        }
        add_item(f, it, folder_path(f, all, &it));
    }
}

/* ---- dumps and images ---- */

const Skep__Task *backup_running_task(const struct store *s, const char *service_id,
                                      const char *node_id)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (backup_task_runs(t) && task_is_wanted(t) &&
            (node_id != NULL ? strcmp(t->node_id, node_id) == 0
                             : !node_is_down(store_node(s, t->node_id))))
            return t;
    }
    return NULL;
}

static void add_dump(struct finder *f, const Skep__Service *service)
{
    const Skep__ServiceSpec *spec = service->spec;

    if (spec->backup == NULL || spec->backup->dump[0] == '\0' ||
        compose_label(spec, COMPOSE_LABEL_ONE_OFF) != NULL)
        return;
    const Skep__Task *t = backup_running_task(f->store, service->id, NULL);
    const char *name = spec->annotations->name;
    struct backup_item it = new_item(f, ITEM(DUMP), name, t != NULL ? t->node_id : "");

    add_user(f, &it, service, spec->backup->schedule);
    it.stopped =
        service->run_state != SKEP__RUN_STATE__RUN_ACTIVE || (t == NULL && service_is_job(spec)) ||
        (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED && spec->replicated->replicas == 0);
    add_item(f, it, arena_printf(f->arena, "/skep/dumps/%s", name));
}

/* Prefers a keeper. If their agents are too old, another node fetches the image first. */
static const char *image_node(const struct finder *f, const Skep__Image *image)
{
    const char *found = "";
    bool is_kept = false;

    for (const ProtobufCMessage *o = store_first(f->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(f->store, o)) {
        const Skep__Node *node = (const Skep__Node *)o;

        is_kept |= !node_is_down(node) && image_is_kept_by(f->store, image, node);
        if (!node_is_ready(node) || backup_node_obstacle(f->arena, node) != NULL)
            continue;
        if (text_list_has(image->keepers, image->n_keepers, node->id))
            return node->id;
        found = node->id;
    }
    return is_kept ? found : "";
}

static void add_image(struct finder *f, const Skep__Image *image, const char *hex)
{
    const char *path = arena_printf(f->arena, "/skep/images/%s", hex);

    if (backup_items_get(&f->all, path) != NULL)
        return;
    struct backup_item it = new_item(f, ITEM(IMAGE), image->reference, image_node(f, image));

    for (const ProtobufCMessage *o = store_first(f->store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(f->store, o)) {
        if (strstr(image_of_spec(((const Skep__Service *)o)->spec), hex) != NULL)
            restore_list_add(f->arena, &it.service_ids, &it.service_count, object_id(o));
    }
    const Skep__BackupRecord *record = backup_record_find(f->repository, path);

    /* A lost image that no service runs would fail every backup. */
    if (it.node_id[0] != '\0' || it.service_count > 0 ||
        (record != NULL && record->succeeded_at != 0))
        add_item(f, it, path);
}

static void add_images(struct finder *f)
{
    if (image_first(f->store) == NULL)
        return;
    struct image_digests needed = image_digests_needed(f->store, f->arena);

    for (const Skep__Image *image = image_first(f->store); image != NULL && !f->all.truncated;
         image = image_next(f->store, image)) {
        const char *hex = image_name_hex(image->reference);

        if (hex != NULL &&
            (image_digests_have(&needed, hex) || image_current(f->store, image->name) == image))
            add_image(f, image, hex);
    }
}

/* ---- all items ---- */

static bool are_mounted_together(const struct backup_item *a, const struct backup_item *b)
{
    if (strcmp(a->node_id, b->node_id) != 0)
        return false;
    if (a->volume != NULL && b->volume != NULL) {
        for (size_t i = 0; i < a->volume->n_claims; i++) {
            const Skep__VolumeClaim *claim = a->volume->claims[i];

            if (volume_has_claim(b->volume, claim->service, claim->slot))
                return true;
        }
        return false;
    }
    for (size_t i = 0; i < a->service_count; i++) {
        if (text_list_has(b->service_ids, b->service_count, a->service_ids[i]))
            return true;
    }
    return false;
}

static void join_groups(struct backup_items *all)
{
    for (size_t i = 0; i < all->count; i++) {
        for (size_t k = 0; k < i; k++) {
            const char *from = all->items[i].group, *to = all->items[k].group;

            if (from == to || !are_mounted_together(&all->items[i], &all->items[k]))
                continue;
            for (size_t n = 0; n <= i; n++) {
                if (all->items[n].group == from)
                    all->items[n].group = to;
            }
        }
    }
}

static void limit_bytes(struct backup_items *all)
{
    size_t bytes = 0;

    for (size_t i = 0; i < all->count; i++) {
        bytes += skep__backup_item__get_packed_size(all->items[i].item) +
                 all->items[i].service_count * sizeof(struct id);
        if (bytes > ITEMS_BYTES_MAX) {
            all->count = i;
            all->truncated = true;
        }
    }
}

struct backup_items backup_items_find(struct arena *a, const struct store *s)
{
    struct finder f = { a, s, backup_repository(s), BACKUP_SCHEDULE_DEFAULT, { 0 } };

    if (f.repository != NULL && f.repository->schedule[0] != '\0')
        f.schedule = f.repository->schedule;
    f.all.items = arena_array(a, BACKUP_ITEMS_MAX, sizeof(*f.all.items));
    add_item(&f, new_item(&f, ITEM(STATE), "state", ""), "/skep/state");
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME);
         o != NULL && !f.all.truncated; o = store_next(s, o))
        add_volume(&f, (const Skep__Volume *)o);
    add_folders(&f);
    join_groups(&f.all);
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o))
        add_dump(&f, (const Skep__Service *)o);
    add_images(&f);
    limit_bytes(&f.all);
    return f.all;
}
