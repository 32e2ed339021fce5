/* Removes one image: lists the engine's images, asks the leader which of the agent's own are
 * needed, and removes the oldest of the others. Never forces, so the engine keeps every image that
 * has a container or that another image is built on. Without an answer of the leader nothing is
 * removed. While the disk has room, only images of the cluster go. */
#include <stdlib.h>
#include <string.h>

#include "agentd/images/space/internal.h"
#include "common/arena.h"
#include "common/log.h"
#include "common/message.h"
#include "proto/dispatcher.pb-c.h"

enum { PAUSE_MS = 10 * 1000, PAUSES_WITH_ROOM = 6, LIST_BYTES_MAX = 32 << 20, ASK_MS = 5000 };

static void finish(struct images *im, uint64_t pause_ms)
{
    for (size_t i = 0; i < im->listed_count; i++) {
        free(im->listed[i].id);
        free(im->listed[i].names);
    }
    free(TAKE_PTR(im->listed));
    free(TAKE_PTR(im->removing));
    im->listed_count = 0;
    im->call = NULL;
    im->cleaning = false;
    im->cleaned_ms = loop_now_ms(im->ag->loop);
    im->pause_ms = pause_ms;
}

static void on_removed(void *ctx, const struct engine_response *r)
{
    struct images *im = ctx;
    struct owned_image *own = owned_find(&im->owned, im->removing);

    if (r->status == 200)
        log_info("image.removed", "id=%s reason=\"%s\"", im->removing,
                 im->state != DISK_OK ? "the disk is short of space" : "prune-builds is set");
    else
        log_debug("image.not_removed", "id=%s error=\"%s\"", im->removing, r->err.message);
    if (r->status != 200 && own != NULL)
        own->refused_ms = loop_now_ms(im->ag->loop);
    finish(im, r->status != 200 && im->state == DISK_OK ? PAUSE_MS : 0);
}

static void remove_image(struct images *im, const struct engine_image *image)
{
    CLEANUP_FREE char *name = image_removal_name(image);
    /* The legacy builder leaves an image without a name for each step, and those have the data. */
    CLEANUP_FREE char *path =
        xasprintf("/images/%s?noprune=%d", name, !image_has_only_cluster_names(image->names));
    const struct engine_request q = { .method = "DELETE",
                                      .path = path,
                                      .deadline_ms = IMAGES_CALL_MS,
                                      .done = on_removed,
                                      .ctx = im };

    im->removing = xstrdup(image->id);
    im->call = engine_call_start(im->ag->engine, &q, NULL);
    if (im->call == NULL)
        finish(im, PAUSE_MS);
}

static void on_needed(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct images *im = ctx;
    ProtobufCMessage *m = NULL;
    const struct engine_image *chosen = NULL;

    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__images_needed_response__descriptor, &m, NULL);
    const Skep__ImagesNeededResponse *answer = (const Skep__ImagesNeededResponse *)m;

    if (rc < 0) {
        log_debug("images.needed", "error=\"%s\" next=retry", err_message(e, rc));
    } else if (answer->n_needed == im->listed_count && !im->task_came) {
        for (size_t i = 0; i < im->listed_count; i++)
            im->listed[i].needed =
                answer->needed[i] ||
                (im->state == DISK_OK && !image_has_only_cluster_names(im->listed[i].names));
        chosen = owned_choose(&im->owned, im->listed, im->listed_count, loop_now_ms(im->ag->loop));
    }
    message_free(m);
    if (chosen != NULL)
        remove_image(im, chosen);
    else
        finish(im, im->task_came ? 0 : PAUSE_MS);
}

static int ask_leader(struct images *im)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__ImagesNeededRequest req = SKEP__IMAGES_NEEDED_REQUEST__INIT;
    const struct rpc_request r = { .method = SKEP__METHOD__METHOD_IMAGES_NEEDED,
                                   .body = &req.base,
                                   .deadline_ms = ASK_MS };

    req.images = arena_array(&a, im->listed_count, sizeof(*req.images));
    for (size_t i = 0; i < im->listed_count; i++)
        req.images[req.n_images++] =
            arena_printf(&a, "%s %s", im->listed[i].id, im->listed[i].names);
    im->task_came = false;
    return link_call(im->ag->link, &r, on_needed, im, NULL);
}

static void take_list(struct images *im, const json_t *list)
{
    for (size_t k = 0; k < json_array_size(list); k++) {
        CLEANUP_FREE char *names = tracking_names(json_array_get(list, k));

        owned_note_listed(&im->owned, docker_json_str(json_array_get(list, k), "Id"), names,
                          loop_now_ms(im->ag->loop));
    }
    im->listed = xcalloc(im->owned.count + 1, sizeof(*im->listed));
    for (size_t i = im->owned.count; i-- > 0;) {
        const struct owned_image *own = &im->owned.images[i];
        const json_t *found = NULL;

        for (size_t k = 0; k < json_array_size(list) && found == NULL; k++) {
            if (strcmp(docker_json_str(json_array_get(list, k), "Id"), own->id) == 0)
                found = json_array_get(list, k);
        }
        if (found != NULL)
            im->listed[im->listed_count++] =
                (struct engine_image){ .id = xstrdup(own->id), .names = tracking_names(found) };
        else if (own->pulled_ms < im->began_ms)
            owned_forget(&im->owned, own->id);
    }
}

static void on_listed(void *ctx, const struct engine_response *r)
{
    struct images *im = ctx;
    json_t *list = r->status == 200 ? docker_json_parse(r->body, r->size, NULL) : NULL;

    im->call = NULL;
    if (json_is_array(list))
        take_list(im, list);
    json_decref(list);
    if (im->listed_count == 0 || ask_leader(im) < 0)
        finish(im, PAUSE_MS);
}

void cleanup_start(struct images *im, uint64_t now_ms)
{
    const struct engine_request q = { .method = "GET",
                                      .path = "/images/json",
                                      .deadline_ms = IMAGES_CALL_MS,
                                      .body_bytes_max = LIST_BYTES_MAX,
                                      .done = on_listed,
                                      .ctx = im };
    const uint64_t pause_ms = im->pause_ms * (im->state == DISK_OK ? PAUSES_WITH_ROOM : 1);

    if (im->cleaning || now_ms < im->cleaned_ms + pause_ms)
        return;
    im->began_ms = now_ms;
    im->call = engine_call_start(im->ag->engine, &q, NULL);
    im->cleaning = im->call != NULL;
}

void cleanup_stop(struct images *im)
{
    engine_call_cancel(im->call);
    finish(im, 0);
}
