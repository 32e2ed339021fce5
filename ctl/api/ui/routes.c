/* Lists the routes of `ctl ui`. The server itself answers the static files and GET /api/state. */
#include "ctl/api/ui/ui.h"

/* clang-format off */
const struct ui_route ui_routes[] = {
    /* method, path, needs --write, handler */
    { 0 },
};
/* clang-format on */
