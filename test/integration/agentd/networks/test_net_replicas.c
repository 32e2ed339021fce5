/* Tests the addresses of replicas in the kernel, with nftables as the balancer. */
#include <unistd.h>

#include "test/lib/replica_cases.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft");

TEST_LOOP(case_of_all, 0, replica_case_count)
{
    ck_assert(replica_case_run(&replica_cases[_i], NET_BALANCER_NFT));
}
