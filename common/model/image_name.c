#include "common/model/image_name.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"

enum { REPOSITORY_BYTES_MAX = 255 };

static bool has_prefix(const char *text)
{
    return strncmp(text, IMAGE_NAME_PREFIX, strlen(IMAGE_NAME_PREFIX)) == 0;
}

static const char *hex_after(const char *text, const char *separator)
{
    size_t size = strlen(text), gap = strlen(separator);

    if (size <= IMAGE_HEX_CHARS + gap)
        return NULL;
    const char *hex = text + size - IMAGE_HEX_CHARS;

    return strncmp(hex - gap, separator, gap) == 0 &&
                   strspn(hex, "0123456789abcdef") == IMAGE_HEX_CHARS
               ? hex
               : NULL;
}

const char *image_name_hex(const char *reference)
{
    return hex_after(reference, "@sha256:");
}

bool image_name_is_cluster(const char *reference)
{
    return has_prefix(reference) && image_name_hex(reference) != NULL;
}

const char *image_name_local_hex(const char *tag)
{
    return has_prefix(tag) && strchr(tag, '@') == NULL ? hex_after(tag, ":") : NULL;
}

char *image_name_reference(struct arena *a, const char *name, const char *hex)
{
    char *path = arena_strdup(a, name);
    size_t first = strcspn(path, "/"), kept = 0;

    /* A registry's address becomes part of the path, which allows fewer characters. */
    for (size_t i = 0; path[first] == '/' && i < first; i++) {
        if (isalnum((unsigned char)path[i]))
            path[kept++] = (char)tolower((unsigned char)path[i]);
        else if (kept > 0 && isalnum((unsigned char)path[i + 1]))
            path[kept++] = path[i] == '.' ? '.' : '-';
    }
    return arena_printf(a, IMAGE_NAME_PREFIX "%.*s%s@sha256:%s", (int)kept, path,
                        path[first] == '/' ? name + first : name, hex);
}

/* The zeros keep these tags apart from the digests of an image that is called "build". */
char *image_name_build_prefix(struct arena *a, const char *stack)
{
    return arena_printf(a, IMAGE_NAME_OF_BUILDS "%016" PRIx64, hash_str(stack, 0));
}

void image_name_local(const char *reference, char ret[IMAGE_LOCAL_BYTES_MAX])
{
    const char *hex = image_name_hex(reference);
    const char *repository = has_prefix(reference) ? reference : IMAGE_NAME_PREFIX "copy";

    ASSERT(hex != NULL);
    (void)snprintf(ret, IMAGE_LOCAL_BYTES_MAX, "%.*s:%.64s",
                   (int)MIN(strcspn(repository, ":@"), (size_t)REPOSITORY_BYTES_MAX), repository,
                   hex);
}
