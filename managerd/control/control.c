#include "managerd/control/control.h"

#define ROW(NAME, name, change, answer)                                                            \
    { SKEP__METHOD__METHOD_##NAME, &skep__##name##_request__descriptor, change, answer },
static const struct control_method methods[] = { CONTROL_METHODS(ROW) };

const struct control_method *control_method_find(Skep__Method method)
{
    for (size_t i = 0; i < ARRAY_LEN(methods); i++) {
        if (methods[i].method == method)
            return &methods[i];
    }
    return NULL;
}
