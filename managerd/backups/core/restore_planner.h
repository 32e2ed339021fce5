/* Declares what the files that plan the restore of a volume or a stack share. Private to this
 * folder. The request and the store decide what is replaced. Manifests and tags only select a
 * snapshot for it, because any node may have written them. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_RESTORE_PLANNER_H
#define SKEP_MANAGERD_BACKUPS_CORE_RESTORE_PLANNER_H

#include <string.h>

#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/internal.h"

enum { PARTS_MAX = BACKUP_ITEMS_MAX, PLANNER_NOTES_MAX = 100 };

struct planner {
    const struct core_env *env;
    struct arena *arena;
    const struct restore_query *q;
    const char *copy; /* the stack that gets the data of the request's stack, or NULL */
    struct restore_range range;
    struct backup_items all;
    struct backup_item *targets;
    size_t target_count;
    struct restore_part *parts;
    size_t part_count;
    char **notes;
    size_t note_count;
    struct backup_gaps gaps;
    bool misfit;
};

static inline bool same(const char *a, const char *b)
{
    return a != NULL && strcmp(a, b) == 0;
}

static inline void planner_note(struct planner *p, const char *note)
{
    if (p->note_count < PLANNER_NOTES_MAX)
        restore_list_add(p->arena, &p->notes, &p->note_count, note);
}

/* restore.c: adds the rollback of run->stack, with its migrations, to an empty transaction. */
int restore_roll_back(const struct core_env *env, struct arena *a, const Skep__BackupRun *run,
                      struct store_tx *tx, struct err *e) MUST_CHECK;

/* ---- restore_targets.c ---- */

/* Lists the data that the request replaces, the named volume first. */
int planner_find_targets(struct planner *p, struct err *e) MUST_CHECK;
bool planner_has_target(const struct planner *p, const struct backup_item *it);
/* Tells whether a service of `target` stays stopped for a run that has not finished `action` for
 * `other`. A RESTORE counts only as a whole. */
bool planner_is_owed(const struct planner *p, const struct backup_item *target,
                     const struct backup_item *other, Skep__BackupStep__Action action);
bool planner_is_of_stack(const struct planner *p, const Skep__Service *service);

/* ---- restore_copy.c ---- */

/* Lists the data of p->copy as targets. Fails if it writes to data that others have. */
int planner_find_copies(struct planner *p, struct err *e) MUST_CHECK;
/* Finds the original's data that no target gets. Each target must have a snapshot. */
void planner_find_copy_gaps(struct planner *p);

/* ---- restore_review.c ---- */

void planner_add_gap(struct planner *p, Skep__BackupItem *item, const char *reason);
/* Warns if the snapshot is taken because a later backup has failed for its data. */
void planner_review_age(struct planner *p, const Skep__BackupSnapshot *snapshot);
/* Returns a clause on how to restore a volume that may be the item under a former name, or NULL. */
const char *planner_rename_advice(const struct planner *p, const Skep__BackupItem *item);
/* Notes that a target has no snapshot. It is a gap unless it exists and is newer than the backup.
 */
void planner_lacks(struct planner *p, const struct backup_item *it);
/* Finds the other data of the stack that the backup lacks, or has only as a dump. */
void planner_find_gaps(struct planner *p);
/* Warns of parts that may not be what the operator or the services expect. */
void planner_review(struct planner *p);

#endif
