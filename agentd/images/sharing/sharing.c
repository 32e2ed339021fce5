/* Creates and ends the part, and handles what follows the pull of a registry's image. */
#include "agentd/images/sharing/internal.h"

#include <stdlib.h>
#include <utlist.h>

enum { REPORT_MS = 5000 };

/* The removal of an unconfirmed copy's tag. */
struct removal {
    struct removal *prev, *next;
    struct sharing *s;
    struct engine_call *call;
    char *reference;
    bool confirmed;
};

static void init(struct agent *ag)
{
    struct sharing *s = xcalloc(1, sizeof(*s));

    s->ag = ag;
    ag->sharing = s;
    s->pushes.has_tags = true;
    (void)pthread_mutex_init(&s->pushes.lock, NULL);
    (void)pthread_mutex_init(&s->known.lock, NULL);
    syncs_init(s);
}

static void removal_free(struct removal *r)
{
    DL_DELETE(r->s->removals, r);
    engine_call_cancel(r->call);
    free(r->reference);
    free(r);
}

/* Ends the transfers and waits for their threads. */
static void sharing_free(struct agent *ag)
{
    struct sharing *s = ag->sharing;
    struct removal *r, *next;

    syncs_stop(s);
    fetches_free(s);
    services_free(s);
    syncs_free(s);
    DL_FOREACH_SAFE(s->removals, r, next)
    {
        removal_free(r);
    }
    (void)pthread_mutex_destroy(&s->pushes.lock);
    (void)pthread_mutex_destroy(&s->known.lock);
    json_decref(s->known.by_id);
    free(s);
}

bool sharing_covers(const struct sharing *s, const char *reference)
{
    return s != NULL && image_name_hex(reference) != NULL &&
           (!s->ag->o.share_cluster_images_only || image_name_is_cluster(reference));
}

static void on_reported(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    /* A lost report only makes other nodes wait a moment longer, or pull for themselves. */
    (void)ctx;
    (void)rc;
    (void)response;
    (void)e;
}

void sharing_report(struct sharing *s, const char *reference, Skep__ImageSourceRequest__State state)
{
    CLEANUP_FREE char *image = xstrdup(reference);
    Skep__ImageSourceRequest req = SKEP__IMAGE_SOURCE_REQUEST__INIT;
    const struct rpc_request r = { .method = SKEP__METHOD__METHOD_IMAGE_SOURCE,
                                   .body = &req.base,
                                   .deadline_ms = REPORT_MS };

    req.image = image;
    req.state = state;
    (void)!link_call(s->ag->link, &r, on_reported, NULL, NULL);
}

static void on_removed(void *ctx, const struct engine_response *answer)
{
    struct removal *r = ctx;

    (void)answer; /* the engine keeps a copy that a container uses; `ctl image prune` finds it */
    r->call = NULL;
    if (r->confirmed)
        images_note_pull(r->s->ag->images, &(struct images_pull){ .reference = r->reference,
                                                                  .by_digest = true,
                                                                  .downloaded = true });
    removal_free(r);
}

void sharing_drop_copy(struct sharing *s, const char *reference, bool confirmed)
{
    struct removal *r = xcalloc(1, sizeof(*r));
    char tag[IMAGE_LOCAL_BYTES_MAX];

    image_name_local(reference, tag);
    CLEANUP_FREE char *path = xasprintf("/images/%s?noprune=1", tag);
    const struct engine_request q = { .method = "DELETE",
                                      .path = path,
                                      .deadline_ms = SHARING_CALL_MS,
                                      .done = on_removed,
                                      .ctx = r };

    *r = (struct removal){ .s = s, .reference = xstrdup(reference), .confirmed = confirmed };
    DL_APPEND(s->removals, r);
    r->call = engine_call_start(s->ag->engine, &q, NULL);
    if (r->call == NULL)
        removal_free(r);
}

void sharing_note_outage(struct sharing *s)
{
    s->unreachable_until_ms = 0;
}

static void on_engine_info(struct agent *ag, const char *info, size_t size)
{
    (void)info, (void)size;
    sharing_note_engine(ag->sharing);
}

const struct agent_part agent_sharing_part = {
    .init = init,
    .deinit = sharing_free,
    .on_subscriptions = sharing_apply,
    .on_engine_info = on_engine_info,
};
