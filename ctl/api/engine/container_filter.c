#include "ctl/api/engine/container_filter.h"

#include <string.h>

#include "common/json_member.h"
#include "common/text.h"
#include "ctl/api/engine/engine.h"

/* Parses "80", "80-90" or "80-90/udp". */
static bool parse_range(struct arena *a, const char *text, struct port_range *ret)
{
    char *first = arena_strdup(a, text), *slash = strchr(first, '/'), *dash;

    ret->protocol = slash != NULL ? slash + 1 : "tcp";
    if (slash != NULL)
        *slash = '\0';
    dash = strchr(first, '-');
    if (dash != NULL)
        *dash = '\0';
    return text_parse_u64(first, &ret->first, NULL) == 0 &&
           text_parse_u64(dash != NULL ? dash + 1 : first, &ret->last, NULL) == 0 &&
           ret->first <= ret->last && ret->last <= UINT16_MAX;
}

static bool has_key(const char *filter, const char *key)
{
    size_t size = strlen(key);

    return strncmp(filter, key, size) == 0 && (filter[size] == '=' || filter[size] == '\0');
}

/* Returns false for an invalid value. */
static bool add(struct arena *a, struct container_filter *f, const char *filter)
{
    const char *value = strchr(filter, '=') + 1;

    if (has_key(filter, "publish") || has_key(filter, "expose")) {
        struct port_range *p = &f->ports[f->port_count++];

        p->member = has_key(filter, "publish") ? "PublicPort" : "PrivatePort";
        return parse_range(a, value, p);
    }
    if (has_key(filter, "is-task")) {
        f->tasks_only |= strcmp(value, "true") == 0 || strcmp(value, "1") == 0;
        f->no_tasks |= strcmp(value, "false") == 0 || strcmp(value, "0") == 0;
        return f->tasks_only != f->no_tasks;
    }
    if (has_key(filter, "network"))
        strings_add(a, &f->networks, value);
    else if (has_key(filter, "before"))
        strings_add(a, &f->before, value);
    else if (has_key(filter, "since"))
        strings_add(a, &f->since, value);
    else if (has_key(filter, "label=" NODE_LABEL))
        strings_add(a, &f->node_labels, value + strlen(NODE_LABEL));
    else
        strings_add(a, &f->for_engines, filter);
    return true;
}

int container_filter_parse(const struct api_request *r, struct container_filter *ret, struct err *e)
{
    struct arena *a = r->c->arena;
    struct strings all = { 0 };
    int rc = api_filters(r, NULL, &all, NULL, e);

    *ret = (struct container_filter){ .ports = arena_array(a, all.count + 1, sizeof(*ret->ports)) };
    for (size_t i = 0; rc == 0 && i < all.count; i++) {
        if (!add(a, ret, all.items[i]))
            rc = err_set(e, ERR_INVALID, "invalid filter '%.100s'", all.items[i]);
    }
    ret->any = ret->for_engines.count < all.count;
    return rc;
}

static bool is_in_network(const json_t *container, const struct strings *wanted)
{
    json_t *networks = json_object_get(json_object_get(container, "NetworkSettings"), "Networks");
    const char *name;
    json_t *endpoint;

    json_object_foreach(networks, name, endpoint)
    {
        for (size_t i = 0; i < wanted->count; i++) {
            const char *ref = wanted->items[i];

            if (strcmp(name, ref) == 0 ||
                strncmp(json_member_text(endpoint, "NetworkID"), ref, strlen(ref)) == 0)
                return true;
        }
    }
    return false;
}

static bool has_port(const json_t *container, const struct container_filter *f)
{
    json_t *port;
    size_t i;

    json_array_foreach(json_object_get(container, "Ports"), i, port)
    {
        for (const struct port_range *p = f->ports; p < f->ports + f->port_count; p++) {
            uint64_t number = (uint64_t)json_integer_value(json_object_get(port, p->member));

            if (number >= p->first && number <= p->last &&
                strcasecmp(json_member_text(port, "Type"), p->protocol) == 0)
                return true;
        }
    }
    return false;
}

bool container_filter_matches(const struct container_filter *f, const json_t *container)
{
    const json_t *labels = json_object_get(container, "Labels");
    bool task = json_object_get(labels, "com.docker.swarm.task.id") != NULL;

    for (size_t i = 0; i < f->node_labels.count; i++) {
        const char *rest = f->node_labels.items[i]; /* "" or "=NAME" */

        if (rest[0] == '=' && strcmp(rest + 1, json_member_text(labels, NODE_LABEL)) != 0)
            return false;
    }
    return !(task ? f->no_tasks : f->tasks_only) &&
           (f->networks.count == 0 || is_in_network(container, &f->networks)) &&
           (f->port_count == 0 || has_port(container, f));
}
