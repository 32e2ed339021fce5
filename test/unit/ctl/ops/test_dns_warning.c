/* When `cluster update` warns that DNS records lose their floating address. */
#include <string.h>

#include "ctl/ops/dns.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

TEST(only_an_address_that_ends_is_named)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;
    Skep__FloatingSettings next = SKEP__FLOATING_SETTINGS__INIT;

    spec_set_all(&cluster.base, &a, "floating[0].address=192.0.2.9 floating[1].address=fd00::9");
    ck_assert_ptr_null(dns_floating_warning(&a, &cluster, &next));
    spec_set(&cluster.base, &a, "dns.provider=ddns");
    ck_assert_ptr_nonnull(
        strstr(dns_floating_warning(&a, &cluster, &next), "192.0.2.9 and fd00::9"));
    spec_set_all(&next.base, &a, "addresses[0]=FD00:0::9 addresses[1]=192.0.2.10");
    ck_assert_ptr_nonnull(strstr(dns_floating_warning(&a, &cluster, &next), "holds 192.0.2.9 any"));
    spec_set(&next.base, &a, "addresses[1]=192.0.2.9");
    ck_assert_ptr_null(dns_floating_warning(&a, &cluster, &next));
}

TEST(a_restored_cluster_promises_no_change)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Cluster cluster = SKEP__CLUSTER__INIT;

    spec_set_all(&cluster.base, &a, "floating[0].address=192.0.2.9 dns.generation=1 generation=2");
    ck_assert_ptr_nonnull(strstr(dns_floating_warning(&a, &cluster, NULL), "--take-over"));
}
