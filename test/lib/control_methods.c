#include "test/lib/control_methods.h"

#define ROW(name, request, answer, flags, who, where, roles, limit, action, handler)               \
    { SKEP__METHOD__METHOD_##name, request, CONTROL_OF_##handler },
static const struct control_method methods[] = { ALL_METHODS(ROW) };

const struct control_method *control_method_find(Skep__Method method)
{
    for (const struct control_method *m = methods; m < methods + ARRAY_LEN(methods); m++) {
        if (m->method == method && (m->change != NULL || m->answer != NULL))
            return m;
    }
    return NULL;
}
