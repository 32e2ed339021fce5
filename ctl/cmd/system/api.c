/* Implements `ctl api` and `ctl ui`: replaces this process with the API server, skep-api. The
 * process id and the open files stay, so the server gets the sockets that systemd passed. */
#include "ctl/cmd/cmd.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "common/spawn.h"
#include "ctl/cli/target.h"
#include "ctl/client/credential.h"
#include "ctl/client/tunnel.h"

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
    struct client_options o = { 0 };
    struct err e = { 0 };
    CLEANUP_FREE char *server = spawn_find("skep-api", &e);

    if (server == NULL || ctl_target_open(c, &o, &e) < 0)
        return ctl_error(c, -e.code, &e);
    add_option(c, args, "host", o.host);
    add_option(c, args, "identity", o.identity_dir);
    add_option(c, args, "log-level", flags_string(c->globals, "log-level"));
    if (o.any_manager)
        strings_add(&c->arena, args, "--any-manager");
    if (c->tunnel != NULL)
        tunnel_keep_on_exec(c->tunnel);
    /* An agent of this machine may belong to another cluster. */
    if (c->tunnel == NULL && !o.any_manager && flags_exists(c->flags, "agent"))
        add_option(c, args, "agent", flags_string(c->flags, "agent"));
    add_option(c, args, "timeout",
               arena_printf(&c->arena, "%" PRId64 "ns", flags_duration(c->globals, "timeout")));
    char **argv = arena_array(&c->arena, args->count + 1, sizeof(*argv));

    memcpy(argv, args->items, args->count * sizeof(*argv));
    argv[args->count] = NULL;
    (void)execve(server, argv, (char *const *)credential_environment(&c->arena, o.identity_dir));
    return ctl_fail(c, "cannot run %s: %s", server, strerror(errno));
}

static int api_serve(struct ctl *c)
{
    struct strings args = { 0 };

    strings_add(&c->arena, &args, "ctl api"); /* scripts find the process by this name */
    add_list(c, &args, "listen");
    add_list(c, &args, "listen-read-only");
    add_list(c, &args, "tls-name");
    return execute(c, &args);
}

static int ui_serve(struct ctl *c)
{
    static const char *const options[] = { "address-file", "listen", "tls-cert", "tls-key" };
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

/* clang-format off */
const struct cmd command_api = {
    .name = "api", .run = api_serve,
    .summary = "Serve the Docker Engine API for the whole cluster",
    .details = "docker, Portainer, Traefik, Prometheus and other clients of Docker's API work with it: docker -H "
               "unix:///run/skep/docker.sock service ls. Anyone who can open the socket has full access to the "
               "cluster, as with Docker's own; clients of --listen-read-only can only read, and see no join tokens or "
               "keys. systemctl enable --now skep-api.socket starts it on the first request.",
    OPTIONS(STR("agent", 0, "path", "/run/skep/agentd.sock", "On a worker: the socket of its agent, which answers for its containers", "@file"),
            { .name = "engine", .kind = FLAG_STRING, .help = "Not used any more: the agent knows its engine", .hidden = true },
            LIST("listen", 0, "address", "Where to listen: unix:///PATH, or tcp://ADDRESS:PORT for clients with a certificate "
                                         "(default: the sockets that systemd passes)", NULL),
            LIST("listen-read-only", 0, "address", "Like --listen, but allow only requests that change nothing", NULL),
            LIST("tls-name", 0, "name", "Another name or address of this host that clients use", NULL)),
};

const struct cmd command_ui = {
    .name = "ui", .run = ui_serve,
    .summary = "Serve a web page that shows the cluster",
    .details = "Prints the page's address, which contains a random token, and serves the page until it is "
               "interrupted. Anyone who has the address can see the cluster and its logs, and with --write can change "
               "it. Each start makes a new token, unless --address-file has one.\n\n"
               "systemctl enable --now skep-ui serves the page permanently, at the address in "
               "/var/lib/skep-ui/address. To replace its token, remove that file and restart the service.\n\n"
               "To see the page from another machine, run ctl ui there with a context, or use --listen "
               "with --tls-cert and --tls-key.",
    OPTIONS(STR("address-file", 0, "path", NULL, "Write the address to this file, and keep its token at the next start", "@file"),
            STR("listen", 0, "address", NULL, "Where to listen, as ADDRESS:PORT; an address other than loopback needs TLS "
                                              "(default: 127.0.0.1, and the first free port from 8377 on)", NULL),
            STR("tls-cert", 0, "path", NULL, "Serve HTTPS with this certificate and its chain (PEM)", "@file"),
            STR("tls-key", 0, "path", NULL, "The key of that certificate (PEM)", "@file"),
            LIST("tls-name", 0, "name", "A host name that browsers use for this server; other names are refused", NULL),
            BOOL("write", 0, "Allow the page to scale, restart, roll back, promote, drain and fail over")),
};
/* clang-format on */
