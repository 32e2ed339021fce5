/* Keeps a temporary copy of a folder or a file equal to its source. Unlike rsync it reads both
 * sides in one process, computes no checksums and never waits for the copy to reach the disk, which
 * keeps a backup and its pause short. A container controls the source, so every entry is reached
 * through a descriptor, and no link is followed. */
#include "agentd/volumes/copy/ledger.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agentd/volumes/copy/stamps.h"
#include "agentd/volumes/disk_room.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/hash.h"
#include "common/text.h"

enum { BLOCK_BYTES = 64 << 10, STEPS_PER_CHECK = 16, DEPTH_MAX = 256 };

struct mirror {
    struct volumes_job *job;
    const char *folder;
    int folder_fd;
    struct stat folder_st, kept_st;
    struct ledger *ledger; /* of the source that is being copied */
    struct ledger shared;  /* of hard links, by inode; hollow: a name has a placeholder */
    bool split_link;
    unsigned steps;
    char block[BLOCK_BYTES], other[BLOCK_BYTES];
};

struct entry {
    int fd; /* of the source, with O_PATH */
    struct stat st;
    int to_fd; /* the folder of its copy */
    const char *name;
    uint64_t path_hash;
    unsigned depth;
    struct ledger_file *known; /* of a regular file; may be NULL */
    bool shared;               /* this is the copy that all names of a hard link refer to */
};

static int failed(const struct entry *f, struct err *e)
{
    return err_errno(e, errno, "cannot copy %.100s", f->name);
}

static int take_step(struct mirror *m, struct err *e)
{
    if (m->steps++ % STEPS_PER_CHECK != 0)
        return 0;
    int rc = job_check(m->job, e);

    return rc < 0 ? rc : disk_room_check(m->folder, e);
}

static DIR *open_folder(int dir_fd, const char *name)
{
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    return fd >= 0 ? fdopendir(fd) : NULL;
}

/* The reader notices a changed file by its new inode, so that of a placeholder must not be used
 * again during this backup. A placeholder has at most one block, for its attributes. */
static void hold_inode(const struct mirror *m, int dir_fd, const char *name)
{
    struct stat st;

    if (fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode) ||
        st.st_blocks * S_BLKSIZE > st.st_blksize)
        return;
    CLEANUP_FREE char *held = xasprintf("held-%ju", (uintmax_t)st.st_ino);

    if (linkat(dir_fd, name, m->folder_fd, held, 0) < 0)
        return; /* it is held already, or ledger_settle() notices the harm */
}

/* `m` is NULL unless the entry is in a copy that is still to be read. */
static int remove_entry(const struct mirror *m, int dir_fd, const char *name, struct err *e)
{
    if (m != NULL)
        hold_inode(m, dir_fd, name);
    if (unlinkat(dir_fd, name, 0) == 0 || errno == ENOENT)
        return 0;
    CLEANUP_DIR DIR *dir = open_folder(dir_fd, name);
    const int fd = dir != NULL ? dirfd(dir) : -1;
    int rc = 0;

    for (const struct dirent *d; fd >= 0 && rc == 0 && (d = folder_next(dir)) != NULL;)
        rc = remove_entry(m, fd, d->d_name, e);
    if (rc == 0 && unlinkat(dir_fd, name, AT_REMOVEDIR) < 0)
        return err_errno(e, errno, "cannot remove %.100s from the copy", name);
    return rc;
}

/* ---- files ---- */

static off_t next_data(int fd, off_t at, off_t size)
{
    off_t found = lseek(fd, at, SEEK_DATA);

    if (found >= 0)
        return found;
    return errno == ENXIO ? size : at;
}

/* Writes only the blocks that differ, so that holes stay holes. */
static int copy_content(struct mirror *m, const struct entry *f, bool is_new, struct err *e)
{
    const unsigned whole_sync =
        SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    const off_t size = f->st.st_size;
    CLEANUP_FREE char *path = fd_path(f->fd);
    CLEANUP_CLOSE int from = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    CLEANUP_CLOSE int to =
        openat(f->to_fd, f->name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    int rc = 0;

    if (from < 0 || to < 0 || ftruncate(to, size) < 0)
        return failed(f, e);
    /* A long write sets the stamp when it begins. Seeking data takes its lock, and so awaits it. */
    (void)next_data(from, 0, size);
    /* A write through mmap changes the stamp only if the page was clean. */
    if (m->job->pause == NULL && sync_file_range(from, 0, 0, whole_sync) < 0)
        return failed(f, e);
    memset(m->other, 0, sizeof(m->other));
    for (off_t at = 0; rc == 0 && at < size && !m->ledger->outlines;) {
        if (f->st.st_blocks * S_BLKSIZE < size / 2)
            at = MIN(MIN(next_data(from, at, size), next_data(to, at, size)), size);
        ssize_t n = pread(from, m->block, (size_t)MIN(size - at, BLOCK_BYTES), at);

        if (n == 0)
            break;
        if (n < 0 || (!is_new && pread(to, m->other, (size_t)n, at) != n))
            return failed(f, e);
        if (memcmp(m->block, m->other, (size_t)n) != 0 &&
            (lseek(to, at, SEEK_SET) < 0 || !fd_write_all(to, m->block, (size_t)n)))
            return failed(f, e);
        at += n;
        rc = take_step(m, e);
    }
    return rc;
}

static bool copy_special(struct mirror *m, const struct entry *f)
{
    if (!S_ISLNK(f->st.st_mode))
        return mknodat(f->to_fd, f->name, f->st.st_mode, f->st.st_rdev) == 0;
    ssize_t size = readlinkat(f->fd, "", m->block, sizeof(m->block) - 1);

    m->block[MAX(size, 0)] = '\0';
    return size >= 0 && symlinkat(m->block, f->to_fd, f->name) == 0;
}

static bool copy_xattrs(struct mirror *m, const char *from, const char *to)
{
    char *names = m->other;
    ssize_t size = llistxattr(to, names, BLOCK_BYTES);

    for (ssize_t at = 0; at < size; at += (ssize_t)strlen(names + at) + 1)
        (void)lremovexattr(to, names + at); /* a security label can only be replaced */
    size = listxattr(from, names, BLOCK_BYTES);
    for (ssize_t at = 0; at < size; at += (ssize_t)strlen(names + at) + 1) {
        ssize_t n = getxattr(from, names + at, m->block, BLOCK_BYTES);

        if ((n < 0 || lsetxattr(to, names + at, m->block, (size_t)n, 0) < 0) && errno != ENODATA &&
            errno != ENOTSUP)
            return false;
    }
    return size >= 0 || errno == ENOTSUP;
}

/* The owner comes first, because its change clears set-id bits and capabilities. */
static bool copy_attributes(struct mirror *m, const struct entry *f)
{
    const struct timespec times[] = { f->st.st_atim, f->st.st_mtim };
    CLEANUP_FREE char *from = fd_path(f->fd);
    CLEANUP_FREE char *to = xasprintf("/proc/self/fd/%d/%s", f->to_fd, f->name);

    return fchownat(f->to_fd, f->name, f->st.st_uid, f->st.st_gid, AT_SYMLINK_NOFOLLOW) == 0 &&
           copy_xattrs(m, from, to) &&
           (S_ISLNK(f->st.st_mode) ||
            fchmodat(f->to_fd, f->name, f->st.st_mode & ALLPERMS, 0) == 0) &&
           utimensat(f->to_fd, f->name, times, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool is_unchanged(const struct entry *f)
{
    return f->known != NULL && f->known->stamp != 0 &&
           f->known->stamp == stamp_of(&f->st, clock_wall_ns());
}

static int copy_file(struct mirror *m, const struct entry *f, bool is_new, struct err *e)
{
    uint64_t stamp = stamp_of(&f->st, clock_wall_ns());

    if (!is_new && is_unchanged(f))
        return 0;
    int rc = copy_content(m, f, is_new, e);

    if (rc == 0 && !copy_attributes(m, f))
        rc = failed(f, e);
    if (f->known != NULL) {
        f->known->stamp = rc == 0 && m->job->pause == NULL && stamps_show_writes(f->fd) ? stamp : 0;
        f->known->hollow = m->ledger->outlines;
    }
    return rc;
}

/* ---- folders ---- */

static int copy_entry(struct mirror *m, struct entry *f, struct err *e);

/* The names of a file must all be placeholders or all have content, or they would fall apart. */
static int copy_hard_link(struct mirror *m, const struct entry *f, bool has_placeholder,
                          struct err *e)
{
    CLEANUP_FREE char *name = xasprintf("%s-%ju-%ju", m->ledger->outlines ? "hollow" : "inode",
                                        (uintmax_t)f->st.st_dev, (uintmax_t)f->st.st_ino);
    struct ledger_file *all = ledger_file(&m->shared, hash_str(name, 0));
    struct entry shared = { f->fd, .to_fd = m->folder_fd, name, .known = all, .shared = true };

    if (has_placeholder && all != NULL && faccessat(m->folder_fd, name, F_OK, 0) < 0) {
        all->hollow = true;
        return 0;
    }
    m->split_link |= all != NULL && all->hollow;
    int rc = copy_entry(m, &shared, e);

    /* A name with content is linked anew in every pass, and has no inode to hold. */
    if (rc == 0)
        rc = remove_entry(f->known != NULL && !f->known->hollow ? NULL : m, f->to_fd, f->name, e);
    if (rc == 0 && linkat(m->folder_fd, name, f->to_fd, f->name, 0) < 0)
        return failed(f, e);
    if (rc == 0 && f->known != NULL && !m->ledger->outlines) {
        f->known->stamp = all != NULL ? all->stamp : 0;
        f->known->hollow = false;
    }
    return rc;
}

static int copy_child(struct mirror *m, const struct entry *parent, int to_fd, const char *name,
                      struct err *e)
{
    CLEANUP_CLOSE int fd = openat(parent->fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct entry f = { .fd = fd,
                       .to_fd = to_fd,
                       .name = name,
                       .path_hash = hash_str(name, parent->path_hash),
                       .depth = parent->depth + 1 };

    if (fd < 0)
        return errno == ENOENT ? 0 : failed(&f, e);
    return copy_entry(m, &f, e);
}

static int copy_folder(struct mirror *m, const struct entry *f, struct err *e)
{
    struct stat st;
    int rc = 0;

    if (f->depth > DEPTH_MAX)
        return err_set(e, ERR_TOO_BIG, "folders are nested more than %d deep", DEPTH_MAX);
    if (mkdirat(f->to_fd, f->name, 0700) < 0 && errno != EEXIST)
        return failed(f, e);
    CLEANUP_DIR DIR *from = open_folder(f->fd, ".");
    CLEANUP_DIR DIR *to = open_folder(f->to_fd, f->name);
    const int to_fd = to != NULL ? dirfd(to) : -1;

    if (from == NULL || to_fd < 0)
        return failed(f, e);
    for (const struct dirent *d; rc == 0 && (d = folder_next(to)) != NULL;) {
        if (fstatat(f->fd, d->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
            rc = remove_entry(m, to_fd, d->d_name, e);
    }
    while (rc == 0) {
        errno = 0;
        const struct dirent *d = folder_next(from);

        if (d == NULL)
            return errno == 0 && copy_attributes(m, f) ? 0 : failed(f, e);
        rc = copy_child(m, f, to_fd, d->d_name, e);
    }
    return rc;
}

static bool is_same(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

static bool is_reusable(const struct entry *f)
{
    struct stat st;

    if (fstatat(f->to_fd, f->name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
        (st.st_mode & S_IFMT) != (f->st.st_mode & S_IFMT))
        return false;
    if (f->known != NULL && f->known->hollow)
        return is_unchanged(f) && st.st_size == f->st.st_size;
    return S_ISDIR(st.st_mode) || (S_ISREG(st.st_mode) && (f->shared || st.st_nlink == 1));
}

static int copy_entry(struct mirror *m, struct entry *f, struct err *e)
{
    int rc = fstat(f->fd, &f->st) == 0 ? take_step(m, e) : failed(f, e);

    if (rc < 0 || is_same(&f->st, &m->folder_st) || is_same(&f->st, &m->kept_st))
        return rc;
    if (S_ISREG(f->st.st_mode) && !f->shared) {
        f->known = ledger_file(m->ledger, f->path_hash);
        if (m->ledger->outlines && f->known != NULL)
            f->known->look = 0; /* the outline becomes the parent */
        if (m->ledger->outlines && !is_unchanged(f))
            return 0;
    }
    const bool is_hollow = f->known != NULL && f->known->hollow, is_new = !is_reusable(f);

    if (S_ISREG(f->st.st_mode) && f->st.st_nlink > 1 && !f->shared)
        return copy_hard_link(m, f, is_hollow && !is_new, e);
    if (is_new)
        rc = remove_entry(m, f->to_fd, f->name, e);
    if (rc < 0)
        return rc;
    if (S_ISDIR(f->st.st_mode))
        return copy_folder(m, f, e);
    if (S_ISREG(f->st.st_mode))
        return copy_file(m, f, is_new, e);
    return copy_special(m, f) && copy_attributes(m, f) ? 0 : failed(f, e);
}

struct mirror *mirror_new(struct volumes_job *job, const char *folder, const char *kept,
                          struct err *e)
{
    CLEANUP_FREE struct mirror *m = xcalloc(1, sizeof(*m));
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0 || fstat(fd, &m->folder_st) < 0 || stat(kept, &m->kept_st) < 0) {
        (void)err_errno(e, errno, "open %s", folder);
        return NULL;
    }
    m->job = job;
    m->folder = folder;
    m->folder_fd = TAKE_FD(fd);
    return TAKE_PTR(m);
}

int mirror_update(struct mirror *m, int source_fd, const char *name, struct ledger *l,
                  struct err *e)
{
    struct entry top = { .fd = source_fd, .to_fd = m->folder_fd, .name = name };

    m->ledger = l;
    m->split_link = false;
    int rc = copy_entry(m, &top, e);

    return rc == 0 && m->split_link ? copy_entry(m, &top, e) : rc;
}

void volumes_expire(const char *folder, int64_t age_s)
{
    CLEANUP_DIR DIR *dir = opendir(folder);
    const int fd = dir != NULL ? dirfd(dir) : -1;
    struct stat st;

    for (const struct dirent *d; fd >= 0 && (d = folder_next(dir)) != NULL;) {
        if (fstatat(fd, d->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            llabs(clock_wall_ns() / TEXT_NS_PER_S - st.st_ctim.tv_sec) >= age_s)
            (void)remove_entry(NULL, fd, d->d_name, NULL);
    }
}

void mirror_free(struct mirror *m)
{
    ledger_clear(&m->shared);
    (void)close(m->folder_fd);
    (void)remove_entry(NULL, AT_FDCWD, m->folder, NULL); /* its owner tries again */
    free(m);
}
