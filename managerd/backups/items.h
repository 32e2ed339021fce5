/* Finds what a cluster has to back up: its state, the images that it has built, its services'
 * volumes and dumps, and the folders that tie a service to a host. Pure. */
#ifndef SKEP_MANAGERD_BACKUPS_ITEMS_H
#define SKEP_MANAGERD_BACKUPS_ITEMS_H

#include "common/arena.h"
#include "managerd/store/core.h"

/* Keeps a run and the repository's records within the size of a stored object. */
enum { BACKUP_ITEMS_MAX = 500 };

struct backup_item {
    Skep__BackupItem *item;
    const char *node_id;        /* "" for the state, and for a dump or image that no node has */
    const Skep__Volume *volume; /* NULL for the other types */
    char **service_ids;         /* of the services that use it */
    size_t service_count;
    const char *group;                /* equal for the volumes and folders that a task mounts */
    const char *schedule;             /* a cron expression, or "off" if the cluster's is */
    const Skep__BackupRecord *record; /* NULL until the leader has stored one */
    bool stopped;                     /* a dump whose service is not meant to run */
};

struct backup_items {
    struct backup_item *items;
    size_t count;
    bool truncated; /* the cluster has more than fit */
};

/* Leaves out what has opted out. It also works without a repository, and on a former state. */
struct backup_items backup_items_find(struct arena *a, const struct store *s);
/* Returns the item with this path in the repository, or NULL. */
const struct backup_item *backup_items_get(const struct backup_items *all, const char *path);
/* Tells whether the item has had no backup although a time of its schedule is hours ago. The zone
 * is that of backup_load_zone(). */
bool backup_item_is_overdue(const struct backup_item *it, const struct zone *zone, int64_t now_ns);

#endif
