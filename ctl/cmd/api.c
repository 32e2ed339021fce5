/* Implements `ctl api`: replaces this process with the API server, skep-api. The process id and the
 * open files stay, so the server gets the sockets that systemd passed. */
#include "ctl/cmd/cmd.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

/* Looks beside ctl, as in the build tree, and then where `make install` puts the server. */
static int find_server(struct arena *a, const char **ret, struct err *e)
{
    static const char *const places[] = { "skep-api", "../libexec/skep/skep-api" };
    char self[PATH_MAX] = "";

    if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0)
        return err_errno(e, errno, "read /proc/self/exe");
    *strrchr(self, '/') = '\0';
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        *ret = arena_printf(a, "%s/%s", self, places[i]);
        if (access(*ret, X_OK) == 0)
            return 0;
    }
    return err_set(e, ERR_NOT_FOUND,
                   "the API server skep-api is neither in %.80s nor in %.80s/../libexec/skep; "
                   "install it with ctl",
                   self, self);
}

static void add_option(struct ctl *c, struct strings *args, const char *name, const char *value)
{
    strings_add(&c->arena, args, arena_printf(&c->arena, "--%s", name));
    strings_add(&c->arena, args, value);
}

int api_serve(struct ctl *c)
{
    static const char *const lists[] = { "listen", "listen-read-only", "tls-name" };
    static const char *const globals[] = { "host", "identity", "log-level" };
    struct strings args = { 0 };
    const char *server = "";
    struct err e = { 0 };
    int rc = find_server(&c->arena, &server, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    strings_add(&c->arena, &args, "ctl api"); /* scripts find the process by this name */
    for (size_t k = 0; k < ARRAY_LEN(lists); k++) {
        for (size_t i = 0; i < flags_list_count(c->flags, lists[k]); i++)
            add_option(c, &args, lists[k], flags_list_at(c->flags, lists[k], i));
    }
    add_option(c, &args, "agent", flags_string(c->flags, "agent"));
    for (size_t k = 0; k < ARRAY_LEN(globals); k++)
        add_option(c, &args, globals[k], flags_string(c->globals, globals[k]));
    add_option(c, &args, "timeout",
               arena_printf(&c->arena, "%" PRId64 "ns", flags_duration(c->globals, "timeout")));
    char **argv = arena_array(&c->arena, args.count + 1, sizeof(*argv));

    memcpy(argv, args.items, args.count * sizeof(*argv));
    argv[args.count] = NULL;
    (void)execv(server, argv);
    return ctl_fail(c, "cannot run %s: %s", server, strerror(errno));
}
