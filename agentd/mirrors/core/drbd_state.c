#include "agentd/mirrors/core/drbd_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WORD_BYTES = 24, LINE_BYTES = 160, DECIMAL = 10, KIB = 1024 };

/* Returns what follows "MINOR: " in the first line of a device in the range, or NULL. */
static const char *find_device(const char *text, uint32_t first, uint32_t count)
{
    for (const char *line = text; line != NULL; line = strchr(line + 1, '\n')) {
        char *end;
        unsigned long minor = strtoul(line, &end, DECIMAL);

        if (minor >= first && minor - first < count && strncmp(end, ": cs:", strlen(": cs:")) == 0)
            return end + strlen(": ");
        if (*line == '\0')
            break;
    }
    return NULL;
}

static bool is(const char *word, const char *wanted)
{
    return strcmp(word, wanted) == 0;
}

static enum drbd_link link_of(const char *word)
{
    if (is(word, "StandAlone") || is(word, "Unconfigured"))
        return DRBD_OFF;
    if (is(word, "Connected") || strstr(word, "Verify") != NULL)
        return DRBD_CONNECTED;
    return strstr(word, "Sync") != NULL || strstr(word, "BitMap") != NULL ? DRBD_SYNCING
                                                                          : DRBD_WAITING;
}

static enum drbd_disk disk_of(const char *word)
{
    if (is(word, "UpToDate"))
        return DRBD_UP_TO_DATE;
    if (is(word, "Consistent"))
        return DRBD_CONSISTENT;
    if (is(word, "Inconsistent") || is(word, "Outdated"))
        return DRBD_PARTIAL;
    return is(word, "Diskless") || is(word, "Failed") ? DRBD_DISKLESS : DRBD_UNKNOWN;
}

static uint64_t counter(const char *counters, const char *name)
{
    const char *at = strstr(counters, name);

    return at != NULL ? strtoull(at + strlen(name), NULL, DECIMAL) : 0;
}

struct drbd_state drbd_state_parse(const char *text, uint32_t minor)
{
    const char *device = find_device(text, minor, 1);
    char line[LINE_BYTES], link[WORD_BYTES] = "", role[WORD_BYTES] = "", peer_role[WORD_BYTES] = "";
    char disk[WORD_BYTES] = "Diskless", peer_disk[WORD_BYTES] = "";

    if (device == NULL)
        return (struct drbd_state){ .exists = false };
    (void)snprintf(line, sizeof(line), "%.*s", (int)strcspn(device, "\n"), device);
    /* The line of a device without a disk, a link and a role ends after its first word. */
    bool has_all = sscanf(line, "cs:%23s ro:%23[^/]/%23s ds:%23[^/]/%23s", link, role, peer_role,
                          disk, peer_disk) > 1;
    const char *counters = has_all ? device : "";

    return (struct drbd_state){
        .exists = true,
        .primary = is(role, "Primary"),
        .peer_primary = is(peer_role, "Primary"),
        .suspended = has_all && strrchr(line, ' ')[1] == 's',
        .link = link_of(link),
        .disk = disk_of(disk),
        .peer_disk = disk_of(peer_disk),
        .unsynced_bytes = counter(counters, " oos:") * KIB,
        .written_kib = counter(counters, " dw:"),
        .read_kib = counter(counters, " dr:"),
        .verifying = strstr(link, "Verify") != NULL,
        .local_requests = counter(counters, " pe:") == 0 ? counter(counters, " lo:") : 0,
    };
}

bool drbd_state_has_any(const char *text, uint32_t first, uint32_t count)
{
    return find_device(text, first, count) != NULL;
}
