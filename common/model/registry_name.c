#include "common/model/registry_name.h"

#include <stdbool.h>
#include <string.h>

#define HUB "docker.io"
#define DIGITS "0123456789"
#define UPPER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool is_host_and_port(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyz.-" DIGITS);

    if (name[0] == '[') {
        size = 1 + strspn(name + 1, "abcdef:" DIGITS);
        if (size == 1 || name[size++] != ']')
            return false;
    }
    if (size == 0 || name[size] != ':')
        return size > 0 && name[size] == '\0';
    const char *port = name + size + 1;

    return port[0] != '\0' && strlen(port) <= 5 && port[strspn(port, DIGITS)] == '\0';
}

/* Writes the text before the first slash in the normal form, or "" if it is too long. */
static void take_host(const char *text, char ret[REGISTRY_NAME_BYTES_MAX])
{
    size_t size = strcspn(text, "/");

    if (size >= REGISTRY_NAME_BYTES_MAX)
        size = 0;
    for (size_t i = 0; i < size; i++)
        ret[i] = (char)(text[i] >= 'A' && text[i] <= 'Z' ? text[i] - 'A' + 'a' : text[i]);
    ret[size] = '\0';
    if (strcmp(ret, "index." HUB) == 0 || strcmp(ret, "registry-1." HUB) == 0)
        memcpy(ret, HUB, sizeof(HUB));
}

int registry_name_parse(const char *text, char ret[REGISTRY_NAME_BYTES_MAX], struct err *e)
{
    bool has_scheme = strncmp(text, "https://", 8) == 0 || strncmp(text, "http://", 7) == 0;

    take_host(has_scheme ? strstr(text, "//") + 2 : text, ret);
    if (is_host_and_port(ret))
        return 0;
    /* The text is not repeated, because a URL may contain a password. */
    return err_set(e, ERR_INVALID,
                   "the registry's name is invalid: write HOST or HOST:PORT, as in the names of "
                   "its images");
}

void registry_name_of_image(const char *image, char ret[REGISTRY_NAME_BYTES_MAX])
{
    size_t size = strcspn(image, "/");
    /* As for the engine, an upper-case letter makes a host, because a path cannot have one. */
    bool has_host = image[size] == '/' && (strcspn(image, ".:" UPPER_CASE) < size ||
                                           strncmp(image, "localhost/", 10) == 0);

    if (image[0] == '\0')
        ret[0] = '\0';
    else
        take_host(has_host ? image : HUB, ret);
}

char *registry_name_repository(struct arena *a, const char *image)
{
    char registry[REGISTRY_NAME_BYTES_MAX];
    size_t first = strcspn(image, "/");
    bool has_host = image[first] == '/' &&
                    (strcspn(image, ".:") < first || strncmp(image, "localhost/", first + 1) == 0);
    const char *path = has_host ? image + first + 1 : image;

    registry_name_of_image(image, registry);
    bool official = strcmp(registry, HUB) == 0 && path[0] != '\0' && strchr(path, '/') == NULL;

    return arena_printf(a, "%s/%.*s", official ? HUB "/library" : registry,
                        (int)strcspn(path, ":@"), path);
}

const char *registry_name_server(const char *registry)
{
    return strcmp(registry, HUB) == 0 ? "https://index.docker.io/v1/" : registry;
}
