#include "common/model/image_policy.h"

#include <string.h>

#include "common/model/host_access.h"
#include "common/model/registry_name.h"

#define HEX "0123456789abcdef"
#define PATH_CHARS "abcdefghijklmnopqrstuvwxyz0123456789._-/"

static bool is_hex(const char *text, size_t size)
{
    return strspn(text, HEX) == size && text[size] == '\0';
}

static bool is_digest(const char *text)
{
    return (strncmp(text, "sha256:", 7) == 0 && is_hex(text + 7, 64)) ||
           (strncmp(text, "sha384:", 7) == 0 && is_hex(text + 7, 96)) ||
           (strncmp(text, "sha512:", 7) == 0 && is_hex(text + 7, 128));
}

static bool is_id(const char *image)
{
    return is_hex(image, 64) || is_digest(image);
}

bool image_is_pinned(const char *image)
{
    const char *at = strchr(image, '@');

    return at != NULL ? is_digest(at + 1) : is_id(image);
}

/* Returns whether the first `size` bytes name a registry and not a namespace of Docker Hub. */
static bool is_host(const char *text, size_t size)
{
    return strcspn(text, ".:ABCDEFGHIJKLMNOPQRSTUVWXYZ") < size ||
           (size == strlen("localhost") && strncmp(text, "localhost", size) == 0);
}

/* Returns the malloc'ed repository with its registry, such as "docker.io/library/nginx". */
static char *full_repository(const char *image)
{
    char registry[REGISTRY_NAME_BYTES_MAX];
    size_t first = strcspn(image, "/");
    const char *path = image[first] == '/' && is_host(image, first) ? image + first + 1 : image;
    size_t size = strcspn(path, ":@");

    registry_name_of_image(image, registry);
    bool official = strcmp(registry, "docker.io") == 0 && memchr(path, '/', size) == NULL;

    return xasprintf("%s/%s%.*s", registry, official ? "library/" : "", (int)size, path);
}

/* An entry covers whole path components only, so "team" does not cover "team-b". */
static bool covers(const char *entry, const char *repository)
{
    char registry[REGISTRY_NAME_BYTES_MAX];

    if (registry_name_parse(entry, registry, NULL) < 0)
        return false;
    CLEANUP_FREE char *prefix = xasprintf("%s%s", registry, entry + strcspn(entry, "/"));
    size_t size = strlen(prefix);

    return strncmp(prefix, repository, size) == 0 &&
           (repository[size] == '\0' || repository[size] == '/');
}

static int check_source(const struct image_policy *p, const char *image, struct err *e)
{
    if (is_id(image))
        return err_set(e, ERR_PERMISSION,
                       "an image ID names no registry, and agentd.conf has \"allow-registry\"");
    CLEANUP_FREE char *repository = full_repository(image);

    for (size_t i = 0; i < p->registry_count; i++) {
        if (covers(p->registries[i], repository) && strstr(repository, "/..") == NULL)
            return 0;
    }
    return err_set(e, ERR_PERMISSION, "no \"allow-registry\" line in agentd.conf covers %.120s",
                   repository);
}

int image_policy_check(const struct image_policy *p, const char *image, struct err *e)
{
    int rc = p->registry_count > 0 ? check_source(p, image, e) : 0;

    if (rc == 0 && p->require_digest && !image_is_pinned(image))
        return err_set(e, ERR_PERMISSION,
                       "agentd.conf has \"require-digest\", so name the image %.100s as "
                       "NAME@sha256:DIGEST",
                       image);
    return rc;
}

bool image_policy_restricts(const struct image_policy *p)
{
    return p->require_digest || p->registry_count > 0;
}

struct image_policy image_policy_of(const Skep__HostAccess *host)
{
    if (host == NULL)
        return (struct image_policy){ 0 };
    return (struct image_policy){ host->require_digest, (const char *const *)host->registries,
                                  host->n_registries };
}

int image_policy_check_registry(const char *text, struct err *e)
{
    char registry[REGISTRY_NAME_BYTES_MAX];
    size_t first = strcspn(text, "/"), size = strlen(text);

    if (size <= HOST_ACCESS_ENTRY_BYTES_MAX && is_host(text, first) &&
        registry_name_parse(text, registry, NULL) == 0 &&
        strspn(text + first, PATH_CHARS) == size - first && text[size - 1] != '/' &&
        strstr(text, "//") == NULL)
        return 0;
    /* The text is not repeated, because a URL may contain a password. */
    return err_set(e, ERR_INVALID,
                   "write HOST[:PORT][/PATH] without a scheme, tag, wildcard or final slash, such "
                   "as registry.example.com:5000 or docker.io/library");
}
