/* Exports an image into a temporary file, and finds its configuration and layers there. An engine
 * exports only whole images, and names their parts at the end of the archive. */
#include "agentd/images/sharing/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/fd.h"

enum {
    ENTRIES_MAX = 8192,
    SPARE_BYTES = 64 << 20, /* stay free, because a manager's log may be on the same disk */
    CHECK_BYTES = 8 << 20,
};

/* ---- reading the archive ---- */

struct entry {
    struct tar_header header;
    uint64_t offset;
};
struct entries {
    struct entry *items;
    size_t count;
};

static int damaged(struct err *e)
{
    return err_set(e, ERR_CORRUPT, "the engine has exported an incomplete or unknown archive");
}

int export_read(const struct export *x, uint64_t offset, void *data, size_t size, struct err *e)
{
    ssize_t n = pread(x->fd, data, size, (off_t)offset);

    if (n < 0)
        return err_errno(e, errno, "read the exported image");
    return (size_t)n == size ? 0 : damaged(e);
}

/* Returns the size in an extended header, which a file of 8 GB or more has; otherwise 0. */
static uint64_t extended_size(const struct export *x, const struct entry *en)
{
    char text[TAR_BLOCK + 1] = "";

    if (export_read(x, en->offset, text, MIN(en->header.size, (uint64_t)TAR_BLOCK), NULL) < 0)
        return 0;
    const char *record = strstr(text, " size=");

    return record != NULL ? strtoull(record + strlen(" size="), NULL, 10) : 0;
}

static int list_entries(const struct export *x, struct entries *to, struct err *e)
{
    uint64_t at = 0, next_size = 0;
    char block[TAR_BLOCK];
    struct entry en;
    struct stat st;

    if (fstat(x->fd, &st) < 0)
        return err_errno(e, errno, "stat the exported image");
    while (export_read(x, at, block, sizeof(block), NULL) == 0 && tar_parse(block, &en.header)) {
        en.offset = at + TAR_BLOCK;
        en.header.size = next_size > 0 ? next_size : en.header.size;
        if (to->count == ENTRIES_MAX || en.header.size > (uint64_t)st.st_size - en.offset)
            return damaged(e);
        next_size = en.header.type == 'x' ? extended_size(x, &en) : 0;
        to->items = xrealloc_array(to->items, to->count + 1, sizeof(*to->items));
        to->items[to->count++] = en;
        at = en.offset + en.header.size + tar_padding(en.header.size);
    }
    return 0;
}

static const struct entry *find_entry(const struct entries *all, const char *name)
{
    for (size_t i = 0; name != NULL && i < all->count; i++) {
        if (strcmp(all->items[i].header.name, name) == 0)
            return &all->items[i];
    }
    return NULL;
}

/* Follows the link that engines before 25 write for a layer that occurs twice. */
static const struct entry *find_file(const struct entries *all, const char *name)
{
    const struct entry *en = find_entry(all, name);

    if (en != NULL && en->header.type == '2' && strncmp(en->header.link, "../", 3) == 0)
        en = find_entry(all, en->header.link + 3);
    return en != NULL && en->header.type == '0' ? en : NULL;
}

static int read_file(const struct export *x, const struct entry *en, struct buf *to, struct err *e)
{
    if (en == NULL || en->header.size == 0)
        return damaged(e);
    uint8_t *data = en->header.size <= to->size_max ? buf_reserve(to, en->header.size) : NULL;

    if (data == NULL)
        return err_set(e, ERR_TOO_BIG, "the image's description has more than %zu bytes",
                       to->size_max);
    int rc = export_read(x, en->offset, data, en->header.size, e);

    if (rc == 0)
        buf_commit(to, en->header.size);
    return rc;
}

static int take_manifest(struct export *x, const struct entries *all, const json_t *manifest,
                         struct err *e)
{
    const json_t *layers = docker_json_get(manifest, "Layers");

    if (json_array_size(layers) > SHARING_LAYERS_MAX)
        return err_set(e, ERR_TOO_BIG, "the image has more than %d layers", SHARING_LAYERS_MAX);
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const struct entry *en = find_file(all, json_string_value(json_array_get(layers, i)));

        if (en == NULL)
            return damaged(e);
        x->layers[x->layer_count++] = (struct export_part){ en->offset, en->header.size };
    }
    return read_file(x, find_file(all, docker_json_str(manifest, "Config")), &x->config, e);
}

int export_open(struct export *x, int fd, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(SHARING_CONFIG_BYTES_MAX);
    struct entries all = { 0 };

    *x = (struct export){ .fd = fd, .config = BUF_INIT(SHARING_CONFIG_BYTES_MAX) };
    int rc = list_entries(x, &all, e);

    if (rc == 0)
        rc = read_file(x, find_file(&all, "manifest.json"), &text, e);
    if (rc == 0) {
        json_t *manifests = docker_json_parse(buf_str(&text), text.size, NULL);

        rc = take_manifest(x, &all, json_array_get(manifests, 0), e);
        json_decref(manifests);
    }
    free(all.items);
    if (rc < 0)
        export_deinit(x);
    return rc;
}

void export_deinit(struct export *x)
{
    mem_cleanup_close(&x->fd);
    x->fd = -1;
    buf_deinit(&x->config);
}

/* ---- writing it ---- */

struct spool {
    int fd;
    const char *folder;
    size_t unchecked;
};

static int append(void *ctx, const char *data, size_t size, struct err *e)
{
    struct spool *s = ctx;
    struct statvfs fs;

    s->unchecked += size;
    if (s->unchecked >= CHECK_BYTES) {
        s->unchecked = 0;
        if (fstatvfs(s->fd, &fs) == 0 && fs.f_blocks > 0 &&
            (uint64_t)fs.f_bavail * fs.f_frsize < SPARE_BYTES)
            return err_set(e, ERR_NO_SPACE, "too little space left in %.100s to export the image",
                           s->folder);
    }
    if (!fd_write_all(s->fd, data, size))
        return err_errno(e, errno, "export the image to %.100s", s->folder);
    return 0;
}

int export_init(struct export *x, const struct host *h, const char *image, struct err *e)
{
    CLEANUP_FREE char *name = xasprintf("%s/image-XXXXXX", h->state_dir);
    CLEANUP_FREE char *path = xasprintf("/images/%s/get", image);
    struct spool s = { mkostemp(name, O_CLOEXEC), h->state_dir, 0 };
    const struct engine_client_request c = {
        .method = "GET", .path = path, .consume = append, .ctx = &s
    };

    if (s.fd < 0)
        return err_errno(e, errno, "export the image to %.100s", h->state_dir);
    (void)unlink(name);
    int rc = host_call(h, c, e);

    if (rc == 0)
        return export_open(x, s.fd, e);
    (void)close(s.fd);
    return rc;
}
