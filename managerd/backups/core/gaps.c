/* Finds the data that services write and that no backup gets, and says why. */
#include <string.h>

#include "common/model/bind_rules.h"
#include "common/model/compose_rules.h"
#include "common/text_list.h"
#include "managerd/backups/core/finder.h"
#include "managerd/model/volume_identity.h"

enum { GAPS_BYTES_MAX = 64 << 10 }; /* of each kind, so that a run stays small */

struct search {
    struct arena *arena;
    const struct store *store;
    const struct backup_items *all;
    struct backup_gaps open, intended;
    size_t open_bytes, intended_bytes;
};

/* The service may have turned the backups off, which is then the reason. Returns the new gap's
 * item, or NULL. */
static Skep__BackupItem *add_gap(struct search *s, struct item_use use, Skep__BackupItem__Type type,
                                 const char *name, const char *reason)
{
    struct backup_gaps *list = finder_is_off(use.schedule) ? &s->intended : &s->open;
    size_t *bytes = list == &s->open ? &s->open_bytes : &s->intended_bytes;
    const char *stack = compose_label(use.service->spec, STACK_LABEL);
    char *service = use.service->spec->annotations->name;

    if (*bytes > GAPS_BYTES_MAX)
        return NULL;
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i]->item->name, name) == 0 &&
            strcmp(list->items[i]->item->service, service) == 0)
            return NULL;
    }
    Skep__BackupGap *gap = MESSAGE_NEW(s->arena, backup_gap);

    gap->item = MESSAGE_NEW(s->arena, backup_item);
    gap->item->type = type;
    gap->item->name = (char *)name;
    gap->item->service = service;
    gap->item->target = (char *)use.target;
    if (stack != NULL && volume_name_valid(stack))
        gap->item->stack = (char *)stack;
    gap->intended = list == &s->intended;
    gap->reason = (char *)(gap->intended ? "its backups are turned off" : reason);
    LIST_ADD(s->arena, list->count, list->items, gap);
    *bytes += skep__backup_gap__get_packed_size(gap);
    return gap->item;
}

static bool has_folder(const struct search *s, const Skep__Service *service, const char *path)
{
    for (const struct backup_item *it = s->all->items; it < s->all->items + s->all->count; it++) {
        if (it->item->type == ITEM(FOLDER) && bind_path_below(path, it->item->name) != NULL &&
            text_list_has(it->service_ids, it->service_count, service->id))
            return true;
    }
    return false;
}

static const char *folder_reason(const struct search *s, const Skep__Service *service)
{
    if (backup_tied_node_id(s->store, service->spec) == NULL)
        return "no constraint ties the service to one host";
    if (!backup_has_manifests(s->store))
        return "that needs feature level 6";
    return s->all->truncated ? "the backup has no room for more items" : "its path is a template";
}

static bool holds_no_data(const Skep__Mount *m)
{
    for (size_t i = 0; m->volume_driver != NULL && i < m->volume_driver->n_options; i++) {
        const Skep__KeyValue *option = m->volume_driver->options[i];

        if (strcmp(option->key, "type") == 0 && strcmp(option->value, "tmpfs") == 0)
            return true;
        /* It binds a path of the system, or bind_data_path() would have it. */
        if (strcmp(option->key, "o") == 0 && strstr(option->value, "bind") != NULL)
            return true;
    }
    return false;
}

/* Returns why no Volume stands for the data of a named mount, or NULL. */
static const char *volume_reason(const struct search *s, const Skep__Service *service,
                                 const Skep__Mount *m)
{
    const Skep__Volume *v = volume_first_named(s->store, m->source);

    while (v != NULL && !v->remote)
        v = volume_next_named(s->store, v);
    if (v != NULL || !volume_mount_may_bind(m))
        return holds_no_data(m) ? NULL : "it is on other storage";
    if (strstr(m->source, "{{") == NULL)
        return NULL;
    const struct volume_uses uses = volume_uses_of_slot(s->arena, s->store, service, 1);

    for (size_t i = 0; i < uses.count; i++) {
        if (strcmp(uses.items[i].mount->source, m->source) == 0)
            return NULL;
    }
    return "its name depends on the node or the task";
}

static void search_mounts(struct search *s, const Skep__Service *service)
{
    const Skep__ContainerSpec *c = service->spec->task->container;

    if (c == NULL || compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) != NULL)
        return;
    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];
        const char *path = bind_data_path(s->arena, service->spec, m);
        const struct item_use use = { service, m->target,
                                      finder_schedule(service, path != NULL ? path : m->source, m),
                                      false };

        if (m->read_only)
            continue;
        if (path != NULL && !has_folder(s, service, path))
            (void)add_gap(s, use, ITEM(FOLDER), path, folder_reason(s, service));
        if (path != NULL || m->type != SKEP__MOUNT__TYPE__VOLUME || m->source[0] == '\0')
            continue;
        const char *reason = volume_reason(s, service, m);

        if (reason != NULL)
            (void)add_gap(s, use, ITEM(VOLUME), m->source, reason);
    }
}

static void search_volume(struct search *s, const Skep__Volume *v)
{
    for (size_t i = 0; i < s->all->count; i++) {
        if (s->all->items[i].volume == v)
            return;
    }
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s->store, v, v->claims[i]);

        if (service == NULL || compose_label(service->spec, COMPOSE_LABEL_ONE_OFF) != NULL)
            continue;
        const struct item_use use =
            finder_volume_use(s->store, service, v->claims[i]->slot, volume_name(v));
        /* A service that runs gets a new volume in place of a lost one. */
        bool is_lost = volume_is_gone(s->store, v) && !volume_is_dormant(s->store, v) &&
                       service->run_state == SKEP__RUN_STATE__RUN_STOPPED && !use.disposable;

        if (!finder_is_off(use.schedule) && !is_lost &&
            !(s->all->truncated && volume_has_existed(v) && !volume_is_gone(s->store, v)))
            continue;
        Skep__BackupItem *item = add_gap(s, use, ITEM(VOLUME), volume_name(v),
                                         is_lost ? "its data is lost or not yet restored"
                                                 : "the backup has no room for more items");

        if (item != NULL && is_lost)
            item->hostname = v->holder->hostname;
    }
}

struct backup_gaps backup_gaps_find(struct arena *a, const struct store *store,
                                    const struct backup_items *all)
{
    struct search s = { .arena = a, .store = store, .all = all };

    for (const ProtobufCMessage *o = store_first(store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(store, o))
        search_mounts(&s, (const Skep__Service *)o);
    for (const ProtobufCMessage *o = store_first(store, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(store, o))
        search_volume(&s, (const Skep__Volume *)o);
    for (size_t i = 0; i < s.intended.count; i++)
        LIST_ADD(a, s.open.count, s.open.items, s.intended.items[i]);
    return s.open;
}
