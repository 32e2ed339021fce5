/* Remembers which nodes meet the expensive constraints of each service version, and limits how much
 * matching one run of a core does. The results for all nodes may therefore take several runs, and
 * the service waits for them; services that wait take turns. A result is computed again only when
 * the node's attributes change. A few constraints in Docker's form are matched directly instead.
 *
 * The scheduler owns the leader's matcher, and the other cores use it through core_env. Without a
 * matcher (NULL), or with one that is not started, everything is matched directly. Pure. */
#ifndef SKEP_MANAGERD_MODEL_MATCHER_H
#define SKEP_MANAGERD_MODEL_MATCHER_H

#include "managerd/store/store.h"

enum {
    /* In the units of node_rule_match_counted(). A run does twice this much at most, and the rest
     * of one node: once for the services that wait, and once for new questions. */
    MATCHER_RUN_WORK = 250000,
    MATCHER_RETRY_MS = 1, /* after results were not complete */
};

struct matcher;

struct matcher *matcher_new(void);
void matcher_free(struct matcher *m);
/* Forgets all results, and reads the nodes of s. NULL stops the matcher. */
void matcher_restart(struct matcher *m, const struct store *s);
void matcher_on_node(struct matcher *m, const struct store_event *ev);
/* Begins a run: works for the services that wait, and renews the limit. */
void matcher_run(struct matcher *m);
/* Returns how often results were asked for and were not ready. */
uint64_t matcher_deferral_count(const struct matcher *m);

/* The results for one version of a service. Valid until the next matcher_run(). */
struct matches {
    struct matcher *matcher;
    const Skep__Placement *placement; /* may be NULL */
    struct match_table *table;        /* NULL: it is matched directly */
};

/* Tells whether a matcher keeps the results of this placement, which may be NULL. */
bool matcher_keeps(const Skep__Placement *placement);
struct matches matcher_of_service(struct matcher *m, const Skep__Service *service);
/* r may be NULL. */
struct matches matcher_of_revision(struct matcher *m, const Skep__Revision *r);

/* Compute what is missing for all nodes, or for one, as far as the run's limit allows. After false,
 * ask again in a later run. */
bool matches_complete(const struct matches *x);
bool matches_known(const struct matches *x, const Skep__Node *node);

/* The following compute a missing result whatever the limit says, so call matches_complete() before
 * a walk over many nodes. They work like their counterparts in constraint.h. */
bool matches_meet(const struct matches *x, const Skep__Node *node);
uint32_t matches_weight(const struct matches *x, const Skep__Node *node);
/* Returns how many constraints the node misses, and sets *ret_first to the first of them. */
size_t matches_misses(const struct matches *x, const Skep__Node *node, size_t *ret_first);
/* Finds the first constraint that no node meets. Needs a started matcher. */
bool matches_find_unmet(const struct matches *x, size_t *ret_index);

#endif
