/* Declares what the files of managerd/backups/core/import share. Private to this folder. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_IMPORT_INTERNAL_H
#define SKEP_MANAGERD_BACKUPS_CORE_IMPORT_INTERNAL_H

#include "managerd/backups/core/import/recovery.h"
#include "managerd/backups/core/items.h"
#include "managerd/backups/core/restore_data.h"
#include "managerd/store/each.h"

#define KIND(NAME) SKEP__KIND__KIND_##NAME

struct import_host {
    const char *id, *name;    /* in the former cluster */
    const Skep__Node *former; /* NULL: it was removed, but a volume still names it */
    const Skep__Node *node;   /* takes its place */
};

struct import_service {
    const Skep__Service *former;
    const Skep__ServiceSpec *spec; /* the one that comes back */
};

struct import {
    const struct core_env *env;
    const struct recovery_source *source;
    const struct store *former;
    const char *stack; /* "" = the whole cluster */
    struct arena *arena;
    struct store *trial; /* the present store with the changes so far */
    struct restore_range range;
    struct backup_items items;      /* of the former state */
    const Skep__BackupRun *earlier; /* the failed run that this request continues, or NULL */
    bool only_data;                 /* that run has imported everything */
    bool misfit;                    /* a note is a warning */
    int rc;                         /* of the first failure, after which nothing is changed */
    struct err *e;

    struct import_host *hosts;
    size_t host_count;
    struct import_service *services;
    size_t service_count;

    /* These arrays are on the heap. */
    ProtobufCMessage **changes; /* one with a meta is an update */
    size_t change_count, change_capacity;
    struct restore_part *parts;
    size_t part_count, part_capacity;
    Skep__BackupStep **failures;
    size_t failure_count, failure_capacity;
    char **notes;
    size_t note_count, note_capacity;
};

static inline bool import_is_whole(const struct import *im)
{
    return im->stack[0] == '\0';
}

/* import.c */
void *import_copy(struct import *im, const void *message);
/* Creates an object, or updates the present one of its id. Each object is put at most once. */
void import_put(struct import *im, const void *object);
/* Makes a sentence of the text, which begins with a word in lower case. */
void import_note(struct import *im, const char *format, ...) PRINTF(2, 3);
/* Returns the present object that has the id or the unique name of a former one, or NULL. */
const void *import_counterpart(const struct import *im, const void *former);
Skep__KeyValue *import_find_label(const Skep__Annotations *annotations, const char *key);
/* Tells whether a service has not been started since its import. */
bool import_awaits_start(const Skep__Service *service);

/* request.c */
/* Returns the step in which a recovery records its state, its stack and its time, or NULL. It is
 * DONE when everything is imported. */
const Skep__BackupStep *recovery_import_step(const Skep__BackupRun *run);
/* Returns the failed run that the request continues, or NULL. */
const Skep__BackupRun *recovery_unfinished(const struct store *s,
                                           const Skep__BackupRestoreRequest *request);

/* hosts.c */
int import_map_hosts(struct import *im) MUST_CHECK;
/* Returns the node in the place of a former one, by its id or name, or NULL. */
const Skep__Node *import_node_for(const struct import *im, const char *former);
bool import_node_is_usable(const Skep__Node *node);
/* Tells whether one of the first `count` items is a folder of another host that overlaps this one
 * and goes to the node. */
bool import_folder_is_taken(const struct import *im, const struct backup_item *folder,
                            const Skep__Node *node, size_t count);
void import_node_labels(struct import *im);

/* Each of these gets one object of the former state. */
typedef void import_fn(struct import *im, const void *former);

/* objects.c */
void import_objects(struct import *im);
void import_repository(struct import *im);
/* Returns the last snapshot of data that other data at this path has replaced, unless an operator
 * has accepted that; or NULL. */
Skep__BackupSnapshot *import_former_data(struct import *im, const char *path);

/* services.c */
void import_choose_services(struct import *im);
/* Returns NULL if the service of this name does not come back. */
struct import_service *import_find_service(const struct import *im, const char *name);
import_fn import_service, import_task;

/* data.c */
import_fn import_volume, import_image;
void import_folders(struct import *im);
/* Returns the part that names the item's snapshot, and those of its services that come back. */
struct restore_part import_part_of(struct import *im, const struct backup_item *it);
/* Records a step that has failed from the start, which keeps the part's services stopped. */
void import_add_failure(struct import *im, const struct restore_part *part, const char *error);
/* Tells whether this request restores the part. One that continues a recovery never replaces data
 * that has come back since with all of its group, or on which a service has run. */
bool import_is_wanted(const struct import *im, const struct restore_part *part, bool is_absent);
/* Keeps a service stopped until all that the earlier run had to bring for it has come back. */
void import_await_earlier_items(struct import *im, const char *service_id);

/* review.c */
/* Keeps the services stopped whose data cannot come back, and names all that is left behind. */
void import_review(struct import *im);

#endif
