/* Implements network ls and inspect: docker's columns and JSON, and what -v adds: services, virtual
 * addresses and endpoints per node. */
#include <regex.h>

#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/show/output.h"
#include "ctl/parse/parse.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/network.h"

/* ---- ls ---- */

static json_t *network_row(struct ctl *c, const Skep__Network *n)
{
    const Skep__Annotations *a = n->spec->annotations;
    char time[TEXT_TIME_MAX];
    json_t *o = json_object();

    json_set_string(o, "ID", flags_bool(c->flags, "no-trunc") ? n->id : id_short(&c->arena, n->id));
    json_set_string(o, "Name", a->name);
    (void)json_object_set_new(o, "Driver", json_string(network_driver_name(n)));
    json_set_string(o, "Scope", network_scope_name(n));
    (void)json_object_set_new(o, "IPv4", json_string("true"));
    (void)json_object_set_new(o, "IPv6", json_string(n->spec->ipv6 ? "true" : "false"));
    (void)json_object_set_new(o, "Internal", json_string(n->spec->internal ? "true" : "false"));
    (void)json_object_set_new(
        o, "CreatedAt",
        json_string(text_format_time_utc(time, n->meta != NULL ? n->meta->created_at : 0)));
    (void)json_object_set_new(o, "Labels", json_string(kv_text(&c->arena, a->n_labels, a->labels)));
    (void)json_object_set_new(o, "_Label", json_map(a->n_labels, a->labels));
    return o;
}

static int network_ls(struct ctl *c)
{
    struct objects networks;
    struct err e = { 0 };
    json_t *rows;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = networks_list(ctl_context(c), &networks, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    rows = json_array();
    for (size_t i = 0; i < networks.count; i++)
        (void)json_array_append_new(rows, network_row(c, networks.items[i]->network));
    return output_rows(c, kind_row(SKEP__KIND__KIND_NETWORK)->listing, rows);
}

/* ---- inspect ---- */

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    Skep__Network *n = NULL;
    int rc = network_get(ctl_context(c), ref, &n, e);
    json_t *o = rc == 0 ? json_network(n) : NULL;

    if (rc == 0)
        rc = network_add_containers(ctl_context(c), n, o, e);
    if (rc == 0 && flags_bool(c->flags, "verbose"))
        rc = network_add_users(ctl_context(c), n, o, e);
    if (rc == 0)
        (void)json_array_append(objects, o);
    json_decref(o);
    return rc;
}

static int network_inspect(struct ctl *c)
{
    return output_inspected(c, inspect_one);
}

/* clang-format off */
const struct cmd command_network_ls = {
    .name = "network ls", .alias = "network list", .run = network_ls,
    .summary = "List networks",
    .details = "Filters: dangling, driver, id, label, name, scope, type (custom, builtin).",
    OPTIONS(LIST("filter", 'f', "filter", "Provide filter values (e.g. \"driver=bridge\")", NULL),
            FLAG_FORMAT(""),
            BOOL("no-trunc", 0, "Do not truncate the output"),
            BOOL("quiet", 'q', "Only display network IDs"),
            FLAG_STALE),
};

const struct cmd command_network_inspect = {
    .name = "network inspect", .run = network_inspect,
    ARGS(1, CMD_ARGS_ANY, "NETWORK [NETWORK...]"), .complete = "network",
    .summary = "Display detailed information on one or more networks",
    .details = OBJECTS,
    OPTIONS(STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
            FLAG_STALE,
            BOOL("verbose", 'v', "Show services, virtual addresses and endpoints")),
};
/* clang-format on */
