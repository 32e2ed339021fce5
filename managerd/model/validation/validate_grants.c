/* Checks the form of a deployer's grants, so that a mistyped one does not silently grant nothing.
 */
#include <stdlib.h>
#include <string.h>

#include "common/model/grants.h"
#include "common/text_match.h"
#include "managerd/model/validation/validate.h"

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static bool is_stack(const char *text)
{
    return text_consists_of(text, NAME_CHARS);
}

static bool is_domain(const char *text)
{
    return text_consists_of(strncmp(text, "*.", 2) == 0 ? text + 2 : text, NAME_CHARS);
}

static bool is_ports(const char *text)
{
    char *rest;
    unsigned long first = strtoul(text, &rest, 10);
    unsigned long last = rest[0] == '-' ? strtoul(rest + 1, &rest, 10) : first;

    if (!text_consists_of(text, NAME_CHARS "/") || first == 0 || first > last || last > UINT16_MAX)
        return false;
    return rest[0] == '\0' || strcmp(rest, "/tcp") == 0 || strcmp(rest, "/udp") == 0 ||
           strcmp(rest, "/sctp") == 0;
}

static bool is_path(const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ')
            return false;
    }
    return text[0] == '/' && strstr(text, "/..") == NULL;
}

static bool is_repository(const char *text)
{
    return text_consists_of(text, NAME_CHARS ":/");
}

int control_validate_grants(const Skep__Grants *g, struct err *e)
{
    if (g == NULL || g->n_stacks == 0)
        return err_set(e, ERR_INVALID, "a deployer needs at least one --stack");
    if (skep__grants__get_packed_size(g) > GRANTS_BYTES_MAX)
        return err_set(
            e, ERR_INVALID,
            "the grants take more than %d bytes; use ranges of ports and wildcard domains",
            GRANTS_BYTES_MAX);
    const struct {
        const char *option;
        char **items;
        size_t count;
        bool (*valid)(const char *text);
        const char *form;
    } lists[] = {
        { "stack", g->stacks, g->n_stacks, is_stack, "the name of one stack" },
        { "domain", g->domains, g->n_domains, is_domain, "shop.example.com or *.example.com" },
        { "port", g->ports, g->n_ports, is_ports, "8080, 8000-8010 or 53/udp" },
        { "path", g->paths, g->n_paths, is_path, "an absolute path without '..'" },
        { "image-repository", g->repositories, g->n_repositories, is_repository, "REGISTRY/PATH" },
    };

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (size_t k = 0; k < lists[i].count; k++) {
            if (!lists[i].valid(lists[i].items[k]))
                return err_set(e, ERR_INVALID, "invalid --%s \"%.60s\": write %s", lists[i].option,
                               lists[i].items[k], lists[i].form);
        }
    }
    return 0;
}
