#include "managerd/backups/core/items.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/image_name.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "common/text_list.h"
#include "managerd/backups/core/finder.h"
#include "managerd/model/image_use.h"
#include "managerd/model/restores.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"

enum { ITEMS_BYTES_MAX = 200 << 10 }; /* of their names and their services' ids */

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

/* Tells whether a volume is gone, and its service is stopped, as after a recovery that has failed.
 * A service that runs has done without it, and may have newer data in its place. */
static bool is_lost(const struct finder *f, const Skep__Volume *v)
{
    const Skep__VolumeClaim *claim = first_claim(v);
    const Skep__Service *service = volume_claimant(f->store, v, claim);

    if (service == NULL || service->run_state != SKEP__RUN_STATE__RUN_STOPPED ||
        !volume_is_gone(f->store, v) || volume_is_dormant(f->store, v))
        return false;
    for (const Skep__Volume *other = volume_first_named(f->store, volume_name(v));
         other != NULL && claim->slot != 0; other = volume_next_named(f->store, other)) {
        if (other != v && volume_has_claim(other, claim->service, claim->slot))
            return false;
    }
    return true;
}

/* Returns the claim by which a restore finds v under another name. The first one may be that of a
 * reader, or of a service that is long gone. */
static const Skep__VolumeClaim *owning_claim(const struct finder *f, const Skep__Volume *v,
                                             const Skep__BackupRecord *record)
{
    const Skep__VolumeClaim *best = first_claim(v);
    Skep__BackupItem item = SKEP__BACKUP_ITEM__INIT;
    int best_rank = 0;

    item.type = ITEM(VOLUME);
    item.name = (char *)volume_name(v);
    for (size_t i = 0; i < v->n_claims && v->n_claims > 1 && backup_has_manifests(f->store); i++) {
        const Skep__VolumeClaim *claim = v->claims[i];
        const Skep__Service *service = volume_claimant(f->store, v, claim);
        int rank = record != NULL && strcmp(record->item->service, claim->service) == 0;

        item.slot = claim->slot;
        if (service != NULL)
            rank += restore_service_mounts(f->store, service, &item, true) ? 4 : 2;
        if (rank > best_rank || (rank > 0 && rank == best_rank && claim_precedes(claim, best))) {
            best = claim;
            best_rank = rank;
        }
    }
    return best;
}

/* A command of `compose run` may end before its volume has got a record. */
static bool is_only_of_runs(const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_claims; i++) {
        if (!compose_name_is_of_run(v->claims[i]->service))
            return false;
    }
    return true;
}

/* A volume is left out only if all of its services say so. */
static void add_volume(struct finder *f, const Skep__Volume *v)
{
    if (v->n_claims == 0 || drill_owns(f->store, volume_name(v)) ||
        !(has_data(f, v) || (f->with_lost && is_lost(f, v))))
        return;
    struct backup_item it = finder_new_item(f, ITEM(VOLUME), volume_name(v), v->holder->node_id);
    const char *path = volume_path(f, v);
    const Skep__BackupRecord *record = backup_record_find(f->repository, path);
    const Skep__VolumeClaim *owner = owning_claim(f, v, record);
    bool wanted = false;

    it.volume = v;
    it.item->hostname = v->holder->hostname;
    it.item->service = owner->service;
    it.item->slot = owner->slot;
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(f->store, v, v->claims[i]);

        if (service == NULL)
            continue;
        const struct item_use use =
            finder_volume_use(f->store, service, v->claims[i]->slot, volume_name(v));

        finder_add_user(f, &it, use);
        wanted |= f->with_off || !finder_is_off(use.schedule);
    }
    /* After its services are removed, only the record tells that they had not opted out. A new
     * repository has no records to tell that, and takes the volume. */
    if (it.service_count == 0 && !v->anonymous) {
        wanted = record != NULL || (!v->remote && f->repository != NULL &&
                                    (f->repository->n_records == 0 || is_only_of_runs(v)));
        it.item->stack = v->stack;
        if (record != NULL) {
            it.item->stack = record->item->stack;
            /* A service that has left it behind may have another volume at that target. */
            if (store_find_name(f->store, SKEP__KIND__KIND_SERVICE, it.item->service) == NULL)
                it.item->target = record->item->target;
            it.item->disposable = record->item->disposable;
        }
    }
    if (wanted)
        finder_add_item(f, it, path);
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
    struct backup_item it = finder_new_item(f, ITEM(DUMP), name, t != NULL ? t->node_id : "");

    finder_add_user(f, &it, (struct item_use){ service, "", spec->backup->schedule, false });
    it.stopped =
        service->run_state != SKEP__RUN_STATE__RUN_ACTIVE || (t == NULL && service_is_job(spec)) ||
        (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED && spec->replicated->replicas == 0);
    finder_add_item(f, it, arena_printf(f->arena, "/skep/dumps/%s", name));
}

/* Prefers a keeper. If their agents are too old, another node fetches the image first. */
static const char *image_node(const struct finder *f, const Skep__Image *image)
{
    const char *found = "";
    bool is_kept = false;

    EACH_OBJECT (Skep__Node, node, f->store, SKEP__KIND__KIND_NODE) {
        is_kept |= !node_is_down(node) && image_is_kept_by(f->store, image, node);
        if (!node_is_ready(node) || backup_node_state(node) != BACKUP_NODE_USABLE)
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
    struct backup_item it = finder_new_item(f, ITEM(IMAGE), image->reference, image_node(f, image));

    EACH_OBJECT (Skep__Service, service, f->store, SKEP__KIND__KIND_SERVICE) {
        if (strstr(image_of_spec(service->spec), hex) != NULL)
            restore_list_add(f->arena, &it.service_ids, &it.service_count, service->id);
    }
    const Skep__BackupRecord *record = backup_record_find(f->repository, path);

    /* A lost image that no service runs would fail every backup. */
    if (it.node_id[0] != '\0' || it.service_count > 0 ||
        (record != NULL && record->succeeded_at != 0))
        finder_add_item(f, it, path);
}

static void add_images(struct finder *f)
{
    if (image_first(f->store) == NULL)
        return;
    struct image_digests needed = image_digests_needed(f->store, f->arena);

    for (const Skep__Image *image = image_first(f->store); image != NULL && !f->all.truncated;
         image = image_next(f->store, image)) {
        const char *hex = image_name_hex(image->reference);

        if (hex != NULL && (image_digests_have(&needed, hex) || image_is_current(f->store, image)))
            add_image(f, image, hex);
    }
}

/* ---- all items ---- */

/* Tells whether a replica needs v, and v could go to that node without displacing a namesake. */
static bool can_join(const struct store *s, const Skep__Volume *v, const Skep__VolumeClaim *claim,
                     const char *node_id)
{
    return claim->slot != 0 && v->mirror_id[0] == '\0' && !volume_is_gone(s, v) &&
           volume_on_node(s, volume_name(v), node_id) == NULL &&
           volume_claimant(s, v, claim) != NULL;
}

/* A replica's volumes belong together even if one was moved alone while its service was gone. */
static bool are_mounted_together(const struct store *s, const struct backup_item *a,
                                 const struct backup_item *b)
{
    bool same_node = strcmp(a->node_id, b->node_id) == 0;

    if (a->volume != NULL && b->volume != NULL) {
        for (size_t i = 0; i < a->volume->n_claims; i++) {
            const Skep__VolumeClaim *claim = a->volume->claims[i];

            if (volume_has_claim(b->volume, claim->service, claim->slot) &&
                (same_node || (can_join(s, a->volume, claim, b->node_id) &&
                               can_join(s, b->volume, claim, a->node_id))))
                return true;
        }
        return false;
    }
    for (size_t i = 0; i < a->service_count && same_node; i++) {
        if (text_list_has(b->service_ids, b->service_count, a->service_ids[i]))
            return true;
    }
    return false;
}

static void join_groups(const struct store *s, struct backup_items *all)
{
    for (size_t i = 0; i < all->count; i++) {
        for (size_t k = 0; k < i; k++) {
            const char *from = all->items[i].group, *to = all->items[k].group;

            if (from == to || !are_mounted_together(s, &all->items[i], &all->items[k]))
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

static struct backup_items find_items(struct arena *a, const struct store *s, bool lost, bool off)
{
    struct finder f = { a, s, backup_repository(s), BACKUP_SCHEDULE_DEFAULT, lost, off, { 0 } };

    if (f.repository != NULL && f.repository->schedule[0] != '\0')
        f.schedule = f.repository->schedule;
    f.all.items = arena_array(a, BACKUP_ITEMS_MAX, sizeof(*f.all.items));
    finder_add_item(&f, finder_new_item(&f, ITEM(STATE), "state", ""), "/skep/state");
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME);
         o != NULL && !f.all.truncated; o = store_next(s, o))
        add_volume(&f, (const Skep__Volume *)o);
    finder_add_folders(&f);
    join_groups(s, &f.all);
    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE)
        add_dump(&f, service);
    add_images(&f);
    limit_bytes(&f.all);
    return f.all;
}

struct backup_items backup_items_find(struct arena *a, const struct store *s)
{
    return find_items(a, s, false, false);
}

struct backup_items backup_items_find_all(struct arena *a, const struct store *s)
{
    return find_items(a, s, false, true);
}

struct backup_items backup_items_find_former(struct arena *a, const struct store *s)
{
    return find_items(a, s, true, false);
}
