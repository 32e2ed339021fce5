/* Sends an image of the local engine to a node, without the layers that the node has already. */
#include "ctl/ops/image_internal.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"
#include "common/json_member.h"

enum { LOAD_ANSWER_BYTES_MAX = 1 << 20, PROGRESS_MS = 1000 };

struct upload {
    struct context *c;
    const Skep__Node *node;
    const char *id;
    struct exchange *exchange;
    uint64_t bytes, began_ms, shown_ms;
};

static void show_progress(struct upload *u, const char *end)
{
    double megabytes = (double)u->bytes / 1e6;

    u->shown_ms = clock_now_ms();
    (void)fprintf(u->c->warnings, "\rSent %.1f MB to node %s, at %.1f MB/s\033[K%s", megabytes,
                  node_name(u->node), megabytes * 1000 / (double)(u->shown_ms - u->began_ms), end);
}

static int send_bytes(void *ctx, const char *data, size_t size, struct err *e)
{
    struct upload *u = ctx;

    if (u->bytes == 0)
        u->began_ms = u->shown_ms = clock_now_ms();
    u->bytes += size;
    if (clock_now_ms() >= u->shown_ms + PROGRESS_MS && isatty(fileno(u->c->warnings)))
        show_progress(u, "");
    return exchange_write(u->exchange, data, size, e);
}

static int read_loaded(struct upload *u, struct err *e)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(LOAD_ANSWER_BYTES_MAX);
    char data[4096], id[IMAGE_LOADED_BYTES_MAX];
    ssize_t n;

    while ((n = exchange_read(u->exchange, data, sizeof(data), e)) > 0) {
        if (buf_append(&answer, data, (size_t)n) < 0)
            return err_set(e, ERR_TOO_BIG, "the engine's answer is too long");
    }
    int rc = n < 0 ? (int)n : image_loaded(buf_str(&answer), id, e);

    if (rc == 0)
        u->id = arena_strdup(u->c->arena, id);
    return rc;
}

/* Sends x, or else all that `docker save` prints. */
static int load(struct upload *u, const struct export *x, struct err *e)
{
    const struct exchange_header type = { "Content-Type", "application/x-tar" };
    const struct exchange_request q = { .node = u->node->id,
                                        .method = "POST",
                                        .path = "/images/load?quiet=1",
                                        .headers = &type,
                                        .header_count = 1,
                                        .has_body = true };
    int rc = exchange_open(u->c->client, &q, &u->exchange, e);

    u->bytes = u->began_ms = u->shown_ms = 0;
    if (rc == 0)
        rc = x != NULL ? export_pack(x, NULL, send_bytes, u, e)
                       : image_docker_save(u->c, u->id, send_bytes, u, e);
    if (u->shown_ms > u->began_ms)
        show_progress(u, "\n");
    if (rc == 0)
        rc = exchange_end(u->exchange, e);
    if (rc == 0)
        rc = engine_check(u->exchange, e);
    if (rc == 0)
        rc = read_loaded(u, e);
    exchange_free(TAKE_PTR(u->exchange));
    return rc;
}

/* The archive names its layers at its end, so it goes through a file. /tmp may be in memory. */
static int load_upper(struct upload *u, size_t first_layer, struct err *e)
{
    const char *folder = getenv("TMPDIR");
    struct export_spool spool;
    struct export x;
    int rc = export_spool_open(&spool, folder != NULL ? folder : "/var/tmp", e);

    if (rc == 0)
        rc = image_docker_save(u->c, u->id, export_spool_write, &spool, e);
    if (rc < 0)
        mem_cleanup_close(&spool.fd);
    else
        rc = export_open(&x, spool.fd, e);
    if (rc < 0)
        return rc;
    x.first_layer = first_layer;
    rc = load(u, &x, e);
    export_deinit(&x);
    return rc;
}

/* Returns the node's copy of a version, or NULL. */
static json_t *find_copy(const struct upload *u, const char *reference)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];
    json_t *image = NULL;

    image_name_local(reference, tag);
    return image_inspect_on(u->c, u->node, tag, &image, NULL) == 0 ? image : NULL;
}

/* The node may know the same content by another id. */
static bool is_there(struct upload *u, const char *name, const json_t *local)
{
    char hex[IMAGE_HEX_CHARS + 1];

    if (image_inspect_on(u->c, u->node, u->id, NULL, NULL) == 0)
        return true;
    image_digest(local, hex);
    json_t *copy = find_copy(u, image_name_reference(u->c->arena, name, hex));
    bool is_same = image_has_digest(copy, hex);

    if (is_same)
        u->id = arena_strdup(u->c->arena, json_member_text(copy, "Id"));
    json_decref(copy);
    return is_same;
}

/* Counts the layers of the name's current version that need not be sent. containerd's store wants
 * all, and has no driver of this name. */
static size_t count_present(const struct upload *u, const char *name, const json_t *local)
{
    const Skep__Image *current = NULL;
    json_t *copy = image_records_find(u->c, NULL, name, &current, NULL) == 0
                       ? find_copy(u, current->reference)
                       : NULL;
    const char *driver = json_member_text(json_object_get(copy, "GraphDriver"), "Name");
    size_t count = strcmp(driver, "overlay2") == 0
                       ? image_shared_layers(image_layers(copy), image_layers(local))
                       : 0;

    json_decref(copy);
    return count;
}

int image_upload(struct context *c, const struct image_upload *what, const char **ret_id,
                 struct err *e)
{
    struct upload u = { .c = c,
                        .node = what->node,
                        .id = arena_strdup(c->arena, json_member_text(what->local, "Id")) };
    int rc = 0;

    if (!is_there(&u, what->name, what->local)) {
        size_t present = count_present(&u, what->name, what->local);

        /* This host may lack room for the file, and the node may have lost the layers. */
        rc = present > 0 ? load_upper(&u, present, e) : -ERR_NOT_FOUND;
        if (rc < 0 && rc != -ERR_CANCELED)
            rc = load(&u, NULL, e);
    }
    if (rc < 0)
        return err_wrap(e, rc, "load on node %s", node_name(u.node));
    *ret_id = u.id;
    return 0;
}
