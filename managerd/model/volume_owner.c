#include "managerd/model/volume_owner.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "managerd/model/volume_use.h"

const char *volume_stack(const struct store *s, const Skep__Volume *v)
{
    const char *owner = "";

    if (v->stack[0] != '\0')
        return v->stack;
    for (size_t i = 0; i < v->n_claims; i++) {
        const Skep__Service *service = volume_claimant(s, v, v->claims[i]);

        if (service == NULL)
            continue;
        const char *stack = compose_label(service->spec, STACK_LABEL);

        if (stack == NULL || stack[0] == '\0' || (owner[0] != '\0' && strcmp(owner, stack) != 0))
            return "";
        owner = stack;
    }
    return owner;
}
