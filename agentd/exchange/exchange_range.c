/* Learns which API versions the engine speaks, and fits operators' requests to them. */
#include <string.h>
#include <strings.h>

#include "agentd/engine/docker/json.h"
#include "agentd/exchange/internal.h"
#include "agentd/exchange/core/api_range.h"
#include "common/rpc/exchange_local.h"

enum { VERSION_MS_MAX = 10 * 1000 };

static void on_version(void *ctx, const struct engine_response *r)
{
    struct exchange *x = ctx;
    json_t *o = r->status == 200 ? docker_json_parse(r->body, r->size, NULL) : NULL;

    x->version_call = NULL;
    if (o != NULL)
        x->api_min = api_range_parse(docker_json_str(o, "MinAPIVersion"));
    json_decref(o);
}

void exchange_refresh_versions(struct agent *ag)
{
    struct exchange *x = ag->exchange;
    const struct engine_request q = { .method = "GET",
                                      .path = "/version",
                                      .deadline_ms = VERSION_MS_MAX,
                                      .done = on_version,
                                      .ctx = x };
    struct err e = { 0 };

    if (x->version_call == NULL)
        x->version_call = engine_call_start(x->ag->engine, &q, &e);
}

static struct api_range range_of(const struct exchange *x)
{
    return (struct api_range){ x->api_min, engine_version(x->ag->engine) % 100 };
}

int exchange_range_path(const struct exchange *x, const Skep__ExchangeRequest *r, const char *path,
                        char **ret, struct err *e)
{
    unsigned asked = 0;

    for (size_t i = 0; i < r->n_headers && asked == 0; i++) {
        if (strcasecmp(r->headers[i]->name, EXCHANGE_VERSION_HEADER) == 0)
            asked = api_range_parse(r->headers[i]->value);
    }
    return api_range_path(range_of(x), asked, path, ret, e);
}

int exchange_range_body(const struct exchange *x, struct buf *body, struct err *e)
{
    json_t *o = docker_json_parse(buf_str(body), body->size, NULL);
    int rc = api_range_body(range_of(x), o, e);
    CLEANUP_FREE char *text = rc > 0 ? json_dumps(o, JSON_COMPACT) : NULL;

    json_decref(o);
    if (rc <= 0)
        return rc;
    buf_clear(body);
    return text != NULL && buf_append_str(body, text) == 0
               ? 0
               : err_set(e, ERR_TOO_BIG, "the container's description is too long");
}
