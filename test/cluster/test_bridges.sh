#!/bin/bash
# Tasks reach the containers on the engine's own bridges by published ports only.
# lab: -m 1 -w 1
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
networks=(plain inner named named-inner)

serve() { lab docker w1 run -d --name "on-$1" --network "$@" busybox sh -c 'echo here >/index.html; exec httpd -f -h /'; }
address() { lab docker w1 inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "on-$1"; }
visit() { in_task visitor w1 "$@"; }
closed() { lab exec w1 curl -sS -m 20 "http://$1/" && visit sh -c "/bin/wget -q -T 1 -O - http://$1/; [ \$? -eq 1 ]"; }
# A bridge of the operator with one machine behind it, as a host has whose way to the LAN is a bridge.
lan() {
    lab exec w1 sh -ec "ip link add $1 type bridge; ip addr add $2.1/24 dev $1; ip link set $1 up; ip netns add $1
        ip link add to-$1 type veth peer name eth0 netns $1; ip link set to-$1 master $1 up
        nsenter --net=/run/netns/$1 sh -ec 'ip addr add $2.2/24 dev eth0; ip link set eth0 up'"
}

check "a network" ctl network create visitors
check "a task" ctl service create -q --wait-timeout 120s --name visitor --network visitors --constraint node.hostname==w1 \
    --stop-grace-period 1s busybox sleep 3600
check "a bridge" lab docker w1 network create plain
check "an internal one" lab docker w1 network create --internal inner
check "one with a name of its own" lab docker w1 network create -o com.docker.network.bridge.name=apps0 named
check "an internal one with such a name" lab docker w1 network create --internal -o com.docker.network.bridge.name=br-apps named-inner
check "a container with a published port on the default bridge" serve bridge -p 8099:80
for network in "${networks[@]}"; do check "a container on $network" serve "$network"; done
for network in bridge "${networks[@]}"; do
    eventually 5 "the host reaches the container on $network, and the task does not" closed "$(address "$network")"
done
eventually 10 "the task reaches the published port" visit /bin/wget -q -T 2 -O - http://10.77.0.101:8099/
check "two bridges that are not the engine's" eval 'lan br-lan 192.168.91 && lan lan0 192.168.92'
eventually 10 "the task reaches a machine behind the first" visit ping -c 1 -W 1 192.168.91.2
eventually 10 "and behind the second" visit ping -c 1 -W 1 192.168.92.2
eventually 20 "the kernel is as planned" ctl network check
finish
