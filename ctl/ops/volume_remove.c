#include "ctl/ops/volume_remove.h"

#include <time.h>

#include "common/model/node.h"
#include "ctl/client/engine.h"
#include "ctl/ops/lost_writes.h"

enum {
    REMOVE_MS = 10 * 60 * 1000,
    /* An agent needs a moment to remove the containers of a service that was just removed. */
    IN_USE_TRIES = 60,
    IN_USE_PAUSE_MS = 250,
};

static int call_remove(struct context *c, const Skep__Volume *v, bool check_only, bool force,
                       struct err *e)
{
    Skep__VolumeRemoveRequest body = SKEP__VOLUME_REMOVE_REQUEST__INIT;

    body.ref = v->id;
    body.check_only = check_only;
    body.force = force;
    return context_send(c, METHOD(VOLUME_REMOVE), &body.base, NULL, e);
}

static int remove_data(struct context *c, const Skep__Volume *v, struct err *e)
{
    const char *name = v->spec->annotations->name;
    const struct engine_request r = {
        .node = v->holder->node_id,
        .method = "DELETE",
        .path = arena_printf(c->arena, "/volumes/%s", engine_quote(c->arena, name)),
        .limit_ms = REMOVE_MS,
    };
    const struct timespec pause = { .tv_nsec = IN_USE_PAUSE_MS * 1000000L };
    bool was_used = v->n_claims > 0 || v->stack[0] != '\0';
    int rc = engine_json(c->client, &r, NULL, e);

    for (int i = 0; i < IN_USE_TRIES && was_used && rc < 0 && e->reason == REASON(IN_USE); i++) {
        (void)nanosleep(&pause, NULL);
        rc = engine_json(c->client, &r, NULL, e);
    }
    if (rc == -ERR_NOT_FOUND)
        return 0;
    return rc < 0 ? err_wrap(e, rc, "volume %.100s on node %s", name, v->holder->hostname) : 0;
}

int volume_check_unused(struct context *c, const Skep__Volume *v, struct err *e)
{
    return call_remove(c, v, true, false, e);
}

int volume_remove(struct context *c, const Skep__Volume *v, bool force, struct err *e)
{
    const char *name = v->spec->annotations->name, *host = v->holder->hostname;
    Skep__Node *node = NULL;

    if (client_is_dry(c->client))
        return 0;
    int rc = call_remove(c, v, true, force, e);

    if (rc == 0)
        rc = node_get(c, v->holder->node_id, &node, e);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (!node_is_ready(node) && !force)
        return err_set(e, ERR_PRECONDITION,
                       "volume %.100s is on node %s, which cannot be reached; with 'ctl volume rm "
                       "--force' the volume "
                       "is forgotten, and its data stays on that host",
                       name, host);
    lost_writes_of_volume(
        c, v,
        node_is_ready(node)
            ? "Its removal deletes all its writes for good"
            : "Its removal gives up all its writes, and deletes any copies on other hosts");
    rc = node_is_ready(node) ? remove_data(c, v, e) : 0;
    if (rc == 0)
        rc = call_remove(c, v, false, force, e);
    return rc == -ERR_NOT_FOUND ? 0 : rc; /* the node's agent has reported the removal first */
}
