/* Does to a host's disk what its engine and agentd do: runs containers on volumes, carries out the
 * mover's steps, and sends the inventory. Marks are judged by the product's
 * common/model/volume_mark.h.
 */
#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/level.h"
#include "managerd/model/mirrors.h"
#include "managerd/model/volume_identity.h"
#include "managerd/model/volume_use.h"
#include "managerd/volumes/core/inventory.h"
#include "test/sim/cluster_disks_internal.h"

#define ACTION(name) SKEP__VOLUME_STEP__ACTION__##name
#define STATE(name) SKEP__VOLUME_STEP_STATUS__STATE__##name

enum { LIST_MISSING_MS = 5000, LIST_PERIOD_MS = 300 * 1000 };

static bool knows_marks(const struct disk_host *h)
{
    return h->level >= LEVEL_5;
}

/* ---- containers ---- */

static struct volume_uses uses_of(struct arena *a, const struct disks *d,
                                  const struct world_container *c)
{
    const Skep__Task *t =
        c->state <= SKEP__TASK_STATE__TASK_RUNNING ? store_task(d->world->store, c->task_id) : NULL;

    return t != NULL ? volume_uses_of_task(a, d->world->store, t) : (struct volume_uses){ 0 };
}

/* Tells whether a container in this state or a later one mounts the volume. The engine's stub
 * leads to one mirror, so a namesake on another one is not in use. */
static bool is_mounted(const struct disks *d, const struct disk_host *h, const struct folder *f,
                       Skep__TaskState state)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 0; i < h->agent->container_count; i++) {
        const struct world_container *c = &h->agent->containers[i];
        const struct volume_uses uses = uses_of(&a, d, c);

        for (size_t k = 0; k < uses.count; k++) {
            if (c->state >= state && !c->held && strcmp(f->volume, uses.items[k].name) == 0 &&
                (f->mirror.s[0] == '\0' || id_equal(&f->mirror, &c->mirrors[k])))
                return true;
        }
    }
    return false;
}

static Skep__FoundMark mark_of(const struct disks *d, const struct disk_host *h,
                               const struct folder *f)
{
    Skep__FoundMark found = folder_mark(f);

    found.in_use = found.empty && is_mounted(d, h, f, SKEP__TASK_STATE__TASK_RUNNING);
    return found;
}

static bool matches(const struct disk_host *h, const Skep__VolumeMark *expected,
                    Skep__FoundMark found)
{
    return !knows_marks(h) || volume_mark_compare(expected, &found) == SKEP__VOLUME_LOSS__LOSS_NONE;
}

static bool may_start_on(const struct disks *d, const struct disk_host *h, const char *name)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__VolumeMark *expected =
        volume_expected_on(&a, d->world->store, name, h->agent->node_id);
    const struct folder *f = disk_find(h->disk, name, "");

    return !knows_marks(h) || expected == NULL ||
           (f != NULL && matches(h, expected, folder_mark(f)));
}

/* Notes where the volumes of a container lie that does not run yet: where its assignment says, or
 * else where the engine finds them. */
static void find_mirrors(const struct disks *d, const struct disk_host *h,
                         struct world_container *c, struct volume_uses uses)
{
    c->held = false;
    for (size_t i = 0; i < uses.count; i++) {
        const Skep__Volume *v = mirrors_volume_named(d->world->store, uses.items[i].name);
        const struct folder *f = disk_find(h->disk, uses.items[i].name, "");

        ASSERT(i < WORLD_MIRRORED_MAX);
        if (h->agent->connected)
            c->mirrors[i] = id_from_str(v != NULL ? v->mirror_id : "");
        if (f != NULL && c->mirrors[i].s[0] == '\0')
            c->mirrors[i] = f->mirror;
        c->held |= !disk_mirror_is_usable(h, c->mirrors[i].s) ||
                   (f != NULL && !id_equal(&f->mirror, &c->mirrors[i]));
    }
}

static void run_container(struct disks *d, struct disk_host *h, struct world_container *c)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = uses_of(&a, d, c);
    bool checks = c->state == SKEP__TASK_STATE__TASK_PREPARING ||
                  c->state == SKEP__TASK_STATE__TASK_STARTING || c->held;

    if (d->drbd != NULL && c->state < SKEP__TASK_STATE__TASK_RUNNING)
        find_mirrors(d, h, c, uses);
    if (c->held)
        return;
    for (size_t i = 0; checks && i < uses.count; i++) {
        if (!may_start_on(d, h, uses.items[i].name)) {
            (void)world_task_evict(d->world, c->task_id);
            h->inventory.due_ms = 0;
            return;
        }
    }
    for (size_t i = 0; c->state >= SKEP__TASK_STATE__TASK_READY && i < uses.count; i++) {
        const struct volume_use *use = &uses.items[i];
        const char *mirror = d->drbd != NULL ? c->mirrors[i].s : "";

        if (!disk_mirror_is_usable(h, mirror))
            continue;
        struct folder *f = disk_add_on(h->disk, mirror, use->name, "");
        uint64_t slot = store_task(d->world->store, c->task_id)->slot;

        if (f->content.last_write == 0)
            h->inventory.due_ms = 0;
        if (c->state == SKEP__TASK_STATE__TASK_RUNNING && use->writes)
            data_write(&d->data, f, h->name, use->one_writer && !use->per_slot ? slot : 1);
    }
}

/* ---- steps ---- */

static void fail(struct disk_job *j, const char *error, bool retry)
{
    j->status.state = STATE(FAILED);
    j->status.error = (char *)error;
    j->status.retry = retry;
}

static struct folder *copy_of(const struct disk_host *h, const Skep__VolumeStep *step)
{
    return disk_find_on(h->disk, step->copy_mirror_id, step->volume, step->copy_id);
}

static bool lacks_mirror(const struct disk_host *h, const Skep__VolumeStep *step)
{
    const struct folder *f = h->mount_count > 0 ? disk_find(h->disk, step->volume, "") : NULL;

    return !disk_mirror_is_usable(h, step->copy_mirror_id) ||
           (f != NULL && !disk_mirror_is_usable(h, f->mirror.s));
}

static bool is_hidden(const struct disk_host *h, const Skep__VolumeStep *step)
{
    const struct folder *f = disk_find(h->disk, step->volume, "");

    return f != NULL && step->action != ACTION(FETCH) && step->copy_mirror_id[0] != '\0' &&
           strcmp(f->mirror.s, step->copy_mirror_id) != 0;
}

static bool is_proof(const Skep__VolumeStep *step)
{
    return step->action == ACTION(MARK) && step->expected != NULL &&
           step->expected->wanted_generation == 0;
}

/* Returns the step's volume with the wanted generation, or NULL if it is not the expected one. */
static struct folder *confirm(struct disks *d, struct disk_host *h, const Skep__VolumeStep *step)
{
    struct folder *f = disk_find(h->disk, step->volume, "");

    h->inventory.due_ms = 0;
    if (f == NULL || is_hidden(h, step) || !matches(h, step->expected, mark_of(d, h, f)))
        return NULL;
    const Skep__FoundMark found = folder_mark(f);

    if (is_proof(step)) {
        data_truth(&d->data, f->volume)->proven = f->content.last_write;
        data_truth(&d->data, f->volume)->proven_ms = d->world->now_ms;
    }
    if (step->expected != NULL && knows_marks(h) && !h->full &&
        volume_mark_is_due(step->expected, &found)) {
        if (f->content.identity.s[0] == '\0')
            f->content.identity = id_from_prng(&d->dice);
        f->content.generation = step->expected->wanted_generation;
        f->other_inode = false;
    }
    return f;
}

/* Returns the SERVE step that belongs to a FETCH step, if the source can be reached. */
static const Skep__VolumeStep *offer_for(const struct disks *d, const Skep__VolumeStep *step)
{
    if (step->grant == NULL)
        return step; /* the host reads its own volume */
    const struct disk_host *h = disks_host(d, step->grant->source_node_id);

    for (size_t i = 0; i < h->job_count && h->agent->connected; i++) {
        const Skep__VolumeStep *serve = h->jobs[i].step;

        if (serve->action == ACTION(SERVE) && h->jobs[i].status.state == STATE(DONE) &&
            message_equal(&serve->grant->base, &step->grant->base))
            return serve;
    }
    return NULL;
}

static struct disk_host *source_of(const struct disks *d, const struct disk_host *h,
                                   const Skep__VolumeStep *step)
{
    return disks_host(d, step->grant != NULL ? step->grant->source_node_id : h->name);
}

/* Reading at the first moment loses the most, if the leader lets a writer run meanwhile. */
static void read_source(struct disks *d, const struct disk_host *h, struct disk_job *j)
{
    struct disk_host *source = source_of(d, h, j->step);
    const Skep__VolumeStep *offer = offer_for(d, j->step);

    if (offer == NULL || lacks_mirror(source, offer))
        return;
    const struct folder *f = confirm(d, source, offer);

    if (f == NULL) {
        fail(j, "the source lacks the volume", is_hidden(source, offer));
        return;
    }
    j->read = f->content;
    j->read.read_at = d->world->wall_ns;
    j->has_read = true;
    j->source_restarts = source->restarts;
    if (!knows_marks(h) || !knows_marks(source)) {
        j->read.identity = id_from_str("");
        j->read.generation = 0;
    }
}

static void fetch(struct disks *d, struct disk_host *h, struct disk_job *j)
{
    struct folder *copy =
        disk_add_on(h->disk, j->step->copy_mirror_id, j->step->volume, j->step->copy_id);
    const struct folder source = { .content = j->read };
    const Skep__FoundMark of_copy = folder_mark(copy), of_source = folder_mark(&source);

    if (h->full || !j->has_read || j->source_restarts != source_of(d, h, j->step)->restarts ||
        offer_for(d, j->step) == NULL) {
        fail(j, h->full ? "no space left" : "the source does not answer", !h->full);
    } else if (knows_marks(h) && !volume_mark_may_replace(&of_copy, &of_source)) {
        fail(j, "the copy is not replaced", false);
    } else if (j->step->consistency != SKEP__VOLUME_STEP__CONSISTENCY__LIVE) {
        data_replace(&d->data, copy, j->read);
        copy->incomplete = copy->other_inode = false;
        copy->marked_at = j->read.read_at;
        j->status.taken_at = j->read.read_at;
    }
}

static void set_aside(struct disks *d, struct disk_host *h, struct disk_job *j, const char *copy_id)
{
    struct folder *in_engine = disk_find(h->disk, j->step->volume, "");
    struct folder *f = j->step->action == ACTION(SET_ASIDE)
                           ? disk_find_on(h->disk, j->step->copy_mirror_id, j->step->volume, "")
                           : in_engine;

    if (f == NULL)
        return;
    const Skep__FoundMark found = folder_mark(f);

    if (f == in_engine && is_mounted(d, h, f, SKEP__TASK_STATE__TASK_READY)) {
        fail(j, "the volume is in use", true);
    } else if (disk_find_on(h->disk, f->mirror.s, f->volume, copy_id) != NULL) {
        fail(j, "the copy has other data", false);
    } else if (j->step->action == ACTION(SET_ASIDE) && knows_marks(h) &&
               !volume_mark_may_set_aside(j->step->expected, &found)) {
        fail(j, "the volume has other data", false);
    } else {
        f->copy = id_from_str(copy_id);
        f->left = f->other_inode = false;
        f->marked_at = d->world->wall_ns;
        f->content.read_at = INT64_MAX; /* it has every write that was made there */
    }
}

static bool is_activated(const struct disk_host *h, const Skep__VolumeStep *step,
                         const struct folder *volume)
{
    return strcmp(volume->from_copy.s, step->copy_id) == 0 ||
           (h->level >= LEVEL_8 && strcmp(step->aside_id, step->copy_id) == 0 &&
            matches(h, step->expected, folder_mark(volume))) ||
           (volume->mirror.s[0] != '\0' && step->aside_id[0] == '\0' && step->expected != NULL &&
            step->expected->identity[0] != '\0' && matches(h, step->expected, folder_mark(volume)));
}

static void activate(struct disks *d, struct disk_host *h, struct disk_job *j)
{
    const Skep__VolumeStep *step = j->step;
    struct folder *copy = copy_of(h, step), *volume = disk_find(h->disk, step->volume, "");
    const struct folder *there = disk_find_on(h->disk, step->copy_mirror_id, step->volume, "");

    if (volume != NULL && volume == there && copy == NULL && is_activated(h, step, volume))
        return;
    if (copy == NULL || copy->incomplete || !matches(h, step->expected, folder_mark(copy)))
        fail(j, "no complete copy", false);
    else if (there != NULL && there != volume)
        fail(j, "a volume of the host hides the one on the mirror", false);
    else if (volume != NULL && !volume->content.has_files)
        *volume = (struct folder){ 0 };
    else if (step->aside_id[0] != '\0')
        set_aside(d, h, j, step->aside_id);
    else if (volume != NULL)
        fail(j, "the name has other data", false);
    if (copy == NULL || j->status.state == STATE(FAILED))
        return;
    copy->from_copy = copy->copy;
    copy->copy = id_from_str("");
    copy->other_inode = false;
}

static void remove_copy(struct disks *d, struct disk_host *h, struct disk_job *j)
{
    struct folder *copy = copy_of(h, j->step);

    if (copy == NULL)
        return;
    const Skep__FoundMark found = folder_mark(copy);

    if (h->level >= LEVEL_8 && !copy->incomplete &&
        !volume_mark_may_delete(j->step->expected, &found)) {
        fail(j, "the copy has other or later data", false);
        return;
    }
    data_replace(&d->data, copy, (struct content){ 0 });
    *copy = (struct folder){ 0 };
}

static void pull_image(struct disks *d, struct disk_host *h, struct disk_job *j)
{
    size_t i = 0;

    if (h->pulls == DISKS_PULLS_FAIL) {
        fail(j, "access denied", false);
        return;
    }
    if (disks_has_image(d, h->agent->node_id, j->step->image, j->step->registry_auth))
        return;
    while (i < DATA_NAMES_MAX - 1 && h->images[i][0] != '\0')
        i++;
    (void)snprintf(h->images[i], sizeof(h->images[i]), "%s %s", j->step->image,
                   j->step->registry_auth);
}

static void run_job(struct disks *d, struct disk_host *h, struct disk_job *j)
{
    const Skep__VolumeStep *step = j->step;

    if (j->status.state == STATE(RUNNING) && step->action == ACTION(FETCH) && !j->has_read)
        read_source(d, h, j);
    /* A removal first takes the copy's name away, however long the rest takes. */
    if (j->status.state == STATE(RUNNING) && step->action == ACTION(REMOVE_COPY) &&
        !lacks_mirror(h, step))
        remove_copy(d, h, j);
    if (j->status.state != STATE(RUNNING) ||
        (step->action == ACTION(PULL) && h->pulls == DISKS_PULLS_HANG) || j->ticks-- > 0)
        return;
    j->status.state = STATE(DONE);
    j->status.bytes_total = 1;
    if (step->expected != NULL || step->action == ACTION(SET_ASIDE))
        h->inventory.due_ms = 0;
    if (prng_chance_ppm(&d->dice, d->failure_ppm))
        fail(j, "bad luck", true);
    else if (step->action != ACTION(SERVE) && lacks_mirror(h, step))
        fail(j, "the mirror cannot be used", true);
    else if (step->action == ACTION(MARK) &&
             (confirm(d, h, step) == NULL || (h->full && !is_proof(step))))
        fail(j, "the volume cannot be marked", h->full || is_hidden(h, step));
    else if (step->action == ACTION(CHECK_PATHS) && strstr(step->paths[0], h->name) == NULL)
        fail(j, "its bind source does not exist there", false);
    else if (step->action == ACTION(FETCH))
        fetch(d, h, j);
    else if (step->action == ACTION(ACTIVATE))
        activate(d, h, j);
    else if (step->action == ACTION(SET_ASIDE))
        set_aside(d, h, j, step->copy_id);
    else if (step->action == ACTION(PULL))
        pull_image(d, h, j);
}

static void forget_jobs(struct disk_host *h)
{
    for (size_t i = 0; i < h->job_count; i++)
        free(h->jobs[i].step);
    h->job_count = 0;
    h->stale = true;
}

static struct disk_job take_job(struct disks *d, struct disk_host *h, const Skep__VolumeStep *step)
{
    struct disk_job j = { .status = SKEP__VOLUME_STEP_STATUS__INIT };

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
    if (is_proof(step)) /* it only reads a mark */
        j.ticks = MIN(j.ticks, 2u);
    return j;
}

static void pull_steps(struct disks *d, struct disk_host *h)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__VolumeStep **steps;
    size_t count = mover_steps(d->world->mover, h->agent->node_id, &a, &steps);
    struct disk_job *jobs = arena_array(&a, count + 1, sizeof(*jobs));

    ASSERT(count <= DISKS_JOBS_MAX);
    for (size_t i = 0; i < count; i++)
        jobs[i] = take_job(d, h, steps[i]);
    forget_jobs(h);
    memcpy(h->jobs, jobs, count * sizeof(*jobs));
    h->job_count = count;
    h->stale = false;
}

static void report_job(struct disks *d, const struct disk_host *h, const struct disk_job *j)
{
    const struct folder read = { .content = j->read };
    Skep__FoundMark found = folder_mark(&read);
    Skep__VolumeStepStatus status = j->status, *statuses = &status;
    Skep__VolumeStepReport report = SKEP__VOLUME_STEP_REPORT__INIT;

    status.mark = knows_marks(h) ? &found : NULL;
    report.statuses = &statuses;
    report.n_statuses = 1;
    if (mover_report(d->world->mover, h->agent->node_id, &report))
        world_wake_cores(d->world);
}

/* ---- the inventory ---- */

static Skep__VolumeInventoryRequest *list_folders(const struct disks *d, const struct disk_host *h)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__VolumeInventoryRequest req = SKEP__VOLUME_INVENTORY_REQUEST__INIT;

    req.since = h->inventory.version;
    req.continuous = knows_marks(h) && h->inventory.continuous;
    req.has_all_copies = knows_marks(h);
    req.volumes = arena_array(&a, DATA_FOLDERS_MAX, sizeof(Skep__InventoryVolume *));
    req.copies = arena_array(&a, DATA_FOLDERS_MAX, sizeof(Skep__InventoryCopy *));
    for (size_t i = 0; i < h->mount_count; i++) {
        if (!h->mounts[i].frozen)
            LIST_ADD(&a, req.n_mounted_mirrors, req.mounted_mirrors, (char *)h->mounts[i].mirror.s);
    }
    for (struct folder *f = h->disk->folders; f < h->disk->folders + DATA_FOLDERS_MAX; f++) {
        if (f->volume[0] == '\0' || f->incomplete || !disk_mirror_is_usable(h, f->mirror.s))
            continue;
        const Skep__FoundMark found = mark_of(d, h, f);
        Skep__InventoryVolume volume = SKEP__INVENTORY_VOLUME__INIT;
        Skep__InventoryCopy copy = SKEP__INVENTORY_COPY__INIT;

        volume.name = copy.volume = f->volume;
        volume.mirror_id = copy.mirror_id = f->mirror.s;
        volume.mark = copy.mark = knows_marks(h) ? arena_dup(&a, &found, sizeof(found)) : NULL;
        volume.size_bytes = f->content.has_files ? 4096 : 1;
        copy.id = f->copy.s;
        copy.taken_at = f->marked_at;
        if (f->copy.s[0] == '\0')
            req.volumes[req.n_volumes++] = arena_dup(&a, &volume, sizeof(volume));
        else if (knows_marks(h))
            req.copies[req.n_copies++] = arena_dup(&a, &copy, sizeof(copy));
    }
    return (Skep__VolumeInventoryRequest *)message_clone(&req.base);
}

static void deliver_list(struct world *w, struct disk_host *h)
{
    CLEANUP_FREE Skep__VolumeInventoryRequest *request = TAKE_PTR(h->inventory.on_its_way);
    struct inventory in = { .node_id = h->agent->node_id, .request = request };
    const struct core_env env = world_env(w);
    int rc = inventory_record(&env, &in, w->tx, &w->e);

    if (rc == 0 && store_tx_action_count(w->tx) > 0)
        rc = world_apply(w, w->tx);
    ASSERT(rc == 0);
    h->inventory.version = store_version(w->store);
    h->inventory.continuous |= !in.again;
    if (in.again || in.missing)
        h->inventory.due_ms = MIN(h->inventory.due_ms, in.again ? 0 : w->now_ms + LIST_MISSING_MS);
}

static void run_inventory(struct disks *d, struct disk_host *h)
{
    struct disk_inventory *in = &h->inventory;
    struct world *w = d->world;

    if (in->on_its_way == NULL && in->due_ms <= w->now_ms) {
        in->on_its_way = list_folders(d, h);
        in->due_ms = w->now_ms + LIST_PERIOD_MS;
        in->arrives_ms =
            w->now_ms + prng_below(&d->dice, 2 * w->flight_ticks_max + 1) * WORLD_TICK_MS;
    }
    if (in->on_its_way != NULL && in->arrives_ms <= w->now_ms)
        deliver_list(w, h);
}

/* ---- life ---- */

void disk_agent_new_session(struct disk_host *h)
{
    free(h->inventory.on_its_way);
    h->inventory = (struct disk_inventory){ 0 };
    h->stale = true;
}

void disk_agent_restart(struct disk_host *h)
{
    h->restarts++;
    forget_jobs(h);
    disk_agent_new_session(h);
}

void disk_agent_tick(struct disks *d, struct disk_host *h)
{
    d->data.now_ms = d->world->now_ms;
    for (size_t i = 0; i < h->agent->container_count; i++)
        run_container(d, h, &h->agent->containers[i]);
    if (h->agent->connected && h->stale)
        pull_steps(d, h);
    for (size_t i = 0; i < h->job_count; i++) {
        run_job(d, h, &h->jobs[i]);
        if (h->agent->connected && h->jobs[i].status.state != STATE(RUNNING))
            report_job(d, h, &h->jobs[i]);
    }
    if (!h->agent->connected)
        disk_agent_new_session(h);
    else if (h->level >= LEVEL_4)
        run_inventory(d, h);
}
