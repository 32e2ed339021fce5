/* Declares what the store's files share. An entry stands for one id for as long as the object
 * lives; its object is replaced by every change. Order of files: object.c (memory), table.c
 * (entries and lookups), index.c (tasks by service and node, names, revisions), apply.c, history.c,
 * snapshot.c, resolve.c; tx.c is independent of the others. */
#ifndef SKEP_MANAGERD_STORE_INTERNAL_H
#define SKEP_MANAGERD_STORE_INTERNAL_H

#include "common/arena.h"
#include "common/map.h"
#include "common/message.h"
#include "managerd/store/tree.h"
#include "managerd/store/store.h"

/* ---- objects ---- */

/* The fields that every object message begins with. */
struct any_object {
    ProtobufCMessage base;
    char *id;
    Skep__Meta *meta;
};

/* A counted copy with one reference; m may point anywhere; size is its measure. */
const ProtobufCMessage *object_new(const ProtobufCMessage *m, const struct message_size *size);
size_t object_size(const ProtobufCMessage *object);
/* Returns a digest of the object's id, version and packed size; 0 for NULL. */
uint64_t object_digest(const ProtobufCMessage *object);
/* NULL when the kind has no spec or none is set. */
const ProtobufCMessage *object_spec(const ProtobufCMessage *object, Skep__Kind kind);

/* ---- tables ---- */

struct entry {
    struct tree_node by_id;         /* in tables[kind] */
    const ProtobufCMessage *object; /* one reference; NULL: removed by the running transaction */
    uint64_t prefix;                /* the id's first 8 characters, in sorting order */
    uint32_t change;                /* 1 + place in store.changes while a transaction runs */
    Skep__Kind kind;
    uint32_t id_chars;
    uint32_t place; /* in store.live, while there is an object */
    /* tasks only */
    uint64_t slot; /* as in by_service */
    struct tree_node by_service;
    struct group *service, *node; /* NULL: none */
    uint32_t by_node;             /* place in node->list */
    struct spec_version *version;
    char id[];
};

/* The tasks of one service or of one node. Exists while it has a task or a revision. */
struct group {
    bool by_node;
    /* services */
    struct tree tasks;
    struct tree versions; /* struct spec_version */
    /* A node's tasks. They come and go much more often than they are listed, so a new one is put at
     * the end and the list is ordered when it is read. */
    struct entry **list; /* NULL: gone */
    uint32_t list_count; /* places in use, gone ones included */
    uint32_t list_capacity;
    uint32_t sorted_count; /* places that are in order */
    uint32_t task_count;
    char id[];
};

/* One service version that a task or a revision stands for. */
struct spec_version {
    struct tree_node by_number; /* in group.versions */
    struct group *group;
    uint64_t number;
    size_t task_count;
    size_t history_count;   /* how often histories name it */
    struct entry *revision; /* NULL: none */
    bool touched;           /* in store.touched */
};

struct change {
    struct entry *entry;
    const ProtobufCMessage *before; /* owns a reference; NULL: created */
};

struct request {
    uint8_t id[16];
    uint64_t version;
    int64_t wall_ns;
    int code;   /* 0 or a positive ERR_* */
    char *text; /* the error, or the first object's id */
};

/* Snapshots do not count references, which would mean touching every object while the loop thread
 * waits. Instead, what the store lets go of is kept until no snapshot can contain it: an object
 * that was replaced at version r is in no snapshot of version r or later. Shared by a store and its
 * snapshots, because a snapshot may outlive the store's content (store_loader_finish). */
struct retired {
    const ProtobufCMessage *object; /* owns a reference */
    uint64_t version;               /* replaced at */
};
struct graveyard {
    struct retired *retired; /* a ring, by version */
    size_t capacity, first, count;
    struct store_snapshot *snapshots; /* those that live, newest first */
    bool closed;                      /* the store is gone; the last snapshot frees this */
};
struct graveyard *graveyard_new(void);
/* Lets go of the store's reference to an object that was replaced at version. */
void graveyard_bury(struct graveyard *y, const ProtobufCMessage *object, uint64_t version);
/* Frees up to max objects that no snapshot needs. */
void graveyard_sweep(struct graveyard *y, size_t max);
/* The store is gone. */
void graveyard_close(struct graveyard *y);

struct history {
    struct store_event *events; /* a ring; each owns references to before and after */
    size_t capacity, first, count;
    size_t bytes;   /* of the before objects: what only history keeps alive */
    uint64_t floor; /* changes up to this version are not kept */
    struct graveyard *graveyard;
};

enum { STORE_ID_CHARS_MAX = ID_CHARS }; /* so that a revision id has room */
/* Task states are at least 32 apart, from 0 to 832; the last slot is for unknown ones. */
enum { TASK_STATE_SLOTS = 28 };

struct store {
    uint64_t version;
    uint64_t changed[KINDS_MAX]; /* per kind, for store_changed() */
    uint32_t known_level;        /* LEVEL_NEWEST, except in the simulator */
    bool skips_stack_histories;
    struct tree tables[KINDS_MAX];
    struct map ids;      /* entries by (kind, id) */
    struct map names;    /* entries by (kind, name), kinds with unique names */
    struct map services; /* groups by id */
    struct map nodes;
    /* All entries with an object, and those objects: what a snapshot copies. Their order comes from
     * their history, and is the same on all managers. */
    struct entry **live;
    const ProtobufCMessage **objects;
    size_t live_count, live_capacity;
    size_t tasks_by_state[TASK_STATE_SLOTS], tasks_by_desired[TASK_STATE_SLOTS];
    struct graveyard *graveyard;
    struct request *requests; /* a ring of STORE_REQUESTS, made by the first use */
    size_t request_first, request_count;
    struct map request_ids;
    uint64_t digest;                         /* those of all objects, by exclusive or */
    struct store_check checks[STORE_CHECKS]; /* a ring, by number */
    uint64_t differs;
    struct history history;
    struct arena decode;
    /* the running transaction */
    struct change *changes;
    size_t change_count, change_capacity;
    struct spec_version **touched;
    size_t touched_count, touched_capacity;
};

struct entry *entry_of(const struct tree_node *by_id);
/* NULL when there is none; finds entries that the running transaction removed, too. */
struct entry *table_find(const struct store *s, Skep__Kind kind, const char *id);
/* Only those that have an object. */
struct entry *table_find_live(const struct store *s, Skep__Kind kind, const char *id);
/* Fetching ahead, in three steps with time between them: the slot, the entry, the object. Entries
 * stay until the end of a transaction, so a hint may be used for as long. */
struct table_hint {
    bool set;
    uint64_t hash;
    struct entry *entry; /* probably */
};
void table_hint(const struct store *s, Skep__Kind kind, const char *id,
                struct table_hint *ret_hint);
void table_hint_entry(const struct store *s, struct table_hint *h);
void table_hint_object(const struct store *s, const struct table_hint *h);
/* True when the hint is the entry of this id. */
bool table_hint_check(const struct table_hint *h, Skep__Kind kind, const char *id);
/* Makes an entry without an object; it joins its tree with the first object. */
struct entry *table_add(struct store *s, Skep__Kind kind, const char *id);
/* Frees an entry without an object. */
void table_drop(struct store *s, struct entry *e);

/* Sets what an entry holds (NULL: nothing) and keeps all indexes right; the references stay the
 * caller's to settle. */
void index_replace(struct store *s, struct entry *e, const ProtobufCMessage *to);
struct entry *index_find_name(const struct store *s, Skep__Kind kind, const char *name);
/* Frees touched versions and groups that nothing is left of; revisions first by the caller. */
void index_sweep(struct store *s);

/* known.c: refuses transactions with unknown contents (-ERR_PROTO): skipping them would make this
 * replica diverge silently. See Transaction in proto/objects.proto. */
int check_known(const struct store *s, const Skep__Transaction *t, struct err *e) MUST_CHECK;
bool state_known(Skep__TaskState state);

/* ---- results and history ---- */

/* Remembers a result, with a copy of its text; old ones beyond the window go. */
void request_add(struct store *s, const struct request *result);
const struct request *request_find(const struct store *s, const uint8_t *id);
const struct request *request_at(const struct store *s, size_t i);

/* Takes over before's reference and makes one for after. Events of one transaction are added, told
 * and then trimmed to the limit in bytes. */
void history_add(struct history *h, const struct store_event *ev);
/* Tells of the last count events. */
void history_tell(const struct history *h, size_t count, const struct store_listener *to);
void history_trim(struct history *h);
void history_clear(struct history *h, uint64_t floor);

/* ---- secret_needs.c ---- */

typedef void file_remove_fn(struct store *s, struct entry *e);
/* Drops the older versions of secrets and configs that the changes so far have made unnecessary. */
void file_needs_collect(struct store *s, file_remove_fn *drop);
/* Refuses a service that is about to be written if it newly names a file that is gone. */
int file_needs_check(const struct store *s, const Skep__Service *service, struct err *e) MUST_CHECK;

#endif
