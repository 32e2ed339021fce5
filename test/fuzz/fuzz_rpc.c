/* Decoding of requests and answers (common/rpc/rpc.h): nothing crashes, memory stays within the
 * budget, and what decodes is equal to what protobuf-c makes of it alone, and to what its own bytes
 * decode to. The first two bytes choose the type. */
#include <string.h>

#include "common/assert.h"
#include "common/mem.h"
#include "common/message.h"
#include "common/rpc/rpc.h"
#include "proto/methods.h"
#include "proto/objects.pb-c.h"
#include "proto/raft.pb-c.h"
#include "proto/requests.pb-c.h"
#include "proto/volume_pages.pb-c.h"

/* The messages that no row of proto/methods.h names. New ones go to the end. */
static const ProtobufCMessageDescriptor *const others[] = {
    PB(image_offer),
    PB(image_want),
    PB(image_received),
    PB(exchange_request),
    PB(exchange_attend_response),
    PB(exchange_read_response),
    PB(exchange_write_response),
    PB(exchange_close_response),
    PB(transaction),
    PB(raft_message),
    PB(raft_snapshot_meta),
    PB(raft_snapshot_chunk),
    PB(request),
    PB(response),
    PB(snapshot_record),
    PB(raft_snapshot_chunk_reply),
    PB(volume_pass),
    PB(volume_listing),
    PB(device_request),
    PB(logged_request),
    PB(floating_report),
    PB(volume_pages_request),
    PB(volume_page_sums),
    PB(volume_pages),
};

#define ROW(name, request, answer, ...) [SKEP__METHOD__METHOD_##name] = { request, answer },
static const ProtobufCMessageDescriptor *const methods[][2] = { ALL_METHODS(ROW) };

enum { CHOICE_BYTES = 2, REQUEST = 0, ANSWER = 1, OTHER = 2 };

/* The two lowest bits choose the list, and the others a method or one of the other messages. */
static const ProtobufCMessageDescriptor *type_of(size_t choice)
{
    size_t list = choice & 3, index = choice >> 2;

    if (list == REQUEST || list == ANSWER)
        return index < ARRAY_LEN(methods) ? methods[index][list] : NULL;
    return list == OTHER && index < ARRAY_LEN(others) ? others[index] : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ProtobufCMessage *message, *again;
    struct err e;

    const ProtobufCMessageDescriptor *type =
        size >= CHOICE_BYTES ? type_of(data[0] | (size_t)data[1] << 8) : NULL;

    if (type == NULL)
        return 0;
    ProtobufCBinaryData body = { .len = size - CHOICE_BYTES,
                                 .data = (uint8_t *)data + CHOICE_BYTES };
    if (rpc_decode(&body, type, &message, &e) < 0) {
        ASSERT(e.code == ERR_PROTO || e.code == ERR_TOO_BIG);
        ASSERT(e.message[0] != '\0');
        return 0;
    }
    ProtobufCMessage *plain = protobuf_c_message_unpack(type, NULL, body.len, body.data);
    ASSERT(message_equal(message, plain));
    protobuf_c_message_free_unpacked(plain, NULL);
    body.len = protobuf_c_message_get_packed_size(message);
    body.data = xmalloc(body.len);
    ASSERT(protobuf_c_message_pack(message, body.data) == body.len);
    if (rpc_decode(&body, type, &again, &e) == 0) {
        ASSERT(message_equal(message, again));
        message_free(again);
    } else { /* fields that came twice are packed once: less to read, and less memory for it */
        ASSERT(body.len < size - CHOICE_BYTES && strstr(e.message, "too much in it") != NULL);
    }
    message_free(message);
    free(body.data);
    return 0;
}
