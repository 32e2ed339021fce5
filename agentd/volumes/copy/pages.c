#include "agentd/volumes/copy/pages.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/fd.h"
#include "common/random.h"
#include "proto/volume_pages.pb-c.h"

enum {
    /* These two are part of the protocol. A part takes one round trip. */
    PAGE_BYTES = 8192,
    PART_PAGES = 16384,
    PART_BYTES = PART_PAGES * PAGE_BYTES,
    CHUNK_PAGES = 16, /* are read or sent at once */
    CHUNK_BYTES = CHUNK_PAGES * PAGE_BYTES,
    /* Smaller files are not worth a round trip each, which rsync does not need. */
    FILE_BYTES_MIN = 8 << 20,
    /* More changed pages in a row are new or shifted data, which rsync compresses or finds. */
    RUN_PAGES_MAX = (16 << 20) / PAGE_BYTES,
};

/* One host's view of a part of a file. */
struct part {
    struct volumes_job *job;
    int peer_fd, fd;
    uint64_t offset;
    uint64_t seed;
    bool failed; /* the file is left to rsync, but the messages of this part still follow */
    size_t count;
    XXH128_canonical_t pages[PART_PAGES];
    uint8_t chunk[CHUNK_BYTES];
};

static void free_message(ProtobufCMessage **m)
{
    if (*m != NULL)
        protobuf_c_message_free_unpacked(*m, NULL);
}
#define CLEANUP_UNPACKED __attribute__((cleanup(free_message)))

static void free_part(struct part **p)
{
    mem_cleanup_close(&(*p)->fd);
    free(*p);
}
#define CLEANUP_PART __attribute__((cleanup(free_part)))

/* Takes fd, which may be -1. */
static struct part *part_new(struct volumes_job *job, int peer_fd, int fd, uint64_t seed)
{
    struct part *p = xcalloc(1, sizeof(*p));

    p->job = job;
    p->peer_fd = peer_fd;
    p->fd = fd;
    p->seed = seed;
    p->failed = fd < 0;
    return p;
}

/* rsync trusts the same hash, XXH128. The seed is new for each file, so that no collision lasts. */
static XXH128_canonical_t fingerprint_of(const struct part *p, const void *mem, size_t size)
{
    XXH128_canonical_t result;

    XXH128_canonicalFromHash(&result, XXH3_128bits_withSeed(mem, size, p->seed));
    return result;
}

/* Returns how many bytes of a file of this size lie in the part. */
static size_t part_bytes(const struct part *p, uint64_t size)
{
    return size > p->offset ? (size_t)MIN(size - p->offset, (uint64_t)PART_BYTES) : 0;
}

static size_t pages_in(size_t bytes)
{
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
}

/* Computes the fingerprints of the part, in a file of this size. */
static int part_read(struct part *p, uint64_t size, struct err *e)
{
    const size_t bytes = part_bytes(p, size);
    int rc = 0;

    p->count = 0;
    for (size_t at = 0; rc == 0 && !p->failed && at < bytes; at += CHUNK_BYTES) {
        size_t n = MIN(bytes - at, (size_t)CHUNK_BYTES);

        p->failed = pread(p->fd, p->chunk, n, (off_t)(p->offset + at)) != (ssize_t)n;
        for (size_t i = 0; i < n; i += PAGE_BYTES)
            p->pages[p->count++] = fingerprint_of(p, p->chunk + i, MIN(n - i, (size_t)PAGE_BYTES));
        rc = job_check(p->job, e);
    }
    return rc;
}

static XXH128_canonical_t part_digest(const struct part *p)
{
    return fingerprint_of(p, p->pages, p->count * sizeof(p->pages[0]));
}

static int invalid(struct err *e)
{
    return err_set(e, ERR_PROTO, "the other node sent an invalid message");
}

/* ---- the source ---- */

/* Opens a regular file. A peer chose the path and a container made the files, so no name may lead
 * up, along a link or into another file system. */
static int open_below(const char *folder, const ProtobufCBinaryData *path, struct stat *ret)
{
    CLEANUP_FREE char *names = xstrndup((const char *)path->data, path->len);
    CLEANUP_CLOSE int fd = open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    struct stat top;
    char *rest = NULL;

    if (fd < 0 || fstat(fd, &top) < 0)
        return -1;
    for (char *name = strtok_r(names, "/", &rest); name != NULL;
         name = strtok_r(NULL, "/", &rest)) {
        CLEANUP_CLOSE int parent_fd = fd;

        fd =
            strcmp(name, "..") != 0 ? openat(parent_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;
        if (fd < 0)
            return -1;
    }
    if (fstat(fd, ret) < 0 || !S_ISREG(ret->st_mode) || ret->st_dev != top.st_dev)
        return -1;
    CLEANUP_FREE char *opened = fd_path(fd);

    return open(opened, O_RDONLY | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
}

static bool differs(const struct part *p, size_t page, const ProtobufCBinaryData *theirs)
{
    const size_t size = sizeof(p->pages[0]);

    return page >= theirs->len / size ||
           memcmp(&p->pages[page], theirs->data + page * size, size) != 0;
}

static bool has_long_run(const struct part *p, const ProtobufCBinaryData *theirs)
{
    size_t run = 0;

    for (size_t page = 0; page < p->count && run <= RUN_PAGES_MAX; page++)
        run = differs(p, page, theirs) ? run + 1 : 0;
    return run > RUN_PAGES_MAX;
}

static int send_pages(struct part *p, const struct stat *st, const ProtobufCBinaryData *theirs,
                      struct err *e)
{
    uint32_t numbers[CHUNK_PAGES];
    Skep__VolumePages m = SKEP__VOLUME_PAGES__INIT;
    XXH128_canonical_t digest;

    m.numbers = numbers;
    m.data.data = p->chunk;
    p->failed |= has_long_run(p, theirs);
    for (size_t page = 0; page < p->count && !p->failed; page++) {
        if (!differs(p, page, theirs))
            continue;
        size_t at = page * PAGE_BYTES;
        size_t n = MIN(part_bytes(p, (uint64_t)st->st_size) - at, (size_t)PAGE_BYTES);

        p->failed = pread(p->fd, p->chunk + m.data.len, n, (off_t)(p->offset + at)) != (ssize_t)n;
        numbers[m.n_numbers++] = (uint32_t)page;
        m.data.len += n;
        if (m.n_numbers < CHUNK_PAGES)
            continue;
        int rc = job_send(p->job, p->peer_fd, &m.base, e);
        if (rc < 0)
            return rc;
        m.n_numbers = m.data.len = 0;
    }
    m.last = true;
    if (!p->failed) {
        digest = part_digest(p);
        m.digest = (ProtobufCBinaryData){ .len = sizeof(digest), .data = digest.digest };
        m.size_bytes = (uint64_t)st->st_size;
        m.modified_s = st->st_mtim.tv_sec;
        m.modified_ns = (uint32_t)st->st_mtim.tv_nsec;
    }
    return job_send(p->job, p->peer_fd, &m.base, e);
}

static int serve_part(struct volumes_job *job, int fd, const char *folder,
                      const Skep__VolumePagesRequest *request, struct err *e)
{
    struct stat st = { 0 };
    CLEANUP_PART struct part *p =
        part_new(job, fd, open_below(folder, &request->path, &st), request->seed);

    p->offset = request->offset;
    int rc = part_read(p, (uint64_t)st.st_size, e);
    if (rc < 0)
        return rc;
    CLEANUP_UNPACKED ProtobufCMessage *sums =
        job_receive(job, fd, &skep__volume_page_sums__descriptor, e);

    return sums != NULL ? send_pages(p, &st, &((Skep__VolumePageSums *)sums)->fingerprints, e)
                        : -e->code;
}

int pages_serve(struct volumes_job *job, int fd, const char *folder, struct err *e)
{
    for (;;) {
        CLEANUP_UNPACKED ProtobufCMessage *m =
            job_receive(job, fd, &skep__volume_pages_request__descriptor, e);
        const Skep__VolumePagesRequest *request = (Skep__VolumePagesRequest *)m;

        if (m == NULL || request->path.len == 0)
            return m == NULL ? -e->code : 0;
        int rc = serve_part(job, fd, folder, request, e);
        if (rc < 0)
            return rc;
    }
}

/* ---- the target ---- */

static bool make_hole(int fd, const uint8_t *data, size_t size, off_t at)
{
    return data[0] == 0 && memcmp(data, data + 1, size - 1) == 0 &&
           fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, (off_t)size) == 0;
}

static int write_pages(struct part *p, const Skep__VolumePages *m, bool sparse, struct err *e)
{
    if (m->n_numbers != pages_in(m->data.len))
        return invalid(e);
    for (size_t i = 0; i < m->n_numbers && !p->failed; i++) {
        const uint8_t *data = m->data.data + i * PAGE_BYTES;
        size_t n = MIN(m->data.len - i * PAGE_BYTES, (size_t)PAGE_BYTES);
        off_t at = (off_t)(p->offset + (uint64_t)m->numbers[i] * PAGE_BYTES);

        if (m->numbers[i] >= PART_PAGES)
            return invalid(e);
        p->failed =
            !(sparse && make_hole(p->fd, data, n, at)) && pwrite(p->fd, data, n, at) != (ssize_t)n;
        p->pages[m->numbers[i]] = fingerprint_of(p, data, n);
    }
    return 0;
}

/* The source's file as its first part describes it. rsync notices if it changes afterwards. */
struct wanted {
    uint64_t size;
    struct timespec modified;
};

static void verify(struct part *p, const Skep__VolumePages *last, struct wanted *w)
{
    if (p->offset == 0)
        *w = (struct wanted){ last->size_bytes, { last->modified_s, last->modified_ns } };
    p->count = pages_in(part_bytes(p, w->size));
    const XXH128_canonical_t digest = part_digest(p);

    p->failed |= last->digest.len != sizeof(digest) ||
                 memcmp(last->digest.data, &digest, sizeof(digest)) != 0;
    /* The disk writes while the next part is read. The pass waits for it at its end. */
    (void)sync_file_range(p->fd, (off_t)p->offset, PART_BYTES, SYNC_FILE_RANGE_WRITE);
}

static int receive_part(struct part *p, bool sparse, struct wanted *w, struct err *e)
{
    Skep__VolumePageSums sums = SKEP__VOLUME_PAGE_SUMS__INIT;

    sums.fingerprints =
        (ProtobufCBinaryData){ .len = p->count * sizeof(p->pages[0]), .data = (uint8_t *)p->pages };
    int rc = job_send(p->job, p->peer_fd, &sums.base, e);

    for (bool last = false; rc == 0 && !last;) {
        CLEANUP_UNPACKED ProtobufCMessage *m =
            job_receive(p->job, p->peer_fd, &skep__volume_pages__descriptor, e);
        const Skep__VolumePages *pages = (Skep__VolumePages *)m;

        if (m == NULL)
            return -e->code;
        rc = write_pages(p, pages, sparse, e);
        last = pages->last;
        if (last)
            verify(p, pages, w);
    }
    return rc;
}

int pages_fetch(const struct pages_source *source, const struct tree_entry *f, struct err *e)
{
    Skep__VolumePagesRequest request = SKEP__VOLUME_PAGES_REQUEST__INIT;
    struct wanted w = { 0 };
    struct stat st;
    int rc = 0;

    /* Writing in place would also change names that the source no longer links. */
    if (fstatat(f->dir_fd, f->name, &st, AT_SYMLINK_NOFOLLOW) < 0 || st.st_size < FILE_BYTES_MIN ||
        st.st_nlink > 1)
        return 0;
    request.seed = random_u64();
    CLEANUP_FREE char *path = tree_path(f);
    CLEANUP_PART struct part *p =
        part_new(source->job, source->fd,
                 openat(f->dir_fd, f->name, O_RDWR | O_NOFOLLOW | O_CLOEXEC), request.seed);

    request.path = (ProtobufCBinaryData){ .len = strlen(path), .data = (uint8_t *)path };
    for (; rc == 0 && !p->failed && (p->offset == 0 || p->offset < w.size);
         p->offset += PART_BYTES) {
        request.offset = p->offset;
        rc = job_send(p->job, p->peer_fd, &request.base, e);
        if (rc == 0)
            rc = part_read(p, (uint64_t)st.st_size, e);
        if (rc == 0)
            rc = receive_part(p, source->sparse, &w, e);
    }
    if (rc < 0 || p->failed)
        return rc;
    const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, w.modified };

    return ftruncate(p->fd, (off_t)w.size) == 0 && futimens(p->fd, times) == 0;
}

int pages_end(const struct pages_source *source, struct err *e)
{
    const Skep__VolumePagesRequest request = SKEP__VOLUME_PAGES_REQUEST__INIT;

    return job_send(source->job, source->fd, &request.base, e);
}
