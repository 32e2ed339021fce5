#include "agentd/exchange/core/stats.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/mem.h"

/* Docker's names for the columns of /proc/net/dev, in order; NULL: Docker does not show it. */
static const char *const columns[] = {
    "rx_bytes", "rx_packets", "rx_errors", "rx_dropped", NULL,        NULL,
    NULL,       NULL,         "tx_bytes",  "tx_packets", "tx_errors", "tx_dropped",
};

bool stats_lacks_networks(const char *line, char ret_container_id[CONTAINER_ID_CHARS + 1])
{
    const char *id = strstr(line, "\"id\":\"");

    if (id == NULL || strstr(line, "\"networks\":{\"") != NULL)
        return false;
    id += strlen("\"id\":\"");
    if (strspn(id, "0123456789abcdef") != CONTAINER_ID_CHARS || id[CONTAINER_ID_CHARS] != '"')
        return false;
    memcpy(ret_container_id, id, CONTAINER_ID_CHARS);
    ret_container_id[CONTAINER_ID_CHARS] = '\0';
    return true;
}

/* Appends one line of /proc/net/dev, "eth0: 1 2 3 …", as a JSON member. */
static int append_interface(struct buf *out, const char *at, const char *separator)
{
    const char *colon = strchr(at, ':');
    int rc = buf_printf(out, "%s\"%.*s\":{", separator, (int)(colon - at), at);
    const char *comma = "";

    at = colon + 1;
    for (size_t i = 0; i < ARRAY_LEN(columns) && rc == 0; i++) {
        uint64_t value = 0;
        int size = 0;

        if (sscanf(at, "%" SCNu64 "%n", &value, &size) != 1)
            break;
        at += size;
        if (columns[i] == NULL)
            continue;
        rc = buf_printf(out, "%s\"%s\":%" PRIu64, comma, columns[i], value);
        comma = ",";
    }
    return rc == 0 ? buf_append_str(out, "}") : rc;
}

/* Returns whether an interface is reported: not lo, and none that a container gave a name with
 * unusual characters. */
static bool is_shown(const char *name)
{
    size_t size =
        strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.@");

    return size > 0 && name[size] == ':' && strncmp(name, "lo:", 3) != 0;
}

int stats_append(struct buf *out, const char *line, const char *net_dev)
{
    const char *end = strrchr(line, '}'), *separator = ",\"networks\":{";
    int rc;

    if (end == NULL)
        return buf_append_str(out, line);
    rc = buf_append(out, line, (size_t)(end - line));
    for (const char *at = net_dev; rc == 0 && at != NULL; at = strchr(at, '\n')) {
        at += strspn(at, "\n ");
        if (!is_shown(at))
            continue;
        rc = append_interface(out, at, separator);
        separator = ",";
    }
    if (rc == 0 && separator[1] == '\0')
        rc = buf_append_str(out, "}");
    return rc == 0 ? buf_append_str(out, end) : rc;
}
