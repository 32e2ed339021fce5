#include "ctl/api/endpoint.h"

#include "common/log.h"
#include "ctl/api/http/tls_terminator.h"

static void take_connection(void *ctx, int fd, const struct remote_user *user)
{
    struct endpoint *p = ctx;

    http_daemon_add(&p->http[user->certificate.read_only].daemon, fd, user);
}

/* The manager may be down or locked, or have no leader; clients are then turned away, and the
 * caller tries again. Returns an error only for invalid options. */
static int start_tls(struct endpoint *p, struct context *c, struct err *e)
{
    const struct listener *d = p->listener;
    const struct tls_terminator_options o = { .fd = d->fd,
                                              .take = take_connection,
                                              .ctx = p,
                                              .feature_level = &p->server->feature_level,
                                              .managers = p->server->managers,
                                              .names = p->tls_names };

    if (c->client == NULL)
        c->client = client_open(o.managers, e);
    if (c->client != NULL)
        p->terminator = tls_terminator_new(c, &o, e);
    if (p->terminator != NULL && p->waits)
        log_info("api.certificate", "at=%s", d->name);
    if (p->terminator != NULL)
        return 0;
    if (!p->waits)
        log_warn("api.certificate", "at=%s error=\"%s\" next=\"trying again every second\"",
                 d->name, e->message);
    p->waits = true;
    listener_turn_away(d);
    return e->code == ERR_INVALID ? -ERR_INVALID : 0;
}

bool endpoint_retry(struct endpoint *p, struct context *c)
{
    struct err e = { 0 };

    if (!p->listener->tls || p->terminator != NULL)
        return true;
    arena_reset(c->arena);
    return start_tls(p, c, &e) == 0 && p->terminator != NULL;
}

int endpoint_open(struct endpoint *p, struct context *c, struct err *e)
{
    const struct listener *d = p->listener;
    int rc;

    p->http[0] = (struct http_server){ .server = p->server,
                                       .read_only = d->read_only,
                                       .host_only = d->host_only };
    p->http[1] = (struct http_server){ .server = p->server, .read_only = true };
    rc = http_server_start(&p->http[0], d->tls ? -1 : d->fd, e);
    if (rc == 0 && d->tls)
        rc = http_server_start(&p->http[1], -1, e);
    if (rc == 0 && d->tls)
        rc = start_tls(p, c, e);
    if (rc < 0)
        return err_wrap(e, rc, "%s", d->name);
    log_info("api.listen", "at=%s read_only=%d tls=%d", d->name, d->read_only, d->tls);
    return 0;
}
