#include "ctl/ops/drain.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "common/text_list.h"
#include "ctl/json/json.h"
#include "ctl/ops/arrival.h"
#include "ctl/ops/task.h"
#include "ctl/ops/volume_view.h"
#include "proto/volume_moves.pb-c.h"

#define STATE(name) SKEP__TASK_STATE__TASK_##name

enum { PERCENT_STEP = 5 }; /* whole steps keep a log short */

struct survey {
    struct context *c;
    struct drain_status status;
    struct objects tasks, volumes, services;
    struct objects others; /* tasks of the same services, on any node, that are to run */
    struct arrivals arrivals;
    bool down;
};

static void add(struct survey *s, enum drain_kind kind, const char *name, const char *text)
{
    s->status.items[s->status.item_count++] =
        (struct drain_item){ .kind = kind, .name = name, .text = text };
    s->status.counts[kind]++;
}

/* ---- tasks ---- */

static const Skep__Task *successor_of(const struct survey *s, const Skep__Task *t)
{
    for (size_t i = 0; i < s->others.count; i++) {
        const Skep__Task *other = s->others.items[i]->task;

        if (other != NULL && other->status != NULL && other->move != NULL &&
            strcmp(other->move->from_task_id, t->id) == 0)
            return other;
    }
    return NULL;
}

static bool is_global(const Skep__Service *service)
{
    return service != NULL && service->spec != NULL &&
           service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL;
}

static const char *task_text(const struct survey *s, const Skep__Task *t, const Skep__Task *next)
{
    const Skep__Service *service = objects_service(&s->services, t->service_id);

    if (t->desired_state >= STATE(SHUTDOWN))
        return "stopping";
    if (next != NULL && next->status->error[0] != '\0')
        return arena_printf(s->c->arena, "waiting for its replacement: %s", next->status->error);
    if (next != NULL)
        return arena_printf(s->c->arena, "waiting for its replacement, which is %s",
                            next->status->unready ? "not ready"
                                                  : text_task_state(next->status->state));
    if (t->network_owner != NULL)
        return "stops with the task whose network it shares";
    if (is_global(service))
        return "stops last";
    if (t->desired_state == STATE(COMPLETE) && s->status.node->drain_deadline != 0)
        return "may finish until the deadline, unless the move of a volume stops it";
    return "waiting for its turn";
}

static bool is_followed(const struct survey *s, const char *name)
{
    for (size_t i = 0; i < s->arrivals.count; i++) {
        if (strcmp(s->arrivals.items[i].name, name) == 0)
            return true;
    }
    return false;
}

static void add_task(struct survey *s, const Skep__Task *t)
{
    const Skep__Service *service = objects_service(&s->services, t->service_id);
    const Skep__Task *next = successor_of(s, t);
    const char *name = service != NULL ? service_name(service) : id_short(s->c->arena, t->id);

    if (service != NULL && t->slot != 0)
        name = arena_printf(s->c->arena, "%s.%" PRIu64, name, t->slot);
    if (!s->down && t->status->state >= STATE(ASSIGNED) && t->status->state <= STATE(RUNNING))
        add(s, DRAIN_TASK, name, task_text(s, t, next));
    else if (!is_followed(s, name) && next != NULL && next->status->state < STATE(ASSIGNED) &&
             next->status->error[0] != '\0')
        add(s, DRAIN_UNPLACED, name, next->status->error);
}

static int list_tasks(struct survey *s, struct err *e)
{
    Skep__TaskState wanted[] = { STATE(READY), STATE(RUNNING) };
    Skep__ObjectFilter others = SKEP__OBJECT_FILTER__INIT;
    int rc = tasks_of_nodes(s->c, &s->status.node->id, 1, &s->tasks, e);

    if (rc == 0)
        rc = object_list(s->c, SKEP__KIND__KIND_SERVICE, NULL, &s->services, e);
    if (rc < 0)
        return rc;
    others.n_desired_states = ARRAY_LEN(wanted);
    others.desired_states = wanted;
    for (size_t i = 0; i < s->tasks.count; i++) {
        const Skep__Task *t = s->tasks.items[i]->task;

        if (t != NULL && t->slot != 0 &&
            !text_list_has(others.service_ids, others.n_service_ids, t->service_id))
            LIST_ADD(s->c->arena, others.n_service_ids, others.service_ids, t->service_id);
    }
    return others.n_service_ids > 0
               ? object_list(s->c, SKEP__KIND__KIND_TASK, &others, &s->others, e)
               : 0;
}

/* ---- volumes ---- */

static const char *move_text(struct arena *a, const Skep__VolumeProgressResponse *p)
{
    const Skep__VolumeOperation *op = p->volume->operation;
    const char *target = op->target != NULL ? op->target->hostname : "";

    if (p->retry_error[0] != '\0')
        return arena_printf(a, "moving to %s, trying again after: %s", target, p->retry_error);
    if (op->phase != SKEP__VOLUME_OPERATION__PHASE__COPYING)
        return arena_printf(a, "switching to %s", target);
    if (p->awaits_images)
        return arena_printf(a, "waiting for %s to pull images", target);
    if (p->bytes_total == 0)
        return arena_printf(a, "copying to %s", target);
    unsigned percent =
        (unsigned)((double)MIN(p->bytes_done, p->bytes_total) * 100 / (double)p->bytes_total);

    return arena_printf(a, "copying to %s, %u%% of %s", target, percent - percent % PERCENT_STEP,
                        size_text(a, p->bytes_total));
}

static void add_failed_move(struct survey *s, const char *name, const Skep__VolumeOperation *move)
{
    add(s, DRAIN_VOLUME, name, arena_printf(s->c->arena, "will try again after: %s", move->error));
    s->status.items[s->status.item_count - 1].failed_move = move;
}

static int add_volume(struct survey *s, const Skep__Volume *listed, struct err *e)
{
    Skep__VolumeProgressRequest body = SKEP__VOLUME_PROGRESS_REQUEST__INIT;
    const char *name = listed->spec->annotations->name;
    ProtobufCMessage *answer = NULL;

    body.id = listed->id;
    int rc = context_send(s->c, METHOD(VOLUME_PROGRESS), &body.base, &answer, e);

    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    const Skep__VolumeProgressResponse *p = (const Skep__VolumeProgressResponse *)answer;
    const Skep__Volume *v = p->volume;

    if (v == NULL || v->holder == NULL)
        return 0;
    if (strcmp(v->holder->node_id, s->status.node->id) != 0) /* the next look follows its tasks */
        add(s, DRAIN_VOLUME, name,
            arena_printf(s->c->arena, "switching to %s", v->holder->hostname));
    else if (volume_moving(v) != NULL)
        add(s, DRAIN_VOLUME, name, move_text(s->c->arena, p));
    else if (!p->follows_drain)
        return 0;
    else if (s->down || v->drain_error[0] != '\0')
        add(s, DRAIN_LEFT_VOLUME, name, s->down ? "the node is down" : v->drain_error);
    else if (v->last_move != NULL && v->last_move->error[0] != '\0')
        add_failed_move(s, name, v->last_move);
    else
        add(s, DRAIN_VOLUME, name, "waiting for its turn");
    return 0;
}

/* Tells whether the volume may have data of services that are removed or no longer mount it. */
static bool is_left_over(const struct survey *s, const Skep__Volume *v)
{
    const struct volume_view view = { .services = s->services };

    return v->n_claims > 0 && !v->anonymous && !volume_is_missing(v) && v->operation == NULL &&
           !volume_view_is_mounted(&view, v);
}

static bool is_on_node(const Skep__Volume *v, const Skep__Node *node)
{
    return v != NULL && v->spec != NULL && v->spec->annotations != NULL && v->holder != NULL &&
           strcmp(v->holder->node_id, node->id) == 0;
}

/* ---- replicas that have left ---- */

/* A replica that did not run here before the drain need not run after it. */
static bool was_last_to_run(const struct survey *s, const Skep__Task *t)
{
    for (size_t i = 0; i < s->tasks.count; i++) {
        const Skep__Task *other = s->tasks.items[i]->task;

        if (other != NULL && other->slot == t->slot && other->attempt > t->attempt &&
            strcmp(other->service_id, t->service_id) == 0)
            return false;
    }
    return t->running_at != 0;
}

static int find_arrivals(struct survey *s, struct err *e)
{
    for (size_t i = 0; i < s->volumes.count; i++) {
        const Skep__Volume *v = s->volumes.items[i]->volume;
        const Skep__VolumeOperation *move = v != NULL ? v->last_move : NULL;

        if (move != NULL && move->automatic && move->source != NULL &&
            strcmp(move->source->node_id, s->status.node->id) == 0)
            arrivals_add_volume(s->c->arena, &s->arrivals, &s->services, v);
    }
    for (size_t i = 0; i < s->tasks.count; i++) {
        const Skep__Task *t = s->tasks.items[i]->task;

        if (t != NULL && t->status != NULL && t->status->state == STATE(SHUTDOWN) &&
            was_last_to_run(s, t))
            arrivals_add_task(s->c->arena, &s->arrivals, &s->services, t);
    }
    return arrivals_look(s->c, &s->arrivals, e);
}

static void add_arrival(struct survey *s, const struct arrival *r)
{
    static const enum drain_kind kinds[] = { [ARRIVAL_STARTING] = DRAIN_STARTING,
                                             [ARRIVAL_UNPLACED] = DRAIN_UNPLACED,
                                             [ARRIVAL_FAILED] = DRAIN_FAILED };

    if (r->state == ARRIVAL_DONE)
        return;
    add(s, kinds[r->state], r->name, r->text);
    s->status.items[s->status.item_count - 1].can_return =
        !r->with_volume && compose_keeps_replicas(r->service->spec);
}

/* ---- the whole ---- */

int drain_status_get(struct context *c, const char *node_ref, struct drain_status *ret,
                     struct err *e)
{
    struct survey s = { .c = c };
    Skep__Node *node = NULL;
    int rc = node_get(c, node_ref, &node, e);

    if (rc < 0)
        return rc;
    s.status.node = node;
    s.down = node_is_down(node);
    rc = list_tasks(&s, e);
    if (rc < 0)
        return rc;
    rc = object_list(c, SKEP__KIND__KIND_VOLUME, NULL, &s.volumes, e);
    if (rc < 0 && rc != -ERR_UNSUPPORTED && rc != -ERR_INVALID) /* old managers know no volumes */
        return rc;
    rc = find_arrivals(&s, e);
    if (rc < 0)
        return rc;
    s.status.items = arena_array(c->arena, s.tasks.count + s.volumes.count + s.arrivals.count + 1,
                                 sizeof(struct drain_item));
    for (size_t i = 0; i < s.tasks.count; i++) {
        if (s.tasks.items[i]->task != NULL && s.tasks.items[i]->task->status != NULL)
            add_task(&s, s.tasks.items[i]->task);
    }
    for (size_t i = 0; i < s.arrivals.count; i++)
        add_arrival(&s, &s.arrivals.items[i]);
    for (size_t i = 0; i < s.volumes.count; i++) {
        const Skep__Volume *v = s.volumes.items[i]->volume;

        rc = is_on_node(v, node) ? add_volume(&s, v, e) : 0;
        if (rc < 0)
            return rc;
        if (is_on_node(v, node) && is_left_over(&s, v))
            LIST_ADD(c->arena, s.status.unused_count, s.status.unused, v->spec->annotations->name);
    }
    *ret = s.status;
    return 0;
}

json_t *drain_status_json(const struct drain_status *d)
{
    static const char *const keys[DRAIN_KIND_COUNT] = { "Tasks",    "Volumes",  "LeftVolumes",
                                                        "Unplaced", "Starting", "Failed" };
    json_t *o = json_object();

    json_set_string(o, "Node", node_name(d->node));
    json_set_string(o, "NodeID", d->node->id);
    for (size_t kind = 0; kind < DRAIN_KIND_COUNT; kind++)
        (void)json_object_set_new(o, keys[kind], json_array());
    for (size_t i = 0; i < d->item_count; i++) {
        json_t *item = json_object();

        json_set_string(item, "Name", d->items[i].name);
        json_set_string(item, "Message", d->items[i].text);
        (void)json_array_append_new(json_object_get(o, keys[d->items[i].kind]), item);
    }
    return o;
}
