/* Implements `compose config`: prints a project's model, or a list of its parts, as Compose does.
 */
#include <errno.h>
#include <string.h>

#include "ctl/cmd/cmd.h"
#include "ctl/compose/deployed.h"
#include "ctl/composefile/project.h"

static struct project_options options_of(struct ctl *c)
{
    static const char *const without_env[] = { "no-env-resolution", "services", "volumes",
                                               "networks",          "models",   "profiles" };
    struct project_options o = compose_options(c, flags_arg_count(c->flags));

    o.no_interpolate = flags_bool(c->flags, "no-interpolate") || flags_bool(c->flags, "variables");
    o.no_normalize = flags_bool(c->flags, "no-normalize");
    o.no_path_resolution = flags_bool(c->flags, "no-path-resolution");
    for (size_t i = 0; i < ARRAY_LEN(without_env); i++)
        o.no_env_resolution |= flags_bool(c->flags, without_env[i]);
    o.no_consistency = flags_bool(c->flags, "no-consistency");
    return o;
}

static void print_lines(FILE *out, const struct strings *lines)
{
    for (size_t i = 0; i < lines->count; i++)
        (void)fprintf(out, "%s\n", lines->items[i]);
}

static void print_variables(struct ctl *c, const struct project *p, FILE *out)
{
    static const char format[] = "%-*s   %-8s   %-*s   %s\n";
    struct variable_uses uses = { 0 };
    int name = (int)strlen("NAME"), standard = (int)strlen("DEFAULT VALUE");

    interpolate_find_uses(&c->arena, p->model, &uses);
    for (size_t i = 0; i < uses.count; i++) {
        name = MAX(name, (int)strlen(uses.items[i]->name));
        standard = MAX(standard, (int)strlen(uses.items[i]->standard));
    }
    (void)fprintf(out, format, name, "NAME", "REQUIRED", standard, "DEFAULT VALUE",
                  "ALTERNATE VALUE");
    for (size_t i = 0; i < uses.count; i++) {
        const struct variable_use *u = uses.items[i];

        (void)fprintf(out, format, name, u->name, u->required ? "true" : "false", standard,
                      u->standard, u->alternate);
    }
}

/* Prints the list that an option asks for. Returns false if none does. */
static bool print_list(struct ctl *c, struct project *p, const struct value *model, FILE *out)
{
    static const char *const sections[] = { "networks", "volumes", "models" };
    bool images = flags_bool(c->flags, "images");

    for (size_t i = 0; i < ARRAY_LEN(sections); i++) {
        const struct value *section = value_get(model, sections[i]);

        if (!flags_bool(c->flags, sections[i]))
            continue;
        for (size_t k = 0; section != NULL && k < section->count; k++)
            (void)fprintf(out, "%s\n", section->members[k].key);
        return true;
    }
    if (images || flags_bool(c->flags, "services")) {
        for (size_t i = 0; i < p->service_count; i++) {
            if (p->services[i].selected)
                (void)fprintf(out, "%s\n", images ? p->services[i].image : p->services[i].name);
        }
    } else if (flags_bool(c->flags, "profiles")) {
        strings_sort(&p->profiles);
        print_lines(out, &p->profiles);
    } else if (flags_bool(c->flags, "environment")) {
        print_lines(out, &p->variables);
    } else if (flags_bool(c->flags, "variables")) {
        print_variables(c, p, out);
    } else {
        return false;
    }
    return true;
}

/* Returns what `up` would refuse. A model that was not fully resolved is not checked. */
static int check_plan(struct project *p, const struct project_options *o, struct err *e)
{
    struct stack_plan plan = { .dry = true };

    if (o->no_interpolate || o->no_normalize || o->no_path_resolution || o->no_env_resolution ||
        o->no_consistency)
        return 0;
    return project_plan(p, &plan, e);
}

static int print(struct ctl *c, struct project *p, const struct project_options *o, FILE *out,
                 struct err *e)
{
    const struct value *model = project_printed(p, flags_bool(c->flags, "all-resources"));
    struct err refusal = { 0 };

    if (print_list(c, p, model, out))
        return 0;
    if (check_plan(p, o, &refusal) < 0)
        (void)fprintf(c->err, "%s\nThe project is valid, but `ctl compose up` will refuse it.\n",
                      refusal.message);
    if (!o->no_interpolate)
        model = interpolate_escape(&c->arena, model);
    return strcmp(flags_string(c->flags, "format"), "json") == 0 ? project_print_json(model, out, e)
                                                                 : value_print(model, out, e);
}

static int print_to_file(struct ctl *c, struct project *p, const struct project_options *o,
                         struct err *e)
{
    const char *path = flags_string(c->flags, "output");
    FILE *out = fopen(path, "we");

    if (out == NULL)
        return err_errno(e, errno, "cannot write %s", path);
    int rc = print(c, p, o, out, e);

    return fclose(out) != 0 && rc == 0 ? err_errno(e, errno, "cannot write %s", path) : rc;
}

static int compose_config(struct ctl *c)
{
    const char *format = flags_string(c->flags, "format");
    const struct project_options o = options_of(c);
    struct project p;
    struct err e = { 0 };

    if (strcmp(format, "yaml") != 0 && strcmp(format, "json") != 0)
        return ctl_fail(c, "unsupported format \"%.40s\"; use yaml or json", format);
    int rc = project_load(c, &o, &p, &e);

    if (rc == 0 && flags_bool(c->flags, "quiet"))
        rc = check_plan(&p, &o, &e);
    else if (rc == 0 && flags_string(c->flags, "output")[0] != '\0')
        rc = print_to_file(c, &p, &o, &e);
    else if (rc == 0)
        rc = print(c, &p, &o, c->out, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* clang-format off */
const struct cmd command_compose_config = {
    .name = "compose config", .run = compose_config,
    ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Print a project with its files merged and its variables replaced",
    .details = "Prints the same model as 'docker compose config', and warns of what 'ctl compose up' would refuse. No "
               "manager is asked.",
    OPTIONS(BOOL("environment", 0, "Print the variables that are used for interpolation"),
            STR("format", 0, NULL, "yaml", "Output format (\"yaml\", \"json\")", "yaml|json"),
            HIDDEN("hash", FLAG_STRING),
            BOOL("images", 0, "Print the image names, one per line"),
            HIDDEN("lock-image-digests", FLAG_BOOL),
            BOOL("models", 0, "Print the model names, one per line"),
            BOOL("networks", 0, "Print the network names, one per line"),
            BOOL("no-consistency", 0, "Do not check references and contradictions"),
            BOOL("no-env-resolution", 0, "Do not read the services' env files"),
            BOOL("no-interpolate", 0, "Do not replace variables"),
            BOOL("no-normalize", 0, "Do not add the implied networks, names and dependencies"),
            BOOL("no-path-resolution", 0, "Do not make paths absolute"),
            STR("output", 'o', "file", NULL, "Write to this file instead of standard output", "@file"),
            BOOL("profiles", 0, "Print the profile names, one per line"),
            BOOL("quiet", 'q', "Only check that 'ctl compose up' accepts the project"),
            HIDDEN("resolve-image-digests", FLAG_BOOL),
            BOOL("services", 0, "Print the service names, one per line"),
            BOOL("variables", 0, "Print the variables that the files refer to, with their defaults"),
            BOOL("volumes", 0, "Print the volume names, one per line")),
};
/* clang-format on */
