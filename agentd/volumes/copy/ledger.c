#include "agentd/volumes/copy/ledger.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agentd/volumes/copy/stamps.h"
#include "common/buf.h"
#include "common/fd.h"
#include "common/hash.h"
#include "common/random.h"

#define CAPABILITIES "security.capability"
enum { ID_DIGITS = 8 }; /* restic 0.14 names a new snapshot by no more */
enum { BOOT_ID_BYTES_MAX = 64 };

static bool is_any(const void *value, const void *key)
{
    (void)value, (void)key;
    return true;
}

struct ledger_file *ledger_file(struct ledger *l, uint64_t path_hash)
{
    struct ledger_file *f = map_find(&l->files, path_hash, is_any, NULL);

    if (f == NULL && l->files.count < STAMPS_MAX) {
        f = xcalloc(1, sizeof(*f));
        f->path_hash = path_hash;
        map_add(&l->files, path_hash, f);
    }
    return f;
}

void ledger_clear(struct ledger *l)
{
    size_t at = 0;

    for (void *f; (f = map_each(&l->files, &at)) != NULL;)
        free(f);
    map_deinit(&l->files);
    *l = (struct ledger){ 0 };
}

static FILE *open_file(const char *folder, const struct volumes_source *s, const char *mode)
{
    CLEANUP_FREE char *path = xasprintf("%s/%016" PRIx64, folder, hash_str(s->key, 0));

    return fopen(path, mode);
}

/* A power cut can leave a file with new content and its former stamp, so no ledger outlasts a boot.
 */
static uint64_t begin_sum(const char *snapshot_id)
{
    CLEANUP_BUF struct buf boot = BUF_INIT(BOOT_ID_BYTES_MAX);

    if (buf_read_file(&boot, "/proc/sys/kernel/random/boot_id", NULL) < 0)
        return random_u64();
    return hash_bytes(snapshot_id, strnlen(snapshot_id, ID_DIGITS), hash_str(buf_str(&boot), 0));
}

/* A row has a path's hash, stamp and look. The last has of_copy and a checksum, which reveals a
 * failed write, another parent and another boot. */
void ledger_load(struct ledger *l, const char *folder, const struct volumes_source *s)
{
    CLEANUP_FILE FILE *file = open_file(folder, s, "re");
    uint64_t row[3] = { 0 }, sum = begin_sum(s->parent_id);
    struct ledger_file *f;

    if (file == NULL)
        return;
    while (fread(row, sizeof(row), 1, file) == 1 && row[2] != sum &&
           (f = ledger_file(l, row[0])) != NULL) {
        *f = (struct ledger_file){ row[0], row[1], row[2], .hollow = true };
        sum = hash_bytes(row, sizeof(row), sum);
    }
    l->snapshot_id = s->parent_id;
    l->of_copy = row[0] != 0;
    if (row[2] != sum)
        ledger_clear(l);
}

void ledger_save(const struct ledger *l, const char *folder, const struct volumes_source *s)
{
    CLEANUP_FILE FILE *file = open_file(folder, s, "we");
    uint64_t sum = begin_sum(s->snapshot_id);
    size_t at = 0;

    if (file == NULL || l->files.count >= STAMPS_MAX)
        return;
    for (const struct ledger_file *f; (f = map_each(&l->files, &at)) != NULL;) {
        const uint64_t row[] = { f->path_hash, f->lasting, f->look };

        if ((l->of_copy ? f->settled : f->scanned) && fwrite(row, sizeof(row), 1, file) == 1)
            sum = hash_bytes(row, sizeof(row), sum);
    }
    (void)fwrite((uint64_t[]){ l->of_copy, 0, sum }, sizeof(uint64_t), 3, file);
}

/* Truncating also clears the capabilities, and may clear the set-id bits. */
static bool hollow_out(const struct tree_entry *f)
{
    const struct timespec times[] = { f->st->st_atim, f->st->st_mtim };
    CLEANUP_CLOSE int fd = openat(f->dir_fd, f->name, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    char value[64];

    if (fd < 0)
        return false;
    ssize_t size = fgetxattr(fd, CAPABILITIES, value, sizeof(value));

    return ftruncate(fd, 0) == 0 && ftruncate(fd, f->st->st_size) == 0 &&
           (size < 0 || fsetxattr(fd, CAPABILITIES, value, (size_t)size, 0) == 0) &&
           fchmod(fd, f->st->st_mode & ALLPERMS) == 0 && futimens(fd, times) == 0;
}

struct settling {
    struct ledger *ledger;
    uint64_t hollow_count;
    bool may_be_skipped; /* a file with content looked as the parent has it */
};

static int settle_file(void *ctx, const struct tree_entry *f, struct err *e)
{
    struct settling *s = ctx;
    const uint64_t compared[] = { f->st->st_ino, (uint64_t)f->st->st_size,
                                  (uint64_t)f->st->st_mtim.tv_sec,
                                  (uint64_t)f->st->st_mtim.tv_nsec };
    const uint64_t look = hash_bytes(compared, sizeof(compared), 0);

    if (!S_ISREG(f->st->st_mode))
        return 0;
    struct ledger_file *known = ledger_file(s->ledger, f->path_hash);
    const bool was_hollow = known != NULL && known->hollow;

    if (known != NULL) {
        s->may_be_skipped |= !was_hollow && known->look == look;
        known->lasting = known->lasting == known->stamp ? known->stamp : 0;
        known->look = look;
        known->hollow = known->settled = true;
    }
    s->hollow_count += was_hollow;
    return was_hollow || hollow_out(f) ? 0 : err_errno(e, errno, "truncate %.100s", f->name);
}

/* The reader counts a file as reused if it has skipped it, or has read the parent's very content.
 * Both need the parent's look. If no file with content has that, only placeholders are counted, and
 * so one that was read cannot be made up for by a changed file that was skipped. */
int ledger_settle(struct ledger *l, struct volumes_job *job, const char *path,
                  const struct volumes_source *s, struct err *e)
{
    struct settling t = { .ledger = l };
    struct tree_walk walk = { .on_entry = settle_file, .ctx = &t };
    struct stat st;
    const struct tree_entry top = { .dir_fd = AT_FDCWD, .name = path, .st = &st };
    int rc = lstat(path, &st) == 0 ? settle_file(&t, &top, e) : err_errno(e, errno, "%s", path);

    if (rc == 0 && S_ISDIR(st.st_mode))
        rc = tree_walk(job, path, &walk, e);
    if (rc == 0 && t.may_be_skipped)
        rc = err_set(e, ERR_CORRUPT, "restic may have skipped a changed file");
    if (rc == 0 && l->snapshot_id != NULL && t.hollow_count != s->reused_count)
        rc = err_set(e, ERR_CORRUPT, "%" PRIu64 " files were unchanged, and restic reused %" PRIu64,
                     t.hollow_count, s->reused_count);
    l->snapshot_id = s->snapshot_id;
    l->of_copy = true;
    return rc;
}
