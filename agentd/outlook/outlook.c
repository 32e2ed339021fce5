/* Looks for a pending reboot, samples this host's file systems and mounted mirrors every minute,
 * and lists their forecasts in heartbeats. A job does all I/O. The histories are only in files. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/images/space/images.h"
#include "agentd/mirrors/mirrors.h"
#include "agentd/outlook/core/forecast.h"
#include "agentd/outlook/reboot.h"
#include "agentd/session/description.h"
#include "agentd/volumes/inventory.h"
#include "common/clock.h"
#include "common/folder.h"
#include "common/hash.h"
#include "common/linux/job.h"
#include "common/log.h"
#include "common/message.h"
#include "common/text.h"
#include "common/text_match.h"
#include "common/utf8.h"

#define FILE_PREFIX "disk-history-"
enum { SAMPLES_PER_HOUR = 60, SAMPLE_MS_MIN = 250, TICK_MS = 2000 };
enum { BLOCK_BYTES = 512, HOURS_LEFT_MAX = 10 * 365 * 24, KEPT_S = 30 * 24 * 3600 };

struct place {
    const char *folder, *mirror_id; /* one of them is "" */
    dev_t device;                   /* 0 for a mirror */
    struct statvfs fs;
};

/* Belongs to its job while that runs. */
struct round {
    struct arena arena;
    struct agent *ag;
    uint32_t hour_ms, sample_ms;
    struct place *places; /* NULL: no sample is due */
    size_t place_count;
    const char *state_dir, *volumes_folder, *logs_folder;
    struct volume_list volumes;
    Skep__NodeHealth result;
    struct reboot_need reboot;
    struct err error;
};

struct outlook {
    struct loop_timer timer;
    uint64_t sample_due_ms;
    struct job *job;
    struct round *last;
};

static void round_free(void *ctx)
{
    struct round *r = ctx;

    if (r != NULL)
        arena_deinit(&r->arena);
    free(r);
}

/* ---- on the job's thread ---- */

static dev_t device_of(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? st.st_dev : 0;
}

/* Both of the engine's drivers keep a log in the container's folder, or one level below it. */
static uint64_t bytes_below(const char *folder, int depth)
{
    CLEANUP_DIR DIR *dir = opendir(folder);
    uint64_t bytes = 0;
    struct stat st;

    for (const struct dirent *d = folder_next(dir); d != NULL; d = folder_next(dir)) {
        CLEANUP_FREE char *path = xasprintf("%s/%s", folder, d->d_name);

        if (lstat(path, &st) == 0)
            bytes += S_ISDIR(st.st_mode) && depth > 0 ? bytes_below(path, depth - 1)
                                                      : (uint64_t)st.st_blocks * BLOCK_BYTES;
    }
    return bytes;
}

static void list_users(struct round *r, const struct place *p, struct disk_sample *s)
{
    const bool has_volumes = p->mirror_id[0] != '\0' || p->device == device_of(r->volumes_folder);

    s->users = arena_array(&r->arena, r->volumes.count + 1, sizeof(*s->users));
    for (size_t i = 0; has_volumes && i < r->volumes.count; i++) {
        const struct listed_volume *v = &r->volumes.items[i];

        if (v->size_bytes > 0 && strcmp(v->mirror.s, p->mirror_id) == 0)
            s->users[s->user_count++] = (struct disk_user){ v->name, v->size_bytes };
    }
    if (p->mirror_id[0] == '\0' && p->device == device_of(r->logs_folder))
        s->users[s->user_count++] =
            (struct disk_user){ FORECAST_LOGS, bytes_below(r->logs_folder, 2) };
}

static void sample_place(struct round *r, const struct place *p)
{
    const char *file = arena_printf(&r->arena, "%s/" FILE_PREFIX "%016" PRIx64, r->state_dir,
                                    hash_str(p->folder[0] != '\0' ? p->folder : p->mirror_id, 0));
    CLEANUP_CLOSE int fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    CLEANUP_FREE struct history *h = xcalloc(1, sizeof(*h));
    struct disk_sample s = { .seconds = r->sample_ms * 3600 / r->hour_ms,
                             .used_bytes = (p->fs.f_blocks - p->fs.f_bfree) * p->fs.f_frsize,
                             .free_bytes = p->fs.f_bavail * p->fs.f_frsize };
    Skep__DiskForecast *d = MESSAGE_NEW(&r->arena, disk_forecast);
    struct forecast f;

    if (fd >= 0 && pread(fd, h, sizeof(*h), 0) != (ssize_t)sizeof(*h))
        h->format = 0;
    list_users(r, p, &s);
    size_t size = forecast_add(h, &s, &f);

    /* The file is overwritten in place, which also works on a full disk. */
    if (fd < 0 || pwrite(fd, h, size, 0) < 0)
        (void)err_errno(&r->error, errno, "cannot write %s", file);
    d->folder = utf8_clean_head(&r->arena, p->folder, FORECAST_NAME_BYTES);
    d->mirror_id = (char *)p->mirror_id;
    d->size_bytes = p->fs.f_blocks * p->fs.f_frsize;
    d->free_bytes = s.free_bytes;
    d->bytes_per_day = (uint64_t)MIN(f.bytes_per_hour * 24 * FORECAST_HOUR_MS / r->hour_ms, 0x1p62);
    d->full_in_s = (uint64_t)(MIN(f.hours_left, (double)HOURS_LEFT_MAX) * r->hour_ms / 1000);
    d->filling = f.is_filling;
    if (strcmp(f.grower, FORECAST_LOGS) == 0) {
        d->grower = SKEP__DISK_FORECAST__GROWER__LOGS;
    } else if (f.grower[0] != '\0') {
        d->grower = SKEP__DISK_FORECAST__GROWER__VOLUME;
        d->volume = utf8_clean_head(&r->arena, f.grower, FORECAST_NAME_BYTES);
    }
    /* A mirror that has just come here must not end the notice of its last host. */
    if (p->mirror_id[0] == '\0' || !f.is_early)
        LIST_ADD(&r->arena, r->result.n_forecasts, r->result.forecasts, d);
}

static void delete_unused_histories(const char *state_dir)
{
    CLEANUP_DIR DIR *dir = opendir(state_dir);
    struct stat st;

    for (const struct dirent *d = folder_next(dir); d != NULL; d = folder_next(dir)) {
        if (text_begins(d->d_name, FILE_PREFIX) && fstatat(dirfd(dir), d->d_name, &st, 0) == 0 &&
            st.st_mtime < clock_wall_ns() / TEXT_NS_PER_S - KEPT_S)
            (void)unlinkat(dirfd(dir), d->d_name, 0);
    }
}

static void run_round(void *ctx, struct job *job)
{
    struct round *r = ctx;

    (void)job; /* it is short, unless it cannot be canceled */
    r->reboot = reboot_find_own_need();
    for (size_t i = 0; i < r->place_count; i++) {
        struct place *p = &r->places[i], *first = r->places;

        if (p->mirror_id[0] == '\0' && statvfs(p->folder, &p->fs) == 0)
            p->device = device_of(p->folder);
        while (first->device != p->device)
            first++;
        if (p->fs.f_blocks > 0 && (first == p || p->mirror_id[0] != '\0'))
            sample_place(r, p);
    }
    if (r->places != NULL)
        delete_unused_histories(r->state_dir);
}

/* ---- on the loop ---- */

static struct place *add_place(struct round *r, const char *folder, const char *mirror_id)
{
    r->places[r->place_count] = (struct place){ .folder = arena_strdup(&r->arena, folder),
                                                .mirror_id = arena_strdup(&r->arena, mirror_id) };
    return &r->places[r->place_count++];
}

/* The job never touches a mirror, where it could hang or delay an unmount. statvfs() does no I/O on
 * ext4, and no unmount begins while the loop is here. */
static void list_places(struct agent *ag, struct round *r)
{
    const struct volume_list *sizes = inventory_sizes(ag->inventory);
    struct id mirrors[MIRRORS_MAX];
    size_t folder_count = 0, mirror_count = mirrors_list_usable(ag->mirrors, mirrors);
    char *const *folders = images_folders(ag->images, &folder_count);

    r->volumes.items = arena_array(&r->arena, sizes->count + 1, sizeof(*sizes->items));
    for (size_t i = 0; i < sizes->count; i = ++r->volumes.count) {
        r->volumes.items[i] = sizes->items[i];
        r->volumes.items[i].name = arena_strdup(&r->arena, sizes->items[i].name);
    }
    r->state_dir = arena_strdup(&r->arena, ag->o.state_dir);
    r->volumes_folder = arena_printf(&r->arena, "%s/volumes", folders[0]);
    r->logs_folder = arena_printf(&r->arena, "%s/containers", folders[0]);
    r->places = arena_array(&r->arena, folder_count + mirror_count + 2, sizeof(*r->places));
    for (size_t i = 0; i < folder_count; i++)
        add_place(r, folders[i], "");
    add_place(r, r->volumes_folder, "");
    add_place(r, r->state_dir, "");
    for (size_t i = 0; i < mirror_count; i++) {
        CLEANUP_FREE char *root = mirrors_path(ag->mirrors, mirrors[i].s);

        (void)statvfs(root, &add_place(r, "", mirrors[i].s)->fs);
    }
}

static void on_round_ended(void *ctx)
{
    struct round *r = ctx;
    struct outlook *o = r->ag->outlook;
    const bool has_samples = r->places != NULL;

    o->job = NULL;
    description_set_reboot(r->ag->description, r->reboot.since_ns, r->reboot.reason);
    if (r->error.message[0] != '\0' && (o->last == NULL || o->last->error.message[0] == '\0'))
        log_warn("disk.history", "error=\"%s\" next=retry", r->error.message);
    round_free(has_samples ? o->last : r);
    o->last = has_samples ? r : o->last;
}

static void tick(void *ctx, uint64_t now_ms)
{
    struct agent *ag = ctx;
    struct outlook *o = ag->outlook;
    const uint32_t hour_ms = ag->o.forecast_hour_ms ?: FORECAST_HOUR_MS;
    const uint32_t sample_ms = MAX(hour_ms / SAMPLES_PER_HOUR, (uint32_t)SAMPLE_MS_MIN);

    loop_timer_set(ag->loop, &o->timer, now_ms + MIN(sample_ms, (uint32_t)TICK_MS), tick, ag);
    if (o->job != NULL)
        return;
    struct round *r = xcalloc(1, sizeof(*r));

    *r = (struct round){ .ag = ag, .hour_ms = hour_ms, .sample_ms = sample_ms };
    if (now_ms >= o->sample_due_ms && ag->ids->member &&
        images_engine_folder(ag->images)[0] != '\0') {
        o->sample_due_ms = now_ms + sample_ms;
        list_places(ag, r);
    }
    o->job = job_launch(ag->loop, run_round, on_round_ended, r, NULL);
    if (o->job == NULL)
        round_free(r);
}

static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    const struct round *r = ag->outlook->last;

    for (size_t i = 0; r != NULL && i < r->result.n_forecasts; i++)
        LIST_ADD(a, health->n_forecasts, health->forecasts, r->result.forecasts[i]);
}

static void init(struct agent *ag)
{
    /* The first description must not say that no reboot is needed before that is known. */
    const struct reboot_need need = reboot_find_own_need();

    description_set_reboot(ag->description, need.since_ns, need.reason);
    ag->outlook = xcalloc(1, sizeof(*ag->outlook));
    loop_timer_set(ag->loop, &ag->outlook->timer, loop_now_ms(ag->loop) + TICK_MS, tick, ag);
}

static void deinit(struct agent *ag)
{
    loop_timer_cancel(ag->loop, &ag->outlook->timer);
    if (ag->outlook->job != NULL)
        job_abandon(ag->outlook->job, 0, round_free);
    round_free(ag->outlook->last);
    free(ag->outlook);
}

const struct agent_part agent_outlook_part = {
    .init = init,
    .deinit = deinit,
    .fill_heartbeat = fill_heartbeat,
};
