#include "common/image/export.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/fd.h"
#include "common/image/tar.h"
#include "common/json_member.h"

enum {
    ENTRIES_MAX = 8192,
    SPARE_BYTES = 64 << 20, /* stay free, because a manager's log may be on the same disk */
    CHECK_BYTES = 8 << 20,
    BLOCK_BYTES = 256 << 10,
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
    const json_t *layers = json_object_get(manifest, "Layers");

    if (json_array_size(layers) > EXPORT_LAYERS_MAX)
        return err_set(e, ERR_TOO_BIG, "the image has more than %d layers", EXPORT_LAYERS_MAX);
    for (size_t i = 0; i < json_array_size(layers); i++) {
        const struct entry *en = find_file(all, json_string_value(json_array_get(layers, i)));

        if (en == NULL)
            return damaged(e);
        x->layers[x->layer_count++] = (struct export_part){ en->offset, en->header.size };
    }
    return read_file(x, find_file(all, json_member_text(manifest, "Config")), &x->config, e);
}

int export_open(struct export *x, int fd, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(EXPORT_CONFIG_BYTES_MAX);
    struct entries all = { 0 };

    *x = (struct export){ .fd = fd, .config = BUF_INIT(EXPORT_CONFIG_BYTES_MAX) };
    int rc = list_entries(x, &all, e);

    if (rc == 0)
        rc = read_file(x, find_file(&all, "manifest.json"), &text, e);
    if (rc == 0) {
        json_t *manifests = json_loadb(buf_str(&text), text.size, 0, NULL);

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

/* ---- filling the file ---- */

int export_spool_open(struct export_spool *s, const char *folder, struct err *e)
{
    CLEANUP_FREE char *name = xasprintf("%s/image-XXXXXX", folder);

    *s = (struct export_spool){ mkostemp(name, O_CLOEXEC), folder, 0 };
    if (s->fd < 0)
        return err_errno(e, errno, "export the image to %.100s", folder);
    (void)unlink(name);
    return 0;
}

int export_spool_write(void *spool, const char *data, size_t size, struct err *e)
{
    struct export_spool *s = spool;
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

/* ---- passing it on ---- */

int export_copy(const struct export *x, size_t layer, export_write_fn *write, void *ctx,
                struct err *e)
{
    const struct export_part *part = &x->layers[layer];
    CLEANUP_FREE char *block = xmalloc(BLOCK_BYTES);
    int rc = 0;

    for (uint64_t done = 0; rc == 0 && done < part->size; done += BLOCK_BYTES) {
        size_t size = (size_t)MIN(part->size - done, (uint64_t)BLOCK_BYTES);

        rc = export_read(x, part->offset + done, block, size, e);
        if (rc == 0)
            rc = write(ctx, block, size, e);
    }
    return rc;
}

struct packer {
    export_write_fn *write;
    void *ctx;
    struct err *e;
    int rc;
};

static const char zeros[2 * TAR_BLOCK];

static void pack(struct packer *p, const char *data, size_t size)
{
    if (p->rc == 0 && size > 0)
        p->rc = p->write(p->ctx, data, size, p->e);
}

static void pack_header(struct packer *p, const char *name, uint64_t size)
{
    char header[TAR_BLOCK];

    tar_format(name, size, header);
    pack(p, header, sizeof(header));
}

static void pack_text(struct packer *p, const char *name, const char *text, size_t size)
{
    pack_header(p, name, size);
    pack(p, text, size);
    pack(p, zeros, tar_padding(size));
}

int export_pack(const struct export *x, const char *tag, export_write_fn *write, void *ctx,
                struct err *e)
{
    struct packer p = { write, ctx, e, 0 };
    json_t *names = json_array();

    for (size_t i = 0; i < x->layer_count; i++) {
        char name[TAR_NAME_BYTES];

        (void)snprintf(name, sizeof(name), "%zu.tar", i);
        (void)json_array_append_new(names, json_string(name));
        if (i < x->first_layer)
            continue;
        pack_header(&p, name, x->layers[i].size);
        if (p.rc == 0)
            p.rc = export_copy(x, i, write, ctx, e);
        pack(&p, zeros, tar_padding(x->layers[i].size));
    }
    json_t *manifest =
        json_pack("[{sssos[s*]}]", "Config", "config.json", "Layers", names, "RepoTags", tag);
    CLEANUP_FREE char *text = json_dumps(manifest, JSON_COMPACT);

    json_decref(manifest);
    ASSERT(text != NULL);
    pack_text(&p, "config.json", buf_str(&x->config), x->config.size);
    pack_text(&p, "manifest.json", text, strlen(text));
    pack(&p, zeros, sizeof(zeros));
    return p.rc;
}
