/* Decides which of a project's relative folders and files are stored in volumes, and mounts those.
 * Paths that overlap share the volume of the outermost one. seed.h fills the volumes. */
#ifndef SKEP_CTL_COMPOSE_STORED_H
#define SKEP_CTL_COMPOSE_STORED_H

#include "ctl/compose/bind_paths.h"
#include "ctl/compose/folder_record.h"

enum host_path_state { HOST_PATH_UNKNOWN, HOST_PATH_MISSING, HOST_PATH_EMPTY, HOST_PATH_FILLED };

struct stored {
    const char *key;    /* "./data" */
    const char *source; /* its path on this host */
    char *volume;
    bool is_file;
    bool has_parts;                   /* a mount needs something inside the volume */
    bool could_travel;                /* all its mounts would, if it had no volume */
    bool sends;                       /* --send names it */
    bool edited;                      /* it is sent, because only the checkout has changed it */
    const char *unsent;               /* why the checkout's other content is not sent, or NULL */
    bool passing;                     /* that cause ends by itself */
    bool late;                        /* the edit waits for the dependencies of its services */
    bool replaced;                    /* this command has replaced the volume's data */
    struct strings written_parts;     /* the inner paths that --send must name too */
    struct strings files;             /* those in it that --send names, unless it `sends` */
    const Skep__Volume *there;        /* NULL: the cluster has no volume of this name yet */
    const struct folder_tie *tie;     /* not NULL: --store copies it from this tie's host */
    const Skep__ServiceSpec *user;    /* one of the plan that mounts it; NULL: there is none */
    const char *mounted_key, *target; /* of that mount */
    bool mounts_file;                 /* that mount is of a file */
    struct strings uses;              /* all its mounts in the plan, as the record has them */
};

struct storage {
    /* Set by the caller: */
    const struct project *p;
    const struct objects *nodes, *services;
    struct objects volumes;
    struct folder_record record;
    struct strings send, store; /* the values of these options */
    bool available;             /* the cluster's feature level allows new volumes of this kind */
    bool has_deployers;         /* users without an admin's rights can change the project */
    enum host_path_state (*look)(struct ctl *c, const Skep__Node *node, const char *path);

    struct strings silent; /* the ids of nodes that have not answered */
    size_t count;
    struct stored **items;
};

/* Marks the paths that have a volume already, and those that --store names. */
int stored_find(struct storage *st, const struct bind_paths *paths, struct err *e) MUST_CHECK;
/* Marks a path that would otherwise need a host, if a volume can hold it. */
void stored_offer(const struct storage *st, struct bind_path *b);
/* Tells whether a volume can hold the path. */
bool stored_can_hold(const struct storage *st, const struct bind_path *b);
/* Plans the copy of a marked path's data from a node of the cluster, as --store does. */
int stored_bring(struct storage *st, const struct bind_paths *paths, const struct bind_path *b,
                 struct folder_tie from, struct err *e) MUST_CHECK;
/* Checks the project's directory on a node, as a label or the record names it, before a path in it
 * is mounted or copied. The node may be NULL. */
int stored_check_dir(const struct storage *st, const Skep__Node *node, const char *dir,
                     struct err *e) MUST_CHECK;
/* Adds an item for each of the file's paths whose volume one of the deployed services mounts. */
void stored_find_mounted(struct storage *st, const struct objects *services);
/* Gives the marked paths their volumes, and changes their mounts in the plan. */
int stored_mount(struct storage *st, const struct bind_paths *paths, struct stack_plan *plan,
                 struct err *e) MUST_CHECK;

#endif
