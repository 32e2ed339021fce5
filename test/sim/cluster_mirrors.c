#include "test/sim/cluster_mirrors.h"

#include "test/sim/cluster_mirrors_internal.h"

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
        mirror_agent_take(d, h, h->history.items[h->history.count - 1]);
    }
    report.session_id = h->session;
    EACH_DISK(k, h)
    {
        mirror_agent_run(d, h, k);
        mirror_agent_report(d, k, &a, &report);
    }
    post(&h->reports, &h->last_report, &report.base);
    if (h->reports.count > 0 && acts(d)) {
        CLEANUP_FREE ProtobufCMessage *m = pop(&h->reports);

        keeper_check_sessions(d->keeper, session_is_valid, d);
        if (keeper_report(d->keeper, h->node.s, (const Skep__MirrorReport *)m))
            world_wake_cores(d->w);
    }
}

/* ---- ticks ---- */

const char *drbd_tick(struct drbd *d)
{
    bool was_stirred = d->stirred;
    bool is_due = was_stirred || d->due_ms <= d->w->now_ms;

    d->stirred = false;
    d->due_ms = is_due ? CORE_NEVER : d->due_ms;
    for (struct id node; keeper_next_changed(d->keeper, &node);) {
        for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++)
            h->asks |= strcmp(h->node.s, node.s) == 0;
    }
    for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++) {
        const bool talks = !h->silent && (h->asks || was_stirred);

        if (h->off)
            continue;
        for (struct host *other = d->hosts; other < h; other++)
            kernel_connect(d, h, other);
        if (talks)
            talk_to_leader(d, h);
        EACH_DISK(k, h)
        {
            if (is_due && !talks)
                mirror_agent_run(d, h, k);
            kernel_run(d, k);
        }
    }
    for (struct host *h = d->hosts; h < d->hosts + d->host_count; h++) {
        EACH_DISK(k, h)
        truth_check(d, k);
    }
    return d->broken;
}

bool drbd_is_busy(const struct drbd *d)
{
    return d->stirred;
}

uint64_t drbd_due_ms(const struct drbd *d)
{
    return d->stirred ? 0 : d->due_ms;
}

/* ---- files ---- */

void drbd_keep_files(struct drbd *d, drbd_destroyed_fn *destroyed, void *ctx)
{
    d->destroyed = destroyed;
    d->destroyed_ctx = ctx;
}

size_t drbd_mounts(struct drbd *d, size_t host, struct drbd_mount ret[DRBD_DISKS_MAX])
{
    size_t count = 0;

    EACH_DISK(k, &d->hosts[host])
    {
        if (truth_is_served(d, k))
            ret[count++] = (struct drbd_mount){ k->mirror, k->image.files, kernel_is_frozen(d, k) };
    }
    return count;
}

void drbd_write(struct drbd *d, size_t host, const char *mirror_id, const void *files)
{
    EACH_DISK(k, &d->hosts[host])
    {
        if (k->dev.mounted && strcmp(k->mirror.s, mirror_id) == 0)
            kernel_write(d, k, files);
    }
}

/* ---- life ---- */

static void become_node(struct drbd *d, struct host *h, const char *node_id)
{
    Skep__Node node = *store_node(d->w->store, node_id);
    Skep__NodeDescription description = *node.description;
    Skep__MirrorSupport support = SKEP__MIRROR_SUPPORT__INIT;

    (void)snprintf(h->node.s, sizeof(h->node.s), "%s", node_id);
    support.room_bytes = DRBD_ROOM_BYTES;
    support.proves = !h->older;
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
        mirror_agent_forget(d, k);
        for (size_t i = 0; i < DRBD_DISKS_MAX; i++)
            mirror_agent_forget(d, &h->snapshot[i]);
    }
    keeper_free(d->keeper);
    free(d->bases);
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
        if (!on)
            mirror_agent_crash(d, k);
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
            kernel_break_link(d, k);
    }
}

void drbd_wipe(struct drbd *d, size_t host)
{
    d->stirred = true;
    clear(&d->hosts[host].history);
    EACH_DISK(k, &d->hosts[host])
    mirror_agent_forget(d, k);
}

void drbd_note_removal(struct drbd *d, const char *mirror_id, bool has_ended)
{
    truth_of(d, mirror_id)->removing = true;
    truth_of(d, mirror_id)->removed |= has_ended;
}

bool drbd_delete_leftover(struct drbd *d, size_t host, const char *mirror_id, bool is_lost)
{
    bool found = false;

    EACH_DISK(k, &d->hosts[host])
    {
        if (strcmp(k->mirror.s, mirror_id) != 0 ||
            !(is_lost ? truth_of(d, mirror_id)->removing : truth_of(d, mirror_id)->removed))
            continue;
        clear(&d->hosts[host].history);
        mirror_agent_forget(d, k);
        found = d->stirred = true;
    }
    return found;
}

void drbd_lose_disks(struct drbd *d, size_t host)
{
    d->stirred = true;
    EACH_DISK(k, &d->hosts[host])
    {
        kernel_break_link(d, k);
        k->image = (struct image){ 0 };
        k->dev = (struct device){ 0 };
        k->agent.stamping = false;
    }
}

struct sim_block *drbd_block(struct drbd *d, size_t host, const char *mirror_id)
{
    EACH_DISK(k, &d->hosts[host])
    {
        if (k->image.exists && strcmp(k->mirror.s, mirror_id) == 0)
            return &k->image.block;
    }
    return NULL;
}

void drbd_set_busy(struct drbd *d, size_t host, bool busy)
{
    d->stirred |= d->hosts[host].busy != busy;
    d->hosts[host].busy = busy;
}

void drbd_set_idle(struct drbd *d, bool idle)
{
    d->idle = idle;
}

void drbd_set_pace(struct drbd *d, size_t host, enum drbd_pace pace)
{
    d->stirred |= d->hosts[host].pace != pace;
    d->hosts[host].pace = pace;
}

void drbd_start_agent(struct drbd *d, size_t host, bool older)
{
    struct host *h = &d->hosts[host];
    const struct id node = h->node;

    h->older = older;
    EACH_DISK(k, h)
    {
        free(TAKE_PTR(k->given));
        k->agent = (struct agent){ 0 };
    }
    become_node(d, h, node.s);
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
    mirror_agent_take(d, h, h->history.items[prng_below(&d->prng, h->history.count)]);
    free(TAKE_PTR(h->last_answer)); /* the true leader answers again */
    h->asks = true;
}

void drbd_new_sessions(struct drbd *d)
{
    for (size_t i = 0; i < d->host_count; i++)
        new_session(d, &d->hosts[i]);
}

uint64_t drbd_acknowledged(const struct drbd *d)
{
    return d->write_count;
}

uint64_t drbd_renewals(const struct drbd *d)
{
    return d->renewals;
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
