/* Operators' requests within the API versions of an engine (agentd/exchange/core/api_range.h). */
#include "agentd/exchange/core/api_range.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "test/lib/unit.h"

static const struct {
    struct api_range range;
    unsigned asked;
    const char *path, *want; /* want: the path, or the start of the error */
} paths[] = {
    { { 12, 41 }, 51, "/info", "/v1.41/info" },
    { { 12, 41 }, 24, "/info", "/v1.24/info" },
    { { 44, 51 }, 41, "/info", "/v1.44/info" },
    { { 44, 51 }, 47, "/info", "/v1.47/info" },
    { { 44, 51 }, 0, "/info", "/v1.51/info" },
    { { 0, 0 }, 47, "/info", "/info" },
    { { 12, 41 }, 51, "/v1.40/info", "/v1.40/info" },
    { { 12, 41 }, 51, "/containers/a/stop?t=1&signal=USR1", "signal needs API version 1.42" },
    { { 12, 41 }, 51, "/containers/a/stop?signal=&t=1", "/v1.41/containers/a/stop?signal=&t=1" },
    { { 12, 41 }, 51, "/containers/a/kill?signal=USR1", "/v1.41/containers/a/kill?signal=USR1" },
    { { 12, 42 }, 51, "/containers/a/stop?signal=USR1", "/v1.42/containers/a/stop?signal=USR1" },
    { { 24, 49 }, 51, "/images/a/b?platforms=x", "platforms needs API version 1.50" },
    { { 12, 41 }, 51, "/images/create?platform=x", "/v1.41/images/create?platform=x" },
    { { 12, 41 }, 51, "/build/prune?min-free-space=0", "/v1.41/build/prune?min-free-space=0" },
    { { 12, 41 }, 51, "/build/prune?min-free-space=10", "min-free-space needs" },
    { { 12, 41 },
      51,
      "/build/prune?reserved-space=10&all=1",
      "/v1.41/build/prune?reserved-space=10&all=1&keep-storage=10" },
};

TEST_LOOP(the_version_is_held_within_the_range, 0, ARRAY_LEN(paths))
{
    CLEANUP_FREE char *path = NULL;
    struct err e = { 0 };
    int rc = api_range_path(paths[_i].range, paths[_i].asked, paths[_i].path, &path, &e);

    ck_assert_int_eq(rc, paths[_i].want[0] == '/' ? 0 : -ERR_INVALID);
    if (rc == 0)
        ck_assert_str_eq(path, paths[_i].want);
    else
        ck_assert_ptr_eq(strstr(e.message, paths[_i].want), e.message);
}

static const struct {
    unsigned since; /* 0: every engine takes it */
    const char *body;
} bodies[] = {
    { 0,
      "{\"HostConfig\":{\"Annotations\":{},\"Mounts\":[{\"VolumeOptions\":{\"Subpath\":\"\"}}]}}" },
    { 0, "{\"Healthcheck\":{\"StartInterval\":0},\"EnableIPv4\":true,\"HostConfig\":7}" },
    { 0, "[]" },
    { 43, "{\"HostConfig\":{\"Annotations\":{\"a\":\"b\"}}}" },
    { 44, "{\"healthcheck\":{\"startinterval\":5}}" },
    { 44, "{\"EndpointConfig\":{\"MacAddress\":\"02:00:00:00:00:07\"}}" },
    { 45, "{\"HostConfig\":{\"Mounts\":[{},{\"VolumeOptions\":{\"Subpath\":\"a\"}}]}}" },
    { 46, "{\"HostConfig\":{\"Mounts\":[{\"TmpfsOptions\":{\"Options\":[[\"exec\"]]}}]}}" },
    { 48, "{\"NetworkingConfig\":{\"EndpointsConfig\":{\"a\":null,\"b\":{\"GwPriority\":-1}}}}" },
    { 48, "{\"EnableIPv4\":false}" },
};

TEST_LOOP(what_an_engine_would_ignore_is_refused, 0, ARRAY_LEN(bodies))
{
    json_t *body = json_loads(bodies[_i].body, 0, NULL);

    ck_assert_ptr_nonnull(body);
    for (unsigned max = 41; max <= 51; max++)
        ck_assert_int_eq(api_range_body((struct api_range){ 24, max }, body, NULL),
                         max < bodies[_i].since ? -ERR_INVALID : 0);
    json_decref(body);
}

TEST(a_mac_address_moves_for_old_engines)
{
    json_t *body = json_pack("{s{s{s{ss}}}}", "NetworkingConfig", "EndpointsConfig", "a",
                             "MacAddress", "02:00:00:00:00:07");

    ck_assert_int_eq(api_range_body((struct api_range){ 24, 44 }, body, NULL), 0);
    ck_assert_ptr_null(json_object_get(body, "MacAddress"));
    ck_assert_int_eq(api_range_body((struct api_range){ 12, 43 }, body, NULL), 1);
    ck_assert_str_eq(json_string_value(json_object_get(body, "MacAddress")), "02:00:00:00:00:07");
    json_decref(body);
}
