#include "common/model/grants.h"

#include <string.h>

#include "common/text_list.h"

struct grant_list grant_list(const Skep__Grants *g, enum grant kind)
{
    Skep__Grants *lists = (Skep__Grants *)g; /* only callers that own it write */
    const struct grant_list all[GRANT_KINDS] = {
        [GRANT_STACK] = { "stack", &lists->n_stacks, &lists->stacks },
        [GRANT_DOMAIN] = { "domain", &lists->n_domains, &lists->domains },
        [GRANT_PORT] = { "port", &lists->n_ports, &lists->ports },
        [GRANT_PATH] = { "path", &lists->n_paths, &lists->paths },
        [GRANT_REPOSITORY] = { "image-repository", &lists->n_repositories, &lists->repositories },
    };

    return all[kind];
}

static bool has(const Skep__Grants *g, enum grant kind, const char *value)
{
    const struct grant_list list = grant_list(g, kind);

    return text_list_has(*list.items, *list.count, value);
}

void grants_add(struct arena *a, Skep__Grants *g, enum grant kind, const char *value)
{
    const struct grant_list list = grant_list(g, kind);

    if (has(g, kind, value))
        return;
    char **items = arena_array(a, *list.count + 1, sizeof(*items));

    for (size_t i = 0; i < *list.count; i++)
        items[i] = (*list.items)[i];
    items[(*list.count)++] = arena_strdup(a, value);
    *list.items = items;
}

Skep__Grants *grants_beyond(struct arena *a, const Skep__Grants *wanted, const Skep__Grants *held)
{
    Skep__Grants *beyond = MESSAGE_NEW(a, grants);

    for (enum grant kind = 0; kind < GRANT_KINDS; kind++) {
        const struct grant_list list = grant_list(wanted, kind);

        for (size_t i = 0; i < *list.count; i++) {
            if (!has(held, kind, (*list.items)[i]))
                grants_add(a, beyond, kind, (*list.items)[i]);
        }
    }
    return skep__grants__get_packed_size(beyond) > 0 ? beyond : NULL;
}

/* An admin pastes what a deployer's file says, so no character may have a meaning to the shell. */
static const char *quoted(struct arena *a, const char *value)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:";
    size_t size = 0;

    if (value[0] != '\0' && value[strspn(value, plain)] == '\0')
        return value;
    char *text = arena_alloc(a, 4 * strlen(value) + 1);

    for (const char *at = value; *at != '\0'; at++) {
        if (*at == '\'' || *at == '\\') { /* fish reads a backslash between single quotes too */
            text[size++] = '\'';
            text[size++] = '\\';
            text[size++] = *at;
            text[size++] = '\'';
        } else {
            text[size++] = (char)((unsigned char)*at < ' ' || *at == '\x7f' ? '?' : *at);
        }
    }
    return arena_printf(a, "'%.*s'", (int)size, text);
}

static const char *as_options(struct arena *a, const Skep__Grants *g, bool for_audit)
{
    const char *text = "";

    for (enum grant kind = 0; g != NULL && kind < GRANT_KINDS; kind++) {
        const struct grant_list list = grant_list(g, kind);
        const char *option = for_audit && kind == GRANT_REPOSITORY ? "repository" : list.option;

        for (size_t i = 0; i < *list.count; i++)
            text = arena_printf(a, "%s --%s %s", text, option, quoted(a, (*list.items)[i]));
    }
    return text;
}

const char *grants_as_options(struct arena *a, const Skep__Grants *g)
{
    return as_options(a, g, false);
}

const char *grants_as_audited(struct arena *a, const Skep__Grants *g)
{
    return as_options(a, g, true);
}

const char *grants_role_name(const Skep__Grants *deployer, bool read_only)
{
    if (deployer != NULL)
        return "deployer";
    return read_only ? "viewer" : "admin";
}
