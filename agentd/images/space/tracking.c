/* Keeps the list of the agent's own images: adds what it pulls, follows the engine's events for
 * what others do to them, and saves the list as lines of an id and its names. */
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "agentd/engine/docker/container.h"
#include "agentd/engine/docker/image.h"
#include "agentd/images/space/internal.h"
#include "common/log.h"

#define FILE_NAME "pulled-images"

enum { FILE_BYTES_MAX = 4 << 20, EVENT_BYTES_MAX = 1 << 20, EVENTS_IDLE_MS = 24 * 3600 * 1000 };

struct lookup {
    struct lookup *prev, *next;
    struct images *im;
    struct engine_call *call;
    struct owned_pull pull;
};

char *tracking_names(const json_t *image)
{
    static const char *const keys[] = { "RepoTags", "RepoDigests" };
    CLEANUP_BUF struct buf names = BUF_INIT(SIZE_MAX / 2); /* the engine's answer has a limit */

    for (size_t k = 0; k < ARRAY_LEN(keys); k++) {
        const json_t *list = docker_json_get(image, keys[k]);

        for (size_t i = 0; i < json_array_size(list); i++) {
            const char *name = json_string_value(json_array_get(list, i));

            if (name != NULL && name[0] != '<' /* "<none>:<none>" */ &&
                strchr(name, '\n') == NULL &&
                buf_printf(&names, "%s%s", names.size > 0 ? " " : "", name) < 0)
                break;
        }
    }
    return xstrdup(buf_str(&names));
}

/* ---- the file ---- */

void tracking_start(struct images *im)
{
    CLEANUP_FREE char *path = xasprintf("%s/" FILE_NAME, im->ag->o.state_dir);
    CLEANUP_BUF struct buf text = BUF_INIT(FILE_BYTES_MAX);
    char *rest = NULL;

    buf_init(&im->event, EVENT_BYTES_MAX);
    if (buf_read_file(&text, path, NULL) < 0 || text.size == 0)
        return;
    CLEANUP_FREE char *copy = xstrdup(buf_str(&text));

    for (char *line = strtok_r(copy, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        char *blank = strchr(line, ' ');

        if (blank == NULL)
            continue;
        *blank = '\0';
        owned_add(&im->owned, line, blank + 1, 0);
    }
    im->owned.changed = false;
}

static void save(struct images *im)
{
    CLEANUP_BUF struct buf text = BUF_INIT(FILE_BYTES_MAX);
    struct err e = { 0 };
    int rc = 0;

    if (!im->owned.changed)
        return;
    for (size_t i = 0; i < im->owned.count && rc == 0; i++)
        rc = buf_printf(&text, "%s %s\n", im->owned.images[i].id, im->owned.images[i].names);
    if (rc == 0)
        rc = buf_replace_file(im->ag->o.state_dir, FILE_NAME, buf_str(&text), &e);
    if (rc < 0 && !im->save_failed)
        log_warn("images.save", "error=\"%s\" next=retry", err_message(&e, rc));
    im->owned.changed = im->save_failed = rc < 0;
}

/* ---- what others do ---- */

static int on_events(void *ctx, const char *data, size_t size)
{
    struct images *im = ctx;

    for (const char *end; (end = memchr(data, '\n', size)) != NULL; data = end + 1) {
        int rc = buf_append(&im->event, data, (size_t)(end - data));

        if (rc < 0)
            return rc;
        json_t *o = docker_json_parse(buf_str(&im->event), im->event.size, NULL);
        const char *action = docker_json_str(o, "Action");
        const char *subject = docker_json_str(docker_json_get(o, "Actor"), "ID");

        log_debug("image.event", "action=%s image=%s", action, subject);
        owned_note_event(&im->owned, action, subject, loop_now_ms(im->ag->loop));
        json_decref(o);
        buf_clear(&im->event);
        size -= (size_t)(end - data) + 1;
    }
    return buf_append(&im->event, data, size);
}

static void on_events_end(void *ctx, const struct engine_response *r)
{
    struct images *im = ctx;

    (void)r; /* the next tick connects again */
    im->events = NULL;
    buf_clear(&im->event);
}

static void follow_events(struct images *im)
{
    const struct engine_request q = { .method = "GET",
                                      .path =
                                          "/events?filters=%7B%22type%22%3A%5B%22image%22%5D%7D",
                                      .idle_ms = EVENTS_IDLE_MS,
                                      .on_data = on_events,
                                      .done = on_events_end,
                                      .ctx = im };

    if (im->events == NULL && im->owned.count > 0)
        im->events = engine_call_start(im->ag->engine, &q, NULL);
}

/* ---- what the agent pulls ---- */

static void on_inspected(void *ctx, const struct engine_response *r)
{
    struct lookup *l = ctx;
    json_t *o = r->status == 200 ? docker_json_parse(r->body, r->size, NULL) : NULL;
    CLEANUP_FREE char *names = tracking_names(o);

    l->pull.id = docker_json_str(o, "Id");
    l->pull.names = names;
    if (l->pull.id[0] != '\0')
        owned_note_pull(&l->im->owned, &l->pull);
    json_decref(o);
    follow_events(l->im);
    DL_DELETE(l->im->lookups, l);
    free(l);
}

void images_note_pull(struct images *im, const struct images_pull *pull)
{
    if (!pull->downloaded && im->owned.count == 0)
        return;
    struct lookup *l = xcalloc(1, sizeof(*l));

    l->im = im;
    l->pull = (struct owned_pull){ .by_digest = pull->by_digest,
                                   .was_present = pull->was_present,
                                   .downloaded = pull->downloaded,
                                   .ended_ms = loop_now_ms(im->ag->loop) };
    l->call = image_inspect(im->ag->engine, pull->reference,
                            (struct docker_reply){ on_inspected, l }, NULL);
    if (l->call == NULL)
        free(l); /* the image is then never removed */
    else
        DL_APPEND(im->lookups, l);
}

void tracking_tick(struct images *im, uint64_t now_ms)
{
    follow_events(im);
    if (im->lookups == NULL) /* or one of them may explain an event */
        owned_judge_events(&im->owned, now_ms);
    save(im);
}

void tracking_flush(struct images *im)
{
    owned_judge_events(&im->owned, UINT64_MAX); /* the file does not keep events */
    save(im);
}

void tracking_stop(struct images *im)
{
    while (im->lookups != NULL) {
        struct lookup *l = im->lookups;

        DL_DELETE(im->lookups, l);
        engine_call_cancel(l->call);
        free(l);
    }
    engine_call_cancel(im->events);
    owned_deinit(&im->owned);
    buf_deinit(&im->event);
}
