/* The small files of a manager: keyring, member file, and a backup as managerd restore reads it.
 * The first byte chooses; with bit 7 the checksum is made right first, so that the inside is
 * reached. Nothing crashes, and whatever is refused is explained. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/state_file/backup_file.h"
#include "common/tls/crypto.h"
#include "managerd/consensus/disk/member.h"
#include "test/lib/tmpdir.h"

enum { KEYRING, MEMBER, BACKUP, FILE_COUNT, REPAIR = 0x80, INPUT_BYTES_MAX = 4096 };

static const uint8_t unlock_key[SEAL_KEY_BYTES] = { 7 };

static char *dir;
static struct disk *disk;
static struct keyring *keyring;

static void stop(void)
{
    keyring_free(keyring);
    disk_close(disk);
    tmpdir_remove(dir);
}

static void start(void)
{
    struct keyring_options k = { 0 };
    struct disk_options o = { 0 };

    if (disk != NULL)
        return;
    o.path = dir = tmpdir_new_in_memory();
    ASSERT(atexit(stop) == 0);
    ASSERT(disk_open(&o, &disk, NULL) == 0);
    ASSERT(keyring_create(disk, &k, &keyring, NULL) == 0);
}

static void repair(int kind, uint8_t *mem, size_t size)
{
    if (kind != BACKUP && size >= 4)
        put_u32(mem + size - 4, crc32c(0, mem, size - 4));
    else if (kind == BACKUP && size >= BACKUP_DIGEST_BYTES)
        sha256_of(mem, size - BACKUP_DIGEST_BYTES, mem + size - BACKUP_DIGEST_BYTES);
}

static int count(void *ctx, const uint8_t *mem, size_t size, struct err *e)
{
    (void)mem, (void)e;
    *(size_t *)ctx += size;
    return 0;
}

static int load(int kind, const char *path, size_t size, struct err *e)
{
    struct keyring_options k = { .unlock_key = unlock_key };
    struct snap_store store = { disk, keyring, "c", "n" };
    struct keyring *loaded = NULL;
    struct backup_header h;
    struct member member;
    size_t body = 0;
    bool moved;
    int rc;

    if (kind == KEYRING) {
        rc = keyring_load(disk, &k, &loaded, e);
        ASSERT(rc < 0 || keyring_key(loaded, keyring_current(loaded)) != NULL);
        keyring_free(loaded);
    } else if (kind == MEMBER) {
        rc = member_load(&store, &member, &moved, e);
    } else {
        rc = backup_file_read(path, &h, count, &body, e);
        ASSERT(rc < 0 || body == size - BACKUP_HEADER_BYTES - BACKUP_DIGEST_BYTES);
        ASSERT(rc < 0 || id_valid(h.cluster_id.s));
    }
    return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = { "keyring", "member", "backup" };
    struct err e = { 0 };

    if (size == 0 || size > INPUT_BYTES_MAX || (data[0] & ~REPAIR) >= FILE_COUNT)
        return 0;
    start();
    int kind = data[0] & ~REPAIR;
    CLEANUP_FREE uint8_t *mem = xmemdup(data + 1, size - 1);
    CLEANUP_FREE char *path = xasprintf("%s/%s", dir, names[kind]);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if ((data[0] & REPAIR) != 0)
        repair(kind, mem, size - 1);
    ASSERT(fd >= 0);
    ASSERT(write(fd, mem, size - 1) == (ssize_t)(size - 1));
    if (load(kind, path, size - 1, &e) < 0)
        ASSERT(e.message[0] != '\0');
    return 0;
}
