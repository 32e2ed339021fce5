/* Compose files as people, or strangers, write them. Nothing crashes or grows without end; what is
 * accepted is accepted again in its normal form, and becomes specs or an error that says where. */
#include <stdio.h>
#include <string.h>

#include "common/assert.h"
#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"
#include "ctl/commands.h"
#include "ctl/cli/cli.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char *variable(const char *name)
{
    return name[0] == 'A' ? (char *)(uintptr_t) "8080" : NULL;
}

static int read_file(struct arena *a, const char *path, const char **ret, struct err *e)
{
    if (strlen(path) % 2 == 1)
        return err_set(e, ERR_NOT_FOUND, "open %.80s: No such file or directory", path);
    *ret = arena_strdup(a, "A\nB=1.10\n");
    return 0;
}

static struct compose compose_new(struct arena *a)
{
    return (struct compose){ .arena = a,
                             .dir = "/d",
                             .home = "",
                             .variables = { .get = variable },
                             .read_file = read_file };
}

static const struct value *again(struct arena *a, const struct value *root)
{
    struct compose c = compose_new(a);
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    struct err e = { 0 };

    ASSERT(value_print(interpolate_escape(a, root), out, &e) == 0);
    ASSERT(fclose(out) == 0);
    if (size <= VALUE_FILE_BYTES_MAX && compose_add(&c, "again", text, size, &e) < 0)
        ASSERT(e.code == ERR_TOO_BIG); /* aliases were written out */
    free(text);
    return c.root;
}

static void convert(struct ctl *c, const struct value *root)
{
    struct stack s = { .ctl = c, .name = "s", .file = root };
    const struct value *services = value_get(root, "services");
    const struct value *networks = value_get(root, "networks");

    for (size_t i = 0; services != NULL && i < services->count; i++) {
        Skep__ServiceSpec *spec = NULL;
        struct err e = { 0 };

        if (stack_service_spec(&s, &services->members[i], &(struct stack_additions){ 0 }, &spec,
                               &e) < 0)
            ASSERT(strstr(e.message, "services.") != NULL || strlen(e.message) > 200);
    }
    for (size_t i = 0; networks != NULL && i < networks->count; i++) {
        Skep__NetworkSpec *spec = NULL;
        struct defined d;

        ASSERT(stack_find(&s, "networks", networks->members[i].key, &d));
        if (stack_network_spec(&s, &d, &spec, NULL) == 0)
            ASSERT(strcmp(spec->annotations->name, d.name) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ctl ctl = { .out = stdout, .err = stderr };
    struct compose c = compose_new(&ctl.arena);

    commands_register();
    ctl.globals = flags_new(cmd_global_flags(), NULL);
    if (compose_add(&c, "f", (const char *)data, size, NULL) == 0) {
        (void)again(&ctl.arena, c.root);
        convert(&ctl, c.root);
        ASSERT(compose_add(&c, "f", (const char *)data, size, NULL) == 0); /* over itself */
    }
    flags_free(ctl.globals);
    arena_deinit(&ctl.arena);
    return 0;
}
