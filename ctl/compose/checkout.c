#include "ctl/compose/checkout.h"

#include <fts.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/content_digest.h"
#include "common/folder.h"
#include "common/hash.h"
#include "common/model/folder_volume.h"
#include "ctl/compose/bind_paths.h"
#include "ctl/compose/stored_file.h"
#include "ctl/compose/volumes.h"

enum { NAME_CHARS = 8, COMPARED_BYTES_MAX = 256 << 10, CLONED_BYTES_MAX = 32 << 20 };

static uint64_t hash_entry(const FTSENT *f, size_t root_chars, size_t bytes_max)
{
    uint64_t hash = hash_str(f->fts_path + root_chars, 0);
    CLEANUP_BUF struct buf content = BUF_INIT(bytes_max);
    char target[PATH_MAX] = "";

    if (f->fts_info == FTS_SL && readlink(f->fts_accpath, target, sizeof(target) - 1) > 0)
        return hash_str(target, hash);
    if (f->fts_info != FTS_F)
        return hash;
    hash = hash_u64((uint64_t)f->fts_statp->st_size, hash + (f->fts_statp->st_mode & S_IXUSR));
    if ((uint64_t)f->fts_statp->st_size < bytes_max &&
        buf_read_file(&content, f->fts_accpath, NULL) == 0)
        return hash_bytes(buf_str(&content), content.size, hash);
    return hash_u64((uint64_t)f->fts_statp->st_mtime, hash);
}

/* A file from bytes_max on counts by its size and time. */
static uint64_t hash_tree(const char *path, size_t bytes_max)
{
    char *const roots[] = { (char *)path, NULL };
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    uint64_t sum = 0; /* so the order of the entries does not matter */

    for (const FTSENT *f; walk != NULL && (f = fts_read(walk)) != NULL;)
        sum += f->fts_info != FTS_DP ? hash_entry(f, strlen(path), bytes_max) : 0;
    if (walk != NULL)
        (void)fts_close(walk);
    return sum;
}

/* Equal checkouts have equal digests, but for large files, which every `up` would have to read. */
static const char *checkout_digest(struct arena *a, const char *path)
{
    return arena_printf(a, "%016" PRIx64, hash_tree(path, COMPARED_BYTES_MAX));
}

bool checkout_paths_equal(const char *a, const char *b)
{
    return hash_tree(a, CLONED_BYTES_MAX) == hash_tree(b, CLONED_BYTES_MAX);
}

uint64_t checkout_bytes(const char *path)
{
    char *const roots[] = { (char *)path, NULL };
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV, NULL);
    uint64_t bytes = 0;

    for (const FTSENT *f; walk != NULL && (f = fts_read(walk)) != NULL;) {
        const struct stat *s = f->fts_statp;

        if (f->fts_info == FTS_F && s->st_nlink > 0)
            bytes += (uint64_t)MIN(s->st_size, s->st_blocks * S_BLKSIZE) / s->st_nlink;
    }
    if (walk != NULL)
        (void)fts_close(walk);
    return bytes;
}

static const char *path_of(const struct project *p, const struct folder_sent *sent)
{
    return arena_printf(&p->ctl->arena, "%s%s", p->dir, sent->key + 1);
}

/* A hidden file such as .htaccess counts, unlike those that tools leave in an empty folder. */
static bool has_content(const char *path)
{
    CLEANUP_DIR DIR *dir = opendir(path);

    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        if (strncmp(d->d_name, ".git", strlen(".git")) != 0 && strcmp(d->d_name, ".keep") != 0 &&
            strcmp(d->d_name, ".DS_Store") != 0)
            return true;
    }
    return bind_path_has_content(path);
}

/* Returns a word of NAME_CHARS for each file below the path. */
static const char *file_names(struct arena *a, const char *path)
{
    char *const roots[] = { (char *)path, NULL };
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    struct strings words = { 0 };

    for (const FTSENT *f; walk != NULL && (f = fts_read(walk)) != NULL;) {
        if (f->fts_info == FTS_F && f->fts_level > 0)
            strings_add(a, &words,
                        arena_printf(a, "%0*" PRIx32, NAME_CHARS,
                                     (uint32_t)hash_str(f->fts_path + strlen(path), 0)));
    }
    if (walk != NULL)
        (void)fts_close(walk);
    return strings_join(a, &words, " ");
}

static bool lacks_files(const struct project *p, const struct folder_sent *sent)
{
    const char *here = file_names(&p->ctl->arena, path_of(p, sent));
    size_t size = strlen(sent->files);

    for (size_t at = 0; at + NAME_CHARS <= size; at += NAME_CHARS + 1) {
        if (memmem(here, strlen(here), sent->files + at, NAME_CHARS) == NULL)
            return true;
    }
    return false;
}

/* A folder that begins empty is for data. What is copied from a host may have been written by a
 * container there, and other checkouts lack that. */
void checkout_note(const struct project *p, bool copied, struct folder_sent *sent)
{
    struct arena *a = &p->ctl->arena;
    const char *path = path_of(p, sent);

    sent->digest = checkout_digest(a, path);
    sent->content =
        has_content(path) ? arena_strdup(a, content_digest(path, FOLDER_VOLUME_FILE).text) : "";
    sent->files = sent->content[0] != '\0' ? file_names(a, path) : "";
    sent->checkout = copied ? p->dir : "";
}

/* It may hold what containers wrote, so it is data from now on. The plus prevents its adoption. */
void checkout_settle(const struct project *p, struct folder_sent *sent)
{
    sent->content = sent->files = "";
    sent->digest =
        arena_printf(&p->ctl->arena, "+%s", checkout_digest(&p->ctl->arena, path_of(p, sent)));
}

/* That release did not record whether it copied the path from a host. */
void checkout_adopt(const struct project *p, struct folder_sent *sent)
{
    const char *path = path_of(p, sent);

    if (sent->digest[0] != '+' && has_content(path) &&
        content_digest(path, FOLDER_VOLUME_FILE).text[0] != '\0')
        checkout_note(p, true, sent);
}

bool checkout_differs(const struct project *p, const struct folder_sent *sent)
{
    const char *path = path_of(p, sent);

    if (!has_content(path))
        return false;
    if (sent->content[0] != '\0')
        return strcmp(sent->content, content_digest(path, FOLDER_VOLUME_FILE).text) != 0;
    return strstr(sent->digest, checkout_digest(&p->ctl->arena, path)) == NULL;
}

const char *checkout_why_no_edit(const struct project *p, const struct folder_sent *sent)
{
    const struct content_digest local = content_digest(path_of(p, sent), FOLDER_VOLUME_FILE);

    if (local.text[0] == '\0')
        return "it is large, a database, or cannot be read";
    if (local.bytes == 0)
        return "it is empty here";
    if (sent->content[0] == '\0' ||
        (sent->checkout[0] != '\0' && strcmp(sent->checkout, p->dir) != 0))
        return "a container may have written that data";
    /* They may be data that only the first checkout had. */
    return lacks_files(p, sent) ? "it has files that this checkout lacks" : NULL;
}

void checkout_warn(const struct project *p, const struct objects *services)
{
    struct folder_record r = { 0 };

    if (folder_record_read(p->ctl, p->name, services, &r, NULL) < 0)
        return; /* it is only a warning */
    for (const struct folder_sent *s = r.sent; s != NULL; s = s->next) {
        bool mounted = false;

        for (size_t i = 0; i < services->count; i++)
            mounted |= compose_mounts_volume(services->items[i]->service->spec, s->volume);
        const struct stored it = { s->key, path_of(p, s), (char *)s->volume, .there = NULL };

        if (mounted && checkout_differs(p, s))
            (void)fprintf(
                p->ctl->err,
                "Warning: this checkout's %s is not what was sent, and the cluster keeps "
                "its own data; run 'ctl compose up -d%s'\n",
                s->key, stored_file_edits(&(struct storage){ .p = p, .services = services }, &it));
    }
}
