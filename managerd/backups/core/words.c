#include "managerd/backups/core/words.h"

#include <string.h>

#include "common/model/deleted_data.h"
#include "managerd/backups/core/identity.h"
#include "managerd/model/restores.h"
#include "managerd/store/each.h"
#include "managerd/store/volume_index.h"

const char *backup_snapshot_text(struct arena *a, const Skep__BackupSnapshot *s)
{
    char time[TEXT_TIME_MAX], size[TEXT_SHORT_MAX];

    return arena_printf(a, "%s (%s)",
                        text_format_time(time, s->taken_at - s->taken_at % TEXT_NS_PER_S),
                        text_format_bytes(size, (int64_t)MIN(s->size_bytes, (uint64_t)INT64_MAX)));
}

const char *backup_change_text(const Skep__BackupSnapshot *former, uint64_t size_bytes,
                               const Skep__BackupFiles *files)
{
    return backup_has_shrunk(former, size_bytes, files) ? "has lost almost all of its data"
                                                        : "has other data than before";
}

/* Returns a word for a shell. */
static const char *quoted(struct arena *a, const char *text)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./@=";
    const char *word = "\"";

    if (text[strspn(text, plain)] == '\0')
        return text;
    for (size_t size; text[size = strcspn(text, "\"$`\\")] != '\0'; text += size + 1)
        word = arena_printf(a, "%s%.*s\\%c", word, (int)size, text, text[size]);
    return arena_printf(a, "%s%s\"", word, text);
}

const char *backup_item_word(struct arena *a, const Skep__BackupItem *item)
{
    return quoted(a, arena_printf(a, "%s@%s", item->name, item->hostname));
}

/* `undelete` brings a volume back under its own name, which a service no longer mounts after a
 * rename. */
const char *backup_deleted_stack(const struct store *s, const Skep__BackupSnapshot *snapshot,
                                 const char *name)
{
    EACH_OBJECT (Skep__Volume, v, s, SKEP__KIND__KIND_VOLUME) {
        for (size_t i = 0; snapshot->source[0] != '\0' && i < v->n_copies; i++) {
            const Skep__VolumeCopy *c = v->copies[i];

            if (volume_copy_is_deleted(c) && strcmp(c->identity, snapshot->source) == 0 &&
                (v->anonymous || strcmp(volume_name(v), name) == 0))
                return c->deletion->stack;
        }
    }
    return NULL;
}

const char *backup_change_advice(struct arena *a, const struct store *s,
                                 const Skep__BackupRecord *record)
{
    const Skep__BackupItem *item = record->item;
    const Skep__BackupSnapshot *former = record->former;
    const char *name = quoted(a, item->name), *way;
    const char *stack = backup_deleted_stack(s, former, item->name);
    /* A restore follows a rename by the path at which a service mounts the volume. */
    const bool needs_as = former->item != NULL && item->type == SKEP__BACKUP_ITEM__TYPE__VOLUME &&
                          item->target[0] == '\0';

    if (item->type == SKEP__BACKUP_ITEM__TYPE__DUMP)
        way = arena_printf(a, "get it with 'ctl backup fetch %s %s.dump --at %.12s'", name, name,
                           former->run_id);
    else if (needs_as)
        way = arena_printf(
            a, "bring it back with 'ctl backup restore --volume %s --as %s --at %.12s'",
            backup_item_word(a, former->item), backup_item_word(a, item), former->run_id);
    else
        way =
            arena_printf(a, "bring it back with 'ctl backup restore --volume %s --at %.12s'%s",
                         backup_item_word(a, item), former->run_id, restore_also_text(a, s, item));
    if (stack != NULL)
        way = arena_printf(a,
                           "bring back the deleted volume, which is newer, with 'ctl volume "
                           "undelete %s' (--since chooses among several removals)",
                           stack);
    return arena_printf(a,
                        "The last backup of the former data, of %s, is kept. If the change was an "
                        "accident, %s. Run 'ctl backup accept %s' if it was intended%s",
                        backup_snapshot_text(a, former), way, name,
                        item->type == SKEP__BACKUP_ITEM__TYPE__DUMP ? ", or once you have loaded it"
                        : needs_as                                  ? ", or after that restore"
                                                                    : "");
}

const char *backup_gap_advice(struct arena *a, const struct store *s, const Skep__BackupItem *item)
{
    if (item->hostname[0] != '\0')
        return arena_printf(
            a,
            "Run 'ctl backup restore --volume %s'%s, or give it up with 'ctl volume "
            "release %s'",
            backup_item_word(a, item), restore_also_text(a, s, item), backup_item_word(a, item));
    const char *lead =
        item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER
            ? "A constraint such as node.hostname==HOST ties it. If it needs no backup"
            : "If that is intended";

    if (item->stack[0] != '\0')
        return arena_printf(a,
                            "%s, give the service x-skep: {backup_volume: "
                            "[\"%s=off\"]} in its file",
                            lead, item->target);
    return arena_printf(a, "%s, run 'ctl service update --backup-volume-add %s %s'", lead,
                        quoted(a, arena_printf(a, "%s=off", item->target)), item->service);
}

const char *backup_dump_advice(struct arena *a, const Skep__BackupSnapshot *dump,
                               const Skep__BackupSnapshot *former)
{
    bool is_suspect = former != NULL && strcmp(former->identity, dump->identity) != 0;
    const char *name = quoted(a, dump->item->name);
    const char *text = arena_printf(
        a, "load the output of 'ctl backup fetch %s %s.dump --at %.12s -o -' into service %s", name,
        name, is_suspect ? former->run_id : dump->run_id, name);

    return is_suspect ? arena_printf(a, "%s (the later dump %.8s %s)", text, dump->id,
                                     backup_change_text(former, dump->size_bytes, dump->files))
                      : text;
}
