/* Writes the head of an operator's request to the engine. */
#include <string.h>
#include <strings.h>

#include "agentd/exchange/core/engine_calls.h"
#include "agentd/exchange/internal.h"
#include "common/rpc/exchange_local.h"

/* Returns whether a caller's header goes to the engine. Hop-by-hop headers are set here, and a line
 * break in a value would inject a header. */
static bool is_passed_on(const Skep__ExchangeHeader *h)
{
    static const char *const ours[] = {
        "host",    "connection", "upgrade",    "transfer-encoding", "te",
        "trailer", "expect",     "keep-alive", "proxy-connection",  EXCHANGE_VERSION_HEADER
    };

    for (size_t i = 0; i < ARRAY_LEN(ours); i++) {
        if (strcasecmp(h->name, ours[i]) == 0)
            return false;
    }
    return h->name[0] != '\0' && strpbrk(h->name, "\r\n: \t") == NULL &&
           strpbrk(h->value, "\r\n") == NULL;
}

/* Returns the protocol for the Upgrade header: "h2c" (BuildKit) or "websocket" (attach/ws) if the
 * caller asks for it, else "tcp". */
static const char *new_protocol(const Skep__ExchangeRequest *r)
{
    for (size_t i = 0; i < r->n_headers; i++) {
        if (strcasecmp(r->headers[i]->name, "upgrade") != 0)
            continue;
        if (strcasecmp(r->headers[i]->value, "h2c") == 0)
            return "h2c";
        if (strcasecmp(r->headers[i]->value, "websocket") == 0)
            return "websocket";
    }
    return "tcp";
}

int exchange_head_write(struct buf *to, const Skep__ExchangeRequest *r, const char *path,
                        bool rewritten, bool *ret_chunked)
{
    bool has_length = false;
    int rc = buf_printf(to, "%s %s HTTP/1.1\r\nHost: docker\r\n", r->method, path);

    for (size_t i = 0; rc == 0 && i < r->n_headers; i++) {
        const Skep__ExchangeHeader *h = r->headers[i];

        if (!is_passed_on(h))
            continue;
        if (strcasecmp(h->name, "content-length") == 0 && rewritten)
            continue; /* the body may be rewritten */
        if (strcasecmp(h->name, "content-type") == 0 && engine_calls_pulls(r->method, r->path))
            continue; /* a form would override the query, and could make the pull an import */
        has_length = has_length || strcasecmp(h->name, "content-length") == 0;
        rc = buf_printf(to, "%s: %s\r\n", h->name, h->value);
    }
    *ret_chunked = r->has_body && !has_length;
    if (rc == 0 && *ret_chunked)
        rc = buf_append_str(to, "Transfer-Encoding: chunked\r\n");
    /* Asks for "close" with an upgrade too: an engine that declines it would take the caller's raw
     * stream for further requests, which the policy has not seen. */
    if (rc == 0 && r->upgrade)
        rc = buf_printf(to, "Connection: Upgrade, close\r\nUpgrade: %s\r\n\r\n", new_protocol(r));
    else if (rc == 0)
        rc = buf_append_str(to, "Connection: close\r\n\r\n");
    return rc;
}
