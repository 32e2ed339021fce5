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
