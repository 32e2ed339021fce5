#include "agentd/images/core/outline.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/image/digest.h"
#include "common/json_member.h"
#include "common/text.h"

enum {
    PUSH_IMAGE_BYTES_MIN = 16 << 20, /* a smaller image is saved as quickly as a push starts */
    /* A push compresses, at a fifth of the speed of a save, and works on other layers meanwhile. */
    PUSH_SHARE = 16,
    START_INTERVAL_VERSION = 144,
};

static json_int_t number(const json_t *o, const char *key)
{
    return json_integer_value(json_object_get(o, key));
}

enum likelihood { CERTAIN, LIKELY, POSSIBLE, UNLIKELY };

/* The engine does not say which steps have made a layer, and a layer may have the size 0. */
static enum likelihood makes_layer(const json_t *step)
{
    const char *command = json_member_text(step, "CreatedBy");
    const char *nop = strstr(command, "#(nop) "); /* the legacy builder's mark for all but RUN */

    if (number(step, "Size") > 0)
        return CERTAIN;
    if (nop != NULL)
        command = nop + strlen("#(nop) ");
    if (strncmp(command, "RUN ", 4) == 0 || strncmp(command, "COPY ", 5) == 0 ||
        strncmp(command, "ADD ", 4) == 0 || command[0] == '/' || command[0] == '|')
        return LIKELY;
    return strncmp(command, "WORKDIR ", 8) == 0 ? POSSIBLE : UNLIKELY;
}

/* Returns for each step whether it has a layer, to be freed. A wrong guess only moves a size to
 * another line of `docker history`. */
static bool *find_layer_steps(const json_t *image, const json_t *history)
{
    bool *has_layer = xcalloc(json_array_size(history) + 1, sizeof(*has_layer));
    size_t left = json_array_size(image_layers(image));

    for (enum likelihood l = CERTAIN; l <= UNLIKELY; l++) {
        for (size_t i = 0; left > 0 && i < json_array_size(history); i++) {
            if (makes_layer(json_array_get(history, i)) != l)
                continue;
            has_layer[i] = true;
            left--;
        }
    }
    return has_layer;
}

static void put_text(json_t *to, const char *key, const char *text)
{
    if (text[0] != '\0')
        (void)json_object_set_new(to, key, json_string(text));
}

static json_t *make_history(const json_t *image, const json_t *history)
{
    bool *has_layer = find_layer_steps(image, history);
    json_t *steps = json_array();

    for (size_t i = json_array_size(history); i-- > 0;) { /* the engine lists the last step first */
        const json_t *told = json_array_get(history, i);
        json_int_t created_s = number(told, "Created");
        json_t *step = json_object();
        char time[TEXT_TIME_MAX];

        if (created_s >= 0 && created_s < INT64_MAX / TEXT_NS_PER_S)
            put_text(step, "created", text_format_time(time, created_s * TEXT_NS_PER_S));
        put_text(step, "created_by", json_member_text(told, "CreatedBy"));
        put_text(step, "comment", json_member_text(told, "Comment"));
        if (!has_layer[i])
            (void)json_object_set_new(step, "empty_layer", json_true());
        (void)json_array_append_new(steps, step);
    }
    free(has_layer);
    return steps;
}

char *outline_config(const json_t *image, const json_t *history)
{
    static const struct {
        const char *told, *in_file;
    } texts[] = {
        { "Architecture", "architecture" },   { "Variant", "variant" }, { "Os", "os" },
        { "OsVersion", "os.version" },        { "Author", "author" },   { "Created", "created" },
        { "DockerVersion", "docker_version" }
    };
    json_t *config =
        json_pack("{so?s{ssso?}soso}", "config", json_deep_copy(json_object_get(image, "Config")),
                  "rootfs", "type", "layers", "diff_ids", json_deep_copy(image_layers(image)),
                  "history", make_history(image, history), "comment",
                  json_sprintf(IMAGE_COPY_COMMENT "%s", image_original_id(image)));

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        put_text(config, texts[i].in_file, json_member_text(image, texts[i].told));
    char *text = json_dumps(config, JSON_COMPACT | JSON_SORT_KEYS);

    ASSERT(text != NULL);
    json_decref(config);
    return text;
}

bool outline_is_complete(const json_t *image, unsigned api_version)
{
    const json_t *check = json_object_get(json_object_get(image, "Config"), "Healthcheck");

    return api_version >= START_INTERVAL_VERSION || json_object_size(check) == 0;
}

bool outline_favors_push(const json_t *image, const json_t *history, size_t first_layer)
{
    bool *has_layer = find_layer_steps(image, history);
    size_t layer = json_array_size(image_layers(image));
    json_int_t room = number(image, "Size") / PUSH_SHARE;

    for (size_t i = 0; room >= 0 && layer > first_layer && i < json_array_size(history); i++) {
        room -= MAX(number(json_array_get(history, i), "Size"), 0);
        layer -= has_layer[i];
    }
    free(has_layer);
    return number(image, "Size") >= PUSH_IMAGE_BYTES_MIN && layer == first_layer && room >= 0;
}
