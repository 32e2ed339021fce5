/* Remembers where a project's folders are, also while it has no services. The record is the config
 * PROJECT.mounts, which `down` keeps. */
#ifndef SKEP_CTL_COMPOSE_FOLDER_RECORD_H
#define SKEP_CTL_COMPOSE_FOLDER_RECORD_H

#include "ctl/composefile/project.h"

/* A path of a host to which a service is or was tied. */
struct folder_tie {
    const char *path, *node_id, *hostname;
    const char *dir; /* the project's directory on that host */
    bool deployed;   /* a service has it now */
    bool written;    /* the record keeps it, because no service may have it later */
    struct folder_tie *next;
};

/* A path of the project that has a volume (stored.h). */
struct folder_sent {
    const char *key, *volume;
    const char *digest;   /* of the local content when the volume was filled */
    const char *content;  /* its content_digest(); "": it is data, so edits are not sent */
    const char *files;    /* with `content`: a word for the name of each file */
    const char *checkout; /* if it may be from a host: the only directory whose edits count */
    bool replaced;        /* `up` has set Volume.sent_at, which a restore or failover clears */
    struct strings uses;  /* "SERVICE:TARGET" for each mount that `up` has made of it */
    struct folder_sent *next;
};

struct folder_record {
    struct ctl *c;
    const char *stack;
    const char *stored_text; /* NULL: the cluster has no record */
    struct folder_tie *ties; /* the newest first */
    struct folder_sent *sent;
    /* From a service's name to the id of the node on which its replicas have shared host-gateway.
     */
    Skep__KeyValue **gateways;
    size_t n_gateways;
};

char *folder_record_name(struct arena *a, const char *stack);
/* Reads the record, and adds the ties of the project's services. */
int folder_record_read(struct ctl *c, const char *stack, const struct objects *services,
                       struct folder_record *ret, struct err *e) MUST_CHECK;
/* Adds the ties of services. A folder whose volume one of them mounts has no tie any more. */
void folder_record_add_services(struct folder_record *r, const struct objects *services);
/* Keeps the ties of a deployed spec that its successor lacks. `next` may be NULL. */
void folder_record_keep_ties(struct folder_record *r, const Skep__ServiceSpec *spec,
                             const Skep__ServiceSpec *next);
/* Returns the newest tie that overlaps with a path of this checkout, or NULL. */
const struct folder_tie *folder_record_find_tie(const struct folder_record *r,
                                                const struct project *p, const char *path);
/* Forgets the ties to a path of this checkout, and to those below it. */
void folder_record_drop_ties(struct folder_record *r, const struct project *p, const char *path);
/* Returns the entry of a path, or NULL. */
struct folder_sent *folder_record_find_sent(const struct folder_record *r, const char *key);
/* Returns the entry of a path, which is new if there was none. */
struct folder_sent *folder_record_add_sent(struct folder_record *r, const char *key);
/* Forgets the paths whose volumes are not among these. */
void folder_record_forget_deleted(struct folder_record *r, const struct objects *volumes);
/* Stores the record if it has changed, or removes an empty one. Does nothing in a dry run. */
int folder_record_write(struct folder_record *r, struct err *e) MUST_CHECK;
/* Records the folders of services that are about to be removed, and says where they stay. */
int folder_record_leave(struct ctl *c, const char *stack, const struct objects *services,
                        struct err *e) MUST_CHECK;

#endif
