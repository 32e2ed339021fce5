#include "common/model/record_digest.h"

#include <stdlib.h>

#include "common/hash.h"
#include "common/mem.h"

enum { USUAL_BYTES = 1024 };

uint64_t record_digest(const ProtobufCMessage *m)
{
    uint8_t usual[USUAL_BYTES];
    size_t size = protobuf_c_message_get_packed_size(m);
    uint8_t *mem = size <= sizeof(usual) ? usual : xmalloc(size);

    (void)protobuf_c_message_pack(m, mem); /* returns size */
    uint64_t digest = hash_bytes(mem, size, hash_str(m->descriptor->name, 0));
    if (mem != usual)
        free(mem);
    return digest;
}
