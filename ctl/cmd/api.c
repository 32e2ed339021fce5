/* Implements `ctl api` and `ctl ui`: replaces this process with the API server, skep-api. The
 * process id and the open files stay, so the server gets the sockets that systemd passed. */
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

static void add_list(struct ctl *c, struct strings *args, const char *name)
{
    for (size_t i = 0; i < flags_list_count(c->flags, name); i++)
        add_option(c, args, name, flags_list_at(c->flags, name, i));
}

/* Adds the global options to args and executes the server. Returns only on failure. */
static int execute(struct ctl *c, struct strings *args)
{
    static const char *const globals[] = { "host", "identity", "log-level" };
    const char *server = "";
    struct err e = { 0 };
    int rc = api_program_find(&c->arena, &server, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (size_t k = 0; k < ARRAY_LEN(globals); k++)
        add_option(c, args, globals[k], flags_string(c->globals, globals[k]));
    add_option(c, args, "timeout",
               arena_printf(&c->arena, "%" PRId64 "ns", flags_duration(c->globals, "timeout")));
    char **argv = arena_array(&c->arena, args->count + 1, sizeof(*argv));

    memcpy(argv, args->items, args->count * sizeof(*argv));
    argv[args->count] = NULL;
    (void)execv(server, argv);
    return ctl_fail(c, "cannot run %s: %s", server, strerror(errno));
}

int api_serve(struct ctl *c)
{
    struct strings args = { 0 };

    strings_add(&c->arena, &args, "ctl api"); /* scripts find the process by this name */
    add_list(c, &args, "listen");
    add_list(c, &args, "listen-read-only");
    add_list(c, &args, "tls-name");
    add_option(c, &args, "agent", flags_string(c->flags, "agent"));
    return execute(c, &args);
}

int ui_serve(struct ctl *c)
{
    static const char *const options[] = { "listen", "tls-cert", "tls-key" };
    struct strings args = { 0 };

    strings_add(&c->arena, &args, "ctl ui");
    strings_add(&c->arena, &args, "--ui");
    if (flags_bool(c->flags, "write"))
        strings_add(&c->arena, &args, "--write");
    for (size_t k = 0; k < ARRAY_LEN(options); k++) {
        if (flags_given(c->flags, options[k]))
            add_option(c, &args, options[k], flags_string(c->flags, options[k]));
    }
    add_list(c, &args, "tls-name");
    return execute(c, &args);
}
