/* Encrypted networks behind stateful firewalls, with a real WireGuard. Host 1 has no task and sends
 * to the task of host 2, as a node of the routing mesh does. */
#include <stdio.h>
#include <string.h>

#include "agentd/networks/overlay/net_internal.h"
#include "test/lib/expect.h"
#include "test/lib/nethosts.h"

enum { HOSTS = 2 };

static struct nethosts h;
static int passed;

static void protect(unsigned host, const char *ports)
{
    EXPECT(netns_sh(h.hosts[host - 1].ns,
                    "nft 'table inet t; delete table inet t; table inet t { chain c { "
                    "type filter hook input priority 0; policy drop; "
                    "ct state established,related accept; udp dport { %s } accept; }; }'",
                    ports) == 0,
           "%s", ports);
}

static void apply(int first_port)
{
    nethosts_apply(&h, arena_printf(&h.arena,
                                    "network n1 in 10.10.1.0/24 vni=4097 mtu=1370 ingress "
                                    "encrypted ports=%d key=1/7 send=1\n"
                                    "peer m1 one 192.168.77.1 n1=10.10.1.3/24\n"
                                    "peer m2 two 192.168.77.2 n1=10.10.1.4/24\n"
                                    "endpoint t2 b - m2 UP n1=10.10.1.6/24\ncomplete",
                                    first_port));
}

static bool is_answered(void *ctx)
{
    const struct paths *p = &h.hosts[0].net->networks[0]->paths;

    (void)ctx;
    return p->count == 1 && p->items[0].answers == PATHS_ANSWERS && !p->items[0].silent;
}

/* Checks both hosts at once. Only host 2 may have findings. */
static void expect_findings(const char *wanted)
{
    for (unsigned i = 0; i < HOSTS; i++)
        net_test_ports(h.hosts[i].net, &(struct net_listeners){ 0 });
    const char *two = nethost_check(&h, 2, 0), *one = nethost_check(&h, 1, 0);

    EXPECT(strcmp(two, wanted) == 0 && one[0] == '\0', "wanted %s; found %s and %s", wanted, two,
           one);
    (void)printf("ok %s", wanted[0] != '\0' ? wanted : "nothing is closed\n");
    passed++;
}

/* The network moves to ports of which host 2 uses one for something else. */
static void expect_no_firewall_blamed(void)
{
    protect(1, "51820-51999");
    protect(2, "51820-51999");
    EXPECT(netns_sh(h.hosts[1].ns, "ip link add other up type vxlan id 1 dstport 51824") == 0, "%s",
           "the port cannot be taken");
    nethost_stop(&h, 2);
    nethost_start(&h, 2);
    apply(51823);
    for (unsigned i = 0; i < HOSTS; i++)
        net_test_ports(h.hosts[i].net, &(struct net_listeners){ 0 });
    const char *two = nethost_check(&h, 2, 0), *one = nethost_check(&h, 1, 0);
    Skep__NodeNetwork d;

    net_describe(h.hosts[1].net, &d);
    EXPECT(d.n_closed_ports == 1 && d.error[0] == '\0' && strstr(two, "closed to") == NULL &&
               strstr(one, "closed to") == NULL,
           "error %s; found %s and %s", d.error, two, one);
    passed++;
}

int main(void)
{
    (void)setvbuf(stdout, NULL, _IONBF, 0);
    EXPECT(nethosts_begin(&h, HOSTS), "%s", "needs root");
    for (unsigned i = 1; i <= HOSTS; i++) {
        protect(i, "51820, 51821");
        nethost_start(&h, i);
    }
    apply(51820);
    EXPECT(nethosts_until(&h, is_answered, NULL), "%s", "the tunnel's own ports do not suffice");
    passed++;

    protect(1, "51820-51822");
    expect_findings("warning 51822/udp of this node: closed to one\n");
    protect(2, "51821, 51822"); /* the next key will use 51820 */
    expect_findings("warning 51820/udp of this node: closed to one\n");
    protect(2, "51820, 51822"); /* the tunnel's own packets keep 51821 open */
    expect_findings("warning 51821/udp of this node: closed to one\n");
    protect(2, "9");
    expect_findings("warning 51820/udp of this node: closed to one\n"
                    "warning 51821/udp of this node: closed to one\n");
    protect(2, "51820-51822");
    expect_findings("");
    expect_no_firewall_blamed();
    nethosts_end(&h);
    (void)printf("%d passed, 0 failed\n", passed);
    return 0;
}
