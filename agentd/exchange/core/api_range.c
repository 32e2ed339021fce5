#include "agentd/exchange/core/api_range.h"

#include <string.h>
#include <strings.h>

#include "common/mem.h"
#include "common/text.h"

enum { API_ENDPOINT_MAC = 44, API_RESERVED_SPACE = 48 };

/* Query parameters that are newer than the oldest supported engine. */
static const struct {
    const char *start, *end; /* of the path */
    const char *name;
    unsigned since;
} parameters[] = {
    { "/containers/", "/stop", "signal", 42 },     { "/containers/", "/restart", "signal", 42 },
    { "/images/", "/push", "platform", 46 },       { "/images/", "/get", "platform", 48 },
    { "/images/", "/load", "platform", 48 },       { "/images/", "/history", "platform", 48 },
    { "/images/", "/json", "platform", 49 },       { "/images/", "", "platforms", 50 },
    { "/build/", "/prune", "max-used-space", 48 }, { "/build/", "/prune", "min-free-space", 48 },
};

/* The same for members of bodies. "*" stands for every item of an array or object. */
static const struct {
    const char *path;
    unsigned since;
} members[] = {
    { "HostConfig/Annotations", 43 },
    { "Healthcheck/StartInterval", 44 },
    { "HostConfig/Mounts/*/BindOptions/ReadOnlyForceRecursive", 44 },
    { "HostConfig/Mounts/*/VolumeOptions/Subpath", 45 },
    { "HostConfig/Mounts/*/TmpfsOptions/Options", 46 },
    { "NetworkingConfig/EndpointsConfig/*/DriverOpts/com.docker.network.endpoint.sysctls", 46 },
    { "NetworkingConfig/EndpointsConfig/*/DriverOpts/com.docker.network.endpoint.ifname", 48 },
    { "NetworkingConfig/EndpointsConfig/*/GwPriority", 48 },
    { "EndpointConfig/MacAddress", API_ENDPOINT_MAC },
    { "EndpointConfig/DriverOpts/com.docker.network.endpoint.sysctls", 46 },
    { "EndpointConfig/DriverOpts/com.docker.network.endpoint.ifname", 48 },
    { "EndpointConfig/GwPriority", 48 },
};

unsigned api_range_parse(const char *text)
{
    uint64_t minor = 0;

    if (strncmp(text, "1.", 2) != 0 || text_parse_u64(text + 2, &minor, NULL) < 0 || minor > 99)
        return 0;
    return (unsigned)minor;
}

static int refuse(struct api_range r, const char *what, unsigned since, struct err *e)
{
    return err_set(e, ERR_INVALID,
                   "%s needs API version 1.%u, but this host's engine has 1.%u: leave it out, or "
                   "upgrade the engine",
                   what, since, r.max);
}

/* ---- paths ---- */

/* Returns a parameter's value, up to the next '&'; NULL when it is absent, empty or 0. */
static const char *parameter(const char *path, const char *name)
{
    size_t size = strlen(name);

    for (const char *at = strchr(path, '?'); at != NULL; at = strchr(at + 1, '&')) {
        if (strncmp(at + 1, name, size) != 0 || at[1 + size] != '=')
            continue;
        const char *value = at + size + 2;

        return strspn(value, "0") < strcspn(value, "&") ? value : NULL;
    }
    return NULL;
}

static bool path_is(const char *path, const char *start, const char *end)
{
    size_t size = strcspn(path, "?"), end_size = strlen(end);

    return strncmp(path, start, strlen(start)) == 0 && size >= end_size &&
           strncmp(path + size - end_size, end, end_size) == 0;
}

int api_range_path(struct api_range r, unsigned asked, const char *path, char **ret, struct err *e)
{
    if (r.max == 0 || strncmp(path, "/v1.", 4) == 0) {
        *ret = xstrdup(path);
        return 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(parameters); i++) {
        if (r.max < parameters[i].since && path_is(path, parameters[i].start, parameters[i].end) &&
            parameter(path, parameters[i].name) != NULL)
            return refuse(r, parameters[i].name, parameters[i].since, e);
    }
    unsigned version = MAX(asked == 0 ? r.max : MIN(asked, r.max), r.min);
    const char *reserved =
        path_is(path, "/build/", "/prune") ? parameter(path, "reserved-space") : NULL;

    if (reserved != NULL && version < API_RESERVED_SPACE)
        *ret = xasprintf("/v1.%u%s&keep-storage=%.*s", version, path, (int)strcspn(reserved, "&"),
                         reserved);
    else
        *ret = xasprintf("/v1.%u%s", version, path);
    return 0;
}

/* ---- bodies ---- */

/* Finds a member whatever its case, as the engine does. */
static json_t *member(json_t *o, const char *name, size_t size)
{
    const char *key;
    json_t *value;

    json_object_foreach(o, key, value)
    {
        if (strlen(key) == size && strncasecmp(key, name, size) == 0)
            return value;
    }
    return NULL;
}

/* Returns whether a value other than null, false, 0 or an empty one is found at the path. */
static bool is_set(json_t *o, const char *path) /* NOLINT(misc-no-recursion): as deep as the path */
{
    size_t size = strcspn(path, "/"), i;
    const char *rest = path + size + (path[size] == '/'), *key;
    bool found = false;
    json_t *item;

    if (size == 0)
        return json_is_true(o) || json_integer_value(o) != 0 || json_string_length(o) > 0 ||
               json_array_size(o) > 0 || json_object_size(o) > 0;
    if (path[0] != '*')
        return is_set(member(o, path, size), rest);
    json_array_foreach(o, i, item) found = found || is_set(item, rest);
    json_object_foreach(o, key, item) found = found || is_set(item, rest);
    return found;
}

/* Moves the MAC address of a container's only network to where old engines look for it. */
static bool move_mac_address(json_t *body)
{
    json_t *endpoints =
        json_object_get(json_object_get(body, "NetworkingConfig"), "EndpointsConfig");
    json_t *only = json_object_iter_value(json_object_iter(endpoints));
    json_t *mac = json_object_get(only, "MacAddress");

    return json_object_size(endpoints) == 1 && json_string_length(mac) > 0 &&
           json_object_set(body, "MacAddress", mac) == 0;
}

int api_range_body(struct api_range r, json_t *body, struct err *e)
{
    if (r.max == 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        if (r.max < members[i].since && is_set(body, members[i].path))
            return refuse(r, strrchr(members[i].path, '/') + 1, members[i].since, e);
    }
    if (r.max < 48 && json_is_false(json_object_get(body, "EnableIPv4")))
        return refuse(r, "A network without IPv4", 48, e);
    return r.max < API_ENDPOINT_MAC && move_mac_address(body);
}
