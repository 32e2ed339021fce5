#include "common/model/bind_rules.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/labels.h"
#include "common/text_match.h"

const char *bind_path_below(const char *path, const char *dir)
{
    size_t size = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

    return strncmp(path, dir, size) == 0 && (path[size] == '\0' || path[size] == '/') ? path + size
                                                                                      : NULL;
}

bool bind_path_is_system(const char *path)
{
    static const char *const trees[] = {
        "/proc",         "/sys",           "/lib/modules",        "/run/udev",      "/run/dbus",
        "/var/run/dbus", "/etc/ssl/certs", "/usr/share/zoneinfo", "/var/lib/docker"
    };
    static const char *const exact[] = { "/",
                                         "/dev",
                                         "/dev/null",
                                         "/dev/shm",
                                         "/dev/urandom",
                                         "/dev/log",
                                         "/etc/group",
                                         "/etc/hostname",
                                         "/etc/localtime",
                                         "/etc/machine-id",
                                         "/etc/os-release",
                                         "/etc/resolv.conf",
                                         "/etc/timezone",
                                         "/run",
                                         "/run/docker.sock",
                                         "/var/log",
                                         "/var/run",
                                         "/var/run/docker.sock" };

    for (size_t i = 0; i < ARRAY_LEN(trees); i++) {
        if (bind_path_below(path, trees[i]) != NULL)
            return true;
    }
    return TEXT_IS_IN(path, exact);
}

/* These paths may tie a service to a host, but a restore must not put them on another. */
static bool belongs_to_host(const char *path, bool read_only)
{
    static const char *const trees[] = { "/bin",
                                         "/boot",
                                         "/dev",
                                         "/lib",
                                         "/lib64",
                                         "/run",
                                         "/sbin",
                                         "/usr/bin",
                                         "/usr/lib",
                                         "/usr/sbin",
                                         "/var/run",
                                         "/var/lib/skep",
                                         "/var/log/journal",
                                         "/etc/passwd",
                                         "/etc/shadow",
                                         "/etc/hosts",
                                         "/etc/skep",
                                         "/etc/ssh",
                                         "/tmp/.X11-unix" };
    static const char *const unless_written[] = { "/etc", "/usr", "/var/log" };

    for (size_t i = 0; i < ARRAY_LEN(trees); i++) {
        if (bind_path_below(path, trees[i]) != NULL || bind_path_below(trees[i], path) != NULL)
            return true;
    }
    for (size_t i = 0; read_only && i < ARRAY_LEN(unless_written); i++) {
        if (bind_path_below(path, unless_written[i]) != NULL)
            return true;
    }
    return bind_path_is_system(path);
}

const char *bind_path_normalize(struct arena *a, const char *path)
{
    char *clean = arena_alloc(a, strlen(path) + 1), *end = clean;

    for (char *rest = arena_strdup(a, path); rest != NULL;) {
        const char *part = strsep(&rest, "/");

        if (strcmp(part, "..") == 0) {
            end = end > clean ? strrchr(clean, '/') : clean;
        } else if (part[0] != '\0' && strcmp(part, ".") != 0) {
            *end++ = '/';
            end = mem_put(end, part, strlen(part));
        }
        *end = '\0';
    }
    return clean;
}

const char *bind_data_path(struct arena *a, const Skep__ServiceSpec *spec, const Skep__Mount *m)
{
    const char *path = m->type == SKEP__MOUNT__TYPE__BIND ? m->source : "";
    const char *dir = compose_label(spec, BINDS_LABEL_DIR);

    if (strstr(driver_get(m->volume_driver, "o", ""), "bind") != NULL)
        path = driver_get(m->volume_driver, "device", "");
    if (path[0] != '/')
        return NULL;
    path = bind_path_normalize(a, path);
    const char *suffix = strrchr(path, '.');
    bool in_project = dir != NULL && strlen(dir) > 1 && bind_path_below(path, dir) != NULL;

    if (suffix != NULL && (strcmp(suffix, ".sock") == 0 || strcmp(suffix, ".socket") == 0))
        return NULL;
    return in_project || !belongs_to_host(path, m->read_only) ? path : NULL;
}
