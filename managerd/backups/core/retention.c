#include "managerd/backups/core/retention.h"

#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "common/text_list.h"
#include "common/utf8.h"
#include "managerd/backups/core/identity.h"
#include "managerd/model/backup_settings.h"

#define ITEM(name) SKEP__BACKUP_ITEM__TYPE__##name
#define DAY_NS (24 * 3600 * TEXT_NS_PER_S)

/* The view's snapshots of one backup. */
struct span {
    const struct catalog_backup *backup;
    size_t first, end;
};

struct sieve {
    struct arena *arena;
    const struct catalog *c;
    struct span *spans; /* newest first */
    size_t span_count;
    bool *kept; /* for each snapshot of the view */
};

static struct sieve sieve_new(struct arena *a, const struct catalog *c)
{
    struct sieve s = { .arena = a,
                       .c = c,
                       .spans = arena_array(a, c->backup_count + 1, sizeof(struct span)),
                       .kept = arena_array(a, c->snapshot_count + 1, sizeof(bool)) };
    size_t at = 0;

    for (const struct catalog_backup *b = c->backups; b < c->backups + c->backup_count; b++) {
        if (b->foreign)
            continue;
        s.spans[s.span_count++] = (struct span){ b, at, at + b->m.n_snapshots };
        at += b->m.n_snapshots;
    }
    return s;
}

static const Skep__BackupItem *item_at(const struct sieve *s, size_t index)
{
    return s->c->snapshots[index]->item;
}

/* ---- the counts ---- */

static bool has_path(const struct sieve *s, const struct span *span, const char *path)
{
    for (size_t i = span->first; i < span->end; i++) {
        if (strcmp(item_at(s, i)->path, path) == 0)
            return item_at(s, i)->type != ITEM(IMAGE);
    }
    return false;
}

/* Returns a number that is equal for the times of one period, in UTC. Weeks begin on Monday. */
static uint64_t period_of(enum keep_period period, int64_t at_ns, size_t position)
{
    enum { THURSDAY = 3 };
    char time[TEXT_TIME_MAX];

    (void)text_format_time(time, at_ns);
    switch (period) {
    case KEEP_HOURLY:
        return (uint64_t)(at_ns / (DAY_NS / 24));
    case KEEP_DAILY:
        return (uint64_t)(at_ns / DAY_NS);
    case KEEP_WEEKLY:
        return (uint64_t)((at_ns / DAY_NS + THURSDAY) / 7);
    case KEEP_MONTHLY:
        return strtoull(time, NULL, 10) * 12 + strtoull(time + strlen("YYYY-"), NULL, 10);
    case KEEP_YEARLY:
        return strtoull(time, NULL, 10);
    case KEEP_LAST:
    case KEEP_PERIODS:
        break;
    }
    return position;
}

/* The last day is kept whole, because its newest backup may already hold the accident. That also
 * keeps whatever a wrong clock has dated later, which then uses up no count. */
static void keep_for_path(struct sieve *s, const char *path, struct keep_counts left)
{
    uint64_t last[KEEP_PERIODS] = { 0 };
    const struct catalog_backup *newest = NULL;

    for (size_t i = 0; i < s->span_count; i++) {
        const struct span *span = &s->spans[i];
        int64_t at_ns = span->backup->m.taken_at;

        if (!has_path(s, span, path))
            continue;
        if (newest == NULL)
            newest = span->backup;
        bool keep = at_ns >= newest->m.taken_at - DAY_NS;

        for (int p = 0; p < KEEP_PERIODS && at_ns <= newest->m.taken_at; p++) {
            uint64_t period = period_of((enum keep_period)p, at_ns, i);

            if (left.count[p] == 0 || (span->backup != newest && period == last[p]))
                continue;
            left.count[p]--;
            last[p] = period;
            keep = true;
        }
        for (size_t k = span->first; keep && k < span->end; k++)
            s->kept[k] = true;
    }
}

/* ---- what belongs together ---- */

static bool belong_together(const Skep__BackupItem *a, const Skep__BackupItem *b)
{
    return a->stack[0] != '\0' ? strcmp(a->stack, b->stack) == 0
                               : a->service[0] != '\0' && strcmp(a->service, b->service) == 0;
}

/* Keeps the newest state up to this backup that has the stack, which may be "". */
static void keep_state(struct sieve *s, const struct span *from, const char *stack)
{
    for (const struct span *span = from; span < s->spans + s->span_count; span++) {
        const Skep__BackupManifest *m = &span->backup->m;

        if (stack[0] != '\0' && span->backup->manifest_id != NULL &&
            !text_list_has(m->stacks, m->n_stacks, stack))
            continue;
        for (size_t i = span->first; i < span->end; i++) {
            if (item_at(s, i)->type == ITEM(STATE)) {
                s->kept[i] = true;
                return;
            }
        }
    }
}

static void keep_last_of_all_data(struct sieve *s)
{
    const bool *is_last = backup_find_last(s->arena, s->c);

    for (const struct span *span = s->spans; span < s->spans + s->span_count; span++) {
        bool has_kept = false;

        for (size_t i = span->first; i < span->end; i++) {
            has_kept |= s->kept[i] && item_at(s, i)->type != ITEM(IMAGE);
            if (!is_last[i])
                continue;
            for (size_t k = span->first; k < span->end; k++)
                s->kept[k] |= k == i || belong_together(item_at(s, i), item_at(s, k));
            keep_state(s, span, item_at(s, i)->stack);
        }
        if (has_kept)
            keep_state(s, span, "");
    }
}

/* A state lists its images by the ends of their digests. A collision or a missing tag only keeps an
 * image for longer. */
static bool is_needed_image(const struct sieve *s, const Skep__BackupItem *image)
{
    for (size_t i = 0; i < s->c->snapshot_count; i++) {
        if (!s->kept[i] || item_at(s, i)->type != ITEM(STATE))
            continue;
        const struct stored_snapshot *state = catalog_uploaded(s->c, s->c->snapshots[i]);

        if (state == NULL || state->images == NULL ||
            strstr(state->images, utf8_tail(image->name, RETENTION_MARK_CHARS)) != NULL)
            return true;
    }
    return false;
}

/* ---- results ---- */

static void add_removed(struct arena *a, struct removal *r, Skep__BackupSnapshot *snapshot)
{
    LIST_ADD(a, r->snapshot_count, r->snapshots, snapshot);
    LIST_ADD(a, r->id_count, r->ids, snapshot->id);
}

/* The owner's claim and the last sequence number stay. */
static void add_manifest(struct arena *a, const struct catalog *c, struct removal *r,
                         const struct catalog_backup *b)
{
    if (b->manifest_id == NULL || b->m.sequence == c->last_sequence || &b->m == catalog_owner(c))
        return;
    LIST_ADD(a, r->id_count, r->ids, (char *)b->manifest_id);
    r->manifest_count++;
}

/* A stray would count once the manifest with its number is gone. One with a later number stays,
 * because restic may only have failed to read its manifest. One without a number may belong to a
 * run that is under way. */
static void add_strays(const struct sieve *s, bool is_idle, struct removal *r)
{
    for (size_t i = 0; i < s->c->stray_count; i++) {
        const Skep__BackupSnapshot *stray = s->c->strays[i]->snapshot;

        if (stray->sequence != 0 ? stray->sequence <= s->c->last_sequence : is_idle)
            LIST_ADD(s->arena, r->id_count, r->ids, stray->id);
    }
}

static struct removal collect(const struct sieve *s, bool is_idle)
{
    struct removal r = { 0 };

    for (size_t i = 0; i < s->c->snapshot_count; i++) {
        if (!s->kept[i])
            add_removed(s->arena, &r, s->c->snapshots[i]);
    }
    add_strays(s, is_idle, &r);
    for (const struct span *span = s->spans; span < s->spans + s->span_count; span++) {
        bool has_kept = false;

        for (size_t i = span->first; i < span->end; i++)
            has_kept |= s->kept[i];
        if (!has_kept)
            add_manifest(s->arena, s->c, &r, span->backup);
    }
    return r;
}

struct removal retention_apply(struct arena *a, const struct catalog *c, const Skep__BackupJob *job)
{
    const struct keep_counts counts = backup_keep_counts(job->keep);
    struct sieve s = sieve_new(a, c);

    for (size_t i = 0; i < job->n_paths; i++)
        keep_for_path(&s, job->paths[i], counts);
    for (size_t i = 0; i < c->snapshot_count; i++)
        s.kept[i] |= text_list_has(job->paths, job->n_paths, c->snapshots[i]->run_id);
    keep_last_of_all_data(&s);
    for (size_t i = 0; i < c->snapshot_count; i++) {
        const Skep__BackupItem *item = item_at(&s, i);

        if (item->type == ITEM(IMAGE))
            s.kept[i] =
                text_list_has(job->paths, job->n_paths, item->path) || is_needed_image(&s, item);
    }
    return collect(&s, true);
}

/* ---- operators' requests ---- */

bool backup_item_is_named(const Skep__BackupItem *item, const char *name)
{
    size_t size = strlen(item->name);

    if (name[0] == '\0' || item->type == ITEM(STATE))
        return false;
    return strcmp(name, item->stack) == 0 ||
           (item->type != ITEM(IMAGE) && strncmp(name, item->name, size) == 0 &&
            (name[size] == '\0' ||
             (name[size] == '@' && strcmp(name + size + 1, item->hostname) == 0)));
}

static int remove_named(struct sieve *s, const struct removal_query *q, struct err *e)
{
    const struct catalog *c = s->c;
    const bool *is_former = backup_find_former(s->arena, c, q->job);
    const char *prefix = q->request->run_id;
    char **identities = NULL;
    size_t count = 0;

    for (size_t i = 0; i < c->snapshot_count; i++) {
        const Skep__BackupSnapshot *snapshot = c->snapshots[i];

        if (is_former[i] && backup_item_is_named(snapshot->item, q->request->name) &&
            strncmp(snapshot->run_id, prefix, strlen(prefix)) == 0 &&
            !text_list_has(identities, count, snapshot->identity))
            LIST_ADD(s->arena, count, identities, snapshot->identity);
    }
    if (count == 0)
        return err_set(e, ERR_NOT_FOUND,
                       "%.80s has no %sbackup of former data, and the backups of its present data "
                       "expire by themselves",
                       q->request->name, prefix[0] != '\0' ? "such " : "");
    for (size_t i = 0; i < c->snapshot_count; i++)
        s->kept[i] = !is_former[i] || !text_list_has(identities, count, c->snapshots[i]->identity);
    return 0;
}

static int refuse_newest(const Skep__BackupJob *job, const Skep__BackupSnapshot *newest,
                         struct err *e)
{
    for (size_t i = 0; i < job->n_snapshots && newest->source[0] != '\0'; i++) {
        const Skep__BackupSnapshot *now = job->snapshots[i];

        if (now->item->path[0] == '\0' && strcmp(now->source, newest->source) == 0)
            return err_set(e, ERR_PRECONDITION,
                           "this is the last backup of the lost volume %.64s; to give it up, run "
                           "'ctl volume rm %.64s' first",
                           newest->item->name, now->item->name);
    }
    return err_set(e, ERR_PRECONDITION,
                   "this is the newest backup of %.80s; run 'ctl backup run' first",
                   newest->item->type == ITEM(STATE) ? "the cluster's state" : newest->item->name);
}

static int remove_own_backup(struct sieve *s, const struct removal_query *q,
                             const struct catalog_backup *b, struct err *e)
{
    const struct catalog *c = s->c;
    const bool *is_former = backup_find_former(s->arena, c, q->job);
    const bool *is_last = backup_find_last(s->arena, c);
    bool has_state = false;

    for (size_t i = 0; i < c->snapshot_count; i++) {
        const Skep__BackupItem *item = item_at(s, i);
        bool is_only = item->type == ITEM(STATE) ? !has_state : is_last[i] && !is_former[i];

        has_state |= item->type == ITEM(STATE);
        s->kept[i] = strcmp(c->snapshots[i]->run_id, b->m.run_id) != 0 || item->type == ITEM(IMAGE);
        if (!s->kept[i] && is_only)
            return refuse_newest(q->job, c->snapshots[i], e);
    }
    return 0;
}

static bool names_item(const struct catalog *c, const char *name)
{
    for (size_t i = 0; i < c->snapshot_count; i++) {
        if (backup_item_is_named(c->snapshots[i]->item, name))
            return true;
    }
    return false;
}

int retention_remove(struct arena *a, const struct catalog *c, const struct removal_query *q,
                     struct removal *ret, struct err *e)
{
    enum { ID_CHARS_MIN = 8 }; /* a mistyped name must not be taken for an id */
    const char *name = q->request->name;
    const struct catalog_backup *b = NULL;
    struct sieve s = sieve_new(a, c);
    int rc;

    if (names_item(c, name))
        rc = remove_named(&s, q, e);
    else if (strlen(name) < ID_CHARS_MIN || catalog_resolve(c, name, &b, e) < 0)
        rc = err_set(e, ERR_NOT_FOUND,
                     "no backup has the ID %.80s, or a volume, folder or stack of that name; see "
                     "'ctl backup ls'",
                     name);
    else
        rc = b->foreign ? 0 : remove_own_backup(&s, q, b, e);
    if (rc < 0)
        return rc;
    if (b == NULL || !b->foreign) {
        *ret = collect(&s, false);
        return 0;
    }
    *ret = (struct removal){ 0 };
    for (size_t i = 0; i < b->m.n_snapshots; i++)
        add_removed(a, ret, b->m.snapshots[i]);
    add_manifest(a, c, ret, b);
    return 0;
}

struct removal retention_failed_uploads(struct arena *a, const struct catalog *c,
                                        const Skep__BackupManifest *m)
{
    struct removal r = { 0 };

    for (size_t i = 0; i < c->stray_count; i++) {
        const Skep__BackupSnapshot *stray = c->strays[i]->snapshot;
        size_t k = 0;

        while (k < m->n_snapshots && strcmp(m->snapshots[k]->item->path, stray->item->path) != 0)
            k++;
        if (k == m->n_snapshots && c->strays[i]->complete && stray->sequence == m->sequence)
            LIST_ADD(a, r.id_count, r.ids, stray->id);
    }
    return r;
}
