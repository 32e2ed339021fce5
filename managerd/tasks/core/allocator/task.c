/* Gives NEW tasks their addresses and moves them to PENDING. */
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "common/hash.h"
#include "common/model/compose_rules.h"
#include "managerd/model/spec.h"
#include "managerd/store/secret_versions.h"
#include "managerd/tasks/core/allocator/internal.h"

enum {
    RETRY_AT_ONCE_MAX = 256, /* blocked tasks that are tried whenever something is free */
    PLANS = 256,             /* of one run that are remembered */
};

/* ---- what a task means to us ---- */

/* Has addresses: allocated and not ended. */
static bool task_holds(const Skep__Task *t)
{
    return t != NULL && t->n_networks > 0 && t->status->state > SKEP__TASK_STATE__TASK_NEW &&
           t->status->state <= SKEP__TASK_STATE__TASK_RUNNING;
}

static bool is_waiting(const Skep__Task *t)
{
    return t != NULL && t->status->state == SKEP__TASK_STATE__TASK_NEW &&
           t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE && !task_is_placeholder(t) &&
           (t->service_id[0] != '\0' || task_is_attached(t));
}

/* ---- the index ---- */

static bool item_match(const void *value, const void *key)
{
    return strcmp(((const struct item *)value)->id, key) == 0;
}

static void leave(struct allocator *a, struct item *item)
{
    DL_DELETE(*item->list, item);
    a->blocked_count -= item->list == &a->blocked;
    item->list = NULL;
}

static void enter(struct allocator *a, struct item *item, struct item **list)
{
    DL_APPEND(*list, item);
    a->blocked_count += list == &a->blocked;
    item->list = list;
}

static void drop(struct allocator *a, struct item *item)
{
    leave(a, item);
    map_remove(&a->items_by_id, hash_str(item->id, 0), item);
    free(item);
}

/* Updates the index after a task changed. A task that holds addresses before and after has the same
 * ones: only this core writes them, and only once. */
void task_event(struct allocator *a, const Skep__Task *before, const Skep__Task *after)
{
    const Skep__Task *holder = task_holds(before) ? before : after;
    bool waited = is_waiting(before), waits = is_waiting(after);

    if (task_holds(before) != task_holds(after))
        net_hold_all(a, holder->networks, holder->n_networks, !task_holds(before));
    if (waited == waits)
        return;
    const char *id = before != NULL ? before->id : after->id;
    struct item *item = map_find(&a->items_by_id, hash_str(id, 0), item_match, id);

    if (item != NULL) {
        drop(a, item);
    } else if (waits) {
        item = xcalloc(1, sizeof(*item));
        (void)snprintf(item->id, sizeof(item->id), "%s", id);
        map_add(&a->items_by_id, hash_str(id, 0), item);
        enter(a, item, &a->fresh);
    }
}

void tasks_clear(struct allocator *a)
{
    size_t at = 0;

    for (void *i = map_each(&a->items_by_id, &at); i != NULL; i = map_each(&a->items_by_id, &at))
        free(i);
    map_deinit(&a->items_by_id);
    a->items_by_id = (struct map){ 0 };
    a->fresh = a->blocked = a->flying = NULL;
    a->blocked_count = 0;
}

void tasks_settle(struct allocator *a, int rc)
{
    /* 0: the store left it out, because the task is something else by now. */
    struct item **list = rc == 0 ? &a->blocked : &a->fresh;

    while (a->flying != NULL) {
        struct item *item = a->flying;

        leave(a, item);
        enter(a, item, list);
    }
}

/* ---- what tasks of one version need ---- */

struct plan {
    const char *service_id; /* NULL: no plan yet */
    uint64_t spec_version;
    const Skep__ServiceSpec *spec; /* NULL for an attached container */
    size_t count;
    struct net **nets; /* NULL where the node's engine has the network */
    Skep__NetworkAttachment *attachments;
    Skep__NetworkAttachment **list;
    Skep__NetworkAttachment *const *wanted; /* attachments with requested addresses; NULL: none */
    bool shows_replicas;                    /* containers have their replicas' addresses */
    bool waits;                             /* nothing can be allocated now … */
    char reason[TEXT_BYTES_MAX];            /* … and why; "": a matter of time */
};

static void plan_attach(struct allocator *a, struct plan *p, const char *network_id,
                        const Skep__NetworkAttachmentConfig *config)
{
    struct net *n = net_find(a, network_id);
    Skep__NetworkAttachment *at = &p->attachments[p->count];

    if (n == NULL) {
        p->waits = true;
        (void)snprintf(p->reason, sizeof(p->reason), "network %s not found", network_id);
        return;
    }
    skep__network_attachment__init(at);
    at->network_id = n->id;
    if (config != NULL) {
        at->aliases = config->aliases;
        at->n_aliases = config->n_aliases;
    }
    if (n->overlay && !n->allocated) {
        p->waits = true;
        say_unallocated(a, n, p->reason);
        return;
    }
    if (n->overlay) {
        at->n_addresses = n->pool_count;
        at->addresses = arena_array(&a->scratch, n->pool_count, sizeof(char *));
    }
    p->nets[p->count] = n->overlay ? n : NULL;
    p->list[p->count++] = at;
}

static void plan_room(struct allocator *a, struct plan *p, size_t most)
{
    p->nets = arena_array(&a->scratch, most, sizeof(struct net *));
    p->attachments = arena_array(&a->scratch, most, sizeof(*p->attachments));
    p->list = arena_array(&a->scratch, most, sizeof(*p->list));
}

static const Skep__NetworkSpec *network_spec(const struct allocator *a, const char *id)
{
    const ProtobufCMessage *n = store_get(a->store, SKEP__KIND__KIND_NETWORK, id);

    return n != NULL ? ((const Skep__Network *)n)->spec : NULL;
}

static bool comes_before(const struct allocator *a, const char *project, const char *id,
                         const char *other_id)
{
    const Skep__NetworkSpec *x = network_spec(a, id), *y = network_spec(a, other_id);

    if (x == NULL || y == NULL)
        return false;
    if (file_stack_has(project, x->annotations) != file_stack_has(project, y->annotations))
        return file_stack_has(project, x->annotations);
    if (x->internal != y->internal)
        return y->internal;
    return strcmp(x->annotations->name, y->annotations->name) < 0;
}

/* Returns the service's networks in the order of its tasks' interfaces, in which they also answer
 * names. A spec has them by their random ids. A project's own networks come first, so that another
 * project's `db` in a shared network never answers for its own. Internal networks follow the
 * others, as in Docker, so that the hostname has the address to which host-mode ports lead. */
static Skep__NetworkAttachmentConfig **ordered_networks(struct allocator *a,
                                                        const Skep__ServiceSpec *spec)
{
    const Skep__TaskSpec *task = spec->task;
    const char *project = compose_rules_apply(spec) ? compose_label(spec, PROJECT_LABEL) : NULL;
    Skep__NetworkAttachmentConfig **list =
        arena_array(&a->scratch, task->n_networks, sizeof(Skep__NetworkAttachmentConfig *));

    for (size_t i = 0; i < task->n_networks; i++) {
        size_t at = i;

        for (; project != NULL && at > 0 &&
               comes_before(a, project, task->networks[i]->target, list[at - 1]->target);
             at--)
            list[at] = list[at - 1];
        list[at] = task->networks[i];
    }
    return list;
}

static void plan_networks(struct allocator *a, struct plan *p, const Skep__ServiceSpec *spec)
{
    const Skep__TaskSpec *task = spec->task;
    size_t most = (task != NULL ? task->n_networks : 0) + 1;
    struct net *ingress = net_ingress(a);

    Skep__NetworkAttachmentConfig **networks = most > 1 ? ordered_networks(a, spec) : NULL;

    p->spec = spec;
    plan_room(a, p, most);
    for (size_t i = 0; i + 1 < most && !p->waits; i++)
        plan_attach(a, p, networks[i]->target, networks[i]);
    if (p->waits || !service_joins_ingress(spec))
        return;
    p->waits = ingress == NULL; /* its service has said so, or is about to */
    if (ingress != NULL)
        plan_attach(a, p, ingress->id, NULL);
}

/* The service comes first: it has its address before its tasks have theirs. */
static void plan_make(struct allocator *a, struct plan *p, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(a->store, t);
    const Skep__Service *service = store_service(a->store, t->service_id);
    const struct service *s = service_find(a, t->service_id);

    *p = (struct plan){ .service_id = t->service_id, .spec_version = t->spec_version };
    if (r == NULL || service == NULL || s == NULL) {
        p->waits = true; /* the orchestrator is about to remove it */
        return;
    }
    if (s->state != SERVICE_READY) {
        p->waits = true;
        if (s->state == SERVICE_BLOCKED && service->endpoint != NULL)
            (void)snprintf(p->reason, sizeof(p->reason), "%s", service->endpoint->error);
        return;
    }
    p->shows_replicas = replicas_are_served(a, service->spec);
    plan_networks(a, p, r->spec);
}

/* Plans the attachments of an attached container, whose task itself lists the networks. */
static void plan_attached(struct allocator *a, struct plan *p, const Skep__Task *t)
{
    *p = (struct plan){ .wanted = t->networks };
    plan_room(a, p, t->n_networks);
    for (size_t i = 0; i < t->n_networks && !p->waits; i++) {
        Skep__NetworkAttachmentConfig config = SKEP__NETWORK_ATTACHMENT_CONFIG__INIT;

        config.aliases = t->networks[i]->aliases;
        config.n_aliases = t->networks[i]->n_aliases;
        plan_attach(a, p, t->networks[i]->network_id, &config);
    }
}

/* ---- allocating ---- */

/* Finds the address that the service or the attached container asks for in this pool. */
static bool find_requested(const struct plan *p, size_t i, size_t pool, struct ip *ret)
{
    const Skep__NetworkAttachment *wanted = p->wanted != NULL ? p->wanted[i] : NULL;
    const struct ip_net *subnet = &p->nets[i]->pools[pool].subnet;
    const char *fixed = service_spec_address(p->spec, p->nets[i]->id);

    if (fixed != NULL)
        return ip_parse(fixed, ret, NULL) == 0 && ip_net_has(subnet, ret);
    for (size_t k = 0; wanted != NULL && k < wanted->n_addresses; k++)
        if (ip_parse(wanted->addresses[k], ret, NULL) == 0 && ip_net_has(subnet, ret))
            return true;
    return false;
}

static char *claim_requested(struct allocator *a, const struct plan *p, struct net *n,
                             struct pool *pool, const struct ip *ip)
{
    struct ip_net address = { .address = *ip, .prefix = pool->subnet.prefix };
    char text[IP_NET_CHARS + 1];
    uint64_t number;

    fixed_mark(a, n, pool);
    if (!pool_number(pool, ip, &number) || (p->spec == NULL && bits_has(&pool->fixed, number)))
        return NULL;
    if (p->spec != NULL && fixed_is_stranded(a, p->service_id, n, ip))
        return arena_strdup(&a->scratch, ip_net_format(&address, text));
    return pool_claim_this(a, pool, ip);
}

/* Claims the requested address in this pool, or any if none was requested. Returns NULL and sets
 * reason on failure. */
static char *claim_address(struct allocator *a, const struct plan *p, size_t i, size_t pool,
                           char *reason)
{
    struct net *n = p->nets[i];
    char text[IP_CHARS + 1];
    struct ip ip;
    bool requested = find_requested(p, i, pool, &ip);
    char *address =
        requested ? claim_requested(a, p, n, &n->pools[pool], &ip) : pool_claim(a, n, pool);

    if (address == NULL && requested)
        (void)snprintf(reason, TEXT_BYTES_MAX, "network %s: address %s is already in use", n->name,
                       ip_format(&ip, text));
    else if (address == NULL)
        say_full(n, pool, reason);
    return address;
}

/* False when something has run out; reason says what. */
static bool fill_addresses(struct allocator *a, struct plan *p, char *reason)
{
    size_t mark = claims_mark(a);

    for (size_t i = 0; i < p->count; i++) {
        for (size_t k = 0; k < p->attachments[i].n_addresses; k++) {
            char *address = claim_address(a, p, i, k, reason);

            if (address == NULL) {
                claims_undo(a, mark);
                return false;
            }
            p->attachments[i].addresses[k] = address;
        }
    }
    return true;
}

/* Keeps the task's container and host ports in the new status; only an attached task has them this
 * early. */
static void keep_container(const Skep__Task *t, Skep__TaskStatus *status)
{
    status->container = t->status->container;
    status->host_ports = t->status->host_ports;
    status->n_host_ports = t->status->n_host_ports;
}

/* Writes into the task's status why its allocation is pending. An unchanged reason is not written
 * again; an empty one (only time must pass) keeps the previous reason. */
static void explain(const struct core_env *env, const Skep__Task *t, char *reason,
                    struct store_tx *tx)
{
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    if (reason[0] == '\0' || strcmp(t->status->error, reason) == 0)
        return;
    status.timestamp = env->wall_ns;
    status.state = SKEP__TASK_STATE__TASK_NEW;
    status.message = text("pending allocation");
    status.error = reason;
    status.reason = REASON(NO_ADDRESS);
    keep_container(t, &status);
    d.task_id = t->id;
    d.status = &status;
    store_tx_task(tx, &d);
}

static void allocate(const struct core_env *env, const Skep__Task *t, const struct plan *p,
                     struct store_tx *tx)
{
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;

    status.timestamp = env->wall_ns;
    status.state = SKEP__TASK_STATE__TASK_PENDING;
    status.message = text("pending task scheduling");
    if (task_is_attached(t)) { /* the container already runs and waits for its addresses */
        status.state = SKEP__TASK_STATE__TASK_RUNNING;
        status.message = text("attached");
        keep_container(t, &status);
    }
    d.task_id = t->id;
    d.status = &status;
    d.n_networks = p->count;
    d.networks = p->list;
    store_tx_task(tx, &d);
}

/* Tasks of a service version share a plan. */
static struct plan *plan_of(struct allocator *a, struct plan *plans, const Skep__Task *t)
{
    struct plan *p = &plans[hash_str(t->service_id, t->spec_version) % PLANS];

    if (p->service_id == NULL || p->spec_version != t->spec_version ||
        strcmp(p->service_id, t->service_id) != 0)
        plan_make(a, p, t);
    return p;
}

static void try_item(struct allocator *a, const struct core_env *env, struct item *item,
                     struct plan *plans, struct store_tx *tx)
{
    const Skep__Task *t = store_task(env->store, item->id);

    if (!is_waiting(t)) {
        drop(a, item);
        return;
    }
    struct plan own, *p = &own;

    if (task_is_attached(t))
        plan_attached(a, p, t);
    else
        p = plan_of(a, plans, t);
    leave(a, item);
    if (!p->waits && !fill_addresses(a, p, p->reason))
        p->waits = true; /* nothing is given back meanwhile: the others need not search */
    if (p->waits) {
        enter(a, item, &a->blocked);
        explain(env, t, p->reason, tx);
        return;
    }
    for (size_t i = 0; p->shows_replicas && i < p->count; i++) {
        Skep__NetworkAttachment *at = &p->attachments[i];

        if (at->n_addresses > 0)
            at->replica_address = replicas_address_of(a, t, p->nets[i], at->addresses[0]);
    }
    enter(a, item, &a->flying);
    allocate(env, t, p, tx);
}

/* Puts the blocked ones before the fresh ones: they are older. Returns when to come back. */
static uint64_t retry(struct allocator *a, const struct core_env *env)
{
    uint64_t due_ms = a->tried_ms + ALLOCATOR_RETRY_MS;

    if (!a->retry_tasks || a->blocked == NULL) {
        a->retry_tasks = a->retry_now = false;
        return CORE_NEVER;
    }
    if (!a->retry_now && a->blocked_count > RETRY_AT_ONCE_MAX && a->tried_ms != 0 &&
        env->now_ms < due_ms)
        return due_ms;
    a->retry_tasks = a->retry_now = false;
    a->tried_ms = env->now_ms;
    struct item *item;

    DL_FOREACH(a->blocked, item)
    {
        item->list = &a->fresh;
    }
    DL_CONCAT(a->blocked, a->fresh);
    a->fresh = a->blocked;
    a->blocked = NULL;
    a->blocked_count = 0;
    return CORE_NEVER;
}

uint64_t tasks_run(struct allocator *a, const struct core_env *env, struct store_tx *tx)
{
    uint64_t next_ms = retry(a, env);
    struct plan *plans = a->fresh != NULL ? arena_array(&a->scratch, PLANS, sizeof(*plans)) : NULL;

    while (a->fresh != NULL) {
        if (store_tx_full(tx))
            return env->now_ms;
        try_item(a, env, a->fresh, plans, tx);
    }
    return next_ms;
}
