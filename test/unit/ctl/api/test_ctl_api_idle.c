/* ctl/api/http/idle_tracker.h: connections that do not come to a request are ended, others are not.
 */
#include "ctl/api/http/idle_tracker.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/text.h"
#include "test/lib/unit.h"

enum { NOW = 1000 };

static bool is_open(int fd)
{
    char byte;

    return recv(fd, &byte, 1, MSG_DONTWAIT) < 0; /* nothing to read, and no end */
}

TEST(only_late_ones_are_ended)
{
    enum { LATE, SERVED, FRESH, COUNT };
    int64_t end = NOW + IDLE_REQUEST_S_MAX * TEXT_NS_PER_S;
    struct idle_entry *visits[COUNT];
    int pairs[COUNT][2];

    for (int i = 0; i < COUNT; i++) {
        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pairs[i]), 0);
        visits[i] = idle_entry_new(NULL, pairs[i][0], NOW);
    }
    idle_entry_waits(visits[SERVED], 0);
    idle_entry_waits(visits[FRESH], NOW + 1);
    ck_assert_uint_eq(idle_tracker_end_late(end - 1), 0);
    ck_assert_uint_eq(idle_tracker_end_late(end), 1);
    ck_assert_uint_eq(idle_tracker_end_late(end), 0); /* counted once */
    for (int i = 0; i < COUNT; i++) {
        ck_assert_int_eq(is_open(pairs[i][1]), i != LATE);
        idle_entry_free(visits[i]);
        (void)close(pairs[i][0]);
        (void)close(pairs[i][1]);
    }
}

TEST(a_full_door_sends_away_who_has_waited_longest)
{
    enum { SERVED, OLD, NEW, ELSEWHERE, COUNT };
    static const char door;
    struct idle_entry *visits[COUNT];
    int pairs[COUNT][2];

    for (int i = 0; i < COUNT; i++) {
        ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pairs[i]), 0);
        visits[i] = idle_entry_new(i == ELSEWHERE ? NULL : &door, pairs[i][0],
                                   i == ELSEWHERE ? 1 : NOW + i);
    }
    idle_entry_waits(visits[SERVED], 0);
    ck_assert(idle_tracker_make_room(&door));
    for (int i = 0; i < COUNT; i++)
        ck_assert_int_eq(is_open(pairs[i][1]), i != OLD);
    ck_assert(idle_tracker_make_room(&door));
    ck_assert(!idle_tracker_make_room(&door));
    for (int i = 0; i < COUNT; i++) {
        idle_entry_free(visits[i]);
        (void)close(pairs[i][0]);
        (void)close(pairs[i][1]);
    }
}
