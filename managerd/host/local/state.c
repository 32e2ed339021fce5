#include "managerd/host/local/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"

enum { FILE_BYTES_MAX = 4096 };
#define ADDRESSES "managerd.addresses"
#define BACKUP_TIME "managerd.backup"
#define INIT_MARK "managerd.init"

int state_save_addresses(const char *state_dir, const char *listen, const char *advertise,
                         struct err *e)
{
    CLEANUP_FREE char *text = xasprintf("%s\n%s\n", listen, advertise);
    CLEANUP_FREE char *path = xasprintf("%s/" ADDRESSES, state_dir);
    CLEANUP_BUF struct buf old = BUF_INIT(FILE_BYTES_MAX);

    /* Writes only changes: every start calls this, and must work on a full disk. */
    if (buf_read_file(&old, path, NULL) == 0 && strcmp(buf_str(&old), text) == 0)
        return 0;
    return buf_replace_file(state_dir, ADDRESSES, text, e);
}

bool state_load_addresses(const char *state_dir, char ret_listen[MANAGER_ADDRESS_MAX],
                          char ret_advertise[MANAGER_ADDRESS_MAX])
{
    CLEANUP_FREE char *path = xasprintf("%s/" ADDRESSES, state_dir);
    CLEANUP_BUF struct buf b = BUF_INIT(FILE_BYTES_MAX);
    char *save = NULL;

    if (buf_read_file(&b, path, NULL) < 0 || b.size == 0)
        return false;
    const char *listen = strtok_r((char *)b.data, "\n", &save);
    const char *advertise = strtok_r(NULL, "\n", &save);

    (void)snprintf(ret_listen, MANAGER_ADDRESS_MAX, "%s", listen != NULL ? listen : "");
    (void)snprintf(ret_advertise, MANAGER_ADDRESS_MAX, "%s", advertise != NULL ? advertise : "");
    return true;
}

int state_remove_addresses(const char *state_dir, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("%s/" ADDRESSES, state_dir);

    return unlink(path) < 0 && errno != ENOENT ? err_errno(e, errno, "remove %s", path) : 0;
}

int state_begin_init(const char *state_dir, struct err *e)
{
    return buf_replace_file(state_dir, INIT_MARK, "", e);
}

void state_end_init(const char *state_dir)
{
    CLEANUP_FREE char *path = xasprintf("%s/" INIT_MARK, state_dir);

    (void)unlink(path);
}

bool state_has_init(const char *state_dir)
{
    CLEANUP_FREE char *path = xasprintf("%s/" INIT_MARK, state_dir);

    return access(path, F_OK) == 0;
}

void state_save_backup_time(const char *state_dir, const char *cluster_id, int64_t created_ns)
{
    CLEANUP_FREE char *text = xasprintf("%s %" PRId64 "\n", cluster_id, created_ns);

    if (buf_replace_file(state_dir, BACKUP_TIME, text, NULL) < 0)
        return; /* on a full disk, the next upgrade asks for another backup */
}

int64_t state_backup_time(const char *state_dir, const char *cluster_id)
{
    CLEANUP_FREE char *path = xasprintf("%s/" BACKUP_TIME, state_dir);
    CLEANUP_BUF struct buf b = BUF_INIT(FILE_BYTES_MAX);
    size_t size = strlen(cluster_id);

    if (buf_read_file(&b, path, NULL) < 0 || strncmp(buf_str(&b), cluster_id, size) != 0)
        return 0;
    return strtoll(buf_str(&b) + size, NULL, 10);
}
