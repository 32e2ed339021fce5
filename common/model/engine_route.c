#include "common/model/engine_route.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

char *engine_route_decode(const char *text, size_t size)
{
    char *plain = xcalloc(size + 1, 1);

    for (size_t i = 0, n = 0; i < size; i++, n++) {
        plain[n] = text[i];
        if (text[i] != '%')
            continue;
        plain[n] = '\0';
        if (strspn(text + i + 1, "0123456789ABCDEFabcdef") >= 2)
            plain[n] = (char)strtol((char[]){ text[i + 1], text[i + 2], '\0' }, NULL, 16);
        if (plain[n] == '\0') {
            free(plain);
            return NULL;
        }
        i += 2;
    }
    return plain;
}

char *engine_route_match(const char *pattern, const char *path)
{
    size_t size = strcspn(path, "?"), head = strcspn(pattern, "*");
    size_t stars = strspn(pattern + head, "*");
    const char *end = pattern + head + stars;
    size_t tail = strlen(end);

    if (size < head + tail || strncmp(path, pattern, head) != 0 ||
        strncmp(path + size - tail, end, tail) != 0 || strchr(path, '#') != NULL)
        return NULL;
    CLEANUP_FREE char *name = engine_route_decode(path + head, size - head - tail);

    if (name == NULL || (name[0] == '\0') != (stars == 0))
        return NULL;
    if (name[0] == '.' || strstr(name, stars == 1 ? "/" : "/.") != NULL)
        return NULL;
    return TAKE_PTR(name);
}

enum engine_read engine_route_reads(const char *method, const char *path)
{
    static const struct {
        const char *pattern;
        enum engine_read reads;
    } routes[] = {
        { "/containers/json", ENGINE_READ_YES },
        { "/containers/*/json", ENGINE_READ_YES },
        { "/images/json", ENGINE_READ_YES },
        { "/images/**/json", ENGINE_READ_YES },
        { "/images/**/history", ENGINE_READ_YES },
        { "/volumes", ENGINE_READ_YES },
        { "/volumes/*", ENGINE_READ_YES },
        { "/system/df", ENGINE_READ_YES },
        { "/distribution/**/json", ENGINE_READ_YES },
        { "/plugins", ENGINE_READ_YES },
        { "/info", ENGINE_READ_YES },
        { "/version", ENGINE_READ_YES },
        { "/containers/*/top", ENGINE_READ_PS },
        { "/containers/*/logs", ENGINE_READ_CLUSTER },
        { "/containers/*/stats", ENGINE_READ_CLUSTER },
        { "/containers/*/changes", ENGINE_READ_CLUSTER },
        { "/events", ENGINE_READ_CLUSTER },
        { "/networks", ENGINE_READ_CLUSTER },
        { "/networks/*", ENGINE_READ_CLUSTER },
        { "/skep/services/**", ENGINE_READ_CLUSTER },
        { "/skep/reach/**", ENGINE_READ_CLUSTER },
    };

    for (size_t i = 0; strcmp(method, "GET") == 0 && i < ARRAY_LEN(routes); i++) {
        CLEANUP_FREE char *name = engine_route_match(routes[i].pattern, path);

        if (name != NULL)
            return routes[i].reads;
    }
    return ENGINE_READ_NO;
}
