#include "agentd/exchange/core/engine_images.h"

#include <jansson.h>
#include <string.h>
#include <strings.h>

#include "agentd/exchange/core/engine_calls.h"
#include "common/model/engine_route.h"
#include "common/model/image_name.h"
#include "common/mem.h"

#define REFUSED "this host does not accept the image"

static int check(const struct image_policy *p, const char *image, struct err *e)
{
    int rc = image_policy_check(p, image, e);

    return rc < 0 ? err_wrap(e, rc, REFUSED) : 0;
}

/* Returns the malloc'ed value of the parameter "NAME=", "" if it is absent, or NULL if the query is
 * ambiguous. */
static char *parameter(const char *path, const char *name)
{
    const char *value = NULL;

    if (strpbrk(path, ";#") != NULL)
        return NULL;
    for (const char *at = strchr(path, '?'); at != NULL; at = strchr(at + 1, '&')) {
        size_t size = strcspn(at + 1, "=&");

        if (memchr(at + 1, '%', size) != NULL)
            return NULL;
        if (size != strlen(name) || strncmp(at + 1, name, size) != 0)
            continue;
        if (value != NULL || at[1 + size] != '=')
            return NULL;
        value = at + size + 2;
    }
    return value != NULL ? engine_route_decode(value, strcspn(value, "&")) : xstrdup("");
}

int engine_images_check_call(const struct image_policy *p, const char *method, const char *path,
                             struct err *e)
{
    size_t fetch = strlen(IMAGE_FETCH_PATH);

    if (!image_policy_restricts(p))
        return 0;
    if (strncmp(path, IMAGE_FETCH_PATH, fetch) == 0 && path[fetch] != '\0')
        return check(p, path + fetch, e);
    if (!engine_calls_creates_image(method, path))
        return 0;
    CLEANUP_FREE char *name = parameter(path, "fromImage");
    CLEANUP_FREE char *tag = parameter(path, "tag");

    if (name == NULL || tag == NULL || !engine_calls_pulls(method, path))
        return err_set(e, ERR_PERMISSION,
                       REFUSED ": agentd.conf has an image policy, so /images/create must be a "
                               "pull with one fromImage and at most one tag in its query");
    if (tag[0] == '\0')
        return check(p, name, e);
    /* The parameter holds a tag or a digest, and replaces the one in the name. */
    CLEANUP_FREE char *image = xasprintf("%.*s%c%s", (int)strcspn(name, "@"), name,
                                         strchr(tag, ':') != NULL ? '@' : ':', tag);

    return check(p, image, e);
}

static bool is_ascii(const char *text)
{
    while (*text != '\0' && (unsigned char)*text < 0x80)
        text++;
    return *text == '\0';
}

int engine_images_check_create(const struct image_policy *p, const char *body, size_t size,
                               struct err *e)
{
    if (!image_policy_restricts(p))
        return 0;
    json_t *o = json_loadb(body, size, JSON_REJECT_DUPLICATES, NULL);
    const char *image = NULL;
    size_t count = 0;

    /* The engine ignores the case of member names, also beyond ASCII. */
    for (void *at = json_object_iter(o); at != NULL; at = json_object_iter_next(o, at)) {
        const char *key = json_object_iter_key(at);

        if (strcasecmp(key, "Image") == 0)
            image = json_string_value(json_object_iter_value(at));
        count += strcasecmp(key, "Image") == 0 || !is_ascii(key);
    }
    int rc = image != NULL && count == 1
                 ? check(p, image, e)
                 : err_set(e, ERR_INVALID,
                           "the container's description must be a JSON object with one Image");

    json_decref(o);
    return rc;
}
