#include "ctl/compose/stop_timeout.h"

#include <string.h>

#include "common/model/service.h"
#include "common/model/task.h"
#include "ctl/client/client.h"
#include "ctl/client/engine.h"
#include "ctl/ops/task.h"

enum { LINGER_MS = 1000, CALL_MS = 10 * 1000 };

struct stopping {
    struct stopping *next;
    const char *task_id;
    uint64_t due_ms; /* UINT64_MAX = it has been killed */
    bool may_lack_signal;
};

static struct engine_request request_for(struct arena *a, const Skep__Task *t, const char *method,
                                         const char *what)
{
    return (struct engine_request){
        .node = t->node_id,
        .method = method,
        .path = arena_printf(a, "/containers/%s/%s",
                             engine_quote(a, t->status->container->container_id), what),
        .limit_ms = CALL_MS,
    };
}

/* The image may name the signal, so only the engine knows it. */
static const char *stop_signal_of(struct ctl *c, struct arena *a, const Skep__Task *t)
{
    const struct engine_request r = request_for(a, t, "GET", "json");
    json_t *container = NULL;
    struct err e = { 0 };
    const char *name = NULL;

    if (engine_json(c->client, &r, &container, &e) == 0)
        name =
            json_string_value(json_object_get(json_object_get(container, "Config"), "StopSignal"));
    name = arena_strdup(a, name != NULL && name[0] != '\0' ? name : "TERM");
    json_decref(container);
    return name;
}

static void send_signal(struct ctl *c, struct arena *a, const Skep__Task *t, const char *name)
{
    const struct engine_request r =
        request_for(a, t, "POST", arena_printf(a, "kill?signal=%s", engine_quote(a, name)));
    struct err e = { 0 };

    /* Other errors mean that the container has just ended by itself. */
    if (engine_json(c->client, &r, NULL, &e) == -ERR_PERMISSION)
        (void)fprintf(c->err, "--timeout has no effect on task %s: %s\n", t->id, e.message);
}

/* A timeout counts from the stop signal, which comes only when the task has left the balancers. The
 * agent of a routed task may still wait for its requests then, and no program shall be killed
 * without having had the signal and its time. */
void stop_timeout_enforce(struct ctl *c, struct arena *scratch, struct stop_timeout *x,
                          const Skep__ServiceSpec *spec, const Skep__Task *t)
{
    uint64_t now_ms = client_now_ms(c->client);
    struct stopping *s = x->tasks;

    if (x->kill_ms == UINT64_MAX || task_is_wanted(t) || !task_is_on_node(t) ||
        !task_has_container(t))
        return;
    while (s != NULL && strcmp(s->task_id, t->id) != 0)
        s = s->next;
    if (s == NULL) {
        bool waits = x->kill_ms > 0;

        s = ARENA_NEW(&c->arena, struct stopping);
        *s = (struct stopping){ .next = x->tasks,
                                .task_id = arena_strdup(&c->arena, t->id),
                                .due_ms = waits ? now_ms + LINGER_MS + x->kill_ms : 0,
                                .may_lack_signal = waits && service_request_wait_ns(spec) > 0 };
        x->tasks = s;
    }
    if (now_ms < s->due_ms)
        return;
    send_signal(c, scratch, t, s->may_lack_signal ? stop_signal_of(c, scratch, t) : "KILL");
    s->due_ms = s->may_lack_signal ? client_now_ms(c->client) + x->kill_ms : UINT64_MAX;
    s->may_lack_signal = false;
}
