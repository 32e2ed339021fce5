/* Tests UDP through published ports and virtual addresses, with nftables as the balancer. */
#include <unistd.h>

#include "test/lib/datagram_cases.h"
#include "test/lib/unit.h"

TEST(all_cases)
{
    SKIP_UNLESS(geteuid() == 0, "it needs root");
    ck_assert_uint_gt(datagram_cases_run((struct datagram_setup){ .balancer = NET_BALANCER_NFT }),
                      0);
}
