/* Leads a container's DNS queries to Skep's name server while it is in cluster networks: by its
 * resolv.conf, which the engine writes anew at every start, and past the engine's name server. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agentd/networks/attached/internal.h"
#include "agentd/engine/docker/json.h"
#include "common/ip.h"
#include "common/log.h"

#define SAVED "# without cluster networks: " /* precedes each name server that the engine wrote */

enum { RESOLV_CONF_BYTES_MAX = 64 << 10 };

/* Replaces the name servers of a resolv.conf. Without servers, restores those of the engine. */
static int make_text(const char *old, const struct ip *servers, size_t count, struct buf *ret)
{
    char text[IP_CHARS + 1];
    bool replaced = strstr(old, SAVED) != NULL;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = buf_printf(ret, "nameserver %s\n", ip_format(&servers[i], text));
    while (rc == 0 && *old != '\0') {
        size_t size = strcspn(old, "\n") + (strchr(old, '\n') != NULL);
        bool is_server = strncmp(old, "nameserver", strlen("nameserver")) == 0;

        if (count == 0 && strncmp(old, SAVED, strlen(SAVED)) == 0)
            rc = buf_append(ret, old + strlen(SAVED), size - strlen(SAVED));
        else if (is_server && !replaced && count > 0)
            rc = buf_printf(ret, SAVED "%.*s", (int)size, old);
        else if (!is_server || !replaced)
            rc = buf_append(ret, old, size);
        old += size;
    }
    return rc;
}

static int set_nameservers(const struct attached_container *c, const struct ip *servers,
                           size_t count, struct err *e)
{
    const char *path = docker_json_str(c->inspected, "ResolvConfPath");

    if (strstr(path, c->container_id) == NULL)
        return 0; /* the user has mounted another file there */
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC);
    CLEANUP_BUF struct buf old = BUF_INIT(RESOLV_CONF_BYTES_MAX);
    CLEANUP_BUF struct buf text = BUF_INIT(2 * RESOLV_CONF_BYTES_MAX);

    if (fd < 0)
        return err_errno(e, errno, "open %s", path);
    if (buf_read_all(&old, fd, e) < 0 || make_text(buf_str(&old), servers, count, &text) < 0)
        return err_set(e, ERR_TOO_BIG, "%s is too long", path);
    if (strcmp(buf_str(&old), buf_str(&text)) == 0)
        return 0;
    /* Writes the file in place: the container has this inode bind-mounted. */
    if (pwrite(fd, text.data, text.size, 0) != (ssize_t)text.size ||
        ftruncate(fd, (off_t)text.size) < 0)
        return err_errno(e, errno, "write %s", path);
    return 0;
}

int attached_names_set(const struct attached_container *c, const struct net_task *t, struct err *e)
{
    const struct ip resolver = { .family = IP_V4, .bytes = { 127, 0, 0, 11 } };
    struct ip gateways[NET_NAMESERVERS_MAX];
    size_t count = net_nameservers(networks_net(c->a->ag->networks), t, gateways);
    bool ipv4 = count > 0 && gateways[0].family == IP_V4;

    if (t->engine_resolver && net_redirect_resolver(c->pid, ipv4 ? gateways : NULL, e) < 0)
        return -e->code;
    if (ipv4 && (t->engine_resolver || t->engine_networks))
        return set_nameservers(c, &resolver, 1, e);
    return set_nameservers(c, gateways, count, e);
}

void attached_names_restore(const struct attached_container *c)
{
    struct err e = { 0 };
    int rc = net_has_engine_resolver(c->pid) ? net_redirect_resolver(c->pid, NULL, &e) : 0;

    if (rc < 0 || set_nameservers(c, NULL, 0, &e) < 0)
        log_warn("attached.names", "container=%.12s error=\"%s\" next=go_on", c->container_id,
                 e.message);
}
