/* Verifies and extracts an archive, which may be damaged or come from anywhere. */
#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/volumes/tar/pax.h"
#include "agentd/volumes/tar/tar.h"
#include "agentd/volumes/tar/xattrs.h"
#include "common/crc32c.h"
#include "agentd/volumes/disk_room.h"
#include "common/mem.h"

enum {
    EXTRACT_FLAGS = ARCHIVE_EXTRACT_OWNER | ARCHIVE_EXTRACT_PERM | ARCHIVE_EXTRACT_TIME |
                    ARCHIVE_EXTRACT_ACL | ARCHIVE_EXTRACT_XATTR | ARCHIVE_EXTRACT_SECURE_SYMLINKS |
                    ARCHIVE_EXTRACT_SECURE_NODOTDOT | ARCHIVE_EXTRACT_SECURE_NOABSOLUTEPATHS,
    ENTRY_BYTES = 4096,            /* what an entry is taken to need besides its content */
    MEASURE_EVERY_BYTES = 4 << 20, /* others write to the disk too */
};

struct unpacker {
    struct archive *in;
    struct archive *disk; /* NULL: only verify */
    int fd;
    bool ended;      /* fd has no more bytes */
    uint8_t *buffer; /* TAR_END_BYTES + TAR_BUFFER_BYTES */
    size_t buffered; /* the last bytes that were read; `crc` covers all before them */
    uint32_t crc;
    la_int64_t total_bytes; /* read from fd */
    bool in_header;
    struct buf header;    /* of the current entry, as the archive has it */
    la_int64_t header_at; /* where its next byte is in the archive */
    uint64_t size_bytes;
    uint64_t room_bytes;          /* may be written before the disk is measured again */
    struct timespec top_times[2]; /* libarchive sets those of an existing directory too early */
};

/* Saves the current header up to a position in the archive. */
static void keep_header(struct unpacker *u, la_int64_t end)
{
    la_int64_t buffer_at = u->total_bytes - (la_int64_t)u->buffered;

    /* A header that exceeds the limit has a long map of holes, which follows the names. */
    if (u->in_header && u->header_at >= buffer_at && end > u->header_at &&
        buf_append(&u->header, u->buffer + (u->header_at - buffer_at),
                   (size_t)(end - u->header_at)) == 0)
        u->header_at = end;
}

/* Keeps the last TAR_END_BYTES out of the checksum, because they may be the archive's end. */
static la_ssize_t on_read(struct archive *a, void *ctx, const void **ret_data)
{
    struct unpacker *u = ctx;
    ssize_t n;

    if (u->buffered > TAR_END_BYTES) {
        size_t summed = u->buffered - TAR_END_BYTES;

        keep_header(u, u->total_bytes - TAR_END_BYTES);
        u->crc = crc32c(u->crc, u->buffer, summed);
        memmove(u->buffer, u->buffer + summed, TAR_END_BYTES);
        u->buffered = TAR_END_BYTES;
    }
    *ret_data = u->buffer + u->buffered;
    do
        n = read(u->fd, u->buffer + u->buffered, TAR_BUFFER_BYTES);
    while (n < 0 && errno == EINTR);
    if (n < 0)
        archive_set_error(a, errno, "%s", strerror(errno));
    u->buffered += n > 0 ? (size_t)n : 0;
    u->total_bytes += n > 0 ? n : 0;
    u->ended = n == 0;
    return n;
}

/* ---- errors ---- */

static const char *reason(struct archive *a)
{
    return archive_error_string(a) != NULL ? archive_error_string(a) : "unknown error";
}

static int unreadable(const struct unpacker *u, struct err *e)
{
    if (u->ended)
        return err_set(e, ERR_CORRUPT, "the archive is truncated; use a complete backup");
    return err_set(e, ERR_CORRUPT, "the archive is damaged (%.100s); use another backup",
                   reason(u->in));
}

static int foreign(const struct unpacker *u, struct err *e)
{
    if (u->buffered == 0)
        return err_set(e, ERR_INVALID, "the archive is empty");
    return err_set(e, ERR_INVALID,
                   "the archive was not made by 'ctl backup export'; if it is compressed or "
                   "encrypted, decode it first");
}

static int unwritable(const struct unpacker *u, const char *name, struct err *e)
{
    int code = archive_errno(u->disk);

    if (code == ENOSPC || code == EDQUOT)
        return err_set(e, ERR_NO_SPACE,
                       "the disk is full at %.100s; free some space, or choose another node", name);
    return err_set(e, ERR_IO, "cannot restore %.80s: %s%s%s", name, reason(u->disk),
                   code > 0 ? ": " : "", code > 0 ? strerror(code) : "");
}

/* ---- entries ---- */

/* An archive does not begin with its size, so the reserve is checked while it is extracted. */
static int take_room(struct unpacker *u, uint64_t bytes, const char *name, struct err *e)
{
    if (bytes > u->room_bytes) {
        struct disk_room room;
        int rc = disk_room_of(".", &room, e);

        if (rc < 0)
            return rc;
        if (bytes > room.usable_bytes)
            return err_set(e, ERR_NO_SPACE,
                           "the disk is full at %.100s, apart from a reserve for the host's tasks; "
                           "free some space, or choose another node",
                           name);
        u->room_bytes = MIN(room.usable_bytes, bytes + MEASURE_EVERY_BYTES);
    }
    u->room_bytes -= bytes;
    return 0;
}

static bool is_named(struct archive_entry *entry, const char *name)
{
    const char *path = archive_entry_pathname(entry);

    return path != NULL && strcmp(path, name) == 0;
}

/* Names that are not UTF-8 cause a warning, and are read as they are. */
static bool next_entry(struct unpacker *u, struct archive_entry **ret)
{
    buf_clear(&u->header);
    u->header_at = (la_int64_t)pax_padded((size_t)archive_filter_bytes(u->in, 0));
    u->in_header = true;
    int status = archive_read_next_header(u->in, ret);

    keep_header(u, archive_filter_bytes(u->in, 0));
    u->in_header = false;
    if (status != ARCHIVE_OK && status != ARCHIVE_WARN)
        return false;
    CLEANUP_FREE char *path = pax_sparse_path(&u->header);
    const int permissions = pax_permissions(&u->header);

    if (path != NULL)
        archive_entry_copy_pathname(*ret, path);
    if (permissions >= 0)
        archive_entry_set_perm(*ret, (mode_t)permissions);
    xattrs_drop_encoded(*ret);
    return true;
}

static int read_description(struct unpacker *u, json_t **ret_labels, struct err *e)
{
    CLEANUP_FREE char *text = xcalloc(1, TAR_DESCRIPTION_BYTES_MAX);
    struct archive_entry *entry;
    const char *key;
    json_t *value;

    if (archive_read_support_format_tar(u->in) != ARCHIVE_OK ||
        archive_read_open(u->in, u, NULL, on_read, NULL) != ARCHIVE_OK || !next_entry(u, &entry) ||
        !is_named(entry, TAR_FIRST_ENTRY))
        return foreign(u, e);
    la_ssize_t size = archive_read_data(u->in, text, TAR_DESCRIPTION_BYTES_MAX);

    /* A description that fills the buffer is not yet consumed, and the next header follows it. */
    if (size < 0 || archive_read_data_skip(u->in) != ARCHIVE_OK)
        return unreadable(u, e);
    json_t *o = json_loadb(text, (size_t)size, 0, NULL);
    json_int_t format = json_integer_value(json_object_get(o, "Format"));

    *ret_labels = json_object();
    json_object_foreach(json_object_get(o, "Labels"), key, value)
    {
        if (json_is_string(value))
            (void)json_object_set(*ret_labels, key, value);
    }
    json_decref(o);
    if (format > TAR_FORMAT)
        return err_set(e, ERR_UNSUPPORTED,
                       "the archive was made by a newer version of Skep; upgrade this node");
    return format == TAR_FORMAT ? 0 : foreign(u, e);
}

/* Returns a path of the archive relative to the volume, or NULL if it leads elsewhere. */
static char *inner_path(const char *path)
{
    size_t size = strlen(TAR_DATA);

    if (path == NULL || strncmp(path, TAR_DATA, size) != 0 ||
        (path[size] != '/' && path[size] != '\0'))
        return NULL;
    for (const char *at = strstr(path, "/.."); at != NULL; at = strstr(at + 1, "/..")) {
        if (at[3] == '/' || at[3] == '\0')
            return NULL;
    }
    return xasprintf(".%s", path + size);
}

/* Makes the entry's paths relative to the volume. A symbolic link may point anywhere, since it is
 * resolved inside a container; libarchive refuses to extract through one. */
static int move_inside(struct archive_entry *entry, const char *name, struct err *e)
{
    const char *link = archive_entry_hardlink(entry);
    CLEANUP_FREE char *path = inner_path(name);
    CLEANUP_FREE char *target = inner_path(link);

    if (path == NULL || (link != NULL && (target == NULL || archive_entry_size(entry) > 0)))
        return err_set(e, ERR_INVALID, "the archive's entry %.120s leads out of the volume", name);
    archive_entry_copy_pathname(entry, path);
    if (target != NULL)
        archive_entry_copy_hardlink(entry, target);
    return 0;
}

static int copy_content(struct unpacker *u, const char *name, struct err *e)
{
    la_int64_t offset;
    const void *data;
    size_t size;
    int status;

    while ((status = archive_read_data_block(u->in, &data, &size, &offset)) == ARCHIVE_OK) {
        int rc = u->disk != NULL ? take_room(u, size, name, e) : 0;

        if (rc < 0)
            return rc;
        if (u->disk != NULL && size > 0 &&
            archive_write_data_block(u->disk, data, size, offset) < 0)
            return unwritable(u, name, e);
        u->size_bytes += size;
    }
    return status == ARCHIVE_EOF ? 0 : unreadable(u, e);
}

/* Refuses to replace an earlier entry: a directory's attributes are set last, and would then land
 * on whatever has taken its place. */
static int create(struct unpacker *u, struct archive_entry *entry, const char *name, struct err *e)
{
    struct stat st;

    if (lstat(archive_entry_pathname(entry), &st) == 0 &&
        !(S_ISDIR(st.st_mode) && archive_entry_filetype(entry) == AE_IFDIR &&
          archive_entry_hardlink(entry) == NULL))
        return err_set(e, ERR_INVALID,
                       "the archive's entry %.120s occurs twice, or leads out of the volume", name);
    return archive_write_header(u->disk, entry) == ARCHIVE_OK ? 0 : unwritable(u, name, e);
}

static int extract(struct unpacker *u, struct archive_entry *entry, struct err *e)
{
    const char *path = archive_entry_pathname(entry);
    CLEANUP_FREE char *name = xstrdup(path != NULL ? path : "");
    int rc = move_inside(entry, name, e);

    if (is_named(entry, "./") || is_named(entry, ".")) {
        u->top_times[0] =
            (struct timespec){ archive_entry_atime(entry), archive_entry_atime_nsec(entry) };
        u->top_times[1] =
            (struct timespec){ archive_entry_mtime(entry), archive_entry_mtime_nsec(entry) };
    }
    if (rc == 0 && u->disk != NULL)
        rc = take_room(u, ENTRY_BYTES, name, e);
    if (rc == 0 && u->disk != NULL)
        rc = create(u, entry, name, e);
    if (rc == 0)
        rc = copy_content(u, name, e);
    if (rc == 0 && u->disk != NULL && archive_write_finish_entry(u->disk) != ARCHIVE_OK)
        rc = unwritable(u, name, e);
    return rc;
}

static int check_end(struct unpacker *u, struct err *e)
{
    char stored[TAR_CHECKSUM_CHARS + 1] = "", computed[TAR_CHECKSUM_CHARS + 1];
    la_int64_t end = archive_read_header_position(u->in) + TAR_END_BYTES;
    const void *data;

    if (archive_read_data(u->in, stored, TAR_CHECKSUM_CHARS) != TAR_CHECKSUM_CHARS)
        return unreadable(u, e);
    while (!u->ended && u->total_bytes <= end) {
        if (on_read(u->in, u, &data) < 0)
            return unreadable(u, e);
    }
    if (u->total_bytes < end)
        return unreadable(u, e);
    if (u->total_bytes > end)
        return err_set(e, ERR_CORRUPT, "the archive is damaged: more data follows its end");
    (void)snprintf(computed, sizeof(computed), "%08" PRIx32, u->crc);
    if (strcmp(stored, computed) != 0)
        return err_set(e, ERR_CORRUPT,
                       "the archive is damaged: its checksum is wrong; use another backup");
    return 0;
}

static int unpack(struct unpacker *u, json_t **ret_labels, struct err *e)
{
    struct archive_entry *entry;
    int rc = read_description(u, ret_labels, e);

    while (rc == 0) {
        if (!next_entry(u, &entry))
            return unreadable(u, e);
        if (is_named(entry, TAR_LAST_ENTRY))
            break;
        rc = extract(u, entry, e);
    }
    if (rc == 0)
        rc = check_end(u, e);
    if (rc == 0 && u->disk != NULL && archive_write_close(u->disk) != ARCHIVE_OK)
        rc = unwritable(u, "the directories", e);
    if (rc == 0 && u->disk != NULL && utimensat(AT_FDCWD, ".", u->top_times, 0) < 0)
        rc = err_errno(e, errno, "cannot restore the times of the volume");
    return rc;
}

static la_int64_t id_of_name(void *ctx, const char *name, la_int64_t id)
{
    const size_t size = strlen(TAR_ACL_ID_PREFIX);

    (void)ctx;
    return name != NULL && strncmp(name, TAR_ACL_ID_PREFIX, size) == 0
               ? strtoll(name + size, NULL, 10)
               : id;
}

int tar_unpack(const char *directory, int fd, struct tar_summary *ret, struct err *e)
{
    if (directory != NULL && chdir(directory) < 0)
        return err_errno(e, errno, "%s", directory);
    struct unpacker u = { .in = archive_read_new(),
                          .disk = directory != NULL ? archive_write_disk_new() : NULL,
                          .fd = fd,
                          .header = BUF_INIT(PAX_HEADER_BYTES_MAX),
                          .buffer = xcalloc(1, TAR_END_BYTES + TAR_BUFFER_BYTES) };
    json_t *labels = NULL;

    if (u.disk != NULL) { /* these cannot fail */
        (void)archive_write_disk_set_options(u.disk, EXTRACT_FLAGS);
        (void)archive_write_disk_set_user_lookup(u.disk, NULL, id_of_name, NULL);
        (void)archive_write_disk_set_group_lookup(u.disk, NULL, id_of_name, NULL);
    }
    int rc = unpack(&u, &labels, e);

    (void)archive_read_free(u.in);
    (void)archive_write_free(u.disk);
    buf_deinit(&u.header);
    free(u.buffer);
    if (rc < 0)
        json_decref(labels);
    else
        *ret = (struct tar_summary){ labels, u.size_bytes };
    return rc;
}
