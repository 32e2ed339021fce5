/* Walks folders, and computes the digest by which two hosts compare them. Agents of different
 * versions compare digests, so its definition must not change. */
#include "agentd/volumes/copy/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agentd/volumes/copy/stamps.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/hash.h"

enum {
    DEPTH_MAX = 256, /* each level holds a descriptor and a buffer */
    ENTRIES_PER_CHECK = 256,
    BLOCK_BYTES = 512,
    HOLE_BYTES_MIN = 4096,
};

struct walker {
    struct volumes_job *job;
    struct tree_walk *w;
    const char *path;
    unsigned depth, entries;
    unsigned single_syncs;
    bool needs_full_sync;
};

static void add_to_totals(struct tree_walk *w, const struct stat *st, uint64_t path_hash)
{
    /* Folders' sizes and fractions of seconds depend on the file system. */
    const uint64_t values[] = {
        st->st_mode,
        st->st_uid,
        st->st_gid,
        (uint64_t)st->st_mtim.tv_sec,
        S_ISREG(st->st_mode) || S_ISLNK(st->st_mode) ? (uint64_t)st->st_size : 0,
    };
    uint64_t hash = path_hash, used_bytes = (uint64_t)st->st_blocks * BLOCK_BYTES;

    for (size_t i = 0; i < ARRAY_LEN(values); i++)
        hash = hash_u64(values[i], hash);
    w->digest += hash; /* a sum, because the order of entries differs between hosts */
    w->size_bytes += S_ISDIR(st->st_mode) ? used_bytes : used_bytes / MAX(st->st_nlink, 1);
    w->sparse |= S_ISREG(st->st_mode) && used_bytes + HOLE_BYTES_MIN <= (uint64_t)st->st_size;
}

static int sync_if_changed(struct walker *k, int dir_fd, const char *name, const struct stat *st,
                           struct err *e)
{
    if (k->w->sync_since == 0 || st->st_ctim.tv_sec < k->w->sync_since || k->needs_full_sync)
        return 0;
    if ((!S_ISREG(st->st_mode) && !S_ISDIR(st->st_mode)) || ++k->single_syncs > SINGLE_SYNCS_MAX) {
        k->needs_full_sync = true;
        return 0;
    }
    CLEANUP_CLOSE int fd = openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

    return fd >= 0 && fsync(fd) == 0 ? 0 : err_errno(e, errno, "write %s to disk", name);
}

static int walk_folder(struct walker *k, int fd, struct tree_entry *folder, struct err *e);

static int descend(struct walker *k, struct tree_entry *f, struct err *e)
{
    if (k->depth == DEPTH_MAX)
        return err_set(e, ERR_TOO_BIG, "%s has folders that are nested more than %d deep", k->path,
                       DEPTH_MAX);
    int fd = openat(f->dir_fd, f->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0)
        return walk_folder(k, fd, f, e);
    if (errno == ENOENT || errno == ENOTDIR || errno == ELOOP)
        return 0;
    return err_errno(e, errno, "%s in %s", f->name, k->path);
}

static int walk_entry(struct walker *k, int dir_fd, const struct dirent *d,
                      struct tree_entry *parent, struct err *e)
{
    struct stat st = { .st_mode = DTTOIF(d->d_type) };
    struct tree_entry f = { .parent = parent, .dir_fd = dir_fd, .name = d->d_name, .st = &st };
    uint64_t digest_before = k->w->digest;
    int rc = 0;

    f.path_hash = hash_str(f.name, parent != NULL ? parent->path_hash : 0);
    if ((!k->w->names_only || d->d_type == DT_UNKNOWN) &&
        fstatat(dir_fd, d->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "%s in %s", d->d_name, k->path);
    if (!k->w->names_only) {
        rc = sync_if_changed(k, dir_fd, d->d_name, &st, e);
        add_to_totals(k->w, &st, f.path_hash);
        f.stamp = stamp_of(&st, k->w->stamps_since_ns);
    }
    if (rc == 0 && S_ISDIR(st.st_mode))
        rc = descend(k, &f, e);
    f.digest = k->w->digest - digest_before;
    if (parent != NULL) {
        parent->stamp = stamp_include(parent->stamp, f.stamp, &st);
        parent->descendants += 1 + f.descendants;
    }
    return rc == 0 && k->w->on_entry != NULL ? k->w->on_entry(k->w->ctx, &f, e) : rc;
}

/* Closes fd. */
static int walk_folder(struct walker *k, int fd, struct tree_entry *folder, struct err *e)
{
    CLEANUP_DIR DIR *dir = fdopendir(fd);
    int rc = 0;

    if (dir == NULL) {
        rc = err_errno(e, errno, "read a folder in %s", k->path);
        (void)close(fd);
        return rc;
    }
    k->depth++;
    while (rc == 0) {
        errno = 0;
        const struct dirent *d = folder_next(dir);

        if (d == NULL) {
            rc = errno == 0 ? 0 : err_errno(e, errno, "read a folder in %s", k->path);
            break;
        }
        if (++k->entries % ENTRIES_PER_CHECK == 0)
            rc = job_check(k->job, e);
        if (rc == 0)
            rc = walk_entry(k, fd, d, folder, e);
    }
    k->depth--;
    return rc;
}

int tree_walk(struct volumes_job *job, const char *path, struct tree_walk *w, struct err *e)
{
    struct walker k = { .job = job, .w = w, .path = path };
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return err_errno(e, errno, "open %s", path);
    add_to_totals(w, &st, 0);
    int rc = sync_if_changed(&k, fd, ".", &st, e);
    if (rc == 0)
        rc = walk_folder(&k, TAKE_FD(fd), NULL, e);
    return rc == 0 && k.needs_full_sync ? tree_sync(path, e) : rc;
}

char *tree_path(const struct tree_entry *f)
{
    char *path = xstrdup("");

    for (; f != NULL; f = f->parent) {
        CLEANUP_FREE char *rest = path;

        path = xasprintf("/%s%s", f->name, rest);
    }
    return path;
}

bool tree_sync_file(const struct tree_entry *f)
{
    /* O_PATH, because opening a device or a FIFO in the file's place would have effects. */
    CLEANUP_CLOSE int path_fd = openat(f->dir_fd, f->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat st;

    if (path_fd < 0 || fstat(path_fd, &st) < 0 || !S_ISREG(st.st_mode) ||
        st.st_ino != f->st->st_ino)
        return false;
    CLEANUP_FREE char *path = fd_path(path_fd);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    return fd >= 0 && fsync(fd) == 0;
}

int tree_sync(const char *path, struct err *e)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd >= 0 && syncfs(fd) == 0 ? 0 : err_errno(e, errno, "write %s to disk", path);
}

/* The engine gives its folder UID.GID to that group. A data-root such as /srv/20.10 has another. */
static bool has_group(const char *path, const char *end, const char *gid)
{
    CLEANUP_FREE char *folder = xstrndup(path, (size_t)(end - path));
    struct stat st;

    return stat(folder, &st) < 0 || (st.st_gid != 0 && st.st_gid == strtoul(gid, NULL, 10));
}

char *id_range_of(const char *path)
{
    for (const char *at = strchr(path, '/'); at != NULL; at = strchr(at + 1, '/')) {
        size_t size = strspn(at + 1, "0123456789.");
        const char *rest = at + 1 + size, *dot = memchr(at + 1, '.', size);

        if (dot != NULL && has_group(path, rest, dot + 1) &&
            (strncmp(rest, "/volumes/", strlen("/volumes/")) == 0 ||
             strncmp(rest, "/skep-copies/", strlen("/skep-copies/")) == 0))
            return xasprintf("%.*s", (int)size, at + 1);
    }
    return xstrdup("");
}
