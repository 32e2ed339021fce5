/* Implements `compose ls`, `images`, `volumes` and `version`. */
#include <regex.h>
#include <string.h>

#include "common/json_member.h"
#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/volume/volume.h"
#include "ctl/compose/containers.h"
#include "ctl/show/output.h"
#include "ctl/stack/objects.h"

/* Install scripts compare the version with one of Compose, so it begins with the one that Skep
 * follows. */
#define COMPOSE_VERSION "5.5.1-skep." SKEP_VERSION

static bool wants_json(const struct ctl *c)
{
    return strcmp(flags_string(c->flags, "format"), "json") == 0;
}

/* Prints the rows and frees them. Unlike docker, Compose prints JSON as one array. With --quiet,
 * prints each value of `key` once. */
static int print_rows(struct ctl *c, const struct listing *l, json_t *rows, const char *key)
{
    struct strings said = { 0 };

    if (flags_bool(c->flags, "quiet")) {
        for (size_t i = 0; i < json_array_size(rows); i++) {
            const char *text = json_member_text(json_array_get(rows, i), key);

            if (!strings_has(&said, text))
                (void)fprintf(c->out, "%s\n", text);
            strings_add(&c->arena, &said, text);
        }
    } else if (wants_json(c)) {
        (void)json_dumpf(rows, c->out, JSON_COMPACT);
        (void)fputc('\n', c->out);
    } else {
        return output_rows(c, l, rows);
    }
    json_decref(rows);
    return 0;
}

/* ---- ls ---- */

static const struct column project_columns[] = { { "Name", "NAME" },
                                                 { "Status", "STATUS" },
                                                 { NULL, NULL } };
static const struct listing project_listing = { project_columns, "{{.Name}}\t{{.Status}}", "" };

static int passes_filters(struct ctl *c, const char *name, bool *ret, struct err *e)
{
    static const char key[] = "name=";

    *ret = flags_list_count(c->flags, "filter") == 0;
    for (size_t i = 0; i < flags_list_count(c->flags, "filter"); i++) {
        const char *filter = flags_list_at(c->flags, "filter", i);
        regex_t pattern;

        if (strncmp(filter, key, strlen(key)) != 0 ||
            regcomp(&pattern, filter + strlen(key), REG_EXTENDED | REG_NOSUB) != 0)
            return err_set(e, ERR_INVALID, "invalid filter \"%.60s\": use name=PATTERN", filter);
        *ret |= regexec(&pattern, name, 0, NULL, 0) == 0;
        regfree(&pattern);
    }
    return 0;
}

static int add_project(struct ctl *c, const char *name, json_t *rows, struct err *e)
{
    bool all = flags_bool(c->flags, "all"), passes = false;
    struct compose_containers list = { 0 };
    struct objects services = { 0 };
    struct strings states = { 0 };
    size_t running = 0;
    int rc = passes_filters(c, name, &passes, e);

    if (rc < 0 || !passes)
        return rc;
    rc = stack_list(c, SKEP__KIND__KIND_SERVICE, name, &services, e);
    if (rc == 0)
        rc = containers_list(c, &services, all ? COMPOSE_ALL : COMPOSE_RUNNING, &list, e);
    for (size_t i = 0; i < list.count; i++)
        running += list.items[i].running;
    if (all && list.count == 0)
        strings_add(&c->arena, &states, arena_printf(&c->arena, "created(%zu)", services.count));
    if (running < list.count)
        strings_add(&c->arena, &states,
                    arena_printf(&c->arena, "exited(%zu)", list.count - running));
    if (running > 0)
        strings_add(&c->arena, &states, arena_printf(&c->arena, "running(%zu)", running));
    if (states.count > 0)
        (void)json_array_append_new(rows, json_pack("{ss,ss}", "Name", name, "Status",
                                                    strings_join(&c->arena, &states, ", ")));
    return rc;
}

static int compose_ls(struct ctl *c)
{
    struct objects services = { 0 };
    struct strings seen = { 0 };
    struct err e = { 0 };
    json_t *rows = json_array();
    int rc = compose_connect(c, &e);

    if (rc == 0)
        rc = stack_list(c, SKEP__KIND__KIND_SERVICE, NULL, &services, &e);
    for (size_t i = 0; rc == 0 && i < services.count; i++) {
        const char *name = compose_label(services.items[i]->service->spec, PROJECT_LABEL);

        if (name == NULL || strings_has(&seen, name))
            continue;
        strings_add(&c->arena, &seen, name);
        rc = add_project(c, name, rows, &e);
    }
    if (rc == 0)
        return print_rows(c, &project_listing, rows, "Name");
    json_decref(rows);
    return compose_error(c, rc, &e);
}

/* ---- images ---- */

static const struct column image_columns[] = {
    { "ContainerName", "CONTAINER" },
    { "Repository", "REPOSITORY" },
    { "Tag", "TAG" },
    { "Platform", "PLATFORM" },
    { "ID", "IMAGE ID" },
    { "Size", "SIZE" },
    { "Created", "CREATED" },
    { NULL, NULL },
};
static const struct listing image_listing = { image_columns,
                                              "{{.ContainerName}}\t{{.Repository}}\t{{.Tag}}\t{{."
                                              "Platform}}\t{{.ID}}\t{{.Size}}\t{{.Created}}",
                                              "" };

static json_t *image_row(struct ctl *c, const struct compose_container *k, const json_t *image)
{
    struct arena *a = &c->arena;
    const char *name = compose_label(k->service->spec, STACK_LABEL_IMAGE);
    const char *id = json_member_text(image, "Id"), *created = json_member_text(image, "Created");
    const char *hex = strchr(id, ':') != NULL ? strchr(id, ':') + 1 : id;
    json_int_t size = json_integer_value(json_object_get(image, "Size"));
    char age[TEXT_SHORT_MAX], bytes[TEXT_SHORT_MAX];
    int64_t created_at = 0;

    if (name == NULL || parse_image(a, name, &name, NULL) < 0)
        name = k->service->spec->task->container->image;
    char *repository = arena_printf(a, "%.*s", (int)strcspn(name, "@"), name);
    char *colon = strrchr(repository, ':');
    bool tagged = colon != NULL && strchr(colon, '/') == NULL;

    if (tagged)
        *colon = '\0';
    if (flags_bool(c->flags, "quiet")) {
        id = hex;
    } else if (!wants_json(c)) {
        id = id_short(a, hex);
        created = text_parse_time(created, &created_at, NULL) == 0 && created_at >= 0
                      ? text_format_ago(age, c->now_ns - created_at)
                      : "N/A";
    }
    return json_pack(
        "{ss,ss,ss,ss,ss++,so,ss}", "ID", id, "ContainerName", k->name, "Repository", repository,
        "Tag", tagged ? colon + 1 : "<none>", "Platform", json_member_text(image, "Os"), "/",
        json_member_text(image, "Architecture"), "Size",
        wants_json(c) ? json_integer(size) : json_string(text_format_bytes(bytes, size)), "Created",
        created);
}

static int compose_images(struct ctl *c)
{
    struct compose_containers list = { 0 };
    struct deployed d;
    struct err e = { 0 };
    int status = 0;
    int rc = containers_open(c, COMPOSE_ALL, &d, &list, &e);

    if (rc < 0)
        return compose_error(c, rc, &e);
    json_t *rows = json_array();

    for (size_t i = 0; i < list.count; i++) {
        json_t *image = NULL;

        rc = containers_image(c, &list.items[i], &image, &e);
        if (rc == 0)
            (void)json_array_append_new(rows, image_row(c, &list.items[i], image));
        else if (rc != -ERR_NOT_FOUND)
            status = ctl_fail(c, "%s: %s", list.items[i].name, e.message);
        json_decref(image);
    }
    return print_rows(c, &image_listing, rows, "ID") != 0 ? CMD_EXIT_FAILED : status;
}

/* ---- volumes and version ---- */

static int compose_volumes(struct ctl *c)
{
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0 && flags_bool(c->flags, "quiet"))
        rc = flags_set(c->flags, "format", "{{.Name}}", &e);
    return rc < 0 ? compose_error(c, rc, &e) : volume_ls_of(c, &d.selected);
}

static int compose_version(struct ctl *c)
{
    if (flags_bool(c->flags, "short"))
        (void)fputs(COMPOSE_VERSION "\n", c->out);
    else if (wants_json(c))
        (void)fputs("{\"version\":\"v" COMPOSE_VERSION "\"}\n", c->out);
    else
        (void)fputs("Docker Compose version v" COMPOSE_VERSION "\n", c->out);
    return 0;
}

/* clang-format off */
const struct cmd command_compose_images = {
    .name = "compose images", .run = compose_images,
    ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "List the images of a project's containers",
    OPTIONS(STR("format", 0, NULL, NULL, "Output format (\"table\", \"json\")", "table|json"),
            BOOL("quiet", 'q', "Only display image IDs")),
};

const struct cmd command_compose_volumes = {
    .name = "compose volumes", .run = compose_volumes,
    ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "List the local volumes of a project's services",
    OPTIONS(FLAG_FORMAT(""),
            BOOL("quiet", 'q', "Only display names")),
};

const struct cmd command_compose_ls = {
    .name = "compose ls", .run = compose_ls,
    .summary = "List projects",
    OPTIONS(BOOL("all", 'a', "Also show projects that do not run"),
            LIST("filter", 0, NULL, "Filter by a property (\"name=PATTERN\")", NULL),
            STR("format", 0, NULL, NULL, "Output format (\"table\", \"json\")", "table|json"),
            BOOL("quiet", 'q', "Only display names")),
};

const struct cmd command_compose_version = {
    .name = "compose version", .run = compose_version,
    .summary = "Print the version of Compose that ctl follows, and its own",
    OPTIONS(STR("format", 'f', NULL, NULL, "Output format (\"pretty\", \"json\")", "pretty|json"),
            BOOL("short", 0, "Print only the number")),
};
/* clang-format on */
