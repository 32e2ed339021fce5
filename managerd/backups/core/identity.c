#include "managerd/backups/core/identity.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "common/message.h"
#include "common/text_list.h"

#define ITEM(name) SKEP__BACKUP_ITEM__TYPE__##name

enum { SHRINK_FACTOR = 10, SHRINK_BYTES_MIN = 16 << 10 };

static bool same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

bool backup_item_is_files(const Skep__BackupItem *item)
{
    return item->type == ITEM(VOLUME) || item->type == ITEM(FOLDER);
}

static bool is_data(const Skep__BackupItem *item)
{
    return backup_item_is_files(item) || item->type == ITEM(DUMP);
}

static bool stands_for(const Skep__Node *node, const char *hostname)
{
    const Skep__Annotations *own = node != NULL ? node->spec->annotations : NULL;

    for (size_t i = 0; own != NULL && i < own->n_labels; i++) {
        if (strncmp(own->labels[i]->key, BACKUP_LABEL_REPLACES, strlen(BACKUP_LABEL_REPLACES)) ==
                0 &&
            same(own->labels[i]->value, hostname))
            return true;
    }
    return false;
}

bool backup_same_owner(const Skep__BackupItem *stored, const Skep__BackupItem *item,
                       const Skep__Node *node)
{
    bool same_host = same(stored->hostname, item->hostname) || stands_for(node, stored->hostname);
    bool same_name = same(stored->name, item->name);

    if (stored->type != item->type || !backup_item_is_files(item))
        return false;
    if (item->type == ITEM(FOLDER) && same_host && same_name)
        return true;
    if (item->service[0] == '\0' || !same(stored->service, item->service) ||
        stored->slot != item->slot)
        return false;
    /* The volumes of a global service differ only in their hosts. */
    if (item->type == ITEM(VOLUME) && item->slot == 0 && !same_host)
        return false;
    return same_name || (item->target[0] != '\0' && same(stored->target, item->target));
}

static bool is_almost_gone(uint64_t before_bytes, uint64_t bytes)
{
    if (bytes == 0)
        return before_bytes > 0;
    return before_bytes >= SHRINK_BYTES_MIN && bytes <= before_bytes / SHRINK_FACTOR;
}

bool backup_has_shrunk(const Skep__BackupSnapshot *before, uint64_t size_bytes,
                       const Skep__BackupFiles *files)
{
    if (files != NULL && before->files != NULL)
        return (files->count == 0 && before->files->count > 0) ||
               is_almost_gone(before->files->bytes, files->bytes);
    /* Without a count only the room compares, of which empty folders take some too. */
    return is_almost_gone(before->size_bytes, size_bytes) ||
           (files != NULL && files->bytes == 0 &&
            before->size_bytes >= size_bytes + SHRINK_BYTES_MIN);
}

static bool is_as_large(const Skep__BackupSnapshot *before, uint64_t size_bytes)
{
    return size_bytes >= before->size_bytes - before->size_bytes / SHRINK_FACTOR;
}

Skep__BackupSnapshot *backup_former_of(struct arena *a, const Skep__BackupSnapshot *last)
{
    Skep__BackupSnapshot *former = MESSAGE_NEW(a, backup_snapshot);

    former->id = last->id;
    former->run_id = last->run_id;
    former->taken_at = last->taken_at;
    former->size_bytes = last->size_bytes;
    former->files = last->files;
    former->identity = last->identity;
    return former;
}

char *backup_new_identity(struct arena *a, const char *run_id, const char *path)
{
    return arena_printf(a, "%016" PRIx64, hash_str(path, hash_str(run_id, 0)));
}

bool backup_begins_identity(struct arena *a, const Skep__BackupSnapshot *s)
{
    const char *own = backup_new_identity(a, s->run_id, s->item->path);

    return strncmp(s->identity, own, strlen(own)) == 0;
}

/* The identity of a twin is a new one, followed by '#' and the identity that both copies had. */
static const char *origin_of(const char *identity)
{
    const char *mark = strchr(identity, '#');

    return mark != NULL ? mark + 1 : identity;
}

static char *twin_identity(struct arena *a, const char *run_id, const char *path, const char *of)
{
    return arena_printf(a, "%s#%s", backup_new_identity(a, run_id, path), origin_of(of));
}

bool backup_same_origin(const char *a, const char *b)
{
    return same(origin_of(a), origin_of(b));
}

/* ---- the identities of a new backup ---- */

struct identifier {
    const struct catalog *c;
    const Skep__BackupJob *job;
};

enum likeness { SAME_PATH, SAME_OWNER, SAME_SOURCE, SAME_IDENTITY };

/* Tells whether stored data is still in use. A volume that a service has left behind has no target.
 */
static bool is_present(const Skep__BackupJob *job, const Skep__BackupSnapshot *stored)
{
    const Skep__BackupManifest *m = job->manifest;

    for (size_t i = 0; stored->source[0] != '\0' && i < m->n_snapshots; i++) {
        if (same(m->snapshots[i]->source, stored->source) &&
            m->snapshots[i]->item->type == stored->item->type &&
            (m->snapshots[i]->item->target[0] != '\0' || stored->item->type != ITEM(VOLUME)))
            return true;
    }
    return false;
}

static bool is_like(const Skep__BackupSnapshot *stored, const Skep__BackupSnapshot *s,
                    enum likeness likeness)
{
    switch (likeness) {
    case SAME_PATH:
        return same(stored->item->path, s->item->path);
    case SAME_OWNER:
        return backup_same_owner(stored->item, s->item, NULL);
    case SAME_SOURCE: /* only a volume's mark is unique among hosts and services */
        return s->source[0] != '\0' && same(stored->source, s->source) &&
               stored->item->type == s->item->type &&
               (s->item->type == ITEM(VOLUME) || same(stored->item->name, s->item->name)) &&
               (s->item->type != ITEM(FOLDER) || same(stored->item->hostname, s->item->hostname));
    case SAME_IDENTITY:
        return same(stored->identity, s->identity);
    }
    return false;
}

static const Skep__BackupSnapshot *newest(const struct identifier *d, const Skep__BackupSnapshot *s,
                                          enum likeness likeness)
{
    for (size_t i = 0; i < d->c->snapshot_count; i++) {
        const Skep__BackupSnapshot *stored = d->c->snapshots[i];

        /* A step that is repeated finds its own manifest. */
        if (!same(stored->run_id, d->job->manifest->run_id) && is_like(stored, s, likeness))
            return stored;
    }
    return NULL;
}

/* Returns what the item held before, as far as is known: its last backup, or a later restore. */
static const Skep__BackupSnapshot *find_before(struct arena *a, const struct identifier *d,
                                               Skep__BackupSnapshot *s)
{
    const Skep__BackupSnapshot *last = newest(d, s, SAME_PATH);

    if (last == NULL)
        last = newest(d, s, SAME_OWNER);
    if (last != NULL && (s->restore_id[0] == '\0' || same(last->restore_id, s->restore_id))) {
        s->restore_id = last->restore_id;
        return last;
    }
    for (size_t i = 0; i < d->job->n_snapshots; i++) {
        const Skep__BackupSnapshot *restored = d->job->snapshots[i];

        if (!same(restored->restore_id, s->restore_id))
            continue;
        if (s->item->type != ITEM(DUMP) && restored->identity[0] != '\0')
            return restored;
        /* A dump continues when its service's files are restored, and so does what 0.4.0 has. */
        Skep__BackupSnapshot *continued = last != NULL ? arena_dup(a, last, sizeof(*last)) : NULL;

        /* A much smaller dump than the one to load is of a database that has yet to get it. */
        if (continued != NULL &&
            (restored->item->type != ITEM(DUMP) || is_as_large(restored, s->size_bytes)))
            continued->source = (char *)"";
        return continued;
    }
    return last;
}

/* An unknown source counts as unchanged only under the same name. */
static bool has_other_source(const Skep__BackupSnapshot *before, const Skep__BackupSnapshot *s)
{
    if (before->source[0] == '\0' || s->source[0] == '\0')
        return !same(before->item->name, s->item->name);
    return !same(before->source, s->source);
}

/* The data of an earlier backup may have come back, as when its disk is mounted again. If a restore
 * has continued it elsewhere since, it is outdated, and must not push out those later backups. */
static const Skep__BackupSnapshot *find_returned(const struct identifier *d,
                                                 const Skep__BackupSnapshot *s)
{
    const Skep__BackupSnapshot *own = newest(d, s, SAME_SOURCE);

    return own != NULL && same(newest(d, own, SAME_IDENTITY)->source, own->source) ? own : NULL;
}

/* A folder is disposable once its last writer is removed. What that has written must not expire. */
static bool has_lost_writer(const Skep__BackupSnapshot *before, const Skep__BackupSnapshot *s)
{
    return s->item->type == ITEM(FOLDER) && before->sequence != 0 && !before->item->disposable;
}

/* While another cluster owned the repository, it may have let this one's later backups expire. What
 * is left can then be the last snapshot of former data, unless the job names it as the latest. */
static bool may_be_former(const struct identifier *d, const Skep__BackupSnapshot *last)
{
    if (text_list_has(d->job->paths, d->job->n_paths, last->id))
        return false;
    for (const struct catalog_backup *b = d->c->backups;
         b < d->c->backups + d->c->backup_count && b->m.sequence > last->sequence; b++) {
        for (size_t i = 0; b->foreign && i < b->m.n_snapshots; i++) {
            if (is_like(b->m.snapshots[i], last, SAME_PATH) &&
                !is_like(b->m.snapshots[i], last, SAME_IDENTITY))
                return true;
        }
    }
    return false;
}

/* A volume that was restored under another name and then left behind may have an older state. Its
 * backups must not push out the last one of the original. */
static bool is_idle_twin(const struct identifier *d, const Skep__BackupSnapshot *base,
                         const Skep__BackupSnapshot *s)
{
    const Skep__BackupSnapshot *last = newest(d, base, SAME_IDENTITY);

    return s->item->type == ITEM(VOLUME) && s->item->target[0] == '\0' && last != NULL &&
           !same(last->item->name, s->item->name);
}

/* Tells whether base is an earlier snapshot with almost nothing of the last one of its data. A
 * stack's copy has another identity than its snapshot, and one of 0.4.0 may lack its size. */
static bool is_almost_empty_state(const struct identifier *d, const Skep__BackupSnapshot *base)
{
    for (size_t i = 0; i < d->c->snapshot_count; i++) {
        const Skep__BackupSnapshot *own = d->c->snapshots[i];

        if (same(own->id, base->id) && is_like(own, base, SAME_IDENTITY) && own->sequence != 0) {
            const Skep__BackupSnapshot *last = newest(d, own, SAME_IDENTITY);

            return last != NULL && backup_has_shrunk(last, own->size_bytes, own->files);
        }
    }
    return false;
}

/* Tells whether `compose up` has replaced the data on purpose. A file that it sends to a database
 * does not explain an empty dump. */
static bool was_sent(const Skep__BackupSnapshot *before, const Skep__BackupSnapshot *s)
{
    return before != NULL && s->sent_at > before->sent_at &&
           same(before->item->name, s->item->name) &&
           (s->item->type != ITEM(DUMP) || !backup_has_shrunk(before, s->size_bytes, NULL));
}

/* Sets the identity of s. Returns the last snapshot of the data that it replaces, or NULL. */
static const Skep__BackupSnapshot *identify(struct arena *a, const struct identifier *d,
                                            Skep__BackupSnapshot *s)
{
    const Skep__BackupSnapshot *before = find_before(a, d, s), *base = before;
    bool sent = was_sent(before, s);

    if (before != NULL && s->source[0] == '\0') /* only the next backup sees the new source */
        s->sent_at = before->sent_at;
    if (before == NULL || (!s->item->disposable && has_other_source(before, s)))
        base = find_returned(d, s);
    else if (s->source[0] == '\0')
        s->source = before->source;
    bool continues =
        base != NULL && !(s->item->disposable ? has_lost_writer(base, s)
                                              : backup_has_shrunk(base, s->size_bytes, s->files));

    if (!continues || may_be_former(d, base))
        s->identity = backup_new_identity(a, d->job->manifest->run_id, s->item->path);
    else if (is_idle_twin(d, base, s))
        s->identity = twin_identity(a, d->job->manifest->run_id, s->item->path, base->identity);
    else if (is_almost_empty_state(d, base)) /* one twin, however often this state is restored */
        s->identity = twin_identity(a, base->run_id, s->item->path, base->identity);
    else
        s->identity = base->identity;
    if (before == NULL || before->size_bytes == 0 || sent ||
        (continues && same(before->identity, base->identity)) || before->item->disposable ||
        s->item->disposable || (base != before && is_present(d->job, before)))
        return NULL;
    return newest(d, before, SAME_IDENTITY);
}

/* After a rename, restored data may stand beside its original. The two go their own ways, so the
 * backups of one must not take the place of the other's. */
static void part_twins(struct arena *a, const struct identifier *d, const Skep__BackupManifest *m)
{
    for (size_t i = 0; i < m->n_snapshots; i++) {
        Skep__BackupSnapshot *s = m->snapshots[i];

        for (size_t k = 0; k < i && is_data(s->item); k++) {
            if (!same(m->snapshots[k]->identity, s->identity))
                continue;
            const Skep__BackupSnapshot *last = newest(d, s, SAME_IDENTITY);
            Skep__BackupSnapshot *twin =
                last != NULL && is_like(last, s, SAME_PATH) ? m->snapshots[k] : s;

            twin->identity = twin_identity(a, m->run_id, twin->item->path, twin->identity);
        }
    }
}

Skep__BackupManifest *backup_identify(struct arena *a, const struct catalog *c,
                                      const Skep__BackupJob *job,
                                      Skep__BackupSnapshot ***ret_formers)
{
    const struct identifier d = { c, job };
    Skep__BackupManifest *m = (Skep__BackupManifest *)message_clone_arena(a, &job->manifest->base);
    Skep__BackupSnapshot **formers =
        arena_array(a, m->n_snapshots + 1, sizeof(Skep__BackupSnapshot *));

    for (size_t i = 0; i < m->n_snapshots; i++) {
        Skep__BackupSnapshot *s = m->snapshots[i];
        const Skep__BackupSnapshot *former = is_data(s->item) ? identify(a, &d, s) : NULL;

        formers[i] =
            former != NULL ? (Skep__BackupSnapshot *)former : MESSAGE_NEW(a, backup_snapshot);
    }
    part_twins(a, &d, m);
    *ret_formers = formers;
    return m;
}

/* ---- the identities of a catalog ---- */

struct entry {
    const char *identity;
    size_t index;
};

static int compare_entries(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    int order = strcmp(x->identity, y->identity);

    return order != 0 ? order : (x->index > y->index) - (x->index < y->index);
}

bool *backup_find_last(struct arena *a, const struct catalog *c)
{
    struct entry *all = arena_array(a, c->snapshot_count + 1, sizeof(*all));
    bool *is_last = arena_array(a, c->snapshot_count + 1, sizeof(bool));

    for (size_t i = 0; i < c->snapshot_count; i++)
        all[i] = (struct entry){ c->snapshots[i]->identity, i };
    qsort(all, c->snapshot_count, sizeof(*all), compare_entries);
    for (size_t i = 0; i < c->snapshot_count; i++) {
        const Skep__BackupSnapshot *s = c->snapshots[all[i].index];

        /* A snapshot of 0.4.0 may lack its size. */
        is_last[all[i].index] = (i == 0 || !same(all[i - 1].identity, all[i].identity)) &&
                                is_data(s->item) && !s->item->disposable &&
                                (s->size_bytes > 0 || s->sequence == 0);
    }
    return is_last;
}

bool *backup_find_former(struct arena *a, const struct catalog *c, const Skep__BackupJob *job)
{
    bool *is_former = arena_array(a, c->snapshot_count + 1, sizeof(bool));
    char **present = arena_array(a, job->n_paths + job->n_snapshots + 1, sizeof(char *));
    size_t count = 0;

    for (size_t k = 0; k < job->n_paths; k++) {
        size_t i = 0;

        while (i < c->snapshot_count && !same(c->snapshots[i]->item->path, job->paths[k]))
            i++;
        if (i < c->snapshot_count)
            present[count++] = c->snapshots[i]->identity;
    }
    for (size_t k = 0; k < job->n_snapshots; k++) {
        const Skep__BackupSnapshot *last =
            newest(&(struct identifier){ c, job }, job->snapshots[k], SAME_SOURCE);

        if (last != NULL)
            present[count++] = last->identity;
    }
    qsort(present, count, sizeof(char *), text_list_compare);
    for (size_t i = 0; i < c->snapshot_count; i++)
        is_former[i] =
            is_data(c->snapshots[i]->item) && bsearch(&c->snapshots[i]->identity, present, count,
                                                      sizeof(char *), text_list_compare) == NULL;
    return is_former;
}
