/* Texts of services that are kept from list to list: ctl/api/cache/json_cache.c. */
#include "ctl/api/cache/json_cache.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

static struct json_cache *t;
static struct buf b;

static void setup(void)
{
    t = json_cache_new();
    buf_init(&b, 1 << 20);
}

static void teardown(void)
{
    json_cache_free(t);
    buf_deinit(&b);
}

FIXTURE(setup, teardown);

TEST(only_of_that_version)
{
    ck_assert(!json_cache_get(t, "a", 1, &b));
    json_cache_put(t, "a", 1, "one", 3);
    json_cache_put(t, "b", 1, "other", 5);
    ck_assert(json_cache_get(t, "a", 1, &b));
    ck_assert(!json_cache_get(t, "a", 2, &b));
    json_cache_put(t, "a", 2, "two", 3);
    ck_assert(!json_cache_get(t, "a", 1, &b));
    ck_assert(json_cache_get(t, "a", 2, &b));
    ck_assert(json_cache_get(t, "b", 1, &b));
    ck_assert_str_eq(buf_str(&b), "onetwoother");
}

TEST(memory_is_bounded)
{
    enum { BYTES = 1 << 20 };
    char *large = calloc(1, BYTES), id[16];

    for (int i = 0; i < JSON_CACHE_BYTES_MAX / BYTES + 1; i++) {
        (void)snprintf(id, sizeof(id), "s%d", i);
        json_cache_put(t, id, 1, large, BYTES - 1);
    }
    json_cache_put(t, "small", 1, "x", 1);
    ck_assert(!json_cache_get(t, "s0", 1, &b));
    ck_assert(json_cache_get(t, "small", 1, &b));
    free(large);
}
