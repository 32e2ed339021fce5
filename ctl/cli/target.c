#include "ctl/cli/target.h"

#include "ctl/client/contexts.h"

const char *ctl_context_name(struct ctl *c)
{
    const char *name = flags_string(c->globals, "context");

    if (name[0] != '\0')
        return name;
    return flags_given(c->globals, "host") ? CONTEXTS_DEFAULT : contexts_current(&c->arena);
}
