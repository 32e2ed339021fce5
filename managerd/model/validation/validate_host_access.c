/* Validates the devices and namespaces that a container asks for, and those that a node offers. */
#include <string.h>

#include "common/model/host_access.h"
#include "managerd/model/validation/checks.h"

#define AT "task.container."

enum { DEVICES_MAX = 64, REQUESTS_MAX = 16, WORD_BYTES_MAX = 128 };

/* choices are separated by ", ". An empty mode is the engine's default. */
static int check_mode(const char *at, const char *mode, const char *choices, struct err *e)
{
    size_t size = strlen(mode);

    for (const char *p = choices; size > 0 && *p != '\0'; p += strspn(p, ", ")) {
        size_t length = strcspn(p, ",");

        if (length == size && strncmp(p, mode, size) == 0)
            return 0;
        p += length;
    }
    return size == 0 ? 0
                     : err_set(e, ERR_INVALID, AT "%s: \"%.64s\" is not supported; use one of: %s",
                               at, mode, choices);
}

static int check_modes(const Skep__ContainerSpec *c, struct err *e)
{
    const struct {
        const char *at, *mode, *choices;
    } modes[] = {
        { "pid", c->pid_mode, "host" },
        { "ipc", c->ipc_mode, "host, private, shareable, none" },
        { "uts", c->uts_mode, "host" },
        { "userns", c->userns_mode, "host" },
        { "cgroupns", c->cgroupns_mode, "host, private" },
    };
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(modes); i++)
        rc = check_mode(modes[i].at, modes[i].mode, modes[i].choices, e);
    if (rc == 0 && c->uts_mode[0] != '\0' && c->hostname[0] != '\0')
        return err_set(e, ERR_INVALID,
                       AT "uts: a container in the host's namespace cannot set a hostname");
    return rc;
}

/* Hosts allow devices by the beginning of their paths, so a path must not lead elsewhere. */
static bool is_device(const char *text)
{
    const char *target = strchr(text, ':');
    const char *permissions = target != NULL ? strchr(target + 1, ':') : NULL;

    if (host_access_is_cdi(text))
        return strchr(text, '/') != NULL && strchr(text, '=') != NULL &&
               validate_chars(text, VALIDATE_ALNUM "./=_-:");
    return strncmp(text, "/dev/", strlen("/dev/")) == 0 && strstr(text, "/..") == NULL &&
           strchr(text, '*') == NULL && (target == NULL || target[1] == '/') &&
           (permissions == NULL || (permissions[1] != '\0' && strlen(permissions) <= 4 &&
                                    validate_chars(permissions + 1, "rwm")));
}

static int check_lines(const char *at, char *const *lines, size_t count, size_t max, struct err *e)
{
    int rc = validate_count(at, count, max, e);

    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = validate_line(at, lines[i], 2 * (size_t)HOST_ACCESS_ENTRY_BYTES_MAX, e);
    return rc;
}

static int check_devices(const Skep__ContainerSpec *c, struct err *e)
{
    int rc = check_lines(AT "devices", c->devices, c->n_devices, DEVICES_MAX, e);

    for (size_t i = 0; rc == 0 && i < c->n_devices; i++) {
        if (!is_device(c->devices[i]))
            rc = err_set(e, ERR_INVALID,
                         AT "devices: \"%.64s\" must be /dev/NAME[:/PATH[:rwm]], or a CDI name "
                            "such as nvidia.com/gpu=all",
                         c->devices[i]);
    }
    if (rc == 0)
        rc = check_lines(AT "device_cgroup_rules", c->device_cgroup_rules, c->n_device_cgroup_rules,
                         DEVICES_MAX, e);
    for (size_t i = 0; rc == 0 && i < c->n_device_cgroup_rules; i++) {
        const char *rule = c->device_cgroup_rules[i];

        if (strspn(rule, "abc") != 1 || rule[1] != ' ' || strchr(rule, ':') == NULL ||
            !validate_chars(rule + 1, VALIDATE_DIGITS " *:rwm"))
            rc = err_set(e, ERR_INVALID,
                         AT "device_cgroup_rules: \"%.64s\" must look like \"c 189:* rwm\"", rule);
    }
    return rc;
}

static int check_request(const Skep__DeviceRequest *r, struct err *e)
{
    int rc = validate_line(AT "gpus.driver", r->driver, WORD_BYTES_MAX, e);

    /* The permission "gpus" must not reach every device that CDI knows. */
    if (rc == 0 && strcmp(r->driver, "cdi") == 0)
        return err_set(e, ERR_INVALID, AT "gpus: name a CDI device with --device instead");
    if (rc == 0 && (r->count < -1 || (r->count != 0) == (r->n_device_ids > 0)))
        return err_set(e, ERR_INVALID, AT "gpus: give either a count (-1 for all) or device IDs");
    if (rc == 0)
        rc = check_lines(AT "gpus.device_ids", r->device_ids, r->n_device_ids, DEVICES_MAX, e);
    if (rc == 0)
        rc =
            check_lines(AT "gpus.capabilities", r->capabilities, r->n_capabilities, DEVICES_MAX, e);
    return rc < 0 ? rc : validate_labels(AT "gpus.options", r->options, r->n_options, e);
}

int validate_host_access(const Skep__ContainerSpec *c, struct err *e)
{
    int rc = check_modes(c, e);

    if (rc == 0)
        rc = check_devices(c, e);
    if (rc == 0)
        rc = validate_count(AT "gpus", c->n_device_requests, REQUESTS_MAX, e);
    for (size_t i = 0; rc == 0 && i < c->n_device_requests; i++)
        rc = check_request(c->device_requests[i], e);
    if (rc == 0)
        rc = validate_line(AT "runtime", c->runtime, WORD_BYTES_MAX, e);
    if (rc == 0)
        rc = validate_line(AT "apparmor_profile", c->apparmor_profile, WORD_BYTES_MAX, e);
    return rc < 0 ? rc : validate_line(AT "cgroup_parent", c->cgroup_parent, 256, e);
}

int validate_offered_access(const Skep__HostAccess *h, struct err *e)
{
    if (h == NULL)
        return 0;
    int rc =
        check_lines("host_access.allowed", h->allowed, h->n_allowed, HOST_ACCESS_ENTRIES_MAX, e);

    if (rc == 0)
        rc = check_lines("host_access.registries", h->registries, h->n_registries,
                         HOST_ACCESS_ENTRIES_MAX, e);
    return rc < 0 ? rc
                  : check_lines("host_access.devices", h->devices, h->n_devices,
                                HOST_ACCESS_ENTRIES_MAX, e);
}
