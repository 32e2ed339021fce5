/* Samples this host's file systems and mounted mirrors every minute, and lists their forecasts in
 * heartbeats. A job does all I/O, and the histories are only in files. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/images/space/images.h"
#include "agentd/mirrors/mirrors.h"
#include "agentd/outlook/core/forecast.h"
#include "agentd/volumes/inventory.h"
#include "common/folder.h"
#include "common/hash.h"
#include "common/linux/job.h"
#include "common/log.h"
#include "common/message.h"
#include "common/utf8.h"

#define FILE_NAME "disk-history"
enum { SAMPLES_PER_HOUR = 60, TICK_MS_MIN = 250, FIRST_TICK_MS = 2000 };
enum { BLOCK_BYTES = 512, HOURS_LEFT_MAX = 10 * 365 * 24 };

struct place {
    const char *folder, *mirror_id, *file;
    dev_t device;
};

/* Belongs to its job while that runs. */
struct round {
    struct arena arena;
    struct outlook *outlook;
    uint32_t hour_ms, tick_ms;
    struct place *places;
    size_t place_count;
    const char *volumes_folder, *logs_folder;
    struct volume_list volumes;
    Skep__NodeHealth result;
    struct err error;
};

struct outlook {
    struct loop_timer timer;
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
    if (p->device == device_of(r->logs_folder))
        s->users[s->user_count++] =
            (struct disk_user){ FORECAST_LOGS, bytes_below(r->logs_folder, 2) };
}

/* The file is overwritten in place, which also works on a full disk. */
static void extend_history(struct round *r, const struct place *p, const struct disk_sample *s,
                           Skep__DiskForecast *d)
{
    CLEANUP_CLOSE int fd = open(p->file, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    CLEANUP_FREE struct history *h = xcalloc(1, sizeof(*h));
    struct forecast f;

    if (fd >= 0 && pread(fd, h, sizeof(*h), 0) != (ssize_t)sizeof(*h))
        h->format = 0;
    size_t size = history_add(h, s, &f);

    if (fd < 0 || pwrite(fd, h, size, 0) < 0)
        (void)err_errno(&r->error, errno, "cannot write %s", p->file);
    d->bytes_per_day = (uint64_t)MIN(f.bytes_per_hour * 24 * FORECAST_HOUR_MS / r->hour_ms, 0x1p62);
    d->full_in_s = (uint64_t)(MIN(f.hours_left, (double)HOURS_LEFT_MAX) * r->hour_ms / 1000);
    d->filling = f.is_filling;
    if (strcmp(f.grower, FORECAST_LOGS) == 0) {
        d->grower = SKEP__DISK_FORECAST__GROWER__LOGS;
    } else if (f.grower[0] != '\0') {
        d->grower = SKEP__DISK_FORECAST__GROWER__VOLUME;
        d->volume = utf8_clean_head(&r->arena, f.grower, FORECAST_NAME_BYTES);
    }
}

static void sample_places(void *ctx, struct job *job)
{
    struct round *r = ctx;
    struct statvfs fs;

    (void)job; /* it is short, unless it cannot be canceled */
    for (struct place *p = r->places; p < r->places + r->place_count; p++) {
        /* The descriptor keeps a mirror mounted until its file is written. */
        CLEANUP_CLOSE int fd = open(p->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        const struct place *first = r->places;
        const bool is_mirror = p->mirror_id[0] != '\0';

        if (fd < 0 || fstatvfs(fd, &fs) < 0 || fs.f_blocks == 0)
            continue;
        p->device = device_of(p->folder);
        while (first->device != p->device)
            first++;
        if (first != p ||
            (is_mirror && p->device == device_of(arena_printf(&r->arena, "%s/..", p->folder))))
            continue;
        struct disk_sample s = { .seconds = r->tick_ms * 3600 / r->hour_ms,
                                 .used_bytes = (uint64_t)(fs.f_blocks - fs.f_bfree) * fs.f_frsize,
                                 .free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize };
        Skep__DiskForecast *d = MESSAGE_NEW(&r->arena, disk_forecast);

        d->folder = utf8_clean_head(&r->arena, is_mirror ? "" : p->folder, FORECAST_NAME_BYTES);
        d->mirror_id = (char *)p->mirror_id;
        d->size_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
        d->free_bytes = s.free_bytes;
        list_users(r, p, &s);
        extend_history(r, p, &s, d);
        LIST_ADD(&r->arena, r->result.n_forecasts, r->result.forecasts, d);
    }
}

/* ---- on the loop ---- */

static void add_folder(struct round *r, const char *folder, const char *state_dir)
{
    r->places[r->place_count++] =
        (struct place){ .folder = arena_strdup(&r->arena, folder),
                        .mirror_id = "",
                        .file = arena_printf(&r->arena, "%s/" FILE_NAME "-%016llx", state_dir,
                                             (unsigned long long)hash_str(folder, 0)) };
}

/* A mirror has its history on itself, so that the other host continues it after a failover. */
static void list_places(struct agent *ag, struct round *r)
{
    struct id mirrors[MIRRORS_MAX];
    size_t folder_count = 0, mirror_count = mirrors_list_usable(ag->mirrors, mirrors);
    char *const *folders = images_folders(ag->images, &folder_count);

    r->volumes_folder = arena_printf(&r->arena, "%s/volumes", folders[0]);
    r->logs_folder = arena_printf(&r->arena, "%s/containers", folders[0]);
    r->places = arena_array(&r->arena, folder_count + mirror_count + 2, sizeof(*r->places));
    for (size_t i = 0; i < folder_count; i++)
        add_folder(r, folders[i], ag->o.state_dir);
    add_folder(r, r->volumes_folder, ag->o.state_dir);
    add_folder(r, ag->o.state_dir, ag->o.state_dir);
    for (size_t i = 0; i < mirror_count; i++) {
        CLEANUP_FREE char *root = mirrors_path(ag->mirrors, mirrors[i].s);

        if (!mirrors_is_frozen(ag->mirrors, mirrors[i].s))
            r->places[r->place_count++] =
                (struct place){ .folder = arena_strdup(&r->arena, root),
                                .mirror_id = arena_strdup(&r->arena, mirrors[i].s),
                                .file = arena_printf(&r->arena, "%s/" FILE_NAME, root) };
    }
}

static void on_sampled(void *ctx)
{
    struct round *r = ctx;
    struct outlook *o = r->outlook;

    if (r->error.message[0] != '\0' && (o->last == NULL || o->last->error.message[0] == '\0'))
        log_warn("disk.history", "error=\"%s\" next=retry", r->error.message);
    round_free(o->last);
    o->last = r;
    o->job = NULL;
}

static void tick(void *ctx, uint64_t now_ms)
{
    struct agent *ag = ctx;
    struct outlook *o = ag->outlook;
    const struct volume_list *sizes = inventory_sizes(ag->inventory);
    const uint32_t hour_ms = ag->o.forecast_hour_ms ?: FORECAST_HOUR_MS;
    const uint32_t tick_ms = MAX(hour_ms / SAMPLES_PER_HOUR, (uint32_t)TICK_MS_MIN);
    const bool is_ready = ag->ids->member && images_engine_folder(ag->images)[0] != '\0';

    loop_timer_set(ag->loop, &o->timer, now_ms + (is_ready ? tick_ms : FIRST_TICK_MS), tick, ag);
    if (!is_ready || o->job != NULL)
        return;
    struct round *r = xcalloc(1, sizeof(*r));

    *r = (struct round){ .outlook = o, .hour_ms = hour_ms, .tick_ms = tick_ms, .volumes = *sizes };
    r->volumes.items = arena_array(&r->arena, sizes->count + 1, sizeof(*sizes->items));
    for (size_t i = 0; i < sizes->count; i++) {
        r->volumes.items[i] = sizes->items[i];
        r->volumes.items[i].name = arena_strdup(&r->arena, sizes->items[i].name);
    }
    list_places(ag, r);
    o->job = job_launch(ag->loop, sample_places, on_sampled, r, NULL);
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
    ag->outlook = xcalloc(1, sizeof(*ag->outlook));
    loop_timer_set(ag->loop, &ag->outlook->timer, loop_now_ms(ag->loop) + FIRST_TICK_MS, tick, ag);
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
