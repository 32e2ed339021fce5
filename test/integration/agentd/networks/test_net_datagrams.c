/* Tests UDP through published ports and virtual addresses, with nftables as the balancer. */
#include <unistd.h>

#include "test/lib/datagram_cases.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft");

TEST(all_cases)
{
    ck_assert_uint_gt(datagram_cases_run((struct datagram_setup){ .balancer = NET_BALANCER_NFT }),
                      0);
}
