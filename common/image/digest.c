#include "common/image/digest.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"
#include "common/text.h"
#include "common/tls/crypto.h"

/* A port is there with its protocol, without it, or in both ways. Further ports count as one with
 * the last of these, which bounds the work. */
enum { SPELLINGS = 3, PORTS_VARIED_MAX = 4 };

static json_t *either(const json_t *o, const char *inspected, const char *in_file)
{
    json_t *value = json_object_get(o, inspected);

    return value != NULL ? value : json_object_get(o, in_file);
}

const json_t *image_layers(const json_t *image)
{
    return either(either(image, "RootFS", "rootfs"), "Layers", "diff_ids");
}

size_t image_shared_layers(const json_t *a, const json_t *b)
{
    size_t count = 0;

    while (json_equal(json_array_get(a, count), json_array_get(b, count)))
        count++;
    return count;
}

/* Leaves out empty values, which engines write in different ways or not at all. */
static void put(json_t *to, const char *key, const json_t *value)
{
    if (json_string_length(value) > 0 || json_array_size(value) > 0 ||
        json_object_size(value) > 0 || json_integer_value(value) != 0)
        (void)json_object_set_new(to, key, json_deep_copy(value));
}

static void hash_image(const json_t *image, const json_t *ports, char ret_hex[IMAGE_HEX_CHARS + 1])
{
    static const char *const settings[] = {
        "Cmd",   "Entrypoint", "Env",  "Labels",  "OnBuild",
        "Shell", "StopSignal", "User", "Volumes", "WorkingDir"
    };
    /* StartInterval is missing, because engines before 25 do not show it. */
    static const char *const health[] = { "Test", "Interval", "Timeout", "StartPeriod", "Retries" };
    const json_t *config = either(image, "Config", "config");
    json_t *content = json_object();
    uint8_t digest[SHA256_BYTES];

    put(content, "Architecture", either(image, "Architecture", "architecture"));
    put(content, "Os", either(image, "Os", "os"));
    put(content, "Layers", image_layers(image));
    put(content, "ExposedPorts", ports);
    for (size_t i = 0; i < ARRAY_LEN(settings); i++)
        put(content, settings[i], json_object_get(config, settings[i]));
    for (size_t i = 0; i < ARRAY_LEN(health); i++)
        put(content, health[i], json_object_get(json_object_get(config, "Healthcheck"), health[i]));
    char *text = json_dumps(content, JSON_COMPACT | JSON_SORT_KEYS);

    ASSERT(text != NULL);
    sha256_of(text, strlen(text), digest);
    text_format_hex(ret_hex, digest, SHA256_BYTES);
    free(text);
    json_decref(content);
}

static json_t *ports_of(const json_t *image)
{
    return json_object_get(either(image, "Config", "config"), "ExposedPorts");
}

void image_digest(const json_t *image, char ret_hex[IMAGE_HEX_CHARS + 1])
{
    hash_image(image, ports_of(image), ret_hex);
}

/* The digits of `choice` say how each TCP port is spelled. Returns NULL if it has too many. */
static json_t *respell(json_t *ports, unsigned choice)
{
    json_t *all = json_object(), *value;
    unsigned seen = 0, digit = 0;
    const char *port;

    json_object_foreach(ports, port, value)
    {
        CLEANUP_FREE char *bare = xasprintf("%.*s", (int)strcspn(port, "/"), port);
        CLEANUP_FREE char *whole = xasprintf("%s/tcp", bare);

        if (strcmp(port, bare) != 0 && strcmp(port, whole) != 0) {
            (void)json_object_set(all, port, value);
        } else if (json_object_get(all, bare) == NULL && json_object_get(all, whole) == NULL) {
            if (seen++ < PORTS_VARIED_MAX) {
                digit = choice % SPELLINGS;
                choice /= SPELLINGS;
            }
            (void)json_object_set(all, digit == 1 ? bare : whole, value);
            (void)json_object_set(all, digit == 0 ? whole : bare, value);
        }
    }
    if (choice > 0)
        json_decref(TAKE_PTR(all));
    return all;
}

bool image_has_digest(const json_t *image, const char *hex)
{
    char own[IMAGE_HEX_CHARS + 1];
    json_t *ports;

    image_digest(image, own);
    for (unsigned i = 0; strcmp(own, hex) != 0 && (ports = respell(ports_of(image), i)) != NULL;
         i++) {
        hash_image(image, ports, own);
        json_decref(ports);
    }
    return strcmp(own, hex) == 0;
}
