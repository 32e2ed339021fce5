/* Examines the blocks that a verification has marked. It reads the loop devices directly, because
 * DRBD writes past their caches. */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agentd/mirrors/compare.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/model/comparison.h"
#include "common/spawn.h"

enum {
    BLOCK = 4096,     /* of ext4, and of DRBD's bitmap */
    BITMAP_BLOCK = 9, /* in the metadata, after the superblock and the activity log */
    BITMAP_LOOKS = SLICE_LIMIT_MS / SLICE_LOOK_MS,
    SAVED_BLOCKS_MAX = 4096,
    NAMED_BLOCKS_MAX = 64,
    ASKS = 5,
    SETTLE_MS = 3000,
    OUTPUT_BYTES_MAX = 8 << 20,
    DECIMAL = 10,
};

struct block {
    uint64_t number;
    const void *content; /* NULL: it was not read */
};

struct blocks {
    struct block *items; /* in ascending order */
    size_t count;
};

static int open_loop(struct work *w, int number)
{
    return open(arena_printf(&w->arena, "/dev/loop%d", number), O_RDONLY | O_DIRECT | O_CLOEXEC);
}

static const uint8_t *read_block(struct work *w, int fd, uint64_t number)
{
    _Alignas(BLOCK) uint8_t content[BLOCK];

    return pread(fd, content, BLOCK, (off_t)(number * BLOCK)) == BLOCK
               ? arena_dup(&w->arena, content, BLOCK)
               : NULL;
}

static bool read_marks(struct slice *s, struct blocks *b)
{
    enum { BITS = BLOCK * CHAR_BIT };
    CLEANUP_CLOSE int fd = open_loop(&s->w, s->w.found.meta_loop);
    const uint8_t *page = NULL;

    b->count = 0;
    for (uint64_t n = s->start_bytes / BLOCK; n < (s->start_bytes + s->bytes) / BLOCK; n++) {
        if (page == NULL || n % BITS == 0)
            page = read_block(&s->w, fd, BITMAP_BLOCK + n / BITS);
        if (page == NULL)
            return false;
        if ((page[n % BITS / CHAR_BIT] >> n % CHAR_BIT & 1) != 0)
            b->items[b->count++] = (struct block){ .number = n };
    }
    return true;
}

/* Returns what debugfs prints, which is no answer if it finds the file system in mid-change. */
static char *ask(struct work *w, const char *options, const char *commands)
{
    CLEANUP_BUF struct buf output = BUF_INIT(OUTPUT_BYTES_MAX);
    CLEANUP_CLOSE int fd = memfd_create("commands", MFD_CLOEXEC);
    const char *device = arena_printf(&w->arena, "/dev/loop%d", w->found.data_loop);
    const char *const argv[] = { "debugfs", options, "-f", "/proc/self/fd/0", device, NULL };
    const struct spawn s = { .argv = argv, .streams = { fd, SPAWN_PIPE, SPAWN_NULL } };
    const struct spawn_watch watch = { .deadline_ms = clock_now_ms() + SLICE_LIMIT_MS,
                                       .cancel_fd = &w->cancel_fd,
                                       .output = &output };
    struct child child;

    if (fd_write_all(fd, commands, strlen(commands)))
        (void)!spawn_run(&s, &watch, &child, NULL);
    return arena_strdup(&w->arena, buf_str(&output));
}

/* A block about which debugfs keeps saying nothing counts as used: this copy may be damaged. */
static void drop_free(struct work *w, struct blocks *b)
{
    CLEANUP_BUF struct buf commands = BUF_INIT(OUTPUT_BYTES_MAX);
    size_t kept = 0;

    for (size_t i = 0; i < b->count; i++)
        (void)!buf_printf(&commands, "testb %" PRIu64 "\n", b->items[i].number);
    char *rest = b->count > 0 ? ask(w, "-D", buf_str(&commands)) : NULL;
    const char *line = "";

    for (int i = 1; i < ASKS && rest != NULL && strstr(rest, " in use") == NULL; i++)
        if (!job_is_canceled(w->cancel_fd, SETTLE_MS / ASKS))
            rest = ask(w, "-D", buf_str(&commands));
    for (size_t i = 0; i < b->count; i++) {
        while (line != NULL && strstr(line, " not in use") == NULL)
            line = strsep(&rest, "\n");
        if (line != NULL && strtoull(line + strlen("Block"), NULL, DECIMAL) == b->items[i].number)
            line = "";
        else
            b->items[kept++] = b->items[i];
    }
    b->count = kept;
}

static void read_contents(struct work *w, struct blocks *b)
{
    CLEANUP_CLOSE int fd = open_loop(w, w->found.data_loop);

    for (size_t i = 0; i < b->count && i < SAVED_BLOCKS_MAX; i++)
        if (b->items[i].content == NULL)
            b->items[i].content = read_block(w, fd, b->items[i].number);
}

/* A program that changes a block while it is being written gives each side another content, and
 * then writes it again. A resync changes blocks too, so it must not excuse them. */
static void drop_rewritten(struct work *w, struct blocks *b)
{
    CLEANUP_CLOSE int fd = open_loop(w, w->found.data_loop);
    size_t kept = 0;

    read_contents(w, b);
    for (int ms = 0; ms < SETTLE_MS; ms += SLICE_LOOK_MS)
        if (job_is_canceled(w->cancel_fd, SLICE_LOOK_MS) ||
            drbd_state_now(w).link != DRBD_CONNECTED)
            return;
    for (const struct block *k = b->items; k < b->items + b->count; k++) {
        const void *now = k->content != NULL ? read_block(w, fd, k->number) : NULL;

        if (now == NULL || memcmp(now, k->content, BLOCK) == 0)
            b->items[kept++] = *k;
    }
    b->count = kept;
}

static const char *saved_folder(struct work *w)
{
    return arena_printf(&w->arena, "%s/" COMPARISON_SAVED, w->folder);
}

void blocks_delete_saved(struct work *w)
{
    CLEANUP_DIR DIR *dir = opendir(saved_folder(w));

    for (const struct dirent *entry; (entry = folder_next(dir)) != NULL;)
        (void)unlinkat(dirfd(dir), entry->d_name, 0);
    (void)rmdir(saved_folder(w));
}

/* A full disk must not hide the difference, so a failure only lowers saved_bytes. */
static void save(struct work *w, const struct blocks *b, Skep__MirrorFindings *findings)
{
    const char *folder = saved_folder(w);

    if (findings->saved_bytes == 0)
        blocks_delete_saved(w);
    (void)!folder_make(folder, 0700, NULL);
    for (size_t i = 0; i < b->count && findings->saved_bytes / BLOCK < SAVED_BLOCKS_MAX; i++) {
        if (b->items[i].content == NULL)
            continue;
        CLEANUP_CLOSE int fd =
            open(arena_printf(&w->arena, "%s/%" PRIu64, folder, b->items[i].number),
                 O_WRONLY | O_CREAT | O_SYNC | O_CLOEXEC, 0600);

        if (fd < 0 || !fd_write_all(fd, b->items[i].content, BLOCK))
            break;
        findings->saved_bytes += BLOCK;
    }
    (void)!folder_sync(folder, NULL);
}

/* Both commands print a table with two columns. */
static void name_files(struct work *w, const struct blocks *b, Skep__MirrorFindings *findings)
{
    const char *icheck = "icheck", *ncheck = "ncheck";

    for (size_t i = 0; i < b->count; i += b->count / NAMED_BLOCKS_MAX + 1)
        icheck = arena_printf(&w->arena, "%s %" PRIu64, icheck, b->items[i].number);
    for (char *at = ask(w, "-Dcn", icheck); (at = strchr(at, '\t')) != NULL; at++)
        if (at[1] >= '1' && at[1] <= '9')
            ncheck = arena_printf(&w->arena, "%s %lu", ncheck, strtoul(at, NULL, DECIMAL));
    for (char *rest = ask(w, "-Dcn", ncheck); rest != NULL;) {
        const char *line = strsep(&rest, "\n"), *path = strstr(line, "\t/");

        if (path != NULL)
            comparison_add_file(&w->arena, findings,
                                arena_printf(&w->arena, "inode %lu: %s",
                                             strtoul(line, NULL, DECIMAL),
                                             path + strspn(path, "\t/")));
    }
}

int blocks_examine(struct slice *s, uint64_t new_bytes, struct err *e)
{
    struct work *w = &s->w;
    struct blocks b = { arena_array(&w->arena, s->bytes / BLOCK + 1, sizeof(struct block)), 0 };

    /* DRBD writes its bitmap after the verification's end, which takes long on a busy disk. */
    for (int i = 0; !read_marks(s, &b) || b.count < new_bytes / BLOCK; i++)
        if (i == BITMAP_LOOKS || drbd_state_now(w).unsynced_bytes < new_bytes ||
            job_is_canceled(w->cancel_fd, SLICE_LOOK_MS))
            return err_set(e, ERR_IO, "blocks differ, but DRBD's list of them cannot be read");
    size_t marked = b.count;

    read_contents(w, &b); /* a free block may be allocated while debugfs runs */
    drop_free(w, &b);
    if (b.count > 0)
        drop_rewritten(w, &b);
    drop_free(w, &b); /* a deletion takes a second to reach the disk */
    if (job_is_canceled(w->cancel_fd, 0))
        return err_set(e, ERR_CANCELED, "the comparison was interrupted");
    if (b.count > 0)
        save(w, &b, s->findings);
    if (b.count > 0 && s->findings->used_bytes == 0) /* only once, because it reads all inodes */
        name_files(w, &b, s->findings);
    s->findings->used_bytes += b.count * BLOCK;
    s->findings->free_bytes += (marked - b.count) * BLOCK;
    return 0;
}
