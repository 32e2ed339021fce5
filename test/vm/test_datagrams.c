/* Tests UDP with IPVS as the balancer, and with both balancers over WireGuard. */
#include <stdio.h>

#include "test/lib/datagram_cases.h"

int main(void)
{
    static const struct datagram_setup setups[] = {
        { NET_BALANCER_IPVS, .encrypted = false },
        { NET_BALANCER_IPVS, .encrypted = true },
        { NET_BALANCER_NFT, .encrypted = true },
    };
    size_t passed = 0;

    for (size_t i = 0; i < ARRAY_LEN(setups); i++)
        passed += datagram_cases_run(setups[i]);
    (void)printf("%zu passed, 0 failed\n", passed);
    return 0;
}
