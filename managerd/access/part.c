#include "managerd/access/part.h"

#include "managerd/access/audit_calls.h"

static const struct method methods[] = { ACCESS_METHODS(METHOD_ROW) };

const struct part access_part = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .state_size = sizeof(struct access_state),
    .init = audit_calls_init,
    .deinit = audit_calls_free,
    .run = audit_calls_run,
};
