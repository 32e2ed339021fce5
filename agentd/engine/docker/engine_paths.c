#include "agentd/engine/docker/engine_paths.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/engine/docker/json.h"
#include "agentd/tasks/core/stand_in.h"
#include "common/folder.h"
#include "common/log.h"
#include "common/mem.h"

enum { OTHER_DRIVERS_MAX = 6 };

/* containerd keeps this file open, below its data folder. */
#define CONTAINERD_DATABASE "/io.containerd.metadata.v1.bolt/meta.db"

/* Adds a path unless the list covers it already: the engine refuses a container that has two mounts
 * at one place, and cannot make a mount point within an empty read-only folder. */
static void add(struct engine_paths *p, const char *path)
{
    if (path[0] != '/')
        return;
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(stand_in_path(p->paths[i]), stand_in_path(path)) == 0 ||
            stand_in_below(p->paths[i], path)[0] != '\0')
            return;
    if (p->count == ENGINE_PATHS_MAX)
        log_warn("engine.paths", "path=%s error=\"too many paths to guard\"", path);
    else
        p->paths[p->count++] = xstrdup(path);
}

static void add_below(struct engine_paths *p, const char *folder, const char *name)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", folder, name);

    if (name[0] != '\0')
        add(p, path);
}

static bool is_containerd(const char *pid)
{
    static const char wanted[] = "containerd\n";
    CLEANUP_FREE char *path = xasprintf("/proc/%s/comm", pid);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    char name[sizeof(wanted) + 1] = "";

    return fd >= 0 && read(fd, name, sizeof(name) - 1) > 0 && strcmp(name, wanted) == 0;
}

/* Adds containerd's data folder if the descriptor is its database. A containerd inside a container
 * has a path that means another file here, or none, and is left out. */
static bool add_if_database(struct engine_paths *p, int descriptors, const char *number)
{
    const size_t suffix = strlen(CONTAINERD_DATABASE);
    char path[PATH_MAX] = "";
    ssize_t size = readlinkat(descriptors, number, path, sizeof(path) - 1);
    struct stat opened, here;

    if (size <= (ssize_t)suffix || strcmp(path + size - suffix, CONTAINERD_DATABASE) != 0 ||
        fstatat(descriptors, number, &opened, 0) < 0 || stat(path, &here) < 0 ||
        opened.st_dev != here.st_dev || opened.st_ino != here.st_ino)
        return false;
    path[(size_t)size - suffix] = '\0';
    add(p, path);
    return true;
}

static bool add_folder_of(struct engine_paths *p, const char *pid)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%s/fd", pid);
    CLEANUP_DIR DIR *d = opendir(path);
    bool found = false;

    for (const struct dirent *de; !found && (de = folder_next(d)) != NULL;)
        found = add_if_database(p, dirfd(d), de->d_name);
    return found;
}

/* Adds the data folder of every containerd that runs on this host, and returns whether there is
 * one. The engine does not report the folder, and containerd may have it from an option, from its
 * configuration or from a file which that imports, so the running process is the only sure source.
 */
static bool add_containerd_folders(struct engine_paths *p)
{
    CLEANUP_DIR DIR *d = opendir("/proc");
    bool found = false;

    for (const struct dirent *de; (de = folder_next(d)) != NULL;)
        if (de->d_name[0] >= '1' && de->d_name[0] <= '9' && is_containerd(de->d_name))
            found |= add_folder_of(p, de->d_name);
    return found;
}

/* Adds the engine's image metadata, except for DRIVER/layerdb/mounts. That folder holds only the
 * ids of containers' layers, and cAdvisor leaves out every container whose id it cannot read there.
 */
static void add_images(struct engine_paths *p, const char *root, const char *driver)
{
    static const char *const parts[] = { "imagedb", "distribution", "layerdb/sha256",
                                         "layerdb/tmp" };
    CLEANUP_FREE char *images = xasprintf("%s/image", root);
    CLEANUP_FREE char *own = xasprintf("%s/%s", images, driver);
    CLEANUP_DIR DIR *d = driver[0] != '\0' && access(own, F_OK) == 0 ? opendir(images) : NULL;

    if (d == NULL) { /* the containerd image store has no such folder */
        add(p, images);
        return;
    }
    p->readable = xstrdup(images);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        add_below(p, own, parts[i]);
    size_t count = 0; /* of what earlier storage drivers left; other paths need room too */
    for (const struct dirent *de; (de = folder_next(d)) != NULL;) {
        if (de->d_name[0] != '.' && strcmp(de->d_name, driver) != 0 && count++ < OTHER_DRIVERS_MAX)
            add_below(p, images, de->d_name);
    }
}

void engine_paths_add_readable(struct engine_paths *p)
{
    if (p->readable != NULL)
        add(p, p->readable);
}

void engine_paths_find(struct engine_paths *p, const char *info, size_t size)
{
    /* Not `containers`, whose logs many tools read, and not `volumes`, which belong to the tasks.
     * With the containerd image store, `rootfs` holds the files of running containers. The last
     * one has the disks of mirrors. */
    static const char *const folders[] = { "network", "overlay2", "rootfs", "containerd",
                                           "skep-mirrors" };
    json_t *o = docker_json_parse(info, size, NULL);
    const char *root = docker_json_str(o, "DockerRootDir");

    if (root[0] != '/')
        root = "/var/lib/docker";
    engine_paths_deinit(p);
    p->root = xstrdup(root);
    add(p, "/run/containerd/containerd.sock");
    add(p, "/run/docker/containerd/containerd.sock");
    add(p, docker_json_str(docker_json_get(o, "Containerd"), "Address")); /* since engine 27 */
    add_images(p, root, docker_json_str(o, "Driver"));
    for (size_t i = 0; i < ARRAY_LEN(folders); i++)
        add_below(p, root, folders[i]);
    add_below(p, root, docker_json_str(o, "Driver")); /* the layers of vfs, btrfs or zfs */
    if (!add_containerd_folders(p))
        add(p, "/var/lib/containerd");
    json_decref(o);
}

void engine_paths_copy(const struct engine_paths *p, struct engine_paths *ret)
{
    ret->count = p->count;
    ret->root = NULL;
    ret->readable = p->readable != NULL ? xstrdup(p->readable) : NULL;
    for (size_t i = 0; i < p->count; i++)
        ret->paths[i] = xstrdup(p->paths[i]);
}

void engine_paths_deinit(struct engine_paths *p)
{
    free(TAKE_PTR(p->readable));
    free(TAKE_PTR(p->root));
    while (p->count > 0)
        free(p->paths[--p->count]);
}
