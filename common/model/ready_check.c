#include "common/model/ready_check.h"

#include <stdlib.h>
#include <string.h>

enum { NS_PER_MS = 1000000, HTTP_PORT = 80 };

static int read_http(const char *text, struct ready_check *c, struct err *e)
{
    const char *port = text + (text[0] == ':');
    size_t digits = strspn(port, "0123456789");
    const char *path = port + digits;
    unsigned long number = digits > 0 ? strtoul(port, NULL, 10) : HTTP_PORT;

    if (path[0] != '/' && (path[0] != '\0' || digits == 0))
        return err_set(e, ERR_INVALID,
                       "--ready-http takes [PORT][/PATH], such as 8080/ready, and no scheme or "
                       "host: the check always goes to the task's own container");
    if (number == 0 || number > UINT16_MAX)
        return err_set(e, ERR_INVALID, "--ready-http: the port must be between 1 and 65535");
    if (strlen(text) > READY_HTTP_BYTES_MAX)
        return err_set(e, ERR_INVALID, "--ready-http: use at most %d bytes", READY_HTTP_BYTES_MAX);
    for (const unsigned char *at = (const unsigned char *)path; *at != '\0'; at++) {
        if (*at <= ' ' || *at >= 0x7f)
            return err_set(e, ERR_INVALID,
                           "--ready-http: the path has a space, a control character or one that is "
                           "not ASCII; write it as %%%02X",
                           *at);
    }
    c->port = (uint16_t)number;
    c->path = path[0] != '\0' ? path : "/";
    return 0;
}

/* Leaves the default in *ms when ns is 0. */
static int read_duration(const char *option, int64_t ns, uint32_t *ms, struct err *e)
{
    if (ns == 0)
        return 0;
    if (ns / NS_PER_MS < READY_DURATION_MS_MIN || ns / NS_PER_MS > READY_DURATION_MS_MAX)
        return err_set(e, ERR_INVALID, "%s must be between 100ms and 1h", option);
    *ms = (uint32_t)(ns / NS_PER_MS);
    return 0;
}

int ready_check_read(const Skep__ReadyCheck *m, struct ready_check *ret, struct err *e)
{
    struct ready_check c = { .command = m->command[0] != '\0' ? m->command : NULL,
                             .port = (uint16_t)m->tcp_port,
                             .interval_ms = READY_INTERVAL_MS,
                             .timeout_ms = READY_TIMEOUT_MS,
                             .retries = m->retries != 0 ? m->retries : READY_RETRIES };
    int kinds = (c.command != NULL) + (m->http[0] != '\0') + (m->tcp_port != 0);

    if (kinds != 1)
        return err_set(e, ERR_INVALID,
                       "a readiness check needs exactly one of --ready-cmd, --ready-http and "
                       "--ready-tcp%s",
                       kinds == 0 ? "; service update --no-ready-check removes a check" : "");
    if (m->tcp_port > UINT16_MAX)
        return err_set(e, ERR_INVALID, "--ready-tcp: the port must be between 1 and 65535");
    if (strlen(m->command) > READY_COMMAND_BYTES_MAX)
        return err_set(e, ERR_INVALID, "--ready-cmd: use at most %d bytes, or run a script",
                       READY_COMMAND_BYTES_MAX);
    if (m->retries > READY_RETRIES_MAX)
        return err_set(e, ERR_INVALID, "--ready-retries must be at most %d", READY_RETRIES_MAX);
    int rc = m->http[0] != '\0' ? read_http(m->http, &c, e) : 0;

    if (rc == 0)
        rc = read_duration("--ready-interval", m->interval, &c.interval_ms, e);
    if (rc == 0)
        rc = read_duration("--ready-timeout", m->timeout, &c.timeout_ms, e);
    if (rc == 0)
        *ret = c;
    return rc;
}

int ready_check_validate(const Skep__ReadyCheck *m, struct err *e)
{
    struct ready_check c;

    return ready_check_read(m, &c, e);
}
