#include "test/sim/cluster_disks.h"

#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/level.h"
#include "common/model/mirror.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_moves.h"
#include "managerd/store/levels.h"
#include "managerd/volumes/core/plan.h"
#include "test/lib/spec_text.h"
#include "test/sim/cluster_disks_internal.h"
#include "test/sim/cluster_internal.h"

struct disk_host *disks_host(const struct disks *d, const char *name)
{
    ASSERT(name[0] == 'n' && name[1] >= '0' && name[1] < '0' + DISKS_HOSTS);
    return (struct disk_host *)&d->hosts[name[1] - '0'];
}

const char *disks_node(const struct disks *d, const char *host)
{
    return disks_host(d, host)->agent->node_id;
}

struct folder *disks_folder(const struct disks *d, const char *host, const char *volume,
                            const char *copy)
{
    return disk_find(disks_host(d, host)->disk, volume, copy);
}

/* ---- the store ---- */

/* Tells whether v belongs to a further replica, whose writes have no truth in the model. */
static bool is_of_further_replica(const struct store *s, const Skep__Volume *v)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Service *service = v->n_claims == 1 && v->claims[0]->slot > 1
                                       ? (const Skep__Service *)store_find_name(
                                             s, SKEP__KIND__KIND_SERVICE, v->claims[0]->service)
                                       : NULL;
    const struct volume_uses first =
        service != NULL ? volume_uses_of_slot(&a, s, service, 1) : (struct volume_uses){ 0 };

    for (size_t i = 0; i < first.count; i++) {
        if (strcmp(first.items[i].name, volume_name(v)) == 0)
            return true;
    }
    return false;
}

const Skep__Volume *disks_claimed(const struct disks *d, const char *name)
{
    const struct store *s = d->world->store;
    const Skep__Volume *v = volume_first_named(s, name);

    while (v != NULL && (v->n_claims == 0 || is_of_further_replica(s, v)))
        v = volume_next_named(s, v);
    return v;
}

static void on_failover(struct disks *d, const Skep__Volume *v, const Skep__VolumeCopy *taken)
{
    const Skep__VolumeOperation *op = v->last_move;
    const char *name = volume_name(v);
    struct folder *old = disks_folder(d, op->source->node_id, name, "");
    struct folder *now = disks_folder(d, op->target->node_id, name, "");

    d->stats.failovers++;
    if (old != NULL)
        old->left = true;
    /* This is a limit of the model, which learns from the target's folder what a failover has given
     * up. An accident between the step and its record has taken that folder away. */
    if (now == NULL) {
        data_truth(&d->data, name)->takes_any = true;
        return;
    }
    /* After a clock has gone back, later data has an earlier time. */
    if (!d->wants_best && !d->world->ages_lie && now->content.read_at < op->taken_at)
        data_broken(&d->data, "V3: %s has failed over to older data than it says", name);
    /* A failover to a superseded copy "also takes the other volumes back"
     * (docs/reference/restores.md). */
    const bool follows = d->goes_back != NULL && strcmp(d->goes_back, name) != 0 && taken != NULL &&
                         taken->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED;

    if (d->wants_best && !follows && data_has_better(&d->data, name, now))
        data_broken(&d->data, "V6: %s has failed over to a copy that is not the best", name);
    /* "`--from` takes any copy" (docs/reference/volumes.md), also what another replica has left.
     * The advice says that a superseded one may have other data. */
    if (!op->automatic && !follows && taken != NULL &&
        taken->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED)
        data_give_to_first_replica(&d->data, now);
    now->left = false;
    data_truth(&d->data, name)->last_write = now->content.last_write;
}

static void note_forgotten(struct disks *d, const Skep__Volume *before, const Skep__Volume *v)
{
    for (size_t i = 0; i < before->n_copies; i++) {
        const Skep__VolumeCopy *c = before->copies[i];

        if (store_node(d->world->store, c->host->node_id) != NULL ||
            (v != NULL && volume_copy_get(v, c->id) != NULL))
            continue;
        struct folder *f = disks_folder(d, c->host->node_id, volume_name(before), c->id);

        if (f != NULL)
            f->forgotten = true;
    }
}

static void note_spared(struct disks *d, const Skep__Volume *v)
{
    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];
        struct folder *f = disks_folder(d, c->host->node_id, volume_name(v), c->id);

        if (f != NULL && (c->spared_until == 0 || f->spared_ms == 0))
            f->spared_ms = c->spared_until != 0 ? d->world->now_ms : 0;
    }
}

void disks_on_event(void *disks, const struct store_event *ev)
{
    struct disks *d = disks;
    const Skep__Volume *before = (const Skep__Volume *)ev->before;
    const Skep__Volume *v = (const Skep__Volume *)ev->after;

    disk_mirrors_on_event(d, ev);
    if (ev->kind == SKEP__KIND__KIND_VOLUME && before != NULL)
        note_forgotten(d, before, v);
    if (ev->kind == SKEP__KIND__KIND_VOLUME && v != NULL)
        note_spared(d, v);
    if (ev->kind != SKEP__KIND__KIND_VOLUME || before == NULL || v == NULL ||
        before->operation == NULL || v->operation != NULL ||
        volume_is_change_of_sides(before->operation) || is_of_further_replica(d->world->store, v))
        return;
    bool refresh = before->operation->type == VOLUME_TYPE(REFRESH);

    if ((refresh ? v->standby_error : v->last_move->error)[0] != '\0') {
        d->stats.failures += !refresh;
    } else if (before->operation->type == VOLUME_TYPE(FAILOVER)) {
        on_failover(d, v, volume_copy_get(before, before->operation->copy_id));
    } else {
        d->stats.refreshes += refresh;
        d->stats.moves += !refresh;
        /* A full disk takes no new generation. */
        data_truth(&d->data, volume_name(v))->copy_count +=
            !disks_host(d, before->holder->node_id)->full;
    }
}

const char *disks_tick(struct disks *d)
{
    struct id node;

    while (mover_next_changed(d->world->mover, &node))
        disks_host(d, node.s)->stale = true;
    for (size_t i = 0; i < DATA_NAMES_MAX; i++)
        d->data.truths[i].writer = NULL;
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        d->data.reachable[i] = d->hosts[i].agent->connected;
        disk_agent_tick(d, &d->hosts[i]);
    }
    disk_mirrors_tick(d);
    return d->data.broken;
}

uint64_t disks_due_ms(const struct disks *d)
{
    uint64_t due_ms = d->drbd != NULL ? drbd_due_ms(d->drbd) : CORE_NEVER;

    for (const struct disk_host *h = d->hosts; h < d->hosts + DISKS_HOSTS; h++) {
        for (size_t i = 0; i < h->job_count; i++) {
            if (h->jobs[i].status.state == SKEP__VOLUME_STEP_STATUS__STATE__RUNNING)
                return 0;
        }
        if (h->agent->connected)
            due_ms = MIN(due_ms, h->inventory.on_its_way != NULL ? 0 : h->inventory.due_ms);
    }
    return due_ms;
}

const char *disks_run_ms(struct disks *d, uint64_t ms)
{
    world_run_ms(d->world, ms);
    return d->data.broken;
}

static bool is_recorded(const struct disks *d, const char *node_id, const struct folder *f)
{
    const struct store *s = d->world->store;

    if (f->copy.s[0] == '\0')
        return volume_on_node(s, f->volume, node_id) != NULL;
    for (const Skep__Volume *v = volume_first_named(s, f->volume); v != NULL;
         v = volume_next_named(s, v)) {
        for (size_t i = 0; i < v->n_copies; i++) {
            if (strcmp(v->copies[i]->id, f->copy.s) == 0)
                return true;
        }
    }
    return false;
}

/* Records go on naming a removed node, whose copy is "out of reach" (docs/reference/volumes.md, "A
 * standby copy"). Such a node has no disk to compare them with. */
static bool is_removed(const struct disks *d, const Skep__VolumeHost *host)
{
    return store_node(d->world->store, host->node_id) == NULL;
}

/* A removed node "keeps volumes" (docs/reference/nodes.md), and nobody can tell it to delete a
 * copy. Skep finds such a copy, or one that a disk brings back, "only if it has the identity of
 * a claimed volume, or the volume is on that host" (docs/limits.md). */
static bool stays_forgotten(const struct disks *d, const char *node_id, const struct folder *f)
{
    const Skep__Volume *v = disks_claimed(d, f->volume);

    return f->forgotten && f->copy.s[0] != '\0' &&
           (v == NULL || (strcmp(volume_mark_of(v).identity, f->content.identity.s) != 0 &&
                          strcmp(v->holder->node_id, node_id) != 0));
}

static void check_holder(struct disks *d, const Skep__Volume *v)
{
    const char *name = volume_name(v);
    const struct folder *f = disks_folder(d, v->holder->node_id, name, "");

    if (volume_moving(v) != NULL || disks_claimed(d, name) != v)
        data_broken(&d->data, "%s has no single owner", name);
    if (f == NULL || f->content.last_write != data_truth(&d->data, name)->last_write)
        data_broken(&d->data, "the holder of %s lacks its data", name);
}

static void check_volume(struct disks *d, const Skep__Volume *v, bool after_accident)
{
    const char *name = volume_name(v);
    const struct folder *f = disks_folder(d, v->holder->node_id, name, "");

    if (v->n_claims == 0 && f != NULL && f->content.last_write == 0)
        return; /* disks_add_foreign() */
    /* Accidents add released volumes and those of further replicas. The model knows the writes of
     * only one volume per name, so it compares just the presence of the others. */
    if (!after_accident || disks_claimed(d, name) == v)
        check_holder(d, v);
    else if (f == NULL && !v->missing && !is_removed(d, v->holder))
        data_broken(&d->data, "%s is not on %s", name, v->holder->node_id);
    for (size_t i = 0; i < v->n_copies; i++) {
        const Skep__VolumeCopy *c = v->copies[i];

        if (after_accident && is_removed(d, c->host))
            continue;
        if (c->in_engine ||
            (volume_copy_is_complete(c) && disks_folder(d, c->host->node_id, name, c->id) == NULL))
            data_broken(&d->data, "a copy of %s is not on %s", name, c->host->node_id);
    }
}

const char *disks_settled(struct disks *d, bool after_accident)
{
    const struct store *s = d->world->store;

    if (d->data.broken[0] != '\0')
        return d->data.broken;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_VOLUME); o != NULL;
         o = store_next(s, o))
        check_volume(d, (const Skep__Volume *)o, after_accident);
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        const char *node_id = d->hosts[i].agent->node_id;

        for (size_t k = 0; k < DATA_FOLDERS_MAX; k++) {
            const struct folder *f = &d->hosts[i].disk->folders[k];

            /* "An unfinished copy stays on its host if a snapshot, a clone or restored managers
             * have parted it from its record" (docs/limits.md). */
            if (f->volume[0] != '\0' && !is_recorded(d, node_id, f) &&
                !(after_accident && (f->incomplete || stays_forgotten(d, node_id, f))))
                data_broken(&d->data, "n%zu has %s %s without a record", i, f->volume, f->copy.s);
        }
    }
    /* The caller may wait and ask again. */
    (void)snprintf(d->unsettled, sizeof(d->unsettled), "%s", d->data.broken);
    d->data.broken[0] = '\0';
    return d->unsettled;
}

void disks_print(const struct disks *d, FILE *out)
{
    for (const struct disk_host *h = d->hosts; h < d->hosts + DISKS_HOSTS; h++) {
        for (size_t i = 0; i < DATA_FOLDERS_MAX; i++) {
            const struct folder *f = &h->disk->folders[i];

            if (f->volume[0] != '\0')
                fprintf(out, "%s has %s, copy '%.6s', mirror '%.8s', %.4s/%" PRIu64 ", write %zu\n",
                        h->name, f->volume, f->copy.s, f->mirror.s, f->content.identity.s,
                        f->content.generation, f->content.last_write);
        }
    }
}

/* ---- faults and requests ---- */

void disks_restart_agent(struct disks *d, const char *node_id)
{
    disk_agent_restart(disks_host(d, node_id));
}

void disks_power_off(struct disks *d, const char *node_id)
{
    struct world_agent *a = disks_host(d, node_id)->agent;

    disks_restart_agent(d, node_id);
    world_node_silence(d->world, a->node_id);
    disk_mirrors_power_off(d, disks_host(d, node_id));
    for (size_t i = 0; i < a->container_count; i++) {
        if (a->containers[i].state > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        a->containers[i].state = SKEP__TASK_STATE__TASK_FAILED;
        a->containers[i].evicted = true;
    }
}

void disks_change_leader(struct disks *d)
{
    world_change_leader(d->world);
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        disk_agent_new_session(&d->hosts[i]);
    if (d->drbd != NULL)
        drbd_new_sessions(d->drbd);
}

void disks_set_steps(struct disks *d, uint32_t ticks_max, uint32_t failure_ppm)
{
    d->ticks_max = ticks_max;
    d->failure_ppm = failure_ppm;
}

void disks_set_full(struct disks *d, const char *node_id, bool full)
{
    disks_host(d, node_id)->full = full;
}

void disks_set_pulls(struct disks *d, const char *node_id, enum disks_pulls how)
{
    disks_host(d, node_id)->pulls = how;
}

bool disks_has_image(const struct disks *d, const char *node_id, const char *image,
                     const char *registry_auth)
{
    CLEANUP_FREE char *wanted = xasprintf("%s %s", image, registry_auth);

    for (size_t i = 0; i < DATA_NAMES_MAX; i++) {
        if (strcmp(disks_host(d, node_id)->images[i], wanted) == 0)
            return true;
    }
    return false;
}

void disks_remove_images(struct disks *d, const char *node_id)
{
    struct disk_host *h = disks_host(d, node_id);

    memset(h->images, 0, sizeof(h->images));
}

void disks_list_now(struct disks *d)
{
    for (struct disk_host *h = d->hosts; h < d->hosts + DISKS_HOSTS; h++)
        h->inventory.due_ms = 0;
}

void disks_add_foreign(struct disks *d, const char *node_id, const char *name)
{
    disk_find_or_add(disks_host(d, node_id)->disk, name, "")->content.has_files = true;
}

void disks_delete(struct disks *d, const char *node_id, const char *name)
{
    *disk_find_or_add(disks_host(d, node_id)->disk, name, "") = (struct folder){ 0 };
    disks_host(d, node_id)->inventory.due_ms = 0;
}

bool disks_has_volume(const struct disks *d, const char *node_id, const char *name)
{
    return disks_folder(d, node_id, name, "") != NULL;
}

struct truth *disks_truth(const struct disks *d, const char *name)
{
    return data_truth(&d->data, name);
}

const char *disks_writer(const struct disks *d, const char *name)
{
    const char *writer = data_truth(&d->data, name)->writer;

    return writer != NULL ? writer : "";
}

int disks_move(struct disks *d, const char *name, const char *node_id)
{
    Skep__VolumeMoveRequest request = SKEP__VOLUME_MOVE_REQUEST__INIT;

    request.ref = (char *)name;
    request.cancel = node_id == NULL;
    if (node_id != NULL)
        request.node = (char *)node_id;
    return world_change(d->world, control_volume_move, &request.base);
}

int disks_failover(struct disks *d, const char *name)
{
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;

    request.ref = (char *)name;
    return world_change(d->world, control_volume_failover, &request.base);
}

void disks_prune(struct disks *d)
{
    const struct store *s = d->world->store;
    Skep__VolumePruneRequest request = SKEP__VOLUME_PRUNE_REQUEST__INIT;
    struct id id = { "" };

    request.ref = id.s;
    for (const ProtobufCMessage *o; (o = store_after(s, SKEP__KIND__KIND_VOLUME, id.s)) != NULL;) {
        id = id_from_str(object_id(o));
        if (world_change(d->world, control_volume_prune, &request.base) < 0)
            continue;
        const Skep__Volume *v = store_volume(s, id.s);

        for (size_t i = 0; i < v->n_copies; i++) {
            if (v->copies[i]->role >= VOLUME_ROLE(MOVED_AWAY))
                data_name_for_removal(&d->data, v->copies[i]->id);
        }
    }
}

/* ---- life ---- */

void disks_describe(struct disks *d, const char *host, const char *assignments)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Node *node = (Skep__Node *)message_clone_arena(
        &a, &store_node(d->world->store, disks_node(d, host))->base);

    spec_set_all(&node->description->base, &a, assignments);
    store_tx_update(d->world->tx, &node->base, 0, 0);
    int rc = world_apply(d->world, d->world->tx);

    ASSERT(rc == 0);
}

void disks_set_level(struct disks *d, const char *node_id, uint32_t level)
{
    CLEANUP_FREE char *text = xasprintf("engine.version=28 feature_level=%u", level);

    disks_host(d, node_id)->level = level;
    disks_describe(d, node_id, text);
    disks_restart_agent(d, node_id);
}

struct disks *disks_attach(struct world *w, uint64_t seed)
{
    struct disks *d = xcalloc(1, sizeof(*d));

    d->world = w;
    prng_init(&d->dice, seed ^ 0xd15c);
    d->ticks_max = 5;
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        struct disk_host *h = &d->hosts[i];
        CLEANUP_FREE char *engine = xasprintf("host_id=engine%zu", i);

        (void)snprintf(h->name, sizeof(h->name), "n%zu", i);
        world_node_add(w, h->name);
        h->agent = world_agent(w, h->name);
        h->disk = &d->data.disks[i];
        disks_set_level(d, h->name, level_of_cluster(w->store));
        disks_describe(d, h->name, engine);
    }
    return d;
}

void disks_detach(struct disks *d)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        disk_agent_restart(&d->hosts[i]);
    if (d->backup != NULL)
        store_snapshot_free(d->backup);
    data_deinit(&d->data);
    arena_deinit(&d->mirror_files);
    free(d);
}

static uint64_t tick_always(void *disks)
{
    (void)disks_tick(disks); /* disks_run_ms() returns the broken rule */
    return 0;
}

struct disks *disks_new(uint64_t seed, uint32_t level)
{
    struct world *w = xcalloc(1, sizeof(*w));

    world_init(w, seed);
    world_raise_level(w, level);
    world_use_scheduler(w);
    world_use_mover(w);
    w->watch_ctx = disks_attach(w, seed);
    w->watch = disks_on_event;
    w->after_tick = tick_always;
    return w->watch_ctx;
}

void disks_free(struct disks *d)
{
    CLEANUP_FREE struct world *w = d->world;

    disks_detach(d);
    world_deinit(w);
}

struct world *disks_world(struct disks *d)
{
    return d->world;
}

struct disks_stats disks_stats(const struct disks *d)
{
    return d->stats;
}
