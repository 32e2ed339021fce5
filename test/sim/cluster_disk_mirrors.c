/* Puts the folders of a mounted mirror (cluster_mirrors.h) among those of its host. Containers and
 * steps then write to them as to any others, and the rules of cluster_data.h judge both alike. */
#include <string.h>

#include "common/assert.h"
#include "common/model/mirror.h"
#include "test/sim/cluster_disks_internal.h"

#define EACH_FOLDER(f, disk)                                                                       \
    for (struct folder * (f) = (disk)->folders; (f) < (disk)->folders + DATA_FOLDERS_MAX; (f)++)

/* One state of a mirror's file system. */
struct files {
    size_t count;
    struct folder folders[];
};

static size_t number_of(const struct disks *d, const struct disk_host *h)
{
    return (size_t)(h - d->hosts);
}

static const struct drbd_mount *find_mount(const struct drbd_mount *mounts, size_t count,
                                           const char *mirror_id)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(mounts[i].mirror.s, mirror_id) == 0)
            return &mounts[i];
    }
    return NULL;
}

bool disk_mirror_is_usable(const struct disk_host *h, const char *mirror_id)
{
    const struct drbd_mount *mount = find_mount(h->mounts, h->mount_count, mirror_id);

    return mirror_id[0] == '\0' || (mount != NULL && !mount->frozen);
}

/* ---- files ---- */

static bool lies_on(const struct folder *f, const struct id *mirror)
{
    return f->mirror.s[0] != '\0' && id_equal(&f->mirror, mirror);
}

/* Replaces what the disk has of the mirror. */
static void put_files(struct disk *disk, const struct id *mirror, const struct files *files)
{
    size_t count = files != NULL ? files->count : 0, put = 0;

    EACH_FOLDER(f, disk)
    {
        if (lies_on(f, mirror))
            *f = (struct folder){ 0 };
        if (put < count && f->volume[0] == '\0')
            *f = files->folders[put++];
    }
    ASSERT(put == count);
}

void disk_mirrors_leave_out(struct disk *disk)
{
    EACH_FOLDER(f, disk)
    {
        if (f->mirror.s[0] != '\0')
            *f = (struct folder){ 0 };
    }
}

static bool is_same(const struct folder *a, const struct folder *b)
{
    return id_equal(&a->copy, &b->copy) && id_equal(&a->content.identity, &b->content.identity) &&
           a->content.last_write == b->content.last_write && a->incomplete == b->incomplete &&
           a->content.generation == b->content.generation && a->marked_at == b->marked_at;
}

static void acknowledge(struct disks *d, struct disk_host *h, struct drbd_mount *mount)
{
    const struct files *old = mount->files;
    size_t count = 0, old_count = old != NULL ? old->count : 0;
    bool differs = false;

    EACH_FOLDER(f, h->disk)
    {
        if (!lies_on(f, &mount->mirror))
            continue;
        differs |= count >= old_count || !is_same(f, &old->folders[count]);
        count++;
    }
    if (!differs && count == old_count)
        return;
    ASSERT(!mount->frozen);
    struct files *files =
        arena_alloc(&d->mirror_files, sizeof(*files) + count * sizeof(files->folders[0]));

    files->count = 0;
    EACH_FOLDER(f, h->disk)
    {
        if (lies_on(f, &mount->mirror))
            files->folders[files->count++] = *f;
    }
    mount->files = files;
    drbd_write(d->drbd, number_of(d, h), mount->mirror.s, files);
    put_files(&d->data.mirrored, &mount->mirror, files);
}

/* ---- mounts ---- */

static void end_users(const struct disks *d, const struct disk_host *h, const struct id *mirror)
{
    for (size_t i = 0; i < h->agent->container_count; i++) {
        struct world_container *c = &h->agent->containers[i];

        for (size_t k = 0; k < WORLD_MIRRORED_MAX; k++) {
            if (!id_equal(&c->mirrors[k], mirror) || c->held ||
                c->state < SKEP__TASK_STATE__TASK_STARTING ||
                c->state > SKEP__TASK_STATE__TASK_RUNNING)
                continue;
            c->state = SKEP__TASK_STATE__TASK_FAILED;
            c->evicted = true;
            c->since_ms = d->world->now_ms;
        }
    }
}

static void give_up_writes(struct disks *d, const struct id *mirror)
{
    EACH_FOLDER(f, &d->data.mirrored)
    {
        if (!lies_on(f, mirror))
            continue;
        data_truth(&d->data, f->volume)->takes_any = true;
        data_truth(&d->data, f->volume)->given_up = d->data.write_count;
    }
}

static void follow_mounts(struct disks *d, struct disk_host *h)
{
    struct drbd_mount mounts[DRBD_DISKS_MAX];
    size_t count = drbd_mounts(d->drbd, number_of(d, h), mounts);

    for (const struct drbd_mount *old = h->mounts; old < h->mounts + h->mount_count; old++) {
        if (find_mount(mounts, count, old->mirror.s) != NULL)
            continue;
        end_users(d, h, &old->mirror);
        put_files(h->disk, &old->mirror, NULL);
        h->inventory.due_ms = 0;
    }
    for (const struct drbd_mount *now = mounts; now < mounts + count; now++) {
        const struct drbd_mount *old = find_mount(h->mounts, h->mount_count, now->mirror.s);

        /* The files are no safer than the blocks. "A machine that is resumed with its memory can
         * answer requests from old data until the leader has judged its first report, and overwrite
         * a copy that is catching up meanwhile" (docs/limits.md). */
        if (old == NULL && drbd_has_met_limit(d->drbd, now->mirror.s) &&
            !drbd_host_has_all(d->drbd, number_of(d, h), now->mirror.s))
            give_up_writes(d, &now->mirror);
        if (old == NULL)
            put_files(h->disk, &now->mirror, now->files);
        if (old == NULL || (old->frozen && !now->frozen))
            h->inventory.due_ms = 0;
    }
    memcpy(h->mounts, mounts, count * sizeof(mounts[0]));
    h->mount_count = count;
}

static void follow_all_mounts(struct disks *d)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        follow_mounts(d, &d->hosts[i]);
}

/* ---- losses ---- */

/* V4 judges the removal of a mirror as that of its folders. */
static void on_destroyed(void *disks, const char *mirror_id)
{
    struct disks *d = disks;
    const struct id mirror = id_from_str(mirror_id);

    follow_all_mounts(d);
    EACH_FOLDER(f, &d->data.mirrored)
    {
        if (lies_on(f, &mirror))
            data_replace(&d->data, f, (struct content){ 0 });
    }
    put_files(&d->data.mirrored, &mirror, NULL);
}

void disk_mirrors_accept_loss(struct disks *d, const Skep__Mirror *m, bool after_setback)
{
    const struct id mirror = id_from_str(m->id);
    const struct disk_host *h = disks_host(d, m->active_node_id);

    /* A stale copy may lack nothing. After a setback the operator picks either side. */
    if (drbd_has_all(d->drbd, m->id) && !drbd_host_has_all(d->drbd, number_of(d, h), m->id) &&
        !after_setback)
        data_broken(&d->data, "V6: mirror %s is to give up writes that a disk has", m->id);
    give_up_writes(d, &mirror);
    put_files(&d->data.mirrored, &mirror, drbd_accept_loss(d->drbd, number_of(d, h), m->id));
}

/* ---- hosts ---- */

static void follow_agent(struct disks *d, const struct disk_host *h)
{
    if (h->agent->connected)
        drbd_set_power(d->drbd, number_of(d, h), true);
    drbd_set_agent(d->drbd, number_of(d, h), h->agent->connected && !h->mirrors_stalled);
}

/* A host that has booted must have its new session before the cores see it ready. */
void disk_mirrors_on_event(struct disks *d, const struct store_event *ev)
{
    if (d->drbd != NULL && ev->kind == SKEP__KIND__KIND_NODE && ev->after != NULL)
        follow_agent(d, disks_host(d, object_id(ev->after)));
    if (d->drbd != NULL && ev->kind == SKEP__KIND__KIND_MIRROR && ev->before != NULL) {
        const Skep__Mirror *m = (const Skep__Mirror *)ev->after;

        if (m == NULL || (m->removing && !m->formatted))
            drbd_note_removal(d->drbd, object_id(ev->before), m == NULL);
    }
}

void disk_mirrors_power_off(struct disks *d, struct disk_host *h)
{
    if (d->drbd == NULL)
        return;
    drbd_set_power(d->drbd, number_of(d, h), false);
    follow_all_mounts(d);
}

void disks_stall_mirrors(struct disks *d, const char *host, bool stalled)
{
    disks_host(d, host)->mirrors_stalled = stalled;
    follow_agent(d, disks_host(d, host));
}

void disk_mirrors_tick(struct disks *d)
{
    if (d->drbd == NULL)
        return;
    for (struct disk_host *h = d->hosts; h < d->hosts + DISKS_HOSTS; h++) {
        for (size_t i = 0; i < h->mount_count; i++)
            acknowledge(d, h, &h->mounts[i]);
        if (h->agent->connected && h->mirror_agent != h->agent) {
            h->mirror_agent = h->agent;
            drbd_rejoin(d->drbd, number_of(d, h), h->agent->node_id);
        }
        follow_agent(d, h);
    }
    const char *broken = drbd_tick(d->drbd);

    if (broken[0] != '\0')
        data_broken(&d->data, "M1: %s", broken);
    follow_all_mounts(d);
}

void disks_set_link(struct disks *d, const char *host, bool works)
{
    drbd_set_link(d->drbd, number_of(d, disks_host(d, host)), works);
    follow_all_mounts(d);
}

void disks_set_pace(struct disks *d, const char *host, int pace)
{
    drbd_set_pace(d->drbd, number_of(d, disks_host(d, host)), (enum drbd_pace)pace);
    follow_all_mounts(d);
}

struct drbd *disks_use_mirrors(struct disks *d, uint64_t seed)
{
    d->drbd = drbd_new(d->world, seed);
    drbd_keep_files(d->drbd, on_destroyed, d);
    keeper_check_images(drbd_keeper(d->drbd), mover_image_lack, d->world->mover);
    for (size_t i = 0; i < DISKS_HOSTS; i++)
        d->hosts[i].mirror_agent = d->hosts[i].agent;
    return d->drbd;
}
