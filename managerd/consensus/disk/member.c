#include "managerd/consensus/disk/member.h"

#include <string.h>

#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/log.h"
#include "common/model/level.h"
#include "common/random.h"
#include "managerd/consensus/disk/format.h"

/* The file holds, in bytes: magic 8, feature level 4, key id 4, salt 32, sealed {raft id,
 * generation, place of the file and of the directory} 32, tag 16, CRC-32C 4. */
enum {
    HEADER_BYTES = 48,
    BODY_BYTES = 32,
    FILE_BYTES = HEADER_BYTES + BODY_BYTES + SEAL_TAG_BYTES + 4,
};

static const char file_name[] = "member", copy_name[] = "member.copy";
static const char temporary_name[] = "member.tmp";
static const char magic[8] = { 'S', 'K', 'E', 'P', 'M', 'B', 'R', '\n' };

static int corrupt(const struct snap_store *s, const char *what, struct err *e)
{
    return err_set(e, ERR_CORRUPT, "%s/member at offset 0: %s; remedy: %s", disk_path(s->disk),
                   what, DISK_REMEDY);
}

static struct seal *sealer(const struct snap_store *s, uint32_t key_id, const uint8_t *salt)
{
    struct seal_scope scope = { .purpose = "member",
                                .cluster_id = s->cluster_id,
                                .node_id = s->node_id };

    memcpy(scope.salt, salt, SEAL_SALT_BYTES);
    return seal_new(keyring_key(s->keyring, key_id), &scope);
}

static struct seal_box box_of(const uint8_t *file)
{
    return (struct seal_box){ .vouched = file,
                              .vouched_size = HEADER_BYTES,
                              .data = file + HEADER_BYTES,
                              .size = BODY_BYTES };
}

static int decode(const struct snap_store *s, uint8_t *file, struct err *e)
{
    if (memcmp(file, magic, sizeof(magic)) != 0 ||
        get_u32(file + FILE_BYTES - 4) != crc32c(0, file, FILE_BYTES - 4))
        return corrupt(s, "damaged", e);
    int rc = format_check(get_u32(file + 8), LEVEL_NEWEST);
    if (rc == -ERR_UNSUPPORTED)
        return format_newer(s->disk, file_name, e);
    if (rc < 0)
        return corrupt(s, "not a format", e);
    if (keyring_key(s->keyring, get_u32(file + 12)) == NULL)
        return corrupt(s, "sealed under a key that the keyring does not hold", e);
    struct seal *seal = sealer(s, get_u32(file + 12), file + 16);
    struct seal_box box = box_of(file);
    rc = seal_open(seal, &box, file + HEADER_BYTES, file + HEADER_BYTES + BODY_BYTES);
    seal_free(seal);
    return rc < 0 ? corrupt(s, "of another node or cluster", e) : 0;
}

static int load(const struct snap_store *s, const char *name, struct member *ret_member,
                bool *ret_moved, struct err *e)
{
    uint8_t file[FILE_BYTES];
    uint64_t at_file = 0, at_dir = 0;
    struct disk_file f;
    int rc = disk_file_open(s->disk, name, &f, e);

    if (rc < 0)
        return rc;
    rc = disk_file_read(&f, 0, file, sizeof(file), e);
    if (rc == -ERR_CORRUPT)
        rc = corrupt(s, "cut off", e);
    if (rc == 0)
        rc = disk_file_place(&f, &at_file, &at_dir, e);
    disk_file_close(&f);
    if (rc == 0)
        rc = decode(s, file, e);
    if (rc < 0)
        return rc;
    const uint8_t *body = file + HEADER_BYTES;
    *ret_member = (struct member){ get_u64(body), get_u64(body + 8), get_u32(file + 8) };
    *ret_moved = get_u64(body + 16) != at_file || get_u64(body + 24) != at_dir;
    return 0;
}

int member_load(const struct snap_store *s, struct member *ret_member, bool *ret_moved,
                struct err *e)
{
    struct err why = { 0 };
    struct member copy;
    bool copy_moved;
    int rc = load(s, file_name, ret_member, ret_moved, &why);
    bool mend = rc == 0 && load(s, copy_name, &copy, &copy_moved, NULL) < 0;

    /* Uses the copy for a damaged file only: a missing file means an incomplete directory. */
    if ((rc == -ERR_CORRUPT || rc == -ERR_IO) &&
        load(s, copy_name, ret_member, ret_moved, NULL) == 0) {
        log_warn("raft.mended", "error=\"%s\" next=\"its copy serves\"", why.message);
        rc = 0;
        mend = true;
    }
    /* The place is a new one: of a folder that moved nothing may be written before it is fenced. */
    if (rc == 0 && mend && !*ret_moved && !disk_read_only(s->disk))
        rc = member_store(s, ret_member, &why);
    if (rc == -ERR_NO_SPACE)
        rc = 0; /* mended at a later start */
    if (rc < 0 && e != NULL)
        *e = why;
    return rc;
}

static void encode(const struct snap_store *s, const struct member *m, const uint64_t place[2],
                   uint8_t file[FILE_BYTES])
{
    uint32_t key_id = keyring_current(s->keyring);

    memcpy(file, magic, sizeof(magic));
    put_u32(file + 8, MAX(m->level, (uint32_t)LEVEL_1));
    put_u32(file + 12, key_id);
    random_bytes(file + 16, SEAL_SALT_BYTES);
    put_u64(file + HEADER_BYTES, m->raft_id);
    put_u64(file + HEADER_BYTES + 8, m->generation);
    put_u64(file + HEADER_BYTES + 16, place[0]);
    put_u64(file + HEADER_BYTES + 24, place[1]);
    struct seal *seal = sealer(s, key_id, file + 16);
    struct seal_box box = box_of(file);
    seal_close(seal, &box, file + HEADER_BYTES, file + HEADER_BYTES + BODY_BYTES);
    seal_free(seal);
    put_u32(file + FILE_BYTES - 4, crc32c(0, file, FILE_BYTES - 4));
}

static int store_as(const struct snap_store *s, const char *name, const struct member *m,
                    struct err *e)
{
    uint8_t file[FILE_BYTES];
    uint64_t place[2];
    struct disk_file f;
    int rc = disk_file_create(s->disk, temporary_name, &f, e);

    if (rc < 0)
        return rc;
    rc = disk_file_place(&f, &place[0], &place[1], e);
    if (rc == 0) {
        encode(s, m, place, file);
        rc = disk_file_write(&f, 0, file, sizeof(file), e);
    }
    if (rc == 0)
        rc = disk_file_sync(&f, e);
    disk_file_close(&f);
    if (rc == 0)
        rc = disk_rename(s->disk, temporary_name, name, e);
    return rc == 0 ? disk_sync_dir(s->disk, e) : rc;
}

int member_store(const struct snap_store *s, const struct member *m, struct err *e)
{
    /* The copy first: it must never bring back an older generation. */
    int rc = store_as(s, copy_name, m, e);

    return rc == 0 ? store_as(s, file_name, m, e) : rc;
}

bool member_exists(const char *directory)
{
    return disk_exists(directory, file_name);
}
