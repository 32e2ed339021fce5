#include "managerd/model/write_queue.h"

#include "common/assert.h"
#include "managerd/model/routes.h"
#include "proto/methods.h"

#define ROW(name, request, answer, flags, ...) [SKEP__METHOD__METHOD_##name] = QUEUE_ANY & (flags),
static const unsigned sides[] = { ALL_METHODS(ROW) };

/* Returns 0 for a method that never waits. */
static unsigned side_of(Skep__Method method)
{
    return (size_t)method < ARRAY_LEN(sides) ? sides[method] : 0;
}

static bool may_enter(const struct write_queue *t, const struct queued_write *turn)
{
    if (t->alone || turn->alone)
        return t->count == 0;
    return t->count == 0 ||
           (side_of(t->entered) == side_of(turn->method) && side_of(turn->method) != QUEUE_ALONE);
}

static void enter(struct write_queue *t, const struct queued_write *turn)
{
    t->count++;
    t->entered = turn->method;
    t->alone = turn->alone;
}

static bool may_add_routes(const ProtobufCMessage *request)
{
    if (request->descriptor == &skep__service_create_request__descriptor)
        return routes_in_spec(((const Skep__ServiceCreateRequest *)request)->spec);
    if (request->descriptor == &skep__service_update_request__descriptor) {
        const Skep__ServiceUpdateRequest *update = (const Skep__ServiceUpdateRequest *)request;

        return update->rollback || routes_in_spec(update->spec);
    }
    return request->descriptor == &skep__stack_rollback_request__descriptor;
}

bool write_queue_enter(struct write_queue *t, struct queued_write *turn, Skep__Method method)
{
    return write_queue_enter_request(t, turn, method, NULL);
}

bool write_queue_enter_request(struct write_queue *t, struct queued_write *turn,
                               Skep__Method method, const ProtobufCMessage *request)
{
    *turn = (struct queued_write){ .method = method,
                                   .alone = request != NULL && may_add_routes(request) };
    if (side_of(method) == 0)
        return true;
    if (t->first == NULL && may_enter(t, turn)) {
        enter(t, turn);
        return true;
    }
    if (t->first == NULL)
        t->first = turn;
    else
        t->last->next = turn;
    t->last = turn;
    return false;
}

void write_queue_leave(struct write_queue *t, const struct queued_write *turn)
{
    if (side_of(turn->method) == 0)
        return;
    ASSERT(t->count > 0);
    t->count--;
}

struct queued_write *write_queue_drop(struct write_queue *t)
{
    struct queued_write *turn = t->first;

    if (turn != NULL)
        t->first = turn->next;
    return turn;
}

struct queued_write *write_queue_next(struct write_queue *t)
{
    if (t->first == NULL || !may_enter(t, t->first))
        return NULL;
    enter(t, t->first);
    return write_queue_drop(t);
}
