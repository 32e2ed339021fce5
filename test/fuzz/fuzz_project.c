/* Compose projects as people, or strangers, write them. The input is the project's file, then
 * optionally a form feed and the text of every env file, then another and that of every other file.
 * Nothing crashes or grows without end. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "ctl/commands.h"
#include "ctl/composefile/project.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *texts[3];

static int read_file(struct arena *a, const char *path, const char **ret, struct err *e)
{
    const char *text = texts[strcmp(path, "/p/compose.yaml") == 0 ? 0
                             : strstr(path, "env") != NULL        ? 1
                                                                  : 2];

    if (text == NULL)
        return err_set(e, ERR_NOT_FOUND, "no such file");
    *ret = arena_strdup(a, text);
    return 0;
}

static void use(struct ctl *c, const struct project_options *o)
{
    struct stack_plan plan = { .dry = true };
    struct variable_uses uses = { 0 };
    struct project p;
    struct err e = { 0 };

    if (project_load(c, o, &p, &e) < 0)
        return;
    const struct value *model = project_printed(&p, o->no_interpolate);

    ASSERT(project_print_json(model, c->out, &e) == 0);
    interpolate_find_uses(&c->arena, model, &uses);
    if (!o->no_interpolate && project_plan(&p, &plan, &e) == 0)
        ASSERT(plan.services.count == p.service_count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    FILE *nowhere = fopen("/dev/null", "we");
    struct ctl c = { .out = nowhere, .err = nowhere };
    struct project_options o = { .read_file = read_file };
    char *rest = arena_alloc(&c.arena, size + 1);

    ASSERT(nowhere != NULL);
    if (size > 0)
        memcpy(rest, data, size);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        texts[i] = strsep(&rest, "\f");
    ASSERT(clearenv() == 0); /* the loader reads the environment, and runs must repeat */
    commands_register();
    c.globals = flags_new(cmd_global_flags(), NULL);
    strings_add(&c.arena, &o.files, "/p/compose.yaml");
    use(&c, &o);
    o.no_interpolate = true;
    use(&c, &o);
    flags_free(c.globals);
    arena_deinit(&c.arena);
    ASSERT(fclose(nowhere) == 0);
    return 0;
}
