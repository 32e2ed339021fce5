#include "agentd/volumes/inventory.h"

#include <stdlib.h>

#include "agentd/engine/docker/engine.h"
#include "agentd/engine/docker/volume_list.h"
#include "agentd/session/link/link.h"
#include "agentd/volumes/copy/volumes.h"
#include "agentd/volumes/first_file.h"
#include "agentd/volumes/sizes.h"
#include "common/backoff.h"
#include "common/model/compose_rules.h"
#include "common/message.h"

enum {
    SOON_MS = 20, /* lets a burst of events end */
    AGAIN_MS_MAX = 30 * 1000,
    PERIOD_MS = 5 * 60 * 1000,
    MISSING_MS = 5000, /* between lists while a volume is missing or unwatched */
    FIRST_FILE_MS = 1000,
    MIRROR_MS = 3000, /* until a list goes without the mirrors that do not answer */
    CALL_MS = 30 * 1000,
    LIST_BYTES_MAX = 8 << 20,
    /* New volumes fill quickly, so the time between measurements starts low and doubles. */
    MEASURE_MS_MIN = 2000,
    MEASURE_REST = 100, /* the time between measurements is at least so many times their length */
};

struct survey_slot {
    struct inventory *in;
    struct volumes_job *job; /* NULL: it has ended */
};

struct inventory {
    struct agent *ag;
    bool started;
    bool busy, changed; /* a list is on its way; and it may be outdated already */
    bool missing;
    bool unwatched; /* the first file of an empty volume would not be noticed */
    struct first_file first_file;
    /* The count of breaks in the session or the engine's events: now, when the engine was asked,
     * and at the last list that the leader took whole. */
    uint64_t breaks, breaks_listed, breaks_taken;
    struct survey_slot surveys[1 + MIRRORS_MAX]; /* the first is that of the host's disk */
    size_t survey_count;
    struct volumes_survey found; /* by those that have ended */
    struct loop_timer mirror_timer;
    bool lacks_mirror; /* the last list had to go without one that is mounted */
    uint32_t again_ms;
    bool repeated;                  /* the list follows another one at once */
    uint64_t version, listed_after; /* of the leader's store */
    struct engine_call *events, *list;
    struct volume_sizes *measure;
    struct loop_timer list_timer, measure_timer, first_file_timer;
    uint64_t first_file_ms;
    struct volume_list sizes;
    bool measure_due; /* the next list is measured */
    uint32_t measure_ms;
    uint64_t rested_ms;
};

static void list_now(void *ctx, uint64_t now_ms);
static void measure_now(void *ctx, uint64_t now_ms);

static void list_in(struct inventory *in, uint64_t ms)
{
    loop_timer_set(in->ag->loop, &in->list_timer, loop_now_ms(in->ag->loop) + ms, list_now, in);
}

static void note_change(struct inventory *in)
{
    if (!in->changed && !in->busy) {
        in->again_ms = SOON_MS;
        list_in(in, SOON_MS);
    }
    in->changed = true;
}

/* ---- sizes ---- */

static void measure_later(struct inventory *in)
{
    uint64_t at = MAX(loop_now_ms(in->ag->loop) + in->measure_ms, in->rested_ms);

    if (in->measure == NULL && !loop_timer_armed(&in->measure_timer))
        loop_timer_set(in->ag->loop, &in->measure_timer, at, measure_now, in);
}

static void on_measured(void *ctx)
{
    struct inventory *in = ctx;
    struct volume_list sizes;
    uint64_t took_ms;

    volume_sizes_take(in->measure, &sizes, &took_ms);
    volume_sizes_free(TAKE_PTR(in->measure));
    /* Sizes must keep up with the forecasts, also where a test shortens their hour. */
    const uint32_t haste = FORECAST_HOUR_MS / (in->ag->o.forecast_hour_ms ?: FORECAST_HOUR_MS);

    in->rested_ms = loop_now_ms(in->ag->loop) + MEASURE_REST * took_ms / haste;
    in->measure_ms = MIN(2 * in->measure_ms, MAX(PERIOD_MS / haste, 1000U));
    measure_later(in);
    if (!volume_list_equal(&sizes, &in->sizes))
        note_change(in);
    volume_list_deinit(&in->sizes);
    in->sizes = sizes;
}

const struct volume_list *inventory_sizes(const struct inventory *in)
{
    return &in->sizes;
}

static void measure_now(void *ctx, uint64_t now_ms)
{
    struct inventory *in = ctx;

    (void)now_ms;
    in->measure_due = true;
    note_change(in);
}

/* May take over the list. */
static void measure_if_due(struct inventory *in, struct volume_list *list)
{
    if (in->measure != NULL || list->count == 0)
        return;
    if (in->measure_due)
        in->measure = volume_sizes_start(in->ag->loop, list, on_measured, in);
    in->measure_due = false;
    if (in->measure != NULL)
        loop_timer_cancel(in->ag->loop, &in->measure_timer);
    else
        measure_later(in);
}

/* ---- the engine's events ---- */

static void on_events_open(void *ctx)
{
    struct inventory *in = ctx;

    in->breaks++;
    note_change(in); /* events may have been missed */
}

static int on_events(void *ctx, const char *data, size_t size)
{
    struct inventory *in = ctx;

    (void)data, (void)size; /* every event is a reason to list */
    if (in->measure == NULL && in->measure_ms > MEASURE_MS_MIN)
        loop_timer_cancel(in->ag->loop, &in->measure_timer);
    in->measure_ms = MEASURE_MS_MIN;
    note_change(in);
    return 0;
}

static void on_events_end(void *ctx, const struct engine_response *r)
{
    struct inventory *in = ctx;

    (void)r; /* the next list connects again */
    in->events = NULL;
    in->breaks++;
    if (!in->busy && !in->changed)
        list_in(in, r->status == 200 || r->rc < 0 ? 1000 : AGAIN_MS_MAX);
}

static void follow_events(struct inventory *in)
{
    /* {"type":["volume"],"event":["create","destroy","unmount"]} */
    const struct engine_request q = {
        .method = "GET",
        .path = "/events?filters=%7B%22type%22%3A%5B%22volume%22%5D%2C"
                "%22event%22%3A%5B%22create%22%2C%22destroy%22%2C%22unmount%22%5D%7D",
        .once = true,
        .on_head = on_events_open,
        .on_data = on_events,
        .done = on_events_end,
        .ctx = in
    };

    if (in->events == NULL)
        in->events = engine_call_start(in->ag->engine, &q, NULL);
}

/* ---- listing and sending ---- */

static void finish(struct inventory *in, bool again)
{
    in->busy = false;
    if (!in->started)
        return;
    in->again_ms = again ? backoff_ms(1, in->again_ms, AGAIN_MS_MAX) : SOON_MS;
    /* A list proves nothing about a volume that has changed since the leader's previous answer.
     * With frequent refreshes, that holds for every list that comes after a long wait. */
    in->repeated = again && !in->repeated;
    if (again || in->changed)
        list_in(in, in->repeated ? SOON_MS : in->again_ms);
    else if (in->missing || in->unwatched || in->lacks_mirror)
        list_in(in, MISSING_MS);
    else
        list_in(in, in->events != NULL ? PERIOD_MS : AGAIN_MS_MAX);
}

static void on_sent(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct inventory *in = ctx;
    ProtobufCMessage *m = NULL;

    (void)e; /* the link reports trouble with the managers */
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__volume_inventory_response__descriptor, &m, NULL);
    const Skep__VolumeInventoryResponse *answer = (const Skep__VolumeInventoryResponse *)m;

    if (rc == 0) {
        in->version = answer->version;
        in->missing = answer->missing;
    }
    if (rc == 0 && !answer->again)
        in->breaks_taken = in->breaks_listed;
    if (rc == -ERR_UNSUPPORTED) /* the managers are older */
        in->again_ms = AGAIN_MS_MAX;
    finish(in, rc < 0 || answer->again);
    message_free(m);
}

static bool is_continuous(const struct inventory *in)
{
    return in->events != NULL && in->breaks == in->breaks_taken;
}

static Skep__FoundMark *found_in(struct arena *a, const struct mark *m)
{
    const Skep__FoundMark found = mark_found(m);

    return arena_dup(a, &found, sizeof(found));
}

static void add_copies(struct arena *a, const struct volumes_survey *s,
                       Skep__VolumeInventoryRequest *req)
{
    req->has_all_copies = s->has_all_copies;
    req->copies = arena_array(a, s->copy_count + 1, sizeof(Skep__InventoryCopy *));
    for (size_t i = 0; i < s->copy_count; i++) {
        Skep__InventoryCopy *c = MESSAGE_NEW(a, inventory_copy);

        c->id = s->copies[i].id.s;
        c->mirror_id = s->copies[i].mirror.s;
        c->volume = s->copies[i].mark.volume;
        c->mark = found_in(a, &s->copies[i].mark);
        c->taken_at = s->copies[i].mark.written_at_ns;
        req->copies[req->n_copies++] = c;
    }
}

static int send_list(struct inventory *in, const struct volumes_survey *s)
{
    const struct volume_list *list = &s->list;
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__VolumeInventoryRequest req = SKEP__VOLUME_INVENTORY_REQUEST__INIT;
    const struct rpc_request r = { .method = SKEP__METHOD__METHOD_VOLUME_INVENTORY,
                                   .body = &req.base,
                                   .deadline_ms = CALL_MS };

    req.since = in->listed_after;
    req.continuous = is_continuous(in);
    add_copies(&a, s, &req);
    req.mounted_mirrors = arena_array(&a, s->mirror_count + 1, sizeof(char *));
    for (size_t i = 0; i < s->mirror_count; i++)
        req.mounted_mirrors[req.n_mounted_mirrors++] = s->mirrors[i].s;
    req.truncated = list->truncated;
    req.has_all_anonymous = !list->random_truncated;
    req.anonymous = arena_array(&a, list->count + 1, sizeof(Skep__InventoryVolume *));
    req.volumes = arena_array(&a, list->count + 1, sizeof(Skep__InventoryVolume *));
    for (size_t i = 0; i < list->count; i++) {
        Skep__InventoryVolume *v = MESSAGE_NEW(&a, inventory_volume);

        v->name = list->items[i].name;
        v->mirror_id = list->items[i].mirror.s;
        v->remote = list->items[i].remote;
        v->mark = found_in(&a, &s->marks[i]);
        v->size_bytes = volume_list_size(&in->sizes, v->name);
        if (volume_name_is_random(v->name))
            req.anonymous[req.n_anonymous++] = v;
        else
            req.volumes[req.n_volumes++] = v;
    }
    return link_call(in->ag->link, &r, on_sent, in, NULL);
}

static void list_first_files(void *ctx, uint64_t now_ms)
{
    struct inventory *in = ctx;

    in->first_file_ms = now_ms;
    note_change(in);
}

/* A program that makes and deletes a file all the time must not cause more than a list a second. */
static void on_first_file(void *ctx)
{
    struct inventory *in = ctx;
    uint64_t due_ms = MAX(loop_now_ms(in->ag->loop), in->first_file_ms + FIRST_FILE_MS);

    if (!loop_timer_armed(&in->first_file_timer))
        loop_timer_set(in->ag->loop, &in->first_file_timer, due_ms, list_first_files, in);
}

static void watch_empty(struct inventory *in, const struct volumes_survey *s)
{
    in->unwatched = false;
    for (size_t i = 0; i < s->list.count; i++) {
        const struct listed_volume *v = &s->list.items[i];

        if (s->marks[i].empty && !v->remote)
            in->unwatched |= !first_file_watch(&in->first_file, v->folder);
    }
}

static void drop_surveys(struct inventory *in)
{
    while (in->survey_count > 0)
        volumes_cancel(in->surveys[--in->survey_count].job);
    loop_timer_cancel(in->ag->loop, &in->mirror_timer);
    volumes_survey_deinit(&in->found);
}

static void send_if_surveyed(void *ctx, uint64_t now_ms)
{
    struct inventory *in = ctx;
    size_t awaited = loop_timer_armed(&in->mirror_timer) ? in->survey_count : 1;

    (void)now_ms;
    for (size_t i = 0; i < awaited; i++) {
        if (in->surveys[i].job != NULL)
            return;
    }
    in->lacks_mirror = in->found.mirror_count < in->survey_count - 1;
    watch_empty(in, &in->found);
    int rc = send_list(in, &in->found);

    volume_list_sort(&in->found.list);
    measure_if_due(in, &in->found.list);
    drop_surveys(in);
    if (rc < 0)
        finish(in, true);
}

static void on_surveyed(void *ctx, const struct volumes_result *r)
{
    struct survey_slot *slot = ctx;
    struct inventory *in = slot->in;

    slot->job = NULL;
    if (r->rc < 0 && slot == in->surveys) {
        drop_surveys(in);
        finish(in, true);
        return;
    }
    if (r->rc == 0)
        volumes_survey_merge(&in->found, r->survey);
    send_if_surveyed(in, 0);
}

static void start_survey(struct inventory *in, const char *mirror_id, struct volume_list *list)
{
    struct survey_slot *slot = &in->surveys[in->survey_count++];
    const struct volumes_request q = { .action = VOLUMES_SURVEY,
                                       .mirror_id = mirror_id,
                                       .list = list,
                                       .same_engine = is_continuous(in),
                                       .done = on_surveyed,
                                       .ctx = slot };

    *slot = (struct survey_slot){ in, volumes_start(in->ag->volumes, &q) };
}

static void on_listed(void *ctx, const struct engine_response *r)
{
    struct inventory *in = ctx;
    struct volume_list list;

    in->list = NULL;
    if (r->status != 200 || volume_list_parse(r->body, r->size, &list, NULL) < 0) {
        finish(in, true);
        return;
    }
    struct id mirrors[MIRRORS_MAX];
    size_t count = mirrors_list_usable(in->ag->mirrors, mirrors);

    /* Each place has a job of its own, because a mirror may freeze at any moment. */
    in->found.has_all_copies = true;
    start_survey(in, "", &list);
    for (size_t i = 0; i < count; i++)
        start_survey(in, mirrors[i].s, NULL);
    if (count > 0)
        loop_timer_set(in->ag->loop, &in->mirror_timer, loop_now_ms(in->ag->loop) + MIRROR_MS,
                       send_if_surveyed, in);
}

static void list_now(void *ctx, uint64_t now_ms)
{
    struct inventory *in = ctx;
    const struct engine_request q = { .method = "GET",
                                      .path = "/volumes",
                                      .deadline_ms = CALL_MS,
                                      .body_bytes_max = LIST_BYTES_MAX,
                                      .done = on_listed,
                                      .ctx = in };

    (void)now_ms;
    if (in->busy)
        return;
    follow_events(in);
    in->busy = true;
    in->changed = false;
    in->listed_after = in->version;
    in->breaks_listed = in->breaks;
    in->list = engine_call_start(in->ag->engine, &q, NULL);
    if (in->list == NULL)
        finish(in, true);
}

/* ---- life ---- */

static void init(struct agent *ag)
{
    struct inventory *in = xcalloc(1, sizeof(*in));

    in->ag = ag;
    ag->inventory = in;
    in->first_file = (struct first_file){ .loop = ag->loop, .changed = on_first_file, .ctx = in };
}

/* Sends the list soon. */
static void inventory_due(struct agent *ag)
{
    if (ag->inventory->started)
        note_change(ag->inventory);
}

/* Ends the measurement of sizes, which may hold a mirror, and sends the list soon. */
static void inventory_let_go(struct agent *ag, const char *mirror_id)
{
    (void)mirror_id;
    volume_sizes_free(TAKE_PTR(ag->inventory->measure));
    inventory_due(ag);
}

void inventory_start(struct inventory *in, bool new_session)
{
    if (in->started && !new_session)
        return;
    in->breaks++;
    in->listed_after = 0;
    in->started = true;
    in->version = 0;
    in->changed = false;
    in->measure_ms = MEASURE_MS_MIN;
    note_change(in);
}

void inventory_stop(struct agent *ag)
{
    struct inventory *in = ag->inventory;

    in->started = false;
    in->busy = in->busy && in->list == NULL && in->survey_count == 0;
    drop_surveys(in);
    engine_call_cancel(TAKE_PTR(in->events));
    engine_call_cancel(TAKE_PTR(in->list));
    volume_sizes_free(TAKE_PTR(in->measure));
    loop_timer_cancel(ag->loop, &in->list_timer);
    loop_timer_cancel(ag->loop, &in->measure_timer);
    loop_timer_cancel(ag->loop, &in->first_file_timer);
    first_file_stop(&in->first_file);
    volume_list_deinit(&in->sizes);
}

static void inventory_free(struct agent *ag)
{
    inventory_stop(ag);
    free(ag->inventory);
}

static void on_assignments(struct agent *ag, const Skep__AssignmentsResponse *resp)
{
    inventory_start(ag->inventory, resp->complete);
}

const struct agent_part agent_inventory_part = {
    .init = init,
    .deinit = inventory_free,
    .on_leave = inventory_stop,
    .on_assignments = on_assignments,
    .on_volumes_changed = inventory_due,
    .let_go = inventory_let_go,
};
