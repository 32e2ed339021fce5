#include "agentd/networks/overlay/bridges.h"

#include <string.h>

#include "common/hash.h"

#define PREFIX "br-" /* followed by the start of the network's id */

enum { ID_DIGITS = 12 };

static bool has_prefix(const char *name)
{
    return strncmp(name, PREFIX, strlen(PREFIX)) == 0;
}

static bool has_engine_name(const char *name)
{
    return strcmp(name, "docker0") == 0 || strcmp(name, "docker_gwbridge") == 0 ||
           (has_prefix(name) && strspn(name + strlen(PREFIX), "0123456789abcdef") == ID_DIGITS);
}

uint64_t bridges_unclear(const struct links *devices)
{
    uint64_t digest = 0;

    for (size_t i = 0; i < devices->count; i++) {
        const struct link *l = &devices->items[i];

        if (strcmp(l->kind, "bridge") == 0 && !has_engine_name(l->name))
            digest += hash_str(l->name, (uint64_t)l->index);
    }
    return digest;
}

char *bridges_match(const char *side, const struct link *l)
{
    if (strpbrk(l->name, "\"*\\$") != NULL)
        return xasprintf("%s %d", side, l->index);
    return xasprintf("%sname \"%s\"", side, l->name);
}

static int write_rule(struct buf *text, const struct link *l, const char *verdict)
{
    CLEANUP_FREE char *match = bridges_match("oif", l);

    return buf_printf(text, "%s %s\n", match, verdict);
}

int bridges_rules(const struct links *devices, char *const *named, size_t named_count,
                  struct buf *text)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < devices->count; i++) {
        const struct link *l = &devices->items[i];
        bool engines = false;

        if (has_engine_name(l->name))
            continue;
        for (size_t k = 0; k < named_count; k++)
            engines = engines || strcmp(named[k], l->name) == 0;
        if (engines)
            rc = write_rule(text, l, "drop");
        else if (has_prefix(l->name)) /* such as br-lan */
            rc = write_rule(text, l, "accept");
    }
    return rc < 0 ? rc
                  : buf_append_str(text, "oifname \"docker0\" drop\n"
                                         "oifname \"docker_gwbridge\" drop\n"
                                         "oifname \"" PREFIX "*\" drop\n");
}
