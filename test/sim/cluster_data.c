#include "test/sim/cluster_data.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/assert.h"

struct write {
    size_t previous;
    uint64_t replica;
};

void data_deinit(struct data *m)
{
    free(m->writes);
    free(m->named);
}

void data_broken(struct data *m, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (m->broken[0] == '\0')
        (void)vsnprintf(m->broken, sizeof(m->broken), format, args);
    va_end(args);
}

struct truth *data_truth(const struct data *m, const char *name)
{
    struct truth *t = (struct truth *)m->truths;

    while (t->name[0] != '\0' && strcmp(t->name, name) != 0)
        t++;
    ASSERT(t < m->truths + DATA_NAMES_MAX - 1);
    if (t->name[0] == '\0')
        (void)snprintf(t->name, sizeof(t->name), "%s", name);
    return t;
}

/* ---- folders ---- */

static bool is_named(const struct folder *f, const char *volume, const char *copy)
{
    return f->volume[0] == volume[0] && strcmp(f->volume, volume) == 0 &&
           strcmp(f->copy.s, copy) == 0;
}

struct folder *disk_find(const struct disk *disk, const char *volume, const char *copy)
{
    const struct folder *mirrored = NULL;

    for (const struct folder *f = disk->folders; f < disk->folders + DATA_FOLDERS_MAX; f++) {
        if (!is_named(f, volume, copy))
            continue;
        if (f->mirror.s[0] == '\0')
            return (struct folder *)f;
        mirrored = f;
    }
    return (struct folder *)mirrored;
}

struct folder *disk_find_on(const struct disk *disk, const char *mirror, const char *volume,
                            const char *copy)
{
    for (const struct folder *f = disk->folders; f < disk->folders + DATA_FOLDERS_MAX; f++) {
        if (is_named(f, volume, copy) && strcmp(f->mirror.s, mirror) == 0)
            return (struct folder *)f;
    }
    return NULL;
}

struct folder *disk_add_on(struct disk *disk, const char *mirror, const char *volume,
                           const char *copy)
{
    struct folder *f = disk_find_on(disk, mirror, volume, copy);

    if (f == NULL) {
        f = disk_find(disk, "", "");
        ASSERT(f != NULL);
        *f = (struct folder){ .copy = id_from_str(copy),
                              .mirror = id_from_str(mirror),
                              .incomplete = copy[0] != '\0' };
        (void)snprintf(f->volume, sizeof(f->volume), "%s", volume);
    }
    return f;
}

struct folder *disk_find_or_add(struct disk *disk, const char *volume, const char *copy)
{
    struct folder *f = disk_find(disk, volume, copy);

    return f != NULL ? f : disk_add_on(disk, "", volume, copy);
}

Skep__FoundMark folder_mark(const struct folder *f)
{
    Skep__FoundMark found = SKEP__FOUND_MARK__INIT;

    found.identity = (char *)f->content.identity.s;
    found.generation = f->content.generation;
    found.empty = !f->content.has_files;
    found.other_folder = f->other_inode;
    return found;
}

/* ---- writes ---- */

static bool includes(const struct data *m, size_t last_write, size_t write)
{
    while (last_write > write)
        last_write = m->writes[last_write].previous;
    return last_write == write;
}

static void check_writer(struct data *m, struct truth *t, const struct folder *f, const char *host)
{
    if (t->writer != NULL && strcmp(t->writer, host) != 0)
        data_broken(m, "V2: %s is in use on %s and on %s", f->volume, t->writer, host);
    /* A clone of a failover's source has all writes of its target, and those that were given up. */
    const bool has_all = f->cloned ? includes(m, f->content.last_write, t->last_write)
                                   : f->content.last_write == t->last_write;

    if (!has_all && !t->takes_any && !m->trusting)
        data_broken(m, "V1: %s is used on %s without its last writes", f->volume, host);
    t->takes_any = t->takes_any && f->content.last_write == t->last_write;
    t->writer = host;
}

void data_write(struct data *m, struct folder *f, const char *host, uint64_t replica)
{
    struct truth *t = data_truth(m, f->volume);
    size_t previous = f->content.last_write;

    if (previous != 0 && m->writes[previous].replica != replica && !(replica == 1 && t->takes_any))
        data_broken(m, "V1: a replica uses the volume %s of another on %s", f->volume, host);
    if (++m->write_count >= m->write_capacity) {
        m->write_capacity = 2 * m->write_count;
        m->writes = xrealloc_array(m->writes, m->write_capacity, sizeof(*m->writes));
    }
    m->writes[m->write_count] = (struct write){ previous, replica };
    if (replica == 1 && !f->left) {
        check_writer(m, t, f, host);
        t->last_write = m->write_count;
    }
    f->content.last_write = m->write_count;
    f->content.has_files = !t->keeps_no_file;
}

void data_give_to_first_replica(struct data *m, const struct folder *f)
{
    if (f->content.last_write != 0)
        m->writes[f->content.last_write].replica = 1;
}

static bool disk_has(const struct data *m, const struct disk *disk, const char *name, size_t write)
{
    for (const struct folder *f = disk->folders; f < disk->folders + DATA_FOLDERS_MAX; f++) {
        if (strcmp(f->volume, name) == 0 && includes(m, f->content.last_write, write))
            return true;
    }
    return false;
}

void data_replace(struct data *m, struct folder *f, struct content with)
{
    enum { PROOF_MS = 3000, DAY_MS = 24 * 3600 * 1000 };
    const struct truth *t = data_truth(m, f->volume);
    size_t write = f->content.last_write;
    bool harmless = m->trusting || write <= t->given_up || includes(m, with.last_write, write);

    /* "A host that loses its data in the seconds after that proof is noticed too late"
     * (docs/limits.md). */
    harmless |= t->proven_ms + PROOF_MS > m->now_ms && includes(m, t->proven, write);
    /* "Otherwise the copy is set aside for a day [...]. It stays longer while the volume is out of
     * reach" (the same page). */
    harmless |= f->spared_ms != 0 && t->proven_ms >= f->spared_ms + DAY_MS;
    f->content = with;
    for (size_t i = 0; i < m->named_count && !harmless; i++)
        harmless = id_equal(&m->named[i], &f->copy);
    for (size_t i = 0; i < DISKS_HOSTS && !harmless; i++)
        harmless = disk_has(m, &m->disks[i], f->volume, write) ||
                   disk_has(m, &m->unmounted[i], f->volume, write);
    /* A mirror that is mounted here is among the disks, and may just have been changed. */
    for (const struct folder *o = m->mirrored.folders;
         o < m->mirrored.folders + DATA_FOLDERS_MAX && !harmless; o++)
        harmless = strcmp(o->volume, f->volume) == 0 && !id_equal(&o->mirror, &f->mirror) &&
                   includes(m, o->content.last_write, write);
    if (!harmless)
        data_broken(m, "V4: copy %s of %s is destroyed with writes that exist nowhere else",
                    f->copy.s, f->volume);
}

void data_name_for_removal(struct data *m, const char *copy)
{
    m->named = xrealloc_array(m->named, m->named_count + 1, sizeof(*m->named));
    m->named[m->named_count++] = id_from_str(copy);
}

bool data_has_better(const struct data *m, const char *name, const struct folder *f)
{
    for (size_t i = 0; i < DISKS_HOSTS; i++) {
        for (size_t k = 0; k < DATA_FOLDERS_MAX && m->reachable[i]; k++) {
            size_t write = m->disks[i].folders[k].content.last_write;

            /* "A failover may also take a copy although a clone of the same generation has later
             * writes" (docs/limits.md). */
            if (f != NULL && m->disks[i].folders[k].cloned &&
                m->disks[i].folders[k].content.generation == f->content.generation)
                continue;
            if (write != 0 && !m->disks[i].folders[k].left &&
                includes(m, data_truth(m, name)->last_write, write) &&
                (f == NULL || !includes(m, f->content.last_write, write)))
                return true;
        }
    }
    return false;
}
