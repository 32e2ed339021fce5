/* Raft's codec (managerd/consensus/raft/codec.h), for what other members send and what the disk
 * holds: nothing crashes, and what is accepted is packed and accepted again as the same. The first
 * byte chooses the kind. */
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"
#include "managerd/consensus/raft/codec.h"

enum { PACKED_BYTES_MAX = 1 << 20 };

/* Unpacks and packs again; -ERR_* when it is refused. */
typedef int again_fn(const uint8_t *mem, size_t size, struct buf *b, struct err *e);

static int message_again(const uint8_t *mem, size_t size, struct buf *b, struct err *e)
{
    struct raft_message *m = NULL;
    int rc = raft_message_unpack(mem, size, &m, e);

    if (rc < 0)
        return rc;
    ASSERT(raft_message_check(m, NULL) == 0);
    ASSERT(raft_message_pack(m, b) == 0);
    raft_message_free(m);
    return 0;
}

static int config_again(const uint8_t *mem, size_t size, struct buf *b, struct err *e)
{
    struct raft_config config;
    int rc = raft_config_unpack(mem, size, &config, e);

    return rc < 0 ? rc : raft_config_pack(&config, b);
}

static int meta_again(const uint8_t *mem, size_t size, struct buf *b, struct err *e)
{
    struct raft_snapshot_meta meta;
    int rc = raft_snapshot_meta_unpack(mem, size, &meta, e);

    return rc < 0 ? rc : raft_snapshot_meta_pack(&meta, b);
}

static again_fn *const kinds[] = { message_again, config_again, meta_again };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_BUF struct buf first = BUF_INIT(PACKED_BYTES_MAX), second = BUF_INIT(PACKED_BYTES_MAX);
    struct err e = { 0 };

    if (size == 0 || data[0] >= ARRAY_LEN(kinds))
        return 0;
    if (kinds[data[0]](data + 1, size - 1, &first, &e) < 0) {
        ASSERT(e.message[0] != '\0');
        return 0;
    }
    ASSERT(kinds[data[0]](first.data, first.size, &second, &e) == 0);
    ASSERT(second.size == first.size);
    ASSERT(first.size == 0 || memcmp(first.data, second.data, first.size) == 0);
    return 0;
}
