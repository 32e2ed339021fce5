#include "ctl/api/engine/host_engine.h"

#include "ctl/api/engine/engine.h"

bool host_engine_wanted(struct api_request *r)
{
    Skep__InfoResponse *info = NULL;

    return r->agent_socket != NULL && r->node == NULL && manager_info(r->c, &info, NULL) == 0 &&
           !info->is_manager;
}

json_t *host_engine_describe(const struct api_request *r, const char *path)
{
    const struct exchange_request ask = { .method = "GET", .path = path };
    struct api_request here = *r;
    struct exchange *x = NULL;
    struct err e = { 0 };

    here.of_host = true;
    return engine_start(&here, &ask, &x, &e) == 0 ? engine_take_info(x) : NULL;
}
