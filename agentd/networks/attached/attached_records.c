/* Records and reports what `docker network connect` and `disconnect` have changed. The engine
 * cannot hold that, because a container's labels are immutable. */
#include "agentd/networks/attached/internal.h"

#include <fcntl.h>

char *attached_read(const struct attached *a, const char *task_id, const char *name)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s/%s", a->dir, task_id, name);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    CLEANUP_BUF struct buf text = BUF_INIT(ATTACHED_BODY_BYTES_MAX);

    return fd >= 0 && buf_read_all(&text, fd, NULL) == 0 ? xstrdup(buf_str(&text)) : NULL;
}

int attached_write(const struct attached_container *c, const char *name, const char *text,
                   struct err *e)
{
    CLEANUP_FREE char *folder = xasprintf("%s/%s", c->a->dir, c->id);

    return buf_replace_file(folder, name, text, e);
}

bool attached_any_changed(const struct attached *a)
{
    for (const struct attached_container *c = a->containers; c != NULL; c = c->next)
        if (c->changed)
            return true;
    return false;
}

char *attached_changes(const struct attached *a, const char *container_id)
{
    const struct attached_container *c = attached_find(a, container_id);

    if (c == NULL || !c->changed || c->foreign)
        return NULL;
    json_t *members = json_pack("{ssss}", "SkepAttached", c->id, "SkepAttachedTo", c->label);
    char *text = json_dumps(members, JSON_COMPACT | JSON_EMBED);

    json_decref(members);
    return text;
}
