#include "common/rpc/rpc.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "proto/ca.pb-c.h"
#include "test/lib/unit.h"

static int decode(const void *bytes, size_t size, const ProtobufCMessageDescriptor *type,
                  struct err *e)
{
    ProtobufCBinaryData data = { .len = size, .data = (uint8_t *)bytes };
    ProtobufCMessage *message = NULL;
    int rc = rpc_decode(&data, type, &message, e);

    ck_assert_int_eq(rc == 0, message != NULL);
    message_free(message);
    return rc;
}

#define BYTES(text) text, sizeof(text) - 1

/* proto/rpc.proto Request: 1 method, 2 deadline_ms, 3 cluster_id, 4 on_behalf_of, 5 request_id. */
static const struct decode_case {
    const char *why;
    const char *bytes;
    size_t size;
    const char *want; /* in the message; NULL = decodes */
} decode_cases[] = {
    { "nothing: all defaults", BYTES(""), NULL },
    { "one field", BYTES("\x08\x04"), NULL },
    { "a field of a later version", BYTES("\xa0\x06\x01\xaa\x06\x02xy"), NULL },
    { "UTF-8 of every length",
      BYTES("\x1a\x0a"
            "a\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"),
      NULL },
    { "a method of a later version", BYTES("\x08\xe7\x07"), NULL },
    { "unknown enum value", BYTES("\x08\x90\x4e"), "method: unknown value" },
    { "negative enum value", BYTES("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
      "method: unknown value" },
    { "varint of 11 bytes", BYTES("\x10\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01"),
      "deadline_ms: not a number" },
    { "varint beyond 64 bits", BYTES("\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02"),
      "deadline_ms: not a number" },
    { "tag 0", BYTES("\x00\x00"), "malformed" },
    { "tag beyond 29 bits", BYTES("\x80\x80\x80\x80\x80\x01\x00"), "malformed" },
    { "wire type 6", BYTES("\x0e\x00"), "of another type" },
    { "wire type 7 of an unknown field", BYTES("\xa7\x06\x00"), "malformed" },
    { "group", BYTES("\xa3\x06\xa4\x06"), "malformed" },
    { "bytes where a number belongs", BYTES("\x0a\x00"), "method: of another type" },
    { "number where bytes belong", BYTES("\x28\x00"), "request_id: of another type" },
    { "length beyond the end", BYTES("\x2a\x05xy"), "request_id: cut short" },
    { "length of 2^64 - 1", BYTES("\x2a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
      "request_id: cut short" },
    { "invalid UTF-8", BYTES("\x1a\x02\xc3\x28"), "cluster_id: not UTF-8 text" },
    { "overlong NUL", BYTES("\x1a\x02\xc0\x80"), "not UTF-8 text" },
    { "overlong slash", BYTES("\x1a\x03\xe0\x80\xaf"), "not UTF-8 text" },
    { "surrogate", BYTES("\x1a\x03\xed\xa0\x80"), "not UTF-8 text" },
    { "above U+10FFFF", BYTES("\x1a\x04\xf4\x90\x80\x80"), "not UTF-8 text" },
    { "cut in a character", BYTES("\x1a\x02\xe2\x82"), "not UTF-8 text" },
    { "embedded NUL",
      BYTES("\x1a\x03"
            "a\x00z"),
      "not UTF-8 text" },
    { "singular field twice", BYTES("\x10\x01\x10\x02"), "deadline_ms: given twice" },
    { "singular message twice", BYTES("\x22\x00\x22\x00"), "on_behalf_of: given twice" },
    { "error in a nested message", BYTES("\x22\x02\x0a\x05"), "Caller.node_id: cut short" },
    { "nested text", BYTES("\x22\x03\x0a\x01\x80"), "Caller.node_id: not UTF-8 text" },
};

TEST_LOOP(decodes_strictly, 0, ARRAY_LEN(decode_cases))
{
    const struct decode_case *c = &decode_cases[_i];
    struct err e = { 0 };
    int rc = decode(c->bytes, c->size, &skep__request__descriptor, &e);

    if (c->want == NULL) {
        ck_assert_msg(rc == 0, "%s: %s", c->why, e.message);
    } else {
        ck_assert_msg(rc == -ERR_PROTO, "%s: %d", c->why, rc);
        ck_assert_msg(strstr(e.message, c->want) != NULL, "%s: %s", c->why, e.message);
    }
}

/* A valid message cut anywhere decodes only where a field ends. */
TEST(truncation_is_found_everywhere)
{
    Skep__Request req = SKEP__REQUEST__INIT;
    Skep__Caller caller = SKEP__CALLER__INIT;
    uint8_t bytes[256], id[16] = { 0 };
    int whole = 0;

    req.method = SKEP__METHOD__METHOD_WATCH;
    req.deadline_ms = 30000;
    req.cluster_id = (char *)"cluster";
    caller.node_id = (char *)"node";
    caller.manager = true;
    req.on_behalf_of = &caller;
    req.request_id = (ProtobufCBinaryData){ .len = sizeof(id), .data = id };
    size_t size = skep__request__pack(&req, bytes);
    ck_assert_uint_lt(size, sizeof(bytes));
    for (size_t i = 0; i < size; i++)
        whole += decode(bytes, i, &skep__request__descriptor, NULL) == 0;
    ck_assert_int_eq(whole, 5); /* before each of the five fields */
    ck_assert_int_eq(decode(bytes, size, &skep__request__descriptor, NULL), 0);
}

/* protobuf-c notes fields down in pieces that double, and takes the memory for them from the same
 * block. */
TEST(any_number_of_fields_fits_its_block)
{
    Skep__EnrolResponse in = SKEP__ENROL_RESPONSE__INIT;
    Skep__ManagerAddress manager = SKEP__MANAGER_ADDRESS__INIT, *managers[2100];
    ProtobufCMessage *out;

    manager.address = (char *)"10.0.0.1:2377";
    for (size_t i = 0; i < ARRAY_LEN(managers); i++)
        managers[i] = &manager;
    in.managers = managers;
    for (; in.n_managers < ARRAY_LEN(managers); in.n_managers++) {
        ProtobufCBinaryData data = { .len = skep__enrol_response__get_packed_size(&in) };
        struct err e = { 0 };

        data.data = xmalloc(data.len);
        (void)skep__enrol_response__pack(&in, data.data);
        int rc = rpc_decode(&data, in.base.descriptor, &out, &e);
        ck_assert_msg(rc == 0, "%zu: %s", in.n_managers, e.message);
        ck_assert(message_equal(&in.base, out));
        message_free(out);
        free(data.data);
    }
}

/* Two bytes each become a message of many; the budget ends it. */
TEST(amplification_is_refused)
{
    size_t size = RPC_MESSAGE_BYTES_MAX;
    uint8_t *bytes = xmalloc(size + 1);
    struct err e = { 0 };

    for (size_t i = 0; i < size; i += 2) {
        bytes[i] = 0x2a; /* EnrolResponse.managers */
        bytes[i + 1] = 0;
    }
    ck_assert_int_eq(decode(bytes, size, &skep__enrol_response__descriptor, &e), -ERR_PROTO);
    ck_assert_msg(strstr(e.message, "too much") != NULL, "%s", e.message);
    ck_assert_int_eq(decode(bytes, 2000, &skep__enrol_response__descriptor, &e), 0);
    ck_assert_int_eq(decode(bytes, size + 1, &skep__enrol_response__descriptor, &e), -ERR_TOO_BIG);
    free(bytes);
}
