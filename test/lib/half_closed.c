#include "test/lib/half_closed.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "test/lib/expect.h"

/* Connection tracking and IPVS tell how many seconds are left. Waits for what is only under way. */
static void want_remembered(void)
{
    EXPECT(access("/proc/net/nf_conntrack", R_OK) == 0, "%s", "the kernel lists no connections");
    netrig_shell("for try in $(seq 600); do\n"
                 "short=$(for n in /run/netns/*; do nsenter --net=$n "
                 "cat /proc/net/nf_conntrack /proc/net/ip_vs_conn 2>/dev/null || :; done |"
                 "grep -v -e TIME_WAIT -e 'CLOSE ' |"
                 "awk '$3 == \"tcp\" && $5 < 7200 || $1 == \"TCP\" && $9 < 7200')\n"
                 "[ -n \"$short\" ] || exit 0; sleep 0.1; done; echo \"$short\" >&2; exit 1");
}

static void wait_for_server(struct netrig *r)
{
    for (int i = 0; i < 6000 && !netrig_late(r, NULL); i++)
        (void)usleep(10000);
    EXPECT(netrig_late(r, NULL), "%s", "the server has not seen the end of the request");
}

void half_closed(struct netrig *r, struct netrig_call call)
{
    char text[NETRIG_TEXT];
    int fd, rc;

    fd = netrig_connect(r, call);
    EXPECT(fd >= 0 && netrig_talk(fd, NULL, text) == 0, "no greeting: %d", fd);
    EXPECT(send(fd, "late\n", 5, MSG_NOSIGNAL) == 5, "%s", strerror(errno));
    EXPECT(shutdown(fd, SHUT_WR) == 0, "%s", strerror(errno));
    wait_for_server(r);
    want_remembered();
    EXPECT(netrig_late(r, "done\n"), "%s", strerror(errno));
    rc = netrig_talk(fd, NULL, text);
    EXPECT(rc == 0 && strcmp(text, "done") == 0, "answer: %d %s", rc, text);
    close(fd);

    fd = netrig_connect(r, call);
    EXPECT(fd >= 0 && netrig_talk(fd, NULL, text) == 0, "no greeting: %d", fd);
    rc = netrig_talk(fd, "half\n", text);
    EXPECT(rc == -EPIPE, "the server's side is open: %d", rc);
    want_remembered();
    EXPECT(send(fd, "late\n", 5, MSG_NOSIGNAL) == 5, "%s", strerror(errno));
    EXPECT(shutdown(fd, SHUT_WR) == 0, "%s", strerror(errno));
    wait_for_server(r);
    (void)netrig_late(r, ""); /* ends it; there is nothing to be sent */
    close(fd);
}
