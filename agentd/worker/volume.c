#include "agentd/worker/volume.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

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
