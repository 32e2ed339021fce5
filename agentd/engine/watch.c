#include "agentd/engine/watch.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/engine/docker/events.h"
#include "agentd/engine/docker/json.h"
#include "agentd/session/core/plain.h"
#include "common/log.h"

enum {
    WATCH_PING_MS = 5000,
    WATCH_PING_MS_DOWN = 1000, /* while the engine does not answer */
    WATCH_GONE_MS = 30 * 1000, /* a restart of the engine takes less */
    WATCH_LIST_MS = 30 * 1000,
    WATCH_DESCRIBE_MS = 20 * 1000,
};

struct watch {
    struct agent *ag;
    uint32_t ping_ms;
    struct engine_state state;
    struct events *events;
    struct loop_timer ping_timer, list_timer, info_timer;
    struct engine_call *list_call, *info_call;
    char *plugins; /* the engine's own, as it listed them last; NULL = it has not */
    bool ping_busy, list_again, events_up;
    bool engine_lost; /* the event stream broke and is not back: the engine may be restarting */
    bool up;          /* the last ping was answered */
    uint64_t gone_ms; /* since when nobody listens there; 0 = somebody does, or hangs */
};

static void ping_fired(void *ctx, uint64_t now_ms);
static void info_fired(void *ctx, uint64_t now_ms);
static void list_fired(void *ctx, uint64_t now_ms);

static void timer_in(struct watch *w, struct loop_timer *t, uint64_t in_ms, loop_timer_fn *fn)
{
    loop_timer_set(w->ag->loop, t, loop_now_ms(w->ag->loop) + in_ms, fn, w);
}

/* ---- info ---- */

static bool has_live_restore(const struct engine_response *r)
{
    json_t *info = docker_json_parse(r->body, r->size, NULL);
    bool enabled = docker_json_bool(info, "LiveRestoreEnabled");

    json_decref(info);
    return enabled;
}

static void info_done(void *ctx, const struct engine_response *r)
{
    struct watch *w = ctx;
    struct arena a = { 0 };
    Skep__NodeDescription *d;
    struct err e = { 0 };

    w->info_call = NULL;
    timer_in(w, &w->info_timer, WATCH_DESCRIBE_MS, info_fired);
    if (r->rc == -ERR_TIMEOUT) {
        description_set_fault(w->ag->description, FAULT_INFO, "engine unresponsive");
        return;
    }
    if (r->rc < 0)
        return; /* the ping says more */
    if (r->status != 200 || info_parse(r->body, r->size, &a, &d, &e) < 0 ||
        info_parse_files(r->body, r->size, &w->state.files, &e) < 0) {
        char text[128];

        plain_format(text, sizeof(text), "engine does not describe itself: %s",
                     r->status != 200 ? r->err.message : e.message);
        description_set_fault(w->ag->description, FAULT_INFO, text);
        arena_deinit(&a);
        return;
    }
    description_set_fault(w->ag->description, FAULT_INFO, "");
    w->state.live_restore = has_live_restore(r);
    engine_paths_find(&w->state.engine_paths, r->body, r->size);
    PARTS_EACH(w->ag, on_engine_info, r->body, r->size);
    if (w->plugins != NULL)
        info_add_plugins(w->plugins, strlen(w->plugins), &a, d);
    d->host_access = host_policy_describe(&w->ag->o.policy, r->body, r->size, "", &a);
    description_set_engine(w->ag->description, &a, d);
    if (w->state.files_known)
        return;
    w->state.files_known = true;
    PARTS_EACH(w->ag, on_engine_ready); /* creates wait for state.files */
}

static void plugins_done(void *ctx, const struct engine_response *r)
{
    struct watch *w = ctx;

    if (r->rc == 0 && r->status == 200) {
        free(w->plugins);
        w->plugins = xstrndup(r->body, r->size);
    }
    w->info_call = info_get(w->ag->engine, (struct docker_reply){ info_done, w }, NULL);
}

static void info_fired(void *ctx, uint64_t now_ms)
{
    struct watch *w = ctx;

    (void)now_ms;
    timer_in(w, &w->info_timer, WATCH_DESCRIBE_MS, info_fired);
    if (w->up)
        PARTS_EACH(w->ag, on_engine_refresh);
    if (w->up && w->info_call == NULL)
        w->info_call =
            info_get_plugins(w->ag->engine, (struct docker_reply){ plugins_done, w }, NULL);
}

/* ---- the list ---- */

static int compare_found(const void *a, const void *b)
{
    const struct container_entry *x = a, *y = b;

    return strcmp(x->task_id, y->task_id);
}

static void listed(void *ctx, const struct engine_response *r)
{
    struct watch *w = ctx;
    struct container_entry *list;
    struct err e = { 0 };
    size_t count;

    w->list_call = NULL;
    if (w->list_again)
        watch_list(w);
    if (r->rc == -ERR_TIMEOUT)
        description_set_fault(w->ag->description, FAULT_LIST, "engine unresponsive");
    else if (r->rc < 0 && r->rc != -ERR_UNAVAILABLE) /* of that the ping says more */
        description_set_fault(w->ag->description, FAULT_LIST,
                              "engine's list of containers is not usable");
    if (r->rc < 0)
        return;
    if (r->status != 200 || container_parse_list(r, &list, &count, &e) < 0) {
        log_warn("engine.list", "error=\"%s\"", r->status != 200 ? r->err.message : e.message);
        description_set_fault(w->ag->description, FAULT_LIST,
                              "engine's list of containers is not usable");
        return;
    }
    description_set_fault(w->ag->description, FAULT_LIST, "");
    description_set_fault(w->ag->description, FAULT_OPERATION,
                          ""); /* or a fault would keep away what could clear it */
    if (count > 1)
        qsort(list, count, sizeof(*list), compare_found);
    container_entries_free(w->state.found, w->state.found_count);
    w->state.found = list;
    w->state.found_count = count;
    if (!w->state.listed)
        log_info("engine.listed", "containers=%zu", count);
    w->state.listed = true;
    PARTS_EACH(w->ag, on_listed);
}

void watch_list(struct watch *w)
{
    if (w->ag->ids->node.s[0] == '\0' || !w->up)
        return;
    w->list_again = w->list_call != NULL; /* that one may have been answered already */
    if (w->list_call == NULL)
        w->list_call = container_list(w->ag->engine, w->ag->ids->cluster.s,
                                      (struct docker_reply){ listed, w }, NULL);
    timer_in(w, &w->list_timer, WATCH_LIST_MS, list_fired);
}

static void list_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    watch_list(ctx);
}

/* ---- events ---- */

static void events_up(void *ctx)
{
    struct watch *w = ctx;
    bool was_lost = w->engine_lost;

    w->events_up = true;
    w->state.run = loop_now_ms(w->ag->loop);
    w->engine_lost = false;
    PARTS_EACH(w->ag, on_engine_stream, was_lost);
}

static void events_down(void *ctx, const struct err *why)
{
    struct watch *w = ctx;

    if (!w->events_up)
        return; /* once per loss, not per attempt */
    log_warn("engine.events", "state=lost error=\"%s\" next=reconnect", why->message);
    w->events_up = false;
    w->state.run = 0;
    if (w->state.live_restore || why->code == ERR_RATE || why->code == ERR_TOO_BIG)
        return; /* the containers stay, or the agent ended the stream itself */
    w->engine_lost = true;
    PARTS_EACH(w->ag, on_engine_lost);
}

static void events_hint(void *ctx, const char *container_id, const char *task_id)
{
    struct watch *w = ctx;

    PARTS_EACH(w->ag, on_container, container_id, task_id);
}

static void events_begin(struct watch *w)
{
    struct events_options o = {
        .engine = w->ag->engine,
        .loop = w->ag->loop,
        .cluster_id = w->ag->ids->cluster.s,
        .up = events_up,
        .down = events_down,
        .hint = events_hint,
        .ctx = w,
    };

    if (w->events == NULL && w->ag->ids->node.s[0] != '\0')
        w->events = events_new(&o);
}

/* ---- ping ---- */

static void went_up(struct watch *w)
{
    unsigned version = engine_version(w->ag->engine);

    log_info("engine.up", "api=%u.%u", version / 100, version % 100);
    w->up = true;
    w->state.files_known = false;
    if (w->events == NULL)
        events_begin(w);
    else
        events_kick(w->events);
    watch_list(w);
    info_fired(w, loop_now_ms(w->ag->loop));
    PARTS_EACH(w->ag, on_engine_ready);
}

/* Tells the managers when the engine has been gone for WATCH_GONE_MS: they run its tasks elsewhere,
 * as Swarm does when its daemon dies. An engine that merely hangs may come back with all its
 * containers. */
static void note_listening(struct watch *w, bool listening)
{
    uint64_t now = loop_now_ms(w->ag->loop);

    if (listening || w->gone_ms == 0)
        w->gone_ms = listening ? 0 : now;
    description_set_engine_down(w->ag->description,
                                !listening && now - w->gone_ms >= WATCH_GONE_MS);
}

static void ping_done(void *ctx, const struct engine_response *r)
{
    struct watch *w = ctx;
    char text[128];
    bool ok = r->rc == 0 && r->status == 200;

    w->ping_busy = false;
    note_listening(w, r->rc != -ERR_UNAVAILABLE);
    timer_in(w, &w->ping_timer, ok ? w->ping_ms : MIN(w->ping_ms, (uint32_t)WATCH_PING_MS_DOWN),
             ping_fired);
    if (ok) {
        description_set_fault(w->ag->description, FAULT_PING, "");
        if (!w->up)
            went_up(w);
        return;
    }
    w->up = false;
    if (r->rc == -ERR_TIMEOUT)
        plain_format(text, sizeof(text), "engine unresponsive");
    else if (r->rc == -ERR_UNAVAILABLE)
        plain_format(text, sizeof(text), "engine unavailable");
    else
        plain_format(text, sizeof(text), "%s", r->err.message);
    description_set_fault(w->ag->description, FAULT_PING, text);
}

static void ping_fired(void *ctx, uint64_t now_ms)
{
    struct watch *w = ctx;
    struct err e = { 0 };

    (void)now_ms;
    if (w->ping_busy)
        return;
    w->ping_busy = engine_ping(w->ag->engine, w->ping_ms, ping_done, w, &e) == 0;
    if (!w->ping_busy)
        timer_in(w, &w->ping_timer, WATCH_PING_MS_DOWN, ping_fired);
}

/* ---- life ---- */

static void init(struct agent *ag)
{
    struct watch *w = xcalloc(1, sizeof(*w));

    w->ag = ag;
    ag->watch = w;
    ag->engine_state = &w->state;
    w->ping_ms = ag->o.ping_ms != 0 ? ag->o.ping_ms : WATCH_PING_MS;
    ping_fired(w, loop_now_ms(ag->loop));
}

static void forget_found(struct watch *w)
{
    container_entries_free(w->state.found, w->state.found_count);
    w->state.found = NULL;
    w->state.found_count = 0;
    w->state.listed = false;
}

/* Forgets the list and starts again: with the identity, the set of our containers has changed. */
static void watch_restart(struct agent *ag)
{
    struct watch *w = ag->watch;

    events_free(w->events);
    w->events = NULL;
    engine_call_cancel(w->list_call);
    w->list_call = NULL;
    w->list_again = false;
    forget_found(w);
    if (w->up) {
        events_begin(w);
        watch_list(w);
    }
}

static void watch_free(struct agent *ag)
{
    struct watch *w = ag->watch;

    events_free(w->events);
    engine_call_cancel(w->list_call);
    engine_call_cancel(w->info_call);
    free(w->plugins);
    engine_paths_deinit(&w->state.engine_paths);
    loop_timer_cancel(ag->loop, &w->ping_timer);
    loop_timer_cancel(ag->loop, &w->list_timer);
    loop_timer_cancel(ag->loop, &w->info_timer);
    forget_found(w);
    free(w);
}

const struct agent_part agent_watch_part = {
    .init = init,
    .deinit = watch_free,
    .on_join = watch_restart,
    .on_left = watch_restart,
};
