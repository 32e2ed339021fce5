#include "ctl/api/host_engine.h"

#include "ctl/api/engine.h"

bool host_engine_wanted(struct api_request *r)
{
    Skep__InfoResponse *info = NULL;

    return r->agent_socket != NULL && r->node == NULL && manager_info(r->c, &info, NULL) == 0 &&
           !info->is_manager;
}

int host_engine_open(struct api_request *r, struct err *e)
{
    const struct exchange_request x = { .method = r->method,
                                        .path = r->tail,
                                        .headers = r->headers,
                                        .header_count = r->header_count,
                                        .has_body = r->has_body,
                                        .upgrade = r->upgrade };

    return exchange_open_here(r->agent_socket, &x, &r->exchange, e);
}

json_t *host_engine_info(const struct api_request *r)
{
    const struct exchange_request ask = { .method = "GET", .path = "/info" };
    struct exchange *x = NULL;
    struct err e = { 0 };

    return exchange_open_here(r->agent_socket, &ask, &x, &e) == 0 ? engine_take_info(x) : NULL;
}
