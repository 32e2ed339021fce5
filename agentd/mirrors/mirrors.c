/* Keeps the list of this host's disks, and looks at the kernel's state for them. Reading /proc/drbd
 * five times a second costs less than a program that waits for events, and can miss nothing. */
#include "agentd/mirrors/internal.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "agentd/session/core/plain.h"
#include "common/message.h"
#include "common/model/mirror.h"

enum { POLL_MS = 200, IDLE_MS = 1000, SURVEY_MS = 10 * 1000, ROOM_STEPS = 16 };

/* ---- the list ---- */

static struct disk *disk_named(struct mirrors *m, const char *id)
{
    for (size_t i = 0; i < m->count; i++)
        if (strcmp(m->disks[i]->id.s, id) == 0)
            return m->disks[i];
    if (m->count == MIRRORS_MAX)
        return NULL;
    (void)pthread_mutex_lock(&m->lock);
    m->disks[m->count++] = disk_new(m, id);
    (void)pthread_mutex_unlock(&m->lock);
    return m->disks[m->count - 1];
}

static void name_mirror(struct disk *d, const Skep__MirrorAssignment *a)
{
    (void)pthread_mutex_lock(&d->mirrors->lock);
    d->mirror = id_from_str(a->id);
    (void)pthread_mutex_unlock(&d->mirrors->lock);
}

static void forget_empty_disks(struct mirrors *m)
{
    size_t kept = 0;

    (void)pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < m->count; i++) {
        struct disk *d = m->disks[i];

        if (d->given == NULL && d->record.assignment == NULL && !d->found.has_files &&
            disk_is_down(d))
            disk_free(d);
        else
            m->disks[kept++] = d;
    }
    m->count = kept;
    (void)pthread_mutex_unlock(&m->lock);
}

static bool are_all_down(const struct mirrors *m)
{
    for (size_t i = 0; i < m->count; i++)
        if (!disk_is_down(m->disks[i]))
            return false;
    return true;
}

/* ---- surveys ---- */

/* Every change is a write on the managers, so the figure stays while it is a little too low. */
static uint64_t room_in_steps(uint64_t told, uint64_t room)
{
    return told <= room && room - told <= room / ROOM_STEPS * 2 ? told : room - room / ROOM_STEPS;
}

static void adopt_disks(struct mirrors *m, struct survey *s)
{
    free(m->folder);
    m->folder = TAKE_PTR(s->folder);
    for (size_t i = 0; i < s->count; i++) {
        struct disk *d = disk_named(m, s->disks[i].id.s);

        if (d == NULL)
            continue;
        d->record = s->disks[i].record;
        s->disks[i].record.assignment = NULL;
        d->found = s->disks[i].found;
        d->failed = d->record.failed;
        if (d->record.assignment == NULL)
            continue;
        name_mirror(d, d->record.assignment);
        m->guards_tunnels |= d->record.assignment->encrypted && d->found.data_loop >= 0;
    }
    m->has_disks = true;
    m->synced = s->count == 0;
}

static void survey_done(void *survey)
{
    struct survey *s = survey;
    struct mirrors *m = s->mirrors;
    uint64_t room_bytes = room_in_steps(m->support.room_bytes, s->room_bytes);

    m->survey = NULL;
    m->synced |= s->syncs;
    m->has_news |= s->lists_disks || s->syncs || room_bytes != m->support.room_bytes ||
                   strcmp(m->lack, s->lack.message) != 0 ||
                   strcmp(m->next_kernel.lack, s->next_kernel.lack) != 0;
    m->next_kernel = s->next_kernel;
    m->support.room_bytes = room_bytes;
    m->support.large_sectors = s->large_sectors;
    plain_format(m->lack, sizeof(m->lack), "%s", s->lack.message);
    if (s->lists_disks)
        adopt_disks(m, s);
    for (size_t i = 0; i < m->count; i++)
        tunnel_follow_path(m->disks[i]->record.assignment, &m->disks[i]->found);
    survey_free(s);
    mirrors_wake(m);
}

static void start_survey(struct mirrors *m, uint64_t now_ms)
{
    struct survey *s = xcalloc(1, sizeof(*s));

    s->mirrors = m;
    s->folder = xstrdup(m->folder);
    s->run = xstrdup(m->run);
    s->next_kernel = m->next_kernel;
    s->lists_disks = !m->has_disks;
    s->syncs = m->has_disks && !m->synced;
    s->job = job_launch(m->o.loop, survey_run, survey_done, s, NULL);
    m->survey_ms = now_ms + SURVEY_MS;
    if (s->job != NULL)
        m->survey = s;
    else
        survey_free(s);
}

/* ---- driving ---- */

static void drive_disks(struct mirrors *m, uint64_t now_ms)
{
    CLEANUP_BUF struct buf proc = BUF_INIT(PROC_BYTES_MAX);
    /* Without the module there is no device. After any other failure, nothing is known. */
    int rc = m->count > 0 ? buf_read_file(&proc, DRBD_PROC, NULL) : 0;

    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return;
    for (size_t i = 0; i < m->count; i++)
        m->has_news |= disk_drive(m->disks[i], buf_str(&proc), now_ms);
    forget_empty_disks(m);
    if (m->guards_tunnels && are_all_down(m))
        m->guards_tunnels = tunnel_guard(false, NULL) < 0;
    (void)pthread_mutex_lock(&m->lock);
    m->known = true;
    (void)pthread_mutex_unlock(&m->lock);
}

static bool sync_hangs(const struct mirrors *m)
{
    for (size_t i = 0; i < m->count && !m->synced; i++)
        if (m->disks[i]->hang.verdict == MIRROR_PROGRESS(HANGS))
            return true;
    return false;
}

/* No disk is driven yet, so a hang holds up all of them. Their statuses vouch for nothing. */
static void watch_sync(struct mirrors *m, uint64_t now_ms)
{
    if (sync_hangs(m))
        return;
    for (size_t i = 0; i < m->count; i++)
        if (m->disks[i]->record.assignment != NULL)
            counters_watch(m->disks[i], &(struct drbd_state){ 0 }, now_ms);
    for (size_t i = 0; i < m->count && sync_hangs(m); i++) {
        const struct side_facts f = { .stored = m->disks[i]->record.assignment,
                                      .has_files = true,
                                      .progress = MIRROR_PROGRESS(HANGS) };
        Skep__MirrorStatus status;

        if (side_status(&f, &status))
            m->disks[i]->status = (Skep__MirrorStatus *)message_clone(&status.base);
        m->has_news = true;
    }
}

static void tick(void *ctx, uint64_t now_ms)
{
    struct mirrors *m = ctx;

    if (m->folder == NULL)
        return;
    if (m->survey == NULL && (now_ms >= m->survey_ms || (m->has_disks && !m->synced)))
        start_survey(m, now_ms);
    if (m->synced)
        drive_disks(m, now_ms);
    else
        watch_sync(m, now_ms);
    uint64_t wait_ms = m->count == 0 ? SURVEY_MS : are_all_down(m) ? IDLE_MS : POLL_MS;

    if (!loop_timer_armed(&m->timer))
        loop_timer_set(m->o.loop, &m->timer, now_ms + wait_ms, tick, m);
    if (m->has_news) {
        m->has_news = false;
        m->o.on_status(m->o.ctx);
    }
}

void mirrors_wake(struct mirrors *m)
{
    loop_timer_set(m->o.loop, &m->timer, 0, tick, m);
}

/* ---- for the agent ---- */

void mirrors_set_engine_folder(struct mirrors *m, const char *path)
{
    if (m->folder != NULL || path == NULL || path[0] != '/')
        return;
    m->folder = xasprintf("%s/skep-mirrors", path);
    mirrors_wake(m);
}

static bool is_valid(const Skep__MirrorAssignment *a)
{
    return id_valid(a->id) && a->own != NULL && id_valid(a->own->disk_id) &&
           a->port <= UINT16_MAX && a->size_bytes <= INT64_MAX;
}

void mirrors_assign(struct mirrors *m, Skep__MirrorAssignment *const *list, size_t count)
{
    for (size_t i = 0; i < m->count; i++)
        message_free((ProtobufCMessage *)TAKE_PTR(m->disks[i]->given));
    for (size_t i = 0; i < count; i++) {
        struct disk *d = is_valid(list[i]) ? disk_named(m, list[i]->own->disk_id) : NULL;

        if (d == NULL || d->given != NULL)
            continue;
        d->given = (Skep__MirrorAssignment *)message_clone(&list[i]->base);
        name_mirror(d, list[i]);
    }
    (void)pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < m->count; i++) {
        const Skep__MirrorAssignment *a = m->disks[i]->given;

        m->disks[i]->active = a != NULL && a->active && a->formatted && !a->remove;
    }
    (void)pthread_mutex_unlock(&m->lock);
    m->is_leaving = m->is_outside = false;
    if (m->count > 0)
        mirrors_wake(m);
}

void mirrors_begin_leave(struct mirrors *m)
{
    mirrors_assign(m, NULL, 0);
    m->is_leaving = true;
}

void mirrors_leave(struct mirrors *m)
{
    mirrors_assign(m, NULL, 0);
    m->is_outside = true;
}

bool mirrors_shut_down(struct mirrors *m)
{
    if (!m->shuts_down)
        mirrors_wake(m);
    m->shuts_down = true;
    return are_all_down(m);
}

Skep__MirrorReport *mirrors_report(const struct mirrors *m, struct arena *a)
{
    Skep__MirrorReport *report = MESSAGE_NEW(a, mirror_report);

    for (size_t i = 0; i < m->count; i++)
        if (m->disks[i]->status != NULL)
            LIST_ADD(a, report->n_statuses, report->statuses,
                     (Skep__MirrorStatus *)message_clone_arena(a, &m->disks[i]->status->base));
    return (m->known || sync_hangs(m)) && (report->n_statuses > 0 || m->lack[0] == '\0') ? report
                                                                                         : NULL;
}

/* The last port is the least likely to have a DRBD that a probe could disturb. */
uint16_t mirrors_port_to_check(const struct mirrors *m, bool encrypted)
{
    for (size_t i = 0; i < m->count; i++)
        if (m->disks[i]->given != NULL && (bool)m->disks[i]->given->encrypted == encrypted)
            return MIRROR_PORT_FIRST + MIRROR_PORT_COUNT - 1;
    return 0;
}

const Skep__MirrorSupport *mirrors_support(const struct mirrors *m)
{
    return m->has_disks ? &m->support : NULL;
}

/* ---- for those who use the file systems ---- */

char *mirrors_path(const struct mirrors *m, const char *id)
{
    return xasprintf("%s/%s", m != NULL ? m->run : "/nonexistent", id);
}

static bool has_disk(struct mirrors *m, const char *id, bool frozen)
{
    bool found = false;

    if (m == NULL)
        return false;
    (void)pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < m->count && !found; i++)
        found = strcmp(m->disks[i]->mirror.s, id) == 0 &&
                (frozen ? m->disks[i]->frozen : m->disks[i]->usable);
    (void)pthread_mutex_unlock(&m->lock);
    return found;
}

bool mirrors_is_usable(struct mirrors *m, const char *id)
{
    return has_disk(m, id, false);
}

bool mirrors_is_frozen(struct mirrors *m, const char *id)
{
    return has_disk(m, id, true);
}

static size_t list_disks(struct mirrors *m, bool active, struct id *ret)
{
    size_t count = 0;

    if (m == NULL)
        return 0;
    (void)pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < m->count; i++)
        if (active ? m->disks[i]->active : m->disks[i]->usable)
            ret[count++] = m->disks[i]->mirror;
    (void)pthread_mutex_unlock(&m->lock);
    return count;
}

size_t mirrors_list_usable(struct mirrors *m, struct id *ret)
{
    return list_disks(m, false, ret);
}

size_t mirrors_list_active(struct mirrors *m, struct id *ret)
{
    return list_disks(m, true, ret);
}

bool mirrors_are_known(struct mirrors *m)
{
    if (m == NULL)
        return true;
    (void)pthread_mutex_lock(&m->lock);
    bool known = m->known;

    (void)pthread_mutex_unlock(&m->lock);
    return known;
}

/* ---- life ---- */

struct mirrors *mirrors_new(const struct mirrors_options *o)
{
    struct mirrors *m = xcalloc(1, sizeof(*m));
    CLEANUP_FREE char *link = xasprintf("%s/mirrors/disks", o->run_dir);
    char folder[PATH_MAX] = "";

    m->o = *o;
    m->run = xasprintf("%s/mirrors", o->run_dir);
    skep__mirror_support__init(&m->support);
    m->support.lack = m->lack;
    m->support.boot_lack = m->next_kernel.lack;
    m->support.proves = true;
    (void)pthread_mutex_init(&m->lock, NULL);
    if (readlink(link, folder, sizeof(folder) - 1) > 0) {
        m->folder = xstrdup(folder);
        mirrors_wake(m);
    }
    return m;
}

void mirrors_free(struct mirrors *m)
{
    if (m == NULL)
        return;
    loop_timer_cancel(m->o.loop, &m->timer);
    if (m->survey != NULL)
        job_abandon(m->survey->job, ABANDON_MS, survey_free);
    for (size_t i = 0; i < m->count; i++)
        disk_free(m->disks[i]);
    (void)pthread_mutex_destroy(&m->lock);
    free(m->folder);
    free(m->run);
    free(m);
}
