/* Collects the items, with their services and schedules. */
#include "managerd/backups/core/finder.h"

#include <string.h>

#include "common/model/compose_rules.h"

const struct backup_item *backup_items_get(const struct backup_items *all, const char *path)
{
    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(all->items[i].item->path, path) == 0)
            return &all->items[i];
    }
    return NULL;
}

const struct backup_item *backup_items_dump(const struct backup_items *all,
                                            const Skep__Service *service)
{
    for (const struct backup_item *it = all->items; it < all->items + all->count; it++) {
        if (it->item->type == ITEM(DUMP) && strcmp(it->service_ids[0], service->id) == 0)
            return it;
    }
    return NULL;
}

struct backup_item finder_new_item(const struct finder *f, Skep__BackupItem__Type type,
                                   const char *name, const char *node_id)
{
    const Skep__Node *node = store_node(f->store, node_id);
    Skep__BackupItem *item = MESSAGE_NEW(f->arena, backup_item);

    item->type = type;
    item->name = (char *)name;
    if (node != NULL)
        item->hostname = (char *)object_name(&node->base);
    return (struct backup_item){ .item = item, .node_id = node_id };
}

void finder_add_item(struct finder *f, struct backup_item it, const char *path)
{
    if (f->all.count == BACKUP_ITEMS_MAX) {
        f->all.truncated = true;
        return;
    }
    if (backup_items_get(&f->all, path) != NULL)
        path = arena_printf(f->arena, "%s@%s", path, it.node_id);
    if (it.schedule_count == 0)
        LIST_ADD(f->arena, it.schedule_count, it.schedules, (char *)f->schedule);
    it.item->path = (char *)path;
    it.record = backup_record_find(f->repository, path);
    it.group = arena_printf(f->arena, "%zu", f->all.count);
    f->all.items[f->all.count++] = it;
}

bool finder_is_off(const char *schedule)
{
    return strcmp(schedule, BACKUP_SCHEDULE_OFF) == 0;
}

/* All schedules count, so that no service makes the backups of another's data rarer. */
void finder_add_user(const struct finder *f, struct backup_item *it, struct item_use use)
{
    const char *stack = compose_label(use.service->spec, STACK_LABEL);
    Skep__BackupItem *item = it->item;
    bool is_first = it->service_count == 0;

    restore_list_add(f->arena, &it->service_ids, &it->service_count, use.service->id);
    if (item->service[0] == '\0')
        item->service = use.service->spec->annotations->name;
    if (item->stack[0] == '\0' && stack != NULL)
        item->stack = (char *)stack;
    if (!finder_is_off(use.schedule))
        restore_list_add(f->arena, &it->schedules, &it->schedule_count,
                         use.schedule[0] != '\0' ? use.schedule : f->schedule);
    /* A record that differed from what can be stored would be written again and again. */
    if (!backup_has_manifests(f->store))
        return;
    item->disposable = use.disposable && (is_first || item->disposable);
    if (item->target[0] == '\0' && strcmp(item->service, object_name(&use.service->base)) == 0)
        item->target = (char *)use.target;
}

const char *finder_schedule(const Skep__Service *service, const char *name, const Skep__Mount *m)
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

struct item_use finder_volume_use(const struct store *s, const Skep__Service *service,
                                  uint64_t slot, const char *name)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_slot(&a, s, service, slot);

    const struct volume_use *use = volume_uses_find(&uses, name);
    bool is_cache = use != NULL && volume_use_is_cache(service, use);

    for (size_t i = 0; i < service->n_volumes; i++) {
        if (strcmp(service->volumes[i]->name, name) == 0) {
            Skep__Mount anonymous = SKEP__MOUNT__INIT;

            anonymous.target = service->volumes[i]->target;
            return (struct item_use){ service, anonymous.target,
                                      finder_schedule(service, name, &anonymous), is_cache };
        }
    }
    if (use != NULL)
        return (struct item_use){ service, use->mount->target,
                                  finder_schedule(service, name, use->mount), is_cache };
    return (struct item_use){ service, "", finder_schedule(service, name, NULL), false };
}
