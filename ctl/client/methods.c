#include "ctl/client/methods.h"

#include "common/mem.h"

#define ROW(name, request, answer, flags, ...) { METHOD(name), flags, answer },
static const struct client_method methods[] = { ALL_METHODS(ROW) };

const struct client_method *client_method(Skep__Method method)
{
    static const struct client_method unlisted = { .method = METHOD(NONE) };

    for (size_t i = 0; i < ARRAY_LEN(methods); i++) {
        if (methods[i].method == method)
            return &methods[i];
    }
    return &unlisted;
}
