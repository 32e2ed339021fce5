#include "agentd/tasks/core/volume.h"

#include <jansson.h>
#include <stdbool.h>
#include <string.h>

#include "common/json_member.h"
#include "common/mem.h"

struct telling {
    volume_path_fn *tell;
    void *ctx;
};

static void tell(const struct telling *t, const char *path, size_t size)
{
    CLEANUP_FREE char *absolute =
        xasprintf("%s%.*s", size > 0 && path[0] == '/' ? "" : "/", (int)size, path);

    if (size > 0)
        t->tell(t->ctx, absolute);
}

/* Reports the paths in one mount option, such as lowerdir=/a:/b. Except for overlayfs, only values
 * that begin with a slash are paths. */
static void tell_option(const struct telling *t, const char *option, size_t size, bool overlay)
{
    const char *end = option + size, *at = memchr(option, '=', size);

    while (at != NULL && at < end) {
        const char *path = at + 1;

        at = memchr(path, ':', (size_t)(end - path));
        if (overlay || (path < end && path[0] == '/'))
            tell(t, path, (size_t)((at != NULL ? at : end) - path));
    }
}

static bool is_one_of(const char *const *words, const char *text, size_t size)
{
    for (size_t i = 0; words[i] != NULL; i++)
        if (strlen(words[i]) == size && memcmp(words[i], text, size) == 0)
            return true;
    return false;
}

void volume_paths(const struct volume_options *v, volume_path_fn *to, void *ctx)
{
    /* For these types the device is a name or a remote location; a bind mount ignores the type. */
    static const char *const elsewhere[] = { "tmpfs", "nfs", "nfs4", "cifs", "smb3", NULL };
    static const char *const binds[] = { "bind", "rbind", NULL };
    const struct telling t = { to, ctx };
    bool local = !is_one_of(elsewhere, v->type, strlen(v->type));
    const char *next;

    for (const char *at = v->o; at != NULL; at = next != NULL ? next + 1 : NULL) {
        next = strchr(at, ',');
        size_t size = next != NULL ? (size_t)(next - at) : strlen(at);
        local |= is_one_of(binds, at, size);
        tell_option(&t, at, size, strcmp(v->type, "overlay") == 0);
    }
    if (local)
        tell(&t, v->device, strlen(v->device));
}

/* ---- volumes on mirrors ---- */

char *volume_on_mirror(const char *mirrors, const char *mirror_id, const char *name)
{
    return xasprintf("%s/%s/volumes/%s/_data", mirrors, mirror_id, name);
}

json_t *volume_stub_options(const char *folder)
{
    return json_pack("{s:s,s:s,s:s}", "type", "none", "o", "bind", "device", folder);
}

bool volume_mirror_is_named(const Skep__TaskAssignment *a, const char *mirror_id)
{
    for (size_t i = 0; a != NULL && i < a->n_volumes; i++) {
        if (strcmp(a->volumes[i]->mirror_id, mirror_id) == 0)
            return true;
    }
    return false;
}

/* ---- a volume that exists already ---- */

/* Returns the first key of a whose value is not the same in b, or NULL. */
static const char *first_difference(json_t *a, const json_t *b)
{
    const char *key;
    json_t *value;

    json_object_foreach(a, key, value)
    {
        if (!json_equal(value, json_object_get(b, key)))
            return key;
    }
    return NULL;
}

/* The engine may report a plugin with another tag or name, so only "local" is compared. */
static bool is_local(const json_t *volume)
{
    const char *driver = json_member_text(volume, "Driver");

    return driver[0] == '\0' || strcmp(driver, "local") == 0;
}

/* Returns a malloc'ed text that names how the existing volume differs, or NULL. It has no values of
 * options, which may hold passwords. */
static char *describe_difference(const json_t *asked, const json_t *found)
{
    json_t *wanted = json_object_get(asked, "DriverOpts"), *has = json_object_get(found, "Options");
    json_t *labels = json_object_get(asked, "Labels");
    bool same_labels = json_object_size(labels) > 0 &&
                       first_difference(labels, json_object_get(found, "Labels")) == NULL;

    /* A mount without options accepts a volume that somebody prepared by hand. A volume with the
     * mount's labels was made for an earlier version of the service. */
    if (is_local(asked) && json_object_size(wanted) == 0 && !same_labels)
        return NULL;
    if (is_local(asked) != is_local(found))
        return xasprintf("the driver %.30s", json_member_text(found, "Driver"));
    /* Engines do not know the options of a plugin's volume that another host created. */
    if (!is_local(found) && json_object_size(has) == 0)
        return NULL;
    const char *key = first_difference(wanted, has);

    if (key == NULL)
        key = first_difference(has, wanted);
    return key != NULL ? xasprintf("a different option \"%.20s\"", key) : NULL;
}

int volume_check_created(const char *request, const char *answer, size_t size, struct err *e)
{
    json_t *asked = json_loads(request, 0, NULL), *found = json_loadb(answer, size, 0, NULL);
    CLEANUP_FREE char *difference =
        json_member_text(found, "Driver")[0] != '\0' ? describe_difference(asked, found) : NULL;
    int rc = 0;

    if (difference != NULL)
        rc = err_set(e, ERR_CONFLICT,
                     "volume %.64s exists on this node with %s, and volumes cannot be changed: use "
                     "a new volume name, or restore the old settings",
                     json_member_text(asked, "Name"), difference);
    json_decref(asked);
    json_decref(found);
    return rc;
}
