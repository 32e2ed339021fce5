/* Defines feature levels, which limit what managers and agents of different versions may tell each
 * other. The cluster has one level, in its store; it rises by itself once all voters know the next
 * one, and never falls. Below a level nothing is stored, sent or written in a format that needs it.
 *
 * To add a stored field, an enum's value, an action or a kind of object (test_levels tells when
 * something is missing):
 *  1. Add it to proto/. What has been released keeps its name, number and type.
 *  2. A released level takes nothing new. If LEVEL_NEXT is one, add a level N to
 *     common/model/level.h, and include a new levels_N.inc in levels.c.
 *     Add a line to levels_N.inc: message, field, LEVEL_NEXT, and what happens below:
 *     LEVEL_OMIT    the leader leaves it out: for what cores write by themselves;
 *     LEVEL_REFUSE  an operator's call is refused, and told which node is too old;
 *     LEVEL_KEEP    written at once: old managers keep it without acting on it, and need not.
 *  3. Ask level_of_cluster() where a core would do something else without the field, and where
 *     store_apply() itself does something else than before: all managers must do the same.
 *  4. Ask level_of_node() before you rely on what only newer agents do.
 * Nothing else in the tree compares versions. */
#ifndef SKEP_MANAGERD_STORE_LEVELS_H
#define SKEP_MANAGERD_STORE_LEVELS_H

#include "common/model/level.h"
#include "managerd/store/store.h"

/* Returns the cluster's level, which all managers know; LEVEL_1 while there is no cluster. */
uint32_t level_of_cluster(const struct store *s);
/* Returns the highest level that the node's agent knows. */
uint32_t level_of_node(const Skep__Node *node);

/* Fits a message to a cluster of this level: clears LEVEL_OMIT fields, and refuses LEVEL_REFUSE
 * ones with -ERR_PRECONDITION and a text that names the feature. Costs nothing at LEVEL_NEWEST. */
int level_fit(ProtobufCMessage *m, uint32_t level, struct err *e) MUST_CHECK;
/* Returns the lowest level at which level_fit() would leave m unchanged. */
uint32_t level_needed(const ProtobufCMessage *m);

/* ---- raising ---- */

struct level_member { /* a Raft member, as it describes itself */
    const char *name, *version;
    uint32_t level; /* 0: never heard from */
    bool silent;    /* not heard from lately */
};
/* Adds to tx a raise to the highest level that all members know and the operator allows. Returns
 * false when there is nothing to raise. */
bool level_raise(const struct store *s, const struct level_member *members, size_t count,
                 struct store_tx *tx);
/* Explains to operators why the cluster does not rise to the next level, and what to do. Writes ""
 * at LEVEL_NEWEST. */
void level_explain(const struct store *s, const struct level_member *members, size_t count,
                   char *ret_text, size_t size);

/* ---- the table ---- */

enum level_below { LEVEL_OMIT, LEVEL_REFUSE, LEVEL_KEEP };
struct level_rule {
    const ProtobufCMessageDescriptor *message; /* either this or `values` is set */
    const ProtobufCEnumDescriptor *values;
    const char *name; /* of the field, or of the enum's value as in proto/ */
    uint32_t level;
    enum level_below below;
    const char *text; /* name for users: "<text> needs feature level 2"; LEVEL_REFUSE only */
};
/* Returns all rules, for tests. */
const struct level_rule *level_rules(size_t *ret_count);

#endif
