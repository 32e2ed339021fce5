#!/bin/bash
# No request fails and datagrams find their way while a service is updated, a node drained, a service scaled down,
# and while a node leaves.
# lab: -m 1 -w 2
# seconds: 200
. "$(dirname "$0")/lib/test.sh"

check "a network" ctl network create front
check "web, healthy before it counts" web web 4 --network front --publish 8080:80 --update-order start-first --update-parallelism 1 \
    --update-delay 0s --health-cmd '/bin/wget -q -O /dev/null http://127.0.0.1/' --health-interval 500ms --health-retries 5 --env V=1
check "a service of datagrams" ctl service create -q --no-resolve-image --wait-timeout 60s --name echo --replicas 3 --publish 9090:9090/udp \
    --update-order start-first --update-monitor 1s --stop-grace-period 1s busybox udp_echo 9090
echoes() { lab exec client bash -c "exec 3<>/dev/udp/$1/9090; echo hello >&3; timeout 3 dd bs=64 count=1 <&3 | grep hello"; }
for node in 10.77.0.{11,101,102}; do eventually 20 "it answers through $node" echoes "$node"; done
steady=/tmp/skep-steady.$$
touch $steady
lab exec client "${SKEP_BUILD:-$here/../../build/release}/udp_echo" -s $steady 10.77.0.11:9090 10.77.0.101:9090 10.77.0.102:9090 >$steady.out &
steady_pid=$!
# Few ports: each is used again within seconds, as those of a busy proxy are.
check "a client with few ports" lab exec client sh -c 'echo 40000 40499 >/proc/sys/net/ipv4/ip_local_port_range'
targets="10.77.0.11:8080 10.77.0.101:8080 10.77.0.102:8080"

# shellcheck disable=SC2086
load_start update client $targets
check "a rolling update, start-first" ctl service update -q --wait-timeout 120s --env-add V=2 web
check "0 failed requests during the update" load_end update
check "the same for the service of datagrams" ctl service update -q --wait-timeout 120s --force echo
# shellcheck disable=SC2086
load_start drain client $targets
check "drain w1" ctl node update --availability drain w1
eventually 60 "w1 is empty" none_on web w1 4
eventually 60 "its containers have ended" engines_run web 4
check "0 failed requests during the drain" load_end drain
check "activate w1" ctl node update --availability active w1
# shellcheck disable=SC2086
load_start scale client $targets
check "scale down" ctl service scale --wait-timeout 120s web=2 echo=1
eventually 60 "the others have ended" engines_run web 2
check "scale up" ctl service scale --wait-timeout 120s web=5
check "0 failed requests while scaling" load_end scale
rm $steady
wait $steady_pid
# Answers that are under way when a flow moves are lost; flows that stay with the dead lose thousands.
at_most "lost datagrams of three steady senders" 100 "$(sed -n 's/.* lost //p' $steady.out)"
rm $steady.out

load_start leave client 10.77.0.11:8080 10.77.0.101:8080
check "w2 leaves" lab exec w2 ctl swarm leave
eventually 60 "5 tasks run elsewhere" none_on web w2 5
check "0 failed requests while a node leaves" load_end leave
check "it has an interface for data" lab exec w2 sh -c 'ip link add data0 type bridge && ip link set data0 up && ip addr add 10.77.0.152/32 dev data0'
check "it joins again, and uses that" lab exec w2 ctl swarm join --token "$(ctl swarm join-token -q worker)" --advertise-addr 10.77.0.102 --data-path-addr data0 10.77.0.11:2377
eventually 30 "three nodes are ready" all_ready 3
same "the managers know" 10.77.0.152 "$(ctl node inspect --format '{{.Description.Network.DataPathAddr}}' w2)"
check "remove them" ctl service rm web echo

# Tasks of a removed service have their grace period; so have connections to them.
check "a server that talks on until it is killed" ctl service create -q --no-resolve-image --wait-timeout 60s --name ticks --network front \
    --publish 7000:7000 --constraint node.hostname==w1 --stop-grace-period 8s busybox nc -ll -p 7000 -e sh -c 'while echo tick; do sleep 1; done'
check "a task on another node" ctl service create -q --no-resolve-image --wait-timeout 60s --name shell --network front \
    --constraint node.hostname==w2 --stop-grace-period 1s busybox sleep 3600
in_task shell w2 timeout 30 nc ticks 7000 >"/tmp/skep-vip.$$" &
lab exec client timeout 30 bash -c 'exec cat </dev/tcp/10.77.0.102/7000' >"/tmp/skep-port.$$" &
both_talk() { [ -s "/tmp/skep-vip.$$" ] && [ -s "/tmp/skep-port.$$" ]; }
eventually 5 "two connections to it" both_talk
check "remove the server's service" ctl service rm ticks
vip=$(wc -l <"/tmp/skep-vip.$$") port=$(wc -l <"/tmp/skep-port.$$")
wait
check "a connection by its virtual address goes on" [ "$(wc -l <"/tmp/skep-vip.$$")" -ge $((vip + 3)) ]
check "and one by its published port" [ "$(wc -l <"/tmp/skep-port.$$")" -ge $((port + 3)) ]
rm -f "/tmp/skep-vip.$$" "/tmp/skep-port.$$"
finish
