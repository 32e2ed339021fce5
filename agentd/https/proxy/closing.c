#include "agentd/https/proxy/closing.h"

#include <fcntl.h>
#include <string.h>

#include "agentd/https/proxy/files.h"
#include "common/fd.h"
#include "common/folder.h"

/* Overwriting needs no free space, which is the likeliest thing to be missing. */
static bool overwrite(DIR *dir, const char *name, const char *text)
{
    CLEANUP_CLOSE int fd = openat(dirfd(dir), name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);

    return fd >= 0 && fd_write_all(fd, text, strlen(text));
}

static void close_files(const char *folder, const struct proxy_table *t)
{
    CLEANUP_DIR DIR *dir = opendir(folder);

    for (const struct dirent *entry; dir != NULL && (entry = folder_next(dir)) != NULL;) {
        CLEANUP_ARENA struct arena a = { 0 };

        if (strstr(entry->d_name, PROXY_ROUTES_LIST "-") != entry->d_name)
            continue;
        const char *text = proxy_files_read(&a, folder, entry->d_name);
        const char *closed = proxy_close_routes(&a, text, t).text;

        if (strcmp(text, closed) != 0 && !overwrite(dir, entry->d_name, closed))
            proxy_files_uninstall(folder);
    }
}

static const char *ask_map(struct haproxy *h, struct arena *a, const char *name)
{
    return proxy_read_map(
        a, haproxy_ask(h, a, PROXY_ADMIN_SOCKET, arena_printf(a, "show map %s", name)));
}

/* Old workers need nothing, because they pass their requests to the current one. */
bool proxy_close_stale(struct haproxy *h, struct arena *a, const struct proxy_table *t,
                       struct proxy_closure *ret_closure)
{
    close_files(h->folder, t);
    const char *name = proxy_read_map_name(a, haproxy_ask(h, a, PROXY_ADMIN_SOCKET, "show map"));

    if (name[0] == '\0') {
        *ret_closure = proxy_close_routes(a, "", t);
        return false;
    }
    const char *loaded = ask_map(h, a, name), *stored = proxy_files_read(a, h->folder, name);

    *ret_closure = proxy_close_routes(a, stored[0] != '\0' ? stored : loaded, t);
    const char **commands = proxy_map_commands(a, name, loaded, ret_closure);

    if (*commands == NULL)
        return true;
    haproxy_send(h, a, commands);
    return *proxy_map_commands(a, name, ask_map(h, a, name), ret_closure) == NULL;
}
