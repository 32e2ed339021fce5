/* Chooses a mirror's hosts and port, lets it grow, and forgets the disks that were deleted. */
#include "managerd/mirrors/core/internal.h"
#include "managerd/model/network_ports.h"

enum {
    FORMER_SIDES_MAX = 8,      /* hosts that never return must not let the object grow */
    LOOK_AGAIN_MS = 10 * 1000, /* for a node, when none fitted: tasks may have made room */
};

/* ---- hosts ---- */

static int check_names(const struct look *l, const Skep__Node *node, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < l->volumes.count; i++) {
        const char *name = volume_name(l->volumes.items[i]), *host = object_name(&node->base);
        const Skep__Volume *there = volume_on_node(l->env->store, name, node->id);

        if (there != NULL && !same(there->mirror_id, l->m->id) &&
            volume_settings_of(l->env->store, there).in_use)
            rc = err_set(e, ERR_EXISTS, "a service uses another volume named %s on node %s", name,
                         host);
    }
    return rc;
}

int sides_check(const struct look *l, const Skep__Node *node, struct err *e)
{
    int rc = mirror_host_check(l->env, &l->need, node, e);

    return rc < 0 ? rc : check_names(l, node, e);
}

const char *sides_misfit(const struct look *l, const Skep__Node *node)
{
    struct err e = { 0 };
    int rc = mirror_host_check_constraints(l->env, &l->need, node, &e);

    if (rc < 0 || check_names(l, node, &e) < 0)
        return arena_strdup(l->arena, e.message);
    CLEANUP_FREE char *why =
        l->env->obstacle != NULL ? l->env->obstacle(l->env->scheduler_ctx, l->m, node->id) : NULL;

    return why != NULL ? arena_strdup(l->arena, why) : NULL;
}

/* Tells whether the node's former disk stays, so that it can catch up again. */
static bool keeps_former(const struct look *l, const Skep__Node *node)
{
    const Skep__MirrorSide *side = mirror_former_side_on(l->m, node->id);

    return side != NULL && l->m->formatted && mirrors_can_return(l->env->store, l->m, side) &&
           !discard_removes_former(l->env->store, l->m, side);
}

/* A host that has joined again is ready before it has said which disks it has. */
static bool may_have_copy(const struct look *l, const Skep__Node *node)
{
    const Skep__MirrorSide *standby = mirror_standby_side(l->m);

    return standby != NULL && look_host_is_back(l, standby, node) &&
           look_report(l, node->id) == NULL;
}

/* Higher is better: room for all tasks, then the data that has to get onto the mirror, then few
 * active mirrors, then few copies. */
static uint64_t merit_of(const struct look *l, struct mirrors_volumes coming,
                         const Skep__Node *node)
{
    enum { LOAD_BITS = 16, MIB_BITS = 20, ROOM_BIT = 46 };
    const struct store *s = l->env->store;
    uint64_t mib = (uint64_t)(sides_misfit(l, node) == NULL) << ROOM_BIT, load = 0;

    if (node_unfit_for_tasks(node))
        return 1;
    if (keeps_former(l, node)) /* a failover cannot take it while it catches up */
        return 2 + (mib != 0);
    for (size_t i = 0; i < coming.count; i++) {
        if (same(coming.items[i]->holder->node_id, node->id))
            mib += 1 + MIN(coming.items[i]->size_bytes >> MIB_BITS, (uint64_t)UINT32_MAX);
    }
    EACH_OBJECT (Skep__Mirror, other, s, SKEP__KIND__KIND_MIRROR) {
        load += mirror_side_on(other, node->id) != NULL;
        load += same(other->active_node_id, node->id);
    }
    /* The loss of a manager may cost an election as well. */
    return ((mib + 1) << LOAD_BITS) - 2 * load - (node->manager != NULL);
}

const Skep__Node *sides_choose(const struct look *l, struct err *e)
{
    const struct store *s = l->env->store;
    const struct mirrors_volumes coming = mirrors_volumes_of(l->arena, s, l->stored, true);
    const Skep__Node *best = NULL;
    struct err why = { 0 };
    uint64_t best_merit = 0;

    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        struct err refusal = { 0 };

        if (mirror_side_on(l->m, node->id) != NULL ||
            (l->m->wished_node_id[0] != '\0' && !same(l->m->wished_node_id, node->id)))
            continue;
        if (may_have_copy(l, node))
            continue;
        if (mirror_former_side_on(l->m, node->id) != NULL && !keeps_former(l, node))
            (void)err_set(&refusal, ERR_PRECONDITION, "node %s has yet to delete its former copy",
                          object_name(&node->base));
        if (l->m->large_sectors && !mirrors_node_proves(node))
            (void)err_set(&refusal, ERR_PRECONDITION,
                          "node %s needs Skep 0.6.0 for the mirror's sectors of 4096 bytes",
                          object_name(&node->base));
        if (refusal.message[0] != '\0' || sides_check(l, node, &refusal) < 0) {
            why = why.message[0] == '\0' ? refusal : why;
        } else if (merit_of(l, coming, node) > best_merit) {
            best = node;
            best_merit = merit_of(l, coming, node);
        }
    }
    if (best != NULL)
        return best;
    (void)err_set(e, ERR_PRECONDITION, "no further host can hold it; %s",
                  why.message[0] != '\0' ? why.message : "add one to the cluster");
    (void)look_reached(l, l->env->now_ms + LOOK_AGAIN_MS);
    return NULL;
}

/* ---- the port ---- */

static void take(bool *taken, uint32_t port)
{
    if (port >= MIRROR_PORT_FIRST && port < MIRROR_PORT_FIRST + MIRROR_PORT_COUNT)
        taken[port - MIRROR_PORT_FIRST] = true;
}

/* Every protocol counts, because the link's encryption may use the number too. */
static void find_foreign_ports(const struct store *s, bool *taken)
{
    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        const Skep__EndpointSpec *endpoint = service->spec->endpoint;

        for (size_t i = 0; endpoint != NULL && i < endpoint->n_ports; i++)
            take(taken, endpoint->ports[i]->published_port);
    }
    EACH_OBJECT (Skep__Network, network, s, SKEP__KIND__KIND_NETWORK) {
        for (uint32_t i = 0; i < ENCRYPTION_BLOCK_PORTS; i++)
            take(taken, network->encryption_port + i);
    }
    for (uint32_t i = 0, first = network_ports_first(s); i < ENCRYPTION_RANGE_PORTS; i++)
        take(taken, first + i);
    take(taken, store_cluster(s)->spec->data_path_port);
}

/* A disk that the store does not know, as after a restore, may still listen on its port. */
static void find_unknown_ports(const struct look *l, bool *taken)
{
    for (size_t i = 0; i < l->k->report_count; i++) {
        const Skep__MirrorReport *report = l->k->reports[i].message;

        for (size_t k = 0; k < report->n_statuses; k++) {
            if (report->statuses[k]->stored != NULL)
                take(taken, report->statuses[k]->stored->port);
        }
    }
}

/* Also moves the mirror away from a port that a tunnel has been given since. */
static bool choose_port(struct look *l)
{
    const struct store *s = l->env->store;
    bool taken[MIRROR_PORT_COUNT] = { false };
    uint32_t own = l->m->port - MIRROR_PORT_FIRST;

    find_foreign_ports(s, taken);
    EACH_OBJECT (Skep__Mirror, m, s, SKEP__KIND__KIND_MIRROR) {
        if (m != l->stored)
            take(taken, m->port);
    }
    if (own < MIRROR_PORT_COUNT && !taken[own])
        return true;
    find_unknown_ports(l, taken);
    for (uint32_t i = 0; i < MIRROR_PORT_COUNT; i++) {
        if (taken[i])
            continue;
        l->m->port = MIRROR_PORT_FIRST + i;
        l->m->epoch++;
        return true;
    }
    l->m->error = arena_printf(l->arena,
                               "no port from %d to %d is free; remove a mirror, or publish other "
                               "ports",
                               MIRROR_PORT_FIRST, MIRROR_PORT_FIRST + MIRROR_PORT_COUNT - 1);
    return false;
}

/* ---- completing ---- */

static void grow(struct look *l)
{
    struct err e = { 0 };

    if (l->need.size_bytes <= l->m->size_bytes || l->m->n_sides == 0)
        return;
    for (size_t i = 0; i < l->m->n_sides; i++) {
        if (node_is_ready(node_of(l->env->store, l->m->sides[i])))
            continue;
        l->m->error = arena_printf(l->arena, "it grows when node %s is ready, or replaced",
                                   l->m->sides[i]->hostname);
        return;
    }
    if (mirror_hosts_check(l->env, &l->need, &e) < 0) {
        l->m->error = arena_strdup(l->arena, e.message);
        return;
    }
    l->m->size_bytes = l->need.size_bytes;
    l->m->epoch++;
}

static bool all_know_sectors(const struct store *s)
{
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (!mirrors_node_proves(node))
            return false;
    }
    return true;
}

void sides_complete(struct look *l)
{
    Skep__Mirror *m = l->m;
    struct err e = { 0 };

    m->error = (char *)"";
    if (!choose_port(l))
        return;
    if (m->n_sides == 0)
        m->size_bytes = l->need.size_bytes;
    grow(l);
    /* A second copy is more urgent than growth. */
    l->need.size_bytes = m->size_bytes;
    while (m->n_sides < 2) {
        const Skep__Node *node = sides_choose(l, &e);

        if (node == NULL) {
            m->error = arena_strdup(l->arena, e.message);
            return;
        }
        if (m->n_sides == 0)
            m->large_sectors =
                node->description->mirrors->large_sectors && all_know_sectors(l->env->store);
        Skep__MirrorSide *side = keeps_former(l, node)
                                     ? mirror_return_side(l->env, l->arena, m, node->id)
                                     : mirror_add_side(l->env, l->arena, m, node->id);

        side->hostname = volume_host_of(node).hostname;
        side->host_id = volume_host_of(node).host_id;
    }
}

/* ---- former sides ---- */

static bool is_deleted(const struct look *l, const Skep__MirrorSide *side)
{
    if (node_of(l->env->store, side) == NULL)
        return MIRROR_IS(l->m, REMOVING); /* otherwise its host may join again */
    const Skep__MirrorStatus *status = look_status(l, side);
    const Skep__MirrorSide *told = mirror_former_side_on(l->stored, side->node_id);

    /* A host that does not report the disk may yet get an earlier assignment, and store that. One
     * that shows a record has not heard of the removal. */
    return status != NULL && status->disk == MIRROR_DISK(ABSENT) && status->epoch == l->m->epoch &&
           status->stored == NULL && told != NULL &&
           discard_removes_former(l->env->store, l->stored, told);
}

void sides_forget_deleted(struct look *l)
{
    Skep__Mirror *m = l->m;
    size_t kept = 0;

    for (size_t i = m->n_former_sides - MIN(m->n_former_sides, (size_t)FORMER_SIDES_MAX);
         i < m->n_former_sides; i++) {
        if (!is_deleted(l, m->former_sides[i]))
            m->former_sides[kept++] = m->former_sides[i];
    }
    m->n_former_sides = kept;
}
