/* Keeps the numbered revisions of services and stacks (proto/history.proto). The store derives them
 * while it applies a transaction, so every change of a spec is recorded, whoever made it, and a
 * refused one is not. A Revision object stays while a history names it. Pure. */
#ifndef SKEP_MANAGERD_STORE_REVISIONS_H
#define SKEP_MANAGERD_STORE_REVISIONS_H

#include "managerd/store/store.h"

enum { REVISIONS_KEPT = 10 }; /* so many last entries, and so many last ones that are no scaling */

struct id revisions_stack_id(const char *stack);
/* These return NULL when there is no such history, as below LEVEL_4. */
const Skep__History *revisions_of_service(const struct store *s, const char *service_id);
/* The entries of this one have no members. */
const Skep__History *revisions_of_stack(const struct store *s, const char *stack);
/* Returns a stack's history with its members, or NULL. It points into the store and the arena. */
const Skep__History *revisions_assemble(const struct store *s, const char *stack, struct arena *a);
/* Returns the name of the stack that a service belongs to, or NULL. The service of a one-off
 * command belongs to none. */
const char *revisions_stack_name(const Skep__ServiceSpec *spec);
/* Tells whether two specs are one revision: they differ at most in their form, credentials and pull
 * policy. */
bool revisions_same_spec(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);
/* Also ignores forced updates. */
bool revisions_same_unforced(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);
/* Tells whether a service's revision has completed, or has needed no rolling update. */
bool revisions_has_completed(const Skep__HistoryEntry *entry);
/* Returns the release whose backup has the data that a stack's revision last served, or NULL. */
const Skep__HistoryEntry *revisions_backup_of(const Skep__History *h, uint64_t number);
/* A release has several revisions if another change interrupts it, or the judge repeats it. */
bool revisions_batch_has_backup(const Skep__History *h, uint64_t batch);
/* Makes the transaction's revision record a backup. */
void store_tx_backup(struct store_tx *tx, const char *backup_id);

/* ---- for apply.c ---- */

struct revisions_writer {
    const struct store *store;
    const Skep__Origin *origin; /* never NULL */
    int64_t wall_ns;
    /* Stores a history under this id, or removes it if history is NULL. */
    void (*put)(void *ctx, const char *id, const Skep__History *history);
    void *ctx;
    bool skips_stacks;
};
/* Records a change of a service. before is NULL for a new service, and after for a removed one. */
void revisions_record(const struct revisions_writer *w, const Skep__Service *before,
                      const Skep__Service *after);
/* Starts the histories of all services and stacks with the specs that they have. */
void revisions_start(const struct revisions_writer *w);
/* Refuses the rollback of a stack that has changed since the rollback was computed. */
int revisions_check(const struct store *s, const Skep__Origin *origin, struct err *e) MUST_CHECK;

#endif
