/* Updates the name servers of a container that joined or left networks since it was created. The
 * engine writes those of the original networks into resolv.conf at every start. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agentd/attached/internal.h"
#include "common/ip.h"

enum { RESOLV_CONF_BYTES_MAX = 64 << 10 };

static int make_text(const char *old, const struct ip *servers, size_t count, struct buf *ret)
{
    char text[IP_CHARS + 1];
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = buf_printf(ret, "nameserver %s\n", ip_format(&servers[i], text));
    while (rc == 0 && *old != '\0') {
        size_t size = strcspn(old, "\n") + (strchr(old, '\n') != NULL);

        if (strncmp(old, "nameserver", strlen("nameserver")) != 0)
            rc = buf_append(ret, old, size);
        old += size;
    }
    return rc;
}

int attached_set_nameservers(const char *hosts_path, const struct ip *servers, size_t count,
                             struct err *e)
{
    const char *slash = strrchr(hosts_path, '/');
    CLEANUP_FREE char *path =
        xasprintf("%.*s/resolv.conf", slash != NULL ? (int)(slash - hosts_path) : 0, hosts_path);
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC);
    CLEANUP_BUF struct buf old = BUF_INIT(RESOLV_CONF_BYTES_MAX);
    CLEANUP_BUF struct buf text = BUF_INIT(2 * RESOLV_CONF_BYTES_MAX);

    if (slash == NULL || fd < 0)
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
