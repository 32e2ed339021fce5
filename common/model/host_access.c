#include "common/model/host_access.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/text_match.h"

#define NVIDIA_GPU "/dev/nvidia" /* followed by its number */
#define AMD_GPUS "/dev/kfd"

enum { WORD_COUNT = 10 };

struct word_use {
    const char *word;
    bool used;
};

static bool is_host(const char *mode)
{
    return strcmp(mode, "host") == 0;
}

/* Lists every permission that is a single word, and whether c needs it. */
static void list_words(const Skep__ContainerSpec *c, struct word_use ret[WORD_COUNT])
{
    const struct word_use words[WORD_COUNT] = {
        { "privileged", c->privileged },
        { "host-pid", is_host(c->pid_mode) },
        { "host-ipc", is_host(c->ipc_mode) },
        { "host-uts", is_host(c->uts_mode) },
        { "host-userns", is_host(c->userns_mode) },
        { "host-cgroupns", is_host(c->cgroupns_mode) },
        { "cgroup-parent", c->cgroup_parent[0] != '\0' },
        { "device-cgroup-rules", c->n_device_cgroup_rules > 0 },
        { "system-paths", c->unmask_system_paths },
        { "gpus", c->n_device_requests > 0 },
    };

    memcpy(ret, words, sizeof(words));
}

bool host_access_used(const Skep__ContainerSpec *c)
{
    return c->privileged || c->unmask_system_paths || c->n_devices > 0 ||
           c->n_device_cgroup_rules > 0 || c->n_device_requests > 0 || c->pid_mode[0] != '\0' ||
           c->ipc_mode[0] != '\0' || c->uts_mode[0] != '\0' || c->userns_mode[0] != '\0' ||
           c->cgroupns_mode[0] != '\0' || c->cgroup_parent[0] != '\0' || c->runtime[0] != '\0';
}

bool host_access_covers(const char *pattern, const char *path)
{
    size_t size = strlen(pattern);

    if (size > 0 && pattern[size - 1] == '*')
        return strncmp(pattern, path, size - 1) == 0;
    return strncmp(pattern, path, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

bool host_access_is_cdi(const char *device)
{
    return device[0] != '/';
}

int host_access_check_permission(const char *text, struct err *e)
{
    const Skep__ContainerSpec none = SKEP__CONTAINER_SPEC__INIT;
    const char *value = text + strcspn(text, "=");
    struct word_use words[WORD_COUNT];

    list_words(&none, words);
    for (size_t i = 0; i < WORD_COUNT; i++) {
        if (strcmp(text, words[i].word) == 0)
            return 0;
    }
    if (strlen(text) > HOST_ACCESS_ENTRY_BYTES_MAX)
        return err_set(e, ERR_INVALID, "a permission has at most %d bytes",
                       HOST_ACCESS_ENTRY_BYTES_MAX);
    if (text_begins(text, HOST_ACCESS_RUNTIME) && value[1] != '\0')
        return 0;
    if (text_begins(text, HOST_ACCESS_DEVICE) && value[1] != '\0') {
        if (host_access_is_cdi(value + 1) ||
            (host_access_covers("/dev", value + 1) && strstr(value, "/..") == NULL))
            return 0;
        return err_set(e, ERR_INVALID, "the device in \"%s\" must be below /dev", text);
    }
    return err_set(e, ERR_INVALID,
                   "unknown permission \"%s\": use privileged, host-pid, host-ipc, host-uts, "
                   "host-userns, host-cgroupns, cgroup-parent, device-cgroup-rules, system-paths, "
                   "gpus, device=PATH or runtime=NAME",
                   text);
}

/* ---- what the host allows ---- */

static bool allows(const Skep__HostAccess *host, const char *prefix, const char *value)
{
    bool device = strcmp(prefix, HOST_ACCESS_DEVICE) == 0;

    for (size_t i = 0; host != NULL && i < host->n_allowed; i++) {
        const char *entry = host->allowed[i];

        /* A privileged container has every device and can enter every namespace. */
        if (strcmp(entry, "privileged") == 0 && strcmp(prefix, HOST_ACCESS_RUNTIME) != 0)
            return true;
        if (text_begins(entry, prefix) &&
            (device ? host_access_covers(entry + strlen(prefix), value)
                    : strcmp(entry + strlen(prefix), value) == 0))
            return true;
    }
    return false;
}

struct lines {
    const Skep__HostAccess *host;
    char *text;
    size_t count;
};

static void require(struct lines *l, const char *prefix, const char *value)
{
    if (allows(l->host, prefix, value))
        return;
    CLEANUP_FREE char *before = l->text;

    l->text = xasprintf("%s%s\"allow %s%s\"", before != NULL ? before : "",
                        before != NULL ? ", " : "", prefix, value);
    l->count++;
}

/* Returns the malloc'ed part of an entry of `devices` that names the host's device. */
static char *host_device(const char *device)
{
    return xstrndup(device, host_access_is_cdi(device) ? strlen(device) : strcspn(device, ":"));
}

char *host_access_denied(const Skep__ContainerSpec *c, const Skep__HostAccess *host)
{
    struct lines l = { .host = host };
    struct word_use words[WORD_COUNT];

    list_words(c, words);
    for (size_t i = 0; i < (c->privileged ? 1 : WORD_COUNT); i++) {
        if (words[i].used)
            require(&l, "", words[i].word);
    }
    for (size_t i = 0; !c->privileged && i < c->n_devices; i++) {
        CLEANUP_FREE char *path = host_device(c->devices[i]);

        require(&l, HOST_ACCESS_DEVICE, path);
    }
    if (c->runtime[0] != '\0')
        require(&l, HOST_ACCESS_RUNTIME, c->runtime);
    if (l.text == NULL)
        return NULL;
    CLEANUP_FREE char *lines = l.text;

    return xasprintf("add the line%s %s to /etc/skep/agentd.conf and restart agentd",
                     l.count > 1 ? "s" : "", lines);
}

/* ---- what the host has ---- */

static bool has_device(const Skep__HostAccess *host, const char *path)
{
    for (size_t i = 0; host != NULL && i < host->n_devices; i++) {
        const char *known = host->devices[i];

        if (host_access_covers(path, known) || host_access_covers(known, path))
            return true;
    }
    return false;
}

static int64_t count_nvidia_gpus(const Skep__HostAccess *host)
{
    int64_t count = 0;

    for (size_t i = 0; host != NULL && i < host->n_devices; i++) {
        const char *known = host->devices[i];

        if (text_begins(known, NVIDIA_GPU) &&
            strspn(known + strlen(NVIDIA_GPU), "0123456789") > 0 && strchr(known, '*') == NULL)
            count++;
    }
    return count;
}

/* Only the engine knows the devices of other drivers, so every host passes for those. */
static char *missing_gpus(const Skep__DeviceRequest *r, const Skep__HostAccess *host)
{
    int64_t wanted = MAX(MAX(r->count, (int64_t)r->n_device_ids), (int64_t)1);
    bool any = r->driver[0] == '\0';

    if ((any || strcmp(r->driver, "amd") == 0) && has_device(host, AMD_GPUS))
        return NULL;
    if (strcmp(r->driver, "amd") == 0)
        return xstrdup("an AMD GPU");
    if ((!any && strcmp(r->driver, "nvidia") != 0) || count_nvidia_gpus(host) >= wanted)
        return NULL;
    return wanted == 1 ? xstrdup("a GPU") : xasprintf("%lld GPUs", (long long)wanted);
}

char *host_access_missing(const Skep__ContainerSpec *c, const Skep__HostAccess *host)
{
    char *missing = NULL;

    for (size_t i = 0; i < c->n_devices; i++) {
        char *path = host_device(c->devices[i]);

        if (!host_access_is_cdi(path) && !has_device(host, path))
            return path;
        free(path);
    }
    for (size_t i = 0; missing == NULL && i < c->n_device_requests; i++)
        missing = missing_gpus(c->device_requests[i], host);
    return missing;
}
