/* Declares the scheduler's internals: the mirror of the cluster that decisions are made from.
 * nodeset.c keeps nodes and what is used on them, group.c the groups and their waiting tasks,
 * filter.c judges one node for one group, spread.c chooses among the nodes that pass, few.c does so
 * for a few tasks, rank.c scores one node, affinities.h follows other services' tasks, projects.h
 * those of the same Compose project, predecessor.c finds room where an update's old task is,
 * explain.c puts refusals into words, early.c places tasks while they are created, volumes.h keeps
 * tasks with their data, and scheduler.c is the core that drives them. */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_INTERNAL_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_INTERNAL_H

#include "common/map.h"
#include "common/model/task.h"
#include "common/model/task_features.h"
#include "managerd/model/constraint.h"
#include "managerd/model/matcher.h"
#include "managerd/model/project.h"
#include "managerd/tasks/core/scheduler/scheduler.h"

enum {
    GENERIC_MAX = 16,      /* kinds of generic resources that one task may reserve */
    CONSTRAINTS_MAX = 256, /* rules of one service that are looked at */
    PREFERENCES_MAX = 8,   /* levels of spreading */
    FAILURES_KEPT = 64,    /* per node */
    SERVICE_NODE_MIN = 8,
};

/* ---- nodes ---- */

struct used_port {
    uint32_t protocol, port;
    char host_ip[46]; /* "": all addresses */
};

struct failure {
    uint64_t group_hash;
    int64_t at_ns;
    bool of_start; /* start_has_failed() */
};

struct generic_use {
    char *kind;
    int64_t value;
};

struct snode {
    struct nodeset *set;
    const Skep__Node *object;        /* a reference */
    uint32_t by_load;                /* place in nodeset.by_load */
    uint32_t index;                  /* in nodeset.nodes */
    uint64_t rank;                   /* of the id, for ordering: its first 8 characters */
    bool heard;                      /* in this leadership */
    bool ready;                      /* READY, ACTIVE and heard */
    bool excused;                    /* volume_plan.excused */
    bool permitted;                  /* see scheduler.restricted */
    bool stale;                      /* usage is counted anew by the next run */
    int64_t nano_cpus, memory_bytes; /* reserved */
    uint32_t task_count;             /* active ones */
    uint32_t max_tasks;              /* of its spec; 0: no limit */
    uint32_t leaving;                /* tasks about to be replaced: predecessors_leave() */
    struct project_tally project;    /* projects_mark() */
    struct guests *awaited;          /* for each mirror of which it is the second host */
    struct generic_use *generic;
    size_t generic_count;
    struct used_port *ports;
    size_t port_count;
    struct failure *failures; /* a ring of FAILURES_KEPT, made by the first failure */
    size_t failure_count;
};

/* Active tasks of one service by node: open addressing, index + 1 as key. */
struct service_count {
    uint32_t key, count;
};
struct service {
    struct service_count *counts;
    uint32_t capacity, used;
    size_t group_count;
    char id[ID_CHARS + 1];
};

struct nodeset {
    struct snode **nodes; /* by index; NULL: free */
    size_t count, capacity;
    struct map ids;
    size_t limited_count; /* nodes with max_tasks */
    bool listens;         /* nodes that were not heard get no tasks */
    /* A heap of all nodes by (degraded, task_count, id); out of order until it is needed. */
    struct snode **by_load;
    size_t by_load_capacity;
    bool by_load_stale;
};

struct snode *nodeset_find(const struct nodeset *set, const char *id);
struct snode *nodeset_add(struct nodeset *set, const Skep__Node *object);
void nodeset_remove(struct nodeset *set, struct snode *n);
void nodeset_clear(struct nodeset *set);
/* Tells whether the store has the node as READY and ACTIVE. */
bool snode_available(const struct snode *n);
/* Takes a new description, spec and state; what is used stays. */
void snode_describe(struct snode *n, const Skep__Node *object);
/* True when a change from a to b may let tasks onto the node. */
bool snode_may_help(const Skep__Node *a, const Skep__Node *b);

uint32_t service_count(const struct service *s, const struct snode *n);
void service_forget_node(struct service *s, const struct snode *n);

/* ---- groups ---- */

struct list {
    struct list *prev, *next;
};

/* A task that waits for a node, or whose node was chosen by the transaction in flight. */
struct item {
    struct list link; /* in group.waiting while it waits */
    struct group *group;
    struct snode *node; /* in flight: booked here */
    uint64_t hash;      /* of the id */
    uint64_t text_hash; /* of the explanation on the task */
    uint64_t slot;
    uint32_t flight; /* 1 + place in scheduler.flight; 0: not in flight */
    bool preassigned;
    bool by_volume; /* it waits for a volume or a fit node, and has an explanation of its own */
    char id[ID_CHARS + 1];
};

/* The requirements of one service version's tasks. Borrows from the revision. */
struct needs {
    int64_t nano_cpus, memory_bytes;
    size_t generic_count;
    const Skep__NamedCount *generic[GENERIC_MAX];
    size_t port_count; /* host mode */
    const Skep__PortConfig **ports;
    size_t rule_count;
    struct node_rule *rules;
    const Skep__Placement *placement;
    struct task_features features;
    const Skep__ContainerSpec *of_host; /* NULL: it asks for no device or privilege */
    const char *image;                  /* NULL: it has no container */
    uint32_t max_replicas;
    bool has_affinities, has_soft_constraints;
    bool uses_matcher; /* matcher_keeps() */
    bool alone; /* max_replicas is 1 because of an anti-affinity against the service itself */
    const char *log_driver; /* "": the cluster's */
    size_t volume_driver_count;
    const char **volume_drivers;
    size_t preference_count;
    struct {
        enum node_property property;
        const char *label;
    } preferences[PREFERENCES_MAX];
    bool overlay, encrypted;      /* networks that the node's agent has to program */
    bool bridge, macvlan, ipvlan; /* that its engine has to make */
    bool volumes;                 /* it may mount volumes that are bound to a node */
    bool bounded;                 /* a node may be full: needs something that runs out */
};

struct group {
    struct list queue; /* in scheduler.fresh or scheduler.blocked, or empty */
    const struct scheduler *scheduler;
    struct service *service;
    const Skep__Revision *revision; /* a reference, or NULL */
    uint64_t spec_version, hash;
    struct needs needs;
    size_t refs; /* tasks that use a node, wait or are in flight */
    struct list waiting;
    size_t waiting_count;
    uint8_t *verdicts; /* by node index: the static filters' scheduler_filter; 0xff: not asked */
    uint32_t *weights; /* beside each verdict: of the soft constraints; NULL without those */
    size_t verdict_capacity;
    uint64_t strangers; /* strangers_find(), while its tasks are placed */
    /* when it last fitted nowhere */
    bool blocked;
    bool awaits_matches;  /* the matcher had not finished */
    bool with_volumes;    /* volumes_matter() held */
    bool with_affinities; /* affinities_apply() held */
    bool blocked_by_use;  /* at least one node was only full */
    bool advises;         /* a task's reason says what to do about a lost volume */
    uint64_t node_epoch, use_epoch, volume_epoch, affinity_epoch, event_count;
    uint64_t retry_at_ms;   /* it is tried again then in any case; 0: not */
    uint64_t explained_ms;  /* last renewal */
    uint64_t explain_at_ms; /* explanations that are still to be written; CORE_NEVER: none */
};

struct scheduler {
    const struct store *store; /* set while leader */
    struct nodeset nodes;
    struct map services, groups, items;
    struct group *last_group;   /* found last; NULL: none */
    struct list fresh, blocked; /* groups with waiting tasks */
    struct item **flight;
    size_t flight_count, flight_capacity, flight_confirmed;
    struct item *free_items;
    void **item_blocks;
    size_t item_block_count;
    char **stopped; /* ids of tasks that were given up before they had a node */
    size_t stopped_count, stopped_capacity, stopped_sent;
    char *log_driver; /* the cluster's default */
    uint64_t node_epoch, use_epoch, event_count;
    bool explains;       /* a task's new reason is not stored yet */
    uint64_t start_ms;   /* when this leadership began */
    uint64_t retried_ms; /* when blocked groups were last tried */
    size_t stale_count;  /* nodes */
    size_t asked_count;  /* how often this run has asked a node */
    struct spread *spread;
    bool restricted;       /* only nodes that are marked as permitted may be chosen */
    uint64_t volume_epoch; /* rises with every change that may matter to a task with volumes */
    size_t sidecar_count;  /* services (managerd/model/volume_use.h) */
    struct affinities *affinities;
    uint64_t affinity_epoch;       /* rises with every change that may matter to an affinity */
    size_t affinity_service_count; /* services that have affinities */
    size_t repeller_count;         /* hard anti-affinities against other services */
    struct map projects;
    struct snode **marked; /* by projects_mark(); a node may repeat */
    size_t marked_count, marked_capacity;
    struct matcher *matcher;
    struct claims *claims;
    struct upkeep *upkeep;
    struct arena awaited;     /* holds snode.awaited, */
    uint64_t awaited_version; /* as of this version of the store; 0: there is none */
    bool gave_way; /* in this run, so the store does not show yet which tasks are stopping */
};

static inline bool snode_permitted(const struct scheduler *s, const struct snode *n)
{
    return n != NULL && (!s->restricted || n->permitted);
}

static inline struct matches group_matches(const struct group *g)
{
    return matcher_of_revision(g->scheduler->matcher, g->revision);
}

/* Call it before many nodes are filtered for g. After false, try again in a later run. */
static inline bool group_is_matched(const struct group *g)
{
    struct matches x = group_matches(g);

    return matches_complete(&x);
}

/* A quick test before affinities.h is asked. */
static inline bool group_may_have_affinities(const struct group *g)
{
    return g->needs.has_affinities || g->scheduler->repeller_count > 0;
}

/* Tells whether a node can be too full for a task of g. */
static inline bool group_is_bounded(const struct scheduler *s, const struct group *g)
{
    return g->needs.bounded || s->nodes.limited_count > 0;
}

void list_init(struct list *l);
bool list_empty(const struct list *l);
void list_add(struct list *l, struct list *n); /* at the end */

/* Returns NULL for a service without groups. */
struct service *groups_find_service(const struct scheduler *s, const char *id);
/* The group of a service version, made when missing. */
struct group *group_get(struct scheduler *s, const char *service_id, uint64_t spec_version);
struct group *group_find(const struct scheduler *s, const char *service_id, uint64_t spec_version);
void group_unref(struct scheduler *s, struct group *g);
void group_drop_verdicts(struct group *g);
/* Puts a group with waiting tasks into the right queue. */
void group_queue(struct scheduler *s, struct group *g, bool blocked);

struct item *item_find(const struct scheduler *s, const char *id);
struct item *item_add(struct scheduler *s, struct group *g, const Skep__Task *task);
/* Takes it out of its group's list, too. */
void item_drop(struct scheduler *s, struct item *item);
void item_wait(struct item *item);
void item_unwait(struct item *item);
void groups_clear(struct scheduler *s);

/* strangers.c: returns a bit for the index of each node that g's tasks should avoid. */
uint64_t strangers_find(const struct group *g, const struct core_env *env);

/* heard.c: returns false while placement should wait for nodes that may come back. */
bool heard_enough(const struct scheduler *s, uint64_t now_ms);

/* scheduler.c: drops the cached filter results for n, or for all nodes if n is NULL. */
void forget_verdicts(struct scheduler *s, const struct snode *n);

/* Books or frees what one task of g uses on n. active: counts towards spreading. */
void snode_use(struct snode *n, struct group *g, bool active);
void snode_release(struct snode *n, struct group *g, bool active);
void snode_count(struct snode *n, struct group *g, int32_t change);
void snode_failed(struct snode *n, struct failure failure);
uint32_t snode_failures(const struct snode *n, uint64_t group_hash, int64_t now_ns);

/* group.c */
bool service_is_in_stack(const Skep__Service *service);

/* ---- filters ---- */

/* In the order in which they are asked; a node counts for the first that refuses it. */
enum scheduler_filter {
    SCHEDULER_PASS,
    SCHEDULER_READY,
    SCHEDULER_FULL,
    SCHEDULER_RESOURCE,
    SCHEDULER_PLUGIN,
    SCHEDULER_CONSTRAINT,
    SCHEDULER_PLATFORM,
    SCHEDULER_AGENT,
    SCHEDULER_ENGINE,
    SCHEDULER_DENIED,
    SCHEDULER_DEVICE,
    SCHEDULER_NETWORK,
    SCHEDULER_DISK,
    SCHEDULER_AFFINITY,
    SCHEDULER_HOST_PORT,
    SCHEDULER_MAX_REPLICAS,
    SCHEDULER_MAX_TASKS, /* last, so that it tells that the node fits otherwise */
    SCHEDULER_FILTER_COUNT,
};
/* Runs the filters on the node's properties: Ready, Plugin, Constraint, Platform, Agent, Engine,
 * Network; cached until the node changes. */
enum scheduler_filter filter_static(struct scheduler *s, struct group *g, const struct snode *n);
/* Lets n pass for one task of g although it is paused, drained or full, or ends that. */
void filter_excuse(struct group *g, struct snode *n, bool excused);
/* Returns the weight of g's soft constraints that n meets; filter_static() caches it. */
uint32_t filter_soft_weight(const struct group *g, const struct snode *n);
/* Runs the filters that depend on the node's usage: Full, Resource, Affinity, HostPort,
 * MaxReplicas, MaxTasks. allowance: how many of the service's tasks do not count. */
enum scheduler_filter filter_use(const struct group *g, const struct snode *n, uint32_t allowance);
/* Returns a host port that the task needs and another task has on n, or NULL. */
const Skep__PortConfig *filter_taken_port(const struct needs *needs, const struct snode *n);
/* All of them, in order. */
enum scheduler_filter filter_all(const struct scheduler *s, const struct group *g,
                                 const struct snode *n, uint32_t allowance);
/* Tells whether the filter refuses a node only for what other tasks use there. */
static inline bool filter_is_use(enum scheduler_filter f)
{
    return f == SCHEDULER_FULL || f == SCHEDULER_RESOURCE || f == SCHEDULER_HOST_PORT ||
           f == SCHEDULER_MAX_REPLICAS || f == SCHEDULER_AFFINITY || f == SCHEDULER_MAX_TASKS;
}
struct plugin {
    const char *type, *name; /* e.g. "Volume", "nfs"; "": no plugin is needed */
};
/* Sets *ret to the i-th plugin that a node's engine needs for a task; false past the last one. */
bool plugin_needed(const struct scheduler *s, const struct needs *needs, size_t i,
                   struct plugin *ret);
/* A node that reports no plugins is trusted to have them. */
bool node_has_plugin(const Skep__Node *node, const struct plugin *p);
/* Returns how many generic resources of a kind the node has; only unreserved ones if free is
 * set. */
int64_t generic_left(const struct snode *n, const char *kind, bool free);
void filter_count(const struct scheduler *s, const struct group *g,
                  size_t ret_nodes[SCHEDULER_FILTER_COUNT]);

/* ---- choosing ---- */

/* rank.c has the parts of a node's score. Degraded nodes, those on which g's tasks have failed,
 * and those whose room a mirror needs have trouble; 0 is none. Unfit nodes have the most. */
enum { RANK_TROUBLE_BITS = 8 };
uint32_t rank_trouble(const struct group *g, const struct snode *n, int64_t now_ns);
/* Tells whether n is unfit, and g's tasks avoid it for that. */
bool rank_shuns(const struct group *g, const struct snode *n);
/* Returns the total weight of g's soft rules that n meets. */
uint32_t rank_weight(const struct group *g, const struct snode *n);
/* Returns what the strategy thinks of n; lower is better. RANK_SPREAD_STEP is what one more task
 * adds when spreading. */
enum { RANK_COUNT_BITS = 14, RANK_LOAD_BITS = 2 * RANK_COUNT_BITS + PROJECT_COST_BITS };
#define RANK_SPREAD_STEP ((UINT64_C(1) << (RANK_LOAD_BITS - RANK_COUNT_BITS)) + 1)
uint64_t rank_load(const struct group *g, const struct snode *n, Skep__Strategy strategy);
static inline bool group_has_soft_rules(const struct group *g)
{
    return g->needs.has_affinities || g->needs.has_soft_constraints;
}
static inline const char *preference_label(const struct group *g, const struct snode *n,
                                           size_t level)
{
    return node_property_value(n->object, g->needs.preferences[level].property,
                               g->needs.preferences[level].label);
}

struct spread;
struct spread *spread_new(void);
void spread_free(struct spread *sp);
/* Gathers the nodes that pass. */
void spread_begin(struct spread *sp, struct scheduler *s, struct group *g, int64_t now_ns);
/* The best node for one more task, already booked; NULL when all are full. */
struct snode *spread_take(struct spread *sp);
/* Returns the node that spread_take() would, and books nothing. */
const struct snode *spread_peek(const struct spread *sp);

/* Places a group with few tasks by trying the least loaded nodes first, without filtering all
 * nodes. few_take() books and returns the node that spread_take() would, or NULL if it cannot tell
 * quickly. */
bool few_suits(const struct scheduler *s, const struct group *g, size_t count);
struct snode *few_take(struct scheduler *s, struct group *g, int64_t now_ns);

/* The context of one scheduler run. */
struct round {
    struct scheduler *s;
    const struct core_env *env;
    struct store_tx *tx;
};

/* place.c: decides all that can be decided for g in this transaction; false: it is full. */
bool place_group(const struct round *r, struct group *g);
/* Writes the group's explanation on those waiting tasks that do not carry it yet. */
void explain_group(const struct round *r, struct group *g);
void place_write_status(const struct round *r, const char *task_id, const Skep__TaskStatus *status);

/* ---- rolling updates that start first ---- */

static inline bool task_uses_node(const Skep__Task *t)
{
    return t != NULL && t->node_id[0] != '\0' && task_is_on_node(t);
}
/* Counts towards spreading: wanted, not only still there. */
static inline bool task_is_active(const Skep__Task *t)
{
    return task_uses_node(t) && t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE;
}

/* Finds the older tasks in a slot where g gets a new one: an update stops them as soon as that
 * runs. Until predecessors_stay() they do not count towards spreading, so what remains is balanced.
 */
void predecessors_leave(const struct scheduler *s, const struct group *g, uint64_t slot);
void predecessors_stay(struct scheduler *s);
/* Returns how many tasks of the service will remain on n. */
static inline uint32_t remaining_count(const struct service *service, const struct snode *n)
{
    return service_count(service, n) - n->leaving;
}

bool group_is_updating(const struct scheduler *s, const struct group *g);
/* Tells whether tasks of g may share their slot with an older task that an update will replace. */
bool group_replaces(const struct scheduler *s, const struct group *g);
/* Tells whether g's tasks try predecessor_beside() first. In a stop-first update the old task must
 * not push its successor to another node by counting against the limit of replicas per node. */
bool group_stays_in_place(const struct scheduler *s, const struct group *g);
/* Returns the node of item's predecessor if item may run beside it for a while, although the
 * service is at its max_replicas there; else NULL. */
struct snode *predecessor_beside(const struct scheduler *s, const struct item *item);
/* Returns item's predecessor if item needs that task's place; else NULL. node_id: the node that
 * item is bound to, or "". *ret_beside: item is held back, and may wait on that node until the
 * orchestrator stops the predecessor; else the predecessor has to stop first. */
const Skep__Task *predecessor_in_the_way(const struct scheduler *s, const struct item *item,
                                         const char *node_id, bool *ret_beside);

/* Tells whether the full node n has room for item beside its predecessor, or will have once that or
 * another task has stopped. */
bool predecessor_may_yield(const struct scheduler *s, const struct item *item,
                           const struct snode *n);

/* ---- words ---- */

#define SCHEDULER_ASSIGNED "scheduler assigned task to node"

/* Returns a malloc'ed text that says why the node fails this filter; NULL if the filter's name
 * says it all. */
char *filter_detail(const struct needs *needs, enum scheduler_filter filter,
                    const Skep__Node *node);
/* Sets the detail of each filter, from the first node that fails it and has one. */
void filter_details(const struct scheduler *s, const struct group *g,
                    char *ret_details[SCHEDULER_FILTER_COUNT]);
/* unmet.c: returns a malloc'ed text that names what g needs and no node has; NULL if each need is
 * met by some node. nodes: from filter_count(). */
char *unmet_find(const struct scheduler *s, const struct group *g,
                 const size_t nodes[SCHEDULER_FILTER_COUNT]);
/* Returns the malloc'ed text "no suitable node (…)". unmet may be NULL. */
char *explain_text(const size_t nodes[SCHEDULER_FILTER_COUNT], const struct needs *needs,
                   char *const details[SCHEDULER_FILTER_COUNT], const char *unmet);
/* Returns the malloc'ed words for `count` nodes that a filter refuses, with the detail of one. */
char *explain_many(enum scheduler_filter filter, size_t count, const struct needs *needs,
                   const Skep__Node *node);
/* Without the frame, for a task whose node is given. */
char *explain_one(enum scheduler_filter filter, const struct needs *needs, const Skep__Node *node);

#endif
