/* Adds a container's security options, devices and namespaces of the host to its HostConfig. */
#include <string.h>

#include "agentd/tasks/core/build.h"
#include "common/model/host_access.h"
#include "common/model/image_policy.h"

static void add_security_option(struct build *b, json_t *host, const char *prefix,
                                const char *value)
{
    if (value[0] == '\0')
        return;
    CLEANUP_FREE char *text = xasprintf("%s%s", prefix, value);
    json_t *list = json_object_get(host, "SecurityOpt");

    build_append_str(b, list != NULL ? list : build_array(b, host, "SecurityOpt"), text);
}

static void add_security_options(struct build *b, json_t *host)
{
    const Skep__ContainerSpec *c = b->spec;

    if (c->selinux_disable)
        add_security_option(b, host, "label=", "disable");
    add_security_option(b, host, "label=user:", c->selinux_user);
    add_security_option(b, host, "label=role:", c->selinux_role);
    add_security_option(b, host, "label=type:", c->selinux_type);
    add_security_option(b, host, "label=level:", c->selinux_level);
    if (c->seccomp == SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_UNCONFINED)
        add_security_option(b, host, "seccomp=", "unconfined");
    if (c->seccomp == SKEP__CONTAINER_SPEC__SECCOMP__SECCOMP_CUSTOM)
        add_security_option(b, host, "seccomp=", c->seccomp_profile);
    if (c->apparmor == SKEP__CONTAINER_SPEC__APP_ARMOR__APPARMOR_DISABLED)
        add_security_option(b, host, "apparmor=", "unconfined");
    else
        add_security_option(b, host, "apparmor=", c->apparmor_profile);
    if (c->no_new_privileges)
        add_security_option(b, host, "no-new-privileges=", "true");
    if (c->unmask_system_paths) { /* the engine replaces its lists only with empty ones */
        (void)build_array(b, host, "MaskedPaths");
        (void)build_array(b, host, "ReadonlyPaths");
    }
}

static json_t *append_to(struct build *b, json_t *host, const char *key)
{
    json_t *list = json_object_get(host, key);

    return build_append_object(b, list != NULL ? list : build_array(b, host, key));
}

static void add_device(struct build *b, json_t *host, char *device)
{
    if (host_access_is_cdi(device)) {
        json_t *request = append_to(b, host, "DeviceRequests");

        build_str(b, request, "Driver", "cdi");
        build_strings(b, request, "DeviceIDs", &device, 1);
        return;
    }
    CLEANUP_FREE char *copy = xstrdup(device);
    char *rest = copy;
    const char *source = strsep(&rest, ":"), *target = strsep(&rest, ":");
    json_t *o = append_to(b, host, "Devices");

    build_str(b, o, "PathOnHost", source);
    build_str(b, o, "PathInContainer", target != NULL ? target : source);
    build_str(b, o, "CgroupPermissions", rest != NULL ? rest : "rwm");
}

static void add_request(struct build *b, json_t *host, const Skep__DeviceRequest *r)
{
    json_t *o = append_to(b, host, "DeviceRequests"), *all = json_array();

    build_str_if(b, o, "Driver", r->driver);
    build_int_if(b, o, "Count", r->count);
    build_strings_if(b, o, "DeviceIDs", r->device_ids, r->n_device_ids);
    build_map(b, o, "Options", r->options, r->n_options);
    for (size_t i = 0; i < r->n_capabilities; i++)
        build_append_str(b, all, r->capabilities[i]);
    /* The engine takes a list of alternatives, each of which lists capabilities. */
    (void)json_array_append_new(build_array(b, o, "Capabilities"), all);
}

void build_privileges(struct build *b, json_t *host)
{
    const Skep__ContainerSpec *c = b->spec;
    CLEANUP_FREE char *denied = host_access_denied(c, b->node->host_access);
    const struct image_policy policy = image_policy_of(b->node->host_access);
    struct err e = { 0 };

    /* The agent may have restarted with a new policy since it pulled the image. */
    if (image_policy_check(&policy, c->image, &e) < 0)
        build_fail(b, "this host does not accept the image: %s", e.message);
    if (denied != NULL)
        build_fail(b, "this host does not allow what the task needs: %s", denied);
    add_security_options(b, host);
    if (c->privileged)
        build_bool(b, host, "Privileged", true);
    build_str_if(b, host, "PidMode", c->pid_mode);
    build_str_if(b, host, "IpcMode", c->ipc_mode);
    build_str_if(b, host, "UTSMode", c->uts_mode);
    build_str_if(b, host, "UsernsMode", c->userns_mode);
    b->plan->host_users = c->userns_mode[0] != '\0';
    build_str_if(b, host, "CgroupnsMode", c->cgroupns_mode);
    build_str_if(b, host, "CgroupParent", c->cgroup_parent);
    build_str_if(b, host, "Runtime", c->runtime);
    build_strings_if(b, host, "DeviceCgroupRules", c->device_cgroup_rules,
                     c->n_device_cgroup_rules);
    for (size_t i = 0; i < c->n_devices; i++)
        add_device(b, host, c->devices[i]);
    for (size_t i = 0; i < c->n_device_requests; i++)
        add_request(b, host, c->device_requests[i]);
}
