/* Records what rsync does not provide about a tree, and applies it to the tree's copy.
 *
 * The digest of each entry lets an error say where the copy differs. The modes of sockets and
 * devices are needed because rsync can set them only through /proc, which would lead out of its
 * root folder. */
#include "agentd/volumes/copy/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

enum { DIGESTS_MAX = 1 << 20, MODES_MAX = 1 << 18, SHOWN_PATH_BYTES_MAX = 90 };

struct mode {
    uint64_t path_hash, mode;
};

struct manifest manifest_empty(void)
{
    return (struct manifest){ .digests = BUF_INIT(DIGESTS_MAX * sizeof(uint32_t)),
                              .modes = BUF_INIT(MODES_MAX * sizeof(struct mode)) };
}

void manifest_deinit(struct manifest *m)
{
    buf_deinit(&m->digests);
    buf_deinit(&m->modes);
}

static void append(struct manifest *m, struct buf *list, const void *items, size_t size)
{
    if (size > 0 && buf_append(list, items, size) < 0)
        m->incomplete = true;
}

static bool needs_mode(const struct tree_entry *f)
{
    return S_ISSOCK(f->st->st_mode) || S_ISCHR(f->st->st_mode) || S_ISBLK(f->st->st_mode);
}

void manifest_add(struct manifest *m, const struct tree_entry *f)
{
    const uint32_t digest = (uint32_t)f->digest;
    const struct mode mode = { f->path_hash, f->st->st_mode & ALLPERMS };

    append(m, &m->digests, &digest, sizeof(digest));
    if (needs_mode(f))
        append(m, &m->modes, &mode, sizeof(mode));
}

void manifest_to_listing(const struct manifest *m, Skep__VolumeListing *l)
{
    l->digests = (void *)m->digests.data;
    l->n_digests = m->digests.size / sizeof(*l->digests);
    l->modes = (void *)m->modes.data;
    l->n_modes = m->modes.size / sizeof(*l->modes);
}

void manifest_add_listing(struct manifest *m, const Skep__VolumeListing *l)
{
    append(m, &m->digests, l->digests, l->n_digests * sizeof(*l->digests));
    append(m, &m->modes, l->modes, l->n_modes / 2 * sizeof(struct mode));
}

/* ---- modes ---- */

static int compare_path_hashes(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

static int set_mode(void *ctx, const struct tree_entry *f, struct err *e)
{
    const struct buf *modes = ctx;
    struct stat st;

    if (!needs_mode(f))
        return 0;
    const struct mode *wanted = bsearch(&f->path_hash, modes->data, modes->size / sizeof(*wanted),
                                        sizeof(*wanted), compare_path_hashes);
    if (wanted == NULL)
        return 0;
    mode_t mode = (mode_t)(wanted->mode & ALLPERMS);
    int rc = fstatat(f->dir_fd, f->name, &st, AT_SYMLINK_NOFOLLOW);

    /* A needless change would cost a sync of the whole file system. */
    if (rc == 0 && (st.st_mode & ALLPERMS) != mode)
        rc = fchmodat(f->dir_fd, f->name, mode, AT_SYMLINK_NOFOLLOW);
    return rc == 0 ? 0 : err_errno(e, errno, "cannot set the mode of %.100s in the copy", f->name);
}

int manifest_set_modes(struct volumes_job *job, struct manifest *m, const char *copy, struct err *e)
{
    struct tree_walk walk = { .names_only = true, .on_entry = set_mode, .ctx = &m->modes };

    if (m->modes.size == 0)
        return 0;
    qsort(m->modes.data, m->modes.size / sizeof(struct mode), sizeof(struct mode),
          compare_path_hashes);
    return tree_walk(job, copy, &walk, e);
}

/* ---- differences ---- */

struct search {
    const struct buf *digests;
    char *path;
};

static int compare_digests(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint32_t));
}

static int check_listed(void *ctx, const struct tree_entry *f, struct err *e)
{
    struct search *s = ctx;
    const uint32_t digest = (uint32_t)f->digest;

    if (bsearch(&digest, s->digests->data, s->digests->size / sizeof(digest), sizeof(digest),
                compare_digests) != NULL)
        return 0;
    s->path = tree_path(f);
    return err_set(e, ERR_CONFLICT, "an entry differs");
}

char *manifest_find_difference(struct volumes_job *job, struct manifest *m, const char *copy)
{
    struct search s = { .digests = &m->digests };
    struct tree_walk walk = { .on_entry = check_listed, .ctx = &s };

    if (m->digests.size == 0 || m->incomplete)
        return NULL;
    qsort(m->digests.data, m->digests.size / sizeof(uint32_t), sizeof(uint32_t), compare_digests);
    if (tree_walk(job, copy, &walk, NULL) == 0)
        return xstrdup("/");
    if (s.path == NULL || strlen(s.path) <= SHOWN_PATH_BYTES_MAX)
        return s.path;
    CLEANUP_FREE char *path = s.path;

    return xasprintf("...%s", path + strlen(path) - SHOWN_PATH_BYTES_MAX);
}
