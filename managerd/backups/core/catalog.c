/* Puts the backups together from manifests and snapshots, and finds them by id and by time. */
#include "managerd/backups/core/catalog.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/text.h"
#include "common/text_match.h"
#include "managerd/backups/core/identity.h"

#define CLOCK_SLACK_NS (3600 * TEXT_NS_PER_S)

struct reader {
    struct arena *arena;
    struct catalog *c;
    bool *named; /* for each stored snapshot: a manifest has it */
    uint64_t *sequences;
    size_t sequence_count;
    uint64_t highest; /* sequence of any stored snapshot */
};

/* ---- the stored snapshots ---- */

static int compare_upload(const Skep__BackupSnapshot *a, const Skep__BackupSnapshot *b)
{
    int order = strcmp(a->run_id, b->run_id);

    return order != 0 ? order : strcmp(a->item->path, b->item->path);
}

/* Of several snapshots of one upload, the one that counts without a manifest comes first. */
static int compare_stored(const void *a, const void *b)
{
    const struct stored_snapshot *x = a, *y = b;
    int order = compare_upload(x->snapshot, y->snapshot);

    if (order == 0)
        order = (int)y->complete - (int)x->complete;
    if (order == 0)
        order = strcmp(y->time, x->time);
    return order != 0 ? order : strcmp(x->snapshot->id, y->snapshot->id);
}

static struct stored_list copy_sorted(struct arena *a, struct stored_list list)
{
    struct stored_list copy = { arena_array(a, list.count + 1, sizeof(*list.items)), list.count };

    for (size_t i = 0; i < list.count; i++) {
        const struct stored_snapshot *s = &list.items[i];

        copy.items[i] = (struct stored_snapshot){
            .snapshot = (Skep__BackupSnapshot *)message_clone_arena(a, &s->snapshot->base),
            .original_id = arena_strdup(a, s->original_id),
            .time = arena_strdup(a, s->time),
            .images = s->images != NULL ? arena_strdup(a, s->images) : NULL,
            .complete = s->complete,
        };
        if (s->manifest != NULL)
            copy.items[i].manifest =
                (Skep__BackupManifest *)message_clone_arena(a, &s->manifest->base);
    }
    qsort(copy.items, copy.count, sizeof(*copy.items), compare_stored);
    return copy;
}

const struct stored_snapshot *catalog_uploaded(const struct catalog *c,
                                               const Skep__BackupSnapshot *upload)
{
    const struct stored_snapshot *s = c->stored.items, *end = s + c->stored.count;

    for (const struct stored_snapshot *high = end; s < high;) {
        const struct stored_snapshot *middle = s + (high - s) / 2;

        if (compare_upload(middle->snapshot, upload) < 0)
            s = middle + 1;
        else
            high = middle;
    }
    for (; s < end && upload->id[0] != '\0' && compare_upload(s->snapshot, upload) == 0; s++) {
        if (s->manifest == NULL &&
            (text_begins(s->snapshot->id, upload->id) || text_begins(s->original_id, upload->id)))
            return s;
    }
    return NULL;
}

/* ---- backups ---- */

/* Without a manifest, all snapshots of a path are taken for the same data. One that has lost its
 * manifest may hold any data, so it must not replace the last one that 0.4.0 has made. */
static void add_snapshot(struct reader *r, struct catalog_backup *b, Skep__BackupSnapshot *s)
{
    if (s->identity[0] == '\0')
        s->identity = arena_printf(r->arena, "%s%s", s->sequence != 0 ? "?" : "", s->item->path);
    LIST_ADD(r->arena, b->m.n_snapshots, b->m.snapshots, s);
}

static void add_manifest(struct reader *r, const struct stored_snapshot *stored)
{
    const Skep__BackupManifest *m = stored->manifest;
    struct catalog_backup *b = &r->c->backups[r->c->backup_count++];

    *b = (struct catalog_backup){ .m = *m, .manifest_id = stored->snapshot->id };
    b->m.n_snapshots = 0;
    b->m.snapshots = NULL;
    r->named[stored - r->c->stored.items] = true;
    r->sequences[r->sequence_count++] = m->sequence;
    r->c->last_sequence = MAX(r->c->last_sequence, m->sequence);
    for (size_t i = 0; i < m->n_snapshots; i++) {
        Skep__BackupSnapshot *s = m->snapshots[i];

        s->run_id = m->run_id;
        const struct stored_snapshot *found = s->item != NULL ? catalog_uploaded(r->c, s) : NULL;

        if (found == NULL && s->item != NULL)
            LIST_ADD(r->arena, b->removed_count, b->removed, s->item);
        if (found == NULL || r->named[found - r->c->stored.items])
            continue;
        r->named[found - r->c->stored.items] = true;
        s->id = found->snapshot->id;
        s->taken_at = m->taken_at;
        s->cluster_id = m->claim->cluster_id;
        s->sequence = m->sequence;
        s->description = found->snapshot->description;
        s->id_range = found->snapshot->id_range;
        add_snapshot(r, b, s);
    }
}

static int compare_sequence(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

/* A run that fails leaves its number to the next one. So only the highest number can be that of a
 * failed run, and only if it follows a manifest's. Any other has had a manifest, which was removed,
 * as by somebody's own `restic forget`, and its snapshots still count. */
static bool counts_without_manifest(const struct reader *r, const struct stored_snapshot *s)
{
    uint64_t sequence = s->snapshot->sequence;

    if (!s->complete || s->manifest != NULL)
        return false;
    bool may_have_failed =
        r->sequence_count > 0 && sequence == r->highest && sequence == r->c->last_sequence + 1;

    return sequence == 0 ||
           (!may_have_failed && bsearch(&sequence, r->sequences, r->sequence_count,
                                        sizeof(sequence), compare_sequence) == NULL);
}

static struct catalog_backup *add_without_manifest(struct reader *r, const Skep__BackupSnapshot *s)
{
    struct catalog_backup *b = &r->c->backups[r->c->backup_count++];

    skep__backup_manifest__init(&b->m);
    b->m.claim = MESSAGE_NEW(r->arena, backup_claim);
    b->m.claim->inherits_until = s->taken_at;
    b->m.sequence = s->sequence;
    b->m.run_id = s->run_id;
    b->m.taken_at = s->taken_at;
    return b;
}

/* Sorts the snapshots of one run that no manifest names into a backup and strays. */
static void add_rest_of_run(struct reader *r, size_t first, size_t end)
{
    const struct stored_snapshot *all = r->c->stored.items;
    struct catalog_backup *b = NULL;
    bool has_manifest = false;

    for (size_t i = first; i < end; i++)
        has_manifest |= r->named[i];
    for (size_t i = first; i < end; i++) {
        Skep__BackupSnapshot *s = all[i].snapshot;

        if (r->named[i])
            continue;
        if (has_manifest || !counts_without_manifest(r, &all[i]) ||
            (i > first && compare_upload(all[i - 1].snapshot, s) == 0)) {
            LIST_ADD(r->arena, r->c->stray_count, r->c->strays, &all[i]);
            continue;
        }
        if (b == NULL)
            b = add_without_manifest(r, s);
        if (s->cluster_id[0] != '\0')
            b->m.claim->cluster_id = s->cluster_id;
        add_snapshot(r, b, s);
    }
}

static int compare_backups(const void *a, const void *b)
{
    const struct catalog_backup *x = a, *y = b;

    if (x->m.sequence != y->m.sequence)
        return x->m.sequence > y->m.sequence ? -1 : 1;
    if (x->misdated != y->misdated)
        return x->misdated ? 1 : -1;
    if (x->m.taken_at != y->m.taken_at)
        return x->m.taken_at > y->m.taken_at ? -1 : 1;
    return strcmp(x->m.run_id, y->m.run_id);
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp((*(Skep__BackupSnapshot *const *)a)->item->path,
                  (*(Skep__BackupSnapshot *const *)b)->item->path);
}

static void order_backups(struct catalog *c, int64_t now_ns)
{
    for (struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        b->misdated = b->m.taken_at > now_ns + CLOCK_SLACK_NS;
        c->last_sequence = MAX(c->last_sequence, b->m.sequence);
        if (b->m.n_snapshots > 1)
            qsort(b->m.snapshots, b->m.n_snapshots, sizeof(Skep__BackupSnapshot *), compare_paths);
    }
    qsort(c->backups, c->backup_count, sizeof(*c->backups), compare_backups);
    for (size_t i = 1; i < c->backup_count; i++) {
        const struct catalog_backup *newer = &c->backups[i - 1];

        c->backups[i].misdated |= c->backups[i].m.taken_at - CLOCK_SLACK_NS > newer->m.taken_at;
    }
    /* 0.4.0 names its cluster only in the state, which a backup of one volume lacks. */
    for (size_t i = c->backup_count; i-- > 1;) {
        Skep__BackupClaim *newer = c->backups[i - 1].m.claim;

        if (newer->cluster_id[0] == '\0')
            newer->cluster_id = c->backups[i].m.claim->cluster_id;
    }
}

struct catalog *catalog_read(struct arena *a, struct stored_list list, int64_t now_ns)
{
    struct catalog *c = ARENA_NEW(a, struct catalog);
    struct reader r = { .arena = a,
                        .c = c,
                        .named = arena_array(a, list.count + 1, sizeof(bool)),
                        .sequences = arena_array(a, list.count + 1, sizeof(uint64_t)) };

    c->stored = copy_sorted(a, list);
    c->backups = arena_array(a, list.count + 1, sizeof(*c->backups));
    const struct stored_snapshot *all = c->stored.items;

    for (size_t i = 0; i < list.count; i++) {
        r.highest = MAX(r.highest, all[i].snapshot->sequence);
        /* A leader that has not learnt of its successor may add a manifest a second time. */
        if (all[i].manifest != NULL &&
            (i == 0 || compare_upload(all[i - 1].snapshot, all[i].snapshot) != 0))
            add_manifest(&r, &all[i]);
    }
    qsort(r.sequences, r.sequence_count, sizeof(*r.sequences), compare_sequence);
    for (size_t first = 0, end = 0; first < list.count; first = end) {
        while (end < list.count &&
               strcmp(all[end].snapshot->run_id, all[first].snapshot->run_id) == 0)
            end++;
        add_rest_of_run(&r, first, end);
    }
    order_backups(c, now_ns);
    catalog_view(a, c, NULL);
    return c;
}

/* ---- finding ---- */

const struct catalog_backup *catalog_backup(const struct catalog *c, const char *run_id)
{
    for (size_t i = 0; i < c->backup_count; i++) {
        if (strcmp(c->backups[i].m.run_id, run_id) == 0)
            return &c->backups[i];
    }
    return NULL;
}

static int refuse_unknown(struct err *e)
{
    return err_set(e, ERR_NOT_FOUND,
                   "the repository has no such backup; 'ctl backup ls' lists its backups");
}

int catalog_resolve(const struct catalog *c, const char *prefix, const struct catalog_backup **ret,
                    struct err *e)
{
    const struct catalog_backup *found = NULL;

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        if (b->m.n_snapshots == 0 || !text_begins(b->m.run_id, prefix))
            continue;
        if (found != NULL)
            return err_set(e, ERR_INVALID, "several backups begin with %.25s; give more of the ID",
                           prefix);
        found = b;
    }
    if (found == NULL)
        return refuse_unknown(e);
    *ret = found;
    return 0;
}

/* With a time, the dates decide and not the order: the newest backup may be dated years back. */
int catalog_choose(const struct catalog *c, const char *prefix, int64_t at_ns, size_t *ret_index,
                   struct err *e)
{
    const struct catalog_backup *named = NULL;
    int rc = prefix[0] != '\0' ? catalog_resolve(c, prefix, &named, e) : 0;
    size_t best = c->snapshot_count;

    if (rc < 0)
        return rc;
    if (named != NULL && named->foreign)
        return err_set(e, ERR_PRECONDITION,
                       "another cluster has made backup %.12s; to take a volume from it, add "
                       "--repository and --password-file",
                       named->m.run_id);
    for (size_t i = 0; i < c->snapshot_count; i++) {
        const Skep__BackupSnapshot *s = c->snapshots[i];

        if (!text_begins(s->run_id, prefix) || (at_ns != 0 && s->taken_at > at_ns))
            continue;
        if (best == c->snapshot_count || (at_ns != 0 && s->taken_at > c->snapshots[best]->taken_at))
            best = i;
    }
    if (best == c->snapshot_count)
        return refuse_unknown(e);
    *ret_index = best;
    return 0;
}

const Skep__BackupSnapshot *catalog_state_of(const struct catalog_backup *b)
{
    for (size_t i = 0; i < b->m.n_snapshots; i++) {
        if (b->m.snapshots[i]->item->type == SKEP__BACKUP_ITEM__TYPE__STATE)
            return b->m.snapshots[i];
    }
    return NULL;
}

bool catalog_has_lost(const struct catalog_backup *b, const Skep__BackupItem *item)
{
    for (size_t i = 0; b != NULL && i < b->removed_count; i++) {
        if (strcmp(b->removed[i]->path, item->path) == 0 ||
            backup_same_owner(b->removed[i], item, NULL))
            return true;
    }
    return false;
}

const char *catalog_clock_note(struct arena *a, const struct catalog *c)
{
    char time[TEXT_TIME_MAX];

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        if (!b->misdated || b->foreign || b->m.n_snapshots == 0)
            continue;
        return arena_printf(
            a, "Backup %.12s is dated %s, so a clock was wrong or still is. %s.", b->m.run_id,
            text_format_time(time, b->m.taken_at - b->m.taken_at % TEXT_NS_PER_S),
            b->m.sequence != 0 ? "The backups count in the order in which they were made"
                               : "It counts as the oldest; --at takes its ID");
    }
    return NULL;
}
