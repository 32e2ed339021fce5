/* An image's configuration from the engine's description, and the choice of how to export it. */
#include "agentd/images/core/outline.h"

#include <stdlib.h>
#include <string.h>

#include "common/image/digest.h"
#include "common/json_member.h"
#include "test/lib/unit.h"

static json_t *make_image(json_int_t size)
{
    return json_pack("{sssssssssIs{s[sss]}s{s[s]s{si}}}", "Id", "sha256:first", "Architecture",
                     "arm", "Variant", "v7", "Os", "linux", "Size", size, "RootFS", "Layers", "a",
                     "b", "c", "Config", "Cmd", "sh", "Healthcheck", "StartInterval", 5);
}

/* The layers are those of the base, of the step without a size, and of the copy. */
static json_t *make_history(json_int_t base, const char *without_size, json_int_t copy)
{
    return json_pack("[{sssI}{sssI}{ss}{ss}{sssIsI}]", "CreatedBy", "CMD [\"sh\"]", "Created",
                     (json_int_t)-62135596800, "CreatedBy", "COPY . .", "Size", copy, "CreatedBy",
                     "/bin/sh -c #(nop)  ENV A=b", "CreatedBy", without_size, "Comment", "base",
                     "Size", base, "Created", (json_int_t)1704067200);
}

static const char *const steps[] = { "WORKDIR /app", "RUN /bin/sh -c true # buildkit",
                                     "/bin/sh -c true", "/bin/sh -c #(nop) COPY file:0 in /" };

TEST_LOOP(the_configuration_has_the_content_and_the_history, 0, ARRAY_LEN(steps))
{
    json_t *image = make_image(9), *history = make_history(8, steps[_i], 1);
    CLEANUP_FREE char *text = outline_config(image, history);
    json_t *config = json_loads(text, 0, NULL), *made = json_object_get(config, "history");
    char want[IMAGE_HEX_CHARS + 1], got[IMAGE_HEX_CHARS + 1], layers[8] = "";

    image_digest(image, want);
    image_digest(config, got);
    ck_assert_str_eq(got, want);
    ck_assert(json_equal(json_object_get(config, "config"), json_object_get(image, "Config")));
    ck_assert_str_eq(json_member_text(config, "variant"), "v7");
    ck_assert_uint_eq(json_array_size(made), 5);
    for (size_t i = 0; i < 5; i++)
        layers[i] = json_object_get(json_array_get(made, i), "empty_layer") != NULL ? '-' : 'L';
    ck_assert_str_eq(layers, "LL-L-");
    ck_assert_str_eq(json_member_text(json_array_get(made, 0), "created"), "2024-01-01T00:00:00Z");
    json_decref(config);
    json_decref(history);
    json_decref(image);
}

TEST(a_copy_of_a_copy_is_the_same_and_names_the_original)
{
    json_t *image = make_image(9);
    CLEANUP_FREE char *first = outline_config(image, NULL);
    json_t *config = json_loads(first, 0, NULL);

    ck_assert_int_eq(json_object_set(image, "Comment", json_object_get(config, "comment")), 0);
    ck_assert_int_eq(json_object_set_new(image, "Id", json_string("sha256:second")), 0);
    CLEANUP_FREE char *second = outline_config(image, NULL);

    ck_assert_str_eq(second, first);
    ck_assert_str_eq(image_original_id(image), "sha256:first");
    json_decref(config);
    json_decref(image);
}

TEST(an_old_engine_may_hide_a_part_of_a_health_check)
{
    json_t *image = make_image(9);

    ck_assert(outline_is_complete(image, 144));
    ck_assert(!outline_is_complete(image, 143));
    ck_assert_int_eq(json_object_del(json_object_get(image, "Config"), "Healthcheck"), 0);
    ck_assert(outline_is_complete(image, 141));
    json_decref(image);
}

enum { MB = 1 << 20 };
static const struct {
    json_int_t base_mb, copy_mb;
    size_t first_layer;
    bool want_push;
} choices[] = {
    { 300, 1, 2, true },  { 300, 1, 1, true },   { 300, 100, 3, true }, { 300, 100, 2, false },
    { 300, 1, 0, false }, { 300, 1, 99, false }, { 8, 0, 2, false },
};

TEST_LOOP(only_a_small_part_of_a_large_image_is_pushed, 0, ARRAY_LEN(choices))
{
    json_t *image = make_image((choices[_i].base_mb + choices[_i].copy_mb) * MB);
    json_t *history = make_history(choices[_i].base_mb * MB, steps[0], choices[_i].copy_mb * MB);

    ck_assert_int_eq(outline_favors_push(image, history, choices[_i].first_layer),
                     choices[_i].want_push);
    ck_assert(!outline_favors_push(image, NULL, 1)); /* nothing tells the sizes */
    json_decref(history);
    json_decref(image);
}
