/* An extended header is a block of type 'x', followed by records of the form "LENGTH KEY=VALUE\n".
 * The length is that of the whole record. */
#include "agentd/volumes/tar/pax.h"

#include <stdio.h>
#include <string.h>

#include "common/mem.h"

#define PATH_KEY " path="
#define SPARSE_NAME_KEY " GNU.sparse.name="

enum {
    BLOCK_BYTES = 512,
    MODE_AT = 100,
    SIZE_AT = 124,
    SIZE_BYTES = 12,
    CHECKSUM_AT = 148,
    CHECKSUM_BYTES = 8,
    TYPE_AT = 156,
};

struct record { /* positions in the header */
    size_t start, value, end;
};

size_t pax_padded(size_t size)
{
    return (size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

/* Returns where the records end, or 0 if there is no complete extended header. */
static size_t records_end(const struct buf *header)
{
    if (header->size < BLOCK_BYTES || header->data[TYPE_AT] != 'x')
        return 0;
    size_t size = strtoul(buf_str(header) + SIZE_AT, NULL, 8);

    return size < header->size && pax_padded(size) <= header->size - BLOCK_BYTES
               ? BLOCK_BYTES + size
               : 0;
}

static bool find_record(const struct buf *header, const char *key, struct record *ret)
{
    const char *text = buf_str(header);

    for (size_t at = BLOCK_BYTES, end = records_end(header); at < end;) {
        char *rest = NULL;
        size_t size = strtoul(text + at, &rest, 10);
        size_t value = (size_t)(rest - text) + strlen(key);

        if (size > end - at || rest >= text + at + size)
            return false;
        if (value < at + size && strncmp(rest, key, strlen(key)) == 0) {
            *ret = (struct record){ at, value, at + size };
            return true;
        }
        at += size;
    }
    return false;
}

char *pax_sparse_path(const struct buf *header)
{
    struct record r;

    if (!find_record(header, SPARSE_NAME_KEY, &r) || !find_record(header, PATH_KEY, &r))
        return NULL;
    return xasprintf("%.*s", (int)(r.end - r.value - 1), buf_str(header) + r.value);
}

int pax_permissions(const struct buf *header)
{
    const size_t next = pax_padded(records_end(header));

    if (next == 0 || header->size - next < BLOCK_BYTES)
        return -1;
    return (int)(strtoul(buf_str(header) + next + MODE_AT, NULL, 8) & 07777);
}

static bool append_record(struct buf *b, const char *key, const char *value)
{
    size_t rest = strlen(key) + strlen(value) + 1, size = rest;

    while (size < rest + (size_t)snprintf(NULL, 0, "%zu", size))
        size++;
    return buf_printf(b, "%zu%s%s\n", size, key, value) == 0;
}

static void set_size(uint8_t block[BLOCK_BYTES], uint32_t size)
{
    unsigned sum = 0;

    (void)snprintf((char *)block + SIZE_AT, SIZE_BYTES, "%011o", size);
    memset(block + CHECKSUM_AT, ' ', CHECKSUM_BYTES);
    for (size_t i = 0; i < BLOCK_BYTES; i++)
        sum += block[i];
    (void)snprintf((char *)block + CHECKSUM_AT, CHECKSUM_BYTES, "%06o", sum);
}

bool pax_correct_sparse_name(struct buf *header)
{
    static const uint8_t zeros[BLOCK_BYTES];
    CLEANUP_FREE char *path = pax_sparse_path(header);
    struct record name;

    if (path == NULL || !find_record(header, SPARSE_NAME_KEY, &name))
        return true;
    size_t end = records_end(header), next = pax_padded(end);
    CLEANUP_BUF struct buf former = *header;

    buf_init(header, former.size_max);
    if (buf_append(header, former.data, name.start) < 0 ||
        !append_record(header, SPARSE_NAME_KEY, path) ||
        buf_append(header, former.data + name.end, end - name.end) < 0)
        return false;
    set_size(header->data, (uint32_t)(header->size - BLOCK_BYTES));
    return buf_append(header, zeros, pax_padded(header->size) - header->size) == 0 &&
           buf_append(header, former.data + next, former.size - next) == 0;
}
