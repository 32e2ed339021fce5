#include "agentd/engine/host_policy.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agentd/engine/docker/json.h"
#include "common/model/host_access.h"
#include "common/text_list.h"

enum {
    RUNTIMES_MAX = 32,
    DEPTH_MAX = 4,           /* /dev/bus/usb/001/002 */
    PATTERN_DEVICES_MAX = 64 /* a pattern with more devices is described by itself */
};

/* None of these lets a container change its host or read the host's data. */
static const char *const defaults[] = {
    "gpus",
    "device=/dev/dri",
    "device=/dev/full",
    "device=/dev/fuse",
    "device=/dev/kfd",
    "device=/dev/kvm",
    "device=/dev/net/tun",
    "device=/dev/null",
    "device=/dev/nvidia*",
    "device=/dev/random",
    "device=/dev/urandom",
    "device=/dev/zero",
    "device=amd.com/gpu=*",
    "device=nvidia.com/gpu=*",
};

struct list_of_names {
    char *items[HOST_ACCESS_ENTRIES_MAX];
    size_t count;
    bool overflowed;
};

static void add(struct list_of_names *l, struct arena *a, const char *text)
{
    if (text_list_has(l->items, l->count, text))
        return;
    if (l->count == HOST_ACCESS_ENTRIES_MAX || strlen(text) > HOST_ACCESS_ENTRY_BYTES_MAX)
        l->overflowed = true;
    else
        l->items[l->count++] = arena_strdup(a, text);
}

/* ---- permissions ---- */

static void add_default(struct list_of_names *l, struct arena *a, const struct host_policy *p,
                        const char *permission)
{
    for (size_t i = 0; i < p->deny_count; i++) {
        /* A permission cannot have exceptions, so denying a part of it withdraws all of it. */
        if (host_access_covers(p->deny[i], permission) ||
            host_access_covers(permission, p->deny[i]))
            return;
    }
    add(l, a, permission);
}

int host_policy_check(const struct host_policy *p, struct err *e)
{
    for (size_t d = 0; d < p->deny_count; d++) {
        bool runtime = strncmp(p->deny[d], HOST_ACCESS_RUNTIME, strlen(HOST_ACCESS_RUNTIME)) == 0;

        for (size_t a = 0; a < p->allow_count; a++) {
            if (host_access_covers(p->allow[a], p->deny[d]) ||
                (strcmp(p->allow[a], "privileged") == 0 && !runtime))
                return err_set(e, ERR_INVALID,
                               "\"deny %.80s\" would have no effect, because \"allow %.80s\" "
                               "includes it; allow only what tasks may use",
                               p->deny[d], p->allow[a]);
        }
    }
    return 0;
}

/* The operator has configured these runtimes in the engine, so they need no line of their own. */
static void add_runtimes(struct list_of_names *l, struct arena *a, const struct host_policy *p,
                         json_t *info)
{
    json_t *runtimes = (json_t *)docker_json_get(info, "Runtimes");
    void *at = json_object_iter(runtimes);

    for (size_t i = 0; at != NULL && i < RUNTIMES_MAX; i++) {
        add_default(l, a, p, arena_printf(a, HOST_ACCESS_RUNTIME "%s", json_object_iter_key(at)));
        at = json_object_iter_next(runtimes, at);
    }
}

/* ---- devices ---- */

/* Adds the devices that match a glob pattern, and those below the directories that match it. */
static void find_devices(struct list_of_names *l, struct arena *a, const char *pattern,
                         size_t root_size, int depth)
{
    glob_t found = { 0 };
    struct stat st;

    if (glob(pattern, 0, NULL, &found) != 0)
        found.gl_pathc = 0;
    for (size_t i = 0; i < found.gl_pathc && l->count <= PATTERN_DEVICES_MAX; i++) {
        const char *path = found.gl_pathv[i];

        /* lstat: a link such as /dev/fd leads out of the device file system */
        if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode) && depth < DEPTH_MAX)
            find_devices(l, a, arena_printf(a, "%s/*", path), root_size, depth + 1);
        else if (stat(path, &st) == 0 && (S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode)))
            add(l, a, path + root_size);
    }
    globfree(&found);
}

/* Lists a directory's entries only, and numbered ones by their first digit: tty10 as "tty1*". */
static void summarize(struct list_of_names *l, struct arena *a, const char *directory,
                      size_t root_size)
{
    glob_t found = { 0 };

    if (glob(arena_printf(a, "%s/*", directory), 0, NULL, &found) != 0)
        found.gl_pathc = 0;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *path = found.gl_pathv[i] + root_size;
        size_t size = strlen(path), stem = size;

        while (path[stem - 1] >= '0' && path[stem - 1] <= '9')
            stem--;
        add(l, a, size - stem > 1 ? arena_printf(a, "%.*s*", (int)stem + 1, path) : path);
    }
    globfree(&found);
}

/* Where devices are too many, the list names their directory or pattern. The scheduler then assumes
 * that each of them exists, and the engine has the last word. */
static void add_devices(struct list_of_names *l, struct arena *a, const char *root,
                        const char *pattern)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const char *path = arena_printf(&scratch, "%s%s", root, pattern);
    struct list_of_names found = { 0 };
    bool whole = strcmp(pattern, "/dev") == 0;

    if (whole)
        summarize(&found, &scratch, path, strlen(root));
    else
        find_devices(&found, &scratch, path, strlen(root), 0);
    if (found.overflowed || (!whole && found.count > PATTERN_DEVICES_MAX) ||
        l->count + found.count > HOST_ACCESS_ENTRIES_MAX - HOST_POLICY_LINES_MAX) {
        add(l, a, pattern);
        return;
    }
    for (size_t i = 0; i < found.count; i++)
        add(l, a, found.items[i]);
}

static char **sorted(struct list_of_names *l, struct arena *a, size_t *ret_count)
{
    qsort((void *)l->items, l->count, sizeof(char *), text_list_compare);
    *ret_count = l->count;
    return l->count == 0 ? NULL
                         : (char **)arena_dup(a, (void *)l->items, l->count * sizeof(char *));
}

struct image_policy host_policy_images(const struct host_policy *p)
{
    return (struct image_policy){ p->require_digest, p->registries, p->registry_count };
}

Skep__HostAccess *host_policy_describe(const struct host_policy *p, const char *info, size_t size,
                                       const char *root, struct arena *a)
{
    Skep__HostAccess *h = ARENA_NEW(a, Skep__HostAccess);
    struct list_of_names allowed = { 0 }, devices = { 0 }, registries = { 0 };
    json_t *o = docker_json_parse(info, size, NULL);

    for (size_t i = 0; i < ARRAY_LEN(defaults); i++)
        add_default(&allowed, a, p, defaults[i]);
    add_runtimes(&allowed, a, p, o);
    json_decref(o);
    for (size_t i = 0; i < p->allow_count; i++)
        add(&allowed, a, p->allow[i]);
    for (size_t i = 0; i < allowed.count; i++) {
        const char *permission = allowed.items[i];

        if (strcmp(permission, "privileged") == 0) {
            add_devices(&devices, a, root, "/dev");
        } else if (strcmp(permission, "gpus") == 0) {
            add_devices(&devices, a, root, "/dev/nvidia[0-9]*");
            add_devices(&devices, a, root, "/dev/kfd");
        } else if (host_access_covers(HOST_ACCESS_DEVICE "/dev", permission)) {
            add_devices(&devices, a, root, permission + strlen(HOST_ACCESS_DEVICE));
        }
    }
    for (size_t i = 0; i < p->registry_count; i++)
        add(&registries, a, p->registries[i]);
    skep__host_access__init(h);
    h->require_digest = p->require_digest;
    h->registries = sorted(&registries, a, &h->n_registries);
    h->allowed = sorted(&allowed, a, &h->n_allowed);
    h->devices = sorted(&devices, a, &h->n_devices);
    return h;
}
