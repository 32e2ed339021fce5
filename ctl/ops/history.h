/* Reads and compares the revisions of a service or a stack, and rolls back to one. All results live
 * in the context's arena, except JSON values, which the caller owns. */
#ifndef SKEP_CTL_OPS_HISTORY_H
#define SKEP_CTL_OPS_HISTORY_H

#include <jansson.h>

#include "ctl/client/objects.h"
#include "ctl/ops/service.h"
#include "ctl/ops/spec_diff.h"

enum history_of { HISTORY_OF_SERVICE, HISTORY_OF_STACK };

/* *ret has at least one entry, and each entry has at least one member. */
int history_get(struct context *c, enum history_of of, const char *ref, const Skep__History **ret,
                struct err *e) MUST_CHECK;
const Skep__HistoryEntry *history_latest(const Skep__History *h);
/* Finds the revision whose number is `text`. The error says which revisions there are. */
int history_find(const Skep__History *h, const char *text, const Skep__HistoryEntry **ret,
                 struct err *e) MUST_CHECK;
/* Returns the newest revision before the last release without a spec whose update failed, or NULL.
 * In a history with a single release, that is the one before the last scaling. */
const Skep__HistoryEntry *history_last_good(const Skep__History *h);
/* Tells whether a return to `to` undoes a release after which the stack was scaled. */
bool history_skips_scaling(const Skep__History *h, const Skep__HistoryEntry *to);
/* Finds the revision that a stack rolls back to when the user names none. */
int history_stack_target(const Skep__History *h, const Skep__HistoryEntry **ret,
                         struct err *e) MUST_CHECK;

/* Like history_stack_target(), but passes over revisions to which a rollback would change nothing,
 * such as the one before a restart. */
int history_stack_alternative(struct context *c, const Skep__History *h,
                              const Skep__HistoryEntry **ret, struct err *e) MUST_CHECK;
/* Tells whether `to` is that alternative, and has more to undo than the scalings that it skips. */
bool history_alternative_keeps_replicas(struct context *c, const Skep__History *h,
                                        const Skep__HistoryEntry *to);

/* Returns -ERR_STALE if the member has left the history since that was read. */
int history_spec(struct context *c, const Skep__HistoryMember *m, const Skep__ServiceSpec **ret,
                 struct err *e) MUST_CHECK;

/* How one service differs between two revisions. */
struct history_change {
    const char *service;
    const char *action;    /* "added", "removed" or "changed" */
    struct spec_diff diff; /* of a changed service */
};
struct history_changes {
    size_t count;
    struct history_change *items; /* sorted by name */
};
/* Returns -ERR_STALE if a revision has left the history since that was read. */
int history_compare(struct context *c, const Skep__HistoryEntry *from, const Skep__HistoryEntry *to,
                    struct history_changes *ret, struct err *e) MUST_CHECK;

/* Returns a change in the words of a row, but with all of its fields; "" if none can be shown. */
const char *history_words(struct context *c, const Skep__ServiceSpec *before,
                          const Skep__ServiceSpec *after);

/* Returns a row for each revision, oldest first, with the texts Revision, CreatedAt, Time, Author,
 * Commit, ShortCommit, Change, Outcome and Message, and the boolean Current. */
int history_rows(struct context *c, enum history_of of, const char *ref, json_t **ret,
                 struct err *e) MUST_CHECK;

/* Returns the author of the service's current revision if another command made it. Returns NULL
 * if this command or the leader did, or if that is not known. */
const char *history_rival(struct context *c, const char *service_id);

/* Rolls back to a revision, unless the service or stack has changed since h was read. */
int history_send_rollback(struct context *c, const Skep__History *h, const Skep__HistoryEntry *to,
                          struct keep keep, struct err *e) MUST_CHECK;

#endif
