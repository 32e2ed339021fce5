#!/bin/bash
# The UDP ports of networks: they cannot be published, a conflict is named, and its advice works.
# lab: -m 1 -w 0
# seconds: 90
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/../cluster/lib/test.sh"

occupy() { lab exec m1 docker run -d --name "port$1" --network host busybox udp_echo "$1"; }
echo_service() { ctl service create -d --no-resolve-image --stop-grace-period 1s --name "$@" busybox udp_echo 9090; }
status_says() { { ctl status || :; } | xargs -d '\n' | grep -F "$1"; }
status_lacks() { { ctl status || :; } | awk -v text="$1" 'index($0, text) { found = 1 } END { exit found || NR == 0 }'; }
has_no_tunnel_at() { echo_service "vpn$1" -p "$1:9090/udp"; }

says "the managers' port gets a warning" "2377/tcp is one of Skep's own" echo_service rpc -p 2377:80
eventually 30 "the status names the service" status_says "affects service rpc; 2377/tcp"
check "the advice is followed" ctl service update -d --publish-rm 80 --publish-add 8080:80 rpc
eventually 30 "and ends the problem" status_lacks "2377/tcp"
check "the service is removed" ctl service rm rpc

refuses "VXLAN's port cannot be published" "4789/udp carries the traffic of network ingress" echo_service vxlan -p 4789:9090/udp
says "the default first port is shown" "Encryption Port: 51820" ctl info
says "0 means the default" "51820-51999/udp" ctl cluster update --encryption-port 0
says "a range around VXLAN's port is explained" "leave out 4789/udp" ctl cluster update --encryption-port 4700
check "the default returns" ctl cluster update --encryption-port 51820
check "the host has a VPN of its own" occupy 51820
eventually 30 "the cluster is encrypted" ctl cluster update --encrypt-networks
if [ "$(ctl node inspect m1 | jq -r '.. | .Encryption? // empty')" = wireguard ]; then
    check "a published port brings the ingress network to the host" echo_service first -p 9000:9090/udp
    eventually 30 "the conflict is named before the first rotation" status_says "Network ingress: port 51820/udp is in use"
else
    skip "this kernel has no WireGuard, so no tunnel meets the VPN"
fi
refuses "a range with a tunnel's port is refused" "51821/udp .* network ingress.*--move-networks" \
    echo_service range -p 51821-51822:9090-9091/udp
refuses "so is a first port among the dynamic ones" "from 1024 to 29820" ctl cluster update --encryption-port 30000
says "the advice is accepted, and names the range to open" "21820-21999/udp; open" ctl cluster update --encryption-port 21820 --move-networks
check "another setting changes" ctl cluster update --encrypt-networks=false
same "the first port stays" 21820 "$(ctl info --format '{{.Swarm.Cluster.EncryptionPort}}')"
eventually 10 "the former ports can be published" has_no_tunnel_at 51821
says "the network shows its ports" "21820-21822/udp" ctl network inspect --format '{{.EncryptionPorts}}' ingress
refuses "the new ones cannot" "21822/udp .* network ingress" echo_service host -p published=21822,target=9090,protocol=udp,mode=host
eventually 30 "no conflict is left" status_lacks "is in use on this host"

check "another program takes VXLAN's port" occupy 4789
check "a plain network is made" ctl network create -d overlay plain
check "a service joins it" echo_service inner --network plain
eventually 30 "the status names the port" status_says "network plain: port 4789/udp is in use on this host"
why_says() { { ctl why inner || :; } | xargs -d '\n' | grep -F "4789/udp"; }
eventually 30 "so does why" why_says
refuses "so does the check" "4789/udp is in use" ctl network check
check "the program ends" lab exec m1 docker rm -f port4789
runs() { ctl service ls -f name=inner | grep ' 1/1'; }
eventually 60 "the service starts by itself" runs
finish
