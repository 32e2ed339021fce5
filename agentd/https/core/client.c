/* Writes the frontend's rules that find a request's client and scheme behind trusted proxies. */
#include "agentd/https/core/writer.h"

enum { TRUSTED_HOPS_MAX = 4 };

/* Leaves the address of an entry in X-Forwarded-For without its brackets and port, or nothing.
 * HAProxy by itself would read 10.0.0.1x as an address. */
#define IPV4 "([0-9.]+)"
#define IPV6 "([0-9a-f]*:[0-9a-f:.]+)"
#define PORT "(?::[0-9]+)?"
#define BARE_ADDRESS                                                                               \
    "regsub(\"^(?|" IPV4 PORT "|\\x5b" IPV6 "\\x5d" PORT "|" IPV6 "|().*)$\",\\1,i)"

/* A balancer that passes TCP on lets a client claim HTTPS. That only spares this client the
 * redirect, since nothing else depends on the scheme. Such a balancer also passes the client's own
 * X-Forwarded-For on, so that counts for nothing if the protocol names no source (LOCAL, UNKNOWN).
 * A source that it names is a client even if it is trusted. The header says so, also to the worker
 * that gets the request from an old one. */
static void write_proxy_protocol(struct proxy_writer *w, const char *trusted)
{
    PUT(&w->text,
        "  tcp-request connection set-var(sess.balancer) src if { src -f %s }\n"
        "  tcp-request connection expect-proxy layer4 if { src -f %s }\n"
        "  acl balanced var(sess.balancer) -m found\n"
        "  http-request set-header x-forwarded-for %%[src]"
        " if balanced outer !{ req.fhdr_cnt(x-forwarded-for) gt 0 }\n"
        "  http-request del-header x-forwarded-for if balanced { src,strcmp(sess.balancer) eq 0 }\n"
        "  http-request set-var(txn.outer_scheme) req.hdr(x-forwarded-proto,-1) if balanced\n"
        "  http-request set-var(txn.outer_scheme) str(https) if balanced { dst_port 443 }\n",
        trusted, trusted);
}

/* The client is the last address in X-Forwarded-For that is no trusted proxy, or else the first.
 * A trusted source without that header is a client itself, unless it speaks the PROXY protocol.
 * A client's open quote would hide the addresses that proxies append. */
static void write_hops(struct proxy_writer *w)
{
    PUT(&w->text,
        "  http-request deny deny_status 400 if outer { req.fhdr(x-forwarded-for) -m sub '\"' }\n");
    if (w->table->proxy_protocol)
        PUT(&w->text, "  http-request set-var(" PROXY_NO_CLIENT ") bool(1)"
                      " if outer !{ req.fhdr_cnt(x-forwarded-for) gt 0 }\n");
    for (int hop = 1; hop <= TRUSTED_HOPS_MAX; hop++)
        PUT(&w->text,
            "  http-request set-var(txn.hop) 'req.hdr(x-forwarded-for,-%d),%s' if outer\n", hop,
            BARE_ADDRESS);
    PUT(&w->text,
        "  http-request deny deny_status 400 if !{ var(txn.hop),ipmask(32,128) -m found }"
        " || outer { req.hdr_cnt(x-forwarded-for) gt %d }\n"
        "  http-request set-var(txn.client) var(txn.hop),ipmask(32,128)\n",
        TRUSTED_HOPS_MAX);
}

void proxy_write_client(struct proxy_writer *w)
{
    CLEANUP_BUF struct buf list = TEXT_INIT;

    PUT(&w->text, "  http-request set-var(txn.client) src\n");
    if (w->table->trusted_count == 0)
        return;
    for (size_t i = 0; i < w->table->trusted_count; i++)
        PUT(&list, "%s\n", w->table->trusted[i]);
    const char *trusted = proxy_add_list(w, "trusted", buf_str(&list));

    PUT(&w->text,
        "  acl outer var(txn.hop) -m ip -f %s\n"
        "  acl secure var(txn.outer_scheme) -m str -i https\n"
        "  http-request set-var(txn.hop) src\n",
        trusted);
    if (w->table->proxy_protocol)
        write_proxy_protocol(w, trusted);
    else
        PUT(&w->text,
            "  http-request set-var(txn.outer_scheme) req.hdr(x-forwarded-proto,-1) if outer\n");
    proxy_write_unchecked(w, write_hops);
}
