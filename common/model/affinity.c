#include "common/model/affinity.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/model/image_name.h"

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define NAME_CHARS LETTERS DIGITS "-_."
#define IMAGE_CHARS NAME_CHARS "/:"

static const char *skip_spaces(const char *at)
{
    return at + strspn(at, " \t");
}

static int expected(const char *what, const char *text, const char *at, struct err *e)
{
    return err_set(e, ERR_INVALID,
                   "column %zu: expected %s; an affinity looks like service==db, service!=~db or "
                   "image==redis",
                   (size_t)(at - text) + 1, what);
}

/* Reads "WEIGHT:" if the text begins with a digit, and moves *at behind it. */
static int parse_weight(const char *text, const char **at, unsigned *ret, struct err *e)
{
    size_t size = strspn(*at, DIGITS);

    if (size == 0)
        return 0;
    unsigned long weight = strtoul(*at, NULL, 10);

    if (weight == 0 || weight > AFFINITY_WEIGHT_MAX)
        return err_set(e, ERR_INVALID, "column %zu: the weight must be a number from 1 to %d",
                       (size_t)(*at - text) + 1, AFFINITY_WEIGHT_MAX);
    if ((*at)[size] != ':')
        return expected("a colon after the weight", text, *at + size, e);
    *at = skip_spaces(*at + size + 1);
    *ret = (unsigned)weight;
    return 0;
}

int affinity_parse(const char *text, struct affinity *ret, struct err *e)
{
    struct affinity rule = { .by_image = false };
    const char *at = skip_spaces(text);
    int rc = parse_weight(text, &at, &rule.weight, e);
    size_t size = strspn(at, NAME_CHARS);

    if (rc < 0)
        return rc;
    rule.by_image = size == strlen("image") && strncasecmp(at, "image", size) == 0;
    if (!rule.by_image && (size != strlen("service") || strncasecmp(at, "service", size) != 0))
        return expected("service or image", text, at, e);
    at = skip_spaces(at + size);
    if ((at[0] != '=' && at[0] != '!') || at[1] != '=')
        return expected("== or !=", text, at, e);
    rule.apart = at[0] == '!';
    at = skip_spaces(at + 2);
    if (*at == '~') {
        rule.weight = rule.weight > 0 ? rule.weight : AFFINITY_WEIGHT;
        at = skip_spaces(at + 1);
    } else if (rule.weight > 0) {
        return expected("~, because only a soft rule has a weight", text, at, e);
    }
    size = strspn(at, rule.by_image ? IMAGE_CHARS : NAME_CHARS);
    if (size == 0 || size > AFFINITY_VALUE_BYTES_MAX)
        return expected(rule.by_image ? "the name of an image" : "the name of a service", text, at,
                        e);
    memcpy(rule.value, at, size);
    at = skip_spaces(at + size);
    if (*at != '\0')
        return expected("the end of the rule", text, at, e);
    *ret = rule;
    return 0;
}

char *affinity_text(struct arena *a, const struct affinity *rule)
{
    char *text = arena_printf(a, "%s%s%s%s", rule->by_image ? "image" : "service",
                              rule->apart ? "!=" : "==", rule->weight > 0 ? "~" : "", rule->value);

    return rule->weight == 0 || rule->weight == AFFINITY_WEIGHT
               ? text
               : arena_printf(a, "%u:%s", rule->weight, text);
}

static const char *without_registry(const char *image)
{
    static const char *const prefixes[] = { IMAGE_NAME_PREFIX, "index.docker.io/", "docker.io/",
                                            "library/" };

    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        if (strncmp(image, prefixes[i], strlen(prefixes[i])) == 0)
            image += strlen(prefixes[i]);
    }
    return image;
}

/* Returns the size of the repository's name. A colon before the last slash begins a port. */
static size_t repository_size(const char *image)
{
    size_t size = strcspn(image, "@");

    for (size_t i = size; i-- > 0 && image[i] != '/';) {
        if (image[i] == ':')
            return i;
    }
    return size;
}

static bool image_matches(const char *wanted, const char *image)
{
    size_t size = repository_size(wanted);

    if (repository_size(image) != size || strncmp(wanted, image, size) != 0)
        return false;
    const char *tag = image[size] == ':' ? image + size : ":latest";
    size_t tag_size = strcspn(tag, "@");

    return wanted[size] == '\0' ||
           (strlen(wanted + size) == tag_size && strncmp(wanted + size, tag, tag_size) == 0);
}

bool affinity_names(const struct affinity *rule, const char *service, const char *image)
{
    return rule->by_image ? image_matches(without_registry(rule->value), without_registry(image))
                          : strcasecmp(rule->value, service) == 0;
}
