/* Decides which cluster owns a repository, and which backups a cluster sees. */
#include <string.h>

#include "common/text.h"
#include "managerd/backups/core/catalog.h"

enum { ANCESTORS_MAX = 64 };

#define EACH_BACKUP(b, c)                                                                          \
    for (struct catalog_backup * (b) = (c)->backups; (b) < (c)->backups + (c)->backup_count; (b)++)

static bool same_cluster(const Skep__BackupClaim *a, const Skep__BackupClaim *b)
{
    return strcmp(a->cluster_id, b->cluster_id) == 0;
}

/* A cluster that was restored from a file has its original's id, and a higher generation. */
static bool is_own(const Skep__BackupClaim *own, const Skep__BackupClaim *other)
{
    return same_cluster(own, other) && other->generation <= own->generation;
}

static bool is_visible(const Skep__BackupClaim *claim, const Skep__BackupManifest *m)
{
    if (claim == NULL || is_own(claim, m->claim))
        return true;
    if (m->sequence == 0)
        return m->claim->cluster_id[0] == '\0' || m->taken_at <= claim->inherits_until;
    for (size_t i = 0; i < claim->n_ancestors; i++) {
        if (strcmp(claim->ancestors[i]->cluster_id, m->claim->cluster_id) == 0 &&
            m->sequence <= claim->ancestors[i]->last_sequence)
            return true;
    }
    return false;
}

const Skep__BackupManifest *catalog_owner(const struct catalog *c)
{
    const Skep__BackupManifest *owner = NULL;

    EACH_BACKUP(b, c)
    {
        if (b->manifest_id != NULL && (owner == NULL || b->m.claim->epoch > owner->claim->epoch))
            owner = &b->m;
    }
    return owner;
}

void catalog_view(struct arena *a, struct catalog *c, const Skep__BackupClaim *claim)
{
    const Skep__BackupManifest *owner = catalog_owner(c);

    c->claim = claim == NULL && owner != NULL ? owner->claim : claim;
    c->snapshots = arena_array(a, c->stored.count + 1, sizeof(Skep__BackupSnapshot *));
    c->snapshot_count = 0;
    EACH_BACKUP(b, c)
    {
        b->foreign = !is_visible(c->claim, &b->m);
        for (size_t i = 0; !b->foreign && i < b->m.n_snapshots; i++)
            c->snapshots[c->snapshot_count++] = b->m.snapshots[i];
    }
}

void catalog_view_for(struct arena *a, struct catalog *c, const char *prefix)
{
    const struct catalog_backup *named = NULL;
    struct err ignored = { 0 };

    catalog_view(a, c, NULL);
    if (prefix[0] != '\0' && catalog_resolve(c, prefix, &named, &ignored) == 0 && named->foreign)
        catalog_view(a, c, named->m.claim);
}

/* Returns the newest manifest that keeps the claim's cluster from writing, or NULL. Two clusters
 * that have claimed the repository at the same moment both lose it. */
static const Skep__BackupManifest *find_rival(const struct catalog *c,
                                              const Skep__BackupClaim *claim)
{
    if (catalog_owner(c) == NULL) {
        EACH_BACKUP(b, c)
        {
            if (catalog_state_of(b) != NULL)
                return is_visible(claim, &b->m) ? NULL : &b->m;
        }
    }
    EACH_BACKUP(b, c)
    {
        const Skep__BackupClaim *other = b->m.claim;

        if (b->manifest_id == NULL || other->epoch < claim->epoch)
            continue;
        if (other->epoch == claim->epoch
                ? !is_own(claim, other)
                : !same_cluster(claim, other) || other->generation != claim->generation)
            return &b->m;
    }
    return NULL;
}

int catalog_check_owner(const struct catalog *c, const Skep__BackupClaim *claim, struct err *e)
{
    const Skep__BackupManifest *rival = find_rival(c, claim);
    char time[TEXT_TIME_MAX];

    if (rival == NULL)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "another cluster (%.12s, last seen %s) has taken the repository over; take it "
                   "back with 'ctl backup configure --take-over', or configure another one",
                   rival->claim->cluster_id,
                   text_format_time(time, rival->taken_at - rival->taken_at % TEXT_NS_PER_S));
}

static uint64_t next_epoch(const struct catalog *c)
{
    const Skep__BackupManifest *owner = catalog_owner(c);

    return owner != NULL ? owner->claim->epoch + 1 : 1;
}

/* Lets a claim see all backups that the catalog's view has. */
static void inherit_view(struct arena *a, const struct catalog *c, Skep__BackupClaim *claim)
{
    claim->n_ancestors = 0;
    claim->ancestors = NULL;
    claim->inherits_until = 0;
    EACH_BACKUP(b, c)
    {
        if (b->foreign || is_visible(claim, &b->m))
            continue;
        if (b->m.sequence == 0) {
            claim->inherits_until = b->m.taken_at;
        } else if (claim->n_ancestors < ANCESTORS_MAX && b->m.n_snapshots > 0) {
            Skep__BackupAncestor *ancestor = MESSAGE_NEW(a, backup_ancestor);

            ancestor->cluster_id = b->m.claim->cluster_id;
            ancestor->last_sequence = b->m.sequence;
            LIST_ADD(a, claim->n_ancestors, claim->ancestors, ancestor);
        }
    }
}

Skep__BackupClaim *catalog_inherit(struct arena *a, const struct catalog *c,
                                   const Skep__BackupClaim *heir)
{
    Skep__BackupClaim *claim = arena_dup(a, heir, sizeof(*heir));

    claim->epoch = next_epoch(c);
    if (c->claim != NULL)
        claim->sealed_passwords = c->claim->sealed_passwords;
    inherit_view(a, c, claim);
    return claim;
}

/* Returns the claim that the cluster had when it last used the repository, or an empty one. */
static Skep__BackupClaim *recall_claim(struct arena *a, const struct catalog *c,
                                       const Skep__BackupClaim *own)
{
    Skep__BackupClaim *claim = MESSAGE_NEW(a, backup_claim);
    bool has_manifests = catalog_owner(c) != NULL;

    EACH_BACKUP(b, c)
    {
        if (same_cluster(own, b->m.claim)) {
            *claim = *b->m.claim;
            break;
        }
        /* Without manifests, the newest state tells the owner. */
        if (!has_manifests && catalog_state_of(b) != NULL)
            break;
    }
    claim->cluster_id = own->cluster_id;
    claim->generation = own->generation;
    return claim;
}

static bool has_foreign_backup(const struct catalog *c)
{
    EACH_BACKUP(b, c)
    {
        if (b->foreign && b->m.n_snapshots > 0)
            return true;
    }
    return false;
}

int catalog_claim(struct arena *a, struct catalog *c, const Skep__BackupClaim *own, unsigned cases,
                  struct err *e)
{
    bool is_known = (cases & CLAIM_KNOWN) != 0;
    Skep__BackupClaim *claim = is_known ? arena_dup(a, own, sizeof(*own)) : recall_claim(a, c, own);

    catalog_view(a, c, claim);
    if (find_rival(c, claim) == NULL)
        return 0;
    if ((cases & CLAIM_TAKE_OVER) != 0 || (!is_known && !has_foreign_backup(c))) {
        claim->epoch = next_epoch(c);
        return 0;
    }
    if (is_known)
        return 0; /* new credentials still let it restore its own backups */
    return err_set(e, ERR_PRECONDITION,
                   "the repository holds the backups of another cluster; bring that back with `ctl "
                   "backup restore --repository`, choose another repository, or end that cluster's "
                   "backups with --take-over");
}
