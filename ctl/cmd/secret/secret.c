/* Implements create, inspect and rm for both secrets and configs. */
#include "ctl/cmd/secret/secret.h"

#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/text.h"
#include "ctl/ops/file_object.h"
#include "ctl/show/consent.h"
#include "ctl/show/output.h"
#include "ctl/parse/parse.h"
#include "ctl/show/terminal.h"
#include "ctl/cmd/cmd.h"

/* Which of the two the command is about. */
static Skep__Kind kind_of(struct ctl *c)
{
    return command_kind(c)->kind;
}

/* ---- create ---- */

int file_read_data(struct buf *b, const char *path, struct err *e)
{
    if (strcmp(path, "-") != 0)
        return buf_read_file(b, path, e);
    int rc = buf_read_all(b, STDIN_FILENO, e);

    return rc < 0 ? err_wrap(e, rc, "standard input") : 0;
}

static int file_create(struct ctl *c)
{
    CLEANUP_BUF struct buf data = BUF_INIT(FILE_DATA_BYTES_MAX);
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    struct file_object new = { .kind = kind_of(c), .annotations = &annotations };
    const char *id = "";
    struct err e = { 0 };
    int rc = 0;

    if (flags_given(c->flags, "driver"))
        return ctl_fail(c, "secret drivers are not supported: give the data itself");
    new.template_driver = arena_strdup(&c->arena, flags_string(c->flags, "template-driver"));
    annotations.name = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "label"); i++)
        rc = parse_label(&c->arena, flags_list_at(c->flags, "label", i), &annotations.n_labels,
                         &annotations.labels, &e);
    if (rc == 0)
        rc = file_read_data(&data, flags_arg(c->flags, 1), &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    new.data = (ProtobufCBinaryData){ data.size, data.data };
    rc = file_object_create(ctl_context(c), &new, &id, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", id);
    return 0;
}

/* ---- inspect ---- */

static void print_pretty(struct ctl *c, const struct file_object *f)
{
    const Skep__Annotations *a =
        (const Skep__Annotations *)terminal_lines(&c->arena, &f->annotations->base);
    FILE *out = c->out;
    char time[TEXT_TIME_MAX];

    (void)fprintf(out, "ID:              %s\nName:            %s\n", f->id, a->name);
    if (a->n_labels > 0)
        (void)fprintf(out, "Labels:\n");
    for (size_t i = 0; i < a->n_labels; i++)
        (void)fprintf(out, " - %s%s%s\n", a->labels[i]->key,
                      a->labels[i]->value[0] != '\0' ? "=" : "", a->labels[i]->value);
    if (f->kind == SKEP__KIND__KIND_SECRET)
        (void)fprintf(out, "Driver:          \n");
    if (f->template_driver[0] != '\0')
        (void)fprintf(out, "Template driver: %s\n", f->template_driver);
    (void)fprintf(out, "Created at:      %s\n",
                  text_format_time_utc(time, f->meta != NULL ? f->meta->created_at : 0));
    (void)fprintf(out, "Updated at:      %s\n",
                  text_format_time_utc(time, f->meta != NULL ? f->meta->updated_at : 0));
    if (f->kind == SKEP__KIND__KIND_SECRET)
        return;
    (void)fprintf(out, "Data:\n");
    (void)fwrite(f->data.data, 1, f->data.len, out);
    (void)fputc('\n', out);
}

static int print_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    struct file_object f;
    int rc = file_object_get(ctl_context(c), kind_of(c), ref, &f, e);

    (void)objects;
    if (rc == 0)
        print_pretty(c, &f);
    return rc;
}

static int file_inspect(struct ctl *c)
{
    return flags_bool(c->flags, "pretty") ? output_inspected(c, print_one) : plain_inspect(c);
}

/* ---- rm ---- */

static int remove_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    int rc = file_object_remove(ctl_context(c), kind_of(c), ref, e);

    (void)ctx; /* has none */
    if (rc == 0)
        (void)fprintf(c->out, "%s\n", ref);
    return rc;
}

static int file_rm(struct ctl *c)
{
    return consent_each(c, remove_one);
}

/* clang-format off */
#define TEMPLATES                                                                                  \
    " With --template-driver golang every task gets the content with its {{...}} filled in: fields as " \
    "{{.Node.Hostname}}, {{.Service.Name}} and {{.Task.Slot}}, {{env \"NAME\"}}, {{secret \"TARGET\"}} and " \
    "{{config \"TARGET\"}} of the same service, {{if eq A B}}...{{else}}...{{end}}, and what else Go's " \
    "text/template has, but define, template, block, break and continue. The result has at most 1000 KiB."
#define FILE_REMOVES                                                                               \
    "Refused while services use them. NAME removes all versions. NAME@NUMBER destroys one older " \
    "version, after which no rollback can return to it."

static const struct flag file_create_flags[] = {
    HIDDEN("driver", FLAG_STRING),
    LIST("label", 'l', NULL, "Set metadata (\"key=value\")", NULL),
    STR("template-driver", 0, "driver", NULL, "Fill in the content as a template, for every task", "golang"),
    END,
};

const struct cmd command_secret_create = {
    .name = "secret create", .run = file_create, ARGS(2, 2, "SECRET FILE|-"), .complete = "file",
    .summary = "Create a secret from a file or STDIN as content",
    .details = "At most 500 KiB. The content goes to the nodes whose tasks use the secret, where it is kept in memory "
               "only, and no command shows it. ctl secret update stores new content." TEMPLATES,
    .examples = EXAMPLE("Store the content of a file", "ctl secret create db-password ./db-password"),
    .flags = file_create_flags,
};

const struct cmd command_secret_ls = {
    .name = "secret ls", .alias = "secret list", .run = plain_ls,
    .summary = "List secrets",
    .details = "Filters: id, label, name.",
    OPTIONS(FLAGS_LS),
};

const struct cmd command_secret_inspect = {
    .name = "secret inspect", .run = file_inspect, ARGS(1, CMD_ARGS_ANY, "SECRET [SECRET...]"), .complete = "secret",
    .summary = "Display detailed information on one or more secrets",
    .details = OBJECTS,
    OPTIONS(FLAGS_INSPECT),
};

const struct cmd command_secret_rm = {
    .name = "secret rm", .alias = "secret remove", .run = file_rm,
    ARGS(1, CMD_ARGS_ANY, "SECRET [SECRET...]"), .complete = "secret",
    .summary = "Remove one or more secrets",
    .details = FILE_REMOVES,
    OPTIONS(FLAG_YES),
};

const struct cmd command_config_create = {
    .name = "config create", .run = file_create, ARGS(2, 2, "CONFIG FILE|-"), .complete = "file",
    .summary = "Create a config from a file or STDIN",
    .details = "At most 1000 KiB. ctl config update stores new content." TEMPLATES,
    .flags = file_create_flags,
};

const struct cmd command_config_ls = {
    .name = "config ls", .alias = "config list", .run = plain_ls,
    .summary = "List configs",
    .details = "Filters: id, label, name.",
    OPTIONS(FLAGS_LS),
};

const struct cmd command_config_inspect = {
    .name = "config inspect", .run = file_inspect, ARGS(1, CMD_ARGS_ANY, "CONFIG [CONFIG...]"), .complete = "config",
    .summary = "Display detailed information on one or more configs",
    .details = OBJECTS,
    OPTIONS(FLAGS_INSPECT),
};

const struct cmd command_config_rm = {
    .name = "config rm", .alias = "config remove", .run = file_rm,
    ARGS(1, CMD_ARGS_ANY, "CONFIG [CONFIG...]"), .complete = "config",
    .summary = "Remove one or more configs",
    .details = FILE_REMOVES,
    OPTIONS(FLAG_YES),
};
/* clang-format on */
