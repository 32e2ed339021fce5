#include "managerd/images/core/sources.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/image_name.h"
#include "common/text_list.h"
#include "managerd/model/image_use.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"

enum {
    CANDIDATES_MAX = 64,
    TASKS_SCANNED_MAX = 4096,
    PRESENT_MS = 10 * 60 * 1000, /* then the node's tasks tell that it has the image */
};

enum note_state { NOTE_FETCHING, NOTE_PULLING, NOTE_PRESENT, NOTE_FAILED };

/* What a node has last said about an image. */
struct image_note {
    char hex[IMAGE_HEX_CHARS + 1];
    struct id node, source; /* source: where it fetches or has fetched from; or "" */
    enum note_state state;
    uint64_t at_ms;
};

struct search {
    const struct image_sources_call *call;
    const Skep__ImageSourceRequest *req;
    const struct store *store;
    const Skep__Node *asker;
    const struct image_note **notes; /* of other nodes about this image */
    size_t note_count;
    const Skep__Node *candidates[CANDIDATES_MAX];
    size_t count;
    bool doubts_notes;
};

void image_sources_deinit(struct image_sources *s)
{
    free(s->notes);
    *s = (struct image_sources){ 0 };
}

static struct image_note *note(struct image_sources *s, const struct image_sources_call *c,
                               const char *hex, enum note_state state)
{
    struct image_note *n = NULL, *oldest = NULL;

    for (size_t i = 0; i < s->count && n == NULL; i++) {
        if (strcmp(s->notes[i].hex, hex) == 0 && strcmp(s->notes[i].node.s, c->node_id) == 0)
            n = &s->notes[i];
        else if (oldest == NULL || s->notes[i].at_ms < oldest->at_ms)
            oldest = &s->notes[i];
    }
    if (n == NULL) {
        if (oldest == NULL ||
            (s->count < IMAGE_SOURCES_NOTES_MAX && c->env->now_ms < oldest->at_ms + PRESENT_MS)) {
            s->notes = xrealloc_array(s->notes, s->count + 1, sizeof(*s->notes));
            oldest = &s->notes[s->count++];
        }
        n = oldest;
        *n = (struct image_note){ .node = id_from_str(c->node_id) };
        (void)snprintf(n->hex, sizeof(n->hex), "%s", hex);
    }
    n->state = state;
    n->at_ms = c->env->now_ms;
    return n;
}

static bool task_names(const struct store *s, const Skep__Task *t, const char *image)
{
    const Skep__Revision *r = store_task_revision(s, t);

    return r != NULL && strcmp(image_of_spec(r->spec), image) == 0;
}

static bool is_entitled(const struct store *s, const char *node_id, const char *image)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, node_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->status->state <= SKEP__TASK_STATE__TASK_RUNNING && task_names(s, t, image))
            return true;
    }
    for (const Skep__Image *m = image_first(s); m != NULL; m = image_next(s, m)) {
        if (strcmp(m->reference, image) == 0 && text_list_has(m->keepers, m->n_keepers, node_id))
            return true;
    }
    return false;
}

/* ---- finding sources ---- */

static const char *architecture(const Skep__Node *n)
{
    return n->description != NULL && n->description->platform != NULL
               ? n->description->platform->architecture
               : "";
}

/* A registry's digest may stand for several platforms, of which a node has only its own. */
static bool can_serve(const struct search *h, const Skep__Node *n)
{
    return n != NULL && n != h->asker && n->status != NULL &&
           (n->status->state == SKEP__NODE_STATE__NODE_READY || node_is_shutting_down(n)) &&
           level_of_node(n) >= LEVEL_4 && !n->description->engine_down &&
           n->status->address[0] != '\0' &&
           !text_list_has(h->req->failed_nodes, h->req->n_failed_nodes, n->id) &&
           (image_name_is_cluster(h->req->image) ||
            strcmp(architecture(n), architecture(h->asker)) == 0);
}

static bool is_recent(const struct search *h, const struct image_note *n, uint64_t ms)
{
    return h->call->env->now_ms < n->at_ms + ms;
}

static bool is_receiving(const struct search *h, const struct image_note *n)
{
    return n->source.s[0] != '\0' && is_recent(h, n, IMAGE_SOURCES_BUSY_MS);
}

static void consider(struct search *h, const char *node_id)
{
    const Skep__Node *n = store_node(h->store, node_id);

    if (h->count == CANDIDATES_MAX || !can_serve(h, n))
        return;
    for (size_t i = 0; i < h->count; i++) {
        if (h->candidates[i] == n)
            return;
    }
    for (size_t i = 0; i < h->note_count; i++) {
        if (h->notes[i]->state != NOTE_PRESENT && strcmp(h->notes[i]->node.s, node_id) == 0 &&
            (!h->doubts_notes || is_receiving(h, h->notes[i])))
            return; /* it has said that it lacks the image */
    }
    h->candidates[h->count++] = n;
}

static bool has_had_image(const Skep__Task *t)
{
    return t->running_at != 0 || t->status->state == SKEP__TASK_STATE__TASK_COMPLETE ||
           (t->status->state >= SKEP__TASK_STATE__TASK_READY &&
            t->status->state <= SKEP__TASK_STATE__TASK_RUNNING);
}

static void consider_tasks(struct search *h)
{
    size_t scanned = 0;

    for (const ProtobufCMessage *o = store_first(h->store, SKEP__KIND__KIND_REVISION);
         o != NULL && scanned < TASKS_SCANNED_MAX; o = store_next(h->store, o)) {
        const Skep__Revision *r = (const Skep__Revision *)o;
        struct store_iter it;

        if (strcmp(image_of_spec(r->spec), h->req->image) != 0)
            continue;
        for (const Skep__Task *t = store_service_tasks(h->store, r->service_id, &it);
             t != NULL && scanned < TASKS_SCANNED_MAX; t = store_iter_next(&it), scanned++) {
            if (t->spec_version == r->spec_version && has_had_image(t))
                consider(h, t->node_id);
        }
    }
}

static void consider_returned_keepers(struct search *h, const Skep__Image *m)
{
    for (const ProtobufCMessage *o = store_first(h->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(h->store, o)) {
        if (image_is_kept_by(h->store, m, (const Skep__Node *)o))
            consider(h, object_id(o));
    }
}

static void find_candidates(struct search *h)
{
    for (const Skep__Image *m = image_first(h->store); m != NULL; m = image_next(h->store, m)) {
        for (size_t i = 0; strcmp(m->reference, h->req->image) == 0 && i < m->n_keepers; i++)
            consider(h, m->keepers[i]);
    }
    for (size_t i = 0; i < h->note_count; i++) {
        if (h->notes[i]->state == NOTE_PRESENT && is_recent(h, h->notes[i], PRESENT_MS))
            consider(h, h->notes[i]->node.s);
    }
    if (h->count < CANDIDATES_MAX)
        consider_tasks(h);
    for (const Skep__Image *m = image_first(h->store); m != NULL && h->count == 0;
         m = image_next(h->store, m)) {
        if (strcmp(m->reference, h->req->image) == 0)
            consider_returned_keepers(h, m);
    }
}

/* Prefers a source that has served the image a moment ago, because it need not export it again.
 * Returns NULL if all are busy. */
static const Skep__Node *choose(const struct search *h)
{
    const Skep__Node *first = NULL;

    for (size_t i = 0; i < h->count; i++) {
        size_t served = 0, serving = 0;

        for (size_t k = 0; k < h->note_count; k++) {
            const struct image_note *n = h->notes[k];

            if (is_recent(h, n, IMAGE_SOURCES_BUSY_MS) &&
                strcmp(n->source.s, h->candidates[i]->id) == 0) {
                served++;
                serving += n->state == NOTE_FETCHING;
            }
        }
        if (serving >= IMAGE_SOURCES_TARGETS_MAX)
            continue;
        if (served > 0)
            return h->candidates[i];
        first = first != NULL ? first : h->candidates[i];
    }
    return first;
}

/* After one pull has failed or stalled, every node tries for itself and reports its own error. */
static bool another_pulls(const struct search *h)
{
    bool pulls = false;

    for (size_t i = 0; i < h->note_count; i++) {
        const struct image_note *n = h->notes[i];

        if (n->state == NOTE_PULLING && is_recent(h, n, IMAGE_SOURCES_PULL_MS))
            pulls = pulls || can_serve(h, store_node(h->store, n->node.s));
        else if ((n->state == NOTE_PULLING || n->state == NOTE_FAILED) &&
                 is_recent(h, n, IMAGE_SOURCES_BUSY_MS))
            return false;
    }
    return pulls;
}

static void grant(const struct search *h, const Skep__Node *source, Skep__ImageSourceResponse *to)
{
    struct arena *a = h->call->arena;

    to->grant = MESSAGE_NEW(a, transfer_grant);
    const struct id id = id_from_prng(h->call->env->prng);

    to->grant->id = arena_printf(a, "image-%s", id.s);
    to->grant->source_node_id = source->id;
    to->grant->source_address = source->status->address;
    to->grant->target_node_id = h->asker->id;
    to->source_name = source->description->hostname;
}

static void answer(struct image_sources *s, struct search *h, Skep__ImageSourceResponse *ret)
{
    const char *hex = image_name_hex(h->req->image);

    h->notes = arena_array(h->call->arena, s->count + 1, sizeof(void *));
    for (size_t i = 0; i < s->count; i++) {
        if (strcmp(s->notes[i].hex, hex) == 0 && strcmp(s->notes[i].node.s, h->asker->id) != 0)
            h->notes[h->note_count++] = &s->notes[i];
    }
    bool has_registry = !image_name_is_cluster(h->req->image);

    find_candidates(h);
    /* A node that has found no source may have got the image from a build or a push since. */
    h->doubts_notes = h->count == 0 && !has_registry;
    if (h->doubts_notes)
        find_candidates(h);
    const Skep__Node *source = choose(h);

    if (source != NULL)
        grant(h, source, ret);
    else
        ret->wait = h->count > 0 || (has_registry && another_pulls(h));
    bool pulls = source == NULL && !ret->wait && has_registry;

    note(s, h->call, hex, pulls ? NOTE_PULLING : NOTE_FETCHING)->source =
        id_from_str(source != NULL ? source->id : "");
}

int image_sources_ask(struct image_sources *s, const struct image_sources_call *c,
                      const Skep__ImageSourceRequest *req, Skep__ImageSourceResponse *ret,
                      struct err *e)
{
    struct search h = { .call = c, .req = req, .store = c->env->store };
    const char *hex = image_name_hex(req->image);

    h.asker = store_node(h.store, c->node_id);
    if (hex == NULL)
        return err_set(e, ERR_INVALID, "image: nodes share images only by their SHA-256 digest");
    if (req->n_failed_nodes > IMAGE_SOURCES_FAILED_MAX)
        return err_set(e, ERR_TOO_BIG, "failed_nodes: more than %d", IMAGE_SOURCES_FAILED_MAX);
    if (h.asker == NULL || (!c->for_volume && !is_entitled(h.store, c->node_id, req->image)))
        return err_set(e, ERR_PERMISSION, "no task of this node uses the image");
    skep__image_source_response__init(ret);
    if (req->state == SKEP__IMAGE_SOURCE_REQUEST__STATE__WANTED)
        answer(s, &h, ret);
    else if (req->state == SKEP__IMAGE_SOURCE_REQUEST__STATE__PULLING)
        (void)note(s, c, hex, NOTE_PULLING);
    else if (req->state == SKEP__IMAGE_SOURCE_REQUEST__STATE__PRESENT)
        (void)note(s, c, hex, NOTE_PRESENT);
    else
        (void)note(s, c, hex, NOTE_FAILED);
    return 0;
}
