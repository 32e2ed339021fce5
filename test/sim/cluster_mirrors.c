#include "test/sim/cluster_mirrors.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/mirror.h"
#include "managerd/model/mirrors.h"

#define DISK(NAME) SKEP__MIRROR_STATUS__DISK__##NAME

enum { MIRRORS_MAX = 32, QUEUE_MAX = 4, HISTORY_MAX = 8 };

struct disk {
    Skep__MirrorAssignment *stored;
    uint64_t writes; /* the acknowledged ones that it has */
    const void *files;
    struct sim_block block;
    struct disk *peer; /* NULL: not connected */
    bool lost, whole;
    bool ahead;   /* it may have data that its peer lacks, so DRBD copies from it */
    bool has_key; /* an assignment has come since the boot */
    bool primary;
    bool alone;     /* it writes without the link */
    bool had_tasks; /* unlike a disk that was given up during the formatting */
};

struct queue {
    ProtobufCMessage *items[HISTORY_MAX];
    size_t count;
};

struct host {
    struct id node;
    struct disk disks[DRBD_DISKS_MAX]; /* those with `stored` exist */
    struct queue answers, reports, history;
    ProtobufCMessage *last_answer, *last_report;
    char session[24];
    bool off, silent, cut, busy;
    bool asks; /* the leader may have other assignments for it */
};

struct truth {
    struct id mirror;
    uint64_t writes;
};

struct drbd {
    struct world *w;
    struct keeper *keeper;
    struct prng prng;
    struct host hosts[DRBD_HOSTS_MAX];
    size_t host_count;
    struct truth truths[MIRRORS_MAX];
    size_t truth_count;
    uint32_t delay_ppm;
    uint64_t session_count, frozen_ticks;
    drbd_destroyed_fn *destroyed; /* NULL: the caller keeps no files */
    void *destroyed_ctx;
    bool stirred; /* something has happened or was put off since the last tick began */
    char broken[200];
};

#define EACH_DISK(k, h)                                                                            \
    for (struct disk * (k) = (h)->disks; (k) < (h)->disks + DRBD_DISKS_MAX; (k)++)                 \
        if ((k)->stored != NULL)

static bool acts(struct drbd *d)
{
    d->stirred = true;
    return !prng_chance_ppm(&d->prng, d->delay_ppm);
}

static void fail(struct drbd *d, const struct host *h, const char *what)
{
    if (d->broken[0] == '\0')
        (void)snprintf(d->broken, sizeof(d->broken), "node %.25s %s", h->node.s, what);
}

static uint64_t *truth_of(struct drbd *d, const char *mirror_id)
{
    for (size_t i = 0; i < d->truth_count; i++) {
        if (strcmp(d->truths[i].mirror.s, mirror_id) == 0)
            return &d->truths[i].writes;
    }
    ASSERT(d->truth_count < MIRRORS_MAX);
    struct truth *t = &d->truths[d->truth_count++];

    (void)snprintf(t->mirror.s, sizeof(t->mirror.s), "%s", mirror_id);
    return &t->writes;
}

/* ---- messages ---- */

static ProtobufCMessage *pop(struct queue *q)
{
    ProtobufCMessage *first = q->items[0];

    memmove(q->items, q->items + 1, --q->count * sizeof(ProtobufCMessage *));
    return first;
}

static void clear(struct queue *q)
{
    while (q->count > 0)
        free(pop(q));
}

/* Sends a message unless it is the same as the last one. */
static void post(struct queue *q, ProtobufCMessage **last, const ProtobufCMessage *m)
{
    if (q->count == QUEUE_MAX || message_equal(*last, m))
        return;
    free(*last);
    *last = message_clone(m);
    q->items[q->count++] = message_clone(m);
}

static void new_session(struct drbd *d, struct host *h)
{
    clear(&h->answers);
    clear(&h->reports);
    free(TAKE_PTR(h->last_answer));
    free(TAKE_PTR(h->last_report));
    h->asks = d->stirred = true;
    (void)snprintf(h->session, sizeof(h->session), "s%llu", (unsigned long long)++d->session_count);
}

static bool session_is_valid(void *ctx, const char *node_id, const char *session_id)
{
    const struct drbd *d = ctx;

    for (size_t i = 0; i < d->host_count; i++) {
        if (strcmp(d->hosts[i].node.s, node_id) == 0)
            return strcmp(d->hosts[i].session, session_id) == 0;
    }
    return false;
}

/* ---- DRBD ---- */

static void disconnect(struct disk *k)
{
    if (k->peer == NULL)
        return;
    /* A primary has written to its own disk what it could not acknowledge. */
    k->ahead |= k->primary;
    k->peer->ahead |= k->peer->primary;
    k->peer->peer = NULL;
    k->peer = NULL;
}

static bool same_key(const Skep__MirrorAssignment *a, const Skep__MirrorAssignment *b)
{
    return a->port == b->port && a->link_key.len == b->link_key.len && a->link_key.len > 0 &&
           memcmp(a->link_key.data, b->link_key.data, a->link_key.len) == 0;
}

static bool wants_peer(const struct disk *k, const struct disk *other)
{
    const Skep__MirrorSide *peer = k->stored->peer;

    /* As agentd/mirrors/core/side.c: only a primary is safe from being overwritten. */
    return k->peer == NULL && k->has_key && !k->lost && peer != NULL &&
           strcmp(peer->disk_id, other->stored->own->disk_id) == 0 &&
           (peer->state != MIRROR_STATE(STALE) || k->primary || !k->whole);
}

/* Tells whether DRBD would overwrite k with the other disk. It knows nothing of epochs. */
static bool is_target(const struct disk *k, const struct disk *other)
{
    if (!k->whole || !other->whole)
        return other->whole;
    return other->ahead && (!k->ahead || k->stored->own->state == MIRROR_STATE(STALE));
}

static void try_connect(struct drbd *d, struct disk *a, struct disk *b)
{
    if (!wants_peer(a, b) || !wants_peer(b, a) || !same_key(a->stored, b->stored) ||
        (a->primary && b->primary))
        return;
    struct disk *target = is_target(a, b) ? a : is_target(b, a) ? b : NULL;

    if ((target != NULL ? target->primary : a->ahead || b->ahead) || !acts(d))
        return;
    if (target != NULL)
        target->whole = false;
    a->peer = b;
    b->peer = a;
    a->ahead = b->ahead = a->alone = b->alone = false;
}

static void connect_hosts(struct drbd *d, struct host *h, struct host *other)
{
    if (h->off || other->off || h->cut || other->cut)
        return;
    EACH_DISK(a, h)
    {
        EACH_DISK(b, other)
        try_connect(d, a, b);
    }
}

static bool is_frozen(const struct disk *k)
{
    return k->peer == NULL && !k->alone;
}

static void acknowledge(struct drbd *d, const struct host *h, struct disk *k, const void *files)
{
    uint64_t *truth = truth_of(d, k->stored->id);

    if (k->writes != *truth)
        fail(d, h, "has acknowledged a write, but lacks earlier ones");
    k->writes = ++*truth;
    k->files = files;
    k->ahead |= k->peer == NULL;
    if (k->peer != NULL && k->peer->whole) {
        k->peer->writes = k->writes;
        k->peer->files = files;
    }
}

static void run_disk(struct drbd *d, const struct host *h, struct disk *k)
{
    if (k->peer != NULL && !k->whole && k->peer->whole && acts(d) && acts(d)) {
        k->writes = k->peer->writes;
        k->files = k->peer->files;
        sim_block_resync(&k->block, &k->peer->block);
        k->whole = true;
    }
    if (sim_block_is_due(&k->block, k->stored) && k->whole && k->peer != NULL && k->peer->primary &&
        acts(d))
        sim_block_compare(&k->block, &k->peer->block, k->stored->size_bytes);
    if (!k->primary || !k->stored->formatted || !k->had_tasks)
        return;
    if (is_frozen(k))
        d->frozen_ticks++;
    else if (d->destroyed == NULL)
        acknowledge(d, h, k, NULL);
}

/* ---- the agent ---- */

static void delete_disk(struct disk *k)
{
    disconnect(k);
    free(k->stored);
    *k = (struct disk){ .stored = NULL };
}

static void remove_disk(struct drbd *d, struct disk *k)
{
    CLEANUP_FREE char *mirror_id = xstrdup(k->stored->id);
    bool had_all = drbd_has_all(d, mirror_id);

    delete_disk(k);
    if (d->destroyed != NULL && had_all && !drbd_has_all(d, mirror_id))
        d->destroyed(d->destroyed_ctx, mirror_id);
}

static void take_assignment(struct drbd *d, struct host *h, const Skep__MirrorAssignment *as)
{
    struct disk *k = NULL;

    EACH_DISK(known, h)
    {
        if (strcmp(known->stored->own->disk_id, as->own->disk_id) == 0)
            k = known;
    }
    if (k != NULL && as->epoch < k->stored->epoch)
        return;
    if (as->remove) {
        if (k != NULL)
            remove_disk(d, k);
        return;
    }
    if (k == NULL && as->own->state == MIRROR_STATE(STALE) && as->peer == NULL)
        return; /* a former side that has no disk */
    if (k == NULL) {
        for (k = h->disks; k->stored != NULL; k++)
            ASSERT(k + 1 < h->disks + DRBD_DISKS_MAX);
        k->lost = as->own->created;
    } else if (!same_key(k->stored, as) || as->peer == NULL) {
        disconnect(k);
    }
    free(k->stored);
    k->stored = (Skep__MirrorAssignment *)message_clone(&as->base);
    k->has_key = true;
    k->had_tasks |= as->active && as->formatted;
}

static void take_answer(struct drbd *d, struct host *h, const ProtobufCMessage *m)
{
    const Skep__AssignmentsResponse *answer = (const Skep__AssignmentsResponse *)m;

    for (size_t i = 0; i < answer->n_mirrors; i++)
        take_assignment(d, h, answer->mirrors[i]);
}

static bool may_go_alone(const Skep__MirrorAssignment *as)
{
    return as->active && as->own->state == MIRROR_STATE(CURRENT) &&
           (as->peer == NULL || as->peer->state == MIRROR_STATE(STALE));
}

static void follow_assignment(const struct host *h, struct disk *k)
{
    const Skep__MirrorAssignment *as = k->stored;

    if (!as->active && !h->busy)
        k->primary = k->alone = false;
    if (!as->active || k->lost || !k->has_key)
        return;
    k->whole |= !as->formatted;
    if (k->whole && (k->peer != NULL ? !k->peer->primary : may_go_alone(as))) {
        k->primary = true;
        k->alone = k->peer == NULL;
        k->ahead |= k->alone;
    }
}

static void run_agent(struct drbd *d, const struct host *h, struct disk *k)
{
    struct disk next = *k;

    follow_assignment(h, &next);
    if ((next.primary == k->primary && next.alone == k->alone && next.whole == k->whole) ||
        !acts(d))
        return;
    /* A mirror whose data is gone may begin anew. */
    if (next.whole && !k->whole && !drbd_has_all(d, k->stored->id))
        *truth_of(d, k->stored->id) = 0;
    *k = next;
}

static Skep__MirrorStatus *status_of(struct arena *a, const struct disk *k)
{
    Skep__MirrorStatus *s = MESSAGE_NEW(a, mirror_status);

    s->id = k->stored->id;
    s->disk_id = k->stored->own->disk_id;
    s->epoch = k->stored->epoch;
    s->disk = k->lost ? DISK(ABSENT) : k->whole ? DISK(WHOLE) : DISK(PARTIAL);
    s->connected = k->peer != NULL;
    s->in_sync = k->peer != NULL && k->whole && k->peer->whole;
    s->primary = s->mounted = k->primary;
    s->frozen = k->stored->active && k->peer == NULL && !k->alone && !may_go_alone(k->stored);
    s->stored = arena_dup(a, k->stored, sizeof(*k->stored));
    s->stored->link_key = (ProtobufCBinaryData){ 0 };
    sim_block_report(&k->block, s);
    return s;
}

/* A deleted disk is reported as absent for as long as its removal is assigned. */
static void report_removals(struct arena *a, const struct host *h, Skep__MirrorReport *report)
{
    const Skep__AssignmentsResponse *answer =
        h->history.count > 0 ? (const void *)h->history.items[h->history.count - 1] : NULL;

    for (size_t i = 0; answer != NULL && i < answer->n_mirrors; i++) {
        const struct disk gone = { .stored = answer->mirrors[i], .lost = true };

        if (gone.stored->remove)
            LIST_ADD(a, report->n_statuses, report->statuses, status_of(a, &gone));
    }
}

static void talk_to_leader(struct drbd *d, struct host *h)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__AssignmentsResponse answer = SKEP__ASSIGNMENTS_RESPONSE__INIT;
    Skep__MirrorReport report = SKEP__MIRROR_REPORT__INIT;

    if (h->asks && h->answers.count < QUEUE_MAX) {
        answer.n_mirrors = keeper_assignments(d->w->store, h->node.s, &a, &answer.mirrors);
        post(&h->answers, &h->last_answer, &answer.base);
        h->asks = false;
    }
    if (h->answers.count > 0 && acts(d)) {
        if (h->history.count == HISTORY_MAX)
            free(pop(&h->history));
        h->history.items[h->history.count++] = pop(&h->answers);
        size_t disks = drbd_disk_count(d, (size_t)(h - d->hosts));

        take_answer(d, h, h->history.items[h->history.count - 1]);
        /* No deposed leader lasts until a disk is deleted, which its answers would make again. */
        while (h->history.count > 1 && drbd_disk_count(d, (size_t)(h - d->hosts)) < disks)
            free(pop(&h->history));
    }
    report.session_id = h->session;
    EACH_DISK(k, h)
    LIST_ADD(&a, report.n_statuses, report.statuses, status_of(&a, k));
    report_removals(&a, h, &report);
    post(&h->reports, &h->last_report, &report.base);
    if (h->reports.count > 0 && acts(d)) {
        CLEANUP_FREE ProtobufCMessage *m = pop(&h->reports);

        keeper_check_sessions(d->keeper, session_is_valid, d);
        if (keeper_report(d->keeper, h->node.s, (const Skep__MirrorReport *)m))
            world_wake_cores(d->w);
    }
}

/* ---- ticks ---- */

static void check_disk(struct drbd *d, const struct host *h, const struct disk *k)
{
    const struct store *s = d->w->store;
    const Skep__Mirror *m = mirrors_get(s, k->stored->id);
    const Skep__MirrorSide *side = m != NULL ? mirror_side_on(m, h->node.s) : NULL;

    if (m == NULL || !mirror_side_is_current(side) || m->in_doubt ||
        m->generation != store_cluster(s)->generation || !k->whole ||
        strcmp(side->disk_id, k->stored->own->disk_id) != 0)
        return;
    if (k->writes != *truth_of(d, m->id))
        fail(d, h, "is CURRENT, but lacks an acknowledged write");
    if (sim_block_is_forgotten(&k->block, m))
        fail(d, h, "has a block that a comparison has found, and has not repaired");
    /* Its cache may have the last writes of its tasks. Restored managers may pick either side. */
    if (k->primary && side != mirror_active_side(m) && m->generation <= 1)
        fail(d, h, "is no longer active and still CURRENT, but has not let go");
}

const char *drbd_tick(struct drbd *d)
{
    bool was_stirred = d->stirred;

    d->stirred = false;
    for (struct id node; keeper_next_changed(d->keeper, &node);) {
        for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++)
            h->asks |= strcmp(h->node.s, node.s) == 0;
    }
    for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++) {
        for (struct host *other = d->hosts; other < h; other++)
            connect_hosts(d, h, other);
        if (!h->off && !h->silent && (h->asks || was_stirred))
            talk_to_leader(d, h);
        EACH_DISK(k, h)
        {
            if (!h->off)
                run_agent(d, h, k);
            if (!h->off)
                run_disk(d, h, k);
        }
    }
    for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++) {
        EACH_DISK(k, h)
        check_disk(d, h, k);
    }
    return d->broken;
}

bool drbd_is_busy(const struct drbd *d)
{
    return d->stirred;
}

/* ---- files ---- */

void drbd_keep_files(struct drbd *d, drbd_destroyed_fn *destroyed, void *ctx)
{
    d->destroyed = destroyed;
    d->destroyed_ctx = ctx;
}

size_t drbd_mounts(const struct drbd *d, size_t host, struct drbd_mount ret[DRBD_DISKS_MAX])
{
    size_t count = 0;

    EACH_DISK(k, (struct host *)&d->hosts[host])
    {
        if (k->primary)
            ret[count++] =
                (struct drbd_mount){ id_from_str(k->stored->id), k->files, is_frozen(k) };
    }
    return count;
}

void drbd_write(struct drbd *d, size_t host, const char *mirror_id, const void *files)
{
    EACH_DISK(k, &d->hosts[host])
    {
        if (k->primary && strcmp(k->stored->id, mirror_id) == 0)
            acknowledge(d, &d->hosts[host], k, files);
    }
}

bool drbd_has_all(struct drbd *d, const char *mirror_id)
{
    for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++) {
        EACH_DISK(k, h)
        {
            if (k->whole && strcmp(k->stored->id, mirror_id) == 0 &&
                k->writes == *truth_of(d, mirror_id))
                return true;
        }
    }
    return false;
}

/* ---- life ---- */

static void become_node(struct drbd *d, struct host *h, const char *node_id)
{
    Skep__Node node = *store_node(d->w->store, node_id);
    Skep__NodeDescription description = *node.description;
    Skep__MirrorSupport support = SKEP__MIRROR_SUPPORT__INIT;

    (void)snprintf(h->node.s, sizeof(h->node.s), "%s", node_id);
    support.room_bytes = DRBD_ROOM_BYTES;
    support.proves = true;
    description.mirrors = &support;
    node.description = &description;
    store_tx_update(d->w->tx, &node.base, 0, 0);
    int rc = world_apply(d->w, d->w->tx);

    ASSERT(rc == 0);
    new_session(d, h);
}

struct drbd *drbd_new(struct world *w, uint64_t seed)
{
    struct drbd *d = xcalloc(1, sizeof(*d));

    d->w = w;
    d->keeper = keeper_new();
    prng_init(&d->prng, seed);
    world_add_core(w, &keeper_ops, d->keeper);
    d->host_count = MIN(w->agent_count, (size_t)DRBD_HOSTS_MAX);
    for (size_t i = 0; i < d->host_count; i++)
        become_node(d, &d->hosts[i], w->agents[i].node_id);
    return d;
}

struct keeper *drbd_keeper(const struct drbd *d)
{
    return d->keeper;
}

void drbd_free(struct drbd *d)
{
    for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++) {
        new_session(d, h);
        clear(&h->history);
        EACH_DISK(k, h)
        delete_disk(k);
    }
    keeper_free(d->keeper);
    free(d);
}

/* ---- accidents ---- */

void drbd_set_delay(struct drbd *d, uint32_t ppm)
{
    d->delay_ppm = ppm;
}

void drbd_set_power(struct drbd *d, size_t host, bool on)
{
    struct host *h = &d->hosts[host];

    if (h->off && on)
        new_session(d, h);
    d->stirred |= h->off == on;
    h->off = !on;
    EACH_DISK(k, h)
    {
        if (on)
            continue;
        disconnect(k);
        k->primary = k->alone = k->has_key = false;
    }
}

void drbd_set_agent(struct drbd *d, size_t host, bool reaches_leader)
{
    d->stirred |= d->hosts[host].silent == reaches_leader;
    d->hosts[host].silent = !reaches_leader;
}

void drbd_set_link(struct drbd *d, size_t host, bool works)
{
    d->stirred = true;
    d->hosts[host].cut = !works;
    EACH_DISK(k, &d->hosts[host])
    {
        if (!works)
            disconnect(k);
    }
}

void drbd_wipe(struct drbd *d, size_t host)
{
    d->stirred = true;
    clear(&d->hosts[host].history);
    EACH_DISK(k, &d->hosts[host])
    delete_disk(k);
}

void drbd_lose_disks(struct drbd *d, size_t host)
{
    d->stirred = true;
    EACH_DISK(k, &d->hosts[host])
    {
        disconnect(k);
        k->lost = true;
        k->whole = k->primary = k->alone = false;
    }
}

struct sim_block *drbd_block(struct drbd *d, size_t host, const char *mirror_id)
{
    EACH_DISK(k, &d->hosts[host])
    {
        if (strcmp(k->stored->id, mirror_id) == 0)
            return &k->block;
    }
    return NULL;
}

void drbd_set_busy(struct drbd *d, size_t host, bool busy)
{
    d->hosts[host].busy = busy;
}

void drbd_rejoin(struct drbd *d, size_t host, const char *node_id)
{
    become_node(d, &d->hosts[host], node_id);
}

void drbd_replay(struct drbd *d, size_t host)
{
    struct host *h = &d->hosts[host];

    if (h->off || h->history.count == 0)
        return;
    take_answer(d, h, h->history.items[prng_below(&d->prng, h->history.count)]);
    free(TAKE_PTR(h->last_answer)); /* the true leader answers again */
    h->asks = true;
}

void drbd_new_sessions(struct drbd *d)
{
    for (size_t i = 0; i < d->host_count; i++)
        new_session(d, &d->hosts[i]);
}

const void *drbd_accept_loss(struct drbd *d, size_t host, const char *mirror_id)
{
    EACH_DISK(k, &d->hosts[host])
    {
        if (k->whole && strcmp(k->stored->id, mirror_id) == 0) {
            *truth_of(d, mirror_id) = k->writes;
            return k->files;
        }
    }
    return NULL;
}

uint64_t drbd_acknowledged(const struct drbd *d)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < d->truth_count; i++)
        sum += d->truths[i].writes;
    return sum;
}

size_t drbd_disk_count(const struct drbd *d, size_t host)
{
    size_t count = 0;

    for (size_t i = 0; i < DRBD_DISKS_MAX; i++)
        count += d->hosts[host].disks[i].stored != NULL;
    return count;
}

uint64_t drbd_frozen_ticks(const struct drbd *d)
{
    return d->frozen_ticks;
}
