/* Implements `dns configure`. */
#include <string.h>

#include "common/model/level.h"
#include "ctl/cmd/cmd.h"
#include "ctl/composefile/project.h"
#include "ctl/ops/routes.h"
#include "ctl/ops/service.h"
#include "ctl/show/terminal.h"

static int print_settings(struct ctl *c)
{
    Skep__Cluster *cluster = NULL;
    struct err e = { 0 };
    int rc = cluster_get(ctl_context(c), &cluster, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (cluster->dns == NULL) {
        (void)fprintf(c->out, "The cluster keeps no DNS records.\n");
        return 0;
    }
    const Skep__DnsSettings *d =
        (const Skep__DnsSettings *)terminal_lines(&c->arena, &cluster->dns->base);

    (void)fprintf(c->out, "Provider:  %s\n", d->provider);
    for (size_t i = 0; i < d->n_zones; i++)
        (void)fprintf(c->out, "Zone:      %s\n", d->zones[i]);
    if (d->generation != cluster->generation)
        (void)fprintf(c->out, "Paused:    this cluster was restored; --take-over resumes\n");
    return 0;
}

static int read_settings(struct ctl *c, Skep__DnsSettings *d, struct err *e)
{
    if (flags_given(c->flags, "provider") && flags_string(c->flags, "provider")[0] == '\0')
        return err_set(e, ERR_INVALID, "--provider needs a name; --remove removes the settings");
    d->provider = arena_strdup(&c->arena, flags_string(c->flags, "provider"));
    for (size_t i = 0; i < flags_list_count(c->flags, "zone"); i++)
        LIST_ADD(&c->arena, d->n_zones, d->zones,
                 arena_strdup(&c->arena, flags_list_at(c->flags, "zone", i)));
    if (!flags_given(c->flags, "env-file"))
        return 0;
    return project_read_credentials(c, flags_string(c->flags, "env-file"), &d->n_env, &d->env, e);
}

/* Shows the addresses, so that a wrong label is seen before visitors find it. */
static void print_names(struct ctl *c)
{
    const Skep__RouteListResponse *list = NULL;
    const char *last = "";
    struct err e = { 0 };

    if (route_list_get(ctl_context(c), &list, &e) < 0)
        return; /* the settings are stored, and `route ls` would tell the error */
    for (size_t i = 0; i < list->n_routes; i++) {
        const Skep__RouteStatus *r =
            (const Skep__RouteStatus *)terminal_lines(&c->arena, &list->routes[i]->base);

        if (r->dns[0] != '\0' && strcmp(r->name, last) != 0)
            (void)fprintf(c->out, "%s (%s): %s\n", r->name, r->dns, r->dns_detail);
        last = r->name;
    }
    if (list->n_routes == 0)
        (void)fprintf(c->err, "Warning: the cluster has no routes yet, so no records were adopted. "
                              "Run 'ctl dns configure --take-over' again after you deploy.\n");
}

static int dns_configure(struct ctl *c)
{
    Skep__DnsConfigureRequest body = SKEP__DNS_CONFIGURE_REQUEST__INIT;
    Skep__DnsSettings settings = SKEP__DNS_SETTINGS__INIT;
    ProtobufCMessage *m = NULL;
    struct err e = { 0 };
    int rc = read_settings(c, &settings, &e);

    /* The leader answers only after it has tried every zone. */
    if (rc == 0 && !flags_given(c->globals, "timeout"))
        rc = flags_set(c->globals, "timeout", "5m", &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    body.settings = &settings;
    body.take_over = flags_bool(c->flags, "take-over");
    body.remove = flags_bool(c->flags, "remove");
    bool changes = body.take_over || protobuf_c_message_get_packed_size(&settings.base) > 0;

    if (body.remove && changes)
        return ctl_fail(c, "--remove cannot be combined with other options");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    if (!changes && !body.remove)
        return print_settings(c);
    rc = cluster_need_level(ctl_context(c), LEVEL_6, "a DNS provider", &e);
    if (rc == 0)
        rc = context_send(ctl_context(c), METHOD(DNS_CONFIGURE), &body.base, &m, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    const Skep__DnsConfigureResponse *answer = (const Skep__DnsConfigureResponse *)m;

    for (size_t i = 0; answer != NULL && i < answer->n_warnings; i++)
        (void)fprintf(c->err, "Warning: %s\n", terminal_line(&c->arena, answer->warnings[i]));
    (void)fprintf(c->out, body.remove
                              ? "The cluster changes no more DNS records. The present ones stay.\n"
                              : "The provider has accepted a test record in each zone. 'ctl route "
                                "ls' shows the state of each name.\n");
    if (body.take_over)
        print_names(c);
    return 0;
}

/* clang-format off */
const struct cmd command_dns_configure = {
    .name = "dns configure", .run = dns_configure,
    .summary = "Let the cluster keep the DNS records of its routes, or show the settings",
    .details = "The leader points every routed name in the zones at the healthy hosts, or at the floating address, and "
               "answers the DNS challenges of wildcards. Cloudflare, Hetzner and DigitalOcean need only a token, and other "
               "providers the program lexicon. It leaves alone the records that it "
               "did not make. A host without a public address of its own needs the label public-address. Later calls change "
               "only the settings that they name.",
    OPTIONS(STR("env-file", 0, "file", NULL, "File with the provider's variables, such as LEXICON_CLOUDFLARE_AUTH_TOKEN", "@file"),
            STR("provider", 0, "name", NULL, "Provider: cloudflare, hetzner, digitalocean, or one of lexicon's, such as ddns for BIND and Knot", NULL),
            BOOL("remove", 0, "Forget the provider and its credentials; the records stay"),
            BOOL("take-over", 0, "Adopt the routed names' records that point at this cluster's hosts, and resume after a restore"),
            LIST("zone", 0, "name", "Zone at the provider, such as example.com; those given replace the former ones", NULL)),
};
/* clang-format on */
