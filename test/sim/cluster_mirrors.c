#include "test/sim/cluster_mirrors.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/mirror.h"
#include "managerd/model/mirrors.h"

#define DISK(NAME) SKEP__MIRROR_STATUS__DISK__##NAME

enum { DISKS_MAX = 16, MIRRORS_MAX = 8, QUEUE_MAX = 4, HISTORY_MAX = 8 };

struct disk {
    Skep__MirrorAssignment *stored;
    uint64_t writes;   /* the acknowledged ones that it has */
    struct disk *peer; /* NULL: not connected */
    bool lost, whole;
    bool ahead;   /* it may have data that its peer lacks, so DRBD copies from it */
    bool has_key; /* an assignment has come since the boot */
    bool primary;
    bool alone; /* it writes without the link */
};

struct queue {
    ProtobufCMessage *items[HISTORY_MAX];
    size_t count;
};

struct host {
    struct id node;
    struct disk disks[DISKS_MAX]; /* those with `stored` exist */
    struct queue answers, reports, history;
    ProtobufCMessage *last_answer, *last_report;
    char session[24];
    bool off, silent, cut, busy;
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
    char broken[200];
};

#define EACH_DISK(k, h)                                                                            \
    for (struct disk * (k) = (h)->disks; (k) < (h)->disks + DISKS_MAX; (k)++)                      \
        if ((k)->stored != NULL)

static bool acts(struct drbd *d)
{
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
    return k->peer == NULL && k->has_key && !k->lost && k->stored->peer != NULL &&
           strcmp(k->stored->peer->disk_id, other->stored->own->disk_id) == 0;
}

/* Tells whether DRBD would overwrite k with the other disk. It knows nothing of epochs. */
static bool is_target(const struct disk *k, const struct disk *other)
{
    if (!k->whole || !other->whole)
        return other->whole;
    return other->ahead && (!k->ahead || k->stored->own->state == MIRROR_STATE(STALE));
}

static void try_connect(struct disk *a, struct disk *b)
{
    if (!wants_peer(a, b) || !wants_peer(b, a) || !same_key(a->stored, b->stored) ||
        (a->primary && b->primary))
        return;
    struct disk *target = is_target(a, b) ? a : is_target(b, a) ? b : NULL;

    if (target != NULL ? target->primary : a->ahead || b->ahead)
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
        {
            if (acts(d))
                try_connect(a, b);
        }
    }
}

static void run_disk(struct drbd *d, const struct host *h, struct disk *k)
{
    uint64_t *truth = truth_of(d, k->stored->id);

    if (k->peer != NULL && !k->whole && k->peer->whole && acts(d) && acts(d)) {
        k->writes = k->peer->writes;
        k->whole = true;
    }
    if (!k->primary || !k->stored->formatted)
        return;
    if (k->peer == NULL && !k->alone) {
        d->frozen_ticks++;
        return;
    }
    if (k->writes != *truth)
        fail(d, h, "has acknowledged a write, but lacks earlier ones");
    k->writes = ++*truth;
    k->ahead |= k->peer == NULL;
    if (k->peer != NULL && k->peer->whole)
        k->peer->writes = k->writes;
}

/* ---- the agent ---- */

static void delete_disk(struct disk *k)
{
    disconnect(k);
    free(k->stored);
    *k = (struct disk){ .stored = NULL };
}

static void take_assignment(struct host *h, const Skep__MirrorAssignment *as)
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
            delete_disk(k);
        return;
    }
    if (k == NULL) {
        for (k = h->disks; k->stored != NULL; k++)
            ASSERT(k + 1 < h->disks + DISKS_MAX);
        k->lost = as->own->created;
    } else if (!same_key(k->stored, as) || as->peer == NULL) {
        disconnect(k);
    }
    free(k->stored);
    k->stored = (Skep__MirrorAssignment *)message_clone(&as->base);
    k->has_key = true;
}

static void take_answer(struct host *h, const ProtobufCMessage *m)
{
    const Skep__AssignmentsResponse *answer = (const Skep__AssignmentsResponse *)m;

    for (size_t i = 0; i < answer->n_mirrors; i++)
        take_assignment(h, answer->mirrors[i]);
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

    answer.n_mirrors = keeper_assignments(d->w->store, h->node.s, &a, &answer.mirrors);
    post(&h->answers, &h->last_answer, &answer.base);
    if (h->answers.count > 0 && acts(d)) {
        if (h->history.count == HISTORY_MAX)
            free(pop(&h->history));
        h->history.items[h->history.count++] = pop(&h->answers);
        take_answer(h, h->history.items[h->history.count - 1]);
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

    if (m != NULL && mirror_side_is_current(side) && !m->in_doubt &&
        m->generation == store_cluster(s)->generation && k->whole &&
        strcmp(side->disk_id, k->stored->own->disk_id) == 0 && k->writes != *truth_of(d, m->id))
        fail(d, h, "is CURRENT, but lacks an acknowledged write");
}

const char *drbd_tick(struct drbd *d)
{
    for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++) {
        for (struct host *other = d->hosts; other < h; other++)
            connect_hosts(d, h, other);
        if (!h->off && !h->silent)
            talk_to_leader(d, h);
        EACH_DISK(k, h)
        {
            if (!h->off && acts(d))
                follow_assignment(h, k);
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

/* ---- life ---- */

static void become_node(struct drbd *d, struct host *h, const char *node_id)
{
    Skep__Node node = *store_node(d->w->store, node_id);
    Skep__NodeDescription description = *node.description;
    Skep__MirrorSupport support = SKEP__MIRROR_SUPPORT__INIT;

    (void)snprintf(h->node.s, sizeof(h->node.s), "%s", node_id);
    support.room_bytes = DRBD_ROOM_BYTES;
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
    d->hosts[host].silent = !reaches_leader;
}

void drbd_set_link(struct drbd *d, size_t host, bool works)
{
    d->hosts[host].cut = !works;
    EACH_DISK(k, &d->hosts[host])
    {
        if (!works)
            disconnect(k);
    }
}

void drbd_lose_disks(struct drbd *d, size_t host)
{
    EACH_DISK(k, &d->hosts[host])
    {
        disconnect(k);
        k->lost = true;
        k->whole = k->primary = k->alone = false;
    }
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
    take_answer(h, h->history.items[prng_below(&d->prng, h->history.count)]);
    free(TAKE_PTR(h->last_answer)); /* the true leader answers again */
}

void drbd_new_sessions(struct drbd *d)
{
    for (size_t i = 0; i < d->host_count; i++)
        new_session(d, &d->hosts[i]);
}

void drbd_accept_loss(struct drbd *d, size_t host)
{
    EACH_DISK(k, &d->hosts[host])
    *truth_of(d, k->stored->id) = k->writes;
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

    for (size_t i = 0; i < DISKS_MAX; i++)
        count += d->hosts[host].disks[i].stored != NULL;
    return count;
}

uint64_t drbd_frozen_ticks(const struct drbd *d)
{
    return d->frozen_ticks;
}
