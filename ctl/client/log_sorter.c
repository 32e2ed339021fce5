#include "ctl/client/log_sorter.h"

#include <string.h>
#include <unistd.h>

#include "common/image/export.h"
#include "common/message.h"

enum { RUN_BYTES = 3 << 20, RUNS_MAX = 1024, CACHE_BYTES = 4096 };

/* The packed message follows it, in memory and in the file. */
struct record {
    int64_t key;
    uint32_t number, size;
};

struct run {
    struct record head;                    /* of its next line */
    uint64_t at, end, cache_at, cache_end; /* offsets in the file; `at` is just behind the head */
    uint8_t cache[CACHE_BYTES];
};

struct log_sorter {
    struct arena arena; /* of the records */
    struct record **records;
    size_t count, taken, bytes;
    bool in_order;
    struct export_spool file;
    struct run *runs[RUNS_MAX];
    size_t run_count;
};

struct log_sorter *log_sorter_new(void)
{
    struct log_sorter *s = xcalloc(1, sizeof(*s));

    s->file.fd = -1;
    return s;
}

void log_sorter_free(struct log_sorter *s)
{
    if (s == NULL)
        return;
    while (s->run_count > 0)
        free(s->runs[--s->run_count]);
    mem_cleanup_close(&s->file.fd);
    arena_deinit(&s->arena);
    free(s);
}

void log_sorter_add(struct log_sorter *s, int64_t key, const Skep__LogMessage *m)
{
    size_t size = skep__log_message__get_packed_size(m);
    struct record *r = arena_alloc(&s->arena, sizeof(*r) + size);

    *r = (struct record){ key, (uint32_t)s->count, (uint32_t)size };
    s->bytes += sizeof(*r) + skep__log_message__pack(m, (uint8_t *)(r + 1));
    s->in_order = s->count == 0 || (s->in_order && key >= s->records[s->count - 1]->key);
    LIST_ADD(&s->arena, s->count, s->records, r);
}

static int compare_records(const void *a, const void *b)
{
    const struct record *x = *(struct record *const *)a, *y = *(struct record *const *)b;

    return x->key != y->key ? (x->key > y->key ? 1 : -1) : (int)x->number - (int)y->number;
}

static void sort_records(struct log_sorter *s)
{
    if (!s->in_order && s->count > 0)
        qsort(s->records, s->count, sizeof(struct record *), compare_records);
    s->in_order = true;
}

int log_sorter_spill(struct log_sorter *s, struct err *e)
{
    const char *folder = getenv("TMPDIR");

    if (s->bytes < RUN_BYTES)
        return 0;
    if (s->run_count == RUNS_MAX)
        return err_set(e, ERR_TOO_BIG, "they are too many; ask for a shorter time");
    if (folder == NULL || folder[0] == '\0')
        folder = "/var/tmp"; /* /tmp may be in memory */
    CLEANUP_FREE char *all = xmalloc(s->bytes);

    sort_records(s);
    for (size_t i = 0, at = 0; i < s->count; at += sizeof(struct record) + s->records[i++]->size)
        memcpy(all + at, s->records[i], sizeof(struct record) + s->records[i]->size);
    if ((s->file.fd < 0 && export_spool_open(&s->file, folder, e) < 0) ||
        export_spool_write(&s->file, all, s->bytes, e) < 0)
        return err_set(e, ERR_IO, "%.100s is full or not writable; name another folder in TMPDIR",
                       folder);
    uint64_t start = s->run_count > 0 ? s->runs[s->run_count - 1]->end : 0;
    struct run *run = s->runs[s->run_count++] = xmalloc(sizeof(*run));

    *run = (struct run){ *s->records[0], .at = start + sizeof(run->head), .end = start + s->bytes };
    arena_reset(&s->arena);
    s->records = NULL;
    s->count = s->bytes = 0;
    return 0;
}

static bool read_run(int fd, struct run *r, void *to, size_t size)
{
    for (size_t done = 0, part; done < size; done += part, r->at += part) {
        if (r->at >= r->cache_end) {
            ssize_t got = pread(fd, r->cache, sizeof(r->cache), (off_t)r->at);

            if (got <= 0)
                return false;
            r->cache_at = r->at;
            r->cache_end = r->at + (uint64_t)got;
        }
        part = MIN(size - done, (size_t)(r->cache_end - r->at));
        memcpy((uint8_t *)to + done, r->cache + (r->at - r->cache_at), part);
    }
    return true;
}

int log_sorter_take(struct log_sorter *s, struct arena *a, Skep__LogMessage **ret, struct err *e)
{
    ProtobufCAllocator in_arena = message_arena_allocator(a);
    struct run *first = NULL;

    sort_records(s);
    for (size_t i = 0; i < s->run_count; i++) {
        if (s->runs[i]->at < s->runs[i]->end &&
            (first == NULL || s->runs[i]->head.key < first->head.key))
            first = s->runs[i];
    }
    const struct record *r = s->taken < s->count ? s->records[s->taken] : NULL;

    if (first == NULL || (r != NULL && r->key < first->head.key)) {
        s->taken++;
        *ret =
            r != NULL ? skep__log_message__unpack(&in_arena, r->size, (const void *)(r + 1)) : NULL;
        return 0;
    }
    size_t size = first->head.size;
    uint8_t *packed = arena_alloc(a, size);

    if (!read_run(s->file.fd, first, packed, size) ||
        (first->at < first->end && !read_run(s->file.fd, first, &first->head, sizeof(first->head))))
        return err_set(e, ERR_IO, "cannot read the sorted lines back from %.100s", s->file.folder);
    *ret = skep__log_message__unpack(&in_arena, size, packed);
    return 0;
}
