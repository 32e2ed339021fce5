/* Receives an image from a source and loads it into the engine, on a thread. */
#include "agentd/images/sharing/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/images/core/image.h"
#include "common/image/digest.h"
#include "common/image/loaded.h"
#include "common/image/tar.h"
#include "common/log.h"
#include "common/message.h"
#include "common/utf8.h"

enum { IMAGES_COMPARED_MAX = 256, ANSWER_BYTES_MAX = 1 << 20, MEGABYTE = 1000 * 1000 };
enum { CHECK_POLL_MS = 200 };
#define LAYER_BYTES_MAX (UINT64_C(1) << 40)

/* A stretch of the archive for the engine. */
struct piece {
    enum { FROM_MEMORY, FROM_BASE, FROM_SOURCE } from;
    const void *data;
    uint64_t offset, size;
};

struct load {
    struct reception *r;
    struct arena arena;
    Skep__ImageOffer *offer;
    json_t *config;
    bool outlined;       /* the base was looked for before the offer */
    size_t present;      /* so many of the lowest layers are here … */
    const char *base_id; /* … in this image */
    struct export base;  /* fd is -1 unless the engine wants those layers in the archive too */
    struct piece *pieces;
    size_t piece_count, sent;
};

/* ---- the offer ---- */

static int check_digest(const struct reception *r, const json_t *image, struct err *e)
{
    if (!image_name_is_cluster(r->reference) ||
        image_has_digest(image, image_name_hex(r->reference)))
        return 0;
    return err_set(e, ERR_CORRUPT, "its image does not match the digest");
}

/* Replaces the offer with the next one from the stream. */
static int read_offer(struct load *l, struct err *e)
{
    ProtobufCMessage *m = NULL;
    int rc = stream_receive(l->r->stream, &skep__image_offer__descriptor, &m, e);

    if (rc < 0)
        return rc;
    message_free((ProtobufCMessage *)l->offer);
    json_decref(TAKE_PTR(l->config));
    l->offer = (Skep__ImageOffer *)m;
    if (l->offer->config.len > 0)
        l->config = docker_json_parse((char *)l->offer->config.data, l->offer->config.len, NULL);
    l->r->layer_count = json_array_size(image_layers(l->config));
    return 0;
}

static int read_greeting(struct load *l, struct err *e)
{
    struct pollfd greeting = { .fd = transfer_fd(l->r->stream), .events = POLLIN };

    if (poll(&greeting, 1, l->r->greeting_ms) == 0)
        return err_set(e, ERR_TIMEOUT, "it does not answer on its transfer port");
    int rc = read_offer(l, e);

    l->r->reached = rc == 0;
    /* Only the cluster's digest proves that the offer will have the layers of the outline. */
    l->outlined = rc == 0 && l->offer->config.len > 0 && image_name_is_cluster(l->r->reference);
    return l->outlined ? check_digest(l->r, l->config, e) : rc;
}

static int check_offer(const struct load *l, struct err *e)
{
    if (l->offer->error[0] != '\0')
        return err_set(e, ERR_IO, "%s", l->offer->error);
    bool valid = json_is_object(l->config) && l->r->layer_count <= EXPORT_LAYERS_MAX &&
                 l->r->layer_count == l->offer->n_layer_sizes;

    for (size_t i = 0; valid && i < l->r->layer_count; i++)
        valid = l->offer->layer_sizes[i] <= LAYER_BYTES_MAX;
    return valid ? check_digest(l->r, l->config, e)
                 : err_set(e, ERR_PROTO, "its description of the image is invalid");
}

/* Declines uncompressed layers, as the classic store exports them, before a pull into containerd's
 * store. That pull would skip the registry's files of the layers that are unpacked, and the engine
 * could then export neither the image nor one that is built on it. Only a tar file's size is
 * regularly a multiple of its block. */
static int check_form(const struct load *l, struct err *e)
{
    l->r->declined = l->r->for_pull && l->r->containerd && l->r->layer_count > 0;
    for (size_t i = 0; i < l->r->layer_count; i++)
        l->r->declined &= l->offer->layer_sizes[i] % TAR_BLOCK == 0;
    return l->r->declined ? err_set(e, ERR_UNSUPPORTED, "its layers are not the registry's") : 0;
}

/* ---- what is here already ---- */

static bool is_nameless(const json_t *image)
{
    return json_array_size(docker_json_get(image, "RepoTags")) == 0 &&
           json_array_size(docker_json_get(image, "RepoDigests")) == 0;
}

/* Takes an image as the base if it shares more layers, and notes its layers. */
static void compare_image(struct load *l, const char *id, json_t *by_id)
{
    json_t *image = NULL;

    if (host_inspect(&l->r->host, id, &image, NULL) < 0)
        return;
    size_t shared = image_shared_layers(image_layers(image), image_layers(l->config));

    /* containerd's store also lists an image whose layers it could not unpack. */
    if (shared > l->present && !(l->r->containerd && is_nameless(image))) {
        l->present = shared;
        l->base_id = arena_strdup(&l->arena, id);
    }
    (void)json_object_set_new(by_id, id, json_deep_copy(image_layers(image)));
    json_decref(image);
}

/* Finds the image that shares the most layers. An engine lists the newest images first. */
static void find_base(struct load *l)
{
    struct known_layers *known = l->r->known;
    json_t *list = NULL;

    if (host_json(&l->r->host, "GET", "/images/json", &list, NULL) < 0)
        return;
    json_t *by_id = json_object();

    (void)pthread_mutex_lock(&known->lock);
    for (size_t i = 0; i < MIN(json_array_size(list), (size_t)IMAGES_COMPARED_MAX); i++) {
        const char *id = docker_json_str(json_array_get(list, i), "Id");
        json_t *layers = json_object_get(known->by_id, id);
        size_t at_best = layers != NULL ? image_shared_layers(layers, image_layers(l->config))
                                        : l->r->layer_count;

        if (layers != NULL)
            (void)json_object_set(by_id, id, layers);
        if (at_best > l->present && !l->r->host.stop)
            compare_image(l, id, by_id);
    }
    json_decref(known->by_id);
    known->by_id = by_id;
    (void)pthread_mutex_unlock(&known->lock);
    json_decref(list);
}

/* The classic image store does not open the files of layers that it has. containerd's store wants
 * every file, so those come from an export of the local image. */
static void open_base(struct load *l)
{
    if (!l->r->containerd || l->present == 0)
        return;
    if (export_init(&l->base, &l->r->host, l->base_id, NULL) < 0 ||
        l->base.layer_count < l->present)
        l->present = 0;
}

/* Refuses an image that would fill the disk under the running tasks. An engine holds the archive
 * and the unpacked layers at the same time. */
static int check_space(const struct load *l, struct err *e)
{
    uint64_t needed = 0;
    struct statvfs fs;

    for (size_t i = l->present; i < l->r->layer_count; i++)
        needed += 2 * l->offer->layer_sizes[i];
    if (statvfs(l->r->engine_folder, &fs) < 0 || fs.f_blocks == 0 ||
        (uint64_t)fs.f_bavail * fs.f_frsize >= needed)
        return 0;
    return err_set(
        e, ERR_NO_SPACE,
        "no space left: the image needs %" PRIu64 " MB in %.80s, and %" PRIu64 " MB are free",
        needed / MEGABYTE + 1, l->r->engine_folder, (uint64_t)fs.f_bavail * fs.f_frsize / MEGABYTE);
}

/* ---- the archive ---- */

static const char zeros[2 * TAR_BLOCK];

static void add_file(struct load *l, const char *name, struct piece content)
{
    char *header = arena_alloc(&l->arena, TAR_BLOCK);

    tar_format(name, content.size, header);
    l->pieces[l->piece_count++] = (struct piece){ FROM_MEMORY, header, 0, TAR_BLOCK };
    l->pieces[l->piece_count++] = content;
    l->pieces[l->piece_count++] =
        (struct piece){ FROM_MEMORY, zeros, 0, tar_padding(content.size) };
}

static void plan_archive(struct load *l)
{
    const char *names = "";

    l->pieces = arena_array(&l->arena, 3 * (l->r->layer_count + 3), sizeof(*l->pieces));
    for (size_t i = 0; i < l->r->layer_count; i++) {
        const char *name = arena_printf(&l->arena, "%zu.tar", i);

        names = arena_printf(&l->arena, "%s%s\"%s\"", names, i > 0 ? "," : "", name);
        if (i >= l->present)
            add_file(l, name, (struct piece){ FROM_SOURCE, NULL, 0, l->offer->layer_sizes[i] });
        else if (l->base.fd >= 0)
            add_file(l, name,
                     (struct piece){ FROM_BASE, NULL, l->base.layers[i].offset,
                                     l->base.layers[i].size });
    }
    const char *manifest =
        arena_printf(&l->arena, "[{\"Config\":\"config.json\",\"Layers\":[%s]}]", names);

    add_file(l, "config.json",
             (struct piece){ FROM_MEMORY, l->offer->config.data, 0, l->offer->config.len });
    add_file(l, "manifest.json", (struct piece){ FROM_MEMORY, manifest, 0, strlen(manifest) });
    l->pieces[l->piece_count++] = (struct piece){ FROM_MEMORY, zeros, 0, sizeof(zeros) };
}

static ssize_t produce(void *ctx, char *data, size_t room, struct err *e)
{
    struct load *l = ctx;

    while (l->sent < l->piece_count && l->pieces[l->sent].size == 0)
        l->sent++;
    if (l->sent == l->piece_count)
        return 0;
    struct piece *p = &l->pieces[l->sent];
    ssize_t n = (ssize_t)MIN(p->size, (uint64_t)room);

    if (p->from == FROM_MEMORY)
        memcpy(data, (const char *)p->data + p->offset, (size_t)n);
    else if (p->from == FROM_SOURCE)
        n = stream_read(l->r->stream, data, (size_t)n, e);
    else if (export_read(&l->base, p->offset, data, (size_t)n, e) < 0)
        n = -ERR_IO;
    if (n < 0)
        return n;
    p->offset += (uint64_t)n;
    p->size -= (uint64_t)n;
    l->r->bytes += p->from == FROM_SOURCE ? (uint64_t)n : 0;
    return n;
}

/* ---- loading ---- */

/* Checks the image as the engine has understood it, then gives it its tag. */
static int accept_image(struct load *l, const char *id, struct err *e)
{
    char tag[IMAGE_LOCAL_BYTES_MAX];
    json_t *image = NULL;
    int rc = host_inspect(&l->r->host, id, &image, e);

    if (rc == 0)
        rc = check_digest(l->r, image, e);
    json_decref(image);
    image_name_local(l->r->reference, tag);
    const char *path = arena_printf(&l->arena, "/images/%s/tag?repo=%.*s&tag=%s", id,
                                    (int)strcspn(tag, ":"), tag, image_name_hex(l->r->reference));

    return rc < 0 ? rc : host_json(&l->r->host, "POST", path, NULL, e);
}

/* Removes a rejected image, unless it has a name: then it was here before. With same_layers, only
 * if it has the layers of the offer. */
static void discard(struct load *l, const char *id, bool same_layers)
{
    json_t *image = NULL;
    struct err why = { 0 };

    if (host_inspect(&l->r->host, id, &image, NULL) == 0 && is_nameless(image) &&
        (!same_layers || json_equal(image_layers(image), image_layers(l->config))) &&
        host_json(&l->r->host, "DELETE", arena_printf(&l->arena, "/images/%s", id), NULL, &why) < 0)
        log_debug("image.not_removed", "id=%s error=\"%s\"", id, why.message);
    json_decref(image);
}

/* Looks for the image that containerd's store keeps after a failure, without telling its id. */
static void discard_unnamed(struct load *l)
{
    json_t *list = NULL;

    if (host_json(&l->r->host, "GET", "/images/json", &list, NULL) < 0)
        return;
    for (size_t i = 0; i < MIN(json_array_size(list), (size_t)IMAGES_COMPARED_MAX); i++)
        discard(l, docker_json_str(json_array_get(list, i), "Id"), true);
    json_decref(list);
}

static int load_archive(struct load *l, struct err *e)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(ANSWER_BYTES_MAX);
    const struct engine_client_request c = { .method = "POST",
                                             .path = "/images/load?quiet=1",
                                             .produce = produce,
                                             .ctx = l,
                                             .answer = &answer };
    char id[IMAGE_LOADED_BYTES_MAX] = "";
    int rc = host_call(&l->r->host, c, e);

    if (rc == 0)
        rc = image_loaded(buf_str(&answer), id, e);
    if (rc == 0)
        rc = accept_image(l, id, e);
    if (rc < 0 && id[0] != '\0')
        discard(l, id, false);
    else if (rc < 0 && l->r->containerd)
        discard_unnamed(l);
    return rc;
}

static int send_want(struct load *l, struct err *e)
{
    Skep__ImageWant want = SKEP__IMAGE_WANT__INIT;

    want.first_layer = (uint32_t)l->present;
    l->r->layers_fetched = l->r->layer_count - l->present;
    return stream_send(l->r->stream, &want.base, e);
}

static int agree_on_layers(struct load *l, struct err *e)
{
    int rc = read_greeting(l, e);

    if (rc == 0 && l->outlined) {
        find_base(l);
        rc = send_want(l, e);
        open_base(l); /* while the source exports */
    }
    if (rc == 0)
        rc = read_offer(l, e);
    if (rc == 0)
        rc = check_offer(l, e);
    if (rc == 0)
        rc = check_form(l, e);
    if (rc == 0 && !l->outlined) {
        find_base(l);
        open_base(l);
    }
    if (rc == 0)
        rc = check_space(l, e);
    return rc < 0 ? rc : send_want(l, e);
}

int receive_image(struct reception *r, struct err *e)
{
    struct load l = { .r = r, .base.fd = -1 };
    Skep__ImageReceived received = SKEP__IMAGE_RECEIVED__INIT;
    int rc = agree_on_layers(&l, e);

    if (rc == 0) {
        plan_archive(&l);
        rc = load_archive(&l, e);
    }
    if (rc == 0 && stream_send(r->stream, &received.base, NULL) < 0)
        transfer_abort(r->stream); /* the image is here all the same */
    if (rc < 0)
        utf8_clean(e->message); /* it may quote the other node */
    export_deinit(&l.base);
    json_decref(l.config);
    message_free((ProtobufCMessage *)l.offer);
    arena_deinit(&l.arena);
    return rc;
}

/* Loads an image whose files are all in l->base. */
static int load_base(struct load *l, struct err *e)
{
    l->r->layer_count = l->base.layer_count;
    l->offer = MESSAGE_NEW(&l->arena, image_offer);
    l->offer->config.data = (uint8_t *)buf_str(&l->base.config);
    l->offer->config.len = l->base.config.size;
    l->offer->layer_sizes = arena_array(&l->arena, EXPORT_LAYERS_MAX, sizeof(uint64_t));
    for (size_t i = 0; i < l->base.layer_count; i++)
        l->offer->layer_sizes[i] = l->base.layers[i].size;
    l->config = docker_json_parse(buf_str(&l->base.config), l->base.config.size, e);
    int rc = l->config != NULL ? check_digest(l->r, l->config, e) : -ERR_CORRUPT;

    if (rc == 0)
        rc = check_space(l, e);
    if (rc < 0)
        return rc;
    l->present = l->base.layer_count;
    plan_archive(l);
    return load_archive(l, e);
}

int sharing_load(const struct sharing_archive *archive, struct err *e)
{
    struct reception r = { .host.engine_socket = archive->engine_socket,
                           .host.canceled = archive->canceled,
                           .reference = archive->reference,
                           .engine_folder = (char *)archive->path };
    struct load l = { .r = &r };
    struct image_ref checked;

    if (image_ref_parse(r.reference, &checked, NULL) < 0 || !image_name_is_cluster(r.reference) ||
        image_name_hex(r.reference) == NULL)
        return err_set(e, ERR_INVALID, "the archive is not named like an image of the cluster");
    while (archive->sharing != NULL && archive->sharing->unchecked) {
        if (archive->canceled != NULL && *archive->canceled)
            return err_set(e, ERR_CANCELED, "canceled during the check of the engine's images");
        (void)job_is_canceled(-1, CHECK_POLL_MS);
    }
    int fd = open(archive->path, O_RDONLY | O_CLOEXEC);
    int rc = fd >= 0 ? export_open(&l.base, fd, e) : err_errno(e, errno, "open %s", archive->path);

    if (rc < 0)
        return rc;
    rc = load_base(&l, e);
    if (rc == 0 && syncfs(l.base.fd) < 0) /* the archive is on the engine's disk */
        rc = err_errno(e, errno, "write the image to disk");
    export_deinit(&l.base);
    json_decref(l.config);
    arena_deinit(&l.arena);
    return rc;
}
