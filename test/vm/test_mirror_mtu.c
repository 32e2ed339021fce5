/* Fits an encrypted link to its path. Host b is only the far end of the tunnel, in a namespace. */
#include "test/vm/mirror_pair.h"

static char end_of_b[IP_CHARS + 1];

static void connect_by(const char *own, const char *peer)
{
    CLEANUP_CLOSE int here = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    CLEANUP_CLOSE int there = open("/run/netns/b", O_RDONLY | O_CLOEXEC);
    struct err e = { 0 };
    struct ip end, other;

    a->address = own;
    b->address = peer;
    const Skep__MirrorAssignment as = assignment_of(b);

    EXPECT(setns(there, CLONE_NEWNET) == 0 &&
               mirror_tunnel_open(&(struct work){ .assignment = &as }, &end, &other, &e) == 0 &&
               setns(here, CLONE_NEWNET) == 0,
           "%s", e.message);
    (void)ip_format(&end, end_of_b);
    commit();
}

static bool carries(unsigned mtu)
{
    enum { ICMP_AND_IP_BYTES = 28 };
    uint32_t number = minor_on(a) - MINOR_FIRST;

    a->mirrors->survey_ms = MIN(a->mirrors->survey_ms, clock_now_ms() + TURN_MS);
    return sysfs_number("/sys/class/net/skm%u/mtu", number) == mtu &&
           sh("ping -qc1 -W1 -s %u %s >/dev/null", mtu - ICMP_AND_IP_BYTES, end_of_b);
}

int main(void)
{
    start_pair();
    stop_agent(b);
    SH("ip netns add b; ip link add va up mtu 1450 type veth peer name vb mtu 1450 netns b; "
       "ip addr add 10.9.0.1/24 dev va; ip -n b addr add 10.9.0.2/24 dev vb; "
       "ip addr add fd09::1/64 dev va nodad; ip -n b addr add fd09::2/64 dev vb nodad; "
       "ip -n b link set vb up");
    SH("ip netns exec b nft 'table inet t { chain c { type filter hook prerouting priority -500; "
       "iifname vb ip frag-off & 0x3fff != 0 drop; exthdr frag exists drop; }; }'");
    plan.encrypted = true;
    a->side.state = MIRROR_STATE(CURRENT);
    active = a;
    connect_by("10.9.0.1", "10.9.0.2");
    SH("ip -n b link show skm0 | grep -q 'mtu 1370'");
    UNTIL(state_of(minor_on(a)).link == DRBD_WAITING && a->mirrors->disks[0]->device_work == NULL &&
          carries(1370));
    pass("full packets pass a small network that drops fragments");

    /* Until the new agent is told the key, it cannot make the tunnel anew. */
    stop_agent(a);
    SH("cd /sys/class/net/skm*; echo 1420 >mtu; cat ifindex >/tmp/index; "
       "! ping -qc1 -W1 -s 1392 %s >/dev/null",
       end_of_b);
    start_agent(a);
    UNTIL(carries(1370));
    pass("the running tunnel of an older agent is corrected");

    SH("ip link set va mtu 9000; ip -n b link set vb mtu 9000");
    UNTIL(carries(1420));
    SH("cmp /sys/class/net/skm*/ifindex /tmp/index");
    SH("ip -n b link set vb mtu 1400; ip -n b link set skm0 mtu 1320");
    plan.peer_mtu = 1400;
    tell(a);
    UNTIL(carries(1320));
    SH("ip route add 10.9.0.2 dev va mtu 1300");
    UNTIL(carries(1220));
    pass("the tunnel follows the host, its peer and a route");

    SH("ip route add fd09::2 dev va mtu 1280");
    connect_by("fd09::1", "fd09::2");
    UNTIL(carries(1200));
    pass("it does so over IPv6");
    end_pair();
    SH("ip link del va; ip netns del b");
    (void)printf("%d passed, 0 failed\n", passed);
    return 0;
}
