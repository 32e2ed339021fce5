/* managerd/consensus/replica/silence, with a real connection whose far end drops what arrives. */
#include "managerd/consensus/replica/silence.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/mem.h"
#include "test/lib/unit.h"

static void await_silence(struct silence *s, const char *host)
{
    for (unsigned tries = 0; silence_ms(s, host, clock_now_ms()) == 0; tries++) {
        ck_assert_msg(tries < 3000, "%s never counts as silent", host);
        (void)usleep(10 * 1000);
    }
}

TEST_LOOP(a_new_leader_believes_only_what_it_has_asked, 0, 2)
{
    NEEDS("root");
    const bool heals = _i == 1;
    /* The connection of an earlier run may linger, so each has an address of its own. */
    CLEANUP_FREE char *host =
        xasprintf("127.%d.%d.%d", 77 + _i, getpid() / 256 % 256, getpid() % 256);
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(host) };
    socklen_t size = sizeof(to);
    struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    const struct sock_fprog filter = { 1, &drop };
    CLEANUP_CLOSE int listener = socket(AF_INET, SOCK_STREAM, 0);
    CLEANUP_CLOSE int near = socket(AF_INET, SOCK_STREAM, 0);
    struct silence *s = silence_new();

    ck_assert(bind(listener, (struct sockaddr *)&to, size) == 0 && listen(listener, 1) == 0 &&
              getsockname(listener, (struct sockaddr *)&to, &size) == 0 &&
              connect(near, (struct sockaddr *)&to, size) == 0);
    CLEANUP_CLOSE int far = accept(listener, NULL, NULL);

    ck_assert_uint_eq(silence_ms(s, host, clock_now_ms()), 0);
    ck_assert_int_eq(setsockopt(far, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)), 0);
    ck_assert_int_eq(write(near, "?", 1), 1);
    await_silence(s, host);
    if (heals)
        ck_assert_int_eq(setsockopt(far, SOL_SOCKET, SO_DETACH_FILTER, &_i, sizeof(_i)), 0);
    silence_begin(s, clock_now_ms());
    if (heals)
        ck_assert_uint_eq(silence_ms(s, host, clock_now_ms()), 0);
    else
        await_silence(s, host);
    silence_free(s);
}
