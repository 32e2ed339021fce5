#include "ctl/compose/stored_file.h"

#include <errno.h>
#include <fts.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/model/bind_rules.h"
#include "common/shell_quote.h"
#include "common/text.h"
#include "ctl/compose/containers.h"

enum { FILE_BYTES_MAX = 1 << 20, COMPARED_MAX = 20, ADVISED_MAX = 5, BLOCK_BYTES = 512 };

struct tar_header {
    char name_mode_owner[124], size[12], mtime[12], sum[8], type, rest[355];
};

struct file {
    struct buf *local, *archive;
    struct tar_header *header; /* in the archive, just before the volume's content */
    struct exchange_request put;
};

/* Returns the container's path for a path in the volume, unless another mount hides it. */
static const char *writable_path(struct arena *a, const Skep__ContainerSpec *k, const char *volume,
                                 const char *below)
{
    for (size_t i = 0; i < k->n_mounts; i++) {
        const Skep__Mount *m = k->mounts[i];
        const char *path = arena_printf(a, "%s%s", m->target, below);
        bool ok = !m->read_only && strcmp(m->source, volume) == 0 && m->volume_subpath[0] == '\0';

        for (size_t n = 0; n < k->n_mounts; n++)
            ok &= bind_path_below(path, k->mounts[n]->target) == NULL ||
                  strlen(k->mounts[n]->target) <= strlen(m->target);
        if (ok)
            return path;
    }
    return NULL;
}

/* Reads the file from the checkout and from the volume. `below` begins with a slash. */
static int fetch(const struct storage *st, const struct stored *it, const char *below,
                 struct file *f, struct err *e)
{
    struct ctl *c = st->p->ctl;
    struct arena *a = &c->arena;
    struct compose_containers all = { 0 };
    const struct compose_container *k = NULL;
    struct exchange *x = NULL;
    const char *path = NULL;
    int rc = buf_read_file(f->local, arena_printf(a, "%s%s", it->source, below), e);

    if (rc < 0 || (rc = containers_list(c, st->services, COMPOSE_ALL, &all, e)) < 0)
        return rc;
    for (size_t i = 0; path == NULL && i < all.count; i++) {
        k = &all.items[i];
        if (it->there == NULL || strcmp(k->task->node_id, it->there->holder->node_id) == 0)
            path = writable_path(a, k->service->spec->task->container, it->volume, below);
    }
    if (path == NULL)
        return err_set(e, ERR_PRECONDITION, "no container mounts it without :ro; run 'up' first");
    const struct engine_request get =
        containers_request(c, k, "GET", arena_printf(a, "archive?path=%s", engine_quote(a, path)));
    char *folder = arena_strdup(a, get.path);

    f->put = (struct exchange_request){ get.node, NULL, "PUT", folder, .has_body = true };
    folder[strlen(folder) - strlen(engine_quote(a, strrchr(path, '/') + 1))] = '\0';
    rc = engine_open(c->client, &get, false, &x, e);
    for (ssize_t n = 1; rc == 0 && n > 0;) {
        char piece[16 << 10];

        n = exchange_read(x, piece, sizeof(piece), e);
        rc = n < 0 ? (int)n : buf_append(f->archive, piece, (size_t)n);
    }
    exchange_free(x);
    /* An extended header may come first. */
    for (size_t at = 0; rc == 0 && at + BLOCK_BYTES <= f->archive->size;) {
        f->header = (struct tar_header *)(f->archive->data + at);
        at += BLOCK_BYTES + strtoul(f->header->size, NULL, 8);
        if (f->header->type == '0' && at <= f->archive->size)
            return 0;
        at = f->header->type == 'x' ? (at + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES
                                    : f->archive->size;
    }
    if (rc < 0 && rc != -ERR_NOT_FOUND && rc != -ERR_TOO_BIG)
        return rc;
    return err_set(e, ERR_NOT_FOUND, "the volume has no small file there; use 'ctl compose cp'");
}

/* A copy beside the file might be served or included, and one in the checkout be committed. */
static int keep_former(struct ctl *c, const char *key, const struct file *f, bool check_only,
                       struct err *e)
{
    const struct passwd *user = getpwuid(getuid());
    const char *home = getenv("HOME") ?: user != NULL ? user->pw_dir : "/nonexistent";
    const char *dir = arena_printf(&c->arena, "%s/.skep-replaced", home);
    char *path = arena_printf(&c->arena, "%s%s.XXXXXX", dir, strrchr(key, '/'));
    int rc = folder_make(dir, 0700, e);

    if (rc < 0 || check_only)
        return rc;
    CLEANUP_CLOSE int fd = mkstemp(path);

    if (fd < 0 || !fd_write_all(fd, f->header + 1, strtoul(f->header->size, NULL, 8)) ||
        fsync(fd) < 0)
        return err_errno(e, errno, "write %s", path);
    (void)fprintf(c->err, "The former content of %s is in %s\n", key, path);
    return 0;
}

/* Sends the archive back with the local content, so that all else about the file stays. */
static int put(struct ctl *c, struct file *f, struct err *e)
{
    static const char zeros[3 * BLOCK_BYTES];
    struct tar_header *h = f->header;
    struct exchange *x = NULL;
    unsigned sum = 0;

    (void)snprintf(h->size, sizeof(h->size), "%011o", (unsigned)f->local->size);
    (void)snprintf(h->mtime, sizeof(h->mtime), "%011o", (unsigned)(c->now_ns / TEXT_NS_PER_S));
    memset(h->sum, ' ', sizeof(h->sum));
    for (size_t i = 0; i < sizeof(*h); i++)
        sum += ((const uint8_t *)h)[i];
    (void)snprintf(h->sum, sizeof(h->sum), "%06o", sum);
    int rc = exchange_open(c->client, &f->put, &x, e);

    if (rc == 0 &&
        (rc = exchange_write(x, f->archive->data, (size_t)((uint8_t *)(h + 1) - f->archive->data),
                             e)) == 0 &&
        (rc = exchange_write(x, buf_str(f->local), f->local->size, e)) == 0 &&
        (rc = exchange_write(x, zeros, sizeof(zeros), e)) == 0 && (rc = exchange_end(x, e)) == 0)
        rc = engine_check(x, e);
    exchange_free(x);
    return rc;
}

int stored_file_send(const struct storage *st, const struct stored *it, bool check_only,
                     struct err *e)
{
    for (size_t i = 0; i < it->files.count; i++) {
        const char *key = it->files.items[i];
        CLEANUP_BUF struct buf local = BUF_INIT(FILE_BYTES_MAX), archive = BUF_INIT(FILE_BYTES_MAX);
        struct file f = { .local = &local, .archive = &archive };
        int rc = fetch(st, it, bind_path_below(key, it->key), &f, e);

        if (rc < 0 || (rc = keep_former(st->p->ctl, key, &f, check_only, e)) < 0 ||
            (!check_only && (rc = put(st->p->ctl, &f, e)) < 0))
            return err_wrap(e, rc, "%.60s was not sent", key);
        if (!check_only)
            (void)fprintf(st->p->ctl->out, "Sent %s to its volume\n", key);
    }
    return 0;
}

/* An edit is newer than the volume's file, unlike what `compose cp` has fetched. Many edits, or a
 * binary one, suggest that a program has run here, whose data must not be advised. */
const char *stored_file_edits(const struct storage *st, const struct stored *it)
{
    struct arena *a = &st->p->ctl->arena;
    char *const roots[] = { (char *)it->source, NULL };
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    struct strings dated = { 0 }, options = { 0 };

    for (const FTSENT *f; walk != NULL && (f = fts_read(walk)) != NULL;) {
        if (f->fts_info == FTS_F && f->fts_level > 0 && strstr(f->fts_path, "/.git/") == NULL)
            strings_add(a, &dated,
                        arena_printf(a, "%020lld%s", (long long)f->fts_statp->st_mtime,
                                     f->fts_path + strlen(it->source)));
    }
    if (walk != NULL)
        (void)fts_close(walk);
    strings_sort(&dated);
    for (size_t i = 1; i <= MIN(dated.count, (size_t)COMPARED_MAX); i++) {
        CLEANUP_BUF struct buf local = BUF_INIT(FILE_BYTES_MAX), archive = BUF_INIT(FILE_BYTES_MAX);
        struct file f = { .local = &local, .archive = &archive };
        char *below = NULL;
        long long changed = strtoll(dated.items[dated.count - i], &below, 10);
        int rc = fetch(st, it, below, &f, &(struct err){ 0 });

        if (rc == -ERR_TIMEOUT || rc == -ERR_UNAVAILABLE)
            return "";
        if (rc < 0 || changed <= strtoll(f.header->mtime, NULL, 8) ||
            (strtoul(f.header->size, NULL, 8) == f.local->size &&
             memcmp(f.header + 1, buf_str(f.local), f.local->size) == 0))
            continue;
        if (options.count == ADVISED_MAX || strlen(buf_str(f.local)) < f.local->size)
            return "";
        /* A fresh clone makes the placeholder of a database newer than the database. */
        if (f.local->size == 0 || memchr(f.header + 1, 0, strtoul(f.header->size, NULL, 8)) != NULL)
            continue;
        strings_add(
            a, &options,
            arena_printf(a, " --send %s", shell_quote(a, arena_printf(a, "%s%s", it->key, below))));
    }
    return strings_join(a, &options, "");
}
