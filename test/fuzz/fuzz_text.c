/* Notations that people type (common/text): nothing crashes, and what is accepted and printed again
 * is accepted with the same meaning. */
#include <ctype.h>
#include <string.h>

#include "common/assert.h"
#include "common/base64.h"
#include "common/model/registry_name.h"
#include "common/model/route.h"
#include "common/text.h"
#include "managerd/images/logins/helper.h"

enum { TEXT_INPUT_MAX = 200 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void round_trip(const char *text)
{
    char mem[TEXT_SHORT_MAX], time_mem[TEXT_TIME_MAX];
    struct err e;
    int64_t value, again;
    uint32_t ppm, ppm_again;

    if (text_parse_duration(text, &value, &e) == 0) {
        ASSERT(text_parse_duration(text_format_duration(mem, value), &again, &e) == 0);
        ASSERT(again == value);
    }
    if (text_parse_cpus(text, &value, &e) == 0) {
        ASSERT(text_parse_cpus(text_format_nano(mem, value), &again, &e) == 0);
        ASSERT(again == value);
    }
    if (text_parse_ratio(text, &ppm, &e) == 0) {
        ASSERT(text_parse_ratio(text_format_ratio(mem, ppm), &ppm_again, &e) == 0);
        ASSERT(ppm_again == ppm);
    }
    if (text_parse_bytes(text, &value, &e) == 0)
        ASSERT(strlen(text_format_bytes(mem, value)) < TEXT_SHORT_MAX);
    if (text_parse_time(text, &value, &e) == 0) {
        if (value != 0) { /* 0 means "never" and is printed as the year 1 */
            ASSERT(text_parse_time(text_format_time(time_mem, value), &again, &e) == 0);
            ASSERT(again == value);
        }
        ASSERT(strlen(text_format_time_utc(time_mem, value)) < TEXT_TIME_MAX);
        ASSERT(strlen(text_format_age(mem, value)) < TEXT_SHORT_MAX);
    }
}

static void read_as_login(const char *text)
{
    CLEANUP_ARENA struct arena a = { 0 };
    char name[REGISTRY_NAME_BYTES_MAX], again[REGISTRY_NAME_BYTES_MAX];
    struct helper_credentials got;
    struct err e;

    registry_name_of_image(text, name);
    if (registry_name_parse(text, name, &e) == 0)
        ASSERT(registry_name_parse(name, again, &e) == 0 && strcmp(name, again) == 0);
    if (helper_parse(text, "docker.io", &a, &got, &e) == 0)
        ASSERT(base64_has_only_digits(got.auth));
}

/* These texts go into the proxy's configuration as they are. */
static void assert_inert(const char *text)
{
    for (const char *c = text; *c != '\0'; c++)
        ASSERT(isalnum((unsigned char)*c) || strchr("/._~-", *c) != NULL ||
               (c == text && *c == '*'));
}

static void read_as_route(const char *text)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct route r, again;

    if (route_parse(&a, text, &r, NULL) == 0) {
        assert_inert(r.name);
        assert_inert(r.path);
        ASSERT(route_parse(&a, arena_printf(&a, "%s%s:%u", r.name, r.path, r.port), &again, NULL) ==
               0);
        ASSERT(strcmp(r.name, again.name) == 0 && strcmp(r.path, again.path) == 0);
        ASSERT(r.port == again.port);
    }
    if (route_parse_redirect(&a, text, &r, NULL) == 0) {
        assert_inert(r.name);
        assert_inert(r.redirect);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[TEXT_INPUT_MAX + 1];
    const char *other;

    if (size > TEXT_INPUT_MAX)
        return 0;
    memcpy(text, data, size);
    text[size] = '\0';
    round_trip(text);
    read_as_login(text);
    read_as_route(text);
    ASSERT(text_prefix(text, text_width(text)) == strlen(text));
    (void)text_printable(text);
    other = text + strlen(text) / 2;
    ASSERT((text_compare_natural(text, other) == 0) == (strcmp(text, other) == 0));
    ASSERT((text_compare_natural(text, other) < 0) == (text_compare_natural(other, text) > 0));
    return 0;
}
