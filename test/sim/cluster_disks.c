#include "test/sim/cluster_disks.h"

#include <stdarg.h>
#include <string.h>

#include "common/assert.h"
#include "common/level.h"
#include "common/message.h"
#include "managerd/volumes/plan.h"
#include "test/sim/cluster_internal.h"

#define ACTION(name) SKEP__VOLUME_STEP__ACTION__##name
#define STATE(name) SKEP__VOLUME_STEP_STATUS__STATE__##name

enum { FOLDERS_MAX = 256, JOBS_MAX = 256, NAMES_MAX = 16, NAME_BYTES = 32 };

struct data {
    uint64_t last_write; /* a number that no other write has; 0: empty */
    int64_t read_at;     /* of a copy: when the source had this */
};

/* An engine's volume, or a copy. */
struct folder {
    char name[NAME_BYTES]; /* of the volume, or the copy's id; "": free */
    bool is_copy;
    bool complete;   /* a copy that can be activated */
    bool superseded; /* V4 */
    bool foreign;
    char from_copy[NAME_BYTES]; /* makes ACTIVATE idempotent */
    struct data data;
};

struct job {
    Skep__VolumeStep *step; /* one block */
    Skep__VolumeStepStatus status;
    uint32_t ticks;
    bool has_read;
    struct data read;
};

struct host {
    struct folder folders[FOLDERS_MAX];
    struct job jobs[JOBS_MAX];
    size_t job_count;
    char images[NAMES_MAX][2 * NAME_BYTES]; /* "<image> <login>"; "": free */
    enum disks_pulls pulls;
    bool full;
    bool stale; /* it has not asked for its steps in this session */
};

/* The truth about a volume's name. */
struct truth {
    char name[NAME_BYTES];
    uint64_t last_write;
    const char *writer; /* in the last tick */
};

struct disks {
    struct world world;
    struct host hosts[DISKS_HOSTS];
    struct truth truths[NAMES_MAX];
    struct disks_stats stats;
    struct prng dice;
    uint64_t write_count;
    uint32_t ticks_max, failure_ppm;
    char broken[256];
};

static void broken(struct disks *d, const char *format, ...) PRINTF(2, 3);
static void broken(struct disks *d, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (d->broken[0] == '\0')
        (void)vsnprintf(d->broken, sizeof(d->broken), format, args);
    va_end(args);
}

static size_t index_of(const char *node_id)
{
    ASSERT(node_id[0] == 'n' && node_id[1] >= '0' && node_id[1] < '0' + DISKS_HOSTS);
    return (size_t)(node_id[1] - '0');
}

static struct folder *find(const struct host *h, const char *name, bool is_copy)
{
    for (size_t i = 0; i < FOLDERS_MAX; i++) {
        if (h->folders[i].is_copy == is_copy && strcmp(h->folders[i].name, name) == 0)
            return (struct folder *)&h->folders[i];
    }
    return NULL;
}

static void rename_folder(struct folder *f, const char *name, bool is_copy)
{
    (void)snprintf(f->name, sizeof(f->name), "%s", name);
    f->is_copy = is_copy;
}

static struct folder *find_or_add(struct host *h, const char *name, bool is_copy)
{
    struct folder *f = find(h, name, is_copy);

    if (f == NULL) {
        f = find(h, "", false);
        ASSERT(f != NULL);
        rename_folder(f, name, is_copy);
    }
    return f;
}

static struct truth *truth_of(const struct disks *d, const char *name)
{
    struct truth *t = (struct truth *)d->truths;

    while (t->name[0] != '\0' && strcmp(t->name, name) != 0)
        t++;
    ASSERT(t < d->truths + NAMES_MAX - 1);
    (void)snprintf(t->name, sizeof(t->name), "%s", name);
    return t;
}

/* ---- containers ---- */

static void write_to(struct disks *d, const char *node_id, struct folder *f)
{
    struct truth *t = truth_of(d, f->name);

    if (f->superseded) {
        f->data.last_write = ++d->write_count;
        return;
    }
    if (t->writer != NULL && strcmp(t->writer, node_id) != 0)
        broken(d, "V2: %s is in use on %s and on %s", f->name, t->writer, node_id);
    if (f->data.last_write != t->last_write)
        broken(d, "V1: %s is used on %s without its last writes", f->name, node_id);
    t->writer = node_id;
    t->last_write = f->data.last_write = ++d->write_count;
}

/* With a name, tells whether a container on the host mounts that volume. Without one, lets the
 * engine create the containers' volumes, and the running containers write to them. */
static bool run_containers(struct disks *d, size_t host, const char *name)
{
    const struct world_agent *a = &d->world.agents[host];
    CLEANUP_ARENA struct arena arena = { 0 };

    for (size_t i = 0; i < a->container_count; i++) {
        const struct world_container *c = &a->containers[i];
        const Skep__Task *t = store_task(d->world.store, c->task_id);

        if (t == NULL || c->state < SKEP__TASK_STATE__TASK_READY ||
            c->state > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        struct volume_uses uses = volume_uses_of_task(&arena, d->world.store, t);

        for (size_t k = 0; k < uses.count; k++) {
            if (name != NULL && strcmp(name, uses.items[k].name) == 0)
                return true;
            if (name != NULL)
                continue;
            struct folder *f = find_or_add(&d->hosts[host], uses.items[k].name, false);

            if (c->state == SKEP__TASK_STATE__TASK_RUNNING)
                write_to(d, a->node_id, f);
        }
    }
    return false;
}

/* ---- steps ---- */

static void fail(struct job *j, const char *error, bool retry)
{
    j->status.state = STATE(FAILED);
    j->status.error = (char *)error;
    j->status.retry = retry;
}

static const struct folder *offered(const struct disks *d, const Skep__VolumeStep *step)
{
    size_t source = index_of(step->grant->source_node_id);
    const struct host *h = &d->hosts[source];

    for (size_t i = 0; i < h->job_count && d->world.agents[source].connected; i++) {
        const Skep__VolumeStep *serve = h->jobs[i].step;

        if (serve->action == ACTION(SERVE) && h->jobs[i].status.state == STATE(DONE) &&
            message_equal(&serve->grant->base, &step->grant->base))
            return find(h, serve->volume, false);
    }
    return NULL;
}

static void fetch(struct disks *d, struct host *h, struct job *j)
{
    struct folder *copy = find_or_add(h, j->step->copy_id, true);

    if (copy->superseded)
        broken(d, "V4: copy %s is overwritten", copy->name);
    if (h->full || !j->has_read || offered(d, j->step) == NULL) {
        fail(j, h->full ? "no space left" : "the source does not answer", !h->full);
    } else if (j->step->consistency != SKEP__VOLUME_STEP__CONSISTENCY__LIVE) {
        copy->data = j->read;
        copy->complete = true;
        j->status.taken_at = j->read.read_at;
    }
}

static void activate(struct host *h, struct job *j)
{
    struct folder *copy = find(h, j->step->copy_id, true),
                  *volume = find(h, j->step->volume, false);

    if (volume != NULL && copy == NULL && strcmp(volume->from_copy, j->step->copy_id) == 0)
        return;
    if (volume != NULL || copy == NULL || !copy->complete) {
        fail(j, volume != NULL ? "the name has other data" : "no complete copy", false);
        return;
    }
    rename_folder(copy, j->step->volume, false);
    (void)snprintf(copy->from_copy, sizeof(copy->from_copy), "%s", j->step->copy_id);
}

static void set_aside(struct disks *d, size_t host, struct job *j)
{
    struct folder *volume = find(&d->hosts[host], j->step->volume, false);

    if (volume == NULL)
        return;
    if (find(&d->hosts[host], j->step->copy_id, true) != NULL) {
        fail(j, "the copy has other data", false);
        return;
    }
    if (run_containers(d, host, j->step->volume)) {
        fail(j, "the volume is in use", true);
        return;
    }
    rename_folder(volume, j->step->copy_id, true);
    volume->complete = true;
    volume->data.read_at = INT64_MAX; /* it has every write that was made there */
}

static void remove_copy(struct disks *d, struct host *h, const char *id)
{
    struct folder *copy = find(h, id, true);

    if (copy == NULL)
        return;
    if (copy->superseded || copy->foreign)
        broken(d, "V4: copy %s is removed", id);
    *copy = (struct folder){ .is_copy = false };
}

static void pull_image(struct disks *d, size_t host, struct job *j)
{
    struct host *h = &d->hosts[host];
    size_t i = 0;

    if (h->pulls == DISKS_PULLS_FAIL) {
        fail(j, "access denied", false);
        return;
    }
    if (disks_has_image(d, d->world.agents[host].node_id, j->step->image, j->step->registry_auth))
        return;
    while (i < NAMES_MAX - 1 && h->images[i][0] != '\0')
        i++;
    (void)snprintf(h->images[i], sizeof(h->images[i]), "%s %s", j->step->image,
                   j->step->registry_auth);
}

static void run_job(struct disks *d, size_t host, struct job *j)
{
    const Skep__VolumeStep *step = j->step;
    struct host *h = &d->hosts[host];

    if (j->status.state != STATE(RUNNING) ||
        (step->action == ACTION(PULL) && h->pulls == DISKS_PULLS_HANG))
        return;
    /* Reading at the first moment loses the most, if the leader lets a writer run meanwhile. */
    if (step->action == ACTION(FETCH) && !j->has_read && offered(d, step) != NULL) {
        j->read = (struct data){ offered(d, step)->data.last_write, d->world.wall_ns };
        j->has_read = true;
    }
    if (j->ticks-- > 0)
        return;
    j->status.state = STATE(DONE);
    j->status.bytes_total = 1;
    if (prng_chance_ppm(&d->dice, d->failure_ppm))
        fail(j, "bad luck", true);
    else if (step->action == ACTION(SERVE) && find(h, step->volume, false) == NULL)
        fail(j, "no such volume", false);
    else if (step->action == ACTION(FETCH))
        fetch(d, h, j);
    else if (step->action == ACTION(ACTIVATE))
        activate(h, j);
    else if (step->action == ACTION(SET_ASIDE))
        set_aside(d, host, j);
    else if (step->action == ACTION(REMOVE_COPY))
        remove_copy(d, h, step->copy_id);
    else if (step->action == ACTION(PULL))
        pull_image(d, host, j);
}

static void forget_jobs(struct host *h)
{
    for (size_t i = 0; i < h->job_count; i++)
        free(h->jobs[i].step);
    h->job_count = 0;
    h->stale = true;
}

static struct job take_job(struct disks *d, struct host *h, const Skep__VolumeStep *step)
{
    struct job j = { .status = SKEP__VOLUME_STEP_STATUS__INIT };

    for (size_t i = 0; i < h->job_count; i++) {
        if (h->jobs[i].step != NULL && strcmp(h->jobs[i].step->id, step->id) == 0) {
            j = h->jobs[i];
            h->jobs[i].step = NULL;
            return j;
        }
    }
    j.step = (Skep__VolumeStep *)message_clone(&step->base);
    j.status.id = j.step->id;
    if (step->action != ACTION(SERVE))
        j.ticks = 2 + (uint32_t)prng_below(&d->dice, d->ticks_max);
    return j;
}

static void pull_steps(struct disks *d, size_t host)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct host *h = &d->hosts[host];
    Skep__VolumeStep **steps;
    size_t count = mover_steps(d->world.mover, d->world.agents[host].node_id, &a, &steps);
    struct job *jobs = arena_array(&a, count + 1, sizeof(*jobs));

    ASSERT(count <= JOBS_MAX);
    for (size_t i = 0; i < count; i++)
        jobs[i] = take_job(d, h, steps[i]);
    forget_jobs(h);
    memcpy(h->jobs, jobs, count * sizeof(*jobs));
    h->job_count = count;
    h->stale = false;
}

static void run_agent(struct disks *d, size_t host)
{
    const struct world_agent *a = &d->world.agents[host];
    struct host *h = &d->hosts[host];
    Skep__VolumeStepStatus *statuses[JOBS_MAX];
    Skep__VolumeStepReport report = SKEP__VOLUME_STEP_REPORT__INIT;

    if (a->connected && h->stale)
        pull_steps(d, host);
    for (size_t i = 0; i < h->job_count; i++) {
        run_job(d, host, &h->jobs[i]);
        statuses[report.n_statuses++] = &h->jobs[i].status;
    }
    report.statuses = statuses;
    if (a->connected && mover_report(d->world.mover, a->node_id, &report))
        world_wake_cores(&d->world);
}

/* ---- the store ---- */

static void on_failover(struct disks *d, const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->last_move;
    struct folder *old = find(&d->hosts[index_of(op->source->node_id)], volume_name(v), false);
    struct folder *now = find(&d->hosts[index_of(op->target->node_id)], volume_name(v), false);

    d->stats.failovers++;
    if (now == NULL || now->data.read_at < op->taken_at) {
        broken(d, "V3: %s has failed over to older data than it says", volume_name(v));
        return;
    }
    if (old != NULL)
        old->superseded = true;
    truth_of(d, volume_name(v))->last_write = now->data.last_write;
}

static void on_event(void *ctx, const struct store_event *ev)
{
    struct disks *d = ctx;
    const Skep__Volume *before = (const Skep__Volume *)ev->before;
    const Skep__Volume *v = (const Skep__Volume *)ev->after;

    if (ev->kind != SKEP__KIND__KIND_VOLUME || before == NULL || v == NULL ||
        before->operation == NULL || v->operation != NULL)
        return;
    if (before->operation->type == VOLUME_TYPE(REFRESH))
        d->stats.refreshes += v->standby_error[0] == '\0';
    else if (v->last_move->error[0] != '\0')
        d->stats.failures++;
    else if (v->last_move->type == VOLUME_TYPE(MOVE))
        d->stats.moves++;
    else
        on_failover(d, v);
}

const char *disks_run_ms(struct disks *d, uint64_t ms)
{
    for (uint64_t end = d->world.now_ms + ms; d->world.now_ms < end && d->broken[0] == '\0';) {
        struct id node;

        world_tick(&d->world);
        while (mover_next_changed(d->world.mover, &node))
            d->hosts[index_of(node.s)].stale = true;
        for (size_t i = 0; i < NAMES_MAX; i++)
            d->truths[i].writer = NULL;
        for (size_t i = 0; i < DISKS_HOSTS; i++) {
            (void)run_containers(d, i, NULL);
            run_agent(d, i);
        }
    }
    return d->broken;
}

static bool is_recorded(const struct disks *d, const char *node_id, const struct folder *f)
{
    const struct store *s = d->world.store;

    if (!f->is_copy)
        return f->foreign || volume_on_node(s, f->name, node_id) != NULL;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o)) {
        const Skep__Volume *v = (const Skep__Volume *)o;

        for (size_t i = 0; i < v->n_copies; i++) {
            if (strcmp(v->copies[i]->id, f->name) == 0)
                return true;
        }
    }
    return false;
}

static void check_volume(struct disks *d, const Skep__Volume *v)
{
    const char *name = volume_name(v);
    const struct folder *f = find(&d->hosts[index_of(v->holder->node_id)], name, false);

    if (volume_moving(v) != NULL || volume_next_named(d->world.store, v) != NULL)
        broken(d, "%s has no single owner", name);
    if (f == NULL || f->data.last_write != truth_of(d, name)->last_write)
        broken(d, "the holder of %s lacks its data", name);
    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];

        if (c->in_engine || (c->role != VOLUME_ROLE(INCOMING) && !c->removing &&
                             find(&d->hosts[index_of(c->host->node_id)], c->id, true) == NULL))
            broken(d, "a copy of %s is not on %s", name, c->host->node_id);
    }
}

const char *disks_settled(struct disks *d)
{
    const struct store *s = d->world.store;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o))
        check_volume(d, (const Skep__Volume *)o);
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        for (size_t k = 0; k < FOLDERS_MAX; k++) {
            const struct folder *f = &d->hosts[i].folders[k];

            if (f->name[0] != '\0' && !is_recorded(d, d->world.agents[i].node_id, f))
                broken(d, "n%zu has %s without a record", i, f->name);
        }
    }
    return d->broken;
}

/* ---- faults and requests ---- */

void disks_restart_agent(struct disks *d, const char *node_id)
{
    forget_jobs(&d->hosts[index_of(node_id)]);
}

void disks_power_off(struct disks *d, const char *node_id)
{
    struct world_agent *a = world_agent(&d->world, node_id);

    disks_restart_agent(d, node_id);
    world_node_silence(&d->world, node_id);
    for (size_t i = 0; i < a->container_count; i++) {
        if (a->containers[i].state > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        a->containers[i].state = SKEP__TASK_STATE__TASK_FAILED;
        a->containers[i].evicted = true;
    }
}

void disks_change_leader(struct disks *d)
{
    world_change_leader(&d->world);
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        d->hosts[i].stale = true;
}

void disks_set_steps(struct disks *d, uint32_t ticks_max, uint32_t failure_ppm)
{
    d->ticks_max = ticks_max;
    d->failure_ppm = failure_ppm;
}

void disks_set_full(struct disks *d, const char *node_id, bool full)
{
    d->hosts[index_of(node_id)].full = full;
}

void disks_set_pulls(struct disks *d, const char *node_id, enum disks_pulls how)
{
    d->hosts[index_of(node_id)].pulls = how;
}

bool disks_has_image(const struct disks *d, const char *node_id, const char *image,
                     const char *registry_auth)
{
    CLEANUP_FREE char *wanted = xasprintf("%s %s", image, registry_auth);

    for (size_t i = 0; i < NAMES_MAX; i++) {
        if (strcmp(d->hosts[index_of(node_id)].images[i], wanted) == 0)
            return true;
    }
    return false;
}

void disks_remove_images(struct disks *d, const char *node_id)
{
    struct host *h = &d->hosts[index_of(node_id)];

    memset(h->images, 0, sizeof(h->images));
}

void disks_add_foreign(struct disks *d, const char *node_id, const char *name)
{
    find_or_add(&d->hosts[index_of(node_id)], name, false)->foreign = true;
}

void disks_delete(struct disks *d, const char *node_id, const char *name)
{
    *find_or_add(&d->hosts[index_of(node_id)], name, false) = (struct folder){ .is_copy = false };
}

bool disks_has_volume(const struct disks *d, const char *node_id, const char *name)
{
    return find(&d->hosts[index_of(node_id)], name, false) != NULL;
}

const char *disks_writer(const struct disks *d, const char *name)
{
    const char *writer = truth_of(d, name)->writer;

    return writer != NULL ? writer : "";
}

int disks_move(struct disks *d, const char *name, const char *node_id)
{
    Skep__VolumeMoveRequest request = SKEP__VOLUME_MOVE_REQUEST__INIT;

    request.ref = (char *)name;
    request.cancel = node_id == NULL;
    if (node_id != NULL)
        request.node = (char *)node_id;
    return world_change(&d->world, control_volume_move, &request.base);
}

int disks_failover(struct disks *d, const char *name)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;

    request.ref = (char *)name;
    return world_change(&d->world, control_volume_failover, &request.base);
}

static void prune_volume(struct disks *d, const Skep__Volume *stored)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Volume *v = (Skep__Volume *)message_clone_arena(&a, &stored->base);

    for (size_t i = 0; i < v->n_copies && v->operation == NULL; i++) {
        Skep__VolumeCopy *c = v->copies[i];
        struct folder *f = find(&d->hosts[index_of(c->host->node_id)], c->id, true);

        if (f == NULL || c->role < VOLUME_ROLE(MOVED_AWAY))
            continue;
        c->removing = true;
        f->superseded = false;
    }
    store_tx_update(d->world.tx, &v->base, 0, 0);
}

void disks_prune(struct disks *d)
{
    const struct store *s = d->world.store;

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o))
        prune_volume(d, (const Skep__Volume *)o);
    int rc = world_apply(&d->world, d->world.tx);

    ASSERT(rc == 0);
}

/* ---- life ---- */

void disks_set_level(struct disks *d, const char *node_id, uint32_t level)
{
    Skep__Node node = *store_node(d->world.store, node_id);
    Skep__NodeDescription description = *node.description;

    description.feature_level = level;
    node.description = &description;
    store_tx_update(d->world.tx, &node.base, 0, 0);
    int rc = world_apply(&d->world, d->world.tx);

    ASSERT(rc == 0);
}

struct disks *disks_new(uint64_t seed)
{
    struct disks *d = xcalloc(1, sizeof(*d));

    world_init(&d->world, seed);
    prng_init(&d->dice, seed ^ 0xd15c);
    d->ticks_max = 5;
    d->world.watch = on_event;
    d->world.watch_ctx = d;
    world_raise_level(&d->world, LEVEL_NEWEST);
    world_use_scheduler(&d->world);
    world_use_mover(&d->world);
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        const char id[] = { 'n', (char)('0' + i), '\0' };

        world_node_add(&d->world, id);
        disks_set_level(d, id, LEVEL_NEWEST);
    }
    return d;
}

void disks_free(struct disks *d)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        forget_jobs(&d->hosts[i]);
    world_deinit(&d->world);
    free(d);
}

struct world *disks_world(struct disks *d)
{
    return &d->world;
}

struct disks_stats disks_stats(const struct disks *d)
{
    return d->stats;
}
