#include "ctl/ops/volume_remove.h"

#include <string.h>
#include <time.h>

#include "common/model/deleted_data.h"
#include "common/model/node.h"
#include "common/text.h"
#include "ctl/client/engine.h"
#include "ctl/ops/lost_writes.h"
#include "ctl/ops/protection.h"
#include "ctl/watch/watch.h"

enum {
    REMOVE_MS = 10 * 60 * 1000,
    /* An agent needs a moment to remove the containers of a service that was just removed. */
    IN_USE_TRIES = 60,
    IN_USE_PAUSE_MS = 250,
    ASIDE_MS = 60 * 1000,
    REFUSAL_MS = 5000, /* a host that reports no error so long is deleting a large copy */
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
    if (rc < 0 && was_used && e->reason == REASON(IN_USE))
        (void)fprintf(c->warnings,
                      "A stopped container keeps its volumes, also that of a former task. If the "
                      "one below has stopped, remove it with 'docker rm ID' on %s.\n",
                      v->holder->hostname);
    return rc < 0 ? err_wrap(e, rc, "volume %.100s on node %s", name, v->holder->hostname) : 0;
}

struct cleanup {
    const char *volume_id;
    const char *removed_id; /* of the copy to be deleted; NULL: the volume is to be set aside */
};

/* A host that is not ready does its part when it is back, and is not waited for. */
static int look_at_cleanup(struct watch *w, struct context *scratch, struct err *e)
{
    const struct cleanup *u = w->ctx;
    const bool aside = u->removed_id == NULL;
    Skep__Object *o = NULL;
    int rc = object_get(scratch, SKEP__KIND__KIND_VOLUME, u->volume_id, &o, e);

    for (size_t i = 0; rc == 0 && volume_is_whole(o) && i < o->volume->n_copies; i++) {
        const Skep__VolumeCopy *copy = o->volume->copies[i];
        bool due = aside ? copy->in_engine && copy->deletion != NULL
                         : copy->removing && strcmp(copy->id, u->removed_id) == 0;
        Skep__Node *node = NULL;

        rc = due ? node_get(scratch, copy->host->node_id, &node, e) : 0;
        if (!node_is_ready(node))
            continue;
        w->done = w->overdue && (aside || copy->error[0] != '\0');
        if (!w->done)
            return 0;
        return err_set(e, ERR_TIMEOUT, "node %s has yet to %s volume %.100s%s: %s",
                       copy->host->hostname, aside ? "set" : "delete the copy of",
                       o->volume->spec->annotations->name, aside ? " aside" : "",
                       copy->error[0] != '\0' ? copy->error : "a container may still use it");
    }
    w->done = rc == 0;
    return rc;
}

/* The managers have the node do that. */
static int set_aside(struct context *c, const Skep__Volume *v, bool force, struct err *e)
{
    struct cleanup u = { .volume_id = v->id };
    struct watch w = { .look = look_at_cleanup, .ctx = &u, .pause_ms = IN_USE_PAUSE_MS };
    int rc = call_remove(c, v, false, force, e);

    w.deadline_ms = client_now_ms(c->client) + ASIDE_MS;
    if (rc == 0)
        rc = watch_run(c, &w, e, "%s to set volume %s aside", v->holder->hostname,
                       v->spec->annotations->name);
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

int volume_check_pruned(struct context *c, const Skep__Volume *v, const Skep__VolumeCopy *copy,
                        uint64_t since_ms, struct err *e)
{
    struct cleanup u = { .volume_id = v->id, .removed_id = copy->id };
    struct watch w = { .look = look_at_cleanup,
                       .ctx = &u,
                       .pause_ms = IN_USE_PAUSE_MS,
                       .deadline_ms = since_ms + REFUSAL_MS };
    int rc = client_is_dry(c->client)
                 ? 0
                 : watch_run(c, &w, e, "%s to delete a copy", copy->host->hostname);

    return w.done ? rc : 0; /* the order stands, even if the managers no longer answer */
}

int volume_check_unused(struct context *c, const Skep__Volume *v, struct err *e)
{
    return call_remove(c, v, true, false, e);
}

int volume_remove(struct context *c, const Skep__Volume *v, bool force, struct err *e)
{
    const char *name = v->spec->annotations->name, *host = v->holder->hostname;
    const Skep__ProjectGetResponse *protection = NULL;
    Skep__Node *node = NULL;

    if (volume_is_deleted(v))
        return 0;
    int rc = call_remove(c, v, true, force, e);

    if (client_is_dry(c->client))
        return rc;
    if (rc == 0 && v->stack[0] != '\0')
        rc = protection_get(c, v->stack, &protection, e);
    if (rc == 0)
        rc = node_get(c, v->holder->node_id, &node, e);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (protection != NULL && protection->project != NULL)
        return set_aside(c, v, force, e);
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

static bool was_there(const struct objects *volumes, const Skep__VolumeCopy *copy)
{
    for (size_t i = 0; i < volumes->count; i++) {
        for (size_t k = 0; k < volumes->items[i]->volume->n_copies; k++) {
            const Skep__VolumeCopy *old = volumes->items[i]->volume->copies[k];

            if (old->deletion != NULL && strcmp(old->id, copy->id) == 0)
                return true;
        }
    }
    return false;
}

static void keep_earlier(const Skep__VolumeCopy **first, const Skep__VolumeCopy *copy)
{
    if (*first == NULL || copy->taken_at < (*first)->taken_at)
        *first = copy;
}

void volume_tell_kept(struct context *c, const char *stack, const struct objects *before, FILE *out)
{
    const Skep__VolumeCopy *first = NULL, *added = NULL;
    char at[TEXT_TIME_MAX], until[TEXT_TIME_MAX];
    struct strings names = { 0 };
    struct objects all;

    if (stack[0] == '\0' || volume_list(c, &all, &(struct err){ 0 }) < 0)
        return;
    for (size_t i = 0; i < all.count; i++) {
        for (size_t k = 0; k < all.items[i]->volume->n_copies; k++) {
            const Skep__VolumeCopy *copy = all.items[i]->volume->copies[k];

            if (!volume_copy_is_deleted(copy) || copy->deletion->passed ||
                strcmp(copy->deletion->stack, stack) != 0)
                continue;
            keep_earlier(&first, copy);
            strings_add_once(c->arena, &names, all.items[i]->volume->spec->annotations->name);
            if (!was_there(before, copy))
                keep_earlier(&added, copy);
        }
    }
    if (first != NULL)
        (void)fprintf(
            out,
            "The data that was removed at %s stays until %s. An admin can bring it back:\n  ctl "
            "volume undelete %s\nThat sets aside newer data of %s.\n",
            deleted_time(at, first->taken_at), deleted_time(until, first->kept_until), stack,
            strings_join(c->arena, &names, ", "));
    if (added != NULL && added != first)
        (void)fprintf(out,
                      "What was removed now stays until %s. To bring back only that:\n  ctl volume "
                      "undelete %s --since %s\n",
                      deleted_time(until, added->kept_until), stack,
                      deleted_time(at, added->taken_at));
}
