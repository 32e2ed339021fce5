#!/bin/bash
# The nftables rule in docs/how-to/close-a-port.md closes a published port of every kind, with or without DOCKER-USER.
# lab: own
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
node=10.77.0.101
declare -A ports=([snat]=8080 [preserve]=8081 [local]=8082 [host]=8083)

# The page's own table, with the lab's manager as the network that is let in.
documented() {
    sed -n '/^table inet operator {$/,/^}$/p' "$here/../../docs/how-to/close-a-port.md" |
        sed "s,192.0.2.0/24,10.77.0.11,; s/dport 8080/dport { 8080-8083 }/"
}
load() { documented | lab exec w1 nft -f -; }
reaches() { lab exec "$1" curl -sS -m 20 "http://$node:$2/"; }
all_reached_by() {
    local port
    for port in "${ports[@]}"; do reaches "$1" "$port" || return 1; done
}
only_m1_gets_in() {
    local kind
    eventually 20 "the allowed network reaches every port" all_reached_by m1
    for kind in "${!ports[@]}"; do
        refuses "another host does not reach the port of kind $kind" "timed out|timeout" \
            lab exec client curl -sS -m 1 "http://$node:${ports[$kind]}/"
    done
    check "it reaches a port that the rule does not name" reaches client 8090
    eventually 20 "the node is not degraded" ctl net check
}
# Leaves the host as engine 29's nftables backend does: without any chain of the engine in iptables.
drop_engine_chains() {
    lab stop w1 agentd && lab stop w1 dockerd && lab exec w1 sh -ec 'nft flush ruleset
        jq ". + {iptables: false, ip6tables: false}" /etc/docker/daemon.json >/run/daemon.json
        cp /run/daemon.json /etc/docker/' && load && lab start w1 dockerd && lab start w1 agentd && lab settle
}

check "a cluster" lab up -m 1 -w 1 --live-restore
check "a service with a published port of every kind" web web 1 --constraint node.hostname==w1 --publish 8080:80 --publish 8090:80 \
    --publish published=8081,target=80,source=preserve --publish published=8082,target=80,source=local \
    --publish published=8083,target=80,mode=host
eventually 20 "every host reaches them" all_reached_by client
check "the documented table loads" load
only_m1_gets_in
if [ "${LAB_FIREWALL_BACKEND:-}" != nftables ]; then
    check "the host starts as after a boot, with an engine that leaves iptables alone" drop_engine_chains
    only_m1_gets_in
fi
refuses "there is no chain DOCKER-USER" "no chain|does not exist|incompatible" lab exec w1 iptables -S DOCKER-USER
check "remove the table" lab exec w1 nft delete table inet operator
eventually 20 "every host reaches the ports again" all_reached_by client
finish
