/* Finds the engine's data folders, measures them at intervals, and acts on the result. */
#include "agentd/images/space/internal.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agentd/engine/watch.h"
#include "agentd/session/core/plain.h"
#include "common/log.h"
#include "common/utf8.h"

enum { TICK_MS = 2000, FIRST_TICK_MS = 20 };

static void forget_folders(struct images *im)
{
    while (im->folder_count > 0)
        free(im->folders[--im->folder_count]);
}

static void add_folder(struct images *im, const char *parent, const char *below, const char *name)
{
    if (parent[0] == '/' && im->folder_count < IMAGES_FOLDERS_MAX)
        im->folders[im->folder_count++] = xasprintf("%s%s%s", parent, below, name);
}

/* Engines before 27 do not name their containerd. It is their own or the system's. */
static void find_containerd(struct images_containerd *c, const json_t *info,
                            const char *engine_socket)
{
    const json_t *named = docker_json_get(info, "Containerd");
    const char *space = docker_json_str(docker_json_get(named, "Namespaces"), "Containers");
    CLEANUP_FREE char *copy = xstrdup(engine_socket);
    const char *run = dirname(copy);

    plain_format(c->snapshotter, sizeof(c->snapshotter), "%s", docker_json_str(info, "Driver"));
    plain_format(c->space, sizeof(c->space), "%s", space[0] != '\0' ? space : "moby");
    plain_format(c->socket, sizeof(c->socket), "%s", docker_json_str(named, "Address"));
    if (c->socket[0] == '/')
        return; /* even while it is missing, since another containerd has other images */
    plain_format(c->socket, sizeof(c->socket), "%s/docker/containerd/containerd.sock", run);
    if (access(c->socket, F_OK) < 0)
        plain_format(c->socket, sizeof(c->socket), "%s/containerd/containerd.sock", run);
}

/* Learns the folders to watch from the engine's answer to /info. Among its paths is containerd's
 * data folder, which that answer does not name. */
static void images_set_engine(struct agent *ag, const char *info, size_t size)
{
    struct images *im = ag->images;
    const struct engine_paths *engine = &ag->engine_state->engine_paths;
    /* Each may be a mount of its own. Not `volumes`: tasks without volumes do not need room there.
     */
    static const char *const below[] = { "", "/containers", "/image", "/tmp" };
    json_t *o = docker_json_parse(info, size, NULL);
    const char *root = docker_json_str(o, "DockerRootDir"), *driver = docker_json_str(o, "Driver");
    const json_t *first = json_array_get(docker_json_get(o, "DriverStatus"), 0);
    const char *type = json_string_value(json_array_get(first, 1));
    bool containerd = type != NULL && strcmp(type, "io.containerd.snapshotter.v1") == 0;

    forget_folders(im);
    im->containerd.socket[0] = '\0';
    if (containerd)
        find_containerd(&im->containerd, o, ag->o.engine_socket);
    for (size_t i = 0; i < ARRAY_LEN(below); i++)
        add_folder(im, root, below[i], "");
    add_folder(im, root, "/", driver);
    for (size_t i = 0; containerd && i < engine->count; i++) {
        add_folder(im, engine->paths[i], "/io.containerd.content.v1.content", "");
        add_folder(im, engine->paths[i], "/io.containerd.snapshotter.v1.", driver);
    }
    json_decref(o);
}

const char *images_engine_folder(const struct images *im)
{
    return im->folder_count > 0 ? im->folders[0] : "";
}

char *const *images_folders(const struct images *im, size_t *ret_count)
{
    *ret_count = im->folder_count;
    return im->folders;
}

bool images_in_containerd(const struct images *im)
{
    return im->containerd.socket[0] != '\0';
}

const struct images_containerd *images_containerd(const struct images *im)
{
    return &im->containerd;
}

static void take_result(struct images *im, enum disk_state state, const char *folder)
{
    char why[sizeof(im->why)] = "";

    if (state == DISK_LOW && im->state == DISK_OK)
        log_warn("disk.low", "folder=%s next=%s", folder,
                 im->ag->o.keep_images ? "none" : "remove_unused_images");
    im->state = state;
    if (state > DISK_LOW)
        plain_format(why, sizeof(why), "disk full: too %s left in %s",
                     state == DISK_NO_BYTES ? "little space" : "few inodes", folder);
    utf8_clean(why);
    if (im->measured && strcmp(why, im->why) == 0)
        return;
    im->measured = true;
    memcpy(im->why, why, sizeof(why));
    description_set_disk(im->ag->description, im->why);
}

static void on_tick(void *ctx, uint64_t now_ms);

static void on_measured(struct images *im)
{
    loop_timer_set(im->ag->loop, &im->timer, 0, on_tick, im);
}

static void on_tick(void *ctx, uint64_t now_ms)
{
    struct images *im = ctx;
    enum disk_state state;
    const char *folder;

    if (im->measurement == NULL && im->folder_count > 0) {
        im->measurement = measurement_start(im, on_measured);
    } else if (im->measurement != NULL &&
               measurement_result(im->measurement, &state, &folder, &im->disk)) {
        take_result(im, state, folder);
        measurement_free(TAKE_PTR(im->measurement));
        if ((state != DISK_OK || im->ag->o.prune_builds) && !im->ag->o.keep_images)
            cleanup_start(im, now_ms);
    }
    tracking_tick(im, now_ms);
    loop_timer_set(im->ag->loop, &im->timer, now_ms + TICK_MS, on_tick, im);
}

void images_note_task(struct images *im)
{
    im->task_came = true;
    /* If the disk has just filled up, the leader should know before it replaces this task. */
    if (im->measurement == NULL)
        loop_timer_set(im->ag->loop, &im->timer, loop_now_ms(im->ag->loop), on_tick, im);
}

static void init(struct agent *ag)
{
    struct images *im = xcalloc(1, sizeof(*im));

    im->ag = ag;
    ag->images = im;
    tracking_start(im);
    loop_timer_set(ag->loop, &im->timer, loop_now_ms(ag->loop) + FIRST_TICK_MS, on_tick, im);
}

static void images_free(struct agent *ag)
{
    struct images *im = ag->images;

    loop_timer_cancel(ag->loop, &im->timer);
    cleanup_stop(im);
    tracking_stop(im);
    measurement_free(im->measurement);
    forget_folders(im);
    free(im);
}

/* Saves the list before any part is freed, because executor_free() may exit the process. */
static void stop(struct agent *ag)
{
    tracking_flush(ag->images);
}

/* Reports the fullest of the watched file systems, once one is measured. */
static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    (void)a;
    health->disk = ag->images->disk.size_bytes > 0 ? &ag->images->disk : NULL;
}

const struct agent_part agent_images_part = {
    .init = init,
    .stop = stop,
    .deinit = images_free,
    .fill_heartbeat = fill_heartbeat,
    .on_engine_info = images_set_engine,
};
