/* Keeps track of adopted containers: those that were created without a cluster network and
 * connected to one later. They lack Skep's labels, so the agent's usual list and events leave them
 * out. They also lack the gate, so they get their interfaces just after their program has started.
 */
#include "agentd/networks/attached/internal.h"

#include <errno.h>
#include <sys/stat.h>

#include "agentd/engine/docker/json.h"
#include "agentd/tasks/files/files.h"
#include "agentd/session/core/plain.h"
#include "common/folder.h"

#define CONTAINER_FILE "container" /* holds the container's id */

static void on_up(void *ctx)
{
    attached_hint(ctx, NULL);
}

static void on_down(void *ctx, const struct err *why)
{
    (void)ctx; /* the stream reconnects by itself, and on_up() follows */
    (void)why;
}

static void on_event(void *ctx, const char *container_id, const char *task_id)
{
    struct attached_container *c = attached_find(ctx, container_id);

    (void)task_id;
    if (c != NULL && c->adopted)
        attached_inspect(c);
}

void attached_follow(struct attached *a)
{
    const struct events_options o = { .engine = a->ag->engine,
                                      .loop = a->ag->loop,
                                      .up = on_up,
                                      .down = on_down,
                                      .hint = on_event,
                                      .ctx = a };
    bool any = false;

    for (const struct attached_container *c = a->containers; c != NULL; c = c->next)
        any = any || c->adopted;
    if (!any)
        events_free(TAKE_PTR(a->events));
    else if (a->events == NULL)
        a->events = events_new(&o);
    else
        events_kick(a->events);
}

/* The container's id stands for its name until it has been inspected. */
static struct attached_container *add(struct attached *a, const char *task_id,
                                      const char *container_id, const char *label)
{
    struct container_entry from = { .name = (char *)container_id, .attached_to = (char *)label };

    plain_format(from.id, sizeof(from.id), "%s", container_id);
    plain_format(from.attached, sizeof(from.attached), "%s", task_id);
    struct attached_container *c = attached_add(a, &from);

    c->adopted = true;
    return c;
}

struct attached_container *attached_adopt(struct attached *a, const json_t *container,
                                          struct err *e)
{
    const struct id id = id_from_prng(&a->prng);
    CLEANUP_FREE char *dir = files_task_dir(a->dir, id.s);
    CLEANUP_FREE char *label = attached_describe(container, (uint16_t)prng_next(&a->prng));

    if (label == NULL || mkdir(dir, 0700) < 0) {
        (void)err_errno(e, errno, "create %s", dir);
        return NULL;
    }
    struct attached_container *c = add(a, id.s, docker_json_str(container, "Id"), label);

    if (attached_write(c, CONTAINER_FILE, c->container_id, e) < 0) {
        attached_release(c);
        return NULL;
    }
    attached_follow(a);
    return c;
}

void attached_release(struct attached_container *c)
{
    struct attached *a = c->a;

    files_wipe(a->dir, c->id);
    attached_forget(c);
    attached_follow(a);
}

void attached_load_adopted(struct attached *a)
{
    CLEANUP_DIR DIR *d = opendir(a->dir);

    for (const struct dirent *entry; (entry = folder_next(d)) != NULL;) {
        if (!id_valid(entry->d_name))
            continue;
        CLEANUP_FREE char *id = attached_read(a, entry->d_name, CONTAINER_FILE);
        CLEANUP_FREE char *label = attached_read(a, entry->d_name, "networks");

        /* It counts as running until the engine says otherwise, so that it keeps its addresses. */
        if (id != NULL && label != NULL && container_id_valid(id))
            add(a, entry->d_name, id, label)->running = true;
    }
}
