/* Tells a person who has changed the floating addresses when each answers, or why it does not. */
#include <netdb.h>
#include <string.h>

#include "common/fd.h"
#include "common/model/floating_move.h"
#include "common/model/service_ports.h"
#include "ctl/client/probe.h"
#include "ctl/cmd/swarm/swarm.h"
#include "ctl/ops/floating.h"
#include "ctl/ops/problems.h"
#include "ctl/show/heading.h"
#include "ctl/watch/watch.h"

enum {
    LOOK_MS = 500,
    FAULT_LOOKS = 8, /* until then, a fault may be that of the former settings */
    HOOKLESS_LOOKS = 2 * FLOATING_TRIAL_MS / LOOK_MS,
    CONNECT_MS = 8000,
    HTTPS_PORT = 443,
};

struct arrival {
    struct ctl *c;
    bool by_hook;
    unsigned looks, faulty_looks;
};

/* Returns a TCP port on which every host should answer, or 0. IPv6 serves only routes. */
static uint32_t served_port(const struct objects *services, bool is_v6)
{
    uint32_t port = 0;

    for (size_t i = 0; i < services->count; i++) {
        const Skep__Service *s = services->items[i]->service;

        if (service_has_routed_ports(s->spec))
            return HTTPS_PORT;
        for (size_t k = 0; !is_v6 && s->endpoint != NULL && k < s->endpoint->n_ports; k++) {
            const Skep__PortConfig *p = s->endpoint->ports[k];

            if (p->protocol == SKEP__PROTOCOL__PROTOCOL_TCP && p->host_ip[0] == '\0' &&
                p->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS &&
                (port == 0 || p->published_port < port))
                port = p->published_port;
        }
    }
    return port;
}

static bool is_local(const struct addrinfo *at)
{
    CLEANUP_CLOSE int fd = fd_socket(at->ai_family, SOCK_DGRAM);

    return fd >= 0 && bind(fd, at->ai_addr, at->ai_addrlen) == 0;
}

static const char *try_address(struct arena *a, const char *address, const struct objects *services)
{
    const struct addrinfo hints = { .ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM };
    const uint32_t port = served_port(services, strchr(address, ':') != NULL);
    struct addrinfo *at = NULL;
    bool local = false;

    if (getaddrinfo(address, NULL, &hints, &at) == 0) {
        local = is_local(at);
        freeaddrinfo(at);
    }
    if (port == 0 || getaddrinfo(address, arena_printf(a, "%u", port), &hints, &at) != 0)
        return "No connection was tried, because no service has a TCP port there yet";
    int error = local ? 0 : client_probe(at->ai_addr, at->ai_addrlen, CONNECT_MS);

    freeaddrinfo(at);
    if (local)
        return arena_printf(a, "This machine has the address itself, so try port %u from another",
                            port);
    if (error == 0)
        return arena_printf(a, "Port %u accepts a connection from this machine", port);
    return arena_printf(
        a,
        "Port %u does not answer this machine (%s). Check the service, the firewalls, "
        "and that the address is routed to that host",
        port, strerror(error));
}

static bool is_floating_fault(const Skep__Problem *p)
{
    return problem_is_fault(p) && strncmp(p->code, "floating-", strlen("floating-")) == 0;
}

static int look_at_arrival(struct watch *w, struct context *scratch, struct err *e)
{
    struct arrival *x = w->ctx;
    struct arena *a = scratch->arena;
    const Skep__ProblemListResponse *list = NULL;
    struct objects services = { 0 };
    int rc = problems_get(scratch, &list, e);

    w->awaited = NULL;
    if (rc < 0 || list->frozen)
        return rc;
    bool arrived = true, fails = false, calling = false;

    for (size_t i = 0; i < list->n_floating; i++) {
        const Skep__FloatingAddress *f = list->floating[i];

        arrived &= f->arrived;
        calling |= x->by_hook && !f->arrived && f->node_id[0] != '\0' && f->hook_error[0] == '\0';
    }
    for (size_t i = 0; i < list->n_open; i++)
        fails |= is_floating_fault(list->open[i]) &&
                 list->open[i]->severity == SKEP__PROBLEM__SEVERITY__CRITICAL;
    x->faulty_looks = fails && !calling ? x->faulty_looks + 1 : 0;
    w->done =
        arrived || x->faulty_looks >= FAULT_LOOKS || (!x->by_hook && ++x->looks >= HOOKLESS_LOOKS);
    if (!w->done)
        return 0;
    rc = object_list(scratch, SKEP__KIND__KIND_SERVICE, NULL, &services, e);
    for (size_t i = 0; rc == 0 && i < list->n_floating; i++) {
        const Skep__FloatingAddress *f = list->floating[i];

        if (f->arrived || (!x->by_hook && f->node_id[0] != '\0'))
            (void)fprintf(x->c->err, "%s. %s.\n", floating_text(a, f),
                          try_address(a, f->address, &services));
    }
    for (size_t i = 0; i < list->n_open; i++) {
        if (is_floating_fault(list->open[i]))
            (void)fprintf(x->c->err, "Warning: %s. %s\n", problem_headline(a, list->open[i]),
                          problem_safe(a, list->open[i]->detail));
    }
    return rc;
}

void swarm_show_floating(struct ctl *c, const Skep__FloatingSettings *settings)
{
    struct arrival x = { .c = c, .by_hook = settings != NULL && settings->hook[0] != '\0' };
    struct watch w = { .look = look_at_arrival,
                       .ctx = &x,
                       .pause_ms = LOOK_MS,
                       .deadline_ms = client_now_ms(c->client) + FLOATING_MOVE_MS,
                       .catch_interrupt = true };
    struct err e = { 0 };

    if (settings == NULL || settings->n_addresses == 0 || !heading_is_for_person(c) ||
        !(flags_given(c->flags, "floating-address") || flags_given(c->flags, "floating-hook")))
        return;
    (void)fputs("Waiting for the floating address; Ctrl-C ends only the wait.\n", c->err);
    if (watch_run(ctl_context(c), &w, &e, "the floating address") != 0)
        (void)fputs("The floating address was not seen to arrive; see 'ctl status'.\n", c->err);
}
