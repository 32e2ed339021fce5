/* containerd's answers, and the record that decides which of its snapshots are removed. */
#include "agentd/images/sharing/internal.h"
#include "test/lib/unit.h"

#define HEADER "HTTP/2 200 \r\n\r\n"
#define SUCCESS HEADER "grpc-status: 0\r\n"

static int read_answer(const char *headers, const char *body, size_t size, struct buf *answer)
{
    const struct buf frames = { .data = (uint8_t *)body, .size = size };

    buf_clear(answer);
    return host_grpc_answer("List", headers, &frames, answer, NULL);
}

TEST(only_whole_plain_messages_are_joined)
{
    static const char stream[] = "\0\0\0\0\2ab\0\0\0\0\0\0\0\0\0\1c";
    CLEANUP_BUF struct buf answer = BUF_INIT(100);

    for (size_t size = 0; size < sizeof(stream); size++) {
        bool whole = size == 0 || size == 7 || size == 12 || size == 18;

        ck_assert_int_eq(read_answer(SUCCESS, stream, size, &answer), whole ? 0 : -ERR_PROTO);
    }
    ck_assert_str_eq(buf_str(&answer), "abc");
    ck_assert_int_eq(read_answer(SUCCESS, "\0\377\377\377\377a", 6, &answer), -ERR_PROTO);
    ck_assert_int_eq(read_answer(SUCCESS, "\1\0\0\0\1a", 6, &answer), -ERR_PROTO);
}

TEST(only_status_5_means_that_a_blob_is_lost)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(100);
    const char *quoted = HEADER "grpc-status: 15\r\ngrpc-message: grpc-status: 5\r\n";

    ck_assert_int_eq(read_answer(HEADER "grpc-status: 5\r\n", "", 0, &answer), -ERR_NOT_FOUND);
    ck_assert_int_eq(read_answer(quoted, "", 0, &answer), -ERR_IO);
    ck_assert_int_eq(read_answer(HEADER, "", 0, &answer), -ERR_IO);
}

TEST(a_snapshot_is_new_unless_its_name_and_time_are_on_record)
{
    struct sync_record r = { .former = "1.000000000 a\n2.000000000 gone\n3.000000000 c\n",
                             .now = BUF_INIT(1000) };

    ck_assert(sync_record_add(&r, (struct timespec){ 1, 1 }, "a"));
    ck_assert(sync_record_add(&r, (struct timespec){ 2, 0 }, "go"));
    ck_assert(!sync_record_add(&r, (struct timespec){ 3, 0 }, "c"));
    ck_assert_uint_eq(r.new_count, 2);
    buf_deinit(&r.now);
}
