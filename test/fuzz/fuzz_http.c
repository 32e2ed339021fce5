/* What strangers send to port 4781 (ctl/client/http.h): nothing crashes, and only a GET is
 * answered. The same bytes are also read as the Host header and the --listen address of `ctl ui`.
 */
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/assert.h"
#include "ctl/ui/guard.h"
#include "ctl/ui/listen.h"
#include "ctl/client/http.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A header is accepted only if it is a known name or an address, followed by at most a port. */
static void read_as_host(struct arena *a, const char *text, bool tls)
{
    const struct ui_headers h = { .host = text, .origin = "" };
    struct ui_guard g = { .tls = tls };
    struct err e = { 0 };

    strings_add(a, &g.names, "skep.test");
    if (ui_guard_origin(&g, &h, &e) < 0)
        return;
    bool bracketed = text[0] == '[';
    char *name = arena_strdup(a, text + bracketed);
    char *end = name + strcspn(name, bracketed ? "]" : ":");
    const char *rest = end + bracketed;

    ASSERT(rest[strspn(rest, ":0123456789")] == '\0');
    *end = '\0';
    ASSERT(strcasecmp(name, "skep.test") == 0 || ui_is_loopback(name) ||
           (tls && name[strspn(name, "0123456789abcdefABCDEF.:")] == '\0'));
}

/* An accepted address means the same when it is written again. */
static void read_as_listen(struct arena *a, const char *text)
{
    const char *host = NULL, *host_again = NULL;
    int port = 0, port_again = 0;
    struct err e = { 0 };

    if (ui_listen_parse(a, text, &host, &port, &e) < 0)
        return;
    ASSERT(port >= -1 && port <= UINT16_MAX);
    if (port < 0 || strchr(host, ']') != NULL)
        return;
    const char *again = arena_printf(a, "[%s]:%d", host, port);

    ASSERT(ui_listen_parse(a, again, &host_again, &port_again, &e) == 0);
    ASSERT(strcmp(host, host_again) == 0 && port == port_again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static int fd = -1;
    CLEANUP_ARENA struct arena a = { 0 };
    const char *text = arena_printf(&a, "%.*s", (int)size, size > 0 ? (const char *)data : "");

    read_as_host(&a, text, false);
    read_as_host(&a, text, true);
    read_as_listen(&a, text);
    if (fd < 0)
        fd = memfd_create("request", MFD_CLOEXEC);
    ASSERT(ftruncate(fd, 0) == 0);
    ASSERT(pwrite(fd, data, size, 0) == (ssize_t)size);
    ASSERT(lseek(fd, 0, SEEK_SET) == 0);
    enum http_status status = http_receive(fd, 1000, "/metrics");
    ASSERT(status != HTTP_OK || memcmp(data, "GET /", 5) == 0);
    return 0;
}
