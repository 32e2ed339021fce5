#include "agentd/volumes/copy/stamps.h"

#include <errno.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "common/hash.h"
#include "common/text.h"

/* Covers file systems that store whole seconds, and a write that was under way. */
#define RECENT_S 2

/* The file is an array of these. Damage to it only causes more files to be compared. */
struct entry {
    uint64_t path_hash, stamp;
};

struct stamps {
    char *path, *new_path;
    FILE *new_file;
    size_t new_count;
    struct entry *former; /* sorted */
    bool *unchanged;      /* for each of those */
    size_t former_count;
};

uint64_t stamp_of(const struct stat *st, int64_t since_ns)
{
    if (st->st_ctim.tv_sec >= since_ns / TEXT_NS_PER_S - RECENT_S)
        return 0;
    uint64_t time_hash = hash_u64((uint64_t)st->st_ctim.tv_nsec, (uint64_t)st->st_ctim.tv_sec);

    return hash_u64(st->st_ino, time_hash);
}

bool stamps_show_writes(int fd)
{
    struct statfs fs;

    return fstatfs(fd, &fs) == 0 && fs.f_type != TMPFS_MAGIC && fs.f_type != RAMFS_MAGIC;
}

bool stamps_last(int fd)
{
    struct statfs fs;
    uint32_t type = fstatfs(fd, &fs) == 0 ? (uint32_t)fs.f_type : 0;

    return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC;
}

uint64_t stamp_include(uint64_t folder_stamp, uint64_t stamp, const struct stat *st)
{
    /* rsync keeps a hard link only if it sees all names of the file. */
    bool linked = !S_ISDIR(st->st_mode) && st->st_nlink > 1;

    return folder_stamp == 0 || stamp == 0 || linked ? 0 : folder_stamp + stamp;
}

static int compare_entries(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;

    return (x->path_hash > y->path_hash) - (x->path_hash < y->path_hash);
}

static void load(struct stamps *s)
{
    CLEANUP_FILE FILE *f = fopen(s->path, "re");
    struct stat st;

    if (f == NULL || fstat(fileno(f), &st) < 0)
        return;
    size_t count = MIN((size_t)st.st_size / sizeof(struct entry), (size_t)STAMPS_MAX);

    s->former = xcalloc(count + 1, sizeof(*s->former));
    s->unchanged = xcalloc(count + 1, sizeof(*s->unchanged));
    s->former_count = fread(s->former, sizeof(*s->former), count, f);
    qsort(s->former, s->former_count, sizeof(*s->former), compare_entries);
}

struct stamps *stamps_open(const char *path, struct err *e)
{
    struct stamps *s = xcalloc(1, sizeof(*s));

    s->path = xstrdup(path);
    s->new_path = xasprintf("%s.new", path);
    s->new_file = fopen(s->new_path, "we");
    if (s->new_file == NULL) {
        (void)err_errno(e, errno, "cannot create %s", s->new_path);
        stamps_free(s);
        return NULL;
    }
    load(s);
    return s;
}

void stamps_free(struct stamps *s)
{
    if (s == NULL)
        return;
    mem_cleanup_file(&s->new_file);
    free(s->path);
    free(s->new_path);
    free(s->former);
    free(s->unchanged);
    free(s);
}

static const struct entry *find(const struct stamps *s, uint64_t path_hash)
{
    const struct entry key = { .path_hash = path_hash };

    if (s->former_count == 0)
        return NULL;
    return bsearch(&key, s->former, s->former_count, sizeof(key), compare_entries);
}

int stamps_add(struct stamps *s, uint64_t path_hash, uint64_t stamp, struct err *e)
{
    const struct entry added = { path_hash, stamp }, *former = find(s, path_hash);

    if (stamp == 0)
        return 0;
    if (former != NULL && former->stamp == stamp)
        s->unchanged[former - s->former] = true;
    if (s->new_count++ < STAMPS_MAX && fwrite(&added, sizeof(added), 1, s->new_file) != 1)
        return err_errno(e, errno, "write %s", s->new_path);
    return 0;
}

bool stamps_unchanged(const struct stamps *s, uint64_t path_hash)
{
    const struct entry *former = find(s, path_hash);

    return former != NULL && s->unchanged[former - s->former];
}

int stamps_commit(struct stamps *s, struct err *e)
{
    if (fflush(s->new_file) != 0 || rename(s->new_path, s->path) < 0)
        return err_errno(e, errno, "write %s", s->path);
    return 0;
}
