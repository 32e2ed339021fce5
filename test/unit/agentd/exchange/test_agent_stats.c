/* agentd/exchange/core/stats: what a container's interfaces have carried, in the engine's figures.
 */
#include "agentd/exchange/core/stats.h"

#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

#define ID "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define HEAD                                                                                       \
    "Inter-|   Receive                                                |  Transmit\n"               \
    " face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs\n"
#define LINE "{\"read\":\"now\",\"memory_stats\":{\"limit\":18446744073709551615},\"id\":\"" ID "\""

static const struct {
    const char *line, *net_dev, *want;
} cases[] = {
    { LINE "}\n",
      HEAD "    lo:  5 5 0 0 0 0 0 0 5 5 0 0 0 0 0 0\n"
           "  eth0: 10 2 1 3 0 0 0 0 18446744073709551615 4 5 6 0 0 0 0\n"
           "a\"b: 1 1 0 0 0 0 0 0 1 1 0 0 0 0 0 0\n"
           "  eth1:7 1 0 0 0 0 0 0 8 1 0 0 0 0 0 0\n",
      LINE
      ",\"networks\":{\"eth0\":{\"rx_bytes\":10,\"rx_packets\":2,\"rx_errors\":1,"
      "\"rx_dropped\":3,\"tx_bytes\":18446744073709551615,\"tx_packets\":4,\"tx_errors\":5,"
      "\"tx_dropped\":6},\"eth1\":{\"rx_bytes\":7,\"rx_packets\":1,\"rx_errors\":0,"
      "\"rx_dropped\":0,\"tx_bytes\":8,\"tx_packets\":1,\"tx_errors\":0,\"tx_dropped\":0}}}\n" },
    { LINE "}\n", HEAD "    lo:  5 5 0 0 0 0 0 0 5 5 0 0 0 0 0 0\n", LINE "}\n" },
    { LINE "}", "", LINE "}" },
};

TEST_LOOP(interfaces_are_added, 0, sizeof(cases) / sizeof(*cases))
{
    CLEANUP_BUF struct buf out = BUF_INIT(4096);
    char id[CONTAINER_ID_CHARS + 1];

    ck_assert(stats_lacks_networks(cases[_i].line, id));
    ck_assert_str_eq(id, ID);
    ck_assert_int_eq(stats_append(&out, cases[_i].line, cases[_i].net_dev), 0);
    ck_assert_str_eq(buf_str(&out), cases[_i].want);
}

TEST(others_stay_as_they_are)
{
    char id[CONTAINER_ID_CHARS + 1];

    ck_assert(!stats_lacks_networks(LINE ",\"networks\":{\"eth0\":{}}}", id));
    ck_assert(!stats_lacks_networks("{\"message\":\"No such container\"}", id));
    ck_assert(!stats_lacks_networks("{\"id\":\"0123\"}", id));
    ck_assert(!stats_lacks_networks("", id));
}
