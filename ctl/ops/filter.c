#include "ctl/ops/filter.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"
#include "ctl/parse/parse.h"

int filter_parse(struct arena *a, const char *text, const char *const keys[], const char **ret_key,
                 const char **ret_value, struct err *e)
{
    const char *equals = strchr(text, '=');
    const char *typed = equals != NULL ? parse_trimmed(a, text, (size_t)(equals - text)) : "";
    char known[160] = "";
    size_t used = 0;

    for (size_t i = 0; keys[i] != NULL; i++) {
        used += (size_t)snprintf(known + used, sizeof(known) - used, "%s%s", i > 0 ? ", " : "",
                                 keys[i]);
        if (equals != NULL && strcasecmp(typed, keys[i]) == 0) {
            *ret_key = keys[i];
            *ret_value = parse_trimmed(a, equals + 1, strlen(equals + 1));
            return 0;
        }
    }
    if (equals == NULL)
        return err_set(e, ERR_INVALID, "invalid filter '%.60s': write key=value with one of %s",
                       text, known);
    return err_set(e, ERR_INVALID, "invalid filter '%.*s': keys are %s",
                   (int)MIN(equals - text, 60), text, known);
}

int filter_add(struct arena *a, Skep__ObjectFilter *f, const char *key, const char *value,
               struct err *e)
{
    if (strcmp(key, "label") == 0)
        return parse_label(a, value, &f->n_labels, &f->labels, e);
    if (strcmp(key, "node.label") == 0)
        return parse_label(a, value, &f->n_node_labels, &f->node_labels, e);
    if (strcmp(key, "id") == 0)
        LIST_ADD(a, f->n_ids, f->ids, arena_strdup(a, value));
    else if (strcmp(key, "mode") == 0)
        LIST_ADD(a, f->n_modes, f->modes, arena_strdup(a, value));
    else
        LIST_ADD(a, f->n_names, f->names, arena_strdup(a, value));
    return 0;
}

int filter_fill(struct context *c, const char *const keys[], Skep__ObjectFilter *f, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->filters.count; i++) {
        const char *key = "", *value = "";

        rc = filter_parse(c->arena, c->filters.items[i], keys, &key, &value, e);
        if (rc == 0)
            rc = filter_add(c->arena, f, key, value, e);
    }
    return rc;
}
