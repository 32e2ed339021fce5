/* Tests UDP through published ports and virtual addresses, with nftables as the balancer. */
#include <unistd.h>

#include "test/lib/datagram_cases.h"
#include "test/lib/unit.h"

TEST_LOOP(case_of_all, 0, datagram_case_count)
{
    SKIP_UNLESS(geteuid() == 0, "it needs root");
    ck_assert(datagram_case_run(&datagram_cases[_i],
                                (struct datagram_setup){ .balancer = NET_BALANCER_NFT }));
}
