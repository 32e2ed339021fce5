#include "test/sim/cluster_accidents.h"

#include <string.h>

#include "common/assert.h"
#include "common/model/mirror.h"
#include "common/text.h"
#include "managerd/mirrors/core/requests.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "test/sim/cluster_disks_internal.h"
#include "test/sim/cluster_internal.h"

static const struct disk blank;

static bool keeps_record(const struct disks *d, const char *host, const struct folder *f)
{
    for (const Skep__Volume *v = volume_first_named(d->world->store, f->volume); v != NULL;
         v = volume_next_named(d->world->store, v)) {
        const Skep__VolumeCopy *c = volume_copy_get(v, f->copy.s);

        if (c != NULL && !c->removing && strcmp(c->host->node_id, disks_node(d, host)) == 0)
            return true;
    }
    return false;
}

static void change_disk(struct disks *d, const char *host, const struct disk *to)
{
    struct disk *disk = disks_host(d, host)->disk;

    disks_power_off(d, host);
    *disk = *to;
    disk_mirrors_leave_out(disk);
    for (struct folder *f = disk->folders; f < disk->folders + DATA_FOLDERS_MAX; f++)
        f->forgotten |= f->copy.s[0] != '\0' && !keeps_record(d, host, f);
}

static struct disk *unmounted_of(struct disks *d, const char *host)
{
    return &d->data.unmounted[disks_host(d, host) - d->hosts];
}

void accident_lose_disk(struct disks *d, const char *host)
{
    change_disk(d, host, &blank);
    if (d->drbd != NULL)
        drbd_wipe(d->drbd, (size_t)(disks_host(d, host) - d->hosts));
}

void accident_unmount(struct disks *d, const char *host)
{
    disks_power_off(d, host);
    *unmounted_of(d, host) = *disks_host(d, host)->disk;
    change_disk(d, host, &blank);
}

void accident_mount(struct disks *d, const char *host)
{
    change_disk(d, host, unmounted_of(d, host));
    *unmounted_of(d, host) = blank;
}

void accident_take_snapshot(struct disks *d, const char *host)
{
    d->snapshot = *disks_host(d, host)->disk;
    disk_mirrors_leave_out(&d->snapshot);
    memcpy(d->truths_at_snapshot, d->data.truths, sizeof(d->data.truths));
}

void accident_set_back(struct disks *d, const char *host)
{
    /* Copies from a full disk share a generation, so nothing tells their ages apart. */
    for (struct folder *f = d->snapshot.folders; f < d->snapshot.folders + DATA_FOLDERS_MAX; f++) {
        const struct folder *now = disks_folder(d, host, f->volume, f->copy.s);

        if (now != NULL && now->content.generation == f->content.generation)
            f->content.read_at = now->content.read_at;
    }
    change_disk(d, host, &d->snapshot);
    for (size_t i = 0; i < DATA_NAMES_MAX && d->data.truths[i].name[0] != '\0'; i++) {
        struct truth *t = &d->data.truths[i];

        /* A snapshot shows "only if the volume was copied or moved since, and its disk was not
         * completely full then" (docs/limits.md). The first copy may have been under
         * way. */
        if (disks_has_volume(d, host, t->name) &&
            t->copy_count < d->truths_at_snapshot[i].copy_count + 2) {
            t->takes_any = true;
            t->given_up = d->data.write_count;
        }
    }
}

static const char *engine_of(const struct disks *d, const char *host)
{
    return store_node(d->world->store, disks_node(d, host))->description->host_id;
}

void accident_clone(struct disks *d, const char *host, const char *original)
{
    CLEANUP_FREE char *engine = xasprintf("host_id=%s", engine_of(d, original));

    /* A clone "is taken for the volume if it has the same generation, as the source of a move does
     * until it has set its data aside" (docs/limits.md). */
    for (struct truth *t = d->data.truths; t->name[0] != '\0'; t++) {
        const struct folder *own = disks_folder(d, host, t->name, ""),
                            *other = disks_folder(d, original, t->name, "");

        t->takes_any |= own != NULL && other != NULL && own != other &&
                        own->content.generation == other->content.generation;
    }
    change_disk(d, host, disks_host(d, original)->disk);
    for (size_t i = 0; i < DATA_FOLDERS_MAX; i++) {
        disks_host(d, host)->disk->folders[i].cloned = true;
        disks_host(d, host)->disk->folders[i].left = false; /* the containers are not cloned */
    }
    disks_describe(d, host, engine);
}

void accident_join_again(struct disks *d, const char *host, bool new_engine)
{
    struct disk_host *h = disks_host(d, host);
    CLEANUP_FREE char *id = xasprintf("%sagain%zu", h->name, d->world->agent_count);
    CLEANUP_FREE char *text = xasprintf("hostname=%s host_id=%s feature_level=0", h->name,
                                        new_engine ? id : engine_of(d, host));

    disks_power_off(d, host);
    world_node_remove(d->world, h->agent->node_id);
    world_node_add(d->world, id);
    h->agent = world_agent(d->world, id);
    /* A node has its name before its agent has described it. */
    disks_describe(d, host, text);
    world_node_connect(d->world, id, false);
    (void)disks_run_ms(d, UINT64_C(5) * WORLD_TICK_MS);
    disks_set_level(d, host, h->level);
    world_node_connect(d->world, id, true);
}

/* ---- the managers ---- */

void accident_back_up_managers(struct disks *d)
{
    if (d->backup != NULL)
        store_snapshot_free(d->backup);
    d->backup = store_snapshot_take(d->world->store);
}

static bool has_container(const struct world_agent *a, const char *task_id)
{
    for (size_t i = 0; i < a->container_count; i++) {
        if (strcmp(a->containers[i].task_id, task_id) == 0)
            return true;
    }
    return false;
}

static void end_vanished_tasks(struct world *w, const struct world_agent *a)
{
    Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;
    Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
    struct store_iter it;

    status.state = SKEP__TASK_STATE__TASK_FAILED;
    status.evicted = true;
    status.timestamp = w->wall_ns;
    delta.status = &status;
    for (const Skep__Task *t = store_node_tasks(w->store, a->node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        delta.task_id = t->id;
        if (t->status->state > SKEP__TASK_STATE__TASK_ASSIGNED && !has_container(a, t->id))
            store_tx_task(w->tx, &delta);
    }
}

void accident_restore_managers(struct disks *d)
{
    struct world *w = d->world;
    struct store *lost = w->store;

    w->store = store_from_snapshot(d->backup);
    disks_change_leader(d);
    store_free(lost);
    Skep__Cluster cluster = *store_cluster(w->store);

    cluster.generation = (uint64_t)(w->wall_ns / TEXT_NS_PER_S);
    store_tx_update(w->tx, &cluster.base, 0, 0);
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        end_vanished_tasks(w, d->hosts[i].agent);
    int rc = world_apply(w, w->tx);

    ASSERT(rc == 0);
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        world_node_connect(w, d->hosts[i].agent->node_id, d->hosts[i].agent->connected);
}

/* ---- the operator ---- */

static void release(struct disks *d, char *ref)
{
    Skep__VolumeReleaseRequest request = SKEP__VOLUME_RELEASE_REQUEST__INIT;
    CLEANUP_FREE char *name = xasprintf("%.*s", (int)strcspn(ref, "@"), ref);

    request.ref = ref;
    if (data_has_better(&d->data, name, disks_folder(d, ref + strlen(name) + 1, name, "")))
        data_broken(&d->data, "V6: %s is to be released although it has a copy", ref);
    data_truth(&d->data, name)->takes_any = true;
    (void)world_change(d->world, control_volume_release, &request.base);
}

int accident_fail_over(struct disks *d, char *ref, char *from)
{
    enum { FAILOVER_MS = 5000 };
    Skep__VolumeFailoverRequest request = SKEP__VOLUME_FAILOVER_REQUEST__INIT;

    request.ref = ref;
    request.from = from;
    CLEANUP_FREE char *name = xasprintf("%.*s", (int)strcspn(ref, "@"), ref);
    const Skep__Volume *v = mirrors_volume_named(d->world->store, name);

    if (v == NULL) /* a released volume still stands for its mirror */
        v = volume_first_named(d->world->store, name);
    const Skep__Mirror *named = v == NULL ? mirrors_named(d->world->store, name) : NULL;
    const struct id mirror = id_from_str(v != NULL ? v->mirror_id : named != NULL ? named->id : "");
    const Skep__Mirror *m = mirrors_get(d->world->store, mirror.s);
    bool of_sides =
        m != NULL && from[0] != '\0' && (v == NULL || mirror_is_meant(d->world->store, v, from));
    bool after_setback = of_sides && m->n_sides > 0 && mirror_active_side(m)->went_back != NULL;
    const Skep__Volume *claimed = disks_claimed(d, name);
    const Skep__VolumeCopy *copy = NULL;
    const bool goes_back = claimed != NULL && from[0] != '\0' &&
                           volume_find_copy(claimed, from, &copy, &(struct err){ 0 }) == 0 &&
                           copy->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED;
    int rc = world_change(d->world, control_volume_failover, &request.base);

    if (rc < 0)
        return rc;
    if (of_sides)
        disk_mirrors_accept_loss(d, mirrors_get(d->world->store, mirror.s), after_setback);
    d->wants_best = true;
    d->goes_back = goes_back ? name : NULL;
    (void)disks_run_ms(d, FAILOVER_MS);
    d->wants_best = false;
    d->goes_back = NULL;
    return 0;
}

static int run_advice(struct disks *d, const char *message)
{
    const char *command = strstr(message, "run 'ctl volume ");
    char ref[64], more[64] = "";

    if (command == NULL)
        return 0;
    if (sscanf(command, "run 'ctl volume failover %63[^ '] --from %63[^']", ref, more) >= 1)
        return accident_fail_over(d, ref, more);
    if (sscanf(command, "run 'ctl volume move %63s %63[n0-9]", ref, more) == 2)
        return disks_move(d, ref, disks_node(d, more));
    if (sscanf(command, "run 'ctl volume release %63[^']", ref) == 1)
        release(d, ref);
    return 0;
}

void accident_follow_refusal(struct disks *d)
{
    (void)run_advice(d, d->world->e.message);
}

void accident_follow_advice(struct disks *d, const char *message)
{
    if (run_advice(d, message) < 0)
        accident_follow_refusal(d);
}
