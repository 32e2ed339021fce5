#include "agentd/exchange/core/engine_bodies.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/mem.h"

enum { WHERE_BYTES = 160 };

/* An allowed member. With only a name, it may have any value. */
struct member {
    const char *name;
    bool (*allows)(const json_t *value);
    const char *const *choices;   /* the allowed texts; NULL-terminated */
    const struct member *members; /* of an object, or of each object in a list */
    bool list;
};
#define CHOICES(...) .choices = ((const char *const[]){ __VA_ARGS__, NULL })

/* ---- what is allowed ---- */

/* Allows "NAME:/target", and no path of the host. */
static bool are_volumes(const json_t *binds)
{
    const json_t *bind;
    size_t i;

    json_array_foreach(binds, i, bind)
    {
        const char *text = json_string_value(bind);

        if (text == NULL || strchr("/.~", text[0]) != NULL)
            return false;
    }
    return json_is_array(binds);
}

static bool is_own_network(const json_t *mode)
{
    const char *text = json_string_value(mode);

    return text != NULL && strcmp(text, "host") != 0 && strchr(text, ':') == NULL;
}

/* For lists whose default is not empty: an empty one lifts the engine's restrictions. */
static bool never(const json_t *value)
{
    (void)value;
    return false;
}

/* clang-format off */
#define ANY(text) { .name = (text) }
static const struct member volume_driver[] = { { .name = "Name", CHOICES("", "local") }, { 0 } };
static const struct member volume_options[] = {
    ANY("NoCopy"), ANY("Labels"), ANY("Subpath"), { .name = "DriverConfig", .members = volume_driver }, { 0 },
};
static const struct member mount[] = {
    { .name = "Type", CHOICES("volume", "tmpfs") },
    { .name = "VolumeOptions", .members = volume_options },
    ANY("Source"), ANY("Target"), ANY("ReadOnly"), ANY("Consistency"), ANY("TmpfsOptions"), { 0 },
};
/* Other log drivers connect from the host's network, and read its files. */
static const struct member log_config[] = {
    { .name = "Type", CHOICES("", "json-file", "local", "journald", "none") }, ANY("Config"), { 0 },
};
static const struct member host_config[] = {
    { .name = "Binds", .allows = are_volumes },
    { .name = "Mounts", .members = mount, .list = true },
    { .name = "VolumeDriver", CHOICES("", "local") },
    { .name = "LogConfig", .members = log_config },
    { .name = "NetworkMode", .allows = is_own_network },
    { .name = "IpcMode", CHOICES("", "private", "shareable", "none") },
    { .name = "CgroupnsMode", CHOICES("", "private") },
    { .name = "Isolation", CHOICES("", "default") },
    { .name = "MaskedPaths", .allows = never },
    { .name = "ReadonlyPaths", .allows = never },
    ANY("AutoRemove"), ANY("CapDrop"), ANY("ConsoleSize"), ANY("ContainerIDFile"), ANY("Dns"),
    ANY("DnsOptions"), ANY("DnsSearch"), ANY("ExtraHosts"), ANY("GroupAdd"), ANY("Init"),
    ANY("PortBindings"), ANY("PublishAllPorts"), ANY("ReadonlyRootfs"), ANY("RestartPolicy"),
    ANY("ShmSize"), ANY("StorageOpt"), ANY("Tmpfs"),
    /* limits */
    ANY("BlkioDeviceReadBps"), ANY("BlkioDeviceReadIOps"), ANY("BlkioDeviceWriteBps"),
    ANY("BlkioDeviceWriteIOps"), ANY("BlkioWeight"), ANY("BlkioWeightDevice"), ANY("CpuPeriod"),
    ANY("CpuQuota"), ANY("CpuShares"), ANY("CpusetCpus"), ANY("CpusetMems"), ANY("KernelMemory"),
    ANY("KernelMemoryTCP"), ANY("Memory"), ANY("MemoryReservation"), ANY("MemorySwap"),
    ANY("MemorySwappiness"), ANY("NanoCpus"), ANY("PidsLimit"), ANY("Ulimits"), { 0 },
};
/* The engine never gets the endpoints: attached_plan() takes them out. */
static const struct member networking_config[] = { ANY("EndpointsConfig"), { 0 } };
static const struct member create[] = {
    { .name = "HostConfig", .members = host_config },
    { .name = "NetworkingConfig", .members = networking_config },
    ANY("ArgsEscaped"), ANY("AttachStderr"), ANY("AttachStdin"), ANY("AttachStdout"), ANY("Cmd"),
    ANY("Domainname"), ANY("Entrypoint"), ANY("Env"), ANY("ExposedPorts"), ANY("Healthcheck"),
    ANY("Hostname"), ANY("Image"), ANY("Labels"), ANY("MacAddress"), ANY("Name"),
    ANY("NetworkDisabled"), ANY("OnBuild"), ANY("OpenStdin"), ANY("Shell"), ANY("StdinOnce"),
    ANY("StopSignal"), ANY("StopTimeout"), ANY("Tty"), ANY("User"), ANY("Volumes"),
    ANY("WorkingDir"), { 0 },
};
/* Libraries repeat "Container" here and "Name" above; the engine ignores both. */
static const struct member exec[] = {
    ANY("AttachStderr"), ANY("AttachStdin"), ANY("AttachStdout"), ANY("Cmd"), ANY("ConsoleSize"),
    ANY("Container"), ANY("Detach"), ANY("DetachKeys"), ANY("Env"), ANY("Tty"), ANY("User"),
    ANY("WorkingDir"), { 0 },
};
/* clang-format on */

/* ---- building ---- */

/* Clients send most members even when the user has not set them. */
static bool is_empty(const json_t *value)
{
    return json_is_null(value) || json_is_false(value) ||
           (json_is_integer(value) && json_integer_value(value) == 0) ||
           (json_is_string(value) && json_string_length(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0) ||
           (json_is_object(value) && json_object_size(value) == 0);
}

static bool is_allowed(const struct member *m, const json_t *value)
{
    const char *text = json_string_value(value);

    if (m->choices == NULL)
        return m->allows == NULL || m->allows(value);
    for (const char *const *choice = m->choices; text != NULL && *choice != NULL; choice++) {
        if (strcmp(text, *choice) == 0)
            return true;
    }
    return false;
}

static int refuse(const char *where, struct err *e)
{
    return err_set(e, ERR_PERMISSION,
                   "%s is not allowed with this value on this host: its agentd.conf would need "
                   "\"engine-calls all\"",
                   where);
}

static int copy_object(const struct member *members, json_t *from, const char *where, json_t *to,
                       struct err *e);

static int copy_list(const struct member *members, json_t *from, const char *where, json_t *to,
                     struct err *e)
{
    int rc = json_is_array(from) ? 0 : err_set(e, ERR_INVALID, "%s must be a list", where);

    for (size_t i = 0; rc == 0 && i < json_array_size(from); i++) {
        (void)json_array_append_new(to, json_object());
        rc = copy_object(members, json_array_get(from, i), where, json_array_get(to, i), e);
    }
    return rc;
}

static int copy_member(const struct member *m, json_t *value, const char *where, json_t *to,
                       struct err *e)
{
    if (json_object_get(to, m->name) != NULL)
        return err_set(e, ERR_INVALID, "%s is given twice", where);
    if (m->members == NULL) {
        (void)json_object_set(to, m->name, value);
        return is_allowed(m, value) ? 0 : refuse(where, e);
    }
    json_t *copy = m->list ? json_array() : json_object();

    (void)json_object_set_new(to, m->name, copy);
    return m->list ? copy_list(m->members, value, where, copy, e)
                   : copy_object(m->members, value, where, copy, e);
}

/* The recursion is bounded by the nesting of the tables above. */
static int copy_object(const struct member *members, json_t *from, const char *where, json_t *to,
                       struct err *e)
{
    const char *name;
    json_t *value;

    if (!json_is_object(from))
        return err_set(e, ERR_INVALID, "%s must be an object",
                       where[0] != '\0' ? where : "the body");
    json_object_foreach(from, name, value)
    {
        const struct member *m = members;
        char inner[WHERE_BYTES];

        while (m->name != NULL && strcasecmp(m->name, name) != 0)
            m++;
        if (m->name == NULL ? is_empty(value) : json_is_null(value))
            continue;
        (void)snprintf(inner, sizeof(inner), "%.90s%s%.60s", where, where[0] != '\0' ? "." : "",
                       name);
        int rc = m->name != NULL ? copy_member(m, value, inner, to, e) : refuse(inner, e);

        if (rc < 0)
            return rc;
    }
    return 0;
}

int engine_body_rebuild(enum engine_body kind, struct buf *body, struct err *e)
{
    json_error_t error;
    json_t *from = json_loadb(buf_str(body), body->size, JSON_REJECT_DUPLICATES, &error);

    if (from == NULL)
        return err_set(e, ERR_INVALID, "invalid JSON: %.160s near byte %d", error.text,
                       error.position);
    json_t *to = json_object();
    int rc = copy_object(kind == ENGINE_BODY_CREATE ? create : exec, from, "", to, e);
    CLEANUP_FREE char *text = rc == 0 ? json_dumps(to, JSON_COMPACT) : NULL;

    json_decref(from);
    json_decref(to);
    if (rc < 0)
        return rc;
    buf_clear(body);
    return text != NULL && buf_append_str(body, text) == 0
               ? 0
               : err_set(e, ERR_TOO_BIG, "the request's body is too long");
}
