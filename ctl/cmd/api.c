/* Implements `ctl api`: replaces this process with the API server, skep-api. The process id and the
 * open files stay, so the server gets the sockets that systemd passed. */
#include "ctl/cmd/cmd.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "ctl/ops/api_program.h"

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
    int rc = api_program_find(&c->arena, &server, &e);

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
