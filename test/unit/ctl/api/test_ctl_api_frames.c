/* The frames of exec and attach output (ctl/api/http/frames.h). */
#include "ctl/api/http/frames.h"

#include <stdlib.h>

#include "common/mem.h"
#include "test/lib/unit.h"

TEST(only_whole_frames_are_sent_on)
{
    static const uint8_t data[] = { 1, 0, 0, 0, 0, 0, 0, 2, 'a', 'b', 2, 0, 0, 0, 0, 0, 0, 1, 'c' };
    bool raw = false;

    for (size_t size = 0; size <= sizeof(data); size++)
        ck_assert_uint_eq(frames_whole(data, size, &raw), size == sizeof(data) ? size
                                                          : size >= 10         ? 10
                                                                               : 0);
    ck_assert(!raw);
}

static const struct {
    uint8_t data[FRAME_HEAD_BYTES];
    size_t size;
} others[] = {
    { "$ ", 2 },                       /* a terminal */
    { { 1, 'a' }, 2 },                 /* a terminal that begins with a control character */
    { { 0, 0, 6, 4 }, 4 },             /* HTTP/2 */
    { { 1, 0, 0, 0, 0, 2, 0, 0 }, 8 }, /* a frame that no buffer holds */
};

TEST_LOOP(other_streams_are_never_held_up, 0, ARRAY_LEN(others))
{
    bool raw = false;

    ck_assert_uint_eq(frames_whole(others[_i].data, others[_i].size, &raw), others[_i].size);
    ck_assert(raw);
    ck_assert_uint_eq(frames_whole((const uint8_t[]){ 1 }, 1, &raw), 1);
}

TEST(an_error_is_a_frame_of_stream_3)
{
    static uint8_t frame[FRAME_BYTES_MAX];

    ck_assert_uint_eq(frames_error("gone", frame), 12);
    ck_assert_mem_eq(frame, "\3\0\0\0\0\0\0\4gone", 12);
}
