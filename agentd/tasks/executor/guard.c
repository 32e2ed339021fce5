#include "agentd/tasks/executor/guard.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "agentd/tasks/core/volume.h"
#include "common/buf.h"
#include "common/text.h"

enum { TABLE_BYTES_MAX = 64 << 20, DEVICE_BYTES = 24, GUARD_ALLOWED_MAX = 4 };

struct mount { /* a line of proc(5)'s mountinfo; unescaped */
    uint64_t id, parent;
    const char *device; /* "8:1" */
    const char *root;   /* the mounted path within the file system */
    const char *point;
    const char *type, *source, *options;
};

struct table {
    struct buf text;
    struct mount *mounts;
    size_t count;
};

struct place {               /* the file system location that a path resolves to */
    char *device;            /* the file system's device number: "8:1" */
    char *path;              /* the path within that file system */
    char *name;              /* on this host */
    bool is_mirror;          /* the whole file system of one */
    bool is_disk;            /* the path is a block device */
    char disk[DEVICE_BYTES]; /* its number, else that of the file system's disk; "" = none */
};

struct guard {
    struct table host;
    struct place *guarded;
    size_t count;
};

/* ---- mountinfo ---- */

/* Decodes octal escapes such as \040. */
static void unescape(char *text)
{
    char *to = text;

    for (const char *at = text; *at != '\0'; to++) {
        bool octal = at[0] == '\\' && at[1] >= '0' && at[1] <= '3' && at[2] >= '0' &&
                     at[2] <= '7' && at[3] >= '0' && at[3] <= '7';

        *to = octal ? (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0')) : *at;
        at += octal ? 4 : 1;
    }
    *to = '\0';
}

/* Parses a line of mountinfo: id parent device root point options [tags ...] - type source
 * options */
static bool parse_line(char *line, struct mount *ret)
{
    const char *fields[6], *rest[3] = { "", "", "" };
    char *save = NULL, *word = strtok_r(line, " ", &save);
    size_t i = 0;

    for (; word != NULL && i < ARRAY_LEN(fields); word = strtok_r(NULL, " ", &save), i++) {
        unescape(word);
        fields[i] = word;
    }
    if (i < ARRAY_LEN(fields) || text_parse_u64(fields[0], &ret->id, NULL) < 0 ||
        text_parse_u64(fields[1], &ret->parent, NULL) < 0)
        return false;
    while (word != NULL && strcmp(word, "-") != 0)
        word = strtok_r(NULL, " ", &save);
    for (i = 0; i < ARRAY_LEN(rest) && (word = strtok_r(NULL, " ", &save)) != NULL; i++) {
        unescape(word);
        rest[i] = word;
    }
    ret->device = fields[2];
    ret->root = fields[3];
    ret->point = fields[4];
    ret->type = rest[0];
    ret->source = rest[1];
    ret->options = rest[2];
    return true;
}

static struct table table_read(const char *path)
{
    struct table t = { .text = BUF_INIT(TABLE_BYTES_MAX) };
    char *save = NULL;
    size_t lines = 1;

    if (buf_read_file(&t.text, path, NULL) < 0 || t.text.size == 0)
        return t;
    for (size_t i = 0; i < t.text.size; i++)
        lines += t.text.data[i] == '\n';
    t.mounts = xcalloc(lines, sizeof(*t.mounts));
    for (char *line = strtok_r((char *)t.text.data, "\n", &save); line != NULL;
         line = strtok_r(NULL, "\n", &save))
        t.count += parse_line(line, &t.mounts[t.count]);
    return t;
}

static void table_free(struct table *t)
{
    free(t->mounts);
    buf_deinit(&t->text);
}

/* ---- places ---- */

/* True when path is dir or lies below it. Both are absolute and resolved. */
static bool is_within(const char *path, const char *dir)
{
    size_t size = strlen(dir);

    if (strcmp(dir, "/") == 0)
        return true;
    return strncmp(path, dir, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

static void place_free(struct place *p)
{
    free(p->device);
    free(p->path);
    free(p->name);
}

static const struct mount *mount_of(const struct table *t, int fd)
{
    CLEANUP_FREE char *path = xasprintf("/proc/self/fdinfo/%d", fd);
    CLEANUP_BUF struct buf text = BUF_INIT(4096);
    const char *at;
    uint64_t id;

    if (buf_read_file(&text, path, NULL) < 0 || (at = strstr(buf_str(&text), "mnt_id:")) == NULL ||
        sscanf(at, "mnt_id: %" SCNu64, &id) != 1)
        return NULL;
    for (size_t i = 0; i < t->count; i++)
        if (t->mounts[i].id == id)
            return &t->mounts[i];
    return NULL;
}

/* Joins "/a" and "/b/c" to "/a/b/c"; "/" counts as empty. The result is malloc'ed. */
static char *join(const char *root, const char *rest)
{
    root = strcmp(root, "/") == 0 ? "" : root;
    rest = strcmp(rest, "/") == 0 ? "" : rest;
    return root[0] == '\0' && rest[0] == '\0' ? xstrdup("/") : xasprintf("%s%s", root, rest);
}

/* Resolves a path to its place. Returns false when the path does not exist or leads into another
 * process's mounts, which the engine cannot mount either. */
static bool locate(const struct table *t, const char *path, struct place *ret)
{
    CLEANUP_CLOSE int fd = open(path, O_PATH | O_CLOEXEC);
    CLEANUP_FREE char *link = xasprintf("/proc/self/fd/%d", fd);
    char name[PATH_MAX] = "";
    struct stat st, source;

    if (fd < 0 || fstat(fd, &st) < 0 || readlink(link, name, sizeof(name) - 1) < 0)
        return false;
    const struct mount *m = mount_of(t, fd);
    if (m == NULL || !is_within(name, m->point))
        return false;
    *ret = (struct place){ .device = xstrdup(m->device),
                           .path = join(m->root,
                                        name + (strcmp(m->point, "/") == 0 ? 0 : strlen(m->point))),
                           .name = xstrdup(name),
                           .is_disk = S_ISBLK(st.st_mode) };
    if (!ret->is_disk && (m->source[0] != '/' || stat(m->source, &source) < 0))
        return true;
    const dev_t disk = ret->is_disk ? st.st_rdev : source.st_rdev;
    if (ret->is_disk || S_ISBLK(source.st_mode))
        (void)snprintf(ret->disk, sizeof(ret->disk), "%u:%u", major(disk), minor(disk));
    return true;
}

/* Tells whether a path in the file system of p lies among the files of a mirror's volume. */
static bool is_in_volume(const struct place *p, const char *path)
{
    static const char volumes[] = "/volumes/";

    if (!p->is_mirror || strncmp(path, volumes, strlen(volumes)) != 0)
        return false;
    const char *inner = strchr(path + strlen(volumes), '/');

    return inner != NULL && is_within(inner, "/_data");
}

/* Returns whether a path in a file system lies above or below a guarded place. A mount above
 * exposes the whole place, and one below exposes a part of it. */
static bool is_guarded(const struct guard *g, const char *device, const char *path)
{
    for (size_t i = 0; i < g->count; i++)
        if (strcmp(g->guarded[i].device, device) == 0 && !is_in_volume(&g->guarded[i], path) &&
            (is_within(g->guarded[i].path, path) || is_within(path, g->guarded[i].path)))
            return true;
    return false;
}

/* ---- the guard ---- */

struct guard *guard_new(const char *const *paths, size_t count)
{
    struct guard *g = xcalloc(1, sizeof(*g));

    g->host = table_read("/proc/self/mountinfo");
    g->guarded = xcalloc(count + 1, sizeof(*g->guarded));
    for (size_t i = 0; i < count; i++)
        g->count += locate(&g->host, paths[i], &g->guarded[g->count]);
    return g;
}

/* Asks only the table of mounts, because a mirror may be frozen. */
void guard_add_mirrors(struct guard *g, const char *folder)
{
    CLEANUP_FREE char *resolved = realpath(folder, NULL);

    for (size_t i = 0; resolved != NULL && i < g->host.count; i++) {
        const struct mount *m = &g->host.mounts[i];

        if (!is_within(m->point, resolved) || strcmp(m->point, resolved) == 0)
            continue;
        g->guarded = xrealloc_array(g->guarded, g->count + 1, sizeof(*g->guarded));
        g->guarded[g->count++] = (struct place){ .device = xstrdup(m->device),
                                                 .path = xstrdup(m->root),
                                                 .name = xstrdup(m->point),
                                                 .is_mirror = true };
    }
}

void guard_free(struct guard *g)
{
    if (g == NULL)
        return;
    for (size_t i = 0; i < g->count; i++)
        place_free(&g->guarded[i]);
    free(g->guarded);
    table_free(&g->host);
    free(g);
}

static bool is_guarded_disk(const struct guard *g, const char *disk)
{
    for (size_t i = 0; i < g->count; i++)
        if (strcmp(g->guarded[i].disk, disk) == 0 || strcmp(g->guarded[i].device, disk) == 0)
            return true;
    return false;
}

bool guard_covers(const struct guard *g, const char *path)
{
    struct place p;
    bool covers;

    if (!locate(&g->host, path, &p))
        return false;
    covers = p.is_disk ? is_guarded_disk(g, p.disk) : is_guarded(g, p.device, p.path);
    for (size_t i = 0; i < g->count; i++)
        covers |= g->guarded[i].is_mirror && is_within(p.name, g->guarded[i].name);
    /* A bind mount includes the mounts below it. */
    for (size_t i = 0; i < g->host.count && !covers && !p.is_disk; i++) {
        const struct mount *m = &g->host.mounts[i];

        covers = is_within(m->point, p.name) && is_guarded(g, m->device, m->root);
    }
    place_free(&p);
    return covers;
}

/* ---- what a process has ---- */

/* Returns the parent mount of m, or NULL for the root. */
static const struct mount *parent_of(const struct table *t, const struct mount *m)
{
    for (size_t i = 0; i < t->count; i++)
        if (t->mounts[i].id == m->parent && &t->mounts[i] != m)
            return &t->mounts[i];
    return NULL;
}

/* Returns whether another mount hides a path within mount i, by being mounted on i or over the
 * mount point of i or of an ancestor. The table's order and names do not tell: a later mount on the
 * host propagates into a container's copy of / underneath whatever covers that place. */
static bool is_covered(const struct table *t, size_t i, const char *path)
{
    const struct mount *from = NULL, *m = &t->mounts[i];

    for (size_t depth = 0; m != NULL && depth < t->count; depth++) {
        for (size_t k = 0; k < t->count; k++) {
            const struct mount *on = &t->mounts[k];

            if (on->parent == m->id && on != from && on != m && is_within(path, on->point))
                return true;
        }
        from = m;
        path = m->point;
        m = parent_of(t, m);
    }
    return false;
}

/* Returns whether mount i of a process shows a guarded place. */
static bool is_exposed(const struct guard *g, const struct table *t, size_t i)
{
    const struct mount *m = &t->mounts[i];

    for (size_t k = 0; k < g->count; k++) {
        const struct place *p = &g->guarded[k];
        bool within = is_within(m->root, p->path);

        if (strcmp(p->device, m->device) != 0 || !(within || is_within(p->path, m->root)) ||
            is_in_volume(p, m->root))
            continue;
        /* With the storage drivers vfs and btrfs, a container's root is a folder among the layers.
         */
        if (within && strcmp(m->point, "/") == 0)
            continue;
        size_t skip = within ? strlen(p->path) : strcmp(m->root, "/") == 0 ? 0 : strlen(m->root);
        CLEANUP_FREE char *path = join(m->point, p->path + skip);

        if (!is_covered(t, i, path))
            return true;
    }
    return false;
}

struct layers {
    const struct guard *guard;
    const struct table *table;
    size_t mount; /* index of the overlayfs mount in table */
    bool exposed;
};

static void look_at_layer(void *ctx, const char *path)
{
    struct layers *l = ctx;
    const struct guard *g = l->guard;
    const struct mount *m = &l->table->mounts[l->mount];
    CLEANUP_FREE char *shown =
        join(path, m->root); /* a bind mount shows only a part of the layer */
    bool below = false;

    if (!guard_covers(g, path))
        return;
    for (size_t i = 0; i < g->count; i++) {
        if (!is_within(g->guarded[i].name, path))
            continue;
        below = true;
        l->exposed |=
            strcmp(shown, g->guarded[i].name) != 0 && is_within(shown, g->guarded[i].name);
        if (!is_within(g->guarded[i].name, shown))
            continue;
        CLEANUP_FREE char *at =
            join(m->point, g->guarded[i].name + (strcmp(shown, "/") == 0 ? 0 : strlen(shown)));

        l->exposed |= !is_covered(l->table, l->mount, at);
    }
    l->exposed |= !below;
}

/* Returns whether mount i is an overlayfs whose layers expose a guarded place. An overlayfs has its
 * own device number, so only its options name the layers. Skips the container's root, whose layers
 * are the engine's. */
static bool has_guarded_layers(const struct guard *g, const struct table *t, size_t i)
{
    const struct mount *m = &t->mounts[i];
    const struct volume_options o = { .type = "overlay", .device = "", .o = m->options };
    struct layers l = { g, t, i, false };

    if (strcmp(m->type, "overlay") == 0 && strcmp(m->point, "/") != 0 &&
        !is_covered(t, i, m->point))
        volume_paths(&o, look_at_layer, &l);
    return l.exposed;
}

char *guard_find(const struct guard *g, int32_t pid, const char *const *allowed)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%" PRId32 "/mountinfo", pid);
    struct table t = table_read(path);
    struct place own[GUARD_ALLOWED_MAX];
    size_t own_count = 0;
    char *found = NULL;

    for (; *allowed != NULL && own_count < ARRAY_LEN(own); allowed++)
        own_count += locate(&g->host, *allowed, &own[own_count]);
    for (size_t i = 0; i < t.count && found == NULL; i++) {
        const struct mount *m = &t.mounts[i];
        bool is_own = false;

        for (size_t k = 0; k < own_count; k++)
            is_own |= strcmp(own[k].device, m->device) == 0 && is_within(m->root, own[k].path);
        if (!is_own && (is_exposed(g, &t, i) || has_guarded_layers(g, &t, i)))
            found = xstrdup(m->point);
    }
    while (own_count > 0)
        place_free(&own[--own_count]);
    table_free(&t);
    return found;
}
